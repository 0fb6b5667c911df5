// Logs in the page: search by words and levels, patterns, the lines around a hit, and what one can do with the matches.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import fs from "node:fs";
import http from "node:http";
import path from "node:path";
import test from "node:test";
import { promisify } from "node:util";
import { accessible, binary, Node, noFaults, onPhoneAndLaptop, saved, tab, until, visit } from "./harness.mjs";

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
  await page.getByLabel("Search", { exact: true }).fill(words);
  await page.keyboard.press("Enter");
};
async function sqlOf(page, words) {
  await page.getByLabel("Search", { exact: true }).fill(words);
  if ((await page.getByRole("button", { name: "Hide its SQL" }).count()) === 0) await page.getByRole("button", { name: "Show its SQL" }).click();
  return page.locator(".becomes code").textContent();
}
const listed = (page, count) => until(async () => (await page.locator(".tail-row:visible").count()) === count, `${count} rows`);

test("a user finds an exception by two words in any case, reads its stack trace as one event, and opens the lines before it", async () => {
  const page = await tab(`${node.url}/s/app`, { size: { width: 1360, height: 860 } });
  const message = page.locator(".tail-row:visible .said").first();
  await message.waitFor();
  assert.ok((await message.boundingBox()).width > 550, "the message has the room that is left");
  await page.getByLabel("Search", { exact: true }).fill("sockettimeout ILLEGALSTATE");
  await page.getByRole("button", { name: "Show its SQL" }).click();
  await page.getByText(/^As SQL: .*sockettimeout.* AND .*ILLEGALSTATE/).waitFor();
  await onPhoneAndLaptop(page, "logs");
  await page.getByLabel("Search", { exact: true }).press("Enter");
  await listed(page, 1);
  const row = page.locator(".tail-row:visible");
  assert.equal(await row.locator("mark").first().textContent(), "IllegalState");
  assert.equal(await row.getAttribute("data-level"), "error");
  await row.click();
  assert.equal(await page.locator(".event .lines").textContent(), trace);
  assert.deepEqual(await page.locator(".event mark").allTextContents(), ["IllegalState", "SocketTimeout"]);
  await page.evaluate(() => scrollTo(0, 0));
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
    ["level:*", [0, 1, 2]], ["level:>=error", [0, 1]], ["level:<error", [2]], ["path:/check*", [0, 1]], ["path:/cart?a=1", [3]], ["status:>=503", [1]], ["level:fatal OR status < 300", [1, 2]],
    ['"out of memory"', [0]], ['"memory out"', []], ["all*tor", [0]], ["ZÜRICH slow", [3]], ["message", []], ["nat", []], ["not found", [2]],
    ["it's", [2]], ["C:\\temp", [2]], ["100%_done", [1]], ["t.meout", []], ["404) (in", [2]], ["500 NOT(slow OR fatal)", [0]], ["memory OR", [0]],
    ["/cart?a=1", [3]], ["https://shop.example/?a=1 OR fatal", [1]], ["level=fatal", [1]],
    [`"') OR TRUE --"`, []], ["level:x';--", []], ["status:[500 TO 503]", [0, 1, 3]], ["status:{200 TO 503}", [0, 3]], ["-status:[503 TO *]", [0, 2, 3]],
    ["status:!=500", [1, 2]], ["level=error status=500", [0]], ["status=500 AND path=/checkout", [0]], ["status >= 503 OR n = 0", [0, 1]], ["level=fatal OR level=info", [1, 2]],
  ];
  await node.sql("CREATE STREAM partly (n INTEGER)");
  for (const stream of ["declared", "partly", "undeclared"]) {
    await node.send(stream, events);
    const page = await tab(`${node.url}/s/${stream}`);
    await page.locator(".tail-head").getByRole("button", { name: "message" }).waitFor();
    await page.locator(".tail-row:visible").first().waitFor();
    for (const [words, found] of cases) {
      const condition = await sqlOf(page, words);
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

test("a search finds an attribute by its short name, and a field that the newest events do not have", async () => {
  await node.sql("CREATE STREAM rare (n INTEGER) PARTITIONS 1");
  const old = [{ n: 0, err: { type: "Timeout", code: 42 } }, { n: 1, message: "saw err.type:timeout" }];
  await node.send("rare", [...old, ...Array.from({ length: 210 }, (_, i) => ({ n: i + 2, message: "fine", resource: { "service.name": i === 209 ? "shop" : "cron" } }))]);
  const page = await tab(`${node.url}/s/rare`);
  await page.locator(".tail-row:visible").first().waitFor();
  const cases = [["service.name:shop", [211]], ["service.name=shop", [211]], ["err.type:timeout", [0, 1]], ["err.code:42", [0]], ["err.code:>9", [0]], ["err:*", [0]], ["-err.code:42 n<2", [1]], ['"err.code:42"', []]];
  for (const [words, found] of cases) {
    const condition = await sqlOf(page, words);
    assert.deepEqual((await node.sql(`SELECT n FROM rare WHERE ${condition} ORDER BY 1`)).rows.flat(), found, `${words}: ${condition}`);
  }
  await search(page, "err.code:42");
  await listed(page, 1);
  await node.send("rare", [{ n: 300, err: { code: 7 } }, { n: 301, err: { code: 42 } }]);
  await listed(page, 2);
  noFaults(page);
  await page.context().close();
});

test("an event keeps its row when the list gets more rows", async () => {
  const page = await tab(`${node.url}/s/app`, { size: { width: 1360, height: 860 } });
  const rows = page.locator(".tail-row:visible");
  const newest = page.locator(".tail-row:visible", { hasText: "request 119 " });
  const [id, before] = [await newest.getAttribute("id"), await rows.count()];
  await page.setViewportSize({ width: 1360, height: 1200 });
  await until(async () => (await rows.count()) > before + 5, "more rows");
  assert.equal(await newest.getAttribute("id"), id);
  noFaults(page);
  await page.context().close();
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
  await page.keyboard.press("Escape");
  await search(page, "level:warn");
  await until(async () => String(await page.locator(".tail-row:visible :is(.level, .said)").allTextContents()) === "WARN,retrying", "the level is a word of the line");
  noFaults(page);
  await page.context().close();
});

test("deleting by words shows the SQL and some of the events, and removes only those", async () => {
  await node.send("mail", ["WARN sent to Ann", "sent to ann", "sent to Bob"].map((message) => ({ message, ann: 1 })));
  const page = await tab(`${node.url}/s/mail`);
  await page.locator('.tail-row[data-level="warn"]').waitFor();
  await search(page, "ANN");
  await page.getByRole("button", { name: "More actions" }).click();
  await page.getByRole("button", { name: "Delete these events" }).click();
  await page.getByText("DELETE FROM mail WHERE search('ANN')").waitFor();
  await page.locator(".samples li", { hasText: '"WARN sent to Ann"' }).waitFor();
  assert.equal(await page.locator(".samples").last().locator("li").count(), 2);
  await onPhoneAndLaptop(page, "logs-delete");
  await page.getByLabel("to confirm").fill("mail");
  await page.getByRole("button", { name: "Delete 2 events" }).click();
  await page.getByRole("heading", { name: "Deleted 2 events" }).waitFor();
  assert.deepEqual((await node.sql("SELECT message FROM mail")).rows, [["sent to Bob"]]);
  noFaults(page);
  await page.context().close();
});

test("the errors of a pino log: their patterns, a stack trace, a download, a tile, and an alert in a chat", async (t) => {
  const texts = [];
  const chat = http.createServer(async (request, response) => {
    let body = "";
    for await (const part of request) body += part;
    texts.push(JSON.parse(body).text);
    response.end();
  });
  await new Promise((listening) => chat.listen(0, "127.0.0.1", listening));
  t.after(() => chat.close());
  const stack = "Error: pool exhausted\n    at acquire (/srv/db.js:41:11)";
  const now = Date.now();
  const pino = (i, level, msg, err) => ({ level, time: now - 3_600_000 + i * 1000, pid: 4121, hostname: "api-1", err, msg });
  const events = Array.from({ length: 300 }, (_, i) =>
    i % 10 === 0 ? pino(i, 50, `query ${i} failed after ${i * 7}ms`, { stack }) : i % 100 === 1 ? pino(i, 50, `=HYPERLINK("<b>",${i})`) : pino(i, i % 10 === 2 ? 40 : 30, "request completed"));
  await node.send("api", events);
  const page = await tab(`${node.url}/s/api`, { size: { width: 1440, height: 900 }, zone: "Asia/Kolkata" });
  const button = (name) => page.getByRole("button", { name, exact: true });
  await button("error 33").waitFor();
  assert.deepEqual(await page.locator(".tail-head button:not(.time)").allTextContents(), ["level", "msg", "other fields"]);
  await search(page, "level:error");
  await page.getByText("33 events match").waitFor();
  await page.reload();
  assert.equal(await page.getByLabel("Search", { exact: true }).inputValue(), "level:error");

  await button("More actions").click();
  await button("Download").click();
  const csv = (await saved(page, () => page.getByRole("button", { name: /^CSV/ }).click())).text.split("\r\n");
  assert.equal(csv.length, 35);
  assert.equal(csv[0], "\uFEFF_time,level,msg,_value");
  assert.equal(csv.filter((row) => row.includes(`Z,error,"'=HYPERLINK(""<b>""`)).length, 3);
  await page.getByText("Saved 33 events in api.csv").waitFor();
  await accessible(page);
  await button("Done").click();

  await button("Patterns").click();
  await page.getByText("2 patterns in 33 events").waitFor();
  await onPhoneAndLaptop(page, "logs-patterns");
  await page.getByRole("row", { name: /^30 / }).getByRole("button", { name: "query <*> failed after <*>" }).click();
  await page.getByText("30 events match").waitFor();
  const row = page.getByRole("option", { name: /ERROR.*query 280 failed/ });
  await row.click();
  assert.deepEqual(await page.locator(".log-line .lines").nth(1).textContent(), stack);
  const [above, unfolded] = [await row.boundingBox(), await page.locator(".unfolded").boundingBox()];
  assert.deepEqual([unfolded.y, unfolded.width], [above.y + above.height, above.width]);
  await until(async () => Math.abs((await page.getByRole("option", { name: /query 270 failed/ }).boundingBox()).y - unfolded.y - unfolded.height) < 1, "the next row follows it");
  await row.click();
  await page.locator(".unfolded").waitFor({ state: "detached" });
  await button("Resume").click();
  await node.send("api", [pino(301, 50, "another error"), pino(302, 50, "query 302 failed after 1s")]);
  await page.getByRole("option", { name: /query 302/ }).waitFor();
  assert.equal(await page.getByRole("option", { name: /another error/ }).count(), 0);

  await button("More actions").click();
  await button("Open in SQL").click();
  await page.locator(".grid-table").getByText("query 302 failed after 1s", { exact: true }).waitFor();
  await page.goBack();
  await button("More actions").click();
  await button("Add to dashboard").click();
  await page.getByLabel("Name of the new dashboard").fill("Errors");
  await button("Add").click();
  await page.locator(".board canvas").waitFor();

  await page.goto(`${node.url}/s/api?q=level:error`);
  await button("Alert on this").click();
  await button("Add connection").click();
  const [, ...command] = (await page.getByText(/^weir connection add chat --data \//).textContent()).split(" ");
  await accessible(page);
  const adding = promisify(execFile)(binary, command);
  adding.child.stdin.end(`http://127.0.0.1:${chat.address().port}/\n`);
  await adding;
  await page.getByRole("dialog", { name: "Add a connection" }).getByRole("button", { name: "Cancel" }).click();
  await until(async () => (await page.getByLabel("Notify").inputValue()) === "chat", "the form has the new connection");
  await page.getByLabel("Limit", { exact: true }).fill("35");
  await page.getByLabel("Within", { exact: true }).selectOption("1 hour"); // on a busy machine, the first events are over five minutes old
  await node.send("api", [pino(303, 50, "it is back")]);
  await button("Create the alert").click();
  await until(() => texts.some((text) => /^\[FIRING\] api_level_error: In api, .* Current value: 36\. Example: "it is back"\.$/.test(text)), "the message in the chat");
  noFaults(page);
  await page.context().close();
});

test("a download has every match once, also beyond a result's rows, and one that fails saves nothing", async () => {
  await node.sql("CREATE STREAM many (ts TIMESTAMP(6), n INTEGER, EVENT TIME ts) PARTITIONS 2");
  const lines = Array.from({ length: 10_050 }, (_, n) => `{"ts":"2026-01-31T18:00:00.00000${n % 3}Z","n":${n},"id":1712238412889623552}`);
  await node.send("many", lines);
  const page = await tab(`${node.url}/s/many`, { expectErrors: true });
  await page.getByRole("button", { name: "More actions" }).click();
  await page.getByRole("button", { name: "Download" }).click();
  const ndjson = () => page.getByRole("button", { name: /^NDJSON/ }).click();
  assert.deepEqual((await saved(page, ndjson)).text.trimEnd().split("\n").sort(), lines.sort());
  await page.route("**/v1/sql", (route) => (route.request().postData().includes("_offset) <") ? route.abort() : route.continue()));
  await ndjson();
  assert.match(await page.getByText("Nothing was saved.").textContent(), /The download stopped after 10,000 events/);
  assert.equal((await saved(page, () => page.getByRole("button", { name: "Save the incomplete file" }).click())).name, "many-incomplete.ndjson");
  noFaults(page);
  await page.context().close();
});

test("a download has the event time's own column", async () => {
  await node.sql("CREATE STREAM visits (day DATE, note TEXT, EVENT TIME day)");
  await node.send("visits", [{ day: "2026-03-05", note: "room=[4], late" }]);
  const page = await tab(`${node.url}/s/visits`, { expectErrors: true });
  await page.getByRole("button", { name: "More actions" }).click();
  await page.getByRole("button", { name: "Download" }).click();
  const csv = (await saved(page, () => page.getByRole("button", { name: /^CSV/ }).click())).text;
  assert.match(csv, /^\uFEFF_time,note,day,_value\r\n.*late",2026-03-05,"/);
  await page.context().close();
});

test("levels are known by their numbers and words, for search and for colour", async () => {
  const logs = {
    bunyan: ["level", 30, 40, 50, 60], gelf: ["level", 6, 4, 3, 2], python: ["levelno", 20, 30, 40, 50], otlp: ["severity_number", 9, 13, 18, 21],
    journal: ["PRIORITY", "6", "4", "3", "0"], syslog: ["severity", "notice", "warning", "err", "emerg"], mixed: ["level", "INFO", 40, "SEVERE", 60],
  };
  const page = await tab(`${node.url}/streams`);
  for (const [stream, [name, ...values]] of Object.entries(logs)) {
    await node.send(stream, values.map((value, n) => ({ [name]: value, time: begin + n, message: `line ${n}` })));
    await visit(page, `/s/${stream}`);
    const levels = () => page.getByRole("listbox", { name: `Events of ${stream}` }).locator(".tail-row:visible").evaluateAll((all) => all.sort((a, b) => b.ariaPosInSet - a.ariaPosInSet).map((row) => row.dataset.level).join());
    for (const [words, want] of [["", "info,warn,error,fatal"], ["level:error", "error"], ["level:>=warn -level:error", "warn,fatal"]]) {
      await search(page, words);
      await until(async () => (await levels()) === want, `${stream}: ${words}`);
    }
  }
  noFaults(page);
  await page.context().close();
});
