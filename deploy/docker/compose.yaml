# Three bookies and two brokers: `make images`, then `docker compose up` here. docs/start/containers.md is the manual.
#
#   on the host              pulsar://localhost:6650,localhost:6652   http://localhost:8080 or :8082
#   in the network geminga   pulsar://broker-1:6650,broker-2:6650     http://broker-1:8080
#
# `docker compose down` keeps the data, `down -v` deletes it. `--profile observability` adds Grafana on localhost:3000.

x-members: &members --members=bookie-1=bookie-1:3181,bookie-2=bookie-2:3181,bookie-3=bookie-3:3181

x-gossip: &gossip
  GEMINGA_gossipJoin: 172.30.66.11:7946,172.30.66.12:7946,172.30.66.13:7946

x-bookie: &bookie
  extends: {file: daemons.yaml, service: bookied}
  restart: unless-stopped

x-broker: &broker
  extends: {file: daemons.yaml, service: brokerd}
  restart: unless-stopped
  # For the order of stopping. Not service_healthy: two bookies are enough to serve.
  depends_on: [bookie-1, bookie-2, bookie-3]

x-broker-environment: &broker-environment
  <<: *gossip
  GEMINGA_metadataStoreUrl: bookied:bookie-1:3181,bookie-2:3181,bookie-3:3181

x-init: &init
  image: geminga/bookied
  pull_policy: never
  profiles: [init]
  network_mode: none

x-observability: &observability
  profiles: [observability]
  restart: unless-stopped

services:
  bookie-1:
    <<: *bookie
    command: [run, --data=/data, --id=bookie-1, --cluster-id=geminga, *members]
    environment: {<<: *gossip, GEMINGA_advertisedAddress: 172.30.66.11}
    volumes: ["bookie-1:/data"]
    networks: {default: {ipv4_address: 172.30.66.11}}
  bookie-2:
    <<: *bookie
    command: [run, --data=/data, --id=bookie-2, --cluster-id=geminga, *members]
    environment: {<<: *gossip, GEMINGA_advertisedAddress: 172.30.66.12}
    volumes: ["bookie-2:/data"]
    networks: {default: {ipv4_address: 172.30.66.12}}
  bookie-3:
    <<: *bookie
    command: [run, --data=/data, --id=bookie-3, --cluster-id=geminga, *members]
    environment: {<<: *gossip, GEMINGA_advertisedAddress: 172.30.66.13}
    volumes: ["bookie-3:/data"]
    networks: {default: {ipv4_address: 172.30.66.13}}

  broker-1:
    <<: *broker
    environment:
      <<: *broker-environment
      GEMINGA_advertisedAddress: 172.30.66.21
      GEMINGA_advertisedListeners: host:pulsar://127.0.0.1:${PULSAR_PORT:-6650},host:http://127.0.0.1:${PULSAR_HTTP_PORT:-8080}
    ports: ["127.0.0.1:${PULSAR_PORT:-6650}:16650", "127.0.0.1:${PULSAR_HTTP_PORT:-8080}:18080"]
    networks: {default: {ipv4_address: 172.30.66.21}}
  broker-2:
    <<: *broker
    environment:
      <<: *broker-environment
      GEMINGA_advertisedAddress: 172.30.66.22
      GEMINGA_advertisedListeners: host:pulsar://127.0.0.1:${PULSAR_PORT_2:-6652},host:http://127.0.0.1:${PULSAR_HTTP_PORT_2:-8082}
    ports: ["127.0.0.1:${PULSAR_PORT_2:-6652}:16650", "127.0.0.1:${PULSAR_HTTP_PORT_2:-8082}:18080"]
    networks: {default: {ipv4_address: 172.30.66.22}}

  collector:
    <<: *observability
    image: ${COLLECTOR_IMAGE:-otel/opentelemetry-collector:0.162.0}
    command: [--config=/etc/otelcol/config.yaml]
    volumes: ["../observability/collector.yaml:/etc/otelcol/config.yaml:ro,z"]
    ports: ["127.0.0.1:4317:4317", "127.0.0.1:4318:4318"]
  prometheus:
    <<: *observability
    image: ${PROMETHEUS_IMAGE:-prom/prometheus:v3.5.0}
    command: [--config.file=/etc/prometheus/prometheus.yaml, --storage.tsdb.path=/prometheus, --storage.tsdb.retention.size=1GB]
    volumes:
      - ../observability/prometheus.yaml:/etc/prometheus/prometheus.yaml:ro,z
      - ../observability/alerts.yaml:/etc/prometheus/alerts.yaml:ro,z
      - prometheus:/prometheus
    ports: ["127.0.0.1:9090:9090"]
  grafana:
    <<: *observability
    image: ${GRAFANA_IMAGE:-grafana/grafana:12.1.0}
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/cluster.json
    volumes:
      - ../observability/grafana/datasources.yaml:/etc/grafana/provisioning/datasources/geminga.yaml:ro,z
      - ../observability/grafana/dashboards.yaml:/etc/grafana/provisioning/dashboards/geminga.yaml:ro,z
      - ../observability/dashboards:/etc/grafana/dashboards:ro,z
    ports: ["127.0.0.1:3000:3000"]

  # For scripts that prepare the volumes with `run --rm init-N`. Run all three or none.
  init-1:
    <<: *init
    command: [init, --data=/data, --id=bookie-1, --cluster-id=geminga, *members]
    volumes: ["bookie-1:/data"]
  init-2:
    <<: *init
    command: [init, --data=/data, --id=bookie-2, --cluster-id=geminga, *members]
    volumes: ["bookie-2:/data"]
  init-3:
    <<: *init
    command: [init, --data=/data, --id=bookie-3, --cluster-id=geminga, *members]
    volumes: ["bookie-3:/data"]

volumes:
  bookie-1:
  bookie-2:
  bookie-3:
  prometheus:

networks:
  default:
    name: geminga
    ipam: {config: [{subnet: 172.30.66.0/24}]}
