#!/usr/bin/env bash
# Starts a standalone on 127.0.0.1 for `make run` and `make demo`. Its argument is the absolute path of the data directory.
#
# KAFKA_LISTENER_PORT and SCHEMA_REGISTRY_PORT are each a port, empty for none, or "usual". The usual ports are 9092 and 8081. If
# one of those is taken, the standalone starts without it. A port that is given as a number must be free.
set -euo pipefail
data=$1
kafka=${KAFKA_LISTENER_PORT-usual}
registry=${SCHEMA_REGISTRY_PORT-usual}
sets=()

# is_set SETTING: the user's environment gives this setting, which then wins over the defaults of this script.
is_set() {
	local ours=GEMINGA_$1 pulsars=PULSAR_PREFIX_$1
	[ -n "${!ours+set}${!pulsars+set}" ]
}

# is_taken PORT: clients of localhost would reach another program there, by IPv4 or IPv6.
is_taken() {
	(: <"/dev/tcp/127.0.0.1/$1") 2>/dev/null || (: <"/dev/tcp/::1/$1") 2>/dev/null
}

# usual_port SETTING PORT WHAT VARIABLE: prints the port, or nothing if it is taken or the user has given the setting.
usual_port() {
	if is_set "$1"; then
		return
	elif is_taken "$2"; then
		echo "warning: port $2 is in use, so Geminga starts without $3. To use another port, add $4=PORT to the make command." >&2
	else
		echo "$2"
	fi
}

if [ "$kafka" = usual ]; then
	kafka=$(usual_port kafkaListeners 9092 'the Kafka protocol' KAFKA)
fi
if [ "$registry" = usual ]; then
	registry=$(usual_port schemaRegistryPort 8081 'the schema registry' SCHEMA_REGISTRY)
fi
if [ -n "$kafka" ]; then
	sets+=("--set=kafkaListeners=PLAINTEXT://:$kafka")
fi
if [ -n "$registry" ]; then
	sets+=("--set=schemaRegistryPort=$registry")
fi

# Without a retention, a first message would be deleted after a minute, because its topic has no subscription.
if ! is_set defaultRetentionTimeInMinutes && ! is_set defaultRetentionSizeInMB; then
	sets+=(--set=defaultRetentionTimeInMinutes=10080 --set=defaultRetentionSizeInMB=-1)
fi

exec "${BIN:-bin}/brokerd" standalone --data "$data" --set bindAddress=127.0.0.1 --set advertisedAddress=localhost \
	--set transactionCoordinatorEnabled=true --set "objectStores=local=file://$data-objects" ${sets[@]+"${sets[@]}"}
