// One statement on its way: rows are shown as they come, and kept as the text that came, so nothing is lost on the way
// to the screen or into a file.
import { signal } from "@preact/signals";
import { bytes, withUnit } from "../base/format.ts";
import type { Column } from "../base/schema.ts";
import { ask, type Parameter, Problem, sqlApi } from "../server/api.ts";
import { AnswerReader } from "./answer.ts";
import { onlyReads } from "./lex.ts";

export interface Result {
  statement: string;
  parameters?: Required<Parameter>[];
  limits: Limits;
  source: string; // the editor's whole text
  offset: number; // of the statement in it
  state: "running" | "done" | "failed" | "cancelled";
  columns: Column[];
  rows: string[]; // each as JSON, `[1,"a",null]`
  truncated: boolean;
  warnings?: string[];
  health?: string; // absent while the rows are current; the first warning says why
  notice?: string; // what a change has done to the rows
  appliedIndex: string;
  serverMs: number | undefined;
  tookMs: number; // until now, as this page measures it
  problem?: Problem;
}

export const result = signal<Result | undefined>(undefined);
let abort: AbortController | undefined;

const refreshMsMost = 3_600_000; // a REFRESH has its view's time limit, and not that of the request
const downloadMsMost = 3_600_000;
const charsMost = 256 << 20;

export const cancel = () => abort?.abort();

export interface Limits {
  parameters?: Required<Parameter>[];
  maxRows?: number;
  timeoutMs?: number;
  deadlineMs?: number; // for the whole answer to arrive
  zone?: string; // of the statement; UTC by default
  customer?: string; // of a preview
  quietly?: boolean; // the result before stays until this one is complete
}

// Appends to `rows` as they come.
async function readAnswer(statement: string, limits: Limits, rows: string[], head: (columns: Column[]) => void, stop: AbortSignal) {
  const body = JSON.stringify({
    query: statement,
    parameters: limits.parameters?.length ? limits.parameters : undefined,
    max_rows: limits.maxRows,
    timeout_ms: limits.timeoutMs,
    time_zone: limits.zone,
    allow_stale: onlyReads(statement),
  });
  const answer = new AnswerReader(rows, head);
  const timeoutMs = /\bREFRESH\s+MATERIALIZED\b/i.test(statement) ? refreshMsMost : limits.timeoutMs;
  const how = { body, type: "application/json", signal: stop, timeoutMs, deadlineMs: limits.deadlineMs, showsWarnings: true };
  await ask(sqlApi(limits.customer), how, async (response) => {
    const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
    for (let chars = 0; ;) {
      const { done, value } = await reader.read();
      chars += value?.length ?? 0;
      if (chars > charsMost) {
        void reader.cancel();
        throw new Problem(-1, "too_large", `the page holds at most ${bytes(charsMost)} of rows. Use Copy as, and run curl or weir`);
      }
      answer.take(value ?? "", done);
      if (done) break;
    }
  });
  if (!answer.end) throw new Problem(-1, "cut_off", `the answer ended after ${withUnit(rows.length, "rows")}, before its end`);
  return answer.end;
}

// Runs the query of a result that was cut once more, for a file with all of its rows. It throws unless they all come.
export async function allRowsOf({ statement, limits }: Result, stop: AbortSignal) {
  const all = { columns: [] as Column[], rows: [] as string[] };
  await readAnswer(
    statement,
    { ...limits, maxRows: undefined, deadlineMs: downloadMsMost },
    all.rows,
    (columns) => (all.columns = columns),
    stop,
  );
  return all;
}

export async function run(statement: string, source: string, offset: number, limits: Limits = {}): Promise<Result> {
  cancel();
  const mine = new AbortController();
  abort = mine;
  const started = performance.now();
  let now: Result = {
    statement,
    parameters: limits.parameters,
    limits,
    source,
    offset,
    state: "running",
    columns: [],
    rows: [],
    truncated: false,
    appliedIndex: "",
    serverMs: undefined,
    tookMs: 0,
  };
  const rows: string[] = [];
  const show = (change: Partial<Result> = {}) => {
    // Another array where rows have come: what draws them looks at nothing else.
    now = { ...now, ...change, rows: rows.length === now.rows.length ? now.rows : rows.slice(), tookMs: performance.now() - started };
    if (abort === mine && !(limits.quietly && /running|cancelled/.test(now.state))) result.value = now;
  };
  show();
  const ticker = setInterval(show, 100);
  try {
    const end = await readAnswer(statement, limits, rows, (columns) => show({ columns }), mine.signal);
    show({
      state: "done",
      truncated: end.truncated,
      warnings: end.warnings,
      health: end.health,
      notice: end.notice,
      appliedIndex: end.applied_index,
      serverMs: end.elapsed_ms,
    });
  } catch (e) {
    if (mine.signal.aborted) show({ state: "cancelled" });
    else
      show({
        state: "failed",
        problem:
          e instanceof Problem
            ? e
            : new Problem(-1, "cut_off", `the answer was cut off after ${withUnit(rows.length, "rows")}: ${String((e as Error).message)}`),
      });
  } finally {
    clearInterval(ticker);
    if (abort === mine) abort = undefined;
  }
  return now;
}
