// Dialogs that write ALTER STREAM: the retention, and one column.
import * as f from "../base/format.ts";
import { Link } from "../base/router.tsx";
import { types } from "../events/columns.ts";
import { labelOf, step } from "../events/fields.ts";
import { get, ident, quote, sql, useResource } from "../server/api.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { Check, Field, type Fields, need, Select, SqlDialog, useFields } from "../ui/form.tsx";
import { Status } from "../ui/values.tsx";

type Column = StreamInfo["columns"][number];
interface Props {
  info: StreamInfo;
  done: () => void;
  close: () => void;
}

export const retentions = [
  ...["1d", "7d", "30d", "90d", "365d"].map((span) => [span, `for ${f.period(f.durationMs(span)!)}`] as const),
  ["FOREVER", "forever"] as const,
];

export function RetentionDialog({ info, ...rest }: Props) {
  const field = useFields();
  const { retain, retain_bytes: bytes, retain_min: min = "" } = info.settings;
  const span = () => (field("retain") === "other" ? field("span") : field("retain"));
  const lost = useResource(async (signal) => {
    const isShorter = (f.durationMs(span()) ?? Infinity) < (f.durationMs(String(retain)) ?? Infinity);
    return isShorter
      ? Number((await sql(`SELECT count(*) FROM ${ident(info.name)} WHERE _append_time < ago(${quote(span())})`, { signal })).rows[0]![0])
      : 0;
  }).data.value;
  const write = () => {
    need(/^(\d+(ms|[smhdw])|FOREVER)$/.test(span()), "Enter a duration such as 36h or 14d.");
    need(/^(\d+ ?([KMGT]i?)?B)?$/.test(field("max")), "Enter a size such as 50GB or 512MiB.");
    need(/^(\d+(ms|[smhdw]))?$/.test(field("min")), "Enter a minimum such as 12h or 3d.");
    const max = field("max") && ` MAX ${field("max").replace(" ", "")}`;
    return [`ALTER STREAM ${ident(info.name)} SET RETAIN ${span()}${max}${field("min") === min ? "" : ` MIN ${field("min") || "NONE"}`}`];
  };
  return (
    <SqlDialog title={`Retention of ${info.name}`} verb="Save" fields={field} write={write} {...rest}>
      <div class="fields">
        <Select label="Keep events" name="retain" value={String(retain)} of={[...retentions, ["other", "for another time"]]} />
        {field("retain") === "other" && <Field label="Duration" name="span" placeholder="36h, 14d" />}
        <Field
          label="Maximum size"
          name="max"
          placeholder={bytes === undefined ? "none; for example 50GB" : `stays ${f.bytes(bytes as number)}`}
        />
        <Field label="Minimum if space is short" name="min" value={String(min)} placeholder="none; for example 3d" />
      </div>
      <p class="dim">
        The time counts from the arrival of an event. Beyond the maximum size, the oldest events are deleted. With a minimum, they are also
        deleted when the disk is nearly full.
      </p>
      {lost ? (
        <p role="status">
          <Status tone="warn">This deletes {f.full(lost, "events")} for good.</Status>
        </p>
      ) : null}
    </SqlDialog>
  );
}

const typeOf = (c: Column) =>
  c.format && /^(money|percent|excel)$/.test(c.format) ? `${c.declared ?? c.type} FORMAT '${c.format}'` : (c.declared ?? c.type);
const takesFormat = (type: string) => /^(TIMESTAMP(\(6\))?|DATE|TIME)$/.test(type);
const formatOf = (c: Column) => (takesFormat(typeOf(c)) ? (c.format ?? "") : "");
export const typeSql = (type: string, format: string, zone: string) =>
  `${type}${format && ` FORMAT ${quote(format)}`}${zone && ` ZONE ${quote(zone)}`}`;
const pathOf = (member: string) => (member.startsWith("$") ? member : `$${member.split(".").map(step).join("")}`);
// Commas separate them, except within a quoted name.
const furtherPaths = (field: Fields) =>
  (field("further").match(/(?:"[^"]*"|[^,])+/g) ?? [])
    .map((path) => path.trim())
    .filter(Boolean)
    .map(pathOf);
const fromSql = (paths: string[]) => `FROM ${paths.map((path) => quote(path)).join(" OR ")}`;

// A path after those that the column has can be added while flows read the column.
function pathChange(c: Column, field: Fields): string {
  const before = [c.path, ...(c.further_paths ?? [])];
  const first = field("path") && field("path") !== c.path ? pathOf(field("path")) : c.path;
  const after = [first, ...furtherPaths(field)];
  if (before.some((path, i) => path !== after[i])) return `SET ${fromSql(after)}`;
  return after.length > before.length ? `ADD ${fromSql(after.slice(before.length))}` : "";
}

// The server has a DEFAULT as SQL. The field has it as people write it.
const plainDefault = (c: Column) => (c.default ?? "").replace(/^'(.*)'$/s, (_, text: string) => text.replaceAll("''", "'"));
const defaultSql = (field: Fields) =>
  /^(INTEGER|REAL|DECIMAL|BOOLEAN)/.test(field("type")) && /^(-?\d+(\.\d+)?|true|false)$/i.test(field("default"))
    ? field("default")
    : quote(field("default"));

// Letter case, accents and punctuation are what a column's name loses of a heading.
const folded = (name: string) =>
  name
    .normalize("NFD")
    .replace(/[^\p{L}\p{N}]/gu, "")
    .toLowerCase();

// `members`: the paths that stored events have, and no column reads. The column also reads those that its name stands for.
function addition(field: Fields, members: string[]): string {
  const own = `$${step(field("name"))}`;
  const alike = members.filter((path) => path !== own && folded(labelOf(path)) === folded(field("name"))).slice(0, 7);
  const clauses = [
    field("default") && `DEFAULT ${defaultSql(field)}`,
    field("check") && `CHECK (${field("check")})`,
    field("path") ? fromSql([pathOf(field("path"))]) : alike.length > 0 && fromSql([own, ...alike]),
  ];
  return ["ADD COLUMN", ident(field("name")), typeSql(field("type"), field("format"), field("zone")), ...clauses.filter(Boolean)].join(" ");
}

function changes(c: Column, field: Fields): string[] {
  const type = typeSql(field("type"), field("format"), field("zone"));
  const altered = [
    type !== typeSql(typeOf(c), formatOf(c), c.zone ?? "") && `TYPE ${type}${field("loss") ? " ACCEPT LOSS" : ""}`,
    pathChange(c, field),
    field("default") !== plainDefault(c).trim() && (field("default") ? `SET DEFAULT ${defaultSql(field)}` : "DROP DEFAULT"),
    field("check") !== (c.check ?? "").replace(/[\r\n]/g, "").trim() && (field("check") ? `SET CHECK (${field("check")})` : "DROP CHECK"),
    c.not_null && !field("required") && "DROP NOT NULL",
  ]
    .filter(Boolean)
    .map((change) => `ALTER COLUMN ${ident(c.name)} ${change}`);
  return field("name") === c.name ? altered : [...altered, `RENAME COLUMN ${ident(c.name)} TO ${ident(field("name"))}`];
}

const roleOf = ({ settings }: StreamInfo, { name }: Column) =>
  name === settings["event_time"] || name === settings["event_clock"]
    ? "the event time"
    : name === settings["partition_by"]
      ? "the partition key"
      : undefined;

// Without `column`, it adds one.
export function ColumnDialog({ info, column, ...rest }: Props & { column?: Column }) {
  const field = useFields();
  const isDropping = field("drop") !== "";
  const members = useResource(async (signal) => {
    if (column) return [];
    const { fields } = await get<{ fields: { source: string; path: string }[] }>(`/v1/streams/${encodeURIComponent(info.name)}/fields`, {
      signal,
    });
    return fields.filter((one) => one.source === "member").map((one) => one.path);
  });
  const role = column && roleOf(info, column);
  const write = () => {
    need(isDropping || field("name"), "Enter a name.");
    const all = !column
      ? [addition(field, members.data.value ?? [])]
      : isDropping
        ? [`DROP COLUMN ${ident(column.name)}`]
        : changes(column, field);
    need(all.length > 0, "Nothing has been changed yet.");
    return all.map((change) => `ALTER STREAM ${ident(info.name)} ${change}`);
  };
  return (
    <SqlDialog
      title={column ? `Column ${column.name}` : "Add a column"}
      verb={isDropping ? "Drop the column" : "Save"}
      fields={field}
      write={write}
      isReady={!members.loading.value}
      {...rest}
    >
      {!isDropping && (
        <>
          <div class="fields">
            <Field label="Name" name="name" value={column?.name} />
            <Select label="Type" name="type" value={column && typeOf(column)} of={role ? [] : types} />
            <Field label="Read from" name="path" value={column?.path} placeholder="the member of this name" readOnly={Boolean(role)} />
          </div>
          {column && /^\$./.test(column.path) && (
            <Field
              label="Further paths, for events without that member"
              name="further"
              value={column.further_paths?.join(", ")}
              placeholder="none, or $.distance, $.trip.km"
            />
          )}
          {/^(TIME|DATE)/.test(field("type")) && (
            <div class="fields">
              {takesFormat(field("type")) && (
                <Field
                  label="Format"
                  name="format"
                  value={column && formatOf(column)}
                  placeholder="any clear one, or %d/%m/%Y"
                  readOnly={Boolean(role)}
                />
              )}
              {field("type").startsWith("TIMESTAMP") && (
                <Field label="Time zone" name="zone" value={column?.zone} placeholder="UTC, or Europe/Berlin" readOnly={Boolean(role)} />
              )}
            </div>
          )}
          <div class="fields">
            <Field label="Default" name="default" value={column && plainDefault(column)} placeholder="none" />
            <Field label="Check, in SQL" name="check" value={column?.check} placeholder="none, or total >= 0" />
          </div>
          {role && (
            <p class="dim">
              This column is {role}, which decides how events are stored. So its type, format, time zone and path are fixed. To change them,{" "}
              <Link to="/manual/correcting#by-or-the-event-time-is-wrong">copy the events to a new stream</Link>.
            </p>
          )}
          {column && field("type") !== typeOf(column) && (
            <Check label="Accept that stored values which do not fit become NULL" name="loss" />
          )}
          {column?.not_null && <Check label="Reject events without a value" name="required" isOn />}
        </>
      )}
      {column && <Check label="Drop this column" name="drop" />}
      <p class="dim">
        Events keep their bytes.{" "}
        {isDropping
          ? "You can add the column again."
          : column
            ? "A new type or path also applies to the stored events, and a new default only to later ones."
            : "The column also reads the stored events, and is NULL where it cannot."}
      </p>
    </SqlDialog>
  );
}
