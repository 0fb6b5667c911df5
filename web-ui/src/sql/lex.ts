// What the editor knows of SQL: tokens to colour, statements, whether one only reads, and what may stand at the caret.
// The server alone judges whether it is right.
import { ident } from "../base/ident.ts";
import type { Catalog } from "../base/schema.ts";

export type Kind = "comment" | "string" | "name" | "number" | "word" | "space" | "other";
export interface Token {
  kind: Kind;
  text: string;
  at: number;
}

const pattern =
  /(--[^\n]*|\/\*[^]*?(?:\*\/|$))|('(?:''|[^'])*(?:'|$))|("(?:""|[^"])*(?:"|$))|(\d+(?:\.\d*)?(?:[eE][+-]?\d+)?)|([\p{L}_][\p{L}\p{N}_$]*)|(\s+)|([^])/gu;
const kinds: Kind[] = ["comment", "string", "name", "number", "word", "space", "other"];

export function tokens(text: string): Token[] {
  const out: Token[] = [];
  for (const m of text.matchAll(pattern))
    out.push({ kind: kinds[m.findIndex((part, i) => i > 0 && part !== undefined) - 1]!, text: m[0], at: m.index });
  return out;
}

const isCode = (t: Token) => t.kind !== "space" && t.kind !== "comment";
const isWord = (t: Token | undefined, ...words: string[]) => t?.kind === "word" && words.includes(t.text.toUpperCase());
const endOf = (t: Token) => t.at + t.text.length;

export interface Statement {
  start: number;
  end: number;
  text: string;
}

// Without what separates them; comments alone are none.
export function statements(text: string): Statement[] {
  const out: Statement[] = [];
  let start = -1;
  let end = 0;
  const close = () => {
    if (start >= 0) out.push({ start, end, text: text.slice(start, end) });
    start = -1;
  };
  for (const t of tokens(text)) {
    if (t.text === ";") close();
    else if (isCode(t)) {
      if (start < 0) start = t.at;
      end = endOf(t);
    }
  }
  close();
  return out;
}

// The one that the caret is in or behind.
export function statementAt(text: string, caret: number): Statement | undefined {
  const all = statements(text);
  return all.findLast((s) => s.start <= caret) ?? all[0];
}

const code = (statement: string) => tokens(statement).filter(isCode);

export const onlyReads = (statement: string) => isWord(code(statement)[0], "SELECT", "WITH", "VALUES", "SHOW", "EXPLAIN", "DESCRIBE");

// A DELETE has the values of the person whom it erases, so the page keeps no copy of its text.
export const hasDelete = (text: string) => code(text).some((t, i, all) => isWord(t, "DELETE") && isWord(all[i + 1], "FROM"));

export const changesRows = (statement: string) => isWord(code(statement)[0], "DELETE", "UPDATE");

export const undoNote = "Only the command weir archive undo can bring that back, and it needs the archive or a backup.";

// What takes something away for good is asked about first; of a DROP the name is asked for. `stream`: whose events go.
export function dangerOf(statement: string): { about: string; name?: string; stream?: string } | undefined {
  const found = code(statement);
  if (isWord(found[0], "ALTER") && isWord(found[1], "MATERIALIZED", "VIEW"))
    return { about: "It changes a view for everybody. A dropped column loses its values, and REBUILD computes all rows again." };
  if (isWord(found[0], "ALTER", "CREATE") && found.some((t) => isWord(t, "REBUILD")) && !found.some((t) => isWord(t, "VIEW")))
    return { about: "It computes the stored events again, with all flows behind them. Queries wait until that is done." };
  if (isWord(found[0], "ALTER")) return { about: "It changes a stream for everybody. A shorter RETAIN or a smaller MAX deletes events." };
  if (isWord(found[0], "FLUSH"))
    return { about: "It closes every window of the view that its furthest watermark has passed: what comes later for them is late." };
  if (isWord(found[0], "CREATE") && isWord(found[1], "OR"))
    return { about: "It takes the place of what has that name. A view's rows are made anew." };
  if (!isWord(found[0], "DROP")) return undefined;
  const first = found.findIndex(
    (t, i) => i > 0 && (t.kind === "name" || (t.kind === "word" && !isWord(t, "STREAM", "VIEW", "MATERIALIZED", "IF", "EXISTS"))),
  );
  let name = "";
  if (first > 0)
    for (const t of found.slice(first)) {
      if (isWord(t, "CASCADE")) break;
      name += t.kind === "name" ? t.text.slice(1, -1).replaceAll('""', '"') : t.text;
    }
  const lost = found.some((t) => isWord(t, "CASCADE"))
    ? "It is deleted with its events, and all that depends on it."
    : "It is deleted with what it holds.";
  const about = `${lost} ${isWord(found[1], "STREAM", "TABLE", "MATERIALIZED") ? undoNote : "There is no undo."}`;
  return { about, name, stream: isWord(found[1], "STREAM") ? name : undefined };
}

const keywords = (
  "ADD ALL ALTER AND AS ASC BETWEEN BY CANCEL CASCADE CASE CAST CHANGES CHECK COLUMN CREATE CROSS DEAD DEDUP DEFAULT DELAY DELETE DESC DISTINCT DROP EACH ELSE EMIT END " +
  "ERROR EVENT EXCEPT EXISTS EXPLAIN FINAL FLUSH FROM FUTURE GROUP HAVING IDLE IF IN INNER INTEGER INTERSECT IS JOIN KEY LATENESS LEFT LETTER LIKE LIMIT " +
  "MATERIALIZED MAX NOT NOW NULL OFFSET ON OR ORDER OVER PARTITION PARTITIONS QUERIES QUERY REAL REFRESH REJECT REPLACE RETAIN SELECT SET SHOW STREAM STREAMS TEXT THEN TIME TIMESTAMP " +
  "BOOLEAN JSON BLOB HOP SESSION TUMBLE UNION USING VALUES VIEW VIEWS WAIT WATERMARKS WHEN WHERE WITH WITHIN"
).split(" ");
const known = new Set(keywords);
export const isKeyword = (word: string) => known.has(word.toUpperCase());

const hidden = ["_append_time", "_headers", "_key", "_offset", "_partition", "_value"];

export interface Offer {
  label: string;
  insert: string;
  about: string;
}
export interface Completion {
  from: number;
  offers: Offer[];
}

export const quoted = (name: string) => (name.startsWith("sys.") ? name : ident(name));

const mostOffers = 12;

// The tables of `catalog` that the statement names, by their own spelling.
export function tablesIn(statement: string, catalog: Catalog): string[] {
  const lower = new Map(catalog.tables.map((t) => [t.name.toLowerCase(), t.name]));
  const found = new Set<string>();
  const all = code(statement);
  all.forEach((t, i) => {
    const text =
      t.kind === "name"
        ? t.text.slice(1, -1)
        : t.kind !== "word"
          ? ""
          : isWord(t, "SYS") && all[i + 1]?.text === "."
            ? `sys.${all[i + 2]?.text ?? ""}`
            : t.text;
    const name = lower.get(text.toLowerCase());
    if (name !== undefined && found.size < 8) found.add(name);
  });
  return [...found];
}

// `asked`: by the person, so that an empty word is completed too.
export function complete(text: string, caret: number, catalog: Catalog, asked: boolean): Completion {
  const none = { from: caret, offers: [] };
  const statement = statementAt(text, caret);
  const before = tokens(text.slice(0, caret));
  const last = before.at(-1);
  if (last?.kind === "comment" || last?.kind === "string" || last?.kind === "number") return none;
  if (last?.kind === "word" && before.at(-2)?.text === ":" && before.at(-3)?.text !== ":") return none; // a parameter
  let word = last?.kind === "word" ? last.text : "";
  let lead = before.slice(0, word ? -1 : undefined);
  // sys.streams is one word here; a column behind a table's alias is not.
  if (lead.at(-1)?.text === "." && isWord(lead.at(-2), "SYS")) {
    word = `sys.${word}`;
    lead = lead.slice(0, -2);
  }
  const all = lead.filter(isCode);
  const begin = all.findLastIndex((t) => t.text === ";");
  const here = all.slice(begin + 1);
  if (word === "" && !asked && here.at(-1)?.text !== ".") return none;
  const small = word.toLowerCase();
  const offers: Offer[] = [];
  const offer = (label: string, about: string, insert = label) => {
    if (label.toLowerCase().startsWith(small)) offers.push({ label, insert, about });
  };
  const previous = here.at(-1);
  const wantsTable =
    isWord(previous, "FROM", "JOIN", "FLUSH", "STREAM", "VIEW") ||
    (previous?.text === "(" && isWord(here.at(-2), "TUMBLE", "HOP", "SESSION"));
  if (wantsTable) {
    for (const t of catalog.tables) offer(t.name, t.about, quoted(t.name));
  } else {
    for (const table of tablesIn(statement?.text ?? "", catalog))
      for (const c of catalog.columns.get(table) ?? []) offer(c.name, `${c.type.toLowerCase()}, ${table}`, quoted(c.name));
    if (word !== "") {
      for (const [name, about] of catalog.functions ?? []) offer(name, about);
      if (previous?.text !== ".") for (const k of keywords) offer(k, "", word === small ? k.toLowerCase() : k);
      if (word.startsWith("_")) for (const c of hidden) offer(c, "of every event");
    }
  }
  // After a complete word, the list would only take the arrow keys away.
  const longer = offers.filter((o) => o.label.toLowerCase() !== small);
  if (!asked && longer.length < offers.length) return none;
  const seen = new Set<string>();
  return { from: caret - word.length, offers: longer.filter((o) => !seen.has(o.insert) && seen.add(o.insert)).slice(0, mostOffers) };
}

// Positions in answers are bytes; the editor counts UTF-16 units.
export function unitsOf(text: string, bytes: number): number {
  let units = 0;
  for (const c of text) {
    const cp = c.codePointAt(0)!;
    bytes -= cp < 0x80 ? 1 : cp < 0x800 ? 2 : cp < 0x10000 ? 3 : 4;
    if (bytes < 0) break;
    units += c.length;
  }
  return units;
}
