// The text of the manual (manual.mjs), loaded when somebody reads or searches it.
import type { ManualNode, ManualPage } from "manual:text";

export const loadManual = () => import("manual:text").then((m) => m.default);

// Pages and sections that had another address in a released version.
const moved = new Map([
  ["errors", "error-alert"],
  ["mirroring", "cdc"],
  ["senders", "telemetry"],
  ["slow", "traces"],
  ["connectors#clickhouse", "clickhouse#reading-from-clickhouse"],
  ["sql#system-tables", "system-tables"],
  ["upgrading#what-keeps-its-old-behaviour", "earlier#what-keeps-its-old-behaviour"],
  ["changes#what-keeps-its-old-behaviour", "earlier#what-keeps-its-old-behaviour"],
]);

// Returns the new address of a page or section that has moved.
export function movedTo(page: string, section: string): string | undefined {
  const anchor = section && `#${section}`;
  const renamed = moved.get(page);
  const to = renamed ? renamed + anchor : moved.get(page + anchor);
  return to && `/manual/${to}`;
}

export interface Section {
  title: string;
  page: string;
  to: string;
  text: string; // in small letters, with the title
}

const plain = (node: ManualNode): string => (typeof node === "string" ? node : (node.slice(2) as ManualNode[]).map(plain).join(" "));

// What a heading stands above, each for itself: what a search finds.
export function sectionsOf(pages: ManualPage[]): Section[] {
  const all: Section[] = [];
  for (const { id, title, body } of pages) {
    all.push({ title, page: title, to: `/manual/${id}`, text: title.toLowerCase() });
    for (const node of body) {
      if (typeof node !== "string" && node[1].id)
        all.push({ title: plain(node), page: title, to: `/manual/${id}#${node[1].id}`, text: "" });
      all.at(-1)!.text += ` ${plain(node).toLowerCase()}`;
    }
  }
  return all;
}

// Those with every word: in the title first, then where the words stand most often.
export function search(sections: Section[], words: string[]): Section[] {
  if (words.length === 0) return [];
  const rank = ({ title, text }: Section) => {
    const times = words.map((w) => text.split(w).length - 1);
    const isTitle = words.every((w) => title.toLowerCase().includes(w));
    return times.includes(0) ? 0 : times.reduce((a, b) => a + b) + (isTitle ? 1000 : 0);
  };
  return sections
    .map((s) => [rank(s), s] as const)
    .filter(([r]) => r > 0)
    .sort(([a], [b]) => b - a)
    .map(([, s]) => s);
}
