// Which events of a stream the address asks for: filters, a range of event time, the columns to show, and the order.
import { dayMs, shownZone, wallOf } from "../base/calendar.ts";
import { durationMs, millis } from "../base/format.ts";
import { ident, quote } from "../base/ident.ts";
import { query, setQuery } from "../base/router.tsx";
import { sql } from "../server/api.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { serverNow } from "../server/views.ts";
import { isAge, ranges } from "../ui/time-range.tsx";
import { type Field, labelOf, pathsOf } from "./fields.ts";
import { levels } from "./levels.ts";
import { storedFilter } from "./old-filter.ts";
import { type Filter, filterSql, modeOf } from "./search.ts";

// The name under which SQL reads the events. A table's own name reads its rows, which have no offsets or arrival times.
export const eventsName = (info: StreamInfo) => (info.settings.table ? `${info.name} (changes)` : info.name);

// The filter is what the search box holds, and the conditions that clicks have added. `as` is the mode of the box, and
// `zone` is that of the times in it.
export const words = () => query.value.get("q")?.trim() ?? "";
export const typedFilter = (fields: Field[]): Filter => ({
  ...storedFilter(words(), query.value.get("as"), fields),
  zone: query.value.get("zone") || undefined,
});
export const setTyped = (typed: Filter) =>
  setQuery({ q: typed.text, as: typed.text || typed.isSql ? modeOf(typed) : undefined, zone: typed.zone }, { replace: false });
export const filterOf = (fields: Field[]) => [...(words() ? [filterSql(typedFilter(fields), fields)] : []), ...chips()];
// The search and the conditions of clicks as one filter.
export const wholeFilter = (fields: Field[]): Filter =>
  chips().length === 0 ? typedFilter(fields) : { text: allOf(filterOf(fields)), isSql: true };
// The members of the address that say which events it shows.
export const scopeNames = ["q", "as", "zone", "where", "range", "from_ms", "to_ms"];
export const scopeOf = () => [...query.value].filter(([name]) => scopeNames.includes(name));
export const chips = () => query.value.getAll("where");
export const setChips = (where: string[]) => setQuery({ where }, { replace: false });
export const addChip = (condition: string) => chips().includes(condition) || setChips([...chips(), condition]);
export const allOf = (conditions: string[]) => conditions.map((c) => (conditions.length > 1 ? `(${c})` : c)).join(" AND ");
export const whereOf = (conditions: string[]) => (conditions.length > 0 ? ` WHERE ${allOf(conditions)}` : "");

const largeEvents = 1_000_000; // a larger stream opens with its last hour, which is quick

export const storedEvents = (info: StreamInfo) =>
  info.partitions.reduce((sum, p) => sum + Number(p.end_offset) - Number(p.start_offset) - Number(p.removed ?? 0), 0);
// Links of version 0.8 have 24h for 1d.
export const askedAge = () => [query.value.get("range")].find((age) => age === "all" || isAge(age))?.replace(/^24h$/, "1d");
export const ageNow = (info: StreamInfo) => askedAge() ?? (storedEvents(info) > largeEvents && !query.value.has("from") ? "1h" : "all");
// A dashboard's range ends now. This is the shortest one that reaches back to `ms`.
export const ageFor = (ms: number) => ranges.find((range) => serverNow() - ms <= durationMs(range)!);
// from_ms= or to_ms= of the address; undefined where that is no time that SQL can write, as if it were not there.
export function timeNow(name: "from_ms" | "to_ms") {
  const ms = millis(Number(query.value.get(name) || NaN));
  return ms !== undefined && /^\d{4}-/.test(new Date(ms + 1).toISOString()) ? Math.round(ms) : undefined;
}
// The range has been narrowed to certain times. Both ends belong to it, and it takes the place of the age.
export const isNarrowed = () => timeNow("from_ms") !== undefined || timeNow("to_ms") !== undefined;
export const timesNow = (): [number | undefined, number | undefined] | undefined =>
  isNarrowed() ? [timeNow("from_ms"), timeNow("to_ms")] : undefined;
export const narrow = (from?: number, to?: number) =>
  setQuery({ from_ms: from?.toFixed(), to_ms: to?.toFixed(), from: undefined }, { replace: false });
export const setAge = (age: string) => setQuery({ range: age, from_ms: undefined, to_ms: undefined, from: undefined }, { replace: false });

// Returns the event time as a TIMESTAMP, also if it is a DATE, or a day and a time of day.
export function declaredTimeSql({
  settings,
  columns,
}: {
  settings: Record<string, unknown>;
  columns: { name: string; declared?: string }[];
}): string {
  const { event_time: name = "_append_time", event_clock: clock, event_zone: zone } = settings;
  const time = ident(String(name));
  if (clock)
    return zone
      ? `((${time} + ${ident(String(clock))})::timestamp AT TIME ZONE ${quote(String(zone))})`
      : `(${time} + ${ident(String(clock))})`;
  return columns.find((c) => c.name === name)?.declared === "DATE" ? `CAST(${time} AS TIMESTAMP)` : time;
}

// Whether a time is a DATE, which the cast turns into midnight in the zone of the query.
export const isDateSql = (time: string) => time.startsWith("CAST(");

// Whether the times are all midnight UTC, and so stand for days. Their first and last mostly show that they are not.
export async function areDays(info: StreamInfo, time: string, ends: number[], signal?: AbortSignal): Promise<boolean> {
  if (ends.length === 0 || ends.some((ms) => ms % dayMs !== 0)) return false;
  if (isDateSql(time)) return true;
  return (
    (await sql(`SELECT 1 FROM ${ident(eventsName(info))} WHERE epoch_ms(${time}) % ${dayMs} <> 0 LIMIT 1`, { signal })).rows.length === 0
  );
}

// Where events have their time, and which events have it there. One without an event time counts at its arrival, as in views.
// A query for each of these is much faster than one over coalesce(), which cannot skip files.
export function timeColumns(info: StreamInfo): { time: string; only: string[] }[] {
  const { settings } = info,
    time = declaredTimeSql(info);
  const mayLack = settings["event_time"] && (settings.undeclared || settings["on_error"] === "KEEP");
  return mayLack
    ? [
        { time, only: [`${time} IS NOT NULL`] },
        { time: "_append_time", only: [`${time} IS NULL`] },
      ]
    : [{ time, only: [] }];
}
export function eventTimeSql(info: StreamInfo): string {
  const times = timeColumns(info).map((c) => c.time);
  return times.length > 1 ? `coalesce(${times.join(", ")})` : times[0]!;
}

export const timeLiteral = (ms: number) => quote(new Date(ms).toISOString());
export const ageSql = (info: StreamInfo, time = eventTimeSql(info)) => agedSql(time, ageNow(info));
// Which dates are recent depends on the viewer's clock.
const zoneFor = (time: string) => (isDateSql(time) ? shownZone() : "UTC");
export const agedSql = (time: string, age: string) =>
  age === "all"
    ? []
    : [zoneFor(time) === "UTC" ? `${time} >= ago('${age}')` : `${time} > date(ago('${age}') AT TIME ZONE ${quote(zoneFor(time))})`];
// `last` is the last millisecond of the range, and its microseconds belong to it.
export function betweenSql(time: string, from: number | undefined, last: number | undefined) {
  // Without an offset, the bounds select the same dates in every zone.
  const literal = (ms: number) => (isDateSql(time) ? timeLiteral(ms).replace("Z", "") : timeLiteral(ms));
  return [
    ...(from === undefined ? [] : [`${time} >= ${literal(from)}`]),
    ...(last === undefined ? [] : [`${time} < ${literal(last + 1)}`]),
  ];
}
// The zone of a chart's buckets, if its times stand for days. Another one would move each midnight UTC to the day before.
export const zoneOfDays = (time: string) => (isDateSql(time) ? undefined : "UTC");
export const narrowedSql = (time: string) => betweenSql(time, timeNow("from_ms"), timeNow("to_ms"));
// The time range as conditions. None: all time. With `now`, an age does not move with the clock.
export function rangeSql(info: StreamInfo, time = eventTimeSql(info), now?: number): string[] {
  const ageMs = durationMs(ageNow(info));
  return isNarrowed()
    ? narrowedSql(time)
    : now && ageMs
      ? betweenSql(time, wallOf(now - ageMs, zoneFor(time)), undefined)
      : ageSql(info, time);
}

// The events of the time range that meet some conditions: a part for each time column. `from` is "FROM ... WHERE ...".
export interface Part {
  time: string;
  from: string;
}
export const partsOf = (info: StreamInfo, conditions: string[], now?: number): Part[] =>
  timeColumns(info).map(({ time, only }) => ({
    time,
    from: `FROM ${ident(eventsName(info))} WHERE ${[...only, ...rangeSql(info, time, now), ...conditions].map((c) => `(${c})`).join(" AND ") || "true"}`,
  }));
export const unionOf = (parts: Part[], select: (part: Part) => string) => parts.map(select).join(" UNION ALL ");

// A saved address can have the old name of a renamed column, which still reads the member of that name.
function named(fields: Field[], name: string): Field[] {
  const own = fields.filter((f) => f.name === name);
  return own.length > 0 ? own : fields.filter((f) => f.isDeclared && pathsOf(f).some((path) => labelOf(path) === name)).slice(0, 1);
}

export function shownOf(fields: Field[]): Field[] {
  const chosen = query.value.getAll("column").flatMap((name) => named(fields, name));
  return chosen.length > 0 ? chosen : fields.filter((f) => f.isUsual);
}
export function toggleColumn(fields: Field[], field: Field) {
  const shown = shownOf(fields);
  const next = fields.filter((f) => shown.includes(f) !== (f === field));
  setQuery({ column: next.map((f) => f.name), view: next.length === 0 ? "json" : undefined });
}

// An order other than the newest first. The address has `sort=NAME`, `sort=-NAME`, or `sort=_time` for the oldest first.
export interface Sort {
  name: string;
  sql?: string; // none: the event time
  isDescending: boolean;
}
export const oldestFirst = "_time";
export const setSort = (sort: string | undefined) => setQuery({ sort, from: undefined }, { replace: false });
export function sortOf(fields: Field[]): Sort | undefined {
  const asked = query.value.get("sort");
  if (asked === oldestFirst) return { name: "time", isDescending: false };
  const isDescending = asked?.startsWith("-") === true && named(fields, asked).length === 0;
  const [field] = asked ? named(fields, asked.slice(isDescending ? 1 : 0)) : [];
  const sql = field?.isLevel
    ? `CASE ${field.sql} ${levels.map((level, i) => `WHEN '${level}' THEN ${levels.length - i}`).join(" ")} END`
    : field?.sql;
  return field && { name: field.name, sql, isDescending };
}
