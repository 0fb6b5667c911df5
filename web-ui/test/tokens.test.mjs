// Contrast of every colour pair, computed from the sheet itself (WCAG 2, relative luminance).
import assert from "node:assert/strict";
import fs from "node:fs";
import test from "node:test";

const sheet = fs.readFileSync(new URL("../src/styles/tokens.css", import.meta.url), "utf8");
const tokens = { light: {}, dark: {} };
for (const [, name, light, dark] of sheet.matchAll(/--([a-z0-9-]+): light-dark\((#[0-9a-f]{6}), (#[0-9a-f]{6})\)/g)) {
  tokens.light[name] = light;
  tokens.dark[name] = dark;
}

const part = (c) => (c <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4);
const luminance = (hex) => [0.2126, 0.7152, 0.0722].reduce((sum, w, i) => sum + w * part(parseInt(hex.slice(1 + 2 * i, 3 + 2 * i), 16) / 255), 0);
const contrast = (a, b) => {
  const [x, y] = [luminance(a), luminance(b)];
  return (Math.max(x, y) + 0.05) / (Math.min(x, y) + 0.05);
};

const surfaces = ["bg", "surface", "surface-2", "tint"];
const decorative = ["line"]; // carries no meaning

for (const theme of ["light", "dark"]) {
  test(`every text, status, JSON and series colour has 4.5:1 on every surface, ${theme}`, () => {
    const t = tokens[theme];
    assert.ok(Object.keys(t).length > 25, "the sheet was read");
    for (const [name, color] of Object.entries(t)) {
      if (surfaces.includes(name) || decorative.includes(name) || name === "accent-fg") continue;
      const least = /^(line-strong|(c|red|amber|green)\d)$/.test(name) ? 3 : 4.5; // WCAG asks 3:1 of graphics
      for (const surface of surfaces) {
        const have = contrast(color, t[surface]);
        assert.ok(have >= least, `${name} on ${surface}: ${have.toFixed(2)}`);
      }
    }
    assert.ok(contrast(t["accent-fg"], t.accent) >= 4.5);
  });
}

test("sheets and sources use tokens, no colours of their own", () => {
  const root = new URL("../src/", import.meta.url);
  const walk = (dir) => fs.readdirSync(dir, { withFileTypes: true }).flatMap((e) => (e.isDirectory() ? walk(new URL(`${e.name}/`, dir)) : [new URL(e.name, dir)]));
  for (const file of walk(root)) {
    if (!/\.(css|tsx?)$/.test(file.pathname) || file.pathname.endsWith("tokens.css")) continue;
    const text = fs.readFileSync(file, "utf8").replace(/light-dark\([^)]*\)/g, "");
    const found = text.match(/#[0-9a-fA-F]{6}\b|#[0-9a-fA-F]{3}\b(?=[;, )])|\brgb\(\d|\bhsl\(/g);
    assert.equal(found, null, `${file.pathname.split("/src/")[1]}: ${found}`);
  }
});

test("a class is of one sheet: all are one file in the end", () => {
  const owners = new Map();
  for (const folder of ["styles", "pages"]) {
    const at = new URL(`../src/${folder}/`, import.meta.url);
    for (const name of fs.readdirSync(at).filter((n) => n.endsWith(".css"))) {
      const text = fs.readFileSync(new URL(name, at), "utf8").replace(/\/\*[^]*?\*\//g, "");
      for (const [, found] of text.matchAll(/(?<=^|[{},;])\s*\.([a-z][a-z0-9-]*)\s*(?=[{,])/g)) {
        assert.equal(owners.get(found) ?? name, name, `.${found}`);
        owners.set(found, name);
      }
    }
  }
  assert.ok(owners.size > 100);
});
