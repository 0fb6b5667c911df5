// Deleting one person's events in the page.
import assert from "node:assert/strict";
import test from "node:test";
import { looks, Node, noFaults, tab, visit } from "./harness.mjs";

const node = await Node.start();
const rows = async (statement) => (await node.sql(statement)).rows;
const person = "o'<b>Neil";
await node.sql("CREATE STREAM orders (customer TEXT, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1");
await node.sql("CREATE MATERIALIZED VIEW spent AS SELECT customer, count(*) AS n FROM orders GROUP BY customer");
await node.send("orders", [2020, 2021, 2022].flatMap((year) => [person, "c9", "c10"].map((customer) => ({ customer, ts: `${year}-06-01T00:00:00Z` }))));

test("the events of a filter are counted, and then deleted", async () => {
  const page = await tab(`${node.url}/s/orders?from_ms=${Date.parse("2022-01-01")}`);
  const button = (name) => page.getByRole("button", { name, exact: true });
  await button("More actions").click();
  assert.ok(await button("Delete these events").isDisabled(), "there is no filter");
  await button("customer").click();
  await button(`Only ${person}`).click();
  await button("More actions").click();
  await button("Delete these events").click();
  assert.ok(await button("Delete 1 event").isDisabled());
  await page.getByRole("row", { name: /^spent .*not reached: add CASCADE/ }).waitFor();
  await page.getByLabel("Also outside the chosen time range").check();
  await page.getByLabel("computed from them").selectOption("CASCADE");
  await page.getByRole("row", { name: /^spent view 1/ }).waitFor();
  await page.getByText("DELETE FROM orders WHERE customer = 'o''<b>Neil' CASCADE").waitFor();
  await looks(page, "delete");
  assert.deepEqual(await rows("SELECT count(*) FROM orders"), [[9]]);
  await page.getByLabel("Type orders to confirm").fill("orders");
  await button("Delete 3 events").click();
  await page.getByRole("dialog", { name: "Deleted 3 events" }).getByRole("row", { name: /backup/ }).waitFor();
  await looks(page, "deleted");
  await button("Done").click();
  await page.waitForURL((url) => !url.searchParams.has("where"));
  for (const relation of ["orders", "spent"]) assert.deepEqual(await rows(`SELECT DISTINCT customer FROM ${relation} ORDER BY 1`), [["c10"], ["c9"]]);

  // The server's own row, as it is while its node is down.
  await page.route("**/v1/sql*", (route) => route.continue({ postData: route.request().postData().replace("WHERE NOT done", "WHERE done") }));
  await visit(page, "/activity");
  await page.getByRole("region", { name: "Unfinished deletions" }).getByText("DELETE FROM orders WHERE customer = ?").waitFor();
  await looks(page, "deletions");
  noFaults(page);
  await page.context().close();
});

test("the SQL screen asks before a DELETE, and keeps no copy of it", async () => {
  const page = await tab(`${node.url}/sql`);
  await page.locator("main textarea").fill("DELETE FROM orders WHERE customer = 'c10'");
  await page.keyboard.press("Control+Enter");
  await page.getByRole("button", { name: /REBUILD/ }).click();
  await page.getByRole("dialog").getByText(/^This removes 3 of 6 rows of orders/).waitFor();
  await page.getByRole("button", { name: "Run it" }).click();
  await page.locator(".grid-table td").first().waitFor();
  for (const relation of ["orders", "spent"]) assert.deepEqual(await rows(`SELECT DISTINCT customer FROM ${relation}`), [["c9"]]);
  assert.doesNotMatch(await page.evaluate(() => JSON.stringify([location.href, { ...localStorage }, { ...sessionStorage }])), /c10/);
  noFaults(page);
  await page.context().close();
});

test("a wrong import is taken out of the totals, and a closed window is spared", async () => {
  await node.sql("CREATE STREAM pay (n INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1");
  await node.sql("CREATE MATERIALIZED VIEW paid AS SELECT sum(n) AS n FROM pay");
  await node.sql("CREATE MATERIALIZED VIEW billed AS SELECT window_start, sum(n) AS n FROM TUMBLE(pay, 1h) GROUP BY 1 EMIT FINAL");
  await node.sql("INSERT INTO pay VALUES (100, '2020-01-01'), (8, '2020-01-02')");
  const page = await tab(`${node.url}/s/pay?where=${encodeURIComponent("n = 100")}`);
  const button = (name) => page.getByRole("button", { name, exact: true });
  for (const name of ["More actions", "Delete these events"]) await button(name).click();
  await page.getByLabel("Type pay to confirm").fill("pay");
  assert.ok(await button("Delete 1 event").isDisabled(), "nothing is chosen for the flows");
  await page.getByLabel("computed from them").selectOption("REBUILD");
  await button("Keep the results of billed, and correct the others").click();
  await button("Delete 1 event").click();
  await button("Done").click();
  await assert.rejects(rows("SELECT n FROM billed"), /billed has been incomplete/);
  await node.sql("ALTER MATERIALIZED VIEW billed ACCEPT DELETED EVENTS");
  assert.deepEqual(await rows("SELECT paid.n, billed.n FROM paid, billed"), [[8, 100]]);
  noFaults(page);
  await page.context().close();
});

test("the dialog shows the warnings about its condition", async () => {
  await node.send("visits", [{ user: "ann" }]);
  const page = await tab(`${node.url}/s/visits?where=${encodeURIComponent("usr IS NULL")}`);
  for (const name of ["More actions", "Delete these events"]) await page.getByRole("button", { name, exact: true }).click();
  await page.getByRole("dialog").getByText(/reads a member of payload.*did you mean user\?/).waitFor();
  await page.getByRole("dialog").getByText(/this DELETE would be refused.*did you mean user\?/).waitFor();
  noFaults(page);
  await page.goto(`${node.url}/s/visits?where=${encodeURIComponent("customer_id IS NULL")}`);
  for (const name of ["More actions", "Delete these events"]) await page.getByRole("button", { name, exact: true }).click();
  await page.getByLabel("Type visits to confirm").fill("visits");
  await page.getByRole("button", { name: "Delete 1 event", exact: true }).click();
  await page.getByRole("dialog").getByRole("alert").getByText("payload ->> '$.customer_id'").waitFor();
  assert.deepEqual(await rows("SELECT count(*) FROM visits"), [[1]]);
  await page.context().close();
});
