// A stream's list as a console: Kafka's keys and headers, suggestions, order, saved searches and derived streams.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import test from "node:test";
import { accessible, looks, Node, noFaults, onPhoneAndLaptop, shot, tab, until } from "./harness.mjs";

const node = await Node.start({ args: ["--kafka", "127.0.0.1:0"] });
const begin = Date.now() - 3_600_000;
const line = (i) => ({
  level: i % 10 === 0 ? 50 : 30, time: begin + i * 1000, host: `web-${i % 3}`, status: i % 10 === 0 ? 503 : 200, bytes: (i * 7) % 250,
  msg: i % 10 === 0 ? `payment failed for order A-${i} after ${i * 2}ms` : "request completed",
});
await node.send("shop", Array.from({ length: 250 }, (_, i) => line(i)));

async function open(t, at) {
  const page = await tab(node.url + at, { zone: "Asia/Kolkata", size: { width: 1440, height: 900 } });
  t.after(() => page.context().close());
  const texts = (cell) => page.locator(".tail-row:visible").evaluateAll((all, of) => all.sort((a, b) => a.ariaPosInSet - b.ariaPosInSet).map((row) => row.querySelector(of)?.textContent), cell);
  return {
    page,
    box: page.getByLabel("Search", { exact: true }),
    click: (name) => page.getByRole("button", { name, exact: true }).click(),
    beginsWith: (cell, want) => until(async () => String((await texts(cell)).slice(0, want.length)) === String(want), `the list begins with ${want}`),
  };
}

test("a Kafka record is found by its key, and shows its headers; a tombstone shows as one", async (t) => {
  const broker = /Kafka +(127\.0\.0\.1:\d+)/.exec(node.said)[1];
  const produce = (input, ...headers) => execFileSync("kcat", ["-P", "-b", broker, "-t", "orders", "-K|", "-Z", ...headers.flatMap((h) => ["-H", h])], { input });
  produce('order-170|{"total":5}\norder-18|not JSON\n', "source=app");
  produce('order-17|{"total":12}\n', "source=<b>till</b>", "trace=7f3a");
  const { page, box, click, beginsWith } = await open(t, "/s/orders");
  await beginsWith(".s", ["order-17", "order-18", "order-170"]);
  produce(Buffer.from('\xff\xfe|{"total":1}\n', "latin1"));
  await beginsWith(".s", ["//4="]);
  await click("other fields");
  await page.getByRole("checkbox", { name: /header\.source/ }).check();
  await page.keyboard.press("Escape");
  await page.getByRole("option", { name: /order-18.*app.*not JSON/ }).waitFor();
  await box.fill("key:order-17");
  await box.press("Enter");
  await page.getByText("1 event matches").waitFor();
  await page.mouse.move(0, 0);
  produce("order-17|\n", "source=cleanup");
  await page.getByRole("option", { name: /order-17.*cleanup.*tombstone/ }).click();
  await page.getByText("This record has no value.").waitFor();
  await page.getByRole("option", { name: /till/ }).click();
  await page.locator(".envelope").getByText("7f3a").waitFor();
  assert.deepEqual(await page.locator(".envelope :is(dt, dd)").allTextContents(), ["Key", "order-17", "Header source", "<b>till</b>", "Header trace", "7f3a"]);
  // A narrow window can scroll to the open event, and axe takes a button that is partly under the top bar for a small one.
  await page.locator(".top").first().evaluate((bar) => (bar.style.position = "static"));
  await looks(page, "console-record");
  await click("7f3a");
  await beginsWith(".n", ["12"]);
  for (const [value, said] of [["ORDER-17", "2 events contain"], ["7f3a", "1 event contains"], ["key:order-18", "1 event contains"]]) {
    await page.keyboard.press("Control+k");
    await page.getByRole("combobox", { name: "Go to" }).fill(value);
    await page.keyboard.press("Enter");
    await page.getByText(`${said} ${value}.`).waitFor();
  }
  noFaults(page);
});

test("the box suggests fields and values, and names an unknown field; the events have most of the screen", async (t) => {
  const { page, box, click } = await open(t, "/s/shop");
  await page.getByText("250 events").waitFor();
  assert.ok((await page.locator(".tail-box").boundingBox()).height > 900 / 2);
  await box.fill("payment -ho");
  await box.press("ArrowDown");
  await box.press("Enter");
  const offer = page.getByRole("listbox", { name: "Suggestions" }).getByRole("option", { name: "web-0 84" });
  await offer.waitFor();
  await shot(page, "console-suggestions");
  await accessible(page, ["aria-allowed-attr", "aria-required-children", "aria-valid-attr-value", "color-contrast"]);
  await offer.click();
  await page.getByText("16 events match").waitFor();
  await page.locator(".term", { hasText: "not: host is web-0" }).waitFor();
  await box.fill("stauts:503");
  await page.getByText("has a field stauts").waitFor();
  await onPhoneAndLaptop(page, "console-unknown");
  await click("Use status");
  await page.getByText("25 events match").waitFor();
  noFaults(page);
});

test("all matches are sorted by a column, and the search is saved with its columns and order", async (t) => {
  const { page, box, click, beginsWith } = await open(t, "/s/shop?q=status:200&column=bytes&column=msg");
  await click("bytes");
  await click("↓ Sort descending");
  await beginsWith(".n", [249, 248, 247]);
  await click("Show more events");
  await page.getByText("225 in the list").waitFor();
  await click("Saved");
  await click("Save this search");
  await page.getByLabel("Name").fill("largest responses");
  await click("Save");
  await page.getByText("Saved as largest_responses").waitFor();
  await page.goto(`${node.url}/s/shop`);
  await click("Saved");
  await page.getByRole("link", { name: /largest_responses/ }).waitFor();
  await page.getByRole("link", { name: /largest_responses/ }).click();
  await beginsWith(".n", [249, 248, 247]);
  assert.equal(await box.inputValue(), "status:200");
  assert.equal(JSON.parse((await node.ask("/v1/queries/largest_responses/rows")).text).rows[0][1], 249);
  assert.equal((await node.ask("/v1/queries/bad", { method: "PUT", body: '{"sql":"SELECT 1","display":{"search":1}}' })).status, 400);
  noFaults(page);
});

test("events that arrive out of order take their places in time", async (t) => {
  await node.sql("CREATE STREAM late (n INTEGER, at TIMESTAMP FORMAT '%d.%m.%Y %H:%M', EVENT TIME at)");
  const send = (...all) => node.send("late", all.map((n) => ({ n, at: `05.03.2026 10:0${n}` })));
  await send(2, 5);
  const { page, beginsWith } = await open(t, "/s/late");
  await page.locator('[data-state="live"]').waitFor();
  await send(7, 1, 3, 6);
  await beginsWith(".n", [7, 6, 5, 3, 2, 1]);
  await beginsWith(".t", ["2026-03-05 15:37:00.000"]);
  await page.getByRole("button", { name: /^Time \(/ }).click();
  await beginsWith(".n", [1, 2, 3, 5, 6, 7]);
  noFaults(page);
});

test("the changes of a table become a stream", async (t) => {
  await node.sql("CREATE TABLE shelves (shelf TEXT PRIMARY KEY, boxes INTEGER)");
  await node.send("shelves", [{ shelf: "north", boxes: 4 }]);
  const { page, click } = await open(t, "/v/shelves/definition");
  await click("Stream its changes");
  await click("Create the stream");
  await page.waitForURL(/\/s\/shelves_changes$/);
  await page.getByRole("option", { name: /north/ }).waitFor();
  await page.getByRole("link", { name: "Show its state" }).click();
  await page.getByRole("link", { name: "Definition" }).click();
  await page.getByText("of the changes of shelves").waitFor();
  noFaults(page);
});

test("a log's errors become a stream, with an extracted field and a value from a table", async (t) => {
  await node.sql("CREATE TABLE hosts (host TEXT PRIMARY KEY, team TEXT, payload TEXT)");
  await node.send("hosts", [{ host: "web-1", team: "checkout" }]);
  const { page, click } = await open(t, "/s/shop");
  await click("error 25");
  await click("More actions");
  await click("Derive a stream");
  await page.getByLabel("Name", { exact: true }).fill("shop_errors");
  await click("Extract a field");
  await page.getByLabel("New field").fill("order_id");
  await page.getByLabel("This text").fill("order");
  const preview = page.getByRole("region", { name: "Preview" });
  await preview.getByRole("cell", { name: /^A-\d+$/ }).first().waitFor();
  await page.getByLabel("Table", { exact: true }).selectOption("hosts");
  await page.getByLabel("Add payload").uncheck();
  await preview.getByText("team").waitFor();
  await looks(page, "console-derive");
  await click("Create the stream");
  await page.waitForURL(/\/s\/shop_errors$/);
  await page.getByRole("option", { name: /order_id=A-240/ }).waitFor();
  await node.send("shop", [{ ...line(250), time: undefined }, line(251)]);
  const made = async () => String((await node.sql("SELECT count(*), count(DISTINCT order_id), count(team), max(level) FROM shop_errors")).rows);
  await until(async () => (await made()) === "26,26,9,error", "the stored errors, and the new one, which has no time");
  noFaults(page);
});

test("a text log shows its levels when its newest lines are in many partitions", async (t) => {
  await node.sql("CREATE STREAM wide_log (host TEXT, message TEXT LOG MESSAGE) PARTITIONS 64 BY host");
  await node.send("wide_log", Array.from({ length: 100 }, (_, i) => ({ host: `web-${i}`, message: `ERROR disk ${i} is full` })));
  const { page } = await open(t, "/s/wide_log");
  await page.locator('.tail-row[data-level="error"]:visible').first().waitFor();
  noFaults(page);
});
