#!/usr/bin/env bash
# Makes all secrets of a cluster with TLS, tokens and authorization. What exists is kept. docs/operating/cluster-tls.md is the manual.
#
#   deploy/secrets.sh DIR BROKER-HOST,BROKER-HOST BOOKIE=HOST BOOKIE=HOST ...
#
#   DIR/cluster/NAME   the clusterSecretsDirectory of each bookie, of broker and of operator
#   DIR/broker         what brokers need for their clients; broker.conf names the files where they are now
#   DIR/clients        ca.pem and admin.token for clients, and the keys that sign their certificates and tokens
set -euo pipefail
if [ $# -lt 3 ]; then
	echo "usage: $0 DIR BROKER-HOST,BROKER-HOST BOOKIE=HOST ..." >&2
	exit 2
fi
PATH=${BIN:-$(cd "$(dirname "$0")/.." && pwd)/bin}:$PATH
umask 077
mkdir -p "$1/broker" "$1/clients"
cd "$1"

bookied certs create --dir "$PWD/cluster" "${@:3}" broker operator
if [ ! -e broker/broker.pem ]; then
	brokerd certs --dir clients --hosts "$2" >/dev/null
	cp clients/ca.pem broker/
	mv clients/broker.key clients/broker.pem broker/
fi
[ -e clients/token.key ] || brokerd tokens create-key-pair -a ES256 --output-private-key clients/token.key --output-public-key broker/token.pub
[ -s broker/broker.token ] || brokerd tokens create --private-key clients/token.key --subject broker >broker/broker.token
[ -s clients/admin.token ] || brokerd tokens create --private-key clients/token.key --subject admin >clients/admin.token

cat >broker/broker.conf <<END
# Each run of secrets.sh writes this file anew.
clusterSecretsDirectory=$PWD/cluster/broker
brokerServicePort=
webServicePort=
brokerServicePortTls=6651
webServicePortTls=8443
tlsCertificateFilePath=$PWD/broker/broker.pem
tlsKeyFilePath=$PWD/broker/broker.key
authenticationEnabled=true
authenticationProviders=org.apache.pulsar.broker.authentication.AuthenticationProviderToken
tokenPublicKey=file://$PWD/broker/token.pub
tokenPublicAlg=ES256
authorizationEnabled=true
superUserRoles=admin,broker
brokerClientTlsEnabled=true
brokerClientTrustCertsFilePath=$PWD/broker/ca.pem
brokerClientAuthenticationPlugin=org.apache.pulsar.client.impl.auth.AuthenticationToken
brokerClientAuthenticationParameters=file://$PWD/broker/broker.token
END
