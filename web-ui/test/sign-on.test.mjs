// Single sign-on with a provider whose tokens the test chooses. tests/interop/keycloak.mjs has a real one.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { constants, createHash, generateKeyPairSync, sign } from "node:crypto";
import fs from "node:fs";
import http from "node:http";
import path from "node:path";
import { test } from "node:test";
import { binary, Node, tab, until, withoutRefresh } from "./harness.mjs";

const WEIR_AUTH_KEYS = `ops:admin:${createHash("sha256").update("ops").digest("hex")}`;
const pair = generateKeyPairSync("rsa", { modulusLength: 2048 });
const press = (page, name) => page.getByRole("button", { name, exact: true }).click();

// A node, and a provider that signs anybody in at once, with `provider.claims`.
async function start(t) {
  const provider = { claims: {}, asked: [] };
  const server = http.createServer((from, to) => {
    const { pathname, searchParams } = new URL(from.url, issuer);
    const { alg = "RS256", ...claims } = provider.claims;
    if (pathname === "/authorize") {
      provider.asked.push(searchParams);
      return to.writeHead(303, { Location: `${searchParams.get("redirect_uri")}?code=c&state=${searchParams.get("state")}` }).end();
    }
    if (pathname === "/token" && provider.refusal) return to.writeHead(401).end(JSON.stringify(provider.refusal));
    if (pathname === "/token") {
      const body = [{ alg }, { iss: issuer, aud: "weir", sub: "7", name: "seven", exp: 4e9, nonce: provider.asked.at(-1).get("nonce"), ...claims }].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
      const padding = alg.startsWith("PS") ? constants.RSA_PKCS1_PSS_PADDING : constants.RSA_PKCS1_PADDING;
      provider.token = `${body}.${sign(`sha${alg.slice(2)}`, Buffer.from(body), { key: pair.privateKey, padding }).toString("base64url")}`;
      return to.end(JSON.stringify({ id_token: provider.token }));
    }
    if (pathname.startsWith("/auth/")) return to.writeHead(404).end('{"error":"no such resource"}');
    to.end(JSON.stringify({ issuer, authorization_endpoint: `${issuer}/authorize`, token_endpoint: `${issuer}/token`, jwks_uri: issuer, end_session_endpoint: `${issuer}/logout`, keys: [pair.publicKey.export({ format: "jwk" })] }));
  });
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => (server.closeAllConnections(), server.close()));
  const issuer = `http://127.0.0.1:${server.address().port}`;
  const settings = (more) => `[auth.oidc]\n${Object.entries({ issuer, client_id: "weir", groups: ["/ops=admin", "shop=reader"], ...more }).map(([name, value]) => `${name} = ${JSON.stringify(value)}\n`).join("")}`;
  const how = { args: ["--config", "weir.toml"], env: { WEIR_AUTH_KEYS } };
  const it = { provider, issuer, node: await Node.start({ ...how, files: { "weir.toml": settings() } }) };
  const { folder } = it.node;
  it.configure = async (more) => {
    fs.writeFileSync(path.join(folder, "weir.toml"), settings(more));
    assert.equal((await it.node.ask("/v1/config/reload", { key: "ops", body: "" })).status, 200);
  };
  it.restart = async (more) => {
    await it.node.stop();
    it.node = await Node.start({ ...how, folder, port: it.node.port, files: { "weir.toml": settings(more) } });
  };
  // A browser without a screen: it keeps cookies.
  it.browser = () => {
    const cookies = new Map();
    const ask = async (target, method = "GET") => {
      const Cookie = [...cookies].map((one) => one.join("=")).join("; ");
      const answer = await it.node.ask(target, { method, redirect: "manual", headers: { Cookie, Origin: it.node.url } });
      for (const [, name, value] of (answer.headers.get("Set-Cookie") ?? "").matchAll(/(weir_\w+)=([^;]*)/g)) value ? cookies.set(name, value) : cookies.delete(name);
      return answer;
    };
    const begin = async () => JSON.parse((await ask("/sso", "POST")).text).url;
    const finish = async (url) => ask((await fetch(url, { redirect: "manual" })).headers.get("Location").slice(it.node.url.length));
    const role = async () => JSON.parse((await ask("/v1/cluster").catch(() => ask("/v1/cluster"))).text).caller?.role; // a change of rights closes connections
    // Returns the role, or the text of the refusal.
    const signOn = async (claims) => {
      provider.claims = claims;
      const answer = await finish(await begin());
      return answer.status === 303 ? role() : answer.text.replaceAll("&quot;", '"');
    };
    return { ask, begin, finish, role, signOn, cookies };
  };
  it.rows = async (body) => JSON.parse((await it.node.ask("/v1/sql", { key: "ops", body })).text).rows;
  return it;
}

test("claims of many providers give a role, or a refusal that says why", async (t) => {
  const { browser, configure } = await start(t);
  const cases = {
    groups: [
      [{ groups: ["/ops"], alg: "RS512" }, /^admin$/],
      [{ groups: "shop", alg: "PS384" }, /^reader$/],
      [{ groups: ["shop"], aud: ["weir", "other"] }, /^reader$/],
      [{ groups: ["shop"], aud: ["weir", "other"], azp: "other" }, /another audience/],
      [{ groups: { shop: { 1: "org" }, "/ops": false } }, /^reader$/],
      [{ groups: ["ops", "/shop/ops", "<b>"] }, /seven is in no group.* sent "ops", "\/shop\/ops", "&lt;b&gt;"/],
      [{ groups: [] }, /names no group/],
      [{}, /the claim "groups" .* is missing/],
      [{ _claim_names: { groups: "src1" } }, /overage/],
    ],
    "resource_access.my.app.roles": [
      [{ resource_access: { "my.app": { roles: ["/ops"] } } }, /^admin$/],
      [{ resource_access: { "my.app": { roles: ["/ops"] } }, "resource_access.my.app.roles": ["shop"] }, /^reader$/],
      [{ resource_access: ["/ops"] }, /is missing.*recipes/],
    ],
    email: [
      [{ email: "/ops" }, /^admin$/],
      [{ email: "/ops", email_verified: true }, /^admin$/],
      [{ email: "/ops", email_verified: false }, /seven is in no group.*email_verified/],
      [{ email: "/ops", email_verified: "false" }, /email_verified/],
    ],
  };
  for (const [groups_claim, rows] of Object.entries(cases)) {
    await configure({ groups_claim });
    for (const [claims, wanted] of rows) assert.match(await browser().signOn(claims), wanted);
  }
});

test("the provider's logout gets the ID token of the last login, if that fits into a response", async (t) => {
  const { browser, provider } = await start(t);
  const one = browser();
  const hint = async () => new URL(JSON.parse((await one.ask("/sso", "DELETE")).text).url).searchParams.get("id_token_hint");
  await one.signOn({ groups: ["shop"] });
  assert.equal(await hint(), null, "only after a logout");
  await one.ask("/login", "DELETE");
  assert.equal(await hint(), provider.token);
  await one.signOn({ sub: "refused", groups: [] });
  assert.equal(await hint(), provider.token);
  assert.equal(await one.signOn({ groups: ["shop", "x".repeat(2500)] }), "reader");
  await one.ask("/login", "DELETE");
  assert.equal(await hint(), null);
});

test("logins end with a demotion, a refusal and a removed group, and stay ended", async (t) => {
  const it = await start(t);
  const [first, second, third, colleague] = Array.from({ length: 4 }, it.browser);
  const roles = () => Promise.all([first, second, third, colleague].map((one) => one.role()));
  await colleague.signOn({ sub: "8", groups: ["/ops"] });
  for (const one of [first, second]) await one.signOn({ groups: ["/ops"] });
  assert.deepEqual(await roles(), ["admin", "admin", undefined, "admin"]);
  await third.signOn({ groups: ["shop"] });
  assert.deepEqual(await roles(), [undefined, undefined, "reader", "admin"]);
  await first.signOn({ groups: [] });
  assert.deepEqual(await roles(), [undefined, undefined, undefined, "admin"]);

  for (const change of [it.configure, it.restart]) {
    await first.signOn({ groups: ["shop"] });
    await change({ groups: ["/ops=admin"] });
    await it.configure();
    assert.deepEqual(await roles(), [undefined, undefined, undefined, "admin"]);
    await it.restart();
    assert.deepEqual(await roles(), [undefined, undefined, undefined, "admin"]);
  }

  assert.equal((await colleague.ask("/v1/keys/till?role=sender", "POST")).status, 200);
  assert.deepEqual(await it.rows("SELECT name, made_by FROM sys.keys WHERE made_by IS NOT NULL"), [["till", "oidc:8"]]);
  for (const when of ["while logged in", "afterwards"]) {
    const removed = spawnSync(binary, ["key", "rm", "oidc:8", "--server", it.node.url, "--api-key", "ops"], { encoding: "utf8" });
    assert.match(removed.stderr, /added these keys.*: till/, when);
  }
  assert.equal(await colleague.role(), undefined);
});

test("attempts do not disturb each other, and each failure is in the log", async (t) => {
  const { browser, configure, issuer, node, provider } = await start(t);
  const logged = (pattern) => until(() => pattern.test(node.log), `${pattern} in the log`);
  const one = browser();
  provider.claims = { groups: ["shop"] };
  assert.match((await one.ask("/sso?code=c&state=old")).text, /href="\.\/#sign-on"/);
  const urls = [];
  for (let i = 0; i < 12; i++) urls.push(await one.begin());
  assert.equal(one.cookies.size, 8);
  for (const url of [urls[10], urls[11], urls[10]]) assert.equal((await one.finish(url)).status, 303);
  assert.equal(one.cookies.size, 6 + 3);

  const prompt = async () => new URL(await one.begin()).searchParams.get("prompt");
  assert.equal(await prompt(), null);
  await one.ask("/login", "DELETE");
  assert.deepEqual([...one.cookies.values()].map((value) => value.split("|")[0]), ["out", "/sso"], "the ID token stays for the logout at the provider");
  assert.equal(await prompt(), "login");
  await one.signOn({ groups: ["shop"] });
  assert.equal(await prompt(), null);
  await one.signOn({ groups: ["other"] });
  assert.equal(await prompt(), "login");
  await logged(/sign_on_failed.*seven.*oidc:7.*the provider sent.*other/);

  provider.refusal = { error: "unauthorized_client", error_description: "Bad credentials" };
  assert.match(await one.signOn({}), /Bad credentials.*auth.oidc.client_secret_file/);
  await logged(/sign_on_failed.*unauthorized_client.*Bad credentials/);
  const state = new URL(await one.begin()).searchParams.get("state");
  assert.match((await one.ask(`/sso?state=${state}&error=access_denied&error_description=Not+assigned`)).text, /Not assigned/);
  await logged(/sign_on_failed.*access_denied.*Not assigned/);
  await configure({ issuer: `${issuer}/auth/realms/team`, ca_file: "absent.pem" });
  assert.match((await one.ask("/sso", "POST")).text, /auth.oidc.issuer.*404.*no \/auth/);
  await logged(/sign_on_failed.*auth.oidc.issuer/);
  const checked = spawnSync(binary, ["config", "check", "--config", "weir.toml"], { cwd: node.folder, env: { WEIR_AUTH_KEYS }, encoding: "utf8" });
  assert.match(checked.stderr, /auth.oidc.ca_file.*absent.pem/);
});

test("the page starts again after a refusal, and the next user sees no earlier SQL", async (t) => {
  const it = await start(t);
  const { provider } = it;
  const kept = (page) => page.evaluate(() => JSON.stringify([location.href, { ...localStorage }, { ...sessionStorage }]));
  const run = async (page) => {
    await page.goto(`${it.node.url}/sql?q=SELECT%20'private'`);
    await page.locator(".grid-table td").first().waitFor();
    await until(async () => /past.*private/.test(await page.evaluate(() => `past ${localStorage["weir.sql.past"]}`)), "the history");
  };
  const page = await tab(`${it.node.url}/streams`, { expectErrors: true });
  await press(page, "Log in with single sign-on");
  await page.getByRole("heading", { name: "The login failed" }).waitFor();
  provider.claims = { groups: ["shop"] };
  await page.getByRole("link", { name: "Start again" }).click();
  await page.getByTitle("Log out: seven, reader").waitFor();
  assert.equal(page.url(), `${it.node.url}/streams`);

  await run(page);
  // A refresh that crosses the logout has the cookie of an ended login, and is rightly audited as a refusal.
  await withoutRefresh(page, "**/v1/**", async (waiting) => {
    await until(() => [...page.underWay].every((request) => waiting.has(request)), "no refresh is under way");
    await Promise.all([page.waitForEvent("load"), press(page, "Log out")]);
  });
  assert.equal(await page.getByRole("link", { name: "Also log out at the provider" }).getAttribute("href"), `${it.issuer}/logout?client_id=weir&id_token_hint=${provider.token}`);
  assert.doesNotMatch(await kept(page), /private/);
  await press(page, "Log in with single sign-on");
  await page.getByTitle("Log out: seven, reader").waitFor();
  assert.deepEqual(provider.asked.map((asked) => asked.get("prompt")), [null, "login", "login"]);

  await run(page);
  await page.context().clearCookies(); // as after 12 hours
  provider.claims = { sub: "8", name: "eight", groups: ["shop"] };
  await page.goto(`${it.node.url}/sql`);
  const button = page.getByRole("button", { name: "Log in with single sign-on" });
  await button.waitFor();
  // Delay the answer that names the user until the SQL editor is shown.
  await page.route("**/v1/cluster*", (route) => page.locator(".editor-text").waitFor().then(() => route.continue()).catch(() => undefined));
  await button.click();
  await page.getByTitle("Log out: eight, reader").waitFor();
  await page.locator("main h1").waitFor({ state: "attached" });
  assert.doesNotMatch((await kept(page)) + (await page.locator("main").innerHTML()), /private/);
  await page.context().close();

  it.node.child.kill("SIGTERM"); // writes the sums of refusals
  await it.node.gone;
  await it.restart();
  assert.deepEqual(await it.rows("SELECT key, object FROM sys.audit WHERE action = 'refused' AND key = 'oidc:7' OR detail = 'missing'"), [["oidc:7", "single sign-on"]]);
});
