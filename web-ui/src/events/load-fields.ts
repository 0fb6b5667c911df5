// Asks the server for a stream's fields. The newest events only decide how they look: widths, bars and the first columns.
import { get, ident, quote } from "../server/api.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { canonical, type Field, labelOf, membersOf, pathsOf, sampleSize, shortText, tokenOf } from "./fields.ts";
import { eventsName } from "./scope.ts";
import { computeValues, type ListEvent } from "./stored.ts";

interface Described {
  name: string;
  source: Field["source"];
  path: string | null;
  type: string;
  sql: string;
  share?: number | null; // of the events that have it
}

interface Description {
  level: { field: string | null; sql: string };
  message: { field: string | null; sql: string };
  is_log: boolean;
  fields: Described[];
}

const usualMost = 10;
const computedMost = 20; // at most this many fields are sampled by a query
const givenColumns = ["event_id", "event_type", "event_time", "event_source", "key"]; // of an undeclared stream

// Numbers of up to eight digits are a spreadsheet's days, or days such as 20260301.
const namesOnlyDay = (token: string) =>
  /^\d+$/.test(token)
    ? token.length <= 8 || Number(token) % 86_400 === 0
    : !/:|\d{9}|^[\d.]+$/.test(token.replace(/[T ]00:00(:00(\.0+)?)?Z?"$/, ""));
const isTime = (token: string) => /^"\d{4}-\d\d-\d\d([T ]\d\d:\d\d[\d:.]*(Z|[+-]\d\d:?\d\d)?)?"$/.test(token);
const isCode = (name: string) =>
  /(^|[_.\s-])([ptug]?id|ppid|code|status|port|year|zip|v|version|no|number|level|priority|severity|thread|partition|offset)$/i.test(
    name,
  ) || /[a-z](Id|ID|Code|Port|Status)$/.test(name);
const nearTop = (values: number[], share: number) => values.sort((a, b) => a - b)[Math.floor((values.length - 1) * share + 0.5)] ?? 0;

function fieldOf(info: StreamInfo, { name, source, path, type: sampledType, sql }: Described): Field {
  const { undeclared, dedup_key: key = [], event_time: time } = info.settings;
  const column = source === "column" ? info.columns.find((c) => c.name === name) : undefined;
  const type = column?.type ?? sampledType;
  const isGiven = column !== undefined && undeclared && givenColumns.includes(name);
  // Members are read fastest from a column that holds the whole event.
  const whole = info.columns.find((c) => c.path === "$" && c.type === "JSON");
  const isIdentity = column !== undefined && (name === time || (key as string[]).includes(name));
  const kind = type === "INTEGER" || type === "REAL" ? "number" : type === "TIMESTAMP" || column?.declared === "DATE" ? "time" : "text";
  return {
    name: isGiven && path ? labelOf(path) : name,
    source: column?.path === "KEY" ? "key" : source,
    path: path ? canonical(path) : sql,
    sql: whole && path && (source === "member" || isGiven) ? `${ident(whole.name)} ->> ${quote(path)}` : sql,
    type,
    kind,
    isIdentity,
    isComputed: !path,
    isDeclared: column !== undefined && !isGiven,
    isColumn: column !== undefined || (undeclared && source === "member" && /^\w+$/.test(name)),
    isMeasure: kind === "number" && !isCode(name) && !isIdentity,
    hasDays: column?.declared === "DATE",
    hasOwnForm: column?.format !== undefined || /^(DATE|TIME$|DECIMAL)/.test(column?.declared ?? ""),
    fallback: column?.default?.replace(/^'(.*)'$/, "$1"),
    furtherPaths: path ? column?.further_paths?.map(canonical) : undefined,
    isUsual: false,
    isLong: false,
    isMessage: false,
    isLevel: false,
    chars: 12,
    charsLeast: 12,
    high: 0,
  };
}

// `tokens`: the field's values in `sampled` events.
function fit(field: Field, tokens: string[], sampled: number) {
  if (tokens.length === 0) return;
  if (!field.isDeclared && tokens.every(isTime)) field.kind = "time";
  if (field.type === "ANY" && tokens.every((t) => /^-?\d/.test(t)))
    Object.assign(field, { kind: "number", isMeasure: !isCode(field.name) });
  // Some devices send an array where others send a number.
  if (field.type === "JSON" && !field.isDeclared && tokens.some((t) => /^-?\d/.test(t))) field.isMeasure = !isCode(field.name);
  const lengths = tokens.map((t) => shortText(t).length);
  const chars = nearTop(lengths, field.kind === "text" ? 0.95 : 1);
  field.chars = Math.min(chars, field.isIdentity ? 20 : 36);
  field.charsLeast =
    field.kind === "text" ? Math.min(field.chars, Math.max(nearTop(lengths, 0.5), 16), field.isIdentity ? 9 : 28) : field.chars;
  field.isLong = field.kind === "text" && !field.isIdentity && chars > field.chars;
  field.hasDays ||= field.kind === "time" && tokens.every(namesOnlyDay);
  if (field.kind === "number") field.high = nearTop(tokens.map((t) => Math.abs(Number(shortText(t)))).filter(Number.isFinite), 0.98);
  if (tokens.length >= Math.max(20, sampled * 0.9) && new Set(tokens).size === 1) field.constant = tokens[0];
}

// A log opens with its level and message. Other streams open with what identifies an event, and their first columns.
function usualOf(info: StreamInfo, all: Field[]): Field[] {
  if (all.some((f) => f.isMessage)) return all.filter((f) => f.isLevel || f.isMessage);
  const others = all.filter((f) => !f.isIdentity && /^(column|member)$/.test(f.source));
  const declared = others.filter((f) => f.isDeclared);
  const first = (declared.length > 0 ? declared : others.filter((f) => f.type !== "JSON")).slice(0, usualMost);
  const isKeyCopied = info.settings["partition_by"] ?? info.settings["dedup_key"]; // the record's key then only repeats a column
  return [...all.filter((f) => (f.source === "key" && (f.isDeclared || !isKeyCopied)) || (f.isIdentity && f.kind !== "time")), ...first];
}

export async function loadSampled(info: StreamInfo, signal?: AbortSignal): Promise<{ fields: Field[]; sample: string[] }> {
  const path = `/v1/streams/${encodeURIComponent(info.name)}`;
  const [described, { events }] = await Promise.all([
    get<Description>(`${path}/fields`, { signal }),
    get<{ events: ListEvent[] }>(`${path}/events?last=${sampleSize}&limit=${sampleSize}`, { raw: "value", signal }).catch(() => ({
      events: [],
    })),
  ]);
  const members = events.map((e) => membersOf(e.value));
  // The members that most events have follow the columns, in the order in which they were sent.
  const sent = [...new Set(members.flatMap((of) => [...of.keys()]))];
  const rank = (f: Described) =>
    f.source === "column" || f.source === "key" ? 0 : (f.path && f.share! >= 0.5 && sent.indexOf(canonical(f.path)) + 1) || sent.length + 1;
  described.fields.sort((a, b) => rank(a) - rank(b));
  const hasKeyColumn = info.columns.some((c) => c.path === "KEY");
  const all = described.fields
    // A column that holds the whole event is no field, unless it reads bare numbers, as sensors send them.
    .map((f) => (f.path === "$" && /^(INTEGER|REAL)$/.test(f.type) ? { ...f, path: null } : f))
    .filter((f) => f.path !== "$" && !(f.source === "key" && hasKeyColumn))
    .map((f) => fieldOf(info, f));
  // The level and the message each take the place of the field that they most often come from.
  for (const role of described.is_log ? (["message", "level"] as const) : []) {
    const { field: name, sql } = described[role];
    const own = all.find((f) => f.name === name && !f.isMessage);
    const field = own ?? fieldOf(info, { name: role, source: "member", path: null, type: "TEXT", sql });
    if (field.sql !== sql) Object.assign(field, { sql, isComputed: true, isDeclared: false, type: "TEXT", kind: "text", isMeasure: false });
    field[role === "level" ? "isLevel" : "isMessage"] = true;
    if (!own) all.unshift(field);
  }
  const computed = all.filter((f) => !f.path.startsWith("$")).slice(0, computedMost);
  if (computed.length > 0) await computeValues(eventsName(info), events, computed, signal).catch(() => undefined);
  const fields = all.filter((field) => {
    const tokenIn = (e: ListEvent, i: number) =>
      e.computed?.get(field.sql) ??
      pathsOf(field)
        .map((at) => members[i]!.get(at))
        .find(Boolean) ??
      (field.isDeclared ? tokenOf(e.value, field) : "null");
    const tokens = events.map(tokenIn).filter((token) => token !== "null");
    fit(field, tokens, events.length);
    // Every log has a level, and every undeclared stream its given columns, even if no event has a value for them.
    return (
      tokens.length > 0 ||
      field.isDeclared ||
      field.isMessage ||
      (field.isLevel ? described.level.field !== null : field.source !== "column")
    );
  });
  // Where most events have members, a column of whole values would repeat them.
  const isPlain = members.filter((of) => of.size === 0).length * 2 >= events.length;
  for (const field of usualOf(info, isPlain ? fields : fields.filter((f) => f.sql !== "_value"))) field.isUsual = true;
  return { fields, sample: events.map((e) => e.value) };
}

export const loadFields = async (info: StreamInfo, signal?: AbortSignal) => (await loadSampled(info, signal)).fields;

// The members of some events as text fields, such as the labels of one metric among many.
export const memberFields = (info: StreamInfo, events: string[]): Field[] =>
  [...new Set(events.flatMap((event) => [...membersOf(event).keys()]))].map((path) =>
    fieldOf(info, { name: labelOf(path), source: "member", path, type: "TEXT", sql: `_value ->> ${quote(path)}` }),
  );
