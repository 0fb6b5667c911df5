// "Copy as" of every view: what is copied runs, in a shell with curl and weir, and in SQL.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import test from "node:test";
import { patience } from "./browser.mjs";
import { binary, Node, noFaults, settled, tab, visit } from "./harness.mjs";

const node = await Node.start();
await node.sql("CREATE STREAM access (id TEXT, status INTEGER NOT NULL, ts TIMESTAMP, EVENT TIME ts, DEDUP KEY (id) WITHIN 1h) PARTITIONS 1");
await node.sql("CREATE MATERIALIZED VIEW hits AS SELECT window_start, count(*) AS n FROM TUMBLE(access, 1m) GROUP BY 1");
const now = new Date();
await node.send("access", [...Array.from({ length: 20 }, (_, i) => ({ id: String(i), status: 200 + i, ts: now.toISOString() })), "it's broken"]);
const start = new Date(now - (now % 60_000)).toISOString();

const formsOf = async (page) => {
  await page.getByRole("button", { name: "Copy as" }).last().click();
  const texts = Object.fromEntries(await page.locator(".menu-item").evaluateAll((all) => all.map((e) => [e.querySelector("b").textContent, e.querySelector("code").textContent])));
  await page.keyboard.press("Escape");
  return texts;
};
const formsAt = async (page, at) => {
  await visit(page, at);
  await settled(page);
  await page.locator("main .loading").first().waitFor({ state: "detached" });
  return formsOf(page);
};
// What follows a stream does not end by itself, but here once it has said `part`.
const inShell = (command, { cwd, part = "", ...more } = {}) =>
  new Promise((resolve) => {
    const env = { ...process.env, ...more, PATH: `${path.dirname(binary)}:${process.env.PATH}` };
    const follows = /curl .*-N|\/tail$|weir tail/.test(command);
    const ended = (error, stdout, stderr) => resolve({ code: !error || (follows && stdout.includes(part)) ? 0 : error.code, stdout, stderr });
    const child = execFile("bash", ["-c", follows ? `exec ${command}` : command], { cwd, env, maxBuffer: 1 << 26, timeout: patience }, ended);
    let said = "";
    if (follows) child.stdout.on("data", (text) => (said += text).includes(part) && child.kill());
  });

test("curl, weir and SQL of every view do what the view does", async () => {
  const page = await tab(`${node.url}/`);
  const seen = [];
  for (const [at, part, exit = 0] of [
    ["/", "events_stored"],
    ["/streams", '"name":"access"'],
    ["/s/access?from=beginning&where=status+%3E+215", '"status":216'],
    ["/s/access/schema", "malformed_json"],
    ["/s/access/settings", '"retain":"FOREVER"'],
    ["/s/access/send", '"accepted":1'],
    ["/s/access/p/0/o/3", '"status":203'],
    ["/streams?kind=view", '"name":"hits"'],
    ["/v/hits", "window_start"],
    [`/v/hits?window=${encodeURIComponent(start)}`, `["${start}",`],
    ["/v/hits/windows", '"open"'],
    ["/v/hits/late", "event_time"],
    ["/v/hits/definition", "TUMBLE(access, 1m)"],
    ["/dead-letters", "malformed_json"],
    ["/dead-letters?in=access&reason=malformed_json", "it's broken"],
    ["/sql?q=SELECT%20'it''s'%20AS%20a", "it's"],
    ["/queries", '"queries":'],
    ["/boards?board=storage", "wal_bytes"],
    ["/cluster", '"role":"leader"'],
    ["/settings", "limits.memory"],
  ]) {
    const texts = await formsAt(page, at);
    assert.equal(decodeURIComponent(texts.link), decodeURIComponent(node.url + at));
    const curl = await inShell(texts.curl.replace("curl ", "curl -sS "), { part });
    assert.equal(curl.code, exit, `${texts.curl}\n${curl.stderr}`);
    assert.ok(curl.stdout.includes(part), `${texts.curl}\n${curl.stdout.slice(0, 400)}`);
    const weir = await inShell(texts.weir);
    assert.equal(weir.code, exit, `${texts.weir}\n${weir.stderr}`);
    if (texts.SQL) await node.sql(texts.SQL);
    seen.push(Object.keys(texts).length);
  }
  assert.equal(seen.filter((n) => n === 4).length, seen.length - 1, "sending alone has no SQL");
  noFaults(page);
  await page.context().close();
});

const q = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 12000) SELECT n FROM c";

test("of a result that was cut, curl and weir take all rows", async () => {
  const page = await tab(`${node.url}/sql?rows=1000&q=${encodeURIComponent(q)}`);
  await page.getByText("The result was cut at the row limit").waitFor();
  const texts = await formsOf(page);
  const answer = JSON.parse((await inShell(texts.curl.replace("curl ", "curl -sS "))).stdout);
  assert.deepEqual([answer.rows.length, answer.truncated], [12_000, false]);
  const said = await inShell(`${texts.weir} -o csv`);
  assert.equal(said.stdout.trim().split(/\r?\n/).at(-1), "12000", said.stderr);
  noFaults(page);
  await page.context().close();
});

test("of a result that was cut, what a reader's or an admin's key copies takes all rows", async () => {
  const keys = ["reader", "admin"].map((role) => `{ name = "${role}", role = "${role}", sha256 = "${createHash("sha256").update(role).digest("hex")}" }`);
  const locked = await Node.start({ args: ["--config", "weir.toml"], files: { "weir.toml": `[auth]\nkeys = [${keys}]\n` } });
  for (const [key, all, rows] of [["reader", 12_000, 10_000], ["admin", 120_000, 100_000]]) {
    fs.writeFileSync(path.join(locked.folder, "key"), key);
    const page = await tab(`${locked.url}/sql?rows=${rows}&q=${encodeURIComponent(q.replace("12000", all))}`, { first: (p) => p.addInitScript((k) => sessionStorage.setItem("weir.key", k), key) });
    await page.getByText("A download has all rows").waitFor();
    const texts = await formsOf(page);
    const shell = { cwd: locked.folder, WEIR_API_KEY: key };
    const curl = await inShell(texts.curl.replace("curl ", "curl -sS "), shell);
    assert.equal(JSON.parse(curl.stdout).rows?.length, all, curl.stdout.slice(0, 400));
    const weir = await inShell(`${texts.weir} -o csv`, shell);
    assert.equal(weir.stdout.trim().split(/\r?\n/).at(-1), String(all), weir.stderr);
    noFaults(page);
    await page.context().close();
  }
});

test("a list is copied as it is shown: of every stream, and filtered", async () => {
  await node.send("others", ["no json"]);
  const page = await tab(`${node.url}/`);
  for (const [at, there, not] of [["/dead-letters", /access.*others|others.*access/s, /none/], ["/dead-letters?stream=others", /others/, /access/], ["/streams?q=CC+ess", /access/, /others/]]) {
    const texts = await formsAt(page, at);
    for (const text of [(await inShell(texts.curl)).stdout, (await inShell(texts.weir)).stdout, JSON.stringify((await node.sql(texts.SQL)).rows)]) {
      assert.match(text, there);
      assert.doesNotMatch(text, not);
    }
  }
  noFaults(page);
  await page.context().close();
});

test("a chosen time is copied with its end, and a cursor is not made into SQL that ignores it", async () => {
  const times = async () => (await node.sql("SELECT DISTINCT _append_time FROM span ORDER BY 1")).rows.map(([t]) => Date.parse(t));
  await node.send("span", [{ is: "early" }]);
  while ((await times()).length < 2) await node.send("span", [{ is: "late" }]);
  const [early] = await times();
  const page = await tab(`${node.url}/`);
  for (const at of [`/s/span?from_ms=${early}&to_ms=${early}`, `/s/span?from_ms=${early}&to_ms=${early}&where=true+OR+false`]) {
    const texts = await formsAt(page, at);
    const said = [(await inShell(texts.curl)).stdout, (await inShell(texts.weir)).stdout, JSON.stringify((await node.sql(texts.SQL)).rows)];
    for (const text of said) assert.ok(text.includes("early") && !text.includes("late"), `${JSON.stringify(texts)}\n${text}`);
  }
  assert.deepEqual(Object.keys(await formsAt(page, "/s/span?from=0:1:0")), ["curl", "weir", "link"]);
  noFaults(page);
  await page.context().close();
});
