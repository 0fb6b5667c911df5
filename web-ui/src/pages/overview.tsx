// Whether all is well, and what is arriving. Other screens have the details, and this one links to them.
import { useRef } from "preact/hooks";
import * as f from "../base/format.ts";
import { Link, streamPath } from "../base/router.tsx";
import { OpenLetters, useOpenLetters } from "../dead/open.tsx";
import { Verdict } from "../overview/attention.tsx";
import { DiskForecast } from "../overview/disk.tsx";
import { get, rows, useResource } from "../server/api.ts";
import { cluster } from "../server/cluster.ts";
import { type Fault, useConditions } from "../server/conditions.ts";
import { type History, historyPath, loadHistory, now, spans, usePresent } from "../server/history.ts";
import { type Lagging, loadLags } from "../server/lag.ts";
import { busiestFirst, everyMs, isSilent, lastEvent, loadStreams, rateOf, type StreamRow } from "../server/streams.ts";
import { useFirstRun } from "../stream/first-run.tsx";
import { cliOf, CopyAs, curlOf } from "../ui/copy.tsx";
import { SpanChoice, spanNow } from "../ui/span.tsx";
import { Spark } from "../ui/spark.tsx";
import { Shown } from "../ui/states.tsx";
import { useSteady } from "../ui/steady.ts";
import { Count, Head, Meter, Name, right } from "../ui/values.tsx";

const counted =
  "SELECT sum(received) AS received, sum(stored) AS stored, sum(duplicate) AS duplicate, sum(dead_lettered) AS dead_lettered, sum(refused) AS refused FROM sys.counters";
const outcomes = ["events_stored", "events_duplicate", "events_dead_lettered", "events_refused"];
const shownSeries = [
  ...outcomes,
  "ingest_seconds_p50",
  "ingest_seconds_p99",
  "query_lag_seconds",
  "apply_lag_entries",
  "memory_bytes",
  "cpu_cores",
  "disk_free_bytes",
  "wal_bytes_in_use",
];

export default function Overview() {
  usePresent();
  const streams = useResource(loadStreams, everyMs);
  const begin = useFirstRun(streams.data.value);
  if (begin) return begin;
  const [busiest] = [...(streams.data.value ?? [])].sort(busiestFirst);
  return (
    <>
      <div class="page-head">
        <h1>Overview</h1>
        <span class="spring" />
        <SpanChoice />
        <CopyAs forms={() => ({ curl: curlOf(historyPath(spanNow(), shownSeries)), cli: cliOf("status"), sql: counted })} />
        {busiest && (
          <Link to={streamPath(busiest.name)} class="button primary" title="Open the busiest stream">
            Explore
          </Link>
        )}
      </div>
      <Shown of={streams} what="The list of streams">
        {(list) => <Body list={list} />}
      </Shown>
    </>
  );
}

function Body({ list }: { list: StreamRow[] }) {
  const past = useResource(
    (s) => loadHistory(spanNow(), shownSeries, s),
    () => spans[spanNow()].everyMs,
  );
  const views = useResource(loadLags, 4_000).data.value;
  const conditions = useConditions();
  const history = past.data.value;
  // A key for some streams cannot read the server's metrics. It sees what the counters of its streams tell.
  const isLimited = past.error.value?.status === 403;
  return (
    <>
      <Verdict of={conditions}>{trafficOf(list, history, isLimited)}</Verdict>
      <Path list={list} history={history} views={views} isLimited={isLimited} />
      <TopStreams list={list} since={isLimited ? 0 : history && (history.times[0] ?? Date.now())} />
      {history && <Machine list={list} history={history} faults={conditions.data.value?.faults ?? []} />}
      {history && <DiskForecast />}
      <p class="onward dim">
        <Link to="/pipeline">Pipeline</Link> shows where the events go, and <Link to="/alerts">Alerts</Link> shows what is being watched.
        {!isLimited && (
          <>
            {" "}
            <Link to="/boards">Monitoring</Link> has the server's history.
          </>
        )}
      </p>
    </>
  );
}

const valuesOf = (history: History | undefined, name: string) => history?.series.get(name)?.values ?? [];
const sum = (values: (number | null)[]) => values.reduce<number>((a, b) => a + (b ?? 0), 0);
const measuredRate = (list: StreamRow[]) => (list.some((s) => rateOf(s.name) !== null) ? sum(list.map((s) => rateOf(s.name))) : null);

function trafficOf(list: StreamRow[], history: History | undefined, isLimited: boolean): string {
  // Of the last minute, or of the last point where points are further apart.
  const stepS = (history?.stepMs ?? 1000) / 1000;
  const recent = (name: string) =>
    valuesOf(history, name)
      .slice(-Math.ceil(60 / stepS))
      .filter((v) => v !== null);
  const events = (name: string) => sum(recent(name)) * stepS;
  const knownS = recent("events_stored").length * stepS; // less than a minute behind a start
  const time = stepS > 60 ? `${stepS / 60} minutes` : knownS > 1 && knownS < 55 ? `${Math.round(knownS)} seconds` : "minute";
  const received = sum(outcomes.map(events));
  const streams = list.length === 1 ? "one stream" : `${f.count(list.length)} streams`;
  return isLimited
    ? `This key can see ${streams}.`
    : received > 0
      ? `In the last ${time}, ${streams} received ${received < knownS ? "less than 1 event" : `${f.count(received / knownS)} events`}/s.`
      : list.every(isSilent)
        ? `No events in the last 5 minutes. There ${list.length === 1 ? "is" : "are"} ${streams}.`
        : `There ${list.length === 1 ? "is" : "are"} ${streams}.`;
}

const Stage = ({ name, value, note, values, to }: { name: string; value: string; note: string; values: (number | null)[]; to: string }) => {
  const [, number, unit] = /^(.*?)( [^\d ]+)?$/.exec(value)!;
  return (
    <li>
      <Link to={to} class="tile">
        <span class="tile-name">{name}</span>
        <span class="tile-value">
          {number}
          <small>{unit}</small>
        </span>
        <Spark values={values} />
        <span class="tile-note">{note}</span>
      </Link>
    </li>
  );
};

// The values of the last renderings in which `tick` changed: for figures that the server keeps no history of.
function useTrail(value: number | null, tick: unknown) {
  const trail = useRef({ tick, values: [] as (number | null)[] });
  if (trail.current.tick !== tick) trail.current = { tick, values: [...trail.current.values.slice(-74), value] };
  return trail.current.values;
}

function Path({
  list,
  history,
  views,
  isLimited,
}: {
  list: StreamRow[];
  history: History | undefined;
  views: Lagging[] | undefined;
  isLimited: boolean;
}) {
  const rates = valuesOf(history, "events_stored").map((stored, i) =>
    stored === null ? null : sum(outcomes.map((name) => valuesOf(history, name)[i] ?? null)),
  );
  const known = rates.filter((r): r is number => r !== null).sort((a, b) => a - b);
  const usual = [0.1, 0.9].map((q) => f.count(known[Math.floor(q * known.length)]));
  const rate = now("events_stored", history) === null ? measuredRate(list) : sum(outcomes.map((name) => now(name, history)));
  // A second without requests has no latency: the last measured one stays.
  const latest = (name: string) => now(name, history) ?? valuesOf(history, name).findLast((v) => v !== null) ?? null;
  const active = new Set(list.filter((s) => !isSilent(s)).map((s) => s.name));
  const slowest = views?.filter((v) => v.lagS !== null && active.has(v.stream)).sort((a, b) => b.lagS! - a.lagS!)[0];
  const viewLags = useTrail(slowest?.lagS ?? null, views),
    measured = useTrail(rate, list);
  const p50 = latest("ingest_seconds_p50"),
    waiting = now("apply_lag_entries", history);
  return (
    <ol class="path" aria-label="The path of an event">
      <Stage
        name="Ingest rate"
        value={f.withUnit(rate, "events/s")}
        values={isLimited ? measured : rates}
        note={known.length > 1 ? `usually ${[...new Set(usual)].join(" to ")}` : "all streams together"}
        to="/streams"
      />
      {!isLimited && (
        <>
          <Stage
            name="Ingest latency"
            value={f.seconds(p50)}
            values={valuesOf(history, "ingest_seconds_p50")}
            note={p50 === null ? "no requests to this node" : `median; p99 ${f.seconds(latest("ingest_seconds_p99"))}`}
            to="/boards"
          />
          <Stage
            name="Visible to SQL after"
            value={f.seconds(latest("query_lag_seconds"))}
            values={valuesOf(history, "query_lag_seconds")}
            note={waiting === null ? "" : `${f.withUnit(Math.round(waiting), "entries")} waiting`}
            to="/boards?board=apply"
          />
        </>
      )}
      <Stage
        name="Complete in views after"
        value={f.seconds(slowest?.lagS)}
        values={viewLags}
        to="/pipeline"
        note={
          slowest
            ? `slowest view${slowest.delayS > 0 ? `; ${f.seconds(slowest.delayS)} of it is DELAY` : ""}`
            : views?.length === 0
              ? "there is no view yet"
              : "no window gets events"
        }
      />
    </ol>
  );
}

// `since`: where the other lines of the overview begin; nothing while that is not known.
function TopStreams({ list, since }: { list: StreamRow[]; since: number | undefined }) {
  const box = useRef<HTMLElement>(null);
  const busiest = useSteady(
    box,
    list,
    (s) => s.name,
    "",
    (all) => [...all].sort(busiestFirst),
  ).slice(0, 8);
  useOpenLetters(busiest);
  return (
    <section class="panel" ref={box}>
      <div class="panel-head">
        <h2>What is arriving</h2>
        <span class="dim">busiest first</span>
        <span class="spring" />
        <Link to="/streams">All data</Link>
      </div>
      <table class="table cards top-streams">
        <Head
          of={["Stream", <th class="trend">Events over time</th>, ...["Rate", "Last event", "Dead letters", "Events kept"].map(right)]}
        />
        <tbody>
          {busiest.map((s) => (
            <tr key={s.name}>
              <td class="whole">
                <Link to={streamPath(s.name)} title={s.name} aria-label={s.name}>
                  <Name of={s.name} />
                </Link>
              </td>
              <td class="whole trend">{since !== undefined && <Trend name={s.name} since={since} />}</td>
              <td class="right num" data-name="rate">
                {f.withUnit(rateOf(s.name), "events/s")}
              </td>
              <td class="right num" data-name="last event">
                {lastEvent(s)}
              </td>
              <td class="right" data-name="dead letters">
                <OpenLetters of={s} />
              </td>
              <td class="right" data-name="kept">
                <Count of={s.events} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      <Outcome list={list} />
    </section>
  );
}

function Trend({ name, since }: { name: string; since: number }) {
  const ageS = () => Math.max(2, Math.floor(Math.min(spans[spanNow()].ms, Date.now() - since) / 1000));
  const counts = useResource(
    async (signal) => {
      const path = `/v1/streams/${encodeURIComponent(name)}/histogram?from=${ageS()}s&to=0s&buckets=${Math.min(60, ageS())}`;
      return (await get<{ buckets: { events: number }[] }>(path, { signal })).buckets.map((b) => b.events);
    },
    () => Math.max(3_000, Math.min(60_000, ageS() * 50)),
  );
  return <Spark values={counts.data.value ?? []} />;
}

// received = stored + duplicate + dead lettered + refused, as one bar. The colours are those of the Monitoring screen.
function Outcome({ list }: { list: StreamRow[] }) {
  const total = (of: (s: StreamRow) => number) => sum(list.map((s) => Number(of(s))));
  const received = total((s) => s.received);
  if (received === 0) return null;
  const parts = [
    ["stored", total((s) => s.stored), "stored"],
    ["duplicates", total((s) => s.duplicate), "info"],
    ["dead letters", total((s) => s.dead_lettered), "warn"],
    ["refused", total((s) => s.refused), "err"],
  ] as const;
  return (
    <div class="outcome" role="group" aria-label="Events received, by outcome">
      <div class="bar" aria-hidden="true">
        {parts.map(([name, n, tone]) => n > 0 && <span key={name} class={tone} style={{ flexGrow: Math.max(n / received, 0.004) }} />)}
      </div>
      <div class="row">
        <p class="spring">
          <b title={f.full(received)}>{f.withUnit(received, "events")}</b> received, by outcome
        </p>
        <ul class="bar-key">
          {parts.map(([name, n, tone]) => (
            <li key={name}>
              <i class={tone} /> {name}:{" "}
              <b class="num" title={f.full(n)}>
                {f.count(n)}
              </b>
              {n > 0 && <span class="dim"> ({f.percent(n, received)})</span>}
            </li>
          ))}
        </ul>
      </div>
    </div>
  );
}

function Machine({ list, history, faults }: { list: StreamRow[]; history: History; faults: Fault[] }) {
  const limit = useResource((signal) => rows<{ value: string }>("SELECT value FROM sys.config WHERE key = 'limits.memory'", { signal }))
    .data.value?.[0]?.value;
  const free = now("disk_free_bytes", history),
    memory = now("memory_bytes", history),
    cores = now("cpu_cores", history);
  const used = sum(list.map((s) => Number(s.stored_bytes))) + (now("wal_bytes_in_use", history) ?? 0);
  const isDiskLow = faults.some((fault) => fault.name === "sys.disk_space" && fault.object === cluster.value?.node);
  const peak = Math.max(cores ?? 0, ...valuesOf(history, "cpu_cores").map((v) => v ?? 0));
  return (
    <section class="machine" aria-label="Resources of this node">
      <Meter
        name="Disk"
        value={`${f.bytes(free)} free`}
        of={used / (used + (free ?? Infinity))}
        bad={isDiskLow}
        note={`events and the WAL take ${f.bytes(used)}`}
      />
      <Meter
        name="Memory"
        value={f.bytes(memory)}
        of={(memory ?? 0) / (f.sizeBytes(limit ?? "") ?? Infinity)}
        note={`limit for caches and queues: ${f.bytes(f.sizeBytes(limit ?? ""))}`}
      />
      <Meter
        name="CPU"
        value={f.withUnit(cores, "cores")}
        of={(cores ?? 0) / Math.max(1, Math.ceil(peak))}
        note={`peak: ${f.withUnit(peak, "cores")}`}
      />
    </section>
  );
}
