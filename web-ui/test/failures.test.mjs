// When the server refuses, warns, hangs or restarts, the page says so.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import test, { after } from "node:test";
import { freePorts, Node, noFaults, shot, tab, until, visit } from "./harness.mjs";

const lake = fs.mkdtempSync(path.join(os.tmpdir(), "weir-lake-"));
after(() => fs.rmSync(lake, { recursive: true }));
const chat = `127.0.0.1:${(await freePorts(1))[0]}`;
const entry = (name, rest) => `${name}:admin:${createHash("sha256").update(name).digest("hex")}${rest}`;
const node = await Node.start({ env: { WEIR_CONNECTIONS: `{ lake = { url = "file://${lake}" } }`, WEIR_OUTBOUND_ALLOW: chat, WEIR_AUTH_KEYS: `${entry("ops", "")},${entry("shop", ":shop_*")}` } });
async function asOps(target, body, method = "POST") {
  const answer = await node.ask(target, { key: "ops", body, method, headers: { "Content-Type": method === "PUT" ? "application/json" : "text/plain" } });
  assert.ok(answer.status < 300, answer.text);
}
for (const statement of [
  "CREATE STREAM orders (who TEXT, n INTEGER) PARTITIONS 1",
  "CREATE TABLE prices (id INTEGER PRIMARY KEY, price REAL)",
  "INSERT INTO prices VALUES (1, 2)",
  "CREATE MATERIALIZED VIEW totals AS SELECT who, sum(n) AS n FROM orders GROUP BY 1",
  "CREATE SINK copy FROM orders INTO lake('orders')",
  "CREATE ALERT quiet AS SELECT 1 WHERE 0 EVERY 1h",
  "CREATE ALERT muted AS SELECT 1 WHERE 0 EVERY 1h",
  "SILENCE ALERT muted FOR 1h",
]) await asOps("/v1/sql", statement);
await asOps("/v1/streams/orders/events", '{"who":"ann","n":1,"Extra":2}\n{"who":"bob","n":"x"}');
await asOps("/v1/groups/readers/reset?stream=orders&to=beginning", "");
await asOps("/v1/keys/old?role=reader", "");
await asOps("/v1/connections/chat?test=false", JSON.stringify({ url: `http://${chat}/` }), "PUT");
await asOps("/v1/queries/all", '{"sql":"SELECT 1"}', "PUT");
await asOps("/v1/dashboards/one", '{"title":"One","tiles":[{"title":"Sum","sql":"SELECT 1"}]}', "PUT");

const withKey = (key, more = () => undefined) => ({
  expectErrors: true,
  first: async (page) => (await page.addInitScript((k) => sessionStorage.setItem("weir.key", k), key), more(page)),
});

// An address, and the steps: a button's name, a field with its text, or a function. The last step sends the change.
const confirm = (name) => [`Type ${name} to confirm`, name];
const letters = "/dead-letters?in=orders&reason=wrong_type&column=n";
const changes = {
  "reset a group": ["/consumers/readers", "Reset offsets", "Reset"],
  "delete a group": ["/consumers/readers", "Delete", confirm("readers"), "Delete"],
  "add a key": ["/keys", "New key", ["Name", "new"], /^(Add|Make|Create)/],
  "remove a key": ["/keys", "Remove old", "Remove it"],
  "pause a sink": ["/connectors", "Pause copy"],
  "drop a sink": ["/connectors", "Drop copy", confirm("copy"), "Drop"],
  "add a connection": ["/connectors", "Replace: chat", ["URL", `http://${chat}/`], /^(Save|Replace)/],
  "remove a connection": ["/connectors", "Remove chat", "Remove"],
  "create an alert": ["/alerts", "New alert", ["Limit", "1"], "Create the alert"],
  "silence an alert": ["/alerts", "Silence quiet", "Silence"],
  "end a silence": ["/alerts", "End silence of muted"],
  "drop an alert": ["/alerts", "Drop quiet", confirm("quiet"), "Drop"],
  "add a column": ["/s/orders/schema", "Add column", ["Name", "note"], "Save"],
  "protect a stream": ["/s/orders/settings", "Protect", "Protect"],
  "send an event": ["/s/orders/send", "Send"],
  "upload a file": ["/s/orders/send", (page) => page.locator("input[type=file]").setInputFiles({ name: "a.csv", mimeType: "text/csv", buffer: Buffer.from("who,n\neve,3\n") }), "Send 1 event"],
  "save a search": ["/s/orders?q=ann", "Saved", "Save this search", ["Name", "ann"], "Save"],
  "delete events": ["/s/orders?q=ann", "More actions", "Delete these events", confirm("orders"), "Delete 1 event"],
  "resend a dead letter": [letters, "Fix and resend", ["The event, for orders", '{"who":"bob","n":2}'], "Dry run", "Resend"],
  "delete dead letters": [letters, "Delete all", confirm("orders"), "Delete"],
  "edit a row": ["/v/prices", "Edit row 1", ["price", "3"], "Save"],
  "save a query": ["/queries", "Edit all", "Save"],
  "delete a query": ["/queries", "Delete all", confirm("all"), "Delete it"],
  "share a dashboard": ["/dashboards/one", /^Share/, /link$/],
  "save a dashboard": ["/dashboards/one", "Edit", "Edit Sum", ["Title", "Total"], "Apply", "Save"],
  "run a statement": ["/sql", (page) => page.getByRole("main").getByRole("textbox").first().fill("CREATE STREAM other (n INTEGER)"), /^Run/],
};
const isChange = (request) =>
  request.method() !== "GET" &&
  !/dry_run(=|":)true|\/(proposal|search|plan)\b/.test(`${request.url()} ${request.postData()}`) &&
  !/^\{"query":"(\/\* page|SELECT|SHOW|EXPLAIN)/.test(request.postData() ?? "");

test("no screen reports a change that the server has refused, or has not answered", async (t) => {
  let fail;
  const page = await tab(`${node.url}/manual`, withKey("ops", async (p) => {
    await p.clock.install();
    await p.route(/\/v1\//, (route) => (isChange(route.request()) ? fail(route) : route.continue()));
  }));
  page.on("dialog", (question) => question.accept()); // about a dashboard's unsaved edit
  const take = async (step) => {
    if (typeof step === "function") return step(page);
    const scope = page.locator("dialog[open], main:not(:has(dialog))");
    if (Array.isArray(step)) return scope.getByRole("textbox", { name: step[0], exact: true }).fill(step[1]);
    return scope.getByRole("button", { name: step, exact: true }).first().click();
  };
  for (const [name, [address, ...steps]] of Object.entries(changes))
    await t.test(name, async () => {
      await visit(page, "/nowhere");
      await page.getByRole("heading", { name: "There is nothing at this address" }).waitFor();
      await visit(page, address);
      for (const step of steps.slice(0, -1)) await take(step);
      // A dialog's code may still be loading.
      if (steps.length > 1 && !/resend|save a dashboard|run/.test(name)) await page.getByRole("dialog").waitFor();
      const shows = async (failure) => {
        await page.getByText(failure).first().waitFor();
        const toast = await page.locator(".toast").textContent();
        assert.ok(toast === "" || failure.test(toast), toast);
        assert.equal(new URL(page.url()).pathname, address.split("?")[0]);
      };
      let hasHung = false;
      fail = () => (hasHung = true);
      await take(steps.at(-1));
      await until(() => hasHung, "the change is sent");
      await page.clock.fastForward(200_000);
      await shows(/may have made the change|may have been deleted/);
      fail = (route) => route.fulfill({ status: 409, contentType: "application/problem+json", body: '{"code":"conflict","detail":"not now, says the test"}' });
      if (name.startsWith("resend")) await take("Dry run");
      await take(steps.at(-1));
      await shows(/not now, says the test/);
    });
  await page.context().close();
});

test("the warning about a change stays until it is dismissed", async () => {
  const page = await tab(`${node.url}/s/orders/schema`, withKey("ops"));
  await page.getByRole("button", { name: "Add column" }).click();
  await page.getByLabel("Name", { exact: true }).fill("more");
  await page.getByLabel("Read from").fill("extra");
  await page.getByRole("button", { name: "Save", exact: true }).click();
  const warning = page.getByRole("alert").getByText(/stored events have \$\.Extra/);
  await warning.waitFor();
  await shot(page, "warning");
  await page.getByRole("button", { name: "Dismiss" }).click();
  await warning.waitFor({ state: "detached" });
  await page.context().close();
});

test("a key for some streams is told what it may not see, and can name a webhook for its alert", async () => {
  await asOps("/v1/sql", "CREATE STREAM shop_in (n INTEGER)");
  const page = await tab(`${node.url}/manual`, withKey("shop"));
  for (const screen of ["Settings", "Connectors", "Activity", "Consumers"]) {
    await visit(page, `/${screen.toLowerCase()}`);
    await page.locator(`main:has(h1:has-text("${screen.slice(0, 7)}"))`).getByRole("heading", { name: "Your key may not see this" }).waitFor();
  }
  await visit(page, "/alerts?new=1");
  await page.getByRole("textbox", { name: "Limit" }).fill("1");
  await page.getByRole("textbox", { name: "Notify" }).fill("chat");
  await page.getByRole("button", { name: "Create the alert" }).click();
  await page.getByRole("row", { name: /shop_in_count.*chat/ }).waitFor();
  await page.context().close();
});

test("a node that hangs is disconnected, and a live list goes on after it and after a restart", async (t) => {
  let own = await Node.start();
  t.after(() => own.child.kill("SIGCONT"));
  await own.sql("SILENCE ALERT sys.disk_space FOR 1h");
  await own.send("web", [{ word: "first" }]);
  const page = await tab(`${own.url}/pipeline`, { expectErrors: true, first: (p) => p.clock.install() });
  const soon = (what) => until(async () => (await what.count()) > 0 || (await page.clock.fastForward(4_000), false), String(what));
  for (const [address, good, bad] of [["/pipeline", page.getByText("Everything is working."), page.getByText("The server is not responding.", { exact: true })], ["/s/web", page.locator("[data-state=live]"), page.locator("[data-state=connecting]")]]) {
    await visit(page, address);
    await good.waitFor();
    own.child.kill("SIGSTOP");
    await soon(page.getByText("Disconnected"));
    await bad.waitFor();
    assert.equal(await good.count(), 0);
    own.child.kill("SIGCONT");
    await good.waitFor();
  }
  const { folder, port } = own;
  own.child.kill("SIGTERM");
  await own.gone;
  own = await Node.start({ folder, port });
  await own.send("web", [{ word: "second" }]);
  await page.locator(".tail-row", { hasText: "second" }).waitFor();
  noFaults(page);
  await page.context().close();
});
