# Two clusters to try geo-replication with: `docker compose -f compose.regions.yaml up --wait`. docs/operating/replication.md goes on from there.
# There is no volume: `down` deletes the data.
#
#            on the host                                        in the network
#   east     pulsar://localhost:6650   http://localhost:8080    pulsar://east:6650   http://east:8080
#   west     pulsar://localhost:6660   http://localhost:8090    pulsar://west:6650   http://west:8080
name: geminga-regions

services:
  east-bookie:
    extends: {file: daemons.yaml, service: bookied}
    healthcheck: {interval: 1s}
    command: [run, --data=/data, --id=east-bookie, --cluster-id=east, "--members=east-bookie=east-bookie:3181"]
    environment:
      GEMINGA_advertisedAddress: east-bookie
  east:
    extends: {file: daemons.yaml, service: brokerd}
    healthcheck: {interval: 1s}
    depends_on: {east-bookie: {condition: service_healthy}}
    environment:
      GEMINGA_clusterName: east
      GEMINGA_bookieClusterId: east
      GEMINGA_metadataStoreUrl: bookied:east-bookie:3181
      GEMINGA_gossipJoin: east-bookie:7946
      GEMINGA_advertisedAddress: east
      GEMINGA_advertisedListeners: host:pulsar://127.0.0.1:${PULSAR_PORT:-6650},host:http://127.0.0.1:${PULSAR_HTTP_PORT:-8080}
    ports: ["127.0.0.1:${PULSAR_PORT:-6650}:16650", "127.0.0.1:${PULSAR_HTTP_PORT:-8080}:18080"]

  west-bookie:
    extends: {file: daemons.yaml, service: bookied}
    healthcheck: {interval: 1s}
    command: [run, --data=/data, --id=west-bookie, --cluster-id=west, "--members=west-bookie=west-bookie:3181"]
    environment:
      GEMINGA_advertisedAddress: west-bookie
  west:
    extends: {file: daemons.yaml, service: brokerd}
    healthcheck: {interval: 1s}
    depends_on: {west-bookie: {condition: service_healthy}}
    environment:
      GEMINGA_clusterName: west
      GEMINGA_bookieClusterId: west
      GEMINGA_metadataStoreUrl: bookied:west-bookie:3181
      GEMINGA_gossipJoin: west-bookie:7946
      GEMINGA_advertisedAddress: west
      GEMINGA_advertisedListeners: host:pulsar://127.0.0.1:${PULSAR_PORT_2:-6660},host:http://127.0.0.1:${PULSAR_HTTP_PORT_2:-8090}
    ports: ["127.0.0.1:${PULSAR_PORT_2:-6660}:16650", "127.0.0.1:${PULSAR_HTTP_PORT_2:-8090}:18080"]
