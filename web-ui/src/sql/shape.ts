// What a result's columns are to a picture, by their types and values. The picture itself is loaded when one is shown.
import { cells, isNumber } from "./answer.ts";
import type { Column } from "./catalog.ts";

export interface Shape {
  time: number[]; // columns, by what their values are
  number: number[];
  label: number[];
}

const looksLikeTime = /^"\d{4}-\d\d-\d\dT\d\d:\d\d/;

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
