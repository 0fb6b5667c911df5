// A dialog that writes an alert on a stream: how many of its newest events match a condition, or which share of them.
import { useComputed } from "@preact/signals";
import { get, ident, quote, rows, sql, useResource } from "../api.ts";
import * as f from "../format.ts";
import type { LiveEvent } from "../live.ts";
import type { StreamInfo } from "../stream/about.tsx";
import { type Field as Column, fieldsOf, sampleSize } from "../stream/fields.ts";
import { Field, type Fields, need, Select, SqlDialog, useFields } from "../ui/form.tsx";

const comparisons = [[">=", "is at least"], ["=", "is"], ["IS NOT", "is not"], ["<", "is less than"], ["contains", "contains"]] as const;
const periods = (all: string[]) => all.map((span) => [span, f.period(f.durationMs(span)!)] as const);
const isNumber = (text: string) => /^-?\d+(\.\d+)?$/.test(text);

async function loadColumns(stream: string, signal: AbortSignal): Promise<Column[]> {
  const path = `/v1/streams/${encodeURIComponent(stream)}`;
  const [info, { events }] = await Promise.all([get<StreamInfo>(path, { signal }), get<{ events: LiveEvent[] }>(`${path}/events?last=${sampleSize}&limit=${sampleSize}`, { raw: "value", signal })]);
  return fieldsOf(info, events.map((e) => e.value)).filter((c) => c.kind !== "time");
}

// "": every event matches. Undefined: the fields do not say it yet.
function conditionOf(field: Fields, columns: Column[]): string | undefined {
  if (field("column") === "") return "";
  if (field("column") === "sql") return field("condition") || undefined;
  const column = columns.find((c) => c.path === field("column")), value = field("value");
  if (!column || !value) return undefined;
  if (field("comparison") === "contains") return `instr(${column.sql}, ${quote(value)}) > 0`;
  const isBare = column.type === "BOOLEAN" ? /^(true|false)$/i.test(value) : isNumber(value) && (column.kind === "number" || /^[<>]/.test(field("comparison")));
  if (!isBare) return `${column.sql} ${field("comparison")} ${quote(value)}`;
  // In SQL, any text is greater than any number.
  return `${column.isDeclared && column.kind === "number" || column.type === "BOOLEAN" ? column.sql : `CAST(${column.sql} AS REAL)`} ${field("comparison")} ${value}`;
}

// The parts of the query. Events count from their arrival, so that a sender's delay cannot hide them. A group without
// events has no row, so a query that looks for too few of them takes its groups from the last day.
function queryOf(field: Fields, condition: string, each: Column | undefined) {
  const isShare = field("measure") === "percent" && condition !== "";
  const findsSilence = each !== undefined && !isShare && field("test") === "<";
  const filter = findsSilence ? `_append_time >= ago('${field("window")}')${condition && ` AND (${condition})`}` : condition;
  const matching = filter ? `count(*) FILTER (WHERE ${filter})` : "count(*)";
  const group = each && ident(["events", "percent"].includes(each.name.toLowerCase()) ? `${each.name}_group` : each.name);
  return {
    findsSilence,
    each: each && { sql: each.sql, name: group },
    items: isShare ? `round(100.0 * ${matching} / count(*), 2) AS percent, count(*) AS events` : `${matching} AS events`,
    having: `${isShare ? `${matching} * 100.0 / count(*)` : matching} ${field("test")} ${field("limit")}${isShare && Number(field("least")) > 1 ? ` AND count(*) >= ${field("least")}` : ""}`,
    from: (span: string) => `FROM ${ident(field("stream"))}\nWHERE _append_time >= ago('${span}')${field("among") && ` AND (${field("among")})`}`,
  };
}

// `stream` and `filter` are proposals, from the screen that opens it.
export function StreamAlertDialog({ stream, filter, done, close }: { stream?: string; filter?: string; done: () => void; close: () => void }) {
  const field = useFields();
  const names = (statement: string) => useResource((signal) => rows<{ name: string }>(statement, { signal })).data.value?.map((row) => row.name) ?? [];
  const streams = names("SELECT name FROM sys.streams ORDER BY name");
  const webhooks = names("SELECT name FROM sys.connections WHERE kind = 'webhook' ORDER BY name");
  const loaded = useResource((signal) => (field("stream") ? loadColumns(field("stream"), signal) : undefined));
  const columns = loaded.data.value ?? [];
  const usual = columns.find((c) => /(^|[._])status(_?code)?$/i.test(c.name) && c.kind === "number") ?? columns.find((c) => /(^|[._])(level|severity(_?text)?)$/i.test(c.name) && c.kind === "text");
  const column = columns.find((c) => c.path === field("column"));
  const isShare = field("measure") === "percent";

  const query = useComputed(() => {
    const condition = conditionOf(field, loaded.data.value ?? []);
    const each = loaded.data.value?.find((c) => c.path === field("each"));
    return condition === undefined || loaded.loading.value || !field("stream") || !isNumber(field("limit")) || !/^\d*$/.test(field("least")) ? undefined : queryOf(field, condition, each);
  });
  const pastSql = useComputed(() => {
    if (!query.value || query.value.findsSilence) return undefined;
    const { having, from, each } = query.value;
    const periodsOfGroups = `SELECT bucket(_append_time, '${field("window")}') AS period, ${having} AS holds ${from("24h")} GROUP BY 1${each ? `, ${each.sql}` : ""}`;
    return `SELECT count(*), coalesce(sum(holds), 0) FROM (SELECT max(holds) AS holds FROM (${periodsOfGroups}) GROUP BY period)`;
  });
  const past = useResource(async (signal) => {
    const statement = pastSql.value;
    await new Promise((later) => setTimeout(later, 400)); // until the typing pauses
    return statement && !signal.aborted ? (await sql(statement, { signal })).rows[0]!.map(Number) : undefined;
  });
  const [windows, fired] = (!past.loading.value && past.data.value) || [];
  const write = () => {
    need(field("stream") && !loaded.loading.value, "Choose a stream.");
    need(conditionOf(field, columns) !== undefined, "Say which events match.");
    need(query.value, "Enter the limit as a number.");
    need(field("name"), "Enter a name.");
    const { items, from, having, each, findsSilence } = query.value;
    const select = each ? `SELECT ${each.sql === each.name ? each.sql : `${each.sql} AS ${each.name}`}, ${items}\n${from(findsSilence ? "24h" : field("window"))}\nGROUP BY 1` : `SELECT ${items}\n${from(field("window"))}`;
    return [`CREATE ALERT ${ident(field("name"))} AS\n${select}\nHAVING ${having}\n${each ? `EACH (${each.name}) ` : ""}EVERY ${findsSilence ? "1m" : "10s"}${field("for") && ` FOR ${field("for")}`}${field("to") && ` TO ${ident(field("to"))}`}`];
  };
  return (
    <SqlDialog title="Alert on a stream" verb="Create the alert" fields={field} write={write} done={done} close={close}>
      <div class="fields">
        <Select label="Stream" name="stream" value={stream} of={streams} />
        <Field label="Only events where" name="among" placeholder="all, or path = '/cart'" />
        <Select label="One alert for each" name="each" of={[["", "stream, as a whole"], ...columns.map((c) => [c.path, c.name] as const)]} />
      </div>
      <div class="fields">
        <Select label="An event matches if" name="column" value={filter ? "sql" : usual?.path} of={[["", "it arrives"], ...columns.map((c) => [c.path, c.name] as const), ["sql", "a SQL condition holds"]]} />
        {column && <Select label="Comparison" name="comparison" value={column.kind === "number" ? ">=" : "="} of={comparisons} />}
        {column && <Field label="Value" name="value" value={column === usual && column.kind === "number" ? 500 : ""} />}
        {field("column") === "sql" && <Field label="Condition" name="condition" value={filter} placeholder="status >= 500" />}
      </div>
      <div class="fields">
        <Select label="Fire if" name="measure" of={[...(field("column") ? [["percent", "their share"] as const] : []), ["count", "their number"]]} />
        <Select label="Is" name="test" of={[[">", "above"], ["<", "below"]]} />
        <Field label={isShare ? "Limit in %" : "Limit"} name="limit" />
        <Select label="Within the last" name="window" value="5m" of={periods(["1m", "5m", "15m", "1h"])} />
      </div>
      <div class="fields">
        {isShare && <Field label="Of at least (events)" name="least" value={10} />}
        <Select label="For" name="for" of={[["", "any time"], ...periods(["1m", "5m", "15m"])]} />
        <Select label="Notify" name="to" value={webhooks[0]} of={[...webhooks, ["", "only this page"]]} />
        <Field label="Name" name="name" value={`${field("stream")}_${isShare ? "share" : "count"}`} />
      </div>
      <p role="status" class="dim">
        {past.error.value ? `The last 24 hours could not be checked: ${past.error.value.detail}`
          : query.value?.findsSilence ? "It watches each group that had an event in the last 24 hours. A group that is silent for longer resolves."
          : windows === undefined ? "" : `In the last 24 hours, this was so in ${f.full(fired)} of the ${f.full(windows, "periods")} of ${f.period(f.durationMs(field("window")) ?? 0)} that had events.`}
      </p>
    </SqlDialog>
  );
}
