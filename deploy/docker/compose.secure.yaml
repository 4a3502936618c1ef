# An overlay of compose.yaml with TLS on every link, tokens and authorization. secure.sh makes the secrets and applies it.
#
#   on the host              pulsar+ssl://localhost:6651,localhost:6653   https://localhost:8443 or :8445
#   in the network geminga   pulsar+ssl://broker-1:6651,broker-2:6651     https://broker-1:8443
#
# Only their owner can read the keys. So the daemons run as that user, and keep their data beside the secrets, not in volumes.

x-secure-bookie: &bookie
  user: ${SECURE_USER:?run secure.sh}
  environment: {GEMINGA_clusterSecretsDirectory: /secrets}

x-secure-broker: &broker
  user: ${SECURE_USER}
  command: [run, "--conf=${SECURE_DATA:?run secure.sh}/secrets/broker/broker.conf"]
  healthcheck: {test: [CMD, /brokerd, health, "--conf=${SECURE_DATA}/secrets/broker/broker.conf"]}
  volumes: # at the paths that broker.conf names
    - ${SECURE_DATA}/secrets/broker:${SECURE_DATA}/secrets/broker:ro,z
    - ${SECURE_DATA}/secrets/cluster/broker:${SECURE_DATA}/secrets/cluster/broker:ro,z

services:
  bookie-1:
    <<: *bookie
    volumes: ["${SECURE_DATA}/bookie-1:/data:z", "${SECURE_DATA}/secrets/cluster/bookie-1:/secrets:ro,z"]
  bookie-2:
    <<: *bookie
    volumes: ["${SECURE_DATA}/bookie-2:/data:z", "${SECURE_DATA}/secrets/cluster/bookie-2:/secrets:ro,z"]
  bookie-3:
    <<: *bookie
    volumes: ["${SECURE_DATA}/bookie-3:/data:z", "${SECURE_DATA}/secrets/cluster/bookie-3:/secrets:ro,z"]
  broker-1:
    <<: *broker
    environment:
      GEMINGA_bindAddresses: host:pulsar+ssl://0.0.0.0:16651,host:https://0.0.0.0:18443
      GEMINGA_advertisedListeners: host:pulsar+ssl://localhost:${PULSAR_PORT:-6651},host:https://localhost:${PULSAR_HTTP_PORT:-8443}
    ports: !override ["127.0.0.1:${PULSAR_PORT:-6651}:16651", "127.0.0.1:${PULSAR_HTTP_PORT:-8443}:18443"]
  broker-2:
    <<: *broker
    environment:
      GEMINGA_bindAddresses: host:pulsar+ssl://0.0.0.0:16651,host:https://0.0.0.0:18443
      GEMINGA_advertisedListeners: host:pulsar+ssl://localhost:${PULSAR_PORT_2:-6653},host:https://localhost:${PULSAR_HTTP_PORT_2:-8445}
    ports: !override ["127.0.0.1:${PULSAR_PORT_2:-6653}:16651", "127.0.0.1:${PULSAR_HTTP_PORT_2:-8445}:18443"]
