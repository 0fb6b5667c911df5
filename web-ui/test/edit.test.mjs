// The editors of a table's columns and of a view's SQL: they show the plan, and only then change the server.
import assert from "node:assert/strict";
import test from "node:test";
import { looks, Node, noFaults, tab, until } from "./harness.mjs";

const node = await Node.start();
test.after(() => node.end());
const rows = async (statement) => (await node.sql(statement)).rows;
await node.sql(`CREATE TABLE products (sku TEXT PRIMARY KEY, price INTEGER NOT NULL CHECK (price IN (5, 7, 9)), "old, unused" TEXT DEFAULT '(x')`);
await node.sql("INSERT INTO products VALUES ('a', 5, 'p'), ('b', 7, 'q')");
await node.sql("CREATE MATERIALIZED VIEW prices AS SELECT sku, price FROM products");
await node.sql("CREATE STREAM sales (sku TEXT, pieces INTEGER)");
await node.sql("INSERT INTO sales VALUES ('a', 1), ('a', 2)");
await node.sql("CREATE MATERIALIZED VIEW sold AS SELECT sku, count(*) AS n FROM sales GROUP BY sku");
await node.sql("CREATE VIEW best AS SELECT sku FROM sold WHERE n > 1");

async function editor(at, opener) {
  const page = await tab(node.url + at, { expectErrors: true });
  const click = (name) => page.getByRole("button", { name, exact: true }).click();
  await click(opener);
  return { page, click, field: (label) => page.getByRole("dialog").getByLabel(label, { exact: true }), plan: page.getByRole("region", { name: "The plan" }) };
}

test("a table's columns are renamed, added and dropped after the plan was shown", async () => {
  const { page, click, field, plan } = await editor("/s/products/schema", "Edit columns");
  await click("Show the plan");
  await plan.getByText("Nothing would change.").waitFor();
  await field("Drop price").check();
  await click("Show the plan");
  await plan.getByText(/prices reads the column price/).waitFor();
  assert.equal(await page.getByRole("button", { name: "Apply the plan" }).count(), 0);
  await field("Drop price").uncheck();
  await plan.waitFor({ state: "detached" });
  await field("Name of sku").fill("code");
  await field("Drop old, unused").check();
  await click("Add a column");
  await field("Name of new column 1").fill("stock");
  await field("Type of new column 1").selectOption("INTEGER");
  await field("Default of new column 1").fill("0");
  await click("Show the plan");
  await plan.getByText("ALTER TABLE products RENAME COLUMN sku TO code").waitFor();
  await plan.getByText("These depend on it, and stay: view prices.").waitFor();
  assert.deepEqual(await rows("SELECT * FROM products ORDER BY 1"), [["a", 5, "p"], ["b", 7, "q"]]);
  await looks(page, "edit-table");
  await click("Apply the plan");
  await page.getByRole("dialog").waitFor({ state: "detached" });
  await page.getByRole("cell", { name: "stock", exact: true }).waitFor();
  assert.deepEqual(await rows("SELECT code, price, stock FROM products ORDER BY 1"), [["a", 5, 0], ["b", 7, 0]]);
  noFaults(page);
  await page.context().close();
});

test("a view's SQL is replaced after the plan was shown", async () => {
  const { page, click, field, plan } = await editor("/v/sold/definition", "Edit SQL");
  const sql = await field("SQL").inputValue();
  assert.equal(sql, "CREATE MATERIALIZED VIEW sold AS\n  SELECT sku, count(*) AS n\n  FROM sales\n  GROUP BY sku");
  await field("SQL").fill(sql.replace("GROUP BY", "GROUP"));
  await click("Show the plan");
  await page.getByRole("alert").filter({ hasText: "BY" }).waitFor();
  await field("SQL").fill(sql.replace("count(*) AS n", "sum(pieces) AS pieces").replace("GROUP", "WHERE pieces > 0 GROUP"));
  await click("Show the plan");
  await plan.getByText("rebuild sold").waitFor();
  await plan.getByText("The rows of sold are computed again and may differ, because its SELECT has changed.").waitFor();
  await plan.getByText(/it would no longer work/).waitFor();
  assert.deepEqual(await rows("SELECT * FROM sold"), [["a", 2]]);
  await looks(page, "edit-view");
  await click("Apply the plan");
  await page.getByRole("dialog").waitFor({ state: "detached" });
  await until(async () => (await rows("SELECT * FROM sold"))[0][1] === 3, "the rebuilt view");
  noFaults(page);
  await page.context().close();
});

test("another SELECT of a derived stream asks what becomes of its events", async () => {
  await node.sql("CREATE STREAM doubled AS SELECT pieces * 2 AS pieces FROM sales");
  const { page, click, field, plan } = await editor("/v/doubled/definition", "Edit SQL");
  await field("SQL").fill((await field("SQL").inputValue()).replace("* 2", "* 3"));
  await click("Show the plan");
  await plan.getByText(/add REBUILD at the end/).waitFor();
  await field("Stored events").selectOption("REBUILD");
  await page.getByLabel(/CONSUMERS FROM NOW/).check();
  await click("Show the plan");
  await plan.getByText("rebuild doubled").waitFor();
  await click("Apply the plan");
  await page.getByRole("dialog").waitFor({ state: "detached" });
  assert.deepEqual(await rows("SELECT pieces FROM doubled ORDER BY 1"), [[3], [6]]);
  noFaults(page);
  await page.context().close();
});
