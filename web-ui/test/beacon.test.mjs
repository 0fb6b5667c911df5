// A public key that is made in the page, and a site on another origin that sends beacons while its page closes.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import http from "node:http";
import { test } from "node:test";
import { accessible, newContext, Node, tab, until, visit } from "./harness.mjs";

const env = {
  WEIR_AUTH_KEYS: `ops:admin:${createHash("sha256").update("ops").digest("hex")}`,
  WEIR_HOOKS: '{ payments = { scheme = "stripe", stream = "visits", secret = "a secret of the provider" } }',
};
const press = (page, name) => page.getByRole("button", { name, exact: true }).click();

test("a page of another origin sends beacons while it closes", async (t) => {
  const node = await Node.start({ env });
  const rows = async (body) => JSON.parse((await node.ask("/v1/sql", { key: "ops", body })).text).rows;
  await rows("CREATE STREAM visits (how TEXT, url TEXT, agent TEXT FROM '$._request.user_agent', ip TEXT FROM '$._request.address') MAX 1GB");
  let key = "";
  const site = http.createServer((_, response) => {
    response.writeHead(200, { "Content-Type": "text/html" });
    response.end(`<!doctype html><title>Shop</title><script>
      const address = "${node.url}/v1/public/visits?key=${key}", event = (how) => JSON.stringify({ how, url: location.href });
      addEventListener("pagehide", () => {
        navigator.sendBeacon(address, event("text"));
        navigator.sendBeacon(address, new Blob([event("blob")], { type: "application/json" }));
      });</script>`);
  });
  await new Promise((resolve) => site.listen(0, "127.0.0.1", resolve));
  t.after(() => (site.closeAllConnections(), site.close()));
  const origin = `http://localhost:${site.address().port}`;

  const admin = await tab(`${node.url}/keys`, { expectErrors: true });
  await admin.getByLabel("API key").fill("ops");
  await Promise.all([admin.waitForEvent("load"), press(admin, "Unlock")]);
  await press(admin, "New key");
  await admin.getByLabel("Name", { exact: true }).fill("site");
  await admin.getByLabel("Role").selectOption("public");
  await admin.getByLabel("Streams", { exact: true }).fill("visits");
  await admin.getByLabel("Origins").fill(origin);
  await press(admin, "Add the key");
  key = await admin.locator(".access-secret").first().textContent();
  await admin.getByText(`/v1/public/visits?key=${key}`).waitFor();
  await press(admin, "Done");
  await admin.getByText(`from ${origin}`).waitFor();

  const shopper = await newContext();
  await shopper.newPage(); // keeps the context open
  for (const url of [`http://127.0.0.1:${site.address().port}/unlisted`, `${origin}/shoes`]) {
    const page = await shopper.newPage();
    await page.goto(url);
    // A tab that is closed gets only a moment for its handlers, which a busy machine can miss.
    await page.goto("about:blank");
  }
  const refused = "SELECT value FROM sys.metrics WHERE name = 'weir_public_requests_total' AND labels LIKE '%wrong_origin%'";
  await until(async () => (await rows("SELECT * FROM visits")).length >= 2 && (await rows(refused))[0]?.[0] >= 2, "the beacons");
  assert.deepEqual(await rows("SELECT url_path(url), how, agent LIKE 'Mozilla/%', ip FROM visits ORDER BY 1, 2"),
    [["/shoes", "blob", 1, "127.0.0.1"], ["/shoes", "text", 1, "127.0.0.1"]]);

  assert.equal((await node.ask("/v1/hooks/payments", { body: "{}" })).status, 401);
  await visit(admin, "/connectors");
  await admin.getByRole("row", { name: /payments.*stripe/ }).getByText("1 unsigned").waitFor();
  await accessible(admin);
  for (const context of [shopper, admin.context()]) await context.close();
});
