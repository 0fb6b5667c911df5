// The seven pages of the tutorial, as a reader follows them in the browser. The commands that have no counterpart in the
// page are read from the manual; tests/system/commands/test_manual.py runs all of them.
// With PICTURES=1, this also takes the manual's pictures and the README's screenshot.
import assert from "node:assert/strict";
import { exec, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import path from "node:path";
import test from "node:test";
import { promisify } from "node:util";
import { lexer } from "marked";
import { pictures, pictureScale } from "../manual.mjs";
import { binary, freePorts, Node, noFaults, settled, tab, until } from "./harness.mjs";
import { postgres } from "./neighbours.mjs";
import { startChat, startDatabase } from "./receivers.mjs";

const isTaking = Boolean(process.env.PICTURES);
const steps = ["tutorial", "loading", "searching", "charting", "error-alert", "summarising", "delivering"];
const written = steps.map((id) => fs.readFileSync(path.join(pictures, `../${id}.md`), "utf8")).join("\n");
const blocks = lexer(written).filter(({ type }) => type === "code").map(({ text }) => text);
const blockWith = (words) => blocks.find((text) => text.includes(words)) ?? assert.fail(`no block has ${words}`);

// Saves the smallest rectangle around `parts`. The default margin cuts off the round corners of a dialog.
async function takePicture(page, name, parts, { margin = -4, heightMost = Infinity } = {}) {
  await page.mouse.move(0, 0);
  await page.evaluate(() => document.activeElement.blur());
  await page.waitForTimeout(1000); // charts are drawn after their response
  const boxes = await Promise.all(parts.map((part) => part.boundingBox()));
  const [x, y] = ["x", "y"].map((side) => Math.floor(Math.min(...boxes.map((box) => box[side]))) - margin);
  const width = Math.ceil(Math.max(...boxes.map((box) => box.x + box.width))) + margin - x;
  const height = Math.min(Math.ceil(Math.max(...boxes.map((box) => box.y + box.height))) + margin - y, heightMost);
  const png = await page.screenshot({ clip: { x, y, width, height } });
  const data = await page.evaluate(async (base64) => {
    const image = await createImageBitmap(new Blob([Uint8Array.from(atob(base64), (c) => c.charCodeAt(0))]));
    const canvas = Object.assign(document.createElement("canvas"), { width: image.width, height: image.height });
    canvas.getContext("2d").drawImage(image, 0, 0);
    return canvas.toDataURL("image/webp", 0.6).split(",")[1];
  }, png.toString("base64"));
  fs.writeFileSync(path.join(pictures, `${name}.webp`), data, "base64");
}

test("the tutorial works in the page as it is written", { skip: postgres.absence }, async (t) => {
  const [chat, [port]] = [await startChat(t), await freePorts(1)];
  const inDatabase = startDatabase(t, port, "sesame");
  let node = await Node.start({ port: isTaking ? 8080 : undefined }); // a picture shows the address
  const restartAllowing = async (hosts) => {
    node.child.kill("SIGINT");
    await node.gone;
    node = await Node.start({ folder: node.folder, port: node.port, env: { WEIR_OUTBOUND_ALLOW: hosts } });
  };
  const env = { ...process.env, PATH: `${path.dirname(binary)}:${process.env.PATH}`, WEIR_SERVER: node.url, WEIR_NODE_DATA_DIR: "data" };
  const run = async (command) => (await promisify(exec)(command, { cwd: node.folder, env })).stdout;
  const shell = (words) => run(blockWith(words).replaceAll("http://127.0.0.1:8080", node.url));

  const page = await tab(node.url, { size: { width: 1060, height: 1150 }, scale: isTaking ? pictureScale : 1, expectErrors: true });
  const [main, dialog] = [page.getByRole("main"), page.getByRole("dialog").last()];
  let shown = "";
  const read = async () => (shown += await page.locator("body").textContent());
  const use = (role) => async (name, within = page) => {
    const control = within.getByRole(role, { name, exact: typeof name === "string" }).first();
    await control.waitFor();
    await read();
    await control.click();
  };
  const [click, follow] = [use("button"), use("link")];
  const field = (label, within = dialog) => within.getByLabel(label, { exact: true });
  const see = (text) => main.getByText(text).first().waitFor();
  const open = async (screen) => {
    await follow(new RegExp(`^${screen}`), page.getByRole("navigation").first());
    await main.getByRole("heading", { level: 1, name: screen }).waitFor({ state: "attached" });
  };
  const openOrders = () => open("Data").then(() => follow("orders", main));
  const search = async (text) => {
    await field("Search", main).fill(text);
    await page.keyboard.press("Enter");
    await page.waitForURL((url) => decodeURIComponent(url.search).includes(text));
  };
  const runSql = async (words) => {
    await open("SQL");
    await main.getByRole("textbox").first().fill(blockWith(words));
    await Promise.all([page.waitForResponse((r) => r.request().postData()?.includes(words)), click(/^Run/)]);
  };
  const pictured = [];
  const picture = async (name, ...rest) => {
    pictured.push(name);
    await read();
    if (isTaking) await settled(page).then(() => takePicture(page, name, ...rest));
  };
  // Each step needs the one before it, so the first failure ends the walk.
  const step = (name, walk) =>
    walk().catch(async (e) => {
      if (process.env.SHOTS) await page.screenshot({ path: path.join(process.env.SHOTS, "tutorial-failed.png") });
      throw new Error(`${name}.md: ${e.stack}`);
    });

  await step("tutorial", async () => {
    await see("No events yet");
    await picture("start", [page.locator(".first-run")], { margin: 20 });
    assert.match(await shell('"hello":"world"'), /"accepted":1/);
    await main.getByRole("link", { name: "test", exact: true }).waitFor();
    assert.match(await shell('"hello":"world"'), /"duplicates":1/);
    await runSql("SELECT * FROM test");
    await page.locator(".grid-table").getByText("world").waitFor();
  });

  await step("loading", async () => {
    const upload = async (file) => {
      await open("Data");
      await follow("Upload a file");
      await field("Choose a file", main).setInputFiles(path.join(node.folder, file));
      await field("Time column").waitFor();
    };
    await shell("> orders.csv");
    await upload("orders.csv");
    await dialog.getByText(/EVENT TIME placed_at,\s+DEDUP KEY \(id\) WITHIN 7d IF IDENTICAL/).waitFor();
    await picture("upload", [dialog]);
    await click("Send", dialog);
    await page.waitForURL("**/s/orders");
    assert.match(await shell("B-1"), /"accepted":1,.*"rejected":1/);
    await open("Dead letters");
    await see("ten");
    fs.writeFileSync(path.join(node.folder, "app.log"), `${/'(.*)' > app.log/.exec(blockWith("> app.log"))[1]}\n`);
    await upload("app.log");
    await click("Send", dialog);
    await page.waitForURL("**/s/app");
    assert.deepEqual((await node.sql("SELECT time, level FROM app")).rows, [["2026-03-06T09:15:00.123Z", "ERROR"]]);
  });

  await step("searching", async () => {
    await openOrders();
    await search("status:failed");
    await see("46 events match");
    await picture("search", [main], { margin: 0, heightMost: 540 });
    await click("method");
    await dialog.getByRole("row", { name: /^card 43/ }).waitFor();
    await picture("values", [dialog]);
    await click("Close", dialog);
    const { x, y, width } = await main.getByRole("slider").boundingBox();
    await page.mouse.move(x + width * 0.6, y + 30);
    await page.mouse.down();
    await page.mouse.move(x + width * 0.8, y + 30, { steps: 5 });
    await page.mouse.up();
    await see(/^3[6-9] events match/);
    await main.getByRole("option").filter({ hasText: "A-1553" }).click();
    await page.locator(".tree").getByText("A-1553").waitFor();
    await page.keyboard.press("Control+k");
    await page.getByRole("combobox", { name: "Go to" }).fill("A-1502");
    await page.keyboard.press("Enter");
    await see("1 event contains A-1502");
  });

  await step("charting", async () => {
    const chart = async (words, by) => {
      await openOrders();
      await follow("Chart", main);
      await search(words);
      await field("Time range", main).selectOption({ label: "Last 24 hours" });
      await field("Split by", main).selectOption(by);
    };
    await chart("status:paid", "country");
    await field("Measure 1", main).selectOption({ label: "Sum" });
    await page.locator(".legend", { hasText: /DE.*FR.*NL/ }).waitFor();
    await picture("chart", [field("Search", main), page.locator(".builder")], { margin: 8 });
    await click("Add to dashboard");
    await field("Title").fill("Revenue");
    await field("Unit").fill("€");
    await field("Name of the new dashboard").fill("Shop");
    await click("Add", dialog);
    await page.waitForURL("**/dashboards/shop");
    await chart("status:failed", "method");
    await click("Add to dashboard");
    await field("Title").fill("Failed payments");
    await click("Add", dialog);
    await main.getByRole("region", { name: "Revenue" }).getByText("NL").first().waitFor();
    await main.getByRole("region", { name: "Failed payments" }).getByText("card").first().waitFor();
    await picture("dashboard", [main.getByRole("heading", { name: "Shop" }), page.locator(".board")], { margin: 12 });
  });

  await step("error-alert", async () => {
    await restartAllowing(chat.host);
    await open("Connectors");
    await click("Add connection");
    await field("URL").fill(`http://${chat.host}/hook`);
    await click("Add", dialog);
    await dialog.waitFor({ state: "hidden" });
    await openOrders();
    await search("status:failed");
    await click("Alert on this");
    await field("Limit").fill("50");
    await field("Within").selectOption({ label: "5 minutes" });
    await dialog.getByText(/notify chat when/).waitFor();
    await picture("alert", [dialog]);
    await field("Measure").selectOption({ label: "Share" });
    await field("Of at least (events)").waitFor({ state: "attached" });
    await read();
    await field("Measure").selectOption({ index: 0 });
    await click("Send a test");
    await see("chat has accepted the test message");
    await click("Create the alert");
    await page.waitForURL("**/alerts");
    assert.ok(!chat.messages.some((text) => text.includes("FIRING")));
    await runSql("'C-' || n");
    await until(() => chat.messages.some((text) => text.includes("FIRING")), "the alert's message");
  });

  await step("summarising", async () => {
    await openOrders();
    await search("status:paid");
    await click("country");
    await field("Measure").selectOption({ label: "sum of total" });
    await click("Count by country");
    await field("Name").fill("revenue");
    await field("Window").selectOption("1h");
    await click("Create view");
    await page.locator(".live-rows").getByText("NL").first().waitFor();
    await picture("view", [main], { margin: 0, heightMost: 624 });
    for (const words of ["'D-1'", "'D-1'", "country = 'BE'"]) await runSql(words);
    await until(async () => (await page.locator(".grid-table").textContent()).includes("BE130"), "one order from Belgium");
    await runSql("closed_hours AS");
    await runSql("FROM closed_hours_late");
    await page.locator(".grid-table").getByText("D-1").waitFor();
  });

  await step("delivering", async () => {
    await restartAllowing(`${chat.host},127.0.0.1:${port}`);
    await open("Connectors");
    await click("New sink");
    await click("Add connection", dialog);
    for (const [label, value] of Object.entries({ Server: `127.0.0.1:${port}`, Database: "postgres", User: "postgres", Password: "sesame" }))
      await field(label).fill(value);
    const isList = (request) => request.postData()?.includes("SELECT * FROM sys.connections");
    await page.route("**/v1/sql*", (route) => (isList(route.request()) ? route.abort() : route.fallback())); // the form must not wait for the list
    await click("Add", dialog);
    await field("Password").waitFor({ state: "detached" });
    assert.equal(await field("Connection").inputValue(), "db");
    await page.unroute("**/v1/sql*");
    await field("Write").selectOption("revenue");
    await dialog.getByText(/CREATE SINK revenue_to_db FROM revenue\s+INTO db\('revenue'\)/).waitFor();
    await picture("sink", [dialog]);
    await click("Create", dialog);
    await dialog.waitFor({ state: "hidden" });
    await until(() => inDatabase("SELECT to_regclass('revenue')") && inDatabase("SELECT sum_total FROM revenue WHERE country = 'BE'") === "30", "the row");
    assert.match(await shell("mkdir export"), /"revenue":/);
    assert.match(await run("weir definitions"), /CREATE SINK hours_to_folder/);
    await run("weir sink verify revenue_to_db");
    await assert.rejects(run("weir sink verify hours_to_folder"));
    await open("Pipeline");
    await see("hours_to_folder");
    await picture("pipeline", [main], { margin: 0, heightMost: 480 });
  });

  await step("charting", async () => {
    await run(blockWith("> shop.json").replace("import shop", "import from_file"));
    await page.goto(`${node.url}/dashboards/from_file`);
    const tile = (name) => main.getByRole("region", { name }).locator("figcaption");
    await tile("Failed payments").filter({ hasText: /total:\s*card \d+\s*paypal 3/ }).waitFor();
    const isCut = () => tile("Revenue").locator(".legend").evaluate((legend) => legend.scrollHeight > legend.clientHeight);
    await tile("Revenue").filter({ hasText: /total:.*BE € 30/ }).waitFor();
    assert.ok(!(await isCut()));
    await tile("Revenue").locator(".legend-note").evaluate((note) => (note.textContent = "at 2026-03-05 03:00:00 +00:00:"));
    assert.ok(!(await isCut()), "beside the longest note");
  });

  const labels = [...written.replace(/```[^]*?```|\*\*.*?\*\*/g, "").matchAll(/\*(.+?)\*/g)].map(([, label]) => label);
  assert.deepEqual(labels.filter((label) => !shown.includes(label)), [], "labels that the page did not show");
  assert.deepEqual([...written.matchAll(/\(pictures\/(.+)\.webp\)/g)].map(([, name]) => name), pictured);
  noFaults(page);
  await page.context().close();
});

if (isTaking)
  test("the README's screenshot", async (t) => {
    const [port] = await freePorts(1);
    const demo = spawn(binary, ["demo", "--no-open", "--http", `127.0.0.1:${port}`], { stdio: "ignore" });
    t.after(() => (demo.kill(), once(demo, "exit")));
    const url = `http://127.0.0.1:${port}`;
    await until(() => fetch(`${url}/v1/dashboards/shop`).then(({ ok }) => ok, () => false), "the demo's dashboard");
    const page = await tab(`${url}/dashboards/shop`, { size: { width: 1440, height: 850 }, zone: "Europe/Berlin" });
    await page.locator(".board .tally li").first().waitFor();
    await page.waitForTimeout(20_000); // until every tile has been refreshed with the demo's history
    await page.screenshot({ path: path.join(pictures, "../../screenshot.png") });
  });
