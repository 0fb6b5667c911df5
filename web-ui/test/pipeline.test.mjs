import assert from "node:assert/strict";
import test from "node:test";
import { looks, Node, tab } from "./harness.mjs";

test("the pipeline has the edges of sys.lineage, and the view that lags stands out", async () => {
  const node = await Node.start();
  const page = await tab(`${node.url}/pipeline`);
  await page.getByRole("heading", { name: "Nothing flows yet" }).waitFor();
  for (const name of ["even", "uneven"]) {
    await node.sql(`CREATE STREAM ${name} (k INTEGER, ts TIMESTAMP, EVENT TIME ts DELAY 5s) PARTITIONS 2 BY k`);
    await node.sql(`CREATE MATERIALIZED VIEW ${name}_1m AS SELECT window_start, count(*) AS n FROM TUMBLE(${name}, 1m) GROUP BY 1`);
    await node.send(name, Array.from({ length: 20 }, (_, k) => ({ k, ts: "2025-01-01T10:00:00Z" })));
  }
  await node.send("uneven", [{ k: 1, ts: "2025-01-01T10:10:00Z" }]);
  await page.locator(".slow > .flow-step", { hasText: /lag 10 m 05 s.*uneven_1m/ }).waitFor();
  assert.equal(await page.locator(".slow").count(), 1);
  const drawn = await page.locator(".flow li").evaluateAll((all) => all.map((li) => [li.parentElement.closest("li")?.querySelector("a").title ?? null, li.querySelector("a").title]));
  const { rows } = await node.sql("SELECT source, target FROM sys.lineage");
  assert.deepEqual(drawn.sort(), rows.sort());
  assert.deepEqual(rows, [[null, "even"], [null, "uneven"], ["even", "even_1m"], ["uneven", "uneven_1m"]]);
  await looks(page, "pipeline");
  await page.context().close();
});

test("the overview's pipeline reaches to the sinks, and one that cannot write stands out", async () => {
  const node = await Node.start({ env: { WEIR_CONNECTIONS: '{ lake = { url = "file:///nonexistent/weir-lake" } }' } });
  await node.send("orders", [{ a: 1 }]);
  await node.sql("CREATE SINK history FROM orders INTO lake('orders') EVERY 10ms");
  const page = await tab(`${node.url}/`);
  await page.getByRole("region", { name: "Pipeline" }).locator(".slow > .flow-step", { hasText: /history.*sink · cannot write to lake/ }).waitFor();
  await page.getByRole("link", { name: "show all" }).click();
  await page.getByText("One sink lags.").waitFor();
  await page.context().close();
});
