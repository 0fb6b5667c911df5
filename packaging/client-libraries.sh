#!/usr/bin/env bash
# Compiles the client libraries of connectors and of mail for the packages. Debian's archives of them need Kerberos, LDAP
# and Cyrus SASL, which cannot be linked statically.
#
#   packaging/client-libraries.sh FOLDER [JOBS]
#
# FOLDER has the sources in postgresql/, mongo-c-driver/, curl/, mariadb/, mosquitto/ and librdkafka/. The archives go to
# FOLDER/clients/.
# For another architecture, the caller sets CC, CHOST and CMAKE_TOOLCHAIN_FILE.
set -euo pipefail
cd "$1"
jobs=${2:-$(nproc)}
mkdir -p clients
flags="-w -fPIE -fstack-protector-strong"

(
  cd postgresql
  ./configure ${CHOST:+"--host=$CHOST"} CC="ccache ${CC:-gcc}" CFLAGS="$flags -O1" \
    --with-ssl=openssl --without-readline --without-zlib --sysconfdir=/etc/postgresql-common
  make -C src/backend generated-headers
  make -j"$jobs" -C src/port libpgport_shlib.a
  make -j"$jobs" -C src/common libpgcommon_shlib.a
  make -j"$jobs" -C src/interfaces/libpq -o submake-libpgport libpq.a
  cp src/interfaces/libpq/libpq.a src/common/libpgcommon_shlib.a src/port/libpgport_shlib.a ../clients/
)

# Most of these are not optimised: that halves the time to compile them, and a connector mostly waits for its server.
build_with_cmake() {
  local name=$1 target=$2
  shift 2
  cmake -S "$name" -B "$name/out" -G Ninja -DCMAKE_BUILD_TYPE=None -DCMAKE_C_FLAGS="$flags -O0" -DCMAKE_C_COMPILER_LAUNCHER=ccache "$@"
  cmake --build "$name/out" -j "$jobs" --target "$target"
}
build_with_cmake mongo-c-driver mongoc_static -DBUILD_VERSION="$(pkg-config --modversion libmongoc-1.0)" \
  -DENABLE_{STATIC,BSON,SRV}=ON -DENABLE_SSL=OPENSSL -DENABLE_ZLIB=SYSTEM \
  -DENABLE_{SASL,ICU,SNAPPY,ZSTD,CLIENT_SIDE_ENCRYPTION,MONGODB_AWS_AUTH,SHM_COUNTERS,AUTOMATIC_INIT_AND_CLEANUP,TESTS,EXAMPLES,UNINSTALL}=OFF
cp mongo-c-driver/out/src/libmongoc/libmongoc-static-1.0.a mongo-c-driver/out/src/libbson/libbson-static-1.0.a clients/

# Only HTTP and SMTP are used. This one is optimised, because a webhook can get a request for each event. The portable program
# runs on any Linux, so curl gets no paths of certificates, and falls back on OpenSSL's.
build_with_cmake curl lib/libcurl.a -DCMAKE_C_FLAGS="$flags -O2" \
  -DBUILD_{SHARED_LIBS,CURL_EXE,TESTING}=OFF -DCURL_USE_OPENSSL=ON -DCURL_CA_{BUNDLE,PATH}=none -DCURL_CA_FALLBACK=ON \
  -DCURL_DISABLE_{DICT,FILE,FTP,GOPHER,IMAP,LDAP,LDAPS,MQTT,POP3,RTSP,SMB,TELNET,TFTP}=ON \
  -DCURL_DISABLE_{ALTSVC,COOKIES,DOH,HSTS,NETRC,NTLM}=ON -DCURL_{ZLIB,BROTLI,ZSTD,USE_LIBPSL,USE_LIBSSH2}=OFF \
  -DUSE_{LIBIDN2,LIBRTMP,NGHTTP2}=OFF -DENABLE_MANUAL=OFF
cp curl/out/lib/libcurl.a clients/

# Debian has no archive of this one at all. It must have threading, because only then does it hold acknowledgements back.
build_with_cmake mosquitto libmosquitto_static -DWITH_{STATIC_LIBRARIES,PIC,THREADING,TLS}=ON \
  -DWITH_{BROKER,CLIENTS,APPS,PLUGINS,LIB_CPP,CJSON,SOCKS,SRV,UNIX_SOCKETS}=OFF -DDOCUMENTATION=OFF
cp mosquitto/out/lib/libmosquitto_static.a clients/

# Debian's archive of Connector/C cannot log in to MySQL 8, because it loads that method as a plugin.
build_with_cmake mariadb/libmariadb mariadbclient -DWITH_SSL=OPENSSL -DWITH_EXTERNAL_ZLIB=ON \
  -DCLIENT_PLUGIN_{CACHING_SHA2_PASSWORD,SHA256_PASSWORD,MYSQL_CLEAR_PASSWORD,CLIENT_ED25519}=STATIC \
  -DCLIENT_PLUGIN_{AUTH_GSSAPI_CLIENT,DIALOG,ZSTD}=OFF -DWITH_{CURL,UNIT_TESTS}=OFF
cp mariadb/libmariadb/out/libmariadb/libmariadbclient.a clients/

# WITH_SASL means Cyrus SASL; PLAIN and SCRAM are librdkafka's own code. Its copy of xxhash must not clash with ours.
flags+=" -DXXH_NAMESPACE=rdkafka_"
build_with_cmake librdkafka rdkafka -DRDKAFKA_BUILD_STATIC=ON -DWITH_{SSL,SASL_SCRAM,ZLIB,ZSTD}=ON -DENABLE_LZ4_EXT=ON \
  -DRDKAFKA_BUILD_{EXAMPLES,TESTS}=OFF -DWITH_{CURL,PLUGINS,SASL}=OFF
cp librdkafka/out/src/librdkafka.a clients/
