// What is not well, as sys.conditions and sys.silenced_conditions list it. The page has no thresholds of its own.
import { recordsOf, sql, useResource } from "./api.ts";

// A user's alert has one for all its groups. Any other condition has one for each object.
export interface Fault {
  name: string;
  about: string | null; // null: it is a user's alert
  object: string | null;
  objects: number;
  message: string | null;
  link: string;
  subject_kind: "relation" | "connector" | "group" | "alert" | null; // null: it is about the server as a whole
  subject: string | null;
  silenced: number; // 1: it sends no message, but is still not well
}

const statement = `SELECT name, about, link, subject_kind, subject, silenced, min(object) AS object, count(object) AS objects,
  arg_min(message, coalesce(object, '')) AS message
FROM (SELECT *, 0 AS silenced FROM sys.conditions UNION ALL SELECT *, 1 FROM sys.silenced_conditions) c
GROUP BY 1, 2, 3, 4, 5, 6, iif(about IS NULL, '', c.object) ORDER BY silenced, about IS NULL, 1, 7`;

// `doubt` says why the list may lack some, such as those of a shard that does not answer.
export async function loadFaults(signal: AbortSignal) {
  const answer = await sql(statement, { signal });
  return { faults: recordsOf<Fault>(answer), doubt: answer.warnings?.[0] };
}

export const useConditions = () => useResource(loadFaults, 5_000);
export type Conditions = ReturnType<typeof useConditions>;
