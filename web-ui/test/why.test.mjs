import assert from "node:assert/strict";
import test from "node:test";
import { looks, Node, noFaults, tab, until } from "./harness.mjs";

test("Why? draws an event's way through the pipeline, from the event and from Find", async () => {
  const node = await Node.start();
  await node.sql("CREATE STREAM orders (id INTEGER, status TEXT) PARTITIONS 1");
  await node.sql("CREATE STREAM paid AS SELECT * FROM orders WHERE status = 'paid'");
  await node.sql("CREATE STREAM ids AS SELECT id FROM orders");
  await node.sql("CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM ids");
  await until(async () => (await node.sql("SELECT 1 FROM sys.views WHERE state <> 'live'")).rows.length === 0, "the builds");
  await node.send("orders", [{ id: 4711, status: "<b>PAID</b>" }, { id: "x4712" }]);
  const page = await tab(`${node.url}/s/orders/p/0/o/0`);
  const dialog = page.getByRole("dialog", { name: "Where is this event?" });
  await page.getByRole("button", { name: "Why?" }).click();
  await dialog.getByText("status = 'paid' is false: status is '<b>PAID</b>'").waitFor();
  assert.match(await dialog.locator("li li li").textContent(), /counted.*total.*n is now 1/);
  await looks(page, "why");
  await page.goto(`${node.url}/find?q=x4712`);
  await page.getByRole("button", { name: "Why?" }).click();
  await dialog.getByText(/^rejected at/).waitFor();
  noFaults(page);
  await page.context().close();
});
