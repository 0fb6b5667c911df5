import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import test from "node:test";
import { promisify } from "node:util";
import { binary, looks, Node, noFaults, shot, tab, until } from "./harness.mjs";

test("the pipeline has the edges of sys.lineage, and the view that withholds rows stands out", async () => {
  const node = await Node.start({ env: { WEIR_ALERTS_EVERY: "200ms" } });
  const page = await tab(`${node.url}/pipeline`);
  await page.getByRole("heading", { name: "Nothing flows yet" }).waitFor();
  for (const name of ["even", "uneven"]) {
    await node.sql(`CREATE STREAM ${name} (k INTEGER, ts TIMESTAMP, EVENT TIME ts DELAY 5s) PARTITIONS 2 BY k`);
    await node.sql(`CREATE MATERIALIZED VIEW ${name}_1m AS SELECT window_start, count(*) AS n FROM TUMBLE(${name}, 1m) GROUP BY 1 EMIT FINAL`);
    await node.send(name, Array.from({ length: 20 }, (_, k) => ({ k, ts: "2025-01-01T10:00:00Z" })));
  }
  await node.send("uneven", [{ k: 1, ts: "2025-01-01T10:10:00Z" }]);
  await page.locator(".slow > .flow-step", { hasText: /lag 10 m 05 s.*uneven_1m/ }).waitFor();
  assert.equal(await page.locator(".slow").count(), 1);
  const drawn = await page.locator(".flow li").evaluateAll((all) => all.map((li) => [li.parentElement.closest("li")?.querySelector("a").title ?? null, li.querySelector("a").title]));
  const { rows } = await node.sql("SELECT source, target FROM sys.lineage");
  assert.deepEqual(drawn.sort(), rows.sort());
  assert.deepEqual(rows, [[null, "even"], [null, "uneven"], ["even", "even_1m"], ["uneven", "uneven_1m"]]);
  await looks(page, "pipeline");
  await page.context().close();
});

test("a quiet partition is no lag for a view without windows", async () => {
  const node = await Node.start();
  await node.sql("CREATE STREAM beats (k INTEGER, ts TIMESTAMP, EVENT TIME ts DELAY 5s) PARTITIONS 2 BY k");
  await node.sql("CREATE MATERIALIZED VIEW totals AS SELECT k, count(*) AS n FROM beats GROUP BY 1");
  await node.sql("CREATE MATERIALIZED VIEW minutes AS SELECT window_start, count(*) AS n FROM TUMBLE(beats, 1m) GROUP BY 1");
  await node.send("beats", Array.from({ length: 20 }, (_, k) => ({ k, ts: "2025-01-01T10:00:00Z" })));
  await node.send("beats", [{ k: 1, ts: "2025-01-01T10:10:00Z" }]);
  const page = await tab(`${node.url}/pipeline`);
  await page.locator(".flow-step", { hasText: /lag 10 m 05 s.*minutes/ }).waitFor();
  assert.doesNotMatch(await page.locator(".flow-step", { hasText: "totals" }).textContent(), /lag 10 m/);
  await page.context().close();
});

test("the overview links to the pipeline, where a sink that cannot write stands out", async () => {
  const node = await Node.start({ env: { WEIR_CONNECTIONS: '{ lake = { url = "file:///nonexistent/weir-lake" } }' } });
  await node.send("orders", [{ a: 1 }]);
  await node.sql("CREATE SINK history FROM orders INTO lake('orders') EVERY 10ms");
  const page = await tab(`${node.url}/`);
  await page.getByRole("main").getByRole("link", { name: "Pipeline", exact: true }).click();
  await page.locator(".slow > .flow-step", { hasText: /history.*sink · into lake, retrying/ }).waitFor();
  await page.getByText("A sink or source fails: history.").waitFor();
  await node.sql("PAUSE SINK history");
  await page.locator(".slow > .flow-step", { hasText: /history.*sink · into lake, paused/ }).waitFor();
  await page.getByText("Sink history is paused").waitFor();
  await page.context().close();
});

const noLake = '{ lake = { url = "file:///nonexistent/weir-lake" } }';
const step = (page, text) => page.locator(".flow-step", { hasText: text });

test("sources are drawn before their stream, and alerts after what they read, each with its state", async () => {
  const node = await Node.start({ env: { WEIR_CONNECTIONS: noLake } });
  for (const statement of [
    "CREATE STREAM orders (n INTEGER)",
    "CREATE STREAM imports (n INTEGER)",
    "CREATE MATERIALIZED VIEW totals AS SELECT n, count(*) AS orders FROM orders GROUP BY n",
    "CREATE SOURCE drops FROM lake('*.csv') INTO imports",
    "CREATE SOURCE archive FROM lake('old/*.csv') INTO imports",
    "PAUSE SOURCE archive",
    "CREATE ALERT any_order AS SELECT orders FROM Totals EVERY 100ms",
    "CREATE ALERT rejected AS SELECT 1 FROM orders_dead_letters",
    "CREATE ALERT never AS SELECT 1 FROM sys.streams WHERE 0",
  ]) await node.sql(statement);
  await node.send("orders", [{ n: 1 }]);
  const page = await tab(`${node.url}/pipeline`);
  for (const text of [/drops\s*source · from lake, retrying/, /archive\s*source · from lake, paused/, /any_order\s*alert · firing/, /rejected\s*alert · ok/]) await step(page, text).waitFor();
  await step(page, /totals\s*view · 1 row/).waitFor();
  await step(page, /imports\s*stream · .* · is behind/).waitFor();
  const drawn = await page.locator(".flow a").evaluateAll((all) => all.map((a) => {
    const own = a.closest("li"), other = a.closest(".flow-sources") ? own : own.parentElement.closest("li");
    return `${a.title} ${other?.querySelector(":scope > .flow-step a").title ?? "-"} ${a.pathname}${a.closest(".slow > .flow-step") ? " !" : ""}`;
  }));
  assert.deepEqual(drawn.sort(), ["any_order totals /alerts/any_order !", "archive imports /connectors !", "drops imports /connectors !", "imports - /s/imports !", "orders - /s/orders", "rejected orders /alerts/rejected", "totals orders /v/totals"]);
  await page.getByText("3 things need attention.").waitFor();
  await looks(page, "pipeline-sources");
  await page.getByLabel("Filter by name").fill("drops");
  await step(page, "totals").waitFor({ state: "detached" });
  await step(page, "imports").waitFor();
  await looks(page, "pipeline-source-first");
  await page.getByLabel("Filter by name").fill("");
  for (const source of ["drops", "archive"]) await node.sql(`DROP SOURCE ${source}`);
  await page.getByText("The alert any_order is firing.").waitFor();
  await node.sql("SILENCE ALERT any_order FOR 1h");
  await step(page, /any_order\s*alert · silenced/).waitFor();
  await page.getByText("The alert any_order is firing. It is silenced.").waitFor();
  await node.sql("DROP ALERT any_order");
  await page.getByText("Everything is working.").waitFor();
  noFaults(page);
  await page.context().close();
});

test("the overview, the pipeline and weir status show a reader everything, and a limited key only its own", async () => {
  const entry = (name, role, rest = "") => `${name}:${role}:${createHash("sha256").update(name).digest("hex")}${rest}`;
  const node = await Node.start({ env: { WEIR_CONNECTIONS: noLake, WEIR_AUTH_KEYS: [entry("ops", "admin"), entry("all", "reader"), entry("shop", "reader", ":shop_*")].join() } });
  const post = async (target, body) => {
    const answer = await node.ask(target, { key: "ops", body });
    assert.equal(answer.status, 200, answer.text);
  };
  for (const team of ["shop", "payroll"]) {
    await post("/v1/sql", `CREATE STREAM ${team}_in (n INTEGER)`);
    await post("/v1/sql", `CREATE MATERIALIZED VIEW ${team}_sum AS SELECT n, count(*) AS c FROM ${team}_in GROUP BY n`);
    await post("/v1/sql", `CREATE ALERT ${team}_any AS SELECT n FROM ${team}_sum EVERY 100ms`);
    await post(`/v1/streams/${team}_in/events`, '[{"n":1},{"n":"text"}]');
  }
  await post("/v1/sql", "CREATE ALERT both_teams AS SELECT 1 AS n FROM shop_sum, payroll_sum EVERY 100ms");
  await post("/v1/sql", "CREATE SOURCE payroll_files FROM lake('*.csv') INTO payroll_in");
  await post("/v1/sql", "CREATE SINK payroll_out FROM payroll_in INTO lake('out') EVERY 10ms");
  const status = async (key, ...words) => (await promisify(execFile)(binary, ["status", "--server", node.url, "--api-key", key, ...words])).stdout;
  const faults = async (key) => JSON.parse(await status(key, "-o", "json")).faults?.map((one) => one.name).filter((name) => !name.startsWith("sys.")).join();
  await until(async () => (await faults("all")) === "payroll_files,payroll_out,both_teams,payroll_any,shop_any", "the reader's status names all that fails");

  // Only the other team's stream gets events from here on, so every rate of the limited key is 0.
  const seen = {};
  for (const key of ["all", "shop"]) {
    const page = await tab(node.url, { expectErrors: key === "shop", first: (p) => p.addInitScript((k) => sessionStorage.setItem("weir.key", k), key) });
    const whileSending = (what) => until(async () => (await post("/v1/streams/payroll_in/events", '{"n":1}'), (await what.count()) > 0), `${key}: ${what}`);
    await whileSending(key === "all" ? page.locator(".top-streams tr", { hasText: /^payroll_in[\d.]*[1-9][\d.]* ev\/s/ }) : page.locator(".path .tile-value", { hasText: /^0 ev\/s$/ }));
    await page.getByRole("region", { name: "Needs attention" }).getByText("is firing").first().waitFor();
    await page.getByRole("link", { name: "shop_in", exact: true }).waitFor();
    seen[key] = await page.locator("main").innerText();
    await page.getByRole("main").getByRole("link", { name: "Pipeline", exact: true }).click();
    await page.getByRole("heading", { name: "Pipeline", level: 1 }).waitFor();
    await step(page, /shop_any\s*alert · firing/).waitFor();
    await whileSending(step(page, /^0 ev\/s.*shop_in/));
    seen[key] += (await page.locator("main").innerText()) + (await status(key)) + (await status(key, "-o", "json"));
    noFaults(page);
    await page.context().close();
  }
  assert.match(seen.all, /source · from lake, retrying[^]*^source payroll_files is retrying: cannot open the folder/m);
  assert.match(seen.shop, /^ingest 0 ev\/s.*\nalert shop_any is firing: n=1$/m);
  assert.doesNotMatch(seen.shop, /payroll|both_teams|lake|not allowed/);
});

test("the pipeline has room for four steps at 1440 px", async () => {
  const deep = await Node.start();
  await deep.sql("CREATE STREAM requests (path TEXT, ts TIMESTAMP, EVENT TIME ts)");
  await deep.sql("CREATE MATERIALIZED VIEW paths_10m AS SELECT window_start, path, count(*) AS n FROM TUMBLE(requests, 10m) GROUP BY 1, 2");
  await deep.sql("CREATE MATERIALIZED VIEW top_paths AS SELECT path, sum(n) AS n FROM paths_10m GROUP BY path");
  await deep.sql("CREATE ALERT one_path_is_hot AS SELECT path FROM top_paths WHERE n > 1000");
  await deep.send("requests", [{ path: "/", ts: Date.now() }]);
  const page = await tab(`${deep.url}/pipeline`, { size: { width: 1440, height: 900 } });
  await page.getByTitle("one_path_is_hot").waitFor();
  await shot(page, "four-steps");
  assert.equal(await page.locator(".flow").evaluate((flow) => flow.scrollWidth - flow.clientWidth), 0);
  await page.context().close();
});
