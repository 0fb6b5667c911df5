#!/usr/bin/env bash
# Builds what people install: weir_VERSION_amd64.deb for Debian 12 and 13, and weir-VERSION-linux-x86_64.tar.gz with a
# program that needs no library at all. For arm64, they end in _arm64.deb and -aarch64.tar.gz.
set -euo pipefail
umask 022  # the packages must not inherit a stricter one

usage() {
  cat <<'TEXT'
usage: packaging/build.sh [GIT-URL] [--out DIR] [--arch amd64|arm64]

  GIT-URL      build a fresh clone of this repository; default: this checkout
  --out DIR    where the two files go; default: here
  --arch NAME  the processor that they are for; default: this machine's. arm64 can also be built on amd64
TEXT
}

url=""
out=.
own_arch=$(dpkg --print-architecture 2>/dev/null || echo amd64)  # without dpkg, install-deps.sh says what to do
arch=$own_arch
while [ $# -gt 0 ]; do
  case "$1" in
    --out) [ $# -ge 2 ] || { usage >&2; exit 2; }; out=$2; shift ;;
    --arch) [ $# -ge 2 ] || { usage >&2; exit 2; }; arch=$2; shift ;;
    -h | --help) usage; exit 0 ;;
    -*) echo "error: unknown option $1" >&2; usage >&2; exit 2 ;;
    *) [ -z "$url" ] || { usage >&2; exit 2; }; url=$1 ;;
  esac
  shift
done
case "$arch on $own_arch" in
  "amd64 on amd64") processor=x86_64 ;;
  "arm64 on amd64" | "arm64 on arm64") processor=aarch64 ;;
  *) echo "error: cannot build for $arch on $own_arch. Build amd64 on amd64, and arm64 on amd64 or arm64" >&2; exit 2 ;;
esac
mkdir -p "$out"
out=$(cd "$out" && pwd)

trap 'echo "error: ${BASH_SOURCE[0]}:$LINENO: a command failed" >&2' ERR
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

if [ -n "$url" ]; then
  git clone --quiet --depth 1 "$url" "$work/weirhouse"
  "$work/weirhouse/packaging/build.sh" --out "$out" --arch "$arch"
  exit 0
fi

cd "$(dirname "${BASH_SOURCE[0]}")/.."

jobs=$(packaging/compile.sh --jobs) || exit

# Runs a command and shows its output only if it fails.
quietly() {
  "$@" >"$work/log" 2>&1 || { tail -n 40 "$work/log" >&2; return 1; }
}

# The machine's own sources of Debian, with lists of their own: apt's configuration stays as it is. $1: deb or deb-src.
# Sets `apt_options`.
read_apt_lists() {
  local file folder=$work/$1
  mkdir -p "$folder/parts" "$folder/lists/partial" "$folder/archives/partial"
  for file in /etc/apt/sources.list /etc/apt/sources.list.d/*.list; do
    [ ! -f "$file" ] || sed -nE "s#^deb([[:space:]].*/debian.*)#$1\\1#p" "$file" >>"$folder/parts/debian.list"
  done
  for file in /etc/apt/sources.list.d/*.sources; do
    [ ! -f "$file" ] || ! grep -q '^URIs:.*/debian' "$file" || sed "s/^Types:.*/Types: $1/" "$file" >"$folder/parts/$(basename "$file")"
  done
  apt_options=(-qq -o Dir::Etc::sourcelist=/dev/null -o "Dir::Etc::sourceparts=$folder/parts" -o "Dir::State::lists=$folder/lists"
    -o "Dir::Cache=$folder" -o Dir::State::status=/dev/null -o Debug::NoLocking=1 -o APT::Sandbox::User=root
    -o "APT::Architecture=$arch" -o "APT::Architectures=$arch")
  quietly apt-get "${apt_options[@]}" update
}

# Unpacks the libraries of `arch` below `root`. Installed beside the machine's own, some of them would conflict with those.
unpack_libraries() {
  local names deb link
  mapfile -t names < <(packaging/install-deps.sh --libraries)
  [ "$(cat "$root/names" 2>/dev/null)" != "${names[*]}" ] || return 0
  echo "== libraries for $arch" >&2
  read_apt_lists deb
  local wanted=("${names[@]}")
  ! grep -qx VERSION_CODENAME=bookworm /etc/os-release || wanted=("${names[@]/libraft-dev/libraft-dev/bookworm-backports}")
  quietly apt-get "${apt_options[@]}" install -y --download-only --no-install-recommends "${wanted[@]}"
  rm -rf "$root"
  mkdir -p "$root/usr/lib" "$root/var/lib/dpkg"
  ln -s usr/lib "$root/lib"
  for deb in "$work"/deb/archives/*.deb; do
    dpkg-deb --fsys-tarfile "$deb" | tar -x --keep-directory-symlink -C "$root"
    printf '%s\nStatus: install ok installed\n\n' "$(dpkg-deb -f "$deb" Package Source Version Architecture Maintainer Description)"
  done >"$root/var/lib/dpkg/status"
  find "$root" -lname '/*' | while read -r link; do ln -sfn "$root$(readlink "$link")" "$link"; done
  echo "${names[*]}" >"$root/names"
}

apt_source() {
  read_apt_lists deb-src
  local source versions version
  for source in "$@"; do
    # A mirror may lack the source of a security update. The interfaces of libpq, libmariadb and libcurl are the same within a release of Debian.
    versions=("${source#*=}")
    [[ $source != postgresql-* && $source != curl=* && $source != mariadb=* ]] ||
      mapfile -tO 1 versions < <(apt-cache "${apt_options[@]}" madison "${source%=*}" | awk '{print $3}')
    for version in "${versions[@]}"; do
      (cd "$work/deb-src" && apt-get "${apt_options[@]}" source "${source%=*}=$version") >"$work/log" 2>&1 && continue 2
    done
    tail -n 40 "$work/log" >&2
    return 1
  done
}

# `root`: where the libraries and their package database are. `tools`: how the names of the binary tools begin.
if [ "$arch" = "$own_arch" ]; then
  build=build/package root="" tools="" emulator=()
  packaging/install-deps.sh --package
else
  build=build/package-$arch root=$PWD/build/package-$arch/root tools=$processor-linux-gnu-
  emulator=("qemu-$processor" -L "$root")
  packaging/install-deps.sh --package --cross
  unpack_libraries
  export WEIR_SYSROOT=$root CMAKE_TOOLCHAIN_FILE=$PWD/packaging/arm64.cmake CHOST=${tools%-} CC="${tools}gcc --sysroot=$root"
  export PKG_CONFIG_SYSROOT_DIR=$root PKG_CONFIG_LIBDIR=$root/usr/lib/$CHOST/pkgconfig:$root/usr/lib/pkgconfig:$root/usr/share/pkgconfig
fi
libraries=$PWD/$build/libraries
source_of() { dpkg-query --admindir="$root/var/lib/dpkg" -W -f '${source:Package}=${source:Version}' "$1"; }

# Debian has no static archives of these, or none that can be linked. Their sources must be of the version whose headers are installed.
declare -A headers=([prometheus-cpp]=prometheus-cpp-dev [simdjson]=libsimdjson-dev
  [postgresql]=libpq-dev [mongo-c-driver]=libmongoc-dev [librdkafka]=librdkafka-dev [curl]=libcurl4-openssl-dev
  [mariadb]=libmariadb-dev [mosquitto]=libmosquitto-dev)
wanted=()
for name in "${!headers[@]}"; do
  wanted+=("$(source_of "${headers[$name]}")")
done
if [ "$(cat "$libraries/versions" 2>/dev/null)" != "${wanted[*]}" ]; then
  echo "== sources of ${wanted[*]}" >&2
  apt_source "${wanted[@]}"
  rm -rf "$libraries"
  mkdir -p "$libraries"
  for name in "${!headers[@]}"; do mv "$work/deb-src/$name"-*/ "$libraries/$name"; done
  CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=1 quietly packaging/client-libraries.sh "$libraries" "$jobs"
  echo "${wanted[*]}" >"$libraries/versions"
fi

quietly packaging/icu-converters.sh "$root/usr/lib/$processor-linux-gnu/libicudata.a" "$libraries/icu" "$tools"

echo "== build" >&2
quietly cmake --preset release -B "$build" -DWEIR_TESTS=OFF -DWEIR_LIBRARY_SOURCES="$libraries"
packaging/compile.sh "$build" weir weir_static >&2 || exit

version=$("${emulator[@]}" "$build/weir" version | cut -d ' ' -f 2)
# The same sources give the same bytes: files carry the commit's time.
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct 2>/dev/null || date +%s)
export SOURCE_DATE_EPOCH

# The licences of everything that is linked into the programs.
third_party() {
  local package file
  for package in libc6-dev "libstdc++-$(g++ -dumpversion)-dev" libssl-dev libuv1-dev libsqlite3-dev liblmdb-dev libsimdjson-dev \
    libzstd-dev liblz4-dev zlib1g-dev libsnappy-dev libxxhash-dev libraft-dev \
    libre2-dev libprotobuf-dev libedit-dev libbsd-dev libmd-dev libncurses-dev prometheus-cpp-dev \
    nlohmann-json3-dev libtomlplusplus-dev libcli11-dev libboost-dev \
    libmariadb-dev libmosquitto-dev libicu-dev libutf8proc-dev \
    libpq-dev libmongoc-dev libhiredis-dev librdkafka-dev libcurl4-openssl-dev libmpfr-dev libgmp-dev libexpat1-dev libminizip-dev; do
    file=$root/usr/share/doc/$package/copyright
    [ -f "$file" ] || { echo "error: $file is missing; the packages must contain it. Reinstall $package with its documentation" >&2; return 1; }
    printf '\n======== %s\n\n' "$(source_of "$package" | tr '=' ' ')"
    cat "$file"
  done
  cat <<'TEXT'

======== linking with other versions of MPFR, GMP and MariaDB Connector/C

These libraries are used unchanged, under the GNU Lesser General Public License: MPFR and GMP under version 3, and
Connector/C under version 2.1. Both follow, with the GNU General Public License that version 3 refers to. The sources
of the libraries are Debian's packages of the versions above. To link Weirhouse with your own versions, install them
and run packaging/build.sh in its sources, which are under Apache-2.0.

TEXT
  cat /usr/share/common-licenses/{LGPL-2.1,LGPL-3,GPL-3}
  printf '\n======== ca-certificates.crt, in the archive and the image\n\n'
  cat /usr/share/doc/ca-certificates/copyright
  printf '\n======== the web page\n\n'
  cat web-ui/dist/LICENSES.txt
}

# --- the portable program
name=weir-$version-linux-$processor
folder=$work/$name
mkdir -p "$folder/data"
install -m 755 "$build/weir_static" "$folder/weir"
"${tools}strip" "$folder/weir"
cp LICENSE config/{weir.toml,prometheus-rules.yml,grafana-dashboard.json} "$folder/"
# For an image: the last stage of the Dockerfile, and Mozilla's root certificates without those that this machine adds.
sed -n '/^FROM scratch/,$ { s#--from=build /archive/##; p }' packaging/Dockerfile >"$folder/Dockerfile"
awk 1 /usr/share/ca-certificates/mozilla/*.crt >"$folder/ca-certificates.crt"
for unit in weir.service weir-follow@.service; do
  sed 's#^ExecStart=/usr/bin/weir #ExecStart=/usr/local/bin/weir #' "systemd/$unit" >"$folder/$unit"
done
third_party >"$folder/THIRD-PARTY"
tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" -c "$name" | gzip -9n >"$out/$name.tar.gz"

# --- the package
deb=$work/package
DESTDIR=$deb quietly cmake --install "$build" --prefix /usr --strip
mkdir -p "$deb/usr/share/zsh/vendor-completions" "$deb/usr/share/doc/weir" "$deb/usr/share/weir" "$deb/usr/lib/systemd/system" "$deb/DEBIAN"
mv "$deb/usr/share/zsh/site-functions/_weir" "$deb/usr/share/zsh/vendor-completions/"
rmdir "$deb/usr/share/zsh/site-functions"
gzip -9n "$deb/usr/share/man/man1/weir.1"
install -m 644 systemd/*.service "$deb/usr/lib/systemd/system/"
sed 's#^data_dir = "./weir-data"  #data_dir = "/var/lib/weir"#' config/weir.toml >"$deb/usr/share/weir/weir.toml"
grep -q '^data_dir = "/var/lib/weir"' "$deb/usr/share/weir/weir.toml"
install -m 644 config/{prometheus-rules.yml,grafana-dashboard.json} "$deb/usr/share/weir/"
{ cat LICENSE; cat "$folder/THIRD-PARTY"; } >"$deb/usr/share/doc/weir/copyright"
install -m 755 packaging/deb/* "$deb/DEBIAN/"

# The oldest glibc that has every function the program takes from it.
glibc=$("${tools}objdump" -T "$deb/usr/bin/weir" | grep -oE 'GLIBC_[0-9.]+' | sort -uV | tail -n 1)
cat >"$deb/DEBIAN/control" <<TEXT
Package: weir
Version: $version
Architecture: $arch
Maintainer: Weirhouse
Section: database
Priority: optional
Depends: libc6 (>= ${glibc#GLIBC_}), libgcc-s1, libssl3, passwd
Installed-Size: $(du -sk "$deb/usr" | cut -f 1)
Description: real-time data ingestion in one program
 Weirhouse receives events over HTTP, stores them in a durable log, removes
 duplicates, counts them in event-time windows and answers SQL.
TEXT
(cd "$deb" && find usr -type f -print0 | sort -z | xargs -0 md5sum) >"$deb/DEBIAN/md5sums"
dpkg-deb --root-owner-group -Zxz --build "$deb" "$out/weir_${version}_$arch.deb" >/dev/null

ls -lh "$out/$name.tar.gz" "$out/weir_${version}_$arch.deb" >&2
