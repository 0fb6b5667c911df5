// Saves all events that match, newest first. It reads them a page at a time, so no time limit can cut the
// file. A download that cannot finish says so, and what it has read is saved only on request, under another name.
import { useSignal } from "@preact/signals";
import { useEffect, useMemo } from "preact/hooks";
import * as f from "../base/format.ts";
import { unquote } from "../base/json.ts";
import type { Field } from "../events/fields.ts";
import { filterOf, partsOf, shownOf } from "../events/scope.ts";
import { pageSql, type Place } from "../events/stored.ts";
import { answerTo, Problem } from "../server/api.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { serverNow } from "../server/views.ts";
import { AnswerReader, cells } from "../sql/answer.ts";
import { csvLine } from "../sql/export.ts";
import { Dialog } from "../ui/dialog.tsx";
import { save } from "../ui/save.ts";
import { Status } from "../ui/values.tsx";
import { listed } from "./tail.tsx";

type Format = "csv" | "ndjson";
const rowsMost = 10_000; // of a page
const pageChars = 16 << 20;
const bytesMost = 1 << 30;

// Yields each page as rows of JSON values: the time, the partition, the offset, and then `items`.
async function* pagesOf(info: StreamInfo, conditions: string[], items: string[], warnings: Set<string>, signal: AbortSignal) {
  const parts = partsOf(info, conditions, serverNow());
  let last: Place | undefined;
  for (let limit = rowsMost; ;) {
    const rows: string[] = [];
    const answer = new AnswerReader(rows, () => undefined);
    try {
      const text = await answerTo(pageSql(parts, items.join(", "), last, limit), { signal });
      answer.take(text, true);
      if (!answer.end) throw new Problem(-1, "cut_off", "the server's answer was cut off");
      const isLast = rows.length < limit;
      for (const warning of answer.end.warnings ?? []) warnings.add(warning);
      const page = rows.map(cells);
      yield page;
      if (isLast) return;
      const [time, partition, offset] = page.at(-1)!;
      last = { time: unquote(time!), partition: Number(partition), offset: Number(offset) };
      limit = Math.min(Math.ceil((rows.length * pageChars) / text.length), rowsMost);
    } catch (e) {
      if (signal.aborted || limit === 1 || !(e instanceof Problem) || e.code !== "too_large") throw e;
      limit = Math.ceil(limit / 10);
    }
  }
}

export function Download({
  info,
  fields,
  matching: counted,
  close,
}: {
  info: StreamInfo;
  fields: Field[];
  matching: number | undefined;
  close: () => void;
}) {
  const offsets = useMemo(() => listed.sql?.(), []);
  const matching = offsets ? undefined : counted; // the count is that of the whole range
  const abort = useMemo(() => new AbortController(), []);
  useEffect(() => () => abort.abort(), []);
  const state = useSignal<{ events: number; saved?: string; failure?: string; savePart?: () => void; warnings?: string[] } | undefined>(
    undefined,
  );
  const run = async (format: Format) => {
    const columns = format === "csv" ? [...new Set([...shownOf(fields), ...fields.filter((c) => c.isDeclared)])] : [];
    const lineOf = ([time, , , event, isJson, ...values]: string[]) => {
      if (format === "ndjson") return `${/^(1|true)$/.test(isJson!) ? unquote(event!).replace(/[\r\n]/g, " ") : event}\n`;
      return csvLine([time!, ...values, event!]);
    };
    const blocks =
      format === "csv"
        ? [new Blob([`\uFEFF${csvLine(["_time", ...columns.map((c) => c.name), "_value"].map((name) => JSON.stringify(name)))}`])]
        : [];
    const saveAs = (name: string) => save(new Blob(blocks, { type: format === "csv" ? "text/csv" : "application/x-ndjson" }), name);
    const warnings = new Set<string>();
    let [events, bytes] = [0, 0];
    state.value = { events };
    try {
      for await (const page of pagesOf(
        info,
        [...filterOf(fields), ...(offsets ? [offsets] : [])],
        ["CAST(_value AS TEXT)", format === "csv" ? "0" : "json_valid(_value)", ...columns.map((c) => c.sql)],
        warnings,
        abort.signal,
      )) {
        if (bytes > bytesMost && page.length > 0)
          throw new Error(`the page saves at most ${f.bytes(bytesMost)}. Narrow the time range, or use weir sql`);
        blocks.push(new Blob([page.map(lineOf).join("")]));
        bytes += blocks.at(-1)!.size;
        state.value = { events: (events += page.length) };
      }
      saveAs(`${info.name}.${format}`);
      state.value = { events, saved: `${info.name}.${format}`, warnings: [...warnings] };
    } catch (e) {
      state.value = { events, failure: (e as Error).message, savePart: () => saveAs(`${info.name}-incomplete.${format}`) };
    }
  };
  const now = state.value;
  const isRunning = now && !now.saved && !now.failure;
  return (
    <Dialog title="Download" onClose={close}>
      <div class="form">
        <p>
          {matching === undefined ? "All matching events" : <b>{f.full(matching, "events")}</b>}{" "}
          {offsets ? "that the list has read" : "of this time range"}, newest first.
        </p>
        <div class="formats">
          {(
            [
              ["csv", "For a spreadsheet: the list's columns, and the whole event in the last one."],
              ["ndjson", "For programs: each event as it was sent, one per line."],
            ] as const
          ).map(([format, about]) => (
            <button type="button" key={format} class="button" disabled={isRunning} onClick={() => void run(format)}>
              <b>{format.toUpperCase()}</b> <span class="dim">{about}</span>
            </button>
          ))}
        </div>
        <div role="status" class="stack">
          {isRunning && (
            <p class="row">
              <progress aria-label="Progress" max={matching} value={matching ? now.events : undefined} /> {f.full(now.events, "events")}{" "}
              read
            </p>
          )}
          {now?.saved && (
            <Status tone="ok">
              Saved {f.full(now.events, "events")} in {now.saved}.
            </Status>
          )}
          {now?.warnings?.map((warning) => (
            <Status key={warning} tone="warn">
              {warning}
            </Status>
          ))}
          {now?.failure && (
            <Status tone="err">
              Nothing was saved. The download stopped after {f.full(now.events, "events")}: {now.failure}
            </Status>
          )}
        </div>
        <div class="row">
          <button type="button" class="button" onClick={close}>
            {now && !isRunning ? "Done" : "Cancel"}
          </button>
          {now?.savePart && now.events > 0 && (
            <button type="button" class="button" onClick={now.savePart}>
              Save the incomplete file
            </button>
          )}
        </div>
      </div>
    </Dialog>
  );
}
