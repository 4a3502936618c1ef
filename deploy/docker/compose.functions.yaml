# An overlay of compose.small.yaml with Pulsar's worker for functions and connectors; docs/guides/functions.md is the manual:
# `docker compose -f compose.small.yaml -f compose.functions.yaml up --wait`. The worker has no port on the host.

services:
  broker:
    environment:
      GEMINGA_functionWorkerWebServiceURL: http://worker:6750

  worker:
    image: ${PULSAR_IMAGE:-apachepulsar/pulsar:5.0.1}
    restart: unless-stopped
    depends_on: {broker: {condition: service_healthy}}
    volumes: ["../functions:/geminga:ro"]
    environment: {PULSAR_WORKER_CONF: /tmp/worker.yml}
    entrypoint: [sh, -ec]
    command:
      - |
        sh /geminga/build.sh '/pulsar/lib/*' /tmp/geminga.nar
        sed -e 's,//localhost,//broker,; s,: localhost,: worker,; s,geminga.nar,/tmp/&,' /geminga/functions_worker.yml >/tmp/worker.yml
        exec /pulsar/bin/pulsar functions-worker
    healthcheck:
      test: [CMD-SHELL, "curl -sf http://localhost:6750/initialized | grep -q true"]
      interval: 2s
      start_period: 2m
