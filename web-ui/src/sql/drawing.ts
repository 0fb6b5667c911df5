// From a result and the way it should be shown to what is drawn: series over time, bars, or one number.
import { bucketEnds, type Calendar, labelIn, wallOf } from "../base/calendar.ts";
import { amount, durationMs, full, millis, sideBySide } from "../base/format.ts";
import { plain } from "../base/json.ts";
import type { Column } from "../base/schema.ts";
import type { Bar } from "../ui/bars.tsx";
import type { Line } from "../ui/chart.tsx";
import { largestEight, linesOf, type Point, timesOf, withGuessedTimes, withMissingTimes } from "../ui/lines.ts";
import { cells } from "./answer.ts";
import { byLabel, colorsOf } from "./colors.ts";
import type { Display } from "./display.ts";
import { isCountOrSum } from "./outline.ts";
import { othersIn, seriesCounts } from "./series.ts";
import { calendarsOf, type Shape, shapeOf } from "./shape.ts";
import { isAtLimit, type Traits, traitsOf } from "./traits.ts";

const rowsMax = 20_000;

// Which columns play which part, by their places. -1: none.
export interface Roles {
  shape: Shape;
  x: number;
  y: number[];
  split: number;
  overTime: boolean;
}

// The column whose values tell apart the rows of one time. If no time occurs twice, it is the only text column, provided
// that its values repeat and that the split hides nothing: it draws only one measure, and a number shows only one series.
function splitOf(rows: string[], s: Shape, x: number, { chart }: Display): number {
  const read = rows.slice(0, 2000).map(cells);
  const repeats = (c: number) => new Set(read.map((r) => r[c])).size < read.length;
  if (!repeats(x)) return chart !== "number" && s.number.length === 1 && s.label.length === 1 ? (s.label.find(repeats) ?? -1) : -1;
  const candidates = [...s.label, ...(s.number.length > 1 ? s.number : [])];
  return candidates.find((c) => new Set(read.map((r) => `${r[x]} ${r[c]}`)).size === read.length) ?? -1;
}

// A name in `display` that does not fit this result is ignored: it was meant for another statement.
export function rolesOf(columns: Column[], rows: string[], display: Display): Roles {
  const shape = shapeOf(columns, rows);
  const named = (name: string | undefined, of: number[]) => of.find((c) => columns[c]!.name === name);
  const others = [...shape.label, ...shape.number];
  const all = display.chart === "bars" ? [...shape.label, ...shape.time, ...shape.number] : [...shape.time, ...others];
  const any = [...columns.keys()];
  const x = named(display.x, display.chart === "bars" ? any : all) ?? all[0] ?? -1;
  const overTime = shape.time.includes(x) && display.chart !== "bars";
  const split =
    !overTime || display.by === "-"
      ? -1
      : (named(
          display.by,
          any.filter((c) => c !== x),
        ) ?? splitOf(rows, shape, x, display));
  const free = shape.number.filter((c) => c !== x && c !== split);
  const chosen = named(display.y, shape.number);
  const most = display.chart === "number" || split >= 0 ? 1 : overTime ? 8 : display.chart === "bars" || shape.label.includes(x) ? 4 : 1;
  return {
    shape,
    x,
    split,
    overTime,
    y: chosen !== undefined ? [chosen] : free.length === 0 ? shape.number.slice(0, 1) : free.slice(0, most),
  };
}

// A point of a chart, by the result's columns: its bucket, and the value (as JSON) that its series or bar stands for.
export interface Picked {
  time?: { column: string; from: number; to: number };
  value?: { column: string; token: string };
}

export type Drawn =
  // `left` series have no line of their own. With a `calendar`, the times are those of its zone's clock.
  | {
      kind: "series";
      times: number[];
      stepMs: number;
      lines: (Line & Pick<Picked, "value">)[];
      left: number;
      addsUp: boolean;
      calendar?: Calendar;
      timeColumn: string;
      lastRowAt: number;
      isCut: boolean; // the result may go on after its last row
    }
  | { kind: "bars"; bars: (Bar & { of?: Picked["value"] })[]; measures: string[]; left: number } // `left` groups have no bar of their own
  | { kind: "number"; value: number }
  | { kind: "none"; why: string };

// What is known about a result beyond its rows.
export interface Asked {
  sql?: string;
  traits?: Traits; // in place of `sql`
  span?: [from: number, to: number]; // the times that it covers, up to the present
  truncated?: boolean;
}

// Whether a column is zero in a bucket without a row. Without an outline, only the names that the builder gives say so.
function isZeroWithoutRows(column: string, traits: Traits, rowCount: number): boolean {
  if (rowCount > rowsMax || traits.has_having || isAtLimit(traits, rowCount)) return false;
  return (
    traits.totals?.some(({ name }) => name === column) ?? (isCountOrSum(column) || /^(events|increase|(sum|distinct)_\w+)$/.test(column))
  );
}

const addsUpOverTime = (column: string, { totals }: Traits) =>
  (totals?.some((total) => total.name === column && total.adds_up) ?? (isCountOrSum(column) && !/distinct|hll_count/i.test(column))) ||
  /^(events|increase|sum_\w+)$/.test(column);

// The newest rows may be on their way. Only after this time does their absence mean that there are none.
export const quietAfterMs = (stepMs: number) => Math.max(3 * stepMs, 60_000);

// The axis, with the buckets that have no row.
function axisOf(own: number[], { bucket }: Column, calendar: Calendar | undefined, span: Asked["span"]) {
  const last = own.at(-1) ?? 0;
  const stepMs =
    calendar && own.length > 0
      ? bucketEnds(calendar, own).at(-1)! - last
      : (durationMs(bucket ?? "") ?? (own.length > 1 ? Math.min(...own.slice(1).map((t, i) => t - own[i]!)) : 60_000));
  const [from = Infinity, to = -Infinity] = span?.map((ms) => wallOf(ms, calendar?.zone ?? "UTC")) ?? [];
  const times = bucket
    ? withMissingTimes(own, stepMs, [from, to - last - stepMs > quietAfterMs(stepMs) ? to : last], calendar?.months)
    : withGuessedTimes(own);
  return { times, stepMs, lastRowAt: last };
}

const othersLabel = (count: number) => full(count, "others");

// Names the groups of a column. A text keeps its quotes if it is empty, or if it would look like another group, as "200" beside 200.
function labelsOf(read: string[][], column: number) {
  const tokens = new Set(read.map((r) => r[column]));
  return (token: string) => (plain(token) === "" || tokens.has(plain(token)) ? token : plain(token));
}

export function draw(
  columns: Column[],
  rows: string[],
  { x, y, split, overTime }: Roles,
  display: Display,
  barsMax: number,
  asked: Asked = {},
): Drawn {
  const first = y[0];
  if (first === undefined) return { kind: "none", why: "There is no numeric column to draw." };
  const read = rows.slice(0, rowsMax).map(cells);
  const calendar =
    x < 0
      ? undefined
      : calendarsOf(
          [columns[x]!],
          read.map((r) => [r[x]!]),
        )[0];
  if (!overTime) {
    const known = read.filter((r) => r[first] !== "null");
    if (known.length > 0 && (display.chart === "number" || (rows.length === 1 && x === first)))
      return { kind: "number", value: Number(known[0]![first]) };
    const labelOf = labelsOf(read, x);
    const othersOf = (r: string[]) => othersIn(plain(r[x]!));
    const shown = known.slice(0, Math.ceil(barsMax / y.length)),
      measures = y.map((c) => columns[c]!.name);
    const colors = colorsOf(measures);
    // Bars of one measure have one colour, unless their labels are statuses or levels.
    const ofLabels =
      y.length === 1 && /status|level|severity/i.test(columns[x]!.name)
        ? colorsOf(
            shown.map((r) => plain(r[x]!)),
            columns[x]!.name,
          )
        : [];
    // Rounded amounts, unless two that differ would then look the same.
    const formats = y.map((c) => {
      const rounded = (token: string) =>
        amount(token === "null" ? null : token, display.unit)
          .join(" ")
          .trim();
      const tokens = [...new Set(shown.map((r) => r[c]!))],
        exact = sideBySide(tokens.map(Number), display.unit ?? "");
      return new Set(tokens.map(rounded)).size === tokens.length
        ? rounded
        : (token: string) => exact(token === "null" ? null : Number(token));
    });
    const bars = shown.map((r, i) => {
      const [own, ...more] = y.map((c, m) => ({
        value: Number(r[c]) || 0,
        text: formats[m]!(r[c]!),
        color: ofLabels[i] ?? colors[m],
      }));
      if (othersOf(r)) return { ...own!, color: "line-strong", isRest: true, more, label: othersLabel(othersOf(r)) };
      return { ...own!, more, label: labelIn(calendar, plain(r[x]!)) ?? labelOf(r[x]!), of: { column: columns[x]!.name, token: r[x]! } };
    });
    return {
      kind: "bars",
      bars,
      measures,
      left: read.slice(bars.length).reduce((sum, r) => sum + (othersOf(r) || 1), rows.length - read.length),
    };
  }
  const traits = asked.traits ?? traitsOf(asked.sql ?? "");
  const points: Point[] = [];
  const labelOf = labelsOf(read, split);
  const tokens = new Map(split < 0 ? [] : read.map((r) => [labelOf(r[split]!), r[split]!]));
  for (const r of read) {
    const at = millis(plain(r[x]!));
    if (at === undefined) continue;
    for (const column of split >= 0 ? [first] : y)
      points.push({
        at: calendar ? wallOf(at, calendar.zone) : at,
        label: split >= 0 ? labelOf(r[split]!) : columns[column]!.name,
        value: r[column] === "null" ? null : Number(r[column]),
      });
  }
  // A LIMIT cuts off the newest rows only if the rows are in ascending order.
  const isCut =
    asked.truncated === true ||
    rows.length > rowsMax ||
    (isAtLimit(traits, rows.length) && points.length > 0 && points[0]!.at <= points.at(-1)!.at);
  const axis = axisOf(timesOf(points), columns[x]!, calendar, isCut ? undefined : asked.span);
  const zeros = y.map((c) => columns[c]!.name).filter((name) => !asked.truncated && isZeroWithoutRows(name, traits, rows.length));
  const { lines, twice } = linesOf(points, axis.times, (label) => zeros.includes(split >= 0 ? columns[first]!.name : label));
  if (twice) return { kind: "none", why: "Several rows have the same time. Group by time, or split by a column that distinguishes them." };
  // Nothing says whether the series can be added up: means and percentiles cannot.
  if (display.chart === "number" && lines.length > 1)
    return { kind: "none", why: "A number shows one series, and this result has several. Group by time only, or choose another chart." };
  const addsUp = y.every((column) => /^(sum_\w+|events|increase|count\(\*\))$/i.test(columns[column]!.name)); // over time
  const column = columns[split]?.name ?? "";
  // Maxima and means are ranked by their peak and minima by their trough, because a sum would favour series with more points.
  const measured = columns[first]!.name;
  const rankedBy = addsUpOverTime(measured, traits) ? "sum" : /^min(_|\(|$)/i.test(measured) ? "trough" : "peak";
  const others = Math.max(0, ...[...tokens.keys()].map(othersIn));
  const isChosen = (others > 0 || traits.chooses_series === true) && lines.length <= seriesCounts.at(-1)! + 1;
  const single = lines.filter((line) => !othersIn(line.label));
  const kept: Line[] = isChosen
    ? [...single, ...lines.filter((line) => othersIn(line.label)).map((line) => ({ ...line, label: othersLabel(others), color: 0 }))]
    : split >= 0
      ? largestEight(lines, rankedBy, display.chart === "columns")
      : lines;
  const ownMost = isChosen ? single.length : 8;
  const own = kept.slice(0, ownMost).sort(split >= 0 ? byLabel(column) : () => 0),
    colors = colorsOf(
      own.map((line) => line.label),
      column,
    );
  const colored = own.map((line, i) => ({
    ...line,
    color: colors[i],
    ...(split >= 0 && { isNamed: true, value: { column, token: tokens.get(line.label)! } }),
  }));
  return {
    kind: "series",
    ...axis,
    addsUp,
    isCut,
    ...(calendar && { calendar }),
    timeColumn: columns[x]!.name,
    lines: [...colored, ...kept.slice(ownMost)],
    left: isChosen ? others : Math.max(0, lines.length - 8),
  };
}
