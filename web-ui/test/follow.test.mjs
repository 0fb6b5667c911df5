// After a change, every screen shows what the server has now.
import assert from "node:assert/strict";
import test from "node:test";
import { gzipSync } from "node:zlib";
import { Node, noFaults, shot, tab, until, visit } from "./harness.mjs";
import { modules } from "./modules.mjs";

const node = await Node.start();
const rows = async (statement) => (await node.sql(statement)).rows;
const page = await tab(`${node.url}/manual`, { expectErrors: true });
const button = (name) => page.getByRole("button", { name, exact: true });
const click = async (...names) => {
  for (const name of names) await button(name).last().click();
};
const listed = (count) => until(async () => (await page.locator(".tail-row:visible").count()) === count, `${count} events are listed`);

test("an erasure elsewhere empties the open event, the list and the counts", async () => {
  await node.sql("CREATE STREAM people (who TEXT, n INTEGER) PARTITIONS 1");
  await node.send("people", [{ who: "ann", n: 1 }, { who: "bob", n: 2 }, { who: "ann", n: "x" }, { who: "bob", n: "y" }, { who: "eve", n: "z" }]);
  await node.ask("/v1/streams/people/dead-letters/resend", { body: '{"id":2,"event":"{\\"who\\":\\"eve\\"}"}' });
  await visit(page, "/s/people/p/0/o/0");
  await page.locator(".event").getByText("ann").waitFor();
  await page.locator(".page-head", { hasText: /3 stored.*2 dead letters/ }).waitFor();
  await node.sql("DELETE FROM people WHERE who = 'ann'");
  await page.locator(".event").getByText("Not there").waitFor();
  await page.locator(".page-head", { hasText: /2 stored.*1 dead letter/ }).waitFor();
  await listed(2);
  assert.doesNotMatch(await page.locator("main").innerText(), /\bann\b/);
  await visit(page, "/");
  await page.locator('.top-streams [data-name="dead letters"]', { hasText: /^\s*1$/ }).waitFor();
  await visit(page, "/streams");
  await page.getByRole("row", { name: /^people .* 1$/ }).waitFor();
});

test("dead letters are deleted in their screen", async () => {
  await visit(page, "/dead-letters?in=people&reason=wrong_type&column=n");
  await click("Delete all");
  await page.getByLabel("Type people to confirm").fill("people");
  await page.getByRole("dialog", { name: "Delete 1 dead letter" }).getByRole("button", { name: "Delete", exact: true }).click();
  await page.getByText("This dead letter has been deleted").waitFor();
  assert.deepEqual(await rows("SELECT id FROM people_dead_letters"), [[2]], "the resent one was not listed");
});

test("Delete shows the values that a search matches, and after Read from here offers only the list", async () => {
  await node.sql("CREATE STREAM names (who TEXT) PARTITIONS 2");
  await node.send("names", Array(5).fill({ who: "Anna Berg" }));
  const { next } = JSON.parse((await node.ask("/v1/streams/names/events?from=end&limit=1")).text);
  await node.send("names", [{ who: "Anna Berg" }, { who: "Joanna Berg" }, { who: "Tom" }]);
  await visit(page, `/s/names?${new URLSearchParams({ q: '"Anna Berg"', from: next })}`);
  await listed(2);
  await click("More actions", "Delete these events");
  await button("Delete 2 events").waitFor();
  await page.getByLabel("Also those that are not in the list").check();
  await button("Delete 7 events").waitFor();
  await page.getByRole("region", { name: "Values that match" }).filter({ hasText: /2 different values.*Joanna Berg \(1 time\).*Anna Berg \(6 times\)/ }).waitFor();
  await shot(page, "matching-values");
  await click("Cancel", "More actions", "Download");
  await page.getByRole("button", { name: /^NDJSON/ }).click();
  await page.getByText("Saved 2 events in names.ndjson.").waitFor();
  await click("Done");
});

test("the palette opens a saved query with the defaults of its parameters", async () => {
  const body = JSON.stringify({ sql: "SELECT :least + 1 AS n", parameters: [{ name: "least", type: "INTEGER", default: 41 }] });
  await node.ask("/v1/queries/successor", { method: "PUT", body, headers: { "Content-Type": "application/json" } });
  await page.getByRole("navigation", { name: "Views" }).waitFor();
  await page.keyboard.press("Control+k");
  await page.getByRole("dialog").getByRole("combobox").fill("successor");
  await page.getByRole("dialog").getByText("saved query").click();
  await page.waitForURL(/\/sql\?.*p\.least=41&t\.least=INTEGER&saved=successor/);
});

test("Find searches tables, their changes and views", async () => {
  for (const statement of [
    "CREATE TABLE users (id INTEGER PRIMARY KEY, mail TEXT)",
    "INSERT INTO users VALUES (1, 'zoe@example.com')",
    "CREATE MATERIALIZED VIEW mails AS SELECT mail, count(*) AS n FROM users GROUP BY 1",
  ]) await node.sql(statement);
  await until(async () => (await node.ask("/v1/sql", { body: "SELECT * FROM mails" })).status === 200, "the view is built");
  await visit(page, "/find?q=zoe@example.com");
  await page.getByText("1 event contains zoe@example.com. It was stored. 2 rows of tables and views contain it.").waitFor();
  assert.deepEqual((await page.getByRole("region", { name: "Rows of tables and views" }).locator("a.name").allTextContents()).sort(), ["mails", "users"]);
  await shot(page, "find-rows");
});

test("a column that is added for a heading of a gzip file reads it, and a value that does not fit is marked", async () => {
  await node.sql("CREATE STREAM sales (id TEXT) PARTITIONS 1");
  await visit(page, "/s/sales/send");
  await page.locator("input[type=file]").setInputFiles({ name: "sales.csv.gz", mimeType: "application/gzip", buffer: gzipSync("id,Rabatt\na,5\nb,viel\n") });
  await click("Send 2 events");
  await listed(2);
  await visit(page, "/s/sales/schema");
  await click("Add column");
  await page.getByLabel("Name", { exact: true }).fill("rabatt");
  await page.getByLabel("Type", { exact: true }).selectOption("Exact number");
  await click("Save");
  await page.getByRole("dialog").waitFor({ state: "detached" });
  await node.send("sales", [{ id: "c", rabatt: 7 }]);
  assert.deepEqual(await rows("SELECT id, CAST(rabatt AS INTEGER) FROM sales ORDER BY 1"), [["a", 5], ["b", null], ["c", 7]]);
  await visit(page, "/s/sales");
  await listed(3);
  await page.locator(".tail-row", { has: page.locator(".unfit", { hasText: "NULL" }), hasText: "viel" }).waitFor();
  assert.equal(await page.locator(".unfit").count(), 1);
  await shot(page, "unfit");
});

test("a new stream takes a DATE with its format as the event time, which is then fixed", async () => {
  await visit(page, "/streams");
  await click("New stream");
  await page.getByLabel("Name", { exact: true }).fill("days");
  await page.getByLabel("Name of column 1").fill("day");
  await page.getByLabel("Type of column 1").selectOption("Date");
  await page.getByLabel("Its format").fill("%d/%m/%Y");
  await click("Create the stream");
  await page.waitForURL(/\/s\/days\/send/);
  await node.send("days", [{ day: "02/03/2026" }]);
  assert.deepEqual(await rows("SELECT day FROM days"), [["2026-03-02"]]);
  await visit(page, "/s/days/schema");
  await click("Edit day");
  assert.equal(await page.getByLabel("Format", { exact: true }).isEditable(), false);
  await click("Cancel");
  noFaults(page);
});

test("a saved search follows the rename of its column", async () => {
  const { savedPath } = await modules(node.url, ["sql/saved.tsx"]);
  await node.sql("CREATE STREAM calls (ms INTEGER, who TEXT)");
  const cases = [
    ["search('ms:5 o''neil')", { q: "ms:5 o'neil", as: "search" }, { q: "took:5 o'neil", as: "search" }],
    ["(_append_time >= ago('1h')) AND (ms > 1 AND who = 'ms') AND (ms < 9)", { range: "1h", q: "ms > 1 AND who = 'ms'", as: "sql", where: "ms < 9" }, { range: "1h", q: "took > 1 AND who = 'ms'", as: "sql", where: "took < 9" }],
    ["ms > 1 AND (ms < 9)", { where: "ms > 1 AND (ms < 9)" }, { where: "took > 1 AND (took < 9)" }],
    ["(ms > 1) AND (ms < 9)", { q: "(ms > 1) AND (ms < 9)", as: "sql" }, { q: "(took > 1) AND (took < 9)", as: "sql" }],
    ["(_append_time > ago('1h')) AND (ms < 9)", { where: "(_append_time > ago('1h')) AND (ms < 9)" }, { where: "(_append_time > ago('1h')) AND (took < 9)" }],
    ["who = 'a'", { q: "who = 'a'", as: "sql" }, { q: "who = 'a'", as: "sql" }],
  ];
  for (const [i, [where, search]] of cases.entries()) {
    const body = JSON.stringify({ sql: `SELECT * FROM calls WHERE ${where} ORDER BY _append_time DESC LIMIT 200`, display: { stream: "calls", search: String(new URLSearchParams(search)) } });
    await node.ask(`/v1/queries/s${i}`, { method: "PUT", body, headers: { "Content-Type": "application/json" } });
  }
  await node.sql("ALTER STREAM calls RENAME COLUMN ms TO took");
  for (const [i, [, , expected]] of cases.entries())
    assert.deepEqual(Object.fromEntries(new URL(savedPath(JSON.parse((await node.ask(`/v1/queries/s${i}`)).text)), node.url).searchParams), expected);
});
