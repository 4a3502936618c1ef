# Written as for apachepulsar/pulsar; only the name of the image differs.
services:
  pulsar:
    image: geminga/standalone
    command: bin/pulsar standalone
    environment:
      PULSAR_MEM: -Xms512m -Xmx512m
    ports: ["127.0.0.1::6650"]
    volumes: ["data:/pulsar/data", "conf:/pulsar/conf"]
    healthcheck:
      test: ["CMD-SHELL", "bin/pulsar-admin brokers healthcheck && curl -f http://localhost:8080/admin/v2/brokers/health"]
      interval: 500ms
      retries: 120
  setup:
    image: geminga/standalone
    profiles: [setup]
    depends_on: {pulsar: {condition: service_healthy}}
    command:
      - sh
      - -ec
      - |
        admin="bin/pulsar-admin --admin-url http://pulsar:8080"
        $$admin tenants create acme --admin-roles ops,dev --allowed-clusters standalone
        $$admin namespaces create acme/shop -b 2
        $$admin topics create-partitioned-topic persistent://acme/shop/orders -p 2
        $$admin topics create 'acme/shop/ä <b>'
        $$admin topics create-subscription -s 'a+b/c' acme/shop/orders
        $$admin clusters list
        $$admin namespaces list acme
        $$admin topics list acme/shop
        curl -s pulsar:8080/admin/v2/persistent/acme/shop/orders/subscriptions
        curl -s pulsar:8080/admin/v2/tenants/acme
volumes: {data: {}, conf: {}}
