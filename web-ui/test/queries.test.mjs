import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import test from "node:test";
import { accessible, assertWalk, everyLook, Node, noFaults, shot, tab, walk } from "./harness.mjs";

const node = await Node.start();
const put = (name, sql, description = "") => node.ask(`/v1/queries/${name}`, { method: "PUT", body: JSON.stringify({ sql, description }), headers: { "Content-Type": "application/json" } });
const stored = async (name) => JSON.parse((await node.ask(`/v1/queries/${name}`)).text);

test("none yet: where to begin, in every look", async () => {
  await everyLook(`${node.url}/queries`, "queries-empty", (page) => page.getByRole("heading", { name: "No query is saved yet" }).waitFor());
});

test("a query is saved from the editor, found, run, edited, and deleted only when that is meant", async () => {
  const page = await tab(`${node.url}/sql?q=${encodeURIComponent("SELECT 6 * 7 AS answer")}`, { expectErrors: true });
  await page.locator(".grid-table").waitFor();
  await page.getByRole("button", { name: "Save", exact: true }).click();
  await page.getByRole("dialog", { name: "Save the query" }).waitFor();
  const save = page.getByRole("dialog", { name: "Save the query" });
  await page.keyboard.type("the_answer");
  await accessible(page);
  await shot(page, "queries-save");
  await save.getByLabel("Description").fill("to everything");
  await page.keyboard.press("Enter");
  await save.waitFor({ state: "detached" });
  assert.deepEqual([(await stored("the_answer")).sql, (await stored("the_answer")).description], ["SELECT 6 * 7 AS answer", "to everything"]);
  await page.getByRole("link", { name: "Saved", exact: true }).click();
  await page.getByRole("link", { name: "Run the_answer" }).click();
  await page.locator(".grid-table tbody", { hasText: "42" }).waitFor();
  await page.goto(`${node.url}/queries`);
  await page.getByRole("button", { name: "Edit the_answer" }).click();
  await page.getByRole("dialog").getByLabel("SQL").fill("SELECT 43 AS answer");
  await page.getByRole("dialog").getByRole("button", { name: "Save" }).click();
  await page.locator(".queries-sql", { hasText: "43" }).waitFor();
  await page.getByRole("button", { name: "Delete the_answer" }).click();
  await page.getByRole("dialog", { name: "Delete the_answer?" }).waitFor();
  await accessible(page);
  await page.keyboard.press("Enter"); // its name was not typed
  assert.ok(await page.getByRole("button", { name: "Delete it" }).isDisabled());
  assert.equal((await stored("the_answer")).sql, "SELECT 43 AS answer");
  await page.keyboard.type("the_answer");
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name: "No query is saved yet" }).waitFor();
  noFaults(page);
  await page.context().close();
});

test("a name that is taken is said before it is replaced; a bad one is refused in words", async () => {
  await put("mine", "SELECT 1", "first");
  const page = await tab(`${node.url}/sql?q=${encodeURIComponent("SELECT 2")}`, { expectErrors: true });
  await page.locator(".grid-table").waitFor();
  await page.getByRole("button", { name: "Save", exact: true }).click();
  await page.getByRole("dialog", { name: "Save the query" }).waitFor();
  await page.keyboard.type("mine");
  await page.keyboard.press("Enter");
  await page.getByText("A query with this name exists").waitFor();
  assert.equal((await stored("mine")).sql, "SELECT 1");
  await page.getByRole("button", { name: "Replace it" }).click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
  assert.equal((await stored("mine")).sql, "SELECT 2");
  await page.getByRole("button", { name: "Save", exact: true }).click();
  await page.getByRole("dialog", { name: "Save the query" }).waitFor();
  await page.keyboard.type("-bad");
  await page.keyboard.press("Enter");
  await page.getByRole("dialog").getByRole("alert").waitFor();
  noFaults(page);
  await page.context().close();
});

test("the list, in every look; it is searched, and the search is in the address", async () => {
  await put("by_country", "SELECT country, count(*) AS n\nFROM orders\nGROUP BY 1\nORDER BY 2 DESC", "where they come from");
  await put("newest", "SELECT * FROM orders ORDER BY _append_time DESC LIMIT 100", "");
  await everyLook(`${node.url}/queries`, "queries", (page) => page.getByRole("heading", { name: "by_country" }).waitFor());
  const page = await tab(`${node.url}/queries`);
  await page.getByRole("searchbox", { name: "Find a query" }).fill("come from");
  await page.getByText(/^1 of \d queries/).waitFor();
  assert.equal(new URL(page.url()).searchParams.get("find"), "come from");
  await page.reload();
  await page.getByText(/^1 of \d queries/).waitFor();
  assertWalk(await walk(page));
  noFaults(page);
  await page.context().close();
});

test("who may only read can run a query, but not save it", async () => {
  const digest = createHash("sha256").update("read-me").digest("hex");
  const locked = await Node.start({ args: ["--config", "weir.toml"], files: { "weir.toml": `[auth]\nkeys = [{ name = "r", role = "reader", sha256 = "${digest}" }]\n` } });
  const page = await tab(`${locked.url}/sql?q=SELECT%201`, { expectErrors: true });
  await page.getByLabel("API key", { exact: true }).fill("read-me");
  await page.keyboard.press("Enter");
  await page.getByRole("button", { name: "Log out" }).waitFor();
  await page.locator(".grid-table td").first().waitFor();
  await page.getByRole("button", { name: "Save", exact: true }).waitFor({ state: "detached" });
  noFaults(page);
  await page.context().close();
});
