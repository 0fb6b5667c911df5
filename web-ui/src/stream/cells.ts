// The cells of one row of the live list. Rows are reused, so this sets text and never makes markup.
import { clock, day, millis } from "../format.ts";
import type { StreamInfo } from "./about.tsx";
import { type Field, labelOf, membersOf, shortText, tokenAt } from "./fields.ts";
import type { ListEvent } from "./stored.ts";

export interface Layout {
  shown: Field[]; // empty: the event as JSON
  hidden: Set<string>; // paths that the last column leaves out
  timePath: string | undefined; // where an event has its time; none: its arrival counts
}

export const layoutOf = (info: StreamInfo, all: Field[], shown: Field[]): Layout => ({
  shown,
  hidden: new Set([...shown, ...all.filter((f) => f.isIdentity)].map((f) => f.path)),
  timePath: info.columns.find((c) => c.name === info.settings["event_time"])?.path,
});

// An event that came live has only its bytes. A time that the server may read in its own way is shown as it was sent.
function timeOf(e: ListEvent, path: string | undefined): string {
  const show = (ms: number) => `${day(ms)} ${clock(ms)}`;
  if (e.time !== undefined) return show(e.time);
  const token = path?.startsWith("$") ? tokenAt(e.value, path) : undefined;
  const arrival = millis(e.append_time) ?? 0;
  if (token === undefined || token === "null") return path === undefined ? show(arrival) : `arrived ${clock(arrival)}`;
  const n = Number(token); // its size says its unit
  const ms = millis(n >= 1e8 ? n / (n < 1e11 ? 1e-3 : n < 1e14 ? 1 : n < 1e17 ? 1e3 : 1e6) : /^"(\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d))"$/.exec(token)?.[1]);
  return ms === undefined ? shortText(token) : show(ms);
}

// The grid's tracks, and the least width that they need.
export function tracksOf({ shown }: Layout) {
  const width = (f: Field, chars: number) => Math.ceil(Math.max(chars * 7.4 + (f.isMeasure ? 48 : 4), Math.min(f.name.length + 3, 24) * 7.4 + 4));
  // Long texts are shortened before a column leaves the screen.
  const least = (f: Field) => width(f, f.kind === "text" ? Math.min(f.chars, f.isIdentity ? 9 : 12) : f.chars);
  const tracks = shown.length === 0 ? "172px 104px minmax(0, 1fr)" : `172px ${shown.map((f) => `minmax(${least(f)}px, ${width(f, f.chars)}px)`).join(" ")} minmax(92px, 1fr)`;
  return { "--tracks": tracks, "--least": `${shown.reduce((sum, f) => sum + least(f) + 12, 316)}px` };
}

export function makeCells({ shown }: Layout): HTMLElement[] {
  const cell = (name: string, label?: string) => {
    const span = document.createElement("span");
    span.className = name;
    if (label) span.dataset["name"] = label;
    return span;
  };
  if (shown.length === 0) return ["t", "o", "v"].map((name) => cell(name));
  return [cell("t"), ...shown.map((f) => (f.isIdentity ? cell("s id") : f.kind === "number" ? cell(f.isMeasure ? "n measure" : "n", f.name) : cell("s"))), cell("r")];
}

export function fillCells(cells: HTMLElement[], { shown, hidden, timePath }: Layout, e: ListEvent) {
  cells[0]!.textContent = timeOf(e, timePath);
  if (shown.length === 0) {
    cells[1]!.textContent = `${e.partition}:${e.offset}`;
    cells[2]!.textContent = e.value.length > 600 ? `${e.value.slice(0, 600)}…` : e.value;
    return;
  }
  const members = membersOf(e.value);
  shown.forEach((field, i) => {
    const token = members.get(field.path) ?? tokenAt(e.value, field.path) ?? "null";
    const text = token === "null" ? (field.fallback ?? "") : shortText(token);
    const cell = cells[i + 1]!;
    cell.textContent = text;
    if (field.isMeasure) cell.style.setProperty("--share", String(Math.min(Math.abs(Number(text)) / (field.high || Infinity), 1) || 0));
  });
  const rest = [...members].filter(([path]) => !hidden.has(path) && !shown.some((f) => path.startsWith(`${f.path}.`))).slice(0, 20);
  cells.at(-1)!.textContent = rest.map(([path, token]) => `${labelOf(path)}=${shortText(token, 80)}`).join("  ");
}
