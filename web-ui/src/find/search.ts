// Searches streams, dead letters, late rows, tables and views for a value. A large stream is read in slices of time,
// newest first, so that no query runs long and results appear as they are found.
import { millis } from "../base/format.ts";
import { parse } from "../base/json.ts";
import { isResentSql } from "../dead/letters.ts";
import { phraseOf, plainPattern } from "../events/search.ts";
import { get, ident, Problem, quote, rows, tokens } from "../server/api.ts";

export const listedMost = 200; // of each stream, and of its dead letters
const rowsListedMost = 10; // of each table or view
const sliceEvents = 200_000;
const textMost = 4000; // of an event

export interface Hit {
  at: number; // arrival
  stream: string;
  text: string;
  envelope: [name: string, value: string | null][]; // the key and the headers
  stored?: { partition: number; offset: number; lateFor: string[] };
  letter?: { id: number; reason: string; column: string | null; message: string; isResent: boolean };
}

export interface Source {
  name: string;
  kind: "stream" | "dead letters" | "late rows" | "rows"; // rows: of a table or a view
  sqlName: string; // a table's own name reads its rows, and not its changes
  listed?: string[]; // the first rows that were found, as JSON
  found: number;
  resent?: number; // of the dead letters that were found
  read: number;
  total?: number; // undefined until it is known
  failure?: string;
}

export interface Search {
  hits: Hit[];
  sources: Source[];
  state: "running" | "done" | "cancelled";
  ms: number;
}

interface Slice {
  from: number;
  to: number;
  events: number;
}

// The condition that an event has a value, also in its key or headers. `isWhole`: not inside a longer word.
// A value such as key:K is also read as a field's term.
export function findSql(value: string, isWhole: boolean, columns: string[] = []): string {
  const edge = (character: string, end: string) => (/[a-z\d]/i.test(character) ? `(${end}|[^a-z0-9])` : "");
  const search = phraseOf(value) + (isWhole ? ` /(${edge(value[0]!, "^")}${plainPattern(value)}${edge(value.at(-1)!, "$")})/` : "");
  return `search(${[quote(/^[a-z_][\w.-]*:[\w.@-]+$/i.test(value) ? `${search} OR ${value}` : search), ...columns].join(", ")})`;
}

const envelopeSql = "_key, CAST(_headers AS TEXT) AS headers";
type Enveloped<T> = T & { _key: string | null; headers: string | null };
const envelopeOf = (row: Enveloped<object>): Hit["envelope"] => [["key", row._key], ...(parse(row.headers ?? "[]") as Hit["envelope"])];

async function slicesOf(stream: string, age: string, signal: AbortSignal): Promise<Slice[]> {
  const path = `/v1/streams/${encodeURIComponent(stream)}/histogram?${age === "all" ? "" : `from=${age}&`}buckets=500`;
  const a = await get<{
    from_ms: number;
    to_ms: number;
    bucket_ms: number;
    untimed: number;
    buckets: { from_ms: number; events: number }[];
  }>(`${path}&to=0s`, { signal });
  // The newest slice has no end, because an event's arrival time can be ahead of the clock.
  const slices: Slice[] = [{ from: a.to_ms, to: Infinity, events: 0 }];
  for (const bucket of a.buckets.reverse()) {
    const last = slices.at(-1)!;
    if (last.events > 0 && last.events + bucket.events > sliceEvents)
      slices.push({ from: bucket.from_ms, to: last.from, events: bucket.events });
    else Object.assign(last, { from: bucket.from_ms, events: last.events + bucket.events });
  }
  // Events whose arrival time is no longer known match no condition on it.
  return age === "all" && a.untimed > 0
    ? [{ from: -Infinity, to: Infinity, events: slices.reduce((sum, s) => sum + s.events, a.untimed) }]
    : slices;
}

// `told` is called whenever `search` has changed. It ends without an error if `signal` aborts it.
export async function find(search: Search, value: string, age: string, isWhole: boolean, signal: AbortSignal, told: () => void) {
  const began = performance.now();
  const step = async (source: Source, read: () => Promise<void>) => {
    if (signal.aborted) return;
    await read().catch((e: Problem) => !signal.aborted && (source.failure = e.detail ?? String(e)));
    told();
  };
  const source = (name: string, kind: Source["kind"], sqlName = name) => {
    const made: Source = { name, kind, sqlName, found: 0, read: 0 };
    search.sources.push(made);
    return made;
  };

  async function inStream(s: Source) {
    const slices = await slicesOf(s.name, age, signal);
    s.total = slices.reduce((sum, slice) => sum + slice.events, 0);
    for (let slice = slices.shift(); slice; slice = slices.shift()) {
      const { from, to, events } = slice;
      const where = [from > -Infinity && `_append_time >= ${from}`, to < Infinity && `_append_time < ${to}`, findSql(value, isWhole)]
        .filter(Boolean)
        .join(" AND ");
      try {
        const found = await rows<Enveloped<{ at: string; p: number; o: number; text: string; n: number }>>(
          `SELECT _append_time AS at, _partition AS p, _offset AS o, coalesce(substr(_value, 1, ${textMost}), 'tombstone') AS text, ${envelopeSql}, count(*) OVER () AS n FROM ${ident(s.sqlName)} WHERE ${where} ORDER BY 1 DESC, 3 DESC LIMIT ${listedMost}`,
          { signal },
        );
        for (const r of found.slice(0, Math.max(listedMost - s.found, 0)))
          search.hits.push({
            at: millis(r.at) ?? 0,
            stream: s.name,
            text: r.text,
            envelope: envelopeOf(r),
            stored: { partition: r.p, offset: r.o, lateFor: [] },
          });
        s.found += found[0]?.n ?? 0;
        s.read += events;
        told();
      } catch (e) {
        const middle = Math.floor((from + Math.min(to, Date.now())) / 2);
        if (!(e instanceof Problem && e.code === "deadline" && middle - from > 100)) throw e;
        slices.unshift({ from: middle, to, events: Math.floor(events / 2) }, { from, to: middle, events: Math.ceil(events / 2) });
      }
    }
  }

  async function inLetters(s: Source) {
    const from = `FROM ${ident(`${s.name}_dead_letters`)} WHERE ${age === "all" ? "true" : `received_at >= ago('${age}')`}`;
    s.total = (await rows<{ n: number }>(`SELECT count(*) AS n ${from}`, { signal }))[0]!.n;
    const found = await rows<
      Enveloped<{
        id: number;
        at: string;
        reason: string;
        column_name: string | null;
        message: string;
        text: string;
        resent: number;
        n: number;
        n_resent: number;
      }>
    >(
      `SELECT id, received_at AS at, reason, column_name, message, iif(typeof(raw) = 'text', substr(raw, 1, ${textMost}), '') AS text, ${envelopeSql}, ${isResentSql(s.name)} AS resent, count(*) OVER () AS n, sum(${isResentSql(s.name)}) OVER () AS n_resent ${from} AND ${findSql(value, isWhole, ["raw", "_key", "_headers"])} ORDER BY resent, id DESC LIMIT ${listedMost}`,
      { signal },
    );
    for (const r of found)
      search.hits.push({
        at: millis(r.at) ?? 0,
        stream: s.name,
        text: r.text,
        envelope: envelopeOf(r),
        letter: { id: r.id, reason: r.reason, column: r.column_name, message: r.message, isResent: Boolean(r.resent) },
      });
    s.found = found[0]?.n ?? 0;
    s.resent = found[0]?.n_resent;
    s.read = s.total;
  }

  // A late row is a stored event that a view did not count, so it marks that event's hit.
  async function inLateRows(s: Source, stream: string) {
    const table = ident(`${s.name}_late`);
    s.total = (await rows<{ n: number }>(`SELECT count(*) AS n FROM ${table}`, { signal }))[0]!.n;
    const stored = search.hits.flatMap((h) => (h.stream === stream && h.stored ? [h.stored] : []));
    const late =
      stored.length === 0
        ? []
        : await rows<{ p: number; o: number }>(
            `SELECT "partition" AS p, "offset" AS o FROM ${table} WHERE "offset" IN (${stored.map((e) => e.offset).join()})`,
            { signal },
          );
    for (const e of stored.filter((one) => late.some((l) => l.p === one.partition && l.o === one.offset))) {
      e.lateFor.push(s.name);
      s.found++;
    }
    s.read = s.total;
  }

  // Rows have no time of arrival, so the range does not apply to them.
  async function inRows(s: Source, total: number) {
    s.total = total;
    const found = await tokens(
      `SELECT count(*) OVER (), * FROM ${ident(s.name)} WHERE ${findSql(value, isWhole)} LIMIT ${rowsListedMost}`,
      { signal },
    );
    s.listed = found.rows.map(
      ([, ...row]) => `{${row.map((token, i) => `${JSON.stringify(found.columns[i + 1]!.name)}:${token}`).join()}}`,
    );
    s.found = Number(found.rows[0]?.[0] ?? 0);
    s.read = total;
  }

  const streams = (
    await get<{ streams: { name: string; events: number; dead_lettered: number }[] }>(
      "/v1/streams?limit=10000&sort=events&fields=name,events,dead_lettered",
      { signal },
    )
  ).streams;
  const { views } = await get<{ views: { name: string; stream: string; late: number; kind: string; rows: number }[] }>("/v1/views", {
    signal,
  });
  // Dead letters come first: they are few, and explain most events that are missing. Then the smallest streams.
  const steps = streams
    .filter((s) => s.dead_lettered > 0)
    .map((s): [Source, (of: Source) => Promise<void>] => [source(s.name, "dead letters"), inLetters]);
  for (const s of streams.filter((one) => one.events > 0)) {
    const isTable = views.some((v) => v.name === s.name && v.kind === "table");
    steps.push([source(s.name, "stream", isTable ? `${s.name} (changes)` : s.name), inStream]);
    for (const v of views.filter((one) => one.stream === s.name && one.late > 0))
      steps.push([source(v.name, "late rows"), (of) => inLateRows(of, s.name)]);
  }
  for (const v of views.filter((one) => one.kind !== "stream")) steps.push([source(v.name, "rows"), (of) => inRows(of, Number(v.rows))]);
  for (const [of, read] of steps) await step(of, () => read(of));
  search.state = signal.aborted ? "cancelled" : "done";
  search.ms = performance.now() - began;
  told();
}
