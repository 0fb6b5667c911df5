// What ask() makes of a refusal, a warning and a server that hangs. No browser runs.
import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import test, { after } from "node:test";
import { modules } from "./modules.mjs";

const json = (status, body, type = "application/json") => (to) => to.writeHead(status, { "Content-Type": type }).end(JSON.stringify(body));
const routes = {
  "/ok": json(200, {}),
  "/refused": json(409, { code: "conflict", detail: "the group has members" }, "application/problem+json"),
  "/one": json(200, { warning: "one" }),
  "/events": json(400, { accepted: 0, warnings: [{ code: "no_event_id", message: "no id" }] }),
  "/v1/sql": json(200, { columns: [], rows: [], warnings: ["of SQL"] }),
  "/hangs": () => undefined,
  "/halts": (to) => to.writeHead(200).write("half"),
};
const server = http.createServer((from, to) => routes[from.url](to)).listen(0, "127.0.0.1");
await once(server, "listening");
after(() => server.close().closeAllConnections());
const page = await modules(`http://127.0.0.1:${server.address().port}`, ["server/api.ts"]);

test("a refusal is thrown before the caller reads anything", () =>
  assert.rejects(page.ask("/refused", { method: "DELETE" }, assert.fail), { status: 409, code: "conflict", detail: "the group has members" }));

test("the warnings of changes are kept for the frame, and those of queries are left to the caller", async () => {
  for (const query of ["SELECT 1", "/* mine */ SELECT 1", "(SELECT 1)", "SHOW SINKS"]) assert.deepEqual((await page.sql(query)).warnings, ["of SQL"]);
  await page.text("/one");
  await page.text("/one", { method: "PUT", isRead: true });
  await page.text("/one", { method: "PUT", showsWarnings: true });
  assert.deepEqual(page.warnings.value, []);
  await page.sql("ALTER STREAM s ADD COLUMN c TEXT");
  await page.text("/one", { method: "DELETE" });
  await page.sql("DROP STREAM s");
  assert.equal((await page.sendEvents("/events", "{}", "application/json")).accepted, 0);
  assert.deepEqual(page.warnings.value, ["of SQL", "one", "no id"]);
});

test("a request ends at its deadline, and a change then has an unknown outcome", async () => {
  await assert.rejects(page.text("/halts", { deadlineMs: 50 }), { status: 0, code: "no_response", detail: "the server is not responding" });
  await assert.rejects(page.text("/hangs", { method: "DELETE", deadlineMs: 50 }), /not responding\. It may have made the change/);
  assert.equal(page.node.value.state, "down");
  await page.text("/ok");
  assert.equal(page.node.value.state, "up");
});

test("one request that hangs is not an outage while the node answers others", async (t) => {
  const real = setTimeout;
  let expire;
  t.mock.method(globalThis, "setTimeout", (run, ms, ...rest) => (ms === 12_345 ? void (expire = run) : real(run, ms, ...rest)));
  const hanging = page.text("/hangs", { deadlineMs: 12_345 });
  await page.text("/ok");
  expire();
  await assert.rejects(hanging, { code: "no_response" });
  assert.equal(page.node.value.state, "up");
});

test("a request that its caller cancels is no problem of the node", async () => {
  const abort = new AbortController(), asked = page.text("/hangs", { signal: abort.signal });
  abort.abort();
  await assert.rejects(asked, { name: "AbortError" });
  assert.equal(page.node.value.state, "up");
});
