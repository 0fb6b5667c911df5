// When the server refuses, warns, hangs or restarts, the page says so.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import test, { after } from "node:test";
import { allIsWell, freePorts, Node, noFaults, shot, tab, until, visit } from "./harness.mjs";
import { modules } from "./modules.mjs";

const lake = fs.mkdtempSync(path.join(os.tmpdir(), "weir-lake-"));
after(() => fs.rmSync(lake, { recursive: true }));
const chat = `127.0.0.1:${(await freePorts(1))[0]}`;
const entry = (name, rest) => `${name}:admin:${createHash("sha256").update(name).digest("hex")}${rest}`;
const old = await Node.start({ args: ["--kafka", "127.0.0.1:0"] }); // a Kafka cluster to mirror. It has no keys
await old.sql("CREATE STREAM mirrored (n INTEGER) PARTITIONS 1");
const broker = /Kafka +(127\.0\.0\.1:\d+)/.exec(old.said)[1];
const node = await Node.start({ env: { WEIR_CONNECTIONS: `{ lake = { url = "file://${lake}" }, old = { url = "kafka://${broker}" } }`, WEIR_OUTBOUND_ALLOW: chat, WEIR_AUTH_KEYS: `${entry("ops", "")},${entry("shop", ":shop_*")}` } });
async function asOps(target, body, method = "POST") {
  const answer = await node.ask(target, { key: "ops", body, method, headers: { "Content-Type": method === "PUT" ? "application/json" : "text/plain" } });
  assert.ok(answer.status < 300, answer.text);
}
const { formFor } = await modules(node.url, ["sql/form.ts"]);
for (const statement of [
  "CREATE STREAM orders (who TEXT, n INTEGER) PARTITIONS 1",
  "CREATE TABLE prices (id INTEGER PRIMARY KEY, price REAL)",
  "INSERT INTO prices VALUES (1, 2)",
  "CREATE MATERIALIZED VIEW totals AS SELECT who, sum(n) AS n FROM orders GROUP BY 1",
  "CREATE STREAM sold (item INTEGER)",
  "CREATE STREAM priced AS SELECT s.item, p.price FROM sold s JOIN prices p ON p.id = s.item",
  "INSERT INTO sold VALUES (7)",
  "CREATE SINK copy FROM orders INTO lake('orders')",
  "CREATE ALERT quiet AS SELECT 1 WHERE 0 EVERY 1h",
  "CREATE ALERT muted AS SELECT 1 WHERE 0 EVERY 1h",
  "SILENCE ALERT muted FOR 1h",
  "CREATE SINK whole FROM orders INTO lake('whole') FORMAT RECORDS",
  "CREATE SOURCE mirror FROM old('mirr*')",
  `CREATE ALERT lost AS SELECT 'ann' AS who EACH (who) EVERY 1h FORM '${JSON.stringify(formFor("SELECT 'ann' AS who", { groups_view: "totals" }))}'`,
]) await asOps("/v1/sql", statement);
await asOps("/v1/streams/orders/events", '{"who":"ann","n":1,"Extra":2}\n{"who":"bob","n":"x"}');
await asOps("/v1/groups/readers/reset?stream=orders&to=beginning", "");
await asOps("/v1/keys/old?role=reader", "");
await asOps("/v1/connections/chat?test=false", JSON.stringify({ url: `http://${chat}/` }), "PUT");
await asOps("/v1/queries/all", '{"sql":"SELECT 1"}', "PUT");
await asOps("/v1/dashboards/one", '{"title":"One","tiles":[{"title":"Sum","sql":"SELECT 1"}]}', "PUT");
await asOps("/v1/streams/raw/events", '{"word":"a"}');
const tile = { title: "Count", sql: "SELECT count(*) AS events FROM orders" };
await asOps("/v1/dashboards/built", JSON.stringify({ title: "Built", tiles: [{ ...tile, form: formFor(tile.sql, { stream: "orders" }) }] }), "PUT");
await asOps("/v1/dashboards/built/link", "");

const withKey = (key, more = () => undefined) => ({
  expectErrors: true,
  first: async (page) => (await page.addInitScript((k) => sessionStorage.setItem("weir.key", k), key), more(page)),
});

// An address, and the steps: a button's name, a field with its text, or a function. The last step sends the change.
const confirm = (name) => [`Type ${name} to confirm`, name];
const letters = "/dead-letters?in=orders&reason=wrong_type&column=n";
const choose = (label, value) => (page) => page.getByRole("dialog").getByLabel(label, { exact: true }).selectOption(value);
const upload = (page) => page.locator("input[type=file]").setInputFiles({ name: "a.csv", mimeType: "text/csv", buffer: Buffer.from("who,n\neve,3\n") });
function runEndlessQuery(_, t) {
  const ended = new AbortController(), body = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c) SELECT count(*) FROM c";
  fetch(`${node.url}/v1/sql?timeout_ms=600000`, { method: "POST", body, headers: { Authorization: "Bearer ops" }, signal: ended.signal }).catch(() => undefined);
  t.after(() => ended.abort());
}
// By the file of src/ that makes them.
const changes = {
  "pages/consumers.tsx": {
    "reset a group": ["/consumers/readers", "Reset offsets", "Reset"],
    "delete a group": ["/consumers/readers", "Delete", confirm("readers"), "Delete"],
  },
  "pages/keys.tsx": {
    "add a key": ["/keys", "New key", ["Name", "new"], /^(Add|Make|Create)/],
    "remove a key": ["/keys", "Remove old", "Remove it"],
    "make the first key": ["/keys", "Make the first key", ["Token", "any"], "Make the key"],
  },
  "ui/account.tsx": { "log out": ["/streams", (page) => page.getByRole("button", { name: "Log out" }).click()] },
  "pages/connectors.tsx": {
    "pause a sink": ["/connectors", "Pause copy"],
    "drop a sink": ["/connectors", "Drop copy", confirm("copy"), "Drop"],
    "remove a connection": ["/connectors", "Remove chat", "Remove"],
  },
  "ui/add-connection.tsx": { "add a connection": ["/connectors", "Replace: chat", ["URL", `http://${chat}/`], /^(Save|Replace)/] },
  "connectors/create.tsx": {
    "new sink": ["/connectors", "New sink", choose("Connection", "lake"), choose("Write", "orders"), "Create"],
    "new source": ["/connectors", "New source", choose("Connection", "lake"), ["Files", "*.csv"], (page) => page.getByLabel("Into the stream").fill("orders"), "Create"],
  },
  "connectors/load-back.tsx": { "load events back": ["/connectors", "Load back from whole", ["First day", "2026-03-05"], "Load"] },
  "connectors/topics.tsx": { "promote a topic": ["/connectors", "Promote all", confirm("mirror"), "Promote"] },
  "alerts/editor.tsx": {
    "create an alert": ["/alerts", "New alert", ["Limit", "1"], "Create the alert"],
    "send a test message": ["/alerts", "New alert", ["Limit", "1"], "Send a test"],
  },
  "alerts/actions.tsx": {
    "silence an alert": ["/alerts", "Silence quiet", "Silence"],
    "end a silence": ["/alerts", "End silence of muted"],
    "drop an alert": ["/alerts", "Drop quiet", confirm("quiet"), "Drop"],
    "retire a group": ["/alerts", "Retire ann", "Retire"],
  },
  "stream/create.tsx": { "new stream": ["/streams", "New stream", ["Name", "fresh"], ["Name of column 1", "id"], "Create the stream"] },
  "stream/alter.tsx": {
    "add a column": ["/s/orders/schema", "Add column", ["Name", "note"], "Save"],
    "change the retention": ["/s/orders/settings", "Change retention", (page) => page.getByRole("dialog").getByRole("combobox").first().selectOption("30d"), "Save"],
  },
  "ui/protection.tsx": { "protect a stream": ["/s/orders/settings", "Protect", "Protect"] },
  "ui/omissions.tsx": { "resend unmatched events": ["/s/priced", "Resend unmatched events", "Resend"] },
  "stream/produce.tsx": { "send an event": ["/s/orders/send", "Send"] },
  "stream/upload.tsx": {
    "upload a file": ["/s/orders/send", upload, "Send 1 event"],
    "upload into a new stream": ["/s/", upload, (page) => page.getByLabel("Declare the columns of this new stream").check(), "Send"],
  },
  "stream/saved.tsx": { "save a search": ["/s/orders?q=ann", "Saved", "Save this search", ["Name", "ann"], "Save"] },
  "stream/erase.tsx": { "delete events": ["/s/orders?q=ann", "More actions", "Delete these events", (page) => page.getByLabel("computed from them").selectOption("CASCADE"), confirm("orders"), "Delete 1 event"] },
  "stream/derive.tsx": { "derive a stream": ["/s/orders?q=ann", "More actions", "Derive a stream", ["Name", "anns"], "Create the stream"] },
  "stream/new-view.tsx": { "new view": ["/streams?kind=view", "New view", "Create view"] },
  "stream/proposal.tsx": {
    "count by a field": ["/s/orders", "who", "Count by who", "Create view"],
    "declare columns": ["/s/raw", "Declare columns", "Add the columns"],
  },
  "stream/drift.tsx": { "view for BI tools": ["/s/raw/schema", "View for BI tools", "Create view"] },
  "dead/fix.tsx": { "resend a dead letter": [letters, "Fix and resend", ["The event, for orders", '{"who":"bob","n":2}'], "Dry run", "Resend"] },
  "pages/dead-letters.tsx": { "delete dead letters": [letters, "Delete all", confirm("orders"), "Delete"] },
  "view/changes.tsx": { "stream the changes of a view": ["/v/totals/definition", "Stream its changes", "Create the stream"] },
  "view/edit-row.tsx": { "edit a row": ["/v/prices", "Edit row 1", ["price", "3"], "Save"] },
  "pipeline/edit.tsx": { "apply a plan": ["/v/totals/definition", "Edit SQL", ["SQL", "CREATE MATERIALIZED VIEW totals AS SELECT who, sum(n) AS n, count(*) AS c FROM orders GROUP BY 1"], "Show the plan", "Apply the plan"] },
  "sql/saved.tsx": { "save a query": ["/queries", "Edit all", "Save"] },
  "pages/queries.tsx": { "delete a query": ["/queries", "Delete all", confirm("all"), "Delete it"] },
  "pages/query-log.tsx": { "cancel a query": ["/query-log", runEndlessQuery, /^Cancel query/] },
  "dashboard/dialogs.tsx": {
    "share a dashboard": ["/dashboards/one", /^Share/, /link$/],
    "revoke a link": ["/dashboards/built", /^Share/, "Revoke the link"],
  },
  "dashboard/add.tsx": { "add a tile": ["/s/orders/chart", "Add to dashboard", "Add"] },
  "dashboard/rebuild.tsx": { "save a tile": ["/dashboards/built", "Actions of Count", (page) => page.getByRole("link", { name: "Edit", exact: true }).click(), "Save the tile"] },
  "pages/dashboards.tsx": {
    "new dashboard": ["/dashboards", "New dashboard", ["Title", "Two"], "Create"],
    "delete a dashboard": ["/dashboards/built", "Edit", "Delete", confirm("built"), "Delete it"],
  },
  "dashboard/model.ts": { "save a dashboard": ["/dashboards/one", "Edit", "Edit Sum", ["Title", "Total"], "Apply", "Save"] },
  "pages/sql.tsx": { "run a statement": ["/sql", (page) => page.getByRole("main").getByRole("textbox").first().fill("CREATE STREAM other (n INTEGER)"), /^Run/] },
};
const stepsAgain = { "resend a dead letter": ["Dry run"], "apply a plan": ["Show the plan"] }; // that a failure undoes
const isChange = (request) =>
  request.method() !== "GET" &&
  !/dry_run(=|":)true|\/(proposal|search|plan|unpack)\b/.test(`${request.url()} ${request.postData()}`) &&
  !/^\{"query":"(\/\* page|SELECT|SHOW|EXPLAIN)/.test(request.postData() ?? "");

// It counts dialogs that run something, methods that write, events that are sent, and statements whose result is not read.
test("each file that sends changes has a case for each of them", () => {
  const src = new URL("../src/", import.meta.url);
  const sends = [/<(SqlDialog|Danger)\b/g, /method: "(PUT|POST|DELETE)"(?![^}]*isRead: true)|\{ method,/g, /await sendEvents\b/g, /^ *await sql\(.*\)[;.]/gm];
  const helpers = { "server/api.ts": Infinity, "ui/form.tsx": 1, "stream/upload.tsx": 3 }; // the upload's DROP only follows its CREATE
  for (const file of fs.readdirSync(src).flatMap((folder) => fs.readdirSync(new URL(folder, src)).map((name) => `${folder}/${name}`))) {
    const text = fs.readFileSync(new URL(file, src), "utf8");
    const [dialogs, ...requests] = sends.map((pattern) => text.match(pattern)?.length ?? 0);
    const found = Math.max(dialogs, requests.reduce((sum, n) => sum + n, text.match(/<SqlDialog\b/g)?.length ?? 0));
    const covered = helpers[file] ?? Object.keys(changes[file] ?? {}).length;
    assert.ok(found <= covered, `${file} sends ${found} changes, and this file has ${covered} of them`);
  }
});

test("no screen reports a change that the server has refused, or has not answered", async (t) => {
  let fail;
  const page = await tab(`${node.url}/manual`, { expectErrors: true, first: (p) => p.clock.install() });
  await visit(page, "/streams");
  await page.getByLabel("API key").fill("ops");
  await Promise.all([page.waitForEvent("load"), page.getByRole("button", { name: "Unlock" }).click()]);
  await page.route(/\/v1\/|\/login$/, (route) => (isChange(route.request()) ? fail(route) : route.continue()));
  page.on("dialog", (question) => question.accept()); // about a dashboard's unsaved edit
  const take = async (step, one) => {
    if (typeof step === "function") return step(page, one);
    const scope = page.locator("dialog[open], main:not(:has(dialog))");
    if (Array.isArray(step)) return scope.getByRole("textbox", { name: step[0], exact: true }).fill(step[1]);
    return scope.getByRole("button", { name: step, exact: true }).first().click();
  };
  for (const [name, [address, ...steps]] of Object.values(changes).flatMap(Object.entries))
    await t.test(name, async (one) => {
      const server = name === "make the first key" ? old : node;
      if (!page.url().startsWith(server.url)) await page.goto(`${server.url}/manual`);
      await visit(page, "/nowhere");
      await page.getByRole("heading", { name: "There is nothing at this address" }).waitFor();
      await visit(page, address);
      for (const step of steps.slice(0, -1)) await take(step, one);
      // A dialog's code may still be loading.
      if (steps.length > 1 && !/resend|save a (dashboard|tile)|run|cancel/.test(name)) await page.getByRole("dialog").waitFor();
      if (name === "save a tile") await page.waitForURL(/\/chart\?/);
      const { pathname } = new URL(page.url());
      const shows = async (failure) => {
        await page.getByText(failure).first().waitFor();
        const toast = await page.locator(".toast").textContent();
        assert.ok(toast === "" || toast === "The plan is shown" || failure.test(toast), toast);
        assert.equal(new URL(page.url()).pathname, pathname);
      };
      let hasHung = false;
      fail = () => (hasHung = true);
      await take(steps.at(-1));
      await until(() => hasHung, "the change is sent");
      await page.clock.fastForward(200_000);
      await shows(/may have made the change|may have been deleted/);
      fail = (route) => route.fulfill({ status: 409, contentType: "application/problem+json", body: '{"code":"conflict","detail":"not now, says the test"}' });
      for (const step of stepsAgain[name] ?? []) await take(step);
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
  for (const [address, good, bad] of [["/pipeline", page.getByText(allIsWell), page.getByText("The server is not responding.", { exact: true })], ["/s/web", page.locator("[data-state=live]"), page.locator("[data-state=connecting]")]]) {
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
