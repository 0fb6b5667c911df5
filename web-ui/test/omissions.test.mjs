import assert from "node:assert/strict";
import test from "node:test";
import { looks, Node, noFaults, tab } from "./harness.mjs";

test("a flow's screens show its unmatched events, and an admin resends or discards them", async () => {
  const node = await Node.start();
  await node.sql("CREATE STREAM orders (customer INTEGER)");
  await node.sql("CREATE TABLE customers (id INTEGER PRIMARY KEY)");
  await node.sql("CREATE STREAM known AS SELECT o.customer FROM orders o JOIN customers c ON c.id = o.customer");
  await node.sql("INSERT INTO orders VALUES (1), (2), (2)");
  await node.sql("INSERT INTO customers VALUES (2)");
  const page = await tab(`${node.url}/s/known`);
  const confirm = async (verb) => {
    await page.getByRole("button", { name: `${verb} unmatched events` }).click();
    await page.getByRole("dialog").getByRole("button", { name: verb, exact: true }).click();
  };
  await page.getByText("3 with no row in a joined table").waitFor();
  await looks(page, "omissions");
  await confirm("Resend");
  const left = page.getByText("1 with no row in a joined table");
  await left.waitFor();
  await page.goto(`${node.url}/v/known`);
  await confirm("Discard");
  await left.waitFor({ state: "detached" });
  assert.deepEqual((await node.sql("SELECT customer FROM known")).rows, [[2], [2]]);
  noFaults(page);
  await page.context().close();
});
