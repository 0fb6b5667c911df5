// The events that match the filter, by event time: a bar for each bucket of the time range. Dragging over the bars narrows
// the range, and so do the arrows and Enter.
import { untracked, useSignal } from "@preact/signals";
import { useRef } from "preact/hooks";
import { sql, useResource } from "../api.ts";
import { dayMs, instantOf, shownZone, wallLabel, wallOf } from "../calendar.ts";
import { ago, clock, day, durationMs, full, noun, period, withUnit, zoneName } from "../format.ts";
import { useKeys } from "../keys.ts";
import { literal } from "./fields.ts";
import { query, setQuery } from "../router.tsx";
import { Loading } from "../ui/states.tsx";
import { Status } from "../ui/values.tsx";
import { serverNow } from "../views.ts";
import type { StreamInfo } from "./about.tsx";
import { ageNow, areDays, chips, eventTimeSql, isNarrowed, narrow, partsOf, setAge, timeNow, unionOf } from "./scope.ts";

interface Counts {
  from: number; // the range, with both of its ends
  to: number;
  zone: string; // in which the buckets are cut
  hasDays: boolean; // the times stand for days
  start: number; // of the first bucket, on that zone's clock
  bucketMs: number;
  buckets: number[];
  newest: number | undefined; // event time in the range, whatever the filter
  tookMs: number;
}

const bucketsMost = 120;
const silentMs = 60_000;
const sizesMs = [1, 5, 20, 100, 500, ...[1, 2, 5, 10, 30, 60, 120, 300, 600, 1800, 3600, 7200, 21_600, 43_200].map((s) => s * 1000)];

function bucketMsFor(spanMs: number) {
  const days = Math.ceil(spanMs / bucketsMost / dayMs);
  // Weeks would begin on a Monday, and everything else in 1970.
  return sizesMs.find((ms) => spanMs / ms <= bucketsMost) ?? (days % 7 === 0 ? days + 1 : days) * dayMs;
}

// The ends of the range do not depend on the filter, so that one sees when its events began.
async function count(info: StreamInfo, signal: AbortSignal): Promise<Counts> {
  const began = performance.now();
  const [all, matching] = [partsOf(info, []), partsOf(info, chips())];
  const ageMs = isNarrowed() ? undefined : durationMs(ageNow(info));
  const [since, until] = [ageMs ? serverNow() - ageMs : timeNow("from_ms"), timeNow("to_ms")];
  const ends = await sql(unionOf(all, ({ time, from }) => `SELECT epoch_ms(min(${time})), epoch_ms(max(${time})) ${from}`), { signal });
  const times = ends.rows.flat().filter((t) => t !== null).map(Number).sort((a, b) => a - b);
  const newest = times.at(-1);
  const hasDays = await areDays(info, eventTimeSql(info), times, signal);
  const last = until ?? (since === undefined && newest !== undefined ? newest : Math.max(serverNow(), newest ?? -Infinity));
  // At least a minute: all that came at once would be a bar as wide as the page.
  const first = since ?? Math.min(times[0] ?? last, last - (hasDays ? 0 : 60_000));
  const bucketMs = Math.max(bucketMsFor(last - first), hasDays ? dayMs : 0);
  // Short buckets are the same in most zones, and are counted faster without one.
  const zone = hasDays || (bucketMs <= 3_600_000 && (wallOf(last, shownZone()) - last) % bucketMs === 0) ? "UTC" : shownZone();
  const { rows } = await sql(unionOf(matching, ({ time, from }) => `SELECT bucket(${time}, '${bucketMs}ms'${zone === "UTC" ? "" : `, ${literal(zone)}`}), count(*) ${from} GROUP BY 1`), { signal });
  const start = Math.floor(wallOf(first, zone) / bucketMs) * bucketMs;
  const buckets = new Array<number>(Math.max(Math.floor((wallOf(last, zone) - start) / bucketMs), 0) + 1).fill(0);
  // What has arrived between the two queries can lie outside. It counts in the nearest bar until the next look.
  for (const [at, n] of rows) buckets[Math.min(Math.max(Math.floor((wallOf(Date.parse(String(at)), zone) - start) / bucketMs), 0), buckets.length - 1)]! += Number(n);
  return { from: first, to: last, zone, hasDays, start, bucketMs, buckets, newest, tookMs: performance.now() - began };
}

// Its parent gives it a new key whenever the range or the filter changes.
export function Histogram({ info }: { info: StreamInfo }) {
  // Counting may take a twentieth of the time.
  const found = useResource((signal) => untracked(() => count(info, signal)), (c) => Math.max(5_000, 20 * (c?.tookMs ?? 0)));
  const [c, problem] = [found.data.value, found.error.value];
  const events = c?.buckets.reduce((sum, n) => sum + n, 0);
  const isComparing = query.value.has("compare");
  return (
    <section class="panel histogram" aria-label="Events over time">
      <div class="panel-head">
        <h2>Events over time</h2>
        {c && <span class="dim num" data-fact="matching"><b>{full(events)}</b> {noun(events, "events")}{chips().length > 0 && (events === 1 ? " matches" : " match")}</span>}
        {c?.newest !== undefined && !isNarrowed() && serverNow() - c.newest >= silentMs && <Status tone="off">Newest event {ago(c.newest, serverNow())}</Status>}
        <span class="spring" />
        {events === 0 && (isNarrowed() || ageNow(info) !== "all") && <button type="button" class="button small" onClick={() => setAge("all")}>Search all time</button>}
        <button type="button" class="button small" aria-pressed={isComparing} title={`Compare ${isNarrowed() ? "this time range with the time around it" : "the last 10 minutes with the time before"}`} onClick={() => setQuery({ compare: isComparing ? undefined : "1" }, { replace: false })}>What changed?</button>
      </div>
      {problem && <p class="pad warn-text wrap-text" role="alert">Counting failed: {problem.detail}{problem.code.includes("time") && ". Choose a shorter time range."}</p>}
      {c ? <Bars c={c} /> : !problem && <Loading rows={2} />}
    </section>
  );
}

function Bars({ c }: { c: Counts }) {
  const at = useSignal<number | undefined>(undefined);
  const drag = useSignal<[number, number] | undefined>(undefined);
  const box = useRef<HTMLDivElement>(null);
  const n = c.buckets.length;
  // Beside a burst, such as a past that was loaded, all else would be a flat line: what is far above most bars is cut.
  const some = c.buckets.filter((n) => n > 0).sort((x, y) => x - y);
  const high = some.at(-1) ?? 0;
  const far = 10 * (some[Math.floor(some.length * 0.75)] ?? 0);
  const top = high > far ? 1.25 * some.findLast((n) => n <= far)! : high;
  const startOf = (i: number) => Math.max(instantOf(c.start + i * c.bucketMs, c.zone), c.from);
  const indexOf = (e: PointerEvent) => {
    const r = box.current!.getBoundingClientRect();
    return Math.min(Math.max(Math.floor(((e.clientX - r.left) / r.width) * n), 0), n - 1);
  };
  const read = (i: number, j: number) => narrow(startOf(Math.min(i, j)), Math.min(startOf(Math.max(i, j) + 1) - 1, timeNow("to_ms") ?? Infinity));
  // A range that has an end moves by its own length. Any other first becomes the last tenth of what is shown.
  const go = (by: number) => {
    const width = c.to - c.from + 1;
    if (timeNow("to_ms") === undefined) return by < 0 && narrow((c.newest ?? c.to) - width / 10, c.newest ?? c.to);
    return by > 0 && c.to + width >= serverNow() ? narrow() : narrow(c.from + by * width, c.to + by * width);
  };
  useKeys([
    { keys: "[", about: "earlier events", run: () => go(-1) },
    { keys: "]", about: "later events, then live", run: () => go(1) },
  ]);
  const pointed = drag.value ? drag.value[1] : at.value;
  const now = pointed === undefined ? undefined : Math.min(pointed, n - 1);
  const moment = (ms: number) => (c.hasDays ? wallLabel(ms, "day") : `${day(ms)} ${clock(ms, { withMs: c.bucketMs < 1000 })}`);
  const withZone = (ms: number) => (c.hasDays ? moment(ms) : `${moment(ms)} ${zoneName(ms)}`);
  const say = (i: number) => `${withZone(startOf(i))}: ${full(c.buckets[i], "events")}`;
  const isIn = (i: number) => drag.value !== undefined && i >= Math.min(...drag.value) && i <= Math.max(...drag.value);
  const firstBar = c.buckets.findIndex((events) => events > 0);
  return (
    <>
      <div
        class="bars"
        ref={box}
        role="slider"
        tabIndex={0}
        aria-label="Events by event time: arrows move, Enter narrows the range to the time from there on"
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
        {c.buckets.map((events, i) => (
          <i key={i} class={`${isIn(i) ? "in" : ""} ${now === i ? "at" : ""} ${events > top ? "cut" : ""}`} style={{ height: `${events === 0 ? 0 : Math.min(100, Math.max(3, (events / top) * 100))}%` }} />
        ))}
      </div>
      <div class="bars-foot num dim">
        <span>{moment(c.from)}</span>
        <span>
          {now !== undefined ? say(now) : high === 0 ? "no events in this time" : (
            `${chips().length > 0 && firstBar > 0 ? `none before ${moment(startOf(firstBar))}; ` : ""}up to ${withUnit(high, "events")} in ${c.bucketMs < 1000 ? `${c.bucketMs} ms` : period(c.bucketMs)}${high > top ? ", cut off" : ""}`
          )}
        </span>
        <span>{withZone(c.to)}</span>
      </div>
    </>
  );
}
