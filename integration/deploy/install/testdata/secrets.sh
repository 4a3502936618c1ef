# Makes the Secrets of docs/operating/kubernetes.md as directories of $1, and prints a superuser's token.
set -eu
PATH=$PWD/bin/image:$PATH
cd "$1"
domain=ns.svc.cluster.local
{
	bookied certs create --dir . "bookie=*.geminga-bookie.$domain" broker
	brokerd certs --dir clients --hosts "geminga.$domain,*.geminga-broker.$domain"
	mkdir tls tokens
	brokerd tokens create-secret-key --output tokens/key
} >&2
cp clients/broker.pem tls/tls.crt
cp clients/broker.key tls/tls.key
cp clients/ca.pem tls/ca.crt
brokerd tokens create --secret-key "file://$PWD/tokens/key" --subject admin >tokens/token
chmod -R a+rX .
cat tokens/token
