// When events came: a bar a bucket, from the server's time index (no event is read). Drag over it, or move along it with
// the arrows, to read from there.
import { useSignal } from "@preact/signals";
import { useRef } from "preact/hooks";
import { get, useResource } from "../api.ts";
import { ago, clock, day, full, withUnit, zoneName } from "../format.ts";
import { useKeys } from "../keys.ts";
import { query, setQuery } from "../router.tsx";
import { Choice, plainly } from "../ui/choice.tsx";
import { Failed, Loading } from "../ui/states.tsx";
import { Status } from "../ui/values.tsx";
import { ageNow, ages, timeNow } from "./scope.ts";

interface Answer {
  from_ms: number;
  to_ms: number;
  bucket_ms: number;
  buckets: { from_ms: number; events: number }[];
  events: number;
  exact: boolean;
  granularity_ms: number;
  untimed: number;
  last?: number; // when the newest event came, of a stream that is silent
}

const buckets = 80;
const histogramPath = (stream: string) => `/v1/streams/${encodeURIComponent(stream)}/histogram`;
const silentMs = 60_000;
const newestIn = (a: Answer) => a.buckets.findLast((b) => b.events > 0);
const msOf: Record<string, number> = { "5m": 300_000, "1h": 3_600_000, "24h": 86_400_000, "7d": 604_800_000 };

// `since`: when the stream was made; there is nothing to show from before.
export function Histogram({ stream, since }: { stream: string; since: number | undefined }) {
  const born = useSignal(since);
  born.value = since;
  const quietSince = useRef<number | undefined>(undefined);
  const found = useResource(async (s) => {
    if (born.value === undefined) return undefined;
    const old = Date.now() - born.value;
    // The first minute is shown whole: all that came at once would be a bar as wide as the page.
    const age = old < 60_000 ? "1m" : old < (msOf[ageNow()] ?? 0) ? "all" : ageNow();
    // It ends now, by the server's clock: without `to` it would end at the last event, and a silent stream would look busy.
    const a = await get<Answer>(`${histogramPath(stream)}?${age === "all" ? "" : `from=${age}&`}to=0s&buckets=${buckets}`, { signal: s });
    const newest = newestIn(a);
    if (newest && a.to_ms - newest.from_ms < silentMs) return a;
    // Without `to`, the answer ends just behind the last event.
    if (newest || quietSince.current === undefined) {
      const b = await get<Answer>(`${histogramPath(stream)}?${newest ? `from=${newest.from_ms}&` : ""}buckets=1`, { signal: s });
      quietSince.current = b.events > 0 ? b.to_ms - 1 : undefined;
    }
    return { ...a, last: quietSince.current };
  }, 5_000);
  const a = found.data.value;
  const from = timeNow("from_ms");
  const isComparing = query.value.has("compare") && from === undefined;
  return (
    <section class="panel histogram" aria-label="Events over time">
      <div class="panel-head">
        <h2>Events over time</h2>
        <span class="dim num">
          {a && <>{full(a.events, "events")}{a.exact ? "" : `, times accurate to ${Math.round(a.granularity_ms / 1000)} s`}{a.untimed > 0 && `; ${full(a.untimed)} older ones have no arrival time any more`}</>}
        </span>
        {a?.last !== undefined && a.to_ms - a.last >= silentMs && <Status tone="warn">Last event {ago(a.last, a.to_ms)}</Status>}
        <span class="spring" />
        <button type="button" class="button small" aria-pressed={isComparing} title="Compare the last 10 minutes with the time before. Drag over the bars to compare another range." onClick={() => setQuery({ compare: isComparing ? undefined : "10m", from_ms: undefined, to_ms: undefined }, { replace: false })}>What changed?</button>
        <Choice name="Time range" keys="t" of={plainly(ages)} now={ageNow()} set={(age) => setQuery({ range: age === "1h" ? undefined : age })} />
      </div>
      {a ? <Bars a={a} chosen={from === undefined ? undefined : [from, timeNow("to_ms") ?? Infinity]} /> : found.error.value ? <Failed problem={found.error.value} what="The histogram" /> : <Loading rows={2} />}
    </section>
  );
}

function Bars({ a, chosen }: { a: Answer; chosen: [number, number] | undefined }) {
  const at = useSignal<number | undefined>(undefined);
  const drag = useSignal<[number, number] | undefined>(undefined);
  const box = useRef<HTMLDivElement>(null);
  const n = a.buckets.length;
  // Beside a burst, such as a past that was loaded, all else would be a flat line: what is far above most bars is cut.
  const some = a.buckets.map((b) => b.events).filter((n) => n > 0).sort((x, y) => x - y);
  const high = some.at(-1) ?? 0;
  const far = 10 * (some[Math.floor(some.length * 0.75)] ?? 0);
  const top = high > far ? 1.25 * some.findLast((n) => n <= far)! : high;
  const end = (i: number) => Math.min(a.buckets[i]!.from_ms + a.bucket_ms, a.to_ms);
  const indexOf = (e: PointerEvent) => {
    const r = box.current!.getBoundingClientRect();
    return Math.min(Math.max(Math.floor(((e.clientX - r.left) / r.width) * n), 0), n - 1);
  };
  const readTime = (from: number, to: number) => setQuery({ from: undefined, from_ms: String(Math.round(from)), to_ms: String(Math.round(to)) }, { replace: false });
  const read = (i: number, j = i) => readTime(a.buckets[Math.min(i, j)]!.from_ms, end(Math.max(i, j)));
  // From one stretch of time to the next: as long as the chosen one, or a tenth of what is shown. The first one ends with the
  // newest event, however long ago that was; after it comes live.
  const go = (by: number) => {
    const width = chosen && Number.isFinite(chosen[1]) ? chosen[1] - chosen[0] : Math.max((a.to_ms - a.from_ms) / 10, 1000);
    const newest = newestIn(a);
    const from = (chosen?.[0] ?? (newest ? Math.min(newest.from_ms + a.bucket_ms, a.to_ms) : a.to_ms)) + by * width;
    if (from >= (newest?.from_ms ?? a.to_ms)) setQuery({ from: undefined, from_ms: undefined, to_ms: undefined }, { replace: false });
    else if (from + width > a.from_ms) readTime(from, from + width);
  };
  useKeys([
    { keys: "[", about: "earlier events", run: () => go(-1) },
    { keys: "]", about: "later events, then live", run: () => go(1) },
  ]);
  const now = drag.value ? Math.max(...drag.value) : at.value;
  const say = (i: number) => `${day(a.buckets[i]!.from_ms)} ${clock(a.buckets[i]!.from_ms, { withMs: a.bucket_ms < 2000 })} ${zoneName()}: ${full(a.buckets[i]!.events, "events")}`;
  const isIn = (i: number) => {
    if (drag.value) return i >= Math.min(...drag.value) && i <= Math.max(...drag.value);
    return chosen !== undefined && end(i) > chosen[0] && a.buckets[i]!.from_ms < chosen[1];
  };
  if (n === 0) return <p class="pad dim">No events yet.</p>;
  return (
    <>
      <div
        class="bars"
        ref={box}
        role="slider"
        tabIndex={0}
        aria-label="Events by time of arrival: arrows move, Enter reads from there"
        aria-valuemin={0}
        aria-valuemax={n - 1}
        aria-valuenow={now ?? n - 1}
        aria-valuetext={say(now ?? n - 1)}
        onPointerDown={(e) => {
          const i = indexOf(e);
          drag.value = [i, i];
          box.current!.setPointerCapture(e.pointerId);
        }}
        onPointerMove={(e) => {
          const i = indexOf(e);
          if (drag.value) drag.value = [drag.value[0], i];
          else at.value = i;
        }}
        onPointerUp={() => {
          const d = drag.value;
          drag.value = undefined;
          if (d) read(...d);
        }}
        onPointerCancel={() => (drag.value = undefined)}
        onPointerLeave={() => !drag.value && (at.value = undefined)}
        onKeyDown={(e) => {
          const by = { ArrowLeft: -1, ArrowRight: 1, PageUp: -10, PageDown: 10 }[e.key];
          if (by !== undefined) at.value = Math.min(Math.max((at.value ?? n - 1) + by, 0), n - 1);
          else if (e.key === "Enter") read(at.value ?? n - 1, n - 1);
          else return;
          e.preventDefault();
          e.stopPropagation();
        }}
      >
        {a.buckets.map((b, i) => (
          <i key={b.from_ms} class={`${isIn(i) ? "in" : ""} ${now === i ? "at" : ""} ${b.events > top ? "cut" : ""}`} style={{ height: `${b.events === 0 ? 0 : Math.min(100, Math.max(3, (b.events / top) * 100))}%` }} />
        ))}
      </div>
      <div class="bars-foot num dim">
        <span>{day(a.from_ms)} {clock(a.from_ms, { withMs: false })}</span>
        <span>{now === undefined ? high === 0 ? "no events in this time" : `highest bar: ${withUnit(high, "events")}${high > top ? ", cut off" : ""}` : say(now)}</span>
        <span>now, {clock(a.to_ms, { withMs: false })} {zoneName()}</span>
      </div>
    </>
  );
}
