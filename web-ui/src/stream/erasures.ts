// Notices that events of a stream were deleted, whoever has deleted them, so that a screen can read them again.
import { signal } from "@preact/signals";
import { useRef } from "preact/hooks";
import { rows, useResource } from "../server/api.ts";
import type { StreamInfo } from "../server/stream-info.ts";

// Counts the DELETEs of this tab, which need not wait for the next look.
export const ownErasures = signal(0);

// Returns a number that grows with each deletion. sys.deletions names only the relation of the statement, so a CASCADE
// shows in the number of removed events instead. Compaction raises that too, and is no reason to start again.
export function useErasures(name: string, info: StreamInfo | undefined): number {
  const newest = useResource((signal) => {
    void ownErasures.value;
    return rows<{ at: number; compactions: number }>(
      `SELECT coalesce(epoch_ms(max(time)), 0) AS at, (SELECT count(*) FROM sys.compactions WHERE stream = ?1) AS compactions
FROM sys.deletions WHERE relation IN (?1, ?1 || '_dead_letters')`,
      { params: [name], signal },
    );
  }, 5_000).data.value?.[0];
  const at = newest?.at ?? Infinity;
  const removed = !info || newest?.compactions ? Infinity : info.partitions.reduce((sum, p) => sum + Number(p.removed ?? 0), 0);
  const seen = useRef({ at, removed, count: 0 }).current;
  if ((at > seen.at && at < Infinity) || (removed > seen.removed && removed < Infinity)) seen.count++;
  return Object.assign(seen, { at, removed }).count;
}
