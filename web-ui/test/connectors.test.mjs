import fs from "node:fs";
import http from "node:http";
import net from "node:net";
import os from "node:os";
import path from "node:path";
import test from "node:test";
import { looks, Node, noFaults, tab } from "./harness.mjs";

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

test("a refused row is skipped, shown with its data, and sent again", async (t) => {
  let isStrict = true;
  const receiver = http.createServer((request, response) => {
    let body = "";
    request.on("data", (piece) => (body += piece)).on("end", () => response.writeHead(isStrict && body.includes("odd") ? 422 : 204).end());
  });
  await new Promise((listens) => receiver.listen(0, "127.0.0.1", listens));
  t.after(() => receiver.close().closeAllConnections());
  const node = await Node.start({ env: { WEIR_CONNECTIONS: `{ hook = { url = "http://127.0.0.1:${receiver.address().port}/" } }` } });
  await node.ask("/v1/streams/orders/events", { body: '{"a":"<b>odd"}' });
  await node.sql("CREATE SINK calls FROM orders INTO hook ON ERROR STOP");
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
