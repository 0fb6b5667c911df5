// What a chart needs to know about its query. An embedded dashboard has no SQL, so the server finds the same for it
// (src/protocol/http/serving/embedded_route.cc). test/tiles.test.mjs compares the two.
import { clauseOf, isCountOrSum, outlineOf } from "./outline.ts";
import { usesWindows } from "./parameters.ts";
import { pointsIn } from "./series.ts";

export interface Traits {
  limit?: number;
  has_having?: true;
  counts_whole_windows?: true;
  chooses_series?: true;
  has_auto_bucket?: true;
  // The columns that only count or sum. Distinct values do not add up. Absent: the query has no outline.
  totals?: { name: string; adds_up: boolean }[];
}

export function traitsOf(sql: string): Traits {
  const [outline, limit] = [outlineOf(sql), parseInt(clauseOf(sql, "limit"))];
  const totals = outline?.items
    .filter((item) => isCountOrSum(item.sql))
    .map((item) => ({ name: item.name, adds_up: !/^(round\()*(approx_count_distinct|hll_count|\w+\s*\(\s*distinct)\b/i.test(item.sql) }));
  return {
    ...(limit >= 0 && { limit }),
    ...(clauseOf(sql, "having") !== "" && { has_having: true }),
    ...(usesWindows(sql) && { counts_whole_windows: true }),
    ...(pointsIn(sql) && { chooses_series: true }),
    ...(sql.includes("/* auto") && { has_auto_bucket: true }),
    ...(totals && { totals }),
  };
}

export const isAtLimit = ({ limit = Infinity }: Traits, rowCount: number) => limit <= rowCount;
