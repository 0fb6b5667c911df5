#!/usr/bin/env bash
# The example's TypeScript gets typed rows from /openapi.json, and does not compile with a wrong column or type.
# A call without a site is refused.
set -euo pipefail
compile() { npx --no -- tsc --strict --skipLibCheck --module nodenext "$@"; }

# The example needs a per-customer key, so it gets a server of its own that has keys.
WEIR_AUTH_KEYS="ops:admin:$(printf ops | sha256sum | cut -d' ' -f1)" "$WEIR" serve --data data --http 127.0.0.1:0 2>log &
server=$!
trap 'kill "$server"; wait "$server"' EXIT
until grep -qs 'ready in' log; do
  kill -0 "$server"
  read -rt 0.1 <> <(:) || true
done
url=$(sed -nE 's#.*(http://127\.0\.0\.1:[0-9]+)/v1/streams.*#\1#p' log | head -n 1)
export WEIR_API_KEY=ops

"$WEIR" apply --server "$url" "$EXAMPLES/analytics/analytics.sql"
"$WEIR" sql --server "$url" "INSERT INTO visits (id, ts, url, agent)
  VALUES ('1', now(), 'https://shop.example/news', 'Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0')"
key=$("$WEIR" key add backend --server "$url" --role reader --streams visits --per-customer)
curl -fsS -H "Authorization: Bearer $key" "$url/openapi.json" >openapi.json
npx --no -- openapi-typescript openapi.json -o weir.d.ts
cp "$EXAMPLES/analytics/top_pages.mts" .
compile top_pages.mts
node --input-type=module -e '
  import assert from "node:assert";
  import { topPages } from "./top_pages.mjs";
  const [url, key] = process.argv.slice(1);
  assert.deepEqual(await topPages(url, key, "shop.example"), ["/news: 1"]);
  for (const lost of [undefined, null, ""]) await assert.rejects(topPages(url, key, lost), /customer/);' -- "$url" "$key"

sed 's/row\.page/row.pgae/; s/toLocaleString("en")/trim()/; s/count: 3/count: "3"/' top_pages.mts >wrong.mts
if compile --noEmit wrong.mts >errors; then echo "the wrong program compiles"; exit 1; fi
cat errors
grep -q "Property 'pgae' does not exist" errors
grep -q "Property 'trim' does not exist on type 'number'" errors
grep -q "Type 'string' is not assignable to type 'number'" errors
echo "rows are typed, and a misspelled column does not compile"
