#!/usr/bin/env bash
# What people install, installed: builds both packages from a clone, makes fresh machines with Debian 12 and 13, boots them and does
# there what the manual says for root. Run it before a release: it takes some minutes. Ends with 'N passed, N failed'.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
[ $# = 0 ] || { echo "usage: tests/packaging/run.sh" >&2; exit 2; }

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

if [ "$(id -u)" = 0 ]; then
  missing=()
  command -v debootstrap >/dev/null || missing+=(debootstrap)
  command -v systemd-nspawn >/dev/null || missing+=(systemd-container)
  [ "${#missing[@]}" = 0 ] || { apt-get -qq update && apt-get -qq install -y --no-install-recommends "${missing[@]}"; } >"$work/log" 2>&1 ||
    tail -n 5 "$work/log"  # the tests that need them say so
fi
packaging/build.sh "file://$PWD" --out "$work/out"
python3 tests/packaging/run.py "$work/out"
