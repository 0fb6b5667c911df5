// The cells of one row of the live list. Rows are reused, so this sets text and never makes markup.
import { clock, millis } from "../format.ts";
import type { LiveEvent } from "../live.ts";
import { type Field, labelOf, membersOf, shortText, tokenAt } from "./fields.ts";

export interface Layout {
  shown: Field[]; // empty: the event as JSON
  hidden: Set<string>; // paths that the last column leaves out
}

export const layoutOf = (all: Field[], shown: Field[]): Layout => ({ shown, hidden: new Set([...shown, ...all.filter((f) => f.isIdentity)].map((f) => f.path)) });

// The grid's tracks, and the least width that they need.
export function tracksOf({ shown }: Layout) {
  const widths = shown.map((f) => Math.ceil(Math.max(f.chars, Math.min(f.name.length + 3.5, 24)) * 7.4) + (f.isMeasure ? 48 : 4));
  const tracks = shown.length === 0 ? "112px 104px minmax(0, 1fr)" : `112px ${widths.map((px) => `${px}px`).join(" ")} minmax(0, 1fr)`;
  return { "--tracks": tracks, "--least": `${widths.reduce((sum, px) => sum + px + 16, 240)}px` };
}

export function makeCells({ shown }: Layout): HTMLElement[] {
  const cell = (name: string, label?: string) => {
    const span = document.createElement("span");
    span.className = name;
    if (label) span.dataset["name"] = label;
    return span;
  };
  if (shown.length === 0) return ["t", "o", "v"].map((name) => cell(name));
  return [cell("t"), ...shown.map((f) => (f.kind === "number" ? cell(f.isMeasure ? "n measure" : "n", f.name) : cell("s"))), cell("r")];
}

export function fillCells(cells: HTMLElement[], { shown, hidden }: Layout, e: LiveEvent) {
  cells[0]!.textContent = clock(millis(e.append_time) ?? 0);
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
