// From the choices in the form of an alert to its query, its sentence and its chart. Each kind of source offers its own
// measures, groups and tests, and the form shows them in the same way.
import { dayMs, shownZone } from "../base/calendar.ts";
import { durationMs, period } from "../base/format.ts";
import { ident } from "../base/ident.ts";
import { offersOf, quantileOf, withKind } from "../builder/offers.ts";
import { aggregateOf, groupName, labelName, measureName, namedSql, pointsOf, unitOf } from "../builder/statement.ts";
import { isForFlows } from "../events/fields.ts";
import { allOf, declaredTimeSql, eventsName, whereOf } from "../events/scope.ts";
import { type Filter, filterSql, modeOf, zoneOfFilter } from "../events/search.ts";
import { columnName, numberSql } from "../events/statements.ts";
import type { Form } from "../sql/form.ts";
import type { Options } from "../ui/choice.tsx";
import { isNumber } from "./old-form.ts";
import { eventsRule, everyOf, feedOf, type OnEvents, windows as spans } from "./on-events.ts";
import { type OnRows, valuesSql } from "./on-rows.ts";
import { groupsViewOf, lengthsFrom, memoryOf, probeSql, type Seen, type Silence, silenceForm, silenceOf } from "./silence.ts";
import type { RowsSubject, StreamSubject } from "./subject.ts";
import { fitsSeason, periodsLeast, seasonMs, unusualGroup, unusualSql, widths } from "./unusual.ts";
import { type Watched, watchedInRows, withSilence } from "./watched.ts";

export interface Rule {
  chosen: Form; // the choices, with defaults for those that were not made
  measures: Options<string>;
  ofs: string[]; // the fields that the measure can be taken of
  groups: string[];
  tests: Options<string>;
  unit: string;
  notes: string[];
  name: string; // a proposal
  title: string; // of its chart
  lack?: string; // why it cannot be saved
  watched?: Watched;
  keptMs?: number; // how far back its source has events
  view?: { name: string; statement: string; choices: Form }; // the view that it needs first
  canRemember?: boolean; // a view can keep its silent groups
  groupsView?: { statement: string; preview: string }; // that view, and the query to try before it exists
  query: string;
  each: string; // a column as SQL, or ""
  every: string;
  where: string; // such as "In web"
  condition: string; // the rest of that sentence
  silence: Silence;
  delays?: number[]; // how long it can wait for a view's rows
  probe?: string; // the query for `seen`, if the rule depends on that
  stored: Form;
}

const limitTests = [
  ["above", "is above"],
  ["below", "is below"],
] as const;
const unusualTests = [
  ["high", "is unusually high"],
  ["low", "is unusually low"],
  ["either", "is unusually high or low"],
] as const;
export const isUnusual = (test: string | undefined) => unusualTests.some(([id]) => id === test);
const chosenOf = (options: Options<string>, wanted: string | undefined) => (options.find(([id]) => id === wanted) ?? options[0])?.[0] ?? "";
const limitOf = (text = "") => (isNumber(text.trim()) ? Number(text) : NaN);
const firstLack = (...lacks: [isLacking: unknown, what: string][]) => lacks.find(([isLacking]) => isLacking)?.[1];
const inWords = ({ text, isSql }: Filter) => text.trim() && ` ${isSql ? "where" : "that match"} ${text.trim()}`;
const wordsOf = (text: string) => text.toLowerCase().match(/[a-z\d]+/g) ?? [];

export function streamRule(subject: StreamSubject, c: Form, match: Filter, among: Filter, seen?: Seen): Rule {
  const { info, fields } = subject;
  const described = withKind(subject.metric, c["kind"]);
  const offers = offersOf(info, fields, described);
  const tests = [...limitTests, ["absent", "is absent"] as const, ...unusualTests];
  const test = chosenOf(tests, c["test"]);
  const isAbsent = test === "absent";
  const measures = offers.offered.map((how) => [how, offers.ways[how]!.label] as const);
  const measure = isAbsent ? { how: "events" } : offers.measureOf(`${chosenOf(measures, c["measure"])}:${c["of"]}`);
  const by = offers.splits.find((field) => field.name === c["each"]) ?? fields.find((field) => field.name === c["each"]);
  const quantile = described && by !== offers.quantile ? quantileOf(described, [c["quantile"] ?? ""]) : undefined;
  const metric = described && { ...described, quantile };
  const isShare = measure.how === "share",
    isCount = measure.how === "events";
  const isZero = /^(events|sum|distinct|rate|increase)$/.test(measure.how);
  // Such a value falls while its window runs empty, so the window is its normal silence, and must span several intervals.
  const proposed = spans.slice(1).find((span) => !isZero || durationMs(span)! >= 3 * (seen?.gap ?? 0)) ?? "7d";
  const [condition, window] = [filterSql(match, offers.searched), c["window"] || proposed];
  const chosen = {
    ...c,
    test,
    window,
    measure: isAbsent ? chosenOf(measures, c["measure"]) : measure.how,
    of: measure.of?.name ?? "",
    kind: metric?.kind ?? "",
    quantile: quantile ?? "",
    limit: c["limit"] ?? (!isCount ? "" : test === "below" ? "1" : condition ? "0" : ""),
    least: isShare ? (c["least"] ?? "10") : "",
  };
  const limit = limitOf(chosen.limit),
    column = isShare ? "percent" : measureName(measure, [measure]);
  const amongSql = allOf([...(metric ? pointsOf(metric) : []), filterSql(among, offers.searched)].filter(Boolean));
  const on: OnEvents = {
    stream: eventsName(info),
    // Events count from their arrival, so that a sender's delay cannot hide them. A rate needs the times of its points.
    time: metric ? declaredTimeSql(info) : "_append_time",
    window,
    among: amongSql,
    match: condition,
    share: isShare ? { least: Number(chosen.least) } : undefined,
    value: isShare || isCount ? "count(*)" : aggregateOf(metric, measure),
    of: measure.of && numberSql(measure.of),
    isZero,
    name: column,
    each: by && { sql: by.sql, name: groupName(by, [column, "events", "example", "last_event"]) },
    example: isCount ? fields.find((field) => field.isMessage)?.sql : undefined,
    test: isUnusual(test) ? "above" : (test as OnEvents["test"]),
    limit,
    waitMs: isAbsent ? (durationMs(c["for"] ?? "") ?? 0) : 0,
  };
  const [windowMs, retainMs] = [durationMs(window)!, durationMs(String(info.settings["retain"])) ?? Infinity];
  const zeroFires = isAbsent || (test === "below" ? !(limit <= 0) : limit < 0);
  // A metric has a point at each interval. Events may be rare by nature, so they keep an alert firing only if the user asks.
  const forgetful = silenceOf(
    {
      isZero,
      zeroFires,
      isLow: test === "below",
      hasGroups: by !== undefined,
      leastMs: windowMs,
      keptMs: retainMs,
      proposedMs: (stops) => (isZero ? undefined : metric || stops === "alert" ? 3 * (seen?.gap ?? 0) : 0),
      startMs: (ms) => (isAbsent ? 0 : ms),
      memoryMs: memoryOf,
    },
    c,
    seen,
  );
  const canRemember =
    forgetful.memoryMs !== undefined &&
    !isUnusual(test) &&
    !info.settings.table &&
    [by, measure.of].every((field) => !field || isForFlows(field));
  const groupsView = canRemember && c["forgets"] !== "yes" ? groupsViewOf(feedOf(on), info.name, on.each!.name) : undefined;
  const silence = { ...forgetful, groupsView: groupsView?.name };
  const { query, plain, watched } = eventsRule(on, silence);
  const unit = isAbsent ? "" : (unitOf({ metric, measures: [measure] }) ?? "");
  const things = metric ? `${metric.name}${quantile ? `, quantile ${quantile},` : ""}` : "events";
  const label = isCount ? "number" : offers.ways[measure.how]!.label.toLowerCase();
  const what = `${label} of ${measure.of ? `${measure.of.name} in ` : ""}${things}`;
  const which = metric && match.text.trim() ? ` with ${match.text.trim()}` : inWords(match);
  const where = `In ${info.name}${among.text.trim() && ` (${among.text.trim()})`}`;
  const rule = silenceForm(silence, where, `the ${what}${which}`);

  // A view cannot compute what needs a series' earlier points.
  const isForView = !/counter_|histogram_/.test(on.value) && [by, measure.of].every((field) => !field || isForFlows(field));
  const name = [metric ? columnName(metric.name) : info.name, wordsOf(match.text).slice(0, 3).join("_").slice(0, 40)];
  const viewName = `${columnName(name.filter(Boolean).join("_")).slice(0, 80)}_${column}${by ? `_by_${columnName(labelName(by.name))}` : ""}_${window}`;
  // A view with KEEP has no exact percentiles.
  const viewValue = isShare
    ? aggregateOf(metric, measure, condition || "true")
    : on.value.replace(/^percentile_cont\(/, "approx_quantile(");
  const view = {
    name: viewName,
    statement: `CREATE MATERIALIZED VIEW ${ident(viewName)} AS
SELECT window_start, ${on.each ? `${namedSql(on.each.sql, on.each.name)}, ` : ""}${viewValue} AS ${column}
FROM TUMBLE(${ident(info.name)}, ${window})${whereOf([amongSql, isShare ? "" : condition].filter(Boolean)).replace(" ", "\n")}
GROUP BY 1${by ? ", 2" : ""} KEEP 60d`,
    choices: { test, of: column, each: on.each?.name ?? "", measure: offers.ways[measure.how]?.combine ?? "max" },
  };
  return {
    chosen,
    measures,
    ofs: isAbsent ? [] : offers.takenBy(measure.how).map((field) => field.name),
    groups: [...new Set([...offers.splits.map((field) => field.name), ...(c["each"] ? [c["each"]] : [])])],
    tests,
    unit,
    keptMs: retainMs,
    notes:
      !metric && !isAbsent
        ? ["Events count by their arrival, so that a sender's delay cannot hide them. A file that was loaded at once is one point here."]
        : [],
    name: [...name, isAbsent ? "absent" : isShare ? "share" : !isCount ? measure.how : !name[1] && "count"].filter(Boolean).join("_"),
    title: isCount ? (metric ? "Points" : "Events") : what.replace(/^./, (first) => first.toUpperCase()),
    lack: firstLack(
      [isShare && !condition, "Say which events match."],
      [c["each"] && !by, `Recent events have no field ${c["each"]}. Choose another one for the groups.`],
      [c["of"] && measure.of && c["of"] !== measure.of.name, `Recent events have no number ${c["of"]}. Choose another field.`],
      [!isAbsent && c["measure"] && c["measure"] !== measure.how, "Recent events do not allow this measure. Choose another one."],
      [isUnusual(test) && !isForView, "Unusual values need a view, and a view cannot compute this measure. Choose a limit instead."],
      [isUnusual(test), "Create the view first."],
      [
        silence.memoryMs ? windowMs + on.waitMs >= retainMs : windowMs + on.waitMs > retainMs,
        `${info.name} keeps its events for only ${info.settings["retain"]}. Choose a shorter time, or raise its RETAIN.`,
      ],
      [!isAbsent && Number.isNaN(limit), "Enter the limit as a number."],
      [
        !isAbsent && (isCount || isShare) && (test === "below" ? limit <= 0 : isShare && limit >= 100),
        "With this limit, the alert could never fire.",
      ],
      [!/^\d*$/.test(chosen.least), "Enter the least number of events as a whole number, under More options."],
    ),
    watched: isUnusual(test) ? undefined : withSilence(watched, rule),
    view: isUnusual(test) && isForView ? view : undefined,
    canRemember,
    groupsView: groupsView && { statement: groupsView.statement, preview: eventsRule(on, forgetful).query },
    query,
    each: on.each ? ident(on.each.name) : "",
    every: everyOf(window, isAbsent || silence.memoryMs !== undefined, isAbsent),
    where,
    condition: isAbsent
      ? `there have been no ${metric ? "points of " : ""}${things}${which} for ${period(windowMs)}`
      : `the ${what}${which} is ${test} ${Number.isNaN(limit) ? "…" : limit}${/^\w/.test(unit) ? " " : ""}${unit === "/s" ? "" : unit} within ${period(windowMs)}`,
    silence,
    probe:
      !isUnusual(test) && (silence.fires || (metric && silence.offered.length > 0)) ? probeSql(feedOf(on), memoryOf(windowMs)) : undefined,
    // The names are those of version 0.7, which choicesIn() reads.
    stored: {
      ...rule,
      for: isAbsent ? (c["for"] ?? "") : "", // the query has it, in place of FOR
      plain: plain === query ? "" : plain,
      forgets: canRemember && !groupsView ? "yes" : "",
      ...(condition && { column: modeOf(match), as: modeOf(match), [match.isSql ? "condition" : "words"]: match.text.trim() }),
      zone: zoneOfFilter(match, fields) ?? "",
      measure: isCount ? "count" : isShare ? "percent" : measure.how,
      of: chosen.of,
      metric: metric?.name ?? "",
      kind: chosen.kind,
      quantile: chosen.quantile,
      test: { above: ">", below: "<" }[test] ?? test,
      limit: isAbsent ? "" : String(limit),
      unit,
      window,
      least: chosen.least,
      among: among.text.trim(),
      among_as: among.text.trim() && modeOf(among),
      among_zone: zoneOfFilter(among, fields) ?? "",
      each: by ? `$.${by.name}` : "",
    },
  };
}

const combines = [
  ["sum", "Sum"],
  ["max", "Maximum"],
  ["min", "Minimum"],
  ["avg", "Mean"],
] as const;

export function rowsRule(subject: RowsSubject, label: string, c: Form, seen?: Seen): Rule {
  const { from, time, numbers, keys, windows, keptMs, origin } = subject;
  const delays = subject.delayMs > 0 ? lengthsFrom(subject.delayMs) : [];
  const delayMs = delays.find((ms) => ms >= (Number(c["delay_ms"]) || subject.delayMs + subject.lagMs)) ?? subject.delayMs;
  const tests = [...limitTests, ...(windows && fitsSeason(windows.stepMs, "week") ? unusualTests : [])];
  const test = chosenOf(tests, c["test"]);
  const column = numbers.find((name) => name === c["of"]) ?? numbers.at(-1) ?? "";
  const combine = chosenOf(combines, c["measure"] ?? (windows && !windows.sums.includes(column) ? "max" : "sum"));
  const groups = keys.filter((name) => name !== column),
    each = groups.find((name) => name === c["each"]) ?? "";
  const sizeMs = subject.stepMs ?? (Number(c["step_ms"]) || 60_000),
    stepMs = windows?.stepMs ?? sizeMs,
    historyMs = windows?.historyMs ?? 0;
  // Weeks know about weekends, so they are the default once there are enough of them.
  const season =
    windows && !fitsSeason(windows.stepMs, "day") ? "week" : c["season"] || (historyMs >= periodsLeast * seasonMs.week ? "week" : "day");
  // A column that the source lacks stays in the form until the user replaces it.
  const [lackedOf, lackedEach] = [c["of"] !== column && c["of"], !keys.includes(c["each"] ?? "") && c["each"]];
  const chosen = {
    ...c,
    test,
    measure: combine,
    of: lackedOf || column,
    each: lackedEach || each,
    season,
    width: c["width"] || widths[1][0],
    limit: c["limit"] ?? "",
  };
  const limit = limitOf(chosen.limit);
  const isSum = windows?.sums.includes(column) === true && (combine === "sum" || !isUnusual(test));
  const isZero = isSum && !c["empty"]; // until version 0.9, a sum could also fire on missing rows
  // Calendar windows differ in length: a day by an hour, and a month by three days.
  const slackMs = !windows || stepMs < dayMs ? 0 : stepMs % (31 * dayMs) === 0 ? (stepMs / 31) * 3 : 3_600_000;
  const dueMs = sizeMs + delayMs + Math.min(slackMs, 3_600_000);
  const gapMs = Math.max(seen?.gap ?? 0, stepMs);
  const forgetful = silenceOf(
    {
      isZero,
      zeroFires: !isUnusual(test) && (test === "below" ? !(limit <= 0) : limit < 0),
      isLow: test !== "above" && test !== "high",
      hasGroups: each !== "" && time !== "",
      leastMs: stepMs,
      keptMs: Infinity,
      proposedMs: (stops) =>
        !time || (stops !== "alert" && isUnusual(test))
          ? undefined
          : isZero
            ? 0
            : windows
              ? 3 * (gapMs - stepMs) + Math.max(stepMs, 120_000)
              : Math.max(3 * gapMs, 60_000),
      startMs: (ms) => Math.min(dueMs + (isZero ? sizeMs : ms), Math.max(dueMs, keptMs)),
      memoryMs: (ms) => Math.min(dayMs + 3 * sizeMs, keptMs) + delayMs + (ms > stepMs ? ms : 0),
    },
    c,
    seen,
  );
  // The view's own rows can expire, and retiring a group must not delete them. So another view remembers the groups.
  const group = origin?.keys.get(each);
  const canRemember = forgetful.memoryMs !== undefined && group !== undefined;
  const hasFirstTimes = Boolean(origin?.time);
  const groupsView =
    canRemember && c["forgets"] !== "yes"
      ? groupsViewOf({ ...origin!, source: ident(origin!.stream), group }, origin!.stream, unusualGroup(each), hasFirstTimes)
      : undefined;
  const silence = { ...forgetful, groupsView: groupsView?.name, hasFirstTimes };
  const what = `${combines.find(([id]) => id === combine)![1]} of ${column}`;
  const [where, measured] = [`In the ${label}`, `the ${what.replace(/^./, (first) => first.toLowerCase())}`];
  const stored: Form = {
    ...silenceForm(silence, where, measured, delayMs),
    ...(!time && {
      if_stops: `The alert reads all rows together, so it cannot see that data stops. Without any rows, it ${silence.fires ? "fires" : "resolves"}.`,
      no_data: silence.fires ? `${where}, ${measured} has no data.` : "",
    }),
    forgets: canRemember && !groupsView ? "yes" : "",
    from,
    time,
    column,
    each,
    combine,
    test,
    empty: isSum && !isZero ? "fires" : "",
    step_ms: String(sizeMs),
    delay_ms: String(delayMs),
    ...(isUnusual(test)
      ? {
          season,
          width: chosen.width,
          zone: c["zone"] || shownZone(),
          slide_ms: String(stepMs),
          phase_ms: String(windows!.phaseMs),
          holds: isSum ? (windows!.counts.includes(column) ? "counts" : "sums") : "",
          ...(isZero && { if_stops: "If data stops, the value is zero, and is compared with the usual range like any other." }),
          caveat: `Either the value is back in its usual range, or ${isZero ? "" : "it is missing, or "}the change has lasted long enough to become usual.`,
          caveat_after_ms: isZero ? String(dayMs) : "",
        }
      : { limit: String(limit) }),
  };
  const watched = watchedInRows(stored),
    unusual = watched?.unusual;
  const on: OnRows = {
    feed: {
      source: from,
      time: time && ident(time),
      conditions: isZero ? [] : [`${ident(column)} IS NOT NULL`],
      group: each ? ident(each) : undefined,
    },
    value: `${combine}(${ident(column)})`,
    each: unusualGroup(each),
    // Events that are still on their way can only make a window look too low.
    newestMs: test === "below" && !windows?.isFinal ? dueMs : sizeMs,
    dueMs: dueMs + slackMs,
  };
  const alerts = silence.stops === "alert";
  const queryWith = (s: Silence) => {
    const rowsWhere = (condition: string, items = "*") => `SELECT ${items} FROM (\n  ${valuesSql(on, s)}\n) WHERE ${condition}`;
    return unusual
      ? `${unusualSql(unusual)}${alerts ? `\nUNION ALL ${rowsWhere("value IS NULL", "*, NULL, NULL, NULL")}` : ""}`
      : rowsWhere(`value ${test === "above" ? ">" : "<"} ${limit}${alerts ? " OR value IS NULL" : ""}`);
  };
  const neededMs = periodsLeast * seasonMs[unusual?.season ?? "day"];
  return {
    chosen,
    measures: combines,
    ofs: lackedOf ? [...numbers, lackedOf] : numbers,
    groups: lackedEach ? [...groups, lackedEach] : groups,
    tests,
    unit: "",
    notes: [
      subject.lagMs > 0 &&
        "Recent events have arrived later than the stream's DELAY allows, so the form proposes to wait longer for a window.",
      unusual &&
        historyMs < neededMs &&
        `There is too little history. The alert needs ${periodsLeast} earlier ${season}s, and stays quiet for about ${period(Math.ceil((neededMs - historyMs) / dayMs) * dayMs)} more.`,
    ].filter((note) => typeof note === "string"),
    name: `${column || "value"}_${unusual ? `unusual${test === "either" ? "" : `ly_${test}`}` : test}`,
    title: what,
    lack: firstLack(
      [!column, "This source has no column of numbers."],
      [lackedOf, `This source has no number ${lackedOf}. Choose another column.`],
      [lackedEach, `This source cannot be grouped by ${lackedEach}. Choose another column for the groups.`],
      [!unusual && Number.isNaN(limit), "Enter the limit as a number."],
    ),
    watched: column ? watched : undefined,
    canRemember,
    groupsView: groupsView && { statement: groupsView.statement, preview: queryWith(forgetful) },
    query: queryWith(silence),
    each: each && ident(on.each),
    every: unusual ? "1m" : "10s",
    where,
    condition: `${measured} ${unusual ? `${unusualTests.find(([id]) => id === test)![1]} for this time of the ${season}` : `is ${test} ${Number.isNaN(limit) ? "…" : limit}`}`,
    silence,
    delays,
    probe: time && column ? probeSql(on.feed, memoryOf(sizeMs)) : undefined,
    stored,
  };
}
