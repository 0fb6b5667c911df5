// Dead letters: what the server keeps of events that it refused, one table a stream.
import type * as f from "../base/format.ts";
import { ident, quote, rows, text } from "../server/api.ts";

export interface Refusing {
  stream: string;
  received: f.Num;
  dead_lettered: f.Num;
  resent: f.Num;
  shard: f.Num;
}
export interface Group {
  stream: string;
  reason: string;
  column_name: string | null;
  path: string | null;
  n: number;
  first: string;
  last: string;
  message: string;
}
export interface Letter {
  id: f.Num;
  received_at: string;
  message: string;
  content_type: string;
  bytes: f.Num; // null: too large for SQL
  start: string | null;
  value: string | null; // the JSON that was rejected; for malformed JSON, the text around the fault
}

// What each reason means (contract: the order in which events are checked).
export const meanings: Record<string, string> = {
  too_large: "larger than an event may be",
  malformed_json: "not valid JSON",
  too_deep: "nested too deeply",
  not_an_object: "valid JSON, but not an object",
  bad_cloudevent: "a CloudEvent without specversion 1.0, id, source or type",
  missing_dedup_key: "a DEDUP KEY column is missing",
  bad_event_time: "the event time is missing or invalid",
  future_event_time: "the event time is further in the future than MAX FUTURE allows",
  wrong_type: "a value does not have its column's type",
  not_null: "a NOT NULL column is missing",
  check_failed: "a CHECK of the schema failed",
  schema_violation: "the event does not satisfy the registered schema",
  failed_expression: "the SELECT of this derived stream or table failed for the event",
};

export const ranges = {
  "1h": "the last hour",
  "24h": "the last 24 hours",
  "7d": "the last 7 days",
  all: "all stored dead letters",
} as const;
export type Range = keyof typeof ranges;

// Which dead letters are listed.
export interface Filter {
  range: Range;
  search: string;
  isResent: boolean;
}
export const isResentSql = (stream: string) => `id IN (SELECT id FROM sys.resent WHERE stream = ${quote(stream)})`;
const filterSql = (stream: string, { range, search, isResent }: Filter) =>
  [
    range !== "all" && `received_at >= ago('${range}')`,
    `${isResent ? "" : "NOT "}${isResentSql(stream)}`,
    search && `(${containsSql("CAST(raw AS TEXT)", search)} OR instr(message, ${quote(search)}) > 0)`,
  ]
    .filter(Boolean)
    .join(" AND ");

// A column's path stands at the head of the message: "$.status: expected INTEGER".
const pathOf = "CASE WHEN message LIKE '$%: %' THEN substr(message, 1, instr(message, ': ') - 1) END";
export const pathIn = (message: string) => /^(\$.*?): /.exec(message)?.[1];
const groupsOf = (stream: string, filter: Filter) =>
  `SELECT ${quote(stream)} AS stream, reason, column_name, ${pathOf} AS path, count(*) AS n, min(received_at) AS first, max(received_at) AS last, min(message) AS message FROM ${ident(`${stream}_dead_letters`)} WHERE ${filterSql(stream, filter)} GROUP BY 2, 3, 4`;

export const refusingSql =
  "SELECT stream, received, dead_lettered, (SELECT count(*) FROM sys.resent AS r WHERE r.stream = c.stream) AS resent, shard FROM sys.counters AS c JOIN sys.streams AS s ON s.name = c.stream WHERE dead_lettered > 0 ORDER BY dead_lettered DESC";

// Returns how many of a stream's dead letters are stored and not resent, up to `openMost`.
export const openMost = 100_000;
const openSql = (stream: string) =>
  `SELECT ${quote(stream)} AS stream, count(*) AS n FROM (SELECT 1 FROM ${ident(`${stream}_dead_letters`)} WHERE NOT ${isResentSql(stream)} LIMIT ${openMost})`;
export const countOpenLetters = (streams: string[], signal: AbortSignal) =>
  rows<{ stream: string; n: number }>(streams.map(openSql).join(" UNION ALL "), { signal });
export const openLetters = async (stream: string, signal: AbortSignal) => (await countOpenLetters([stream], signal))[0]!.n;

export const streamsMost = 20; // a query joins no more with UNION
export const groupsSql = (streams: string[], filter: Filter) =>
  `${streams
    .slice(0, streamsMost)
    .map((s) => groupsOf(s, filter))
    .join(" UNION ALL ")} ORDER BY n DESC LIMIT 500`;

export interface Picked {
  stream: string;
  reason: string;
  column: string | null;
}
export const pickedSql = (p: Picked) => `reason = ${quote(p.reason)} AND column_name IS ${p.column === null ? "NULL" : quote(p.column)}`;
const where = (p: Picked, filter: Filter) => `${pickedSql(p)} AND ${filterSql(p.stream, filter)}`;
// Malformed JSON has a message such as "byte 17: ...".
const valueSql = `CASE WHEN typeof(raw) <> 'text' THEN NULL WHEN message LIKE 'byte %' THEN CAST(substr(CAST(raw AS BLOB), max(CAST(substr(message, 6, instr(message, ':') - 6) AS INTEGER) - 40, 1), 60) AS TEXT) WHEN json_valid(raw) THEN substr(raw -> ${pathOf}, 1, 200) END`;
export const lettersSql = (p: Picked, filter: Filter, most: number) =>
  `SELECT id, received_at, message, content_type, length(CAST(raw AS BLOB)) AS bytes, CASE WHEN typeof(raw) = 'text' THEN substr(raw, 1, 200) END AS start, ${valueSql} AS value FROM (SELECT * FROM ${ident(`${p.stream}_dead_letters`)} WHERE ${where(p, filter)} ORDER BY id DESC LIMIT ${most}) ORDER BY id DESC`;

// Deletes the listed dead letters, and none that has come after `newest`.
export const deleteListedSql = (p: Picked, filter: Filter, newest: f.Num) =>
  `DELETE FROM ${ident(`${p.stream}_dead_letters`)} WHERE ${where(p, filter)} AND id <= ${String(newest)}`;
export const deleteOneSql = (stream: string, id: string) => `DELETE FROM ${ident(`${stream}_dead_letters`)} WHERE id = ${Number(id)}`;

export const letterPath = (stream: string, l: { id: number; reason: string; column: string | null; isResent: boolean }) =>
  `/dead-letters?${new URLSearchParams({ stream, range: "all", in: stream, reason: l.reason, ...(l.column && { column: l.column }), id: String(l.id), ...(l.isResent && { show: "resent" }) })}`;

// One of them with the first `most` of its exact bytes; undefined: RETAIN took it.
export interface Opened extends Omit<Letter, "start" | "value"> {
  resent_at: string | null;
  reason: string;
  data: Uint8Array;
}
export async function openLetter(stream: string, id: string, most: number, abort: AbortSignal): Promise<Opened | undefined> {
  const found = await rows<Omit<Opened, "data"> & { hex: string }>(
    `SELECT id, received_at, reason, message, content_type, length(CAST(raw AS BLOB)) AS bytes, ${hexOf(0, most)} AS hex, (SELECT rfc3339(epoch_ms(resent_at)) FROM sys.resent WHERE stream = ${quote(stream)} AND id = ${Number(id)}) AS resent_at FROM ${ident(`${stream}_dead_letters`)} WHERE id = ${Number(id)}`,
    { signal: abort },
  );
  return found[0] && { ...found[0], data: bytesOf(found[0].hex) };
}

const hexOf = (from: number, most: number) => `hex(substr(CAST(raw AS BLOB), ${from + 1}, ${most}))`;
function bytesOf(hex: string): Uint8Array {
  const out = new Uint8Array(hex.length / 2);
  for (let i = 0; i < out.length; i++) out[i] = parseInt(hex.slice(2 * i, 2 * i + 2), 16);
  return out;
}

// All of its bytes, in pieces that an answer takes.
export async function loadBytes(stream: string, id: string, size: number): Promise<Uint8Array> {
  const piece = 4 << 20;
  const out = new Uint8Array(size);
  for (let at = 0; at < size; at += piece) {
    const found = await rows<{ hex: string }>(
      `SELECT ${hexOf(at, piece)} AS hex FROM ${ident(`${stream}_dead_letters`)} WHERE id = ${Number(id)}`,
    );
    out.set(bytesOf(found[0]?.hex ?? ""), at);
  }
  return out;
}

// The whole of a group as NDJSON, a thousand rows a request: no answer grows without bound, every role may.
const exportRows = 1000;
export const exportSql = (p: Picked, filter: Filter, after?: number) =>
  `SELECT * FROM ${ident(`${p.stream}_dead_letters`)} WHERE ${where(p, filter)}${after === undefined ? "" : ` AND id > ${after}`} ORDER BY id`;
export async function exportLetters(p: Picked, filter: Filter, told: (n: number) => void): Promise<Blob> {
  const parts: Blob[] = [];
  let after = -1;
  let n = 0;
  for (;;) {
    const lines = await text("/v1/sql?format=ndjson", {
      body: JSON.stringify({ query: `${exportSql(p, filter, after)} LIMIT ${exportRows}` }),
      type: "application/json",
      isRead: true,
    });
    if (lines === "") break;
    parts.push(new Blob([lines]));
    const all = lines.trimEnd().split("\n");
    n += all.length;
    told(n);
    after = Number(/^\{"id":(\d+)/.exec(all.at(-1)!)?.[1]);
    if (all.length < exportRows || !Number.isFinite(after)) break;
  }
  return new Blob(parts, { type: "application/x-ndjson" });
}

export interface Verdict {
  index: number;
  outcome: "accepted" | "duplicate" | "rejected";
  reason?: string;
  message?: string;
  of?: { partition?: number; offset?: f.Num; index?: number };
}

// The condition that the JSON in `column` contains a text, however the sender escaped it.
function containsSql(column: string, text: string): string {
  const sent = JSON.stringify(text).slice(1, -1);
  const escaped = (toCase: (hex: string) => string) =>
    sent.replace(/[\u0080-\uffff]/g, (c) => `\\u${toCase(c.charCodeAt(0).toString(16).padStart(4, "0"))}`);
  const forms = new Set([text, sent, sent.replaceAll("/", "\\/"), escaped((h) => h), escaped((h) => h.toUpperCase())]);
  return [...forms].map((form) => `instr(${column}, ${quote(form)}) > 0`).join(" OR ");
}
