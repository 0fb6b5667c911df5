// A file for a stream: its first rows, the columns of a new stream, what a dry run says, and a button that sends it.
import { useSignal } from "@preact/signals";
import { useMemo, useRef } from "preact/hooks";
import { get, ident, type Problem, sendEvents, sql, useResource } from "../api.ts";
import * as f from "../format.ts";
import { may } from "../me.ts";
import { go, streamPath } from "../router.tsx";
import { say } from "../say.ts";
import { Dialog } from "../ui/dialog.tsx";
import { Check, type Fields, FormDialog, Select, useFields } from "../ui/form.tsx";
import { Status, Wide } from "../ui/values.tsx";
import type { StreamInfo } from "./about.tsx";
import { retentions } from "./alter.tsx";
import { ColumnFields, columnsSql, nameNow, typeNow } from "./columns-form.tsx";
import { type Candidate, present } from "./columns.ts";
import { type Beginning, beginningOf, csvColumns, headerOf, jsonColumns, leftOut, streamNameOf, titleRowsMost } from "./file.ts";

const rowsShown = 5;

interface Outcome {
  accepted: number;
  duplicates: number;
  rejected: number;
  errors: { index: number; code: string; message: string }[];
  warnings?: { code: string; message: string }[];
}
interface Props {
  file: File;
  stream: string; // "": the file's name proposes one
  onClose: () => void;
  onSent: () => void;
}

const total = (o: Outcome) => o.accepted + o.duplicates + o.rejected;
const counts = (o: Outcome) => [o.duplicates > 0 && f.full(o.duplicates, "duplicates"), o.rejected > 0 && `${f.full(o.rejected)} rejected`].filter(Boolean).map((part) => `, ${part}`).join("");

export function Upload(props: Props) {
  const beginning = useResource(() => beginningOf(props.file));
  const title = `Send ${props.file.name}${props.stream && ` to ${props.stream}`}`;
  if (beginning.error.value) return <Dialog title={title} onClose={props.onClose}><div class="form"><p class="status err" role="alert">{beginning.error.value.detail}</p></div></Dialog>;
  return beginning.data.value ? <Form {...props} title={title} beginning={beginning.data.value} /> : null;
}

function streamSql(name: string, all: Candidate[], field: Fields): string {
  const time = all.find((c) => c.label === field("time"));
  const lines = [...columnsSql(all, field), ...(time ? [`EVENT TIME ${ident(nameNow(field, time))}`] : [])];
  return `CREATE STREAM ${ident(name)} (\n  ${lines.join(",\n  ")}\n) PARTITIONS 1 RETAIN ${field("retain")}`;
}

// A header of "" leaves the layout to the server.
function mediaType(beginning: Beginning, header: string): string {
  if (beginning.type !== "text/csv" || header === "") return beginning.type;
  return `text/csv; separator="${beginning.separator.replace("\t", "tab")}"; ${header === "-1" ? "header=absent" : `header=present; title-rows=${header}`}`;
}

function expiry(retain: string): string {
  const ms = f.durationMs(retain);
  return ms ? `The rows are deleted ${f.period(ms)} after this upload, whatever dates they have.` : "The rows do not expire.";
}

function Form({ file, stream, title, beginning, onClose, onSent }: Props & { title: string; beginning: Beginning }) {
  const field = useFields();
  const name = useSignal(stream || streamNameOf(file.name));
  const path = () => `/v1/streams/${encodeURIComponent(name.value)}`;
  const existing = useResource((signal) => get<StreamInfo>(path(), { signal }).catch((e: Problem) => (e.status === 404 ? "new" as const : Promise.reject(e))));
  const info = existing.error.value ? undefined : existing.data.value;
  const isDeclaring = field("declare") !== "";
  const rows = beginning.type === "text/csv" ? beginning.rows : undefined;
  const found = useMemo(() => headerOf(rows ?? []), []);
  const header = Number(field("header") || found);
  const all = useMemo(() => (beginning.type === "text/csv" ? csvColumns(beginning.rows, header) : jsonColumns(beginning.events)), [header]);
  const lost = useMemo(() => leftOut(rows ?? [], header), [header]);
  const type = () => mediaType(beginning, field("header"));
  const dryRun = () => sendEvents<Outcome>(`${path()}/events?dry_run=true`, file, type());
  // A stream that is still to be declared cannot be tried yet.
  const tried = useResource(() => (existing.data.value || existing.error.value) && !field("declare") ? dryRun() : undefined);
  const dry = isDeclaring || tried.error.value || tried.loading.value ? undefined : tried.data.value;
  const write = () => (isDeclaring ? [streamSql(name.value, all, field)] : []);

  const created = useRef(""); // the statement, while the file may not have arrived
  const warned = useSignal(""); // the statement whose rejections the user has seen
  const declare = async (statement: string) => {
    await sql(statement);
    created.current = statement;
    if (warned.value === statement) return;
    const outcome = await dryRun().catch((e: Problem) => e);
    if (!(outcome instanceof Error) && outcome.rejected === 0 && outcome.accepted > 0) return;
    if ((await get<StreamInfo>(path())).counters.received === 0) {
      await sql(`DROP STREAM ${ident(name.value)}`);
      created.current = "";
    }
    if (outcome instanceof Error) throw outcome;
    if (outcome.accepted > 0) warned.value = statement;
    const advice = outcome.accepted > 0 ? "Change the columns, or send the file again to keep these rows as dead letters." : "Change the header or the columns.";
    throw new Error([`Nothing was stored: ${f.full(outcome.rejected)} of ${f.full(total(outcome), "rows")} would be rejected. ${advice}`, ...outcome.errors.slice(0, 3).map((e) => e.message)].join("\n"));
  };
  // Sending again after a lost response stores nothing twice. Plain HTTP has no crypto.randomUUID.
  const idempotencyKey = useMemo(() => crypto.getRandomValues(new Uint32Array(4)).join("-"), [name.value]);
  const send = async (_: Fields, [statement]: string[]) => {
    if (statement && statement !== created.current) await declare(statement);
    const sent = await sendEvents<Outcome>(`${path()}/events`, file, type(), idempotencyKey);
    say(`Stored ${f.full(sent.accepted, "events")}${counts(sent)}`);
    go(streamPath(name.value));
    onSent();
  };

  const times = all.filter((c) => typeNow(field, c).startsWith("TIMESTAMP"));
  const headers = (rows ?? []).slice(0, titleRowsMost).flatMap((row, i) => (present(row).length > 0 ? [[String(i), `Row ${i + 1}: ${row.join(", ").slice(0, 60)}`] as const] : []));
  return (
    <FormDialog title={title} verb={dry ? `Send ${f.full(total(dry), "events")}` : "Send"} fields={field} write={write} isReady={!existing.loading.value && (isDeclaring || Boolean(dry?.accepted))} submit={send} close={onClose}>
      <div class="fields">
        {!stream && <label>Stream<input type="text" spellcheck={false} defaultValue={name.value} onChange={(e) => (name.value = e.currentTarget.value.trim() || name.value)} /></label>}
        {rows && <Select label="Header" name="header" value={isDeclaring ? found : ""} of={[...(isDeclaring ? [] : [["", "Detect it"] as const]), ...headers, ["-1", "There is none"]]} />}
      </div>
      {info === "new" && may("admin") && <Check label="Declare the columns of this new stream" name="declare" isOn={rows !== undefined} />}
      {isDeclaring ? (
        <>
          <ColumnFields all={all} field={field} />
          {lost.length > 0 && <Status tone="warn">These columns have no name or a repeated one, and are not stored: {lost.map((i) => i + 1).join(", ")}. To keep them, rename them in the file.</Status>}
          <div class="fields">
            <Select label="Time column" name="time" value={times.find((c) => present(c.values).length === c.values.length)?.label} of={[["", "None: the time of the upload"], ...times.map((c) => c.label)]} />
            <Select label="Keep the rows" name="retain" value="FOREVER" of={retentions} />
          </div>
          <p class="dim">{expiry(field("retain"))} All of them are checked before any is stored.</p>
        </>
      ) : (
        <div class="upload stack">
          <FirstRows all={all} />
          <Verdict dry={dry} failure={tried.error.value} />
          {typeof info === "object" && info.settings["retain_bytes"] !== undefined && <p>The stream deletes its oldest rows beyond {f.bytes(info.settings["retain_bytes"] as number)}.</p>}
          {info && <p>{expiry(info === "new" ? "7d" : String(info.settings["retain"]))}</p>}
        </div>
      )}
    </FormDialog>
  );
}

const FirstRows = ({ all }: { all: Candidate[] }) => all.length === 0 ? null : (
  <Wide name="The first rows">
    <table class="table">
      <thead><tr>{all.map((c, i) => <th key={i}>{c.label || "(no name)"}</th>)}</tr></thead>
      <tbody>{all[0]!.values.slice(0, rowsShown).map((_, r) => <tr key={r}>{all.map((c, i) => <td key={i} class="mono">{c.values[r]!.slice(0, 80)}</td>)}</tr>)}</tbody>
    </table>
  </Wide>
);

const Verdict = ({ dry, failure }: { dry: Outcome | undefined; failure: Problem | undefined }) => (
  <div role="status" class="stack">
    {failure ? <Status tone="err">{failure.detail}</Status> : !dry ? <span class="dim">Dry run …</span> : (
      <Status tone={dry.rejected > 0 || dry.accepted === 0 ? "warn" : "ok"}>Dry run: {f.full(dry.accepted, "events")} would be stored{counts(dry)}.</Status>
    )}
    {dry?.errors.slice(0, 3).map((e) => <small key={e.index}>Event {f.full(e.index + 1)}: <code>{e.code}</code> {e.message}</small>)}
    {dry?.warnings?.map((w) => <small key={w.message} class="dim">{w.code === "no_event_id" ? "These events have no id, so sending the file again stores them again." : w.message}</small>)}
  </div>
);
