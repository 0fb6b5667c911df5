// The SQL that the page writes for people: the items of a SELECT, and a view that counts.
import { ident, quote } from "../base/ident.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import type { Field } from "./fields.ts";
import { declaredTimeSql } from "./scope.ts";

// What is computed for each group; without a field, the number of events.
export interface Measure {
  of?: Field;
  how: "avg" | "sum" | "hll";
}
export const events: Measure = { how: "sum" };
const measureWords = { avg: "mean", sum: "sum", hll: "unique" };
export const measureLabel = ({ of, how }: Measure) =>
  of ? `${measureWords[how]}${how === "hll" ? " values" : ""} of ${of.name}` : "events";
// A member of an undeclared stream may be a number in some events and text in others.
export const numberSql = (f: Pick<Field, "sql" | "isDeclared">) =>
  f.isDeclared ? f.sql : `iif(typeof(${f.sql}) = 'text', NULL, ${f.sql})`;
export const measureSql = ({ of, how }: Measure) => (of ? `${how}(${how === "hll" ? of.sql : numberSql(of)})` : "count(*)");

export const columnName = (name: string) =>
  name
    .normalize("NFD")
    .replace(/\p{M}/gu, "")
    .replace(/\W+/g, "_")
    .replace(/^_+|_+$/g, "")
    .replace(/^(?=\d|$)/, "c");
const measureItem = (m: Measure) => `${measureSql(m)} AS ${m.of ? `${measureWords[m.how]}_${columnName(m.of.name)}` : "events"}`;
export const fieldItem = (f: Field) => (f.isDeclared ? f.sql : `${f.sql} AS ${ident(columnName(f.name))}`);

// The time of an event for a chart: its event time, else the first time that it has, else its arrival.
export function timeSql(info: StreamInfo, fields: Field[]): string {
  const { event_time: declared, undeclared } = info.settings;
  const field = fields.find((f) => f.kind === "time" && f.isIdentity) ?? fields.find((f) => f.kind === "time");
  if (declared && !undeclared) return declaredTimeSql(info);
  if (declared && fields.some((f) => f.path === info.columns.find((c) => c.name === declared)?.path))
    return `coalesce(${ident(String(declared))}, _append_time)`;
  return !field ? "_append_time" : field.isDeclared ? field.sql : `epoch_ms(${field.sql})`;
}

export const windowSizes = ["10s", "1m", "10m", "1h", "1d"];
export const viewName = (stream: string, by: Field | undefined) => `${stream}_${by ? `by_${columnName(by.name)}` : "totals"}`.slice(0, 240);
export function viewSql(
  name: string,
  stream: string,
  window: string,
  where: string,
  by: Field | undefined,
  measure: Measure,
  zone = "UTC",
): string {
  const items = ["window_start", ...(by ? [fieldItem(by)] : []), measureItem(events), ...(measure.of ? [measureItem(measure)] : [])];
  return `CREATE MATERIALIZED VIEW ${ident(name)} AS\nSELECT ${items.join(", ")}\nFROM TUMBLE(${ident(stream)}, ${window})${window === "1d" && zone !== "UTC" ? ` ZONE ${quote(zone)}` : ""}${where.replace(" WHERE", "\nWHERE")}\nGROUP BY window_start${by ? `, ${by.isDeclared ? by.sql : ident(columnName(by.name))}` : ""}`;
}
