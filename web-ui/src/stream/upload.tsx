// A file for a stream: its first rows, the columns of a new stream, what a dry run says, and a button that sends it.
import { useSignal } from "@preact/signals";
import { useMemo, useRef } from "preact/hooks";
import { encodings } from "../base/encodings.ts";
import * as f from "../base/format.ts";
import { streamPath } from "../base/router.tsx";
import { say } from "../base/say.ts";
import { type Candidate, type Proposal, streamNameOf } from "../events/columns.ts";
import { get, quote, ident, type Problem, rows, sendEvents, sql, useResource } from "../server/api.ts";
import { defaultRetain } from "../server/cluster.ts";
import { may } from "../server/me.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { Onward } from "../ui/action.ts";
import { Check, type Fields, FormDialog, Select, useFields } from "../ui/form.tsx";
import { Says, Status, Wide } from "../ui/values.tsx";
import { retentions } from "./alter.tsx";
import { ColumnFields, columnsSql, nameNow, typeNow } from "./columns-form.tsx";
import { encodingAdvice, failureOf, fingerprintOf, mediaType, noteUpload, proposalFor, sentenceOf, sourceOf, uploadedAt } from "./file.ts";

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

// By the code of a warning whose message is for programs.
const ownWords: Record<string, string> = {
  no_event_id: "These events have no id, so sending the file again stores them again.",
  not_utf8: `Some lines are not valid in this encoding. ${encodingAdvice}`,
};

const total = (o: Outcome) => o.accepted + o.duplicates + o.rejected;
const counts = (o: Outcome) =>
  [o.duplicates > 0 && f.full(o.duplicates, "duplicates"), o.rejected > 0 && `${f.full(o.rejected)} rejected`]
    .filter(Boolean)
    .map((part) => `, ${part}`)
    .join("");

function streamSql(name: string, proposal: Proposal, field: Fields): string {
  const [time, clock, id] = ["time", "clock", "id"].map((what) => proposal.columns.find((c) => c.label === field(what)));
  const lines = columnsSql(proposal, proposal.columns, field);
  const names = [time, clock].flatMap((c) => (c ? [ident(nameNow(field, c))] : [])).join(", ");
  if (time)
    lines.push(
      `EVENT TIME ${clock ? `(${names})${field("zone") && ` ZONE ${quote(field("zone"))}`}` : names}${time.max_future ? ` MAX FUTURE ${time.max_future}` : ""}`,
    );
  const within = field("retain") === "1d" ? "1d" : "7d";
  if (id) lines.push(`DEDUP KEY (${ident(nameNow(field, id))}) WITHIN ${within}${field("drop") === "id" ? "" : " IF IDENTICAL"}`);
  return `CREATE STREAM ${ident(name)} (\n  ${lines.join(",\n  ")}\n) PARTITIONS 1 RETAIN ${field("retain")}`;
}

// What to add to the report of an upload into a stream that keeps different rows with one id. The rows are stored by
// now, so a count that fails is left out.
async function repeatedIds({ name, settings }: StreamInfo): Promise<string> {
  const [key] = settings["dedup_if_identical"] ? (settings["dedup_key"] as string[]) : [];
  if (key === undefined) return "";
  const groups = `SELECT 1 FROM ${ident(name)} WHERE ${ident(key)} IS NOT NULL GROUP BY ${ident(key)} HAVING count(*) > 1`;
  const [counted] = await rows<{ ids: number }>(`SELECT count(*) AS ids FROM (${groups})`).catch(() => []);
  return counted?.ids
    ? `. ${key} has ${f.full(counted.ids, "repeated values")}: to drop such rows, set its DEDUP KEY without IF IDENTICAL`
    : "";
}

function expiry(retain: string): string {
  const ms = f.durationMs(retain);
  return ms ? `The rows are deleted ${f.period(ms)} after this upload, whatever dates they have.` : "The rows do not expire.";
}

export function Upload({ file, stream, onClose, onSent }: Props) {
  const field = useFields();
  const name = useSignal(stream || streamNameOf(file.name));
  const path = () => `/v1/streams/${encodeURIComponent(name.value)}`;
  const existing = useResource((signal) =>
    get<StreamInfo>(path(), { signal }).catch((e: Problem) => (e.status === 404 ? ("new" as const) : Promise.reject(e))),
  );
  const info = existing.error.value ? undefined : existing.data.value;
  const isTable = typeof info === "object" && Boolean(info.settings.table); // RETAIN removes a table's changes, never its rows
  const isDeclaring = field("declare") !== "";
  const source = useResource((signal) => sourceOf(file, field("sheet"), field("encoding"), signal));
  const proposed = useResource(
    (signal) =>
      source.data.value &&
      proposalFor(name.value, source.data.value, { header: field("header"), order: field("order"), each: field("each") }, signal),
  );
  const proposal = proposed.data.value;
  const all = proposal?.columns ?? [];
  const isReading = source.loading.value || proposed.loading.value;
  const failure = source.error.value ?? proposed.error.value;
  // The server refuses a table without a header unless it is told so.
  const type = () =>
    mediaType(
      source.data.value!,
      proposed.data.value!.content_type,
      field("header") || (proposed.data.value!.table?.header === false ? "-1" : ""),
    );
  const events = (query: string) => `${path()}/events?${query}${field("each") && `&each=${encodeURIComponent(field("each"))}`}`;
  const dryRun = () => sendEvents<Outcome>(events("dry_run=true"), source.data.value!.rows, type(), { isRead: true });
  // A stream that is still to be declared cannot be tried yet.
  const tried = useResource(() =>
    proposed.data.value && (existing.data.value || existing.error.value) && !field("declare") ? dryRun() : undefined,
  );
  const dry = isDeclaring || tried.error.value || tried.loading.value ? undefined : tried.data.value;
  const write = () => (isDeclaring && proposal && !failure ? [streamSql(name.value, proposal, field)] : []);

  const fingerprint = useResource(() => source.data.value && fingerprintOf(source.data.value)).data.value;
  const sentAt = typeof info === "object" && !isTable ? uploadedAt(`${info.id} ${fingerprint}`) : NaN;
  const isRepeated =
    typeof info === "object" && Date.now() - sentAt < (f.durationMs(String(info.settings["retain"])) ?? Infinity) && Boolean(dry?.accepted);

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
    if (outcome instanceof Error) throw outcome.code === "wrong_encoding" ? new Error(failureOf(outcome)) : outcome;
    if (outcome.accepted > 0) warned.value = statement;
    const advice =
      outcome.accepted > 0
        ? "Change the columns, or send the file again to keep these rows as dead letters."
        : "Change the header or the columns.";
    throw new Error(
      [
        `Nothing was stored: ${f.full(outcome.rejected)} of ${f.full(total(outcome), "rows")} would be rejected. ${advice}`,
        ...outcome.errors.slice(0, 3).map((e) => e.message),
        ...(outcome.warnings?.some((w) => w.code === "not_utf8") ? [encodingAdvice] : []),
      ].join("\n"),
    );
  };
  // Sending again after a lost response stores nothing twice. Plain HTTP has no crypto.randomUUID.
  const idempotencyKey = useMemo(() => crypto.getRandomValues(new Uint32Array(4)).join("-"), [name.value]);
  const send = async (_: Fields, [statement]: string[]) => {
    if (statement && statement !== created.current) await declare(statement);
    const sent = await sendEvents<Outcome>(events(""), source.data.value!.rows, type(), {
      idempotencyKey,
      showsWarnings: dry !== undefined,
    });
    const target = await get<StreamInfo>(path()).catch(() => undefined);
    if (target) noteUpload(`${target.id} ${fingerprint}`);
    say(`Stored ${f.full(sent.accepted, "events")}${counts(sent)}${target ? await repeatedIds(target) : ""}`);
    onSent();
    return new Onward(streamPath(name.value));
  };

  const times = all.filter((c) => /^(TIMESTAMP|DATE)/.test(typeNow(field, c)));
  const isByDay = times.some((c) => c.label === field("time") && typeNow(field, c) === "DATE");
  const clocks = all.filter((c) => isByDay && typeNow(field, c) === "TIME");
  const repeated = proposal?.repeated_id;
  const ids = all.filter((c) => (c.unique || c.name === repeated?.column) && /^(TEXT|INTEGER)$/.test(typeNow(field, c)));
  const labelOf = (column: string | undefined, among: Candidate[]) => among.find((c) => c.name === column)?.label;
  const future = times.find((c) => c.label === field("time"))?.max_future;
  const headers = proposal?.table?.leading_rows.flatMap((row, i) => (row ? [[String(i), `Row ${i + 1}: ${row}`] as const] : []));
  const found = proposal?.table?.header ? `row ${proposal.table.title_rows + 1}` : "there is none";
  const sheets = useMemo(() => source.data.value?.sheets ?? [], [source.data.value === undefined]); // in the order of the first response
  const isText = !source.data.value?.content_type || source.data.value.is_log;
  return (
    <FormDialog
      title={`Send ${file.name}${stream && ` to ${stream}`}`}
      verb={dry ? `Send ${f.full(total(dry), "events")}${isRepeated ? " again" : ""}` : "Send"}
      fields={field}
      write={write}
      isReady={!existing.loading.value && !isReading && !failure && (isDeclaring || Boolean(dry?.accepted))}
      submit={send}
      close={onClose}
    >
      <div class="fields">
        {!stream && (
          <label>
            Stream
            <input
              type="text"
              spellcheck={false}
              defaultValue={name.value}
              onChange={(e) => (name.value = e.currentTarget.value.trim() || name.value)}
            />
          </label>
        )}
        {sheets.length > 1 && <Select label="Sheet" name="sheet" of={sheets.map((sheet, i) => [i === 0 ? "" : sheet, sheet] as const)} />}
        {isText && <Select label="Encoding" name="encoding" of={encodings} />}
        {headers && (
          <Select
            label="Header"
            name="header"
            of={[["", field("header") ? "Detect it" : `Detected: ${found}`], ...headers, ["-1", "There is none"]]}
          />
        )}
        {proposal?.envelope && (
          <Select
            label="Events"
            name="each"
            value={proposal.envelope}
            of={[
              [proposal.envelope, `Each element of ${proposal.envelope.slice(2)}`],
              ["", "The whole file is one"],
            ]}
          />
        )}
      </div>
      {proposal && info === "new" && may("admin") && (
        <Check
          label="Declare the columns of this new stream"
          name="declare"
          isOn={Boolean(proposal.table ?? source.data.value?.types ?? source.data.value?.is_log)}
        />
      )}
      {source.data.value?.notes.map((note) => (
        <Status key={note} tone="warn">
          {sentenceOf(note)}
        </Status>
      ))}
      {failure ? (
        <p class="status err" role="alert">
          {failureOf(failure)}
        </p>
      ) : !proposal ? (
        <p class="dim" role="status">
          Reading the file …
        </p>
      ) : isDeclaring ? (
        <>
          <ColumnFields proposal={proposal} all={all} field={field} />
          {proposal.notes.map((note) => (
            <Status key={note} tone="warn">
              {sentenceOf(note)}
            </Status>
          ))}
          <div class="fields">
            <Select
              label="Time column"
              name="time"
              value={labelOf(proposal.event_time, times)}
              of={[["", "None: the time of the upload"], ...times.map((c) => c.label)]}
            />
            {clocks.length > 0 && (
              <Select
                label="Its time of day"
                name="clock"
                value={labelOf(proposal.event_clock, clocks)}
                of={[["", "None: only the day"], ...clocks.map((c) => c.label)]}
              />
            )}
            {ids.length > 0 && (
              <Select
                label="Id column"
                name="id"
                value={labelOf(proposal.id, ids)}
                of={[["", "None: keep every row"], ...ids.map((c) => c.label)]}
              />
            )}
            {field("id") && (
              <Select
                label="Drop a row if"
                name="drop"
                of={[
                  ["", "its id and its content repeat"],
                  ["id", "its id repeats"],
                ]}
              />
            )}
            <Select label="Keep the rows" name="retain" value={proposal.retain} of={retentions} />
          </div>
          {repeated && field("drop") !== "id" && (
            <Status tone="warn">
              {repeated.column} has {f.full(repeated.count, "repeated values")}. To store only the first row of each, choose it as the id
              column, and drop a row if its id repeats.
            </Status>
          )}
          {future && (
            <Status tone="warn">
              {field("time")} has times in the future, so the stream gets MAX FUTURE {future}. If they are plans and not events, choose no
              time column.
            </Status>
          )}
          <p class="dim">
            {expiry(field("retain"))} {field("id") && "A row is a duplicate only of one that was stored shortly before. "}All rows are
            checked before any is stored.
          </p>
        </>
      ) : (
        <div class="upload stack">
          {isRepeated && (
            <Says tone="warn" head="You have sent this file to this stream before,">
              at {f.shortTime(sentAt - (sentAt % 1000))}. If you send it again, its rows are stored twice.
            </Says>
          )}
          {repeated && info === "new" && (
            <Status tone="warn">
              {repeated.column} has {f.full(repeated.count, "repeated values")}. To store only the first row of each, declare the columns,
              with it as the DEDUP KEY.
            </Status>
          )}
          <FirstRows all={all} />
          <Verdict dry={dry} failure={tried.error.value} />
          {typeof info === "object" && !isTable && info.settings["retain_bytes"] !== undefined && (
            <p>The stream deletes its oldest rows beyond {f.bytes(info.settings["retain_bytes"] as number)}.</p>
          )}
          {info && (
            <p>
              {isTable
                ? "Each row replaces the table's row with the same key. The other rows stay, and rows do not expire."
                : expiry(info === "new" ? defaultRetain() : String(info.settings["retain"]))}
            </p>
          )}
        </div>
      )}
    </FormDialog>
  );
}

const FirstRows = ({ all }: { all: Candidate[] }) =>
  all.length === 0 ? null : (
    <Wide name="The first rows">
      <table class="table">
        <thead>
          <tr>
            {all.map((c, i) => (
              <th key={i}>{c.label}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {Array.from({ length: Math.max(...all.map((c) => c.first_values.length)) }, (_, r) => (
            <tr key={r}>
              {all.map((c, i) => (
                <td key={i} class="mono">
                  {c.first_values[r]}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </Wide>
  );

const Verdict = ({ dry, failure }: { dry: Outcome | undefined; failure: Problem | undefined }) => (
  <div role="status" class="stack">
    {failure ? (
      <Status tone="err">{failure.code === "wrong_encoding" ? failureOf(failure) : failure.detail}</Status>
    ) : !dry ? (
      <span class="dim">Dry run …</span>
    ) : (
      <Status tone={dry.rejected > 0 || dry.accepted === 0 ? "warn" : "ok"}>
        Dry run: {f.full(dry.accepted, "events")} would be stored{counts(dry)}.
      </Status>
    )}
    {dry?.errors.slice(0, 3).map((e) => (
      <small key={e.index}>
        Event {f.full(e.index + 1)}: <code>{e.code}</code> {e.message}
      </small>
    ))}
    {dry?.warnings?.map((w) => (
      <small key={w.message} class="dim">
        {ownWords[w.code] ?? w.message}
      </small>
    ))}
  </div>
);
