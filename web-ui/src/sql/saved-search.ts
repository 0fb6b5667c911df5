// The address of a saved search. A rename of a column rewrites only its SQL, so the filters are taken from there.
import { tokens } from "./lex.ts";
import { outlineOf, unquoted } from "./outline.ts";

const namesIn = (sql: string) => tokens(sql).flatMap(({ kind, text }) => (kind === "word" || kind === "name" ? [unquoted(text)] : []));

// `search` is the address as it was saved. The WHERE of `sql` has the time range, then the box, then each chip.
export function currentSearch(sql: string, search = ""): URLSearchParams {
  const address = new URLSearchParams(search);
  const [typed, chips] = [address.get("q")?.trim(), address.getAll("where")];
  const outline = outlineOf(sql);
  const wanted = chips.length + (typed ? 1 : 0);
  if (!outline?.conditions.length || wanted === 0) return address;
  // A single condition has no parentheses of its own, so the outline has cut it at its ANDs.
  const { conditions } = outline;
  // A large stream has a range even if the address names none.
  const hasDefaultRange = /^\(.*\bago\('.*\)$/.test(conditions[0]!) && !/\bago\(/i.test(typed || chips[0]!);
  const hasRange =
    address.has("from_ms") || address.has("to_ms") || (address.has("range") ? address.get("range") !== "all" : hasDefaultRange);
  const isSingle = wanted === 1 && (!hasRange || conditions.length === 1);
  const all = isSingle ? [conditions.join(" AND ")] : conditions.map((condition) => condition.slice(1, -1));
  if (all.length < wanted || (!isSingle && conditions.some((condition) => !/^\([^]*\)$/.test(condition)))) return address;
  const filters = all.slice(-wanted);
  if (typed) {
    const condition = filters.shift()!;
    const searched = address.get("as") === "sql" ? undefined : /^search\('((?:[^']|'')*)'/.exec(condition)?.[1];
    if (searched !== undefined) address.set("q", searched.replaceAll("''", "'"));
    // The page adds zones and paths to SQL, so the box keeps what was typed as long as all its names are still there.
    else if (address.get("as") === "sql" && !namesIn(typed).every((name) => namesIn(condition).includes(name))) address.set("q", condition);
  }
  address.delete("where");
  for (const chip of filters) address.append("where", chip);
  return address;
}
