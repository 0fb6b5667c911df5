// Files of a result: every value is the text that the server sent, except that CSV is for spreadsheets.
import { calendarOf, labelIn } from "../base/calendar.ts";
import { unquote } from "../base/json.ts";
import type { Column } from "../base/schema.ts";
import { save } from "../ui/save.ts";
import { apart, cells } from "./answer.ts";
import type { Result } from "./run.ts";

export type Format = "csv" | "ndjson" | "json";
const types = { csv: "text/csv", ndjson: "application/x-ndjson", json: "application/json" };

// RFC 4180, as ?format=excel: NULL is nothing, the empty text is "".
// Text that a spreadsheet would run as a formula, or change as a number, gets an apostrophe in front.
function csvText(given: string): string {
  const text = /^ *[=+\-@\t\r\n]|^(0\d+|\d{16,}|\d+[eE]\d+)$/.test(given) ? `'${given}` : given;
  const plain = text !== "" && !/[",;\t\r\n]/.test(text) && !text.startsWith(" ") && !text.endsWith(" ");
  return plain ? text : `"${text.replaceAll('"', '""')}"`;
}
function csvValue(token: string): string {
  if (token === "null") return "";
  if (token.startsWith('"')) return csvText(unquote(token));
  return token.startsWith("{") || token.startsWith("[") ? csvText(token) : token;
}

// `values`: each as JSON.
export const csvLine = (values: string[]) => `${values.length === 1 && values[0] === "null" ? '""' : values.map(csvValue).join(",")}\r\n`;

// The start of a day, a month or a year becomes its date in the zone where it was cut. As a UTC time, it could have another date.
function withDates(columns: Column[]) {
  const calendars = columns.map((c) => (c.bucket ? calendarOf(c, []) : undefined));
  return (token: string, c: number) => {
    const calendar = calendars[c];
    const date = calendar && calendar.unit !== "minute" && token.startsWith('"') && labelIn({ ...calendar, unit: "day" }, unquote(token));
    return date ? `"${date}"` : token;
  };
}

export function* parts({ columns, rows }: Pick<Result, "columns" | "rows">, format: Format): Generator<string> {
  const names = apart(columns).map((c) => c.name);
  const keys = names.map((name) => JSON.stringify(name));
  const dated = withDates(columns);
  if (format === "csv") yield `\uFEFF${names.map(csvText).join(",")}\r\n`;
  if (format === "json") yield "[";
  for (let i = 0; i < rows.length; i++) {
    const values = cells(rows[i]!);
    if (format === "csv") yield csvLine(values.map(dated));
    else {
      const object = `{${values.map((v, c) => `${keys[c]}:${v}`).join(",")}}`;
      yield format === "ndjson" ? `${object}\n` : `${i > 0 ? "," : ""}\n${object}`;
    }
  }
  if (format === "json") yield "\n]\n";
}

export function download(result: Pick<Result, "columns" | "rows">, format: Format, name: string) {
  const blocks: Blob[] = [];
  let block: string[] = [];
  for (const part of parts(result, format)) {
    block.push(part);
    if (block.length === 5000) {
      blocks.push(new Blob(block));
      block = [];
    }
  }
  save(new Blob([...blocks, ...block], { type: types[format] }), `${name}.${format}`);
}
