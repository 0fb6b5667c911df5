// The chart builder over the rows of a view or a table.
import { useSignal } from "@preact/signals";
import { AlertButton } from "../alerts/editor.tsx";
import { dayMs, shownZone, wallOf } from "../base/calendar.ts";
import * as f from "../base/format.ts";
import { query, setQuery, viewPath } from "../base/router.tsx";
import type { Column } from "../base/schema.ts";
import { Builder, type Origin, type Source } from "../builder/builder.tsx";
import { asked, choicesOf, type Offered } from "../builder/choices.ts";
import { waysOf } from "../builder/statement.ts";
import { formOfAddress } from "../dashboard/origin.ts";
import { agedSql, ageFor, askedAge, isNarrowed, narrow, narrowedSql, setAge, timeNow, timesNow, zoneOfDays } from "../events/scope.ts";
import { ident, sql, useResource } from "../server/api.ts";
import { type Definition, hasFixedWindows, isKey, serverNow, type Standing } from "../server/views.ts";
import { Pick } from "../ui/choice.tsx";
import { Shown } from "../ui/states.tsx";
import { ranges, TimeRange } from "../ui/time-range.tsx";

const windowsShown = 120;

interface Props {
  s: Standing;
  d: Definition;
  tick?: { value: unknown }; // above the rows: changes when they have changed
}

async function find(name: string, wanted: string, signal: AbortSignal) {
  const { columns } = await sql(`SELECT * FROM ${ident(name)} LIMIT 0`, { signal });
  const all: Column[] = columns.filter((c) => /^(TIMESTAMP|DATE)$/.test(c.type)),
    times = all.filter((c) => c.name !== "window_end" || all.length === 1);
  const time = times.find((c) => c.name === (wanted || "window_start")) ?? times[0];
  const at = !time ? "" : time.type === "DATE" ? `CAST(${ident(time.name)} AS TIMESTAMP)` : ident(time.name);
  const ends =
    time && (await sql(`SELECT epoch_ms(min(${at})), epoch_ms(max(${at})), count(*) - count(${at}) FROM ${ident(name)}`, { signal }));
  const [first = 0, last = 0, timeless = 0] = ends?.rows[0]!.map(Number) ?? [];
  return { columns, times, time, at, first, last, timeless };
}

function offersOf(columns: Column[], d: Definition): Offered {
  const all = columns.map((c) => ({ ...c, sql: ident(c.name), isDeclared: true, isSketch: d.sketches.has(c.name) }));
  const numbers = all.filter((c) =>
    d.measures.size > 0 ? d.measures.has(c.name) && /^(INTEGER|REAL|)$/.test(c.type) : /^(INTEGER|REAL)$/.test(c.type),
  );
  numbers.sort((a, b) => Number(isKey(d, a.name)) - Number(isKey(d, b.name)));
  const ways: Offered["ways"] = { ...waysOf(undefined), events: { ...waysOf(undefined)["events"]!, label: "Rows" } };
  // Means, extremes and distinct counts of several rows cannot be added up or averaged.
  const takenBy = (how: string) =>
    ways[how]!.takes === "number"
      ? numbers.filter((c) => /^(min|max)$/.test(how) || (d.measures.get(c.name) ?? "sum") === "sum")
      : ways[how]!.takes
        ? [...all].sort((a, b) => Number(b.isSketch) - Number(a.isSketch))
        : [];
  const splits = all.filter(
    (c) => !/^window_(start|end)$/.test(c.name) && !c.isSketch && (d.measures.size === 0 || isKey(d, c.name) || !numbers.includes(c)),
  );
  // Few rows share the value of a table's primary key.
  const isUnlikely = (c: Column) => Number(d.measures.size === 0 ? isKey(d, c.name) || c.type !== "TEXT" : !isKey(d, c.name));
  return {
    ways,
    takenBy,
    offered: Object.keys(ways).filter((how) => how === "events" || takenBy(how).length > 0),
    splits: splits.sort((a, b) => isUnlikely(a) - isUnlikely(b)),
  };
}

export function ViewChart(props: Props) {
  const [time, seen] = [useSignal(""), useSignal("")];
  [time.value, seen.value] = [asked("time"), String(props.s.view.seen)];
  const found = useResource((signal) => find(props.s.view.name, time.value, signal), 60_000);
  return (
    <Shown of={found} what="The chart">
      {(now) => <Loaded {...props} {...now} changes={props.tick ?? seen} />}
    </Shown>
  );
}

function Loaded(props: Props & Awaited<ReturnType<typeof find>> & { changes: Props["tick"] }) {
  const { s, d, tick, changes, columns, times, time, at, first, last, timeless } = props;
  const { name, kind = "view", windows } = s.view;
  const hasWindows = hasFixedWindows(s.view) && time?.name === "window_start";
  const overlaps = time !== undefined && windows === "hop"; // an event counts several times, so there is no total
  const offers = offersOf(columns, d);
  // Version 0.8 has the column in `y`, and the type of the chart in `show`.
  const aggregates = [
    ...offers.takenBy("distinct").filter((c) => c.isSketch),
    ...offers.takenBy("max").filter((c) => d.measures.has(c.name)),
  ];
  const y = (aggregates.find((c) => c.name === asked("y")) ?? aggregates[0])?.name;
  const total = offers.splits.some((c) => isKey(d, c.name)) && (asked("by") || !hasWindows) ? "bars" : "number";
  const choices = choicesOf(
    offers,
    {
      measure: y ? `${d.sketches.has(y) ? "distinct" : d.measures.get(y) || "max"}:${y}` : "events",
      chart: !hasWindows || asked("show") === "total" ? total : "",
    },
    !time ? ["columns", "line"] : overlaps ? ["bars", "number"] : [],
  );

  const range = !time ? "all" : (askedAge() ?? (hasWindows ? "newest" : "all")),
    isNewest = range === "newest" && !isNarrowed();
  const age = !isNarrowed() && f.durationMs(range) ? range : undefined;
  const newest = `${at} >= (SELECT min(${at}) FROM (SELECT DISTINCT ${at} FROM ${ident(name)} ORDER BY 1 DESC LIMIT ${windowsShown}))`;
  const [sizeMs = 0, zone] = [f.durationMs(time?.bucket ?? ""), time?.time_zone ?? "UTC"];
  const isOffset = sizeMs > 0 && wallOf(last, zone) % Math.min(sizeMs, dayMs) !== 0;
  const hasDays = !sizeMs && last !== 0 && first % dayMs === 0 && last % dayMs === 0;
  // The windows add up to the viewer's days only if one starts at each of her midnights, in winter and in summer.
  const fitsViewer =
    dayMs % sizeMs === 0 &&
    [first, last, last - 182 * dayMs].every((ms) => (wallOf(ms, shownZone()) - wallOf(ms, zone)) % Math.min(sizeMs, dayMs) === 0);
  const isDates = time?.type === "DATE" || hasDays || (sizeMs >= dayMs && !time?.time_zone);
  const newestEvent = Math.max(...s.marks.map((m) => f.millis(m.max_event_time) ?? -Infinity));
  const readsTime = choices.isOverTime || age !== undefined || isNarrowed(); // without windows, an alert reads all rows
  const source: Source = {
    plan: {
      stream: name,
      counted: `rows of ${name}`,
      time: at,
      overlaps,
      bucket: isNewest || overlaps || isOffset ? "" : undefined,
      // A tile names this zone, because a bucket in that of its dashboard could cut a window.
      zone: isDates ? zoneOfDays(at) : !sizeMs ? undefined : !fitsViewer ? zone : sizeMs >= 3_600_000 ? shownZone() : undefined,
    },
    conditionsOf: (since) => (!time ? [] : since ? agedSql(at, since) : isNewest ? [newest] : narrowedSql(at)),
    ends: age ? [serverNow() - f.durationMs(age)!, serverNow()] : [timeNow("from_ms") ?? first, timeNow("to_ms") ?? last],
    age,
    tileAge: isNarrowed() ? ageFor(timeNow("from_ms") ?? first) : undefined,
    least: time?.bucket ?? (hasDays ? "1d" : undefined),
    hasWindows: sizeMs > 0,
    hasDays: isDates,
    covers: isNewest ? `newest ${windowsShown} windows` : undefined,
    completeUntil:
      hasWindows && s.firstOpen
        ? newestEvent - (overlaps ? (f.durationMs(d.size) ?? sizeMs) - sizeMs : 0)
        : hasWindows
          ? Infinity
          : undefined,
    notes: [
      sizeMs > 0 && (age || isNarrowed()) && `The chart has the whole windows of ${time!.bucket} that start in this time range.`,
      readsTime && timeless > 0 && `The chart leaves out ${f.full(timeless, "rows")} without ${time!.name}.`,
    ].filter((note) => typeof note === "string"),
    unknown: asked("time") !== "" && !times.some((c) => c.name === asked("time")) && `the time column ${asked("time")}`,
    tick: changes,
    formOf: (made) => formOfAddress({ view: name }, made),
  };
  const { how, of } = choices.measures[0]!,
    combine = { sum: "sum", min: "min", max: "max", mean: "avg" }[how]; // those that an alert on rows has
  const origin = (): Origin => ({
    source: `${kind} ${name}`,
    choices: {
      measure: combine!,
      of: of!.name,
      each: choices.by?.name ?? "",
      test: choices.ranking.order === "lowest" ? "below" : "above",
      time: hasWindows ? "" : "none",
    },
  });
  const actions = (
    <>
      {time && (
        <TimeRange
          of={[...(hasWindows ? ["newest"] : []), ...ranges.filter((one) => f.durationMs(one)! >= sizeMs), "all"]}
          names={{ newest: `Newest ${windowsShown} windows` }}
          now={timesNow() ?? range}
          set={setAge}
          narrow={narrow}
          hasDays={isDates}
        />
      )}
      {combine && (hasWindows || !readsTime) && !asked("dashboard") && <AlertButton from={origin} />}
    </>
  );
  return (
    <Builder source={source} choices={choices} actions={actions} editPath={tick && `${viewPath(name, "chart")}?${query.value}`}>
      {time && times.length > 1 && (
        <Pick label="Time" of={times.map((c) => [c.name, c.name])} now={time.name} set={(one) => setQuery({ time: one })} />
      )}
    </Builder>
  );
}
