// Writes a dashboard's variables into the SQL of tiles whose source has a field of that name.
import { dayMs, instantOf } from "../base/calendar.ts";
import { millis } from "../base/format.ts";
import { loadFields } from "../events/load-fields.ts";
import { columnName } from "../events/statements.ts";
import { get, ident, type Parameter, type Problem, sql } from "../server/api.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { serverNow } from "../server/views.ts";
import { outlineOf, rangedTime, withCondition, withoutFilter } from "../sql/outline.ts";
import { eachName, namesIn } from "../sql/parameters.ts";
import { type Dashboard, type Variable, withSql } from "./model.ts";

// By a variable's name, the SQL that reads the field as text.
export type Filterable = Map<string, string>;

export const streamInfo = (name: string) => get<StreamInfo>(`/v1/streams/${encodeURIComponent(name)}`);

async function fieldsIn(source: string) {
  const info = await streamInfo(source).catch((e: Problem) => (e.status === 404 ? undefined : Promise.reject(e)));
  if (!info || info.settings.table)
    return (await sql(`SELECT * FROM ${ident(source)} LIMIT 0`)).columns.map((c) => ({ ...c, sql: ident(c.name), isDeclared: true }));
  return (await loadFields(info)).filter((f) => !f.isMeasure && !f.isIdentity);
}

const variableName = (name: string) =>
  name
    .toLowerCase()
    .replace(/[^\p{L}\p{M}\p{N}_]+/gu, "_")
    .replace(/^_+|_+$/g, "")
    .replace(/^(?=\d|$)/, "c");

// Empty if the statement has no outline, or its source is gone.
export async function filterableIn(statement: string): Promise<Filterable> {
  const source = outlineOf(statement)?.source;
  const fields = source
    ? await fieldsIn(source).catch((e: Problem) => (e.status === 400 || e.status === 404 ? [] : Promise.reject(e)))
    : [];
  const named: Filterable = new Map();
  for (const f of fields.filter((one) => /^(TEXT|INTEGER|BOOLEAN|)$/.test(one.type))) {
    const stem = variableName(f.name.replace(/^(attributes|resource)\./, ""));
    let name = stem;
    for (let n = 2; named.has(name) || name === "from" || name === "to"; n++) name = `${stem}_${n}`;
    named.set(name, f.type === "BOOLEAN" ? asWords(f.sql) : f.isDeclared && f.type === "TEXT" ? f.sql : `CAST(${f.sql} AS TEXT)`);
  }
  return named;
}

const asWords = (flag: string) => `CASE WHEN ${flag} THEN 'true' WHEN NOT ${flag} THEN 'false' END`;

// A stored variable can have its field's name in ASCII, such as cafe for café. Its choices then tell similar fields apart.
function namedField({ name, sql: choices = "" }: Variable, fields: Filterable) {
  const similar = [...fields].filter(([own]) => columnName(own) === name).map(([, field]) => field);
  const isListed = (field: string) => choices.startsWith(`SELECT DISTINCT ${field} FROM`);
  // A name without any ASCII has become "c", which says nothing about its field.
  return similar.find(isListed) ?? fields.get(name) ?? (similar.length === 1 && name !== "c" ? similar[0] : undefined);
}

// A tile must read a BOOLEAN as the variable's choices do, and a stored variable can list it as 0 and 1.
function fieldFor(variable: Variable, field: string) {
  const listed = /^SELECT DISTINCT (CAST\((.*?) AS TEXT\)) FROM/.exec(variable.sql ?? "");
  return listed && asWords(listed[2]!) === field ? listed[1]! : field;
}

export const lackedBy = (statement: string, fields: Filterable, variables: Variable[]) =>
  variables.filter((v) => namedField(v, fields) && !namesIn(statement).includes(v.name)).map((v) => v.name);

export const conditionFor = ({ name, multiple }: Variable, field: string) =>
  `(:${name} IS NULL OR ${field} ${multiple ? `IN (:${name})` : `= :${name}`})`;

export const withVariables = (statement: string, fields: Filterable, variables: Variable[]) =>
  variables
    .filter((v) => lackedBy(statement, fields, [v]).length > 0)
    .reduce((text, v) => withCondition(text, conditionFor(v, fieldFor(v, namedField(v, fields)!))), statement);

// `fields`: of each tile. A new variable lists the values of the first tile that has the field.
export function withFilter(board: Dashboard, fields: Filterable[], name: string, multiple: boolean): Dashboard {
  const first = fields.findIndex((some) => some.has(name));
  const outline = outlineOf(board.tiles[first]!.sql)!,
    time = rangedTime(outline);
  const variable = board.variables?.find((v) => v.name === name) ?? {
    name,
    ...(multiple && { multiple }),
    sql: `SELECT DISTINCT ${fields[first]!.get(name)} FROM ${ident(outline.source)}${time ? ` WHERE ${time} BETWEEN :from AND :to` : ""} ORDER BY 1 LIMIT 201`,
  };
  const variables = board.variables ?? [];
  const tiles = board.tiles.map((tile, i) => withSql(tile, withVariables(tile.sql, fields[i]!, [variable])));
  return { ...board, tiles, variables: variables.some((v) => v.name === name) ? variables : [...variables, variable] };
}

// Takes variables out of a text, or renames them. `names` has the new name of each, or "".
export const withRenamed = (statement: string, names: Map<string, string>) =>
  eachName(
    [...names].reduce((text, [name, next]) => (next ? text : withoutFilter(text, name)), statement),
    (name) => `:${names.get(name) || name}`,
  );

// Gives a dashboard other variables. `names` is as for withRenamed(). It throws if a text would still need a removed variable.
export function withOtherVariables(board: Dashboard, variables: Variable[], names: Map<string, string>): Dashboard {
  const rewritten = (statement: string, what: string) => {
    const next = withRenamed(statement, names);
    const lost = namesIn(next).find((name) => names.get(name) === "" && !variables.some((v) => v.name === name));
    if (lost) throw new Error(`${what} needs :${lost}. Remove it from that SQL first.`);
    return next;
  };
  return {
    ...board,
    tiles: board.tiles.map((tile) => withSql(tile, rewritten(tile.sql, `The tile "${tile.title}"`))),
    variables: variables.map((v) => ({ ...v, sql: v.sql && rewritten(v.sql, `The query of ${v.name}`) })),
  };
}

const isRange = (name: string) => /^(from|to)$/.test(variableName(name));

// Turns the parameters of a query into variables, and :from and :to into the time range. A variable is text, so the tile casts it.
export function asVariables(statement: string, parameters: Required<Parameter>[]) {
  const sql = eachName(statement, (name) => {
    const { type } = parameters.find((one) => one.name === name) ?? {};
    if (!type) return `:${name}`;
    const isAsGiven = type === (isRange(name) ? "TIMESTAMP" : "TEXT") || type.endsWith("[]");
    return isAsGiven ? `:${variableName(name)}` : `CAST(:${variableName(name)} AS ${type})`;
  });
  const variables = parameters
    .filter(({ name }) => !isRange(name))
    .map(({ name, type, value }): Variable => {
      const values = [value ?? []].flat();
      return { name: variableName(name), default: values.length === 1 ? values[0] : undefined, multiple: type.endsWith("[]") || undefined };
    });
  return { sql, variables };
}

// A time without an offset is in the query's zone.
function instantIn(zone: string, text: string) {
  const [, date, clock = "00:00"] = /^(\d{4}-\d\d-\d\d)(?:[T ]([\d:.]+))?$/.exec(text.trim()) ?? [];
  const wall = date ? millis(`${date}T${clock}Z`) : undefined;
  return wall === undefined ? millis(text) : instantOf(wall, zone);
}

// A dashboard's range needs both ends, also if the query reads only one.
function rangeOf(parameters: Parameter[], zone: string): string[][] {
  const [from, to] = ["from", "to"].map((end) =>
    instantIn(zone, String(parameters.find(({ name }) => variableName(name) === end)?.value ?? "")),
  );
  const first = from ?? (to === undefined ? undefined : to - dayMs);
  if (first === undefined) return [];
  return Object.entries({ from_ms: first.toFixed(), to_ms: (to ?? Math.max(serverNow(), first + dayMs)).toFixed() });
}

// The choices with which a dashboard shows what the query showed in `zone`.
export function addressOf(parameters: Parameter[], zone = "UTC"): string {
  const chosen = [
    ...rangeOf(parameters, zone),
    ...parameters.flatMap(({ name, value }) => (isRange(name) ? [] : [value ?? ""].flat().map((one) => [`v.${variableName(name)}`, one]))),
  ];
  return chosen.length > 0 ? `?${new URLSearchParams(chosen)}` : "";
}
