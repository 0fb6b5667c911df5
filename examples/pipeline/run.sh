#!/usr/bin/env bash
# A shop on three nodes, with real neighbours. shop.sql is the pipeline, and README.md lists what you need.
#
# usage: examples/pipeline/run.sh [--keep]      --keep: at the end, everything keeps running until Ctrl-C
set -euo pipefail
[ "$*" = "" ] || [ "$*" = --keep ] || { echo "usage: examples/pipeline/run.sh [--keep]" >&2; exit 2; }
here=$(dirname "$(realpath "$0")")
# shellcheck source=examples/pipeline/neighbours.sh
. "$here/neighbours.sh"

export WEIR_SERVER=http://127.0.0.1:18081,http://127.0.0.1:18082,http://127.0.0.1:18083
export BROKERS=127.0.0.1:18091,127.0.0.1:18092,127.0.0.1:18093
start_node() {
  start "$1" weir serve --config weir.toml --node-id "$1" --data "$1" \
    --cluster n1@127.0.0.1:18401,n2@127.0.0.1:18402,n3@127.0.0.1:18403 \
    --http "127.0.0.1:1808${1#n}" --kafka "127.0.0.1:1809${1#n}" --postgres "127.0.0.1:1807${1#n}"
}
rows() { weir sql -o csv "$1" | tail -n +2 | tr -d '\r'; }
cluster() { weir status -o json | jq -r ".cluster.$1"; }
customers() { pg 'SELECT id, country FROM customers ORDER BY id'; }
trade() { customers | python "$here/shop.py" "$@"; }

step "Start PostgreSQL, MongoDB, Redis, a webhook and three nodes"
start_neighbours
pg "CREATE TABLE customers (id int PRIMARY KEY, country text);
          INSERT INTO customers SELECT i, ('{BR,DE,JP,US}'::text[])[i % 4 + 1] FROM generate_series(1, 100) i"
pg "CREATE TABLE countries (code text PRIMARY KEY, region text);
          INSERT INTO countries VALUES ('BR', 'west'), ('DE', 'east'), ('FR', 'east'), ('JP', 'east'), ('US', 'west')"
mkdir lake vault
sed "s|FOLDER|$PWD|" "$here/weir.toml" > weir.toml
for node in n1 n2 n3; do start_node $node; done
expect "the cluster is highly available" true cluster highly_available

step "Create the pipeline. Watch it at http://127.0.0.1:18083/pipeline"
weir schema register orders-value "$here/order.avsc"
weir apply "$here/shop.sql" --careful
expect "the source has copied the customers" "$(customers)" rows 'SELECT * FROM customers ORDER BY id'

step "Morning: trade, and kill the leader in the middle of it"
trade "$here/order.avsc" &
morning=$!
expect "orders arrive" 1 rows 'SELECT count(*) >= 250 FROM orders'
leader=$(cluster leader)
kill -9 "$(cat "$leader.pid")"
rm "$leader.pid"
echo "killed $leader"
wait $morning

step "Noon: orders get a coupon, ten customers move, and Germany changes its region"
jq '.fields += [{name: "coupon", type: ["null", "string"], default: null}]' "$here/order.avsc" > order-v2.avsc
weir schema register orders-value order-v2.avsc
sed 's/cents INTEGER, ts TIMESTAMP,/& coupon TEXT,/; s/o.cents, c.country$/&, o.coupon/' "$here/shop.sql" > shop-v2.sql
weir apply shop-v2.sql --careful
pg "UPDATE customers SET country = 'FR' WHERE id <= 10"
pg "UPDATE countries SET region = 'west' WHERE code = 'DE'"
expect "the source has read the moves" "$(customers)" rows 'SELECT * FROM customers ORDER BY id'

step "Afternoon: $leader returns, and the checkout fails now and then"
start_node "$leader"
trade order-v2.avsc --checkout-fails
expect "the cluster is highly available again" true cluster highly_available

step "Evening: compare every target with the shop's own books"
# Adds up lines of "country,number,number" by country.
totals() { "$@" | awk -F, '{ a[$1] += $2; b[$1] += $3 } END { for (c in a) print c "," a[c] "," b[c] }' | sort; }
books=$(totals cat orders.csv)
printf 'country,orders,cents\n%s\n' "$books" | tr , '\t'
expect "Weirhouse" "$books" totals rows 'SELECT country, orders, cents FROM revenue_1m'
expect "the view over that view, read by psql" "$books" \
  psql postgresql://analyst@127.0.0.1:18071/weir -XAt -F, -c 'SELECT country, orders, cents FROM revenue ORDER BY 1'
expect "the view that joins a mirror" "$(totals sed -E 's/^(BR|DE|US)/west/; s/^(FR|JP)/east/' orders.csv)" \
  totals rows 'SELECT region, orders, cents FROM revenue_by_region'
expect "PostgreSQL" "$books" totals pg 'SELECT country, orders, cents FROM revenue'
expect "MongoDB" "$books" totals mongodb revenue country orders cents
expect "Redis" "$books" totals redis revenue country orders cents
expect "clicks in PostgreSQL" "$(totals cat clicks.csv)" totals pg 'SELECT country, clicks, errors FROM traffic'
expect "the history is written" 1000 rows "SELECT written FROM sys.sinks WHERE name = 'history'"
spark 'SELECT country, count(*), sum(cents), count(coupon) FROM weir.lake.history GROUP BY 1' > history.csv ||
  fail "Spark cannot read the history: $(tail spark.log)"
expect "Iceberg, read by Spark through the catalog" "$books" totals cat history.csv
expect "its new column" 100 jq -Rn '[inputs | split(",")[3] | tonumber] | add' history.csv
fired='[FIRING] checkout_fails: The query returns'  # an alert whose query fails also fires, but with another text
expect "the webhook has the alert" "$fired" grep -m1 -oF "$fired" webhook.log
grep -m1 -F "$fired" webhook.log
expect "no answer has a warning about its health" 0 rows "SELECT count(*) FROM sys.health WHERE health <> 'current'"
expect "the archive has caught up" running rows 'SELECT state FROM sys.archive WHERE lag_ms = 0'
weir archive verify vault --config weir.toml

step "Every target has the same totals"
weir sql "SELECT stream, received, stored, duplicate FROM sys.counters WHERE stream IN ('clicks', 'orders')"
if [ "${1:-}" = --keep ]; then
  echo "Look around at http://127.0.0.1:18081/. Ctrl-C stops everything."
  sleep infinity & wait
fi
