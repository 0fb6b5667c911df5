import assert from "node:assert/strict";
import test from "node:test";
import { accessible, assertWalk, everyLook, narrow, Node, noFaults, settled, shot, tab, until, walk } from "./harness.mjs";

const node = await Node.start();
const hour = Math.floor(Date.now() / 3_600_000) * 3_600_000 - 3_600_000;
const at = (minutes) => new Date(hour + minutes * 60_000).toISOString();
const event = (i, user, minutes, status = 200) => ({ id: `e${i}`, user, status, ts: at(minutes), bytes: 100 + Math.round(minutes) });
await node.sql("CREATE STREAM access (id TEXT, user TEXT, status INTEGER, bytes INTEGER, ts TIMESTAMP, EVENT TIME ts DELAY 0s, DEDUP KEY (id) WITHIN 1d) PARTITIONS 2 BY user");
await node.sql("CREATE MATERIALIZED VIEW hits AS SELECT window_start, status, count(*) AS n, sum(bytes) AS bytes, avg(bytes) AS mean FROM TUMBLE(access, 1m) GROUP BY window_start, status LATENESS 5m");
// One user of each partition; that of partition 0 stays behind and holds the watermark.
const users = [];
for (let i = 0; users.filter(Boolean).length < 2; i++) {
  const { partitions } = await node.send("access", [event(`u${i}`, `user${i}`, 0)]);
  users[partitions[0].partition] ??= `user${i}`;
}
await node.send("access", Array.from({ length: 300 }, (_, i) => event(i, users[i % 2], i / 10, i % 7 ? 200 : 404)));
await node.send("access", [event("late", users[1], 1), event("far", users[1], 35)]);
const view = `${node.url}/v/hits`;

test("a view's rows, in every theme and size", async () => {
  await everyLook(view, "view-rows", async (page) => {
    await page.locator(".live-rows tbody tr").nth(20).waitFor();
    await page.locator(".chart-box canvas").waitFor();
    assert.equal(await page.locator(".legend b").innerText(), String((await node.sql("SELECT sum(n) FROM hits")).rows[0][0]));
  });
});

test("its chart marks the window that is still filling, which would look like an outage", async () => {
  await everyLook(`${view}/chart?by=status`, "view-chart", async (page) => {
    await page.getByRole("button", { name: /as table$/ }).click();
    assert.match(await page.getByRole("row", { name: /still filling/ }).textContent(), /:35:00, still filling10$/);
    await page.getByRole("button", { name: /as table$/ }).click();
    await page.getByText("SQL", { exact: true }).last().click();
  });
});

test("its windows against the watermark, in every theme and size", async () => {
  await everyLook(`${view}/windows`, "view-windows", (page) => page.locator(".win").nth(1).waitFor());
});

test("its late rows, in every theme and size", async () => {
  await everyLook(`${view}/late`, "view-late", async (page) => {
    await page.getByRole("heading", { name: "Late events" }).waitFor();
    await page.locator(".cell-raw summary").first().click();
    await page.getByText('"id": "elate"').waitFor();
  });
});

test("its definition, in every theme and size", async () => {
  await everyLook(`${view}/definition`, "view-definition", (page) => page.getByText("LATENESS 5m", { exact: false }).first().waitFor());
  const page = await tab(`${view}/definition`);
  assert.match(await page.locator(".source").first().textContent(), /^CREATE MATERIALIZED VIEW hits AS/);
  await page.getByText(/partition 0 holds the watermark back/).waitFor();
  noFaults(page);
  await page.context().close();
});

test("why a window is open, in a sentence: which partition holds it, for how long it is silent, what moves it", async () => {
  const page = await tab(view);
  const why = page.locator(".why");
  await why.getByText(/still open, and can get more events/).click();
  await why.getByText(/The window .* is open: it waits for partition 0(, idle for .*)?\./).waitFor();
  assert.equal(await page.locator(".headline").count(), 0, "no rows are withheld, so there is no warning");
  await why.getByText(/the stream has no IDLE AFTER\. FLUSH hits closes it now\./).waitFor();
  await page.getByText(/partition 0, idle for /).waitFor();
  await node.send("access", [event("moves", users[0], 36)]);
  await why.getByText(/it waits for partition 1(, idle for .*)?\./).waitFor();
  await node.sql("ALTER STREAM access SET IDLE AFTER 1h");
  await why.getByText(/without one it follows the clock after 1h of silence \(IDLE AFTER\)\./).waitFor();
  noFaults(page);
  await page.context().close();
});

test("EMIT FINAL warns of withheld rows; of 100 keys the largest eight are drawn, and the others together", async () => {
  await node.sql("CREATE STREAM keyed (k TEXT, ts TIMESTAMP, EVENT TIME ts DELAY 0s) PARTITIONS 1");
  await node.sql("CREATE MATERIALIZED VIEW finals AS SELECT window_start, k, count(*) AS n FROM TUMBLE(keyed, 1m) GROUP BY 1, 2 EMIT FINAL");
  await node.send("keyed", [...Array.from({ length: 108 }, (_, i) => ({ k: `k${i % 100}`, ts: at(0) })), { k: "k0", ts: at(2) }]);
  const page = await tab(`${node.url}/v/finals?by=k`);
  await page.locator(".headline.warn", { hasText: "1 open window has no rows yet." }).waitFor();
  await page.locator(".legend", { hasText: "92 others 92" }).waitFor();
  assert.equal(await page.locator(".legend .key").count(), 9);
  await page.getByRole("link", { name: "Edit chart" }).click();
  await page.getByRole("button", { name: "Bars" }).click();
  await page.locator(".tally li", { hasText: "88 others88" }).waitFor();
  const [best, track] = await Promise.all([".tally-line i", ".tally-line"].map((part) => page.locator(part).first().boundingBox()));
  assert.equal(Math.round(best.width), Math.round(track.width), "the others do not set the scale");
  await page.getByRole("link", { name: "Definition" }).click();
  await page.getByText(/^CREATE MATERIALIZED VIEW finals/).waitFor();
  assert.doesNotMatch(await page.locator("main").innerText(), /SEMANTICS/);
  noFaults(page);
  await page.context().close();
});

test("FLUSH is not named where it would close nothing", async () => {
  await node.sql("CREATE STREAM one (ts TIMESTAMP, EVENT TIME ts DELAY 5m) PARTITIONS 1");
  await node.sql("CREATE MATERIALIZED VIEW ones AS SELECT window_start, count(*) AS n FROM TUMBLE(one, 1m) GROUP BY 1");
  await node.send("one", [{ ts: at(0) }, { ts: at(3) }]);
  const page = await tab(`${node.url}/v/ones`);
  const why = page.locator(".why");
  await why.locator("summary").click();
  await why.getByText(/the stream has no IDLE AFTER\.$/).waitFor();
  const before = await node.sql("SELECT * FROM sys.open_windows WHERE view = 'ones'");
  await node.sql("FLUSH ones");
  assert.deepEqual((await node.sql("SELECT * FROM sys.open_windows WHERE view = 'ones'")).rows, before.rows);
  noFaults(page);
  await page.context().close();
});

test("rows change as events come, through the one socket; paused they wait and say how many", async () => {
  let subscribed = false;
  const page = await tab(view, { first: async (p) => p.on("websocket", (s) => s.on("framereceived", ({ payload }) => (subscribed ||= payload.includes('"subscribed"')))) });
  await page.locator(".live-rows tbody tr").nth(20).waitFor();
  await until(() => subscribed, "changes are told from here on");
  const first = page.locator(".live-rows tbody tr").first();
  // A changed row is marked only for a moment, which a busy machine can miss between two looks.
  await page.evaluate(() =>
    new MutationObserver(() => (globalThis.wasMarked ||= document.querySelector(".live-rows tr.fresh") !== null)).observe(document.body, { subtree: true, childList: true, attributes: true }));
  await node.send("access", [event("new1", users[1], 37, 503)]);
  await first.getByText("503").waitFor();
  await until(() => page.evaluate(() => globalThis.wasMarked), "the changed row is marked");
  await page.getByText("1 change", { exact: true }).waitFor();
  await until(async () => {
    await page.keyboard.press("Space");
    const said = await page.getByText(/^ ?paused, \d+ row changes? behind/).textContent();
    if (/ 0 row changes /.test(said)) return true;
    await page.keyboard.press("Space");
  }, "what is known to have changed has been read");
  await settled(page); // a read that began before the pause could include the next event
  await node.send("access", [event("new2", users[1], 38, 504)]);
  await page.getByText(/^ ?paused, 1 row change behind/).waitFor();
  assert.equal(await page.getByRole("cell", { name: "504" }).count(), 0);
  await page.getByRole("button", { name: "Resume" }).click();
  await first.getByText("504").waitFor();
  await settled(page);
  let asked = 0;
  page.on("request", (r) => { if (r.postData()?.includes("SELECT * FROM hits")) asked++; });
  await page.evaluate(() => new Promise((done) => setTimeout(done, 2500)));
  assert.equal(asked, 0, "rows that do not change are not asked for");
  noFaults(page);
  await page.context().close();
});

test("what changes after the rows were read and before the server tells of changes is shown", async () => {
  let open;
  const gate = new Promise((resolve) => (open = resolve));
  const page = await tab(view, {
    first: (p) =>
      p.routeWebSocket(/\/v1\/ws$/, async (socket) => {
        await gate;
        socket.connectToServer();
      }),
  });
  await page.locator(".live-rows tbody tr").nth(20).waitFor();
  await node.send("access", [event("between", users[1], 39, 505)]);
  assert.equal((await node.sql("SELECT n FROM hits WHERE status = 505")).rows.length, 1);
  open();
  await page.locator(".live-rows tbody tr").first().getByText("505").waitFor();
  noFaults(page);
  await page.context().close();
});

test("the rows of a view that is dropped and made anew are those of the new one", async () => {
  const make = (columns) => node.sql(`CREATE MATERIALIZED VIEW mortal AS SELECT window_start, ${columns} FROM TUMBLE(access, 1h) GROUP BY 1`);
  await make("count(*) AS old");
  const page = await tab(`${node.url}/v/mortal`, { expectErrors: true, first: (p) => p.clock.install() });
  await page.getByRole("columnheader", { name: "old" }).waitFor();
  await page.getByText("live", { exact: true }).nth(1).waitFor(); // the state of the view, and that of the rows
  await node.sql("DROP MATERIALIZED VIEW mortal");
  await page.getByText("the view mortal was dropped").waitFor();
  await make("count(*) AS young");
  await until(async () => {
    await page.clock.fastForward(500);
    return (await page.getByRole("columnheader", { name: "young" }).count()) > 0;
  }, "the rows of the new view");
  await page.getByText("the view mortal was dropped").waitFor({ state: "detached" });
  noFaults(page);
  await page.context().close();
});

test("older pages stay where they are, and are in the address", async () => {
  const page = await tab(view);
  await page.getByRole("button", { name: /Older/ }).click();
  await page.getByText(/^rows 51 to/).waitFor();
  assert.match(new URL(page.url()).search, /until=.*page=2|page=2.*until=/);
  const top = await page.locator(".live-rows tbody tr").first().textContent();
  await page.reload();
  await page.getByText(/^rows 51 to/).waitFor();
  assert.equal(await page.locator(".live-rows tbody tr").first().textContent(), top);
  await page.getByRole("button", { name: /Newer/ }).click();
  await page.getByText(/^rows 1 to/).waitFor();
  assert.equal(new URL(page.url()).search, "");
  noFaults(page);
  await page.context().close();
});

test("a window leads to its rows and its events", async () => {
  const page = await tab(`${view}/windows`);
  await page.locator(".win.open").last().click();
  await page.getByRole("heading", { name: /^Window / }).waitFor();
  await page.getByRole("heading", { name: "Rows of this window" }).waitFor();
  const start = new URL(page.url()).searchParams.get("window");
  let text = "";
  for (let i = 0; i < 20 && !text.startsWith("SELECT"); i++) {  // tests of other files copy to the same clipboard
    await page.getByRole("button", { name: "Copy SQL" }).click();
    text = await page.evaluate(() => navigator.clipboard.readText());
  }
  const events = await node.sql(text);
  const [[n]] = (await node.sql(`SELECT sum(n) FROM hits WHERE window_start = '${start}'`)).rows;
  assert.equal(events.rows.length, n);
  await page.getByRole("button", { name: "All windows" }).click();
  await page.getByRole("heading", { name: "Rows, newest windows first" }).waitFor();
  noFaults(page);
  await page.context().close();
});

test("of a view with many windows, only the oldest open ones are listed", async () => {
  await node.sql("CREATE STREAM long (ts TIMESTAMP, EVENT TIME ts DELAY 20m) PARTITIONS 1");
  await node.sql("CREATE MATERIALIZED VIEW secs AS SELECT window_start, count(*) AS n FROM TUMBLE(long, 1s) GROUP BY 1");
  await node.send("long", Array.from({ length: 1801 }, (_, i) => ({ ts: at(i / 60 + 0.001) })));
  const page = await tab(`${node.url}/v/secs/windows`);
  await page.getByText("the oldest 40 of 1,000+").waitFor();
  const listed = page.getByRole("region", { name: "Windows" }).getByRole("link");
  assert.equal(await listed.count(), 40);
  await listed.first().click();
  assert.equal(new URL(page.url()).searchParams.get("window"), at(10));
  await page.getByText(/^ ?open: the watermark is/).waitFor();
  await page.keyboard.press("[");
  await page.getByText("closed; late events still correct it").waitFor();
  noFaults(page);
  await page.context().close();
});

test("a window whose state is dropped says so within a narrow window", async () => {
  const page = await tab(`${view}?window=${at(1)}`, { size: narrow });
  await page.getByText("closed, and its state is dropped").waitFor();
  await accessible(page);
  noFaults(page);
  await page.context().close();
});

test("the chart has a line for each value of a key", async () => {
  const page = await tab(`${view}/chart`);
  await page.getByLabel("Split by").selectOption("status");
  await page.locator(".legend", { hasText: "404" }).waitFor();
  await page.getByLabel("Field of measure 1").selectOption("bytes");
  await page.getByRole("img", { name: /^Sum of bytes by status/ }).waitFor();
  assert.deepEqual(await page.getByLabel("Field of measure 1").locator("option").allTextContents(), ["n", "bytes"], "means are not added up");
  await accessible(page);
  noFaults(page);
  await page.context().close();
});

test("columns that are called as words of SQL are: the chart of a view, and a window's way to its events", async () => {
  await node.sql('CREATE STREAM trips ("from" TEXT, "order" INTEGER, "end" TIMESTAMP, EVENT TIME "end")');
  await node.sql('CREATE MATERIALIZED VIEW "index" AS SELECT window_start, "from", sum("order") AS "order" FROM TUMBLE(trips, 1m) GROUP BY window_start, "from"');
  await node.send("trips", Array.from({ length: 9 }, (_, i) => ({ from: `here${i % 3}`, order: i, end: at(i) })));
  const page = await tab(`${node.url}/v/index/chart?by=from`);
  await page.locator(".legend", { hasText: "here2" }).waitFor();
  await page.getByLabel("Split by").selectOption("nothing");
  await page.getByRole("img", { name: /^Sum of order, .*total 36/ }).waitFor();
  await page.goto(`${node.url}/v/index?window=${at(8)}`);
  await page.getByRole("link", { name: "Open in the stream" }).click();
  await page.getByRole("option", { name: /here2\s*8/ }).waitFor();
  noFaults(page);
  await page.context().close();
});

test("a chart that cannot be had says why", async () => {
  const refuse = (route) => (route.request().postData()?.includes("SELECT DISTINCT window_start") ? route.fulfill({ status: 400, contentType: "application/problem+json", body: '{"code":"sql_error","detail":"integer overflow"}' }) : route.continue());
  const page = await tab(view, { expectErrors: true, first: (p) => p.route("**/v1/sql", refuse) });
  await page.getByText("integer overflow").waitFor();
  await page.locator(".live-rows tbody tr").nth(20).waitFor();
  await accessible(page);
  noFaults(page);
  await page.context().close();
});

test("the times below a chart differ, however few windows there are", async () => {
  const first = (page) =>
    page.addInitScript(() => {
      const draw = CanvasRenderingContext2D.prototype.fillText;
      globalThis.drawn = [];
      CanvasRenderingContext2D.prototype.fillText = function (text, ...at) {
        globalThis.drawn.push(text);
        return draw.call(this, text, ...at);
      };
    });
  await node.sql("CREATE STREAM few (ts TIMESTAMP, EVENT TIME ts)");
  await node.sql("CREATE MATERIALIZED VIEW fews AS SELECT window_start, count(*) AS n FROM TUMBLE(few, 1m) GROUP BY 1");
  for (const [ts, wanted] of [["2025-01-18T10:03:00Z", "^10:05$"], ["2025-01-20T10:03:00Z", "^01-19$"], ["2025-02-04T10:03:00Z", "^02-0.$"], ["2026-05-18T10:03:00Z", "^2025-..$"]]) {
    await node.send("few", [{ ts }]);
    const page = await tab(`${node.url}/v/fews`, { first });
    await page.waitForFunction((text) => globalThis.drawn.some((t) => new RegExp(text).test(t)), wanted);
    const times = await page.evaluate(() => globalThis.drawn.filter((text) => /\d[:-]\d/.test(text)));
    assert.equal(times.filter((text) => text === "00:00").length, 0, times.join());
    noFaults(page);
    await page.context().close();
  }
});

test("the keyboard reaches everything", async () => {
  for (const tabOf of ["", "/windows", "/late"]) {
    const page = await tab(view + tabOf);
    await page.locator(".panel table, .win").first().waitFor();
    assertWalk(await walk(page));
    await page.context().close();
  }
});

test("a view that is not there, one without events, one that is dropped while it is looked at", async () => {
  await everyLook(`${node.url}/v/nothing`, "view-404", async (page) => {
    await page.getByText("there is no view nothing").waitFor();
    await page.getByRole("link", { name: "All views" }).waitFor();
  }, { expectErrors: true });
  await node.sql("CREATE STREAM quiet (ts TIMESTAMP, EVENT TIME ts)");
  await node.sql("CREATE MATERIALIZED VIEW silence AS SELECT window_start, count(*) AS n FROM TUMBLE(quiet, 1m) GROUP BY 1");
  await everyLook(`${node.url}/v/silence`, "view-empty", (page) => page.getByText("There is no row yet").waitFor());
  const page = await tab(`${node.url}/v/silence/windows`, { expectErrors: true });
  await page.getByRole("heading", { name: "No window is open" }).waitFor();
  await shot(page, "view-empty-windows");
  await node.sql("DROP MATERIALIZED VIEW silence");
  await page.getByText("there is no view silence").waitFor();
  noFaults(page);
  await page.context().close();
});

test("a view shows the planner's warnings above its rows", async () => {
  const own = await Node.start();
  await own.send("raw", [{ uid: 7 }]);
  await own.sql("CREATE TABLE users (id TEXT PRIMARY KEY, name TEXT)");
  await own.sql("CREATE MATERIALIZED VIEW by_uid AS SELECT uid, count(*) AS n FROM raw GROUP BY uid");
  await own.sql("CREATE MATERIALIZED VIEW named AS SELECT u.name FROM by_uid v JOIN users u ON u.id = v.uid SEMANTICS 6");
  const page = await tab(`${own.url}/v/named`);
  await page.getByText(/^Warning: the join on id.* the number 7 does not match '7'/).waitFor();
  await page.getByText(/^These rows are incomplete\..* the number 7 does not match '7'/).waitFor();
  noFaults(page);
  await page.context().close();
});

test("a table's definition lists its indexes, and leads to the statement for another", async () => {
  await node.sql("CREATE TABLE tickets (id INTEGER PRIMARY KEY, owner TEXT)");
  const page = await tab(`${node.url}/v/tickets/definition`);
  const panel = page.getByRole("region", { name: "Indexes" });
  await panel.getByText("Only a look-up by its key is fast.").waitFor();
  await node.sql("CREATE INDEX by_owner ON tickets (owner)");
  await panel.getByRole("row", { name: /by_owner.*\(owner\)/ }).waitFor();
  await shot(page, "view-indexes");
  await panel.getByRole("link", { name: "Create an index in SQL" }).click();
  await page.getByText("CREATE INDEX ON tickets ()").first().waitFor();
  noFaults(page);
  await page.context().close();
});
