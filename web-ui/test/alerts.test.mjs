import assert from "node:assert/strict";
import http from "node:http";
import test from "node:test";
import { looks, narrow, Node, noFaults, tab, until } from "./harness.mjs";

const minuteMs = 60_000;

test("an alert is made from a sentence and its history; it fires, is silenced and is dropped", async (t) => {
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
  await node.sql("CREATE STREAM checkout (ts TIMESTAMP, errors INTEGER, EVENT TIME ts MAX FUTURE 1h) RETAIN 30d");
  await node.sql("CREATE MATERIALIZED VIEW errors_1m AS SELECT window_start, sum(errors) AS errors FROM TUMBLE(checkout, 1m) GROUP BY window_start");
  // Today has two long peaks, the second of which lasts, and one of a single minute. Last week was calm.
  const now = Date.now();
  const events = [];
  for (let back = -20; back < 300; back++) {
    const isHigh = back < 30 || back === 100 || (back > 200 && back < 215);
    events.push({ ts: now - back * minuteMs, errors: isHigh ? 9 : 1 }, { ts: now - (back + 7 * 1440) * minuteMs, errors: 1 });
  }
  await node.ask("/v1/streams/checkout/events", { body: JSON.stringify(events) });

  const page = await tab(`${node.url}/alerts`);
  await page.getByText("you have no alerts of your own yet").waitFor();
  assert.equal(await page.getByRole("row").count(), 0, "built-in alerts are folded away");
  await page.getByText(/built-in alerts with nothing to report/).click();
  await page.getByText("A disk will be full").waitFor();
  const create = async (name) => {
    await page.getByLabel("Duration").selectOption("any time");
    await page.getByLabel("Name").fill(name);
    await page.getByRole("button", { name: "Save" }).click();
    await until(() => texts.some((text) => text.startsWith(`[FIRING] ${name}: value=`)), `${name} fires`);
  };
  await page.getByRole("button", { name: "New alert" }).click();
  await page.getByLabel("Limit", { exact: true }).fill("5");
  await page.getByText("It would have fired twice in the last 24 hours").waitFor();
  await page.getByRole("button", { name: "Send a test" }).click();
  await page.getByRole("region", { name: "New alert" }).getByText("ops has accepted the test message").waitFor();
  await create("high");

  await page.getByRole("button", { name: "New alert" }).click();
  await page.getByLabel("Condition").selectOption("unusual");
  await page.getByLabel("Limit", { exact: true }).fill("300");
  await page.getByText("It would have fired once in the last 24 hours").waitFor();
  const row = page.getByRole("row", { name: "high" });
  await row.getByText("value=9").waitFor();
  await looks(page, "alerts");
  await create("unusual");
  assert.match(texts.at(-1), /last_week=1\.0$/);

  await page.setViewportSize(narrow);
  const drop = await page.getByRole("button", { name: "Drop high" }).boundingBox();
  assert.ok(drop.x + drop.width <= narrow.width, "a phone shows the actions");
  await page.getByLabel("Silence high").selectOption("1h");
  await row.getByText("silenced until").waitFor();
  await page.getByRole("button", { name: "End silence of high" }).click();
  await page.getByLabel("Silence high").waitFor();
  await page.getByRole("button", { name: "Drop high" }).click();
  await page.getByLabel("Type high to confirm").fill("high");
  await page.getByRole("button", { name: "Drop", exact: true }).click();
  await until(() => texts.some((text) => text.startsWith("[RESOLVED] high")), "its last message");
  noFaults(page);
  await page.context().close();
});
