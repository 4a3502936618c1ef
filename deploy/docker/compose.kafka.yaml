# An overlay of compose.yaml for Kafka's clients: `docker compose -f compose.yaml -f compose.kafka.yaml up`.
#
#   on the host              localhost:9092,localhost:9094
#   in the network geminga   broker-1:9092,broker-2:9092
#   the schema registry      localhost:8081; in the network, port 8081 of each broker
#
# With TLS and tokens: `KAFKA_PROTOCOL=SASL_SSL ./secure.sh -f compose.kafka.yaml up`.

x-listeners: &listeners
  GEMINGA_kafkaListeners: INTERNAL://:9092,HOST://:19092
  GEMINGA_kafkaProtocolMap: INTERNAL:${KAFKA_PROTOCOL:-PLAINTEXT},HOST:${KAFKA_PROTOCOL:-PLAINTEXT}
  GEMINGA_schemaRegistryPort: ${SCHEMA_REGISTRY-8081}

services:
  broker-1:
    environment:
      <<: *listeners
      GEMINGA_kafkaAdvertisedListeners: HOST://127.0.0.1:${KAFKA_PORT:-9092}
    ports: ["127.0.0.1:${KAFKA_PORT:-9092}:19092", "127.0.0.1:${SCHEMA_REGISTRY_PORT:-8081}:${SCHEMA_REGISTRY:-8081}"]
  broker-2:
    environment:
      <<: *listeners
      GEMINGA_kafkaAdvertisedListeners: HOST://127.0.0.1:${KAFKA_PORT_2:-9094}
    ports: ["127.0.0.1:${KAFKA_PORT_2:-9094}:19092"]
