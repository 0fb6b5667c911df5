// From a point of a chart to the events behind it.
import { plain } from "../base/json.ts";
import { go, streamPath } from "../base/router.tsx";
import { say } from "../base/say.ts";
import { literal } from "../events/fields.ts";
import { eventTimeSql, timeLiteral } from "../events/scope.ts";
import type { Picked } from "../sql/drawing.ts";
import type { Values } from "../sql/parameters.ts";
import { streamInfo } from "./filters.ts";
import { bucketedTime, expressionOf, filtersOf, outlineOf, rangedTime } from "./outline.ts";

// Whether a point stands for events: a chart over time needs to know which time its axis rounds.
export function leadsToEvents(sql: string, timeColumn?: string): boolean {
  const outline = outlineOf(sql);
  return outline !== undefined && (timeColumn === undefined || bucketedTime(outline, timeColumn) !== undefined);
}

// Without a time and a value in `picked`, it shows all events that the statement reads.
export async function showEvents(sql: string, values: Values, { time, value }: Picked) {
  const outline = outlineOf(sql)!, ranged = rangedTime(outline);
  const info = await streamInfo(outline.source.replace(/ \(changes\)$/, "")).catch((e: Error) => void say(`The events cannot be shown: ${e.message}`));
  if (!info) return;
  const where = filtersOf(outline, values);
  if (value) {
    const left = expressionOf(outline, value.column);
    where.push(`${/^[\w"]+$|^[\w"]+ ->> '[^']*'$/.test(left) ? left : `(${left})`} ${value.token === "null" ? "IS NULL" : `= ${value.token.startsWith('"') ? literal(plain(value.token)) : value.token}`}`);
  }
  const spans: [string, number, number][] = ranged ? [[ranged, Date.parse(values.get("from")!), Date.parse(values.get("to")!)]] : [];
  if (time) spans.push([bucketedTime(outline, time.column)!, time.from, time.to - 1]);
  // The stream's own range is one of event time. Any other time becomes a condition.
  const own = spans.filter(([of]) => of === eventTimeSql(info));
  for (const [of, from, to] of spans) if (of !== eventTimeSql(info)) where.push(`${of} BETWEEN ${timeLiteral(from)} AND ${timeLiteral(to)}`);
  const address = new URLSearchParams(own.length > 0 ? { from_ms: String(Math.max(...own.map((s) => s[1]))), to_ms: String(Math.min(...own.map((s) => s[2]))) } : { range: "all" });
  for (const condition of where) address.append("where", condition);
  go(`${streamPath(info.name)}?${address}`);
}
