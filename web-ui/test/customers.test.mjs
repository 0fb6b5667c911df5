// The preview of a query and of a dashboard as one customer, links that show all customers, and per-customer keys.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import test from "node:test";
import { accessible, Node, noFaults, shot, tab } from "./harness.mjs";

const node = await Node.start();
await node.sql("CREATE STREAM orders (shop INTEGER, total INTEGER) PER CUSTOMER (shop)");
await node.send("orders", [{ shop: 7, total: 11 }, { shop: 8, total: 500 }]);
const total = "SELECT sum(total) AS total FROM orders";

async function choose(page, customer) {
  await page.getByLabel("as customer").fill(customer);
  await page.keyboard.press("Enter");
}

test("a dashboard shows the rows of the customer that is chosen", async () => {
  await node.sql(`CREATE DASHBOARD sales AS '${JSON.stringify({ title: "Sales", tiles: [{ title: "Total", sql: total }] })}'`);
  const page = await tab(`${node.url}/dashboards/sales`);
  const shows = (text) => page.locator(".big-value").getByText(text, { exact: true }).waitFor();
  await shows("511");
  await choose(page, "7");
  await shows("11");
  assert.equal(new URL(page.url()).searchParams.get("customer"), "7");
  await accessible(page);
  await choose(page, "");
  await shows("511");
  noFaults(page);
  await page.context().close();
});

test("a query runs again for the customer that is chosen", async () => {
  const page = await tab(`${node.url}/sql?q=${encodeURIComponent(total)}`);
  await page.getByText("511", { exact: true }).first().waitFor();
  await choose(page, "8");
  await page.getByText("500", { exact: true }).first().waitFor();
  noFaults(page);
  await page.context().close();
});

test("sharing says that a link shows all customers, and a preview offers a token instead", async () => {
  await node.sql(`CREATE DASHBOARD shared AS '${JSON.stringify({ title: "Sales", tiles: [{ title: "Total", sql: total }] })}'`);
  const page = await tab(`${node.url}/dashboards/shared?customer=7`);
  const dialog = page.getByRole("dialog");
  const press = (name) => page.getByRole("button", { name, exact: true }).click();
  await press("Share");
  await dialog.getByText('"customers":["7"]').waitFor();
  assert.equal(await dialog.getByRole("button", { name: /link|all customers/ }).count(), 0);
  await accessible(page);
  await shot(page, "share-preview");
  await press("Done");

  await choose(page, "");
  await press("Share");
  await dialog.getByText("A link shows the rows of all customers.").waitFor();
  await shot(page, "share-all-customers");
  await press("Share the rows of all customers");
  const link = await dialog.locator(".snippet pre").textContent();
  await press("Done");

  const guest = await tab(link, { expectErrors: true });
  await guest.locator(".big-value").getByText("511", { exact: true }).waitFor();
  await guest.goto(`${link}&customer=7`);
  await guest.getByText("a link cannot be limited to a customer").waitFor();
  await guest.goto(`${link}&weir.customer=7`);
  await guest.getByText("a link cannot be limited to a customer").waitFor();
  await press("Share");
  await press("Revoke the link");
  await dialog.waitFor({ state: "detached" });
  noFaults(page);
  for (const one of [page, guest]) await one.context().close();
});

test("the keys screen adds a per-customer key, and shows it as one", async () => {
  const locked = await Node.start({ env: { WEIR_AUTH_KEYS: `ops:admin:${createHash("sha256").update("ops").digest("hex")}` } });
  const page = await tab(`${locked.url}/keys`, { first: (p) => p.addInitScript(() => sessionStorage.setItem("weir.key", "ops")) });
  await page.getByRole("button", { name: "New key" }).click();
  await page.getByLabel("Name").fill("backend");
  await page.getByLabel("Per customer").check();
  await shot(page, "new-per-customer-key");
  await page.getByRole("button", { name: "Add the key" }).click();
  const secret = await page.locator(".access-secret").textContent();
  const headers = { Authorization: `Bearer ${secret}` };
  await page.getByRole("button", { name: "Done" }).click();
  await page.getByText("reader of all streams, per customer").waitFor();
  await shot(page, "per-customer-key");
  const statuses = ["", "&customer=7"].map(async (end) => (await fetch(`${locked.url}/v1/sql?query=SELECT+1${end}`, { headers })).status);
  assert.deepEqual(await Promise.all(statuses), [403, 200]);
  noFaults(page);

  const backend = await tab(`${locked.url}/streams`, { expectErrors: true });
  await backend.getByLabel("API key").fill(secret);
  await backend.keyboard.press("Enter");
  await backend.locator(".keybox").getByText("is per customer").waitFor();
  assert.ok(!(await backend.evaluate(() => sessionStorage.getItem("weir.key"))));
  for (const one of [page, backend]) await one.context().close();
});
