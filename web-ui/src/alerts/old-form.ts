// Reads the filter of a stored form. Up to version 0.6, a form could also compare one field with a value.
import { quote } from "../base/ident.ts";
import type { Field } from "../events/fields.ts";
import { storedFilter } from "../events/old-filter.ts";
import type { Filter } from "../events/search.ts";
import type { Form } from "../sql/form.ts";

export const keyOf = (field: Field) => `$.${field.name}`; // the prefix keeps a field apart from the choices "search" and "sql"
export const isNumber = (text: string) => /^-?\d+(\.\d+)?$/.test(text);

function comparisonSql(field: Field, comparison: string, value: string): string {
  if (comparison === "contains") return `instr(${field.sql}, ${quote(value)}) > 0`;
  const isBare =
    field.type === "BOOLEAN" ? /^(true|false)$/i.test(value) : isNumber(value) && (field.kind === "number" || /^[<>]/.test(comparison));
  if (!isBare) return `${field.sql} ${comparison} ${quote(value)}`;
  // In SQL, any text is greater than any number.
  return `${(field.isDeclared && field.kind === "number") || field.type === "BOOLEAN" ? field.sql : `CAST(${field.sql} AS REAL)`} ${comparison} ${value}`;
}

// Returns undefined if the form compares a field that recent events do not have.
export function filterIn(
  { column, words = "", as, condition = "", comparison = "=", value = "" }: Form,
  fields: Field[],
): Filter | undefined {
  if (!column || column === "search") return storedFilter(words, as, fields);
  if (column === "sql") return { text: condition, isSql: true };
  const field = fields.find((one) => keyOf(one) === column);
  return field && { text: comparisonSql(field, comparison, value), isSql: true };
}
