// The manual: every page of it, its links, its search, and the way there from each screen.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import test from "node:test";
import { fileURLToPath } from "node:url";
import { manual, pictures } from "../manual.mjs";
import { accessible, everyLook, fits, narrow, Node, noFaults, proxy, tab, until, visit } from "./harness.mjs";

const root = path.join(path.dirname(fileURLToPath(import.meta.url)), "../..");
const pages = manual(root);
const node = await Node.start();

const inside = (n) => (typeof n === "string" ? [] : [n, ...n.slice(2).flatMap(inside)]);
const ids = new Set(pages.flatMap((p) => [`/manual/${p.id}`, ...p.body.flatMap(inside).filter((n) => n[1].id).map((n) => `/manual/${p.id}#${n[1].id}`)]));

test("links within the manual, and from each screen to its topic, lead somewhere", () => {
  const links = pages.flatMap((p) => p.body.flatMap(inside)).filter(([tag]) => tag === "link").map(([, { to }]) => to).filter((to) => to.startsWith("/manual/"));
  assert.ok(links.length > 50);
  const table = fs.readFileSync(path.join(root, "web-ui/src/ui/pages.ts"), "utf8");
  const topics = [...table.matchAll(/ manual: "([^"]+)"/g)].map(([, to]) => `/manual/${to}`);
  assert.equal(topics.length, table.match(/ id: "/g).length - 1, "each screen but the manual has its topic");
  assert.deepEqual([...links, ...topics].filter((to) => !ids.has(to)), []);
});

test("the contents show the guide alone, and the reference after a click or on one of its pages", async () => {
  const page = await tab(`${node.url}/manual`);
  const [article, side] = [page.getByRole("article"), page.getByRole("navigation", { name: "Pages of the manual" })];
  const link = (where, name) => where.getByRole("link", { name, exact: true });
  await link(article, "Installation").waitFor();
  for (const where of [article, side]) assert.equal(await link(where, "Limits").isVisible(), false);
  await article.getByText("Reference", { exact: true }).click();
  await link(article, "Limits").click();
  await link(side, "Limits").waitFor();
  noFaults(page);
  await page.context().close();
});

test("the manual in both themes and sizes", async () => {
  await everyLook(`${node.url}/manual`, "manual", (page) => page.getByRole("heading", { name: "Manual", exact: true }).waitFor());
  await everyLook(`${node.url}/manual/windows`, "manual-windows", (page) => page.getByRole("heading", { name: "Late events" }).waitFor());
  await everyLook(`${node.url}/manual/charting`, "manual-charting", (page) => page.getByRole("heading", { name: "Make a chart", exact: true }).waitFor());
});

test("each picture is used, and is loaded only with its page, also behind a proxy", async () => {
  const used = pages.flatMap((p) => p.body.flatMap(inside)).filter(([tag]) => tag === "img").map(([, { src }]) => src);
  assert.deepEqual(used.sort(), fs.readdirSync(pictures).sort());
  const asked = [];
  const page = await tab(`${await proxy(node, "/weir")}/manual/charting`, { first: (p) => p.on("request", (r) => asked.push(path.basename(r.url()))) });
  const shown = () => page.getByRole("article").getByRole("img", { name: /^The / }).evaluateAll((all) => all.filter((one) => one.naturalWidth > 0).length);
  await until(async () => (await shown()) === 2, "both pictures");
  assert.deepEqual(asked.filter((name) => name.endsWith(".webp")).sort(), ["chart.webp", "dashboard.webp"]);
  assert.equal(await page.getByText("Next:").count(), 1);
  noFaults(page);
  await page.context().close();
});

test("a numbered list keeps its numbers after a block of code", async () => {
  const { id } = pages.find((p) => p.body.some(([tag, { start }]) => tag === "ol" && start === 2));
  const page = await tab(`${node.url}/manual/${id}`);
  await page.locator("article ol[start='2']").first().waitFor();
  await page.context().close();
});

test("a table's first column stays readable on a telephone", async () => {
  const page = await tab(`${node.url}/manual/monitoring`, { size: narrow });
  const name = page.getByRole("cell", { name: "/readyz", exact: true }).locator("code");
  assert.equal(await name.evaluate((code) => code.getClientRects().length), 1);
  await page.context().close();
});

test("every page is accessible, and fits a telephone", async () => {
  const page = await tab(`${node.url}/manual`);
  for (const { id, title } of pages) {
    await visit(page, `/manual/${id}`);
    await page.getByRole("heading", { level: 1, name: title }).waitFor();
    await accessible(page);
    await page.setViewportSize(narrow);
    await fits(page);
    await page.setViewportSize({ width: 1280, height: 800 });
  }
  noFaults(page);
  await page.context().close();
});

test("Ctrl+K finds a word of the manual, and goes to its section", async () => {
  const page = await tab(`${node.url}/settings`);
  await page.getByRole("heading", { name: "Settings" }).waitFor();
  await page.keyboard.press("Control+k");
  await page.getByRole("combobox", { name: "Go to" }).fill("late events");
  await page.getByRole("option", { name: /^Late events.*manual/ }).first().waitFor();
  await accessible(page);
  await page.keyboard.press("Enter");
  const heading = page.getByRole("heading", { name: "Late events" });
  await heading.waitFor();
  assert.equal(new URL(page.url()).pathname + new URL(page.url()).hash, "/manual/windows#late-events");
  await page.waitForFunction(() => document.getElementById("late-events").getBoundingClientRect().top < 200);
  noFaults(page);
  await page.context().close();
});

test("a screen leads to its topic, commands name this server, and the manual needs no API key", async () => {
  const sha = createHash("sha256").update("read-me").digest("hex");
  const locked = await Node.start({ args: ["--config", "weir.toml"], files: { "weir.toml": `[auth]\nkeys = [{ name = "r", role = "reader", sha256 = "${sha}" }]\n` } });
  const page = await tab(`${locked.url}/sql`, { expectErrors: true });
  await page.getByRole("link", { name: "SQL in the manual" }).click();
  await page.getByRole("heading", { level: 1, name: "SQL" }).waitFor();
  await page.getByText(`${locked.url}/v1/streams/shop/events`).waitFor();
  noFaults(page);
  await page.context().close();
});

test("the search finds the jobs that people name in their own words", async () => {
  const page = await tab(`${node.url}/settings`);
  await page.getByRole("heading", { name: "Settings" }).waitFor();
  await page.keyboard.press("Control+k");
  for (const [words, section] of [["javascript", "JavaScript"], ["gdpr", "Erase a person"], ["docker logs", "Docker logs"], ["journald", "journald"]]) {
    await page.getByRole("combobox", { name: "Go to" }).fill(words);
    await page.getByRole("option", { name: new RegExp(`^${section}.*manual`) }).first().waitFor();
  }
  for (const [words, first] of [["keys", /^Keys/], ["A-1502", /^Find A-1502/], ["backup", /manual/]]) {
    await page.getByRole("combobox", { name: "Go to" }).fill(words);
    await page.getByRole("option", { name: first, selected: true }).waitFor();
  }
  await page.keyboard.press("Enter");
  await page.waitForURL(/manual\/backup/);
  await page.getByRole("searchbox", { name: "Search the manual" }).fill("late events");
  await page.getByRole("article").getByRole("link", { name: "Late events", exact: true }).waitFor();
  await accessible(page);
  await page.keyboard.press("Enter");
  await page.waitForURL(/manual\/windows#late-events/);
  noFaults(page);
  await page.context().close();
});
