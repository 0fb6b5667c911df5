// The text of the manual (manual.mjs), loaded when somebody reads or searches it.
import type { ManualBook, ManualNode } from "manual:text";

export const loadManual = () => import("manual:text").then((m) => m.default);

const plain = (node: ManualNode): string => (typeof node === "string" ? node : (node.slice(2) as ManualNode[]).map(plain).join(" "));

// A light form of Porter's stemmer: "saves" and "saving" become "save", and "stopped" becomes "stop".
const stem = (word: string) =>
  word
    .replace(/(?<=[aeiouy].*[^su])s$/, "")
    .replace(/(?<=...)(ing|ed|ly)$|(?<=....)ion$/, "e")
    .replace(/(?<=....)ate$|(?<=...)(ie|[iy])$|(?<=...)(?<!^[^aeiou]+[aeiou][^aeiouwxy])e$/, "")
    .replace(/(?<=..([a-z]))\1$/, "");

// Returns a search that ranks sections by BM25F. Each word is a term, and so is each pair of neighbours.
export function searchOf({ pages, keywords, fillers, synonyms }: ManualBook) {
  const [ignored, keywordsOf] = [new Set(fillers), new Map(keywords)];
  const stems = (text: string) => (text.toLowerCase().match(/\w+/g) ?? []).flatMap((w) => (ignored.has(w) ? [] : stem(w)));
  const phrase = (text = "") => ` ${stems(text).join(" ")} `;
  const meanings = synonyms.map(([typed, written]) => [phrase(typed), phrase(written)] as const);
  const sections = pages.flatMap(({ id, title, group, body }) => {
    const weight = group.startsWith("Guide") ? 1.1 : /lists|versions/.test(group) ? 0.6 : 1;
    const common = { about: `manual: ${title}`, page: phrase(title), weight, text: "" };
    const section = (label: string, to: string) => ({ ...common, label, to, head: phrase(label), keys: phrase(keywordsOf.get(to)) });
    const own = [section(title, id)];
    for (const node of body)
      if (typeof node !== "string" && node[1].id) own.push(section(plain(node), `${id}#${node[1].id}`));
      else own.at(-1)!.text += phrase(plain(node));
    return own;
  });
  // The weighted count of a term in each section. It counts for less in a field that is longer than usual.
  const counts = (term: string) => {
    const n = (field: string, usualLength: number) => (field.split(term).length - 1) / (0.5 + (0.5 * field.length) / usualLength);
    return sections.map((s) => 4 * n(s.head, 18) + (s.keys.includes(term) ? 5 : 0) + 1.5 * n(s.page, 18) + Math.min(n(s.text, 400), 1.5));
  };
  const rarity = (found: number[]) => Math.log(1 + sections.length / (1 + found.filter(Boolean).length));
  // A section scores by the term or by its best synonym. If the manual lacks the last word, that may be the beginning of one.
  const scores = (term: string, weight: number, isLast = false) => {
    const all = [term, ...meanings.filter(([typed]) => typed === term).map(([, written]) => written)].map(counts);
    if (isLast && !all.flat().some(Boolean)) all[0] = counts(term.trimEnd());
    const weights = all.map((found, i) => (i ? 0.8 : weight) * Math.min(rarity(found), rarity(all[0]!)));
    return sections.map((_, at) => Math.max(...all.map((found, i) => (weights[i]! * found[at]!) / (found[at]! + 3))));
  };
  return (text: string) => {
    const words = stems(text).slice(0, 20);
    const pairs = words.slice(1).map((w, i) => scores(` ${words[i]} ${w} `, 0.4));
    const terms = [...words.map((w, i) => scores(` ${w} `, 1, i === words.length - 1)), ...pairs];
    const hits = sections.map((s, at) => ({ ...s, to: `/manual/${s.to}`, score: s.weight * terms.reduce((sum, t) => sum + t[at]!, 0) }));
    // `isTopic`: the words are in the section's heading, its page's title or its keywords, and not only in its text.
    return hits
      .filter((s) => s.score > 0)
      .map((s) => ({ ...s, isTopic: words.every((w) => `${s.head}${s.page}${s.keys}`.includes(` ${w} `)) }))
      .sort((a, b) => b.score - a.score);
  };
}
