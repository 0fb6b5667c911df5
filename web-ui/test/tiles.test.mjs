// Every kind of tile against an independent result: for its owner, a shared link and an embedded dashboard, with each range, in
// zones east and west of UTC. The requests are those that the page makes. Only the last tests run a browser.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import test from "node:test";
import { Node, noFaults, onPhoneAndLaptop, tab, until, visit } from "./harness.mjs";
import { modules } from "./modules.mjs";

const key = "ops";
const node = await Node.start({ env: { WEIR_AUTH_KEYS: `ops:admin:${createHash("sha256").update(key).digest("hex")}` } });
const page = await modules(node.url, [
  "server/api.ts", "base/prefs.ts", "base/format.ts", "builder/statement.ts", "events/scope.ts", "sql/parameters.ts", "sql/export.ts", "sql/traits.ts", "sql/drawing.ts", "ui/time-range.tsx",
  "dashboard/buckets.ts", "dashboard/choices.tsx", "dashboard/draft.ts", "dashboard/filters.ts", "dashboard/tile.tsx",
]);
page.apiKey.value = key;
async function ask(path, body, how = {}) {
  const { status, text } = await node.ask(path, { key, body: body && JSON.stringify(body), headers: { "Content-Type": "application/json" }, ...how });
  assert.equal(status, 200, `${path}: ${text}`);
  return JSON.parse(text);
}
const put = (name, board) => ask(`/v1/dashboards/${name}`, board, { method: "PUT" });
const send = async (stream, events) => assert.equal((await ask(`/v1/streams/${stream}/events`, events)).accepted, events.length);
const tokenFor = async (dashboard) => (await ask("/v1/tokens", { dashboard, parameters: "none", requests_per_second: 100_000 })).token;

const [second, minute, hour, day] = [1000, 60_000, 3_600_000, 86_400_000];
const now = Date.now(), iso = (ms) => new Date(ms).toISOString();
// No event is near the start of a range, so the results stay the same while the test runs.
const ages = [0, 6 * minute, 16 * minute, 30 * minute, 2 * hour, 7 * hour, 20 * hour, ...[2, 3, 5, 9, 20, 28, 40, 100, 300, 400].map((n) => n * day + n * minute)];
const orders = ages.flatMap((age, i) => ["DE", "DE", "JP", "US"].map((country, j) => ({ ts: now - age - j * second, country, total: 1 + 7 * i + j, paid: j % 2 === 0 })));
const dates = [2, 3, 4, 12, 20, 60, 200, 500].map((n, i) => ({ day: iso(now - n * day).slice(0, 10), total: 2 ** i }));
const stoppedAt = now - 20 * minute - 25 * second;
const samples = Array.from({ length: 61 }, (_, i) => ({ event_time: stoppedAt - (60 - i) * 15 * second, event_type: "hits", type: "sum", temporality: "cumulative", value: 7 * 15 * i }));
for (const statement of [
  "CREATE STREAM orders (ts TIMESTAMP, country TEXT, total INTEGER, paid BOOLEAN, EVENT TIME ts) RETAIN FOREVER",
  "CREATE STREAM sales (day DATE, total INTEGER, EVENT TIME day) RETAIN FOREVER",
  "CREATE STREAM metrics (event_time TIMESTAMP, event_type TEXT, EVENT TIME event_time)",
]) await page.sql(statement);
await Promise.all([send("orders", orders), send("sales", dates), send("metrics", samples)]);
await page.sql("CREATE MATERIALIZED VIEW hours AS SELECT window_start, country, sum(total) AS total FROM TUMBLE(orders, 1h) GROUP BY 1, 2");
await until(() => page.sql("SELECT sum(total) FROM hours", {}).then(({ rows }) => rows[0][0] === orders.reduce((sum, e) => sum + e.total, 0), () => false), "the view is built");

const total = { name: "total", sql: "total", isDeclared: true }, country = { name: "country", sql: "country", type: "TEXT", isDeclared: true };
const variables = [{ name: "country", multiple: true }], fields = new Map([["country", "country"]]);
// As the chart builder adds a chart of the last hour to a dashboard.
function built(plan, least) {
  const { time = "ts", stream = "orders" } = plan;
  const sql = page.statementOf({ stream, time, conditions: page.agedSql(time, "1h"), bucket: `'${least ?? "1m"}' ${page.autoMark(least)}`, ...plan });
  return page.withVariables(page.followingRange(sql).sql, /orders|hours/.test(stream) ? fields : new Map(), variables);
}

const clocks = new Map();
const clockOf = (ms, timeZone) => Date.parse(`${(clocks.get(timeZone) ?? clocks.set(timeZone, new Intl.DateTimeFormat("sv", { timeZone, dateStyle: "short", timeStyle: "medium" })).get(timeZone)).format(ms)}Z`);
// The start of a bucket on the zone's clock. Weeks start on Mondays.
const startOf = (clock, size) => (size === "1mo" ? Date.parse(`${iso(clock).slice(0, 7)}-01`) : clock - ((clock - (size === "7d" ? 4 * day : 0)) % page.durationMs(size)));
const sum = (all) => all.reduce((n, e) => n + e.total, 0), rounded = (n) => (typeof n === "number" ? Number(n.toPrecision(9)) : n);
const grouped = (all, keysOf, valueOf) => [...new Set(all.map((e) => JSON.stringify(keysOf(e))))].map((keys) => [...JSON.parse(keys), valueOf(all.filter((e) => JSON.stringify(keysOf(e)) === keys))]);
const sizes = { "5m": "5s", "15m": "10s", "1h": "1m", "6h": "5m", "1d": "30m", "7d": "3h", "30d": "12h", "365d": "7d", fixed: "12h" };

// Each has its SQL, its chart, and its rows for a viewer. A time is on the viewer's clock.
const kinds = {
  columns: [built({ measures: [{ how: "events" }] }), "columns", (v) => grouped(v.orders, (e) => [v.bucketOf(e.ts)], (all) => all.length)],
  lines: [built({ measures: [{ how: "mean", of: total }], by: country, ranking: { count: 8, order: "highest" } }), "line", (v) => grouped(v.orders, (e) => [v.bucketOf(e.ts), e.country], (all) => sum(all) / all.length)],
  bars: [built({ measures: [{ how: "sum", of: total }], by: country, bucket: undefined }), "bars", (v) => grouped(v.orders, (e) => [e.country], sum)],
  number: [built({ measures: [{ how: "events" }], bucket: undefined }), "number", (v) => [[v.orders.length]]],
  table: ["SELECT total FROM orders WHERE ts >= :from AND ts <= :to AND (:country IS NULL OR country IN (:country))", "table", (v) => v.orders.map((e) => [e.total])],
  ownRange: ["SELECT bucket(ts, '1d' /* auto */) AS time, count(*) AS events FROM orders WHERE ts >= ago('30d') GROUP BY 1", "columns", (v) => grouped(orders.filter((e) => e.ts > now - 30 * day), (e) => [v.bucketOf(e.ts, "1d")], (all) => all.length)],
  dates: [built({ stream: "sales", time: "CAST(day AS TIMESTAMP)", measures: [{ how: "sum", of: total }] }, "1d"), "columns", (v) =>
    v.span > day && grouped(dates.filter((e) => Date.parse(e.day) >= clockOf(v.from, v.zone) && Date.parse(e.day) <= clockOf(v.to, v.zone)), (e) => [startOf(Date.parse(e.day), v.size === "7d" ? "7d" : "1d")], sum)],
  view: [built({ stream: "hours", time: "window_start", measures: [{ how: "sum", of: total }] }, "1h"), "columns", (v) =>
    v.span >= 6 * hour && grouped(v.orders, (e) => [v.bucketOf(e.ts, v.span > day ? v.size : "1h")], sum)],
  // The counter grew by 7 a second. Its first bucket is lower, because it began in there.
  rate: [built({ stream: "metrics", time: "event_time", metric: { kind: "counter" }, measures: [{ how: "rate" }] }, "1m"), "line", (v) => {
    if (v.from > stoppedAt || v.to < stoppedAt) return [];
    const [begun, size] = [clockOf(samples[0].event_time, v.zone) + (stoppedAt % second), page.durationMs(v.size)], end = begun + 15 * minute, rows = [];
    for (let at = startOf(begun, v.size); at < end; at += size) rows.push([at, (7 * (Math.min(at + size, end) - Math.max(at, begun))) / (Math.min(at + size, end) - at)]);
    return rows;
  }],
};
const board = { title: "Shop", time_zone: "viewer", variables, tiles: Object.entries(kinds).map(([title, [sql, chart]]) => ({ title, sql, display: { chart } })) };
await put("shop", board);

test("each kind of tile has the same right rows for its owner, a link and an embed, with each range and in each zone", async () => {
  const token = await tokenFor("shop");
  for (const [round, range] of [...page.ranges, "fixed"].entries()) {
    const [from, to] = range === "fixed" ? [now - 29 * day, now - 1.5 * day] : [now - page.durationMs(range), now];
    const countries = [[], ["DE"], ["JP", "US"]][round % 3];
    const address = [...(range === "fixed" ? [["from_ms", from], ["to_ms", to]] : [["range", range]]), ...countries.map((one) => ["v.country", one])];
    const chosen = page.chosenOf(board, new URLSearchParams(address));
    const { link } = await ask(`/v1/dashboards/shop/link?${new URLSearchParams(page.tileQuery(chosen, page.changedIn(board, chosen)))}`, undefined, { method: "POST" });
    const shared = `/v1/dashboards/shop/shared?link=${link}`;
    assert.deepEqual(page.chosenOf(board, new URLSearchParams((await ask(shared)).chosen)), chosen);
    for (const zone of ["America/New_York", "Asia/Tokyo"]) {
      const viewer = { zone, from, to, span: to - from, size: sizes[range], bucketOf: (ms, size = sizes[range]) => startOf(clockOf(ms, zone), size) };
      viewer.orders = orders.filter((e) => e.ts >= from && e.ts <= to && (countries.length === 0 || countries.includes(e.country)));
      for (const [tile, [title, [sql, , rowsFor]]] of Object.entries(kinds).entries()) {
        const results = await Promise.all([
          page.sql(sql, { ...page.tileRequest(chosen), zone }),
          ask(`${shared}&tile=${tile}&time_zone=${zone}`, undefined, { key: undefined }),
          ask(`/v1/dashboards/shop/embedded?tile=${tile}&time_zone=${zone}&${new URLSearchParams(page.tileQuery(chosen, page.namesIn(sql)))}`, undefined, { key: token }),
        ]);
        const lines = (rows) => rows.map((row) => row.map(rounded).join()).sort();
        const got = results.map(({ columns: [first], rows }) =>
          lines(rows.map(([at, ...rest]) => [first.bucket ? clockOf(Date.parse(at), zone) : at, ...rest.map((v) => (typeof v === "object" ? Number(v) : v))])));
        const expected = rowsFor(viewer); // false: a day or a window is longer than this range
        assert.deepEqual(got, Array(3).fill(expected ? lines(expected) : got[0]), `${title}, ${range}, ${zone}: ${sql}`);
      }
    }
  }
});

test("an embed, which has no SQL, draws what the owner sees", async () => {
  const ranged = "WHERE ts BETWEEN :from AND :to", daily = (items, tail = "") => `SELECT bucket(ts, '1d') AS time, ${items} FROM orders ${ranged} GROUP BY 1 ${tail}`;
  const tiles = [
    ...Object.values(kinds).map(([sql]) => sql),
    built({ measures: [{ how: "events" }], by: { name: "kind", sql: "total % 11", type: "INTEGER" }, ranking: { count: 12, order: "highest" } }),
    daily('count(*) AS n, round(sum(total) / 60.0, 2) AS "Per minute", count(DISTINCT country) AS c, sum(total) / count(*) AS mean, count(*) FILTER (WHERE paid), max(total) AS events'),
    daily("count(*) AS events", "HAVING count(*) > 1"),
    daily("count(*) AS events", "ORDER BY 1 LIMIT 3"),
    "SELECT bucket(t, '1d') AS time, sum(x) AS n FROM (SELECT ts AS t, total AS x FROM orders) GROUP BY 1",
    "SELECT bucket(o.ts, '1d') AS time, count(*) AS events FROM orders o JOIN sales s ON s.total = o.total GROUP BY 1",
  ].map((sql, i) => ({ title: `${i}`, sql }));
  await put("drawn", { title: "Drawn", range: "30d", variables, tiles });
  const embedded = async (query, key) => (await node.ask(`/v1/dashboards/drawn/embedded?${query}`, { key })).text, token = await tokenFor("drawn");
  const layout = await embedded("traits=true", token), drawn = [];
  assert.doesNotMatch(layout, /orders|SELECT/);
  for (const [i, { traits }] of JSON.parse(layout).tiles.entries()) {
    assert.deepEqual(traits, page.traitsOf(tiles[i].sql), tiles[i].sql);
    const { columns, rows } = page.answerIn(await embedded(`tile=${i}`, token));
    drawn.push({ traits, ...page.draw(columns, rows, page.rolesOf(columns, rows, {}), {}, 8, { traits }) });
  }
  const [series, counted] = drawn.slice(Object.keys(kinds).length);
  assert.equal(series.lines.length, 11);
  assert.deepEqual(counted.lines.map(({ values }) => values.includes(0)), [true, true, true, false, true, false]);
  assert.equal(drawn[Object.keys(kinds).indexOf("view")].traits.counts_whole_windows, true);
});

test("the builder offers the bucket that the server chooses", async () => {
  for (const least of [undefined, "1m", "2h", "1d", "1mo"])
    for (const range of ["1s", "90s", "91s", ...page.ranges, "3650d"]) {
      const { columns } = await page.sql(`SELECT bucket(:from, '1m' ${page.autoMark(least)})`, { isTile: true, range });
      assert.equal(page.durationMs(columns[0].bucket), page.durationMs(page.bucketFor(page.durationMs(range), least)), `${range}, at least ${least}`);
    }
});

test("no microsecond falls between two adjacent ranges", async () => {
  await page.sql("CREATE STREAM ticks (ts TIMESTAMP(6), EVENT TIME ts) RETAIN FOREVER");
  await send("ticks", ["01T23:59:59.999000", "01T23:59:59.999999", "02T00:00:00.000000"].map((time) => ({ ts: `2025-03-${time}Z` })));
  for (const [from, count] of [[Date.parse("2025-03-01"), 2], [Date.parse("2025-03-02"), 1]]) {
    const range = [from, from + day - 1];
    for (const condition of [page.betweenSql("ts", ...range).join(" AND "), "ts BETWEEN :from AND :to", ":to >= ts AND ts >= :from", "NOT ts NOT BETWEEN :from AND :to", "NOT ts > :to AND ts >= :from"])
      assert.deepEqual((await page.sql(`SELECT count(*) FROM ticks WHERE ${condition}`, page.tileRequest({ range, variables: [] }))).rows, [[count]], condition);
  }
});

test("the last days of a stream of dates are those of the viewer's calendar, and a CSV file has her dates", async (t) => {
  t.after(() => (page.place.value = ""));
  for (const zone of ["Pacific/Kiritimati", "Pacific/Honolulu", "Pacific/Pago_Pago"]) {
    page.place.value = zone;
    const [condition] = page.agedSql("CAST(day AS TIMESTAMP)", "1d");
    const days = "FROM (SELECT current_date + n AS day FROM generate_series(-3, 3) AS n)", today = now - (now % day);
    for (const ofQuery of [undefined, "Asia/Tokyo", "America/New_York"]) { // a list, or a tile on any dashboard
      const [[at, first]] = (await page.sql(`SELECT now(), min(day) ${days} WHERE ${condition}`, { zone: ofQuery })).rows;
      assert.equal(first, iso(clockOf(Date.parse(at), zone)).slice(0, 10), `${zone}, ${ofQuery}`);
      const between = page.betweenSql("CAST(day AS TIMESTAMP)", today, today + day - 1).join(" AND ");
      assert.deepEqual((await page.sql(`SELECT day ${days} WHERE ${between}`, { zone: ofQuery })).rows, [[iso(today).slice(0, 10)]]);
    }
    assert.equal(page.followingRange(condition).sql, "CAST(day AS TIMESTAMP) BETWEEN :from AND :to");
  }
  const time = "TIMESTAMPTZ '2027-01-05T20:00:00Z'";
  const answer = page.answerIn(await page.answerTo(`SELECT bucket(${time}, '1d') AS d, date_trunc('month', ${time}) AS m, bucket(${time}, '1h') AS h`, { zone: "Asia/Tokyo" }));
  assert.equal([...page.parts(answer, "csv")][1], "2027-01-06,2027-01-01,2027-01-05T20:00:00.000Z\r\n");
});

test("a filter keeps names apart, shows a BOOLEAN in words, and leaves its tiles as they were when it is removed", async () => {
  await page.sql('CREATE STREAM shops ("größe" TEXT, "grüße" TEXT, "国" TEXT, "店" TEXT, paid BOOLEAN)');
  await send("shops", [{ größe: "L", 国: "日本", paid: true }, { größe: "S", 国: "日本", paid: false }, { 国: "中国" }]);
  const plain = { title: "Shops", variables: [], tiles: ["", "\nWHERE 1 = 1"].map((where) => ({ title: "All", sql: `SELECT count(*)\nFROM shops${where}`, form: undefined })) };
  const found = await page.filterableIn(plain.tiles[0].sql);
  assert.deepEqual([...found.keys()], ["größe", "grüße", "国", "店", "paid"]);
  const filtered = ["国", "paid"].reduce((one, name) => page.withFilter(one, [found, found], name, true), plain);
  await put("shops", filtered);
  const rowsOf = async (sql, address) => (await page.sql(sql, page.tileRequest(page.chosenOf(filtered, new URLSearchParams(address))))).rows.flat();
  assert.deepEqual(await rowsOf(filtered.variables[1].sql), [null, "false", "true"]);
  for (const [address, count] of [["", 3], ["v.国=日本", 2], ["v.国=日本&v.paid=false", 1]]) assert.deepEqual(await rowsOf(filtered.tiles[0].sql, address), [count]);
  assert.deepEqual(await rowsOf("SELECT count(*) FROM shops WHERE paid IN (:paid)", "v.paid=true&v.paid=false"), [2]);
  const inDigits = { name: "paid", sql: "SELECT DISTINCT CAST(paid AS TEXT) FROM shops ORDER BY 1 LIMIT 201" };
  assert.match(page.withVariables(plain.tiles[0].sql, found, [inDigits]), /CAST\(paid AS TEXT\) = :paid/);

  assert.deepEqual(page.withOtherVariables(filtered, [], new Map([["国", ""], ["paid", ""]])), plain);
  assert.deepEqual(page.namesIn(page.withOtherVariables(filtered, [{ name: "land" }], new Map([["国", "land"], ["paid", ""]])).tiles[1].sql), ["land", "land"]);
  const byHand = { tiles: [{ title: "Own", sql: "SELECT 1 FROM shops WHERE paid = :paid" }] };
  assert.throws(() => page.withOtherVariables(byHand, [], new Map([["paid", ""]])), /The tile "Own" needs :paid/);
});

test("a stored variable in ASCII still filters by its accented field", async () => {
  await page.sql('CREATE STREAM cups ("café" TEXT, "thé" TEXT, "thè" TEXT)');
  const plain = "SELECT count(*) FROM cups", found = await page.filterableIn(plain);
  assert.match(page.withVariables(plain, found, [{ name: "cafe" }]), /"café" = :cafe/);
  assert.match(page.withVariables(plain, found, [{ name: "the", sql: 'SELECT DISTINCT "thè" FROM cups' }]), /"thè" = :the/);
  assert.equal(page.withVariables(plain, found, [{ name: "the" }]), plain);
});

test("a draft takes in a tile that was added elsewhere, and no other change", () => {
  const [a, b, c] = ["a", "b", "c"].map((title) => ({ title, sql: "SELECT 1" })), versions = [{ title: "Old", tiles: [a, b] }, { title: "New", tiles: [b] }];
  assert.deepEqual(page.withAdditions(versions, { title: "Old", tiles: [a, b, c] }).at(-1), { title: "New", tiles: [b, c], variables: [] });
  for (const stored of [{ title: "Old", tiles: [a, c] }, { title: "Other", tiles: [a, b, c] }]) assert.equal(page.withAdditions(versions, stored), undefined);
});

const asOwner = (path, zone) => tab(node.url + path, { zone, expectErrors: true, first: (p) => p.addInitScript(() => sessionStorage.setItem("weir.key", "ops")) });
const click = async (browser, ...names) => { for (const name of names) await browser.getByRole("button", { name, exact: true }).click(); };

test("in a browser, a link has the owner's range and country, and an embed has its viewer's", async () => {
  const owner = await asOwner("/dashboards/shop?range=7d&v.country=DE", "Asia/Tokyo");
  const count = orders.filter((e) => e.ts > now - 7 * day && e.country === "DE").length;
  const shows = async (browser) => {
    await browser.getByRole("region", { name: "number", exact: true }).locator(".big-value", { hasText: new RegExp(`^${count} `) }).waitFor();
    await browser.getByRole("region", { name: "columns", exact: true }).getByText("per 3 hours").waitFor();
    await browser.getByRole("region", { name: "columns", exact: true }).getByRole("img", { name: new RegExp(`total ${count} ?$`) }).waitFor();
  };
  await shows(owner);
  await click(owner, "Share", "Create a link");
  await owner.getByText("The link shows Last 7 days · country: DE.").waitFor();
  const link = await owner.locator(".snippet pre").textContent();
  // A drag that ends outside the dialog must not close it.
  await owner.locator(".snippet pre").hover();
  await owner.mouse.down();
  await owner.mouse.move(5, 5);
  await owner.mouse.up();
  await onPhoneAndLaptop(owner, "share-choices");
  assert.equal(await owner.locator(".snippet pre").count(), 1);
  await owner.mouse.click(5, 5);
  await owner.getByRole("dialog").waitFor({ state: "detached" });
  noFaults(owner);
  await owner.context().close();
  const guest = await tab(link, { zone: "America/New_York" });
  await shows(guest);
  await guest.getByText("Last 7 days · country: DE").waitFor();
  await guest.goto(`${node.url}/embed/shop?token=${await tokenFor("shop")}&range=7d&v.country=DE`);
  await shows(guest);
  await guest.getByRole("region", { name: "view", exact: true }).getByText("Counts whole windows").waitFor();
  noFaults(guest);
  await guest.context().close();
});

test("in New York, March is March, a chart keeps its two times as a tile, and a view's chart has her days", async () => {
  await page.sql("CREATE STREAM spring (day DATE, EVENT TIME day) RETAIN FOREVER");
  await send("spring", ["02-28", "03-01", "03-01", "03-31", "04-01", "04-01", "04-01", "04-01"].map((date) => ({ day: `2025-${date}` })));
  const browser = await asOwner("/s/spring", "America/New_York");
  await browser.getByLabel("Time range", { exact: true }).selectOption("Between two times…");
  await browser.getByLabel(/^From \(/).fill("2025-03-01");
  await browser.getByLabel(/^To \(/).fill("2025-04-01");
  await click(browser, "Apply");
  await browser.locator("[data-fact=matching]", { hasText: /^3 events/ }).waitFor();
  await visit(browser, `/s/spring/chart${new URL(browser.url()).search}&chart=number`);
  await click(browser, "Add to dashboard");
  await browser.getByRole("dialog").getByRole("combobox").selectOption("New dashboard");
  await click(browser, "Add");
  await browser.locator(".board .big-value", { hasText: /^3 / }).waitFor();
  await browser.getByText("days in America/New_York").waitFor();

  await put("spring", { title: "Spring", tiles: [{ title: "Days", sql: "SELECT min(day) AS first, max(day) AS last FROM spring WHERE CAST(day AS TIMESTAMP) BETWEEN :from AND :to" }] });
  await visit(browser, "/dashboards/spring"); // it runs in UTC
  await browser.getByText("days in UTC").waitFor();
  await browser.getByLabel("Time range", { exact: true }).selectOption("Between two times…");
  await browser.getByLabel(/^From \(/).fill("2025-03-01T00:00");
  await browser.getByLabel(/^To \(/).fill("2025-04-01T00:00");
  await browser.getByLabel("From (UTC)").waitFor();
  await click(browser, "Apply");
  await browser.getByRole("row", { name: "2025-03-01 2025-03-31" }).waitFor();
  await browser.getByRole("button", { name: "Remove the time range 2025-03-01 to 2025-04-01 UTC" }).waitFor();

  await visit(browser, "/s/sales?range=7d");
  await browser.locator("[data-fact=matching]", { hasText: /^3 events/ }).waitFor();
  await send("sales", [{ day: iso(now - 2 * day).slice(0, 10), total: 4711 }]);
  await browser.getByText("4711").first().waitFor();

  await visit(browser, "/v/hours/chart?range=30d&bucket=1d&chart=columns");
  await browser.getByRole("button", { name: /as table$/ }).click();
  const days = grouped(orders.filter((e) => e.ts > now - 30 * day), (e) => [iso(clockOf(e.ts, "America/New_York")).slice(0, 10)], sum);
  const rows = await browser.locator(".chart-table tbody tr").evaluateAll((all) => all.map((row) => [row.cells[0].textContent.slice(0, 10), Number(row.cells[1].textContent.replace(",", ""))]));
  assert.deepEqual(rows.filter(([, value]) => value > 0), days);
  noFaults(browser);
  await browser.context().close();
});

test("a chart says whose days it shows, which series its legend has no room for, and which buckets are partial", async () => {
  const sql = "SELECT bucket(ts, '1d') AS time, 'a long name of series ' || (total % 8) AS name, count(*) AS events FROM orders WHERE ts BETWEEN :from AND :to GROUP BY 1, 2";
  await put("many", { title: "Many", columns: 4, range: "30d", tiles: [{ title: "Many", sql, display: { chart: "columns" } }, ...[1, 2, 3].map((n) => ({ title: `${n}`, sql: "SELECT 1" }))] });
  const browser = await asOwner("/dashboards/many", "Asia/Tokyo");
  const tile = browser.getByRole("region", { name: "Many" });
  await tile.getByText("days in UTC").waitFor();
  await onPhoneAndLaptop(browser, "legend");
  await tile.getByRole("button", { name: /^\d more series$/ }).click();
  await tile.getByRole("button", { name: "Show fewer" }).waitFor();
  assert.ok(await tile.locator(".legend").evaluate((legend) => legend.scrollHeight <= legend.clientHeight + 1));
  await onPhoneAndLaptop(browser, "legend-open");
  await visit(browser, `/s/orders/chart?from_ms=${orders.at(-1).ts - 1}&to_ms=${now - 350 * day}&bucket=1mo`);
  await browser.getByRole("button", { name: /as table$/ }).click();
  await browser.locator(".chart-table tbody tr").last().getByText(", partial").waitFor();
  noFaults(browser);
  await browser.context().close();
});

test("an unsaved edit removes a filter, and keeps a tile that is added on another screen meanwhile", async () => {
  await put("edited", { title: "Edited", range: "365d", variables, tiles: [{ title: "Orders", sql: kinds.number[0] }] });
  const browser = await asOwner("/dashboards/edited", "UTC");
  await click(browser, "Edit", "Settings");
  await browser.getByLabel("Name of variable 1").fill("");
  await click(browser, "Apply");
  await visit(browser, `/sql?q=${encodeURIComponent("SELECT max(total) AS most FROM orders")}`);
  await click(browser, "Add to dashboard");
  await browser.getByLabel("Filter it by the dashboard's country").waitFor();
  await click(browser, "Add");
  await browser.getByRole("region", { name: "Most", exact: true }).waitFor();
  await click(browser, "Save");
  await browser.getByRole("button", { name: "Edit", exact: true }).waitFor();
  const stored = await ask("/v1/dashboards/edited");
  assert.deepEqual([stored.variables, ...stored.tiles.map(({ sql }) => page.namesIn(sql))], [undefined, ["from", "to"], []]);
  await browser.locator(".big-value", { hasText: new RegExp(`^${orders.filter((e) => e.ts > now - 365 * day).length} `) }).waitFor();
  noFaults(browser);
  await browser.context().close();
});
