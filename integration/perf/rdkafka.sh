#!/usr/bin/env bash
# Runs librdkafka's rdkafka_performance against one server of Kafka's protocol, and prints a row for each value of acks and for a consumer.
#   rdkafka.sh HOST:PORT PID[,PID…] [MESSAGES]
# The processes are those whose CPU time and memory count. The server must create topics when they are first used, and keeps them.
# Needs Linux, and rdkafka_performance on the PATH: it is among the examples in librdkafka's sources.
set -euo pipefail
address=$1 pids=${2//,/ } messages=${3:-10000000}
command -v rdkafka_performance >/dev/null || { echo "rdkafka_performance is not on the PATH: build librdkafka's examples" >&2; exit 2; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

ticks() { for pid in $pids; do sed 's/.*) //' "/proc/$pid/stat"; done | awk '{ sum += $12 + $13 } END { print sum }'; }
mebibytes() { for pid in $pids; do cat "/proc/$pid/status"; done | awk '/^VmRSS/ { sum += $2 } END { print int(sum / 1024) }'; }

row() {
  local name=$1 before
  shift
  before=$(ticks)
  timeout 300 rdkafka_performance -b "$address" -c "$messages" "$@" >"$work/out" 2>"$work/errors" || { cat "$work/errors" >&2; return 1; }
  awk -v name="$name" -v ticks=$(($(ticks) - before)) -v hz="$(getconf CLK_TCK)" -v n="$messages" -v memory="$(mebibytes)" '
    / msgs\/s/ { for (i = 2; i <= NF; i++) if ($i == "msgs/s") rate = $(i - 1) }
    END { printf "%-10s %9d messages/s %6.3f CPU s per million %5d MiB\n", name, rate, ticks / hz / n * 1e6, memory }' "$work/out"
}

topic=rdkafka-$RANDOM$RANDOM
for acks in -1 1 0; do
  row "acks=$acks" -P -t "$topic$acks" -s 100 -a "$acks"
done
row consumer -C -t "$topic-1" -p 0 -o beginning
