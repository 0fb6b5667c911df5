// Metrics: a user's own, from Prometheus, OpenTelemetry and Influx. Each has a small chart, and leads to the chart builder.
import { useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import * as f from "../base/format.ts";
import { Link, query, setQuery, streamPath } from "../base/router.tsx";
import { describe, metricNames, metricsMost } from "../builder/metric.ts";
import { offersOf, quantileOf } from "../builder/offers.ts";
import { type Plan, pointsOf, statementOf, unitOf } from "../builder/statement.ts";
import { bucketFor } from "../dashboard/buckets.ts";
import { streamInfo } from "../dashboard/filters.ts";
import { declaredTimeSql, eventsName, whereOf } from "../events/scope.ts";
import { answerTo, ident, sql, useResource } from "../server/api.ts";
import { loadMetricStreams, type MetricStream } from "../server/metric-streams.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { serverNow } from "../server/views.ts";
import { quietAfterMs } from "../sql/drawing.ts";
import { NameFilter } from "../ui/choice.tsx";
import { CopyAs, formsOf } from "../ui/copy.tsx";
import { withMissingTimes } from "../ui/lines.ts";
import { Spark } from "../ui/spark.tsx";
import { Empty, Shown } from "../ui/states.tsx";
import { isAge, TimeRange } from "../ui/time-range.tsx";

const pageCards = 60;
const loadingMost = 2; // small charts at a time, so that the server has room for other queries

interface Listed {
  info: StreamInfo;
  metric: string;
  field?: string; // of an Influx measurement, such as fields.idle
  name: string;
}

const rangeNow = () => [query.value.get("range")].find(isAge) ?? "1h";
const recent = (info: StreamInfo, range: string) => [`${declaredTimeSql(info)} >= ago('${range}')`];

export async function listOf({ stream, isInflux }: MetricStream, range: string, signal: AbortSignal): Promise<Listed[]> {
  const info = await streamInfo(stream);
  if (!isInflux) return (await metricNames(info, recent(info, range), signal)).map((metric) => ({ info, metric, name: metric }));
  const { rows } = await sql(
    `SELECT event_type, min(CAST(_value AS TEXT)), max(CAST(_value AS TEXT)) FROM ${ident(eventsName(info))}${whereOf(recent(info, range))} GROUP BY 1 ORDER BY 1 LIMIT ${metricsMost}`,
    { signal },
  );
  return rows.flatMap(([measurement, ...events]) => {
    const metric = {
      name: String(measurement),
      kind: "measurement" as const,
      unit: "",
      isScraped: false,
      examples: events.map(String),
      quantiles: [],
    };
    const numbers = offersOf(info, [], metric).takenBy("mean");
    return numbers.map(({ name }) => ({ info, metric: metric.name, field: name, name: metric.name + name.slice("fields".length) }));
  });
}

// Each of these chains runs one load at a time.
const turns = Array.from({ length: loadingMost }, (): Promise<unknown> => Promise.resolve());
let next = 0;
function inTurn<T>(load: () => Promise<T>): Promise<T> {
  const at = next++ % loadingMost,
    loaded = turns[at]!.then(load);
  turns[at] = loaded.catch(() => undefined);
  return loaded;
}

// It shows the measure that the builder starts with.
export async function smallChart({ info, metric: name, field }: Listed, range: string, signal: AbortSignal) {
  const described = await describe(info, name, recent(info, range), false, signal);
  const metric = { ...described, quantile: quantileOf(described, []) };
  const { offered, measureOf, ways } = offersOf(info, [], metric);
  const bucket = bucketFor(f.durationMs(range)!, "1m", 60),
    measure = measureOf(`${offered[0]}:${field}`);
  const plan: Plan = {
    stream: eventsName(info),
    time: declaredTimeSql(info),
    conditions: [...recent(info, range), ...pointsOf(metric)],
    metric,
    measures: [measure],
    bucket: `'${bucket}'`,
  };
  const { rows } = JSON.parse(await answerTo(statementOf(plan), { isTile: true, signal })) as {
    rows: [time: string, value: number | null][];
  };
  const points = new Map(rows.map(([at, value]) => [f.millis(at)!, value]));
  const [times, stepMs] = [[...points.keys()], f.durationMs(bucket)!];
  const end = (times.at(-1) ?? Infinity) + stepMs,
    hasStopped = serverNow() - end > quietAfterMs(stepMs);
  const values = withMissingTimes(times, stepMs, hasStopped ? [Infinity, serverNow()] : undefined).map((at) => points.get(at) ?? null);
  return {
    values: values.length === 1 ? [...values, ...values] : values, // one point makes no line
    until: hasStopped && `until ${f.shortTime(end)}`,
    label: metric.quantile ? `Quantile ${metric.quantile}` : ways[measure.how]!.label,
    last: f
      .withUnit(
        values.findLast((value) => value !== null),
        unitOf(plan) ?? "",
      )
      .trim(),
  };
}

function Card({ of, range, namesStream }: { of: Listed; range: string; namesStream: boolean }) {
  const box = useRef<HTMLLIElement>(null);
  const isInView = useSignal(false);
  useEffect(() => {
    const observer = new IntersectionObserver((entries) => (isInView.value = entries.at(-1)!.isIntersecting));
    observer.observe(box.current!);
    return () => observer.disconnect();
  }, []);
  const { data, error } = useResource((signal) => (isInView.value ? inTurn(() => smallChart(of, range, signal)) : undefined), 60_000);
  const address = new URLSearchParams({ metric: of.metric, range, ...(of.field && { measure: `mean:${of.field}` }) });
  return (
    <li ref={box} class="panel">
      <Link to={`${streamPath(of.info.name, "chart")}?${address}`}>
        <b>{of.name}</b>
        <span class="series-value">
          <span class="dim">
            {[namesStream && of.info.name, data.value?.until, error.value?.detail ?? data.value?.label].filter(Boolean).join(" · ")}
          </span>
          <span class="num">{data.value?.last}</span>
        </span>
        <Spark values={data.value?.values ?? []} />
      </Link>
    </li>
  );
}

export default function Metrics() {
  const range = useSignal("");
  range.value = rangeNow();
  const found = useResource(async (signal) => {
    const asked = range.value,
      streams = await loadMetricStreams(signal);
    return { streams, range: asked, all: (await Promise.all(streams.map((stream) => listOf(stream, asked, signal)))).flat() };
  }, 60_000);
  const [text, shown] = [query.value.get("q") ?? "", useSignal(pageCards)];
  const first = found.data.value?.all[0]?.info;
  return (
    <>
      <div class="page-head">
        <h1>Metrics</h1>
        <span class="spring" />
        {first && (
          <CopyAs
            forms={() =>
              formsOf(`SELECT DISTINCT event_type FROM ${ident(eventsName(first))}${whereOf(recent(first, rangeNow()))} ORDER BY 1`)
            }
          />
        )}
      </div>
      <Shown of={found} what="The list of metrics">
        {({ streams, all, range: loaded }) => {
          if (streams.length === 0)
            return (
              <Empty title="No metrics yet" icon="metrics">
                <p>This screen shows what Prometheus, OpenTelemetry and Influx senders write to this server.</p>
                <Link to="/manual/telemetry" class="button primary">
                  How to send metrics
                </Link>
              </Empty>
            );
          const words = text.toLowerCase().split(/\s+/);
          const matching = all.filter(({ name }) => words.every((word) => name.toLowerCase().includes(word)));
          return (
            <>
              <div class="row list-tools">
                <NameFilter label="Search the metrics" />
                <TimeRange now={rangeNow()} set={(id) => setQuery({ range: id })} />
                <span class="dim" role="status">
                  {f.full(matching.length, "metrics")}
                </span>
              </div>
              {matching.length === 0 && (
                <Empty title={all.length > 0 ? "No metric has such a name" : "No metric has a point in this time"} icon="metrics">
                  <p>{all.length > 0 ? "Try fewer words, or" : "Check that the sender is running, or"} choose a longer time range.</p>
                </Empty>
              )}
              <ul class="series-cards">
                {matching.slice(0, shown.value).map((one) => (
                  <Card key={`${one.info.name} ${one.name} ${loaded}`} of={one} range={loaded} namesStream={streams.length > 1} />
                ))}
              </ul>
              {matching.length > shown.value && (
                <button type="button" class="button" onClick={() => (shown.value += pageCards)}>
                  Show more of the other {f.full(matching.length - shown.value)}
                </button>
              )}
            </>
          );
        }}
      </Shown>
    </>
  );
}
