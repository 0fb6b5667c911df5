// The stored events of the list, a page at a time, and the values of events that only the server can compute.
import { plain } from "../base/json.ts";
import { ident, quote, tokens } from "../server/api.ts";
import type { LiveEvent } from "../server/live.ts";
import { charsMost, type Field, fitsAsSent, isConverted, membersOf, sentIn } from "./fields.ts";
import { type Part, type Sort, unionOf } from "./scope.ts";

export const pageEvents = 200;
const nearOffsets = 4096; // events this close are read in one scan
const unitedMost = 20; // the server's limit on the SELECTs of a UNION

// An event that SQL has read has no cursor, and only the beginning of a large value.
export interface ListEvent extends Omit<LiveEvent, "cursor"> {
  cursor?: string;
  exactTime?: string;
  isTombstone?: boolean;
  computed?: Map<string, string>; // JSON values, by the SQL of their field
  fitting?: Field[]; // these need no query, because their values are as they were sent
}

export const idOf = (e: ListEvent) => `${e.partition}/${e.offset}`;

export interface Place {
  time: string; // as SQL returned it, with all its digits
  partition: number;
  offset: number;
}

// Selects the time, the partition, the offset and `items` of the events that come after `last`.
export function pageSql(parts: Part[], items: string, last: Place | undefined, limit: number): string {
  const older = (time: string) =>
    last
      ? ` AND ${time} <= ${quote(last.time)} AND (${time} < ${quote(last.time)} OR (_partition, _offset) < (${last.partition}, ${last.offset}))`
      : "";
  const newest = ({ time, from }: Part) =>
    `SELECT * FROM (SELECT ${time} AS _time, _partition, _offset, ${items} ${from}${older(time)} ORDER BY ${time} DESC, _partition DESC, _offset DESC LIMIT ${limit})`;
  return `${unionOf(parts, newest)} ORDER BY 1 DESC, 2 DESC, 3 DESC LIMIT ${limit}`;
}

// Selects the same as pageSql(), in another order. Events without the value come last.
function sortedSql(parts: Part[], items: string, { sql, isDescending }: Sort, skipped: number): string {
  const order = `ORDER BY ${sql ? `_sorted ${isDescending ? "DESC" : "ASC"} NULLS LAST, 1 DESC, 2 DESC, 3 DESC` : "1, 2, 3"}`;
  const first = ({ time, from }: Part) =>
    `SELECT * FROM (SELECT ${time} AS _time, _partition, _offset, ${items}${sql ? `, ${sql} AS _sorted` : ""} ${from} ${order} LIMIT ${skipped + pageEvents})`;
  return `${unionOf(parts, first)} ${order} LIMIT ${pageEvents} OFFSET ${skipped}`;
}

// A TEXT column is NULL for a binary key, which the list shows in base64.
const textSql = (f: Field) => `substr(${f.source === "key" ? `coalesce(${f.sql}, _key)` : f.sql}, 1, ${charsMost})`;
const itemsOf = (fields: Field[]) =>
  fields.map((f, i) => `, ${f.type === "TEXT" && !f.isLevel ? textSql(f) : f.sql} AS _value${i}`).join("");
const valuesOf = (fields: Field[], values: string[]) => new Map(fields.map((f, i) => [f.sql, values[i] ?? "null"]));

// `before`: the number of events in the earlier pages, and the last of them.
export async function loadStored(
  parts: Part[],
  sort: Sort | undefined,
  fields: Field[],
  before: { count: number; last?: ListEvent },
  signal: AbortSignal,
): Promise<ListEvent[]> {
  const items = `_append_time, substr(_value, 1, ${charsMost})${itemsOf(fields)}`;
  const place = before.last && { ...before.last, time: before.last.exactTime! };
  const { rows } = await tokens(sort ? sortedSql(parts, items, sort, before.count) : pageSql(parts, items, place, pageEvents), { signal });
  return rows.map(([time, partition, offset, arrived, value, ...values]) => ({
    timestamp_ms: Date.parse(plain(time!)),
    exactTime: plain(time!),
    partition: Number(partition),
    offset: Number(offset),
    append_time: plain(arrived!),
    value: plain(value!),
    isTombstone: value === "null",
    computed: valuesOf(fields, values),
  }));
}

// The socket writes both a tombstone and JSON's null as null.
export function lacksValues(e: ListEvent, fields: Field[]): boolean {
  if (e.value === "null" && e.isTombstone === undefined) return true;
  const unknown = e.fitting === fields ? [] : fields.filter((f) => !e.computed?.has(f.sql));
  if (unknown.length === 0) return false;
  const members = membersOf(e.value);
  if (unknown.every((f) => isConverted(f) && fitsAsSent(f, sentIn(e.value, members, f)))) e.fitting = fields;
  return e.fitting !== fields;
}

// Sets `computed` and `isTombstone` of some events. One that is no longer stored gets nulls.
export async function computeValues(relation: string, events: ListEvent[], fields: Field[], signal?: AbortSignal) {
  const groups = new Map<string, number[]>();
  for (const { partition, offset } of events) {
    const key = `${partition} ${Math.floor(offset / nearOffsets)}`;
    groups.set(key, [...(groups.get(key) ?? []), offset]);
  }
  const selects = [...groups].map(
    ([key, offsets]) =>
      `SELECT _partition, _offset, typeof(_value)${itemsOf(fields)} FROM ${ident(relation)} WHERE _partition = ${parseInt(key)} AND _offset BETWEEN ${Math.min(...offsets)} AND ${Math.max(...offsets)} AND +_offset IN (${offsets.join()})`,
  );
  const rows: string[][] = [];
  for (let at = 0; at < selects.length; at += unitedMost)
    rows.push(...(await tokens(selects.slice(at, at + unitedMost).join(" UNION ALL "), { signal })).rows);
  const found = new Map(rows.map(([partition, offset, ...rest]) => [`${partition}/${offset}`, rest]));
  for (const e of events) {
    const [type, ...values] = found.get(idOf(e)) ?? [];
    e.isTombstone = type === '"null"';
    e.computed = valuesOf(fields, values);
  }
}
