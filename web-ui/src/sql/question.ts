// The question that the page asks before a DELETE or UPDATE. The number of rows can reveal a mistake that the text does not.
import { answerTo, Problem } from "../server/api.ts";
import { hasDelete, undoNote } from "./lex.ts";
import type { Limits } from "./run.ts";

export interface Question {
  about: string;
  warnings: string[];
}

interface Explained {
  columns: { name: string }[];
  rows: unknown[][];
  notice?: string;
  warnings?: string[];
  warning_codes?: { class: string }[];
}

// Returns undefined if there is nothing to ask. Either the statement changes at most one row and has no doubt, or it is
// invalid, and running it shows the error.
export async function questionOf(statement: string, { timeoutMs, zone }: Limits): Promise<Question | undefined> {
  const undo = hasDelete(statement) ? ` ${undoNote}` : "";
  try {
    const answer = JSON.parse(await answerTo(`EXPLAIN ${statement}`, { timeoutMs, zone })) as Explained;
    const counts = answer.columns.findIndex(({ name }) => name === "deleted" || name === "updated");
    const rows = answer.rows.reduce((sum, row) => sum + Number(row[counts]), 0);
    if (rows <= 1 && !answer.warning_codes?.some((code) => code.class === "doubt")) return undefined;
    const notice = answer.notice ?? "this changes several rows";
    return { about: `${notice.charAt(0).toUpperCase()}${notice.slice(1)}.${undo}`, warnings: answer.warnings ?? [] };
  } catch (e) {
    if (e instanceof Problem && e.code === "sql_error") return undefined;
    return { about: `The rows could not be counted.${undo}`, warnings: [(e as Error).message] };
  }
}
