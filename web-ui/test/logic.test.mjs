// What needs no browser: JSON without loss, units, addresses.
import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { Readable } from "node:stream";
import test from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";
import { gzipSync } from "node:zlib";
import { buildSync } from "esbuild";

const src = path.join(path.dirname(fileURLToPath(import.meta.url)), "../src");
const folder = fs.mkdtempSync(path.join(os.tmpdir(), "weir-logic-"));
test.after(() => fs.rmSync(folder, { recursive: true }));
Object.assign(globalThis, {
  document: { hidden: false, addEventListener() {}, documentElement: { dataset: {} } },
  matchMedia: () => ({ matches: false, addEventListener() {} }),
  localStorage: { getItem: (name) => (name === "weir.place" ? "Europe/Berlin" : null), setItem() {} },
});
async function load(name) {
  const out = path.join(folder, `${name}.mjs`);
  buildSync({ entryPoints: [path.join(src, name)], bundle: true, format: "esm", outfile: out, logLevel: "error" });
  return import(pathToFileURL(out).href);
}
const json = await load("base/json.ts");
const format = await load("base/format.ts");

test("values that stand side by side get the same decimals, and enough to tell them apart", () => {
  for (const [values, unit, texts] of [
    [[747.5, 748], "", ["747.50", "748.00"]],
    [[1_204_331, 1_204_332, null], "€", ["€ 1,204,331", "€ 1,204,332", "–"]],
    [[0.7475, 0.748], "seconds", ["747.50 ms", "748.00 ms"]],
    [[99.991, 99.992], "%", ["99.991%", "99.992%"]],
    [[0.004, 12], "/s", ["0.004 /s", "12.000 /s"]],
    [[0.1 + 0.2, 0.3], "", ["0.300", "0.300"]],
    [[2e-9, 1e21], "", ["2.0e-9", "1000000000T"]],
  ]) assert.deepEqual(values.map((value) => format.sideBySide(values, unit)(value)), texts);
});

test("numbers that a double does not hold keep their digits", () => {
  const big = json.parse('{"id":1712238412889623552,"n":-9223372036854775808,"ok":42,"x":1.5}');
  assert.equal(String(big.id), "1712238412889623552");
  assert.equal(String(big.n), "-9223372036854775808");
  assert.equal(big.ok, 42);
  assert.equal(big.x, 1.5);
  for (const long of ["123456789.123456789", "-0.123456789012345678", "1.000000000000000001"]) assert.equal(String(json.parse(`[${long}]`)[0]), long);
  assert.deepEqual(json.parse("[0.30000000000000004,25.000000000000000000,1.2345678901234566e-9]"), [0.30000000000000004, 25, 1.2345678901234566e-9]);
  assert.equal(String(json.parse("[1.0]", { exact: true })[0]), "1.0");
  assert.equal(String(json.parse("1e400", { exact: true })), "1e400");
});

test("the parser agrees with JSON.parse where that loses nothing", () => {
  for (const text of ['{"a":[1,2,{"b":null}],"c":"x\\n\\u00e9\\"","d":true,"e":false}', "[]", "{}", ' [ 1 , "a" ] ', '"\\\\"', '{"a":"\\\\","b":1}'])
    assert.deepEqual(json.parse(text), JSON.parse(text), text);
  assert.equal(String(json.parse("[12345678901234567890]")[0]), "12345678901234567890");
  for (const text of ["", "{", "[1,]", '{"a"}', '{"a":1,}', "nul", '"a', "[1] 2", "{,}"]) assert.throws(() => json.parse(text), undefined, text);
});

test("raw members are the bytes as they stand", () => {
  const text = '{"events":[{"cursor":"c","value":{"b": 1.0,"a":[1, 2],"a":"}"} },{"value":null}]}';
  const e = json.parse(text, { raw: "value" }).events;
  assert.equal(e[0].value, '{"b": 1.0,"a":[1, 2],"a":"}"}');
  assert.equal(e[1].value, "null");
});

test("items: ranges of members, doubles of keys and all", () => {
  const text = '{"a":1,"a":2,"b":[1,{"x":"]"}],"c":{}}';
  const { items, total } = json.items(text, 0);
  assert.equal(total, 4);
  assert.deepEqual(items.map((i) => [i.key, text.slice(i.start, i.end)]), [['"a"', "1"], ['"a"', "2"], ['"b"', '[1,{"x":"]"}]'], ['"c"', "{}"]]);
  assert.equal(json.items("[1,2,3,4]", 0, 1, 2).items.length, 2);
  assert.equal(json.items("[ ]", 0).total, 0);
});

test("items: of an event's beginning too, and it is seen where it stops", () => {
  const text = '{"a":1,"b":{"c":[1,2,{"d":"x"}]},"e":12345}';
  for (let end = 1; end < text.length; end++) {
    const part = text.slice(0, end);
    const { items } = json.items(part, 0);
    const whole = items.filter((i) => i.end < part.length).map((i) => [i.key, part.slice(i.start, i.end)]);
    assert.deepEqual(whole, [['"a"', "1"], ['"b"', '{"c":[1,2,{"d":"x"}]}'], ['"e"', "12345"]].slice(0, whole.length), part);
    assert.ok(items.length <= whole.length + 1, part);
  }
});

test("pretty changes white space alone", () => {
  const text = '{"z":1.0,"a":1712238412889623552,"a":[ ],"s":"a , b"}';
  const out = json.pretty(text);
  assert.equal(out, '{\n  "z": 1.0,\n  "a": 1712238412889623552,\n  "a": [],\n  "s": "a , b"\n}');
});

test("deep nesting costs no stack where it is skipped", () => {
  const deep = "[".repeat(200_000) + "]".repeat(200_000);
  assert.equal(json.valueEnd(deep, 0), deep.length);
});

test("times are in the chosen zone, in summer and in winter", () => {
  const at = (text) => format.time(Date.parse(text));
  assert.equal(at("2026-03-29T00:59:59.999Z"), "2026-03-29 01:59:59.999 +01:00");
  assert.equal(at("2026-03-29T01:00:00Z"), "2026-03-29 03:00:00.000 +02:00");
  assert.equal(at("2026-12-31T23:30:00Z"), "2027-01-01 00:30:00.000 +01:00");
});

test("units", () => {
  const f = (name, cases) => cases.forEach(([value, want]) => assert.equal(format[name](value), want, `${name}(${value})`));
  f("count", [[0, "0"], [9999, "9,999"], [12_400, "12.4k"], [3_200_000, "3.20M"], [0.25, "0.250"], [null, "–"], [1e15, "1000T"]]);
  f("count", [[0.9994, "0.999"], [0.9999, "1.00"], [-0.9999, "-1.00"], [1, "1"], [1.001, "1.00"], [9.994, "9.99"], [9.999, "10.0"], [99.94, "99.9"], [99.97, "100"], [0.00049999, "5.0e-4"], [999_400, "999k"], [999_999, "1M"], [999.7, "1,000"], [2040.3, "2,040"]]);
  assert.deepEqual([0, 0.0123, 0.987, 12.54, 99.97, 100].map((n) => format.percent(n, 100)), ["0%", "0.012%", "0.99%", "12.5%", "99.97%", "100%"]);
  f("bytes", [[0, "0 B"], [1023, "1023 B"], [1024, "1 KiB"], [13_002_342, "12.4 MiB"], [undefined, "–"]]);
  f("seconds", [[0.00085, "850 µs"], [0.0125, "12.5 ms"], [1.2, "1.20 s"], [61, "1 m 01 s"], [11_040, "3 h 04 m"], [90_000, "1 d 01 h"], [99 * 86_400 + 82_800, "99 d 23 h"], [365_500_000, "4,230 d"]]);
  f("full", [[1234567, "1,234,567"], [new json.Exact("9223372036854775807"), "9,223,372,036,854,775,807"]]);
});

test("one of a thing is said in the singular, a rate is not a thing", () => {
  for (const [value, unit, want] of [
    [1, "entries", "1 entry"], ["1", "connections", "1 connection"], [1, "flushes", "1 flush"], [0, "entries", "0 entries"],
    [1.5, "cores", "1.50 cores"], [1, "events/s", "1 ev/s"], [0.9999, "events/s", "1.00 ev/s"], [1, "flushes/s", "1 flushes/s"],
  ])
    assert.equal(format.withUnit(value, unit), want);
  for (const [value, want] of [[0, "row changes"], [1, "row change"], ["1", "row change"], [1000, "row changes"]]) assert.equal(format.noun(value, "row changes"), want);
});

test("an axis gets the buckets that have no row", async () => {
  const { linesOf, withGuessedTimes, withMissingTimes } = await load("ui/lines.ts");
  assert.deepEqual(withMissingTimes([20, 50], 10, [5, 75]), [10, 20, 30, 40, 50, 60]);
  assert.deepEqual(withMissingTimes([0, 4, 7], 3), [0, 4, 7], "a change of the clock is no gap");
  assert.deepEqual(withMissingTimes([0, 1e9], 1), [0, 1, 1e9 - 1, 1e9]);
  assert.deepEqual(withMissingTimes([Date.UTC(2026, 0), Date.UTC(2026, 3)], 0, undefined, 1), [0, 1, 2, 3].map((month) => Date.UTC(2026, month)));
  assert.deepEqual(withGuessedTimes([0, 9, 20, 30, 500]), [0, 9, 20, 30, 40, 500]);
  assert.deepEqual(linesOf([{ at: 0, label: "a", value: 1 }, { at: 2, label: "a", value: null }], [0, 1, 2], () => true).lines[0].values, [1, 0, null]);
  const { isCountOrSum } = await load("sql/outline.ts");
  assert.deepEqual(["count(*) FILTER (WHERE a)", "round(sum(a) / 60.0, 2)", "sum(a) / count(*)", "sum(count(*)) OVER ()", "avg(a)"].map(isCountOrSum), [true, true, false, false, false]);
});

test("tiles grow into the holes of their grid", async () => {
  const { packed } = await load("dashboard/grid.ts");
  assert.deepEqual(packed([[1, 1], [2, 2], [2, 2]], 4), [[0, 0, 2, 1], [0, 1, 2, 4], [2, 0, 4, 4]]);
  assert.deepEqual(packed([[1, 1], [6, 2], [1, 1]], 2), [[0, 0, 1, 1], [1, 0, 3, 2], [0, 1, 1, 2]]);
});

test("an axis has one scale, and its currency in front", () => {
  for (const [ticks, unit, want] of [
    [[0, 5000, 10_000, 15_000], "Sales", "0|5k|10k|15k\nSales"],
    [[0, 2500, 5000], "€", "0|2,500|€ 5,000"],
    [[-500_000, 0, 500_000, 1_000_000], "$", "-0.5M|0|0.5M|$ 1.0M"],
    [[0, 0.25, 0.5], "%", "0%|0.25%|0.50%"],
  ]) assert.equal(format.axisLabels(ticks, unit).join("|"), want);
  assert.equal(format.withUnit(15_000, "€"), "€ 15k");
});

test("only a tile's own parameters are bound, and only a plain range follows the dashboard", async () => {
  const { withLiterals, followingRange } = await load("sql/parameters.ts");
  assert.equal(withLiterals(`SELECT :a, ':a', x::a, ":a", :b -- :c`, new Map([["a", "'"], ["b", null]])), `SELECT '''', ':a', x::a, ":a", NULL -- :c`);
  assert.equal(withLiterals("SELECT :from, :größe", new Map([["from", "2026-01-01"], ["größe", "L"]])), "SELECT CAST('2026-01-01' AS TIMESTAMP), 'L'");
  assert.deepEqual(followingRange("WHERE (t >= ago('9m')) AND a"), { sql: "WHERE (t BETWEEN :from AND :to) AND a", span: "9m" });
  for (const sql of ["t >= ago('2h') AND t < ago('1h')", "t > ago('1h') - 5", "a > ago('1h') OR b > ago('1d')", "SELECT 1"]) assert.equal(followingRange(sql), undefined, sql);
});

test("the axes of the histogram have round values", async () => {
  const { roundUp, timeTicks } = await load("stream/ticks.ts");
  assert.deepEqual([0, 1, 3, 7, 11, 13, 223, 2801, 1e6].map(roundUp), [2, 2, 4, 8, 12, 16, 300, 3000, 1e6]);
  const f = (from, to, want) => assert.equal(timeTicks(Date.parse(`${from}Z`), Date.parse(`${to}Z`), 1).map(([, label]) => label).join(" "), want);
  f("2026-03-05T22:07", "2026-03-06T03:10", "23:00 2026-03-06 01:00 02:00 03:00");
  f("2026-03-05T22:07:01", "2026-03-05T22:07:31", "22:07:05 22:07:10 22:07:15 22:07:20 22:07:25 22:07:30");
  f("2026-03-01T10:00", "2026-03-31T10:00", "2026-03-02 2026-03-09 2026-03-16 2026-03-23 2026-03-30");
  f("2015-05-01T10:00", "2026-03-31T10:00", "2016 2018 2020 2022 2024 2026");
});

test("a filter that was stored without its mode is read as version 0.6 read it", async () => {
  const [search, { storedFilter }] = [await load("events/search.ts"), await load("events/old-filter.ts")];
  const filterSql = (text, all, relation) => search.filterSql(storedFilter(text, null, all), all, relation);
  const fields = [["status", "INTEGER"], ["path", "TEXT"], ["error", "TEXT"], ["ok", "BOOLEAN"], ["http.status", "INTEGER"], ["Country name", "TEXT"]].map(([name, type]) => ({ name, type, sql: name.includes(".") ? "member" : name, isColumn: /^\w+$/.test(name) }));
  const conditions = [
    "status >= 500", "status >= 500 AND path = '/a:b'", "NOT ok", "path LIKE '/a%'", "path is not null", "status IN (1, 2)", "status BETWEEN 1 AND 2", "length(path)",
    'path = "error"', "status = 1 OR path = 'a status:1'", "status::text = '1'", "path = '“a”'", "status > 1 + 2 AND path = error", "_offset > 5", "status/100 = 5", "status-1 > 5",
  ];
  for (const sql of conditions) assert.equal(filterSql(sql, fields), sql);
  const searches = [
    "ok:true status:>=(500 OR 7)", "not found", "it's", "user is not allowed", "error: no route", "timed out (30 s)", '"a = b"', "“a = b” -„c d“", "status=500 path=/a",
    "stauts=500", "/time(d )?out/ /api/", "/cart?a=1", 'path = "it\'s"', "http.status >= 500", "level:x';--", String.raw`run\(2\)`,
  ];
  for (const text of searches) assert.equal(filterSql(text, fields), `search('${text.replaceAll("'", "''")}')`);
  assert.equal(filterSql("Country name:DE", fields, "e"), `search('"Country name":DE', e)`);
  assert.equal(filterSql("http.status IN (1, 2)", fields), "member IN (1, 2)");
  for (const text of [...conditions, ...searches, "Country name:DE"])
    for (const mode of ["search", "sql"]) assert.deepEqual(storedFilter(text, mode, fields), { text, isSql: mode === "sql" });
});

test("hits are plain texts, so a link cannot make them slow", async () => {
  const { hitsOf } = await load("events/search.ts");
  const hits = (texts, text) => text.split(hitsOf(texts)).filter((_, i) => i % 2 === 1);
  assert.deepEqual(hits(["fatal", "it's  a.b", "(a+)+$", "\\d", "a-/"], "FATAL it's a.b it's axb aaa (a+)+$ \\d 1 a-/"), ["FATAL", "it's a.b", "(a+)+$", "\\d", "a-/"]);
  assert.equal(hitsOf([" "]), undefined);
});

test("a file proposes its stream's name", async () => {
  const { streamNameOf } = await load("events/columns.ts");
  assert.deepEqual(["Sales (1).csv", "Umsätze.csv", "2026 Q1.csv", "Продажи.csv"].map(streamNameOf), ["sales_1", "umsatze", "upload_2026_q1", "upload"]);
});

test("a filter is written into a simple SELECT without changing what its other conditions mean", async () => {
  const { bucketedTime, filtersOf, outlineOf, trendSql, withCondition } = await load("sql/outline.ts");
  const f = (sql, want) => assert.equal(withCondition(sql, "X").replace(/\s+/g, " "), want);
  f("SELECT count(*) FROM s;", "SELECT count(*) FROM s WHERE X;");
  f("select a from s where a = 'x'or b group by 1", "select a from s where (a = 'x'or b) AND X group by 1");
  f(`SELECT 'from t where' FROM "my s" WHERE a -- or b\nLIMIT 1`, `SELECT 'from t where' FROM "my s" WHERE a AND X -- or b LIMIT 1`);
  f("SELECT sum(n) FROM (SELECT n FROM s WHERE n IN (SELECT 1 WHERE a OR b))", "SELECT sum(n) FROM (SELECT n FROM s WHERE n IN (SELECT 1 WHERE a OR b) AND X)");
  for (const sql of ["SELECT 1", "SELECT * FROM a, b", "SELECT * FROM a JOIN b USING (k)", "SELECT * FROM a UNION SELECT * FROM b", "SELECT * FROM sys.streams", "WITH a AS (SELECT 1) SELECT * FROM a", "SELECT * FROM (SELECT * FROM a LIMIT 3)"])
    assert.equal(outlineOf(sql), undefined, sql);
  const outline = outlineOf("SELECT bucket(coalesce(a, b), '1m') AS t, count(*) FROM s WHERE ts BETWEEN :from AND :to AND n BETWEEN 1 AND 2 AND CASE WHEN p AND q THEN 1 END AND (:v IS NULL OR v = :v) AND (:w IS NULL OR w = :w) GROUP BY 1");
  assert.deepEqual(filtersOf(outline, new Map([["v", "it's"], ["w", null]])), ["n BETWEEN 1 AND 2", "CASE WHEN p AND q THEN 1 END", "v = 'it''s'"]);
  assert.equal(bucketedTime(outline, "t"), "coalesce(a, b)");
  assert.equal(trendSql("SELECT sum(n) FROM (SELECT n FROM s WHERE ts BETWEEN :from AND :to)", "1m"), "SELECT bucket(_trend, '1m'), sum(n) FROM (SELECT ts AS _trend, n FROM s WHERE ts BETWEEN :from AND :to)\nGROUP BY 1 ORDER BY 1");
});

test("a series keeps its colour from chart to chart, and only errors are red", async () => {
  const { colorsOf } = await load("sql/colors.ts");
  const countries = ["BR", "CA", "DE", "FR", "IN", "JP", "PL", "US"], colors = colorsOf(countries, "country");
  assert.equal(new Set(colors).size, 8);
  assert.deepEqual(colorsOf(["US", "DE"], "country"), [colors[7], colors[2]]);
  const reds = (labels, column) => labels.filter((_, i) => colorsOf(labels, column)[i].startsWith("red"));
  assert.deepEqual(reds(countries, "country"), []);
  assert.deepEqual(reds(["200", "404", "500", "504"], "status"), ["500", "504"]);
  assert.deepEqual(reds(["500", "no error", "failed"], "size"), ["failed"]);
  assert.deepEqual(reds(["info", "ERR"], "level"), ["ERR"]);
});

// limit: Queries: a download of a query's rows
test("a download holds up to 256 MiB of rows, and then says how to get more", async (t) => {
  Object.assign(globalThis, { location: new URL("http://127.0.0.1/"), addEventListener() {}, sessionStorage: localStorage, window: globalThis });
  const { allRowsOf } = await load("sql/run.ts");
  const row = Buffer.from(`["${"x".repeat((1 << 20) - 5)}"],`);
  function* answer(mib) {
    yield Buffer.from('{"columns":[{"name":"a"}],"rows":[');
    for (let n = 0; n < mib; n++) yield row;
    yield Buffer.from('[""]],"truncated":false}');
  }
  const download = (mib) => {
    t.mock.method(globalThis, "fetch", async () => new Response(Readable.toWeb(Readable.from(answer(mib)))));
    return allRowsOf({ statement: "SELECT 1", limits: {} }, new AbortController().signal);
  };
  assert.equal((await download(255)).rows.length, 256);
  await assert.rejects(download(100_000), /at most 256 MiB of rows/);
});

// limit: Sending: a Parquet file or a workbook in the page
// limit: Sending: a sample for
test("the page takes a file of 64 MiB, also after unpacking, and sends 4 MiB of it for a proposal", async (t) => {
  Object.assign(globalThis, { location: new URL("http://127.0.0.1/"), addEventListener() {}, sessionStorage: localStorage, window: globalThis });
  const { proposalFor, sourceOf } = await load("stream/file.ts");
  const { signal } = new AbortController();
  const mib = new Blob([new Uint8Array(1 << 20)]);
  const plain = (count) => new File(Array(count).fill(mib), "a.csv");
  const packed = (count) => new File([gzipSync(new Uint8Array(count << 20), { level: 1 })], "a.csv.gz");
  for (const file of [plain, packed]) {
    assert.equal((await sourceOf(file(64), "", "", signal)).rows.size, 64 << 20);
    await assert.rejects(sourceOf(file(300), "", "", signal), /files of up to 64.MiB/);
  }
  const sent = t.mock.method(globalThis, "fetch", async () => new Response("{}"));
  for (const [count, isCut] of [[4, false], [64, true]]) {
    await proposalFor("s", { rows: plain(count) }, {}, signal);
    const [address, { body }] = sent.mock.calls.at(-1).arguments;
    assert.deepEqual([body.size, String(address).includes("cut=true")], [4 << 20, isCut]);
  }
});

test("the tests of the limits above have stayed within a cap on memory and CPU time", () => {
  const { maxRSS, userCPUTime, systemCPUTime } = process.resourceUsage();
  const [mib, seconds] = [maxRSS / 1024, (userCPUTime + systemCPUTime) / 1e6];
  assert.ok(mib < 2000 && seconds < 240, `${mib} MiB and ${seconds} s`);
});
