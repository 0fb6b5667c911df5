# shellcheck shell=bash
# What run.sh needs around Weirhouse: downloads, starts and asks the other systems, and stops them at the end.
# Everything listens on 127.0.0.1, and works in one temporary folder.
here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
downloads=$(realpath -m "${DOWNLOADS:-$here/../../build/downloads}")
postgres_bin=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)
PATH=$downloads/python/bin:$postgres_bin:$PATH:$here/../../build/release:$downloads/mongodb/bin
java=(nice java -Xmx512m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC)

step() { printf '\n== %s\n' "$*"; }
fail() { echo "error: $*" >&2; exit 1; }

# expect WHAT TEXT COMMAND...: waits until the command prints this text.
expect() {
  local got end=$((SECONDS + 300))
  until got=$("${@:3}" 2> expect.log) && [ "$got" = "$2" ]; do
    [ $SECONDS -lt $end ] || fail "$1: expected"$'\n'"$2"$'\n'"but got"$'\n'"$got$(cat expect.log)"
    sleep 0.5
  done
  echo "ok  $1"
}

# start NAME COMMAND...: runs the command in the background, with the files NAME.log and NAME.pid.
start() {
  "${@:2}" >> "$1.log" 2>&1 &
  echo $! > "$1.pid"
  disown
}

finish() {
  local code=$? pids
  mapfile -t pids < <(cat ./*.pid 2> /dev/null; jobs -p)
  kill "${pids[@]}" 2> /dev/null || true
  for pid in "${pids[@]}"; do timeout 30 tail --pid "$pid" -f /dev/null || kill -9 "$pid"; done
  if [ "$code" = 0 ] || [ "$code" = 130 ]; then rm -rf "$work"; else echo "The logs are in $work." >&2; fi
}

# download NAME COMMAND...: runs the command in the new folder $downloads/NAME, once.
download() {
  [ ! -e "$downloads/$1/done" ] || return 0
  echo "downloading $1 into $downloads"
  mkdir -p "$downloads/$1"
  (cd "$downloads/$1" && "${@:2}" && touch "done") > download.log 2>&1 || fail "cannot download $1: $(tail download.log)"
}

# jars GROUP:ARTIFACT:VERSION...: these and what they need, into lib/.
jars() {
  local dependency='<dependency><groupId>\1</groupId><artifactId>\2</artifactId><version>\3</version></dependency>'
  cat > pom.xml <<END
<project><modelVersion>4.0.0</modelVersion><groupId>shop</groupId><artifactId>jars</artifactId><version>1</version>
<dependencies>$(printf '%s\n' "$@" | sed -E "s|(.*):(.*):(.*)|$dependency|")</dependencies></project>
END
  mvn -B -q dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory=lib
}

python_packages() { /usr/bin/python3 -m venv . && bin/pip install "$@"; }

start_neighbours() {
  local program port user=()
  for program in weir initdb redis-server java javac mvn jq; do
    command -v $program > /dev/null || fail "$program is missing; see $here/README.md"
  done
  command -v mongod > /dev/null || command -v micromamba > /dev/null ||
    fail "mongod is missing, and so is micromamba, which would download it; see $here/README.md"
  for port in 18000 18017 1807{1..3} 1808{1..3} 1809{1..3} 18379 1840{1..3} 18432; do
    ! (: < "/dev/tcp/127.0.0.1/$port") 2> /dev/null || fail "port $port is in use"
  done
  work=$(mktemp -d -t weir-pipeline.XXXXXX)
  cd "$work" || exit
  trap finish EXIT
  trap 'exit 130' INT TERM

  download python python_packages 'confluent-kafka[avro]==2.16.1' pymongo==4.20.3
  download spark jars org.apache.spark:spark-sql_2.13:4.0.1 org.apache.iceberg:iceberg-spark-runtime-4.0_2.13:1.10.0
  command -v mongod > /dev/null || download mongodb micromamba create -y -c conda-forge -p "$downloads/mongodb" mongodb

  mkdir postgres mongodb
  if [ "$(id -u)" = 0 ]; then  # PostgreSQL refuses to run as root
    chmod o+x . && chown postgres postgres
    user=(setpriv --reuid=postgres --regid=postgres --init-groups)
  fi
  "${user[@]}" initdb -D postgres -U shop -A trust -E UTF8 --locale=C --no-sync > postgres.log
  start postgres "${user[@]}" postgres -D postgres -h 127.0.0.1 -p 18432 -k '' -c wal_level=logical
  start mongodb mongod --dbpath mongodb --bind_ip 127.0.0.1 --port 18017 --nounixsocket
  start redis redis-server --bind 127.0.0.1 --port 18379
  start webhook python "$here/webhook.py" 18000
  expect "PostgreSQL is up" 1 pg 'SELECT 1'
}

# Each of these prints CSV.

pg() { psql -h 127.0.0.1 -p 18432 -U shop -d postgres -XqAt -F, -c "$1"; }

# mongodb COLLECTION FIELD...
mongodb() {
  python - "$@" <<'END'
import sys, pymongo
for row in pymongo.MongoClient("127.0.0.1", 18017).shop[sys.argv[1]].find():
    print(*(row[field] for field in sys.argv[2:]), sep=",")
END
}

# redis PREFIX FIELD...
redis() {
  local key
  redis-cli -p 18379 --scan --pattern "$1:*" | while read -r key; do
    redis-cli -p 18379 hmget "$key" "${@:2}" | paste -sd,
  done
}

# spark QUERY
spark() {
  SPARK_LOCAL_IP=127.0.0.1 "${java[@]}" --add-opens=java.base/{java.nio,sun.nio.ch,sun.util.calendar}=ALL-UNNAMED \
    -cp "$downloads/spark/lib/*" "$here/SparkQuery.java" http://127.0.0.1:18081/iceberg "$1" 2> spark.log
}
