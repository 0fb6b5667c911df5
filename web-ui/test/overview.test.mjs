import assert from "node:assert/strict";
import test from "node:test";
import { allIsWell, everyLook, narrow, Node, noFaults, shot, startCluster, tab, until } from "./harness.mjs";

const node = await Node.start();
await node.sql("CREATE STREAM access (id TEXT, status INTEGER NOT NULL CHECK (status BETWEEN 100 AND 599), DEDUP KEY (id) WITHIN 1h)");
await node.send("access", [...Array.from({ length: 900 }, (_, i) => ({ id: String(i % 600), status: 200 })), ...Array.from({ length: 20 }, (_, i) => ({ id: `b${i}`, status: 9999 }))]);
await node.sql("CREATE ALERT rejected AS SELECT count(*) AS n FROM access_dead_letters");

test("the overview, in every theme and size", async () => {
  await everyLook(`${node.url}/`, "overview", async (page) => {
    await page.locator(".headline.ok, .headline.warn").waitFor();
    await page.locator(".meter b", { hasText: "MiB" }).first().waitFor();
    await page.locator(".attention li", { hasText: "rejected is firing: n=20" }).getByRole("link", { name: "Show the alert" }).waitFor();
    assert.deepEqual(await page.locator(".path .tile-name").allTextContents(), ["Ingest rate", "Ingest latency", "Visible to SQL after", "Complete in views after"]);
  });
});

test("every number of the bar is a counter of the server", async () => {
  const page = await tab(`${node.url}/`);
  const key = page.locator(".bar-key");
  await key.waitFor();
  const found = await key.locator("b").evaluateAll((all) => all.map((b) => b.title));
  const { rows } = await node.sql("SELECT sum(stored), sum(duplicate), sum(dead_lettered), sum(refused) FROM sys.counters");
  assert.deepEqual(found, rows[0].map(String));
  assert.deepEqual(rows[0], [600, 300, 20, 0]);
  noFaults(page);
  await page.context().close();
});

test("one broken event is counted, but is not a condition", async () => {
  const other = await Node.start();
  await other.send("test", ["{}", "broken"]);
  const page = await tab(`${other.url}/`);
  await page.locator(".bar-key li", { hasText: "dead letters: 1" }).waitFor();
  await page.locator(".headline.ok", { hasText: "one stream received" }).waitFor();
  noFaults(page);
  await page.context().close();
});

test("over a day, where a point is five minutes, the sentence says so", async () => {
  const first = (page) =>
    page.route(/metrics\/history/, async (route) => {
      const answer = await (await route.fetch()).json();
      const series = answer.series.map((s) => ({ ...s, values: Array(24).fill(s.name === "events_stored" ? 2 : 0) }));
      await route.fulfill({ json: { ...answer, from_ms: Date.now() - 24 * 300_000, step_ms: 300_000, series } });
    });
  const page = await tab(`${node.url}/?span=24h`, { first });
  await page.getByText(/In the last 5 minutes, one stream received 2 events\/s/).waitFor();
  noFaults(page);
  await page.context().close();
});

test("a narrow chart of four minutes has more than one time below it, each within its box", async () => {
  const first = async (page) => {
    await page.route(/metrics\/history/, async (route) => {
      const answer = await (await route.fetch()).json();
      const series = answer.series.map((s) => ({ ...s, values: Array(275).fill(1) }));
      await route.fulfill({ json: { ...answer, from_ms: Date.parse("2026-01-31T18:00:05Z"), step_ms: 1000, series } });
    });
    await page.addInitScript(() => {
      globalThis.drawn = [];
      const real = CanvasRenderingContext2D.prototype.fillText;
      CanvasRenderingContext2D.prototype.fillText = function (text, x, y) {
        if (/^\d+:\d+/.test(text)) globalThis.drawn.push([text, x + this.measureText(text).width / 2 <= this.canvas.width]);
        return real.call(this, text, x, y);
      };
    });
  };
  const page = await tab(`${node.url}/boards`, { first, size: narrow });
  await page.locator(".chart canvas").first().waitFor();
  await until(() => page.evaluate(() => globalThis.drawn.length > 0), "times are drawn");
  const drawn = await page.evaluate(() => globalThis.drawn);
  assert.deepEqual([...new Set(drawn.map(String))], ["18:02,true", "18:04,true"]);
  noFaults(page);
  await page.context().close();
});

test("a chart is read by the keyboard, and as a table", async () => {
  const page = await tab(`${node.url}/boards?span=5m&board=storage`);
  const chart = page.getByRole("img", { name: /^Memory, last/ });
  await chart.waitFor();
  await chart.locator("canvas").waitFor();
  await chart.focus();
  await page.keyboard.press("ArrowLeft");
  await page.locator(".chart", { hasText: "Memory" }).locator(".chart-at", { hasText: /at \d\d:/ }).waitFor();
  await page.getByRole("button", { name: "Memory as table" }).click();
  await page.getByRole("region", { name: "Memory" }).getByText("MiB").first().waitFor();
  noFaults(page);
  await page.context().close();
});

test("the first run: a box with this server's address, green when the first event has come", async () => {
  const empty = await Node.start();
  await everyLook(`${empty.url}/`, "first-run", (page) => page.getByText("waiting for the first event").waitFor());
  const page = await tab(`${empty.url}/`);
  const curl = await page.locator(".snippet pre").textContent();
  assert.ok(curl.includes(`${empty.url}/v1/streams/test/events`), curl);
  await page.getByText("waiting for the first event").waitFor();
  await empty.send("test", [{ hello: "world" }]);
  await page.getByText("The first event is stored in").waitFor();
  await page.getByRole("heading", { name: "The first event has arrived" }).waitFor();
  await shot(page, "first-run-green");
  await page.getByRole("button", { name: "Continue" }).click();
  await page.getByRole("heading", { name: "Overview" }).waitFor();
  await page.getByText("1 event received, by outcome").waitFor();
  noFaults(page);
  await page.context().close();
});

test("a follower shows the cluster's rate, and links to the other nodes when it is gone", async () => {
  const nodes = await startCluster();
  let leader;
  await until(async () => (leader = JSON.parse((await nodes.n1.ask("/v1/cluster")).text).leader), "a leader");
  await until(async () => (await nodes[leader].ask("/v1/streams/s/events", { body: "{}" })).status === 200, "the first event");
  const follower = nodes[leader === "n1" ? "n2" : "n1"];
  const page = await tab(`${follower.url}/?span=5m`, { expectErrors: true });
  await until(async () => {
    await nodes[leader].send("s", [{}]);
    return (await page.getByText(/one stream received .* events?\/s/).count()) > 0;
  }, "the rate of events that the leader received");
  await follower.stop();
  assert.equal(await page.getByRole("alert").getByRole("link", { name: leader }).getAttribute("href"), `${nodes[leader].url}/?span=5m`);
  await page.context().close();
});

test("a source that fails and an alert that fires need attention, also when they are paused and silenced", async () => {
  const own = await Node.start({ env: { WEIR_CONNECTIONS: '{ lake = { url = "file:///nonexistent/weir-lake" } }' } });
  await own.send("orders", [{ a: 1 }]);
  await own.sql("CREATE SOURCE drops FROM lake('*.csv') INTO orders");
  await own.sql("CREATE ALERT any_order AS SELECT count(*) AS n FROM orders EVERY 100ms");
  const page = await tab(`${own.url}/`);
  const attention = page.getByRole("region", { name: "Needs attention" });
  await page.getByText("2 things need attention.").waitFor();
  await attention.getByText("is retrying: cannot open the folder").waitFor();
  await attention.getByText("any_order is firing: n=1").waitFor();
  await own.sql("PAUSE SOURCE drops");
  await own.sql("SILENCE ALERT any_order FOR 1h");
  await attention.getByText("any_order is firing: n=1 (silenced)").waitFor();
  await attention.getByText("Source drops is paused").waitFor();
  await own.sql("DROP SOURCE drops");
  await page.getByText("The alert any_order is firing. It is silenced.").waitFor();
  await own.sql("DROP ALERT any_order");
  await page.getByText("Everything is working.").waitFor();
  noFaults(page);
  await page.context().close();
});

test("what needs attention follows the built-in alerts and their silences", async () => {
  const own = await Node.start({ env: { WEIR_ALERTS_EVERY: "200ms" } });
  await own.sql("CREATE STREAM logs (n INTEGER)");
  await own.sql("SILENCE ALERT sys.disk_space FOR 1h");
  const page = await tab(`${own.url}/`);
  await page.getByText(allIsWell).waitFor();
  const item = page.locator(".attention li", { hasText: /Dead letters rise\. Stream logs rejected/ });
  await until(async () => (await own.send("logs", [{ n: 1 }, ...Array(20).fill({ n: "x" })]), (await item.count()) > 0), "the built-in alert");
  assert.equal(await item.getByRole("link", { name: "Show dead letters" }).getAttribute("href"), "/dead-letters?stream=logs");
  await own.sql("CREATE ALERT hosts AS SELECT value AS host FROM json_each('[1,2,3]') EACH (host)");
  await page.locator(".attention li", { hasText: "hosts is firing for 3 groups, such as host=1" }).waitFor();
  await shot(page, "attention");
  await own.sql("SILENCE ALERT hosts ON '1' FOR 1h");
  await page.locator(".attention li", { hasText: "hosts is firing for 2 groups, such as host=2" }).waitFor();
  noFaults(page);
  await page.context().close();
});

test("the overview says when the disk will be full, what grows, and what to do", async () => {
  const own = await Node.start();
  await own.send("logs", [{ n: 1 }]);
  const page = await tab(`${own.url}/s/`);
  // A forecast needs a day of measurements, so the test puts one into the server's answer.
  const growing = [{ name: "logs", kind: "stream", bytes_per_day: 2 ** 31 }];
  const forecast = { bytes_per_day: 2 ** 31, days_left: 12.5, growing, advice: "ALTER STREAM logs SET RETAIN 90d" };
  await page.route("**/v1/sql*", async (route) => {
    if (!route.request().postData()?.includes("SHOW DISK")) return route.continue();
    const answer = await (await route.fetch()).json();
    return route.fulfill({ json: { ...answer, rows: [answer.columns.map((c) => forecast[c.name] ?? null)] } });
  });
  await page.goto(`${own.url}/`);
  const line = page.locator("p", { hasText: /the disk will be full in 12 days\. Growing: logs \(2.*a day\)\. To keep only what fits/ });
  assert.equal(await line.getByRole("link", { name: "logs" }).getAttribute("href"), "/s/logs");
  assert.equal(await line.locator("code").textContent(), "ALTER STREAM logs SET RETAIN 90d");
  await shot(page, "disk-forecast");
  noFaults(page);
  await page.context().close();
});

test("a view that waits for a partition needs attention only if it withholds rows, and the headline agrees", async () => {
  const node = await Node.start({ env: { WEIR_ALERTS_EVERY: "200ms" } });
  await node.sql("SILENCE ALERT sys.disk_space FOR 1h");
  await node.sql("CREATE STREAM sales (shop TEXT, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 2 BY shop");
  const view = (name, emit) => node.sql(`CREATE MATERIALIZED VIEW ${name} AS SELECT window_start, count(*) AS n FROM TUMBLE(sales, 1h) GROUP BY 1 ${emit}`);
  await view("current", "");
  await node.send("sales", [..."abcdefgh"].map((shop) => ({ shop, ts: "2026-03-05T08:00:00Z" })).concat({ shop: "a", ts: "2026-03-05T11:00:00Z" }));
  const page = await tab(`${node.url}/`);
  await page.locator(".path .tile", { hasText: /slowest view|no window gets events/ }).waitFor();
  await page.getByText(allIsWell).waitFor();
  assert.equal(await page.locator(".attention li", { hasNotText: "A disk will be full" }).count(), 0);
  await view("complete", "EMIT FINAL");
  await page.locator(".attention li", { hasText: /complete withholds results until partition \d of sales/ }).waitFor();
  await page.getByText(/A view waits for a partition: complete\.|2 things need attention/).waitFor();
  noFaults(page);
  await page.context().close();
});
