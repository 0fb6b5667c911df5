// Questions that the page answers without typed SQL, each in at most eight clicks.
import assert from "node:assert/strict";
import test from "node:test";
import { accessible, looks, Node, noFaults, tab, until, visit } from "./harness.mjs";

const node = await Node.start();
const ago = (minutes) => new Date(Date.now() - minutes * 60_000).toISOString();
await node.sql("CREATE STREAM requests (id TEXT, visitor TEXT, path TEXT, status INTEGER, duration_ms REAL, ts TIMESTAMP, EVENT TIME ts, DEDUP KEY (id) WITHIN 1h) PARTITIONS 1");
await node.sql("CREATE MATERIALIZED VIEW requests_1m AS SELECT window_start, count(*) AS n FROM TUMBLE(requests, 1m) GROUP BY window_start LATENESS 1m");
await node.sql("CREATE STREAM orders (visitor TEXT, cents INTEGER)");
const paths = ["/", "/search", "/checkout", "/<img src=x onerror=alert(1)>"];
await node.send("requests", Array.from({ length: 800 }, (_, i) => ({
  id: `r${i}`, visitor: `v${620 + (i % 99)}`, path: paths[i % 4], status: 200, duration_ms: (i % 4 === 2 && i > 640 ? 400 : 40) + (i % 7), ts: ago((800 - i) / 16), agent: "curl",
})));
await node.send("requests", [{ id: "late", visitor: "v624", path: "/", status: 200, duration_ms: 40, ts: ago(45) }]);
await node.send("orders", [{ visitor: "v6240", cents: 1 }, { visitor: "v624", cents: "12 EUR" }]);

// A tab, and a click that counts.
async function visitor(at, options) {
  const page = await tab(node.url + at, options);
  let clicks = 0;
  const click = (name, role = "button") => {
    assert.ok(++clicks <= 8, "at most eight clicks");
    return page.getByRole(role, { name, exact: typeof name === "string" }).first().click();
  };
  const end = () => {
    noFaults(page);
    return page.context().close();
  };
  return { page, click, end };
}

test("why one customer's order is missing", async () => {
  const { page, click, end } = await visitor("/streams");
  await page.getByRole("link", { name: "requests" }).first().waitFor();
  await page.keyboard.press("Control+k");
  await page.getByRole("combobox", { name: "Go to" }).fill("v624");
  await page.keyboard.press("Enter");
  await page.getByText("11 events contain v624. One is a dead letter.").waitFor();
  await page.getByText('$.cents: expected INTEGER, got "12 EUR"').waitFor();
  await page.getByRole("row", { name: /stored, but late.*requests_1m/ }).waitFor();
  await page.getByText(/Searched: orders 0 of 1 · requests 10 of 801 · dead letters 1 of 1 · late rows 1 of 1 · rows of tables and views 0 of \d+\. All of the last 24 hours was read/).waitFor();
  await looks(page, "find");
  await click("Fix and resend", "link");
  await page.locator(".letters").getByText('cents: "12 EUR"').waitFor();
  await end();
});

test("a search can be cancelled, and says what it did not read", async () => {
  const { page, click, end } = await visitor("/streams", { first: (p) => p.route("**/requests/histogram?*", () => undefined) });
  await click(/Ctrl K|Go to/);
  await page.getByRole("combobox", { name: "Go to" }).fill("v624");
  await page.keyboard.press("Enter");
  await page.getByText("Searching requests").waitFor();
  await click("Cancel");
  await page.getByText("The search is incomplete.").waitFor();
  await page.getByText("Cancelled before the end of requests").waitFor();
  await end();
});

test("which path got slow in the last ten minutes", async () => {
  const { page, click, end } = await visitor("/streams");
  await click("requests", "link");
  await click("What changed?");
  assert.match(await page.locator(".changes li").first().textContent(), /^path \/checkout mean of duration_ms \d\d\S* → [34]\d\d/);
  await looks(page, "compare");
  await click("Only path /checkout");
  await page.getByText("Too few events to compare").waitFor();
  await end();
});

test("columns follow the schema; a heading filters, hides, and proposes a view", async () => {
  const { page, click, end } = await visitor("/s/requests");
  await page.getByRole("option", { name: /<img src=x.*agent=curl/ }).first().waitFor();
  assert.deepEqual(await page.locator(".tail-head button:not(.time)").allTextContents(), ["id", "visitor", "path", "status", "duration_ms", "other fields"]);
  await click("status");
  await click("Hide column");
  assert.deepEqual(new URL(page.url()).searchParams.getAll("column"), ["id", "visitor", "path", "duration_ms"]);
  await click("path");
  await page.getByRole("row", { name: /^\/search 200 25/ }).waitFor();
  await looks(page, "top-values");
  await click("Without /search");
  await page.getByText("601 events match").waitFor();
  await click("path");
  await click("Count by path");
  await page.getByText("WHERE path IS NOT '/search'").waitFor();
  await accessible(page);
  await click("Create view");
  await page.waitForURL(/\/v\/requests_by_path$/);
  assert.deepEqual((await node.sql("SELECT sum(events) FROM requests_by_path")).rows, [[601]]);
  await end();
});

test("when the errors of one path began", async () => {
  const begin = Date.parse("2026-01-31T12:00:00Z"), broken = "/pay'; <b>--";
  await node.sql("CREATE STREAM web (path TEXT, status INTEGER, ts TIMESTAMP, EVENT TIME ts)");
  // "/" always has errors. The other path has had them since 13:10.
  await node.send("web", Array.from({ length: 600 }, (_, i) => ({ path: i % 2 ? "/" : broken, status: i % 10 === 1 || (i >= 420 && i % 2 === 0) ? 503 : 200, ts: begin + i * 10_000 })));
  const { page, click, end } = await visitor("/streams");
  await click("web", "link");
  await click("path");
  await click(`Only ${broken}`);
  await click("status");
  await click("Only 503");
  await page.getByText("90 events match").waitFor();
  await page.getByText("none before 2026-01-31 13:10:00").waitFor();
  await page.getByRole("option", { name: broken }).first().waitFor();
  await page.evaluate(() => scrollTo(0, 0));
  await looks(page, "errors-began");
  await page.goBack();
  await page.getByText("300 events match").waitFor();
  await end();
});

test("the slowest trace and its logs", async () => {
  const [slow, quick] = ["a".repeat(32), "b".repeat(32)];
  const begin = BigInt(Date.now() - 60_000) * 1_000_000n, nano = (ms) => String(begin + BigInt(ms * 1e6));
  const attribute = (key, stringValue) => ({ key, value: { stringValue } });
  const stack = attribute("exception.stacktrace", "Timeout: <img src=x>\n  at call (bank.js:41)");
  const span = (traceId, id, parent, name, from, to, more) => ({ traceId, spanId: id.repeat(16), parentSpanId: parent.repeat(16), name, kind: 2, startTimeUnixNano: nano(from), endTimeUnixNano: nano(to), ...more });
  const otlp = async (path, body) => assert.equal((await node.ask(path, { body: JSON.stringify(body), headers: { "Content-Type": "application/json" } })).status, 200);
  const resource = (name) => ({ attributes: [attribute("service.name", name)] });
  await otlp("/v1/traces", { resourceSpans: [
    { resource: resource("pay'<b>"), scopeSpans: [{ spans: [span(slow, "3", "1", "charge", 100, 2300, { status: { code: 2, message: "no answer" }, events: [{ name: "exception", attributes: [stack] }] })] }] },
    { resource: resource("shop"), scopeSpans: [{ spans: [span(quick, "4", "0", "GET /", 0, 9, { kind: 1 }), span(quick, "5", "6", "render", 1, 2, { kind: 1 }), span(slow, "2", "1", "read the cart", 0.5, 90, { kind: 1 }), span(slow, "1", "", "POST /checkout", 0, 2400)] }] },
  ] });
  const log = (traceId, stringValue, more) => ({ traceId, timeUnixNano: nano(2290), severityNumber: 17, body: { stringValue }, ...more });
  await otlp("/v1/logs", { resourceLogs: [{ resource: resource("shop"), scopeLogs: [{ logRecords: [log(slow, "the bank is silent", { attributes: [stack] }), log(quick, "of another trace")] }] }] });

  const { page, click, end } = await visitor("/streams");
  await click("Traces", "link");
  await page.getByRole("row", { name: /^shop 2 0 1.20 s/ }).waitFor();
  await page.getByRole("region", { name: "Newest failed requests" }).getByText("no answer").waitFor();
  const slowest = page.getByRole("region", { name: "Slowest requests" }).getByRole("link");
  await until(async () => String(await slowest.allTextContents()) === "POST /checkout,charge,GET /", "the slowest first");
  await looks(page, "traces");
  await click("pay'<b>");
  await until(async () => String(await slowest.allTextContents()) === "charge", "of one service");
  await click("charge", "link");
  const logs = page.getByRole("region", { name: "Logs" });
  await logs.getByText("the bank is silent").waitFor();
  assert.equal(await logs.getByRole("listitem").count(), 1);
  await page.locator(".span-line").first().waitFor();
  assert.deepEqual(await page.locator(".span-line").evaluateAll((all) => all.map((e) => e.ariaLabel)), ["level 1, starts after 0 s", "level 2, starts after 500 µs", "level 2, starts after 100 ms"]);
  await click(/charge/);
  for (const lines of [logs.locator(".lines"), page.locator(".tree .lines")]) assert.equal(await lines.innerText(), stack.value.stringValue);
  await page.evaluate(() => scrollTo(0, 0));
  await looks(page, "trace");
  await click("Open in the stream", "link");
  await click(/the bank is silent/, "option");
  await click(slow, "link");
  await page.getByRole("heading", { name: "POST /checkout" }).waitFor();
  await visit(page, `/traces/${quick}`);
  await page.getByText("Incomplete: no parent for 1 span").waitFor();
  await page.getByRole("button", { name: /render \(parent missing\)/ }).waitFor();
  await end();
});

test("a CSV file becomes a chart, and a schema", async () => {
  const { page, click, end } = await visitor("/s/", { expectErrors: true });
  await page.getByText("Choose a file").waitFor();
  const csv = `day;Country name;total\n${Array.from({ length: 30 }, (_, i) => `2026-03-${10 + (i >> 1)};${i % 2 ? "DE" : '"F;R"'};${i}.5\n`).join("")}`;
  await page.evaluate((text) => {
    const dataTransfer = new DataTransfer();
    dataTransfer.items.add(new File([text], "Sales.csv"));
    document.body.dispatchEvent(new DragEvent("drop", { dataTransfer, bubbles: true, cancelable: true }));
  }, csv);
  await click("Declare the columns of this new stream", "checkbox");
  await page.getByText("The rows do not expire").waitFor();
  await page.getByText("Dry run: 30 events would be stored.").waitFor();
  await page.getByRole("row", { name: "2026-03-10 F;R 0.5" }).waitFor();
  assert.equal((await node.ask("/v1/streams/sales")).status, 404);
  await click("Send 30 events");
  await click("Country name");
  await click("Chart mean of total");
  await page.getByRole("img", { name: /Mean of total by Country name.*F;R/ }).waitFor();
  await page.goBack();
  await click("Declare columns");
  await page.getByText("ADD COLUMN country_name TEXT FROM '$.\"Country name\"'").waitFor();
  await looks(page, "declare");
  await click("Add the columns");
  await page.getByRole("button", { name: "country_name", exact: true }).waitFor();
  assert.deepEqual((await node.sql("SELECT count(day), sum(total) FROM sales")).rows, [[30, 450]]);
  await end();
});

test("a CSV file goes into a table, whose rows do not expire and whose changes are listed", async () => {
  await node.sql("CREATE TABLE prices (sku TEXT PRIMARY KEY, cost REAL)");
  const { page, click, end } = await visitor("/s/prices/send");
  await page.locator("input[type=file]").setInputFiles({ name: "prices.csv", mimeType: "text/csv", buffer: Buffer.from("sku;cost\nMUG-1;4.5\nPOT-2;18\n") });
  await page.getByText("The other rows stay, and rows do not expire.").waitFor();
  await click("Send 2 events");
  await page.getByText("Stored 2 events").first().waitFor();
  assert.deepEqual((await node.sql("SELECT sum(cost) FROM prices")).rows, [[22.5]]);
  await node.send("prices", [{ sku: "MUG-1", cost: 5.25 }]);
  await visit(page, "/s/prices");
  const changes = page.getByRole("listbox", { name: "Events of prices" });
  await changes.getByText("4.5", { exact: true }).waitFor();
  await changes.getByText("5.25", { exact: true }).waitFor();
  await click("sku");
  await page.getByRole("dialog").getByText("POT-2").waitFor();
  await end();
});

test("a dead letter, and all like it", async () => {
  await node.sql("CREATE STREAM access (n INTEGER, status INTEGER)");
  await node.send("access", [{ n: -1, status: "?" }, ...Array.from({ length: 74 }, (_, n) => ({ n, status: "OK" }))]);
  const { page, click, end } = await visitor("/dead-letters?stream=access");
  await click("wrong_type");
  await click("Fix and resend");
  await until(() => page.evaluate(() => document.activeElement.selectionEnd - document.activeElement.selectionStart === 4), "the wrong value is selected");
  await page.keyboard.type("200");
  await click("Dry run");
  await click("Resend");
  await page.getByText('73 more have status "OK". Set it to 200 in all of them?').waitFor();
  await click("Dry run");
  await page.getByText("Dry run: 73 would be stored.").waitFor();
  await page.evaluate(() => scrollTo(0, 0));
  await looks(page, "similar");
  await click("Resend 73");
  await until(async () => (await page.locator(".letters li").count()) === 1, "resent letters leave the list");
  assert.deepEqual((await node.sql("SELECT count(DISTINCT n), count(*), max(status) FROM access")).rows, [[74, 74, 200]]);
  await click("Resent (74)");
  await page.getByLabel("Search dead letters").fill('"n":41');
  await page.keyboard.press("Enter");
  await page.getByText('1 dead letter was resent and contains "n":41.').waitFor();
  await end();
});
