#!/usr/bin/env bash
# Installs what building needs, from Debian 12 or 13 alone; with --tests also what testing needs, with --basic-tests only
# what the plain tests/run.sh needs of that, with --package what packaging/build.sh needs, with --cross what it needs to
# build for arm64 on x86-64. Says what it does, and does nothing when all is there.
# On Debian 12, libraft 0.22 and Catch2 3 come from bookworm-backports, taken from the mirror that apt uses already.
set -euo pipefail

build_packages=(g++ cmake ninja-build ccache pkg-config libuv1-dev liblmdb-dev libsqlite3-dev libre2-dev nlohmann-json3-dev
  prometheus-cpp-dev libboost-dev libsimdjson-dev libzstd-dev liblz4-dev libsnappy-dev zlib1g-dev libxxhash-dev
  libcli11-dev libssl-dev libtomlplusplus-dev libedit-dev libpq-dev libmongoc-dev libhiredis-dev librdkafka-dev
  libmariadb-dev libmosquitto-dev libcurl4-openssl-dev libprotobuf-dev libprotoc-dev libmpfr-dev libmd-dev libexpat1-dev libminizip-dev
  libicu-dev libutf8proc-dev ca-certificates)
backports_packages=(libraft-dev)
run_packages=(curl jq)
# For the plain `tests/run.sh`.
basic_test_packages=(python3 python3-pytest python3-pytest-xdist python3-pytest-forked procps strace zsh git openssl kcat
  python3-confluent-kafka python3-psycopg postgresql-client python3-avro python3-aiosmtpd libcpp-httplib-dev)
test_packages=(libhttp-parser-dev flake8 mypy shellcheck golang-go chromium-headless-shell)
# For `tests/run.sh --deep`. Its findings and its layout belong to this version of clang, which only Debian 12 has.
clang_packages=(clang-14 lld-14 clang-format-14 clang-tidy-14 libclang-rt-14-dev)
# Servers that some tests run next to Weirhouse. Debian also starts them as services, so they are only installed on request.
neighbour_packages=(nginx-light rsyslog rsyslog-elasticsearch rsyslog-openssl bsdutils postgresql redis-server prometheus
  pgbouncer mosquitto mosquitto-clients mariadb-server-core mariadb-client-core)
# For the clients of tests/interop.
client_packages=(python3-venv maven default-jdk-headless ruby-activerecord ruby-pg mariadb-server-core
  mariadb-client-core iproute2)
test_backports_packages=(catch2)
package_packages=(dpkg-dev git python3)
cross_packages=(g++-aarch64-linux-gnu qemu-user)

trap 'echo "error: ${BASH_SOURCE[0]}:$LINENO: a command failed" >&2' ERR

# Where this machine gets Debian from: the first `URIs:` of a deb822 file or address of a `deb` line, comments skipped, an
# address that ends in /debian before others (vendors' sources may stand beside it). $1: another apt folder, for tests.
debian_uri() {
  local apt=${1:-/etc/apt} uris
  uris=$({
    cat "$apt"/sources.list.d/*.sources 2>/dev/null || true
  } | sed -n 's/^URIs:[[:space:]]*\(https\{0,1\}:[^[:space:]]*\).*/\1/p')
  uris+=$'\n'$({
    cat "$apt"/sources.list "$apt"/sources.list.d/*.list 2>/dev/null || true
  } | sed -nE 's/^[[:space:]]*deb[[:space:]]+(\[[^]]*\][[:space:]]*)?(https?:[^[:space:]]+).*/\2/p')
  uris=$(grep -v '^$' <<<"$uris" || true)
  grep -m1 -E '/debian/?$' <<<"$uris" || head -n 1 <<<"$uris"
}
if [ "${1:-}" = --debian-uri ]; then
  debian_uri "${2:-}"
  exit 0
fi
if [ "${1:-}" = --libraries ]; then  # their names, for a build that needs them in another architecture
  printf '%s\n' "${build_packages[@]}" "${backports_packages[@]}" | grep -e '-dev$'
  exit 0
fi

usage="usage: packaging/install-deps.sh [--tests | --basic-tests] [--package] [--cross] [--neighbours] [--clients]"
basic_tests=0
tests=0
packaging=0
cross=0
neighbours=0
clients=0
for argument in "$@"; do
  case "$argument" in
    --basic-tests) basic_tests=1 ;;
    --tests) basic_tests=1 tests=1 ;;
    --package) packaging=1 ;;
    --neighbours) neighbours=1 ;;
    --clients) clients=1 ;;
    --cross) cross=1 ;;
    -h | --help) echo "$usage"; exit 0 ;;
    *) echo "$usage" >&2; exit 2 ;;
  esac
done

# shellcheck source=/dev/null
system=$(. /etc/os-release 2>/dev/null && echo "${PRETTY_NAME:-}:${VERSION_CODENAME:-}") || system=$(uname -s):
release=${system##*:}
packages=("${build_packages[@]}" "${run_packages[@]}")
backports=("${backports_packages[@]}")
[ "$neighbours" = 0 ] || packages+=("${neighbour_packages[@]}")
[ "$clients" = 0 ] || packages+=("${client_packages[@]}")
[ "$packaging" = 0 ] || packages+=("${package_packages[@]}")
[ "$cross" = 0 ] || packages+=("${cross_packages[@]}")
if [ "$basic_tests" = 1 ]; then
  packages+=("${basic_test_packages[@]}")
  backports+=("${test_backports_packages[@]}")
fi
if [ "$tests" = 1 ]; then
  packages+=("${test_packages[@]}")
  [ "$release" != bookworm ] || packages+=("${clang_packages[@]}")
fi
if [ "$release" != bookworm ]; then
  packages+=("${backports[@]}")
  backports=()
fi

# The page's tests: a node and an npm that are there already serve, whoever packed them.
if [ "$tests" = 1 ]; then
  command -v node >/dev/null || packages+=(nodejs)
  command -v npm >/dev/null || packages+=(npm)
fi

installed() { dpkg-query -W -f '${db:Status-Status}\n' "$1" 2>/dev/null | grep -qx installed; }
# The consensus engine must be 0.22.1: 0.15, which bookworm itself ships, loses committed data.
missing=()
missing_backports=()
for package in "${packages[@]}"; do installed "$package" || missing+=("$package"); done
for package in "${backports[@]}"; do
  if installed "$package"; then
    version=$(dpkg-query -W -f '${Version}' "$package")
    case "$package" in
      libraft-dev) dpkg --compare-versions "$version" ge 0.22 || missing_backports+=("$package") ;;
      catch2) dpkg --compare-versions "$version" ge 3 || missing_backports+=("$package") ;;
    esac
  else
    missing_backports+=("$package")
  fi
done
if [ "${#missing[@]}" = 0 ] && [ "${#missing_backports[@]}" = 0 ]; then
  exit 0
fi

if [ "$release" != bookworm ] && [ "$release" != trixie ]; then
  cat >&2 <<TEXT
error: Weirhouse builds on Debian 12 and 13, and this is ${system%:*}. Nothing was installed.
Build it in a container instead:

  docker run --rm -it -v "\$PWD:/weirhouse" -w /weirhouse debian:12 packaging/build.sh --out packages

The archive in packages/ then has a portable program for any Linux on this kind of processor. See web-ui/manual/install.md.
TEXT
  exit 1
fi

sudo=()
if [ "$(id -u)" != 0 ]; then
  command -v sudo >/dev/null || { echo "error: packages are missing (${missing[*]} ${missing_backports[*]}) and neither root nor sudo is here" >&2; exit 1; }
  sudo=(sudo)
fi
export DEBIAN_FRONTEND=noninteractive
apt_get() { "${sudo[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -qq -o Dpkg::Use-Pty=0 "$@"; }

if [ "${#missing_backports[@]}" -gt 0 ]; then
  list=/etc/apt/sources.list.d/weirhouse-backports.list
  added=0
  if ! grep -rqsE '^[^#]*bookworm-backports' /etc/apt/sources.list /etc/apt/sources.list.d/; then
    uri=$(debian_uri)
    [ -n "$uri" ] || { echo "error: apt has no http(s) source of Debian configured: add one to /etc/apt/sources.list" >&2; exit 1; }
    echo "apt: adding bookworm-backports from $uri ($list)"
    echo "deb $uri bookworm-backports main" | "${sudo[@]}" tee "$list" >/dev/null
    added=1
  fi
fi
echo "apt: installing (a fresh machine takes about two minutes) ${missing[*]} ${missing_backports[*]}"
log=$(mktemp)
trap 'rm -f "$log"' EXIT
if ! { apt_get update &&
       { [ "${#missing[@]}" = 0 ] || apt_get install -y --no-install-recommends "${missing[@]}"; } &&
       { [ "${#missing_backports[@]}" = 0 ] ||
         apt_get install -y --no-install-recommends -t bookworm-backports "${missing_backports[@]}"; }; } >"$log" 2>&1; then
  tail -n 30 "$log" >&2
  [ "${added:-0}" = 0 ] || "${sudo[@]}" rm -f "$list"     # nothing half done stays for the next run
  echo "error: apt could not install what is missing; its last lines are above" >&2
  exit 1
fi
