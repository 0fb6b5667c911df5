// The colour of a series, as the name of a token. It follows from the label, so a series looks the same in every chart.
// Only errors are red.
import { levelOf, levels } from "../events/levels.ts";

const neutral = ["c1", "c2", "c3", "c4", "c5", "c6", "c7", "c8"];
const [reds, ambers, greens] = [
  ["red1", "red2", "red3", "red4"],
  ["amber1", "amber2", "amber3", "amber4"],
  ["green1", "green2", "green3"],
];
const ofLevels = { fatal: "s4", error: "red1", warn: "amber1", info: "c1", debug: "line-strong", trace: "c3" };
const usual: Record<string, string> = {
  200: "green1",
  201: "green2",
  204: "green3",
  304: "c1",
  404: "amber1",
  401: "amber2",
  400: "amber3",
  500: "red1",
  503: "red2",
  502: "red3",
  p50: "c5",
  p90: "c3",
  p95: "c1",
  p99: "c4",
};

const isError = (label: string) =>
  /(^|[^a-z])(errors?|fail(ed|ures?|s)?|fatal|5xx)($|[^a-z])/i.test(label) && !/(^|[^a-z])(no|not|non|without)[^a-z]/i.test(label);
const hashOf = (label: string) => [...label].reduce((hash, c) => (hash * 31 + c.codePointAt(0)!) % 65_521, 7);

// The colours that a label can have, the best first. `column`: the one that the label is a value of.
function choicesOf(label: string, column: string): string[] {
  const status = /status|code/i.test(column) ? /^([1-5])(\d\d|xx)$/.exec(label)?.[1] : undefined;
  const level = /level|severity/i.test(column) ? levelOf(label) : undefined;
  const family =
    status === "5" || isError(label) ? reds : status === "4" ? ambers : status === "2" || /^(ok|success)$/i.test(label) ? greens : neutral;
  const first = level ? ofLevels[level] : status || /^p\d\d$/.test(label) ? usual[label] : family === neutral ? undefined : family[0];
  return [...(first ? [first] : []), ...family.map((_, i) => family[(hashOf(label) + i) % family.length]!)];
}

// A label whose first choice was taken keeps the colour that it got instead.
const given = new Map<string, string>();
const givenMost = 2000;

export function colorsOf(labels: string[], column = ""): string[] {
  if (!column && labels.length === 1) return [isError(labels[0]!) ? "red1" : "c1"];
  if (given.size > givenMost) given.clear();
  const choices = labels.map((label) => choicesOf(label, column));
  const colors: string[] = [];
  labels.forEach((label, i) => {
    const before = given.get(label);
    if (before && choices[i]!.includes(before) && !colors.includes(before)) colors[i] = before;
  });
  labels.forEach((label, i) => {
    colors[i] ??= choices[i]!.find((color) => !colors.includes(color)) ?? choices[i]![0]!;
    if (!given.has(label)) given.set(label, colors[i]!);
  });
  return colors;
}

// The order of a legend and a stack, which must not change with the values. The worst level and status are on top.
export function byLabel(column: string) {
  const rank = (label: string) => (/level|severity/i.test(column) ? levels.indexOf(levelOf(label)!) : 0);
  return (a: { label: string }, b: { label: string }) =>
    rank(b.label) - rank(a.label) || a.label.localeCompare(b.label, "en", { numeric: true });
}

// Guesses from a chart's title, which includes its filter. A negated term such as -error does not count.
export function isAboutErrors(title: string): boolean {
  const words = title.replace(/(^|\s)-\S+/g, "");
  return isError(words.replace(/(status\w*|code)\s*(:|:?>=?|=)\s*5[\dx*]+/i, "5xx"));
}
export const isBetterLow = (title: string, unit = "") =>
  isAboutErrors(title) || /^(ms|s|seconds)$/.test(unit) || /\b(latency|duration|lag|p9\d)/i.test(title);
