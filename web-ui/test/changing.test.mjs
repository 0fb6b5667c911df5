// Charts show an outage, and what was built without SQL can be changed without it.
import assert from "node:assert/strict";
import http from "node:http";
import test, { after } from "node:test";
import { accessible, freePorts, looks, Node, noFaults, shot, tab, until, visit } from "./harness.mjs";

const messages = [];
const chat = http.createServer(async (request, response) => {
  let body = "";
  for await (const part of request) body += part;
  messages.push(JSON.parse(body));
  response.end();
});
await new Promise((listening) => chat.listen(0, "127.0.0.1", listening));
after(() => chat.close());
const [port] = await freePorts(1);
const node = await Node.start({ port, env: { WEIR_UI_PUBLIC_URL: `http://127.0.0.1:${port}`, WEIR_CONNECTIONS: `{ ops = { url = "http://127.0.0.1:${chat.address().port}/" } }` } });

// Each host has ten requests a minute, except during ten minutes. Of those, 1 fails on a, 2 on b and 5 on c.
const minute = 60_000, end = Math.floor(Date.now() / minute) * minute, start = end - 30 * minute;
const minutes = Array.from({ length: 30 }, (_, i) => i), isQuiet = (i) => i >= 10 && i < 20;
await node.sql("CREATE STREAM http (ts TIMESTAMP, host TEXT, status INTEGER, duration_ms REAL, EVENT TIME ts)");
await node.send("http", minutes.filter((i) => !isQuiet(i)).flatMap((i) => Object.entries({ a: 1, b: 2, c: 5 }).flatMap(([host, failing]) =>
  Array.from({ length: 10 }, (_, n) => ({ ts: start + i * minute + n * 6000, host, status: n < failing ? 503 : 200, duration_ms: 100 * failing })))));

const stored = async (name) => JSON.parse((await node.ask(`/v1/dashboards/${name}`)).text);
const put = (name, board) => node.sql(`CREATE OR REPLACE DASHBOARD ${name} AS '${JSON.stringify(board).replaceAll("'", "''")}'`);
const statementOf = async (name) => (await node.sql(`SELECT statement FROM sys.alerts WHERE name = '${name}'`)).rows[0][0];

async function open(t, path) {
  const page = await tab(node.url + path, { zone: "Asia/Kolkata" });
  t.after(() => page.context().close());
  const click = async (...names) => {
    for (const name of names) await page.getByRole("button", { name, exact: true }).or(page.getByRole("link", { name, exact: true })).click();
  };
  const field = (label) => page.getByLabel(label, { exact: true });
  return { page, click, field, reading: (name) => page.getByRole("img", { name }).waitFor() };
}

test("a variable says that it has more choices than it has loaded, and takes any other value", async (t) => {
  const variables = [{ name: "n", multiple: true, sql: "SELECT value FROM generate_series(1, 10500)" }];
  await put("many", { title: "Many", variables, tiles: [{ title: "One", sql: "SELECT 1 AS one WHERE :n IS NULL OR '1' IN (:n)" }] });
  const { page, click, field } = await open(t, "/dashboards/many");
  t.after(() => node.sql("DROP DASHBOARD many"));
  await click("n: All");
  await page.getByText(/^Only the first 10.000 choices are loaded/).waitFor();
  await field("Find a value of n").fill("10400");
  await page.getByRole("group", { name: "Values of n" }).getByText("10400", { exact: true }).click();
  await page.getByRole("button", { name: "n: 10400" }).waitFor();
});

test("the share of 5xx by host goes on a dashboard, is filtered by two hosts, and becomes the p95", async (t) => {
  const { page, click, field, reading } = await open(t, "/s/http/chart?range=1h");
  await field("Measure 1").selectOption("Share");
  await field("Split by").selectOption("host");
  await reading(/^Share of status:>=500 by host.*a 10% to 10%.*b 20% to 20%.*c 50% to 50%/);
  await click("Add to dashboard", "Add", "Edit", "Add filter");
  await field("Field").selectOption("host");
  await click("Apply", "Save", "host: All");
  await field("a").check();
  await page.getByRole("group", { name: "Values of host" }).getByText("c", { exact: true }).click();
  await reading(/: a 10% [^;]*; c 50% [^;]*$/);
  await page.getByRole("button", { name: "Edit", exact: true }).waitFor(); // it is saved
  await looks(page, "two-hosts");

  await page.reload();
  await click("Actions of Share of status:>=500 by host");
  await page.getByRole("link", { name: "Edit", exact: true }).click();
  assert.equal(await field("of events that match").inputValue(), "status:>=500");
  await reading(/^Share of .*b 20%/);
  await looks(page, "tile-form");
  await field("Measure 1").selectOption("95th percentile");
  await click("Save the tile");
  await reading(/^p95 of duration_ms by host.*: a 100 ms [^;]*; c 500 ms [^;]*$/);

  await click("Edit", "Edit p95 of duration_ms by host");
  await field("Search").fill("status:503");
  await field("Search").press("Enter");
  await click("Apply to the tile", "Save", "Edit", "Cancel");
  const { tiles: [tile, ...others], variables } = await stored("dashboard");
  assert.deepEqual([tile.title, others], ["p95 of duration_ms with status:503 by host", []]);
  assert.match(tile.sql, /BETWEEN :from AND :to.*search\('status:503'\).*host IN \(:host\)/s);

  // Somebody changes the SQL in the dashboard's file, and leaves the form there.
  await put("dashboard", { title: "By hand", variables, tiles: [{ ...tile, sql: tile.sql.replace("0.95", "0.5") }] });
  await page.reload();
  await click("Edit", `Edit ${tile.title}`);
  assert.match(await page.getByRole("dialog").getByRole("textbox", { name: "SQL" }).inputValue(), /0\.5\)/);
  noFaults(page);
});

test("ten buckets without events are zeros in a count, and a break in any other chart", async (t) => {
  const range = `from_ms=${start}&to_ms=${end}`;
  const { page, click, reading } = await open(t, "/streams");
  for (const [chart, measure, title, usual, missing] of [["line", "events", "Http", "30", "0"], ["columns", "events", "Http", "30", "0"], ["line", "p95", "p95 of duration_ms", "500 ms", "–"], ["columns", "share", "Share of status:>=500", "26.67%", "–"]]) {
    await visit(page, `/s/http/chart?${range}&bucket=1m&chart=${chart}&measure=${measure}`);
    await reading(title);
    await click(`${title} as table`);
    assert.deepEqual((await page.locator(".chart-table td.num").allTextContents()).map((text) => text.trim()), minutes.map((i) => (isQuiet(i) ? missing : usual)), `${measure} as ${chart}`);
  }
  const from = "FROM http WHERE ts BETWEEN :from AND :to";
  const overTime = (title, value, chart) => ({ title, sql: `SELECT bucket(ts, '1m'), ${value} AS n ${from} GROUP BY 1`, width: 2, display: { chart } });
  await put("holes", { title: "Holes", columns: 4, tiles: [
    { title: "Count", sql: `SELECT count(*) ${from}` }, { title: "Mean", sql: `SELECT avg(duration_ms) ${from}` },
    overTime("Errors", "count(*) FILTER (WHERE status >= 500)", "line"), overTime("Slowest", "max(duration_ms)", "line"), overTime("Columns", "count(*)", "columns"),
  ] });
  await visit(page, `/dashboards/holes?${range}`);
  await reading(/^Errors.* 0 +to 8/);
  const spark = (name) => page.getByRole("region", { name }).locator(".spark path:last-child").getAttribute("d");
  assert.equal((await spark("Count")).match(/,97\.0/g).length, 10, "points at zero");
  assert.equal((await spark("Mean")).match(/M/g).length, 2, "pieces of the line");
  for (const name of ["Slowest", "Columns"]) {
    const hasColourAt = (share) => page.getByRole("region", { name }).locator("canvas").evaluate((canvas, x) =>
      canvas.getContext("2d").getImageData(canvas.width * x, 0, 10, canvas.height - 30).data.some((red, i, all) => i % 4 === 0 && all[i + 3] > 200 && all[i + 2] - red > 80), share);
    await until(() => hasColourAt(0.2), `${name} is drawn`);
    assert.equal(await hasColourAt(0.5), false, `${name} has a hole`);
  }
  await looks(page, "holes");
  noFaults(page);
});

test("a chat message links to its alert, which leads to the events and gets a higher limit", async (t) => {
  const { page, click, field, reading } = await open(t, "/s/http?q=status:>=500");
  await click("Alert on this");
  await field("Measure").selectOption("Share");
  await field("Limit").fill("30");
  await field("Within").selectOption("1 hour");
  await page.getByText("More options").click();
  await field("Name").fill("http_share");
  await field("One alert for each").selectOption("host");
  await click("Create the alert");
  await until(() => messages.length > 0, "the message");
  const url = `${node.url}/alerts/http_share?object=c`;
  assert.equal(messages[0].text, `[FIRING] http_share (c): In http, the share of events that match status:&gt;=500 is above 30% within 1 hour. Current value: 50%. Events: 200. ${url}`);
  assert.equal(messages[0].message, "host=c, percent=50.0, events=200");

  await page.goto(url);
  await reading(/^Share of events within 1 hour.*value 50% to 50%.*limit 30%/);
  await page.getByRole("region", { name: "Events behind it" }).getByRole("row", { name: "c 503" }).nth(9).waitFor();
  await looks(page, "alert");
  await click("Show all events");
  assert.equal(await field("Search").inputValue(), "status:>=500");
  await page.locator(".tail-row:visible").first().waitFor();
  for (const row of await page.locator(".tail-row:visible").allTextContents()) assert.match(row, /c.*503/);
  await page.goBack();

  const withoutChecksum = async () => (await statementOf("http_share")).replace(/"checksum":"\d+"/, ""), before = await withoutChecksum();
  await click("Edit http_share");
  await field("Limit").fill("60");
  await shot(page, "alert-form");
  await accessible(page);
  await click("Save the alert");
  await page.getByRole("dialog").waitFor({ state: "detached" }); // its preview shows the new limit too
  await reading(/limit 60%/);
  assert.equal(await withoutChecksum(), before.replaceAll("30", "60"), "nothing else has changed");
  await until(() => messages.at(-1).state === "resolved", "it resolves");
  await page.getByText("still firing").waitFor({ state: "detached" });
  assert.equal(await page.getByRole("region", { name: "When it fired" }).getByRole("link").count(), 1);
  await field("Silence http_share c").click();
  await page.getByRole("dialog").getByRole("button", { name: "Silence" }).click();
  await page.getByText("It is silenced until").waitFor();
  noFaults(page);
});

test("an alert on a view has a chart, leads to the events of its stream, and opens in its form", async (t) => {
  await node.sql("CREATE MATERIALIZED VIEW slowest AS SELECT window_start, host, max(duration_ms) AS ms FROM TUMBLE(http, 10m) GROUP BY 1, 2");
  await until(async () => (await node.ask("/v1/sql", { body: "SELECT 1 FROM slowest" })).status === 200, "the view is built");
  const { page, click, field, reading } = await open(t, "/alerts?new=1");
  await field("Watch").selectOption("view slowest");
  await field("One alert for each").selectOption("host");
  await field("Limit").fill("900");
  await click("Create the alert", "ms_above");
  await reading(/value 500 +to 500.*limit 900/);
  await click("Edit ms_above");
  assert.equal(await field("One alert for each").inputValue(), "host");
  await field("Limit").fill("800");
  await click("Save the alert");
  await page.getByRole("dialog").waitFor({ state: "detached" });
  await visit(page, "/alerts/ms_above?object=b");
  await reading(/value 200 +to 200.*limit 800/);
  await shot(page, "alert-view");
  await click("Show all events");
  assert.deepEqual(new URL(page.url()).searchParams.getAll("where"), ["host = 'b'"]);

  await node.sql("CREATE ALERT slow_c AS SELECT count(*) FROM slowest WHERE host = 'c' AND ms > 1 AND window_start > ago('1h') HAVING count(*) > 9 EVERY 10s");
  await visit(page, "/alerts/slow_c");
  await click("Show all events");
  assert.deepEqual(new URL(page.url()).searchParams.getAll("where"), ["host = 'c'"]);
  noFaults(page);
});

test("a dashboard and an alert as version 0.5 wrote them keep their SQL and their rows", async (t) => {
  const variables = [{ name: "host", sql: "SELECT DISTINCT host FROM http WHERE ts BETWEEN :from AND :to ORDER BY 1 LIMIT 201" }];
  const tiles = [
    { title: "Http", width: 2, display: { chart: "columns", by: "-" }, sql: "SELECT bucket(ts, '1m' /* auto */) AS time,\n  count(*) AS events\nFROM http\nWHERE (ts BETWEEN :from AND :to) AND (status >= 500)\n  AND (:host IS NULL OR host = :host)\nGROUP BY 1 ORDER BY 1" },
    { title: "Times", display: { chart: "bars", x: "ts" }, sql: "SELECT ts,\n  count(*) AS events\nFROM http\nGROUP BY 1 ORDER BY 2 DESC LIMIT 40" },
  ];
  const alert = "CREATE ALERT old AS SELECT count(*) AS events\nFROM http\nWHERE _append_time >= ago('1h') AND (status >= 500)\nHAVING count(*) > 0 EVERY 10s";
  await put("old", { title: "Old", variables, tiles });
  await node.sql(alert);
  const { page, click, field, reading } = await open(t, "/dashboards/old");
  await page.getByText("at least 33 more").waitFor();
  await page.getByText("Ignores the time range").waitFor();
  await field("host").selectOption("b");
  await reading(/^Http.*total 40/);
  await click("Edit", "Settings", "Apply", "Save", "Edit", "Cancel");
  const now = await stored("old");
  assert.deepEqual([now.tiles, now.variables], [tiles, variables]);

  await visit(page, "/alerts");
  await page.getByText(/built-in alerts with nothing to report/).click();
  await shot(page, "alert-list");
  await accessible(page);
  await click("old");
  await page.getByRole("heading", { name: "old" }).waitFor();
  await page.getByText("events=160").waitFor();
  await reading(/value 0 +to 160.*limit 0/);
  await shot(page, "alert-sql");
  await click("Edit old");
  assert.equal(new URL(page.url()).searchParams.get("q"), alert.replace("CREATE", "CREATE OR REPLACE"));
  assert.equal(await statementOf("old"), alert);
  noFaults(page);
});
