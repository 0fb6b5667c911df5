// What the page treats as a stream's columns: those of its schema, and the members that its newest events have.
import { ident } from "../base/ident.ts";
import { items, kindAt, plain, skipSpace, unquote } from "../base/json.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { levelWordIn, levelWordSql, type Scale, scaleOf } from "./levels.ts";

export interface Field {
  name: string;
  path: string; // $.a.b
  sql: string; // reads it in a query
  kind: "text" | "number" | "time";
  type: string; // as declared, or the type that fits the sample
  isDeclared: boolean;
  needsPath?: boolean; // SQL cannot read it by its name, because the stream's schema leaves it out
  isUsual: boolean; // shown unless the address chooses columns
  isIdentity: boolean; // the dedup key or the event time
  hasDays: boolean; // the values have no time of day, or all are midnight
  isMeasure: boolean; // a number whose mean has a meaning: a duration, not a status code
  isLong: boolean; // many of its values need more than `chars`
  isMessage: boolean; // a log's line of text
  isLevel: boolean; // a log's level
  scale?: Scale; // of a level that can be a number
  isInMessage?: boolean; // a level that is a word of the message
  constant?: string; // the only value that it has in many events, as JSON
  chars: number; // that most of its values fit in
  high: number; // where its bar is full
  fallback?: string; // the column's DEFAULT
  furtherPaths?: string[]; // where the column reads if an event has nothing at `path`
}

// Numbers of up to eight digits are a spreadsheet's days, or days such as 20260301.
const namesOnlyDay = (token: string) => (/^\d+$/.test(token) ? token.length <= 8 || Number(token) % 86_400 === 0 : !/:|\d{9}|^[\d.]+$/.test(token.replace(/[T ]00:00(:00(\.0+)?)?Z?"$/, "")));

export const sampleSize = 200;
const usualMost = 10;
export const membersMost = 200;
const givenColumns = ["event_id", "event_type", "event_time", "event_source", "key"]; // of an undeclared stream
const depthMost = 4;
export const charsMost = 64 << 10; // of an event that are read

export const literal = (text: string) => `'${text.replaceAll("'", "''")}'`;
export const step = (name: string) => (/^[A-Za-z_]\w*$/.test(name) ? `.${name}` : `."${name}"`);
const stepsOf = (path: string) => [...path.matchAll(/\."([^"]*)"|\.([^.[]+)|\[(\d+)\]/g)].map((m) => (m[3] ? Number(m[3]) : (m[1] ?? m[2]!)));
const canonical = (path: string) => `$${stepsOf(path).map((s) => (typeof s === "number" ? `[${s}]` : step(s))).join("")}`;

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
const isTime = (token: string) => /^"\d{4}-\d\d-\d\d([T ]\d\d:\d\d[\d:.]*(Z|[+-]\d\d:?\d\d)?)?"$/.test(token);
const isCode = (name: string) => /(^|[_.\s-])([ptug]?id|ppid|code|status|port|year|zip|v|version|no|number|level|priority|severity|thread|partition|offset)$/i.test(name) || /[a-z](Id|ID|Code|Port|Status)$/.test(name);

const isLevelName = (name: string) => /^((log)?[._]?level|lvl|level(name|no)|severity(_?(text|number))?)$/i.test(name);

export function typeOf(tokens: string[]): string {
  if (tokens.some((t) => /^[[{]/.test(t))) return "JSON";
  if (tokens.every((t) => /^-?\d{1,18}$/.test(t))) return "INTEGER";
  if (tokens.every((t) => /^-?\d/.test(t) && !/^-?\d{19,}$/.test(t))) return "REAL";
  if (tokens.every((t) => t === "true" || t === "false")) return "BOOLEAN";
  return tokens.every(isTime) ? "TIMESTAMP" : "TEXT";
}

export const pathsOf = (field: Field) => [field.path, ...(field.furtherPaths ?? [])];

// Returns the JSON of the field's value in an event, or "null".
export function tokenOf(event: string, field: Field): string {
  return pathsOf(field).map((path) => tokenAt(event, path)).find((token) => token !== undefined && token !== "null") ?? "null";
}

const nearTop = (values: number[], share: number) => values.sort((a, b) => a - b)[Math.floor((values.length - 1) * share + 0.5)] ?? 0;

export function fieldsOf(info: StreamInfo, sample: string[]): Field[] {
  const seen = new Map<string, string[]>();
  for (const event of sample)
    for (const [path, token] of membersOf(event)) {
      if (token === "null") continue;
      if (!seen.has(path)) seen.set(path, []);
      seen.get(path)!.push(token);
    }
  const { undeclared, dedup_key: key = [], event_time: time } = info.settings;
  const identity = new Set(info.columns.filter((c) => c.name === time || (key as string[]).includes(c.name)).map((c) => canonical(c.path)));
  for (const c of info.columns) {
    const tokens = c.further_paths?.flatMap((path) => seen.get(canonical(path)) ?? []) ?? [];
    if (tokens.length > 0) seen.set(canonical(c.path), [...(seen.get(canonical(c.path)) ?? []), ...tokens]);
  }
  const make = (name: string, path: string, sql: string, type: string, isDeclared: boolean): Field => {
    const tokens = seen.get(path) ?? [];
    const isDate = isDeclared && info.columns.some((c) => c.name === name && c.declared === "DATE");
    const kind = type === "INTEGER" || type === "REAL" ? "number" : type === "TIMESTAMP" || isDate ? "time" : "text";
    const numbers = tokens.map((t) => Math.abs(Number(shortText(t)))).filter(Number.isFinite);
    const chars = nearTop(tokens.map((t) => shortText(t).length), kind === "text" ? 0.95 : 1);
    const charsShown = identity.has(path) ? 20 : 36;
    return {
      name, path, sql, type, kind, isDeclared,
      needsPath: !isDeclared && !undeclared,
      isLong: kind === "text" && !identity.has(path) && chars > charsShown,
      isMessage: kind === "text" && /^(message|msg|body|log|line)$/i.test(name),
      isLevel: isLevelName(name) || path === "$.PRIORITY",
      constant: tokens.length >= Math.max(20, sample.length * 0.9) && new Set(tokens).size === 1 ? tokens[0] : undefined,
      hasDays: isDate || (kind === "time" && tokens.length > 0 && tokens.every(namesOnlyDay)),
      isUsual: false,
      isIdentity: identity.has(path),
      isMeasure: kind === "number" && !isCode(name) && !isLevelName(name) && !identity.has(path),
      chars: tokens.length === 0 ? 12 : Math.min(chars, charsShown),
      high: kind === "number" ? nearTop(numbers, 0.98) : 0,
    };
  };
  const declared = info.columns.filter((c) => /^\$./.test(c.path) && !(undeclared && givenColumns.includes(c.name))).map((c) => ({ ...make(c.name, canonical(c.path), ident(c.name), c.type, true), fallback: c.default?.replace(/^'(.*)'$/, "$1"), furtherPaths: c.further_paths?.map(canonical) }));
  // A view cannot read _value, but it can read a column that holds the whole event.
  const whole = ident(info.columns.find((c) => c.path === "$" && c.type === "JSON")?.name ?? "_value");
  const order = [...seen.keys()];
  const members = order
    .filter((path) => !declared.flatMap(pathsOf).some((own) => path === own || path.startsWith(`${own}.`)))
    .sort((a, b) => seen.get(b)!.length - seen.get(a)!.length)
    .slice(0, membersMost)
    .map((path) => make(declared.some((d) => d.name === labelOf(path)) ? path : labelOf(path), path, `${whole} ->> ${literal(path)}`, typeOf(seen.get(path)!), false));
  const ofSchema = declared.filter((f) => !f.isIdentity);
  const timePath = canonical(info.columns.find((c) => c.name === time)?.path ?? "");
  for (const f of undeclared ? members : declared) f.isUsual = f.isIdentity && f.path !== timePath; // the time has its own column
  for (const f of (ofSchema.length > 0 ? ofSchema : members.filter((m) => !m.isIdentity && m.type !== "JSON")).slice(0, usualMost)) f.isUsual = true;
  const all = [...declared, ...members.sort((a, b) => order.indexOf(a.path) - order.indexOf(b.path))];
  return asLog(info, all, (field) => seen.get(field.path)?.map(wholeText) ?? [], sample.length);
}

// A log has one message and at most one level, and opens with only these. `valuesOf` returns a field's texts in the sample.
function asLog(info: StreamInfo, all: Field[], valuesOf: (field: Field) => string[], sampled: number): Field[] {
  const isCommon = (f: Field) => valuesOf(f).length * 2 >= sampled;
  const best = (some: Field[]) => some.find((f) => isCommon(f) && f.kind === "text") ?? some.find(isCommon) ?? some[0];
  const named = best(all.filter((f) => f.isLevel));
  // Without a usual name, the message is the first long text beside a level.
  const message = best(all.filter((f) => f.isMessage)) ?? (named && all.find((f) => f.isLong && f.type === "TEXT"));
  const level = named?.kind === "number" && !message ? undefined : (named ?? (message && levelInside(info, message, valuesOf(message))));
  if (level && !all.includes(level)) all.splice(all.indexOf(message!), 0, level);
  const numbers = level ? valuesOf(level).filter((text) => /^\d+$/.test(text)).map(Number) : [];
  if (level && message && (level.kind === "number" || numbers.length > 0)) level.scale = scaleOf(level.name, numbers);
  const isLog = message && isCommon(message);
  for (const f of all) {
    [f.isMessage, f.isLevel] = [f === message, f === level];
    f.isUsual = f === message || (isLog ? f === level : f.isUsual);
  }
  return all;
}

// The level of a text log, which a column may take out of the message with MATCH.
function levelInside(info: StreamInfo, message: Field, texts: string[]): Field | undefined {
  const column = info.columns.find((c) => isLevelName(c.name));
  if (!column && !texts.some(levelWordIn)) return undefined;
  const sql = column ? ident(column.name) : levelWordSql(message.sql);
  return { ...message, name: column?.name ?? "level", path: `${message.path} level`, furtherPaths: undefined, sql, isDeclared: column !== undefined, isInMessage: true, isLong: false, isUsual: false, chars: 7 };
}

// Measures, those that look like a duration first.
export function measuresOf(fields: Field[]): Field[] {
  const isDuration = (f: Field) => Number(/duration|latency|elapsed|(^|_)(ms|us|seconds)$/i.test(f.name));
  return fields.filter((f) => f.isMeasure).sort((a, b) => isDuration(b) - isDuration(a));
}

// The condition that a field has, or does not have, a value. `token` is the value as a query returned it.
export function conditionOf(field: Field, token: string, has = true): string {
  if (token === "null") return `${field.sql} IS ${has ? "" : "NOT "}NULL`;
  const isText = token.startsWith('"') || (field.isDeclared && field.type === "JSON");
  const value = !isText ? token.toUpperCase() : literal(field.isDeclared && field.type === "JSON" ? token : plain(token));
  return `${field.sql} ${has ? "=" : "IS NOT"} ${value}`; // <> would also remove events without the field
}

// The condition that the JSON in `column` contains a text, however the sender escaped it. `isWhole`: not inside a longer word.
export function containsSql(column: string, text: string, isWhole = false): string {
  const sent = JSON.stringify(text).slice(1, -1);
  const escaped = (toCase: (hex: string) => string) => sent.replace(/[\u0080-\uffff]/g, (c) => `\\u${toCase(c.charCodeAt(0).toString(16).padStart(4, "0"))}`);
  const forms = new Set([text, sent, sent.replaceAll("/", "\\/"), escaped((h) => h), escaped((h) => h.toUpperCase())]);
  const one = (form: string) => {
    const edge = (c: string) => (/[A-Za-z0-9]/.test(c) ? "[^A-Za-z0-9]" : "");
    const pattern = `*${edge(text[0]!)}${form.replace(/[*?[]/g, "[$&]")}${edge(text.at(-1)!)}*`;
    const has = `instr(${column}, ${literal(form)}) > 0`;
    // The server takes patterns of up to 100 bytes. A text that long is no part of another word.
    return isWhole && new TextEncoder().encode(pattern).length <= 100 ? `${has} AND ' ' || replace(${column}, '\\n', ' ') || ' ' GLOB ${literal(pattern)}` : has;
  };
  return forms.size === 1 ? one(text) : `(${[...forms].map(one).join(" OR ")})`;
}
