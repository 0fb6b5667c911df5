// Editing a row of a table in the page.
import assert from "node:assert/strict";
import test from "node:test";
import { looks, Node, noFaults, tab, visit } from "./harness.mjs";

const node = await Node.start();
const rows = async (statement) => (await node.sql(statement)).rows;
await node.sql("CREATE TABLE prices (sku TEXT, shop INTEGER, name TEXT, price DECIMAL(8, 2) CHECK (price > 0), stock INTEGER, note TEXT, tags JSON, PRIMARY KEY (sku, shop))");
await node.sql("CREATE MATERIALIZED VIEW shops AS SELECT shop, count(*) AS n FROM prices GROUP BY shop");
await node.send("prices", [1, 2].map((shop) => ({ sku: "o'1", shop, name: " Mug\n", price: 9.5, stock: 3, note: "old", tags: ["a"] })));

test("a row is edited, and its other columns keep what another client wrote", async () => {
  const page = await tab(`${node.url}/v/prices`);
  const save = page.getByRole("button", { name: "Save", exact: true });
  await page.getByRole("button", { name: "Edit row o'1, 2" }).click();
  assert.ok(await save.isDisabled());
  await node.sql("UPDATE prices SET stock = 7");
  await page.getByLabel("price", { exact: true }).fill("-1");
  await page.getByLabel("note is NULL").check();
  await page.getByLabel("tags", { exact: true }).fill('{"b": "<i>"}');
  await save.click();
  await page.getByRole("alert").getByText(/CHECK \(price > 0\)/).waitFor();
  assert.match(page.faults.pop(), /400/);
  await looks(page, "edit-row");
  await page.getByLabel("price", { exact: true }).fill("12.25");
  await save.click();
  await page.getByRole("cell", { name: "12.25" }).waitFor();
  assert.deepEqual(await rows("SELECT shop, name, CAST(price AS TEXT), stock, note, tags FROM prices ORDER BY shop"),
    [[1, " Mug\n", "9.50", 7, "old", ["a"]], [2, " Mug\n", "12.25", 7, null, { b: "<i>" }]]);

  await page.getByRole("button", { name: "Edit row o'1, 1" }).click();
  await node.send("prices", [{ sku: "o'1", shop: 1, _deleted: true }]);
  await page.getByLabel("stock", { exact: true }).fill("1");
  await save.click();
  await page.getByRole("alert").getByText("has been deleted").waitFor();
  await page.getByRole("button", { name: "Cancel" }).click();

  await visit(page, "/v/shops");
  await page.getByRole("heading", { name: "shops" }).waitFor();
  await page.locator(".live-rows td").first().waitFor();
  assert.equal(await page.getByRole("button", { name: /^Edit row/ }).count(), 0);
  noFaults(page);
  await page.context().close();
});
