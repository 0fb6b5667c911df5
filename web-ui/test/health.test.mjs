import test from "node:test";
import { looks, Node, noFaults, tab } from "./harness.mjs";

test("a stopped view shows on an open dashboard, in the pipeline, and on the screen of what reads it", async () => {
  const node = await Node.start({ env: { WEIR_CONNECTIONS: '{ lake = { url = "file:///nonexistent/weir-lake" } }' } });
  for (const statement of [
    "CREATE TABLE items (id INTEGER PRIMARY KEY, k INTEGER)",
    "CREATE MATERIALIZED VIEW pairs AS SELECT count(*) AS n FROM (SELECT id, repeat('x', iif(id = 1001, 60000, 0)) AS pad FROM items) a, json_each('[' || repeat('0,', iif(a.id = 1001, 1000, 0)) || '0]') e WHERE e.key <= length(a.pad) SEMANTICS 11",
    "CREATE MATERIALIZED VIEW doubled AS SELECT 2 * n AS n FROM pairs",
    "CREATE STREAM imports (n INTEGER)",
    "CREATE SOURCE drops FROM lake('*.csv') INTO imports",
    "PAUSE SOURCE drops",
  ]) await node.sql(statement);
  const tiles = [{ title: "Doubled", sql: "SELECT n FROM doubled", display: { refresh: "1d" } }, { title: "Items", sql: "SELECT count(*) FROM items" }];
  await node.ask("/v1/dashboards/shop", { method: "PUT", body: JSON.stringify({ title: "Shop", tiles }), headers: { "Content-Type": "application/json" } });
  const page = await tab(`${node.url}/dashboards/shop`);
  await page.locator("[data-state=fresh]", { hasText: "Doubled" }).waitFor();
  await node.sql("INSERT INTO items SELECT value, 1 FROM generate_series(1, 1001)");
  await page.locator("[data-state=old]", { hasText: /doubled has been out of date since .* the view pairs has stopped/ }).waitFor();
  await page.locator("[data-state=fresh]", { hasText: "Items" }).waitFor();
  await looks(page, "health-tile");
  await page.goto(`${node.url}/pipeline`);
  await page.locator(".slow > .flow-step", { hasText: /doubled.*is out of date because of pairs/ }).waitFor();
  await looks(page, "health-pipeline");
  await page.goto(`${node.url}/v/doubled`);
  await page.locator(".headline", { hasText: /These rows are out of date.*pairs/ }).waitFor();
  await page.goto(`${node.url}/sql?q=${encodeURIComponent("SELECT n + 4711 AS shown FROM doubled")}`);
  await page.getByRole("button", { name: "Run" }).first().click();
  await page.locator(".headline", { hasText: /These rows are out of date.*pairs/ }).waitFor();
  await page.getByRole("cell", { name: "4711" }).waitFor();
  await page.goto(`${node.url}/s/imports`);
  await page.locator(".headline", { hasText: /These rows are behind.*RESUME SOURCE drops/ }).waitFor();
  await looks(page, "health-stream");
  await node.sql("DROP SOURCE drops");
  await page.getByText("These rows are behind").waitFor({ state: "detached" });
  noFaults(page);
  await page.context().close();
});
