// What flows, what came of it, is all well.
import { useRef } from "preact/hooks";
import { ask, node, rows, useResource } from "../api.ts";
import { cluster, trouble } from "../cluster.ts";
import * as f from "../format.ts";
import { type History, historyPath, loadHistory, now as latest, spans, usePresent } from "../history.ts";
import { socketBlocked } from "../live.ts";
import { Link, streamPath } from "../router.tsx";
import { everyMs, loadStreams, looks, rateOf, ratesOf, type StreamRow } from "../streams.ts";
import { Chart, Spark } from "../ui/chart.tsx";
import { cliOf, CopyAs, curlOf } from "../ui/copy.tsx";
import { useFirstRun } from "../ui/first-run.tsx";
import { SpanChoice, spanNow } from "../ui/span.tsx";
import { Shown } from "../ui/states.tsx";
import { useSteady } from "../ui/steady.ts";
import { Count, DeadLetters, isAlarming, Says, Tile, type Tone } from "../ui/values.tsx";

const counted = "SELECT sum(received) AS received, sum(stored) AS stored, sum(duplicate) AS duplicate, sum(dead_lettered) AS dead_lettered, sum(refused) AS refused FROM sys.counters";
interface Totals {
  received: f.Num;
  stored: f.Num;
  duplicate: f.Num;
  dead_lettered: f.Num;
  refused: f.Num;
}

const shownSeries = [
  "events_stored", "events_duplicate", "events_dead_lettered", "events_refused", "late_events", "ingest_bytes", "wal_bytes",
  "ingest_seconds_p50", "ingest_seconds_p99", "apply_lag_entries", "memory_bytes", "cpu_cores", "disk_free_bytes", "wal_bytes_in_use",
];

export default function Overview() {
  usePresent();
  const streams = useResource(loadStreams, everyMs);
  const begin = useFirstRun(streams.data.value);
  if (begin) return begin;
  return (
    <>
      <div class="page-head">
        <h1>Overview</h1>
        <span class="spring" />
        <CopyAs forms={() => ({ curl: curlOf(historyPath(spanNow(), shownSeries)), cli: cliOf("status"), sql: counted })} />
      </div>
      <Shown of={streams} what="The list of streams">{(list) => <Body list={list} />}</Shown>
    </>
  );
}

function Body({ list }: { list: StreamRow[] }) {
  const totals = useResource((s) => rows<Totals>(counted, { signal: s }).then((r) => r[0]!), 4_000);
  const history = useResource((s) => loadHistory(spanNow(), shownSeries, s), () => spans[spanNow()].everyMs);
  // Without metrics, the headline and the tiles would claim that nothing arrives.
  if (history.error.value?.status === 403)
    return (
      <>
        <Says tone="off" head="This key cannot read the server's metrics.">{history.error.value.detail}.</Says>
        {totals.data.value && <Outcome totals={totals.data.value} />}
        <TopStreams list={list} />
      </>
    );
  return (
    <>
      <Health list={list} history={history.data.value} />
      <Tiles totals={totals.data.value} history={history.data.value} />
      {totals.data.value && <Outcome totals={totals.data.value} />}
      <div class="page-head">
        <h2>Over time</h2>
        <span class="spring" />
        <SpanChoice />
      </div>
      <Shown of={history} what="The history">{(h) => <Charts h={h} />}</Shown>
      <TopStreams list={list} />
    </>
  );
}

// One sentence: is all well, and if not, what is not.
function Health({ list, history }: { list: StreamRow[]; history: History | undefined }) {
  const ready = useResource(async (s) => {
    const answer = await ask("/readyz", { signal: s });
    return { ok: answer.ok, text: answer.ok ? "" : await answer.text() };
  }, 5_000);
  // Of the last minute, or of the last point where points are further apart.
  const stepS = (history?.stepMs ?? 1000) / 1000;
  const recent = (name: string) => (history?.series.get(name)?.values.slice(-Math.ceil(60 / stepS)) ?? []).filter((v): v is number => v !== null);
  const events = (name: string) => recent(name).reduce((a, b) => a + b, 0) * stepS;
  const knownS = recent("events_stored").length * stepS; // less than a minute behind a start
  const time = stepS > 60 ? `${stepS / 60} minutes` : knownS > 1 && knownS < 55 ? `${Math.round(knownS)} seconds` : "minute";
  const stored = events("events_stored"), duplicate = events("events_duplicate"), dead = events("events_dead_lettered"), refused = events("events_refused");
  const received = stored + duplicate + dead + refused;
  const lag = latest("apply_lag_entries", history) ?? 0;
  const nodes = trouble(cluster.value);
  let tone: Tone = "ok";
  let head = "Everything is working.";
  if (ready.error.value || node.value.state === "down") {
    tone = "warn";
    head = "The server is not responding.";
  } else if (nodes) {
    ({ tone, head } = nodes);
  } else if (ready.data.value && !ready.data.value.ok) {
    tone = "err";
    head = `The server is not ready: ${/"detail":"([^"]*)"/.exec(ready.data.value.text)?.[1] ?? "see /readyz"}.`;
  } else if (lag > 1000) {
    tone = "warn";
    head = `SQL and views lag ${f.count(lag)} entries behind ingest.`;
  } else if (isAlarming(dead, received)) {
    tone = "warn";
    // A count made of rates is not exact, and a share of few events alarms for nothing.
    head = dead < 10 ? `Some events became dead letters in the last ${time}.` : `${f.percent(dead, received)} of events are becoming dead letters.`;
  } else if (socketBlocked.value) {
    tone = "warn";
    head = "The server works, but this page gets no live updates.";
  } else if (!ready.data.value || !cluster.value) {
    tone = "off";
    head = "";
  }
  const flow =
    received > 0
      ? `In the last ${time}, ${list.length === 1 ? "one stream" : `${f.count(list.length)} streams`} received ${received < knownS ? "less than 1" : f.count(received / knownS)} events/s: ${f.percent(duplicate, received)} duplicates, ${f.percent(dead, received)} dead letters.`
      : `No events in the last ${time}. There ${list.length === 1 ? "is one stream" : `are ${f.count(list.length)} streams`}.`;
  return <Says tone={tone} head={head}>{nodes && <>{cluster.value?.outlook} <Link to="/cluster">Show the cluster</Link>. </>}{flow}</Says>;
}

function Tiles({ totals, history }: { totals: Totals | undefined; history: History | undefined }) {
  const now = (name: string) => latest(name, history);
  const stored = now("events_stored"), duplicate = now("events_duplicate"), dead = now("events_dead_lettered"), refused = now("events_refused");
  const received = stored === null ? null : stored + (duplicate ?? 0) + (dead ?? 0) + (refused ?? 0);
  return (
    <div class="tiles">
      <Tile name="Ingest rate" value={f.withUnit(received, "events/s")} note={`${f.bytes(now("ingest_bytes"))}/s`} to="/streams" />
      <Tile name="Duplicates" value={received ? f.percent(duplicate ?? 0, received) : f.withUnit(duplicate, "events/s")} note={`${f.withUnit(totals?.duplicate, "events")} in total`} />
      <Tile name="Dead letters" value={f.withUnit(dead, "events/s")} note={`${f.withUnit(totals?.dead_lettered, "events")} in total`} to="/dead-letters" tone={isAlarming(dead ?? 0, received ?? 0) ? "warn" : ""} />
      <Tile name="Ingest latency (p99)" value={f.seconds(now("ingest_seconds_p99"))} note={`p50 ${f.seconds(now("ingest_seconds_p50"))}`} />
      <Tile name="Query lag" value={f.withUnit(now("apply_lag_entries"), "entries")} note="stored, not queryable yet" />
      <Tile name="Late events" value={f.withUnit(now("late_events"), "events/s")} note="listed in each view" to="/views" />
      <Tile name="Memory" value={f.bytes(now("memory_bytes"))} note={`CPU: ${f.withUnit(now("cpu_cores"), "cores")}`} />
      <Tile name="Disk free" value={f.bytes(now("disk_free_bytes"))} note={`WAL files: ${f.bytes(now("wal_bytes_in_use"))}`} />
    </div>
  );
}

// received = stored + duplicate + dead lettered + refused, as one bar.
function Outcome({ totals }: { totals: Totals }) {
  const received = Number(totals.received ?? 0);
  if (received === 0) return null;
  const parts = [
    ["stored", totals.stored, "ok"],
    ["duplicates", totals.duplicate, "info"],
    ["dead letters", totals.dead_lettered, "warn"],
    ["refused", totals.refused, "err"],
  ] as const;
  return (
    <section class="panel outcome" aria-label="Events received, by outcome">
      <p>
        <b title={f.full(totals.received)}>{f.withUnit(totals.received, "events")}</b> received, by outcome
      </p>
      <div class="bar" aria-hidden="true">
        {parts.map(([name, n, tone]) => Number(n) > 0 && <span key={name} class={tone} style={{ flexGrow: Math.max(Number(n) / received, 0.004) }} />)}
      </div>
      <ul class="bar-key">
        {parts.map(([name, n, tone]) => (
          <li key={name}><i class={tone} /> {name} <b class="num" title={f.full(n)}>{f.count(n)}</b> <span class="dim">{f.percent(Number(n), received)}</span></li>
        ))}
      </ul>
    </section>
  );
}

function Charts({ h }: { h: History }) {
  const line = (name: string, label: string, color?: number) => ({ label, color, values: h.series.get(name)?.values ?? [], now: () => latest(name, h) });
  const unit = (name: string) => h.series.get(name)?.unit ?? "";
  const chart = (title: string, lines: [string, string, number?][], area = false) => (
    <div class="panel" key={title}>
      <Chart title={title} unit={unit(lines[0]![0])} times={h.times} lines={lines.map((l) => line(...l))} area={area} />
    </div>
  );
  return (
    <div class="grid">
      {chart("Events", [["events_stored", "stored"], ["events_duplicate", "duplicates", 4], ["events_dead_lettered", "dead letters", 2]], true)}
      {chart("Ingest latency", [["ingest_seconds_p99", "p99", 2], ["ingest_seconds_p50", "p50", 1]])}
      {chart("Throughput", [["ingest_bytes", "received", 1], ["wal_bytes", "written to the WAL", 6]])}
      {chart("Query lag", [["apply_lag_entries", "stored, not queryable yet", 7]])}
      {chart("Memory", [["memory_bytes", "resident", 8]], true)}
      {chart("CPU", [["cpu_cores", "used", 3]], true)}
    </div>
  );
}

function TopStreams({ list }: { list: StreamRow[] }) {
  looks.value;
  const box = useRef<HTMLElement>(null);
  const busiest = useSteady(box, list, (s) => s.name, "", (all) => [...all].sort((a, b) => (rateOf(b.name) ?? 0) - (rateOf(a.name) ?? 0) || b.events - a.events)).slice(0, 8);
  return (
    <section class="panel" ref={box}>
      <div class="panel-head">
        <h2>Busiest streams</h2>
        <span class="spring" />
        <Link to="/streams">all {f.count(list.length)}</Link>
      </div>
      <table class="table cards">
        <thead>
          <tr><th>Stream</th><th>Rate now</th><th class="right">Events kept</th><th class="right">Size</th><th class="right">Duplicates</th><th class="right">Dead letters</th></tr>
        </thead>
        <tbody>
          {busiest.map((s) => (
            <tr key={s.name}>
              <td class="whole"><Link to={streamPath(s.name)} class="name">{s.name}</Link></td>
              <td><span class="row tight"><Spark values={ratesOf(s.name)} /> {f.withUnit(rateOf(s.name), "events/s")}</span></td>
              <td class="right" data-name="events"><Count of={s.events} /></td>
              <td class="right num" data-name="size">{f.bytes(s.bytes)}</td>
              <td class="right num" data-name="duplicates">{f.percent(s.duplicate, s.received)}</td>
              <td class="right" data-name="dead letters"><DeadLetters of={s} /></td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

