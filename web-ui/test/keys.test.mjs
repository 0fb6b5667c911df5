// Keys by the page alone, and single sign-on: with a real provider, and with one that makes wrong tokens.
import assert from "node:assert/strict";
import { createHash, generateKeyPairSync, sign } from "node:crypto";
import http from "node:http";
import { test } from "node:test";
import Provider from "oidc-provider";
import { freePorts, Node, tab, visit } from "./harness.mjs";

const WEIR_AUTH_KEYS = `ops:admin:${createHash("sha256").update("ops").digest("hex")}`;
const trusting = (issuer) => ({ WEIR_AUTH_KEYS, WEIR_AUTH_OIDC_ISSUER: issuer, WEIR_AUTH_OIDC_CLIENT_ID: "weir", WEIR_AUTH_OIDC_GROUPS: "ops=admin,shop=reader:shop" });
const press = (page, name) => page.getByRole("button", { name, exact: true }).click();

async function listen(t) {
  const server = http.createServer();
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => (server.closeAllConnections(), server.close()));
  return [server, `http://127.0.0.1:${server.address().port}`];
}

async function logIn(url, key) {
  const page = await tab(url, { expectErrors: true });
  await page.getByLabel("API key").fill(key);
  await Promise.all([page.waitForEvent("load"), press(page, "Unlock")]);
  return page;
}

test("a colleague gets one stream to read, and loses it", async () => {
  const node = await Node.start({ env: { WEIR_AUTH_KEYS } });
  for (const name of ["shop", "payroll"]) await node.ask("/v1/sql", { key: "ops", body: `CREATE STREAM ${name} (id TEXT)` });
  const admin = await logIn(`${node.url}/keys`, "ops");
  await press(admin, "New key");
  await admin.getByLabel("Name", { exact: true }).fill("colleague");
  await admin.getByLabel("Streams", { exact: true }).fill("shop");
  await press(admin, "Add the key");
  const colleague = await logIn(`${node.url}/streams`, await admin.locator(".access-secret").textContent());
  await colleague.getByRole("link", { name: "shop", exact: true }).waitFor();
  assert.equal(await colleague.getByText("payroll").count(), 0);
  for (const name of ["Done", "Remove colleague", "Remove it"]) await press(admin, name);
  await colleague.getByRole("heading", { name: "This server needs an API key" }).waitFor();
  for (const page of [admin, colleague]) await page.context().close();
});

test("a reader is offered nothing that changes the server", async () => {
  const node = await Node.start({ env: { WEIR_AUTH_KEYS }, args: ["--config", "weir.toml"], files: { "weir.toml": '[connections.out]\nurl = "http://127.0.0.1:1"\n' } });
  const ask = async (target, body, method) => {
    const answer = await node.ask(target, { key: "ops", body, method });
    assert.equal(answer.status, 200, answer.text);
    return answer.text;
  };
  for (const statement of ["CREATE STREAM shop (id TEXT)", "CREATE SINK copy FROM shop INTO out"]) await ask("/v1/sql", statement);
  await ask("/v1/groups/readers/reset?stream=shop&to=beginning", "");
  await ask("/v1/queries/all", '{"sql":"SELECT 1"}', "PUT");
  await ask("/v1/dashboards/one", '{"title":"One","tiles":[{"title":"N","sql":"SELECT 1"}]}', "PUT");
  const page = await logIn(`${node.url}/streams`, JSON.parse(await ask("/v1/keys/guest?role=reader", "")).key);
  await page.getByRole("button", { name: "Log out" }).waitFor();
  for (const [path, content] of [["/streams", ".rows-box a"], ["/s/shop/schema", ".table td"], ["/sql?q=SELECT%201", ".grid-table td"], ["/queries", ".queries li"], ["/dashboards/one", ".big-value"], ["/connectors", "td:has-text('copy')"], ["/consumers/readers", "h1:text('readers')"], ["/alerts", ".built-in"]]) {
    await visit(page, path);
    await page.locator(content).first().waitFor();
    const offered = await page.locator("main :is(button, .button, .tabs a)").allTextContents();
    assert.deepEqual(offered.filter((label) => /^ *(New|Edit|Drop|Delete|Add|Save$|Send|Upload|Reset|Pause|Test)/.test(label)), [], path);
  }
  await page.context().close();
});

test("a login at a real provider gives the mapped role on every node", async (t) => {
  const [server, issuer] = await listen(t);
  const list = (await freePorts(3)).map((port, i) => `n${i}@127.0.0.1:${port}`).join(",");
  const nodes = await Promise.all([0, 1, 2].map((i) => Node.start({ args: ["--node-id", `n${i}`, "--cluster", list], env: trusting(issuer) })));
  const provider = new Provider(issuer, {
    clients: [{ client_id: "weir", token_endpoint_auth_method: "none", redirect_uris: [`${nodes[1].url}/sso`] }],
    claims: { profile: ["groups"] },
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, groups: ["shop"] }) }),
  });
  server.on("request", provider.callback());
  const page = await tab(`${nodes[1].url}/streams`, { expectErrors: true });
  await page.route((url) => url.hostname !== "127.0.0.1", (route) => route.abort()); // the provider's form names a font
  await press(page, "Log in with single sign-on");
  await page.locator("[name=login]").fill("seven");
  await page.locator("[name=password]").fill("any");
  for (const name of ["Sign-in", "Continue"]) await press(page, name);
  await page.getByRole("button", { name: "Log out" }).waitFor();
  for (const node of nodes) {
    await page.goto(`${node.url}/streams`);
    await page.getByTitle("Log out: seven, reader").waitFor();
  }
  await page.context().close();
});

test("a wrong state, nonce, audience, issuer, expiry, signature or group is refused", async (t) => {
  const [server, issuer] = await listen(t);
  const node = await Node.start({ env: trusting(issuer) });
  const newPair = () => generateKeyPairSync("ec", { namedCurve: "P-256" });
  let pair, id_token;
  server.on("request", (_, to) => to.end(JSON.stringify({ issuer, authorization_endpoint: issuer, token_endpoint: issuer, jwks_uri: issuer, id_token, keys: [pair.publicKey.export({ format: "jwk" })] })));
  const attempt = async ({ state, signer, ...claims }) => {
    pair = newPair();
    const begun = await node.ask("/sso", { method: "POST", headers: { Origin: node.url } });
    const asked = new URL(JSON.parse(begun.text).url).searchParams;
    const body = [{ alg: "ES256" }, { iss: issuer, aud: "weir", sub: "7", exp: 4e9, nonce: asked.get("nonce"), groups: ["shop"], ...claims }].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
    id_token = `${body}.${sign("sha256", Buffer.from(body), { key: (signer ?? pair).privateKey, dsaEncoding: "ieee-p1363" }).toString("base64url")}`;
    return node.ask(`/sso?code=c&state=${state ?? asked.get("state")}`, { redirect: "manual", headers: { Cookie: begun.headers.get("Set-Cookie").split(";")[0] } });
  };
  for (const [wrong, why] of [[{ state: "x" }, /state/], [{ nonce: "x" }, /nonce/], [{ aud: "x" }, /audience/], [{ iss: "x" }, /issuer/], [{ exp: 1 }, /expired/], [{ signer: newPair() }, /signature/], [{ groups: ["x"] }, /no group/]]) {
    const answer = await attempt(wrong);
    assert.match(answer.text, why);
    assert.doesNotMatch(answer.headers.get("Set-Cookie") ?? "", /weir_login/);
  }
  assert.equal((await attempt({})).status, 303);
});
