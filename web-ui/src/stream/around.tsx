// The events before and after one event, whatever the filter and the time range are. They read as a log does, oldest first.
import { useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { clock, day, zoneName } from "../base/format.ts";
import { charsMost, conditionOf, type Field, tokenOf } from "../events/fields.ts";
import { eventsName, eventTimeSql, timeColumns } from "../events/scope.ts";
import { ident, Problem, quote, sql, useResource } from "../server/api.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { Dialog } from "../ui/dialog.tsx";
import { Marked } from "../ui/marked.tsx";
import { Shown } from "../ui/states.tsx";

const step = 20;
const linesMost = 200; // on each side

// Columns that tell apart the logs which one stream mixes.
const isSource = (field: Field) =>
  !field.isComputed && /(^|[._])(file|host|hostname|service|app|pod|container)([._]name)?$/i.test(field.name);

interface Line {
  id: string; // partition/offset
  time: string;
  arrived: string;
  value: string;
  level: string;
  message: string;
}

async function read(statement: string, signal: AbortSignal): Promise<Line[]> {
  const { rows } = await sql(statement, { signal });
  return rows.map(([time, arrived, partition, offset, value, level, message]) => ({
    id: `${partition}/${offset}`,
    time: String(time),
    arrived: String(arrived),
    value: String(value),
    level: String(level ?? ""),
    message: String(message ?? value),
  }));
}

// Logs often have one time for many lines, so their arrival decides among those.
async function readAround(
  info: StreamInfo,
  fields: Field[],
  id: string,
  same: Field[],
  counts: { before: number; after: number },
  signal: AbortSignal,
) {
  const [partition, offset] = id.split("/").map(Number);
  const [level, message] = [fields.find((f) => f.isLevel)?.sql ?? "NULL", fields.find((f) => f.isMessage)?.sql ?? "NULL"];
  const select = (time: string) =>
    `SELECT ${time} AS _time, _append_time, _partition, _offset, substr(_value, 1, ${charsMost}), ${level} AS _level, substr(${message}, 1, ${charsMost}) AS _message FROM ${ident(eventsName(info))}`;
  const [hit] = await read(`${select(eventTimeSql(info))} WHERE _partition = ${partition} AND _offset = ${offset}`, signal);
  if (!hit) throw new Problem(404, "not_found", "this event is no longer stored");
  const alike = same.map((field) => conditionOf(field, tokenOf(hit.value, field)));
  const side = (sign: "<" | ">", count: number) => {
    const order = `ORDER BY ${[1, 2, 3, 4].map((column) => `${column}${sign === "<" ? " DESC" : ""}`).join(", ")} LIMIT ${count}`;
    const [at, arrived] = [quote(hit.time), quote(hit.arrived)];
    const parts = timeColumns(info).map(({ time, only }) => {
      const beyond = `${time} ${sign}= ${at} AND (${time} ${sign} ${at} OR _append_time ${sign} ${arrived} OR _append_time = ${arrived} AND (_partition, _offset) ${sign} (${partition}, ${offset}))`;
      return `SELECT * FROM (${select(time)} WHERE ${[...only, ...alike, beyond].join(" AND ")} ${order})`;
    });
    return read(`${parts.join(" UNION ALL ")} ${order}`, signal);
  };
  const [before, after] = await Promise.all([side("<", counts.before), side(">", counts.after)]);
  return {
    hit,
    lines: [...before.reverse(), hit, ...after],
    before: before.length === counts.before,
    after: after.length === counts.after,
  };
}

export function Around({
  info,
  fields,
  id,
  hits,
  onClose,
}: {
  info: StreamInfo;
  fields: Field[];
  id: string;
  hits: RegExp | undefined;
  onClose: () => void;
}) {
  const sources = fields.filter(isSource);
  const counts = useSignal({ before: step, after: step });
  const same = useSignal(sources.filter((field) => /file/i.test(field.name)));
  const found = useResource((signal) => readAround(info, fields, id, same.value, counts.value, signal));
  const chosen = useRef<HTMLLIElement>(null);
  useEffect(() => chosen.current?.scrollIntoView({ block: "center" }), [found.data.value !== undefined]);
  const hasLevelField = fields.some((field) => field.isLevel && field.path.startsWith("$"));
  const more = (side: "before" | "after", label: string) =>
    found.data.value?.[side] &&
    counts.value[side] < linesMost && (
      <button type="button" class="button small" onClick={() => (counts.value = { ...counts.value, [side]: counts.value[side] + step })}>
        {label}
      </button>
    );
  const isSame = (field: Field) => same.value.some((other) => other.path === field.path);
  return (
    <Dialog title={`Lines around ${id.replace("/", ":")}`} onClose={onClose} class="around">
      <div class="row">
        <span class="dim">Without the filter, oldest first. Times are in {zoneName()}.</span>
        {sources.map((field) => (
          <label class="check" key={field.path}>
            <input
              type="checkbox"
              checked={isSame(field)}
              onChange={() => (same.value = sources.filter((other) => isSame(other) !== (other === field)))}
            />{" "}
            Only the same {field.name}
          </label>
        ))}
      </div>
      <Shown of={found} what="Reading the lines" rows={6}>
        {({ hit, lines }) => (
          <div class="around-lines" role="region" aria-label="The lines" tabIndex={0}>
            {more("before", "Show earlier lines")}
            <ol class="mono">
              {lines.map((line) => {
                const ms = Date.parse(line.time);
                return (
                  <li key={line.id} ref={line === hit ? chosen : undefined} aria-current={line === hit} data-level={line.level}>
                    <span class="dim">
                      {day(ms)} {clock(ms)}
                    </span>
                    <span class="said">
                      {hasLevelField && line.level && <b>{line.level.toUpperCase()} </b>}
                      <Marked text={line.message} hits={hits} />
                    </span>
                  </li>
                );
              })}
            </ol>
            {more("after", "Show later lines")}
          </div>
        )}
      </Shown>
    </Dialog>
  );
}
