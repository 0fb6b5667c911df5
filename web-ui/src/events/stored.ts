// The stored events of the list, newest first by event time, a page at a time.
import type { Json } from "../base/json.ts";
import { sql } from "../server/api.ts";
import type { LiveEvent } from "../server/live.ts";
import { charsMost, literal } from "./fields.ts";
import { type Part, unionOf } from "./scope.ts";

export const pageEvents = 200;

// One that SQL has read has its event time, no cursor, and of a large value only the beginning.
export type ListEvent = Omit<LiveEvent, "cursor"> & { cursor?: string; time?: number; exactTime?: string };

export interface Place {
  time: string; // as SQL returned it, with all its digits
  partition: number;
  offset: number;
}

// Selects the time, the partition, the offset and `items` of the events that come after `last`.
export function pageSql(parts: Part[], items: string, last: Place | undefined, limit: number): string {
  const older = (time: string) => (last ? ` AND ${time} <= ${literal(last.time)} AND (${time} < ${literal(last.time)} OR (_partition, _offset) < (${last.partition}, ${last.offset}))` : "");
  const newest = ({ time, from }: Part) => `SELECT * FROM (SELECT ${time} AS _time, _partition, _offset, ${items} ${from}${older(time)} ORDER BY ${time} DESC, _partition DESC, _offset DESC LIMIT ${limit})`;
  return `${unionOf(parts, newest)} ORDER BY 1 DESC, 2 DESC, 3 DESC LIMIT ${limit}`;
}

// `last`: of the page before.
export async function loadStored(parts: Part[], last: ListEvent | undefined, signal: AbortSignal): Promise<ListEvent[]> {
  const { rows } = await sql(pageSql(parts, `_append_time, substr(_value, 1, ${charsMost})`, last && { ...last, time: last.exactTime! }, pageEvents), { signal });
  return rows.map(([time, partition, offset, arrived, value]: Json[]) => ({ time: Date.parse(String(time)), exactTime: String(time), partition: Number(partition), offset: Number(offset), append_time: String(arrived), value: String(value) }));
}
