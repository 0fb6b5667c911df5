// The dialog that loads a range of days from the files of a sink with FORMAT RECORDS into a new stream.
import { streamPath } from "../base/router.tsx";
import { get, ident, quote, rows, useResource } from "../server/api.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { tokens } from "../sql/lex.ts";
import { retentions } from "../stream/alter.tsx";
import { Onward } from "../ui/action.ts";
import { Field, need, Select, SqlDialog, useFields } from "../ui/form.tsx";
import { Status } from "../ui/values.tsx";

interface Sink {
  relation: string;
  connection: string;
  target: string;
}

const subjectsSql = "SELECT DISTINCT subject FROM sys.schemas ORDER BY subject";
const ownerSql = (name: string) =>
  `SELECT customer_column FROM sys.customer_access WHERE access = 'per customer' AND name = ${quote(name)}`;

// Splits at the separators that are outside quotes and parentheses.
function split(text: string, separator: string): string[] {
  const parts = [""];
  let depth = 0;
  for (const token of tokens(text)) {
    depth += token.text === "(" ? 1 : token.text === ")" ? -1 : 0;
    if (depth === 0 && token.text === separator) parts.push("");
    else parts[parts.length - 1] += token.text;
  }
  return parts.map((part) => part.trim()).filter(Boolean);
}

// A column of a stored definition, without its history and without what would reject or change an event.
function plainColumn(column: string): string {
  const [name, ...words] = split(column, " ");
  const kept = [name];
  for (let i = 0; i < words.length && words[i] !== "WAS" && words[i] !== "NUMBER"; i++) {
    if (["NOT", "CHECK", "SEMANTICS", "PRINTED"].includes(words[i]!)) i++;
    else if (words[i] === "DEFAULT" && words[i + 1] === "(now())") i += words[i + 2] === "IF" ? 3 : 1;
    else kept.push(words[i]);
  }
  return kept.join(" ");
}

// The subjects that decode a stream's values. Without SCHEMA they go by its name, which the new stream does not have.
function subjectsOf({ name, settings }: StreamInfo, all: string[]): string[] {
  if (settings["schema"]) return [String(settings["schema"])];
  const ofRecords = all.filter((subject) => subject.startsWith(`${name}-`) && /^[^-]*[.A-Z][^-]*$/.test(subject.slice(name.length + 1)));
  return [...all.filter((subject) => subject === `${name}-value`), ...ofRecords];
}

function itemsOf({ settings }: StreamInfo): string[] {
  const list = split(settings.statement, " ").find((part) => part.startsWith("("))!;
  return split(list.slice(1, -1), ",");
}

// Their earlier DEFAULTs apply by offset, and the events get new offsets.
const withOtherDefaults = (stream: StreamInfo) =>
  stream.columns.filter((_, at) => split(itemsOf(stream)[at] ?? "", " ").includes("WAS", 1)).map((column) => column.name);

// The new stream has no DEDUP KEY, because ids may have been used again, and no MASK, because the files are masked already.
function streamSql(original: StreamInfo, subject: string | undefined, name: string, retain: string): string {
  const { settings, columns } = original;
  const items = itemsOf(original);
  const parts = items.slice(0, columns.length).map(plainColumn);
  // With IDLE AFTER, today's clock would make old events late.
  const eventTime = items.slice(columns.length).find((item) => item.startsWith("EVENT TIME "));
  if (eventTime && !settings.undeclared) parts.push(eventTime.replace(/ IDLE AFTER \w+/, ""));
  else {
    let time = "original_time";
    while (columns.some((c) => c.name.toLowerCase() === time)) time += "_2";
    parts.push(`${time} TIMESTAMP FROM TIMESTAMP`, `EVENT TIME ${time}`);
  }
  const schema = subject ? ` SCHEMA ${quote(subject)}` : "";
  return `CREATE STREAM ${ident(name)} (\n  ${parts.join(",\n  ")}\n) PARTITIONS ${String(settings["partitions"])} RETAIN ${retain} ON ERROR KEEP${schema}`;
}

export function LoadBackDialog({ sink, close }: { sink: Sink; close: () => void }) {
  const field = useFields();
  const stream = useResource((signal) => get<StreamInfo>(`/v1/streams/${encodeURIComponent(sink.relation)}`, { signal }));
  const registry = useResource((signal) => rows<{ subject: string }>(subjectsSql, { signal }));
  const owner = useResource((signal) => rows<{ customer_column: string }>(ownerSql(sink.relation), { signal }));
  const original = stream.data.value;
  const subjects = original ? subjectsOf(original, registry.data.value?.map((row) => row.subject) ?? []) : [];
  const changed = original ? withOtherDefaults(original) : [];
  const write = () => {
    const [first, last, into] = [field("first"), field("last"), field("into")];
    need(original, stream.error.value?.detail ?? `Reading the columns of ${sink.relation}.`);
    need(registry.data.value, registry.error.value?.detail ?? `Reading the schemas of ${sink.relation}.`);
    need(owner.data.value, owner.error.value?.detail ?? `Reading the customers of ${sink.relation}.`);
    const customers = owner.data.value.map((row) => ` PER CUSTOMER (${ident(row.customer_column)})`).join("");
    need(
      [first, last].every((day) => /^\d{4}-\d\d-\d\d$/.test(day)),
      "Enter the days as 2026-03-05.",
    );
    need(first <= last, "The last day is before the first one.");
    need(into, "Enter the name of the new stream.");
    const files = `${sink.target.replace(/[*?[\\]/g, "\\$&")}/day={${first}..${last}}/*`;
    return [
      streamSql(original, subjects.length > 1 ? field("subject") : subjects[0], into, field("retain")) + customers,
      `CREATE SOURCE ${ident(`${into}_load`)} FROM ${ident(sink.connection)}(${quote(files)}) INTO ${ident(into)} FORMAT RECORDS`,
    ];
  };
  const done = () => new Onward(streamPath(field("into")));
  return (
    <SqlDialog title={`Load old events of ${sink.relation}`} verb="Load" fields={field} write={write} done={done} close={close}>
      <div class="fields">
        <Field label="First day" name="first" placeholder="2026-03-05" />
        <Field label="Last day" name="last" value={field("first")} />
      </div>
      <div class="fields">
        <Field label="Into the new stream" name="into" value={`${sink.relation}_${field("first").replaceAll("-", "") || "old"}`} />
        <Select label="Keep them" name="retain" value="30d" of={retentions} />
      </div>
      {subjects.length > 1 && (
        <>
          <Select label="Decode values with the subject" name="subject" of={subjects} />
          <p class="dim">The new stream can name only one subject. Values of the others keep their bytes, but fill no columns.</p>
        </>
      )}
      {changed.length > 0 && (
        <p>
          <Status tone="warn">
            These columns have had other DEFAULTs, so old events that lack them may read differently: {changed.join(", ")}.
          </Status>
        </p>
      )}
      <p class="dim">These are the days on which the events arrived, in UTC. The events get new offsets, and their retention starts now.</p>
      <p>
        <Status tone="warn">
          This can bring back a person who was erased, because DELETE does not reach these files. Repeat such deletions in the new stream.
        </Status>
      </p>
    </SqlDialog>
  );
}
