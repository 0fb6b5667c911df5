// The cells of one row of the live list. Rows are reused, so this sets text and never makes markup.
import { dayMs, wallLabel } from "../base/calendar.ts";
import { clock, day } from "../base/format.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { excerpt, setMarked, setMarkedInView } from "../ui/marked.tsx";
import { type Field, fitsAsSent, isConverted, labelOf, membersOf, pathsOf, sentIn, shortText, wholeText } from "./fields.ts";
import { levelOf } from "./levels.ts";
import type { ListEvent } from "./stored.ts";

export interface Layout {
  shown: Field[]; // empty: the event as JSON
  hidden: Set<string>; // paths that the last column leaves out
  constants: Map<string, string | undefined>; // by path: values that it leaves out of a log, such as the only host
  computed: Field[]; // those whose values the rows need from the server
  hasDays: boolean; // the event time is only a day
  level: Field | undefined; // of a log
  message: Field | undefined;
  isTimeInMessage: boolean;
  hits: RegExp | undefined; // what the filter searches for
}

const lineChars = 600;

export function hasEventDays({ settings, columns }: StreamInfo, all: Field[]): boolean {
  const column = columns.find((c) => c.name === settings["event_time"]);
  return !settings["event_clock"] && !column?.zone && all.some((f) => f.hasDays && f.path === column?.path);
}

export const layoutOf = (info: StreamInfo, all: Field[], shown: Field[], hits: RegExp | undefined): Layout => ({
  shown: [...shown.filter((f) => !f.isMessage), ...shown.filter((f) => f.isMessage)],
  hits,
  hasDays: hasEventDays(info, all),
  level: all.find((f) => f.isLevel),
  message: all.find((f) => f.isMessage),
  isTimeInMessage: info.columns.some(
    (c) => c.name === info.settings["event_time"] && !c.path.startsWith("$") && c.path.includes(" MATCH "),
  ),
  hidden: new Set([...shown, ...all.filter((f) => f.isIdentity)].flatMap(pathsOf)),
  constants: new Map(shown.some((f) => f.isMessage) ? all.map((f) => [f.path, f.constant]) : []),
  computed:
    shown.length === 0 ? [] : all.filter((f) => (f.isComputed && f.isLevel) || (shown.includes(f) && (f.isComputed || isConverted(f)))),
});

// Leaves out the time and the level at the start of a text line, or of its pattern, because they have columns of their own.
export function withoutPrefix(text: string, { isTimeInMessage, level, shown }: Layout): string {
  const rest = isTimeInMessage
    ? text.replace(/^\[?(\d{4}[-/]\d\d[-/]\d\d[T ][\d:.,]+(Z|[+-][\d:]+)?|(<\*>[/ ,]){0,4}<\*>)\]?\s+/, "")
    : text;
  const word =
    level &&
    !level.path.startsWith("$") &&
    shown.includes(level) &&
    rest
      .slice(0, 100)
      .match(/\b[A-Z]{4,8}\b|(?<=\[)[a-z]{4,6}(?=\])/g)
      ?.find(levelOf);
  return word ? rest.replace(new RegExp(`^(.{0,100}?\\s)??(\\[${word} *\\]|${word}):?\\s+(- )?`), "$1") : rest;
}

// The grid's tracks, and the least width that they need.
export function tracksOf({ shown }: Layout) {
  const width = (f: Field, chars: number) =>
    Math.ceil(Math.max(chars * 7.4 + (f.isMeasure ? 48 : 4), Math.min(f.name.length, 21) * 7.4 + 22));
  // The first long text shrinks until half of its values fit. Later ones shrink further, before a column leaves the screen.
  const firstLong = shown.find((f) => f.isLong);
  const least = (f: Field) =>
    f.isMessage
      ? 320
      : f.isLevel
        ? width(f, 7)
        : width(f, (isLog ? f.kind === "text" : f.isLong && f !== firstLong) ? Math.min(f.charsLeast, 12) : f.charsLeast);
  // A message takes all the room that is left, and without one the long texts share it.
  const isLog = shown.some((f) => f.isMessage);
  const most = (f: Field) =>
    f.isLevel
      ? `${least(f)}px`
      : (isLog ? f.isMessage : f.isLong)
        ? "12fr"
        : `${width(f, isLog ? Math.min(f.chars, f.isIdentity ? 9 : 18) : f.chars)}px`;
  const tracks =
    shown.length === 0
      ? "172px 104px minmax(0, 1fr)"
      : `172px ${shown.map((f) => `minmax(${least(f)}px, ${most(f)})`).join(" ")} ${isLog ? "96px" : "minmax(92px, 1fr)"}`;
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
  return [
    cell("t"),
    ...shown.map((f) =>
      f.isLevel
        ? cell("s level")
        : f.isIdentity
          ? cell("s id")
          : f.kind === "number"
            ? cell(f.isMeasure ? "n measure" : "n", f.name)
            : cell(f.isMessage ? "s said" : "s"),
    ),
    cell("r"),
  ];
}

export function fillCells(cells: HTMLElement[], layout: Layout, e: ListEvent) {
  const { shown, hidden, constants, hasDays, hits } = layout;
  const [row, ms] = [cells[0]!.parentElement!, e.timestamp_ms];
  cells[0]!.textContent = hasDays && ms % dayMs === 0 ? wallLabel(ms, "day") : `${day(ms)} ${clock(ms)}`;
  row.classList.toggle("tombstone", e.isTombstone === true);
  if (shown.length === 0) {
    cells[1]!.textContent = `${e.partition}:${e.offset}`;
    setMarked(cells[2]!, e.isTombstone ? "tombstone" : excerpt(e.value, hits, lineChars), hits);
    return;
  }
  const members = membersOf(e.value);
  const sent = (field: Field) => sentIn(e.value, members, field);
  // A level that the server has no name for is shown as it was sent.
  const tokenIn = (field: Field) =>
    isConverted(field) && (field.kind === "time" || fitsAsSent(field, sent(field)))
      ? sent(field)
      : e.computed?.get(field.sql)?.replace(/^null$/, "") || sent(field);
  const rest = [...members]
    .filter(([path, token]) => !hidden.has(path) && constants.get(path) !== token && !shown.some((f) => path.startsWith(`${f.path}.`)))
    .slice(0, 20);
  let restCell = cells.at(-1)!;
  shown.forEach((field, i) => {
    const token = tokenIn(field);
    const line = () =>
      excerpt(field.isMessage ? withoutPrefix(wholeText(token), layout) : wholeText(token), hits, lineChars)
        .replace(/\s*\n\s*/g, " ↵ ")
        .replace(/\s/g, " ");
    const isMisfit = isConverted(field) && token !== "null" && e.computed?.get(field.sql) === "null";
    const text = isMisfit
      ? "NULL"
      : token === "null"
        ? (field.fallback ?? "")
        : field.isLevel
          ? shortText(token).toUpperCase()
          : field.isMessage || field.isLong
            ? line()
            : shortText(token);
    const cell = cells[i + 1]!;
    (field.isMessage || field.kind === "number" ? setMarked : setMarkedInView)(cell, text, hits);
    if (isConverted(field)) {
      cell.classList.toggle("unfit", isMisfit);
      cell.title = isMisfit ? `The event has ${shortText(token, 80)}, which does not fit this column.` : "";
    }
    if (isMisfit) rest.unshift([field.path, token]);
    // In a log, the other fields follow the message and get the room that it leaves.
    if (field.isMessage) restCell = cell.appendChild(Object.assign(document.createElement("span"), { className: "r" }));
    if (field.isMeasure) cell.classList.toggle("missing", text === "" || Number.isNaN(Number(text)));
    if (field.isMeasure) cell.style.setProperty("--share", String(Math.min(Math.abs(Number(text)) / (field.high || Infinity), 1) || 0));
  });
  const isPlain = members.size === 0 && !shown.some((f, i) => f.isMessage || cells[i + 1]!.textContent === e.value);
  const others = isPlain
    ? excerpt(e.value, hits, lineChars)
    : rest.map(([path, token]) => `${labelOf(path)}=${shortText(token, 80)}`).join("  ");
  (restCell === cells.at(-1) ? setMarkedInView : setMarked)(restCell, e.isTombstone ? "tombstone" : others, hits);
  row.dataset["level"] = (layout.level && levelOf(shortText(tokenIn(layout.level)))) ?? "";
}
