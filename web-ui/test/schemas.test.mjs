import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import test from "node:test";
import { looks, Node, noFaults, tab } from "./harness.mjs";

test("subjects are listed, versions are compared, and a stream shows a field that changed its type", async () => {
  const node = await Node.start({ args: ["--kafka", "127.0.0.1:0"] });
  const page = await tab(`${node.url}/schemas`);
  await page.getByRole("heading", { name: "No schema is registered yet" }).waitFor();
  const subject = "shop/<b>orders</b>";
  for (const fields of [["int32 id = 1;", "string note = 2;"], ["int32 id = 1;", "double total = 3;"]]) {
    const schema = `syntax = "proto3";\nmessage Order {\n${fields.join("\n")}\n}\n`;
    const answer = await node.ask(`/registry/subjects/${encodeURIComponent(subject)}/versions`, { body: JSON.stringify({ schemaType: "PROTOBUF", schema }) });
    assert.equal(answer.status, 200);
  }
  await page.getByRole("link", { name: subject }).click();
  await page.getByText("compatibility: BACKWARD").waitFor();
  await page.getByText("Lines added: 1, removed: 1").waitFor();
  assert.equal(await page.locator("ins").innerText(), "+ double total = 3;");
  assert.equal(await page.locator("del").innerText(), "- string note = 2;");
  await looks(page, "schemas");
  await page.getByLabel("Compared with").selectOption("none");
  await page.locator("del").waitFor({ state: "detached" });

  await node.send("clicks", [{ amount: 1 }]);
  await page.goto(`${node.url}/s/clicks/schema`);
  await page.getByRole("region", { name: "Fields" }).getByText("$.amount").first().waitFor();
  await node.send("clicks", [{ amount: "1.50" }]);
  await page.reload();
  await page.getByRole("region", { name: "Fields" }).getByText("was number").waitFor();
  await looks(page, "stream-fields");
  await page.getByRole("button", { name: "View for BI tools" }).click();
  await page.getByRole("button", { name: "Create view" }).click();
  await page.getByText("View for BI tools: done").waitFor();
  assert.deepEqual((await node.sql("SELECT amount FROM clicks_fields ORDER BY 1")).rows, [["1"], ["1.50"]]);

  execFileSync("kcat", ["-P", "-b", /Kafka +(127\.0\.0\.1:\d+)/.exec(node.said)[1], "-t", "orders"], { input: "\0\0\0\0*a\n\0\0\0\0*b\n" });
  await page.goto(`${node.url}/s/orders/schema`);
  await page.getByRole("row", { name: "42 unknown id 2" }).waitFor();
  noFaults(page);
  await page.context().close();
});
