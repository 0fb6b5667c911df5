#!/usr/bin/env bash
# The tests, from a machine that has only git and bash. Ends with 'N passed, N failed'.
#
#   tests/run.sh            every functional test, on one build: unit, simulation, system and page
#   tests/run.sh --deep     also the linters, sanitizers, fuzzers, clang-tidy and the packages
#   tests/run.sh --threads  like --deep, with ThreadSanitizer also above the platform: ten minutes more
#
# What is absent is SKIPPED and says why; it never counts as passed.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

deep=0
threads=(os_test tls_test net_test obs_test)
for argument in "$@"; do
  case "$argument" in
    --deep) deep=1 ;;
    --threads) deep=1; threads+=(query_test cluster_test shard_test intake_test feed_test tcp_test http_test) ;;
    --quick) ;;  # the default, under its earlier name
    *) echo "usage: tests/run.sh [--deep | --threads]" >&2; exit 2 ;;
  esac
done

passed=0
failed=0
skipped=0
started=$SECONDS
logs=$(mktemp -d)
trap 'rm -rf "$logs"' EXIT

parts=()  # how long each took, for the end
part=
end_part() {
  [ -z "$part" ] || parts+=("$(printf '%6d s  %s' $((SECONDS - part_started)) "$part")")
  part=
}
say() {
  end_part
  part=$*
  part_started=$SECONDS
  printf '\n=== [%4d s] %s\n' $((SECONDS - started)) "$*"
}
# What failed is said once more at the end: it may be all that is left of a long output.
again() { sed "s/^/$1: /" | head -n 20 >>"$logs/again"; }
fail() { failed=$((failed + 1)); echo "FAILED: $*"; echo "$*" | again "FAILED"; }

build() { # preset targets...
  local preset=$1
  shift
  say "build $preset: $*"
  if ! { cmake --preset "$preset" -DWEIR_TESTS=ON && cmake --build --preset "$preset" --target "$@"; } >"$logs/$preset.log" 2>&1; then
    grep -E 'error|Error|FAILED' "$logs/$preset.log" | head -n 30
    tail -n 15 "$logs/$preset.log"
    fail "build of preset $preset"
    return 1
  fi
}

ctest_run() { # preset ctest-arguments...
  local preset=$1
  shift
  say "unit and simulation tests, $preset"
  # One Catch2 program is one ctest entry and counts as one. Where each block was allocated takes ASan an eighth of the time:
  # that is for whoever failed, who runs again.
  ASAN_OPTIONS=malloc_context_size=2 ctest --test-dir "build/$preset" --output-on-failure -j 2 "$@" >"$logs/ctest-$preset.log" 2>&1
  local code=$? entries
  sed -n '/^The following tests FAILED/,$p' "$logs/ctest-$preset.log"
  if [ "$code" != 0 ]; then
    grep -E '\*\*\*(Failed|Timeout|Exception)|: FAILED:$|SUMMARY: [A-Za-z]+Sanitizer' "$logs/ctest-$preset.log" | again "$preset"
    tail -n 60 "$logs/ctest-$preset.log"
    echo "--- those that failed, once more, with whole stacks:"
    ctest --test-dir "build/$preset" --output-on-failure --rerun-failed 2>&1 | tail -n 60
  fi
  entries=$(sed -nE 's/^([0-9]+)% tests passed, ([0-9]+) tests? failed out of ([0-9]+)$/\2 \3/p' "$logs/ctest-$preset.log")
  if [ -z "$entries" ]; then
    fail "ctest of preset $preset ran nothing"
    return
  fi
  set -- $entries
  echo "$preset: $(($2 - $1)) programs passed, $1 failed"
  passed=$((passed + $2 - $1))
  failed=$((failed + $1))
}

script() { # name command...
  local name=$1
  shift
  say "$name"
  "$@" 2>&1 | tee "$logs/script.log"
  local code=${PIPESTATUS[0]} line
  line=$(grep -E '^[0-9]+ passed, [0-9]+ failed(, [0-9]+ skipped)?$' "$logs/script.log" | tail -n 1)
  if [ -z "$line" ]; then
    fail "$name ended with $code and told no result"
    return
  fi
  set -- $line
  passed=$((passed + $1))
  failed=$((failed + $3))
  skipped=$((skipped + ${5:-0}))
  [ "$3" = 0 ] || { grep -E '^ *(FAILED|not ok) |: error: ' "$logs/script.log" || tail -n 5 "$logs/script.log"; } | again "$name"
  if [ "$code" != 0 ] && [ "$3" = 0 ]; then fail "$name ended with $code"; fi
}

page_tests() {
  (cd web-ui && npm ci --ignore-scripts --no-audit --no-fund --loglevel=error) || return 1
  WEIR=build/release/weir node web-ui/test/run.mjs
}

# The page's tests wait for a browser most of the time, the system tests for processes: they share the cores.
program_tests() {
  page_tests >"$logs/page.out" 2>&1 &
  local page=$!
  script "system tests" python3 tests/system/run.py build/release/weir
  say "page, the rest"
  wait "$page"
  script "page" bash -c "cat '$logs/page.out'; exit $?"
}

sanitizers() {
  # Clang's build serves the tests and the fuzz targets with the same objects, under ASan and UBSan both.
  build fuzz all && ctest_run fuzz && script "fuzz" python3 tests/fuzz/run.py build/fuzz --seconds 4 --runs 30000
  # Where threads meet; the other rooms have none of their own. The preset leaves out tests that are [one-thread], or [large]:
  # megabytes take minutes there, and smaller tests go the same ways.
  build tsan "${threads[@]}" && ctest_run tsan -R "^($(IFS='|'; echo "${threads[*]}"))\$"
}

# The tests of the program leave cores unused. At idle priority, this work takes those and does not delay the tests.
# The packages are linked from the objects of the release build.
idle_work() {
  local idle=(chrt --idle 0)
  "${idle[@]}" true 2>/dev/null || idle=(nice -n 19)  # some containers do not allow the former
  "${idle[@]}" python3 tests/tidy/clang_tidy.py --build build/fuzz >"$logs/clang-tidy.out" 2>&1
  "${idle[@]}" packaging/build.sh --out "$logs/packages" >"$logs/packages.out" 2>&1
}

say "install what is missing"
needed=(--tests)
[ "$deep" = 0 ] || needed+=(--package)
packaging/install-deps.sh "${needed[@]}" || { echo "0 passed, 1 failed"; exit 1; }

if [ "$deep" = 1 ]; then
  script "tidy" python3 tests/tidy/tidy.py
  script "lint" python3 tests/tidy/lint.py
  sanitizers
fi
if build release all; then
  ctest_run release
  [ "$deep" = 0 ] || { idle_work & idle_job=$!; }
  program_tests
fi
if [ -n "${idle_job:-}" ]; then
  say "clang-tidy and packages, the rest"
  wait "$idle_job"
  built=$?
  script "clang-tidy" cat "$logs/clang-tidy.out"
  cat "$logs/packages.out"
  # The tests that boot a machine are for a release: tests/packaging/run.sh.
  if [ "$built" = 0 ]; then script "packages" python3 tests/packaging/run.py "$logs/packages" package portable; else fail "packaging/build.sh"; fi
fi

end_part
printf '\n=== [%4d s] done\n' $((SECONDS - started))
printf '%s\n' "${parts[@]}"
[ ! -s "$logs/again" ] || { echo; echo "What failed:"; cat "$logs/again"; }
[ "$skipped" = 0 ] || echo "$skipped skipped: the reasons are above"
echo "$passed passed, $failed failed"
[ "$failed" = 0 ]
