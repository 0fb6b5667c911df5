// Which events of a stream the address asks for: filters, a time range, and the columns to show.
import { millis } from "../format.ts";
import { query, setQuery } from "../router.tsx";
import { type Field, literal } from "./fields.ts";

export const ages = ["5m", "1h", "24h", "7d", "all"] as const;
export const ageNow = () => ages.find((a) => a === query.value.get("range")) ?? "1h";
// from_ms= or to_ms= of the address; undefined where that is no time, as if it were not there.
export const timeNow = (name: "from_ms" | "to_ms") => millis(Number(query.value.get(name) ?? NaN));

export const chips = () => query.value.getAll("where");
export const addChip = (condition: string) => setQuery({ where: [...new Set([...chips(), condition])] });
export const allOf = (conditions: string[]) => conditions.map((c) => (conditions.length > 1 ? `(${c})` : c)).join(" AND ");
export const whereOf = (conditions: string[]) => (conditions.length > 0 ? ` WHERE ${allOf(conditions)}` : "");

// The range that is selected in the histogram; empty: none.
export function selection(): string[] {
  const bound = (op: string, ms: number | undefined) => (ms === undefined ? [] : [`_append_time ${op} ${literal(new Date(ms).toISOString())}`]);
  return [...bound(">=", timeNow("from_ms")), ...bound("<=", timeNow("to_ms"))];
}
// The range that the histogram shows.
export const histogramRange = () => (ageNow() === "all" ? [] : [`_append_time >= ago('${ageNow()}')`]);

export function shownOf(fields: Field[]): Field[] {
  const chosen = query.value.getAll("column").flatMap((name) => fields.filter((f) => f.name === name));
  return chosen.length > 0 ? chosen : fields.filter((f) => f.isUsual);
}
export function toggleColumn(fields: Field[], field: Field) {
  const shown = shownOf(fields);
  const next = fields.filter((f) => shown.includes(f) !== (f === field));
  setQuery({ column: next.map((f) => f.name), view: next.length === 0 ? "json" : undefined });
}
