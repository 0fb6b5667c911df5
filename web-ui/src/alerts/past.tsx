// The chart of an alert's value and its limit or its usual range, on its screen and in its form.
import type { ComponentChildren } from "preact";
import * as f from "../base/format.ts";
import { whereOf } from "../events/scope.ts";
import { firstRows, sql, useResource } from "../server/api.ts";
import { serverNow } from "../server/views.ts";
import { Chart, type Line } from "../ui/chart.tsx";
import { withMissingTimes } from "../ui/lines.ts";
import { Shown } from "../ui/states.tsx";
import type { Firing } from "./model.ts";
import { memoryOf } from "./silence.ts";
import { pastBandSql, seasonMs, type Unusual } from "./unusual.ts";
import { between, firesOnSilence, groupConditions, isZeroIfEmpty, pastOf, type Watched } from "./watched.ts";

export const clockErrorMs = 2000; // the page knows the server's clock only roughly
const bandWindowsMost = (stepMs: number) => (stepMs < 300_000 ? 240 : 288); // the range of each one is computed from up to 50 earlier windows

type Values = (number | null)[];
interface History {
  times: number[];
  stepMs: number;
  span: [from: number, to: number];
  values: Values;
  judgedFrom?: number; // earlier windows begin before the data does
  lastWeek?: Values;
  band?: { low: Values; high: Values };
  notes: string[];
}
export interface Replay {
  firings: [from: number, to: number][]; // when it would have fired
  isYoung: boolean; // the data begins within the span
  isJudged: boolean; // there was a limit or a range to compare with
  spanMs: number;
  notes: string[];
}

const numberOf = (value: unknown) => (value === null || value === undefined ? null : Number(value));

async function loadBand(u: Unusual, group: string[], spanMs: number, signal: AbortSignal): Promise<History> {
  const count = Math.min(Math.ceil(spanMs / u.stepMs), bandWindowsMost(u.stepMs)),
    to = serverNow();
  const { rows } = await sql(pastBandSql(u, count, group), { signal });
  const [times, values, low, high, usual] = [0, 1, 2, 3, 4].map((c) => rows.map((row) => numberOf(row[c]))) as [
    number[],
    Values,
    Values,
    Values,
    Values,
  ];
  const known = usual.filter((_, i) => high[i] !== null) as number[];
  const notes = [
    known.length > 1 &&
      new Set(known).size === 1 &&
      !u.isCount &&
      `The usual value is constant, so ${known[0] === 0 ? "any other value is" : `a change of at least ${5 * u.width}% can be`} unusual.`,
    u.isCount &&
      known.some((n) => n < u.width ** 2) &&
      `Small counts vary by chance, so their range is wider. While the usual count is below ${u.width ** 2}, even zero is not unusually low.`,
  ].filter((note) => note !== false);
  return { times, stepMs: u.stepMs, span: [to - count * u.stepMs, to], values, band: { low, high }, notes };
}

// Returns when the data began, if that was after `from` and if the time before would look like too few events.
async function loadStart(w: Watched, object: string | null, from: number, to: number, signal: AbortSignal) {
  if (!firesOnSilence(w) && (w.isAbove || !/^counter_(rate|increase)\(/.test(w.value))) return undefined;
  const where = whereOf([between(w.time, from - memoryOf(w.windowMs), to), ...w.conditions, ...groupConditions(w.groups, object)]);
  const { rows } = await sql(`SELECT epoch_ms(min(${w.time})) FROM ${w.source}${where}`, { signal });
  const first = numberOf(rows[0]![0]);
  return first !== null && first > from - w.windowMs ? first : undefined;
}

export async function loadValues(w: Watched, object: string | null, spanMs: number, signal: AbortSignal): Promise<History> {
  const to = Math.round(serverNow()) + clockErrorMs,
    from = to - spanMs;
  const load = async (backMs: number) => {
    const { sql: statement, stepMs, isAligned } = pastOf(w, object, from - backMs, to - backMs),
      answer = await sql(statement, { maxRows: firstRows, signal });
    const points = new Map(answer.rows.reverse().map(([at, value]) => [Number(at) + backMs, numberOf(value)]));
    return { stepMs, isAligned, isCut: answer.truncated, points };
  };
  const [{ points, stepMs, isAligned, isCut }, start] = await Promise.all([load(0), loadStart(w, object, from, to, signal)]),
    before = w.limit === undefined ? (await load(seasonMs.week)).points : undefined;
  const times = withMissingTimes(points.size > 0 ? [...points.keys()] : [to], stepMs, [
    isCut ? to : from,
    w.isPerRow ? to - (w.delayMs ?? 0) : isAligned ? to - stepMs : to + stepMs,
  ]);
  const missing = isZeroIfEmpty(w) ? 0 : null;
  let last = -Infinity; // the time of the newest value, which stands during a normal silence
  const valueAt = (at: number) => {
    if ((points.get(at) ?? null) !== null) last = at;
    return at - last <= Math.max(0, (w.silenceMs ?? 0) - w.windowMs) ? points.get(last)! : at < (start ?? at) ? null : missing;
  };
  return {
    times,
    stepMs,
    span: [from, to],
    values: times.map(valueAt),
    judgedFrom: start && start + (isAligned || w.stops === "alert" ? 0 : w.windowMs),
    lastWeek: before && times.map((at) => before.get(at) ?? null),
    notes: start && start > from ? [`The data begins at ${f.shortTime(start - (start % 1000))}. The time before that does not count.`] : [],
  };
}

// Each point stands for one step, so a run of them fires if it lasts for longer than `forMs`.
export function firingsIn(
  { times, stepMs, values, band, judgedFrom = 0 }: History,
  { isAbove, limit = NaN, unusual, stops }: Watched,
  forMs: number,
) {
  const isBeyond = (value: number | null | undefined, i: number) =>
    value !== undefined &&
    times[i]! >= judgedFrom &&
    (value === null
      ? stops === "alert" && (!band || band.high[i] !== null)
      : band
        ? (unusual!.side !== "low" && value > (band.high[i] ?? Infinity)) ||
          (unusual!.side !== "high" && value < (band.low[i] ?? -Infinity))
        : isAbove
          ? value > limit
          : value < limit);
  const runs: [from: number, to: number][] = [];
  values.forEach((value, i) => {
    if (!isBeyond(value, i)) return;
    if (!isBeyond(values[i - 1], i - 1)) runs.push([times[i]!, 0]);
    runs.at(-1)![1] = times[i]! + stepMs;
  });
  return runs.filter(([from, to]) => to - from > forMs);
}

// It loads only for a new `key`, which the caller must change with every property except the limit.
// Without `firings`, it shades the times at which the alert would have fired.
export function Past({
  of: w,
  object,
  spanMs,
  firings,
  forMs = 0,
  title: what = w.value,
  unit = "",
  height = 220,
  children,
}: {
  of: Watched;
  object: string | null;
  spanMs: number;
  firings?: Firing[];
  forMs?: number;
  title?: string;
  unit?: string;
  height?: number;
  children?: (replay: Replay) => ComponentChildren;
}) {
  const past = useResource(
    (signal) =>
      w.unusual ? loadBand(w.unusual, groupConditions(w.groups, object), spanMs, signal) : loadValues(w, object, spanMs, signal),
    Math.max(15_000, spanMs / 240),
  );
  // A form has no `firings`, and names the groups above the chart.
  const groups =
    !firings || object !== null || w.groups.length === 0
      ? ""
      : w.unusual
        ? ", all groups together"
        : `, ${w.isAbove ? "highest" : "lowest"} group with data`;
  const title = `${what}${w.isPerRow ? "" : ` within ${f.period(w.windowMs)}`}${w.time === "_append_time" ? ", by arrival" : ""}${groups}`;
  return (
    <Shown of={past} what="The chart">
      {(history) => {
        const { times, values, span, band, lastWeek, notes } = history,
          replayed = firingsIn(history, w, forMs);
        const isNeverNegative = values.every((value) => value === null || value >= 0);
        const bounds: Line[] = band
          ? [
              {
                label: "usual from",
                color: "line-strong",
                values: band.low.map((low) => (low !== null && isNeverNegative ? Math.max(low, 0) : low)),
              },
              { label: "to", color: "line-strong", values: band.high },
            ]
          : lastWeek
            ? [{ label: "last week", color: 0, values: lastWeek }]
            : [{ label: "limit", color: 2, values: times.map(() => (Number.isNaN(w.limit) ? null : w.limit!)) }];
        const isJudged = band ? band.high.some((high) => high !== null) : Number.isFinite(w.limit);
        return (
          <>
            <Chart
              times={times}
              lines={[{ label: "value", color: "c1", values, now: () => values.at(-1) ?? null }, ...bounds]}
              span={span}
              title={title}
              unit={unit}
              height={height}
              area={!band}
              band={band && [1, 2]}
              shaded={firings?.map((one) => [one.from, one.to ?? span[1]]) ?? replayed}
            />
            {children?.({ firings: replayed, isJudged, isYoung: (history.judgedFrom ?? 0) > span[0], spanMs: span[1] - span[0], notes })}
          </>
        );
      }}
    </Shown>
  );
}
