// The search box takes a search or a SQL condition. The page only decides which it is: the server reads searches.
import { quote } from "../base/ident.ts";
import type { Field } from "./fields.ts";

const quotedText = /"(?:[^"\\]|\\.)*"|(?<!\w)'(?:[^']|'')*'|[“”„][^“”„"]+[“”]/g;
const sqlSigns =
  /[=<>]|(?<![\w.])(?!(AND|OR|NOT)\()\w+\(|\b(IS (NOT )?(NULL\b|TRUE\b|FALSE\b|DISTINCT\b|['\d])|(I?LIKE|GLOB|REGEXP) ?'|IN ?\(|BETWEEN ('|-?\d|ago\())/i;
// A single colon, a URL's path with a query, or a /regular expression/.
const searchSigns = /(?<!:):(?!:)|(^|\s)\/\S*\?|(^|[\s(])\/\S[^/]*\/($|[\s)])/;
const comparison = /([\p{L}_@][\p{L}\d_.@-]*)(?<!-\d+)\s*(?:<>|[!<>]?=|<|>)\s*("[^"]*"|'(?:[^']|'')*'|[\p{L}\d_./-]+)/gu;

// Recognizes plain comparisons that would fail as SQL: without AND between them, with a text that lacks single quotes, or
// of a field that is not a column.
function areTerms(typed: string, fields: Field[]): boolean {
  const outline = typed.replace(comparison, "=");
  if (!/^([=\s()-]|AND|OR|NOT)+$/i.test(outline)) return false;
  const isColumn = (name: string) =>
    /^(_\w+|event_(id|type|time|source)|key)$/.test(name) || fields.some((f) => f.isColumn && f.name.toLowerCase() === name.toLowerCase());
  const isSqlValue = (value: string) =>
    /^('.*|-?[\d.]+(e-?\d+)?|true|false|null|current_\w+)$/is.test(value) || isColumn(value.replaceAll('"', ""));
  return /=[\s-]+=/.test(outline) || [...typed.matchAll(comparison)].some(([, name, value]) => !isColumn(name!) || !isSqlValue(value!));
}

function isSql(typed: string, fields: Field[]): boolean {
  const words = typed.split(/[\s()]+/).filter((word) => !/^(|NOT|AND|OR)$/i.test(word));
  if (words.length > 0 && words.every((word) => fields.some((f) => f.type === "BOOLEAN" && f.sql === word))) return true;
  const bare = typed.replace(quotedText, (text) => (text.startsWith("'") ? "''" : '""'));
  return sqlSigns.test(bare) && !searchSigns.test(bare) && !areTerms(typed, fields);
}

export const phraseOf = (text: string) => `"${text.replace(/["\\]/g, "\\$&")}"`;
export const searchWord = (text: string) =>
  /^[\p{L}\d_@][\p{L}\d_.@-]*$/u.test(text) && !/^(and|or|not)$/i.test(text) ? text : phraseOf(text);
export const plainPattern = (text: string) => text.replace(/[\\^$.*+?()[\]{}|/]/g, "\\$&");

// Returns the search, or undefined for SQL. A heading such as `Country name` may begin it without quotes.
export function searchIn(typed: string, fields: Field[]): string | undefined {
  const heading = fields.find(
    ({ name }) => searchWord(name) !== name && typed.startsWith(name) && /^\s*[:=<>!]/.test(typed.slice(name.length)),
  )?.name;
  if (heading) return `${phraseOf(heading)}:${typed.slice(heading.length).replace(/^\s*:?\s*([<>!=]*)\s*/, "$1")}`;
  return isSql(typed, fields) ? undefined : typed;
}

// Returns the condition for what was typed. SQL may begin with a field that is not a column. `relation` names the stream in a join.
export function filterSql(typed: string, fields: Field[], relation?: string): string {
  const search = searchIn(typed, fields);
  if (search !== undefined) return `search(${quote(search)}${relation ? `, ${relation}` : ""})`;
  return typed.replace(/^[\w.@]+(?=[\s=<>!])/, (name) => fields.find((f) => f.name === name && !f.isColumn)?.sql ?? name);
}

// Returns what to highlight. Only plain texts are used, because a link can have any pattern, and the browser's regular
// expressions can take exponential time.
export function hitsOf(texts: string[]): RegExp | undefined {
  const patterns = texts.map((text) => plainPattern(text.trim()).replace(/\s+/g, "\\s+")).filter(Boolean);
  return patterns.length > 0 ? new RegExp(`(${patterns.sort((a, b) => b.length - a.length).join("|")})`, "iu") : undefined;
}
