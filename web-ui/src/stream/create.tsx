// The form for a new stream: its columns, its time, its id and its retention.
import { useSignal } from "@preact/signals";
import { durationMs } from "../base/format.ts";
import { streamPath } from "../base/router.tsx";
import { types } from "../events/columns.ts";
import { ident } from "../server/api.ts";
import { defaultRetain } from "../server/cluster.ts";
import { Onward } from "../ui/action.ts";
import { Field, need, Select, SqlDialog, useFields } from "../ui/form.tsx";
import { retentions, typeSql } from "./alter.tsx";

const plainTypes = types.filter(([type]) => !type.includes(" "));

export function NewStream({ close }: { close: () => void }) {
  const field = useFields();
  const count = useSignal(3);
  if (field(`name ${count.value - 1}`)) count.value++; // there is always an empty row
  const rows = Array.from({ length: count.value }, (_, i) => ({ name: field(`name ${i}`), type: field(`type ${i}`) }));
  const columns = rows.filter((c) => c.name);
  const times = columns.filter((c) => c.type === "TIMESTAMP" || c.type === "DATE").map((c) => c.name);
  const write = () => {
    need(field("stream"), "Enter a name.");
    need(columns.length > 0, "Name at least one column.");
    const within = (durationMs(field("retain")) ?? Infinity) < 864e5 ? field("retain") : "1d"; // ids must not outlive their events
    const clauses = [
      field("time") && `EVENT TIME ${ident(field("time"))}`,
      field("id") && `DEDUP KEY (${ident(field("id"))}) WITHIN ${within}`,
    ].filter(Boolean);
    return [
      `CREATE STREAM ${ident(field("stream"))} (\n  ${[...columns.map((c) => `${ident(c.name)} ${c.name === field("time") ? typeSql(c.type, field("format"), "") : c.type}`), ...clauses].join(",\n  ")}\n) RETAIN ${field("retain")}`,
    ];
  };
  return (
    <SqlDialog
      title="New stream"
      verb="Create the stream"
      fields={field}
      write={write}
      done={() => new Onward(streamPath(field("stream"), "send"))}
      close={close}
    >
      <p class="dim">Each column reads the JSON member of the same name. Events keep their other members too.</p>
      <Field label="Name" name="stream" placeholder="orders" />
      <div class="form-rows of-stream" role="group" aria-label="Columns">
        <div aria-hidden="true">
          <span>Column</span>
          <span>Type</span>
        </div>
        {rows.map((c, i) => (
          <div key={i}>
            <Field isBare label={`Name of column ${i + 1}`} name={`name ${i}`} />
            <Select
              isBare
              label={`Type of column ${i + 1}`}
              name={`type ${i}`}
              value={/^(time|timestamp|ts)$|_at$/.test(c.name) ? "TIMESTAMP" : "TEXT"}
              of={plainTypes}
            />
          </div>
        ))}
      </div>
      <div class="fields">
        <Select label="Event time" name="time" value={times[0]} of={[["", "the time of arrival"], ...times]} />
        {field("time") && <Field label="Its format" name="format" placeholder="any clear one, or %d/%m/%Y" />}
        <Select label="Drop duplicates by" name="id" of={[["", "nothing"], ...columns.map((c) => c.name)]} />
        <Select label="Keep events" name="retain" value={defaultRetain()} of={retentions} />
      </div>
    </SqlDialog>
  );
}
