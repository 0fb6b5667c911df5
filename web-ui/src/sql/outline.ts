// The parts of a SELECT over one stream or view, so that the page can filter it, add a trend, and link to its events.
// Joins, unions and WITH have no outline, except for a statement that chooses its series, which has that of its points.
import { ident } from "../base/ident.ts";
import { parameterName, skipped, type Values, withLiterals } from "./parameters.ts";
import { pointsIn } from "./series.ts";

export interface Outline {
  source: string;
  items: { name: string; sql: string }[]; // with those of a subquery in FROM, which come last
  conditions: string[]; // joined by AND
  hasTail: boolean; // GROUP BY, ORDER BY, HAVING or LIMIT
  itemsAt: number[]; // where the items begin in the text: the query's, then the subquery's
  where: [start: number, end: number]; // empty without WHERE
}

// The same length of text, with # for quoted text and parameters, _ for whatever is nested, and spaces for comments.
function topLevel(sql: string): string {
  let depth = 0;
  const quiet = sql.replace(new RegExp(`${skipped}|:${parameterName}`, "g"), (all) =>
    (/^(--|\/\*)/.test(all) ? " " : "#").repeat(all.length),
  );
  return quiet.replace(/\w+|[^]/g, (token) => {
    if (/^(\)|end)$/i.test(token) && depth > 0) depth--;
    const shown = depth > 0 ? "_".repeat(token.length) : token;
    if (/^(\(|case)$/i.test(token)) depth++;
    return shown;
  });
}

// Cuts at the top level, and drops the comments around each part.
export function cut(sql: string, at: RegExp): string[] {
  const flat = topLevel(sql).replace(/\b(between\b[^]*?)\band\b/gi, "$1___");
  let start = 0;
  return flat.split(at).flatMap((part, i) => {
    const from = (start += part.length) - part.length;
    return i % 2 ? [] : [sql.slice(from + part.length - part.trimStart().length, from + part.trimEnd().length)];
  });
}
export const unquoted = (name: string) => name.replace(/^"([^]*)"$/, "$1").replaceAll('""', '"');
const hasOr = (sql: string) => /\bor\b/i.test(topLevel(sql));

export const conjunctsOf = (sql: string) => (!sql ? [] : hasOr(sql) ? [sql] : cut(sql, /(\band\b)/i));

// The text of a clause of the outermost SELECT, or "".
export function clauseOf(sql: string, name: "group by" | "having" | "limit"): string {
  const rest = cut(sql, new RegExp(`(\\b${name.replace(" ", "\\s+")}\\b)`, "i"))[1];
  return rest ? cut(rest, /(\b(?:having|order\s+by|limit)\b|;)/i)[0]! : "";
}

// Whether an expression only counts or sums, so that it is zero where there are no rows.
export function isCountOrSum(sql: string): boolean {
  const flat = topLevel(sql);
  if (/^round\(_*\)$/i.test(flat)) return isCountOrSum(cut(sql.slice(6, -1), /(,)/)[0]!);
  return /^(count|count_if|approx_count_distinct|hll_count|sum|total)\s*\(_*\)(\s*filter\s*\(_*\))?(\s*[*/]\s*[\d.]+)*$/i.test(flat);
}

export function outlineOf(sql: string): Outline | undefined {
  const place = pointsIn(sql);
  if (!place) return outlineOfSelect(sql);
  const points = outlineOfSelect(sql.slice(...place)),
    shift = (at: number) => at + place[0];
  return points && { ...points, itemsAt: points.itemsAt.map(shift), where: [shift(points.where[0]), shift(points.where[1])] };
}

function outlineOfSelect(sql: string): Outline | undefined {
  const flat = topLevel(sql).replace(/[\s;]+$/, "");
  const found =
    /^(\s*select\s+)(?!distinct\b)(.*?\bfrom\s*)(\(_*\)|#+|\b\w+)(?:(\s+where\b\s*)(.*?))?(\s*\b(?:group\s+by|order\s+by|having|limit)\b.*)?$/is.exec(
      flat,
    );
  if (!found || /\b(union|except|intersect|join|window)\b/i.test(flat)) return undefined;
  const [, select = "", list = "", from = "", keyword = "", filter = "", tail] = found;
  const fromAt = select.length + list.length,
    whereAt = fromAt + from.length + keyword.length;
  const items = cut(sql.slice(select.length, select.length + list.search(/from\s*$/i)), /(,)/).map((item) => {
    const [value, name = value] = cut(item, /(\bas\b)/i);
    return { name: unquoted(name!), sql: value! };
  });
  const own = { items, hasTail: tail !== undefined, itemsAt: [select.length] };
  const [source, where] = [sql.slice(fromAt, fromAt + from.length), sql.slice(whereAt, whereAt + filter.length)];
  if (!source.startsWith("("))
    return { ...own, source: unquoted(source), conditions: conjunctsOf(where), where: [whereAt, whereAt + where.length] };
  const inner = outlineOf(source.slice(1, -1)),
    shift = (at: number) => at + fromAt + 1;
  if (!inner || inner.hasTail || inner.itemsAt.length > 1 || where) return undefined;
  return {
    ...inner,
    ...own,
    items: [...items, ...inner.items],
    itemsAt: [select.length, shift(inner.itemsAt[0]!)],
    where: [shift(inner.where[0]), shift(inner.where[1])],
  };
}

export function withCondition(sql: string, condition: string): string {
  const [start, end] = outlineOf(sql)!.where;
  const before = sql.slice(start, end);
  return `${sql.slice(0, start)}${!before ? "\nWHERE" : `${hasOr(before) ? `(${before})` : before}\n  AND`} ${condition}${sql.slice(end)}`;
}

// The variable of a condition such as (:country IS NULL OR country = :country), and what it then tests.
const filterIn = (condition: string) => new RegExp(`^:(${parameterName}) IS NULL OR ([^]+)$`, "i").exec(bare(condition))?.slice(1) ?? [];

export function withoutFilter(sql: string, variable: string): string {
  const outline = outlineOf(sql),
    kept = outline?.conditions.filter((condition) => filterIn(condition)[0] !== variable);
  if (!outline || kept!.length === outline.conditions.length) return sql;
  const before = sql.slice(0, outline.where[0]);
  return (kept!.length > 0 ? before + kept!.join("\n  AND ") : before.replace(/\s+where\b\s*$/i, "")) + sql.slice(outline.where[1]);
}

export const bare = (sql: string): string => (/^\(_*\)$/.test(topLevel(sql)) ? bare(sql.slice(1, -1).trim()) : sql);
const rangedIn = (condition: string) => /^([^]+?)\s+BETWEEN :from AND :to$/i.exec(bare(condition))?.[1];
// The time that the dashboard's range applies to.
export const rangedTime = ({ conditions }: Outline) => conditions.map(rangedIn).find(Boolean);

// The expression of a result's column, over the source's columns.
export const expressionOf = ({ items }: Outline, column: string) =>
  items.reduce((sql, item) => (item.name === unquoted(sql) ? item.sql : sql), ident(column));

// The time that a column such as bucket(ts, '1m') rounds.
export function bucketedTime(outline: Outline, column: string): string | undefined {
  const call = expressionOf(outline, column);
  if (!/^bucket\(_*\)$/i.test(topLevel(call))) return undefined;
  const time = cut(call.slice(7, -1), /(,)/)[0]!;
  return outline.items.findLast((item) => item.name === time && item.sql !== call)?.sql ?? time;
}

// The conditions other than the time range, with the values in place of the variables.
export function filtersOf({ conditions }: Outline, values: Values): string[] {
  return conditions
    .filter((c) => !rangedIn(c))
    .flatMap((condition) => {
      const [name, rest] = filterIn(condition);
      return name && values.get(name) === null ? [] : [withLiterals(rest ?? bare(condition), values)];
    });
}

// A query of one row, as a row for each bucket of the time range.
export function trendSql(sql: string, bucket: string): string | undefined {
  const outline = outlineOf(sql),
    time = outline && rangedTime(outline);
  if (!time || outline.hasTail) return undefined;
  const [outer, inner] = outline.itemsAt;
  const rest = inner ? `${sql.slice(outer, inner)}${time} AS _trend, ${sql.slice(inner)}` : sql.slice(outer);
  return `SELECT bucket(${inner ? "_trend" : time}, '${bucket}'), ${rest.replace(/[\s;]+$/, "")}\nGROUP BY 1 ORDER BY 1`;
}
