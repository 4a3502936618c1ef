# The checks of the programs that come with Kafka. Sourced by ./run.

# tool CLASS ARGUMENT… talks to $BROKERS, or else to the server under test.
tool() { (program "org.apache.kafka.tools.$1" --bootstrap-server "${BROKERS:-$KAFKA_BROKERS}" "${@:2}"); }
groups() { tool consumer.group.ConsumerGroupCommand "$@"; }
share_groups() { tool consumer.group.ShareGroupCommand "$@"; }
configs() { (program kafka.admin.ConfigCommand --bootstrap-server "$KAFKA_BROKERS" "$@"); }

# produce TOPIC FIRST LAST sends numbers.
produce() {
	local class=org.apache.kafka.tools.ConsoleProducer
	[[ $VERSION != 3.* ]] || class=kafka.tools.ConsoleProducer
	seq "$2" "$3" | (program $class --bootstrap-server "${BROKERS:-$KAFKA_BROKERS}" --topic "$1")
}

# consume TOPIC COUNT ARGUMENT… prints the values in one line.
consume() { tool consumer.ConsoleConsumer --topic "$1" --max-messages "$2" --from-beginning --timeout-ms 60000 "${@:3}" | paste -sd ' '; }

consume_shared() { tool consumer.ConsoleShareConsumer --topic "$1" --group "$1" --max-messages "$2" --timeout-ms 60000 | paste -sd ' '; }

# eventually PATTERN COMMAND… repeats the command for a minute and a half, until it prints the pattern.
eventually() {
	local output end=$((SECONDS + 90))
	until output=$("${@:2}" 2>&1) && grep -Eq -- "$1" <<<"$output"; do
		[ $SECONDS -lt $end ] || break
		sleep 1
	done
	echo "$output"
}

check_eventually() { check "$1" "$2" eventually "$2" "${@:3}"; }

check_tools() {
	local t=$PREFIX-tools
	check kafka-topics/create Created tool TopicCommand --create --topic "$t" --partitions 1 --config retention.ms=3600000
	check console-tools/produce '' produce "$t" 1 5
	check console-tools/consume '^1 2 3$' consume "$t" 3 --group "$t"
	check kafka-consumer-groups/lag "$t +0 +3 +5 +2 " groups --describe --group "$t"
	check kafka-consumer-groups/reset "$t +0 +0" groups --reset-offsets --group "$t" --topic "$t" --to-earliest --execute
	check kafka-consumer-groups/delete 'was successful' groups --delete --group "$t"
	check kafka-configs/alter Completed configs --alter --topic "$t" --add-config max.message.bytes=5000
	check kafka-configs/describe max.message.bytes=5000 configs --describe --topic "$t"
	check kafka-configs/brokers inter.broker.protocol.version=4.0 configs --describe --entity-type brokers --all
	check console-tools/earliest-local "^$t:0:0" tool GetOffsetShell --topic "$t" --time earliest-local
	check console-tools/quorum 'CurrentVoters.*BOOKIE://' tool MetadataQuorumCommand describe --status
	[[ $VERSION == 3.* ]] || check console-tools/features 'FinalizedVersionLevel: 4.0-IV3' tool FeatureCommand describe
	check kafka-topics/grow '' tool TopicCommand --alter --topic "$t" --partitions 3
	check kafka-topics/describe 'PartitionCount: 3.*retention.ms=3600000' tool TopicCommand --describe --topic "$t"
	check kafka-topics/delete '' tool TopicCommand --delete --topic "$t"
}

check_shares() {
	local t=$PREFIX-shared
	if [[ $VERSION == 3.* ]]; then return; fi
	(program Shares)
	[ -z "${PULSAR_CREDENTIALS:-}" ] || return 0
	produce "$t" 1 5
	check kafka-share-groups/configure Completed configs --alter --group "$t" --add-config share.auto.offset.reset=earliest
	check kafka-share-groups/consume '^1 2 3 4 5$' consume_shared "$t" 5
	check kafka-share-groups/list "$t +Empty" share_groups --list --state
	check kafka-share-groups/reset "$t +0 +0" share_groups --reset-offsets --group "$t" --topic "$t" --to-earliest --execute
	check_eventually kafka-share-groups/lag "$t +0 +0 +5" share_groups --describe --group "$t"
	check kafka-share-groups/delete-offsets Successful share_groups --delete-offsets --group "$t" --topic "$t"
	check kafka-share-groups/delete 'was successful' share_groups --delete --group "$t"
}

# A producer dies with an open transaction, and an operator finds and aborts it.
check_transactions() {
	local t=$PREFIX-open
	(program Transactions "$t")
	check kafka-transactions/list "$t.*Ongoing" tool TransactionsCommand list
	check kafka-transactions/describe "Ongoing.*$t-0" tool TransactionsCommand describe --transactional-id "$t"
	check kafka-transactions/describe-producers '[[:space:]]0[[:space:]]*$' tool TransactionsCommand describe-producers --topic "$t" --partition 0
	check kafka-transactions/find-hanging ProducerId tool TransactionsCommand find-hanging --topic "$t" --max-transaction-timeout 0
	check kafka-transactions/abort '' tool TransactionsCommand abort --topic "$t" --partition 0 --start-offset 0
	check kafka-transactions/aborted '^plain$' consume "$t" 1 --isolation-level read_committed
}

# connect PATH [JSON] calls the worker's REST API.
connect() { curl --silent --show-error --fail-with-body --max-time 60 ${2:+--header Content-Type:application/json --data "$2"} "http://127.0.0.1:8083/$1"; }

start_worker() {
	program org.apache.kafka.connect.cli.ConnectDistributed "$TMPDIR/worker.properties" >>"$TMPDIR/worker.log" 2>&1 &
}

stop() { kill "$@" && wait "$@" || true; }

# A file goes through a topic into another file. A new worker finds the connectors and their offsets in the topics.
check_connect() {
	local t=$PREFIX-connect files=org.apache.kafka.connect.file.FileStream
	printf '%s\n' "bootstrap.servers=$KAFKA_BROKERS" "group.id=$t" listeners=http://127.0.0.1:8083 plugin.discovery=service_load \
		{key,value}.converter=org.apache.kafka.connect.storage.StringConverter offset.flush.interval.ms=500 scheduled.rebalance.max.delay.ms=0 \
		"config.storage.topic=$t-configs" "offset.storage.topic=$t-offsets" "status.storage.topic=$t-status" \
		{config,offset,status}.storage.replication.factor=1 >"$TMPDIR/worker.properties"
	[ -z "${LOGIN:-}" ] || sed 'p; s/^/producer./p; s/^producer/consumer/' "$LOGIN" >>"$TMPDIR/worker.properties"
	seq 1 3 >"$TMPDIR/in"
	rm -f "$TMPDIR/out"
	start_worker
	check_eventually connect/start '^\[\]' connect connectors
	check connect/source '"name"' connect connectors '{"name":"in","config":{"connector.class":"'$files'SourceConnector","file":"'"$TMPDIR/in"'","topic":"'"$t"'"}}'
	check_eventually connect/sink '"name"' connect connectors '{"name":"out","config":{"connector.class":"'$files'SinkConnector","file":"'"$TMPDIR/out"'","topics":"'"$t"'"}}'
	check_eventually connect/copy '^1 2 3$' paste -sd ' ' "$TMPDIR/out"
	stop $!
	seq 4 6 >>"$TMPDIR/in"
	start_worker
	check_eventually connect/restart '^1 2 3 4 5 6$' paste -sd ' ' "$TMPDIR/out"
	stop $!
}

# start_kafka starts a real Kafka on the ports 9192 and 9193.
start_kafka() {
	local conf=$TMPDIR/kafka.properties
	printf '%s\n' process.roles=broker,controller node.id=1 controller.quorum.voters=1@127.0.0.1:9193 controller.listener.names=CONTROLLER \
		listeners=PLAINTEXT://127.0.0.1:9192,CONTROLLER://127.0.0.1:9193 "log.dirs=$TMPDIR/kafka" log.cleaner.enable=false \
		offsets.topic.{replication.factor,num.partitions}=1 group.initial.rebalance.delay.ms=0 >"$conf"
	(program kafka.tools.StorageTool format --cluster-id c291cmNlLW9mLW1pcnJvcg --config "$conf")
	program kafka.Kafka "$conf" >"$TMPDIR/kafka.log" 2>&1 &
}

# It keeps the names of topics and translates offsets, with one replica and short intervals.
check_mirror_maker() {
	local t=$PREFIX-mirrored kafka source=127.0.0.1:9192
	start_kafka
	kafka=$!
	BROKERS=$source tool TopicCommand --create --topic "$t" --partitions 1 --config retention.ms=7200000
	BROKERS=$source produce "$t" 1 5
	BROKERS=$source consume "$t" 3 --group "$t"
	printf '%s\n' clusters=old,new "old.bootstrap.servers=$source" "new.bootstrap.servers=$KAFKA_BROKERS" 'old->new.enabled=true' \
		replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy emit.heartbeats.enabled=false \
		sync.topic.acls.enabled=false sync.group.offsets.enabled=true offset.lag.max=0 \
		{emit.checkpoints,sync.group.offsets,refresh.groups}.interval.seconds=1 {old,new}.plugin.discovery=service_load {offset,status}.storage.partitions=1 \
		{,checkpoints.topic.,offset-syncs.topic.,config.storage.,offset.storage.,status.storage.}replication.factor=1 >"$TMPDIR/mm2.properties"
	program org.apache.kafka.connect.mirror.MirrorMaker "$TMPDIR/mm2.properties" >"$TMPDIR/mm2.log" 2>&1 &
	check_eventually mirror-maker/topic retention.ms=7200000 tool TopicCommand --describe --topic "$t"
	check mirror-maker/messages '^1 2 3 4 5$' consume "$t" 5 --partition 0
	check_eventually mirror-maker/group-offsets "$t +0 +3 +5 +2 " groups --describe --group "$t"
	stop $!
	stop $kafka
}
