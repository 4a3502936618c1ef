#!/bin/sh
# Builds the plug-in with which Pulsar's worker runs on Geminga. docs/guides/functions.md is the manual.
#
#   deploy/functions/build.sh "$PULSAR_HOME/lib/*" geminga.nar
set -eu
if [ $# -ne 2 ]; then
	echo "usage: $0 CLASSPATH-OF-PULSAR FILE.nar" >&2
	exit 2
fi
classes=$(mktemp -d)
trap 'rm -rf "$classes"' EXIT
mkdir -p "$classes/META-INF/services"
cat >"$classes/META-INF/services/pulsar-functions-worker-service.yml" <<END
name: geminga
description: The worker without DistributedLog
handlerClass: GemingaWorkerService
END
CLASSPATH=$1 javac -proc:none -d "$classes" "$(dirname "$0")/GemingaWorkerService.java"
jar --create --file "$2" -C "$classes" .
