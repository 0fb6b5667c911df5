// The folders of src/ have the order that README.md gives them. Imports of types and imports on demand count too.
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import test from "node:test";
import { fileURLToPath } from "node:url";

const src = fileURLToPath(new URL("../src", import.meta.url));
const read = (name) => fs.readFileSync(path.join(src, name), "utf8");
const layers = [...read("../README.md").matchAll(/^\| `([\w-]+)\/` \|/gm)].map(([, folder]) => folder);
const layerOf = (name) => layers.indexOf(name.split("/")[0]);
const importsOf = (name) => [...read(name).matchAll(/(?:from |import[ (])"(\.[^"]+)"/g)].map(([, to]) => path.join(path.dirname(name), to));
const imports = new Map(fs.readdirSync(src, { recursive: true }).filter((name) => /\.tsx?$/.test(name)).map((name) => [name, importsOf(name)]));

test("src holds the folders of the map, and no loose files", () => {
  assert.deepEqual(fs.readdirSync(src).sort(), [...layers].sort());
});

test("no file imports from a later folder", () => {
  const upward = [...imports].flatMap(([name, all]) => all.filter((to) => layerOf(to) > layerOf(name)).map((to) => `${name} imports ${to}`));
  assert.deepEqual(upward, []);
});

test("one place sends requests", () => {
  assert.deepEqual([...imports.keys()].flatMap((name) => [...read(name).matchAll(/(?:await|return|=>?|void) fetch\(/g)].map(() => name)), ["server/api.ts"]);
});

test("no files import each other in a circle", () => {
  const checked = new Set();
  const follow = (name, chain) => {
    assert.ok(!chain.includes(name), [...chain.slice(chain.indexOf(name)), name].join(" imports "));
    if (checked.has(name)) return;
    for (const to of imports.get(name) ?? []) follow(to, [...chain, name]);
    checked.add(name);
  };
  for (const name of imports.keys()) follow(name, []);
});
