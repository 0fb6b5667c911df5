// The node's own past, /v1/metrics/history, and its present, a point a second over the WebSocket.
import { signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { get } from "./api.ts";
import { listen } from "./live.ts";

export interface Series {
  name: string;
  unit: string;
  help: string;
  values: (number | null)[];
}
export interface History {
  times: number[]; // epoch ms
  stepMs: number;
  series: Map<string, Series>;
}

export const spans = {
  "5m": { ms: 300_000, step: "1s", everyMs: 2_000 },
  "1h": { ms: 3_600_000, step: "10s", everyMs: 10_000 },
  "24h": { ms: 86_400_000, step: "5m", everyMs: 60_000 },
} as const;
export type Span = keyof typeof spans;

// What was before the node started is left out; of a node younger than a shorter span, that one is asked for: it has
// more points.
export async function loadHistory(span: Span, names: string[], abort?: AbortSignal): Promise<History> {
  const path = historyPath(span, names);
  const a = await get<{ from_ms: number; step_ms: number; series: Series[] }>(path, { signal: abort });
  const length = a.series[0]?.values.length ?? 0;
  let first = 0;
  while (first < length && a.series.every((s) => s.values[first] === null)) first++;
  const shorter = span === "24h" ? "1h" : span === "1h" ? "5m" : undefined;
  if (shorter && (length - first) * a.step_ms < spans[shorter].ms) return loadHistory(shorter, names, abort);
  return {
    stepMs: a.step_ms,
    times: Array.from({ length: length - first }, (_, i) => a.from_ms + (first + i) * a.step_ms),
    series: new Map(a.series.map((s) => [s.name, { ...s, values: s.values.slice(first) }])),
  };
}
export const historyPath = (span: Span, names: string[]) =>
  `/v1/metrics/history?from=${span}&step=${spans[span].step}${names.length ? `&series=${names.join(",")}` : ""}`;

// The newest point, for as long as somebody uses it.
const present = signal<Map<string, number | null> | undefined>(undefined);
// A series now. Without a WebSocket it is the end of `past`, whose last point may not be filled yet.
export const now = (name: string, past?: History) =>
  (present.value
    ? present.value.get(name)
    : past?.series
        .get(name)
        ?.values.slice(-3)
        .filter((v) => v !== null)
        .at(-1)) ?? null;
let users = 0;
let stop: (() => void) | undefined;

export function usePresent() {
  useEffect(() => {
    if (users++ === 0) {
      let names: string[] = [];
      let given = 0;
      const s = listen(
        { topic: "metrics" },
        {
          subscribed: (m) => {
            given = 0;
            names = (m["series"] as unknown as { name: string }[]).map((x) => (typeof x === "string" ? x : x.name));
          },
          away: () => (present.value = undefined),
          point: (_, values) => {
            present.value = new Map(names.map((n, i) => [n, values[i] ?? null]));
            if (++given % 60 === 0) s.credit(60);
          },
        },
        120,
      );
      stop = s.close;
    }
    return () => {
      if (--users > 0) return;
      stop?.();
      present.value = undefined;
    };
  }, []);
}
