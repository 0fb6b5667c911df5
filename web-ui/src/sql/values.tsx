// The values of a query's parameters on the SQL screen. The address has each as `p.NAME`, and its type as `t.NAME`.
import { query, setQuery } from "../base/router.tsx";
import type { Parameter } from "../server/api.ts";
import { onlyReads } from "./lex.ts";
import { eachName, namesIn, withLiterals } from "./parameters.ts";

const singleTypes = ["TEXT", "INTEGER", "REAL", "DECIMAL", "BOOLEAN", "TIMESTAMP", "DATE", "INTERVAL", "UUID"];
export const parameterTypes = [...singleTypes, ...singleTypes.map((type) => `${type}[]`)];
export const usualType = (name: string) => (name === "from" || name === "to" ? "TIMESTAMP" : "TEXT");

// The type of a value until one is chosen. A number must be one in its shortest spelling, so that 007 stays text.
function typeOfTyped(name: string, text: string) {
  const number = Number(text);
  if (usualType(name) !== "TEXT" || !Number.isFinite(number) || String(number) !== text) return usualType(name);
  return Number.isSafeInteger(number) ? "INTEGER" : "REAL";
}

// Commas separate the values of a list. A value in double quotes can have commas, as in CSV.
export function valueOf(text: string, type: string): Parameter["value"] {
  if (text === "") return null;
  if (!type.endsWith("[]")) return text;
  return [...text.matchAll(/\s*"((?:""|[^"])*)"\s*(?=,|$)|[^,]+/g)].map(([all, quoted]) => quoted?.replaceAll('""', '"') ?? all.trim());
}
export const textOf = (value: unknown) =>
  Array.isArray(value)
    ? value.map((one) => (/^\s|[",]|\s$|^$/.test(String(one)) ? `"${String(one).replaceAll('"', '""')}"` : one)).join(", ")
    : String(value ?? "");

// Only a query has them: a CREATE QUERY keeps its :names.
export const parametersOf = (statement: string): Required<Parameter>[] =>
  [...new Set(onlyReads(statement) ? namesIn(statement) : [])].map((name) => {
    const text = query.value.get(`p.${name}`) ?? "";
    const type = parameterTypes.find((one) => one === query.value.get(`t.${name}`)) ?? typeOfTyped(name, text);
    return { name, type, value: valueOf(text, type) };
  });

// The statement with literals, for what takes no parameters, such as an alert.
export const withValues = (statement: string, parameters: Required<Parameter>[] = []) =>
  withLiterals(
    eachName(statement, (name) => {
      const { type = "TEXT" } = parameters.find((one) => one.name === name) ?? {};
      return type === "TEXT" || type.endsWith("[]") ? `:${name}` : `CAST(:${name} AS ${type})`;
    }),
    new Map(parameters.map(({ name, value }) => [name, value])),
  );

export function ParameterFields({ statement, run }: { statement: string; run: () => void }) {
  const all = parametersOf(statement);
  if (all.length === 0) return null;
  return (
    <div class="sql-parameters" role="group" aria-label="Parameters">
      {all.map(({ name, type }) => (
        <div class="row tight" key={name}>
          <label class="row tight">
            <code>:{name}</code>
            <input
              type="text"
              size={14}
              placeholder="NULL"
              spellcheck={false}
              value={query.value.get(`p.${name}`) ?? ""}
              onInput={(e) => setQuery({ [`p.${name}`]: e.currentTarget.value })}
              onKeyDown={(e) => e.key === "Enter" && run()}
            />
          </label>
          <select
            aria-label={`Type of ${name}`}
            value={type}
            onChange={({ currentTarget: { value } }) => setQuery({ [`t.${name}`]: value })}
          >
            {parameterTypes.map((one) => (
              <option key={one}>{one}</option>
            ))}
          </select>
        </div>
      ))}
    </div>
  );
}
