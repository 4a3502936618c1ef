# An overlay of compose.small.yaml for Kafka's clients: `docker compose -f compose.small.yaml -f compose.small.kafka.yaml up --wait`.
#
#   on the host      localhost:9092, and the schema registry on localhost:8081
#   in the network   broker:9092 and broker:8081

services:
  broker:
    environment:
      GEMINGA_kafkaListeners: INTERNAL://:9092,HOST://:19092
      GEMINGA_kafkaProtocolMap: INTERNAL:PLAINTEXT,HOST:PLAINTEXT
      GEMINGA_kafkaAdvertisedListeners: HOST://127.0.0.1:${KAFKA_PORT:-9092}
      GEMINGA_schemaRegistryPort: ${SCHEMA_REGISTRY-8081}
    ports: ["127.0.0.1:${KAFKA_PORT:-9092}:19092", "127.0.0.1:${SCHEMA_REGISTRY_PORT:-8081}:${SCHEMA_REGISTRY:-8081}"]
