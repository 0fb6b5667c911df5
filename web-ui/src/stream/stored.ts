// The stored events of the list, newest first by event time, a page at a time.
import { sql } from "../api.ts";
import type { Json } from "../json.ts";
import type { LiveEvent } from "../live.ts";
import { charsMost } from "./fields.ts";
import { type Part, timeLiteral, unionOf } from "./scope.ts";

export const pageEvents = 200;

// One that SQL has read has its event time, no cursor, and of a large value only the beginning.
export type ListEvent = Omit<LiveEvent, "cursor"> & { cursor?: string; time?: number };

// `last`: of the page before.
export async function loadStored(parts: Part[], last: ListEvent | undefined, signal: AbortSignal): Promise<ListEvent[]> {
  const older = (time: string) => (last ? ` AND ${time} <= ${timeLiteral(last.time!)} AND (${time} < ${timeLiteral(last.time!)} OR (_partition, _offset) < (${last.partition}, ${last.offset}))` : "");
  const newest = ({ time, from }: Part) =>
    `SELECT * FROM (SELECT ${time} AS _time, _partition, _offset, _append_time, substr(_value, 1, ${charsMost}) ${from}${older(time)} ORDER BY ${time} DESC, _partition DESC, _offset DESC LIMIT ${pageEvents})`;
  const { rows } = await sql(`${unionOf(parts, newest)} ORDER BY 1 DESC, 2 DESC, 3 DESC LIMIT ${pageEvents}`, { signal });
  return rows.map(([time, partition, offset, arrived, value]: Json[]) => ({ time: Date.parse(String(time)), partition: Number(partition), offset: Number(offset), append_time: String(arrived), value: String(value) }));
}
