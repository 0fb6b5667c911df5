// examples/analytics in a browser: two sites send beacons, and each customer's page shows its own visits with a token.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import fs from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { accessible, binary, newContext, shot, tab, until } from "./harness.mjs";

const example = fileURLToPath(new URL("../../examples/analytics/run.py", import.meta.url));
// The example leaves out bots, and a headless browser is one.
const userAgent = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0";

test("each customer sees the visits of their own site, in a frame and by fetch", async (t) => {
  const child = spawn("python3", [example, binary], { stdio: ["ignore", "pipe", "inherit"] });
  const gone = new Promise((resolve) => child.once("exit", resolve));
  t.after(() => (child.kill("SIGTERM"), gone));
  let said = "";
  await new Promise((resolve, reject) => {
    child.stdout.on("data", (text) => (said += text).includes("Ctrl+C") && resolve());
    gone.then(() => reject(new Error(`the example ended: ${said}`)));
  });
  const [server, shop, blog] = said.match(/http:\/\/[\w.]+:\d+/g);
  const headers = { Authorization: `Bearer ${fs.readFileSync(/\S+admin\.key/.exec(said)[0], "utf8")}` };
  const stored = async () => (await (await fetch(`${server}/v1/sql`, { method: "POST", headers, body: "SELECT sum(views) FROM page_views" })).json()).rows[0][0];

  const first = await tab(`${server}/livez`);
  const context = await newContext({ userAgent });
  t.after(() => Promise.all([context.close(), first.context().close()]));
  const page = await context.newPage();
  // A busy browser ends a closed tab before its beacon is sent, so these visits leave for a text of the same site.
  for (const [index, url] of [`${shop}/prices`, `${shop}/prices`, `${shop}/`, `${blog}/news`].entries()) {
    await page.goto(url);
    await page.goto(new URL("/track.js", url).href);
    await until(async () => (await stored()) === index + 1, "the beacon");
  }

  const faults = [];
  page.on("pageerror", (e) => faults.push(e.message));
  const frame = page.frameLocator("iframe");
  const bars = frame.getByRole("region", { name: "Views by page" }).locator("li");
  for (const [site, shown, listed] of [[blog, ["/news1"], ["/news: 1"]], [shop, ["/prices2", "/1"], ["/prices: 2", "/: 1"]]]) {
    await page.goto(`${site}/customer`);
    await Promise.all([bars.first().waitFor(), page.locator("li").first().waitFor()]);
    assert.deepEqual(await bars.allTextContents(), shown);
    assert.deepEqual(await page.locator("li").allTextContents(), listed);
  }
  await frame.getByRole("region", { name: "Views per minute" }).locator("canvas").first().waitFor();
  assert.equal(await frame.getByLabel("site", { exact: true }).count(), 0);
  await Promise.all([page.waitForResponse(/tile=1.*v\.device=desktop/), frame.getByLabel("device", { exact: true }).selectOption("desktop")]);
  await bars.first().waitFor();
  await shot(page, "embedded");
  assert.deepEqual(faults, []);

  // Visits of both sites are sent until the page's tail has begun.
  const latest = page.locator("output");
  await until(async () => {
    const visits = [shop, blog].map((site) => ({ id: crypto.randomUUID(), url: `${site}/live`, ts: Date.now() }));
    await fetch(`${server}/v1/streams/visits/events`, { method: "POST", headers, body: JSON.stringify(visits) });
    return (await latest.textContent()).endsWith("/live");
  }, "the live visit");
  assert.equal(await latest.textContent(), `${shop}/live`);

  // The shop's token works neither in a frame nor by fetch on the blog.
  const address = await page.locator("iframe").getAttribute("src");
  await page.goto(`${blog}/`);
  const refused = page.waitForEvent("console", (m) => m.text().includes("frame-ancestors"));
  const fetched = await page.evaluate(([src, rows]) => {
    document.body.appendChild(document.createElement("iframe")).src = src;
    return fetch(rows, { headers: { Authorization: `Bearer ${new URL(src).searchParams.get("token")}` } }).then(() => "read", () => "refused");
  }, [address, `${server}/v1/queries/top_pages/rows`]);
  assert.equal(fetched, "refused");
  await refused;

  // The README's DROP and its undo work with the variables that the example prints.
  const env = { ...process.env, ...Object.fromEntries([...said.matchAll(/(WEIR_\w+)=(\S+)/g)].map((found) => found.slice(1))) };
  const weir = (...words) => promisify(execFile)(binary, [...words, "--server", server], { env });
  await weir("sql", "DROP STREAM visits CASCADE");
  await page.goto(`${shop}/customer`);
  await page.getByText("Your visits cannot be loaded").waitFor();
  await weir("archive", "undo", "vault", "--object", "visits");
  await page.reload();
  await page.getByText("/prices: 2").waitFor();

  await first.goto(address);
  await first.getByRole("region", { name: "Views by page" }).locator("li").first().waitFor();
  await accessible(first);
  await fetch(`${server}/v1/keys/backend`, { method: "DELETE", headers });
  await first.getByText("This view has expired").waitFor();
});
