// The measures that the chart builder offers, and the SQL that it writes.
import { ident, quote } from "../base/ident.ts";
import { type Field, tokenAt } from "../events/fields.ts";
import { whereOf } from "../events/scope.ts";
import { columnName, fieldItem, numberSql } from "../events/statements.ts";

export interface Metric {
  name: string;
  kind: "counter" | "histogram" | "summary" | "gauge" | "buckets"; // buckets: a counter for each value of the label le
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

interface Way {
  label: string;
  sql: (of: string) => string;
  takes?: "number" | "any"; // a field
  addsUp?: boolean; // over time and over series, so it can be stacked
}
const percentiles = (sql: (of: string, share: number) => string, takes?: "number") =>
  Object.fromEntries(
    [95, 50, 90, 99].map((n): [string, Way] => [
      `p${n}`,
      { label: n === 50 ? "Median" : `${n}th percentile`, sql: (of) => sql(of, n / 100), takes },
    ]),
  );
const simple = (label: string, call: string, takes?: "number"): Way => ({ label, sql: (of) => `${call}(${of})`, takes });
const rate = (member: string, filter = ""): Way => ({
  label: "Rate per second",
  sql: () => `counter_rate(_value ->> '${member}')${filter}`,
});
const increase = (member: string) => `counter_increase(_value ->> '${member}')`;
const estimates = percentiles((_, share) => `histogram_percentile(${share})`);
const mean: Way = { label: "Mean", sql: () => `${increase("sum")} / nullif(${increase("count")}, 0)` };

const ways: Record<Metric["kind"] | "events", Record<string, Way>> = {
  events: {
    events: { label: "Count", sql: () => "count(*)", addsUp: true },
    share: { label: "Share", sql: (condition) => `100.0 * count(*) FILTER (WHERE ${condition}) / count(*)` },
    sum: { ...simple("Sum", "sum", "number"), addsUp: true },
    mean: simple("Mean", "avg", "number"),
    ...percentiles((of, share) => `percentile_cont(${of}, ${share})`, "number"),
    min: simple("Minimum", "min", "number"),
    max: simple("Maximum", "max", "number"),
    distinct: { label: "Distinct values", sql: (of) => `count(DISTINCT ${of})`, takes: "any" },
  },
  counter: { rate: rate("value"), increase: { label: "Increase", sql: () => increase("value"), addsUp: true } },
  histogram: { ...estimates, mean, rate: rate("count") },
  buckets: { ...estimates, rate: rate("value", " FILTER (WHERE _value ->> '$.attributes.le' = '+Inf')") }, // that bucket counts every value
  summary: { mean, rate: rate("count") },
  gauge: { mean: simple("Mean", "avg"), min: simple("Minimum", "min"), max: simple("Maximum", "max") },
};
export const waysOf = (metric: Metric | undefined) => ways[metric?.kind ?? "events"];

export interface Measure {
  how: string; // a key of waysOf()
  of?: Field;
}
export interface Plan {
  stream: string;
  time: string;
  conditions: string[];
  metric?: Metric;
  measures: Measure[];
  filter: string; // in words
  share: { words: string; sql: string }; // the events whose share is measured
  by?: Field;
  bucket?: string; // bucket()'s size, as SQL; without it the chart is not over time
}

// Measures of one field need no name for it, and "p95" then has the same colour in every chart.
export function measureName({ how, of }: Measure, all: Measure[]) {
  const isShort = !of || (how !== "sum" && all.length > 1 && all.every((other) => other.of === of));
  return isShort ? how : `${how}_${columnName(of.name)}`;
}
export const splitName = (by: Field) => (by.isDeclared ? by.name : columnName(by.name));

export function statementOf({ stream, time, conditions, metric, measures, share, by, bucket }: Plan): string {
  const argument = ({ how, of }: Measure) =>
    how === "share" ? share.sql : !of ? "_value ->> 'value'" : how === "distinct" ? of.sql : numberSql(of);
  const keys = [...(bucket ? [`bucket(${time}, ${bucket}) AS time`] : []), ...(by ? [fieldItem(by)] : [])];
  const values = measures.map((m) => `${waysOf(metric)[m.how]!.sql(argument(m))} AS ${measureName(m, measures)}`);
  const from = `FROM ${ident(stream)}${whereOf(conditions).replace(" WHERE", "\nWHERE")}`;
  const tail = bucket ? `\nGROUP BY ${by ? "1, 2" : "1"} ORDER BY 1` : by ? "\nGROUP BY 1 ORDER BY 2 DESC" : "";
  return `SELECT ${[...keys, ...values].join(",\n  ")}\n${from}${tail}`;
}

export function titleOf({ stream, metric, measures, filter, share, by }: Plan): string {
  const of = new Set(measures.map((m) => m.of));
  const names = measures
    .map((m, i) =>
      m.how === "events"
        ? stream
        : m.how === "share"
          ? `share of ${share.words || "all events"}`
          : `${m.how}${m.of && (of.size > 1 || i === measures.length - 1) ? ` of ${m.of.name}` : ""}`,
    )
    .join(", ");
  const quantile = metric?.quantile === undefined ? "" : `, quantile ${metric.quantile}`;
  const title = `${names}${metric ? ` of ${metric.name}` : ""}${quantile}${filter && ` with ${filter}`}${by ? ` by ${by.name.replace(/^(attributes|resource)\./, "")}` : ""}`;
  return title.replace(/^(?!p\d)./, (first) => first.toUpperCase()).slice(0, 200);
}

// The unit that all measures have, if any.
export function unitOf({ metric, measures }: Plan): string | undefined {
  const given = metric && ({ s: "seconds", By: "bytes" }[metric.unit] ?? metric.unit.replace(/^(1|\{.*\})$/, ""));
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
