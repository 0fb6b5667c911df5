// Each statement that the page sends for a search must be pushed into the scan, or it is slow on a large stream.
import assert from "node:assert/strict";
import test from "node:test";
import { Node, noFaults, tab, until } from "./harness.mjs";

const node = await Node.start();
// A stream with fewer than 2,000 events is read without a pushed scan.
const lines = Array.from({ length: 2100 }, (_, i) => ({ ts: Date.parse("2026-01-31T18:00:00Z") + i * 1000, level: i % 3 ? "info" : "error", file: `${i % 4}.log`, message: `request ${i} met a ${i % 8 ? "cloud" : "zeppelin"}` }));
const streams = { declared: "ts TIMESTAMP, level TEXT, file TEXT, message TEXT, EVENT TIME ts", undeclared: "payload JSON FROM '$'" };

for (const [name, columns] of Object.entries(streams)) {
  test(`EXPLAIN shows a pushed scan for each statement of a search: ${name}`, async () => {
    await node.sql(`CREATE STREAM ${name} (${columns}) PARTITIONS 1 RETAIN FOREVER`);
    await node.send(name, lines);
    const page = await tab(`${node.url}/s/${name}`);
    const sent = new Map();
    page.on("request", (request) => request.url().endsWith("/v1/sql") && request.postData().includes("zeppelin") && sent.set(request.postDataJSON().query, request.postDataJSON()));
    const sends = (pattern) => until(() => [...sent.keys()].some((query) => pattern.test(query)), `a statement with ${pattern}`);
    const click = (label) => page.getByRole("button", { name: label, exact: true }).first().click();

    await page.getByLabel("Search", { exact: true }).fill('zeppelin request file:0.log -"health check" (level:info OR level:error)');
    await page.keyboard.press("Enter");
    await sends(/LIMIT 200/);
    await sends(/bucket\(/);
    await click("other fields");
    await click("Top values of file");
    await sends(/GROUP BY 1 ORDER BY 2 DESC/);
    await page.keyboard.press("Escape");
    await click("Patterns");
    await sends(/log_pattern/);
    await page.keyboard.press("Escape");
    await page.keyboard.press("Control+k");
    await page.getByRole("combobox", { name: "Go to" }).fill("zeppelin");
    await page.keyboard.press("Enter");
    await sends(new RegExp(`OVER \\(\\) AS n FROM "?${name}\\b`));

    for (const [query, body] of [...sent]) {
      if (query.includes("_dead_letters")) continue;
      const { status, text } = await node.ask("/v1/sql", { body: JSON.stringify({ ...body, query: `EXPLAIN ${query}` }), headers: { "Content-Type": "application/json" } });
      assert.equal(status, 200, text);
      const scans = JSON.parse(text).rows.flat().filter((line) => line.includes("partitions"));
      assert.notEqual(scans.length, 0, text);
      for (const scan of scans) {
        assert.match(scan, /word index.*filters them as it reads/, `${query}\n${scan}`);
        if (query.includes("GROUP BY")) assert.match(scan, /groups them/, `${query}\n${scan}`);
        else if (query.includes("LIMIT 200") && !query.includes("count(*) OVER")) assert.match(scan, /finds the first rows/, `${query}\n${scan}`);
      }
    }
    noFaults(page);
    await page.context().close();
  });
}
