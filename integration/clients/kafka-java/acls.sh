# Kafka's tools make a user with prefixed ACLs and no grant, as which Streams and Connect then run. Sourced by ./run.

# login MECHANISM MODULE USER PASSWORD prints a client's properties.
login() {
	printf '%s\n' security.protocol=SASL_SSL ssl.truststore.type=PEM "ssl.truststore.location=$PULSAR_CREDENTIALS/cacert.pem" \
		"sasl.mechanism=$1" "sasl.jaas.config=org.apache.kafka.common.security.$2 required username=\"$3\" password=\"$4\";"
}

acls() {
	local class=org.apache.kafka.tools.AclCommand
	[[ $VERSION != 3.* ]] || class=kafka.admin.AclCommand
	(program $class --bootstrap-server "$KAFKA_BROKERS" --command-config "$TMPDIR/admin.properties" "$@")
}

check_acls() {
	local -x KAFKA_BROKERS=$KAFKA_SASL_SSL_BROKERS LOGIN=$TMPDIR/app.properties
	local user=(--command-config "$TMPDIR/admin.properties" --entity-type users --entity-name app)
	local rule=(--allow-principal User:app --operation All --resource-pattern-type prefixed --topic "$PREFIX" --group "$PREFIX"
		--group "connect-" --transactional-id "$PREFIX")
	login PLAIN plain.PlainLoginModule admin "$TOKEN" >"$TMPDIR/admin.properties"
	login SCRAM-SHA-512 scram.ScramLoginModule app secret >"$LOGIN"
	check sasl-scram/add-user Completed configs "${user[@]}" --alter --add-config 'SCRAM-SHA-512=[iterations=8192,password=secret]'
	check quotas/set Completed configs "${user[@]}" --alter --add-config producer_byte_rate=1000000
	check quotas/describe 'producer_byte_rate=1000000' configs "${user[@]}" --describe
	check acls/add 'Adding ACLs' acls --add "${rule[@]}"
	check acls/list 'User:app.*ALL.*ALLOW' acls --list --topic "$PREFIX-any" --resource-pattern-type match
	check_refused acls/other-topic TopicAuthorization tool TopicCommand --command-config "$LOGIN" --create --topic other
	{ check_streams && check_connect; } | sed -E 's,^(PASS|FAIL) ([a-z]+)/,\1 acls/\2-,'
	check acls/remove '' acls --remove --force "${rule[@]}"
	check_refused acls/removed TopicAuthorization tool TopicCommand --command-config "$LOGIN" --create --topic "$PREFIX-late"
}
