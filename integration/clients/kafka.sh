# Sourced instead of common.sh by the `run` of one of Kafka's clients.
. "$(dirname "$0")/../common.sh"

# add_user NAME stores a user with the password "secret", on servers with authentication.
add_user() {
	curl --silent --show-error --fail --cacert "$PULSAR_CREDENTIALS/cacert.pem" --header "Authorization: Bearer $TOKEN" \
		--request PUT --data '{"password":"secret"}' "$PULSAR_HTTP_URL/admin/geminga/v1/users?name=$1"
}

main() {
	case "${1:-}" in
	prepare) prepare ;;
	test)
		: "${KAFKA_BROKERS:?must name the brokers}"
		shift
		export TMPDIR=${TMPDIR:-$WORK}
		export PREFIX=run$(date +%s)-$$ # of topics and groups, so that a run meets none of another
		if [ -n "${PULSAR_CREDENTIALS:-}" ]; then
			TOKEN=$(token_of admin)
			STRANGERS_TOKEN=$(token_of stranger)
			export TOKEN STRANGERS_TOKEN
		fi
		run_tests "$@"
		;;
	*) die "usage: run prepare | run test" ;;
	esac
}
