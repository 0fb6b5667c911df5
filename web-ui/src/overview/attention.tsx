// What needs attention: a sentence and a button for each thing.
import { useSignal } from "@preact/signals";
import { ident, quote, rows, useResource } from "../api.ts";
import * as f from "../format.ts";
import { type History, now, spans } from "../history.ts";
import { type Lagging, slowness } from "../lag.ts";
import { Link, viewPath } from "../router.tsx";
import type { StreamRow } from "../streams.ts";
import { Icon, type IconName } from "../ui/icons.tsx";
import { spanNow } from "../ui/span.tsx";

interface Item {
  icon: IconName;
  subject: string;
  text: string;
  button: string;
  to: string;
}

// A connector that is retrying or has stopped, or an alert that fires.
export interface Fault {
  kind: "sink" | "source" | "alert";
  name: string;
  state: string;
  message: string | null;
}

// The built-in alerts that are left out repeat what the overview finds by itself.
export const loadFaults = (signal: AbortSignal) => rows<Fault>(`SELECT 'sink' AS kind, name, state, error AS message FROM sys.sinks WHERE state IN ('retrying', 'stopped')
UNION ALL SELECT 'source', name, state, error FROM sys.sources WHERE state IN ('retrying', 'stopped')
UNION ALL SELECT 'alert', name || coalesce(' for ' || object, ''), state, message FROM sys.alerts WHERE state = 'firing' AND silenced_until IS NULL
  AND name NOT IN ('sys.connector_failing', 'sys.dead_letters', 'sys.late_events', 'sys.view_lag', 'sys.view_stopped')`, { signal });

export const stateInWords = ({ state }: Fault) => (state === "stopped" ? "has stopped" : `is ${state}`);

// Cuts a long message, at the end of a word if one is near.
const shortened = (message: string) => (message.length <= 200 ? message : `${message.slice(0, 200).replace(/\s\S{0,30}$/, "")}…`);

function itemOf(fault: Fault): Item {
  const text = `${stateInWords(fault)}${fault.message ? `: ${shortened(fault.message)}` : "."}`;
  if (fault.kind === "alert") return { icon: "bell", subject: fault.name, text, button: "Show alerts", to: "/alerts" };
  return { icon: "warn", subject: fault.name, text, button: `Show the ${fault.kind}`, to: "/connectors" };
}

const shownMax = 5;
const streamsAsked = 5; // for their dead letters: a query each

async function deadLetters(stream: string, signal: AbortSignal): Promise<Item[]> {
  const span = spanNow();
  const sql = `SELECT count(*) AS n, max(message) AS example FROM ${ident(`${stream}_dead_letters`)} WHERE received_at >= ago(${quote(span)}) AND id NOT IN (SELECT id FROM sys.resent WHERE stream = ${quote(stream)}) GROUP BY reason ORDER BY 1 DESC`;
  const item = (text: string): Item[] => [{ icon: "dead", subject: stream, text, button: "Show dead letters", to: `/dead-letters?stream=${encodeURIComponent(stream)}` }];
  const reasons = await rows<{ n: number; example: string }>(sql, { signal, timeoutMs: 2000 }).catch(() => undefined);
  if (!reasons) return item("has dead letters.");
  const n = reasons.reduce((sum, r) => sum + r.n, 0);
  return n === 0 ? [] : item(`got ${f.full(n, "dead letters")} in the last ${f.period(spans[span].ms).replace(/^1 /, "")}. Example: ${shortened(reasons[0]!.example)}`);
}

// Seconds until the disk is full at the pace of `history`; nothing if it does not fill, or it is too early to say.
export function diskFullInS(history: History | undefined): number | undefined {
  const free = history?.series.get("disk_free_bytes")?.values.filter((v): v is number => v !== null) ?? [];
  const passedS = ((free.length - 1) * (history?.stepMs ?? 0)) / 1000;
  return passedS >= 240 && free[0]! > free.at(-1)! ? (free.at(-1)! * passedS) / (free[0]! - free.at(-1)!) : undefined;
}

export const isDiskLow = (history: History | undefined) => (now("disk_free_bytes", history) ?? Infinity) < 1024 ** 3 || (diskFullInS(history) ?? Infinity) < 6 * 3600;

// `isWhole`: the dead letters have been looked at.
export function useAttention(streams: StreamRow[], views: Lagging[], faults: Fault[], history: History | undefined): { items: Item[]; isWhole: boolean } {
  const withDead = streams.filter((s) => s.dead_lettered > 0).sort((a, b) => b.dead_lettered - a.dead_lettered);
  const asked = useSignal("");
  asked.value = withDead.slice(0, streamsAsked).map((s) => s.name).sort().join(" ");
  const dead = useResource(async (signal) => (await Promise.all(asked.value.split(" ").filter(Boolean).map((name) => deadLetters(name, signal)))).flat(), 30_000);
  const items: Item[] = [];
  if (isDiskLow(history)) items.push({ icon: "warn", subject: "The disk", text: "will soon be full, and ingest stops then. Free some space or lower RETAIN.", button: "Show the largest streams", to: "/streams?sort=-bytes" });
  items.push(...faults.map(itemOf));
  for (const v of views) {
    const why = slowness(v);
    if (why) items.push({ icon: "warn", subject: v.name, text: `${why}.`, button: "Show the view", to: viewPath(v.name, v.state === "live" ? "windows" : "") });
  }
  items.push(...withDead.slice(0, streamsAsked).flatMap((s) => dead.data.value?.filter((item) => item.subject === s.name) ?? []));
  if (withDead.length > streamsAsked) items.push({ icon: "dead", subject: f.full(withDead.length, "streams"), text: "have dead letters.", button: "Show these streams", to: "/streams?only=dead" });
  for (const v of views.filter((v) => Number(v.late) > Number(v.seen) / 1000))
    items.push({ icon: "clock", subject: v.name, text: `missed ${f.percent(Number(v.late), Number(v.seen))} of its events, which arrived after their window closed.`, button: "Show late rows", to: viewPath(v.name, "late") });
  return { items, isWhole: dead.data.value !== undefined };
}

export function Attention({ items }: { items: Item[] }) {
  const showsAll = useSignal(false);
  if (items.length === 0) return null;
  return (
    <section class="panel attention" aria-label="Needs attention">
      <div class="panel-head">
        <h2>Needs attention</h2>
        <span class="dim num">{items.length}</span>
        <span class="spring" />
        {items.length > shownMax && <button type="button" class="button quiet small" onClick={() => (showsAll.value = !showsAll.value)}>{showsAll.value ? "Show fewer" : "Show all"}</button>}
      </div>
      <ul>
        {items.slice(0, showsAll.value ? undefined : shownMax).map((item) => (
          <li key={`${item.to} ${item.subject}`}>
            <Icon name={item.icon} />
            <span><b>{item.subject}</b> {item.text}</span>
            <Link to={item.to} class="button small">{item.button}</Link>
          </li>
        ))}
      </ul>
    </section>
  );
}
