#!/usr/bin/env bash
# The tests, from a machine that has only git and bash. Ends with 'N passed, N failed'.
# What is absent is SKIPPED and says why; it never counts as passed.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 1

usage() {
  cat <<'TEXT'
usage: tests/run.sh [--all | --deep | --release | --part NAME ...]

  no option     the parts basics and unit
  --all         the parts system, page and unit. CI runs these, lint and clang-tidy
  --deep        all parts but interop, threads and last-release
  --release     all parts. It installs the neighbours' servers, and uses PyPI, npm, Maven, Go's modules and conda-forge
  --part NAME   only this part; can be repeated

  basics        the SQL files, and the system tests that are marked neither costly nor slow
  unit          unit tests and the simulation
  system        basics, and the system tests that are marked costly
  page          the page's tests, in a browser
  lint          the house style, the linters and the type checkers
  clang-tidy    the C++ files that changed since its last clean pass
  slow          the system tests that are marked slow
  page-delayed  the page's tests, with responses that arrive late and in another order
  packages      builds and tests the Debian package and the portable program
  tsan          the platform's unit tests under ThreadSanitizer
  asan-sim      the simulation under AddressSanitizer and UBSan
  asan-storage  the same for the unit tests of the groups below engine
  asan-engine   the same for engine and replication
  asan-service  the same for service, protocol and app
  fuzz          a short, seeded run of each fuzz target
  interop       the upgrade from the last release, every type through every feature, and other people's clients
  threads       ThreadSanitizer above the platform
  last-release  the last release's SQL files, manual and system tests, against the present program

tests/README.md shows how to run a single test.
TEXT
}

plain=(basics unit)
all=(system page unit)
required=(lint basics "${all[@]}")  # No deadline ends these.
deep=(lint "${all[@]}" clang-tidy slow page-delayed tsan packages asan-sim asan-storage asan-engine asan-service fuzz)
pytest=${PYTEST:-/usr/bin/pytest}
out_of_time=124  # the exit code of contain.py

# Each step runs in a process of its own, so the results are files in the folder `logs`:
#   counts   lines with the numbers of tests that passed, failed and were skipped
#   running  the output of the tests that are not counted yet
#   again    what failed
#   times    see contain.py
say() { printf '\n=== [%4d s] %s\n' "$SECONDS" "$*"; }
count() { echo "$1 $2 ${3:-0}" >>"$logs/counts"; rm -f "$logs/running"; }
totals() { awk '{ good += $1; bad += $2; left += $3 } END { print good + 0, bad + 0, left + 0 }' "$logs/counts"; }
# What failed is said once more at the end: it may be all that is left of a long output.
again() { sed "s/^/$1: /" | head -n 20 >>"$logs/again"; }
fail() { count 0 1; echo "FAILED: $*"; echo "$*" | again "FAILED"; }

configure() { cmake --preset "$1" -DWEIR_TESTS=ON >"$logs/$1.log" 2>&1 || { tail -n 30 "$logs/$1.log"; return 1; }; }

build() { # preset targets...
  say "build $1: ${*:2}"
  { configure "$1" && packaging/compile.sh "build/$1" "${@:2}"; } || { fail "build of preset $1"; return 1; }
}

# Reads Catch2's output, and prints one line for each test case that it skipped. Its reason follows two lines below the place.
skipped_cases() {
  awk '/: SKIPPED:$/ { place = $1; getline; getline; sub(/^ +/, ""); print "SKIPPED " place " " $0 }'
}

# How many unit tests, or files of the page's tests, run at a time. They wait less than the system tests.
busy_jobs() { echo $((($(packaging/compile.sh --test-jobs) + 1) / 2)); }

# Prints the programs that have these entries of ctest. An entry is named after its room, and a program after its group.
programs_of() {
  local entry room
  for entry in "$@"; do
    room=$(echo src/*/"${entry%_test}")
    if [ -d "$room" ]; then echo "$(basename "$(dirname "$room")")_test"; else echo "$entry"; fi
  done | sort -u
}

# shellcheck disable=SC2046  # the names have no spaces
build_tests() { build "$1" $(programs_of "${@:2}"); } # preset entries...

unit_tests() { # preset entries...
  local preset=$1 log=$logs/running
  shift
  say "unit tests, $preset"
  # Each ctest entry counts as one test. Where each block was allocated takes ASan an eighth of the time:
  # that is for whoever failed, who runs again.
  ASAN_OPTIONS=malloc_context_size=2 ctest --test-dir "build/$preset" --output-on-failure -j "$(busy_jobs)" -R "^($(IFS='|'; echo "$*"))([.][0-9])?\$" >"$log" 2>&1
  local code=$?
  skipped_cases <"build/$preset/Testing/Temporary/LastTest.log" | tee "$logs/skips"
  if [ "$code" != 0 ]; then
    grep -E '\*\*\*(Failed|Timeout|Exception)|: FAILED:$|SUMMARY: [A-Za-z]+Sanitizer' "$log" | again "$preset"
    tail -n 60 "$log"
    if [ "$preset" != release ]; then
      echo "--- those that failed, once more, with whole stacks:"
      ctest --test-dir "build/$preset" --output-on-failure --rerun-failed 2>&1 | tail -n 60
    fi
  fi
  local bad all
  read -r bad all < <(sed -nE 's/^[0-9]+% tests passed, ([0-9]+) tests? failed out of ([0-9]+)$/\1 \2/p' "$log")
  count $((${all:-0} - ${bad:-0})) "${bad:-0}" "$(wc -l <"$logs/skips")"
  [ "${all:-0}" -ge $# ] || fail "ctest of preset $preset ran ${all:-none} of $# rooms' tests"
  echo "$preset: $((${all:-0} - ${bad:-0})) sets of tests passed, ${bad:-0} failed"
}

sanitized_tests() { build_tests "$@" && unit_tests "$@"; }

# Sets `entries` to the unit tests of these groups of src/.
tests_of_groups() {
  local group room
  entries=()
  for group in "$@"; do
    for room in "src/$group"/*/; do entries+=("$(basename "$room")_test"); done
  done
}

# The same for every group that is not named, so that a new group is not forgotten.
tests_of_other_groups() {
  local group groups=()
  for group in $(basename -a src/*/); do [[ " $* " == *" $group "* ]] || groups+=("$group"); done
  tests_of_groups "${groups[@]}"
}

all_entries() { tests_of_other_groups && entries+=(sim_test); }

# Prints the numbers of tests that passed, failed and were skipped, from the last line with a result: ours, or pytest's.
result_in() {
  grep -aE '^([0-9]+ (x?passed|x?failed|skipped|deselected|errors?)(, |$| in [0-9].*))+$' "$1" | tail -n 1 | tr -d , |
    awk '{ for (i = 2; i <= NF; i++) n[$i] = $(i - 1); print n["passed"] + 0, n["failed"] + n["error"] + n["errors"], n["skipped"] + 0 }'
}

script() { # name command...
  local name=$1
  shift
  say "$name"
  "$@" 2>&1 | tee "$logs/running"
  local code=${PIPESTATUS[0]} good bad left
  read -r good bad left < <(result_in "$logs/running")
  if [ -z "$good" ]; then
    fail "$name ended with $code and told no result"
    return
  fi
  [ "$bad" = 0 ] || { grep -aE '^ *(FAILED|ERROR|not ok) |: error: ' "$logs/running" || tail -n 5 "$logs/running"; } | again "$name"
  count "$good" "$bad" "$left"
  if [ "$code" != 0 ] && [ "$bad" = 0 ]; then fail "$name ended with $code; the reason is above"; fi
}

# Debian's pytest, because another one does not see Debian's packages. $1 selects the tests by their markers.
system_tests() {
  # One test runs the quickstart, which must not build in the folder where the unit tests are being compiled.
  local -x QUICKSTART_IS_BUILT=1 WEIR=build/release/weir
  # This also compiles the test files once, for all workers.
  local -x PYTHONDONTWRITEBYTECODE=
  "$pytest" tests/system --collect-only -q -m "costly and not slow" >"$logs/costly"
  "$pytest" tests/system -q -n auto -m "$1"
}

page_tests() {
  (cd web-ui && npm ci --ignore-scripts --no-audit --no-fund --loglevel=error) &&
    JOBS=${JOBS:-$(busy_jobs)} WEIR=build/release/weir node web-ui/test/run.mjs
}

# What these need from PyPI and npm is installed into build/interop, and the servers that Debian lacks into build/servers.
interop_tests() {
  local name python=$PWD/build/interop/bin/python
  local PATH=$PATH:$PWD/build/interop/bin:$PWD/build/servers/bin
  local -x NODE_PATH=$PWD/build/interop/node_modules
  say "install the clients"
  { python3 -m venv build/interop && "$python" -m pip install --quiet -r tests/interop/requirements.txt; } ||
    { fail "pip cannot install tests/interop/requirements.txt"; return; }
  npm install --prefix build/interop --ignore-scripts --no-audit --no-fund --loglevel=error \
    sequelize typeorm pg drizzle-kit drizzle-orm prisma@6 @prisma/client@6 @prisma/adapter-pg@6 ||
    { fail "npm cannot install the clients"; return; }
  [ -d web-ui/node_modules ] || (cd web-ui && npm ci --ignore-scripts --no-audit --no-fund --loglevel=error) ||
    { fail "npm cannot install the page's tools"; return; }
  if ! command -v micromamba >/dev/null; then
    echo "micromamba is not installed, so MongoDB, SeaweedFS, MinIO and Kubernetes must be in PATH, and MYSQLD must name MySQL 8.4"
  elif [ ! -x build/servers/bin/minio ]; then
    micromamba create --quiet --yes --prefix "$PWD/build/servers" --override-channels --channel conda-forge \
      mongodb seaweedfs minio-server minio-client kubernetes-server kubernetes-client kubernetes-helm etcd docker-compose ||
      { fail "micromamba cannot install the servers from conda-forge"; return; }
  fi
  # Apart from the others, because its programs have the names of MariaDB's.
  if command -v micromamba >/dev/null && [ ! -x build/mysql/bin/mysqld ]; then
    micromamba create --quiet --yes --prefix "$PWD/build/mysql" --override-channels --channel conda-forge mysql-server=8.4 ||
      { fail "micromamba cannot install MySQL from conda-forge"; return; }
  fi
  if command -v micromamba >/dev/null && [ ! -x build/old-mysql/bin/mysqld ]; then
    micromamba create --quiet --yes --prefix "$PWD/build/old-mysql" --override-channels --channel conda-forge mysql-server=8.0.21 ||
      { fail "micromamba cannot install MySQL 8.0.21 from conda-forge"; return; }
  fi
  if command -v micromamba >/dev/null && [ ! -x build/new-mysql/bin/mysqld ]; then
    micromamba create --quiet --yes --prefix "$PWD/build/new-mysql" --override-channels --channel conda-forge mysql-server=9 ||
      { fail "micromamba cannot install MySQL 9 from conda-forge"; return; }
  fi
  script "interop: Kafka's clients" tests/interop/run.sh build/release/weir
  for name in upgrade same_everywhere tpch tpcds long_results postgres_clients orms groups connectors warehouses existing_tables archive \
    least_rights altered_tables dbt_sources debezium mysql_mirrors tuned_databases moving bucket postfix collector otel_metrics schema_pairs containers; do
    script "interop: $name" "$python" "tests/interop/$name.py" build/release/weir
  done
}

# Runs one part. Returns 1 after a failed build, because further parts would only repeat the failure.
run_part() {
  local entries programs
  case "$1" in
    lint)
      script tidy python3 tests/tidy/tidy.py
      script lint python3 tests/tidy/lint.py ;;
    unit) all_entries && unit_tests release "${entries[@]}" room_symbols ;;
    basics) script "basic system tests" system_tests "not costly and not slow" ;;
    system) script "system tests" system_tests "not slow" ;;
    slow) script "slow system tests" system_tests slow ;;
    interop) interop_tests ;;
    last-release) script "the last release's tests" python3 tests/last_release.py build/release/weir ;;
    page) script page page_tests ;;
    page-delayed) DELAY=${DELAY:-1} script "page, delayed" page_tests ;;
    # It needs only the commands of a build, and the list of files that the room page generates.
    clang-tidy) build fuzz weir_page && script clang-tidy python3 tests/tidy/clang_tidy.py --build build/fuzz ;;
    packages)
      # The tests that boot a machine are for a release: tests/packaging/run.sh.
      say "build the packages"
      packaging/build.sh --out "$logs/packages" || { fail "packaging/build.sh"; return 1; }
      script packages python3 tests/packaging/run.py "$logs/packages" package portable ;;
    # Only rooms in which threads meet. The preset leaves out tests that are [one-thread], or [large]: megabytes take
    # minutes there, and smaller tests go the same ways.
    tsan) sanitized_tests tsan os_test tls_test net_test obs_test ;;
    threads) sanitized_tests tsan query_test cluster_test shard_test intake_test feed_test tcp_test http_test connect_test statement_test alert_test ;;
    # Clang's build serves the tests and the fuzz targets with the same objects, under ASan and UBSan both.
    asan-storage) tests_of_other_groups engine replication service protocol app && sanitized_tests fuzz "${entries[@]}" ;;
    asan-engine) tests_of_groups engine replication && sanitized_tests fuzz "${entries[@]}" ;;
    asan-sim) sanitized_tests fuzz sim_test ;;
    asan-service) tests_of_groups service protocol app && sanitized_tests fuzz "${entries[@]}" ;;
    fuzz)
      mapfile -t programs < <(basename -s .cmake tests/fuzz/*.cmake)
      build fuzz "${programs[@]/#/fuzz_}" && script fuzz python3 tests/fuzz/run.py build/fuzz --seconds 4 --runs 30000 ;;
  esac
}

# A step of the run below: tests/run.sh --step LOGS SECONDS FUNCTION ARGUMENTS...
if [ "${1:-}" = --step ]; then
  logs=$2 SECONDS=$3
  "${@:4}"
  exit
fi

step() { # name seconds function arguments...
  tests/contain.py "$logs/times" "$1" "$2" tests/run.sh --step "$logs" "$SECONDS" "${@:3}"
}

# The unit tests are compiled beside the tests of the system and the page, whenever those leave a core idle.
# Their own part ends this build and does the rest at normal priority, which also shows any error.
build_ahead() {
  all_entries
  mapfile -t programs < <(programs_of "${entries[@]}")
  tests/contain.py "$logs/times" "build of the unit tests" 0 \
    packaging/compile.sh --beside-tests build/release "${programs[@]}" >/dev/null 2>&1 &
}

end_build_ahead() { jobs -pr | xargs -r kill 2>/dev/null; wait; }

# Builds what a part needs in build/release. Only one build runs there at a time.
build_for() {
  case "$1" in
    basics | system | page | page-delayed | slow | interop | last-release)
      [ "$has_weir" = 0 ] || return 0
      step "build of weir" "$2" build release weir || return
      has_weir=1
      [[ " ${waiting[*]} " != *" unit "* ]] || build_ahead ;;
    unit)
      end_build_ahead
      all_entries
      step "build of the unit tests" 0 build_tests release "${entries[@]}" ;;
  esac
}

# Calls the function with the part and the seconds until the deadline. A required part gets 0, which means no limit.
in_time() { # function part
  local seconds=0
  if [ -n "$deadline" ] && [[ " ${required[*]} " != *" $2 "* ]]; then
    seconds=$((deadline - SECONDS))
    ((seconds > 0)) || return "$out_of_time"
  fi
  "$1" "$2" "$seconds"
}

test_part() { step "$1" "$2" run_part "$1"; }

# What a part has passed before the deadline does not count. What it has failed does. $2: the totals before the part.
leave_out() {
  local good good_before failures
  left_out+=("$1")
  say "$1 is left out, because the deadline has passed"
  read -r good_before _ <<<"$2"
  read -r good _ < <(totals)
  failures=$(grep -asE '^ *(FAILED|not ok) |Test +#[0-9]+: .*\*\*\*(Failed|Timeout|Exception)' "$logs/running")
  [ -z "$failures" ] || again "$1" <<<"$failures"
  count $((good_before - good)) "$(grep -c . <<<"$failures")"
}

wanted=()
deadline=
while [ $# -gt 0 ]; do
  case "$1" in
    --all) wanted=("${all[@]}") ;;
    --deep) wanted=("${deep[@]}") ;;
    --release) wanted=("${deep[@]}" threads interop last-release) ;;
    --threads) wanted=("${deep[@]}" threads) ;;
    --quick) ;;  # the default, under its earlier name
    --part)
      [[ " ${deep[*]} basics interop threads last-release " == *" ${2:-} "* ]] || { usage >&2; exit 2; }
      wanted+=("$2")
      shift ;;
    --deadline)  # After so many seconds, it ends or leaves out every part that is not required.
      [[ ${2:-} =~ ^[0-9]+$ ]] || { usage >&2; exit 2; }
      deadline=$((10#$2))
      shift ;;
    --ci) wanted=(lint "${all[@]}" clang-tidy) ;;
    -h | --help) usage; exit 0 ;;
    *) usage >&2; exit 2 ;;
  esac
  shift
done
[ "${#wanted[@]}" != 0 ] || wanted=("${plain[@]}")

logs=$(mktemp -d)
touch "$logs/counts" "$logs/times" "$logs/costly"
trap 'end_build_ahead; rm -rf "$logs"' EXIT
trap 'exit 130' INT

say "install what is missing"
needed=(--basic-tests)
for part in "${wanted[@]}"; do [[ " ${plain[*]} " == *" $part "* ]] || needed=(--tests); done
[[ " ${wanted[*]} " != *" packages "* ]] || needed+=(--package)
[[ " ${wanted[*]} " != *" interop "* ]] || needed+=(--neighbours --clients)
[[ " ${wanted[*]} " != *" last-release "* ]] || needed+=(--neighbours)
packaging/install-deps.sh "${needed[@]}" || { echo "0 passed, 1 failed"; exit 1; }

has_weir=0
left_out=()
waiting=("${wanted[@]}")
for part in "${wanted[@]}"; do
  waiting=("${waiting[@]:1}")
  before=$(totals)
  in_time build_for "$part" && in_time test_part "$part"
  code=$?
  read -r _ failed_before _ <<<"$before"
  read -r _ failed _ < <(totals)
  if [ "$code" = "$out_of_time" ]; then
    leave_out "$part" "$before"
  elif [ "$code" != 0 ] || { [ "$part" = lint ] && [ "$failed" != "$failed_before" ]; }; then
    [ "$failed" != "$failed_before" ] || fail "$part ended with $code"
    left_out+=("${waiting[@]}")
    break
  fi
done
end_build_ahead

say "done"
awk -F '\t' '!($3 in cpu) { names[++n] = $3 } { seconds[$3] += $1; cpu[$3] += $2 }
  END { for (i = 1; i <= n; i++) printf "%6.0f s %6.0f CPU s  %s\n", seconds[names[i]], cpu[names[i]], names[i] }' "$logs/times"
read -r passed failed skipped < <(totals)
[ "${#left_out[@]}" = 0 ] || echo "Left out: ${left_out[*]}. To run one: tests/run.sh --part ${left_out[0]}"
if [ "${wanted[*]}" = "${plain[*]}" ]; then
  echo "This ran the SQL files, the basic system tests, the unit tests and the simulation."
  echo "It left out $(grep -cs :: "$logs/costly") costly system tests and the page's tests. To run those too: tests/run.sh --all"
fi
if [ "${wanted[*]}" = "${plain[*]}" ] || [ "${wanted[*]}" = "${all[*]}" ]; then
  echo "The slow system tests, the linters and the sanitizers run with tests/run.sh --deep"
fi
[ ! -s "$logs/again" ] || { echo; echo "What failed:"; cat "$logs/again"; }
[ "$skipped" = 0 ] || echo "$skipped skipped: the reasons are above. This installs the servers that tests need: packaging/install-deps.sh --neighbours"
echo "$passed passed, $failed failed"
[ "$failed" = 0 ]
