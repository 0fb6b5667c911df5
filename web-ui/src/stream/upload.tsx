// A file for a stream: its first rows, what a dry run says about all of it, and a button that sends it.
import { useSignal } from "@preact/signals";
import { useMemo } from "preact/hooks";
import { Problem, sendEvents, useResource } from "../api.ts";
import * as f from "../format.ts";
import { items, skipSpace, valueEnd } from "../json.ts";
import { go, streamPath } from "../router.tsx";
import { say } from "../say.ts";
import { Dialog } from "../ui/dialog.tsx";
import { Shown } from "../ui/states.tsx";
import { Status, Wide } from "../ui/values.tsx";
import { labelOf, membersOf, shortText } from "./fields.ts";

const bytesMost = 64 << 20; // of a request
const rowsShown = 6;

interface Outcome {
  accepted: number;
  duplicates: number;
  rejected: number;
  errors: { index: number; code: string; message: string }[];
  warnings?: { code: string; message: string }[];
}

// For the preview only: the server reads the file itself.
function csvRows(text: string): string[][] {
  const header = text.split("\n", 1)[0]!;
  const separator = [",", ";", "\t", "|"].sort((a, b) => header.split(b).length - header.split(a).length)[0]!;
  const rows: string[][] = [[]];
  for (const [, quoted, bare, end] of text.matchAll(new RegExp(`(?:"((?:[^"]|"")*)"|([^${separator}\\r\\n]*))([${separator}]|\\r\\n?|\\n|$)`, "g"))) {
    rows.at(-1)!.push(quoted?.replaceAll('""', '"') ?? bare!);
    if (end === "" || (end !== separator && rows.push([]) > rowsShown + 1)) break;
  }
  return rows.filter((row) => row.some((cell) => cell !== ""));
}

function jsonRows(events: string[]): string[][] {
  const members = events.map((event) => {
    try {
      return membersOf(event);
    } catch {
      return new Map<string, string>(); // the dry run says what is wrong with it
    }
  });
  const paths = [...new Set(members.flatMap((m) => [...m.keys()]))].slice(0, 30);
  return [paths.map(labelOf), ...members.map((m) => paths.map((path) => shortText(m.get(path) ?? "")))];
}

function isWhole(line: string) {
  try {
    return valueEnd(line, 0) > 0;
  } catch {
    return false;
  }
}

async function look(file: File): Promise<{ type: string; rows: string[][] }> {
  const refuse = (why: string) => new Problem(-1, "unsupported_file", `${why} Use weir produce, which reads files of any size, also compressed ones.`);
  if (file.size > bytesMost) throw refuse(`The page sends files of up to ${f.bytes(bytesMost)}.`);
  const bytes = new Uint8Array(await file.arrayBuffer());
  const charset = bytes[0] === 0xff && bytes[1] === 0xfe ? "utf-16le" : bytes[0] === 0xfe && bytes[1] === 0xff ? "utf-16be" : "utf-8";
  let text: string;
  try {
    text = new TextDecoder(charset, { fatal: true }).decode(bytes);
  } catch {
    text = new TextDecoder("windows-1252").decode(bytes); // only for the preview
  }
  text = text.slice(skipSpace(text, 0), 256 << 10);
  if (text.includes("\0")) throw refuse("This file is not text.");
  if (text.startsWith("[")) return { type: "application/json", rows: jsonRows(items(text, 0, 0, rowsShown).items.map((i) => text.slice(i.start, i.end))) };
  // The server detects the encoding, and refuses a table if it is not clear.
  if (!text.startsWith("{")) return { type: "text/csv", rows: csvRows(text) };
  const lines = text.split("\n").filter((line) => line.trim() !== "").slice(0, rowsShown);
  return isWhole(lines[0]!) ? { type: "application/x-ndjson", rows: jsonRows(lines) } : { type: "application/json", rows: jsonRows([text]) };
}

const counts = (o: Outcome) => [o.duplicates > 0 && f.full(o.duplicates, "duplicates"), o.rejected > 0 && `${f.full(o.rejected)} rejected`].filter(Boolean).map((part) => `, ${part}`).join("");

// Without `stream`, the file's name proposes one.
export function Upload({ file, stream, onClose, onSent }: { file: File; stream: string; onClose: () => void; onSent: () => void }) {
  const name = useSignal(stream || file.name.replace(/\.\w+$/, "").replace(/\W+/g, "_").replace(/^(?=\d|$)/, "_").toLowerCase());
  const busy = useSignal(false);
  const failure = useSignal("");
  const path = () => `/v1/streams/${encodeURIComponent(name.value)}/events`;
  const preview = useResource(() => look(file));
  const tried = useResource(() => preview.data.value && sendEvents<Outcome>(`${path()}?dry_run=true`, file, preview.data.value.type));
  const dry = tried.error.value || tried.loading.value ? undefined : tried.data.value;
  // Sending again after a lost response stores nothing twice. Plain HTTP has no crypto.randomUUID.
  const idempotencyKey = useMemo(() => crypto.getRandomValues(new Uint32Array(4)).join("-"), [file, name.value]);
  const send = async () => {
    busy.value = true;
    try {
      const sent = await sendEvents<Outcome>(path(), file, preview.data.value!.type, idempotencyKey);
      say(`Stored ${f.full(sent.accepted, "events")}${counts(sent)}`);
      onClose();
      go(streamPath(name.value));
      onSent();
    } catch (e) {
      failure.value = (e as Problem).detail;
    }
    busy.value = false;
  };
  return (
    <Dialog title={`Send ${file.name}${stream && ` to ${stream}`}`} onClose={onClose} class="roomy">
      <Shown of={preview} what="Reading the file" rows={4}>
        {({ type, rows: [head = [], ...rows] }) => (
          <div class="form upload">
            <p class="dim">{type.startsWith("text/csv") ? "CSV" : "JSON"}, {f.bytes(file.size)}. The first rows:</p>
            {head.length > 0 && (
              <Wide name="The first rows">
                <table class="table">
                  <thead><tr>{head.map((cell, i) => <th key={i}>{cell || "(no name)"}</th>)}</tr></thead>
                  <tbody>{rows.map((row, r) => <tr key={r}>{head.map((_, i) => <td key={i} class="mono">{row[i]?.slice(0, 80)}</td>)}</tr>)}</tbody>
                </table>
              </Wide>
            )}
            {!stream && <label>Stream<input type="text" class="mono" spellcheck={false} defaultValue={name.value} onChange={(e) => (name.value = e.currentTarget.value.trim() || name.value)} /></label>}
            <div role="status" class="stack">
              {tried.error.value ? <Status tone="err">{tried.error.value.detail}</Status> : !dry ? <span class="dim">Dry run …</span> : (
                <Status tone={dry.rejected > 0 || dry.accepted === 0 ? "warn" : "ok"}>Dry run: {f.full(dry.accepted, "events")} would be stored{counts(dry)}.</Status>
              )}
              {dry?.errors.slice(0, 3).map((e) => <small key={e.index}>Event {f.full(e.index + 1)}: <code>{e.code}</code> {e.message}</small>)}
              {dry?.warnings?.map((w) => <small key={w.message} class="dim">{w.code === "no_event_id" ? "These events have no id, so sending the file again stores them again." : w.message}</small>)}
              {failure.value && <Status tone="err">{failure.value}</Status>}
            </div>
            <div class="row">
              <button type="button" class="button primary" disabled={busy.value || !dry?.accepted} onClick={() => void send()}>Send {dry && f.full(dry.accepted + dry.duplicates + dry.rejected, "events")}</button>
              <button type="button" class="button" onClick={onClose}>Cancel</button>
            </div>
          </div>
        )}
      </Shown>
    </Dialog>
  );
}
