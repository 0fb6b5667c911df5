// How a result is shown. Saved queries and dashboard tiles keep it as `display`; the SQL screen has it in its address.
import { sqlPath } from "../base/router.tsx";

export const charts = [
  ["line", "Lines"],
  ["columns", "Columns"],
  ["bars", "Bars"],
  ["number", "Number"],
  ["table", "Table"],
] as const;
export const refreshes = ["1s", "5s", "10s", "30s", "1m", "5m", "1h"];

export interface Display {
  chart?: (typeof charts)[number][0]; // by default chosen from the result's types
  x?: string; // names of columns
  y?: string;
  by?: string; // "-": do not split
  unit?: string;
  refresh?: string;
  warn_above?: number;
  stream?: string; // a saved search has only this and `search`
  search?: string; // the query string of the stream's address
}

export function displayOf(address: URLSearchParams): Display {
  const text = (name: string) => address.get(name) || undefined;
  const limit = Number(text("warn_above"));
  return {
    chart: address.get("view") === "chart" ? charts.find(([id]) => id === text("chart"))?.[0] : "table",
    x: text("x"),
    y: text("y"),
    by: text("by"),
    unit: text("unit"),
    refresh: /^[1-9]\d*[smhd]$/.test(text("refresh") ?? "") ? text("refresh") : undefined,
    warn_above: Number.isFinite(limit) ? limit : undefined,
  };
}

// The SQL screen with this statement, shown in this way.
export function displayPath(sql: string, display: Display | undefined) {
  const { chart, ...rest } = display ?? { chart: "table" };
  const given = Object.entries({ ...(chart !== "table" && { view: "chart", chart }), ...rest }).filter(([, value]) => value !== undefined);
  return sqlPath(sql) + given.map(([name, value]) => `&${name}=${encodeURIComponent(value!)}`).join("");
}
