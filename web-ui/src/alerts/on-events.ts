// The query of an alert on the newest events of a stream, or on the newest points of a metric.
import { durationMs } from "../base/format.ts";
import { ident } from "../base/ident.ts";
import { namedSql } from "../builder/statement.ts";
import { ago, begunSql, type Feed, memoryOf, newestSql, type Silence } from "./silence.ts";
import type { Watched } from "./watched.ts";

export interface OnEvents {
  stream: string;
  time: string;
  window: string;
  among: string; // a condition for all events that it reads, or ""
  match: string; // a condition for those that it measures, or ""
  share?: { least: number }; // the value is the share of events that match, if there are that many events
  value: string; // otherwise this aggregate of the events that match
  of?: string; // the number that it is taken of
  isZero: boolean; // the value of no events
  name: string; // of its column
  each?: { sql: string; name: string };
  example?: string; // the message of a log
  test: "above" | "below" | "absent";
  limit: number;
  waitMs: number; // how much longer than the window an absence must last
}

export const windows = ["1m", "5m", "15m", "1h", "6h", "1d", "7d"];

// A longer window costs more and changes more slowly. Remembering older events also costs more. absentSql() needs
// more than one check in each window.
export const everyOf = (window: string, remembers: boolean, isAbsent = false) =>
  isAbsent && window === "1m" ? "30s" : ({ "1h": "1m", "6h": "5m", "1d": "15m", "7d": "1h" }[window] ?? (remembers ? "1m" : "10s"));

// If too few events match, a group that has only other events is watched too.
const countsAll = (o: OnEvents) => o.share !== undefined || (o.isZero && o.test === "below" && !o.value.startsWith("counter_"));

export const feedOf = (o: OnEvents): Feed => ({
  source: ident(o.stream),
  time: o.time,
  conditions: [
    o.among,
    countsAll(o) || (o.test === "absent" && !o.each) ? "" : o.match,
    !o.isZero && o.of ? `${o.of} IS NOT NULL` : "",
  ].filter(Boolean),
  group: o.each?.sql,
});

// A silence can begin and end between two checks. So it also fires if the first event since the last check has ended one.
// The query also does the waiting, because FOR could not measure such a silence.
function absentSql(o: OnEvents, s: Silence, from: (range: string) => string): string {
  const { time, window, each } = o;
  const windowMs = durationMs(window)!,
    silentMs = windowMs + o.waitMs,
    lastCheck = ago(1.5 * durationMs(everyOf(window, true, true))!);
  const at = (end: "min" | "max", side: string) => `epoch_ms(${end}(${time}) FILTER (WHERE ${time} ${side} ${lastCheck}))`;
  const isSilent = `count(*) FILTER (WHERE ${time} >= ${o.waitMs > 0 ? ago(silentMs) : `ago('${window}')`}) < 1`,
    begun = begunSql(feedOf(o), s);
  const fires = `(${isSilent} OR ${at("min", ">=")} - ${at("max", "<")} > ${silentMs})`;
  const select = (more = "") =>
    `SELECT ${each ? `${namedSql(each.sql, each.name)}, ` : ""}max(${time}) AS last_event${more}\n${from(`${time} >= ${ago(memoryOf(windowMs))}`)}${each ? "\nGROUP BY 1" : ""}`;
  if (!each || !s.groupsView) return `${select()}\nHAVING ${fires}${begun && ` AND ${begun}`}`;
  return `SELECT ${ident(each.name)}, max(last_event) AS last_event FROM (
${select(`, coalesce(${fires}, false) AS _fires`)}
UNION ALL SELECT *, NULL, NULL FROM ${ident(s.groupsView)}
) GROUP BY 1 HAVING count(*) > count(_fires) AND coalesce(max(_fires), true)`;
}

// `plain` is the query without the rule for silence, from which the alert's screen draws its chart.
export function eventsRule(o: OnEvents, s: Silence): { query: string; plain: string; watched: Watched } {
  const { stream, time, window, among, match, share, each, test } = o;
  const windowMs = durationMs(window)!,
    recent = `${time} >= ago('${window}')`;
  const inner = countsAll(o) ? match : "";
  const conditions = [among, inner ? "" : match].filter(Boolean);
  // An increase lacks the time since the last point, which would look like a drop. A rate estimates that part.
  const value = test === "below" ? o.value.replace(/^counter_increase(.*)/, `counter_rate$1 * ${windowMs / 1000}`) : o.value;
  const counted = inner ? `${value} FILTER (WHERE ${inner})` : value;
  const judged = share ? `${counted} * 100.0 / count(*)` : counted;
  const shown = /^(rate|increase|mean|p\d|percent)/.test(o.name) ? `round(${judged}, 6)` : judged;
  const [sign, limit] = test === "absent" ? ["<", 1] : [test === "above" ? ">" : "<", o.limit];
  const example = o.example && test === "above" && match ? `,\n  arg_max(substr(${o.example}, 1, 200), ${time}) AS example` : "";
  const items = share
    ? `round(100.0 * ${counted} / count(*), 2) AS percent, count(*) AS events`
    : test === "absent"
      ? `max(${time}) AS last_event`
      : `${shown} AS ${o.name}${example}`;
  const from = (range: string) => `FROM ${ident(stream)}\nWHERE ${[range, ...conditions.map((c) => `(${c})`)].join(" AND ")}`;
  const select = (range: string, having: string) =>
    `SELECT ${each ? `${namedSql(each.sql, each.name)}, ` : ""}${items}\n${from(range)}${each ? "\nGROUP BY 1" : ""}\nHAVING ${having}`;
  const least = share && share.least > 1 ? share.least : 0;
  const plain = select(recent, `${judged} ${sign} ${limit}${least ? ` AND count(*) >= ${least}` : ""}`);

  const feed = feedOf(o);
  // The limit is compared with the rounded value, so a tiny limit rules rounding out.
  const part = (at: string, range: string, keys: string[], having = "") => {
    const all = [...(each ? [each.sql] : []), ...keys];
    return `SELECT ${each ? `${each.sql} AS _group, ` : ""}${at} AS _at, ${Math.abs(limit) < 0.001 ? judged : shown} AS _0${share ? ", count(*) AS _1" : ""} ${from(range).replace("\n", " ")}${all.length > 0 ? ` GROUP BY ${all.join(", ")}` : ""}${having && ` HAVING ${having}`}`;
  };
  const bucket = `bucket(${time}, '${Math.ceil(s.ms / 3_600_000)}m')`;
  // A window that runs empty has too few events for a share before it has none. So a share then looks further back.
  const held = share
    ? [part(`min(${time})`, `${time} >= ${ago(s.ms + windowMs)}`, [], `max(${time}) >= ${ago(s.ms)}`)]
    : s.ms > windowMs
      ? [part(bucket, `${time} >= ${ago(s.ms)} AND ${time} < ${ago(windowMs)}`, [bucket])]
      : [];
  const newest = () =>
    newestSql(
      feed,
      s,
      [part("now()", recent, [], least ? `count(*) >= ${least}` : ""), ...held],
      share ? [o.name, "events"] : [o.name],
      each?.name ?? "",
    );
  const query =
    test === "absent"
      ? absentSql(o, s, from)
      : s.fires || s.ms > windowMs
        ? `SELECT * FROM (\n  ${newest()}\n) WHERE ${o.name} ${sign} ${limit}${least ? ` AND events >= ${least}` : ""}${s.stops === "alert" ? ` OR ${o.name} IS NULL` : ""}`
        : plain;
  return {
    query,
    plain,
    watched: {
      source: ident(stream),
      time,
      windowMs,
      isPerRow: false,
      conditions,
      groups: each ? [each.sql] : [],
      value: share ? `iif(count(*) >= ${share.least || 1}, ${judged}, NULL)` : judged,
      isAbove: test === "above",
      limit,
    },
  };
}
