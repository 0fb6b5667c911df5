// One rule for data that stops, in streams, metrics and views. A count, a sum or a rate is then zero. Any other measure
// has no value, which fires the alert or resolves it, as the user has chosen. During a normal silence, the last value stands.
import { dayMs } from "../base/calendar.ts";
import { durationMs, period } from "../base/format.ts";
import { ident } from "../base/ident.ts";
import { namedSql } from "../builder/statement.ts";
import { timeLiteral, whereOf } from "../events/scope.ts";
import { columnName } from "../events/statements.ts";
import { checksumOf, type Form } from "../sql/form.ts";

// The rows in which an alert looks for data.
export interface Feed {
  source: string; // what follows FROM
  time: string;
  conditions: string[];
  group?: string;
}
// The result of probeSql().
export interface Seen {
  now: number;
  first: number | null; // the time of the first data, or of any that is over a day old
  gap: number | null; // between the data of most groups, in milliseconds
}

export interface Silence {
  stops: "zero" | "alert" | "ignore";
  fires: boolean; // when there is no data
  ms: number; // a silence of this length is normal
  offered: number[]; // the lengths to choose from. None: the window is the only one
  shortOfMs?: number; // the usual gap in the data, if the alert would take that for a stop
  startMs: number; // the first data must be this old before too little of it counts
  memoryMs?: number; // for how long a silent group's own events keep it watched
  groupsView?: string; // lists the groups, which are then watched until they are deleted from it
  hasFirstTimes?: boolean; // that view also has the time of each group's first event, as _first
  waitsUntil?: number; // without groups: when it stops waiting for the first data
}

export const ago = (ms: number) => `ago('${Math.round(ms / 1000)}s')`;
export const memoryOf = (windowMs: number) => Math.max(dayMs, 7 * windowMs);
const lengths = ["1m", "2m", "5m", "10m", "15m", "30m", "1h", "2h", "6h", "12h", "1d", "2d", "7d"].map((span) => durationMs(span)!);
export const lengthsFrom = (leastMs: number, ...more: number[]) =>
  [...new Set([leastMs, ...lengths, ...more])].filter((ms) => ms >= leastMs).sort((a, b) => a - b);
const roughly = (ms: number) =>
  `about ${period([dayMs, 3_600_000, 60_000].map((unit) => Math.round(ms / unit) * unit).find((near) => Math.abs(near - ms) < 0.15 * ms) ?? ms)}`;
const rowsOf = ({ source, conditions }: Feed, range: string) => `FROM ${source}${whereOf([range, ...conditions])}`;

// Data within the same 20 seconds counts once, because senders write in batches.
export const probeSql = (feed: Feed, spanMs: number, at = `epoch_ms(${feed.time})`) =>
  `SELECT epoch_ms(now()) AS now, coalesce((SELECT ${at} ${rowsOf(feed, `${feed.time} < ${ago(spanMs)}`)} LIMIT 1), min(_first)) AS first,
  percentile_disc(_gap, 0.9) AS gap
FROM (SELECT min(${at}) AS _first, (max(${at}) - min(${at})) / nullif(count(DISTINCT ${at} / 20000) - 1, 0) AS _gap
  ${rowsOf(feed, `${feed.time} >= ${ago(spanMs)}`)}${feed.group ? ` GROUP BY ${feed.group}` : ""})`;

interface Case {
  isZero: boolean; // the measure is a count, a sum or a rate
  zeroFires: boolean;
  isLow: boolean; // the condition looks for low values
  hasGroups: boolean;
  leastMs: number; // a shorter silence cannot be seen
  keptMs: number;
  proposedMs: (stops: Silence["stops"]) => number | undefined; // undefined: there is no choice
  startMs: (silenceMs: number) => number;
  memoryMs: (silenceMs: number) => number;
}

export function silenceOf(o: Case, c: Form, seen: Seen | undefined): Silence {
  const stops = o.isZero ? "zero" : c["stops"] === "alert" || (c["stops"] !== "ignore" && o.isLow) ? "alert" : "ignore";
  const fires = stops === "alert" || (o.isZero && o.zeroFires);
  const [proposedMs, chosenMs] = [o.proposedMs(stops), Number(c["silence_ms"])];
  const all = lengthsFrom(o.leastMs, 2 * o.leastMs, 3 * o.leastMs);
  const offered = proposedMs === undefined ? [] : all.filter((ms) => ms === o.leastMs || 2 * ms <= o.keptMs);
  const ms = offered.find((one) => one >= (chosenMs || proposedMs!)) ?? offered.at(-1) ?? o.leastMs;
  const [startMs, memoryMs] = [o.startMs(ms), Math.min(o.memoryMs(ms), o.keptMs)];
  // The wait has an end, because a source whose events have all expired looks like one that never had any.
  const until = !seen ? 0 : seen.first === null ? seen.now + memoryMs : seen.first + startMs;
  const waits = c["waits_until"] === undefined ? until : Math.min(until, Number(c["waits_until"])); // an edit does not prolong it
  const later = o.hasGroups ? { memoryMs } : { waitsUntil: seen && waits > seen.now ? waits : undefined };
  return { stops, fires, ms, offered, startMs, ...(fires && { ...later, shortOfMs: seen?.gap && seen.gap > ms ? seen.gap : undefined }) };
}

// The condition that a feed without groups has begun, or "".
export const begunSql = (feed: Feed, { waitsUntil, startMs }: Silence) =>
  waitsUntil ? `(now() > ${timeLiteral(waitsUntil)} OR EXISTS (SELECT 1 ${rowsOf(feed, `${feed.time} <= ${ago(startMs)}`)}))` : "";

// The view that remembers a feed's groups after their events have expired. Alerts on the same groups share it.
export function groupsViewOf(feed: Feed, stream: string, column: string, hasFirstTimes = false) {
  const query = `SELECT ${namedSql(feed.group!, column)}${hasFirstTimes ? `, min(${feed.time}) AS _first` : ""} FROM ${feed.source}${whereOf(feed.conditions)} GROUP BY 1`;
  const name = `${columnName(`${stream}_${column}`).slice(0, 80)}_seen_${checksumOf(query)}`;
  return { name, statement: `CREATE MATERIALIZED VIEW IF NOT EXISTS ${ident(name)} AS ${query}` };
}

// Returns a query with the newest value of each group. `parts` are SELECTs of _group (with groups), _at, and _0, _1, ...
// for the columns `names`. The first of these is the value, which is NULL or zero if no part has one.
export function newestSql(feed: Feed, s: Silence, parts: string[], names: string[], groupName: string): string {
  const newest = names.map((name, i) => {
    const value = `arg_max(_${i}, _at) FILTER (WHERE _0 IS NOT NULL)`;
    return `${s.stops === "zero" && i === 0 ? `coalesce(${value}, 0)` : value} AS ${ident(name)}`;
  });
  const known = s.memoryMs
    ? [
        `SELECT ${feed.group}, min(${feed.time})${", NULL".repeat(names.length)} ${rowsOf(feed, `${feed.time} >= ${ago(s.memoryMs)}`)} GROUP BY 1`,
      ]
    : [];
  // Only the rows of the view have no time.
  if (s.groupsView)
    known.push(
      `SELECT ${ident(groupName)}, NULL${", NULL".repeat(names.length)} FROM ${ident(s.groupsView)}${s.hasFirstTimes ? ` WHERE coalesce(_first <= ${ago(s.startMs)}, true)` : ""}`,
    );
  // A sum is too small while its window begins before the data. Other values are right from the first event on.
  const began = `min(_at) <= ${ago(s.startMs)}`;
  const begun = s.groupsView ? `(count(*) > count(_at) AND coalesce(${began}, true))` : s.memoryMs ? began : begunSql(feed, s);
  return `SELECT ${feed.group ? `_group AS ${ident(groupName)}, ` : ""}${newest.join(", ")} FROM (
    ${[...parts, ...known].join("\n    UNION ALL ")}
  )${feed.group ? " GROUP BY 1" : ""}${begun && ` HAVING ${s.stops === "zero" ? "" : "count(_0) > 0 OR "}${begun}`}`;
}

// What the form, the alert's screen and its messages say about the rule. `subject` is such as "the mean of ms".
export function silenceForm(s: Silence, where: string, subject: string, delayMs = 0): Form {
  const when = s.offered.length > 0 ? `If data stops for ${roughly(s.ms + delayMs)}` : "If data stops";
  const forgets = s.memoryMs && !s.groupsView && `has been silent for ${roughly(s.memoryMs)}`;
  return {
    stops: s.stops,
    silence_ms: s.offered.length > 0 ? String(s.ms) : "",
    waits_until: String(s.waitsUntil ?? ""),
    if_stops: `${when}, ${s.stops === "zero" ? "the value is zero, so " : ""}the alert ${s.fires ? "fires" : "resolves"}.${forgets ? ` A group that ${forgets} is no longer watched.` : s.groupsView ? " A silent group is watched until you retire it." : ""}`,
    groups_view: s.groupsView ?? "",
    no_data: s.stops === "alert" ? `${where}, ${subject} has had no data for ${period(s.ms)}.` : "",
    caveat:
      s.stops === "ignore"
        ? "Either the value has recovered, or its data has stopped."
        : forgets
          ? `Either the value has recovered, or the group ${forgets} and is no longer watched.`
          : "",
    caveat_after_ms: s.memoryMs && forgets ? String(Math.floor((s.memoryMs - s.ms) / 2)) : "",
  };
}
