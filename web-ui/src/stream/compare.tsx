// "What is different here?": the narrowed range, or the last ten minutes, against the rest of the age that was chosen.
import * as f from "../base/format.ts";
import { setQuery } from "../base/router.tsx";
import { conditionOf, type Field, shortText } from "../events/fields.ts";
import { addChip, ageNow, ageSql, allOf, filterOf, eventsName, eventTimeSql, isNarrowed, rangeSql, whereOf } from "../events/scope.ts";
import { ident, sql, tokens, useResource } from "../server/api.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { Icon } from "../ui/icons.tsx";
import { Shown } from "../ui/states.tsx";
import { type Change, changesOf, eventsLeast } from "./changes.ts";

const columnsMost = 10;
const sampled = 4_500; // events of each side, so that both fit into one result
const tooLong = '"\\u0001"'; // stands for a value that is not worth sending

// Its parent gives it a new key whenever the address or the columns change.
export function Compare({ info, fields, shown }: { info: StreamInfo; fields: Field[]; shown: Field[] }) {
  // A log shows few of its fields, and the others often explain a change.
  const columns = [...new Set(shown.some((c) => c.isMessage) ? [...shown, ...fields.filter((c) => !c.constant)] : shown)]
    .filter((c) => !c.isIdentity && c.kind !== "time" && c.type !== "JSON" && c.type !== "BLOB")
    .slice(0, columnsMost);
  const isSelected = isNarrowed();
  const found = useResource(async (signal) => {
    const time = eventTimeSql(info);
    const here = isSelected ? allOf(rangeSql(info)) : `${time} >= ago('10m')`;
    // Five minutes hold no "before" for the last ten.
    const range = ageNow(info) === "5m" && !isSelected ? [`${time} >= ago('1h')`] : ageSql(info);
    const scope = [...filterOf(fields), ...(isSelected && range[0] ? [`${range[0]} OR ${here}`] : range)];
    const [inside, all] = (
      await sql(`SELECT total(${here}), count(*) FROM ${ident(eventsName(info))}${whereOf(scope)}`, { signal })
    ).rows[0]!.map(Number) as [number, number];
    const outside = all - inside;
    if (Math.min(inside, outside) < eventsLeast || columns.length === 0) return { inside, outside, changes: undefined };
    // Offsets times the golden ratio spread evenly, whatever period the events have.
    const share = (n: number) => Math.ceil(Math.min(sampled / n, 1) * 1_000_003);
    const sample = `_offset % 1000003 * 618034 % 1000003 < iif(${here}, ${share(inside)}, ${share(outside)})`;
    const values = columns.map((c) =>
      c.kind === "text" && c.type !== "BOOLEAN" ? `iif(length(${c.sql}) > 200, char(1), ${c.sql})` : c.sql,
    );
    const { rows } = await tokens(
      `SELECT ${values.join(", ")}, iif(${here}, 1, 0) FROM ${ident(eventsName(info))}${whereOf([...scope, sample])}`,
      { signal },
    );
    const side = (mark: string) => rows.filter((row) => row.at(-1) === mark);
    return {
      inside,
      outside,
      changes: changesOf(
        side("1"),
        side("0"),
        columns.map((c) => c.isMeasure),
      ).filter((c) => c.value !== tooLong),
    };
  });
  const d = found.data.value;
  const [these, those] = isSelected ? ["selected", "others"] : ["of the last 10 minutes", "before"];
  return (
    <section class="panel compare" aria-label="What is different here">
      <div class="panel-head">
        <h2>What is different here?</h2>
        {d && (
          <span class="dim">
            {f.full(d.inside, "events")} {these}, against {f.full(d.outside)} {those}
            {Math.max(d.inside, d.outside) > sampled && " (sampled)"}
          </span>
        )}
        <span class="spring" />
        <button type="button" class="button small" onClick={() => setQuery({ compare: undefined }, { replace: false })}>
          <Icon name="cross" /> Close
        </button>
      </div>
      <Shown of={found} what="The comparison" rows={3}>
        {({ changes }) => {
          if (columns.length === 0) return <p class="pad dim">There is no column to compare.</p>;
          if (!changes) return <p class="pad dim">Too few events to compare: each side needs at least {eventsLeast}.</p>;
          if (changes.length === 0) return <p class="pad dim">Nothing stands out in {columns.map((c) => c.name).join(", ")}.</p>;
          return (
            <ul class="changes">
              {changes.map((c, i) => (
                <Line key={i} change={c} columns={columns} />
              ))}
            </ul>
          );
        }}
      </Shown>
    </section>
  );
}

function Line({ change: { column, value, measure, inside, outside }, columns }: { change: Change; columns: Field[] }) {
  const field = column === undefined ? undefined : columns[column]!;
  const text = value === undefined || value === "null" ? "no value" : shortText(value);
  const number = (n: number) => (measure === undefined ? f.percent(n, 1) : f.count(n));
  const high = Math.max(Math.abs(inside), Math.abs(outside));
  const ratio = inside / outside;
  const by = !(ratio >= 0 && ratio < Infinity)
    ? outside === 0
      ? "new"
      : ""
    : ratio >= 2
      ? `${f.full(Math.round(ratio * 10) / 10)}×`
      : `${Math.round(Math.abs(ratio - 1) * 100)}%`;
  return (
    <li>
      <span class="who" title={field && text}>
        {field ? (
          <>
            <span class="dim">{field.name}</span> <b class="mono">{text}</b>
          </>
        ) : (
          <b>All events</b>
        )}
      </span>{" "}
      <span class="what dim">{measure === undefined ? "share of events" : `mean of ${columns[measure]!.name}`}</span>{" "}
      <span class="pair" aria-hidden="true">
        {[outside, inside].map((n, i) => (
          <i key={i} style={{ width: `${(100 * Math.abs(n)) / high}%` }} />
        ))}
      </span>
      <span class="num numbers">
        <span class="dim">{number(outside)} →</span> <b>{number(inside)}</b>
      </span>{" "}
      <span class={`num by ${inside > outside ? "up" : "down"}`}>
        {inside > outside ? "▲" : "▼"} {by}
      </span>
      {field && (
        <button
          type="button"
          class="button quiet small"
          aria-label={`Only ${field.name} ${text}`}
          onClick={() => addChip(conditionOf(field, value!))}
        >
          Only
        </button>
      )}
    </li>
  );
}
