import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import test from "node:test";
import { accessible, assertWalk, binary, everyLook, freePorts, looks, Node, noFaults, proxy, shot, startCluster, tab, until, visit, walk } from "./harness.mjs";

const node = await Node.start({ args: ["--node-id", "rack-7"] });
await node.send("orders", Array.from({ length: 100 }, (_, i) => ({ event_id: String(i) })));

test("one node, in every theme and size", async () => {
  await everyLook(`${node.url}/cluster`, "cluster", async (page) => {
    await page.getByText("One node, ready.").waitFor();
    await page.locator(".meter b", { hasText: "MiB" }).first().waitFor();
    await page.locator(".chart-box canvas").nth(3).waitFor();
  });
});

test("it says whose node, and what the server says of its shard", async () => {
  const page = await tab(`${node.url}/cluster`);
  const card = page.getByRole("region", { name: "Node rack-7" });
  await card.getByText(`127.0.0.1:${node.port}`).waitFor();
  await card.getByText("leader").waitFor();
  await card.getByText("a checkpoint starts above 1GiB", { exact: false }).waitFor();
  const { shards } = JSON.parse((await node.ask("/v1/cluster")).text);
  const cells = await page.getByRole("region", { name: "Shards" }).locator("tbody td").allTextContents();
  assert.equal(cells[0], "0");
  assert.equal(cells[1], "rack-7");
  assert.ok(Number(cells[3]) >= 100 / 100 && Number(cells[3]) <= shards[0].committed, cells[3]);
  noFaults(page);
  await page.context().close();
});

test("the archive: off, failing, running, and a restored copy on hold", async () => {
  const vault = `${node.folder}/vault`;
  const env = { WEIR_CONNECTIONS: `{ vault = { url = "file://${vault}" } }`, WEIR_ARCHIVE_TO: "vault" };
  const look = async (at, check) => {
    const page = await tab(`${at.url}/cluster`);
    await check(page.getByRole("region", { name: "Archive" }), page);
    await accessible(page);
    noFaults(page);
    await page.context().close();
  };
  await look(node, (panel) => panel.getByText("It is off.").waitFor());
  await look(await Node.start({ env }), async (panel, page) => {
    await panel.getByRole("row", { name: /retrying.*cannot open the folder/ }).waitFor();
    fs.mkdirSync(vault);
    await panel.getByText("running").waitFor();
    await panel.getByText("weir archive undo CONNECTION").waitFor();
    await page.route("**/v1/sql*", (route) => (route.request().postData()?.includes("sys.undos")
      ? route.continue({ postData: route.request().postData().replace("sys.undos", "(SELECT 'orders' AS name, now() AS updated_at, 'filling' AS state)") })
      : route.continue()));
    await panel.getByText("The undo of orders has not finished.").waitFor();
  });
  const folder = `${node.folder}/restored`;
  execFileSync(binary, ["archive", "restore", "vault", "--data", `${folder}/data`], { env: { ...process.env, ...env }, stdio: "ignore" });
  await look(await Node.start({ folder }), async (panel, page) => {
    await page.getByText("This copy was restored, and is on hold.").waitFor();
    await panel.getByText("held").waitFor();
    await shot(page, "cluster-held");
  });
});

test("three nodes; then the leader is killed; then another one", async () => {
  const nodes = await startCluster();
  const said = async (n) => JSON.parse((await n.ask("/v1/cluster")).text);
  await until(async () => (await said(nodes.n1)).highly_available, "all three vote");
  await nodes.n1.send("orders", [{ event_id: "1" }]);
  const { leader } = await said(nodes.n1);
  const [own, third] = Object.keys(nodes).filter((name) => name !== leader);
  const page = await tab(`${nodes[own].url}/cluster`, { expectErrors: true });
  const card = (name) => page.getByRole("region", { name: `Node ${name}` });
  const headline = page.locator(".headline");
  const outlook = () => until(async () => (await headline.textContent()).endsWith((await said(nodes[own])).outlook), "the server's outlook");

  await headline.getByText("All 3 nodes are up.").waitFor();
  await outlook();
  await card(leader).getByText("leader", { exact: true }).waitFor();
  await card(own).getByText("serves this page").waitFor();
  await card(third).getByText("0 entries").waitFor();
  await shot(page, "cluster-three");

  await nodes[leader].stop();
  await headline.getByText(`${leader} is away.`).waitFor();
  await outlook();
  await card(leader).getByText(`weir node replace ${leader}`).waitFor();
  const [election] = (await said(nodes[own])).elections;
  await page.locator(".elections tbody tr").first().getByText(election.reason).waitFor();
  await looks(page, "cluster-one-away");
  await visit(page, "/");
  await page.locator(".attention").getByText(`Node ${leader} is down`).waitFor();
  await page.locator(".headline.warn").waitFor();
  await visit(page, "/streams");
  await page.getByRole("heading", { name: "Data", exact: true }).waitFor();
  await page.locator(".banner.warn").getByText(`A node is down: ${leader}.`).waitFor();
  await accessible(page);
  await shot(page, "cluster-banner");
  await page.getByRole("link", { name: "Show the cluster" }).click();

  await nodes[third].stop();
  await page.locator(".headline.err").getByText(/n. and n. are away\./).waitFor();
  await outlook();
  await page.getByText("reads only, possibly out of date").waitFor();
  await accessible(page);
  await shot(page, "cluster-two-away");
  noFaults(page);
  await page.context().close();
});

test("two shards; then one is lost", async () => {
  const [first, second] = await freePorts(2);
  const start = (name, port) => Node.start({ args: ["--node-id", name, "--cluster", `n1@127.0.0.1:${first}`, "--advertise", `127.0.0.1:${port}`] });
  const n1 = await start("n1", first);
  const starting = start("n2", second);
  await until(async () => (await n1.ask("/v1/cluster/shards?nodes=n2", { method: "POST" })).text.includes("is ready"), "the shard");
  const n2 = await starting;
  await n2.sql("CREATE STREAM far (n INTEGER) SHARD 1");
  await n2.sql("CREATE STREAM near (n INTEGER) SHARD 0");
  for (const stream of ["far", "near"]) await n1.ask(`/v1/streams/${stream}/events`, { method: "POST", body: '{"n": "text"}' });
  const screens = await tab(`${n1.url}/dead-letters`);
  await screens.getByText("received by 2 streams").waitFor();
  await screens.goto(`${n1.url}/s/far`);
  await screens.getByText("Waiting for the next event.").waitFor();
  await n2.send("far", [{ n: 4711 }]);
  await screens.getByText(/4,?711/).first().waitFor();
  noFaults(screens);
  await screens.context().close();
  const page = await tab(`${n1.url}/cluster`, { expectErrors: true });
  const row = page.getByRole("region", { name: "Shards" }).locator("tbody tr").nth(1);
  await until(async () => (await row.locator("td").allTextContents()).slice(0, 4).map((text) => text.trim()).join() === "1,n2,reads and writes,1", "its row");
  await page.getByRole("region", { name: "Node n2" }).getByText("leader", { exact: true }).waitFor();
  await n2.stop();
  await page.locator(".headline.err").getByText("A shard is unavailable.").waitFor();
  await row.getByText("no node of shard 1 (n2) can be reached").waitFor();
  await accessible(page);
  await shot(page, "cluster-shards");
  noFaults(page);
  await page.context().close();
  await n1.stop();
});

test("behind a proxy without WebSockets, the page says so and still has numbers", async () => {
  const page = await tab(`${await proxy(node, "", {}, { webSockets: false })}/`, { expectErrors: true });
  await page.locator(".banner").getByText("must forward the Upgrade, Connection and Host headers").waitFor();
  await page.locator(".headline.warn").getByText("this page gets no live updates").waitFor();
  await page.locator(".meter b", { hasText: "MiB" }).first().waitFor();
  await accessible(page);
  await shot(page, "no-websocket");
  await page.getByRole("link", { name: "How to configure a proxy" }).click();
  await page.getByRole("heading", { name: "Behind a proxy" }).waitFor();
  noFaults(page);
  await page.context().close();
});

test("a node that is not ready says why; one that is gone leaves what was there", async () => {
  const page = await tab(`${node.url}/`, { expectErrors: true });
  await page.route("**/readyz", (r) => r.fulfill({ status: 503, contentType: "application/problem+json", body: '{"code":"recovering","detail":"the log is being read"}' }));
  await page.goto(`${node.url}/cluster`);
  await page.getByText("Not ready: the log is being read.").waitFor();
  await accessible(page);
  await page.route("**/v1/**", (r) => r.abort());
  await page.locator(".stale-line").first().waitFor();
  await page.getByText(/No connection to the server since/).waitFor();
  await page.getByRole("region", { name: "Node rack-7" }).waitFor();
  noFaults(page);
  await page.context().close();
});

test("the keyboard reaches everything", async () => {
  const page = await tab(`${node.url}/cluster`);
  await page.locator(".chart-box canvas").nth(3).waitFor();
  assertWalk(await walk(page));
  await page.context().close();
});
