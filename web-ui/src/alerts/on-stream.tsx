// The part of the alert form for a stream: how many of its newest events match a search, or which share of them.
import { useSignal } from "@preact/signals";
import { dayMs } from "../base/calendar.ts";
import * as f from "../base/format.ts";
import type { Field as Column } from "../events/fields.ts";
import { loadFields } from "../events/load-fields.ts";
import { SearchBox, useSettled } from "../events/search-box.tsx";
import { failuresOf, type Filter, filterSql, modeOf } from "../events/search.ts";
import { get, ident, useResource } from "../server/api.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import type { Form } from "../sql/form.ts";
import { Field, type Fields, need, Select } from "../ui/form.tsx";
import { Loading } from "../ui/states.tsx";
import { Status } from "../ui/values.tsx";
import { filterIn, isNumber, keyOf } from "./old-form.ts";
import { Past } from "./past.tsx";
import type { Origin, Rule } from "./rule.ts";
import type { Watched } from "./watched.ts";

const periods = (all: string[]) => all.map((span) => [span, f.period(f.durationMs(span)!)] as const);
const choices = ["measure", "test", "limit", "window", "least", "among", "each"];
const nothing: Filter = { text: "", isSql: false };

async function loadStream(stream: string, signal: AbortSignal) {
  const info = await get<StreamInfo>(`/v1/streams/${encodeURIComponent(stream)}`, { signal });
  return { stream, info, fields: await loadFields(info, signal) };
}

// The parts of the query. Events count from their arrival, so that a sender's delay cannot hide them. A group without
// events has no row, so a query that looks for too few of them takes its groups from the last day.
function queryOf(field: Fields, stream: string, condition: string, among: string, each: Column | undefined, message: Column | undefined) {
  const isShare = field("measure") === "percent" && condition !== "";
  const findsSilence = each !== undefined && !isShare && field("test") === "<";
  const filter = findsSilence ? `_append_time >= ago('${field("window")}')${condition && ` AND (${condition})`}` : condition;
  const matching = filter ? `count(*) FILTER (WHERE ${filter})` : "count(*)";
  // Where only the matching events matter, the alert reads only those, and a log's alert quotes the newest one.
  const readsMatches = !isShare && condition !== "" && field("test") === ">";
  const all = condition ? `count(*) FILTER (WHERE ${condition})` : "count(*)"; // like `matching`, without its range of time
  const example = message ? `,\n  arg_max(substr(${message.sql}, 1, 200), _append_time) AS example` : "";
  const counted = (count: string) =>
    `${isShare ? `${count} * 100.0 / count(*)` : count} ${field("test")} ${field("limit")}${isShare && Number(field("least")) > 1 ? ` AND count(*) >= ${field("least")}` : ""}`;
  const group = each && ident(["events", "percent", "example"].includes(each.name.toLowerCase()) ? `${each.name}_group` : each.name);
  return {
    findsSilence,
    watched: {
      source: ident(stream),
      time: "_append_time",
      windowMs: f.durationMs(field("window")) ?? 0,
      isPerRow: false,
      conditions: [among, readsMatches ? condition : ""].filter(Boolean),
      groups: each ? [each.sql] : [],
      value: isShare ? `iif(count(*) >= ${Number(field("least")) || 1}, ${all} * 100.0 / count(*), NULL)` : readsMatches ? "count(*)" : all,
      isAbove: field("test") === ">",
    },
    each: each && { sql: each.sql, name: group },
    items: isShare
      ? `round(100.0 * ${matching} / count(*), 2) AS percent, count(*) AS events`
      : readsMatches
        ? `count(*) AS events${example}`
        : `${matching} AS events`,
    only: readsMatches ? ` AND (${condition})` : "",
    having: counted(readsMatches ? "count(*)" : matching),
    from: (span: string) => `FROM ${ident(stream)}\nWHERE _append_time >= ago('${span}')${among && ` AND (${among})`}`,
  };
}

function sentenceOf(field: Fields, stream: string, { text, isSql }: Filter): string {
  const which = text.trim() && ` ${isSql ? "where" : "that match"} ${text.trim()}`;
  const [measure, unit] = field("measure") === "percent" ? ["share", "%"] : ["number", ""];
  const limit = `${field("test") === ">" ? "above" : "below"} ${field("limit")}${unit}`;
  return `In ${stream}${field("among") && ` (${field("among")})`}, the ${measure} of events${which} is ${limit} within ${f.period(f.durationMs(field("window")) ?? 0)}.`;
}

// Shows the last 24 hours with the limit, and says how often the value was beyond it. With `warns`, it also shows the query's
// warnings. That is needed for a SQL condition, because the search box shows only the warnings of a search.
function Preview({ of, limit, measure, warns }: { of: Omit<Watched, "limit">; limit: number; measure: string; warns: boolean }) {
  const settled = useSettled(JSON.stringify([of, measure]), async () => ({ of, measure })).data;
  if (!settled) return <Loading />;
  const isBeyond = (value: number | null) => value !== null && (settled.of.isAbove ? value > limit : value < limit);
  const verdict = (values: (number | null)[]) => {
    const times = values.filter((value, i) => isBeyond(value) && !isBeyond(values[i - 1] ?? null)).length;
    const side = `${settled.of.isAbove ? "above" : "below"} the limit`;
    if (times === 0) return `It was never ${side} in the last 24 hours.`;
    return `It was ${side} ${["once", "twice"][times - 1] ?? `${times} times`} in the last 24 hours${isBeyond(values.at(-1)!) ? ", and it is now" : ""}.`;
  };
  return (
    <Past
      key={JSON.stringify(settled)}
      of={{ ...settled.of, limit }}
      object={null}
      spanMs={dayMs}
      firings={[]}
      measure={settled.measure}
      height={140}
    >
      {(values, warnings) => (
        <>
          <p role="status">{!Number.isNaN(limit) && <b>{verdict(values)}</b>}</p>
          {warns &&
            warnings.map((warning) => (
              <Status key={warning} tone="warn">
                {warning}
              </Status>
            ))}
        </>
      )}
    </Past>
  );
}

// `stream` reads a signal, and returns "" while the form is about something else.
export function useStreamRule(field: Fields, stream: () => string, origin: Origin | undefined, edited: Form | undefined): Rule {
  const saved = edited?.["source"] === `stream ${stream()}` ? edited : undefined;
  const choice = (name: string, proposal?: string | number) => ({ name, value: saved ? (saved[name] ?? "") : proposal });
  const loading = useResource((signal) => (stream() ? loadStream(stream(), signal) : undefined));
  const loaded = loading.data.value?.stream === stream() ? loading.data.value : undefined;
  const fields = loaded?.fields ?? [];
  const columns = fields.filter((c) => c.kind !== "time");

  // What the user has typed into a box, for each stream. Until then, the box has the stored filter, the search of the
  // screen that opened the form, or the stream's failures.
  const typed = useSignal<Record<string, Filter>>({});
  const box = (name: string, proposal: Filter | undefined) => ({
    filter: typed.value[`${name} ${stream()}`] ?? proposal,
    onChange: (filter: Filter) => (typed.value = { ...typed.value, [`${name} ${stream()}`]: filter }),
  });
  const from = origin?.stream === stream() && origin.filter.text ? origin.filter : undefined;
  const levels = fields.filter((c) => c.isLevel);
  const match = box("match", saved ? filterIn(saved, columns) : (from ?? failuresOf(levels.length > 0 ? levels : fields)));
  const among = box("among", saved?.["among"] ? { text: saved["among"], isSql: saved["among_as"] !== "search" } : nothing);
  const [filter, amongFilter] = [match.filter ?? nothing, among.filter ?? nothing];
  const condition = filterSql(filter, fields);

  const isShare = field("measure") === "percent";
  const limit = isNumber(field("limit")) ? Number(field("limit")) : NaN;
  const each = columns.find((c) => keyOf(c) === field("each"));
  const query = queryOf(
    field,
    stream(),
    condition,
    filterSql(amongFilter, fields),
    each,
    fields.find((c) => c.isMessage),
  );
  const write = () => {
    need(loaded, loading.error.value?.detail ?? "Reading the stream …");
    need(match.filter, `Recent events have no field ${saved?.["column"]?.slice(2)}. Say which events match.`);
    need(condition || !isShare, "Say which events match.");
    need(!field("each") || each, `Recent events have no field ${field("each").slice(2)}. Choose another one under More options.`);
    need(!Number.isNaN(limit), "Enter the limit as a number.");
    need(field("test") === "<" ? limit > 0 : !isShare || limit < 100, "With this limit, the alert could never fire.");
    need(/^\d*$/.test(field("least")), "Enter the least number of events as a whole number, under More options.");
    const { items, from: source, only, having, each: group, findsSilence } = query;
    const select = group
      ? `SELECT ${group.sql === group.name ? group.sql : `${group.sql} AS ${group.name}`}, ${items}\n${source(findsSilence ? "24h" : field("window"))}${only}\nGROUP BY 1`
      : `SELECT ${items}\n${source(field("window"))}${only}`;
    return {
      query: `${select}\nHAVING ${having}`,
      each: group?.name ?? "",
      every: findsSilence ? "1m" : "10s",
      sentence: sentenceOf(field, stream(), filter),
      choices: {
        ...(condition && { column: modeOf(filter), as: modeOf(filter), [filter.isSql ? "condition" : "words"]: filter.text.trim() }),
        ...Object.fromEntries(choices.map((name) => [name, field(name)])),
        among_as: field("among") && modeOf(amongFilter),
      },
    };
  };

  const sentence = (
    <>
      <Select
        isBare
        label="More or fewer"
        {...choice("test")}
        of={[
          [">", "more than"],
          ["<", isShare ? "less than" : "fewer than"],
        ]}
      />
      <Field isBare label="Limit" {...choice("limit", isShare ? "" : field("test") === "<" ? 1 : condition ? 0 : "")} />
      <Select
        isBare
        label="Measure"
        {...choice("measure")}
        of={[
          ["count", "events"],
          ["percent", "% of events"],
        ]}
      />
      <div class="alert-match">
        match
        {loaded && (
          <SearchBox
            key={stream()}
            info={loaded.info}
            fields={fields}
            label="Events that match"
            placeholder="any event"
            filter={filter}
            onChange={match.onChange}
          />
        )}
        <span class="alert-sentence">
          within <Select isBare label="Within" {...choice("window", "5m")} of={periods(["1m", "5m", "15m", "1h"])} />
        </span>
      </div>
    </>
  );
  const preview = loaded && query.watched.windowMs > 0 && (
    <>
      <Preview of={query.watched} limit={limit} measure={isShare && condition ? "percent" : "count"} warns={filter.isSql} />
      {query.findsSilence && (
        <p class="dim">It watches each group that had an event in the last 24 hours. A group that is silent for longer resolves.</p>
      )}
    </>
  );
  const rarer = loaded && (
    <>
      <div class="fields">
        <Select
          label="One alert for each"
          {...choice("each")}
          of={[["", "stream, as a whole"], ...columns.map((c) => [keyOf(c), c.name] as const)]}
        />
        {isShare && <Field label="Of at least (events)" {...choice("least", 10)} />}
      </div>
      <div class="alert-among">
        <span>Only among</span>
        <SearchBox
          key={stream()}
          info={loaded.info}
          fields={fields}
          label="Only among"
          placeholder="all events"
          filter={amongFilter}
          onChange={among.onChange}
        />
        <input type="hidden" name="among" value={amongFilter.text} />
      </div>
    </>
  );
  const about = filter.text
    .toLowerCase()
    .match(/[a-z\d]+/g)
    ?.slice(0, 3)
    .join("_")
    .slice(0, 40);
  return { sentence, preview, rarer, write, name: [stream(), about, isShare ? "share" : !about && "count"].filter(Boolean).join("_") };
}
