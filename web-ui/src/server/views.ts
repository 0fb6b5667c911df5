// What the server says of views: their state, their watermarks, their windows, and why the oldest is still open.
import * as f from "../base/format.ts";
import { shownStatement } from "../base/shown.ts";
import { get, ident, node, Problem, quote, rows } from "./api.ts";

export interface ViewInfo {
  name: string;
  kind?: "view" | "stream" | "table";
  stream: string; // of a declared table: its own name
  state: string; // live, building, "stopped: why"
  progress: f.Num; // 0 to 1
  rows: f.Num;
  seen: f.Num;
  filtered: f.Num;
  windowed: f.Num;
  late: f.Num;
  unmatched?: f.Num; // events that found no row in a joined table
  overflows?: f.Num; // DECIMAL results that became NULL
  expensive_changes?: f.Num; // that visited more than 1,000 rows each
  expensive_rows?: f.Num;
  refreshed_at?: string | null; // with REFRESH EVERY: when the run began whose rows it has
  refresh_ms?: f.Num;
  apply_share?: f.Num; // of the time of the thread that applies events, 0 to 1
  bytes?: f.Num; // of its rows on this node's disk
  limit_used?: number | null; // 0 to 1; null: it keeps no state
  nearest_limit?: string | null; // such as "10,000,000 keys"
  windows?: string | null; // tumble, hop or session; null: it has no window
  replacement_progress?: f.Num; // 0 to 1 while CREATE OR REPLACE builds the new definition
}
export const limitShare = (v: ViewInfo) => (Number(v.limit_used) < 0.001 ? "< 0.1%" : f.percent(Number(v.limit_used), 1));
export const kindOf = (v: Pick<ViewInfo, "kind">) => (v.kind === "stream" ? "derived stream" : (v.kind ?? "view"));
// Windows that all groups share. A session belongs to one group.
export const hasFixedWindows = (v: ViewInfo) => v.windows !== null && v.windows !== "session";
export interface Mark {
  partition: number;
  watermark: string | null;
  max_event_time: string | null;
  idle: boolean;
}
export interface Win {
  window_start: string;
  window_end: string;
  groups: f.Num;
  state: string; // open, final
}
export interface Stream {
  name: string;
  partitions: { partition: number; start_offset: number; end_offset: number }[];
  columns: { name: string; type: string; path: string; declared?: string }[];
  settings: { event_time?: string; delay?: string; idle_after?: string };
}
export interface Standing {
  view: ViewInfo;
  marks: Mark[];
  windows: Win[]; // the oldest open ones, at most `windowsMax`
  open: number; // counted up to `countedMax`
  firstOpen: Win | undefined;
  holder: Mark | undefined; // the partition with the least watermark
  lastAppend: string | undefined; // of the newest event in the holder
  stream: Stream | undefined;
}

export const serverNow = () => Date.now() + (node.peek().state === "up" ? (node.peek() as { skewMs: number }).skewMs : 0);
export const loadViews = async (abort?: AbortSignal) =>
  (await get<{ views: ViewInfo[] }>("/v1/views", { signal: abort })).views.map((v) => ({ ...v, stream: v.stream ?? v.name }));

// A view keeps up to a million closed windows, and the page asks every few seconds: it reads only open ones, and not all.
const windowsMax = 40;
const countedMax = 1000;
export const openCount = (n: number) => (n >= countedMax ? `${f.full(countedMax)}+` : f.full(n));
export const windowsOf = (name: string) =>
  `SELECT window_start, window_end, groups, state FROM sys.open_windows WHERE view = ${quote(name)}`;
// `view`: a literal or a column. All windows before the newest closed one are closed; saying so lets the scan start there.
const openOf = (view: string) =>
  `FROM sys.open_windows WHERE view = ${view} AND state = 'open' AND window_start >= coalesce((SELECT window_start FROM sys.open_windows WHERE view = ${view} AND state = 'final' ORDER BY window_start DESC LIMIT 1), -9e18)`;
export const countOpen = (view: string) => `SELECT count(*) AS n FROM (SELECT 1 ${openOf(view)} LIMIT ${countedMax})`;

export async function loadStanding(name: string, abort: AbortSignal): Promise<Standing> {
  const how = { signal: abort };
  const view = (await loadViews(abort)).find((v) => v.name === name);
  if (!view) throw new Problem(404, "not_found", `there is no view ${name}`);
  const [marks, open, counts, stream] = await Promise.all([
    rows<Mark>(`SELECT partition, watermark, max_event_time, idle FROM sys.watermarks WHERE view = ${quote(name)} ORDER BY partition`, how),
    rows<Win>(`SELECT window_start, window_end, groups, state ${openOf(quote(name))} ORDER BY window_start LIMIT ${windowsMax}`, how),
    rows<{ n: number }>(countOpen(quote(name)), how),
    get<Stream>(`/v1/streams/${encodeURIComponent(view.stream)}`, how).catch(() => undefined),
  ]);
  let holder: Mark | undefined;
  for (const m of marks) if (!holder || (holder.watermark !== null && (m.watermark === null || m.watermark < holder.watermark))) holder = m;
  const end = stream?.partitions.find((p) => p.partition === holder?.partition);
  let lastAppend: string | undefined;
  if (holder && end && end.end_offset > end.start_offset && open.length > 0) {
    const last = `SELECT _append_time FROM "${view.stream}" WHERE _partition = ${holder.partition} AND _offset = ${end.end_offset - 1}`;
    lastAppend = (await rows<{ _append_time: string }>(last, how).catch(() => []))[0]?._append_time;
  }
  return { view, marks, windows: open, open: Number(counts[0]?.n ?? 0), firstOpen: open[0], holder, lastAppend, stream };
}

const at = (text: string, withMs = false) => f.clock(f.millis(text)!, { withMs });
// 18:10:00 – 18:11:00, with the day where it is not one and the same, and the zone.
export function span(w: Pick<Win, "window_start" | "window_end">): string {
  const [from, to] = [f.millis(w.window_start)!, f.millis(w.window_end)!];
  const day = f.day(from) === f.day(serverNow()) && f.day(to) === f.day(from) ? "" : `${f.day(from)} `;
  return `${day}${at(w.window_start)} – ${f.day(to) === f.day(from) ? "" : `${f.day(to)} `}${at(w.window_end)} ${f.zoneName(to)}`;
}
// 18:10:36.637, with the day where it is not today, and the zone.
export function moment(text: string | null | undefined): string {
  const ms = f.millis(text);
  if (ms === undefined) return "none yet";
  return `${f.day(ms) === f.day(serverNow()) ? "" : `${f.day(ms)} `}${f.clock(ms)} ${f.zoneName(ms)}`;
}
export const about = (ms: number) => f.seconds(ms < 10_000 ? Math.round(ms / 100) / 10 : Math.round(ms / 1000));

export interface Reason {
  tone: "ok" | "warn" | "err" | "off";
  head: string;
  text: string;
}

// In words: what the view waits for.
export function reason(s: Standing): Reason {
  const { view, holder, firstOpen, marks } = s;
  if (view.state.startsWith("stopped"))
    return {
      tone: "err",
      head: `This ${kindOf(view)} has stopped.`,
      text: `${view.state.replace(/^stopped:? ?/, "")}. Its rows stay as they are.`,
    };
  if (view.state === "building")
    return {
      tone: "warn",
      head: `This ${kindOf(view)} is being built.`,
      text: `${f.percent(Number(view.progress), 1)} of what the stream keeps has been read; until then a query answers "building".`,
    };
  if (!holder)
    return {
      tone: "off",
      head: "No event has come yet.",
      text: `There is no watermark and no window. The first event of ${view.stream} opens one.`,
    };
  if (!firstOpen)
    return {
      tone: "ok",
      head: "No window is open.",
      text: `The watermark, ${moment(holder.watermark)}, has passed the end of every window that has events. Nothing is waited for.`,
    };
  const who = `partition ${holder.partition}`;
  const window = `The window ${span(firstOpen)} is open`;
  if (!holder.watermark)
    return {
      tone: "warn",
      head: `${window}: it waits for ${who}.`,
      text: `That partition has had no event yet, so there is no watermark. 30 s after the stream's first event it takes the lowest watermark of the others.`,
    };
  const gap = about(f.millis(firstOpen.window_end)! - f.millis(holder.watermark)!);
  const silent = s.lastAppend ? serverNow() - f.millis(s.lastAppend)! : 0;
  // So far FLUSH brings them all. Of several that go on side by side one is always the last by a little.
  const furthest = Math.max(...marks.map((m) => f.millis(m.watermark) ?? 0));
  const isBehind = furthest - f.millis(holder.watermark)! > 10_000;
  const idle = silent > 5000 ? `${who}, idle for ${about(silent)}` : who;
  const head = silent > 5000 || isBehind ? `${window}: it waits for ${idle}.` : `${window}.`;
  const idleAfter = s.stream?.settings.idle_after;
  const delay = s.stream?.settings.delay;
  const text = `The watermark stands at ${at(holder.watermark, true)}, ${gap} before the window's end${delay && delay !== "0s" && delay !== "0ms" && delay !== "0" ? ` (the highest event time seen, less DELAY ${delay})` : ""}. ${
    idleAfter
      ? `An event past the end moves it on; without one it follows the clock after ${idleAfter} of silence (IDLE AFTER).`
      : `Only a later event in ${who} moves it on: the stream has no IDLE AFTER.${furthest >= f.millis(firstOpen.window_end)! ? ` FLUSH ${ident(view.name)} closes it now.` : ""}`
  }`;
  return { tone: silent > 60_000 ? "warn" : "ok", head, text };
}

export const standing = (v: ViewInfo): { tone: "ok" | "warn" | "err"; word: string } =>
  v.state === "live"
    ? { tone: "ok", word: v.replacement_progress == null ? "live" : `live, ${f.percent(Number(v.replacement_progress), 1)} replaced` }
    : v.state === "building"
      ? { tone: "warn", word: `building, ${f.percent(Number(v.progress), 1)}` }
      : { tone: "err", word: v.state };

// What EXPLAIN VIEW tells: the definition, its lateness, and from that which columns are measured and which are keys.
export interface Definition {
  lines: string[];
  warnings: string[]; // the planner's, which CREATE has given too
  statement: string;
  lateness: string;
  size: string;
  withholds: boolean; // EMIT FINAL: an open window has no rows yet
  measures: Map<string, string>; // column -> what combines its values across keys: sum, min, max; or "", if nothing does
  sketches: Set<string>; // the columns of hll() and hll_merge()
  primaryKey?: string[]; // of a table
}
// The items of the SELECT list: up to the FROM that stands outside of parentheses and quotes.
function selected(statement: string): string[] {
  const items = [""];
  let depth = 0;
  for (const [token] of statement
    .slice(statement.search(/\bAS\s+SELECT\b/i))
    .replace(/^AS\s+SELECT/i, "")
    .matchAll(/'[^']*'|"[^"]*"|\w+|[^]/g)) {
    depth += token === "(" ? 1 : token === ")" ? -1 : 0;
    if (depth === 0 && token.toUpperCase() === "FROM") break;
    if (depth === 0 && token === ",") items.push("");
    else items[items.length - 1] += token;
  }
  return items;
}
const unquoted = (name: string) => name.replace(/^"|"$/g, "").replaceAll('""', '"');
export const isKey = (d: Definition, column: string) =>
  d.primaryKey?.includes(column) ?? (!d.measures.has(column) && !d.sketches.has(column) && !/^window_(start|end)$/.test(column));
const aggregate =
  /\b(count|sum|total|min|max|avg|first|last|approx_\w+|arg_?m(?:in|ax)|m(?:in|ax)_by|(?:first|last)_value|var\w*|stddev\w*|hll|hll_merge|uniq\w*)\s*\(/i;
// `outer` is the expression without its parentheses and what is in them.
function aliasedItems(statement: string) {
  return selected(statement).map((item) => {
    const [, expression = "", name = ""] = /^\s*([^]*?)\s+AS\s+("(?:[^"]|"")+"|\w+)\s*$/i.exec(item) ?? [];
    let outer = expression;
    while (/\([^()]*\)/.test(outer)) outer = outer.replace(/\([^()]*\)/g, "");
    return { name: unquoted(name), expression, outer };
  });
}
export function readDefinition(lines: string[]): Definition {
  const stored = lines.find((l) => /^CREATE\s/i.test(l)) ?? "";
  const measures = new Map<string, string>();
  // A rollup has its query in parentheses.
  const sketches = aliasedItems(stored.replace(/\bAS \(SELECT\b/i, "AS SELECT")).filter(
    ({ expression, outer }) => expression.includes("(") && /^hll(_merge)?(\s+FILTER)?\s*$/i.test(outer),
  );
  for (const { name, expression, outer } of aliasedItems(stored)) {
    if (!aggregate.test(expression)) continue;
    const alone = /\bDISTINCT\b/i.test(expression)
      ? ""
      : (/^(count|sum|total|min|max)(\s+FILTER\s*)?$/i.exec(outer)?.[1]?.toLowerCase() ?? "");
    measures.set(name, alone === "count" || alone === "total" ? "sum" : alone);
  }
  return {
    lines: lines.filter((l) => l !== stored),
    warnings: lines.flatMap((l) => /^warning: ([^]*)/.exec(l)?.[1] ?? []),
    statement: shownStatement(stored),
    measures,
    sketches: new Set(sketches.map(({ name }) => name)),
    primaryKey: /^CREATE TABLE\b[^]*?\bPRIMARY KEY \(((?:"[^"]*"|[^")])*)\)/
      .exec(stored)?.[1]
      ?.match(/"(?:[^"]|"")+"|[^\s,]+/g)
      ?.map(unquoted),
    lateness: /\bLATENESS (\w+)/.exec(stored)?.[1] ?? "",
    size: /\bFROM\s+(?:TUMBLE|HOP)\s*\((?:"[^"]*"|[^,])*,\s*(\w+)/i.exec(stored)?.[1] ?? "",
    withholds: /\bEMIT FINAL\b/.test(stored),
  };
}
