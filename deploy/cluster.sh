#!/usr/bin/env bash
# Starts three bookied and two brokerd on loopback addresses and waits until Ctrl-C. The data stays in DATA.
#
#   bookies  127.0.0.1 .2 .3   gRPC 3181, HTTP 8000, gossip 7946
#   brokers  127.0.0.4 .5      Pulsar 6650, HTTP 8080, gossip 7946
#
# SECURE=1 turns on TLS on every link, tokens and authorization. The brokers then listen on 6651 and 8443 instead.
# KAFKA_LISTENER_PORT=9092 opens that port of the brokers for Kafka's clients; with SECURE=1 it speaks SASL_SSL.
# SCHEMA_REGISTRY_PORT=8081 opens their schema registry; with SECURE=1 it speaks https.
#
# Other systems than Linux give lo only 127.0.0.1: add the others first (macOS: ifconfig lo0 alias 127.0.0.2).
set -euo pipefail
set -m # each of the five in a process group of its own: Ctrl-C comes here only, and stop has an order
cd "$(dirname "$0")/.."
DATA=${DATA:-data/cluster}
members=bookie-1=127.0.0.1:3181,bookie-2=127.0.0.2:3181,bookie-3=127.0.0.3:3181
join=127.0.0.1:7946,127.0.0.2:7946,127.0.0.3:7946
mkdir -p "$DATA"
secrets=
kafka=${KAFKA_LISTENER_PORT:-}
kafka_protocol=PLAINTEXT
registry=${SCHEMA_REGISTRY_PORT:-}
clients=pulsar://127.0.0.4:6650,127.0.0.5:6650
if [ "${SECURE:-0}" != 0 ]; then
	secrets=$DATA/secrets
	kafka_protocol=SASL_SSL
	clients=pulsar+ssl://127.0.0.4:6651,127.0.0.5:6651
	deploy/secrets.sh "$secrets" 127.0.0.4,127.0.0.5 bookie-1=127.0.0.1 bookie-2=127.0.0.2 bookie-3=127.0.0.3 >/dev/null
fi
bookies=()
brokers=()
stop() { # brokers first: they hand their topics over, for which they need the bookies
	trap - EXIT
	trap '' INT TERM HUP
	kill "${brokers[@]}" 2>/dev/null && wait "${brokers[@]}" || true
	kill "${bookies[@]}" 2>/dev/null || true
	wait
}
trap stop EXIT
trap 'stop; exit 0' INT TERM HUP

for n in 1 2 3; do
	if [ ! -e "$DATA/bookie-$n" ]; then
		bin/bookied init --data "$DATA/bookie-$n" --id "bookie-$n" --cluster-id geminga --members "$members"
	fi
	bin/bookied run --data "$DATA/bookie-$n" --set bindAddress=127.0.0.$n --set gossipJoin=$join \
		${secrets:+"--set=clusterSecretsDirectory=$secrets/cluster/bookie-$n"} &
	bookies+=($!)
done
for n in 4 5; do
	bin/brokerd run --set clusterName=geminga --set bookieClusterId=geminga --set bindAddress=127.0.0.$n --set gossipJoin=$join \
		--set metadataStoreUrl=bookied:127.0.0.1:3181,127.0.0.2:3181,127.0.0.3:3181 ${secrets:+"--conf=$secrets/broker/broker.conf"} \
		--set webSocketServiceEnabled=true --set transactionCoordinatorEnabled=true ${kafka:+"--set=kafkaListeners=$kafka_protocol://127.0.0.$n:$kafka"} \
		${registry:+"--set=schemaRegistryPort=$registry"} &
	brokers+=($!)
done
echo "clients: $clients (ready when both brokers have said so); Ctrl-C stops all five"
[ -z "$kafka" ] || echo "  Kafka's clients: 127.0.0.4:$kafka,127.0.0.5:$kafka ($kafka_protocol)"
[ -z "$registry" ] || echo "  schema registry: http${secrets:+s}://127.0.0.4:$registry,http${secrets:+s}://127.0.0.5:$registry"
if [ -n "$secrets" ]; then
	printf -v files %q "$secrets/clients"
	cat <<END
  they trust $files/ca.pem; the superuser's token is in $files/admin.token
  REST:         curl --cacert $files/ca.pem -H "Authorization: Bearer \$(cat $files/admin.token)" https://127.0.0.4:8443/admin/v2/tenants
  more tokens:  bin/brokerd tokens create --private-key $files/token.key --subject ROLE
END
fi
wait -n || true
echo "one of the five has ended, the line above says why; stopping the others"
exit 1
