// Writes a dashboard's variables into the SQL of tiles whose source has a field of that name.
import { loadFields } from "../events/load-fields.ts";
import { columnName } from "../events/statements.ts";
import { get, ident, type Problem, sql } from "../server/api.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { outlineOf, rangedTime, withCondition } from "../sql/outline.ts";
import { namesIn } from "../sql/parameters.ts";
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

// Empty if the statement has no outline, or its source is gone.
export async function filterableIn(statement: string): Promise<Filterable> {
  const source = outlineOf(statement)?.source;
  const fields = source
    ? await fieldsIn(source).catch((e: Problem) => (e.status === 400 || e.status === 404 ? [] : Promise.reject(e)))
    : [];
  const named = fields
    .filter((f) => /^(TEXT|INTEGER|BOOLEAN|)$/.test(f.type))
    .map((f): [string, string] => [
      columnName(f.name.replace(/^(attributes|resource)\./, "")).toLowerCase(),
      f.isDeclared && f.type === "TEXT" ? f.sql : `CAST(${f.sql} AS TEXT)`,
    ]);
  return new Map(named.filter(([name]) => name !== "from" && name !== "to"));
}

export const lackedBy = (statement: string, fields: Filterable, variables: Variable[]) =>
  variables.map((v) => v.name).filter((name) => fields.has(name) && !namesIn(statement).includes(name));

export const conditionFor = ({ name, multiple }: Variable, field: string) =>
  `(:${name} IS NULL OR ${field} ${multiple ? `IN (:${name})` : `= :${name}`})`;

export const withVariables = (statement: string, fields: Filterable, variables: Variable[]) =>
  lackedBy(statement, fields, variables).reduce(
    (text, name) =>
      withCondition(
        text,
        conditionFor(
          variables.find((v) => v.name === name)!,
          fields.get(name)!,
        ),
      ),
    statement,
  );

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
