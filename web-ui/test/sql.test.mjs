import assert from "node:assert/strict";
import fs from "node:fs";
import test from "node:test";
import { accessible, assertWalk, everyLook, narrow, Node, noFaults, onPhoneAndLaptop, saved, shot, tab, visit, walk } from "./harness.mjs";

const node = await Node.start();
await node.sql("CREATE STREAM orders (id TEXT, country TEXT, cents INTEGER, big INTEGER, note TEXT, at TIMESTAMP, raw JSON FROM '$.raw', EVENT TIME at, DEDUP KEY (id) WITHIN 1h)");
const countries = ["DE", "FR", "IN", "US"];
await node.send("orders", Array.from({ length: 3000 }, (_, i) => `{"id":"o${i}","country":"${countries[i % 4]}","cents":${(i * 37) % 5000},"big":9223372036854775807,"note":${i === 0 ? '"a, \\"b\\"\\nc"' : i === 1 ? '""' : i === 2 ? "null" : '"plain"'},"at":"2026-05-18T10:${String(Math.floor(i / 60) % 60).padStart(2, "0")}:${String(i % 60).padStart(2, "0")}Z","raw":{"b": 1.0,"a":1712238412889623552,"a":2}}`));
await node.sql("CREATE MATERIALIZED VIEW orders_1m AS SELECT window_start, country, count(*) AS n, sum(cents) AS cents FROM TUMBLE(orders, 1m) GROUP BY window_start, country");
const at = (q, more = "") => `${node.url}/sql?q=${encodeURIComponent(q)}${more}`;
const perCountry = "SELECT window_start, country, cents FROM orders_1m ORDER BY 1, 2";
const editor = (page) => page.getByRole("textbox", { name: "SQL" });
const outcome = (page, text) => page.locator("section[aria-label=Result] .panel-head", { hasText: text }).waitFor();
const done = (page) => page.locator("section[aria-label=Result] .status.ok, section[aria-label=Result] .status.err").first().waitFor();

test("nothing asked yet: examples from the catalog, in every look", async () => {
  await everyLook(`${node.url}/sql`, "sql-empty", (page) => page.getByRole("button", { name: /The newest events of orders/ }).waitFor());
});

test("a table is listed as one and its preview runs; every system table of the manual is listed", async () => {
  const own = await Node.start();
  await own.sql("CREATE TABLE countries (code TEXT PRIMARY KEY, name TEXT)");
  await own.sql("CREATE STREAM visits (code TEXT)");
  await own.send("countries", [{ code: "DE", name: "Germany" }]);
  const page = await tab(`${own.url}/sql`);
  await page.getByRole("button", { name: /The newest events of visits/ }).waitFor();
  const manual = fs.readFileSync(new URL("../manual/system-tables.md", import.meta.url), "utf8");
  assert.deepEqual(await page.locator(".sql-table[aria-label^='sys.']").allTextContents(), manual.match(/(?<=^\| `)sys\.\w+/gm).sort());
  await page.getByTitle("countries, table").click();
  await page.getByRole("button", { name: "Preview", exact: true }).click();
  await page.locator(".grid-table tbody tr", { hasText: "Germany" }).waitFor();
  noFaults(page);
  await page.context().close();
});

test("rows, in every look", async () => {
  await everyLook(at("SELECT id, country, cents, big, note, at, raw -- all of it\nFROM orders\nWHERE country IN ('DE', 'FR')\nORDER BY id"), "sql-rows", async (page) => {
    await page.locator(".grid-table tbody tr", { hasText: "DE" }).first().waitFor();
    await outcome(page, "1,500 rows");
  });
});

test("a chart by the types of the result, in every look; it is in the address", async () => {
  await everyLook(at(perCountry, "&view=chart"), "sql-chart", (page) => page.locator(".picture .chart-box canvas").first().waitFor());
  const page = await tab(at("SELECT country, sum(cents) AS cents FROM orders GROUP BY 1 ORDER BY 2 DESC"));
  await page.getByRole("button", { name: "Chart" }).click();
  await page.getByRole("list", { name: "cents" }).waitFor();
  assert.equal(new URL(page.url()).searchParams.get("view"), "chart");
  const [{ rows }] = [await node.sql("SELECT sum(cents) FROM orders GROUP BY country ORDER BY 1 DESC")];
  assert.deepEqual(await page.locator(".tally b").allTextContents(), rows.map((r) => r[0].toLocaleString("en")));
  await shot(page, "sql-bars");
  await accessible(page);
  noFaults(page);
  await page.context().close();
});

test("what a chart draws and how long a statement may take are in the address, unless they are as always", async () => {
  const page = await tab(at("SELECT window_start, country, n, cents, cents AS n FROM orders_1m ORDER BY 1, 2", "&view=chart"));
  const select = (p, name) => p.getByRole("combobox", { name });
  const more = () => Object.fromEntries([...new URL(page.url()).searchParams].filter(([name]) => !["q", "view"].includes(name)));
  await select(page, "Value").selectOption("cents");
  assert.deepEqual(more(), { y: "cents" });
  await select(page, "Split by").selectOption("nothing");
  await page.getByText("Several rows have the same time").waitFor();
  await select(page, "Value").selectOption("n_2");
  await select(page, "Timeout").selectOption("1 m");
  assert.deepEqual(more(), { y: "n_2", by: "-", timeout_ms: "60000" });
  const asked = [];
  const other = await tab(page.url(), { first: (p) => p.on("request", (r) => r.url().endsWith("/v1/sql") && asked.push(r.postData())) });
  await other.getByText("Several rows have the same time").waitFor();
  const shown = (name) => select(other, name).evaluate((e) => e.selectedOptions[0].textContent);
  assert.deepEqual([await shown("Value"), await shown("Split by"), await shown("Timeout")], ["n_2", "nothing", "1 m"]);
  assert.ok(asked.some((body) => body.includes('"timeout_ms":60000')));
  await select(page, "Split by").selectOption("country");
  await select(page, "Timeout").selectOption("10 s");
  assert.deepEqual(more(), { y: "n_2" });
  await select(page, "Axis").selectOption("country");
  await page.getByRole("list", { name: "N, cents and n 2 by country", exact: true }).waitFor();
  assert.deepEqual(more(), { x: "country" });
  for (const p of [page, other]) {
    noFaults(p);
    await p.context().close();
  }
});

test("a mistake is shown where it is, to the eye and to the ear, in every look", async () => {
  const wrong = "SELECT id, 'ü' AS u\nFROM orders\nWHERE contry = 'DE'";
  await everyLook(at(wrong), "sql-fault", (page) => page.getByText("Line 3, column 7: no such column: contry").waitFor(), { expectErrors: true });
  const page = await tab(at(`SELECT 1;\n${wrong}`), { expectErrors: true });
  await outcome(page, "1 row");
  await editor(page).focus();
  await page.keyboard.press("Control+End");
  await page.keyboard.press("Control+Enter");
  await page.getByText("Line 4, column 7").waitFor();
  assert.equal(await page.locator(".editor-paint .fault").textContent(), "contry");
  assert.equal(await editor(page).getAttribute("aria-invalid"), "true");
  await page.getByRole("button", { name: "Explain" }).click();
  await page.getByText("Line 4, column 7").waitFor();
  noFaults(page);
  await page.context().close();
});

test("completion knows tables, their columns and functions, by the keyboard alone, and undo takes it back", async () => {
  const page = await tab(`${node.url}/sql`);
  let release;
  const asked = new Promise((resolve) => (release = resolve));
  await page.route("**/v1/sql*", async (route) => {
    if (route.request().postData()?.includes("LIMIT 0")) await asked;
    await route.continue();
  });
  await page.getByRole("button", { name: "orders", exact: true }).waitFor();
  await editor(page).focus();
  await page.keyboard.type("select cou");
  const list = page.getByRole("listbox", { name: "Completions" });
  await list.getByRole("option", { name: /count\(/ }).waitFor();
  await page.keyboard.press("Tab");
  await page.keyboard.type("*) from ord");
  await list.getByRole("option", { name: /^orders stream/ }).waitFor();
  await accessible(page);
  await shot(page, "sql-completion");
  await page.keyboard.press("Tab");
  assert.equal(await editor(page).inputValue(), "select count(*) from orders");
  await page.keyboard.type(" where ");
  await page.keyboard.press("Control+Space");
  release(); // the columns come behind the question
  await list.getByRole("option", { name: /^cents integer, orders/ }).waitFor();
  await page.keyboard.type("ce");
  await page.keyboard.press("ArrowDown");
  await page.keyboard.press("ArrowUp");
  await page.keyboard.press("Enter");
  assert.equal(await editor(page).inputValue(), "select count(*) from orders where cents");
  await page.keyboard.press("Control+z");
  assert.equal(await editor(page).inputValue(), "select count(*) from orders where ce");
  await page.keyboard.press("End");
  await page.keyboard.type("nts > 10");
  assert.equal(await editor(page).inputValue(), "select count(*) from orders where cents > 10");
  await page.keyboard.press("Control+Enter");
  await outcome(page, "1 row");
  assert.equal(new URL(page.url()).searchParams.get("q"), "select count(*) from orders where cents > 10");
  noFaults(page);
  await page.context().close();
});

test("integers of 64 bits, key order, doubles of keys and empty texts are as they were sent, on the page and in every file", async () => {
  const q = "SELECT id, big, note, raw FROM orders WHERE id IN ('o0', 'o1', 'o2') ORDER BY id";
  const page = await tab(at(q));
  await outcome(page, "3 rows");
  assert.equal(await page.locator(".grid-table tbody td").nth(1).textContent(), "9223372036854775807");
  await page.getByRole("button", { name: "Row 1, open" }).click();
  const dialog = page.getByRole("dialog", { name: "Row 1" });
  assert.match(await dialog.textContent(), /"b": 1\.0,\s*"a": 1712238412889623552,\s*"a": 2/);
  assert.match(await dialog.textContent(), /a, "b"\nc/);
  await accessible(page);
  await shot(page, "sql-row");
  await page.keyboard.press("Escape");
  const file = async (name) => (await saved(page, () => page.getByRole("button", { name: `Download as ${name}` }).click())).text;
  const raw = '{"b": 1.0,"a":1712238412889623552,"a":2}';
  const quotedRaw = `"${raw.replaceAll('"', '""')}"`;
  assert.equal(await file("CSV"), `\uFEFFid,big,note,raw\r\no0,9223372036854775807,"a, ""b""\nc",${quotedRaw}\r\no1,9223372036854775807,"",${quotedRaw}\r\no2,9223372036854775807,,${quotedRaw}\r\n`);
  const served = await node.ask("/v1/sql?format=ndjson", { body: q, headers: { "Content-Type": "text/plain" } });
  assert.equal(await file("NDJSON"), served.text, "as the server writes it");
  assert.deepEqual(JSON.parse(await file("JSON")).map((r) => r.id), ["o0", "o1", "o2"]);
  noFaults(page);
  await page.context().close();
});

// limit: Queries: rows of a result
test("the page shows the first rows of a long result, and its download has all of them or saves nothing", async () => {
  const page = await tab(at("SELECT n FROM generate_series(1, 12345) n"));
  await page.getByText("these are only its first 10,000 rows").waitFor();
  const file = await saved(page, () => page.getByRole("button", { name: "Download as CSV" }).click());
  assert.deepEqual(file.text.trim().split("\r\n").slice(1).map(Number), Array.from({ length: 12_345 }, (_, i) => i + 1));
  noFaults(page);
  await page.context().close();
  const failing = await tab(at("SELECT CASE n WHEN 12000 THEN abs(n - 12001 - 9223372036854775807) END AS v, printf('%.200c', 'x') AS t FROM generate_series(1, 12345) n"));
  let files = 0;
  failing.on("download", () => files++);
  await failing.getByRole("button", { name: "Download as CSV" }).click();
  await failing.getByText("Nothing was saved").waitFor();
  assert.equal(files, 0);
  await failing.context().close();
});

test("a hundred thousand rows come and scroll with few of them in the document; the limit says that there is more", async () => {
  const q = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 200000) SELECT n, n * 2 AS twice FROM c";
  const page = await tab(at(q, "&rows=100000"));
  await page.getByText("The result was cut at the row limit").waitFor();
  assert.equal(await page.locator("section[aria-label=Result] b.num").getAttribute("title"), "100,000");
  assert.equal(await page.locator(".grid-table").getAttribute("aria-rowcount"), "100001", "the last rows are there before anybody scrolls");
  await page.locator(".grid-box").evaluate((e) => (e.scrollTop = e.scrollHeight));
  await page.getByRole("button", { name: "Row 100000, open" }).waitFor();
  assert.ok((await page.locator(".grid-table tr").count()) < 60);
  await page.getByRole("button", { name: "Row 100000, open" }).focus();
  await page.keyboard.press("ArrowUp");
  await page.waitForFunction(() => document.activeElement.textContent === "99999");
  await page.keyboard.press("Home");
  await page.waitForFunction(() => document.activeElement.textContent === "1");
  noFaults(page);
  await page.context().close();
});

test("a long query says how long it runs, and Escape ends it", async () => {
  const page = await tab(at("WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 2000000000) SELECT max(n) FROM c", "&timeout_ms=600000"), { expectErrors: true });
  await page.getByRole("button", { name: "Cancel" }).waitFor();
  await page.locator(".pulse").waitFor();
  await editor(page).focus();
  await page.keyboard.press("Escape");
  await outcome(page, "cancelled after");
  noFaults(page);
  await page.context().close();
});

test("a query that runs into its deadline is asked once, and the page says what became of it", async () => {
  const asked = async () => (await node.ask("/metrics")).text.match(/^weir_http_requests_total\{code="(408|504)".*$/gm) ?? [];
  assert.deepEqual(await asked(), []);
  const shorter = (route) => route.continue({ postData: route.request().postData().replace('"timeout_ms":60000', '"timeout_ms":300') });
  const page = await tab(`${node.url}/sql`, { expectErrors: true, first: (p) => p.route("**/v1/sql", shorter) });
  await page.getByRole("button", { name: "orders", exact: true }).waitFor(); // there are connections now, to be used again
  await visit(page, `/sql?timeout_ms=60000&q=${encodeURIComponent("WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT max(n) FROM c")}`);
  await outcome(page, "stopped at its time limit");
  assert.deepEqual(await asked(), ['weir_http_requests_total{code="504",route="sql"} 1']);
  await shot(page, "sql-deadline");
  noFaults(page);
  await page.context().close();
});

test("Escape cancels wherever the focus is; a menu that it closes costs no query", async () => {
  const page = await tab(at("WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT max(n) FROM c", "&timeout_ms=600000"), { expectErrors: true });
  const running = page.getByRole("button", { name: "Cancel" });
  await running.waitFor();
  await page.getByRole("button", { name: "Copy as" }).click();
  await page.keyboard.press("Escape");
  await page.locator(".menu-box").waitFor({ state: "detached" });
  assert.ok(await running.isVisible());
  await page.evaluate(() => document.activeElement.blur());
  await page.keyboard.press("Escape");
  await outcome(page, "cancelled after");
  noFaults(page);
  await page.context().close();
});

test("a link never changes anything; what deletes asks for the name", async () => {
  await node.send("doomed", [{ event_id: "1" }]);
  const page = await tab(at("DROP STREAM doomed"));
  await page.getByRole("button", { name: "doomed", exact: true }).waitFor();
  assert.equal((await node.ask("/v1/streams/doomed")).status, 200);
  await page.getByRole("button", { name: "Run", exact: true }).click();
  const dialog = page.getByRole("dialog", { name: "This changes the server" });
  await dialog.waitFor();
  await accessible(page);
  await shot(page, "sql-danger");
  assert.equal(await dialog.getByRole("button", { name: "Run it" }).isDisabled(), true);
  await page.keyboard.type("doomed");
  await page.keyboard.press("Enter");
  await outcome(page, "done in");
  assert.equal((await node.ask("/v1/streams/doomed")).status, 404);
  await page.getByRole("button", { name: "doomed", exact: true }).waitFor({ state: "detached" });
  noFaults(page);
  await page.context().close();
});

test("earlier statements are kept in this browser; copy as says the statement in three ways", async () => {
  const page = await tab(at("SELECT 41 + 1 AS answer"));
  await done(page);
  await page.getByRole("heading", { name: "SQL" }).click();
  await page.keyboard.press("h");
  const dialog = page.getByRole("dialog", { name: "Earlier statements" });
  await dialog.getByText("SELECT 41 + 1 AS answer").waitFor();
  await accessible(page);
  await page.keyboard.press("Escape");
  await page.getByRole("button", { name: "Copy as" }).click();
  await page.getByRole("button", { name: /^weir/ }).click();
  assert.equal(await page.evaluate(() => navigator.clipboard.readText()), `weir sql 'SELECT 41 + 1 AS answer' --server ${node.url}`);
  noFaults(page);
  await page.context().close();
});

test("explain shows the plan", async () => {
  const page = await tab(at("SELECT count(*) FROM orders"));
  await done(page);
  await page.getByRole("button", { name: "Explain" }).click();
  await page.locator(".sql-plan", { hasText: "scan orders" }).waitFor();
  await shot(page, "sql-plan");
  noFaults(page);
  await page.context().close();
});

test("the keyboard reaches everything, wide and narrow", async () => {
  for (const size of [undefined, narrow]) {
    const page = await tab(at(perCountry), { size });
    await done(page);
    assertWalk(await walk(page));
    await page.context().close();
  }
});

test("Enter keeps what was typed, and a new row limit runs the query again", async () => {
  const page = await tab(`${node.url}/sql?rows=1000`);
  await page.getByRole("button", { name: "orders", exact: true }).waitFor();
  const typed = "SELECT id AS n\n, cents AS c\nFROM orders\nORDER BY n\n";
  await editor(page).focus();
  await page.keyboard.type(typed);
  assert.equal(await editor(page).inputValue(), typed);
  await page.keyboard.press("Control+Enter");
  await outcome(page, "1,000 rows");
  await page.getByLabel("Row limit").selectOption("10000");
  await outcome(page, "3,000 rows");
  noFaults(page);
  await page.context().close();
});

test("a query's parameters have fields, are saved with their types and defaults, and become a tile's variables", async () => {
  const page = await tab(at("SELECT count(*) AS n FROM orders WHERE country IN (:Countries) AND cents >= :least", "&view=chart&chart=number"), { expectErrors: true });
  const click = (name) => page.getByRole("button", { name, exact: true }).click();
  const counts = (countries, least) => page.locator(".big-value", { hasText: new RegExp(`^${Array.from({ length: 3000 }).filter((_, i) => i % 4 < countries && (i * 37) % 5000 >= least).length} `) }).waitFor();
  const stored = async () => (({ parameters, max_age }) => ({ parameters, max_age }))(JSON.parse((await node.ask("/v1/queries/large")).text));
  await done(page);
  await page.getByLabel("Type of Countries").selectOption("TEXT[]");
  await page.getByLabel(":Countries").fill("DE, FR");
  await page.getByLabel(":least").fill("4000");
  await page.keyboard.press("Enter");
  await counts(2, 4000);
  assert.equal(await page.getByLabel("Type of least").inputValue(), "INTEGER", "a number is no text");
  await onPhoneAndLaptop(page, "sql-parameters");
  await click("Save");
  await page.getByRole("dialog").getByLabel("Name").fill("large");
  await page.getByLabel("Default of :Countries").fill("DE");
  await page.getByLabel("Default of :least").fill("1000");
  await onPhoneAndLaptop(page, "sql-save-parameters");
  await page.keyboard.press("Enter");
  await page.getByRole("dialog").waitFor({ state: "detached" });
  const parameters = [{ name: "Countries", type: "TEXT[]", default: ["DE"] }, { name: "least", type: "INTEGER", default: 1000 }];
  assert.deepEqual((await stored()).parameters, parameters);

  // Saving it again keeps what the dialog does not show.
  const whole = { parameters: [parameters[0], { ...parameters[1], checks: [":least > 0"] }], max_age: "5s" };
  const body = JSON.stringify({ ...whole, sql: await editor(page).inputValue(), display: { chart: "number" } });
  assert.equal((await node.ask("/v1/queries/large", { method: "PUT", body, headers: { "Content-Type": "application/json" } })).status, 200);
  await visit(page, "/queries");
  await page.getByRole("link", { name: "Run large" }).click();
  await counts(1, 1000);
  for (const name of ["Save", "Replace it"]) await click(name);
  await page.getByRole("dialog").waitFor({ state: "detached" });
  assert.deepEqual(await stored(), whole);

  for (const name of ["Add to dashboard", "Add"]) await click(name);
  await page.waitForURL(/dashboards/);
  await counts(1, 1000);
  await page.getByLabel("least").fill("4000");
  await page.keyboard.press("Enter");
  await counts(1, 4000);
  noFaults(page);
  await page.context().close();
});

test("a new tile opens with the query's :from and :to in the query's zone, also if it reads only one of them", async () => {
  const own = await Node.start();
  await own.sql("CREATE STREAM hours (at TIMESTAMP, n INTEGER, EVENT TIME at)");
  await own.send("hours", Array.from({ length: 96 }, (_, n) => ({ at: new Date(Date.UTC(2025, 0, 1, n, 30)).toISOString(), n })));
  const page = await tab(`${own.url}/sql`);
  // The hours that each query selects: Auckland is 13 hours ahead in January, and Los Angeles is 8 behind.
  for (const [zone, where, values, hours] of [
    ["Pacific/Auckland", "at BETWEEN :from AND :to", { "p.from": "2025-01-02", "p.to": "2025-01-03 06:00" }, "11 to 40"],
    ["America/Los_Angeles", "at >= :from", { "p.from": "2025-01-03" }, "56 to 95"],
    ["America/Los_Angeles", "at <= :to", { "p.to": "2025-01-02T00:00:00Z" }, "0 to 23"],
    ["Pacific/Auckland", "at >= :from", { "p.from": "2025-01-04", "t.from": "DATE" }, "59 to 95"],
  ]) {
    await page.goto(`${own.url}/sql?${new URLSearchParams({ q: `SELECT min(n) || ' to ' || max(n) AS hours FROM hours WHERE ${where}`, zone, ...values })}`);
    await page.getByRole("cell", { name: hours, exact: true }).waitFor();
    await page.getByRole("button", { name: "Add to dashboard" }).click();
    await page.getByRole("combobox", { name: "Dashboard" }).selectOption("");
    await page.getByRole("button", { name: "Add", exact: true }).click();
    await page.waitForURL(/dashboards/);
    await page.getByRole("cell", { name: hours, exact: true }).waitFor();
  }
  noFaults(page);
  await page.context().close();
});
