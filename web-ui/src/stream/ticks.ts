// Round values for the axes of the histogram.
import { dayMs } from "../base/calendar.ts";

export const mondayMs = 4 * dayMs; // the first Monday of 1970
const stepsMs = [
  1,
  2,
  5,
  10,
  20,
  50,
  100,
  200,
  500,
  ...[1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10_800, 21_600, 43_200].map((s) => s * 1000),
  dayMs,
  2 * dayMs,
  7 * dayMs,
  14 * dayMs,
];
const ticksMost = 8;

// The least round number that is at least `n`, and whose half is whole.
export function roundUp(n: number): number {
  const unit = 10 ** Math.floor(Math.log10(Math.max(n, 1)));
  return [1, 1.2, 1.6, 2, 3, 4, 5, 6, 8, 10].map((times) => Math.round(times * 10) * (unit / 10)).find((top) => top >= n && top % 2 === 0)!;
}

// Round times from `from` to `to`, with their labels. All times are those of a wall clock, written as if they were UTC.
export function timeTicks(from: number, to: number, leastMs: number): [wall: number, label: string][] {
  const stepMs = stepsMs.find((ms) => ms >= leastMs && (to - from) / ms <= ticksMost);
  const ticks: [number, string][] = [];
  if (stepMs) {
    const origin = stepMs % (7 * dayMs) === 0 ? mondayMs : 0;
    for (let at = Math.ceil((from - origin) / stepMs) * stepMs + origin; at <= to; at += stepMs) {
      const text = new Date(at).toISOString();
      ticks.push([at, at % dayMs === 0 ? text.slice(0, 10) : text.slice(11, stepMs < 1000 ? 23 : stepMs < 60_000 ? 19 : 16)]);
    }
    return ticks;
  }
  const months = [1, 2, 3, 6, 12, 24, 60, 120, 240, 600, 1200].find((n) => (to - from) / (n * 31 * dayMs) <= ticksMost) ?? 12_000;
  for (let month = Math.floor((new Date(from).getUTCFullYear() * 12) / months) * months; ; month += months) {
    const at = new Date(0).setUTCFullYear(0, month);
    if (!(at <= to)) return ticks;
    if (at >= from) ticks.push([at, new Date(at).toISOString().slice(0, months < 12 ? 7 : 4)]);
  }
}
