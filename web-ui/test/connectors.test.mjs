import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import fs from "node:fs";
import http from "node:http";
import net from "node:net";
import os from "node:os";
import path from "node:path";
import test from "node:test";
import { binary, looks, Node, noFaults, tab } from "./harness.mjs";
import { mariadbAbsence, startMariaDb } from "./mariadb.mjs";
import { findProgram, postgres } from "./neighbours.mjs";

test("a sink shows its progress and its error; it is paused and dropped, and its connection is tested", async (t) => {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), "weir-sink-"));
  t.after(() => fs.rmSync(folder, { recursive: true }));
  const node = await Node.start({ env: { WEIR_CONNECTIONS: `{ out = { url = "file://${folder}/disk" } }` } });
  const page = await tab(`${node.url}/connectors`);
  await page.getByRole("heading", { name: "No sinks or sources yet" }).waitFor();
  await node.ask("/v1/streams/orders/events", { body: '[{"a":1},{"a":2}]' });
  await node.sql("CREATE SINK history FROM orders INTO out('<b>orders') EVERY 10ms");
  const row = page.getByRole("region", { name: "Sinks and sources" }).locator("tbody tr");
  await row.getByText("cannot open the folder").waitFor();
  await row.getByText("orders → out: <b>orders").waitFor();
  await looks(page, "connectors");
  await page.getByRole("button", { name: "Pause history" }).click();
  await row.getByText("paused").waitFor();
  fs.mkdirSync(path.join(folder, "disk"));
  await page.getByRole("button", { name: "Test out" }).click();
  await page.getByRole("region", { name: "Connections" }).getByText("Works: files can be listed").waitFor();
  await page.getByRole("button", { name: "Resume history" }).click();
  await row.getByText("running").waitFor();
  await page.getByRole("button", { name: "Drop history" }).click();
  await page.getByLabel("Type history to confirm").fill("history");
  await page.getByRole("button", { name: "Drop", exact: true }).click();
  await page.getByRole("heading", { name: "No sinks or sources yet" }).waitFor();
  noFaults(page);
  await page.context().close();
});

// A PostgreSQL of its own, which only has a socket in its folder. Returns its URL, and a function that runs statements.
function startPostgres(t) {
  const { programs } = postgres;
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), "weir-postgres-"));
  const uid = process.getuid() === 0 ? Number(execFileSync("id", ["-u", "postgres"])) : process.getuid(); // it refuses to run as root
  fs.chownSync(folder, uid, -1);
  const run = (program, ...words) => execFileSync(path.join(programs, program), words, { cwd: folder, uid, stdio: ["ignore", "ignore", "pipe"] });
  run("initdb", "-D", "data", "--no-sync", "--auth=trust", "--username=postgres", "--encoding=UTF8", "--locale=C");
  run("pg_ctl", "-D", "data", "start", "-l", "log", "-o", `-c listen_addresses= -c fsync=off -c wal_level=logical -k ${folder}`);
  t.after(() => {
    run("pg_ctl", "-D", "data", "stop", "--mode=immediate");
    fs.rmSync(folder, { recursive: true });
  });
  const url = `postgresql://postgres@/postgres?host=${folder}`;
  return { url, there: (statements) => run("psql", url, "-X", "-c", statements) };
}

test("a source of many tables is created, and shows the state of each", { skip: postgres.absence }, async (t) => {
  const { url, there } = startPostgres(t);
  const numbered = Array.from({ length: 10 }, (_, n) => `CREATE TABLE t${n} (id int PRIMARY KEY); INSERT INTO t${n} SELECT generate_series(1, 25);`);
  there(`${numbered.join("")} CREATE TABLE "<b>log" (line text); ANALYZE`);
  const node = await Node.start({ env: { WEIR_CONNECTIONS: `{ shop = { url = "${url}" } }` } });
  const page = await tab(`${node.url}/connectors`);
  await page.getByRole("button", { name: "New source" }).click();
  await page.getByLabel("Table", { exact: true }).fill("public.*");
  await page.getByLabel("Prefix of the mirrors' names").fill("shop_");
  await page.getByRole("button", { name: "Create", exact: true }).click();
  await page.getByText("1 skipped, 10 running").waitFor();
  // Without a reader, the mirror would be retired instead of stopped.
  await node.sql("CREATE MATERIALIZED VIEW counted AS SELECT count(*) AS n FROM shop_t3");
  there("DROP TABLE t3");
  const tables = page.getByRole("region", { name: "Tables of shop" });
  await tables.getByRole("row", { name: /public.t3 stopped/ }).waitFor();
  await tables.getByRole("row", { name: /<b>log.* skipped/ }).waitFor();
  await page.getByRole("button", { name: "Show all 11" }).click();
  await tables.getByRole("row", { name: /public.t9 running shop_t9 25 rows/ }).waitFor();

  // A real copy is over too soon, so the answer is changed on its way.
  await page.route("**/v1/sql", async (route) => {
    const sent = route.request().postData();
    const copying = "FROM (SELECT source, target, relation, iif(relation = 'shop_t0', 'copying', state) AS state, error, warning, copied_rows, 100 AS estimated_rows, refused FROM sys.source_tables)";
    await route.continue({ postData: sent.replace("FROM sys.source_tables", copying) });
  });
  await tables.getByText("25 of about 100 rows").waitFor();
  await looks(page, "connectors-tables");
  await page.unroute("**/v1/sql");
  await page.goto(`${node.url}/pipeline`);
  await page.getByText("from shop, stopped").first().waitFor();
  there("CREATE TABLE t3 (id int PRIMARY KEY)");
  await page.goto(`${node.url}/connectors`);
  await page.getByRole("button", { name: "Resume tables of shop" }).click();
  await page.getByText("1 skipped, 10 running").waitFor();
  noFaults(page);
  await page.context().close();
});

test("a MySQL source is created, and says why it skips a table", { skip: mariadbAbsence }, async (t) => {
  const { url, there } = await startMariaDb(t);
  await there("CREATE DATABASE shop; USE shop; CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (1), (2); CREATE TABLE `order items` LIKE orders");
  const node = await Node.start({ env: { WEIR_CONNECTIONS: `{ shop = { url = "${url}" } }` } });
  const page = await tab(`${node.url}/connectors`);
  await page.getByRole("button", { name: "Test shop" }).click();
  await page.getByRole("region", { name: "Connections" }).getByText("Works: MariaDB is ready for sources").waitFor();
  await page.getByRole("button", { name: "New source" }).click();
  await page.getByLabel("Table", { exact: true }).fill("shop.*");
  await page.getByText("with MySQL's columns and key").waitFor();
  await page.getByRole("button", { name: "Create", exact: true }).click();
  const tables = page.getByRole("region", { name: "Tables of shop" });
  await tables.getByRole("row", { name: /shop.orders running orders 2 rows/ }).waitFor();
  await tables.getByRole("row", { name: /shop.order items skipped.*a source of its own/ }).waitFor();
  await looks(page, "connectors-mysql");
  await page.getByRole("button", { name: "Add connection" }).click();
  await page.getByLabel("System").selectOption("postgresql");
  await page.getByText("MySQL, MariaDB and other systems that are not listed").waitFor();
  noFaults(page);
  await page.context().close();
});

test("a Kafka cluster is mirrored, shows its topics and groups, and is promoted", async () => {
  const old = await Node.start({ args: ["--kafka", "127.0.0.1:0"] });
  const broker = /Kafka +(127\.0\.0\.1:\d+)/.exec(old.said)[1];
  execFileSync("kcat", ["-P", "-b", broker, "-t", "shop.orders"], { input: "1\n2\n" });
  execFileSync("kcat", ["-b", broker, "-G", "billing", "-X", "auto.offset.reset=earliest", "-e", "-q", "shop.orders"]);
  const node = await Node.start({ env: { WEIR_CONNECTIONS: `{ old = { url = "kafka://${broker}" } }` } });
  const page = await tab(`${node.url}/connectors`);
  await page.getByRole("button", { name: "New source" }).click();
  await page.getByLabel("Topic", { exact: true }).fill("shop.*");
  await page.getByLabel("Copy the positions of consumer groups").check();
  await page.getByRole("button", { name: "Create", exact: true }).click();
  await page.getByRole("row", { name: /shop.orders running \d+ 2 0/ }).waitFor();
  await page.getByRole("row", { name: /billing ready/ }).waitFor();
  await looks(page, "connectors-topics");
  await page.getByRole("button", { name: "Promote shop.orders" }).click();
  await page.getByLabel("Type old to confirm").fill("old");
  await page.getByRole("button", { name: "Promote", exact: true }).click();
  await page.getByText("1 promoted").waitFor();
  noFaults(page);
  await page.context().close();
});

const mosquitto = findProgram("mosquitto", "mosquitto");
const mosquittoAbsence = mosquitto.absence || findProgram("mosquitto_pub", "mosquitto-clients").absence;

test("a source of MQTT creates its stream, shows no lag, and its numbers and members can be charted", { skip: mosquittoAbsence }, async (t) => {
  const probe = net.createServer();
  await new Promise((listens) => probe.listen(0, "127.0.0.1", listens));
  const { port } = probe.address();
  await new Promise((closed) => probe.close(closed));
  const broker = spawn(mosquitto.path, ["-p", String(port)], { stdio: ["ignore", "ignore", "pipe"] });
  t.after(() => void broker.kill());
  await new Promise((runs, fails) => broker.on("error", fails).on("exit", fails).stderr.on("data", (said) => /running/.test(said) && runs()));
  const publish = (topic, payload) => execFileSync("mosquitto_pub", ["-q", "1", "-L", `mqtt://127.0.0.1:${port}/${topic}`, "-m", payload]);
  const node = await Node.start({ env: { WEIR_CONNECTIONS: `{ broker = { url = "mqtt://127.0.0.1:${port}" } }` } });
  const page = await tab(`${node.url}/connectors`);
  await page.getByRole("button", { name: "New source" }).click();
  await page.getByLabel("Topic filter").fill("home/{room}/{sensor}");
  await page.getByText("The stream is created, with a column for each {name}.").waitFor();
  await page.getByRole("button", { name: "Create", exact: true }).click();
  await page.getByRole("dialog").waitFor({ state: "hidden" });
  publish("home/kitchen/temperature", "21.5");
  publish("home/cellar/temperature", "12");
  publish("home/cellar/air", '{"humidity":71}');
  await page.getByRole("row", { name: /home_from_broker .*running .* 3 0 unknown/ }).waitFor();
  await page.getByRole("button", { name: "Pause home_from_broker" }).click();
  await page.getByText("The broker keeps messages only until its queue is full.").waitFor();

  await page.goto(`${node.url}/s/home/chart?range=1h`);
  await page.getByLabel("Measure 1", { exact: true }).selectOption("mean");
  await page.getByLabel("Split by").selectOption("room");
  for (const name of ["humidity", "value"]) await page.getByLabel("Field of measure 1").selectOption(name);
  await page.getByText("kitchen").first().waitFor();
  await page.goto(`${node.url}/s/home`);
  await page.getByText("21.5", { exact: true }).first().waitFor();
  noFaults(page);
  await page.context().close();
});

test("a refused row is skipped, shown with its data, and sent again", async (t) => {
  let isStrict = true;
  const receiver = http.createServer((request, response) => {
    let body = "";
    request.on("data", (piece) => (body += piece)).on("end", () => response.writeHead(isStrict && body.includes("odd") ? 422 : 204).end());
  });
  await new Promise((listens) => receiver.listen(0, "127.0.0.1", listens));
  t.after(() => {
    receiver.close(); // returns nothing in Node.js 18
    receiver.closeAllConnections();
  });
  const node = await Node.start({ env: { WEIR_CONNECTIONS: `{ hook = { url = "http://127.0.0.1:${receiver.address().port}/" } }` } });
  await node.ask("/v1/streams/orders/events", { body: '{"a":"<b>odd"}' });
  await node.sql("CREATE SINK calls FROM orders INTO hook FROM BEGINNING ON ERROR STOP");
  const page = await tab(`${node.url}/connectors`);
  await page.getByRole("button", { name: "Skip the row that calls waits at" }).click();
  const refused = page.getByRole("region", { name: "Refused" });
  await refused.getByText('{"a":"<b>odd"}').waitFor();
  isStrict = false;
  await page.getByRole("button", { name: "Resend the dead letters of calls" }).click();
  await refused.waitFor({ state: "detached" });
  noFaults(page);
  await page.context().close();
});

test("a PostgreSQL session is listed while it lasts, and the Iceberg catalog names its tables", async (t) => {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), "weir-sink-"));
  t.after(() => fs.rmSync(folder, { recursive: true }));
  const node = await Node.start({ args: ["--postgres", "127.0.0.1:0"], env: { WEIR_CONNECTIONS: `{ lake = { url = "file://${folder}" } }` } });
  await node.sql("CREATE STREAM orders (id TEXT)");
  await node.sql("CREATE SINK history FROM orders INTO lake('history') FORMAT ICEBERG");
  await node.sql("CREATE SINK files FROM orders INTO lake('format iceberg')");
  const startup = Buffer.from("\0\0\0\0\0\x03\0\0user\0analyst\0application_name\0<b>report\0\0");
  startup.writeInt32BE(startup.length);
  const session = net.connect(Number(/PostgreSQL +127\.0\.0\.1:(\d+)/.exec(node.said)[1]), "127.0.0.1").resume();
  session.write(startup);
  const page = await tab(`${node.url}/connectors`);
  await page.getByText(`find lake.history at ${node.url}/iceberg`).waitFor();
  const sessions = page.getByRole("region", { name: "PostgreSQL sessions" });
  await sessions.getByText("<b>report").waitFor();
  await looks(page, "connectors-readers");
  session.destroy();
  await sessions.waitFor({ state: "detached" });
  noFaults(page);
  await page.context().close();
});

test("the form writes sinks to ClickHouse and into an Iceberg catalog", async (t) => {
  const closed = http.createServer((_, response) => response.writeHead(403).end()).listen(0, "127.0.0.1");
  await new Promise((resolve) => closed.once("listening", resolve));
  t.after(() => closed.close());
  const address = `127.0.0.1:${closed.address().port}`;
  const node = await Node.start({ env: { WEIR_CONNECTIONS: `{ house = { url = "clickhouse://${address}" }, lake = { url = "iceberg+http://${address}" } }` } });
  t.after(() => node.end());
  await node.sql("CREATE STREAM orders (id TEXT)");
  const page = await tab(`${node.url}/connectors`);
  const field = (label) => page.getByRole("dialog").getByLabel(label, { exact: true });
  for (const [connection, fill, statement] of [
    ["house (clickhouse)", () => field("An insert every").selectOption({ label: "5s" }), "INTO house('orders') EVERY 5s"],
    ["lake (iceberg)", () => field("Namespace").fill("shop"), "INTO lake('shop.orders') FORMAT ICEBERG EVERY 1m"],
  ]) {
    await page.getByRole("button", { name: "New sink" }).click();
    await field("Write").selectOption({ label: "orders (stream)" });
    await field("Connection").selectOption({ label: connection });
    await fill();
    await page.getByRole("region", { name: "The statement" }).filter({ hasText: statement }).waitFor();
    await page.getByRole("button", { name: "Create", exact: true }).click();
    await page.getByRole("row", { name: new RegExp(`orders_to_${connection.split(" ")[0]} .*answered 403`) }).waitFor();
  }
  assert.equal(await page.getByRole("heading", { name: "Iceberg catalog" }).count(), 0);
  noFaults(page);
  await page.context().close();
});

test("the dialog for a mail server writes a command and a URL that work together", async (t) => {
  const node = await Node.start();
  t.after(() => node.end());
  const page = await tab(`${node.url}/connectors`);
  const field = (label) => page.getByRole("dialog").getByLabel(label, { exact: true });
  await page.getByRole("button", { name: "Add connection" }).click();
  await field("System").selectOption("Mail server");
  await field("Server").fill("127.0.0.1");
  await field("From").fill("weir@example.com");
  await field("To").fill("ann@example.com, r&d@example.com");
  await field("TLS").selectOption("false");
  await page.getByText(/^smtp:.*&tls=false$/).waitFor();
  await field("Port").selectOption({ label: "465 (TLS)" });
  await field("User").fill("weir@example.com");
  const url = "smtps://weir%40example.com:PASSWORD@127.0.0.1:465?from=weir@example.com&to=ann@example.com,r%26d@example.com";
  await page.getByText(url, { exact: true }).waitFor();
  await looks(page, "mail-server");
  const [, ...command] = (await page.getByText(/^weir connection add mail --data \//).textContent()).split(" ");
  execFileSync(binary, command, { input: url, stdio: "pipe" });
  await page.getByRole("button", { name: "Close" }).click();
  await page.getByRole("region", { name: "Connections" }).getByText("smtps://127.0.0.1:465").waitFor();
  noFaults(page);
  await page.context().close();
});

test("days are loaded back from a sink's files, without dedup and without a second mask", async (t) => {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), "weir-sink-"));
  t.after(() => fs.rmSync(folder, { recursive: true }));
  const node = await Node.start({ env: { WEIR_CONNECTIONS: `{ lake = { url = "file://${folder}" } }` } });
  await node.sql(`CREATE STREAM logs (id TEXT NOT NULL CHECK (id <> 'a, b'), ts TIMESTAMP, seen TIMESTAMP DEFAULT now(), email TEXT,
    EVENT TIME ts IDLE AFTER 1m, DEDUP KEY (id) WITHIN 1d) PARTITIONS 2 RETAIN 2d MIN 1d MASK ('$.email' AS HASH)`);
  await node.sql("CREATE SINK cold FROM logs INTO lake('logs') FORMAT RECORDS");
  const page = await tab(`${node.url}/connectors`);
  const drop = await page.getByRole("button", { name: "Drop cold" }).boundingBox();
  const load = await page.getByRole("button", { name: "Load back from cold" }).boundingBox();
  assert.ok(drop.y > load.y, "a third button wraps instead of widening the table");
  await page.getByRole("button", { name: "Load back from cold" }).click();
  await page.getByText("can bring back a person who was erased").waitFor();
  await page.getByLabel("First day").fill("2026-03-05");
  await page.getByLabel("Last day").fill("2026-04-02");
  const script = page.getByRole("region", { name: "The statement" }).filter({ hasText: "2026-04-02" });
  assert.equal(
    (await script.textContent()).replace(/\s+/g, " "),
    "CREATE STREAM logs_20260305 ( id TEXT, ts TIMESTAMP, seen TIMESTAMP, email TEXT, EVENT TIME ts DELAY 0s MAX FUTURE 1h CLOCKS UNTRUSTED ) PARTITIONS 2 RETAIN 30d ON ERROR KEEP; " +
      "CREATE SOURCE logs_20260305_load FROM lake('logs/day={2026-03-05..2026-04-02}/*') INTO logs_20260305 FORMAT RECORDS",
  );
  await page.getByRole("button", { name: "Load", exact: true }).click();
  await page.waitForURL(/\/s\/logs_20260305/);
  noFaults(page);
  await page.context().close();
});

test("a stream that is loaded back is decoded by the original's subject, and earlier DEFAULTs are named", async (t) => {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), "weir-sink-"));
  t.after(() => fs.rmSync(folder, { recursive: true }));
  const node = await Node.start({ env: { WEIR_CONNECTIONS: `{ lake = { url = "file://${folder}" } }` } });
  const schema = JSON.stringify({ type: "record", name: "Order", fields: [{ name: "n", type: "long" }] });
  const headers = { "Content-Type": "application/json" };
  await fetch(`${node.url}/registry/subjects/orders-value/versions`, { method: "POST", headers, body: JSON.stringify({ schema }) });
  await node.sql("CREATE STREAM orders (n INTEGER, shop TEXT DEFAULT 'a') PER CUSTOMER (n)");
  await node.sql(`INSERT INTO orders (n) VALUES (1)`);
  await node.sql("ALTER STREAM orders ALTER COLUMN shop SET DEFAULT 'b' FROM NOW");
  await node.sql("CREATE SINK cold FROM orders INTO lake('orders') FORMAT RECORDS");
  const page = await tab(`${node.url}/connectors`);
  await page.getByRole("button", { name: "Load back from cold" }).click();
  await page.getByText("may read differently: shop.").waitFor();
  await page.getByLabel("First day").fill("2026-03-05");
  await page.getByRole("region", { name: "The statement" }).filter({ hasText: "SCHEMA 'orders-value' PER CUSTOMER (n)" }).waitFor();
  await page.getByRole("button", { name: "Load", exact: true }).click();
  await page.waitForURL(/\/s\/orders_20260305/);
  noFaults(page);
  await page.context().close();
});

test("a new sink of files can have folders by a column and by the hour", async (t) => {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), "weir-sink-"));
  t.after(() => fs.rmSync(folder, { recursive: true }));
  const node = await Node.start({ env: { WEIR_CONNECTIONS: `{ out = { url = "file://${folder}" } }` } });
  t.after(() => node.end());
  await node.sql("CREATE STREAM orders (country TEXT)");
  const page = await tab(`${node.url}/connectors`);
  const field = (label) => page.getByRole("dialog").getByLabel(label, { exact: true });
  await page.getByRole("button", { name: "New sink" }).click();
  await field("Write").selectOption({ label: "orders (stream)" });
  await field("Partition by").selectOption({ label: "the hour" });
  await field("And by the column").fill("country");
  await page.getByRole("region", { name: "The statement" }).filter({ hasText: 'PARTITION BY ("country", HOUR)' }).waitFor();
  await page.getByRole("button", { name: "Create", exact: true }).click();
  await page.getByRole("row", { name: /orders_to_out .*running/ }).waitFor();
  noFaults(page);
  await page.context().close();
});
