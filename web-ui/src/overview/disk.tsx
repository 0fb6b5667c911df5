// When this node's disk will be full at the rate of the last days, and what grows.
import { Fragment } from "preact";
import * as f from "../base/format.ts";
import { Link, streamPath } from "../base/router.tsx";
import { rows, useResource } from "../server/api.ts";

interface Forecast {
  bytes_per_day: f.Num; // null: the measurements cover less than a day
  days_left: number | null; // null: it does not fill
  growing: { name: string; kind: string; bytes_per_day: f.Num }[];
  advice: string | null;
}

function outlook({ bytes_per_day: rate, days_left: days }: Forecast): string {
  if (days === null) return "At the rate of the last days, the disk does not fill.";
  const when = days < 1 ? "less than a day" : f.full(Math.floor(days), "days");
  return `At ${f.bytes(rate)} a day, the disk will be full in ${when}.`;
}

export function DiskForecast() {
  const forecast = useResource((signal) => rows<Forecast>("SHOW DISK", { signal }), 10_000).data.value?.[0];
  if (!forecast || forecast.bytes_per_day === null) return null;
  return (
    <p class="dim">
      {outlook(forecast)}
      {forecast.growing.map(({ name, kind, bytes_per_day: rate }, i, all) => (
        <Fragment key={name}>
          {i === 0 ? " Growing: " : ", "}
          {kind === "stream" ? <Link to={streamPath(name)}>{name}</Link> : name} ({f.bytes(rate)} a day){i === all.length - 1 && "."}
        </Fragment>
      ))}
      {forecast.advice && (
        <>
          {" "}
          To keep only what fits, run <code>{forecast.advice}</code>
        </>
      )}
    </p>
  );
}
