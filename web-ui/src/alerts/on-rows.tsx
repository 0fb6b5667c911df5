// The part of the alert form for a view, a table or a saved query: a sentence, with the last 24 hours below it.
import { useComputed, useSignal } from "@preact/signals";
import { useMemo } from "preact/hooks";
import * as f from "../base/format.ts";
import { ident, quote, sql, useResource } from "../server/api.ts";
import { serverNow } from "../server/views.ts";
import type { Form } from "../sql/form.ts";
import { Chart } from "../ui/chart.tsx";
import type { Options } from "../ui/choice.tsx";
import { type Fields, need } from "../ui/form.tsx";
import { Shown } from "../ui/states.tsx";
import type { Rule } from "./rule.ts";
import { groupColumn, type Point, pointsSql, querySql, replay, type Sentence, stepOf, weekMs } from "./sentence.ts";

const combines: Options<Sentence["combine"]> = [
  ["sum", "the sum of"],
  ["max", "the highest"],
  ["min", "the lowest"],
  ["avg", "the average"],
];
const tests: Options<Sentence["test"]> = [
  ["above", "above"],
  ["below", "below"],
  ["unusual", "unusual compared with the same hour last week, by"],
];

async function loadPoints(s: Sentence, backMs: number, signal: AbortSignal): Promise<Point[]> {
  const answer = await sql(pointsSql(s, backMs), { signal });
  return answer.rows
    .filter(([, value]) => value !== null)
    .map(([time, value]): Point => [f.millis(time as string)!, Number(value)])
    .reverse();
}

function Pick<T extends string>({ name, of, now, set }: { name: string; of: Options<T>; now: T; set: (value: T) => void }) {
  return (
    <select aria-label={name} value={now} onInput={(e) => set(e.currentTarget.value as T)}>
      {of.map(([value, label]) => (
        <option key={label} value={value}>
          {label}
        </option>
      ))}
    </select>
  );
}

// `source` reads a signal. It returns what follows FROM, or "" while the form is about a stream.
export function useRowsRule(field: Fields, source: () => string, edited: Form | undefined): Rule {
  const saved = edited?.["from"] ? edited : {};
  const column = useSignal(saved["column"] ?? "");
  const each = useSignal(saved["each"] ?? "");
  const previewed = useSignal("");
  const combine = useSignal<Sentence["combine"]>(combines.find(([id]) => id === saved["combine"])?.[0] ?? "sum");
  const test = useSignal<Sentence["test"]>(tests.find(([id]) => id === saved["test"])?.[0] ?? "above");
  const limit = useSignal(saved["limit"] ?? "");
  const empty = useSignal(saved["empty"] ?? "quiet");

  // Only these ask the server again. The limit and the wait are applied here.
  const isUnusual = useComputed(() => test.value === "unusual");
  const data = useResource(async (signal) => {
    const chosen = { source: source(), column: column.value, combine: combine.value };
    if (!chosen.source) return undefined;
    const withLastWeek = isUnusual.value,
      wantedEach = each.value,
      wantedGroup = previewed.value;
    const { columns } = await sql(`SELECT * FROM ${chosen.source} LIMIT 0`, { signal });
    const times = columns.filter((c) => c.type === "TIMESTAMP").map((c) => c.name);
    const numbers = columns.filter((c) => ["INTEGER", "REAL", ""].includes(c.type)).map((c) => c.name);
    const measured = numbers.includes(chosen.column) ? chosen.column : (numbers.at(-1) ?? "");
    const keys = columns.filter((c) => !c.type.startsWith("TIMESTAMP") && c.type !== "REAL" && c.name !== measured).map((c) => c.name);
    const base = {
      ...chosen,
      time: times.includes("window_start") ? "window_start" : (times[0] ?? ""),
      column: measured,
      each: keys.includes(wantedEach) ? wantedEach : "",
    };
    const load = (from: string, backMs: number) =>
      base.time && base.column ? loadPoints({ ...base, source: from } as Sentence, backMs, signal) : [];
    // The chart shows one group. The size of the windows comes from all of them, because one may have gaps.
    const asText = `CAST(${ident(base.each)} AS TEXT)`;
    const groups =
      base.each && base.time
        ? (
            await sql(
              `SELECT DISTINCT ${asText} FROM ${base.source} WHERE ${ident(base.time)} > ago('24h') AND ${asText} NOT NULL ORDER BY 1 LIMIT 100`,
              { signal },
            )
          ).rows.map(([name]) => String(name))
        : [];
    const group = groups.includes(wantedGroup) ? wantedGroup : groups[0];
    const shown = group === undefined ? base.source : `(SELECT * FROM ${base.source} WHERE ${asText} = ${quote(group)})`;
    const all = await load(base.source, 0);
    return {
      base,
      numbers,
      keys,
      groups,
      group,
      stepMs: all.length < 2 && saved["from"] === base.source ? Number(saved["step_ms"]) : stepOf(all),
      points: group === undefined ? all : await load(shown, 0),
      lastWeek: withLastWeek ? await load(shown, weekMs) : [],
      nowMs: serverNow(),
    };
  });
  const loaded = data.data.value;
  const hasLimit = limit.value.trim() !== "" && Number.isFinite(Number(limit.value));
  const sentence: Sentence | undefined = loaded && {
    ...loaded.base,
    test: test.value,
    limit: hasLimit ? Number(limit.value) : NaN,
    forMs: f.durationMs(field("for")) ?? 0,
    emptyFires: empty.value === "fires",
  };
  const past = useMemo(
    () => loaded && sentence && replay(sentence, loaded.stepMs, loaded.points, loaded.lastWeek, loaded.nowMs),
    [loaded, JSON.stringify(sentence)],
  );
  const lacks =
    !sentence || data.loading.value || data.error.value
      ? "Reading the source …"
      : !sentence.column
        ? "This source has no column of numbers."
        : isUnusual.value && !sentence.time
          ? "A comparison with last week needs a time column."
          : !hasLimit
            ? "Enter a limit."
            : undefined;
  const write = () => {
    need(lacks === undefined && loaded && sentence, lacks ?? "");
    const { source: from, time, column: measured, each: group } = sentence;
    const subject = `${combines.find(([id]) => id === combine.value)![1].replace("the", "The")} ${measured} in the ${field("source")}`;
    return {
      query: querySql(sentence, loaded.stepMs),
      each: group && groupColumn(sentence),
      every: "10s",
      sentence: `${subject} ${isUnusual.value ? `differs from last week by more than ${sentence.limit}%` : `is ${test.value} ${sentence.limit}`}${sentence.emptyFires ? ", or is missing" : ""}.`,
      choices: {
        from,
        time,
        column: measured,
        each: group,
        combine: combine.value,
        test: test.value,
        limit: String(sentence.limit),
        empty: empty.value,
        step_ms: String(loaded.stepMs),
      },
    };
  };
  const choices = (
    <>
      <Pick name="Combination" of={combines} now={combine.value} set={(v) => (combine.value = v)} />
      <Pick name="Column" of={(loaded?.numbers ?? []).map((n) => [n, n])} now={loaded?.base.column ?? ""} set={(v) => (column.value = v)} />
      {loaded && loaded.keys.length > 0 && (
        <Pick
          name="Groups"
          of={[["", "as a whole"], ...loaded.keys.map((k) => [k, `for each ${k}`] as const)]}
          now={loaded.base.each}
          set={(v) => (each.value = v)}
        />
      )}
      is <Pick name="Condition" of={tests} now={test.value} set={(v) => (test.value = v)} />
      <input
        type="text"
        inputMode="decimal"
        size={6}
        aria-label="Limit"
        value={limit.value}
        onInput={(e) => (limit.value = e.currentTarget.value)}
      />
      {isUnusual.value && "%"}
    </>
  );
  const preview = (
    <>
      {loaded?.group !== undefined && (
        <p class="row">
          Preview for{" "}
          <Pick name="Group to preview" of={loaded.groups.map((g) => [g, g])} now={loaded.group} set={(v) => (previewed.value = v)} />
        </p>
      )}
      <Shown of={data} what="The last 24 hours" rows={3}>
        {() =>
          past && past.times.length > 0 ? (
            <Chart
              title="Last 24 hours"
              unit=""
              times={past.times}
              area
              lines={[
                { label: "firing", values: past.firing, color: 2, now: () => past.firing.at(-1) ?? null },
                { label: sentence!.column, values: past.values, color: 1 },
                { label: isUnusual.value ? "last week" : "limit", values: past.limits.map((v) => (Number.isNaN(v) ? null : v)), color: 0 },
              ]}
            />
          ) : (
            <p class="dim">
              {sentence?.time
                ? "This source has no values in the last 24 hours."
                : "This source has no time column, so there is no history to show."}
            </p>
          )
        }
      </Shown>
      <p>
        {lacks === undefined && past && past.times.length > 0 && (
          <b>
            It would {past.count === 0 ? "not have fired" : `have fired ${["once", "twice"][past.count - 1] ?? `${past.count} times`}`}
            {loaded?.group !== undefined && ` for ${loaded.group}`} in the last 24 hours.{" "}
          </b>
        )}
        {lacks === undefined && isUnusual.value && loaded?.lastWeek.length === 0 && "There are no values from last week yet."}
      </p>
    </>
  );
  const rarer = (
    <p class="row">
      If {sentence?.each ? "a group has no recent rows" : "there are no rows"}, it{" "}
      <Pick
        name="No rows"
        of={[
          ["quiet", "stays quiet"],
          ["fires", "fires"],
        ]}
        now={empty.value}
        set={(v) => (empty.value = v)}
      />
      <span class="dim">If the query fails, it fires.</span>
    </p>
  );
  return { sentence: choices, preview, rarer, write, name: `${loaded?.base.column || "value"}_${test.value}` };
}
