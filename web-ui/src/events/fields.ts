// A stream's fields as the page shows them, and the values of an event's JSON by path.
import { quote } from "../base/ident.ts";
import { items, kindAt, plain, skipSpace, unquote } from "../base/json.ts";

export interface Field {
  name: string;
  source: "column" | "member" | "pair" | "key" | "header";
  path: string; // $.a.b; for a field without a place in the JSON, its SQL
  sql: string; // reads it in a query
  kind: "text" | "number" | "time";
  type: string; // as declared, or the type that fits the sample
  isDeclared: boolean;
  isColumn: boolean; // SQL can read it by its name
  isComputed: boolean; // its value comes from a query, not from the event's JSON
  isUsual: boolean; // shown unless the address chooses columns
  isIdentity: boolean; // the dedup key or the event time
  hasDays: boolean; // the values have no time of day, or all are midnight
  isMeasure: boolean; // a number whose mean has a meaning: a duration, not a status code
  isLong: boolean; // many of its values need more than `chars`
  isMessage: boolean; // a log's line of text
  isLevel: boolean; // a log's level
  constant?: string; // the only value that it has in many events, as JSON
  chars: number; // a width that fits most of its values
  charsLeast: number; // a width that fits half of its values, or all if they are short
  high: number; // the value at which a cell's bar is full
  hasOwnForm?: boolean; // the column has a FORMAT, or a type such as DATE or DECIMAL
  fallback?: string; // the column's DEFAULT
  furtherPaths?: string[]; // where the column reads if an event has nothing at `path`
}

export const sampleSize = 200;
export const membersMost = 200;
const depthMost = 4;
export const charsMost = 64 << 10; // the page reads only this much of an event

export const step = (name: string) => (/^[A-Za-z_]\w*$/.test(name) ? `.${name}` : `."${name}"`);
const stepsOf = (path: string) =>
  [...path.matchAll(/\."([^"]*)"|\.([^.[]+)|\[(\d+)\]/g)].map((m) => (m[3] ? Number(m[3]) : (m[1] ?? m[2]!)));
export const canonical = (path: string) =>
  `$${stepsOf(path)
    .map((s) => (typeof s === "number" ? `[${s}]` : step(s)))
    .join("")}`;

// The values of an event by path, as they were sent. An array is one value. Of two members with one name the first counts.
export function membersOf(event: string): Map<string, string> {
  const text = event.slice(0, charsMost);
  const found = new Map<string, string>();
  const visit = (at: number, path: string, depth: number) => {
    for (const item of items(text, at, 0, membersMost).items) {
      const name = unquote(item.key!);
      if (name.includes('"') || found.size === membersMost) continue; // no path can name it
      const to = path + step(name);
      if (depth < depthMost && kindAt(text, item.start) === "object") visit(item.start, to, depth + 1);
      else if (!found.has(to)) found.set(to, text.slice(item.start, item.end));
    }
  };
  const start = skipSpace(text, 0);
  if (kindAt(text, start) === "object") visit(start, "$", 1);
  return found;
}

export function tokenAt(event: string, path: string): string | undefined {
  if (!path.startsWith("$")) return undefined;
  const text = event.slice(0, charsMost);
  let place: { start: number; end: number } | undefined = { start: skipSpace(text, 0), end: text.length };
  for (const s of stepsOf(path)) {
    if (kindAt(text, place.start) !== (typeof s === "number" ? "array" : "object")) return undefined;
    const all: ReturnType<typeof items>["items"] = items(text, place.start).items;
    place = typeof s === "number" ? all[s] : all.find((item) => unquote(item.key!) === s);
    if (!place) return undefined;
  }
  return text.slice(place.start, place.end);
}

// A value on one line. A long one may have been cut inside an escape.
export function shortText(token: string, most = 200): string {
  return token.length > most ? `${token.slice(token.startsWith('"') ? 1 : 0, most)}…` : wholeText(token).replace(/\s/g, " ");
}

// A value with all its lines. A very long one may have been cut, and then keeps its escapes.
export function wholeText(token: string): string {
  try {
    return plain(token);
  } catch {
    return token;
  }
}

export const labelOf = (path: string) => stepsOf(path).join(".");
export const pathsOf = (field: Field) => [field.path, ...(field.furtherPaths ?? [])];

// Returns the JSON of the field's value in an event, or "null".
export function tokenOf(event: string, field: Field): string {
  return (
    pathsOf(field)
      .map((path) => tokenAt(event, path))
      .find((token) => token !== undefined && token !== "null") ?? "null"
  );
}

// The same, and quicker if `members` has the value.
export const sentIn = (event: string, members: Map<string, string>, field: Field) =>
  (field.furtherPaths ? undefined : members.get(field.path)) ?? tokenOf(event, field);

// Whether SQL converts what was sent, and has NULL where it cannot.
export const isConverted = (field: Field) =>
  field.isDeclared && !field.isComputed && !field.isMessage && !field.isLevel && (field.hasOwnForm === true || field.type in plainTokens);
const plainTokens: Record<string, RegExp> = {
  INTEGER: /^-?\d{1,18}$/,
  REAL: /^-?\d+(\.\d+)?$/,
  BOOLEAN: /^(true|false)$/,
  TIMESTAMP: /^(\d{10}|\d{13}|"\d{4}-\d\d-\d\dT\d\d:\d\d:[\d.]+(Z|[+-]\d\d:\d\d)")$/,
};
// Whether the column has this value as it is, so that a live event needs no query.
export const fitsAsSent = (field: Field, token: string) => token === "null" || (!field.hasOwnForm && plainTokens[field.type]!.test(token));

// A flow can read the key only through a column.
export const isForFlows = (field: Field) => field.isDeclared || field.source !== "key";

// Measures, those that look like a duration first.
export function measuresOf(fields: Field[]): Field[] {
  const isDuration = (f: Field) => Number(/duration|latency|elapsed|(^|_)(ms|us|seconds)$/i.test(f.name));
  return fields.filter((f) => f.isMeasure).sort((a, b) => isDuration(b) - isDuration(a));
}

// The condition that a field has, or does not have, a value. `token` is the value as a query returned it.
export function conditionOf(field: Field, token: string, has = true): string {
  if (token === "null") return `${field.sql} IS ${has ? "" : "NOT "}NULL`;
  const isText = token.startsWith('"') || (field.isDeclared && field.type === "JSON");
  const value = !isText ? token.toUpperCase() : quote(field.isDeclared && field.type === "JSON" ? token : plain(token));
  return `${field.sql} ${has ? "=" : "IS NOT"} ${value}`; // <> would also remove events without the field
}
