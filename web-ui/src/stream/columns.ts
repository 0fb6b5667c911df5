// From the first values of a file or a stream to the columns that would read them. The server has the last word.
import { ident } from "../sql/ident.ts";
import { literal } from "./fields.ts";

export interface Candidate {
  label: string; // its header, or its path as people write it
  path?: string; // none: it is found by its name, or by its place in a file without a header
  values: string[];
  type: string; // proposed; one of `types`
}
export type DateOrder = "dmy" | "mdy";

export const types = [
  ["TEXT", "Text"], ["INTEGER", "Whole number"], ["REAL", "Number"], ["REAL FORMAT 'money'", "Money"], ["REAL FORMAT 'percent'", "Percentage"],
  ["TIMESTAMP", "Date or time"], ["TIMESTAMP FORMAT 'excel'", "Date as a serial number"], ["BOOLEAN", "True or false"], ["JSON", "JSON"],
] as const;

const isoTime = /^\d{4}-\d\d-\d\d([T ]\d\d?:\d\d[\d:.]*\s?(Z|[+-]\d\d(:?\d\d)?)?)?$/;
const localTime = /^(\d\d?)([./-])(\d\d?)\2(\d{4}|\d\d)(?:(,? )(\d\d?):(\d\d)(:\d\d)?(?:( ?)([AP]M))?)?$/i;
const number = /^[+-]?(0|[1-9]\d{0,17}|[1-9]\d{0,2}((,\d{3})+|(\.\d{3})+|([\u00a0\u202f']\d{3})+))([.,]\d+)?$/;
const currency = /\p{Sc}|\b(USD|EUR|GBP|CHF|JPY|CNY|INR|CAD|AUD|SEK|NOK|DKK|PLN|CZK|BRL)\b/u;

export const present = (values: string[]) => values.map((v) => v.trim()).filter((v) => !/^(|NULL|null|\\N|NA)$/.test(v));

export function typeOfTexts(texts: string[]): string {
  const values = present(texts);
  const all = (shape: RegExp) => values.every((v) => shape.test(v));
  const numbersWith = (mark: RegExp) => values.some((v) => mark.test(v)) && values.every((v) => number.test(v.replace(mark, "").replace(/[() ]/g, "")));
  if (values.length === 0) return "TEXT";
  if (all(/^-?(0|[1-9]\d{0,17})$/)) return "INTEGER";
  if (all(isoTime) || (all(localTime) && ordersOf(values).length > 0)) return "TIMESTAMP";
  if (all(number)) return "REAL";
  if (numbersWith(currency) || numbersWith(/^\((?=.*\)$)/)) return "REAL FORMAT 'money'";
  if (numbersWith(/%$/)) return "REAL FORMAT 'percent'";
  return all(/^(true|false)$/i) ? "BOOLEAN" : "TEXT";
}

// Those among the values that begin with a day or a month.
export const localTimes = (values: string[]) => present(values).filter((v) => localTime.test(v));

// The orders in which all of these dates can be read. Dates with points have the day first.
export function ordersOf(values: string[]): DateOrder[] {
  const parts = localTimes(values).map((v) => localTime.exec(v)!);
  const fits = (day: number, month: number) => parts.every((p) => Number(p[day]) >= 1 && Number(p[day]) <= 31 && Number(p[month]) >= 1 && Number(p[month]) <= 12);
  const orders: DateOrder[] = fits(1, 3) ? ["dmy"] : [];
  return fits(3, 1) && !(orders.length > 0 && parts.some((p) => p[2] === ".")) ? [...orders, "mdy"] : orders;
}

// The FORMAT of dates such as the first one. "": the server needs none.
export function timeFormat(values: string[], order: DateOrder): string {
  const [, , mark, , year, gap, hour, , seconds, space, half] = localTime.exec(localTimes(values)[0] ?? "") ?? [];
  if (!mark || (mark === "." && order === "dmy" && year!.length === 4)) return "";
  const day = [...(order === "dmy" ? ["%d", "%m"] : ["%m", "%d"]), year!.length === 4 ? "%Y" : "%y"].join(mark);
  return hour ? `${day}${gap}${half ? "%I" : "%H"}:%M${seconds ? ":%S" : ""}${half ? `${space}%p` : ""}` : day;
}

const months = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(" ");
// A date with its month in words, so that a wrong order shows.
export function dateInWords(value: string, order: DateOrder): string {
  const [, first, , second, year] = localTime.exec(value) ?? [];
  if (!first) return value;
  const [day, month] = order === "dmy" ? [first, second] : [second, first];
  return `${Number(day)} ${months[Number(month) - 1] ?? `(month ${month}?)`} ${year}`;
}

// Names for SQL that differ from each other and from `taken`, whatever the letter case.
export function namesOf(candidates: Candidate[], taken: string[]): string[] {
  const used = new Set(taken.map((name) => name.toLowerCase()));
  return candidates.map(({ label, path }) => {
    const stem = !path ? label : label.replace(/(?<=[a-z])(?=[A-Z])/g, "_").toLowerCase().replace(/[^\p{L}\p{M}\p{N}]+/gu, "_").replace(/^_|_$/g, "").slice(0, 60).replace(/^(?=\d|$)/, "c");
    let name = stem;
    for (let n = 2; used.has(name.toLowerCase()); n++) name = `${stem}_${n}`;
    used.add(name.toLowerCase());
    return name;
  });
}

export function columnSql({ path, values }: Candidate, name: string, type: string, order: DateOrder, zone: string): string {
  const format = type === "TIMESTAMP" ? timeFormat(values, order) : "";
  const clauses = [format && `FORMAT ${literal(format)}`, zone && type.startsWith("TIMESTAMP") && `ZONE ${literal(zone)}`, path && path !== `$.${name}` && `FROM ${literal(path)}`];
  return [ident(name), type, ...clauses.filter(Boolean)].join(" ");
}
