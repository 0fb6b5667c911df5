// The parameters of SQL. A tile has :from and :to for the dashboard's time range, and :name for each variable.
import { quote } from "../base/ident.ts";

export type Values = Map<string, string | string[] | null>;

// Comments, strings, quoted names and casts are matched first, so that a colon in them is left alone.
export const skipped = /--[^\n]*|\/\*[^]*?\*\/|'(?:''|[^'])*'|"(?:""|[^"])*"|`[^`]*`|::/.source;
const replaced = (sql: string, what: RegExp, by: (found: string) => string) =>
  sql.replace(new RegExp(`${skipped}|${what.source}`, "gi"), (all, found: string | undefined) => (found === undefined ? all : by(found)));
export const parameterName = "[\\w\\u0080-\\uffff]+"; // as the server reads it
export const eachName = (sql: string, by: (name: string) => string) => replaced(sql, new RegExp(`:(${parameterName})`), by);

export function namesIn(sql: string): string[] {
  const names: string[] = [];
  eachName(sql, (name) => String(names.push(name)));
  return names;
}
export const usesRange = (sql: string) => namesIn(sql).some((name) => name === "from" || name === "to");
// Whether the range selects whole windows. `columns` are further columns that hold the times of windows.
export const usesWindows = (sql: string, columns: string[] = []) =>
  [...sql.matchAll(/(?:"([^"]+)"|(\w+))(?:\s+AS TIMESTAMP\))?\s*(?:\bBETWEEN|[<>]=?)\s*:(?:from|to)\b/gi)].some(
    ([, quoted, name = quoted]) => ["window_start", "window_end", ...columns].some((one) => one.toLowerCase() === name!.toLowerCase()),
  );

// The range is written as text. Without the cast, greatest(:from, ago('7d')) or :to - :from would not read it as a time.
const typed = (name: string, value: string) => (name === "from" || name === "to" ? `CAST(${value} AS TIMESTAMP)` : value);

// For a link to another screen. A list stands for its values in IN (:name), and for their JSON array anywhere else.
export const withLiterals = (sql: string, values: Values) =>
  replaced(sql, new RegExp(`(\\bIN\\s*\\(\\s*:${parameterName}|:${parameterName})`), (found) => {
    const [before = "", name = ""] = found.split(":"),
      value = values.get(name);
    if (value === undefined) return found;
    if (Array.isArray(value)) return before + (before ? value.map(quote).join(", ") : quote(JSON.stringify(value)));
    return before + typed(name, value === null ? "NULL" : quote(value));
  });

// The statement with the dashboard's range in place of its own `>= ago('1h')`. One with several different spans compares them, and stays as it is.
export function followingRange(sql: string): { sql: string; span: string } | undefined {
  const spans = new Set<string>();
  const since = /(?<![<>-])>=?\s*(ago\('\d+[smhdw]'\)|date\(ago\('\d+[smhdw]'\) AT TIME ZONE '[^']*'\))(?!\s*[-+*/|])/;
  const ranged = replaced(sql, since, (age) => (spans.add(age.split("'")[1]!), "BETWEEN :from AND :to"));
  // The last argument of otel_delta() is the start of the range.
  const next = /\botel_delta\(/i.test(sql)
    ? replaced(ranged, /\), ago\('(\d+[smhdw])'\)\)/, (span) => (spans.add(span), "), :from)"))
    : ranged;
  return spans.size === 1 && replaced(next, /\b(ago|now)\(/, () => "") === next ? { sql: next, span: [...spans][0]! } : undefined;
}
