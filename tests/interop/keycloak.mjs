// Single sign-on in Chromium with a real Keycloak on loopback, which is set up by the manual's recipe.
//
//   WEIR=path/to/weir node tests/interop/keycloak.mjs
//
// It needs `npm ci` in web-ui, Java and Maven, which fetches Keycloak. KEYCLOAK_HOME names an unpacked one to use instead.
// The page is on localhost and Keycloak on 127.0.0.1, so that the browser takes them for two sites.
import assert from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { test } from "node:test";
import { binary, freePorts, Node, tab, until } from "../../web-ui/test/harness.mjs";

const version = "26.7.3";
const WEIR_AUTH_KEYS = `ops:admin:${createHash("sha256").update("ops").digest("hex")}`;
const manual = fs.readFileSync(new URL("../../web-ui/manual/sso.md", import.meta.url), "utf8");
const recipe = Object.fromEntries([.../## Keycloak[^]*?```toml\n([^]*?)```/.exec(manual)[1].matchAll(/^(\w+) = (.*)$/gm)].map(([, name, value]) => [name, JSON.parse(value)]));
const press = (page, name) => page.getByRole("button", { name, exact: true }).click();

// Returns its URL, and a function that calls its admin API.
async function startKeycloak(t, folder) {
  let home = process.env.KEYCLOAK_HOME;
  if (!home) {
    execFileSync("mvn", ["-q", "-B", "dependency:copy", `-Dartifact=org.keycloak:keycloak-quarkus-dist:${version}:tar.gz`, "-DoutputDirectory=."], { cwd: folder });
    execFileSync("tar", ["xzf", `keycloak-quarkus-dist-${version}.tar.gz`], { cwd: folder });
    home = path.join(folder, `keycloak-${version}`);
  }
  const [port] = await freePorts(1);
  const env = { ...process.env, KC_BOOTSTRAP_ADMIN_USERNAME: "admin", KC_BOOTSTRAP_ADMIN_PASSWORD: "admin", JAVA_OPTS_APPEND: "-XX:TieredStopAtLevel=1" };
  const child = spawn(path.join(home, "bin/kc.sh"), ["start-dev", "--db=dev-mem", "--http-host=127.0.0.1", `--http-port=${port}`], { env, detached: true, stdio: ["ignore", "pipe", "inherit"] });
  const gone = new Promise((resolve) => child.once("exit", resolve));
  const stop = async () => {
    if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid, "SIGKILL");
    await gone;
  };
  t.after(stop);
  let said = "";
  child.stdout.on("data", (text) => (said += text));
  const url = `http://127.0.0.1:${port}`;
  const token = async () => {
    const body = new URLSearchParams({ grant_type: "password", client_id: "admin-cli", username: "admin", password: "admin" });
    return (await fetch(`${url}/realms/master/protocol/openid-connect/token`, { method: "POST", body }).then((answer) => answer.json()).catch(() => ({}))).access_token;
  };
  await until(async () => (assert.equal(child.exitCode, null, said), said.includes("Listening on") && token()), "Keycloak starts");
  const admin = async (method, target, body) => {
    const answer = await fetch(`${url}/admin/realms${target}`, { method, body: JSON.stringify(body), headers: { Authorization: `Bearer ${await token()}`, "Content-Type": "application/json" } });
    const text = await answer.text();
    assert.ok(answer.ok, text);
    return text && JSON.parse(text);
  };
  return { url, admin, stop };
}

function realmOf(redirectUri) {
  const mapper = (protocolMapper, config) => ({ name: protocolMapper, protocol: "openid-connect", protocolMapper, config: { "id.token.claim": "true", ...config } });
  const groups = mapper("oidc-group-membership-mapper", { "claim.name": "groups", "full.path": "true" });
  const roles = mapper("oidc-usermodel-realm-role-mapper", { "claim.name": "realm_access.roles", multivalued: "true" });
  const client = (clientId, protocolMappers, attributes) => ({ clientId, secret: "the-secret", standardFlowEnabled: true, redirectUris: [redirectUri], protocolMappers, attributes });
  const user = (id, more) => ({ id, username: id, email: `${id}@example.com`, firstName: id, lastName: id, enabled: true, credentials: [{ type: "password", value: id }], ...more });
  return {
    realm: "team",
    enabled: true,
    roles: { realm: [{ name: "ops" }] },
    groups: [{ name: "ops" }, { name: "shop", subGroups: [{ name: "ops" }] }],
    clients: [client(recipe.client_id, [groups]), client("plain"), client("roles", [roles], { "id.token.signed.response.alg": "RS512" })],
    users: [user("operator", { groups: ["/ops"], realmRoles: ["ops"], emailVerified: true }), user("seller", { groups: ["/shop"] }), user("guest", { groups: ["/shop/ops"] })],
  };
}

test("single sign-on with Keycloak", async (t) => {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), "weir-keycloak-"));
  const keycloak = await startKeycloak(t, folder);
  t.after(() => fs.rmSync(folder, { recursive: true, force: true }));
  const write = (name, text) => (fs.writeFileSync(path.join(folder, name), text, { mode: 0o600 }), path.join(folder, name));
  const own = { issuer: recipe.issuer.replace("https://id.example.com", keycloak.url), client_secret_file: write("secret", "the-secret") };
  const settings = (more) => write("weir.toml", `[auth.oidc]\n${Object.entries({ ...recipe, ...own, ...more }).map(([name, value]) => `${name} = ${JSON.stringify(value)}\n`).join("")}`);
  const node = await Node.start({ args: ["--config", settings()], env: { WEIR_AUTH_KEYS } });
  const home = `http://localhost:${node.port}`;
  await keycloak.admin("POST", "", realmOf(`${home}/sso`));

  const configure = async (more) => {
    settings(more);
    assert.equal((await node.ask("/v1/config/reload", { key: "ops", body: "" })).status, 200);
  };
  const logged = (pattern) => until(() => pattern.test(node.log), `${pattern} in the log`);
  let pages = [];
  const open = async () => pages[pages.push(await tab(`${home}/streams`, { expectErrors: true })) - 1];
  const begin = async (page) => (await press(page, "Log in with single sign-on"), page.locator("#password").waitFor());
  const enter = async (page, user) => {
    await page.locator("#password").fill(user);
    if (await page.locator("#username").isVisible()) await page.locator("#username").fill(user);
    await page.locator("#kc-login").click();
  };
  // Waits for the end of an attempt, and returns the user and the role, or the reason of the failure.
  const outcome = async (page) => {
    const end = page.locator("[title^='Log out:'], p:has-text('Reason:')");
    return (await end.getAttribute("title"))?.replace("Log out: ", "") ?? end.textContent();
  };
  const signOn = async (user, page) => {
    page ??= await open();
    await begin(page);
    await enter(page, user);
    return outcome(page);
  };
  const status = (page, target = "/v1/streams", method = "GET") => page.evaluate(([to, how]) => fetch(to, how).catch(() => fetch(to, how)).then((answer) => answer.status), [target, { method }]);
  const step = (name, run) => t.test(name, async () => {
    try {
      await configure();
      await run();
    } finally {
      for (const page of pages) await page.context().close();
      pages = [];
    }
  });

  await step("a logout clears the SQL, asks for the password again, and offers Keycloak's logout", async () => {
    const page = await open();
    assert.equal(await signOn("operator", page), "operator, admin");
    await page.goto(`${home}/sql?q=SELECT%20'private'`);
    const kept = () => page.evaluate(() => JSON.stringify([{ ...localStorage }, { ...sessionStorage }]));
    await page.locator(".grid-table td").first().waitFor();
    assert.match(await kept(), /private/);
    await press(page, "Log out");
    assert.equal(await signOn("operator", page), "operator, admin");
    assert.doesNotMatch(await kept(), /private/);
    await press(page, "Log out");
    await page.getByRole("link", { name: "Also log out at the provider" }).click();
    await page.getByText("You are logged out").first().waitFor();
    await page.goto(`${home}/streams`);
    assert.equal(await signOn("seller", page), "seller, reader");
    assert.doesNotMatch(node.log, /auth_failed/);
  });

  await step("a user in no group sees the groups that came, and can try again", async () => {
    const page = await open();
    assert.match(await signOn("guest", page), /guest is in no group.*sent "\/shop\/ops"/);
    await logged(/sign_on_failed.*guest.*\/shop\/ops/);
    await page.getByRole("link", { name: "Start again" }).click();
    await page.locator("#reset-login").click();
    await page.locator("#username").waitFor();
    await enter(page, "seller");
    assert.equal(await outcome(page), "seller, reader");
  });

  await step("two tabs, Back, and a bookmark of Keycloak's form lead to the page", async () => {
    const first = await open();
    const second = await first.context().newPage();
    await second.goto(`${home}/queries`);
    for (const page of [first, second]) await begin(page);
    const bookmark = first.url();
    await enter(first, "seller");
    assert.equal(await outcome(first), "seller, reader");
    await second.reload().catch(() => undefined); // Keycloak's form may be leaving by itself
    assert.equal(await outcome(second), "seller, reader");
    assert.equal(second.url(), `${home}/queries`);
    await first.goBack();
    assert.equal(await outcome(first), "seller, reader");
    await first.goto(bookmark);
    assert.equal(await outcome(first), "seller, reader");

    const stranger = await open();
    await stranger.goto(bookmark);
    await enter(stranger, "seller");
    assert.match(await outcome(stranger), /did not begin in this browser/);
    await stranger.getByRole("link", { name: "Start again" }).click();
    await stranger.getByTitle("Log out: seller, reader").waitFor();
  });

  await step("an attempt outlasts the 30 minutes that Keycloak allows for a login", async () => {
    const page = await open();
    await begin(page);
    const attempt = (await page.context().cookies()).find(({ name }) => name.startsWith("weir_sso"));
    assert.ok(attempt.expires - Date.now() / 1000 > 1800);
  });

  await step("missing claims, realm roles, RS512 and unverified addresses", async () => {
    const email = { groups_claim: "email", groups: ["operator@example.com=admin", "seller@example.com=admin"] };
    const roles = { groups_claim: "realm_access.roles", groups: ["ops=admin"] };
    for (const [more, user, wanted] of [
      [{ client_id: "plain" }, "operator", /the claim "groups" .* is missing/],
      [{ groups: ["ops=admin"] }, "operator", /the provider sent "\/ops"/],
      [{ client_id: "plain", ...roles }, "operator", /is missing.*recipes/],
      [{ client_id: "plain", scopes: JSON.parse(/`scopes = (.*?)`/.exec(manual)[1]), groups: roles.groups }, "operator", /^operator, admin$/],
      [{ client_id: "roles", ...roles }, "operator", /^operator, admin$/],
      [email, "operator", /^operator, admin$/],
      [email, "seller", /email_verified is false/],
    ]) {
      await configure(more);
      assert.match(await signOn(user), wanted);
      await pages.pop().context().close();
    }
  });

  await step("the logins of a removed group stay ended", async () => {
    const page = await open();
    assert.equal(await signOn("seller", page), "seller, reader");
    await configure({ groups: ["/ops=admin"] });
    await configure();
    assert.equal(await status(page), 401);
  });

  await step("a demotion and a refusal end older logins, and the keys that an admin added are listed", async () => {
    const [first, second] = [await open(), await open()];
    assert.equal(await signOn("operator", first), "operator, admin");
    assert.equal(await status(first, "/v1/keys/till?role=sender", "POST"), 200);
    await first.goto(`${home}/keys`);
    await first.getByText("added by oidc:operator").waitFor();
    const ids = Object.fromEntries((await keycloak.admin("GET", "/team/groups")).map(({ name, id }) => [name, id]));
    await keycloak.admin("DELETE", `/team/users/operator/groups/${ids.ops}`);
    await keycloak.admin("PUT", `/team/users/operator/groups/${ids.shop}`);
    assert.equal(await signOn("operator", second), "operator, reader");
    assert.deepEqual([await status(first), await status(second)], [401, 200]);
    await keycloak.admin("DELETE", `/team/users/operator/groups/${ids.shop}`);
    assert.match(await signOn("operator"), /in no group/);
    assert.equal(await status(second), 401);
    assert.match(spawnSync(binary, ["key", "rm", "oidc:operator", "--server", node.url, "--api-key", "ops"], { encoding: "utf8" }).stderr, /added these keys.*: till/);
  });

  await step("a wrong secret, an old issuer and a provider that is down name their settings", async () => {
    await configure({ client_secret_file: write("wrong", "another") });
    assert.match(await signOn("seller"), /unauthorized_client.*auth.oidc.client_secret_file/);
    await logged(/sign_on_failed.*unauthorized_client/);
    const page = await open();
    await configure({ issuer: own.issuer.replace("/realms", "/auth/realms") });
    await press(page, "Log in with single sign-on");
    await page.getByText(/auth.oidc.issuer.*no \/auth/).waitFor();
    await configure();
    await keycloak.stop();
    await press(page, "Log in with single sign-on");
    await page.getByText(/auth.oidc.issuer cannot be used.*connect/).waitFor();
    await logged(/sign_on_failed.*cannot be used.*connect/);
  });
});
