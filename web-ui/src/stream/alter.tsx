// Dialogs that write ALTER STREAM: the retention, and a new column.
import { ident, quote, sql, useResource } from "../api.ts";
import * as f from "../format.ts";
import { Field, type Fields, need, Select, SqlDialog, useFields } from "../ui/form.tsx";
import { Status } from "../ui/values.tsx";
import type { StreamInfo } from "./about.tsx";
import { types } from "./columns.ts";
import { step } from "./fields.ts";

interface Props {
  info: StreamInfo;
  done: () => void;
  close: () => void;
}

export const retentions = [...["1d", "7d", "30d", "90d", "365d"].map((span) => [span, `for ${f.period(f.durationMs(span)!)}`] as const), ["FOREVER", "forever"] as const];

export function RetentionDialog({ info, ...rest }: Props) {
  const field = useFields();
  const { retain, retain_bytes: bytes } = info.settings;
  const span = () => (field("retain") === "other" ? field("span") : field("retain"));
  const lost = useResource(async (signal) => {
    const isShorter = (f.durationMs(span()) ?? Infinity) < (f.durationMs(String(retain)) ?? Infinity);
    return isShorter ? Number((await sql(`SELECT count(*) FROM ${ident(info.name)} WHERE _append_time < ago(${quote(span())})`, { signal })).rows[0]![0]) : 0;
  }).data.value;
  const write = () => {
    need(/^(\d+(ms|[smhdw])|FOREVER)$/.test(span()), "Enter a duration such as 36h or 14d.");
    need(/^(\d+ ?([KMGT]i?)?B)?$/.test(field("max")), "Enter a size such as 50GB or 512MiB.");
    return [`ALTER STREAM ${ident(info.name)} SET RETAIN ${span()}${field("max") && ` MAX ${field("max").replace(" ", "")}`}`];
  };
  return (
    <SqlDialog title={`Retention of ${info.name}`} verb="Save" fields={field} write={write} {...rest}>
      <div class="fields">
        <Select label="Keep events" name="retain" value={String(retain)} of={[...retentions, ["other", "for another time"]]} />
        {field("retain") === "other" && <Field label="Duration" name="span" placeholder="36h, 14d" />}
        <Field label="Maximum size" name="max" placeholder={bytes === undefined ? "none; for example 50GB" : `stays ${f.bytes(bytes as number)}`} />
      </div>
      <p class="dim">The time counts from the arrival of an event. Beyond the maximum size, the oldest events are deleted.</p>
      {lost ? <p role="status"><Status tone="warn">This deletes {f.full(lost, "events")} for good.</Status></p> : null}
    </SqlDialog>
  );
}

const typeSql = (type: string, format: string, zone: string) => `${type}${format && ` FORMAT ${quote(format)}`}${zone && ` ZONE ${quote(zone)}`}`;
const pathOf = (member: string) => (member.startsWith("$") ? member : `$${member.split(".").map(step).join("")}`);
const defaultSql = (field: Fields) => (/^(INTEGER|REAL|BOOLEAN)/.test(field("type")) && /^(-?\d+(\.\d+)?|true|false)$/i.test(field("default")) ? field("default") : quote(field("default")));

function addition(field: Fields): string {
  const clauses = [field("default") && `DEFAULT ${defaultSql(field)}`, field("check") && `CHECK (${field("check")})`, field("path") && `FROM ${quote(pathOf(field("path")))}`];
  return ["ADD COLUMN", ident(field("name")), typeSql(field("type"), field("format"), field("zone")), ...clauses.filter(Boolean)].join(" ");
}

export function ColumnDialog({ info, ...rest }: Props) {
  const field = useFields();
  const write = () => {
    need(field("name"), "Enter a name.");
    return [`ALTER STREAM ${ident(info.name)} ${addition(field)}`];
  };
  return (
    <SqlDialog title="Add a column" verb="Save" fields={field} write={write} {...rest}>
      <div class="fields">
        <Field label="Name" name="name" />
        <Select label="Type" name="type" of={types} />
        <Field label="Read from" name="path" placeholder="the member of this name" />
      </div>
      {field("type").startsWith("TIMESTAMP") && (
        <div class="fields">
          {field("type") === "TIMESTAMP" && <Field label="Format" name="format" placeholder="any clear one, or %d/%m/%Y" />}
          <Field label="Time zone" name="zone" placeholder="UTC, or Europe/Berlin" />
        </div>
      )}
      <div class="fields">
        <Field label="Default" name="default" placeholder="none" />
        <Field label="Check, in SQL" name="check" placeholder="none, or total >= 0" />
      </div>
      <p class="dim">Events keep their bytes. The column also reads the stored events, and is NULL where it cannot.</p>
    </SqlDialog>
  );
}
