// The SQL view's parts that need no browser.
import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import test from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";
import { buildSync } from "esbuild";

const src = path.join(path.dirname(fileURLToPath(import.meta.url)), "../src/sql");
const folder = fs.mkdtempSync(path.join(os.tmpdir(), "weir-sql-"));
test.after(() => fs.rmSync(folder, { recursive: true }));
Object.assign(globalThis, { document: { addEventListener() {}, documentElement: { dataset: {} } }, matchMedia: () => ({ addEventListener() {} }) });
async function load(name) {
  const out = path.join(folder, `${name}.mjs`);
  buildSync({ entryPoints: [path.join(src, name)], bundle: true, format: "esm", outfile: out, logLevel: "error" });
  return import(pathToFileURL(out).href);
}
const lex = await load("lex.ts");
const answer = await load("answer.ts");
const files = await load("export.ts");
const { ident } = await load("../base/ident.ts");

test("tokens put together are the text, whatever it is", () => {
  for (const text of ["SELECT 'a''b', \"c\"\"d\", 1.5e3 -- x\nFROM t /* open", "'open", '"open', "é_1 <> ü;😀", ""])
    assert.equal(lex.tokens(text).map((t) => t.text).join(""), text);
});

test("the statement at the caret: semicolons in texts, names and comments part nothing", () => {
  const text = "-- a;\nSELECT ';' ;\n\nSELECT \"a;b\" /* ; */ FROM t;  ";
  assert.deepEqual(lex.statements(text).map((s) => s.text), ["SELECT ';'", 'SELECT "a;b" /* ; */ FROM t']);
  assert.equal(lex.statementAt(text, 0).text, "SELECT ';'");
  assert.equal(lex.statementAt(text, text.length).text, 'SELECT "a;b" /* ; */ FROM t');
  assert.equal(lex.statementAt("-- nothing", 3), undefined);
});

test("what only reads is run by a link; what deletes names what it deletes", () => {
  for (const reads of ["select 1", "/* x */ WITH a AS (SELECT 1) SELECT * FROM a", "SHOW STREAMS", "explain view v", "DESCRIBE s", "VALUES (1)"]) assert.ok(lex.onlyReads(reads), reads);
  for (const writes of ["DROP STREAM a", "create stream a (b TEXT)", "ALTER STREAM a SET RETAIN 1h", "FLUSH v", "-- SELECT\nDROP STREAM a", ""]) assert.ok(!lex.onlyReads(writes), writes);
  assert.equal(lex.dangerOf('drop materialized view if exists "a.b-c"').name, "a.b-c");
  assert.equal(lex.dangerOf("DROP STREAM orders CASCADE").name, "orders");
  assert.match(lex.dangerOf("DROP TABLE prices").about, /weir archive undo/);
  assert.match(lex.dangerOf("DROP SINK copy").about, /There is no undo/);
  assert.ok(lex.dangerOf("ALTER STREAM a SET RETAIN 1h"));
  assert.equal(lex.dangerOf("CREATE STREAM a (b TEXT)"), undefined);
  assert.equal(lex.dangerOf("SELECT 'DROP STREAM a'"), undefined);
});

test("completion: tables behind FROM, columns of the tables that the statement names, nothing within texts", () => {
  const catalog = { tables: [{ name: "orders", about: "stream", group: "Streams" }, { name: "a-b", about: "stream", group: "Streams" }, { name: "sys.streams", about: "", group: "Server" }], columns: new Map([["orders", [{ name: "cents", type: "INTEGER" }, { name: "group", type: "TEXT" }]]]), functions: [["arg_max(", ""], ["arg_min(", ""], ["approx_quantile(", ""]] };
  const offered = (text, at = text.length, asked = false) => lex.complete(text, at, catalog, asked).offers.map((o) => o.insert);
  assert.deepEqual(offered("SELECT * FROM or"), ["orders"]);
  assert.deepEqual(offered("SELECT * FROM ", undefined, true), ["orders", '"a-b"', "sys.streams"]);
  assert.deepEqual(offered("SELECT * FROM sys.st"), ["sys.streams"]);
  assert.equal(offered("SELECT ce FROM orders", 9)[0], "cents");
  assert.deepEqual(offered("SELECT o. FROM orders o", 9), ["cents", '"group"']);
  assert.deepEqual(offered("SELECT 'ce"), []);
  assert.deepEqual(offered("-- ce"), []);
  for (const complete of ["SELECT 1 FROM orders WHERE a = :ce", "SELECT 1 AS", "SELECT 1 OR"]) assert.deepEqual(offered(complete), [], complete);
  assert.deepEqual(offered("SELECT arg"), ["arg_max(", "arg_min("]);
  assert.deepEqual(offered("SELECT appr"), ["approx_quantile("]);
  assert.ok(offered("sel").includes("select"));
  assert.ok(offered("SEL").includes("SELECT"));
  assert.equal(lex.complete("SELECT cou", 10, catalog, false).from, 7);
});

test("a name is quoted where SQL would take it for something else, as the server does it", () => {
  const tokens = fs.readFileSync(path.join(src, "../../../src/language/syntax/tokens.cc"), "utf8");
  const words = ["never_names", "other_reserved_words"].flatMap((list) => new RegExp(`auto ${list} = [^{]+([^}]+)`).exec(tokens)[1].match(/\w+/g));
  assert.ok(words.includes("from") && words.includes("window"));
  for (const word of [...words, "Order", "constraint", "a-b", "1a", "é", ""]) assert.equal(ident(word), `"${word}"`);
  assert.equal(ident('a"b'), '"a""b"');
  for (const word of ["status", "_offset", "key", "time", "n1"]) assert.equal(ident(word), word);
});

test("positions in bytes become positions in the text", () => {
  assert.equal(lex.unitsOf("aü€😀b", 0), 0);
  assert.equal(lex.unitsOf("aü€😀b", 3), 2);
  assert.equal(lex.unitsOf("aü€😀b", 10), 5);
  assert.equal(lex.unitsOf("ab", 99), 2);
});

test("an answer is the same however it is cut into pieces", () => {
  const text = '{"columns":[{"name":"a]","type":"TEXT"},{"name":"b","type":""}],"rows":[["x\\"],[",1],[null,{"k":[1,2]}],["",9223372036854775807]],"truncated":true,"applied_index":"0:4","elapsed_ms":1.5}\n';
  for (let size = 1; size <= text.length; size++) {
    const rows = [];
    let columns;
    const reader = new answer.AnswerReader(rows, (c) => (columns = c));
    for (let at = 0; at < text.length; at += size) reader.take(text.slice(at, at + size), false);
    reader.take("", true);
    assert.deepEqual(columns, [{ name: "a]", type: "TEXT" }, { name: "b", type: "" }], `size ${size}`);
    assert.deepEqual(rows, ['["x\\"],[",1]', '[null,{"k":[1,2]}]', '["",9223372036854775807]']);
    assert.equal(reader.end.truncated, true);
    assert.equal(reader.end.applied_index, "0:4");
  }
  const cut = new answer.AnswerReader([], () => undefined);
  cut.take(text.slice(0, 100), false);
  cut.take("", true);
  assert.equal(cut.end, undefined, "an answer without an end is none");
});

test("files have every value as it came", () => {
  const result = { columns: [{ name: "a,b", type: "" }, { name: "c", type: "" }], rows: ['["x\\ny",1.0]', '["",null]', '[" s",{"k": 1}]'] };
  const all = (format) => [...files.parts(result, format)].join("");
  assert.equal(all("csv"), '\uFEFF"a,b",c\r\n"x\ny",1.0\r\n"",\r\n" s","{""k"": 1}"\r\n');
  assert.equal(all("ndjson"), '{"a,b":"x\\ny","c":1.0}\n{"a,b":"","c":null}\n{"a,b":" s","c":{"k": 1}}\n');
  assert.equal(JSON.parse(all("json")).length, 3);
});

test("CSV keeps text that looks like a formula as text, and numbers as numbers", () => {
  const result = { columns: [{ name: "=a", type: "" }], rows: ['["=1+1"]', '["@x"]', "[-1]", '[" =2"]', '["007"]', '["a;=3"]'] };
  assert.equal([...files.parts(result, "csv")].join(""), `\uFEFF'=a\r\n'=1+1\r\n'@x\r\n-1\r\n' =2\r\n'007\r\n"a;=3"\r\n`);
});

test("columns of one name are told apart in every file, by a name that no other column has", () => {
  const result = { columns: ["a", "a", "a_2", "a", "b"].map((name) => ({ name, type: "" })), rows: ["[1,2,3,4,5]"] };
  const all = (format) => [...files.parts(result, format)].join("");
  assert.equal(all("ndjson"), '{"a":1,"a_3":2,"a_2":3,"a_4":4,"b":5}\n');
  assert.deepEqual(JSON.parse(all("json")), [{ a: 1, a_3: 2, a_2: 3, a_4: 4, b: 5 }]);
  assert.equal(all("csv"), "\uFEFFa,a_3,a_2,a_4,b\r\n1,2,3,4,5\r\n");
});
