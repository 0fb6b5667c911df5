// The statements of lists, charts, tiles and alerts against an independent count. No browser runs.
import assert from "node:assert/strict";
import test from "node:test";
import { Node, until } from "./harness.mjs";
import { modules } from "./modules.mjs";

const node = await Node.start();
const page = await modules(node.url, [
  "server/api.ts", "events/search.ts", "events/scope.ts", "events/stored.ts", "builder/statement.ts", "builder/offers.ts", "sql/drawing.ts", "sql/parameters.ts",
  "dashboard/filters.ts", "dashboard/tile.tsx", "alerts/rule.ts", "alerts/subject.ts", "alerts/old-form.ts", "alerts/watched.ts", "alerts/unusual.ts", "alerts/past.tsx",
]);
const [minute, hour, day] = [60_000, 3_600_000, 86_400_000];
const nothing = { text: "", isSql: false };
let seed = 1;
const random = (n) => (seed = (seed * 48_271) % 2_147_483_647) % n;
const any = (all) => all[random(all.length)];
const rowsOf = async (statement, how) => (await page.sql(statement, how).catch((e) => assert.fail(`${e.message}\n${statement}`))).rows;
const rounded = (n) => (n === null ? null : Number(Number(n).toPrecision(9)));
const grouped = (all, keyOf) => all.reduce((map, one) => (map.get(keyOf(one))?.push(one) ? map : map.set(keyOf(one), [one])), new Map());

// Five days, in which Berlin's clocks go back and Lord Howe's do not. Each path has an event, and a few have many.
const first = Date.parse("2025-10-23T12:00:00Z");
const events = Array.from({ length: 12_000 }, (_, n) => ({
  n, ts: first + random(5 * 1440) * minute, path: n < 5000 ? `/p${n}` : any([null, "others", `/p${random(12)}`, `/p${random(4)}`]), Store: random(30), status: any([200, 200, 404, 500]), ms: 1 + random(100_000),
}));
await node.sql('CREATE STREAM web (n INTEGER, ts TIMESTAMP, path TEXT, "Store" INTEGER, status INTEGER, ms INTEGER, EVENT TIME ts) RETAIN 7d');
await node.send("web", events);
const web = await page.loadStream("web", ""), { info, fields } = web;

const zones = ["UTC", "Asia/Tokyo", "Europe/Berlin", "Asia/Kolkata", "America/Los_Angeles", "Australia/Lord_Howe"];
const clocks = new Map(zones.map((timeZone) => {
  const format = new Intl.DateTimeFormat("sv", { timeZone, dateStyle: "short", timeStyle: "short" });
  return [timeZone, new Map([...new Set(events.map((e) => e.ts))].map((ts) => [ts, format.format(ts)]))];
}));
// A filter, and what it means. `clock` is the event's local time, as in "2025-10-26 02:30".
const filters = [
  (a, b) => [`ts:[${a} TO ${b}}`, false, (e, clock) => clock >= a && clock < b],
  (a) => [`status:>=404 ts:>="${a} 07:30"`, false, (e, clock) => e.status >= 404 && clock >= `${a} 07:30`],
  (a, b) => [`ts >= '${a}' AND '${b} 12:00' > ts`, true, (e, clock) => clock >= a && clock < `${b} 12:00`],
  (a, b) => [`ts BETWEEN TIMESTAMP '${a} 06:00' AND '${b}T06:00:00' OR path = 'ts > ''${a}'''`, true, (e, clock) => clock >= `${a} 06:00` && clock <= `${b} 06:00`],
  (a, b) => [`ts::date = '${b}' OR date(ts) = '${a}'`, true, (e, clock) => [a, b].includes(clock.slice(0, 10))],
  () => ["extract(hour FROM ts) = 2", true, (e, clock) => clock.slice(11, 13) === "02"],
  () => ["-status:500", false, (e) => e.status !== 500],
];
const total = (all) => all.reduce((sum, value) => sum + value, 0);
const percentile = (all, share, at = (all.length - 1) * share, sorted = [...all].sort((a, b) => a - b)) => sorted[Math.floor(at)] + (at % 1) * (sorted[Math.ceil(at)] - sorted[Math.floor(at)]);
const measures = {
  events: (all) => all.length,
  "sum:ms": (all) => total(all.map((e) => e.ms)),
  "min:ms": (all) => Math.min(...all.map((e) => e.ms)),
  "max:ms": (all) => Math.max(...all.map((e) => e.ms)),
  "mean:ms": (all) => total(all.map((e) => e.ms)) / all.length,
  "p95:ms": (all) => percentile(all.map((e) => e.ms), 0.95),
  "distinct:status": (all) => new Set(all.map((e) => e.status)).size,
};

test("for generated filters, splits and zones, the list, the charts, the tile and the alert agree with a count", async () => {
  const offers = page.offersOf(info, fields, undefined);
  for (let round = 0; round < 14; round++) {
    const zone = zones[round % zones.length], from = 24 + random(3);
    const [text, isSql, holds] = filters[round % filters.length](`2025-10-${from}`, `2025-10-${from + 1 + random(2)}`);
    const filter = { text, isSql, zone }, condition = page.filterSql(filter, fields);
    const [how, name, ranking] = [any(Object.keys(measures)), any(["path", "path", "Store"]), { count: any([3, 8, 20]), order: random(3) === 0 ? "lowest" : "highest" }];
    const isLowest = ranking.order === "lowest";
    const about = JSON.stringify({ filter, how, name, ranking }), clockOf = (e) => clocks.get(zone).get(e.ts);
    const matching = events.filter((e) => holds(e, clockOf(e))), groups = grouped(matching, (e) => e[name]), valueOf = measures[how];

    // Whoever opens it, and in whatever zone, gets the same events.
    const parts = page.partsOf(info, [condition]);
    const listed = await rowsOf(page.pageSql(parts, "n", undefined, 200), { zone: any(zones) });
    assert.deepEqual(listed.map(([ts]) => Date.parse(ts)), matching.map((e) => e.ts).sort((a, b) => b - a).slice(0, 200), about);
    assert.deepEqual(await rowsOf(`SELECT count(*) ${parts[0].from}`), [[matching.length]], about);

    const plan = { stream: "web", time: "ts", conditions: [condition], measures: [offers.measureOf(how)], share: {}, ranking, by: offers.splits.find((f) => f.name === name) };
    assert.equal(rounded((await rowsOf(page.statementOf({ ...plan, by: undefined })))[0][0]), rounded(valueOf(matching)), about);
    const isSum = /^(events|sum)/.test(how), hasOthers = isSum ? !isLowest : /^(min|max)/.test(how);
    // A tile takes the buckets' zone from its dashboard, and gets the dashboard's variables.
    const tile = page.withVariables(page.statementOf({ ...plan, bucket: "'1d'" }), new Map([["status", "CAST(status AS TEXT)"]]), [{ name: "status" }]);
    for (const [statement, status, isOverTime] of [[page.statementOf(plan)], [page.statementOf({ ...plan, bucket: "'1d'", zone }), undefined, true], [tile, 404, true]]) {
      const own = matching.filter((e) => !status || e.status === status), bucketOf = (e) => (isOverTime ? clockOf(e).slice(0, 10) : "");
      const cells = (all) => [...grouped(all, bucketOf)].map(([bucket, some]) => [bucket, valueOf(some)]);
      const scoreOf = (all) => (isSum ? total(cells(all).map(([, v]) => v)) : Math[isLowest ? "min" : "max"](...cells(all).map(([, v]) => v)));
      const ranked = [...grouped(own, (e) => e[name])].map(([key, all]) => ({ key, all, score: rounded(scoreOf(all)) }))
        .sort((a, b) => (isLowest ? 1 : -1) * (a.score - b.score) || (a.key === null ? -1 : b.key === null ? 1 : a.key < b.key ? -1 : 1));
      const rest = ranked.splice(ranking.count);
      const expected = [
        ...ranked.flatMap(({ key, all }) => cells(all).map(([bucket, value]) => [bucket, key, rounded(value)])),
        ...cells(rest.flatMap(({ all }) => all)).map(([bucket, value]) => [bucket, `(${rest.length} others)`, hasOthers ? rounded(value) : null]),
      ];
      const answer = page.answerIn(await page.answerTo(statement, { isTile: true, parameters: [{ name: "status", value: "404" }], zone: status && zone }));
      const dayOf = (time) => new Date(time).toLocaleDateString("sv", { timeZone: zone });
      const got = answer.rows.map((row) => JSON.parse(row)).map((row) => [isOverTime ? dayOf(row[0]) : "", row.at(-2), rounded(row.at(-1))]);
      assert.deepEqual(got.map(String).sort(), expected.map(String).sort(), `${about}\n${statement}`);
      assert.deepEqual(answer.warnings ?? [], [], statement);

      const display = isOverTime ? { chart: any(["line", "columns"]), by: name } : { chart: "bars", x: name };
      const drawn = page.draw(answer.columns, answer.rows, page.rolesOf(answer.columns, answer.rows, display), display, Infinity, { sql: statement });
      const labels = [...ranked.map(({ key }) => String(key)), ...(hasOthers && rest.length > 0 ? [`${rest.length.toLocaleString("en")} other${rest.length > 1 ? "s" : ""}`] : [])];
      assert.deepEqual((drawn.lines ?? drawn.bars).map(({ label }) => label).sort(), labels.sort(), about);
    }

    // The alert checks all groups.
    const test = any(["above", "below"]), limit = Math.floor(percentile([...groups.values()].map(valueOf), 0.5)) + 0.123;
    const rule = page.streamRule(web, { measure: how.split(":")[0], of: how.split(":")[1], each: name, test, limit: String(limit), window: "1h", forgets: "yes" }, filter, nothing);
    const query = rule.query.replace(/min\(_at\) <= ago\('\w+'\)/, "true"); // all groups have only just begun
    const candidates = test === "below" && /^(events|sum|distinct)/.test(how) ? [...new Set(events.map((e) => e[name]))] : [...groups.keys()];
    const firing = candidates.filter((key) => (groups.has(key) ? valueOf(groups.get(key)) : 0) > limit === (test === "above"));
    assert.deepEqual((await rowsOf(query)).map(([key]) => String(key)).sort(), firing.map(String).sort(), `${about}\n${rule.query}`);
    assert.deepEqual(page.watchedBy({ query: rule.stored.plain || rule.query, each: [name] }).limit, limit, "its screen has a chart");
  }
});

test("a filter without a zone is read in UTC, and one without times names no zone", () => {
  for (const [text, isSql, zone, expected] of [
    ["ts:>2025", false, undefined, "search('ts:>2025' AT TIME ZONE 'UTC')"],
    ["ms:>2025 2025-10-26", false, "Asia/Tokyo", "search('ms:>2025 2025-10-26')"],
    ["path = '2025-10-26'", true, "Asia/Tokyo", "path = '2025-10-26'"],
    ["ts > '2025-10-26T00:00:00Z'", true, "Asia/Tokyo", "ts > '2025-10-26T00:00:00Z'"],
    ["ts BETWEEN '2025-10-26' AND '2025-10-27'", true, "Europe/Berlin", "ts BETWEEN '2025-10-26T00:00:00+02:00' AND '2025-10-27T00:00:00+01:00'"],
    ["date(ts AT TIME ZONE 'UTC') = '2025-10-26'", true, "Asia/Tokyo", "date(ts AT TIME ZONE 'UTC') = '2025-10-26'"],
  ]) assert.equal(page.filterSql({ text, isSql, zone }, fields), expected);
});

test("a result that is cut off has no buckets after its last row", async () => {
  const sql = "SELECT bucket(ts, '1m') AS time, n, count(*) AS events FROM web GROUP BY 1, 2 ORDER BY 1";
  const { columns, rows, truncated } = page.answerIn(await page.answerTo(sql, { maxRows: 10_000 })), display = { chart: "line", by: "n" };
  const drawn = page.draw(columns, rows.slice(0, 500), page.rolesOf(columns, rows, display), display, 8, { sql, truncated, span: [first, first + 9 * day] });
  assert.deepEqual([drawn.isCut, drawn.times.at(-1)], [true, drawn.lastRowAt]);
});

test("groups that look alike, or have no name, are drawn apart", async () => {
  await node.send("mixed", [200, 200, "200", null, "null", "", "ok"].map((status) => ({ status })));
  const sql = "SELECT bucket(_append_time, '1h') AS time, payload ->> '$.status' AS status, count(*) AS events FROM mixed GROUP BY 1, 2, typeof(payload ->> '$.status')";
  const { columns, rows } = page.answerIn(await page.answerTo(sql, {}));
  for (const display of [{ chart: "line", by: "status" }, { chart: "bars", x: "status" }]) {
    const { lines, bars } = page.draw(columns, rows, page.rolesOf(columns, rows, display), display, 8, { sql });
    const counts = lines?.map(({ label, values }) => [label, values[0]]) ?? bars.map(({ label, value }) => [label, value]);
    assert.deepEqual(Object.fromEntries(counts), { 200: 2, '"200"': 1, null: 1, '"null"': 1, '""': 1, ok: 1 });
  }
});

test("a text column splits a chart even if no time occurs twice, unless that would hide something", async () => {
  const splitOf = async (items, display = {}) => {
    const { columns, rows } = page.answerIn(await page.answerTo(`SELECT ago('1d') + n * INTERVAL '1 hour' AS time, ${items} FROM generate_series(1, 4) AS n`, {}));
    return columns[page.rolesOf(columns, rows, display).split]?.name;
  };
  const method = "iif(n = 2, 'paypal', 'card') AS method";
  assert.equal(await splitOf(`${method}, n`), "method");
  assert.equal(await splitOf("'card' AS method, n", { chart: "columns" }), "method");
  for (const items of ["'A-' || n AS id, n", `${method}, n, 2 * n AS twice`, `${method}, 'DE' AS country, n`, "n % 2 AS odd, n"]) assert.equal(await splitOf(items), undefined, items);
  for (const display of [{ by: "-" }, { chart: "number" }]) assert.equal(await splitOf(`${method}, n`, display), undefined);
});

test("absence goes by each group's last event, and RETAIN must cover the window", async () => {
  await node.sql("CREATE STREAM jobs (host TEXT, job TEXT) RETAIN 1d");
  await node.send("jobs", [{ host: "a", job: "backup" }, { host: "b", job: "backup" }, { host: "c", job: "other" }]);
  const jobs = await page.loadStream("jobs", ""), ruleOf = (choices) => page.streamRule(jobs, { test: "absent", ...choices }, { text: "job:backup", isSql: false }, nothing);
  await until(async () => (await rowsOf("SELECT now() > max(_append_time) FROM jobs"))[0][0], "the clock goes on");
  const [[between]] = await rowsOf("SELECT now()");
  await node.send("jobs", [{ host: "a", job: "backup" }, { host: "b", job: "other" }]);
  const later = (rule) => rowsOf(rule.query.replace("ago('6h')", `'${between}'`)); // as if six hours had passed between the requests
  assert.deepEqual((await later(ruleOf({ window: "6h", each: "host", forgets: "yes" }))).map(([host]) => host), ["b"]);
  assert.deepEqual(await later(ruleOf({ window: "6h" })), []);
  assert.deepEqual(await rowsOf(page.streamRule(jobs, { test: "absent" }, { text: "job:never", isSql: false }, nothing).query), [[null]]);
  for (const [choices, every, isRefused] of [[{ window: "5m" }, "1m", false], [{ window: "1d" }, "15m", false], [{ window: "1d", each: "host" }, "15m", true], [{ window: "7d" }, "1h", true]])
    assert.deepEqual([ruleOf(choices).every, /keeps its events for only 1d/.test(ruleOf(choices).lack)], [every, isRefused]);
});

test("a preview counts a silence as a firing, but not the time before the first data", async () => {
  // Ten events a minute. They began six hours ago, and paused for an hour. "old" also had one before the previewed day.
  const now = Date.now(), backs = Array.from({ length: 3600 }, (_, i) => i * 6000).filter((back) => back < 2 * hour || back > 3 * hour);
  await node.sql("CREATE STREAM beats (ts TIMESTAMP, host TEXT, EVENT TIME ts)");
  await node.send("beats", [{ ts: now - 30 * hour, host: "old" }, ...["new", "old"].flatMap((host) => backs.map((back) => ({ ts: now - back, host })))]);
  const beats = await page.loadStream("beats", "");
  for (const choices of [{ test: "absent" }, { test: "below", limit: "100" }])
    for (const [text, each, object, hoursAgo] of [["", "host", "new", [3]], ["", "host", "old", [24, 3]], ["", "", null, [24, 3]], ["host:new", "", null, [3]]]) {
      const { watched } = page.streamRule(beats, { ...choices, each, window: "15m" }, nothing, { text, isSql: false });
      const byTime = { ...watched, time: "ts" }; // a test cannot choose the times of arrival
      const firings = page.firingsIn(await page.loadValues(byTime, object, day), byTime, 0);
      assert.deepEqual(firings.map(([from]) => Math.round((now - from) / hour)), hoursAgo, JSON.stringify([choices, text, object]));
    }
});

const rowsSubject = async (view) => page.loadRows((await page.loadSources()).find(({ from }) => from === view), false);

test("the forms of version 0.7 give the queries that they gave then", async () => {
  await node.sql("CREATE MATERIALIZED VIEW slow AS SELECT window_start, status, max(ms) AS ms FROM TUMBLE(web, 1m) GROUP BY 1, 2");
  await until(async () => (await node.ask("/v1/sql", { body: "SELECT 1 FROM slow LIMIT 1" })).status === 200, "the view is built");
  const stream = { column: "search", as: "search", words: "status:500", window: "5m" }, recent = "_append_time >= ago('5m')", match = "search('status:500')";
  for (const [form, query] of [
    [{ measure: "count", test: ">", limit: "3" }, `SELECT count(*) AS events FROM web WHERE ${recent} AND (${match}) HAVING count(*) > 3`],
    [{ measure: "percent", test: ">", limit: "5", least: "10" }, `SELECT round(100.0 * count(*) FILTER (WHERE ${match}) / count(*), 2) AS percent, count(*) AS events FROM web WHERE ${recent} HAVING count(*) FILTER (WHERE ${match}) * 100.0 / count(*) > 5 AND count(*) >= 10`],
  ]) {
    const { choices, among = nothing } = page.choicesIn({ ...stream, ...form });
    assert.equal(page.streamRule(web, choices, page.filterIn(stream, fields), among).query.replace(/\s+/g, " "), query);
  }
  const form = { from: "slow", time: "window_start", column: "ms", combine: "avg", empty: "fires", limit: "50", step_ms: "60000", test: "above" };
  assert.match(page.rowsRule(await rowsSubject("slow"), "view slow", page.choicesIn(form).choices).query, /avg\(ms\).*WHERE value > 50 OR value IS NULL$/s);
});

test("unusual values: spikes, silence, small counts, a constant series, short history and a change of the clocks", async () => {
  // The check is on the Monday after Berlin's clocks went back. It judges the hour from 08:00, in which "office" is busy each day.
  const now = Date.parse("2025-10-27T08:05:00Z"), judged = Date.parse("2025-10-27T07:00:00Z");
  const isOpen = (at) => /^0[78]/.test(new Date(at).toLocaleTimeString("sv", { timeZone: "Europe/Berlin" }));
  const series = {
    calm: () => 1000 + random(100),
    spike: (at) => (at === judged ? 3000 : at === judged - day ? 90_000 : 1000 + random(100)), // yesterday's does not hide today's
    gone: (at) => (at === judged ? undefined : 500 + random(1000)),
    rare: (at) => (at === judged ? 3 : undefined),
    burst: (at) => (at === judged ? 40 : undefined),
    nightly: (at) => (at % day === judged % day ? 5000 : 100), // a job that runs each day
    flat: (at) => (at === judged ? 1010 : 1000),
    office: (at) => (isOpen(at) ? 5000 : 100),
  };
  await node.sql("CREATE STREAM load (ts TIMESTAMP, name TEXT, n INTEGER, EVENT TIME ts)");
  const hours = Array.from({ length: 8 * 24 }, (_, i) => judged - i * hour);
  await node.send("load", Object.entries(series).flatMap(([name, valueAt]) => hours.map((ts) => ({ ts, name, n: valueAt(ts) })).filter((e) => e.n !== undefined)));
  const atCheck = (query) => query.replaceAll("now()", `TIMESTAMP '${new Date(now).toISOString()}'`);
  const firing = async (view, choices) => {
    const rule = page.rowsRule(await rowsSubject(view), view, { of: "n", stops: "ignore", each: "name", zone: "Europe/Berlin", ...choices });
    const answer = await page.sql(atCheck(rule.query));
    assert.deepEqual(answer.warnings ?? [], []);
    return { names: answer.rows.map(([name]) => name).sort(), notes: rule.notes.join() };
  };
  for (const [view, value, where] of [["sums", "sum(n)", ""], ["peaks", "max(n)", ""], ["young", "sum(n)", "WHERE ts > '2025-10-25T00:00:00Z'"]]) {
    await node.sql(`CREATE MATERIALIZED VIEW ${view} AS SELECT window_start, name, ${value} AS n FROM TUMBLE(load, 1h) ${where} GROUP BY 1, 2`);
    await until(async () => (await node.ask("/v1/sql", { body: `SELECT 1 FROM ${view} LIMIT 1` })).status === 200, "the view is built");
  }
  assert.deepEqual(await firing("sums", { test: "high" }), { names: ["burst", "spike"], notes: "" });
  assert.deepEqual((await firing("sums", { test: "low" })).names, ["gone"]);
  for (const [zone, usual] of [["Europe/Berlin", 5000], ["UTC", 100]]) {
    const { unusual } = page.rowsRule(await rowsSubject("sums"), "sums", { of: "n", test: "high", zone }).watched;
    assert.equal(Number((await rowsOf(atCheck(page.pastBandSql(unusual, 1, ["name = 'office'"]))))[0].at(-1)), usual, `the same time in ${zone}`);
  }
  assert.deepEqual((await firing("peaks", { test: "either" })).names, ["spike"], "a maximum without a row is unknown");
  const young = await firing("young", { test: "either" });
  assert.deepEqual(young.names, []);
  assert.match(young.notes, /too little history.*about 1 day more/);
});
