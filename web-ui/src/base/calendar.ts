// Columns whose values stand for days, months or years. Their labels must not move with the viewer's zone.
import { millis, minutesAheadIn } from "./format.ts";
import { place, zone } from "./prefs.ts";
import type { Column } from "./schema.ts";

export const dayMs = 86_400_000;

export interface Calendar {
  unit: "year" | "month" | "day" | "minute"; // minutes only for local times, which have no zone
  zone: string; // on whose clock the values are read
  isZoned: boolean; // its days differ from zone to zone, unlike dates
  months: number; // of a bucket; or else its milliseconds, if those are known
  ms: number;
}

// The name of the zone in which the page shows times.
export const shownZone = () => (zone.value === "utc" ? "UTC" : place.value || Intl.DateTimeFormat().resolvedOptions().timeZone);

// What the zone's clock shows at a time, as if it were UTC, and back.
export const wallOf = (ms: number, name: string) => ms + Math.round(minutesAheadIn(name, ms) * 60_000);
export const instantOf = (wall: number, name: string) => {
  const near = 2 * wall - wallOf(wall, name);
  return wall - (wallOf(near, name) - near);
};

export const isDate = (text: string) => /^\d{4}-\d\d-\d\d$/.test(text);
const unitsMs: Record<string, number> = { s: 1000, m: 60_000, h: 3_600_000, d: dayMs, w: 7 * dayMs };

// `values`: some of the column's, without nulls. Returns nothing if they are instants.
export function calendarOf({ type, bucket, time_zone, local }: Column, values: string[]): Calendar | undefined {
  const [, count, unit] = /^(\d+)(mo|[smhdw])$/.exec(bucket ?? "") ?? [];
  const [months, ms] = unit === "mo" ? [Number(count), 0] : [0, Number(count ?? 0) * (unitsMs[unit ?? ""] ?? 0)];
  const cut = { zone: time_zone ?? "UTC", isZoned: time_zone !== undefined, months, ms };
  if (months > 0) return { unit: months % 12 === 0 ? "year" : "month", ...cut };
  if (ms > 0 && ms % dayMs === 0) return { unit: "day", ...cut };
  if (bucket || local) return time_zone ? undefined : { unit: "minute", ...cut };
  const areDays = values.every((text) => isDate(text) || (type === "TIMESTAMP" && text.endsWith("T00:00:00.000Z")));
  return areDays && values.length > 0 ? { unit: "day", ...cut } : undefined;
}

const labelChars = { year: 4, month: 7, day: 10, minute: 16 };
export const wallLabel = (wall: number, unit: Calendar["unit"]) =>
  new Date(wall).toISOString().slice(0, labelChars[unit]).replace("T", " ");

// Returns the label of a value. Nothing: it is not a time, or the column only seemed to have days.
export function labelIn(calendar: Calendar | undefined, text: string): string | undefined {
  const ms = millis(text);
  if (!calendar || ms === undefined) return undefined;
  const hasSize = calendar.months + calendar.ms > 0;
  if (!hasSize && calendar.unit === "minute") return text.replace("T", " ").replace(/Z$/, "");
  if (!hasSize && ms % dayMs !== 0) return undefined;
  return wallLabel(wallOf(ms, calendar.zone), calendar.unit);
}

// Returns where buckets end, for their starts on the zone's clock. Without a known size, a day's bar reaches the next.
export function bucketEnds({ months, ms }: Calendar, starts: number[]): number[] {
  const stepMs = ms || Math.min(starts.length > 1 ? Infinity : dayMs, ...starts.slice(1).map((start, i) => start - starts[i]!));
  return starts.map((start) => (months > 0 ? new Date(start).setUTCMonth(new Date(start).getUTCMonth() + months) : start + stepMs));
}
