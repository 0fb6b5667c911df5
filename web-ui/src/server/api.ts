// The public API, and nothing else: what the page can do, curl can.
import { effect, signal, useSignal } from "@preact/signals";
import type { Signal } from "@preact/signals";
import { useLayoutEffect, useRef } from "preact/hooks";
import { items, type Json, type Options, parse } from "../base/json.ts";
import { visible } from "../base/prefs.ts";
import { base } from "../base/router.tsx";
import type { Column } from "../base/schema.ts";

export const origin = location.origin + base;

// A refusal (RFC 9457), or a node that did not answer: status 0.
export class Problem extends Error {
  constructor(
    readonly status: number,
    readonly code: string,
    readonly detail: string,
    readonly at: { line?: number; column?: number; position?: number } = {},
    readonly outboundAllow?: string, // the entry that the setting lacks
  ) {
    super(detail);
  }
}

export const notOurs = "http_error"; // the code of what weir did not say

// The API key, for this tab; a browser that is closed forgets it.
const keyName = "weir.key";
// What is pasted brings things along that nobody sees: they are no part of a key.
const visibly = (key: string) => key.replace(/\p{C}/gu, "").trim();
export const apiKey = signal(readKey());
function readKey() {
  try {
    return visibly(sessionStorage.getItem(keyName) ?? "");
  } catch {
    return "";
  }
}
export function setApiKey(key: string) {
  apiKey.value = visibly(key);
  node.value = { state: "unknown" };
  storeKey(apiKey.value);
}
// For the next load of this tab.
export function storeKey(key: string) {
  try {
    if (key) sessionStorage.setItem(keyName, key);
    else sessionStorage.removeItem(keyName);
  } catch {
    // Without storage it lasts until the tab is loaded anew.
  }
}

// Its bytes, a character each: fetch() takes no others in a header, and says then that the request failed.
export const keyBytes = (key = apiKey.peek()) => Array.from(new TextEncoder().encode(visibly(key)), (b) => String.fromCharCode(b)).join("");

// Without Weir-Page, the cookie does not count over plain HTTP.
export const headersOf = (key: string): Record<string, string> => ({
  "Weir-Page": "1",
  ...(key && { Authorization: `Bearer ${keyBytes(key)}` }),
});

// What the last answers said of the node.
export type NodeState =
  { state: "unknown" } | { state: "up"; skewMs: number } | { state: "down"; since: number } | { state: "locked"; detail: string }; // 401
export const node = signal<NodeState>({ state: "unknown" });

export const nodeName = signal(""); // once it is known

// Returns how far the server's clock is ahead. Date has whole seconds, may be a second old, and was written at some time
// between the question and the answer. So a slow answer, as on a busy machine, says nothing: undefined.
function skewOf(date: number, askedAt: number, heardAt: number) {
  if (!Number.isFinite(date) || (date <= heardAt && date + 2000 >= askedAt && heardAt - askedAt <= 1000)) return 0;
  return heardAt - askedAt > 1000 ? undefined : date + 500 - heardAt;
}

function heard(measuredMs: number | undefined) {
  const now = node.peek();
  const skewMs = measuredMs ?? (now.state === "up" ? now.skewMs : 0);
  if (now.state !== "up" || Math.abs(now.skewMs - skewMs) > 1000) node.value = { state: "up", skewMs };
}

const isOf = (response: Response, type: string) => response.headers.get("Content-Type")?.startsWith(type) === true;

export const notResponding = "the server is not responding";
const patienceMs = 60_000; // for a whole response, beyond the time that the request itself allows the server
const slowBytesPerMs = 20; // of an upload

export interface Ask {
  body?: string | Blob;
  type?: string; // of the body
  method?: string;
  idempotencyKey?: string;
  signal?: AbortSignal;
  timeoutMs?: number; // how long the server may work on it, if that is longer than usual
  deadlineMs?: number; // replaces the whole deadline
  isRead?: boolean; // it changes nothing, although it is not a GET
  showsWarnings?: boolean; // the caller shows those of a change itself
  accepts?: (response: Response) => boolean; // a response that is not a 2xx, and not a refusal either
}
const methodOf = ({ method, body }: Ask) => method ?? (body === undefined ? "GET" : "POST");
const isChange = (how: Ask) => methodOf(how) !== "GET" && !how.isRead;

const unanswered = (code: string, how: Ask) =>
  new Problem(0, code, `${notResponding}${isChange(how) ? ". It may have made the change, so check before you try again" : ""}`);

// The page's only fetch(). The deadline includes `read`, because a server can also stop in the middle of a body.
async function send<T>(path: string, headers: Record<string, string>, how: Ask, read: (response: Response) => Promise<T>): Promise<T> {
  const { body, signal: wanted } = how;
  const bytes = typeof body === "string" ? body.length : (body?.size ?? 0);
  const abort = new AbortController();
  const cancel = () => abort.abort();
  const timer = setTimeout(cancel, how.deadlineMs ?? patienceMs + (how.timeoutMs ?? 0) + bytes / slowBytesPerMs);
  if (wanted?.aborted) cancel();
  wanted?.addEventListener("abort", cancel);
  let response: Response | undefined;
  try {
    response = await fetch(base + path, { method: methodOf(how), headers, body, signal: abort.signal });
    return await read(response);
  } catch (e) {
    if (wanted?.aborted) throw e;
    if (abort.signal.aborted) throw unanswered("no_response", how);
    throw response ? e : unanswered("unreachable", how);
  } finally {
    clearTimeout(timer);
    wanted?.removeEventListener("abort", cancel);
  }
}

// A request of the login. It says nothing about the node, because a response that needs no key must not unlock the page.
export const askToLogIn = <T>(path: string, method: string, headers: Record<string, string>, read: (response: Response) => Promise<T>) =>
  send(path, headers, { method, isRead: true }, read);

let responses = 0; // counts those of the node

// Returns what `read` makes of the response. It throws a Problem if the server refuses, or has not responded by the deadline.
export async function ask<T>(path: string, how: Ask, read: (response: Response) => Promise<T>): Promise<T> {
  const headers = headersOf(apiKey.peek());
  if (how.type) headers["Content-Type"] = how.type;
  if (how.idempotencyKey) headers["Idempotency-Key"] = how.idempotencyKey;
  const [askedAt, responsesBefore] = [Date.now(), responses];
  return send(path, headers, how, async (response) => {
    // What weir itself says with such a status is a problem document: else a proxy stands here alone, without its node.
    if (response.status > 501 && !isOf(response, "application/problem+json")) throw unanswered(`proxy_http_${response.status}`, how);
    if (response.status === 401) {
      const problem = await problemOf(response);
      node.value = { state: "locked", detail: problem.detail };
      throw problem;
    }
    if (isOf(response, "text/html")) throw await problemOf(response); // a proxy's refusal, or its login
    responses++;
    heard(skewOf(Date.parse(response.headers.get("Date") ?? ""), askedAt, Date.now()));
    if (!response.ok && !how.accepts?.(response)) throw await problemOf(response);
    if (isChange(how) && !how.showsWarnings && isOf(response, "application/json")) noteWarnings(await response.clone().text());
    return read(response);
  }).catch((e: unknown) => {
    // One slow request is not an outage while the node answers others.
    const isDown = e instanceof Problem && e.status === 0 && (e.code !== "no_response" || responses === responsesBefore);
    if (isDown && node.peek().state !== "down") node.value = { state: "down", since: askedAt };
    throw e;
  });
}

// The server's warnings about the user's changes, oldest first. The frame shows them until the user dismisses them.
export const warnings = signal<string[]>([]);
const warningsMost = 10;

function noteWarnings(body: string) {
  const said = parse(body || "{}") as { warning?: string; warnings?: (string | { message: string })[] };
  const added = [said.warning ?? [], said.warnings ?? []].flat().map((one) => (typeof one === "string" ? one : one.message));
  if (added.length > 0) warnings.value = [...new Set([...warnings.peek(), ...added])].slice(-warningsMost);
}

// What an answer that is no 2xx says.
export async function problemOf(response: Response): Promise<Problem> {
  const text = await response.text();
  try {
    const p = parse(text) as Record<string, Json>;
    if (typeof p["code"] === "string")
      return new Problem(
        response.status,
        p["code"],
        String(p["detail"] ?? ""),
        {
          line: p["line"] as number | undefined,
          column: p["column"] as number | undefined,
          position: p["position"] as number | undefined,
        },
        p["outbound_allow"] as string | undefined,
      );
  } catch {
    // Not ours: a proxy's page, which nobody wants to read as text.
  }
  return new Problem(response.status, notOurs, "this answer came from a proxy in front of the server; see the proxy's log");
}

export const text = (path: string, how: Ask = {}) => ask(path, how, (response) => response.text());

export const get = async <T>(path: string, options: Options & Pick<Ask, "signal" | "deadlineMs"> = {}): Promise<T> =>
  parse(await text(path, { signal: options.signal, deadlineMs: options.deadlineMs }), options) as T;

// What came of events that are sent. Where all are rejected it is a 400 that tells the same as a 200.
export async function sendEvents<T extends { accepted: number }>(
  path: string,
  body: string | Blob,
  type: string,
  how: Ask = {},
): Promise<T> {
  const accepts = (response: Response) => response.status === 400 && isOf(response, "application/json");
  return parse(await text(path, { ...how, body, type, accepts })) as unknown as T;
}

// Returns why the node takes no requests, or "".
export const whyNotReady = (signal: AbortSignal) =>
  ask("/readyz", { signal, accepts: ({ status }) => status === 503 }, async (response) =>
    response.ok ? "" : (await problemOf(response)).detail,
  );

export interface SqlAnswer {
  columns: Column[]; // a DECIMAL has the type REAL, and a TIMESTAMP(6) TIMESTAMP
  rows: Json[][];
  truncated: boolean;
  applied_index: string;
  elapsed_ms: number;
  warnings?: string[];
}

// The value of a :name in a query.
export interface Parameter {
  name: string;
  type?: string;
  value: string | string[] | null;
}

interface How {
  params?: (string | null)[];
  parameters?: Parameter[];
  range?: string; // an age, which gives :from and :to
  isTile?: boolean; // its buckets fit the range, and a rate ends at its last sample
  timeoutMs?: number;
  maxRows?: number; // without it, a result has all rows, except that of a tile
  zone?: string;
  binding?: string; // of the stored SQL that the statement was made from
  customer?: string; // it gets only the rows that a token of this customer gets
  signal?: AbortSignal;
}
export const firstRows = 10_000; // what a screen reads of a result that may have any length
export const sqlApi = (customer?: string) => (customer ? `/v1/sql?customer=${encodeURIComponent(customer)}` : "/v1/sql");
// The page's own queries begin with this, so that the query log can tell them from what people run.
export const pageMark = "/* page */";
// A change begins with any other word than these. Only stored queries begin with a comment or a parenthesis.
const changeStart = /^\s*(?!(select|with|explain|values|table|from|show|describe)\b)[a-z]/i;
export function answerTo(
  statement: string,
  { params, parameters, range, isTile, timeoutMs, maxRows, zone, binding, customer, signal: abort }: How,
) {
  const query = /^\s*(select|with|explain)\b/i.test(statement) ? `${pageMark} ${statement}` : statement;
  // The page shows stopped or incomplete rows under a banner, but it never stores them unasked.
  const isRead = !changeStart.test(statement);
  return text(sqlApi(customer), {
    body: JSON.stringify({
      query,
      params,
      parameters,
      range,
      tile: isTile,
      timeout_ms: timeoutMs,
      max_rows: maxRows,
      time_zone: zone,
      binding,
      allow_stale: isRead,
    }),
    type: "application/json",
    signal: abort,
    timeoutMs,
    isRead,
  });
}

// One statement. Numbers that a double would change are Exact.
export const sql = async (statement: string, how: How = {}) =>
  parse(await answerTo(statement, how), { exact: true }) as unknown as SqlAnswer;

// The same, every value as the JSON that came: what people sent is in it.
export const tokens = async (statement: string, how: How = {}) => tokensIn(await answerTo(statement, how));
export function tokensIn(result: string): { columns: SqlAnswer["columns"]; rows: string[][]; truncated: boolean } {
  const answer = parse(result, { raw: "rows" }) as { columns: Json; rows: string; truncated?: Json };
  const all = answer.rows;
  const rows = items(all, 0).items.map((row) => items(all, row.start).items.map((value) => all.slice(value.start, value.end)));
  return { columns: answer.columns as unknown as SqlAnswer["columns"], rows, truncated: answer.truncated === true };
}

// Rows as objects by column name.
export const recordsOf = <T>(answer: SqlAnswer) =>
  answer.rows.map((row) => Object.fromEntries(row.map((v, i) => [answer.columns[i]!.name, v])) as T);
export const rows = async <T>(statement: string, how: How = {}) => recordsOf<T>(await sql(statement, how));

export { ident, quote } from "../base/ident.ts";

// Something fetched: what was heard last stays while it is fetched again and when that fails.
export interface Resource<T> {
  data: Signal<T | undefined>;
  error: Signal<Problem | undefined>;
  at: Signal<number>; // when `data` was heard, epoch ms
  loading: Signal<boolean>;
  reload: () => void;
}

// useSignalEffect, but first run with the first rendering, not a paint later. Again after a rendering: what a signal takes
// off the page asks for nothing more.
function useEffectAtOnce(run: () => () => void) {
  const latest = useRef(run);
  latest.current = run;
  useLayoutEffect(() => {
    let later: ReturnType<typeof setTimeout>;
    let stop = () => {};
    const begin = () => {
      stop();
      let began = false;
      stop = effect(() => {
        if (began) return void (later = setTimeout(begin));
        began = true;
        return latest.current();
      });
    };
    begin();
    return () => {
      clearTimeout(later);
      stop();
    };
  }, []);
}

// Fetches when `load` is first used and whenever a signal that it reads (before its first await) changes; again every
// `every` milliseconds while the tab is visible; at once when it becomes visible and that long has passed. After a
// failure the pause doubles, up to 30 s.
export function useResource<T>(
  load: (signal: AbortSignal) => Promise<T> | undefined,
  every: number | ((data: T | undefined) => number) = 0,
): Resource<T> {
  const data = useSignal<T | undefined>(undefined);
  const error = useSignal<Problem | undefined>(undefined);
  const at = useSignal(0);
  const loading = useSignal(false);
  const again = useSignal(0);
  useEffectAtOnce(() => {
    void again.value;
    void apiKey.value;
    const abort = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    let failures = 0;
    let started = 0;
    let busy = false;
    const run = () => {
      clearTimeout(timer);
      const promise = load(abort.signal);
      if (!promise) return;
      started = Date.now();
      busy = true;
      loading.value = true;
      promise
        .then((value) => {
          if (abort.signal.aborted) return;
          data.value = value;
          error.value = undefined;
          at.value = Date.now();
          failures = 0;
        })
        .catch((e: unknown) => {
          if (abort.signal.aborted) return;
          error.value = e instanceof Problem ? e : new Problem(-1, "page_error", String((e as Error)?.message ?? e));
          failures = error.value.status === 404 ? 0 : failures + 1; // what is not there may be made at any time
        })
        .finally(() => {
          busy = false;
          if (abort.signal.aborted) return;
          loading.value = false;
          plan();
        });
    };
    const everyMs = () => (typeof every === "function" ? every(data.peek()) : every);
    const pause = () => (failures > 0 ? Math.min(Math.max(everyMs(), 1000) * 2 ** (failures - 1), 30_000) : everyMs());
    const mayRetry = () => failures > 0 && (error.peek()?.status === 0 || error.peek()?.status === 503);
    const plan = () => {
      clearTimeout(timer);
      if ((everyMs() <= 0 && !mayRetry()) || error.peek()?.status === 401 || !visible.peek()) return;
      timer = setTimeout(run, pause());
    };
    const stop = visible.subscribe((shown) => {
      if (!shown) return clearTimeout(timer);
      if (started === 0 || busy) return;
      if ((everyMs() > 0 || mayRetry()) && Date.now() - started >= pause()) run();
      else plan();
    });
    // Who waits for a node need not wait longer when somebody else has heard it.
    const heed = node.subscribe((n) => {
      if (n.state === "up" && error.peek()?.status === 0 && !busy && visible.peek()) run();
    });
    run();
    return () => {
      stop();
      heed();
      clearTimeout(timer);
      abort.abort();
      loading.value = false;
    };
  });
  return { data, error, at, loading, reload: () => again.value++ };
}

let hasMissedPart = false; // an import failed while the node was away

async function loadPartAgain<T>(load: () => Promise<T>): Promise<T> {
  await text("/v1/cluster").catch((away: Problem) => {
    if (away.status !== 0 && away.status !== 401) return;
    hasMissedPart = true;
    throw away;
  });
  return load().catch((missing: unknown) => {
    if (!hasMissedPart) throw missing;
    location.reload(); // most browsers remember a failed import until the page is loaded again
    return new Promise<T>(() => {});
  });
}

// Code of the page that is loaded when it is first wanted. It is asked for until it is there, and fails as the node does:
// only one that answers and does not have it is of another version.
export const usePart = <T>(load: () => Promise<T>) =>
  useResource(
    () => load().catch(() => loadPartAgain(load)),
    (part) => (part ? 0 : 1_000),
  );
