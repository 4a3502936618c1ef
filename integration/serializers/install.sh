#!/usr/bin/env bash
# Installs Confluent's serializers into a directory, for TestConfluentSerializers in ../kafka. It needs python3, npm and cc.
#
# Each program here takes the registry's URLs as its argument, and answers a line of JSON with another. The type exchange of that
# test has the fields.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
mkdir -p "$1/node"
cd "$1"
[ -d python ] || python3 -m venv python
python/bin/pip install --quiet --disable-pip-version-check 'confluent-kafka[avro,json,protobuf]==2.16.2' pulsar-client==3.13.0
npm install --prefix node --ignore-scripts --no-audit --no-fund --loglevel=error @confluentinc/schemaregistry@1.10.1
CGO_ENABLED=1 go build -C "$here/go" -o "$PWD/go-serializers" .
