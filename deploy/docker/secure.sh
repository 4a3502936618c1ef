#!/usr/bin/env bash
# docker compose for the cluster with TLS, tokens and authorization: `make build images`, then `deploy/docker/secure.sh up`.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
DATA=${DATA:-$here/../../data/compose}
mkdir -p "$DATA"/bookie-{1,2,3}
SECURE_DATA=$(cd "$DATA" && pwd)
export SECURE_DATA SECURE_USER=${SECURE_USER:-$(id -u):$(id -g)}
"$here/../secrets.sh" "$SECURE_DATA/secrets" localhost,127.0.0.1,broker-1,broker-2,172.30.66.21,172.30.66.22 \
	bookie-1=bookie-1,172.30.66.11 bookie-2=bookie-2,172.30.66.12 bookie-3=bookie-3,172.30.66.13 >/dev/null
if [ "${1:-}" = up ]; then
	echo "clients: pulsar+ssl://localhost:${PULSAR_PORT:-6651}, https://localhost:${PULSAR_HTTP_PORT:-8443}; ca.pem and admin.token are in $SECURE_DATA/secrets/clients"
fi
exec docker compose -f "$here/compose.yaml" -f "$here/compose.secure.yaml" "$@"
