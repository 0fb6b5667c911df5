// What a result's columns are to a picture, by their types and values. The picture itself is loaded when one is shown.
import { type Calendar, calendarOf } from "../base/calendar.ts";
import { plain } from "../base/json.ts";
import type { Column } from "../base/schema.ts";
import { cells, isNumber } from "./answer.ts";

export interface Shape {
  time: number[]; // columns, by what their values are
  number: number[];
  label: number[];
}

const looksLikeTime = /^"\d{4}-\d\d-\d\d("$|T\d\d:\d\d)/;

// By the first rows, for each column whose values stand for days.
export function calendarsOf(columns: Column[], rows: string[][]): (Calendar | undefined)[] {
  return columns.map((c, i) =>
    calendarOf(
      c,
      rows
        .map((r) => r[i]!)
        .filter((v) => v !== "null")
        .map((v) => (v.length < 40 ? plain(v) : "")),
    ),
  );
}

export function shapeOf(columns: Column[], rows: string[]): Shape {
  const shape: Shape = { time: [], number: [], label: [] };
  const sample = rows.slice(0, 200).map(cells);
  columns.forEach((c, i) => {
    const values = sample.map((r) => r[i]!).filter((v) => v !== "null");
    if (values.length === 0) return;
    if (c.type === "TIMESTAMP" || values.every((v) => looksLikeTime.test(v))) shape.time.push(i);
    else if (values.every(isNumber)) shape.number.push(i);
    else if (values.every((v) => !/^[[{]/.test(v))) shape.label.push(i);
  });
  return shape;
}

export const isDrawable = (s: Shape) => s.number.length > 0;

// Turns a column's name into words: sum_net_sales and sum(net_sales) become "sum of net sales".
const inWords = (name: string) =>
  name
    .replace(/^count\(\*\)$/i, "count")
    .replace(/^(sum|mean|avg|min|max)(?:_(\w+)|\((\w+)\))$/i, "$1 of $2$3")
    .replace(/^avg /i, "mean ")
    .replaceAll("_", " ");

// Returns a chart's title, such as "Sum of sales by country". `values` and `by` are places of columns.
export function titleOf(columns: Column[], values: number[], by: number[], isOverTime: boolean): string {
  const names = (places: number[]) =>
    places
      .map((i) => inWords(columns[i]!.name))
      .join(", ")
      .replace(/, (?=[^,]*$)/, " and ");
  const title =
    values.length === 0
      ? names([...columns.keys()])
      : names(values) + (by.length > 0 ? ` by ${names(by)}` : isOverTime ? " over time" : "");
  return title.charAt(0).toUpperCase() + title.slice(1);
}
