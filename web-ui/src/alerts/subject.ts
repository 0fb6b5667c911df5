// What the form of an alert must know about its source.
import { dayMs } from "../base/calendar.ts";
import { durationMs, millis } from "../base/format.ts";
import { describe, type Described, hasMeasurements, hasMetrics, metricNames } from "../builder/metric.ts";
import type { Field } from "../events/fields.ts";
import { loadFields } from "../events/load-fields.ts";
import { declaredTimeSql } from "../events/scope.ts";
import { get, ident, rows, sql } from "../server/api.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { type Definition, isKey, loadViews, readDefinition, type ViewInfo } from "../server/views.ts";
import { outlineOf } from "../sql/outline.ts";
import { stepOf } from "./on-rows.ts";
import { probeSql, type Seen } from "./silence.ts";

export interface Source {
  label: string;
  stream?: string;
  from?: string; // what follows FROM, if it is not a stream
  view?: ViewInfo;
}

export interface StreamSubject {
  info: StreamInfo;
  fields: Field[];
  metrics: string[];
  metric?: Described;
}
// The events behind the groups of a view.
interface Origin {
  stream: string;
  conditions: string[];
  keys: Map<string, string>; // the expression of each of the view's keys
  time: string; // their event time, if the view has a group's first row only some time after its first event; or ""
}
export interface RowsSubject {
  from: string;
  time: string; // "": it has no time column
  numbers: string[];
  keys: string[];
  stepMs: number | undefined; // unknown while there are no rows
  delayMs: number; // from the end of a window until its rows are complete, by the definitions
  lagMs: number; // how much later than that the senders' events arrive
  keptMs: number;
  origin?: Origin;
  windows?: { stepMs: number; sizeMs: number; phaseMs: number; historyMs: number; isFinal: boolean; sums: string[]; counts: string[] };
}

export const subqueryOf = (statement: string) => `(\n${statement.replace(/[\s;]+$/, "")}\n)`;

export async function loadSources(signal: AbortSignal): Promise<Source[]> {
  const [streams, views, { queries }] = await Promise.all([
    rows<{ name: string }>("SELECT name FROM sys.streams ORDER BY name", { signal }),
    loadViews(signal),
    get<{ queries: { name: string; sql: string }[] }>("/v1/queries", { signal }).catch(() => ({ queries: [] })), // a limited key may not list them
  ]);
  return [
    ...streams.map(({ name }) => ({ label: `stream ${name}`, stream: name })),
    ...views.filter((v) => v.kind !== "stream").map((v) => ({ label: `${v.kind ?? "view"} ${v.name}`, from: ident(v.name), view: v })),
    ...queries.map((q) => ({ label: `saved query ${q.name}`, from: subqueryOf(q.sql) })),
  ];
}

export async function loadStream(stream: string, metric: string, signal: AbortSignal): Promise<StreamSubject> {
  const info = await get<StreamInfo>(`/v1/streams/${encodeURIComponent(stream)}`, { signal });
  const fields = await loadFields(info, signal);
  const recent = [`${declaredTimeSql(info)} >= ago('1h')`];
  const metrics = metric || hasMetrics(fields) || hasMeasurements(fields) ? await metricNames(info, recent, signal) : [];
  if (!metric) return { info, fields, metrics };
  const isRecent = metrics.includes(metric);
  return {
    info,
    fields,
    metrics: isRecent ? metrics : [metric, ...metrics],
    metric: await describe(info, metric, isRecent ? recent : [], true, signal),
  };
}

const clauseMs = (statement: string, clause: string) => durationMs(new RegExp(`\\b${clause} (\\w+)`).exec(statement)?.[1] ?? "") ?? 0;

async function loadDelay({ stream }: ViewInfo, { statement, withholds }: Definition, signal: AbortSignal) {
  const info = await get<StreamInfo>(`/v1/streams/${encodeURIComponent(stream)}`, { signal }).catch(() => undefined);
  const feed = { source: ident(stream), time: info ? declaredTimeSql(info) : "_append_time", conditions: [], group: "_partition" };
  const rowOf = async <T>(statement: string) => (await rows<T>(statement, { signal }).catch(() => []))[0];
  // The lag that most arrivals have, so that one loaded file does not count.
  const late = await rowOf<{ lag: number }>(`SELECT CAST(median(_lag) AS INTEGER) AS lag FROM (
  SELECT approx_quantile(epoch_ms(_append_time) - epoch_ms(${feed.time}), 0.99) AS _lag FROM ${feed.source}
  WHERE _append_time >= ago('6h') GROUP BY bucket(_append_time, '20s')) WHERE _lag < ${dayMs} HAVING count(*) >= 3`);
  const declaredMs = durationMs(String(info?.settings["delay"])) ?? 0;
  // A final row appears only with a later event in each partition.
  const closingMs = withholds
    ? clauseMs(statement, "LATENESS") + Math.max(60_000, 3 * ((await rowOf<Seen>(probeSql(feed, dayMs)))?.gap ?? 0))
    : 0;
  return {
    delayMs: Math.max(10_000, Math.ceil((declaredMs + closingMs) / 10_000) * 10_000 + clauseMs(statement, "(?:CHANGES|REFRESH) EVERY")),
    lagMs: Math.max(0, 1.2 * (late?.lag ?? 0) - (withholds ? 0 : Math.max(declaredMs, 10_000))),
  };
}

// Returns nothing unless each event that passes the view's WHERE gives its group a row.
async function loadOrigin({ stream }: ViewInfo, definition: Definition, signal: AbortSignal): Promise<Origin | undefined> {
  const query = definition.statement
    .slice(definition.statement.search(/\bSELECT\b/))
    .replace(/\bFROM\s+(?:TUMBLE|HOP)\(("(?:""|[^"])*"|\w+),[^)]*\)(?:\s+(?:(?:ZONE|VERSION) '[^']*'|OFFSET \S+))*/, "FROM $1");
  const outline = outlineOf(query),
    usesWindow = (text: string) => /\bwindow_(start|end)\b/.test(text);
  const mayDropRows = /\b(HAVING|QUALIFY|LIMIT|REFRESH|ago|now|current_date|current_timestamp)\b|.\bSELECT\b/i.test(
    query.replace(/'[^']*'|"[^"]*"/g, ""),
  );
  if (outline?.source !== stream || mayDropRows || outline.conditions.some(usesWindow)) return undefined;
  const info = await get<StreamInfo>(`/v1/streams/${encodeURIComponent(stream)}`, { signal }).catch(() => undefined);
  const isDelayed = definition.withholds || clauseMs(query, "CHANGES EVERY") > 0;
  if (!info || info.settings.table || (isDelayed && !info.settings["event_time"])) return undefined;
  const keys = outline.items.filter((item) => isKey(definition, item.name) && !usesWindow(item.sql));
  return {
    stream,
    conditions: outline.conditions,
    keys: new Map(keys.map((item) => [item.name, item.sql])),
    time: isDelayed ? declaredTimeSql(info) : "",
  };
}

async function loadWindows(view: string, definition: Definition, integers: string[], signal: AbortSignal): Promise<RowsSubject["windows"]> {
  const ends = await sql(`SELECT epoch_ms(min(window_start)), epoch_ms(max(window_start)) FROM ${ident(view)}`, { signal });
  const { size, statement, measures, withholds: isFinal } = definition;
  const sizeMs = durationMs(size),
    stepMs = durationMs(/\bHOP\s*\((?:"[^"]*"|[^,])*,\s*\w+,\s*(\w+)/i.exec(statement)?.[1] ?? size);
  const [first = 0, last = 0] = ends.rows[0]!.map(Number);
  // With HAVING, a missing row does not mean zero.
  const sums = [...measures].filter(([, combine]) => combine === "sum" && !/\bHAVING\b/i.test(statement)).map(([name]) => name);
  if (!sizeMs || !stepMs) return undefined;
  return {
    stepMs,
    sizeMs,
    phaseMs: last % stepMs,
    historyMs: last - first,
    isFinal,
    sums,
    counts: sums.filter((name) => integers.includes(name)),
  };
}

// With `isTimeless`, the alert reads all rows together, even if they have a time column.
export async function loadRows({ from = "", view }: Source, isTimeless: boolean, signal: AbortSignal): Promise<RowsSubject> {
  const { columns } = await sql(`SELECT * FROM ${from} LIMIT 0`, { signal });
  const named = (fits: (type: string) => boolean) => columns.filter((c) => fits(c.type)).map((c) => c.name);
  const times = isTimeless ? [] : named((type) => type === "TIMESTAMP");
  const time = times.includes("window_start") ? "window_start" : (times[0] ?? "");
  const integers = named((type) => type === "INTEGER");
  const plan =
    view && time && (view.kind ?? "view") === "view" ? await rows<{ plan: string }>(`EXPLAIN VIEW ${from}`, { signal }) : undefined;
  const definition = plan && readDefinition(plan.map((row) => row.plan));
  const hasWindows = definition && time === "window_start" && /tumble|hop/.test(view!.windows ?? "");
  const windows = hasWindows ? await loadWindows(view!.name, definition, integers, signal) : undefined;
  const newest = `SELECT DISTINCT ${ident(time)} FROM ${from} WHERE ${ident(time)} > ago('${(30 * dayMs) / 1000}s') ORDER BY 1 DESC LIMIT 1000`;
  const seen = time && !windows ? (await sql(newest, { signal })).rows.map(([at]) => millis(String(at))!).reverse() : [];
  return {
    from,
    time,
    numbers: named((type) => ["INTEGER", "REAL", ""].includes(type)),
    keys: named((type) => !type.startsWith("TIMESTAMP") && type !== "REAL"),
    stepMs: windows?.sizeMs ?? stepOf(seen),
    ...(definition ? await loadDelay(view!, definition, signal) : { delayMs: 0, lagMs: 0 }),
    keptMs: clauseMs(definition?.statement ?? "", "KEEP") || Infinity,
    origin: definition && (await loadOrigin(view!, definition, signal)),
    windows,
  };
}
