// The open dead letters in a list of streams. A stream's counter also has those that were resent, deleted or have expired.
import { signal, useSignal } from "@preact/signals";
import { useResource } from "../server/api.ts";
import type { StreamRow } from "../server/streams.ts";
import { Count, isAlarming, Status } from "../ui/values.tsx";
import { countOpenLetters, openMost, streamsMost } from "./letters.ts";

const counts = signal(new Map<string, number>());

// Undefined: they have not been counted.
export const openLettersOf = (s: StreamRow) => (s.dead_lettered > 0 ? counts.value.get(s.name) : 0);

// Keeps the counts current. Many streams need several queries, and are counted less often.
export function useOpenLetters(list: StreamRow[] = []) {
  const names = list
    .filter((s) => s.dead_lettered > 0)
    .map((s) => s.name)
    .sort();
  const asked = useSignal("");
  asked.value = JSON.stringify(names);
  useResource(
    async (abort) => {
      const [all, next] = [JSON.parse(asked.value) as string[], new Map<string, number>()];
      for (let at = 0; at < all.length && !abort.aborted; at += streamsMost)
        for (const { stream, n } of await countOpenLetters(all.slice(at, at + streamsMost), abort).catch(() => [])) next.set(stream, n);
      if (!abort.aborted) counts.value = next;
    },
    () => 10_000 * Math.max(1, Math.ceil((JSON.parse(asked.peek()) as string[]).length / streamsMost)),
  );
}

export function OpenLetters({ of }: { of: StreamRow }) {
  const open = openLettersOf(of);
  if (open === undefined) return <span class="dim">–</span>;
  const count = (
    <>
      {open === openMost && "at least "}
      <Count of={open} />
    </>
  );
  return isAlarming(open < openMost ? open : of.dead_lettered, of.received) ? <Status tone="warn">{count}</Status> : count;
}
