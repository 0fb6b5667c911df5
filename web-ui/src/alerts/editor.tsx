// A new alert as a sentence, with the last 24 hours below it.
import { useComputed, useSignal } from "@preact/signals";
import { useMemo } from "preact/hooks";
import { get, ident, Problem, quote, rows, sql, useResource } from "../api.ts";
import * as f from "../format.ts";
import { Link, sqlPath } from "../router.tsx";
import { say } from "../say.ts";
import { Chart } from "../ui/chart.tsx";
import type { Options } from "../ui/choice.tsx";
import { Shown } from "../ui/states.tsx";
import { Status, type Tone } from "../ui/values.tsx";
import { loadViews, serverNow } from "../views.ts";
import { groupColumn, type Point, pointsSql, querySql, replay, type Sentence, stepOf, weekMs } from "./sentence.ts";

interface Choices {
  sources: Options<string>;
  webhooks: string[];
}

const combines: Options<Sentence["combine"]> = [["sum", "the sum of"], ["max", "the highest"], ["min", "the lowest"], ["avg", "the average"]];
const tests: Options<Sentence["test"]> = [["above", "above"], ["below", "below"], ["unusual", "unusual compared with the same hour last week, by"]];
const waits: Options<string> = [["0", "any time"], ...[60_000, 300_000, 900_000, 3_600_000].map((ms) => [String(ms), f.period(ms)] as const)];

async function loadChoices(signal: AbortSignal): Promise<Choices> {
  const [views, { queries }, webhooks] = await Promise.all([
    loadViews(signal),
    get<{ queries: { name: string; sql: string }[] }>("/v1/queries", { signal }),
    rows<{ name: string }>("SELECT name FROM sys.connections WHERE kind = 'webhook' ORDER BY name", { signal }),
  ]);
  return {
    sources: [
      ...queries.map((q) => [`(\n${q.sql.replace(/[\s;]+$/, "")}\n)`, `saved query ${q.name}`] as const),
      ...views.filter((v) => v.kind !== "stream").map((v) => [ident(v.name), `${v.kind ?? "view"} ${v.name}`] as const),
    ],
    webhooks: webhooks.map((c) => c.name),
  };
}

async function loadPoints(s: Sentence, backMs: number, signal: AbortSignal): Promise<Point[]> {
  const answer = await sql(pointsSql(s, backMs), { signal });
  return answer.rows.filter(([, value]) => value !== null).map(([time, value]): Point => [f.millis(time as string)!, Number(value)]).reverse();
}

function Pick<T extends string>({ name, of, now, set }: { name: string; of: Options<T>; now: T; set: (value: T) => void }) {
  return (
    <select aria-label={name} value={now} onChange={(e) => set(e.currentTarget.value as T)}>
      {of.map(([value, label]) => <option key={label} value={value}>{label}</option>)}
    </select>
  );
}

export function Editor({ saved }: { saved: () => void }) {
  const choices = useResource(loadChoices);
  return (
    <section class="panel" aria-label="New alert">
      <div class="panel-head"><h2>New alert</h2></div>
      <Shown of={choices} what="The list of views and saved queries">
        {(all) => all.sources.length > 0 ? <Form {...all} saved={saved} /> : (
          <p class="pad">There is no view or saved query to watch yet. Choose <b>Alert on a stream</b>, or <Link to="/sql">write a query and save it.</Link></p>
        )}
      </Shown>
    </section>
  );
}

function Form({ sources, webhooks, saved }: Choices & { saved: () => void }) {
  const source = useSignal(sources[0]![0]);
  const column = useSignal("");
  const each = useSignal("");
  const previewed = useSignal("");
  const combine = useSignal<Sentence["combine"]>("sum");
  const test = useSignal<Sentence["test"]>("above");
  const limit = useSignal("");
  const wait = useSignal("60000");
  const empty = useSignal("quiet");
  const to = useSignal(webhooks[0] ?? "");
  const name = useSignal("");
  const outcome = useSignal<{ tone: Tone; words: string } | undefined>(undefined);

  // Only these ask the server again. The limit and the wait are applied here.
  const isUnusual = useComputed(() => test.value === "unusual");
  const data = useResource(async (signal) => {
    const chosen = { source: source.value, column: column.value, combine: combine.value };
    const withLastWeek = isUnusual.value, wantedEach = each.value, wantedGroup = previewed.value;
    const { columns } = await sql(`SELECT * FROM ${chosen.source} LIMIT 0`, { signal });
    const times = columns.filter((c) => c.type === "TIMESTAMP").map((c) => c.name);
    const numbers = columns.filter((c) => ["INTEGER", "REAL", ""].includes(c.type)).map((c) => c.name);
    const measured = numbers.includes(chosen.column) ? chosen.column : (numbers.at(-1) ?? "");
    const keys = columns.filter((c) => !c.type.startsWith("TIMESTAMP") && c.type !== "REAL" && c.name !== measured).map((c) => c.name);
    const base = { ...chosen, time: times.includes("window_start") ? "window_start" : (times[0] ?? ""), column: measured, each: keys.includes(wantedEach) ? wantedEach : "" };
    const load = (from: string, backMs: number) => (base.time && base.column ? loadPoints({ ...base, source: from } as Sentence, backMs, signal) : []);
    // The chart shows one group. The size of the windows comes from all of them, because one may have gaps.
    const asText = `CAST(${ident(base.each)} AS TEXT)`;
    const groups = base.each && base.time ? (await sql(`SELECT DISTINCT ${asText} FROM ${base.source} WHERE ${ident(base.time)} > ago('24h') AND ${asText} NOT NULL ORDER BY 1 LIMIT 100`, { signal })).rows.map(([name]) => String(name)) : [];
    const group = groups.includes(wantedGroup) ? wantedGroup : groups[0];
    const shown = group === undefined ? base.source : `(SELECT * FROM ${base.source} WHERE ${asText} = ${quote(group)})`;
    const all = await load(base.source, 0);
    return { base, numbers, keys, groups, group, stepMs: stepOf(all), points: group === undefined ? all : await load(shown, 0), lastWeek: withLastWeek ? await load(shown, weekMs) : [], nowMs: serverNow() };
  });
  const loaded = data.data.value;
  const hasLimit = limit.value.trim() !== "" && Number.isFinite(Number(limit.value));
  const sentence: Sentence | undefined = loaded && { ...loaded.base, test: test.value, limit: hasLimit ? Number(limit.value) : NaN, forMs: Number(wait.value), emptyFires: empty.value === "fires" };
  const past = useMemo(() => loaded && sentence && replay(sentence, loaded.stepMs, loaded.points, loaded.lastWeek, loaded.nowMs), [loaded, JSON.stringify(sentence)]);
  const lacks = !sentence || data.loading.value || data.error.value ? "" : !sentence.column ? "This source has no column of numbers." : isUnusual.value && !sentence.time ? "A comparison with last week needs a time column." : !hasLimit ? "Enter a limit." : undefined;
  const statement = lacks === undefined && loaded && sentence
    ? `CREATE ALERT ${ident(name.value.trim() || "name")} AS\n${querySql(sentence, loaded.stepMs)}\n${sentence.each && `EACH (${groupColumn(sentence)}) `}EVERY 10s${sentence.forMs > 0 ? ` FOR ${sentence.forMs / 60_000}m` : ""}${to.value && ` TO ${ident(to.value)}`}`
    : "";

  const run = (text: string, done: () => void) => {
    outcome.value = undefined;
    sql(text).then(done, (e: unknown) => say((outcome.value = { tone: "err", words: e instanceof Problem ? e.detail : String(e) }).words));
  };
  const save = (e: Event) => {
    e.preventDefault();
    run(statement, () => {
      say(`Alert ${name.value} was created`);
      saved();
    });
  };
  const sendTest = () => run(`TEST ALERT TO ${ident(to.value)}`, () => say((outcome.value = { tone: "ok", words: `${to.value} has accepted the test message` }).words));
  return (
    <form class="pad alert-form" onSubmit={save}>
      <p class="row alert-sentence">
        When <Pick name="Combination" of={combines} now={combine.value} set={(v) => (combine.value = v)} />
        <Pick name="Column" of={(loaded?.numbers ?? []).map((n) => [n, n])} now={loaded?.base.column ?? ""} set={(v) => (column.value = v)} />
        in <Pick name="Source" of={sources} now={source.value} set={(v) => (source.value = v)} />
        {loaded && loaded.keys.length > 0 && <Pick name="Groups" of={[["", "as a whole"], ...loaded.keys.map((k) => [k, `for each ${k}`] as const)]} now={loaded.base.each} set={(v) => (each.value = v)} />}
        is <Pick name="Condition" of={tests} now={test.value} set={(v) => (test.value = v)} />
        <input type="text" inputMode="decimal" size={6} aria-label="Limit" value={limit.value} onInput={(e) => (limit.value = e.currentTarget.value)} />
        {isUnusual.value && "%"} for <Pick name="Duration" of={waits} now={wait.value} set={(v) => (wait.value = v)} />
        <span class="row">notify <Pick name="Connection" of={[...webhooks.map((w) => [w, w] as const), ["", "only this page"]]} now={to.value} set={(v) => (to.value = v)} /></span>
      </p>
      {loaded?.group !== undefined && <p class="row">Preview for <Pick name="Group to preview" of={loaded.groups.map((g) => [g, g])} now={loaded.group} set={(v) => (previewed.value = v)} /></p>}
      <Shown of={data} what="The last 24 hours" rows={3}>
        {() => past && past.times.length > 0 ? (
          <Chart title="Last 24 hours" unit="" times={past.times} area lines={[
            { label: "firing", values: past.firing, color: 2, now: () => past.firing.at(-1) ?? null },
            { label: sentence!.column, values: past.values, color: 1 },
            { label: isUnusual.value ? "last week" : "limit", values: past.limits.map((v) => (Number.isNaN(v) ? null : v)), color: 0 },
          ]} />
        ) : <p class="dim">{sentence?.time ? "This source has no values in the last 24 hours." : "This source has no time column, so there is no history to show."}</p>}
      </Shown>
      <p>
        {lacks ?? (past && past.times.length > 0 && <b>It would {past.count === 0 ? "not have fired" : `have fired ${["once", "twice"][past.count - 1] ?? `${past.count} times`}`}{loaded?.group !== undefined && ` for ${loaded.group}`} in the last 24 hours. </b>)}
        {lacks === undefined && isUnusual.value && loaded?.lastWeek.length === 0 && "There are no values from last week yet."}
      </p>
      <p class="row">
        If {sentence?.each ? "a group has no recent rows" : "there are no rows"}, it <Pick name="No rows" of={[["quiet", "stays quiet"], ["fires", "fires"]]} now={empty.value} set={(v) => (empty.value = v)} />
        <span class="dim">If the query fails, it fires.</span>
      </p>
      <p class="row">
        <label>Name <input type="text" required value={name.value} onInput={(e) => (name.value = e.currentTarget.value)} /></label>
        <span class="spring" />
        {statement && <Link to={sqlPath(statement)} class="button quiet">Open as SQL</Link>}
        <button type="button" class="button" disabled={!to.value} onClick={sendTest}>Send a test</button>
        <button type="submit" class="button primary" disabled={!statement}>Save</button>
      </p>
      {outcome.value && <p class="told"><Status tone={outcome.value.tone}>{outcome.value.words}</Status></p>}
    </form>
  );
}
