# An overlay of compose.yaml with an S3 server and a backup every ten minutes:
# `docker compose -f compose.yaml -f compose.store.yaml up`. docs/operating/backups.md is the manual.
#
# It is for trying things out: the store is on the same machine as the bookies, and `down -v` deletes it too.

x-with-store: &with-store
  environment:
    GEMINGA_objectStores: main=s3://geminga?endpoint=http://store:8333
    GEMINGA_s3ManagedLedgerOffloadCredentialId: &key geminga
    GEMINGA_s3ManagedLedgerOffloadCredentialSecret: &secret ${STORE_SECRET:-geminga-secret}
    GEMINGA_backupIntervalSeconds: ${BACKUP_INTERVAL_SECONDS:-600}
  depends_on: {store: {condition: service_healthy}}

services:
  broker-1: *with-store
  broker-2: *with-store

  store:
    image: ${STORE_IMAGE:-chrislusf/seaweedfs:4.18}
    restart: unless-stopped
    entrypoint: [weed]
    # Only the port of S3 asks for the key, so the others listen on loopback.
    command:
      - server
      - -dir=/data
      - -ip=127.0.0.1
      - -master.telemetry=false
      - -master.volumeSizeLimitMB=256
      - -volume.max=0
      - -volume.preStopSeconds=0
      - -s3
      - -s3.ip.bind=0.0.0.0
      - -s3.port.iceberg=0
    environment: {AWS_ACCESS_KEY_ID: *key, AWS_SECRET_ACCESS_KEY: *secret}
    # The check also creates the bucket.
    healthcheck:
      test:
        - CMD-SHELL
        - echo s3.bucket.list | weed shell | grep -q geminga || { echo s3.bucket.create -name geminga | weed shell; false; }
      interval: 10s
      timeout: 30s
      start_period: 2m
    volumes: ["store:/data"]

volumes:
  store:
