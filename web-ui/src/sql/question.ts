// The question that the page asks before a DELETE or UPDATE. The number of rows can reveal a mistake that the text does not.
import { answerTo, Problem } from "../server/api.ts";
import { hasDelete, undoNote } from "./lex.ts";
import type { Limits } from "./run.ts";

export interface Question {
  about: string;
  warnings: string[];
  needsClause?: boolean; // flows have read the events, and the DELETE does not say what becomes of them
}

export const flowClauses = [
  ["REBUILD", "Correct them, and free the ids (REBUILD)"],
  ["CASCADE", "Erase a person's events and groups, and keep other totals (CASCADE)"],
  ["KEEP RESULTS", "Leave them as they are (KEEP RESULTS)"],
] as const;

// On a line of its own, because the statement may end in a comment.
export const withClause = (statement: string, clause: string) => `${statement.replace(/[\s;]+$/, "")}\n${clause}`;

interface Explained {
  columns: { name: string }[];
  rows: unknown[][];
  notice?: string;
  warnings?: string[];
  warning_codes?: { code: string; class: string }[];
}

const isRefused = (answer: Explained) => answer.warning_codes?.some(({ code }) => code === "would_be_refused") ?? false;

// Returns undefined if there is nothing to ask. Either the statement changes at most one row and has no doubt, or it is
// invalid, and running it shows the error.
export async function questionOf(statement: string, { timeoutMs, zone }: Limits): Promise<Question | undefined> {
  const undo = hasDelete(statement) ? ` ${undoNote}` : "";
  const explain = async (text: string) => JSON.parse(await answerTo(`EXPLAIN ${text}`, { timeoutMs, zone })) as Explained;
  try {
    const answer = await explain(statement);
    const kept =
      hasDelete(statement) && isRefused(answer) ? await explain(withClause(statement, "KEEP RESULTS")).catch(() => undefined) : undefined;
    if (kept && !isRefused(kept)) return { about: "", warnings: [], needsClause: true };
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
