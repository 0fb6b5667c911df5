// What the alerts of the form do when data stops, for each measure and each condition. No browser runs, and no time
// passes: each sender's data has ended at another time in the past.
import assert from "node:assert/strict";
import test from "node:test";
import { Node, until } from "./harness.mjs";
import { modules } from "./modules.mjs";

const node = await Node.start();
const page = await modules(node.url, ["server/api.ts", "sql/form.ts", "alerts/rule.ts", "alerts/model.ts", "alerts/subject.ts", "alerts/old-form.ts", "alerts/watched.ts", "alerts/past.tsx"]);
const [minute, hour, now] = [60_000, 3_600_000, Date.now()];
const nothing = { text: "", isSql: false };

// The level of a sender's values, and the minutes since its first and its last data. It sends every two minutes.
const senders = {
  high: ["high", 200, 0], low: ["low", 200, 0],
  paused_high: ["high", 250, 90], paused_low: ["low", 250, 90], // for less than the normal silence of two hours
  stopped_high: ["high", 400, 300], stopped_low: ["low", 400, 300],
  forgotten: ["high", 1900, 1800],
  young: ["high", 2, 0],
  never: ["high", 0, 1],
};
const ticks = (more = 0) => Object.entries(senders).flatMap(([name, [level, first, last]]) =>
  Array.from({ length: Math.max(0, Math.floor((first - last + (last || name === "young" ? 0 : more)) / 2) + 1) }, (_, i) => ({ name, i, isHigh: level === "high", ts: now - (first - 2 * i) * minute })));
const eventsOf = (all) => all.flatMap(({ name, i, isHigh, ts }) =>
  Array.from({ length: isHigh ? 12 : 1 }, (_, n) => ({ name, ts, status: isHigh ? 500 : 200, ms: isHigh ? 100 + n + (i % 2) : 1 })));

// Whether the alert must fire, by the words of the manual. `holds`: it has a normal silence of two hours.
function fires(name, { test: condition, stops, isZero, holds, forgets }) {
  const isEmpty = /^(stopped|forgotten)/.test(name) || (name.startsWith("paused") && !holds);
  if (name === "never" || (name === "forgotten" && forgets)) return false;
  if (name === "young" && (isZero || condition !== "above")) return false;
  if (isEmpty) return isZero ? condition !== "above" : stops === "alert";
  return condition === (senders[name][0] === "high" ? "above" : "below");
}

const byTime = (statement) => statement.replaceAll("_append_time", "ts"); // a test cannot choose the times of arrival
const run = async (statement) => {
  const answer = await page.sql(byTime(statement)).catch((e) => assert.fail(`${e.message}\n${statement}`));
  assert.deepEqual(answer.warnings ?? [], [], statement);
  return answer.rows.map((row) => row.map((value) => (value?.text ? Number(value.text) : value)));
};
const probed = new Map();
// As the form does: the first rule says what it must know about the data.
async function ruleOf(make) {
  const { probe } = make();
  if (probe && !probed.has(probe)) probed.set(probe, (await page.rows(byTime(probe)))[0]);
  return make(probed.get(probe));
}

async function createGroupsView({ groupsView, silence }) {
  if (!groupsView) return;
  await node.sql(groupsView.statement);
  await until(async () => (await node.ask("/v1/sql", { body: `SELECT 1 FROM ${silence.groupsView}` })).status === 200, "the view of the groups is built");
}

let alerts = 0;
// With groups, a real alert judges all senders. Without groups, the query runs for each sender alone.
async function check(cases, make, { each = "name", unsure = [] } = {}) {
  const expected = new Map(), names = Object.keys(senders).filter((name) => !unsure.includes(name));
  for (const one of cases)
    for (const [condition, stops] of [["above", "ignore"], ["below", "alert"], ...(one.isZero ? [] : [["above", "alert"], ["below", "ignore"]])]) {
      const choices = { test: condition, stops, silence_ms: String(2 * hour), window: "1h", ...one }, about = JSON.stringify(choices);
      const how = { ...choices, forgets: false, holds: one.holds?.(condition) ?? !one.isZero };
      for (const name of names) {
        const rule = await ruleOf((seen) => make(choices, name, seen));
        assert.equal(rule.lack, undefined, about);
        assert.equal((await run(rule.query)).length > 0, fires(name, how), `${name}: ${about}\n${rule.query}`);
        assert.match(rule.stored.if_stops, fires("stopped_high", how) ? /alert fires/ : /alert resolves/, about);
      }
      const rule = await ruleOf((seen) => make({ ...choices, each }, undefined, seen)), query = byTime(rule.query), form = page.formFor(query, rule.stored);
      assert.ok(page.watchedBy({ query, each: [rule.each], form }), `its screen has a chart: ${about}`);
      await createGroupsView(rule);
      await node.sql(`CREATE ALERT a${++alerts} AS ${query} EACH (${rule.each}) EVERY 1h FORM ${page.quote(JSON.stringify(form))}`);
      expected.set(`a${alerts}`, { about, stops: rule.silence.stops, names: names.filter((name) => fires(name, { ...how, forgets: !rule.groupsView })).sort() });
    }
  for (const [alert, { about, stops, names: wanted }] of expected) {
    let firing;
    await until(async () => (firing = await run(`SELECT object, message FROM sys.alerts WHERE name = '${alert}' AND state = 'firing' ORDER BY 1`)).length > 0, about);
    assert.deepEqual(firing.map(([name]) => name).filter((name) => !unsure.includes(name)), wanted, about);
    for (const [name, message] of firing) assert.equal(message.endsWith(", no data"), stops === "alert" && /^(stopped|forgotten)/.test(name), message);
  }
}

await node.sql("CREATE STREAM web (ts TIMESTAMP, name TEXT, status INTEGER, ms INTEGER, EVENT TIME ts MAX FUTURE 1h) RETAIN 30d");
await node.send("web", eventsOf(ticks(20)));
const web = await page.loadStream("web", "");
const only = (name, field = "name") => (name ? { text: `${field} = '${name}'`, isSql: true } : nothing);

test("a stream's alerts do what their form says when events stop", async () => {
  const make = (choices, name, seen) => page.streamRule(web, choices, choices.measure === "share" ? { text: "status:500", isSql: false } : nothing, only(name), seen);
  const zero = [["events", "", "80"], ["sum", "ms", "5000"]].map(([measure, of, limit]) => ({ measure, of, limit, isZero: true }));
  await check([
    ...zero,
    ...["mean", "min", "max", "p50", "p90", "p95", "p99"].map((measure) => ({ measure, of: "ms", limit: "50" })),
    { measure: "share", limit: "50" },
  ], make);
  await check([{ measure: "distinct", of: "ms", limit: "3", isZero: true }], make, { unsure: ["young"] });
  await check([{ measure: "events", test: "absent", isZero: true }, { measure: "events", test: "absent", isZero: true, forgets: "yes" }], make);
});

test("a silent group fires until its data returns or it is retired", async () => {
  await node.sql("CREATE STREAM pumps (ts TIMESTAMP, name TEXT, ms INTEGER) RETAIN 30d");
  await node.send("pumps", [{ name: "dead", ts: now - 100 * hour, ms: 1 }, { name: "retired", ts: now - 3 * hour, ms: 1 }, { name: "back", ts: now - 100 * hour, ms: 1 }]);
  const pumps = await page.loadStream("pumps", "");
  const rules = [{ test: "absent" }, { test: "below", limit: "1" }].map((choices) => page.streamRule(pumps, { ...choices, each: "name", window: "1h", for: "1m" }, nothing, nothing));
  const firing = async () => Promise.all(rules.map(async ({ query }) => (await run(query)).map(([name]) => name).sort().join()));
  for (const rule of rules) await createGroupsView(rule);
  assert.deepEqual(await firing(), ["back,dead,retired", "back,dead,retired"]);
  await node.send("pumps", [{ name: "back", ts: Date.now(), ms: 1 }]);
  await node.sql(`DELETE FROM ${rules[0].stored.groups_view} WHERE name = 'retired'`);
  assert.deepEqual(await firing(), ["dead", "dead"]);
});

test("a silence that is longer than the window fires, wherever the checks fall", async () => {
  // Each sender sends every 5 seconds, and is silent once. The silences end at different times between two checks.
  const gaps = [59, 61, 105].flatMap((seconds) => [0, 1, 15, 29, 30].map((endedS) => ({ name: `${seconds} ${endedS}`, seconds, endedS })));
  await node.sql("CREATE STREAM beats (ts TIMESTAMP, name TEXT)");
  await node.send("beats", gaps.flatMap(({ name, seconds, endedS }) =>
    [...Array.from({ length: Math.floor(endedS / 5) + 1 }, (_, i) => endedS - 5 * i), endedS + seconds, endedS + seconds + 5].map((back) => ({ name, ts: now - back * 1000 }))));
  const beats = await page.loadStream("beats", "");
  const checkedNow = (query) => run(query.replace(/ago\('(\d+)([sm])'\)/g, (_, n, unit) => `'${new Date(now - n * (unit === "m" ? minute : 1000)).toISOString()}'`));
  for (const forgets of ["yes", ""]) {
    const rule = page.streamRule(beats, { test: "absent", window: "1m", each: "name", forgets }, nothing, nothing);
    await createGroupsView(rule);
    assert.equal(rule.every, "30s");
    assert.deepEqual((await checkedNow(rule.query)).map(([name]) => name).sort(), gaps.filter(({ seconds }) => seconds > 60).map(({ name }) => name).sort());
  }
  assert.equal((await checkedNow(page.streamRule(beats, { test: "absent", window: "1m" }, only("105 15"), nothing).query)).length, 1);
  // A wait makes the silence that fires longer.
  for (const [wait, expected] of [["44s", 5], ["46s", 0]]) {
    const rule = page.streamRule(beats, { test: "absent", window: "1m", each: "name", forgets: "yes", for: wait }, nothing, nothing);
    assert.deepEqual([rule.stored.for, (await checkedNow(rule.query)).length], [wait, expected]);
  }
});

test("a metric's alerts do what their form says when points stop", async () => {
  const nanos = (ms) => `${ms}000000`, cumulative = { aggregationTemporality: 2 };
  const points = (valueOf) => ticks().map(({ name, i, isHigh, ts }) => ({
    attributes: [{ key: "name", value: { stringValue: name } }], startTimeUnixNano: nanos(ts - 2 * i * minute), timeUnixNano: nanos(ts), ...valueOf(isHigh, i),
  }));
  const counts = (isHigh, i) => ({ count: i * (isHigh ? 120 : 1), sum: i * (isHigh ? 12_000 : 1) });
  const metrics = [
    { name: "counter", sum: { ...cumulative, isMonotonic: true, dataPoints: points((isHigh, i) => ({ asDouble: isHigh ? 120 * i : 0 })) } },
    { name: "gauge", gauge: { dataPoints: points((isHigh) => ({ asDouble: isHigh ? 100 : 1 })) } },
    { name: "histogram", histogram: { ...cumulative, dataPoints: points((isHigh, i) => ({ ...counts(isHigh, i), explicitBounds: [2, 90, 110], bucketCounts: isHigh ? [0, 0, 120 * i, 0] : [i, 0, 0, 0] })) } },
  ];
  const sent = await node.ask("/v1/metrics", { body: JSON.stringify({ resourceMetrics: [{ scopeMetrics: [{ metrics }] }] }), headers: { "Content-Type": "application/json" } });
  assert.equal(sent.status, 200, sent.text);
  const rate = { isZero: true }, others = (...all) => all.map((measure) => ({ measure, limit: "50" }));
  for (const [metric, cases] of [
    ["counter", [{ measure: "rate", limit: "0.5", ...rate }, { measure: "increase", limit: "1800", ...rate }]],
    ["gauge", others("mean", "min", "max")],
    ["histogram", [...others("p95", "mean"), { measure: "rate", limit: "0.5", ...rate }]],
  ]) {
    const subject = await page.loadStream("otel_metrics", metric);
    await check(cases, (choices, name, seen) => page.streamRule(subject, choices, nothing, only(name, "_value ->> '$.attributes.name'"), seen), { each: "attributes.name" });
  }
});

async function viewOf(name, stream, clauses = "") {
  await node.sql(`CREATE MATERIALIZED VIEW ${name} AS SELECT window_start, name, count(*) AS n, sum(ms) AS total, avg(ms) AS mean FROM TUMBLE(${stream}, 10m) GROUP BY 1, 2 ${clauses}`);
  await until(async () => (await node.ask("/v1/sql", { body: `SELECT 1 FROM ${name} LIMIT 1` })).status === 200, "the view is built");
  const subject = await page.loadRows((await page.loadSources()).find(({ label }) => label === `view ${name}`), false);
  return (choices, sender, seen) => page.rowsRule({ ...subject, from: sender ? `(SELECT * FROM ${name} WHERE name = '${sender}')` : name }, name, choices, seen);
}
const columns = [{ of: "n", limit: "8", isZero: true }, { of: "total", limit: "100", isZero: true }, { of: "mean", limit: "50" }].map((one) => ({ ...one, holds: () => true }));

test("a view's alerts do what their form says when rows stop", async () => {
  await check(columns, await viewOf("web_10m", "web"), { unsure: ["young"] }); // its first window may have ended, or not
  const make = await viewOf("filtered", "web", "HAVING count(*) > 0");
  assert.equal(make({ of: "n", test: "below" }).silence.stops, "alert", "with HAVING, a missing row is not zero");
});

test("a silent group of a view fires until it is retired, also after the view has removed its rows", async () => {
  await node.sql("CREATE STREAM tills (ts TIMESTAMP, name TEXT, ms INTEGER, EVENT TIME ts) PARTITIONS 1 RETAIN 30d");
  await node.send("tills", [["dead", 100 * hour], ["retired", 99 * hour], ["test", 99 * hour], ["young", 0]].map(([name, age]) => ({ name, ts: Date.now() - age, ms: 1 })));
  for (const [view, clauses] of [["tills_now", "KEEP 1d"], ["tills_final", "KEEP 1d EMIT FINAL"]]) {
    await node.sql(`CREATE MATERIALIZED VIEW ${view} AS SELECT window_start, upper(name) AS till, count(*) AS n FROM TUMBLE(tills, 1h) WHERE name <> 'test' GROUP BY 1, 2 ${clauses}`);
    await until(async () => (await node.ask("/v1/sql", { body: `SELECT 1 FROM ${view}` })).status === 200, "the view is built");
    const subject = await page.loadRows((await page.loadSources()).find(({ label }) => label === `view ${view}`), false);
    const choices = { of: "n", test: "below", limit: "1", each: "till" }, rule = page.rowsRule(subject, view, choices);
    const firing = async ({ query }) => (await run(query)).map(([name]) => name).sort();
    await createGroupsView(rule);
    assert.deepEqual(await firing(rule), ["DEAD", "RETIRED"], rule.query);
    await node.sql(`DELETE FROM ${rule.stored.groups_view} WHERE ${rule.each} = 'RETIRED'`);
    assert.deepEqual([await firing(rule), await firing(page.rowsRule(subject, view, { ...choices, forgets: "yes" }))], [["DEAD"], []]);
  }
});

test("a view remembers the groups of a header", async () => {
  await node.sql("CREATE STREAM records (ts TIMESTAMP)");
  const subject = await page.loadStream("records", "");
  const header = { name: "header.till", source: "header", path: "", sql: "header_value(_headers, 'till')", type: "TEXT", kind: "text" };
  await node.send("records", [{ ts: now - 100 * hour }]);
  const rule = page.streamRule({ ...subject, fields: [...subject.fields, header] }, { test: "absent", window: "1h", each: header.name }, nothing, nothing);
  await createGroupsView(rule);
  assert.deepEqual(await run(rule.query), [[null, null]]);
});

test("rows that are not due yet are not missing", async () => {
  // Each sender is high. The events of the first stream are 25 minutes late, and the second has none for the last 3 minutes.
  for (const [stream, delay, lateMs, clauses] of [["late", "DELAY 30m", 25 * minute, ""], ["final", "DELAY 15m", 3 * minute, "EMIT FINAL"]]) {
    await node.sql(`CREATE STREAM ${stream} (ts TIMESTAMP, name TEXT, status INTEGER, ms INTEGER, EVENT TIME ts ${delay}) PARTITIONS 1`);
    await node.send(stream, eventsOf(ticks().filter(({ name, ts }) => /^(high|stopped_high|young)$/.test(name) && (name === "young" ? stream === "late" : ts < now - lateMs))).sort((a, b) => a.ts - b.ts));
    const make = await viewOf(`${stream}_10m`, stream, clauses);
    for (const column of columns) {
      const rule = await ruleOf((seen) => make({ ...column, test: "below", each: "name" }, undefined, seen));
      await createGroupsView(rule);
      assert.deepEqual((await run(rule.query)).map(([name]) => name), ["stopped_high"], rule.query);
      assert.deepEqual(await run((await ruleOf((seen) => make({ ...column, test: "below" }, "high", seen))).query), []);
    }
  }
});

test("the form waits for a sender that is behind, although its stream declares no DELAY", async (t) => {
  await node.sql("CREATE STREAM behind (ts TIMESTAMP, name TEXT, status INTEGER, ms INTEGER, arrived TIMESTAMP, EVENT TIME ts)");
  await node.send("behind", eventsOf(ticks().filter(({ name, ts }) => name === "high" && ts < now - 22 * minute)).map((e) => ({ ...e, arrived: e.ts + 22 * minute })));
  const real = globalThis.fetch; // a test cannot choose the times of arrival
  t.after(() => (globalThis.fetch = real));
  globalThis.fetch = (target, how) => real(target, { ...how, body: how.body?.replaceAll("_append_time", "arrived") });
  const make = await viewOf("behind_10m", "behind"), choices = { ...columns[0], test: "below" };
  const rule = await ruleOf((seen) => make(choices, undefined, seen));
  assert.deepEqual([rule.stored.delay_ms, await run(rule.query)], [String(30 * minute), []]);
  assert.deepEqual(await run((await ruleOf((seen) => make({ ...choices, delay_ms: "1" }, undefined, seen))).query), [[0]], "without that wait");
});

test("an alert on unusual values notices missing rows too", async () => {
  const make = await viewOf("usual", "web");
  for (const [condition, stops, expected] of [["low", "", 2], ["either", "", 2], ["high", "", 0], ["high", "alert", 2], ["low", "ignore", 0]]) {
    const choices = { of: "mean", test: condition, stops, silence_ms: String(2 * hour) };
    const rule = await ruleOf((seen) => make({ ...choices, each: "name" }, undefined, seen));
    await createGroupsView(rule);
    assert.deepEqual((await run(rule.query)).map(([name, value]) => [name, value]).sort(), expected ? [["forgotten", null], ["stopped_high", null], ["stopped_low", null]] : []);
    assert.equal((await run((await ruleOf((seen) => make(choices, "forgotten", seen))).query)).length, expected / 2);
  }
});

test("the form proposes a normal silence from the data, and its preview counts a longer one", async () => {
  await node.sql("CREATE STREAM tanks (ts TIMESTAMP, name TEXT, ms INTEGER, EVENT TIME ts)");
  // A reading every ten minutes. The last one of "a" is low, and seven minutes old. "b" has paused for three hours once.
  const backs = Array.from({ length: 130 }, (_, i) => (7 + 10 * i) * minute);
  await node.send("tanks", ["a", "b"].flatMap((name) => backs.filter((back) => name === "a" || back < 5 * hour || back > 8 * hour).map((back) => ({ name, ts: now - back, ms: name === "a" && back < 10 * minute ? 1 : 100 }))));
  const tanks = await page.loadStream("tanks", "");
  const rule = await ruleOf((seen) => page.streamRule(tanks, { measure: "mean", of: "ms", test: "below", limit: "50", each: "name", forgets: "yes" }, nothing, nothing, seen));
  assert.equal(rule.stored.if_stops, "If data stops for about 1 hour, the alert fires. A group that has been silent for about 1 day is no longer watched.");
  assert.deepEqual(await run(rule.query), [["a", 1]], "the last value stands, although the window of 5 minutes is empty");
  const count = await ruleOf((seen) => page.streamRule(tanks, { test: "below", each: "name", window: "5m" }, nothing, only("a"), seen));
  assert.equal((await ruleOf((seen) => page.streamRule(tanks, { test: "below" }, nothing, only("a"), seen))).chosen.window, "1h");
  assert.deepEqual([count.silence.shortOfMs, rule.silence.shortOfMs], [10 * minute, undefined], "the form warns of a window that is often empty");
  const watched = { ...rule.watched, time: "ts" };
  assert.deepEqual(page.firingsIn(await page.loadValues(watched, "b", 24 * hour), watched, 0).map(([from]) => Math.round((now - from) / hour)), [7]);
});

test("a share keeps firing while its window runs empty", async () => {
  // This window has only the last few events, which are too few for a share.
  const choices = { measure: "share", test: "below", limit: "50", window: "100m", silence_ms: "1", each: "name", forgets: "yes" };
  const rule = await ruleOf((seen) => page.streamRule(web, choices, { text: "status:500", isSql: false }, only("paused_low"), seen));
  assert.deepEqual((await run(rule.query)).map(([name, percent]) => [name, percent]), [["paused_low", 0]]);
});

test("only those alerts of version 0.8 are marked that miss a silence", () => {
  const rows = { from: "v", time: "window_start" };
  for (const [form, expected] of [
    [{ test: "<", measure: "rate" }, true], [{ test: "<", measure: "percent" }, true], [{ test: "<", measure: "count" }, false], [{ test: ">", measure: "mean" }, false],
    [{ test: "absent" }, false], [{ ...rows, test: "below", empty: "quiet" }, true], [{ ...rows, test: "below", empty: "fires" }, false], [{ ...rows, test: "low", holds: "counts" }, false],
    [{ ...rows, test: "either" }, true], [{ ...rows, test: "below", stops: "ignore" }, false], [{}, false],
  ]) assert.equal(page.missesSilence(form), expected, JSON.stringify(form));
});

test("the form does not replace a column that its source lacks", () => {
  const subject = { from: "v", time: "t", numbers: ["n"], keys: ["shop", "n"], stepMs: minute, delayMs: 0, lagMs: 0, keptMs: Infinity };
  const lackOf = (choices) => page.rowsRule(subject, "view v", { limit: "1", ...choices }).lack;
  assert.deepEqual([lackOf({}), lackOf({ of: "n", each: "shop" }), lackOf({ each: "n" })], [undefined, undefined, undefined]);
  assert.match(lackOf({ of: "takings" }), /no number takings/);
  assert.match(lackOf({ each: "region" }), /cannot be grouped by region/);
});

test("the current value of a form's alert is shown without its column and its group", () => {
  for (const [object, message, form, shown] of [
    [null, "value=0", { limit: "100" }, "0"],
    ["500", "status=500, events=40", {}, "40"],
    ["a, b", "shop=a, b, no data", {}, "no data"],
    ["c", "host=c, percent=50.0, events=200", { limit: "30" }, "50%, events: 200"],
    [null, "mean_ms=100.004", { limit: "100", unit: "ms" }, "100.004 ms"],
    [null, "events=3, example=failed, retries=2", {}, "3, example: failed, retries=2"],
    [null, "value=0", null, "value=0"],
  ]) assert.equal(page.messageOf({ object, message }, form).replace(/\s/g, " "), shown);
});
