import assert from "node:assert/strict";
import test from "node:test";
import { accessible, assertWalk, everyLook, looks, Node, noFaults, shot, tab, walk, withoutRefresh } from "./harness.mjs";

const node = await Node.start();
const hour = Math.floor(Date.now() / 3_600_000) * 3_600_000 - 3_600_000;
const at = (minutes) => new Date(hour + minutes * 60_000).toISOString();
await node.sql("CREATE STREAM access (id TEXT, status INTEGER, ts TIMESTAMP, EVENT TIME ts DELAY 0s) PARTITIONS 1");
await node.sql("CREATE MATERIALIZED VIEW by_minute AS SELECT window_start, status, count(*) AS n FROM TUMBLE(access, 1m) GROUP BY window_start, status LATENESS 0s");
await node.sql("CREATE MATERIALIZED VIEW errors_10m AS SELECT window_start, count(*) AS n FROM TUMBLE(access, 10m) WHERE status >= 500 GROUP BY window_start LATENESS 1h");
await node.send("access", Array.from({ length: 60 }, (_, i) => ({ id: String(i), status: i % 3 ? 200 : 500, ts: at(i / 4) })));
await node.send("access", [{ id: "late", status: 200, ts: at(1) }]);

test("the list of views, in every theme and size", async () => {
  await everyLook(`${node.url}/views`, "views", (page) => page.getByRole("link", { name: "by_minute" }).waitFor());
});

test("every number of a view is the server's", async () => {
  const page = await tab(`${node.url}/views`);
  const row = page.getByRole("row", { name: /by_minute/ });
  await row.waitFor();
  const { rows } = await node.sql("SELECT rows, windowed, late FROM sys.views WHERE name = 'by_minute'");
  const [[open]] = (await node.sql("SELECT sum(state = 'open') FROM sys.open_windows WHERE view = 'by_minute'")).rows;
  assert.deepEqual(rows[0].slice(1), [60, 1]);
  const cellsOf = async (one) => Object.fromEntries((await Promise.all([page.locator("[role=columnheader]").allInnerTexts(), one.getByRole("cell").allTextContents()]).then(([names, cells]) => names.map((name, i) => [name.replace(" ↓", ""), cells[i].trim()]))));
  await row.getByText(/ ago$/).waitFor();
  const cells = await cellsOf(row);
  assert.deepEqual([cells.Kind, cells.Rows, cells.Events, cells["Late events"], cells.Open], ["view over access", String(rows[0][0]), "60", "1", String(open)]);
  assert.equal((await cellsOf(page.getByRole("row", { name: /errors_10m/ })))["Filtered out"], "41");
  assert.equal(await page.getByRole("link", { name: "access", exact: true }).count(), 0, "the old address shows only the views");
  await page.getByRole("link", { name: "by_minute" }).click();
  await page.getByRole("heading", { name: "by_minute", level: 1 }).waitFor();
  noFaults(page);
  await page.context().close();
});

test("the keyboard reaches everything", async () => {
  const page = await tab(`${node.url}/views`);
  await page.getByRole("link", { name: "by_minute" }).waitFor();
  assertWalk(await walk(page));
  await page.context().close();
});

test("without a view, the list says what one is, and shows the first when it comes", async () => {
  const empty = await Node.start();
  await empty.send("orders", [{ event_id: "1" }]);
  const page = await tab(`${empty.url}/views`);
  await page.getByText("There are no views yet").waitFor();
  await looks(page, "views-empty");
  await empty.sql("CREATE MATERIALIZED VIEW counted AS SELECT count(*) AS n FROM orders");
  await page.getByRole("link", { name: "counted" }).waitFor();
  await page.context().close();
});

test("a list that fails says so and comes back; a list that was there stays", async () => {
  const failing = await tab(`${node.url}/`, { expectErrors: true });
  await failing.route("**/v1/views", (r) => r.fulfill({ status: 500, contentType: "application/problem+json", body: '{"code":"internal","detail":"the disk is on fire"}' }));
  await failing.goto(`${node.url}/views`);
  await failing.getByText("the disk is on fire").waitFor();
  await accessible(failing);
  await shot(failing, "views-error");
  await withoutRefresh(failing, "**/v1/views", () => failing.getByRole("button", { name: "Try again" }).click());
  await failing.getByRole("link", { name: "by_minute" }).waitFor();
  await failing.route("**/v1/views", (r) => r.abort());
  await failing.locator(".stale-line").waitFor();
  await failing.getByRole("link", { name: "by_minute" }).waitFor();
  noFaults(failing);
  await failing.context().close();
});

test("derived streams and tables are listed once, and lead to their rows and events", async () => {
  const node = await Node.start();
  await node.sql("CREATE STREAM sales (sku TEXT)");
  await node.sql("CREATE TABLE goods (sku TEXT PRIMARY KEY, kind TEXT)");
  await node.sql("CREATE STREAM known AS SELECT s.sku, kind FROM sales s JOIN goods g ON g.sku = s.sku");
  await node.send("goods", [{ sku: "a", kind: "hammer" }]);
  await node.send("sales", [{ sku: "a" }, { sku: "b" }]);
  const page = await tab(`${node.url}/streams?sort=name`);
  await page.getByRole("link", { name: "known" }).waitFor();
  const listed = await page.locator(".rows-box [role=row]").evaluateAll((rows) => rows.map((row) => [0, 1, 7].map((i) => row.children[i].textContent)));
  assert.deepEqual(listed, [["goods", "table", "–"], ["known", "derived stream over sales", "FOREVER"], ["sales", "stream", "FOREVER"]]);
  await page.getByRole("link", { name: "known" }).click();
  await page.getByRole("link", { name: "Show its state" }).click();
  await page.getByText("found no row in a joined table").waitFor();
  await page.goto(`${node.url}/streams?kind=table`);
  await page.getByRole("link", { name: "goods" }).click();
  await page.getByRole("link", { name: "Changes" }).click();
  await page.getByRole("link", { name: "Show its rows" }).click();
  await page.getByRole("cell", { name: "hammer" }).waitFor();
  assert.deepEqual(await page.getByRole("columnheader").allTextContents(), ["Edit", "sku (key)", "kind"]);
  await page.context().close();
});

test("New view offers unique values, and a view shows their sketch as a count", async () => {
  await node.sql("CREATE STREAM visits (who TEXT, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1");
  await node.send("visits", Array.from({ length: 46 }, (_, i) => ({ who: `u${i % 29}`, ts: at(i < 23 ? 0 : 1) })));
  const page = await tab(`${node.url}/views`);
  await page.getByRole("button", { name: "New view" }).click();
  await page.getByLabel("Stream", { exact: true }).selectOption("visits");
  await page.getByLabel("Measure").selectOption("unique values of who");
  await page.getByText(/hll\(who\) AS unique_who/).waitFor();
  await page.getByRole("button", { name: "Create view" }).click();
  await page.getByRole("heading", { name: "visits_totals", level: 1 }).waitFor();
  await page.getByRole("columnheader", { name: "unique_who (unique count)" }).waitFor();
  await page.getByRole("table").getByRole("cell", { name: "23", exact: true }).nth(3).waitFor();
  await page.goto(`${node.url}/v/visits_totals/chart?chart=number`);
  await page.locator(".builder-chart").getByText("29", { exact: true }).waitFor();
  assert.match(await page.locator(".builder-sql pre").textContent(), /hll_count\(hll_merge\(unique_who\)\)/);
  await node.sql("CREATE MATERIALIZED VIEW visits_1h AS SELECT bucket(window_start, '1h') AS hour, hll_merge(unique_who) AS people FROM visits_totals GROUP BY hour KEEP FOREVER");
  await page.goto(`${node.url}/v/visits_1h`);
  await page.getByRole("cell", { name: "29", exact: true }).waitFor();
  await page.getByRole("link", { name: "Chart", exact: true }).click();
  await page.locator(".builder-chart").getByText("29", { exact: true }).first().waitFor();
  noFaults(page);
  await page.context().close();
});

test("New view creates a view without SQL", async () => {
  const page = await tab(`${node.url}/views`);
  await page.getByRole("button", { name: "New view" }).click();
  await page.getByLabel("Stream", { exact: true }).selectOption("access");
  await page.getByLabel("Split by").selectOption("status");
  await page.getByText(/FROM TUMBLE\(access, 1m\)\s+GROUP BY window_start, status/).waitFor();
  await accessible(page);
  await page.getByRole("button", { name: "Create view" }).click();
  await page.getByRole("heading", { name: "access_by_status", level: 1 }).waitFor();
  await page.context().close();
});
