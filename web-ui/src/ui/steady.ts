// Rows that change places by themselves do not do so under the pointer or the focus: who clicks gets what stood there.
import type { RefObject } from "preact";
import { useMemo, useRef } from "preact/hooks";

// `rows` as `sort` has them now, or in the order that `box` shows while somebody is in it. Another `basis` (what they
// are sorted by) is somebody's wish, and holds at once.
export function useSteady<T>(
  box: RefObject<HTMLElement | null>,
  rows: T[],
  keyOf: (row: T) => string,
  basis: string,
  sort: (rows: T[]) => T[],
): T[] {
  const before = useRef({ basis, places: new Map<string, number>() });
  return useMemo(() => {
    const { places } = before.current;
    let steady = sort(rows);
    if (before.current.basis === basis && places.size > 0 && box.current?.matches(":hover, :focus-within")) {
      const place = (row: T) => places.get(keyOf(row)) ?? places.size;
      steady = [...rows].sort((a, b) => place(a) - place(b));
    }
    before.current = { basis, places: new Map(steady.map((row, i) => [keyOf(row), i])) };
    return steady;
  }, [rows, basis]);
}
