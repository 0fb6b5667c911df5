#!/usr/bin/env bash
# The Kafka port beside Apache Kafka: one node each, the same client (`weir bench kafka`), the same run and disk.
# Prints records a second and weir's ratio, for records of 250 and 1,000 bytes.
#
#   tests/bench/kafka.sh [--quick] [path/to/weir]        in a folder on the disk that is to be measured
#
# weir syncs before every acknowledgement. Kafka is measured twice: with flush.messages=1, which does the same, and with
# its default, which does not sync. Kafka comes from Maven, unless KAFKA_LIBS names a folder with its jars. MB is the size
# of one run (default 1000), and RUNS their number (default 3), of which the median counts. This is not a test.
set -eu -o pipefail
here=$(cd "$(dirname "$0")" && pwd)
mb=${MB:-1000} runs=${RUNS:-3}
if [ "${1:-}" = --quick ]; then mb=${MB:-20} runs=1; shift; fi
weir=$(realpath "${1:-$here/../../build/release/weir}")

scratch=$(mktemp -d "$PWD/weir-kafka-XXXXXX")
broker=
finish() {
    if [ -n "$broker" ]; then kill -KILL "$broker"; wait "$broker" 2> /dev/null || true; fi
    rm -rf "$scratch"
}
trap finish EXIT
trap 'exit 130' INT TERM
cd "$scratch"

libs=${KAFKA_LIBS:-$scratch/libs}
[ -n "${KAFKA_LIBS:-}" ] || mvn -q -B -f "$here/peers/pom.xml" dependency:copy-dependencies "-DoutputDirectory=$libs" \
    "-DmarkersDirectory=$scratch/markers"
read -r port controller < <(python3 -c 'import socket; print(*(s.getsockname()[1] for s in [socket.create_server(("127.0.0.1", 0)) for _ in "ab"]))')
cat > kafka.properties << P
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:$controller
listeners=PLAINTEXT://127.0.0.1:$port,CONTROLLER://127.0.0.1:$controller
controller.listener.names=CONTROLLER
log.dirs=$scratch/kafka
log.segment.delete.delay.ms=0
P
java -cp "$libs/*" kafka.tools.StorageTool format -t MkU3OEVBNTcwNTJENDM2Qg -c kafka.properties > kafka.log 2>&1
java -Xms1G -Xmx1G -cp "$libs/*" kafka.Kafka kafka.properties >> kafka.log 2>&1 &
broker=$!

measure() { # BYTES, options of `weir bench kafka`. Batches have 250 KB.
    "$weir" bench kafka --json --bytes "$1" --batch $((250000 / $1)) --events $((mb * 1000000 / $1)) "${@:2}"
}
# The first run that succeeds also warms up the JVM.
until measure 250 --broker "127.0.0.1:$port" > /dev/null 2> bench.log; do
    if [ "$SECONDS" -gt 600 ] || ! kill -0 "$broker"; then tail -n 5 kafka.log bench.log >&2; exit 1; fi
    sleep 1
done

echo "cores $(nproc), load $(cut -d ' ' -f 1-3 /proc/loadavg), $("$weir" version | head -n 1), $mb MB a run"
printf '%6s  %-34s %12s %12s %7s %7s\n' bytes "" weir/s Kafka/s ratio target
for bytes in 250 1000; do
    for ((run = 0; run < runs; run++)); do # in turn, so that a machine that gets busier slows all alike
        measure $bytes >> "weir-$bytes"
        measure $bytes --broker "127.0.0.1:$port" --topic-config flush.messages=1 >> "syncs-$bytes"
        measure $bytes --broker "127.0.0.1:$port" >> "default-$bytes"
    done
    python3 - $bytes << 'PY'
import json, statistics, sys
def rate(who, phase):
    return statistics.median(json.loads(line)[phase]["events_per_s"] for line in open(f"{who}-{sys.argv[1]}"))
for what, kafka, phase, target in (("produce; Kafka syncs every append", "syncs", "produce", 2),
                                   ("produce; Kafka does not sync", "default", "produce", 1), ("consume", "default", "consume", 1)):
    ours, theirs = rate("weir", phase), rate(kafka, phase)
    print(f"{sys.argv[1]:>6}  {what:<34} {ours:>12,.0f} {theirs:>12,.0f} {ours / theirs:>6.2f}x {target:>6}x")
PY
done
