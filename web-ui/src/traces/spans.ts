// Spans and logs as the OTLP routes store them, and the SQL that reads them.
import { query } from "../base/router.tsx";
import { ident, quote } from "../server/api.ts";

// The streams, unless the address names others.
export const spansStream = () => query.value.get("spans") || "otel_traces";
export const logsStream = () => query.value.get("logs") || "otel_logs";
export function tracesPath(id = "", span = "") {
  const kept = new URLSearchParams([...query.value].filter(([name]) => name === "spans" || name === "logs"));
  if (span) kept.set("span", span);
  return `/traces${id && `/${encodeURIComponent(id)}`}${kept.size > 0 ? `?${kept}` : ""}`;
}

// Members are read from the event, so it does not matter which columns a stream declares.
export const member = (name: string) => `_value ->> '$.${name}'`;
const text = (name: string) => `CAST(${member(name)} AS TEXT)`;
export const service = `coalesce(${text("key")}, 'unknown')`;
export const duration = `CAST(${member("duration_ms")} AS REAL)`;
export const hasFailed = `${member("status")} = 'error'`;
// A request is a span with which a service's work begins.
const parent = `nullif(${text("parent_span_id")}, '0000000000000000')`; // some exporters send zeros for none
export const isRequest = `${member("kind")} IN ('server', 'consumer') OR ${parent} IS NULL`;
export const spanItems =
  `${text("trace_id")} AS trace, ${text("span_id")} AS id, ${service} AS service, substr(${text("event_type")}, 1, 300) AS name, ` +
  `${text("timestamp")} AS start, ${duration} AS ms, ${hasFailed} AS failed, substr(${text("status_message")}, 1, 300) AS message`;

export interface Span {
  trace: string | null;
  id: string | null;
  service: string;
  name: string | null;
  start: string | null; // with nanoseconds
  ms: number | null;
  failed: number | null;
  message: string | null;
}
export interface TraceSpan extends Span {
  parent: string | null;
  place: string; // partition/offset
}
export interface Log {
  time: string | null;
  severity: string | null;
  service: string;
  span: string | null;
  body: string | null;
  stack: string | null;
}

export const spansMost = 2_000;
export const logsMost = 500;
export const ofTrace = (id: string) => `${member("trace_id")} = ${quote(id)}`;
export const spansSql = (id: string) =>
  `SELECT ${spanItems}, ${parent} AS parent, _partition || '/' || _offset AS place FROM ${ident(spansStream())} WHERE ${ofTrace(id)} ORDER BY 5 LIMIT ${spansMost}`;
export const logsSql = (id: string) =>
  `SELECT ${text("timestamp")} AS time, ${text("event_type")} AS severity, ${service} AS service, ${text("span_id")} AS span, substr(${text("body")}, 1, 10000) AS body, ` +
  `substr(${text('attributes."exception.stacktrace"')}, 1, 10000) AS stack FROM ${ident(logsStream())} WHERE ${ofTrace(id)} ORDER BY 1 LIMIT ${logsMost}`;

// Milliseconds since 1970, with their fraction.
export const preciseMs = (time: string | null) => Date.parse(time ?? "") + Number(`0.${/\.\d{3}(\d+)/.exec(time ?? "")?.[1] ?? 0}`);

// Each span below its parent, and those of one parent by their start. A span whose parent is missing is a root. Spans
// that are each other's parents come last, so none is left out.
export function inTreeOrder(spans: TraceSpan[]): { span: TraceSpan; depth: number }[] {
  const sorted = [...spans].sort((a, b) => preciseMs(a.start) - preciseMs(b.start));
  const children = new Map<string | null, TraceSpan[]>(sorted.filter((s) => s.id !== null).map((s) => [s.id, []]));
  for (const span of sorted) children.get(span.parent)?.push(span);
  const depths = new Map<TraceSpan, number>();
  const visit = (span: TraceSpan, depth: number) => {
    if (depths.has(span)) return;
    depths.set(span, depth);
    for (const child of children.get(span.id) ?? []) visit(child, depth + 1);
  };
  for (const span of [...sorted.filter((s) => !children.has(s.parent)), ...sorted]) visit(span, 0);
  return [...depths].map(([span, depth]) => ({ span, depth }));
}
