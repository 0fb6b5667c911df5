// An alert as a sentence: the SQL that it stands for, and when it would have fired.
import { ident } from "../base/ident.ts";

export interface Sentence {
  source: string; // what follows FROM
  time: string; // "": the source has no time column
  column: string;
  each: string; // the column whose values are judged one by one; "": none
  combine: "sum" | "max" | "min" | "avg"; // of the rows that have the same time
  test: "above" | "below" | "unusual";
  limit: number; // of "unusual": a percentage
  forMs: number;
  emptyFires: boolean;
}
export type Point = [time: number, value: number];

export const hourMs = 3_600_000;
export const dayMs = 24 * hourMs;
export const weekMs = 7 * dayMs;
const ago = (ms: number) => `ago('${Math.round(ms / 1000)}s')`;
const between = (s: Sentence, fromMs: number, toMs: number) =>
  `SELECT ${ident(s.time)} AS time, ${s.each && `${ident(s.each)} AS each_group, `}${s.combine}(${ident(s.column)}) AS value FROM ${s.source} WHERE ${ident(s.time)} > ${ago(fromMs)} AND ${ident(s.time)} <= ${ago(toMs)} GROUP BY 1${s.each && ", 2"}`;

// The chart's day, and the hour before it.
export const pointsSql = (s: Sentence, backMs: number) =>
  `${between({ ...s, each: "" }, backMs + dayMs + hourMs, backMs)} ORDER BY 1 DESC LIMIT 10000`;

// The usual distance between points, which for a view is the size of its windows.
export function stepOf(points: Point[]): number {
  const gaps = points
    .slice(1)
    .map(([time], i) => time - points[i]![0])
    .sort((a, b) => a - b);
  return Math.max(gaps[gaps.length >> 2] ?? 60_000, 1000);
}

// A point counts once its window is over, and until it is this old.
const staleMs = (stepMs: number) => Math.max(3 * stepMs, 60_000);
const spanMs = (stepMs: number) => Math.max(stepMs, hourMs);

// The name of the groups' column in the result, which has the columns value and last_week too.
export const groupColumn = (s: Sentence) => ident(/^(value|last_week)$/i.test(s.each) ? `${s.each}_group` : s.each);

// One row with the value that is judged.
function valueSql(s: Sentence, stepMs: number): string {
  const mean = (backMs: number) => `(SELECT avg(value) FROM (${between(s, backMs + spanMs(stepMs), backMs)}))`;
  if (s.test === "unusual") return `SELECT ${mean(stepMs)} AS value,\n    ${mean(weekMs + stepMs)} AS last_week`;
  return `SELECT ${s.time ? `(SELECT value FROM (${between(s, staleMs(stepMs), stepMs)}) ORDER BY time DESC LIMIT 1) AS value` : `${s.combine}(${ident(s.column)}) AS value FROM ${s.source}`}`;
}

// The same for each group. Only a group that has earlier rows can be seen to have none now.
function groupValuesSql(s: Sentence, stepMs: number): string {
  const group = groupColumn(s);
  if (!s.time) return `SELECT ${ident(s.each)} AS ${group}, ${s.combine}(${ident(s.column)}) AS value FROM ${s.source} GROUP BY 1`;
  const recentMs = s.test === "unusual" ? stepMs + spanMs(stepMs) : staleMs(stepMs);
  const points = between(s, recentMs + (s.emptyFires ? dayMs : 0), stepMs);
  if (s.test === "unusual") {
    return `SELECT each_group AS ${group}, avg(value) FILTER (WHERE time > ${ago(recentMs)}) AS value, avg(value) FILTER (WHERE time <= ${ago(weekMs + stepMs)}) AS last_week
  FROM (${points}\n    UNION ALL ${between(s, weekMs + recentMs, weekMs + stepMs)}) GROUP BY 1`;
  }
  return `SELECT each_group AS ${group}, iif(time > ${ago(recentMs)}, value, NULL) AS value
  FROM (SELECT *, row_number() OVER (PARTITION BY each_group ORDER BY time DESC) AS age FROM (${points})) WHERE age = 1`;
}

export function querySql(s: Sentence, stepMs: number): string {
  const condition =
    s.test === "unusual"
      ? `abs(value - last_week) > ${s.limit / 100} * abs(last_week)`
      : `value ${s.test === "above" ? ">" : "<"} ${s.limit}`;
  return `SELECT * FROM (\n  ${(s.each ? groupValuesSql : valueSql)(s, stepMs)}\n) WHERE ${condition}${s.emptyFires ? " OR value IS NULL" : ""}`;
}

export interface Replay {
  times: number[];
  values: (number | null)[];
  limits: (number | null)[]; // or last week's values
  firing: (number | null)[];
  count: number; // how often it began to fire
}

// What the query would have returned during the last day. Points are in the order of time.
export function replay(s: Sentence, stepMs: number, points: Point[], lastWeek: Point[], nowMs: number): Replay {
  const valueAt = (all: Point[], at: number) => {
    const from = at - (s.test === "unusual" ? spanMs(stepMs) + stepMs : staleMs(stepMs));
    const values = all.filter(([time]) => time > from && time <= at - stepMs).map(([, value]) => value);
    return values.length === 0 ? null : s.test === "unusual" ? values.reduce((a, b) => a + b) / values.length : values.at(-1)!;
  };
  const out: Replay = { times: [], values: [], limits: [], firing: [], count: 0 };
  let since: number | undefined;
  let fired = false;
  // Before the first point there is nothing to judge.
  for (
    let at = Math.max(nowMs - dayMs, (points[0]?.[0] ?? nowMs) + stepMs);
    at <= nowMs;
    at += Math.min(Math.max(stepMs, 30_000), 60_000)
  ) {
    const value = valueAt(points, at);
    const limit = s.test === "unusual" ? valueAt(lastWeek, at - weekMs) : s.limit;
    const holds =
      value === null
        ? s.emptyFires
        : limit !== null &&
          { above: value > limit, below: value < limit, unusual: Math.abs(value - limit) > (s.limit / 100) * Math.abs(limit) }[s.test];
    since = holds ? (since ?? at) : undefined;
    const fires = since !== undefined && at - since >= s.forMs;
    if (fires && !fired) out.count++;
    fired = fires;
    out.times.push(at);
    out.values.push(value);
    out.limits.push(limit);
    out.firing.push(fires ? (value ?? 0) : null);
  }
  return out;
}
