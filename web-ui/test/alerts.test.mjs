import assert from "node:assert/strict";
import http from "node:http";
import test from "node:test";
import { looks, narrow, Node, noFaults, shot, tab, until } from "./harness.mjs";
import { modules } from "./modules.mjs";

const minuteMs = 60_000;

async function watch(page, source) {
  await page.getByRole("button", { name: "New alert" }).click();
  await page.getByLabel("Watch").selectOption(source);
  await page.getByText("More options").click();
}

async function withChat(t) {
  const texts = [];
  const hook = http.createServer(async (request, response) => {
    let body = "";
    for await (const part of request) body += part;
    texts.push(JSON.parse(body).text);
    response.end();
  });
  await new Promise((listening) => hook.listen(0, "127.0.0.1", listening));
  t.after(() => hook.close());
  const node = await Node.start({ env: { WEIR_CONNECTIONS: `{ ops = { url = "http://127.0.0.1:${hook.address().port}/" } }` } });
  return { node, texts };
}

test("an alert is made from a sentence and its history; it fires, is silenced and is dropped", async (t) => {
  const { node, texts } = await withChat(t);
  await node.sql("CREATE STREAM checkout (ts TIMESTAMP, errors INTEGER, EVENT TIME ts MAX FUTURE 1h) RETAIN 30d");
  await node.sql("CREATE MATERIALIZED VIEW errors_1m AS SELECT window_start, sum(errors) AS errors FROM TUMBLE(checkout, 1m) GROUP BY window_start");
  // Today has two long peaks, the second of which lasts, and one of a single minute. The days before were calm.
  const now = Date.now();
  const events = [];
  for (let back = -20; back < 300; back++) {
    const isHigh = back < 30 || back === 100 || (back > 200 && back < 215);
    events.push({ ts: now - back * minuteMs, errors: isHigh ? 9 : 1 }, ...[1, 2, 3, 4].map((days) => ({ ts: now - (back + days * 1440) * minuteMs, errors: 1 })));
  }
  await node.ask("/v1/streams/checkout/events", { body: JSON.stringify(events) });

  const page = await tab(`${node.url}/alerts`);
  await page.getByText("you have no alerts of your own yet").waitFor();
  assert.equal(await page.getByRole("row").count(), 0, "built-in alerts are folded away");
  await page.getByText(/built-in alerts with nothing to report/).click();
  await page.getByText("A disk will be full").waitFor();
  const create = async (name) => {
    await page.getByLabel("Fire", { exact: true }).selectOption("at once");
    await page.getByLabel("Name", { exact: true }).fill(name);
    await page.getByRole("button", { name: "Create the alert" }).click();
    await until(() => texts.some((text) => text.startsWith(`[FIRING] ${name}: In the view errors_1m, the sum of errors `)), `${name} fires`);
  };
  await watch(page, "view errors_1m");
  await page.getByLabel("Limit", { exact: true }).fill("5");
  await page.getByText("It would have fired twice in the last 24 hours").waitFor();
  await page.getByText("In the view errors_1m, notify ops when the sum of errors is above 5, once that has lasted 1 minute.").waitFor();
  await page.getByRole("button", { name: "Send a test" }).click();
  await page.getByRole("dialog", { name: "New alert" }).getByText("ops has accepted the test message").waitFor();
  await create("high");

  const row = page.getByRole("row", { name: "high" });
  await row.getByText("Now: 9", { exact: true }).waitFor();
  await row.getByText("In the view errors_1m, the sum of errors is above 5.").waitFor();
  await watch(page, "view errors_1m");
  await page.getByLabel("Condition").selectOption("is unusually high");
  await page.getByText("It would have fired twice in the last 4 hours").waitFor();
  await page.getByText(/^Small counts vary by chance/).waitFor();
  await looks(page, "alerts");
  await create("unusual");
  assert.match(texts.at(-1), /is unusually high for this time of the day\. Current value: 9\. Usual: 1\. /);

  await page.getByRole("link", { name: "Alerts 2 firing" }).waitFor();
  await page.setViewportSize(narrow);
  await page.getByRole("button", { name: "More 2 firing" }).waitFor();
  const drop = await page.getByRole("button", { name: "Drop high" }).boundingBox();
  assert.ok(drop.x + drop.width <= narrow.width, "a phone shows the actions");
  await page.getByLabel("Silence high").click();
  await page.getByRole("dialog").getByRole("button", { name: "Silence" }).click();
  await row.getByText("silenced until").waitFor();
  await page.getByRole("button", { name: "More 1 firing" }).waitFor();
  await page.getByRole("button", { name: "End silence of high" }).click();
  await page.getByRole("button", { name: "Silence high", exact: true }).waitFor();
  await page.getByRole("button", { name: "Drop high" }).click();
  await page.getByLabel("Type high to confirm").fill("high");
  await page.getByRole("button", { name: "Drop", exact: true }).click();
  await until(() => texts.some((text) => text.startsWith("[RESOLVED] high")), "its last message");
  noFaults(page);
  await page.context().close();
});

test("a view and a stream get an alert for each group, and a group is silenced by itself", async () => {
  const node = await Node.start();
  await node.sql("CREATE STREAM cpu (ts TIMESTAMP, host TEXT, busy INTEGER, EVENT TIME ts MAX FUTURE 1h) RETAIN 30d");
  await node.sql("CREATE MATERIALIZED VIEW cpu_1m AS SELECT window_start, host, max(busy) AS busy FROM TUMBLE(cpu, 1m) GROUP BY 1, 2");
  // Today a is busy, b is not, and c has been silent for two hours. On the days before, all were calm.
  const now = Date.now();
  const events = [];
  for (let back = -20; back < 200; back++) {
    for (const host of ["a", "b", "c"]) {
      if (host !== "c" || back > 120) events.push({ ts: now - back * minuteMs, host, busy: host === "a" ? 9 : 1 });
      for (const days of [2, 3, 4]) events.push({ ts: now - (back + days * 1440) * minuteMs, host, busy: 1 });
    }
  }
  await node.ask("/v1/streams/cpu/events", { body: JSON.stringify(events) });
  const fires = (name, hosts) => until(async () => (await node.sql(`SELECT object FROM sys.alerts WHERE name = '${name}' AND state = 'firing' ORDER BY 1`)).rows.join() === hosts, `${name} fires for ${hosts}`);

  const page = await tab(`${node.url}/alerts`);
  for (const [name, condition, limit, empty, hosts] of [["high", "above", "5", "alert", "a,c"], ["odd", "either", "", "ignore", "a"]]) {
    await watch(page, "view cpu_1m");
    await page.getByLabel("One alert for each").selectOption("host");
    await page.getByLabel("Condition").selectOption(condition);
    if (limit) await page.getByLabel("Limit", { exact: true }).fill(limit);
    await page.getByLabel("Missing data").selectOption(empty);
    await page.getByText(`Its condition is met now for ${hosts.replace(",", ", ")}.`).waitFor();
    await page.getByLabel("Group to preview").selectOption("a");
    await page.getByText("It would have fired once for a").waitFor();
    await page.getByLabel("Group to preview").selectOption("b");
    await page.getByText(empty === "alert" ? "It would have fired once for b" : "It would not have fired for b").waitFor(); // it had no data last night
    if (name === "odd") await looks(page, "alerts-each");
    await page.getByLabel("Fire", { exact: true }).selectOption("at once");
    await page.getByLabel("Name", { exact: true }).fill(name);
    await page.getByRole("button", { name: "Create the alert" }).click();
    await fires(name, hosts);
  }
  await page.getByRole("row", { name: "high for c" }).getByText("Now: no data").waitFor();
  await page.getByLabel("Silence high c").click();
  await page.getByRole("dialog").getByRole("button", { name: "Silence" }).click();
  await page.getByRole("row", { name: "high for c" }).getByText("silenced until").waitFor();
  await page.getByLabel("Silence high a").waitFor();

  for (const [name, is, hosts] of [["many", "is above", "a,b"], ["few", "is below", ""]]) {
    await watch(page, "stream cpu");
    const dialog = page.getByRole("dialog");
    await dialog.getByLabel("One alert for each").selectOption("host");
    await dialog.getByLabel("Condition").selectOption({ label: is });
    await dialog.getByLabel("Limit", { exact: true }).fill("800");
    await dialog.getByLabel("Name", { exact: true }).fill(name);
    await dialog.getByText(is === "is above" ? /would have fired once/ : /watched until you retire it.* A new group counts after its first full window/).waitFor();
    await dialog.getByRole("button", { name: "Create the alert" }).click();
    await fires(name, hosts);
  }
  noFaults(page);
  await page.context().close();
});

test("a group whose events are gone fires until it is retired", async () => {
  const node = await Node.start();
  await node.sql("CREATE STREAM beats (host TEXT)");
  await node.send("beats", [{ host: "alive" }, { host: "dead" }]);
  const page = await tab(`${node.url}/alerts`);
  const create = async (name) => {
    await watch(page, "stream beats");
    await page.getByLabel("One alert for each").selectOption("host");
    await page.getByLabel("Condition").selectOption("is absent");
    await page.getByLabel("Name", { exact: true }).fill(name);
    await shot(page, "alerts-absent");
    await page.getByRole("button", { name: "Create the alert" }).click();
    await page.getByRole("dialog").waitFor({ state: "detached" });
  };
  await create("first");
  await until(async () => (await node.sql("SELECT state FROM sys.views")).rows.join() === "live", "the view of the groups is built");
  await node.sql("DROP ALERT first");
  await node.sql("DELETE FROM beats WHERE host = 'dead' KEEP RESULTS"); // as RETAIN would
  await create("silent");
  await page.getByRole("button", { name: "Retire dead" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Retire" }).click();
  await page.getByText("none firing").waitFor();
  assert.deepEqual((await node.sql("SELECT rows FROM sys.views")).rows, [[1]], "both alerts have used one view");
  noFaults(page);
  await page.context().close();
});

test("an alert of version 0.8 that misses a silence says so, and its new query reports no data", async (t) => {
  const { node, texts } = await withChat(t);
  await node.sql("CREATE STREAM sales (ts TIMESTAMP, amount INTEGER, EVENT TIME ts)");
  await node.send("sales", Array.from({ length: 600 }, (_, i) => ({ ts: Date.now() - (240 + i) * minuteMs, amount: 350 })));
  await node.sql("CREATE MATERIALIZED VIEW hourly AS SELECT window_start, avg(amount) AS basket FROM TUMBLE(sales, 1h) GROUP BY 1");
  const query = "SELECT * FROM (SELECT (SELECT value FROM (SELECT window_start AS time, max(basket) AS value FROM hourly WHERE window_start > ago('10800s') AND window_start <= ago('3600s') GROUP BY 1) ORDER BY time DESC LIMIT 1) AS value) WHERE value < 100";
  const form = (await modules(node.url, ["sql/form.ts"])).formFor(query, { source: "view hourly", from: "hourly", time: "window_start", column: "basket", combine: "max", test: "below", step_ms: "3600000", limit: "100", empty: "quiet", every: "10s" });
  await until(async () => (await node.ask("/v1/sql", { body: "SELECT 1 FROM hourly" })).status === 200, "the view is built");
  await node.sql(`CREATE ALERT small AS ${query} EVERY 10s TO ops FORM '${JSON.stringify(form)}'`);

  const page = await tab(`${node.url}/alerts`);
  await page.getByText("This alert does not notice when its data stops.").waitFor();
  await looks(page, "alerts-old");
  await page.getByRole("link", { name: "Update its query" }).click();
  await page.getByText("If data stops for about 1 hour, the alert fires.", { exact: true }).waitFor();
  await page.getByText("Its condition is met now.").waitFor();
  await page.getByText("It would have fired once").waitFor();
  await looks(page, "alert-silence-form");
  await page.getByRole("button", { name: "Save the alert" }).click();
  await page.getByText("Now: no data").waitFor();
  await page.getByText("In the view hourly, the maximum of basket has had no data for 1 hour.", { exact: true }).waitFor();
  await page.getByText("does not notice").waitFor({ state: "detached" });
  await until(() => texts.length > 0, "its message");
  assert.deepEqual(texts, ["[FIRING] small: In the view hourly, the maximum of basket has had no data for 1 hour."]);
  await looks(page, "alert-no-data");

  await page.getByRole("link", { name: "Edit small" }).click();
  await page.getByLabel("Missing data").selectOption("ignore");
  await page.getByText("If data stops for about 1 hour, the alert resolves.", { exact: true }).waitFor();
  await page.getByRole("button", { name: "Save the alert" }).click();
  await until(() => texts.length > 1, "it resolves");
  assert.equal(texts[1], "[RESOLVED] small: The alert was dropped or replaced while it was firing. The problem may still exist.");
  noFaults(page);
  await page.context().close();
});
