// From a result and the way it should be shown to what is drawn: series over time, bars, or one number.
import { bucketEnds, type Calendar, labelIn, wallOf } from "../calendar.ts";
import { amount, millis } from "../format.ts";
import { plain } from "../json.ts";
import type { Bar } from "../ui/bars.tsx";
import type { Line } from "../ui/chart.tsx";
import { largestEight, linesOf, type Point } from "../ui/lines.ts";
import { cells } from "./answer.ts";
import type { Column } from "./catalog.ts";
import type { Display } from "./display.ts";
import { calendarsOf, type Shape, shapeOf } from "./shape.ts";

const rowsMax = 20_000;

// Which columns play which part, by their places. -1: none.
export interface Roles {
  shape: Shape;
  x: number;
  y: number[];
  split: number;
  overTime: boolean;
}

// The column whose values tell apart the rows of one time, if one is needed and does.
function splitOf(rows: string[], s: Shape, x: number): number {
  const read = rows.slice(0, 2000).map(cells);
  if (new Set(read.map((r) => r[x])).size === read.length) return -1;
  const candidates = [...s.label, ...(s.number.length > 1 ? s.number : [])];
  return candidates.find((c) => new Set(read.map((r) => `${r[x]} ${r[c]}`)).size === read.length) ?? -1;
}

// A name in `display` that does not fit this result is ignored: it was meant for another statement.
export function rolesOf(columns: Column[], rows: string[], display: Display): Roles {
  const shape = shapeOf(columns, rows);
  const named = (name: string | undefined, of: number[]) => of.find((c) => columns[c]!.name === name);
  const others = [...shape.label, ...shape.number];
  const all = display.chart === "bars" ? [...shape.label, ...shape.time, ...shape.number] : [...shape.time, ...others];
  const x = named(display.x, all) ?? all[0] ?? -1;
  const overTime = shape.time.includes(x) && display.chart !== "bars";
  const split = !overTime || display.by === "-" ? -1 : named(display.by, others) ?? splitOf(rows, shape, x);
  const free = shape.number.filter((c) => c !== x && c !== split);
  const chosen = named(display.y, shape.number);
  const many = overTime && split < 0 && display.chart !== "number";
  return { shape, x, split, overTime, y: chosen !== undefined ? [chosen] : free.length === 0 ? shape.number.slice(0, 1) : free.slice(0, many ? 8 : 1) };
}

export type Drawn =
  // `left` series have no line of their own. With a `calendar`, the times are those of its zone's clock.
  | { kind: "series"; times: number[]; stepMs: number; lines: Line[]; left: number; addsUp: boolean; calendar?: Calendar }
  | { kind: "bars"; bars: Bar[]; left: number } // `left` rows have no bar
  | { kind: "number"; value: number }
  | { kind: "none"; why: string };

export function draw(columns: Column[], rows: string[], { x, y, split, overTime }: Roles, display: Display, barsMax: number): Drawn {
  const first = y[0];
  if (first === undefined) return { kind: "none", why: "There is no numeric column to draw." };
  const read = rows.slice(0, rowsMax).map(cells);
  const calendar = x < 0 ? undefined : calendarsOf([columns[x]!], read.map((r) => [r[x]!]))[0];
  if (!overTime) {
    const known = read.filter((r) => r[first] !== "null");
    if (known.length > 0 && (display.chart === "number" || (rows.length === 1 && x === first))) return { kind: "number", value: Number(known[0]![first]) };
    const bars = known.slice(0, barsMax).map((r) => ({ label: labelIn(calendar, plain(r[x]!)) ?? plain(r[x]!), value: Number(r[first]), text: amount(r[first]!, display.unit).join(" ").trim() }));
    return { kind: "bars", bars, left: rows.length - bars.length };
  }
  const points: Point[] = [];
  for (const r of read) {
    const at = millis(plain(r[x]!));
    if (at === undefined) continue;
    for (const column of split >= 0 ? [first] : y)
      points.push({ at: calendar ? wallOf(at, calendar.zone) : at, label: split >= 0 ? plain(r[split]!) : columns[column]!.name, value: r[column] === "null" ? null : Number(r[column]) });
  }
  const { times, lines, twice } = linesOf(points);
  if (twice) return { kind: "none", why: "Several rows have the same time. Group by time, or split by a column that distinguishes them." };
  // Nothing says whether the series can be added up: means and percentiles cannot.
  if (display.chart === "number" && lines.length > 1) return { kind: "none", why: "A number shows one series, and this result has several. Group by time only, or choose another chart." };
  const stepMs = calendar && times.length > 0 ? bucketEnds(calendar, times).at(-1)! - times.at(-1)! : times.length > 1 ? Math.min(...times.slice(1).map((t, i) => t - times[i]!)) : 60_000;
  const addsUp = y.every((column) => /^(sum_\w+|events|count\(\*\))$/i.test(columns[column]!.name)); // over time
  return { kind: "series", times, stepMs, addsUp, ...(calendar && { calendar }), lines: split >= 0 ? largestEight(lines, display.chart === "columns") : lines, left: Math.max(0, lines.length - 8) };
}
