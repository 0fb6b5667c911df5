// All tests of the page, a few files at a time, with one browser for them all: node test/run.mjs [FILE...]. Prints what failed,
// how long each file took, and 'N passed, N failed'. Each file has its own server, and waits for it most of the time.
// What promises a time to the user runs last and alone: the tests beside it are not what it measures.
import { spawn } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { chromium } from "playwright-core";
import { delaySeed, how } from "./browser.mjs";

const here = path.dirname(fileURLToPath(import.meta.url));
const files = process.argv.length > 2 ? process.argv.slice(2) : fs.readdirSync(here).filter((f) => f.endsWith(".test.mjs")).sort().map((f) => path.join(here, f));
const timed = files.filter((f) => path.basename(f) === "demo.test.mjs");
// The longest come first, so that no core waits for one at the end. Two small files go through every screen or page.
const length = (f) => (["states.test.mjs", "manual.test.mjs"].includes(path.basename(f)) ? Number.MAX_SAFE_INTEGER : fs.statSync(f).size);
const others = files.filter((f) => !timed.includes(f)).sort((a, b) => length(b) - length(a));
const server = await chromium.launchServer(how);
let passed = 0;
let failed = 0;
let skipped = 0;
async function run(file) {
  const began = Date.now();
  let said = "";
  const child = spawn(process.execPath, [file], { env: { ...process.env, BROWSER: server.wsEndpoint() }, stdio: ["ignore", "pipe", "pipe"] });
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (d) => (said += d));
  const code = await new Promise((resolve) => child.once("close", resolve));
  const count = (name) => Number(new RegExp(`^# ${name} (\\d+)$`, "m").exec(said)?.[1] ?? 0);
  passed += count("pass");
  failed += count("fail") || (code === 0 ? 0 : 1);
  skipped += count("skipped");
  for (const [, name, why] of said.matchAll(/^ *ok \d+ - (.*) # SKIP ?(.*)$/gm)) console.log(`SKIPPED ${name}: ${why}`);
  console.log(`${((Date.now() - began) / 1000).toFixed(1).padStart(6)} s  ${path.basename(file)}`);
  if (code !== 0) console.log(said.match(/^ *not ok[^]*?^ *\.\.\.$/gm)?.join("\n") ?? said);
  for (const [line] of said.matchAll(/^# (?!Subtest|tests|suites|pass|fail|cancelled|skipped|todo|duration_ms).+$/gm)) console.log(line);
}
const worker = async () => {
  for (let file = others.shift(); file; file = others.shift()) await run(file);
};
await Promise.all(Array.from({ length: Number(process.env.JOBS ?? (delaySeed ? 4 : 2)) }, worker));
for (const file of timed) await run(file);
await server.close();
if (delaySeed) console.log(`Responses were delayed with DELAY=${delaySeed}.`);
console.log(`${passed} passed, ${failed} failed${skipped ? `, ${skipped} skipped` : ""}`);
process.exitCode = failed === 0 ? 0 : 1;
