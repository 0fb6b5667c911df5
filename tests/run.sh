#!/usr/bin/env bash
# The tests, from a machine that has only git and bash. Ends with 'N passed, N failed'.
# What is absent is SKIPPED and says why; it never counts as passed.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 1

usage() {
  cat <<'TEXT'
usage: tests/run.sh [--deep | --release | --threads | --ci | --part NAME ...]

  no option     the parts unit, system and page
  --deep        all parts but interop and threads
  --release     all parts. It installs the neighbours' servers, and uses PyPI, npm, Maven, Go's modules and conda-forge
  --threads     --deep and threads
  --ci          the parts lint, unit, system, page, clang-tidy and asan-sim, and one other of --deep, by the commit's day
  --part NAME   only this part; can be repeated

  lint          the house style, the linters and the type checkers
  unit          unit tests and the simulation
  system        the system tests that are not slow
  page          the page's tests, in a browser
  clang-tidy    the C++ files that changed since its last clean pass
  asan-sim      the simulation under AddressSanitizer and UBSan
  slow          the system tests of tests/system/slow.txt
  packages      builds and tests the Debian package and the portable program
  tsan          the platform's unit tests under ThreadSanitizer
  asan-storage  the unit tests of platform and storage under AddressSanitizer and UBSan
  asan-engine   the same for engine and replication
  asan-service  the same for service, protocol and app
  fuzz          a short, seeded run of each fuzz target
  interop       the upgrade from the last release, every type through every feature, and other people's clients
  threads       ThreadSanitizer above the platform
TEXT
}

usual=(unit system page)
always=(lint "${usual[@]}" clang-tidy asan-sim)
others=(slow tsan packages asan-storage asan-engine asan-service fuzz)
deep=("${always[@]}" "${others[@]}")
wanted=()
in_turn=
while [ $# -gt 0 ]; do
  case "$1" in
    --deep) wanted=("${deep[@]}") ;;
    --release) wanted=("${deep[@]}" threads interop) ;;
    --threads) wanted=("${deep[@]}" threads) ;;
    --quick) ;;  # the default, under its earlier name
    --part)
      [[ " ${deep[*]} interop threads " == *" ${2:-} "* ]] || { usage >&2; exit 2; }
      wanted+=("$2")
      shift ;;
    # By the day, so that the commit that repairs a failure meets the same part again.
    --ci)
      in_turn=${others[$(git log -1 --format=%ct) / 86400 % ${#others[@]}]}
      wanted=("${always[@]}" "$in_turn") ;;
    -h | --help) usage; exit 0 ;;
    *) usage >&2; exit 2 ;;
  esac
  shift
done
[ "${#wanted[@]}" != 0 ] || wanted=("${usual[@]}")

passed=0
failed=0
skipped=0
logs=$(mktemp -d)
trap 'jobs -pr | xargs -r kill; rm -rf "$logs"' EXIT

say() { printf '\n=== [%4d s] %s\n' "$SECONDS" "$*"; }
# What failed is said once more at the end: it may be all that is left of a long output.
again() { sed "s/^/$1: /" | head -n 20 >>"$logs/again"; }
fail() { failed=$((failed + 1)); echo "FAILED: $*"; echo "$*" | again "FAILED"; }

build() { # preset targets...
  local preset=$1
  shift
  [ "$preset" != fuzz ] || wait  # for build_ahead
  say "build $preset: $*"
  if ! { cmake --preset "$preset" -DWEIR_TESTS=ON && cmake --build --preset "$preset" --target "$@"; } >"$logs/$preset.log" 2>&1; then
    grep -E 'error|Error|FAILED' "$logs/$preset.log" | head -n 30
    tail -n 15 "$logs/$preset.log"
    fail "build of preset $preset"
    return 1
  fi
}

# The tests of the system and the page leave a core idle for much of their time, so the sanitizer's build uses it.
# An error shows when its own part builds again.
build_ahead() {
  local target=sim_test
  [[ " ${wanted[*]} " == *" asan-sim "* ]] && cmake --preset fuzz -DWEIR_TESTS=ON >/dev/null 2>&1 || return 0
  [[ " ${wanted[*]} " != *" ${others[*]} "* ]] || target=all
  nice -n 19 ninja -C build/fuzz -j 2 "$target" >/dev/null 2>&1 &
}

# Reads Catch2's output, and prints one line for each test case that it skipped. Its reason follows two lines below the place.
skipped_cases() {
  awk '/: SKIPPED:$/ { place = $1; getline; getline; sub(/^ +/, ""); print "SKIPPED " place " " $0 }'
}

unit_tests() { # preset programs...
  local preset=$1 log=$logs/ctest.log
  shift
  build "$preset" "$@" || return 1
  say "unit tests, $preset"
  # Each ctest entry counts as one test. Where each block was allocated takes ASan an eighth of the time:
  # that is for whoever failed, who runs again.
  ASAN_OPTIONS=malloc_context_size=2 ctest --test-dir "build/$preset" --output-on-failure -j 2 -R "^($(IFS='|'; echo "$*"))([.][0-9])?\$" >"$log" 2>&1
  local code=$?
  skipped_cases <"build/$preset/Testing/Temporary/LastTest.log" | tee "$logs/skips"
  skipped=$((skipped + $(wc -l <"$logs/skips")))
  if [ "$code" != 0 ]; then
    grep -E '\*\*\*(Failed|Timeout|Exception)|: FAILED:$|SUMMARY: [A-Za-z]+Sanitizer' "$log" | again "$preset"
    tail -n 60 "$log"
    echo "--- those that failed, once more, with whole stacks:"
    ctest --test-dir "build/$preset" --output-on-failure --rerun-failed 2>&1 | tail -n 60
  fi
  local bad all
  read -r bad all < <(sed -nE 's/^[0-9]+% tests passed, ([0-9]+) tests? failed out of ([0-9]+)$/\1 \2/p' "$log")
  [ "${all:-0}" -ge $# ] || fail "ctest of preset $preset ran ${all:-none} of $# programs"
  echo "$preset: $((${all:-0} - ${bad:-0})) programs passed, ${bad:-0} failed"
  passed=$((passed + ${all:-0} - ${bad:-0}))
  failed=$((failed + ${bad:-0}))
}

# Sets `programs` to the unit tests of these groups of src/.
tests_of_groups() {
  local group room
  programs=()
  for group in "$@"; do
    for room in "src/$group"/*/; do programs+=("$(basename "$room")_test"); done
  done
}

script() { # name command...
  local name=$1
  shift
  say "$name"
  "$@" 2>&1 | tee "$logs/script.log"
  local code=${PIPESTATUS[0]} good bad left
  read -r good _ bad _ left _ < <(grep -E '^[0-9]+ passed, [0-9]+ failed(, [0-9]+ skipped)?$' "$logs/script.log" | tail -n 1)
  if [ -z "$good" ]; then
    fail "$name ended with $code and told no result"
    return
  fi
  passed=$((passed + good))
  failed=$((failed + bad))
  skipped=$((skipped + ${left:-0}))
  [ "$bad" = 0 ] || { grep -E '^ *(FAILED|not ok) |: error: ' "$logs/script.log" || tail -n 5 "$logs/script.log"; } | again "$name"
  if [ "$code" != 0 ] && [ "$bad" = 0 ]; then fail "$name ended with $code"; fi
}

page_tests() {
  (cd web-ui && npm ci --ignore-scripts --no-audit --no-fund --loglevel=error) && WEIR=build/release/weir node web-ui/test/run.mjs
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
  if ! command -v micromamba >/dev/null; then
    echo "micromamba is not installed, so MongoDB, SeaweedFS and Kubernetes must be in PATH"
  elif [ ! -x build/servers/bin/weed ]; then
    micromamba create --quiet --yes --prefix "$PWD/build/servers" --override-channels --channel conda-forge \
      mongodb seaweedfs kubernetes-server kubernetes-client kubernetes-helm etcd docker-compose ||
      { fail "micromamba cannot install the servers from conda-forge"; return; }
  fi
  script "interop: Kafka's clients" tests/interop/run.sh build/release/weir
  for name in upgrade same_everywhere tpch tpcds postgres_clients orms groups connectors warehouses existing_tables archive \
    dbt_sources debezium moving schema_pairs containers; do
    script "interop: $name" "$python" "tests/interop/$name.py" build/release/weir
  done
}

# Runs one part. Returns 1 after a failed linter or build, because further parts would only repeat the failure.
run_part() {
  local programs failed_before=$failed
  case "$1" in
    lint)
      script tidy python3 tests/tidy/tidy.py
      script lint python3 tests/tidy/lint.py
      [ "$failed" = "$failed_before" ] ;;
    unit) tests_of_groups platform storage engine replication service protocol app && unit_tests release "${programs[@]}" sim_test ;;
    system) build release weir && build_ahead && script "system tests" python3 tests/system/run.py build/release/weir --quick ;;
    slow) build release weir && script "slow system tests" python3 tests/system/run.py build/release/weir --slow ;;
    interop) build release weir && interop_tests ;;
    page) build release weir && script page page_tests ;;
    # It needs only the commands of a build, and the list of files that the room page generates.
    clang-tidy) build fuzz weir_page && script clang-tidy python3 tests/tidy/clang_tidy.py --build build/fuzz ;;
    packages)
      # The tests that boot a machine are for a release: tests/packaging/run.sh.
      say "build the packages"
      packaging/build.sh --out "$logs/packages" || { fail "packaging/build.sh"; return 1; }
      script packages python3 tests/packaging/run.py "$logs/packages" package portable ;;
    # Only rooms in which threads meet. The preset leaves out tests that are [one-thread], or [large]: megabytes take
    # minutes there, and smaller tests go the same ways.
    tsan) unit_tests tsan os_test tls_test net_test obs_test ;;
    threads) unit_tests tsan query_test cluster_test shard_test intake_test feed_test tcp_test http_test connect_test statement_test alert_test ;;
    # Clang's build serves the tests and the fuzz targets with the same objects, under ASan and UBSan both.
    asan-storage) tests_of_groups platform storage && unit_tests fuzz "${programs[@]}" ;;
    asan-engine) tests_of_groups engine replication && unit_tests fuzz "${programs[@]}" ;;
    asan-sim) unit_tests fuzz sim_test ;;
    asan-service) tests_of_groups service protocol app && unit_tests fuzz "${programs[@]}" ;;
    fuzz)
      mapfile -t programs < <(basename -s .cmake tests/fuzz/*.cmake)
      build fuzz "${programs[@]/#/fuzz_}" && script fuzz python3 tests/fuzz/run.py build/fuzz --seconds 4 --runs 30000 ;;
  esac
}

# Prints the CPU seconds of all programs that this script has waited for.
cpu_seconds() { sed 's/.*) //' "/proc/$$/stat" | awk -v ticks="$(getconf CLK_TCK)" '{ printf "%d", ($14 + $15) / ticks }'; }

say "install what is missing"
needed=(--tests)
[[ " ${wanted[*]} " != *" packages "* ]] || needed+=(--package)
[[ " ${wanted[*]} " != *" interop "* ]] || needed+=(--neighbours --clients)
packaging/install-deps.sh "${needed[@]}" || { echo "0 passed, 1 failed"; exit 1; }

times=()
left_out=()
stopped=0
for part in "${wanted[@]}"; do
  # CI ends a run after 90 minutes. Only a slow machine with an empty compiler's cache gets here so late.
  if [ "$stopped" = 1 ] || { [ "$part" = "$in_turn" ] && ((SECONDS > 75 * 60)); }; then
    left_out+=("$part")
    continue
  fi
  began=$SECONDS
  cpu_before=$(cpu_seconds)
  run_part "$part" || stopped=1
  times+=("$(printf '%6d s %6d CPU s  %s' $((SECONDS - began)) $(($(cpu_seconds) - cpu_before)) "$part")")
done

say "done"
printf '%s\n' "${times[@]}"
[ "${#left_out[@]}" = 0 ] || echo "Left out: ${left_out[*]}. To run one: tests/run.sh --part ${left_out[0]}"
[ ! -s "$logs/again" ] || { echo; echo "What failed:"; cat "$logs/again"; }
[ "$skipped" = 0 ] || echo "$skipped skipped: the reasons are above. This installs the servers that tests need: packaging/install-deps.sh --neighbours"
echo "$passed passed, $failed failed"
[ "$failed" = 0 ]
