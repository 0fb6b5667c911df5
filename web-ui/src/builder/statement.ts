// The measures that the chart builder offers, and the SQL that it writes.
import { ident, quote } from "../base/ident.ts";
import { type Field, tokenAt } from "../events/fields.ts";
import { whereOf } from "../events/scope.ts";
import { columnName, numberSql } from "../events/statements.ts";
import { type Ranked, type Ranking, withChosenSeries } from "../sql/series.ts";

export interface Metric {
  name: string;
  // buckets: a counter for each value of the label le. measurement: Influx's, with several fields
  kind: "counter" | "histogram" | "summary" | "gauge" | "buckets" | "measurement";
  unit: string;
  isScraped: boolean;
  quantile?: string; // the quantile that is shown of a Prometheus summary, unless the chart is split by quantile
}

// `examples`: some of its events. Prometheus has the unit and the kind of a histogram only in the name.
export function metricOf(name: string, type: string, unit: string, grows: boolean, examples: string[]): Metric {
  const isScraped = examples.some((event) => tokenAt(event, "$.scope") === '"prometheus"');
  const hasBounds = name.endsWith("_bucket") && examples.some((event) => tokenAt(event, "$.attributes.le"));
  const kind = /histogram/i.test(type)
    ? "histogram"
    : type === "summary"
      ? "summary"
      : !grows
        ? "gauge"
        : hasBounds
          ? "buckets"
          : "counter";
  return { name, kind, isScraped, unit: isScraped ? (/_(seconds|bytes)(_total|_sum|_bucket)?$/.exec(name)?.[1] ?? "") : unit };
}

export const quantileSql = "_value ->> '$.attributes.quantile'";
export const pointsOf = (metric: Metric) => [
  `event_type = ${quote(metric.name)}`,
  ...(metric.quantile === undefined ? [] : [`${quantileSql} = ${quote(metric.quantile)}`]),
];

export interface Way {
  label: string;
  sql: (of: string) => string;
  takes?: "number" | "any"; // a field
  addsUp?: boolean; // over time and over series, so it can be stacked
  combine?: Ranked["combine"];
  events?: string; // of a mean or a percentile: counts what it was computed from
}
const percentiles = (sql: (of: string, share: number) => string, takes?: "number") =>
  Object.fromEntries(
    [95, 50, 90, 99].map((n): [string, Way] => [
      `p${n}`,
      { label: n === 50 ? "Median" : `${n}th percentile`, sql: (of) => sql(of, n / 100), takes },
    ]),
  );
const simple = (label: string, call: string, takes?: "number"): Way => ({
  label,
  sql: (of) => `${call}(${of})`,
  takes,
  combine: (["sum", "min", "max"] as const).find((one) => one === call),
});
const rate = (member: string, filter = ""): Way => ({
  label: "Rate per second",
  sql: () => `counter_rate(_value ->> '${member}')${filter}`,
  combine: "sum",
});
const increase = (member: string) => `counter_increase(_value ->> '${member}')`;
const counting = (events: string, all: Record<string, Way>) =>
  Object.fromEntries(Object.entries(all).map(([how, way]) => [how, way.combine ? way : { ...way, events }]));
const ofLastBucket = " FILTER (WHERE _value ->> '$.attributes.le' = '+Inf')"; // it counts every value
const estimates = percentiles((_, share) => `histogram_percentile(${share})`);
const mean: Way = { label: "Mean", sql: () => `${increase("sum")} / nullif(${increase("count")}, 0)` };

const ofNumbers = {
  mean: simple("Mean", "avg", "number"),
  ...percentiles((of, share) => `percentile_cont(${of}, ${share})`, "number"),
  min: simple("Minimum", "min", "number"),
  max: simple("Maximum", "max", "number"),
};
const sum: Way = { ...simple("Sum", "sum", "number"), addsUp: true };
const count: Way = { label: "Count", sql: () => "count(*)", addsUp: true, combine: "sum" };

const ways: Record<Metric["kind"] | "events", Record<string, Way>> = {
  events: {
    events: count,
    share: { label: "Share", sql: (condition) => `100.0 * count(*) FILTER (WHERE ${condition}) / count(*)` },
    sum,
    ...counting("count(*)", ofNumbers),
    distinct: { label: "Distinct values", sql: (of) => `count(DISTINCT ${of})`, takes: "any" },
  },
  counter: { rate: rate("value"), increase: { label: "Increase", sql: () => increase("value"), addsUp: true, combine: "sum" } },
  histogram: { ...counting(increase("count"), { ...estimates, mean }), rate: rate("count") },
  buckets: { ...counting(increase("value") + ofLastBucket, estimates), rate: rate("value", ofLastBucket) },
  summary: { ...counting(increase("count"), { mean }), rate: rate("count") },
  gauge: { mean: simple("Mean", "avg"), min: simple("Minimum", "min"), max: simple("Maximum", "max") },
  measurement: { ...ofNumbers, sum, events: count },
};
export const waysOf = (metric: Metric | undefined) => ways[metric?.kind ?? "events"];

// A field of a stream, or a column of a view or a table.
export type Operand = Pick<Field, "name" | "sql" | "type" | "isDeclared"> & { isSketch?: boolean }; // of hll()
export interface Measure {
  how: string; // a key of waysOf()
  of?: Operand;
}
export interface Plan {
  stream: string; // or a view, or a table
  counted?: string; // what a title calls its rows. By default the name of the stream
  time: string;
  conditions: string[];
  metric?: Metric;
  measures: Measure[];
  filter?: string; // in words
  share?: { words: string; sql: string }; // the events whose share is measured
  by?: Operand;
  ranking?: Ranking; // which values of `by` get a series. By default all
  overlaps?: boolean; // its windows do. Its columns then get names that no legend adds up over time
  zone?: string; // of the buckets. By default that of the query
  bucket?: string; // bucket()'s size, as SQL; "" takes the times as they are. Without it the chart is not over time
}

// Measures of one field need no name for it, and "p95" then has the same colour in every chart.
export function measureName({ how, of }: Measure, all: Measure[]) {
  const isShort = !of || (how !== "sum" && all.length > 1 && all.every((other) => other.of === of));
  return isShort ? how : `${how}_${columnName(of.name)}`;
}
// The name of a split's column in a result that also has the columns `taken`.
export function groupName(by: Operand, taken: string[]) {
  const name = by.isDeclared ? by.name : columnName(by.name);
  return taken.some((other) => other.toLowerCase() === name.toLowerCase()) ? `${name}_group` : name;
}
export const splitName = (by: Operand, measures: Measure[]) => groupName(by, ["time", ...measures.map((m) => measureName(m, measures))]);
export const namedSql = (sql: string, name: string) => (sql === ident(name) ? sql : `${sql} AS ${ident(name)}`);

// `share`: the condition of the events whose share is measured.
export const aggregateOf = (metric: Metric | undefined, { how, of }: Measure, share = "true") =>
  of?.isSketch
    ? `hll_count(hll_merge(${of.sql}))`
    : waysOf(metric)[how]!.sql(how === "share" ? share : !of ? "_value ->> 'value'" : how === "distinct" ? of.sql : numberSql(of));

export function statementOf({ stream, time, conditions, metric, measures, share, by, ranking, zone, bucket, overlaps }: Plan): string {
  const nameOf = (m: Measure) => (overlaps ? "window_" : "") + measureName(m, measures);
  const keys = [
    ...(bucket === undefined ? [] : [`${bucket ? `bucket(${time}, ${bucket}${zone ? `, ${quote(zone)}` : ""})` : time} AS time`]),
    ...(by ? [namedSql(by.sql, splitName(by, measures))] : []),
  ];
  const values = measures.map((m) => `${aggregateOf(metric, m, share?.sql)} AS ${nameOf(m)}`);
  // A BOOLEAN has few values, and would become a number beside the label of the others.
  const isRanked = by && ranking && by.type !== "BOOLEAN";
  if (isRanked && ranking.order === "busiest") values.push(`${waysOf(metric)[measures[0]!.how]!.events} AS _events`);
  const select = `SELECT ${[...keys, ...values].join(",\n  ")}\nFROM ${ident(stream)}${whereOf(conditions).replace(" WHERE", "\nWHERE")}`;
  if (keys.length === 0) return select;
  const points = `${select}\nGROUP BY ${keys.length > 1 ? "1, 2" : "1"}`;
  if (!isRanked) return `${points} ORDER BY ${bucket !== undefined ? "1" : ranking?.order === "lowest" ? "2" : "2 DESC"}`;
  const ranked = measures.map((m) => ({ name: nameOf(m), combine: waysOf(metric)[m.how]!.combine }));
  return withChosenSeries(points, bucket !== undefined, splitName(by, measures), ranked, ranking);
}

export const labelName = (name: string) => name.replace(/^(attributes|resource|tags)\./, "");

export function titleOf({ stream, counted = stream, metric, measures, filter = "", share, by }: Plan): string {
  const of = new Set(measures.map((m) => m.of));
  const names = measures
    .map((m, i) =>
      m.how === "events"
        ? counted
        : m.how === "share"
          ? `share of ${share?.words || "all events"}`
          : `${m.of?.isSketch ? "count" : m.how}${m.of && (of.size > 1 || i === measures.length - 1) ? ` of ${m.of.name}` : ""}`,
    )
    .join(", ");
  const quantile = metric?.quantile === undefined ? "" : `, quantile ${metric.quantile}`;
  const title = `${names}${metric ? ` of ${metric.name}` : ""}${quantile}${filter && ` with ${filter}`}${by ? ` by ${labelName(by.name)}` : ""}`;
  return title.replace(/^(?!p\d)./, (first) => first.toUpperCase()).slice(0, 200);
}

// The unit that all measures have, if any.
export function unitOf({ metric, measures }: Pick<Plan, "metric" | "measures">): string | undefined {
  const given =
    !metric || metric.kind === "measurement"
      ? undefined
      : ({ s: "seconds", By: "bytes" }[metric.unit] ?? metric.unit.replace(/^(1|\{.*\})$/, ""));
  const units = new Set(
    measures.map(({ how, of }) =>
      how === "share"
        ? "%"
        : how === "rate"
          ? given === "bytes" && metric?.kind === "counter"
            ? "bytes/s"
            : "/s"
          : (given ??
            (of && how !== "distinct" ? /(ms|seconds|bytes)$/i.exec(of.name.replace(/^.*[a-z]ms$/, ""))?.[1]!.toLowerCase() : "")),
    ),
  );
  return (units.size === 1 && [...units][0]) || undefined;
}
