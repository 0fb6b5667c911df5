import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import test from "node:test";
import { accessible, assertWalk, everyLook, Node, noFaults, saved, shot, tab, walk } from "./harness.mjs";

const sha = (key) => createHash("sha256").update(key).digest("hex");
const node = await Node.start();
await node.sql("CREATE STREAM access (id TEXT, status INTEGER NOT NULL CHECK (status BETWEEN 100 AND 599), DEDUP KEY (id) WITHIN 1h) PARTITIONS 1");
await node.send("access", [
  ...Array.from({ length: 40 }, (_, i) => ({ id: `ok${i}`, status: 200 })),
  ...Array.from({ length: 12 }, (_, i) => ({ id: `w${i}`, status: "OK", n: 1712238412889623552n.toString() })),
  ...Array.from({ length: 5 }, (_, i) => ({ id: `c${i}`, status: 9999 })),
  '{"id":"big","status":"x","pad":"' + "y".repeat(200_000) + '"}',
  '{"z":1.0,"a":1712238412889623552,"a":2,"id":"twin","status":7}',
]);
await node.ask("/v1/streams/access/events", { body: Buffer.from([0x7b, 0x22, 0xff, 0x00, 0xfe]), headers: { "Content-Type": "application/x-ndjson" } });
await node.send("orders", [{ event_id: "1" }, "no json at all"]);
const url = `${node.url}/dead-letters`;

test("dead letters by reason, in every theme and size", async () => {
  await everyLook(url, "dead-letters", (page) => page.getByRole("button", { name: "wrong_type" }).waitFor());
});

test("one of them, its bytes, in every theme and size", async () => {
  await everyLook(`${url}?in=access&reason=check_failed&column=status`, "dead-letter", async (page) => {
    await page.locator(".tree .j-key").first().waitFor();
    await page.getByRole("button", { name: "Fix and resend" }).click();
    await page.getByRole("button", { name: "Dry run", exact: true }).click();
    await page.getByText(/still invalid/).first().waitFor();
    await page.evaluate(() => scrollTo(0, 0)); // a control half below the top bar is no smaller for that
  }, { expectErrors: true });
});

test("every count is the server's, over all streams and of one", async () => {
  const page = await tab(url);
  await page.getByRole("row", { name: /wrong_type.*\$\.status/ }).getByText("13", { exact: true }).waitFor();
  const rows = await page.locator(".reasons tbody tr").count();
  const [[groups]] = (await node.sql("SELECT count(*) FROM (SELECT reason, column_name FROM access_dead_letters GROUP BY 1, 2)")).rows;
  assert.equal(rows, groups + 1);
  await page.getByText("21 events became dead letters in the last 24 hours", { exact: false }).waitFor();
  await page.goto(`${url}?stream=orders`);
  await page.getByText("1 event became a dead letter", { exact: false }).waitFor();
  assert.equal(await page.locator(".reasons tbody tr").count(), 1);
  noFaults(page);
  await page.context().close();
});

test("the exact bytes: order and doubles of keys, digits, bytes that are no text", async () => {
  const page = await tab(`${url}?in=access&reason=check_failed&column=status`);
  await page.getByRole("region", { name: "The event, member by member" }).getByText("1712238412889623552").waitFor();
  await page.getByRole("button", { name: "Raw", exact: true }).click();
  assert.equal(await page.getByRole("region", { name: "The event as sent" }).textContent(), '{"z":1.0,"a":1712238412889623552,"a":2,"id":"twin","status":7}');
  await page.keyboard.press("c");
  await page.getByText("Copied the event").waitFor();
  assert.equal(await page.evaluate(() => navigator.clipboard.readText()), '{"z":1.0,"a":1712238412889623552,"a":2,"id":"twin","status":7}');
  await page.goto(`${url}?in=access&reason=malformed_json`);
  await page.getByRole("region", { name: "The event in hex" }).getByText("7b 22 ff 00 fe").waitFor();
  assert.ok(await page.getByRole("button", { name: "Raw", exact: true }).isDisabled());
  await page.goto(`${url}?in=access&reason=wrong_type&column=status`);
  await page.getByText("Its beginning: 64 KiB of 195 KiB.").waitFor();
  await page.getByText("… goes on").waitFor();
  await page.getByRole("button", { name: "Show all" }).click();
  await page.getByText("195 KiB; Raw shows all").waitFor();
  noFaults(page);
  await page.context().close();
});

test("fix and resend: a dry run first, then it is sent and marked", async () => {
  const page = await tab(`${url}?in=access&reason=check_failed&column=status`, { expectErrors: true }); // all of it refused is a 400
  const before = (await node.sql("SELECT count(*) FROM access")).rows[0][0];
  await page.getByRole("button", { name: "Fix and resend" }).click();
  const box = page.getByLabel(/^The event, for access/);
  const send = page.getByRole("button", { name: "Resend", exact: true });
  assert.ok(await send.isDisabled());
  await page.getByRole("button", { name: "Dry run", exact: true }).click();
  await page.locator(".fix").getByText(/still invalid: check_failed/).waitFor();
  assert.ok(await send.isDisabled());
  await box.fill((await box.inputValue()).replace('"status": 7', '"status": 307'));
  await page.getByText("changed since the dry run").waitFor();
  await page.getByRole("button", { name: "Dry run", exact: true }).click();
  await page.locator(".fix").getByText("would be stored").waitFor();
  assert.equal((await node.sql("SELECT count(*) FROM access")).rows[0][0], before, "a try stores nothing");
  await send.click();
  await page.locator(".fix").getByText("stored: partition 0, offset 40").waitFor();
  const stored = await node.ask("/v1/streams/access/events?from=beginning&limit=100");
  assert.match(stored.text, /"a": ?1712238412889623552/);
  await page.getByText("resent at").waitFor();
  assert.equal(await send.count(), 0, "once");
  noFaults(page);
  await page.context().close();
});

test("newer letters do not take the place of the one that is read, nor what was typed", async () => {
  await node.send("later", ["the first"]);
  const page = await tab(`${url}?in=later&reason=malformed_json`, { first: (p) => p.clock.install() });
  await page.getByRole("button", { name: "Fix and resend" }).click();
  await page.getByLabel(/^The event, for later/).fill('{"typed":1}');
  await node.send("later", ["the second"]);
  await page.clock.fastForward(15_000);
  await page.locator(".letters li", { hasText: "the second" }).waitFor();
  assert.deepEqual(await page.locator(".fix textarea").evaluateAll((all) => all.map((e) => e.value)), ['{"typed":1}']);
  assert.match(await page.locator(".letters [aria-current]").textContent(), /the first/);
  noFaults(page);
  await page.context().close();
});

test("export has every row of the group and every byte", async () => {
  const page = await tab(`${url}?in=access&reason=wrong_type&column=status`);
  const file = await saved(page, () => page.getByRole("button", { name: "Export NDJSON" }).click());
  assert.equal(file.name, "access_dead_letters_wrong_type.ndjson");
  const lines = file.text.trimEnd().split("\n");
  assert.equal(lines.length, 13);
  assert.equal(JSON.parse(lines[12]).raw.length > 200_000, true);
  noFaults(page);
  await page.context().close();
});

test("the keyboard reaches everything", async () => {
  const page = await tab(`${url}?in=access&reason=check_failed&column=status`);
  await page.locator(".tree .j-key").first().waitFor();
  assertWalk(await walk(page));
  await page.context().close();
});

test("none yet; a reader sees and may not send; a look that fails says so", async () => {
  const other = await Node.start({
    args: ["--config", "weir.toml"],
    files: { "weir.toml": `[auth]\nkeys = [{ name = "r", role = "reader", sha256 = "${sha("read-me")}" }, { name = "w", role = "admin", sha256 = "${sha("all-of-it")}" }]\n` },
  });
  const unlocked = async (at) => {
    const page = await tab(at, { expectErrors: true });
    await page.getByLabel("API key", { exact: true }).fill("read-me");
    await page.keyboard.press("Enter");
    return page;
  };
  let page = await unlocked(`${other.url}/dead-letters`);
  await page.getByText("No event became a dead letter").waitFor();
  await accessible(page);
  await shot(page, "dead-letters-empty");
  await page.context().close();
  await other.ask("/v1/streams/s/events", { key: "all-of-it", body: '{"event_id":"1"}\nnothing', headers: { "Content-Type": "application/x-ndjson" } });
  page = await unlocked(`${other.url}/dead-letters?in=s&reason=malformed_json`);
  await page.getByRole("button", { name: "Log out" }).waitFor();
  await page.locator("main pre").filter({ hasText: "nothing" }).first().waitFor();
  await page.getByRole("button", { name: "Fix and resend" }).waitFor({ state: "detached" });
  await accessible(page);
  await page.route("**/v1/sql", (r) => r.fulfill({ status: 408, contentType: "application/problem+json", body: '{"code":"deadline","detail":"it took longer than 10 s"}' }));
  await page.goto(`${other.url}/dead-letters?range=7d`);
  await page.getByText("it took longer than 10 s").first().waitFor();
  noFaults(page);
  await page.context().close();
});
