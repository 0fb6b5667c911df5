// The frame: addresses, prefix, policy, keys, palette, themes, API keys, a node that is gone.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import http from "node:http";
import test from "node:test";
import { accessible, assertWalk, everyLook, fits, looks, narrow, Node, noFaults, proxy, shot, tab, visit, walk, wide } from "./harness.mjs";

const node = await Node.start({ args: ["--insecure"] }); // some tests reach it through a proxy
await node.send("orders", Array.from({ length: 50 }, (_, i) => ({ event_id: String(i), n: i })));

test("the shell comes at every address of the page, with a strict policy, and says when it is unchanged", async () => {
  for (const path of ["/", "/streams", "/s/orders", "/s/orders/p/1/o/7?x=1", "/v/a", "/sql", "/settings"]) {
    const a = await node.ask(path, { headers: { Accept: "text/html" } });
    assert.equal(a.status, 200, path);
    assert.match(a.headers.get("content-type"), /^text\/html/);
    const policy = a.headers.get("content-security-policy");
    assert.match(policy, /default-src 'none'/);
    assert.match(policy, /require-trusted-types-for 'script'/);
    assert.doesNotMatch(policy, /unsafe|\*|https?:/);
    assert.equal(a.headers.get("cache-control"), "no-cache");
    assert.equal(a.headers.get("x-content-type-options"), "nosniff");
    const again = await node.ask(path, { headers: { Accept: "text/html", "If-None-Match": a.headers.get("etag") } });
    assert.equal(again.status, 304);
    assert.equal(again.text, "");
  }
  assert.match((await node.ask("/", { headers: { Accept: "*/*" } })).text, /^This is weir/, "curl gets text");
  assert.equal((await node.ask("/nothing", { headers: { Accept: "text/html" } })).status, 404);
  assert.equal((await node.ask("/v1/nothing", { headers: { Accept: "text/html" } })).status, 404);
  assert.match((await node.ask("/metrics")).text, /^# /, "Prometheus is not in the page's way");
});

test("files have a name of their version, never change, and come compressed where that is taken", async () => {
  const shell = (await node.ask("/", { headers: { Accept: "text/html" } })).text;
  const [, app] = /src="([^"]+app\.js)"/.exec(shell);
  const get = (encoding) =>
    new Promise((resolve) => {
      http.get(`${node.url}/${app}`, { headers: encoding ? { "Accept-Encoding": encoding } : {} }, (answer) => {
        const parts = [];
        answer.on("data", (d) => parts.push(d)).on("end", () => resolve({ headers: answer.headers, bytes: Buffer.concat(parts) }));
      });
    });
  const packed = await get("gzip");
  assert.equal(packed.headers["content-encoding"], "gzip");
  assert.match(packed.headers["cache-control"], /immutable/);
  const plain = await get("gzip;q=0");
  assert.equal(plain.headers["content-encoding"], undefined);
  const { gunzipSync } = await import("node:zlib");
  const digest = (b) => createHash("sha256").update(b).digest("hex");
  assert.equal(digest(gunzipSync(packed.bytes)), digest(plain.bytes));
  assert.equal((await node.ask("/assets/0000000000000000/app.js")).status, 404);
  assert.equal((await node.ask(`/${app.replace("app.js", "../app.js")}`)).status, 404);
});

test("below a prefix that a proxy takes away everything works, live data too", async () => {
  for (const [prefix, headers] of [["/tools/weir", {}], ["/x", { "X-Forwarded-Prefix": "/x" }]]) {
    const url = await proxy(node, prefix, headers);
    const page = await tab(`${url}/`);
    await page.getByRole("heading", { name: "Overview" }).waitFor();
    await page.locator(".headline.ok").waitFor();
    const href = await page.getByRole("link", { name: "Overview", exact: true }).getAttribute("href");
    assert.equal(href, `${prefix}/`);
    noFaults(page);
    await page.context().close();
  }
  const evil = await node.ask("/", { headers: { Accept: "text/html", "X-Forwarded-Prefix": '/"><script>' } });
  assert.doesNotMatch(evil.text, /<script>/);
});

test("an address that is none says so", async () => {
  const page = await tab(`${node.url}/`);
  await page.evaluate(() => history.pushState(null, "", "/elsewhere"));
  await page.evaluate(() => dispatchEvent(new PopStateEvent("popstate")));
  await page.getByRole("heading", { name: "There is nothing at this address" }).waitFor();
  noFaults(page);
  await page.context().close();
});

test("a mistyped address shows the page, with ways on; what asks as a program gets a problem", async () => {
  for (const address of ["/strems", "/streams/x/y/z/bogus", "/s/orders/bogus"]) {
    await everyLook(node.url + address, `nowhere-${address.split("/").length}`, (page) => page.getByRole("heading", { name: "There is nothing at this address" }).waitFor(), { expectErrors: true });
  }
  const page = await tab(`${node.url}/strems`, { expectErrors: true });
  await page.getByRole("link", { name: "All data" }).click();
  await page.getByRole("heading", { name: "Data", exact: true }).waitFor();
  await page.context().close();
  for (const [address, Accept] of [["/strems", "*/*"], ["/v1/strems", "text/html"]]) {
    const a = await node.ask(address, { headers: { Accept } });
    assert.deepEqual([a.status, JSON.parse(a.text).code], [404, "not_found"]);
  }
});

test("? lists the keys, Escape closes and gives the focus back; letters can be turned off", async () => {
  const page = await tab(`${node.url}/`);
  await page.getByRole("heading", { name: "Overview" }).waitFor();
  await page.getByRole("button", { name: /^Theme/ }).focus();
  await page.keyboard.press("?");
  const dialog = page.getByRole("dialog", { name: "Shortcuts and terms" });
  await dialog.waitFor();
  await accessible(page);
  await shot(page, "help");
  await page.keyboard.press("Escape");
  await dialog.waitFor({ state: "detached" });
  await page.waitForFunction(() => /^Theme/.test(document.activeElement.getAttribute("aria-label") ?? ""));
  await page.keyboard.press("u");
  await page.getByRole("button", { name: /Times in UTC/ }).waitFor();
  await page.keyboard.press("?");
  await dialog.getByRole("checkbox").uncheck();
  await page.keyboard.press("Escape");
  await page.keyboard.press("?");
  assert.equal(await dialog.count(), 0);
  noFaults(page);
  await page.context().close();
});

test("Ctrl+K goes anywhere by name, with the keyboard alone", async () => {
  const page = await tab(`${node.url}/?span=5m`);
  await page.getByRole("heading", { name: "Overview" }).waitFor();
  await page.keyboard.press("Control+k");
  const box = page.getByRole("combobox", { name: "Go to" });
  await box.waitFor();
  await accessible(page);
  await box.fill("overv");
  await page.keyboard.press("Enter");
  await box.waitFor({ state: "detached" });
  assert.equal(new URL(page.url()).search, "");
  noFaults(page);
  await page.context().close();
});

test("what is typed right after Ctrl+K is in the palette, also before the browser has drawn a frame", async () => {
  const page = await tab(`${node.url}/streams`);
  await page.getByRole("heading", { name: "Data", exact: true }).waitFor();
  await page.clock.install();
  await page.clock.pauseAt(Date.now() + 3_600_000);
  await page.keyboard.press("Control+k");
  await page.keyboard.type("customer 42");
  assert.equal(await page.locator(".palette-input").inputValue(), "customer 42");
  await page.context().close();
});

test("the menu has three groups and at most 12 entries; views that share an entry are its tabs", async () => {
  const page = await tab(`${node.url}/boards`);
  const rail = page.getByRole("navigation", { name: "Views", exact: true });
  await rail.locator("[aria-current]", { hasText: "Server" }).waitFor();
  assert.deepEqual(await rail.locator("ul[aria-label]").evaluateAll((all) => all.map((list) => list.ariaLabel)), ["Explore", "Pipeline", "Operations"]);
  assert.ok((await rail.getByRole("listitem").count()) <= 12);
  await page.getByRole("navigation", { name: "Related screens" }).getByRole("link", { name: "Settings" }).click();
  await page.getByRole("heading", { name: "Settings" }).waitFor();
  await looks(page, "menu");
  await page.context().close();
});

test("the keyboard reaches everything, with a ring that is seen", async () => {
  const page = await tab(`${node.url}/`);
  await page.locator(".meter").first().waitFor();
  assertWalk(await walk(page));
  await page.context().close();
});

test("names as long as they may be fit into every window", async () => {
  const other = await Node.start();
  const [stream, view] = ["s".repeat(230), "v".repeat(230)];
  await other.sql(`CREATE STREAM ${stream} (${"c".repeat(60)} INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1`);
  await other.sql(`CREATE MATERIALIZED VIEW ${view} AS SELECT window_start, count(*) AS n FROM TUMBLE(${stream}, 1m) GROUP BY 1`);
  await other.send(stream, [{ ts: new Date().toISOString() }, { ["c".repeat(60)]: "w".repeat(300) }]);
  await other.send("short", [{ event_id: "1" }, "{"]);
  const page = await tab(`${other.url}/`);
  for (const [at, content] of [["/", ".cards td"], ["/views", ".rows-box a"], ["/dead-letters", ".reasons td"], [`/dead-letters?stream=${stream}`, ".reasons td"], ["/sql", ".sql-examples li"], [`/v/${view}/definition`, ".source"], [`/s/${stream}/schema`, ".cards td"]]) {
    await visit(page, at);
    await page.locator(content).first().waitFor();
    for (const width of [360, 640, 768, 1280]) {
      await page.setViewportSize({ ...wide, width });
      await fits(page);
    }
  }
  noFaults(page);
  await page.context().close();
});

test("the theme follows the system until it is chosen, and the choice stays", async () => {
  const page = await tab(`${node.url}/`, { theme: "dark" });
  const dark = () => page.evaluate(() => getComputedStyle(document.documentElement).backgroundColor);
  assert.equal(await dark(), "rgb(11, 17, 28)");
  await page.getByRole("button", { name: "Theme: auto; switch" }).click();
  assert.equal(await dark(), "rgb(255, 255, 255)");
  await page.reload();
  await page.getByRole("button", { name: "Theme: light; switch" }).waitFor();
  assert.equal(await dark(), "rgb(255, 255, 255)");
  noFaults(page);
  await page.context().close();
});

test("with API keys the page asks for one, keeps it in the tab, and says what a role may not do", async () => {
  const sha = (key) => createHash("sha256").update(key).digest("hex");
  const locked = await Node.start({
    args: ["--config", "weir.toml"],
    files: { "weir.toml": `[auth]\nkeys = [{ name = "r", role = "reader", sha256 = "${sha("read-me")}" }]\n` },
  });
  await everyLook(`${locked.url}/`, "locked", (page) => page.getByRole("heading", { name: "This server needs an API key" }).waitFor(), { expectErrors: true });
  const page = await tab(`${locked.url}/`, { expectErrors: true });
  await page.getByLabel("API key", { exact: true }).fill("wrong");
  await page.getByRole("button", { name: "Unlock" }).click();
  await page.getByText("this server does not know the API key").waitFor();
  await page.getByLabel("API key", { exact: true }).fill("read-me");
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name: "No events yet" }).waitFor();
  await page.reload();
  await page.getByRole("heading", { name: "No events yet" }).waitFor();
  noFaults(page);
  await page.context().close();
});

test("a key that no header takes as it is does not lock the tab; what was pasted along unseen is left out", async () => {
  const sha = (key) => createHash("sha256").update(key).digest("hex");
  const keys = ["read-me", "schlüssel🗝"].map((key, i) => `{ name = "k${i}", role = "reader", sha256 = "${sha(key)}" }`);
  const locked = await Node.start({ args: ["--config", "weir.toml"], files: { "weir.toml": `[auth]\nkeys = [${keys}]\n` } });
  for (const key of ["\u200bread-me\ufeff ", "schlüssel🗝"]) {
    const page = await tab(`${locked.url}/s/none`, { expectErrors: true });
    const input = page.getByLabel("API key", { exact: true });
    for (const wrong of ["read-me🙂", "ключ"]) {
      await input.fill(wrong);
      await page.keyboard.press("Enter");
      await page.getByText("this server does not know the API key").waitFor();
    }
    await page.reload();
    await input.fill(key);
    await page.keyboard.press("Enter");
    await page.getByText("there is no stream none").waitFor();
    noFaults(page);
    await page.context().close();
  }
});

test("a node that is gone is said, what was there stays, and it comes back by itself", async () => {
  let mortal = await Node.start();
  await mortal.send("orders", [{ event_id: "1" }]);
  const page = await tab(`${mortal.url}/`, { expectErrors: true });
  await page.locator(".headline.ok").waitFor();
  const { folder, port } = mortal;
  await mortal.stop();
  await page.getByText(/No connection to the server since/).waitFor();
  await page.getByRole("heading", { name: "What is arriving", exact: true }).waitFor();
  await page.locator(".stale-line").first().waitFor();
  await accessible(page);
  await shot(page, "node-down");
  mortal = await Node.start({ folder, port });
  mortal.owned = true;
  await page.getByText(/No connection to the server since/).waitFor({ state: "detached" });
  await page.locator(".stale-line").first().waitFor({ state: "detached" });
  noFaults(page);
  await page.context().close();
});

test("a node that is gone behind a proxy is said too, and what the proxy says is not shown as the node's", async () => {
  let mortal = await Node.start();
  await mortal.send("orders", [{ event_id: "1" }]);
  const { folder, port } = mortal;
  const page = await tab(`${await proxy(mortal, "/x")}/sql?q=SELECT%201`, { expectErrors: true });
  await page.locator(".grid-table td").first().waitFor();
  await mortal.stop();
  await page.getByText(/No connection to the server since/).waitFor();
  const run = page.getByRole("button", { name: "Run", exact: true });
  await run.click();
  const result = page.getByRole("region", { name: "Result" });
  await result.getByRole("heading", { name: "The server is not responding" }).waitFor();
  await result.getByText("no response").waitFor();
  assert.doesNotMatch(await page.locator("body").innerText(), /<h1>|said by/);
  assert.equal((await result.innerText()).match(/not responding/g).length, 1, "said once");
  mortal = await Node.start({ folder, port });
  mortal.owned = true;
  await page.getByText(/No connection to the server since/).waitFor({ state: "detached" });
  await page.route("**/v1/sql", (route) => route.fulfill({ status: 413, contentType: "text/html", body: "<h1>413 Request Entity Too Large</h1>" }));
  await run.click();
  await page.getByText("this answer came from a proxy").waitFor();
  assert.doesNotMatch(await page.locator("body").innerText(), /<h1>|said by/);
  noFaults(page);
  await page.context().close();
});

test("a view that is first opened while the node is away comes when it is back; one that it does not have says so", async () => {
  let mortal = await Node.start();
  await mortal.send("orders", [{ event_id: "1" }]);
  const { folder, port } = mortal;
  const page = await tab(`${mortal.url}/sql`, { expectErrors: true });
  await page.getByRole("heading", { name: "SQL" }).waitFor();
  await mortal.stop();
  await visit(page, "/settings");
  await page.getByRole("heading", { name: "This page is still loading" }).waitFor();
  await page.getByText(/No connection to the server since/).waitFor();
  await looks(page, "part-away");
  mortal = await Node.start({ folder, port });
  mortal.owned = true;
  await page.getByRole("heading", { name: "Settings" }).waitFor();
  await page.route("**/queries.js", (route) => route.fulfill({ status: 404, contentType: "application/problem+json", body: "{}" }));
  await visit(page, "/queries");
  await page.getByRole("heading", { name: "This part of the page could not be loaded" }).waitFor();
  await looks(page, "part-gone");
  await page.context().close();
});

test("on a telephone what belongs to a heading stands in its line", async () => {
  const page = await tab(`${node.url}/`, { size: narrow, zone: "Asia/Kolkata" }); // +05:30: as long as a zone may be
  for (const at of ["/streams", "/dead-letters", "/boards"]) {
    await visit(page, at);
    const [heading, copy] = [page.locator(".page-head h1"), page.locator(".page-head").getByRole("button", { name: "Copy as" })];
    await copy.waitFor();
    const [a, b] = [await heading.boundingBox(), await copy.boundingBox()];
    assert.ok(b.y < a.y + a.height && b.x + b.width <= narrow.width, `${at}: ${JSON.stringify([a, b])}`);
  }
  for (const at of ["/boards", "/cluster"]) {
    await visit(page, at);
    await page.locator(".chart-box canvas").nth(1).waitFor();
    const below = await page.locator(".chart figcaption").evaluateAll((all) => all.filter((c) => c.querySelector("button").getBoundingClientRect().top > c.firstChild.getBoundingClientRect().bottom).map((c) => c.textContent));
    assert.deepEqual(below, [], `${at}: Table stands below the heading`);
  }
  noFaults(page);
  await page.context().close();
});

test("a server that is named and coloured says so on every page, and a page that only reads changes nothing", async () => {
  const label = "prod <1>, the shops of Bern and of Basel";
  const prod = await Node.start({ env: { WEIR_UI_LABEL: label, WEIR_UI_COLOUR: "red", WEIR_UI_READ_ONLY: "true" } });
  await prod.send("orders", [{ event_id: "1" }]);
  const page = await tab(`${prod.url}/streams`, { expectErrors: true });
  await page.getByText(label, { exact: true }).waitFor();
  await page.getByText("read-only").waitFor();
  await page.waitForFunction(() => document.title.startsWith("Data · prod <1>"));
  const band = await page.evaluate(() => getComputedStyle(document.body, "::before").backgroundColor);
  assert.doesNotMatch(band, /, 0\)|transparent/);
  await looks(page, "labelled");
  await page.goto(`${prod.url}/sql?q=${encodeURIComponent("DROP STREAM orders")}`);
  await page.getByRole("button", { name: "Run", exact: true }).click();
  await page.getByRole("dialog").waitFor();
  await page.keyboard.type("orders");
  await page.keyboard.press("Enter");
  await page.getByText(/is not for this page, which only reads/).first().waitFor();
  assert.match((await prod.ask("/v1/streams")).text, /"orders"/);
  await page.context().close();
});
