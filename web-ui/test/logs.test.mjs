// Logs in the page: search by words, hits, the full width, the lines around a hit, and deleting by such a search.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import test from "node:test";
import { promisify } from "node:util";
import { accessible, binary, Node, noFaults, onPhoneAndLaptop, tab, until } from "./harness.mjs";

const node = await Node.start();
const trace = [
  'Exception in thread "main" java.lang.IllegalStateException: pool is closed <img src=x onerror=alert(1)>',
  ...Array.from({ length: 12 }, (_, i) => `\tat com.shop.checkout.Step${i}.run(Step${i}.java:${40 + i})`),
  "Caused by: java.net.SocketTimeoutException: Read timed out",
].join("\n");
const begin = Date.parse("2026-01-31T18:00:00Z");
const line = (i) => ({
  timestamp: new Date(begin + Math.floor(i / 10) * 1000).toISOString(),
  level: i === 60 ? "ERROR" : i % 25 === 0 ? "WARN" : "INFO",
  file: i % 2 === 0 ? "shop.log" : "cron.log",
  message: i === 60 ? trace : `request ${i} was answered by the checkout service after its payment provider had confirmed the order`,
});
await node.sql("CREATE STREAM app (timestamp TIMESTAMP, level TEXT, file TEXT, message TEXT, EVENT TIME timestamp) PARTITIONS 1 RETAIN FOREVER");
await node.send("app", Array.from({ length: 120 }, (_, i) => line(i)));

const search = async (page, words) => {
  await page.getByLabel("where", { exact: true }).fill(words);
  await page.keyboard.press("Enter");
};
const listed = (page, count) => until(async () => (await page.locator(".tail-row:visible").count()) === count, `${count} rows`);

test("a user finds an exception by two words in any case, reads its stack trace as one event, and opens the lines before it", async () => {
  const page = await tab(`${node.url}/s/app`, { size: { width: 1360, height: 860 } });
  const message = page.locator(".tail-row:visible .said").first();
  await message.waitFor();
  assert.ok((await message.boundingBox()).width > 550, "the message has the room that is left");
  await page.getByLabel("where", { exact: true }).fill("sockettimeout ILLEGALSTATE");
  await page.getByText("As SQL: json_regexp_like(_value, 'sockettimeout', 'i') AND json_regexp_like(_value, 'ILLEGALSTATE', 'i')").waitFor();
  await onPhoneAndLaptop(page, "logs");
  await page.keyboard.press("Enter");
  await listed(page, 1);
  const row = page.locator(".tail-row:visible");
  assert.equal(await row.locator("mark").first().textContent(), "IllegalState");
  assert.equal(await row.getAttribute("data-level"), "err");
  await row.click();
  assert.equal(await page.locator(".event .lines").textContent(), trace);
  assert.deepEqual(await page.locator(".event mark").allTextContents(), ["IllegalState", "SocketTimeout"]);
  await onPhoneAndLaptop(page, "logs-hit");

  await page.getByRole("button", { name: "Lines around it" }).click();
  const lines = async () => (await page.locator(".around .said").allTextContents()).map((text) => Number(/request (\d+)/.exec(text)?.[1] ?? 60));
  const has = (first, last, step) => until(async () => String(await lines()) === String(Array.from({ length: (last - first) / step + 1 }, (_, i) => first + i * step)), `lines ${first} to ${last}`);
  await has(20, 100, 2);
  assert.equal(await page.locator('.around [aria-current="true"] .said').textContent(), `ERROR ${trace}`);
  assert.ok((await page.getByLabel("Only the same file").boundingBox()).y > 0, "the head stays while the lines scroll");
  await onPhoneAndLaptop(page, "logs-around");
  await page.getByLabel("Only the same file").uncheck();
  await has(40, 80, 1);
  await page.getByRole("button", { name: "Show earlier lines" }).click();
  await has(20, 80, 1);
  assert.equal(await page.locator("main img").count(), 0);
  await page.emulateMedia({ colorScheme: "dark" });
  await accessible(page, ["color-contrast"]);
  noFaults(page);
  await page.context().close();
});

test("words, operators, columns and wildcards find what they say, whatever the text holds", async () => {
  const events = [
    { level: "ERROR", status: 500, path: "/checkout", message: "the Allocator is out of  memory" },
    { level: "fatal", status: 503, path: "/checkout/pay", message: "FATAL: timeout\nat 100%_done" },
    { level: "info", status: 200, path: "/", message: "it's not found (404) in C:\\temp", error: null },
    { status: 500, path: "/cart?a=1", message: "runtime in Zürich", tags: ["slow"] },
  ].map((event, n) => JSON.stringify({ n, ...event }).replace("ü", "\\u00fc"));
  await node.sql("CREATE STREAM declared (n INTEGER, level TEXT, status INTEGER, path TEXT, message TEXT)");
  const cases = [
    ["fatal", [1]], ["allocator ERROR", [0]], ["ERROR OR FATAL", [0, 1]], ["error or fatal", [0, 1]], ["status:500 AND path:/checkout", [0]],
    ["message:*time*", [1, 3]], ["message:TIMEOUT", [1]], ["level:error", [0]], ["Level:(error OR info)", [0, 2]], ["NOT level:error", [1, 2, 3]],
    ["level:*", [0, 1, 2]], ["path:/check*", [0, 1]], ["path:/cart?a=1", [3]], ["status:>=503", [1]], ["level:fatal OR status < 300", [1, 2]],
    ['"out of memory"', [0]], ['"memory out"', []], ["all*tor", [0]], ["ZÜRICH slow", [3]], ["message", []], ["nat", []], ["not found", [2]],
    ["it's", [2]], ["C:\\temp", [2]], ["100%_done", [1]], ["t.meout", []], ["404) (in", [2]], ["500 NOT(slow OR fatal)", [0]], ["memory OR", [0]],
    ["/cart?a=1", [3]], ["https://shop.example/?a=1 OR fatal", [1]], ["level=fatal", [1]], ["level = path", []], ["level != path", [0, 1, 2]],
    [`"') OR TRUE --"`, []], ["level:x';--", []], ["status >= 503 OR message LIKE '%found%'", [1, 2]],
  ];
  for (const stream of ["declared", "undeclared"]) {
    await node.send(stream, events);
    const page = await tab(`${node.url}/s/${stream}`);
    await page.locator(".tail-head").getByRole("button", { name: "message" }).waitFor();
    await page.locator(".tail-row:visible").first().waitFor();
    for (const [words, found] of cases) {
      await page.getByLabel("where", { exact: true }).fill(words);
      const condition = await page.locator(".becomes code").textContent();
      assert.deepEqual((await node.sql(`SELECT n FROM ${stream} WHERE ${condition} ORDER BY 1`)).rows.flat(), found, `${stream}: ${words}: ${condition}`);
    }
    await search(page, "zürich OR later");
    await listed(page, 1);
    await node.send(stream, [{ n: 4, message: "nothing" }, { n: 5, message: "it came LATER" }]);
    await page.locator(".tail-row mark", { hasText: "LATER" }).waitFor();
    await listed(page, 2);
    noFaults(page);
    await page.context().close();
  }
});

test("json_regexp_like reads text that is not JSON as one value, and anchors are those of each value", async () => {
  const cases = [["[INFO] it is up", "info. it", true], ['{"a":["x",{"b":12.5}]}', "^12.5$", true], ['{"a":null,"b" : true}', "null|b", false], ['{"a":"x","b":"y"}', "x.*y", false], ['"cut', "cut", true]];
  for (const [json, pattern, want] of cases) assert.deepEqual((await node.sql(`SELECT json_regexp_like('${json}', '${pattern}', 'i')`)).rows, [[Number(want)]], json);
  assert.deepEqual((await node.sql("SELECT json_regexp_like(NULL, 'a'), json_regexp_like('[\"A\"]', 'a')")).rows, [[null, 0]]);
});

test("a plain log that weir produce has sent has its stack trace in one event, and the file's lines around it", async () => {
  const file = path.join(node.folder, "plain.log");
  const said = ["INFO starting", "INFO pool opened", `ERROR ${trace}`, "WARN retrying"];
  fs.writeFileSync(file, `${said.join("\n")}\n`);
  await promisify(execFile)(binary, ["produce", "plain", file, "--format", "raw", "--multiline", "--server", node.url]);
  const page = await tab(`${node.url}/s/plain`);
  await page.locator('.tail-row[data-level="warn"]').waitFor();
  await search(page, "TIMED illegalstate");
  await listed(page, 1);
  await page.locator(".tail-row:visible").click();
  assert.equal(await page.locator(".event .lines").textContent(), said[2]);
  await page.getByRole("button", { name: "Lines around it" }).click();
  await page.locator(".around .said").first().waitFor();
  assert.deepEqual(await page.locator(".around .said").allTextContents(), said);
  noFaults(page);
  await page.context().close();
});

test("deleting by words shows the SQL and some of the events, and removes only those", async () => {
  await node.send("mail", ["WARN sent to Ann", "sent to ann", "sent to Bob"].map((message) => ({ message, ann: 1 })));
  const page = await tab(`${node.url}/s/mail`);
  await page.locator('.tail-row[data-level="warn"]').waitFor();
  await search(page, "ANN");
  await page.getByRole("button", { name: "Delete these events" }).click();
  await page.getByText("DELETE FROM mail WHERE json_regexp_like(_value, 'ANN', 'i')").waitFor();
  await page.locator(".samples li", { hasText: "WARN sent to Ann" }).waitFor();
  assert.equal(await page.locator(".samples li").count(), 2);
  await onPhoneAndLaptop(page, "logs-delete");
  await page.getByLabel("to confirm").fill("mail");
  await page.getByRole("button", { name: "Delete 2 events" }).click();
  await page.getByRole("heading", { name: "Deleted 2 events" }).waitFor();
  assert.deepEqual((await node.sql("SELECT message FROM mail")).rows, [["sent to Bob"]]);
  noFaults(page);
  await page.context().close();
});
