// From a point of a chart to the events behind it.
import { wallOf } from "../base/calendar.ts";
import { quote } from "../base/ident.ts";
import { plain } from "../base/json.ts";
import { go, stillHere, streamPath } from "../base/router.tsx";
import { say } from "../base/say.ts";
import { betweenSql, eventTimeSql, isDateSql } from "../events/scope.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import type { Picked } from "../sql/drawing.ts";
import { bare, bucketedTime, expressionOf, filtersOf, outlineOf, rangedTime } from "../sql/outline.ts";
import type { Values } from "../sql/parameters.ts";
import { streamInfo } from "./filters.ts";

// Whether a point stands for events: a chart over time needs to know which time its axis rounds.
export function leadsToEvents(sql: string, timeColumn?: string): boolean {
  const outline = outlineOf(sql);
  return outline !== undefined && (timeColumn === undefined || bucketedTime(outline, timeColumn) !== undefined);
}

// Without a time and a value in `picked`, it shows all events that the statement reads. `zone` is that in which it has run.
export async function showEvents(sql: string, values: Values, { time, value }: Picked, zone = "UTC") {
  const outline = outlineOf(sql)!,
    ranged = rangedTime(outline);
  const isHere = stillHere();
  const info = await streamInfo(outline.source.replace(/ \(changes\)$/, "")).catch(
    (e: Error) => void say(`The events cannot be shown: ${e.message}`),
  );
  if (!info || !isHere()) return;
  const where = filtersOf(outline, values);
  if (value) {
    const left = expressionOf(outline, value.column);
    where.push(
      `${/^[\w"]+$|^[\w"]+ ->> '[^']*'$/.test(left) ? left : `(${left})`} ${value.token === "null" ? "IS NULL" : `= ${value.token.startsWith('"') ? quote(plain(value.token)) : value.token}`}`,
    );
  }
  const spans: [string, number, number][] = ranged
    ? [[ranged, Date.parse(String(values.get("from"))), Date.parse(String(values.get("to")))]]
    : [];
  if (time) spans.push([bucketedTime(outline, time.column)!, time.from, time.to - 1]);
  // On the stream's screen, a date is midnight UTC.
  for (const span of spans.filter(([of]) => isDateSql(of))) [span[1], span[2]] = [wallOf(span[1], zone), wallOf(span[2], zone)];
  go(eventsPath(info, where, spans));
}

// The stream's screen with these conditions and ranges of time. A search goes back into the search box.
export function eventsPath(info: StreamInfo, conditions: string[], spans: [time: string, from: number, to: number][]): string {
  const searchIn = (condition: string) => /^search\('((?:''|[^'])*)'(?: AT TIME ZONE '([^']*)')?\)$/.exec(bare(condition));
  const wordsIn = (condition: string) => searchIn(condition)?.[1]!.replaceAll("''", "'") ?? "";
  const search = conditions.find((c) => wordsIn(c).trim()),
    where = conditions.filter((c) => c !== search);
  // The stream's own range is one of event time. Any other time becomes a condition.
  const own = spans.filter(([of]) => of === eventTimeSql(info));
  for (const [of, from, to] of spans) if (of !== eventTimeSql(info)) where.push(betweenSql(of, from, to).join(" AND "));
  const address = new URLSearchParams(
    own.length > 0
      ? { from_ms: String(Math.max(...own.map((s) => s[1]))), to_ms: String(Math.min(...own.map((s) => s[2]))) }
      : { range: "all" },
  );
  for (const condition of where) address.append("where", condition);
  if (search) {
    address.set("q", wordsIn(search));
    address.set("as", "search");
    const zone = searchIn(search)![2];
    if (zone) address.set("zone", zone);
  }
  return `${streamPath(info.name)}?${address}`;
}
