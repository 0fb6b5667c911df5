import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import test from "node:test";
import { looks, Node, noFaults, tab } from "./harness.mjs";

test("an admin sees usage, changes and refusals; a reader sees only usage", async () => {
  const entry = (name, role) => `${name}:${role}:${createHash("sha256").update(name).digest("hex")}`;
  const node = await Node.start({ env: { WEIR_AUTH_KEYS: [entry("ops", "admin"), entry("till", "sender"), entry("bi", "reader")].join() } });
  const statement = "CREATE STREAM orders (id TEXT /* <b>bold</b> */)";
  await node.ask("/v1/sql", { key: "ops", body: statement });
  await node.ask("/v1/streams/orders/events", { key: "till", body: '[{"id":"1"},{"id":"2"}]' });
  await node.ask("/v1/streams", { key: "till" });
  const open = (key) => tab(`${node.url}/activity`, { expectErrors: true, first: (page) => page.addInitScript((k) => sessionStorage.setItem("weir.key", k), key) });
  const page = await open("ops");
  await page.getByText(statement).waitFor();
  const till = (of) => of.getByRole("region", { name: "Usage by key" }).getByRole("row", { name: /till/ });
  assert.match(await till(page).innerText(), /till\s+2\s+23 B/);
  await looks(page, "activity");
  await page.getByRole("button", { name: "Refusals" }).click();
  await page.getByRole("region", { name: "Audit trail" }).getByRole("row", { name: /refused till .*\/v1\/streams role/ }).waitFor();
  noFaults(page);
  await page.context().close();
  const other = await open("bi");
  await other.getByText("sys.audit needs the role admin").waitFor();
  await till(other).waitFor();
  await other.context().close();
});
