// A drawn result, on the SQL screen and on a dashboard.
import { bucketEnds, type Calendar, wallLabel, wallOf } from "../calendar.ts";
import * as f from "../format.ts";
import { Bars } from "../ui/bars.tsx";
import { Chart } from "../ui/chart.tsx";
import { Icon } from "../ui/icons.tsx";
import { windowEnds } from "../ui/lines.ts";
import { Spark } from "../ui/spark.tsx";
import { serverNow } from "../views.ts";
import type { Display } from "./display.ts";
import type { Drawn } from "./drawing.ts";

export function Figure({ drawn, display, title, height }: { drawn: Drawn; display: Display; title: string; height: number | "fill" }) {
  if (drawn.kind === "none") return <p class="dim pad">{drawn.why}</p>;
  if (drawn.kind === "bars") return <Bars bars={drawn.bars} name={title} />;
  if (drawn.kind === "number") return <BigNumber times={[]} values={[drawn.value]} display={display} />;
  const { times, stepMs, lines, calendar } = drawn;
  const ends = calendar ? bucketEnds(calendar, times) : windowEnds(times, stepMs);
  const now = wallOf(serverNow(), calendar?.zone ?? "UTC");
  const filling = times.find((_, i) => ends[i]! > now);
  if (display.chart === "number") {
    // The newest step is left out while it fills: a count would look like a sudden drop.
    const complete = Math.max(1, filling === undefined ? times.length : times.indexOf(filling));
    return <BigNumber times={times} values={lines[0]?.values.slice(0, complete) ?? []} display={display} calendar={calendar} />;
  }
  const windows = display.chart === "columns" ? { ends, filling, stacked: true } : undefined;
  return <Chart title={title} unit={display.unit ?? ""} times={times} lines={lines} height={height} area={lines.length === 1} legend={windows && drawn.addsUp ? "total" : "last"} windows={windows} calendar={calendar} />;
}

// The last of `values`, how it changed, and all of them as a line.
function BigNumber({ times, values, display, calendar }: { times: number[]; values: (number | null)[]; display: Display; calendar?: Calendar }) {
  const last = values.findLastIndex((v) => v !== null);
  const value = values[last] ?? null, before = values[last - 1];
  const [number, unit] = f.amount(value, display.unit);
  const limit = display.warn_above ?? Infinity;
  const isAbove = value !== null && value > limit;
  const clock = (i: number) => (calendar ? wallLabel(times[i]!, calendar.unit) : f.clock(times[i]!, { withMs: false, withSeconds: times[i]! % 60_000 !== 0 }));
  const since = values.findLastIndex((v, i) => i < last && v !== null && v <= limit) + 1;
  const change = value === null || !before ? "" : value === before ? "no change" : `${value > before ? "▲" : "▼"} ${f.percent(Math.abs(value - before), Math.abs(before))}`;
  return (
    <div class={`big ${isAbove ? "above" : ""}`}>
      <p class="big-value">{number} {unit && <small>{unit}</small>}</p>
      <p class="big-note">
        {isAbove ? (
          <><Icon name="warn" /> above {f.amount(limit, display.unit).join(" ")}{times.length > 0 && ` since ${clock(since)}`}</>
        ) : change && `${change} in ${f.period(times[last]! - times[last - 1]!)}`}
      </p>
      {values.length > 1 && <div class="big-spark"><Spark values={values} /></div>}
    </div>
  );
}
