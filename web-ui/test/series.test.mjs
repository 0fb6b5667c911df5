// From a real Prometheus's metrics to a firing alert, and from a chart with many series to a tile and to alerts, without SQL.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import fs from "node:fs";
import http from "node:http";
import path from "node:path";
import test from "node:test";
import { looks, Node, noFaults, settled, tab, until, visit } from "./harness.mjs";
import { findProgram } from "./neighbours.mjs";

const minute = 60_000;

async function open(t, url) {
  const page = await tab(url, { zone: "Europe/Berlin" });
  t.after(() => page.context().close());
  return {
    page,
    click: (name, role = "button") => page.getByRole(role, { name, exact: true }).click(),
    field: (label) => page.getByLabel(label, { exact: true }),
    reading: (name) => page.getByRole("img", { name }).waitFor(),
  };
}
const firing = (node, name, objects) =>
  until(async () => (await node.sql(`SELECT object FROM sys.alerts WHERE name = '${name}' AND state = 'firing' ORDER BY 1`)).rows.join() === objects, `${name} fires for ${objects}`);

test("a new user goes from Prometheus's metrics to a chart of errors by service, and to an alert that fires", { skip: findProgram("prometheus", "prometheus").absence }, async (t) => {
  const node = await Node.start();
  let scrapes = 0;
  const service = http.createServer((_, response) => {
    scrapes++;
    const counts = [["shop", 200, 900], ["shop", 500, 1], ["billing", 200, 500], ["billing", 500, 5000]];
    response.end([
      ...counts.map(([name, code, each]) => `http_requests_total{service="${name}",code="${code}"} ${scrapes * each}`),
      ...[["0.1", 1], ["0.3", 2], ["+Inf", 2]].map(([le, each]) => `delay_seconds_bucket{le="${le}"} ${scrapes * each}`),
      ...Array.from({ length: 70 }, (_, i) => `queue_${i}_bytes ${1024 * i}`), "",
    ].join("\n"));
  });
  await new Promise((listening) => service.listen(0, "127.0.0.1", listening));
  t.after(() => service.close());
  fs.writeFileSync(path.join(node.folder, "prometheus.yml"), JSON.stringify({
    global: { scrape_interval: "1s" },
    scrape_configs: [{ job_name: "services", static_configs: [{ targets: [`127.0.0.1:${service.address().port}`] }] }],
    remote_write: [{ url: `${node.url}/api/v1/write`, queue_config: { batch_send_deadline: "200ms" } }],
  }));
  const empty = await open(t, `${node.url}/series`);
  await empty.page.getByText("No metrics yet").waitFor();
  await empty.page.close();
  const prometheus = spawn("prometheus", ["--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", "--web.listen-address=127.0.0.1:0"], { cwd: node.folder, stdio: "ignore" });
  const gone = new Promise((resolve) => prometheus.once("close", resolve));
  t.after(() => (prometheus.kill(), gone));
  await until(async () => /"rows":\[\[1/.test((await node.ask("/v1/sql", { body: "SELECT iif(count(*) >= 3, 1, 0) FROM prometheus_metrics WHERE event_type = 'up'" })).text), "three scrapes");
  prometheus.kill();
  await node.ask("/api/v2/write?bucket=hosts", { body: "cpu,host=a idle=97.5\ncpu,host=b idle=2.5\ndisk,host=a idle=1" });

  const { page, click, field, reading } = await open(t, `${node.url}/streams`);
  await click("Metrics", "link");
  const card = (name) => page.getByRole("link", { name });
  await card(/^delay_seconds_bucket.*95th percentile 280 ms/).waitFor();
  await card(/^cpu\.idle.*Mean 50/).waitFor();
  await card(/^queue_10_bytes.*Mean 10(\.0)? KiB/).waitFor();
  await settled(page);
  assert.equal(await page.locator(".series-cards .num").last().textContent(), "", "a chart that is out of view is not loaded");
  await looks(page, "metrics");
  await card(/^cpu\.idle/).click();
  await field("Split by").selectOption("tags.host");
  await reading(/^Mean of fields.idle of cpu by host.*a 97\.5.*b 2\.5/);
  await page.goBack();

  await field("Search the metrics").fill("req total");
  await page.getByText("1 metric", { exact: true }).waitFor();
  await card(/^http_requests_total.*Rate per second/).click();
  await field("Filter by label").selectOption({ label: "code = 500" });
  await field("Split by").selectOption("attributes.service");
  await reading(/^Rate of http_requests_total with attributes.code:500 by service.*billing.*shop/);
  await looks(page, "metric-chart");
  await click("Alert on this");
  await field("Limit").fill("1");
  await field("Within").selectOption("1 hour");
  await page.getByText("Its condition is met now for billing.").waitFor();
  await page.getByRole("dialog").locator("canvas").waitFor();
  await looks(page, "metric-alert");
  await click("Create the alert");
  const name = "http_requests_total_attributes_code_500_rate";
  await firing(node, name, "billing");
  await page.getByText("the rate per second of http_requests_total with attributes.code:500 is above 1 within 1 hour.").first().waitFor();
  await looks(page, "alerts-firing");
  await click(`${name} for billing`, "link");
  await reading(/^Rate per second of http_requests_total within 1 hour/);
  await click(`Edit ${name}`, "link");
  assert.deepEqual(await Promise.all(["Metric", "Measure", "One alert for each", "Events that match"].map((label) => field(label).inputValue())), ["http_requests_total", "rate", "attributes.service", "attributes.code:500"]);
  noFaults(page);
});

test("a chart of 600 paths keeps its newest half, and becomes a tile, an alert on its p95 and one on unusual values", async (t) => {
  const node = await Node.start(), now = Date.now();
  await node.sql('CREATE STREAM web (ts TIMESTAMP, path TEXT, "Store" INTEGER, level TEXT, message TEXT, duration_ms INTEGER, EVENT TIME ts) RETAIN 7d');
  const request = (back, name, duration_ms = 100) => ({ ts: now - back * minute, path: name, Store: back % 3, level: "info", message: "ok", duration_ms });
  await node.send("web", [
    ...Array.from({ length: 12_000 }, (_, i) => request(10 + Math.floor(i / 600) * 70, `/p${i % 600}`)),
    ...Array.from({ length: 1200 }, (_, i) => request(i % 300, "/busy")),
    ...Array.from({ length: 1200 }, (_, i) => request(1500 + i * 5, "/busy")),
    request(5, "/slow", 900),
  ]);
  const { page, click, field, reading } = await open(t, `${node.url}/s/web/chart?range=24h&by=Store`);
  await reading(/^Web by Store/);
  await field("Split by").selectOption("path");
  await reading(/\/busy [^;]*total 1,200.*594 others [^;]*total 11\.9.?k/);
  await looks(page, "many-series");
  await field("Number of series").selectOption("3");
  await field("Which series").selectOption("lowest");
  await reading(/\/slow/);
  await page.getByText("Of 602 series, these are the 3 lowest in total.").waitFor();
  await field("Which series").selectOption("highest");
  await click("Add to dashboard");
  await click("Add");
  await page.locator('.board-tile[data-state="fresh"]').getByRole("img", { name: /\/busy.*599 others/ }).waitFor();

  await click("Actions of Web by path");
  await click("Alert on this", "link");
  await field("Measure").selectOption("95th percentile");
  await field("Limit").fill("500");
  await page.getByText("Its condition is met now for /slow.").waitFor();
  await field("Within").selectOption("1 day");
  await click("Create the alert");
  await firing(node, "web_p95", "/slow");
  assert.match((await node.sql("SELECT statement FROM sys.alerts WHERE name = 'web_p95'")).rows[0][0], /EVERY 15m/);

  await click("New alert");
  assert.equal(await field("Events that match").inputValue(), "level:>=error");
  await field("Condition").selectOption("is below");
  assert.equal(await field("Events that match").inputValue(), "", "too few errors are no fault");
  await field("Condition").selectOption("is absent");
  await field("One alert for each").selectOption("path");
  await field("Within").selectOption("7 days");
  await page.getByText("web keeps its events for only 7d.").waitFor();
  await field("One alert for each").selectOption("as a whole");
  await field("Within").selectOption("15 minutes");
  await field("Condition").selectOption("is unusually high or low");
  await looks(page, "alert-needs-view");
  await click("Create the view");
  await reading(/^Sum of events.*usual from/);
  await page.getByText(/^It would have fired \d+ times/).waitFor();
  await looks(page, "alert-unusual");
  await click("Create the alert");
  await click("events_unusual", "link");
  await reading(/^Sum of events.*usual from/);
  await looks(page, "alert-unusual-screen");

  await page.goto(`${node.url}/v/web_events_15m`);
  await click("Alert on this");
  await field("Condition").waitFor();
  assert.equal(await field("Watch").inputValue(), "view web_events_15m");
  await click("Cancel");
  await looks(page, "view-chart");
  await page.goto(`${node.url}/sql?view=chart&q=${encodeURIComponent("SELECT path, max(duration_ms) AS ms FROM web GROUP BY 1")}`);
  await page.getByRole("link", { name: "Alert on this" }).waitFor();
  await looks(page, "sql-chart");
  await click("Alert on this", "link");
  await field("One alert for each").selectOption("path");
  await field("Limit").fill("500");
  await page.getByText("Its condition is met now for /slow.").waitFor();
  assert.deepEqual(page.faults.filter((fault) => !/status of (409|503)/.test(fault)), []); // while the view is built
});

test("an alert's preview names every group, and looks back no further than RETAIN", async () => {
  const own = await Node.start();
  await own.sql("CREATE STREAM brief (path TEXT) RETAIN 6h");
  await own.send("brief", [{ path: "" }, { path: null }]);
  const page = await tab(`${own.url}/s/brief/chart?by=path&alert=1`);
  const limit = page.getByRole("textbox", { name: "Limit" }), field = (label) => page.getByLabel(label, { exact: true });
  await limit.fill("0");
  await page.getByText("It would have fired once in the last 6 hours.").waitFor();
  await page.getByText(/^Its condition is met now for (NULL, ""|"", NULL)\.$/).waitFor();
  await field("Condition").selectOption("is absent");
  await page.getByText(/^It would not have fired for (NULL|"") since the data began/).waitFor();
  await page.getByText(/^The data begins at [-\d :]+\. The time before/).waitFor();
  await field("Condition").selectOption("is above");
  await limit.fill("1");
  await limit.press("Escape"); // while the field has a change that it has not reported
  await page.getByRole("dialog").waitFor({ state: "detached" });
  noFaults(page);
  await page.context().close();
});

test("the rate of a stopped counter is right in its last bucket, under Metrics, in the builder and in a tile", async (t) => {
  const node = await Node.start(), end = Math.floor(Date.now() / minute) * minute - 20 * minute;
  const nanos = (ms) => `${ms}000000`;
  // Two hosts count 2 a second each. They are sampled at different times, and stop 3 and 13 seconds into a minute.
  const dataPoints = [3000, 13_000].flatMap((phase) => Array.from({ length: 21 }, (_, i) => ({
    attributes: [{ key: "host", value: { stringValue: `h${phase}` } }], startTimeUnixNano: nanos(end - 6 * minute), timeUnixNano: nanos(end + phase - i * 15_000), asDouble: 720 + phase / 500 - i * 30,
  })));
  const metrics = [{ name: "jobs", sum: { dataPoints, aggregationTemporality: 2, isMonotonic: true } }];
  await node.ask("/v1/metrics", { body: JSON.stringify({ resourceMetrics: [{ scopeMetrics: [{ metrics }] }] }), headers: { "Content-Type": "application/json" } });
  const { page, click, field, reading } = await open(t, `${node.url}/series`);
  await page.getByRole("link", { name: /^jobs until [-\d :]+ · Rate per second 4 \/s/ }).click();
  await reading(/^Rate of jobs.* 4 \/s to 4 \/s, last 4 \/s/);
  await field("Split by").selectOption("attributes.host");
  await reading(/h13000 2 \/s to 2 \/s/);
  await click("Add to dashboard");
  await click("Add");
  await page.locator(".board-tile").getByRole("img", { name: /h3000 2 \/s to 2 \/s/ }).waitFor();
  noFaults(page);
});

test("the times in an alert's message are in the page's zone, and those inside a text stay", async (t) => {
  const node = await Node.start();
  await node.send("jobs", [{ n: 1 }]); // without a stream, the overview only says how to begin
  await node.sql("CREATE ALERT quiet AS SELECT TIMESTAMP '2025-07-01T10:00:00.250Z' AS last_event, 'at=2025-07-01T10:00:00Z' AS example EVERY 1s");
  const { page } = await open(t, `${node.url}/alerts`);
  for (const address of ["/alerts", "/alerts/quiet", "/"]) {
    await visit(page, address);
    await page.getByRole("heading", { name: { "/alerts": "Alerts", "/": "Needs attention" }[address] ?? "quiet", exact: true }).waitFor();
    await page.getByText("last_event=2025-07-01 12:00:00 +02:00, example=at=2025-07-01T10:00:00Z").waitFor();
  }
  noFaults(page);
});
