// The part of the alert form for a stream: how many of its newest events match a condition, or which share of them.
import { useComputed } from "@preact/signals";
import * as f from "../base/format.ts";
import type { Field as Column } from "../events/fields.ts";
import { loadFields } from "../events/load-fields.ts";
import { filterSql } from "../events/search.ts";
import { get, ident, quote, sql, useResource } from "../server/api.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import type { Form } from "../sql/form.ts";
import { Field, type Fields, need, Select } from "../ui/form.tsx";
import type { Origin, Rule } from "./rule.ts";

const comparisons = [
  [">=", "is at least"],
  ["=", "is"],
  ["IS NOT", "is not"],
  ["<", "is less than"],
  ["contains", "contains"],
] as const;
const periods = (all: string[]) => all.map((span) => [span, f.period(f.durationMs(span)!)] as const);
const choices = ["column", "comparison", "value", "words", "condition", "measure", "test", "limit", "window", "least", "among", "each"];
const keyOf = (column: Column) => `$.${column.name}`; // the prefix keeps a column apart from the choices "search" and "sql"
const isNumber = (text: string) => /^-?\d+(\.\d+)?$/.test(text);

async function loadColumns(stream: string, signal: AbortSignal): Promise<Column[]> {
  const path = `/v1/streams/${encodeURIComponent(stream)}`;
  return (await loadFields(await get<StreamInfo>(path, { signal }), signal)).filter((c) => c.kind !== "time");
}

// "": every event matches. Undefined: the fields do not say it yet.
function conditionOf(field: Fields, columns: Column[]): string | undefined {
  if (field("column") === "") return "";
  if (field("column") === "search") return field("words") ? filterSql(field("words"), columns) : undefined;
  if (field("column") === "sql") return field("condition") || undefined;
  const column = columns.find((c) => keyOf(c) === field("column")),
    value = field("value");
  if (!column || !value) return undefined;
  if (field("comparison") === "contains") return `instr(${column.sql}, ${quote(value)}) > 0`;
  const isBare =
    column.type === "BOOLEAN"
      ? /^(true|false)$/i.test(value)
      : isNumber(value) && (column.kind === "number" || /^[<>]/.test(field("comparison")));
  if (!isBare) return `${column.sql} ${field("comparison")} ${quote(value)}`;
  // In SQL, any text is greater than any number.
  return `${(column.isDeclared && column.kind === "number") || column.type === "BOOLEAN" ? column.sql : `CAST(${column.sql} AS REAL)`} ${field("comparison")} ${value}`;
}

// The parts of the query. Events count from their arrival, so that a sender's delay cannot hide them. A group without
// events has no row, so a query that looks for too few of them takes its groups from the last day.
function queryOf(field: Fields, stream: string, condition: string, each: Column | undefined, message: Column | undefined) {
  const isShare = field("measure") === "percent" && condition !== "";
  const findsSilence = each !== undefined && !isShare && field("test") === "<";
  const filter = findsSilence ? `_append_time >= ago('${field("window")}')${condition && ` AND (${condition})`}` : condition;
  const matching = filter ? `count(*) FILTER (WHERE ${filter})` : "count(*)";
  // Where only the matching events matter, the alert reads only those, and a log's alert quotes the newest one.
  const readsMatches = !isShare && condition !== "" && field("test") === ">";
  const example = message ? `,\n  arg_max(substr(${message.sql}, 1, 200), _append_time) AS example` : "";
  const counted = (count: string) =>
    `${isShare ? `${count} * 100.0 / count(*)` : count} ${field("test")} ${field("limit")}${isShare && Number(field("least")) > 1 ? ` AND count(*) >= ${field("least")}` : ""}`;
  const group = each && ident(["events", "percent", "example"].includes(each.name.toLowerCase()) ? `${each.name}_group` : each.name);
  return {
    findsSilence,
    each: each && { sql: each.sql, name: group },
    items: isShare
      ? `round(100.0 * ${matching} / count(*), 2) AS percent, count(*) AS events`
      : readsMatches
        ? `count(*) AS events${example}`
        : `${matching} AS events`,
    holds: counted(matching), // over all events
    only: readsMatches ? ` AND (${condition})` : "",
    having: counted(readsMatches ? "count(*)" : matching),
    from: (span: string) => `FROM ${ident(stream)}\nWHERE _append_time >= ago('${span}')${field("among") && ` AND (${field("among")})`}`,
  };
}

function sentenceOf(field: Fields, stream: string): string {
  const compared = `${field("column").slice(2)} ${comparisons.find(([id]) => id === field("comparison"))?.[1]} ${field("value")}`;
  const which =
    { "": "", search: ` that match ${field("words")}`, sql: ` where ${field("condition")}` }[field("column")] ?? ` whose ${compared}`;
  const [measure, unit] = field("measure") === "percent" ? ["share", "%"] : ["number", ""];
  const limit = `${field("test") === ">" ? "above" : "below"} ${field("limit")}${unit}`;
  return `In ${stream}${field("among") && ` (${field("among")})`}, the ${measure} of events${which} is ${limit} within ${f.period(f.durationMs(field("window")) ?? 0)}.`;
}

// `stream` reads a signal, and returns "" while the form is about something else.
export function useStreamRule(field: Fields, stream: () => string, origin: Origin | undefined, edited: Form | undefined): Rule {
  const saved = edited?.["source"] === `stream ${stream()}` ? edited : undefined;
  const choice = (name: string, proposal?: string | number) => ({ name, value: saved ? (saved[name] ?? "") : proposal });
  const loaded = useResource((signal) => (stream() ? loadColumns(stream(), signal) : undefined));
  const columns = loaded.data.value ?? [];
  const usual = columns.find((c) => /(^|[._])status(_?code)?$/i.test(c.name) && c.kind === "number");
  // The search of the screen that opened the form, or else the errors of a log.
  const from = origin?.stream === stream() && origin.filter ? origin : undefined;
  const words = from ? from.words : columns.some((c) => c.isLevel) ? "level:>=error" : "";
  const isSearch = Boolean(from || words);
  const column = columns.find((c) => keyOf(c) === field("column"));
  const isShare = field("measure") === "percent";

  const query = useComputed(() => {
    const condition = conditionOf(field, loaded.data.value ?? []);
    const each = loaded.data.value?.find((c) => keyOf(c) === field("each"));
    return condition === undefined || loaded.loading.value || !stream() || !isNumber(field("limit")) || !/^\d*$/.test(field("least"))
      ? undefined
      : queryOf(
          field,
          stream(),
          condition,
          each,
          loaded.data.value?.find((c) => c.isMessage),
        );
  });
  const pastSql = useComputed(() => {
    if (!query.value || query.value.findsSilence) return undefined;
    const { holds, from, each } = query.value;
    const periodsOfGroups = `SELECT bucket(_append_time, '${field("window")}') AS period, ${holds} AS holds ${from("24h")} GROUP BY 1${each ? `, ${each.sql}` : ""}`;
    return `SELECT count(*), coalesce(sum(holds), 0) FROM (SELECT max(holds) AS holds FROM (${periodsOfGroups}) GROUP BY period)`;
  });
  const past = useResource(async (signal) => {
    const statement = pastSql.value;
    await new Promise((later) => setTimeout(later, 400)); // until the typing pauses
    return statement && !signal.aborted ? (await sql(statement, { signal })).rows[0]!.map(Number) : undefined;
  });
  const [windows, fired] = (!past.loading.value && past.data.value) || [];
  const write = () => {
    need(!loaded.loading.value, "Reading the stream …");
    need(conditionOf(field, columns) !== undefined, "Say which events match.");
    need(
      !field("each") || columns.some((c) => keyOf(c) === field("each")),
      `Recent events have no field ${field("each").slice(2)}. Choose another one.`,
    );
    need(query.value, "Enter the limit as a number.");
    const { items, from, only, having, each, findsSilence } = query.value;
    const select = each
      ? `SELECT ${each.sql === each.name ? each.sql : `${each.sql} AS ${each.name}`}, ${items}\n${from(findsSilence ? "24h" : field("window"))}${only}\nGROUP BY 1`
      : `SELECT ${items}\n${from(field("window"))}${only}`;
    return {
      query: `${select}\nHAVING ${having}`,
      each: each?.name ?? "",
      every: findsSilence ? "1m" : "10s",
      sentence: sentenceOf(field, stream()),
      choices: Object.fromEntries(choices.map((name) => [name, field(name)])),
    };
  };
  const inputs = (
    <>
      <div class="fields">
        <Select
          label="An event matches if"
          {...choice("column", words ? "search" : from ? "sql" : usual && keyOf(usual))}
          of={[
            ["", "it arrives"],
            ["search", "a search finds it"],
            ["sql", "a SQL condition holds"],
            ...columns.map((c) => [keyOf(c), c.name] as const),
          ]}
        />
        {column && <Select label="Comparison" {...choice("comparison", column.kind === "number" ? ">=" : "=")} of={comparisons} />}
        {column && <Field label="Value" {...choice("value", column === usual ? 500 : "")} />}
        {field("column") === "search" && <Field label="Search for" {...choice("words", words)} placeholder="timeout level:error" />}
        {field("column") === "sql" && <Field label="Condition" {...choice("condition", from?.filter)} placeholder="status >= 500" />}
      </div>
      <div class="fields">
        <Select
          label="Fire if"
          {...choice("measure", isSearch ? "count" : undefined)}
          of={[...(field("column") ? [["percent", "their share"] as const] : []), ["count", "their number"]]}
        />
        <Select
          label="Is"
          {...choice("test")}
          of={[
            [">", "above"],
            ["<", "below"],
          ]}
        />
        <Field label={isShare ? "Limit in %" : "Limit"} {...choice("limit", isSearch && !isShare ? 0 : "")} />
        <Select label="Within the last" {...choice("window", "5m")} of={periods(["1m", "5m", "15m", "1h"])} />
      </div>
      <div class="fields">
        {isShare && <Field label="Of at least (events)" {...choice("least", 10)} />}
        <Field label="Only events where" {...choice("among")} placeholder="all, or path = '/cart'" />
        <Select
          label="One alert for each"
          {...choice("each")}
          of={[["", "stream, as a whole"], ...columns.map((c) => [keyOf(c), c.name] as const)]}
        />
      </div>
      <p role="status" class="dim">
        {past.error.value
          ? `The last 24 hours could not be checked: ${past.error.value.detail}`
          : query.value?.findsSilence
            ? "It watches each group that had an event in the last 24 hours. A group that is silent for longer resolves."
            : windows === undefined
              ? ""
              : `In the last 24 hours, this was so in ${f.full(fired)} of the ${f.full(windows, "periods")} of ${f.period(f.durationMs(field("window")) ?? 0)} that had events.`}
      </p>
    </>
  );
  return { inputs, write, name: `${stream()}_${isShare ? "share" : "count"}` };
}
