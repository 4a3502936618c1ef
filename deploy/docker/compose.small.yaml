# One broker and one bookie for a test suite: `docker compose -f compose.small.yaml up --wait`, or include this file and
# give your service `depends_on: {broker: {condition: service_healthy}}`. There is no volume: `down` deletes the data.
#
#   on the host      pulsar://localhost:6650   http://localhost:8080
#   in the network   pulsar://broker:6650      http://broker:8080
name: geminga-small

services:
  bookie:
    extends: {file: daemons.yaml, service: bookied}
    healthcheck: {interval: 1s}
    command: [run, --data=/data, --id=bookie, --cluster-id=geminga, "--members=bookie=bookie:3181"]
    environment:
      GEMINGA_advertisedAddress: bookie
  broker:
    extends: {file: daemons.yaml, service: brokerd}
    healthcheck: {interval: 1s}
    depends_on: {bookie: {condition: service_healthy}}
    environment:
      GEMINGA_metadataStoreUrl: bookied:bookie:3181
      GEMINGA_gossipJoin: bookie:7946
      GEMINGA_advertisedAddress: broker
      GEMINGA_advertisedListeners: host:pulsar://127.0.0.1:${PULSAR_PORT:-6650},host:http://127.0.0.1:${PULSAR_HTTP_PORT:-8080}
    ports: ["127.0.0.1:${PULSAR_PORT:-6650}:16650", "127.0.0.1:${PULSAR_HTTP_PORT:-8080}:18080"]
