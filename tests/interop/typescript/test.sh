#!/usr/bin/env bash
# The example's TypeScript gets typed rows from /openapi.json, and does not compile with a wrong column or type.
set -euo pipefail
url=$1
compile() { npx --no -- tsc --strict --skipLibCheck --module nodenext "$@"; }

"$WEIR" apply --server "$url" "$EXAMPLES/analytics/analytics.sql"
"$WEIR" sql --server "$url" "INSERT INTO visits (id, ts, url, agent)
  VALUES ('1', now(), 'https://shop.example/news', 'Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0')"
curl -fsS "$url/openapi.json" >openapi.json
npx --no -- openapi-typescript openapi.json -o weir.d.ts
cp "$EXAMPLES/analytics/top_pages.mts" .
compile top_pages.mts
node --input-type=module -e '
  import assert from "node:assert";
  import { topPages } from "./top_pages.mjs";
  assert.deepEqual(await topPages(process.argv[1], "any", "shop.example"), ["/news: 1"]);' "$url"

sed 's/row\.page/row.pgae/; s/toLocaleString("en")/trim()/; s/count: 3/count: "3"/' top_pages.mts >wrong.mts
if compile --noEmit wrong.mts >errors; then echo "the wrong program compiles"; exit 1; fi
cat errors
grep -q "Property 'pgae' does not exist" errors
grep -q "Property 'trim' does not exist on type 'number'" errors
grep -q "Type 'string' is not assignable to type 'number'" errors
echo "rows are typed, and a misspelled column does not compile"
