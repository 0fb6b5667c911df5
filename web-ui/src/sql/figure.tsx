// A drawn result, on the SQL screen and on a dashboard.
import { useMemo } from "preact/hooks";
import { bucketEnds, type Calendar, instantOf, wallLabel, wallOf } from "../base/calendar.ts";
import * as f from "../base/format.ts";
import { serverNow } from "../server/views.ts";
import { Bars } from "../ui/bars.tsx";
import { Chart } from "../ui/chart.tsx";
import { Icon } from "../ui/icons.tsx";
import { windowEnds } from "../ui/lines.ts";
import { Spark } from "../ui/spark.tsx";
import { isAboutErrors, isBetterLow } from "./colors.ts";
import type { Display } from "./display.ts";
import type { Drawn, Picked } from "./drawing.ts";

// What a lone number is compared with.
export interface History {
  trend: (number | null)[];
  before: number | null; // in the period before
  periodMs: number;
}

export function Figure({
  drawn,
  display,
  title,
  height,
  history,
  span,
  selected = span,
  completeUntil = serverNow(),
  zoom,
  pick,
}: {
  drawn: Drawn;
  display: Display;
  title: string;
  height: number | "fill";
  history?: History;
  span?: [from: number, to: number];
  selected?: [from: number, to: number]; // by the query, which may reach beyond the span that is drawn
  completeUntil?: number; // buckets that end later are still filling
  zoom?: (from: number, to: number) => void;
  pick?: (picked: Picked) => void;
}) {
  const lines = useMemo(
    () =>
      drawn.kind !== "series"
        ? []
        : drawn.lines.map((line) =>
            drawn.lines.length === 1 && !line.isNamed && isAboutErrors(title) ? { ...line, color: "red1" } : line,
          ),
    [drawn, title],
  );
  if (drawn.kind === "none") return <p class="dim pad">{drawn.why}</p>;
  if (drawn.kind === "bars")
    return <Bars bars={drawn.bars} name={title} measures={drawn.measures} pick={pick && ((row) => pick({ value: drawn.bars[row]!.of }))} />;
  if (drawn.kind === "number") return <BigNumber title={title} times={[]} values={[drawn.value]} display={display} history={history} />;
  const { times, stepMs, calendar } = drawn;
  const ends = calendar ? bucketEnds(calendar, times) : windowEnds(times, stepMs);
  const now = Number.isFinite(completeUntil) ? wallOf(completeUntil, calendar?.zone ?? "UTC") : completeUntil;
  const filling = times.find((_, i) => ends[i]! > now);
  if (display.chart === "number") {
    // The newest step is left out while it fills: a count would look like a sudden drop.
    const complete = Math.max(1, filling === undefined ? times.length : times.indexOf(filling));
    return (
      <BigNumber title={title} times={times} values={lines[0]?.values.slice(0, complete) ?? []} display={display} calendar={calendar} />
    );
  }
  const [from, to] = selected?.map((ms) => wallOf(ms, calendar?.zone ?? "UTC")) ?? [];
  const covered = selected && ([from!, to! + 1] as [number, number]);
  const windows = display.chart === "columns" ? { ends, filling, covered } : undefined;
  const instant = (ms: number) => (calendar ? instantOf(ms, calendar.zone) : ms);
  const picked = (i: number, line: number | undefined): Picked => ({
    time: { column: drawn.timeColumn, from: instant(times[i]!), to: instant(ends[i]!) },
    value: lines[line ?? -1]?.value,
  });
  return (
    <Chart
      span={calendar ? undefined : span}
      zoom={zoom && ((from, to) => zoom(instant(from), instant(to)))}
      pick={pick && ((i, line) => pick(picked(i, line)))}
      title={title}
      unit={display.unit ?? ""}
      times={times}
      lines={lines}
      height={height}
      area={lines.length === 1}
      legend={windows && drawn.addsUp ? "total" : "last"}
      windows={windows}
      calendar={calendar}
    />
  );
}

// The last of `values`, how it changed, and all of them as a line.
function BigNumber({
  title,
  times,
  values,
  display,
  calendar,
  history,
}: {
  title: string;
  times: number[];
  values: (number | null)[];
  display: Display;
  calendar?: Calendar;
  history?: History;
}) {
  const last = values.length - 1;
  const value = values[last] ?? null,
    before = history ? history.before : values[last - 1];
  const trend = history?.trend ?? values;
  const [number, unit] = f.amount(value, display.unit);
  const limit = display.warn_above ?? Infinity;
  const isAbove = value !== null && value > limit;
  const clock = (i: number) =>
    calendar ? wallLabel(times[i]!, calendar.unit) : f.clock(times[i]!, { withMs: false, withSeconds: times[i]! % 60_000 !== 0 });
  const since = values.findLastIndex((v, i) => i < last && v !== null && v <= limit) + 1;
  const isWorse = Number(value) > Number(before) === (display.warn_above !== undefined || isBetterLow(title, display.unit));
  const change =
    value === null || !before ? (
      ""
    ) : value === before ? (
      "no change"
    ) : (
      <b class={isWorse ? "worse" : "better"}>
        {value > before ? "▲" : "▼"} {f.percent(Math.abs(value - before), Math.abs(before))}
      </b>
    );
  return (
    <div class={`big ${isAbove ? "above" : ""}`} style={{ "--chars": Math.max(6, number.length + unit.length / 2) }}>
      <p class="big-value">
        {number} {unit && <small>{unit}</small>}
      </p>
      <p class="big-note">
        {isAbove ? (
          <>
            <Icon name="warn" /> above {f.amount(limit, display.unit).join(" ")}
            {times.length > 0 && ` since ${clock(since)}`}
          </>
        ) : (
          change &&
          (history ? (
            <>
              {change}{" "}
              <span>
                vs. previous {history.periodMs % 60_000 ? "period" : f.period(history.periodMs).replace(/^1 /, "").replace(" ", "\u00a0")}
              </span>
            </>
          ) : (
            <>
              {change} in {f.period(times[last]! - times[last - 1]!)}
            </>
          ))
        )}
      </p>
      {trend.length > 1 && (
        <div class="big-spark">
          <Spark values={trend} />
        </div>
      )}
    </div>
  );
}
