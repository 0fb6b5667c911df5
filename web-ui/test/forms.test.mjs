// The dialogs that write SQL: what they show, and what the server has afterwards.
import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import test from "node:test";
import { accessible, looks, Node, noFaults, tab, until } from "./harness.mjs";

const lake = fs.mkdtempSync(path.join(os.tmpdir(), "weir-lake-"));
const node = await Node.start({ env: { WEIR_CONNECTIONS: `{ lake = { url = "file://${lake}" } }` } });
test.after(() => node.end().then(() => fs.rmSync(lake, { recursive: true })));
const rows = async (statement) => (await node.sql(statement)).rows;
const settings = async (stream) => JSON.parse((await node.ask(`/v1/streams/${stream}`)).text).settings;

// A tab, and the steps that a person takes in it.
async function visitor(at, stepsMost = Infinity) {
  const page = await tab(node.url + at, { expectErrors: true });
  let steps = 0;
  const step = (done) => {
    assert.ok(++steps <= stepsMost, `at most ${stepsMost} steps`);
    return done;
  };
  const field = (label) => page.getByRole("dialog").getByLabel(label, { exact: true });
  return {
    page,
    click: (name, role = "button") => step(page.getByRole(role, { name, exact: true }).first().click()),
    fill: (label, text) => step(field(label).fill(text)),
    choose: (label, option) => step(field(label).selectOption({ label: option })),
    upload: (name, text) => step(page.locator("input[type=file]").setInputFiles({ name, mimeType: "text/csv", buffer: Buffer.from(text) })),
    shows: (text) => page.getByRole("region", { name: "The statement" }).filter({ hasText: text }).waitFor(),
    closed: () => page.getByRole("dialog").waitFor({ state: "detached" }),
    end: () => {
      noFaults(page);
      return page.context().close();
    },
  };
}

test("a spreadsheet with dates and money becomes a chart of sums", async () => {
  const { page, click, choose, upload, shows, end } = await visitor("/streams", 8);
  const lines = Array.from({ length: 24 }, (_, i) => `${1 + (i >> 1)}/2/2025,${i % 2 ? "North" : "<i>South's</i>"},"$${7 + (i >> 3)},500.25",00${i}`);
  await click("Upload a file", "link");
  await upload("Sales 2025.csv", ["Sales in 2025", "", "Sold on,Region,Amount ($),Shop's <b>id</b>", ...lines].join("\r\n"));
  await page.getByText("does 1/2/2025 begin with the day or the month?").waitFor();
  assert.ok(await page.getByRole("button", { name: "Send", exact: true }).isDisabled());
  await choose("Date order", "Month first");
  await page.getByText("2 Jan 2025 · 2 Jan 2025 · 2 Feb 2025").waitFor();
  await page.getByText("The rows do not expire.").waitFor();
  await shows(`shop_s_b_id_b TEXT FROM '$."Shop''s <b>id</b>"'`);
  await looks(page, "upload-columns");
  await click("Send");
  await click("region");
  await page.getByRole("row", { name: /^North 12/ }).waitFor();
  await looks(page, "chart-by");
  await click("Chart sum of amount");
  await page.getByRole("img", { name: /Sum of amount by region.*<i>South's<\/i> 7,50\d to 9,50\d/ }).waitFor();
  assert.match(await page.locator(".legend").textContent(), /South's<\/i> 102,0\d\d/);
  assert.doesNotMatch(await page.locator(".builder-sql pre").textContent(), /ago\(/);
  await click("Add to dashboard");
  await click("Add");
  await page.locator(".board-tile[data-state=quiet]").getByRole("img", { name: /North/ }).waitFor();
  assert.deepEqual(await rows("SELECT sum(amount), max(sold_on), min(shop_s_b_id_b) FROM sales_2025"), [[204_006, "2025-12-02", "000"]]);
  assert.equal((await settings("sales_2025")).retain, "FOREVER");
  await end();
});

test("a file whose rows do not fit stores nothing until it is sent again; an existing stream says when rows expire", async () => {
  const { page, click, fill, choose, upload, shows, closed, end } = await visitor("/s/");
  await upload("stock.csv", "A-1;1,5\nA-2;2,25\nA-3;none\n");
  await fill("Name of column2", "order");
  await choose("Type of column2", "Number");
  await choose("Keep the rows", "for 30 days");
  await shows('"order" REAL');
  await page.getByText("1 of 3 values would not fit, such as none").waitFor();
  await click("Send");
  await page.getByText("Nothing was stored: 1 of 3 rows would be rejected.").waitFor();
  assert.equal((await node.ask("/v1/streams/stock")).status, 404);
  await click("Send");
  await closed();
  await click("order");
  await click("Chart sum of order");
  await page.locator(".big-value", { hasText: "3.75" }).waitFor();
  assert.doesNotMatch(await page.locator(".builder-sql pre").textContent(), /ago\(/);
  await page.goto(`${node.url}/s/stock/send`);
  await upload("more.csv", "column1,order\nB-1,4\n");
  await page.getByText("The rows are deleted 30 days after this upload").waitFor();
  await page.getByText("Dry run: 1 event would be stored.").waitFor();
  await looks(page, "upload");
  await end();
});

test("a file that is not UTF-8 is read in the encoding that is chosen beside its preview", async () => {
  for (const [name, text, refusal, query] of [
    ["towns.csv", "town,n\nBr\xe3ila,1\n", "Line 2 is not valid in this encoding.", "SELECT town FROM towns"],
    ["trips.log", "Br\xe3ila\n", "lines that are not UTF-8 become dead letters.", "SELECT message FROM trips"],
  ]) {
    const { page, click, choose, upload, closed, end } = await visitor("/s/");
    await upload(name, Buffer.from(text, "latin1"));
    await page.getByRole("dialog").getByText(refusal).waitFor();
    await choose("Encoding", "Windows-1250 (Central European)");
    await page.getByRole("dialog").getByText("Brăila").locator("visible=true").first().waitFor();
    await click("Send");
    await closed();
    assert.deepEqual(await rows(query), [["Brăila"]]);
    await end();
  }
});

test("a text log is loaded with its times, its levels and whole stack traces", async () => {
  const { page, click, upload, shows, closed, end } = await visitor("/s/");
  await upload("shop.log", "2026-03-05T09:15:00+01:00 ERROR failed\n\tat shop.Cart\n2026-03-05T10:15:00+01:00 INFO done\n");
  await shows("EVENT TIME");
  await looks(page, "upload-log");
  await click("Send");
  await closed();
  assert.deepEqual(await rows("SELECT time, level FROM shop ORDER BY 1"), [["2026-03-05T08:15:00.000Z", "ERROR"], ["2026-03-05T09:15:00.000Z", "INFO"]]);
  await end();
});

test("a Parquet file, an envelope and a budget with future months are loaded", async () => {
  const { page, click, choose, upload, shows, closed, end } = await visitor("/s/");
  await upload("orders.parquet", fs.readFileSync(new URL("../../tests/system/files/dictionary.parquet", import.meta.url)));
  await shows("price DECIMAL(22, 2)");
  await shows("DEDUP KEY (order_id)");
  await page.getByText("NaN or infinity is stored as null").waitFor();
  await looks(page, "upload-parquet");
  await click("Send");
  await closed();
  assert.deepEqual(await rows("SELECT count(*), max(to_city) FROM orders"), [[3, "Köln"]]);

  await page.goto(`${node.url}/s/`);
  await upload("trail.json", JSON.stringify({ Records: [{ name: "Get" }, { name: "Put" }] }));
  await click("Send 2 events");
  await closed();

  await page.goto(`${node.url}/s/`);
  await upload("budget.csv", "Month,Cost\n2020-01-01,$-\n2099-01-01,$(5.00)\n");
  await shows("MAX FUTURE");
  await looks(page, "upload-future");
  await choose("Time column", "None: the time of the upload");
  await page.getByText("MAX FUTURE").first().waitFor({ state: "detached" });
  await choose("Time column", "Month");
  await click("Send");
  await closed();
  assert.deepEqual(await rows("SELECT count(*), sum(cost) FROM budget"), [[2, -5]]);
  await end();
});

test("a guessed id keeps the changed rows of the next export, and repeated ids are counted", async () => {
  const { page, click, choose, upload, shows, closed, end } = await visitor("/s/");
  await upload("tickets.csv", "id,state\na,new\nb,new\n");
  await shows("DEDUP KEY (id) WITHIN 7d IF IDENTICAL");
  await click("Send");
  await closed();
  await page.goto(`${node.url}/s/tickets/send`);
  await upload("tickets.csv", "id,state\na,new\nb,paid\n");
  await click("Send 2 events");
  await page.getByText("Stored 1 event, 1 duplicate. id has 1 repeated value").first().waitFor();
  assert.deepEqual(await rows("SELECT id, state FROM tickets ORDER BY 1, 2"), [["a", "new"], ["b", "new"], ["b", "paid"]]);

  await page.goto(`${node.url}/s/`);
  await upload("visits.csv", "id,state\na,new\na,paid\nb,new\n");
  await page.getByText("id has 1 repeated value").first().waitFor();
  await looks(page, "upload-repeated");
  await choose("Id column", "id");
  await choose("Drop a row if", "its id repeats");
  await click("Send");
  await closed();
  assert.deepEqual(await rows("SELECT id, state FROM visits ORDER BY 1"), [["a", "new"], ["b", "new"]]);
  await end();
});

test("a file that was sent before gets a warning, and another file does not", async () => {
  await node.sql("CREATE STREAM twice (n INTEGER, word TEXT)");
  const { page, click, upload, closed, end } = await visitor("/s/twice/send", 20);
  for (const [word, verb] of [["a", "Send 1 event"], ["b", "Send 1 event"], ["a", "Send 1 event again"]]) {
    await page.goto(`${node.url}/s/twice/send`);
    await upload("rows.csv", `n,word\n1,${word}\n`);
    await page.getByRole("button", { name: verb, exact: true }).waitFor();
    assert.equal(await page.getByText("its rows are stored twice").count(), Number(verb.endsWith("again")));
    if (verb.endsWith("again")) await looks(page, "upload-again");
    await click(verb);
    await closed();
  }
  await end();
});

test("an alert on an error ratio", async () => {
  await node.send("web", Array.from({ length: 40 }, (_, i) => ({ path: "/it's", status: i % 10 === 0 ? 503 : 200 })));
  const { page, click, fill, choose, closed, end } = await visitor("/alerts", 8);
  await click("New alert");
  await choose("Watch", "stream web");
  await choose("Measure", "Share");
  await fill("Limit", "5");
  await page.getByText("It would have fired once in the last 24 hours.").waitFor();
  await page.getByText("Its condition is met now.").waitFor();
  await looks(page, "stream-alert");
  await click("Create the alert");
  await closed();
  await page.getByRole("row", { name: "web_status_500_share" }).getByText("Now: 10%, events: 40").waitFor();

  const again = await visitor("/s/web");
  await again.click("Alert on this");
  await again.fill("Events that match", `path:"/it's"`);
  await again.fill("Limit", "39");
  await again.page.getByText("More options").click();
  await again.shows(`search('path:"/it''s"')`);
  await again.click("Create the alert");
  await again.page.getByRole("row", { name: "web_path_it_s" }).getByText("Now: 40").waitFor();
  await again.end();
  await end();
});

test("a new stream gets the server's default retention", async (t) => {
  const brief = await Node.start({ env: { WEIR_STREAMS_RETAIN: "12h" } });
  t.after(() => brief.end());
  const page = await tab(`${brief.url}/streams`, { expectErrors: true });
  await page.getByRole("button", { name: "New stream", exact: true }).first().click();
  await page.getByRole("dialog").getByLabel("Name", { exact: true }).fill("brief");
  await page.getByLabel("Name of column 1").fill("id");
  await page.getByLabel("Drop duplicates by").selectOption("id");
  await page.getByRole("region", { name: "The statement" }).filter({ hasText: /WITHIN 12h\s*\) RETAIN 12h/ }).waitFor();
  await page.context().close();
});

test("a new stream gets its columns, its time and its id", async () => {
  const { page, click, fill, choose, shows, end } = await visitor("/streams");
  await click("New stream");
  await fill("Name", "parcels");
  for (const [i, name] of ["id", "sent_at", "order", "grams"].entries()) await fill(`Name of column ${i + 1}`, name);
  await choose("Type of column 4", "Whole number");
  await choose("Drop duplicates by", "id");
  await shows("EVENT TIME sent_at");
  await looks(page, "new-stream");
  await click("Create the stream");
  await page.getByLabel("Events to send").waitFor();
  const parcel = { id: "a", sent_at: "2026-01-31T18:00:00Z", order: "o1", grams: 250 };
  assert.equal((await node.send("parcels", [parcel, parcel])).duplicates, 1);
  assert.deepEqual(await rows("SELECT * FROM parcels"), [["a", "2026-01-31T18:00:00.000Z", "o1", 250]]);
  await end();
});

test("the retention changes, and a column is added, changed and dropped", async () => {
  await node.sql('CREATE STREAM "pay.v1" (amount INTEGER)');
  await node.send("pay.v1", [{ amount: 5, card: { "the type": "visa" } }, { amount: 7 }]);
  const { page, click, fill, choose, shows, closed, end } = await visitor("/s/pay.v1/settings");
  await click("Change retention");
  await choose("Keep events", "for another time");
  await fill("Duration", "1ms");
  await page.getByText("This deletes 2 events for good.").waitFor();
  await looks(page, "retention");
  await fill("Duration", "45d");
  await fill("Maximum size", "2 GB");
  await click("Save");
  await closed();
  const { retain, retain_bytes: bytes } = await settings("pay.v1");
  assert.deepEqual([retain, bytes], ["45d", 2e9]);
  await click("Schema", "link");
  await click("Add column");
  await fill("Name", "amount");
  await fill("Read from", "card.the type");
  await fill("Default", "it's cash");
  await click("Save");
  await page.getByRole("alert").getByText("there is a column amount already").waitFor();
  await fill("Name", "paid by");
  await page.getByRole("dialog").getByRole("alert").waitFor({ state: "detached" });
  await shows(`ALTER STREAM "pay.v1" ADD COLUMN "paid by" TEXT DEFAULT 'it''s cash' FROM '$.card."the type"'`);
  await click("Save");
  await closed();
  assert.deepEqual(await rows('SELECT "paid by" FROM "pay.v1" ORDER BY amount'), [["visa"], ["it's cash"]]);
  await click("Edit paid by");
  await page.getByText("Nothing has been changed yet.").waitFor();
  await fill("Name", "means");
  await fill("Default", "none");
  await click("Save");
  await closed();
  assert.deepEqual(await rows('SELECT means FROM "pay.v1" ORDER BY amount'), [["visa"], ["it's cash"]]);
  await click("Edit means");
  await page.getByLabel("Further paths").fill("$.means, wallet.kind");
  await shows(`ALTER STREAM "pay.v1" ALTER COLUMN means ADD FROM '$.wallet.kind'`);
  await click("Save");
  await closed();
  await page.getByRole("cell", { name: "or $.means or $.wallet.kind" }).waitFor();
  await click("Edit means");
  await page.getByLabel("Drop this column").check();
  await shows('ALTER STREAM "pay.v1" DROP COLUMN means');
  await click("Drop the column");
  await closed();
  await page.getByRole("button", { name: "Edit means" }).waitFor({ state: "detached" });
  await end();
});

test("a source reads files, and a sink writes them", async () => {
  await node.sql('CREATE STREAM "in" (id TEXT, total REAL)');
  fs.mkdirSync(path.join(lake, "in"));
  fs.writeFileSync(path.join(lake, "in/a.csv"), "id,total\no1,9.5\n");
  const { page, click, fill, choose, shows, closed, end } = await visitor("/connectors");
  await click("New source");
  await fill("Files", "in/*.csv");
  await shows(`CREATE SOURCE in_from_lake FROM lake('in/*.csv') INTO "in"`);
  await choose("Encoding", "Windows-1250 (Central European)");
  await fill("Array that holds the events", "$.Records");
  await shows("ENCODING 'windows-1250' EACH '$.Records'");
  await fill("Array that holds the events", "");
  await looks(page, "source");
  await click("Create");
  await closed();
  await until(async () => (await rows("SELECT written FROM sys.sources"))[0]?.[0] === 1, "the file is read");
  await click("New sink");
  await choose("Write", "in (stream)");
  await fill("Folder", "out");
  await page.getByRole("checkbox", { name: /^Lossless/ }).check();
  await shows("FORMAT RECORDS EVERY 10m LOSSLESS");
  await choose("Format", "Parquet");
  await page.getByText("can be loaded back into a stream").waitFor();
  await choose("Format", "NDJSON");
  await shows(`CREATE SINK in_to_lake FROM "in" INTO lake('out') FORMAT NDJSON EVERY 1m`);
  await looks(page, "sink");
  await click("Create");
  await page.getByRole("row", { name: /in_to_lake sink running/ }).waitFor();
  await accessible(page);
  await end();
});
