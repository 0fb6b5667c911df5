// The chart of an alert's value and its limit, on its screen and in its form.
import type { ComponentChildren } from "preact";
import * as f from "../base/format.ts";
import { sql, useResource } from "../server/api.ts";
import { serverNow } from "../server/views.ts";
import { isCountOrSum } from "../sql/outline.ts";
import { Chart, type Line } from "../ui/chart.tsx";
import { withMissingTimes } from "../ui/lines.ts";
import { Shown } from "../ui/states.tsx";
import type { Firing } from "./model.ts";
import { weekMs } from "./sentence.ts";
import { pastOf, type Watched } from "./watched.ts";

export const clockErrorMs = 2000; // the page knows the server's clock only roughly

// Only a new limit is drawn without loading again, so the caller must change the `key` when any other property changes.
// `children` gets the values, oldest first, and the query's warnings.
export function Past({
  of: w,
  object,
  spanMs,
  firings,
  measure,
  height = 220,
  children,
}: {
  of: Watched;
  object: string | null;
  spanMs: number;
  firings: Firing[];
  measure?: string;
  height?: number;
  children?: (values: (number | null)[], warnings: string[]) => ComponentChildren;
}) {
  const past = useResource(
    async (signal) => {
      const to = Math.round(serverNow()) + clockErrorMs,
        from = to - spanMs;
      const load = async (backMs: number) => {
        const { sql: statement, stepMs } = pastOf(w, object, from - backMs, to - backMs),
          answer = await sql(statement, { signal });
        return {
          stepMs,
          isCut: answer.truncated,
          warnings: (answer as { warnings?: string[] }).warnings ?? [],
          points: new Map(answer.rows.reverse().map(([at, value]) => [Number(at) + backMs, value === null ? null : Number(value)])),
        };
      };
      const { points, stepMs, isCut, warnings } = await load(0),
        lastWeek = w.limit === undefined ? (await load(weekMs)).points : undefined;
      const times = withMissingTimes(points.size > 0 ? [...points.keys()] : [to], stepMs, [
        isCut ? to : from,
        w.isPerRow ? to - stepMs : to + stepMs,
      ]);
      const missing = !w.isPerRow && isCountOrSum(w.value) ? 0 : null;
      const value: Line = {
        label: "value",
        color: "c1",
        values: times.map((at) => points.get(at) ?? missing),
        now: () => points.get(times.at(-1)!) ?? missing,
      };
      const before = lastWeek && { label: "last week", color: 0, values: times.map((at) => lastWeek.get(at) ?? null) };
      return { times, value, before, warnings, span: [from, to] as [number, number] };
    },
    Math.max(15_000, spanMs / 240),
  );
  const what = measure === "percent" ? "Share of events" : measure === "count" ? "Events" : w.value;
  const title = `${what}${w.isPerRow ? "" : ` within ${f.period(w.windowMs)}`}${w.time === "_append_time" ? ", by arrival" : ""}${object === null && w.groups.length > 0 ? `, ${w.isAbove ? "highest" : "lowest"} group with rows` : ""}`;
  return (
    <Shown of={past} what="The chart">
      {({ times, value, before, warnings, span }) => (
        <>
          <Chart
            times={times}
            lines={[value, before ?? { label: "limit", color: 2, values: times.map(() => (Number.isNaN(w.limit) ? null : w.limit!)) }]}
            span={span}
            title={title}
            unit={measure === "percent" ? "%" : ""}
            height={height}
            area
            shaded={firings.map((one) => [one.from, one.to ?? span[1]])}
          />
          {children?.(value.values, warnings)}
        </>
      )}
    </Shown>
  );
}
