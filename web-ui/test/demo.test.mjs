// `weir demo`: every view has content. How long that took is printed; the aim is ten seconds.
import { spawn } from "node:child_process";
import test from "node:test";
import { binary, noFaults, shot, tab, visit } from "./harness.mjs";

// What is there only when the view shows the demo's data.
const views = {
  "/": ".bar-key b:not(:text-is('0'))",
  "/pipeline": ".flow-box >> text=checkout_fails",
  "/streams": ".rows-box a >> text=requests",
  "/s/requests": ".tail-row >> text=GET",
  "/s/requests/chart?by=status": ".builder canvas",
  "/s/app_log": ".tail-row .said",
  "/s/requests/schema": ".misfit",
  "/s/requests/settings": ".facts dd",
  "/views": "text=revenue_1m",
  "/v/requests_1m": ".live-rows td",
  "/v/requests_1m/windows": ".win.open",
  "/v/requests_1m/late": ".cell-raw",
  "/dead-letters": ".reasons td",
  "/sql?q=SELECT%20country%2C%20sum(cents)%20AS%20cents%20FROM%20revenue_1m%20GROUP%20BY%201": ".grid-table td",
  "/dashboards/shop": ".board .tally li",
  "/traces": ".requests a",
  "/schemas": ".subjects td",
  "/consumers": ".table a >> text=billing",
  "/queries": ".queries li",
  "/boards": ".chart-box canvas",
  "/cluster": ".meter b >> text=MiB",
  "/settings": ".settings td",
};

async function demo() {
  const began = performance.now();
  const passed = () => (performance.now() - began) / 1000;
  const child = spawn(binary, ["demo", "--no-open", "--http", "127.0.0.1:0"], { stdio: ["ignore", "ignore", "pipe"] });
  const gone = new Promise((resolve) => child.once("exit", resolve));
  const url = await new Promise((resolve, reject) => {
    let said = "";
    child.stderr.on("data", (d) => {
      said += d;
      const found = /Page +(http:\/\/[\d.:]+)/.exec(said);
      if (found) resolve(found[1]);
    });
    child.once("exit", () => reject(new Error(said)));
  });
  const ready = passed();
  try {
    const page = await tab(url);
    const times = [];
    for (const [i, [at, content]] of Object.entries(views).entries()) {
      await visit(page, at);
      await page.locator(content).first().waitFor();
      times.push(`${at.slice(0, 20)} ${passed().toFixed(1)}`);
      await shot(page, `demo-${i}`);
    }
    const last = passed();
    noFaults(page);
    await page.context().close();
    return { ready, last, times };
  } finally {
    child.kill("SIGTERM");
    await gone;
  }
}

test("weir demo: every view has content", async (t) => {
  const { ready, last, times } = await demo();
  t.diagnostic(`ready after ${ready.toFixed(1)} s, all views after ${last.toFixed(1)} s (${times.join(", ")})`);
});
