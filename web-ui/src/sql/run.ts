// One statement on its way: rows are shown as they come, and kept as the text that came, so nothing is lost on the way
// to the screen or into a file.
import { signal } from "@preact/signals";
import { withUnit } from "../base/format.ts";
import type { Column } from "../base/schema.ts";
import { ask, type Parameter, Problem, sqlApi } from "../server/api.ts";
import { AnswerReader } from "./answer.ts";

export interface Result {
  statement: string;
  parameters?: Required<Parameter>[];
  source: string; // the editor's whole text
  offset: number; // of the statement in it
  state: "running" | "done" | "failed" | "cancelled";
  columns: Column[];
  rows: string[]; // each as JSON, `[1,"a",null]`
  truncated: boolean;
  warnings?: string[];
  notice?: string; // what a change has done to the rows
  appliedIndex: string;
  serverMs: number | undefined;
  tookMs: number; // until now, as this page measures it
  problem?: Problem;
}

export const result = signal<Result | undefined>(undefined);
let abort: AbortController | undefined;

const refreshMsMost = 3_600_000; // a REFRESH has its view's time limit, and not that of the request

export const cancel = () => abort?.abort();

export interface Limits {
  parameters?: Required<Parameter>[];
  maxRows?: number;
  timeoutMs?: number;
  zone?: string; // of the statement; UTC by default
  customer?: string; // of a preview
  quietly?: boolean; // the result before stays until this one is complete
}

export async function run(statement: string, source: string, offset: number, limits: Limits = {}): Promise<Result> {
  cancel();
  const mine = new AbortController();
  abort = mine;
  const started = performance.now();
  let now: Result = {
    statement,
    parameters: limits.parameters,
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
    const body = JSON.stringify({
      query: statement,
      parameters: limits.parameters?.length ? limits.parameters : undefined,
      max_rows: limits.maxRows,
      timeout_ms: limits.timeoutMs,
      time_zone: limits.zone,
    });
    const answer = new AnswerReader(rows, (columns) => show({ columns }));
    const timeoutMs = /\bREFRESH\s+MATERIALIZED\b/i.test(statement) ? refreshMsMost : limits.timeoutMs;
    const how = { body, type: "application/json", signal: mine.signal, timeoutMs, showsWarnings: true };
    await ask(sqlApi(limits.customer), how, async (response) => {
      const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
      for (;;) {
        const { done, value } = await reader.read();
        answer.take(value ?? "", done);
        if (done) break;
      }
    });
    if (!answer.end) throw new Problem(-1, "cut_off", `the answer ended after ${withUnit(rows.length, "rows")}, before its end`);
    show({
      state: "done",
      truncated: answer.end.truncated,
      warnings: answer.end.warnings,
      notice: answer.end.notice,
      appliedIndex: answer.end.applied_index,
      serverMs: answer.end.elapsed_ms,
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
