// Which tables an alert reads. sys.alerts has only its statement.
import { tokens } from "../sql/lex.ts";

const endsFrom = /^(SELECT|VALUES|WHERE|GROUP|HAVING|WINDOW|ORDER|LIMIT)$/;

// The names in FROM clauses, in lower case. A column or an alias often has a stream's name, so not every word counts.
export function tablesRead(statement: string): string[] {
  const code = tokens(statement).filter((t) => t.kind !== "space" && t.kind !== "comment");
  const found = new Set<string>();
  const inFrom = [false]; // for each open parenthesis
  let isTableNext = false;
  code.forEach((t, i) => {
    const word = t.text.toUpperCase(), next = code[i + 1]?.text;
    // Of a function such as TUMBLE(, only the first argument is a table.
    if (word === "(") return void inFrom.push(isTableNext && /^(FROM|JOIN|,|\()$/i.test(code[i - 1]!.text));
    if (isTableNext && next === "(" && !endsFrom.test(word)) return;
    if (word === ")") inFrom.pop();
    else if (word === "FROM" || endsFrom.test(word)) inFrom[inFrom.length - 1] = word === "FROM" && code[i - 1]?.text.toUpperCase() !== "DISTINCT";
    else if (isTableNext && t.kind === "name") found.add(t.text.slice(1, -1).replaceAll('""', '"').toLowerCase());
    else if (isTableNext && t.kind === "word" && next !== ".") found.add(t.text.toLowerCase());
    isTableNext = /^(FROM|JOIN|,)$/.test(word) && !!inFrom.at(-1);
  });
  return [...found];
}
