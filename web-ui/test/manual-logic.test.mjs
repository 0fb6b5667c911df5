// The manual's search, without a browser.
import assert from "node:assert/strict";
import fs from "node:fs";
import test from "node:test";
import { fileURLToPath } from "node:url";
import { book } from "../manual.mjs";
import { modules } from "./modules.mjs";

const { searchOf } = await modules("http://127.0.0.1", ["ui/manual.ts"]);
const manual = book(fileURLToPath(new URL("../..", import.meta.url)));
const addresses = new Set(manual.pages.flatMap(({ id, body }) => [id, ...body.filter((n) => n[1].id).map((n) => `${id}#${n[1].id}`)]));
const lines = (name) => fs.readFileSync(new URL(name, import.meta.url), "utf8").split("\n").filter((line) => /^[^#]/.test(line));
const short = (to) => to?.replace("/manual/", "");
const hitsOf = (search) => (text) => search(text).map(({ to }) => short(to));
const hits = hitsOf(searchOf(manual));

test("the first hit answers most questions, and one of the first five nearly all", (t) => {
  const questions = lines("manual-questions.txt").map((line) => line.split(" | ")).map(([text, answers]) => [text, answers.split(" ")]);
  assert.deepEqual(questions.flatMap(([, answers]) => answers).filter((a) => !addresses.has(a)), []);
  const places = questions.map(([text, answers]) => [text, hits(text).findIndex((hit) => answers.includes(hit) || answers.includes(hit.split("#")[0]))]);
  for (const [first, share] of [[1, 0.85], [5, 0.95]]) {
    const missed = places.filter(([, at]) => at < 0 || at >= first).map(([text]) => text);
    t.diagnostic(`answered by the first ${first}: ${questions.length - missed.length} of ${questions.length}`);
    assert.ok(missed.length <= (1 - share) * questions.length, missed.join("\n"));
  }
});

test("fillers, forms of a word and an unknown word change nothing, and the last word may be unfinished", () => {
  const late = hits("late event");
  for (const text of ["What are the late events?", "LATE xyzzy events"]) assert.equal(hits(text)[0], late[0], text);
  for (const [a, b] of [["query", "queries"], ["stop", "stopped"], ["delete", "deleting"], ["address", "addresses"], ["status", "statuses"]])
    assert.deepEqual(hits(a), hits(b), b);
  assert.equal(hits("kuberne")[0], hits("kubernetes")[0]);
  for (const text of ["", " ?! ", "how do I", "xyzzy", "constructor("]) assert.deepEqual(hits(text), [], text);
});

test("of equal texts, the guide comes first, and the lists and versions last", () => {
  const groups = { list: "Reference: lists", version: "Reference: versions", reference: "Reference: data in", guide: "Guide: change" };
  const pages = Object.entries(groups).map(([id, group]) => ({ id, group, title: "Title", body: [["p", {}, "Some words"]] }));
  assert.deepEqual(hitsOf(searchOf({ ...manual, pages }))("words"), ["guide", "reference", "list", "version"]);
});

test("keywords belong to places that exist, once each, and synonyms lead to words that the manual has", () => {
  const places = manual.keywords.map(([place]) => place);
  assert.deepEqual(places.filter((place, i) => !addresses.has(place) || places.indexOf(place) < i), []);
  const literal = searchOf({ ...manual, synonyms: [] });
  const written = new Set(manual.synonyms.flatMap(([, words]) => words.split(" ")));
  assert.deepEqual([...written].filter((word) => literal(word).length === 0), []);
});
