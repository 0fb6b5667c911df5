// A real node, a real browser. Every test starts its own binary on a free port with a folder of its own, and looks at
// the page with Debian's Chromium. WEIR names the binary; SHOTS a folder for screenshots (none without it). PAGE=dist takes the
// page's files from dist instead of the binary, so that a change can be tested without building the server.
// DELAY=SEED delays all traffic of the browser at random.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import net from "node:net";
import os from "node:os";
import path from "node:path";
import { after } from "node:test";
import { fileURLToPath } from "node:url";
import { chromium } from "playwright-core";
import { delaySeed, how, patience } from "./browser.mjs";
import { startLine } from "./line.mjs";

const here = path.dirname(fileURLToPath(import.meta.url));
export const binary = path.resolve(process.env.WEIR ?? path.join(here, "../../build/release/weir"));
const axeSource = fs.readFileSync(path.join(here, "../node_modules/axe-core/axe.min.js"), "utf8");
const shots = process.env.SHOTS;

// Ends with the test file: no process of a test outlives it.
const ends = [];
after(async () => {
  for (const end of ends.reverse()) await end();
});

export class Node {
  // `args` of weir serve; `files`: what is written into its folder first, by name; `env`: beside this process's own.
  static async start({ args = [], files = {}, env = {}, folder, port } = {}) {
    port ??= (await freePorts(1))[0]; // It stays free for a restart.
    const node = new Node();
    node.owned = folder === undefined;
    node.folder = folder ?? fs.mkdtempSync(path.join(os.tmpdir(), "weir-page-"));
    for (const [name, text] of Object.entries(files)) fs.writeFileSync(path.join(node.folder, name), text);
    const words = ["serve", "--data", path.join(node.folder, "data"), "--http", `127.0.0.1:${port}`, ...args];
    node.child = spawn(binary, words, { cwd: node.folder, env: { ...process.env, ...env }, stdio: ["ignore", "pipe", "pipe"] });
    node.gone = new Promise((resolve) => node.child.once("exit", resolve));
    let said = "";
    node.url = await new Promise((resolve, reject) => {
      const hear = (text) => {
        node.log = said += text;
        const found = /http:\/\/127\.0\.0\.1:(\d+)/.exec(said);
        if (found && /ready in/.test(said)) resolve(found[0]);
      };
      node.child.stdout.on("data", hear);
      node.child.stderr.on("data", hear);
      node.child.once("exit", (code) => reject(new Error(`weir ended with ${code}: ${said}`)));
    });
    node.said = said;
    ends.push(() => node.end());
    return node;
  }

  get port() {
    return Number(new URL(this.url).port);
  }

  async ask(target, { body, key, ...rest } = {}) {
    const headers = { ...(key ? { Authorization: `Bearer ${key}` } : {}), ...rest.headers };
    const response = await fetch(this.url + target, { ...rest, method: rest.method ?? (body === undefined ? "GET" : "POST"), body, headers });
    return { status: response.status, headers: response.headers, text: await response.text() };
  }

  async sql(statement) {
    const a = await this.ask("/v1/sql", { body: statement, headers: { "Content-Type": "text/plain" } });
    assert.equal(a.status, 200, a.text);
    return JSON.parse(a.text);
  }

  // Events: objects, or lines of text that are sent as they are.
  async send(stream, events) {
    const lines = events.map((e) => (typeof e === "string" ? e : JSON.stringify(e))).join("\n");
    const a = await this.ask(`/v1/streams/${stream}/events`, { body: lines, headers: { "Content-Type": "application/x-ndjson" } });
    assert.ok(a.status === 200 || a.status === 400, a.text);
    return JSON.parse(a.text);
  }

  // As after a crash; the folder stays. start({folder, port}) brings it back.
  async stop() {
    this.child.kill("SIGKILL");
    await this.gone;
  }

  async end() {
    this.child.kill("SIGTERM");
    await this.gone;
    if (this.owned) fs.rmSync(this.folder, { recursive: true, force: true });
  }
}

// n1, n2 and n3 of one cluster, by name.
export async function startCluster() {
  const list = (await freePorts(3)).map((port, i) => `n${i + 1}@127.0.0.1:${port}`).join(",");
  return Object.fromEntries(await Promise.all(["n1", "n2", "n3"].map(async (name) => [name, await Node.start({ args: ["--node-id", name, "--cluster", list] })])));
}

// Ports that refuse connections, and that the kernel gives to no other test. A server can still listen on them.
// Node.js cannot bind without listening, so a connection that outlives its listener holds each port.
export async function freePorts(count) {
  const reserve = async () => {
    const listener = net.createServer().listen(0, "127.0.0.1");
    await once(listener, "listening");
    const { port } = listener.address();
    const client = net.connect(port, "127.0.0.1");
    const [accepted] = await once(listener, "connection");
    listener.close();
    for (const socket of [client, accepted]) socket.unref();
    return port;
  };
  return Promise.all(Array.from({ length: count }, reserve));
}

// What a proxy does that takes a prefix away: everything below `prefix` goes to the node. While that is away it answers itself.
// `webSockets: false`: it drops the handshake, as a proxy does that was not told about them.
export async function proxy(node, prefix, headers = {}, { webSockets = true } = {}) {
  const server = http.createServer((from, to) => {
    if (!from.url.startsWith(`${prefix}/`)) return to.writeHead(404).end();
    const onward = http.request(node.url + from.url.slice(prefix.length), { method: from.method, headers: { ...from.headers, ...headers } }, (answer) => {
      to.writeHead(answer.statusCode, answer.headers);
      answer.pipe(to);
    });
    onward.on("error", () => (to.headersSent ? to.destroy() : to.writeHead(502, { "Content-Type": "text/html" }).end("<html><h1>502 Bad Gateway</h1></html>")));
    from.pipe(onward);
  });
  server.on("upgrade", (from, socket) => {
    if (!webSockets) return socket.end("HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n");
    const onward = http.request(node.url + from.url.slice(prefix.length), { headers: from.headers });
    onward.on("upgrade", (answer, other) => {
      socket.write(`HTTP/1.1 101 Switching Protocols\r\n${Object.entries(answer.headers).map(([k, v]) => `${k}: ${v}\r\n`).join("")}\r\n`);
      other.pipe(socket).pipe(other);
      for (const s of [socket, other]) s.on("error", () => undefined);
    });
    onward.on("error", () => socket.destroy());
    onward.end();
  });
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  ends.push(() => {
    server.closeAllConnections();
    server.close();
  });
  return `http://127.0.0.1:${server.address().port}${prefix}`;
}

let browser;
// That of all files (test/run.mjs), or one of this file's own.
async function launch() {
  if (browser) return browser;
  browser = process.env.BROWSER ? await chromium.connect(process.env.BROWSER) : await chromium.launch(how);
  ends.unshift(() => browser.close());
  return browser;
}

let line;
// A browser profile of its own. With DELAY or PAGE, its traffic goes through line.mjs.
export async function newContext(options = {}) {
  if (delaySeed || process.env.PAGE)
    line ??= startLine({ seed: delaySeed && `${delaySeed} ${path.basename(process.argv[1])}`, folder: process.env.PAGE }).then((started) => (ends.unshift(started.close), started));
  const context = await (await launch()).newContext({ ...options, proxy: (await line)?.proxy });
  context.setDefaultTimeout(patience);
  return context;
}

export const wide = { width: 1280, height: 800 };
export const narrow = { width: 360, height: 740 };

// A tab that notes what must never happen: errors on the console, breaches of the policy, requests elsewhere.
// `first` is called before there is anything.
export async function tab(url, { theme = "light", size = wide, expectErrors = false, zone = "UTC", scale = 1, first = async () => undefined } = {}) {
  const context = await newContext({ viewport: size, deviceScaleFactor: scale, colorScheme: theme, timezoneId: zone, reducedMotion: "reduce" });
  await context.grantPermissions(["clipboard-read", "clipboard-write"]);
  const page = await context.newPage();
  page.faults = [];
  page.on("console", (m) => {
    // What a browser itself says of an answer that is no 2xx, or of none, is no fault of the page.
    if (m.type() === "error" && !(expectErrors && /Failed to load resource|WebSocket connection/.test(m.text()))) page.faults.push(`console: ${m.text()}`);
  });
  page.on("pageerror", (e) => page.faults.push(`error: ${e.message}`));
  const own = new URL(url).origin.replace(/^http/, "");
  page.on("request", (r) => {
    if (!r.url().startsWith("data:") && new URL(r.url()).origin.replace(/^(http|ws)/, "") !== own) page.faults.push(`asked elsewhere: ${r.url()}`);
  });
  page.underWay = new Set();
  page.on("request", (r) => {
    if (r.isNavigationRequest()) page.underWay.clear();
    page.underWay.add(r);
  });
  for (const end of ["requestfinished", "requestfailed"]) page.on(end, (r) => page.underWay.delete(r));
  await page.addInitScript(() => {
    addEventListener("securitypolicyviolation", (e) => console.error(`policy: ${e.violatedDirective} ${e.blockedURI} ${e.sample}`));
  });
  await first(page);
  await page.goto(url);
  return page;
}

export async function until(look, what) {
  for (const end = performance.now() + patience; !(await look()); await new Promise((r) => setTimeout(r, 50))) assert.ok(performance.now() < end, what);
}

const drawn = (page) => page.evaluate(() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done))));

// Waits until the page has all that it asked for, and asks for nothing more because of it. Use it before reading a whole screen;
// where one element tells, wait for that element.
export const settled = (page) =>
  until(async () => {
    if (page.underWay.size > 0) return false;
    await drawn(page);
    await drawn(page); // effects run after a frame
    return page.underWay.size === 0;
  }, "the page has its responses");

// How many requests for `pathname` one load of a list took. The list's refresh, a second or more after the first response, does not count.
export async function requestsOfOneLoad(page, pathname) {
  await settled(page);
  const all = await page.evaluate((wanted) => performance.getEntriesByType("resource").filter((r) => new URL(r.name).pathname === wanted).map((r) => r.toJSON()), pathname);
  return all.filter((r) => r.startTime < all[0].responseEnd + 1000).length;
}

// Requests for `url` wait until `steps` is done. The page refreshes by itself, and that can remove a button before its click.
// `steps` gets the set of the requests that wait.
export async function withoutRefresh(page, url, steps) {
  let resume;
  const resumed = new Promise((resolve) => (resume = resolve));
  const waiting = new Set();
  await page.route(url, (route) => {
    waiting.add(route.request());
    return resumed.then(() => route.continue()).catch(() => undefined);
  });
  await steps(waiting);
  resume();
}

// Holds back the responses to the requests that `matches` accepts, after the server has handled them. `held` resolves when the
// first is there. `release()` lets all pass, and resolves when the page has read the first and drawn what follows from it.
export async function holdResponses(page, matches) {
  let arrive, open, request;
  const [held, gate] = [new Promise((resolve) => (arrive = resolve)), new Promise((resolve) => (open = resolve))];
  await page.route("**/*", async (route) => {
    if (!matches(route.request())) return route.fallback();
    const response = await route.fetch().catch(() => undefined); // the tab may close first
    request ??= route.request();
    arrive();
    await gate;
    await route.fulfill({ response }).catch(() => undefined);
  });
  const release = async () => {
    await until(() => request, "the page has sent the request that is to be held");
    open();
    // Not `response.finished()`: Chromium sometimes reports a streamed body as aborted after the page has read all of it.
    await until(() => !page.underWay.has(request), "the page has read the held response");
    await drawn(page);
  };
  return { held, release };
}

// The verdict of a well node. A busy machine can fill its disk fast enough for the condition, which a test can only silence.
export const allIsWell = /Everything is working\.|A disk will be full: .* It is silenced\./;

export const noFaults = (page) => assert.deepEqual(page.faults, []);

// The text of a file that `click` makes the page save, and its name.
export async function saved(page, click) {
  const [download] = await Promise.all([page.waitForEvent("download"), click()]);
  const parts = [];
  for await (const part of await download.createReadStream()) parts.push(part);
  return { name: download.suggestedFilename(), text: Buffer.concat(parts).toString() };
}

// Another address, without loading the page anew.
export const visit = (page, to) =>
  page.evaluate((at) => {
    history.pushState(null, "", at);
    dispatchEvent(new PopStateEvent("popstate"));
  }, to);

const levels = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"];

// Zero violations of WCAG 2.2 AA and of good practice; nothing wider than the window; controls of 24 px at least.
// `only`: these rules. With DELAY there is no scan: the scans take most of the CPU time, and the usual run has them.
export async function accessible(page, only) {
  if (delaySeed) return;
  if (!(await page.evaluate(() => "axe" in globalThis))) await page.evaluate(axeSource);
  const found = await page.evaluate(async (runOnly) => {
    const r = await globalThis.axe.run(document, { runOnly, resultTypes: ["violations"] });
    return r.violations.map((v) => `${v.id}: ${v.help}: ${v.nodes.slice(0, 3).map((n) => n.target.join(" ") + " " + n.html.slice(0, 120)).join(" | ")}`);
  }, only ? { type: "rule", values: only } : levels);
  assert.deepEqual(found, [], `axe at ${page.url()}`);
  await fits(page);
}

// Nothing is wider than the window, but what scrolls by itself. The grid of a list has a column for each cell.
export async function fits(page) {
  const wrapped = await page.evaluate(() => [...document.querySelectorAll(".rows-head .rows-row")].flatMap((row) =>
    [...row.children].filter((cell) => cell.offsetParent).slice(getComputedStyle(row).gridTemplateColumns.split(" ").length).map((cell) => cell.textContent)));
  assert.deepEqual(wrapped, [], `in a second line in a window of ${page.viewportSize().width} at ${page.url()}`);
  const over = await page.evaluate(() => {
    if (document.documentElement.scrollWidth <= innerWidth) return [];
    return [...document.querySelectorAll("main *")].filter((e) => e.getBoundingClientRect().right > innerWidth + 1 && !e.closest(".scroll-x, .tabs, .chart-box, pre")).slice(0, 5).map((e) => `${e.tagName}.${e.className} ${Math.round(e.getBoundingClientRect().right)}`);
  });
  assert.deepEqual(over, [], `wider than the window of ${page.viewportSize().width} at ${page.url()}`);
}

export async function shot(page, name) {
  if (!shots) return;
  fs.mkdirSync(shots, { recursive: true });
  await page.waitForTimeout(300); // charts are drawn anew for another theme
  await page.screenshot({ path: path.join(shots, `${name}.png`) });
}

// What a tab shows now, in both sizes and both themes. A theme changes nothing but colours.
export async function looks(page, name) {
  if (!delaySeed) await inEveryLook(page, name);
  await page.setViewportSize(wide);
  noFaults(page);
}

async function inEveryLook(page, name) {
  for (const [label, size] of [["wide", wide], ["narrow", narrow]]) {
    await page.setViewportSize(size);
    for (const theme of ["light", "dark"]) {
      await page.emulateMedia({ colorScheme: theme });
      await shot(page, `${name}-${label}-${theme}`);
      await accessible(page, theme === "dark" ? ["color-contrast"] : undefined);
    }
  }
  for (const width of [640, 768, 900]) { // a tablet, half a screen
    await page.setViewportSize({ ...wide, width });
    await fits(page);
  }
}

// A quicker look, in one theme, for the steps of a longer story.
export async function onPhoneAndLaptop(page, name) {
  for (const size of [{ width: 390, height: 844 }, { width: 1360, height: 860 }].slice(delaySeed ? 1 : 0)) {
    await page.setViewportSize(size);
    await shot(page, `${name}-${size.width}`);
    await accessible(page);
  }
}

// looks() of an address. `settle` waits for what must be there.
export async function everyLook(url, name, settle, options = {}) {
  const page = await tab(url, options);
  await settle(page);
  await looks(page, name);
  await page.context().close();
}

// Everything that takes the keyboard's focus, by Tab, from the top once around: [{name, role, visible}].
export async function walk(page, most = 200) {
  const seen = [];
  await settled(page);
  await page.evaluate(() => { document.activeElement?.blur?.(); scrollTo(0, 0); });
  for (let i = 0; i < most; i++) {
    await page.keyboard.press("Tab");
    const at = await page.evaluate(() => {
      const e = document.activeElement;
      if (!e || e === document.body) return null;
      const box = e.getBoundingClientRect();
      const style = getComputedStyle(e);
      e.dataset.walked = String(Number(e.dataset.walked ?? 0) + 1);
      return {
        name: (e.getAttribute("aria-label") ?? e.textContent ?? "").trim().slice(0, 60),
        tag: e.tagName,
        again: Number(e.dataset.walked) > 1,
        ring: style.outlineStyle !== "none" && parseFloat(style.outlineWidth) >= 2,
        inside: box.width > 0 && box.bottom > 0 && box.top < innerHeight,
      };
    });
    if (at === null || at.again) return seen;
    seen.push(at);
  }
  return seen;
}

export function assertWalk(seen) {
  assert.ok(seen.length > 5, "the keyboard reaches things");
  assert.deepEqual(seen.filter((s) => !s.ring).map((s) => s.name || s.tag), [], "without a visible ring");
  assert.deepEqual(seen.filter((s) => !s.inside).map((s) => s.name || s.tag), [], "focus is out of sight");
}
