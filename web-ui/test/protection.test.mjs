import test from "node:test";
import { looks, Node, noFaults, tab } from "./harness.mjs";

test("an admin protects a stream and a view, and their screens show it", async () => {
  const node = await Node.start();
  await node.sql("CREATE STREAM orders (n INTEGER)");
  await node.sql("CREATE MATERIALIZED VIEW total PROTECTED AS SELECT sum(n) AS n FROM orders");
  const page = await tab(`${node.url}/s/orders/settings`);
  const mark = page.getByRole("link", { name: "Protected" });
  const confirm = async (name) => {
    await page.getByRole("button", { name, exact: true }).click();
    await page.getByRole("dialog").getByRole("button", { name, exact: true }).click();
  };
  await confirm("Protect");
  await mark.waitFor();
  await looks(page, "protected-stream");
  await page.goto(`${node.url}/v/total/definition`);
  await mark.waitFor();
  await confirm("Unprotect");
  await mark.waitFor({ state: "detached" });
  noFaults(page);
  await page.context().close();
});
