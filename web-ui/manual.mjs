// The manual's pages as trees of elements, for build.mjs. Not as HTML text: the page's policy lets no text become markup.
//
// A node is a string, or [tag, properties, ...nodes]. Tags are HTML's, except for
//   ["link", { to }, ...]     an address of the page: "/manual/sql#time-in-queries", "/v/revenue_1h"
//   ["block", { how }, text]  a fenced block; `how` is its info string
// The `src` of an "img" is the name of a file in manual/pictures/, which build.mjs copies to dist/.
import fs from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { lexer } from "marked";

const server = "http://127.0.0.1:8080"; // in the pages this is the reader's own server

// As GitHub makes them, so that the same link works there.
export const anchor = (title) => title.toLowerCase().replace(/[^\w\- ]/g, "").replaceAll(" ", "-");

const plain = (node) => (typeof node === "string" ? node : node.slice(2).map(plain).join(""));

function address(href, where) {
  if (href.startsWith(server)) return href.slice(server.length) || "/";
  const found = /^(?:([a-z-]+)\.md)?(?:#([\w-]+))?$/.exec(href);
  if (!found) throw new Error(`${where}: a link to ${href}; the manual links to its own pages, and works offline`);
  return `/manual/${found[1] ?? where}${found[2] ? `#${found[2]}` : ""}`;
}

export const pictures = fileURLToPath(new URL("manual/pictures", import.meta.url));
export const pictureScale = 2; // a picture has this many pixels for each one of the page, so that it is sharp on any screen

// With its size, the text below a picture does not jump when it arrives.
function picture({ href, text: alt }, where) {
  const src = /^pictures\/([a-z-]+\.webp)$/.exec(href)?.[1];
  if (!src || !alt) throw new Error(`${where}: write the picture ${href} as ![what it shows](pictures/NAME.webp)`);
  const bytes = fs.readFileSync(path.join(pictures, src));
  if (bytes.toString("latin1", 8, 16) !== "WEBPVP8X") throw new Error(`${where}: ${href} was not taken by test/tutorial.test.mjs`);
  const [width, height] = [24, 27].map((at) => Math.round((bytes.readUIntLE(at, 3) + 1) / pictureScale));
  return ["img", { src, alt, width, height }];
}

function tree(tokens, where) {
  const inside = (token) => tree(token.tokens, where);
  const one = (token) => {
    switch (token.type) {
      case "space":
        return [];
      case "text":
        return token.tokens ? inside(token) : [token.text];
      case "escape":
        return [token.text];
      case "codespan":
        return [["code", {}, token.text]];
      case "strong":
      case "em":
        return [[token.type, {}, ...inside(token)]];
      case "link":
        return [["link", { to: address(token.href, where) }, ...inside(token)]];
      case "image":
        return [picture(token, where)];
      case "paragraph":
        return [["p", {}, ...inside(token)]];
      case "heading": {
        const content = inside(token);
        return [[`h${token.depth}`, { id: anchor(content.map(plain).join("")) }, ...content]];
      }
      case "list":
        return [[token.ordered ? "ol" : "ul", token.start > 1 ? { start: token.start } : {}, ...token.items.map((item) => ["li", {}, ...inside(item)])]];
      case "code":
        return [["block", { how: token.lang ?? "" }, token.text]];
      case "table": {
        const row = (cells, tag) => ["tr", {}, ...cells.map((cell) => [tag, {}, ...inside(cell)])];
        return [["table", {}, ["thead", {}, row(token.header, "th")], ["tbody", {}, ...token.rows.map((cells) => row(cells, "td"))]]];
      }
      default:
        throw new Error(`${where}: the manual has no ${token.type}: ${token.raw}`);
    }
  };
  return tokens.flatMap(one);
}

// [{ id, title, group, body }], in the groups and the order of the table of contents.
export function manual(root) {
  const folder = path.join(root, "web-ui/manual");
  const table = fs.readFileSync(path.join(folder, "README.md"), "utf8").matchAll(/^\| ([\w: ]+) \| (\[.*) \|$/gm);
  const listed = [...table].flatMap(([, group, links]) => [...links.matchAll(/\(([a-z-]+)\.md\)/g)].map(([, id]) => ({ id, group })));
  const pages = listed.map(({ id, group }) => {
    // The page ends each text with a link to the next by itself.
    const text = fs.readFileSync(path.join(folder, `${id}.md`), "utf8").replace(/\nNext: \[.*\n$/, "");
    const [title, ...body] = tree(lexer(text), id);
    return { id, title: plain(title), group, body };
  });
  const missing = fs.readdirSync(folder).filter((name) => name.endsWith(".md") && name !== "README.md" && !pages.some((p) => `${p.id}.md` === name));
  if (missing.length > 0) throw new Error(`the table in web-ui/manual/README.md lacks ${missing}`);
  return pages;
}

// Returns the pages with what leads to them: the search's keywords.txt and words.txt.
export function book(root) {
  const lines = (name) => fs.readFileSync(path.join(root, "web-ui/manual", name), "utf8").split("\n").filter((line) => /^[^#]/.test(line));
  const words = lines("words.txt").map((line) => line.split(":").map((side) => side.split(",").map((word) => word.trim())));
  return {
    pages: manual(root),
    keywords: lines("keywords.txt").map((line) => line.split(": ")),
    fillers: words.filter((sides) => sides.length === 1).flat(2),
    synonyms: words.filter((sides) => sides.length === 2).flatMap(([typed, written]) => typed.flatMap((a) => written.map((b) => [a, b]))),
  };
}

// Returns the programs of programs.md by their language.
export function programs(root) {
  const blocks = lexer(fs.readFileSync(path.join(root, "web-ui/manual/programs.md"), "utf8")).filter((token) => token.type === "code");
  return Object.fromEntries(blocks.map((block) => [block.lang, `${block.text}\n`]));
}
