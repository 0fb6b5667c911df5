#!/usr/bin/env bash
# Runs the benchmarks whose results are in web-ui/manual/figures.md, one after another and the most important first.
#
#   tests/bench/figures.sh [--quick] [path/to/weir] [PART...]        in a folder on the disk that is to be measured
#
# Without PART, all parts run. A part that fails is reported, and the others still run. --quick uses small sizes, which
# only show that each part works. README.md says what must be installed. This is not a test.
# A part in `repeated` runs three times, and then prints the median and the range of each number.
# BEFORE names an earlier program, which the parts kafka and tables also measure.
# Exit code 1: a part failed, or missed a target of its own.
set -u -o pipefail
here=$(cd "$(dirname "$0")" && pwd)
parts=(ingest latency search failover kafka queries tpch corners peers_1 peers_3 flows tables tls formats connectors)
repeated=(ingest latency search kafka queries tpch peers_1 peers_3 tls connectors)

quick=
weir=$here/../../build/release/weir
before=${BEFORE:+$(realpath "$BEFORE")}
chosen=()
for word in "$@"; do
    if [ "$word" = --quick ]; then
        quick=--quick
    elif [[ " ${parts[*]} " == *" $word "* ]]; then
        chosen+=("$word")
    elif [ -f "$word" ]; then
        weir=$(realpath "$word")
    else
        echo "error: $word is neither a program nor a part. The parts are: ${parts[*]}" >&2
        exit 2
    fi
done
[ ${#chosen[@]} -gt 0 ] || chosen=("${parts[@]}")
[ -x "$weir" ] || { echo "error: no weir at $weir; cmake --preset release && cmake --build --preset release" >&2; exit 2; }

# Prints the first size, or the second with --quick.
size() { if [ -z "$quick" ]; then echo "$1"; else echo "$2"; fi; }

# Prints a command and runs it. A failure marks the part, whose other commands still run.
run() {
    local shown="${*//$here\//}"
    echo "\$ ${shown//$weir/weir}"
    "$@" || { echo "EXIT CODE $?: the command failed or missed a target"; has_failed=1; }
}

# Prints members of the result of `weir bench`. The first argument names them, and the others go to the command.
bench() {
    "$weir" bench "${@:2}" --json 2> bench.log | python3 -c 'import json, sys
result = json.load(sys.stdin)
print(", ".join(f"{name} {result[name]:,}" for name in sys.argv[1].split(",")))' "$1" || { cat bench.log; return 1; }
}

part_ingest() { run "$here/ingest.py" sustained "$weir" --events "$(size 10000000 100000)"; }
part_search() { run "$here/search.py" "$weir" --lines "$(size 10000000 200000)"; }
part_kafka() {
    run env SIZES="events 250" "$here/kafka.sh" $quick "$weir"
    run "$here/producers.py" "$weir" --events "$(size 20000000 40000)"
}
part_queries() { run "$here/queries.py" "$weir" --events "$(size 5000000 10000)" --runs "$(size 3 1)"; }
part_corners() { run "$here/corners.py" "$weir" --rows "$(size 1000000 2000)" --seed "$RANDOM"; }
part_tpch() { run "$here/tpch.py" "$weir" --scale "$(size 1 0.002)" --runs "$(size 3 1)"; }
part_peers_1() { run "$here/peers.sh" $quick --nodes 1 "$weir"; }
part_peers_3() { run "$here/peers.sh" $quick --nodes 3 "$weir"; }
part_failover() { run "$here/failover.py" "$weir" "$(size 10 1)"; }
part_flows() { run "$here/flows.py" "$weir" --events "$(size 300000 12000)" --runs 1; }
part_tables() {
    run "$here/upserts.py" "$weir" ${before:+"$before"} --keys "$(size 100000 2000)" "$(size 3000000 10000)" \
        --seconds "$(size 20 1)" --burst "$(size 500000 3000)"
}
part_formats() { run "$here/dialects.py" "$weir" "$(size 200000 5000)"; }

part_latency() {
    run bench events_per_s ingest --batch 100 --connections 64 --events "$(size 5000000 20000)"
    run bench events_per_s ingest --batch 10 --connections 64 --events "$(size 2000000 10000)"
    run bench p50_ms,p99_ms ingest --batch 1 --connections 1 --events "$(size 30000 300)"
    run bench view_lag_p50_ms,view_lag_p99_ms,events_per_s e2e --rate 100000 --events "$(size 1000000 50000)"
    run env ROWS=idle_and_cold_start,first_200_with_a_gigabyte_of_log "$here/table.sh" $quick "$weir"
}

# Prints the rate of a new server. The arguments are http or https, and then those of `weir bench ingest`.
rate_over() {
    local url trust=() certificate=() server code
    if [ "$1" = https ]; then
        trust=(--ca server.crt) certificate=(WEIR_TLS_CERT_FILE=server.crt WEIR_TLS_KEY_FILE=server.key)
    fi
    : > server.log
    env "${certificate[@]}" "$weir" serve --data tls-data --http 127.0.0.1:0 > server.log 2>&1 &
    server=$!
    until grep -q 'ready in' server.log; do
        kill -0 $server 2> /dev/null || { cat server.log >&2; return 1; }
        sleep 0.1
    done
    url=$(grep -Eo 'https?://127\.0\.0\.1:[0-9]+' server.log | head -n 1)
    bench events_per_s ingest --server "$url" "${trust[@]}" "${@:2}" | tr -cd 0-9
    code=$?
    kill $server
    wait $server
    rm -rf tls-data
    sync
    return $code
}

https_beside_http() { # options of `weir bench ingest`
    local plain encrypted
    plain=$(rate_over http "$@") && encrypted=$(rate_over https "$@") || return
    awk -v a="$plain" -v b="$encrypted" 'BEGIN { printf "HTTP %d events/s, HTTPS %d events/s, ratio %.2f\n", a, b, b / a }'
}

part_tls() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost \
        -addext subjectAltName=IP:127.0.0.1 -out server.crt -keyout server.key -batch 2> /dev/null
    run https_beside_http --events "$(size 10000000 20000)"
    run https_beside_http --batch 1 --connections 64 --events "$(size 600000 2000)"
}

part_connectors() {
    run "$here/sinks.py" "$weir" "$(size 300000 10000)"
    run "$here/mirror.py" "$weir" "$(size 200000 5000)" "$(size 3 1)"
    run "$here/alerts.py" "$weir" "$(size 10 2)"
}

# A figure can differ by half from one run to the next.
run_three_times() { # PART
    local number
    for number in 1 2 3; do
        sync
        "part_$1" > "run-$number.txt" 2>&1
        cat "run-$number.txt"
    done
    printf '\n---- %s: the medians of three runs, with their ranges ----\n' "$1"
    "$here/medians.py" run-[123].txt
}

scratch=$(mktemp -d "$PWD/weir-figures-XXXXXX")
trap 'jobs -p | xargs -r kill; wait; rm -rf "$scratch"' EXIT
trap 'exit 130' INT TERM
chmod 755 "$scratch" # PostgreSQL runs as another user
cd "$scratch" || exit 1
export TMPDIR=$scratch PYTHONUNBUFFERED=1

echo "version    $("$weir" version | head -n 1)"
echo "processor  $(lscpu | sed -n 's/^Model name: *//p' | head -n 1), $(uname -m)"
echo "cores      $(nproc), with a load of $(cut -d ' ' -f 1 /proc/loadavg)"
echo "memory     $(awk '/^MemTotal/ { printf "%.0f GiB", $2 / 1048576 }' /proc/meminfo)"
echo "disk       $(df -h --output=avail . | tail -n 1 | tr -d ' ') free"
"$weir" bench wal --events 200 --json 2> /dev/null | python3 -c 'import json, sys
print("sync time  p50 {bare_p50_ms:.2f} ms, p99 {bare_p99_ms:.2f} ms for 4 KiB".format(**json.load(sys.stdin)["sizes"][0]))'

failed=()
for part in "${chosen[@]}"; do
    printf '\n==== %s ====\n' "$part"
    sync # so that a part does not wait for the writes of the one before
    began=$SECONDS has_failed=0
    if [[ " ${repeated[*]} " == *" $part "* ]]; then run_three_times "$part"; else "part_$part"; fi
    echo "==== $part took $((SECONDS - began)) s ===="
    [ $has_failed = 0 ] || failed+=("$part")
done
printf '\nThe run took %d min %d s.\n' $((SECONDS / 60)) $((SECONDS % 60))
[ ${#failed[@]} = 0 ] || { echo "These parts failed or missed a target: ${failed[*]}"; exit 1; }
