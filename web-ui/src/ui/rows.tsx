// A table of any number of rows: those in sight are there, all are counted. Rows have one height.
import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { useSteady } from "./steady.ts";

export interface Column<T> {
  id: string;
  name: string;
  slim?: string; // the name where there is little room
  class?: string;
  sort?: (a: T, b: T) => number; // ascending; there is a button for it
  show: (row: T) => ComponentChildren;
}

export function Rows<T>({
  rows: all,
  columns,
  label,
  sorted,
  onSort,
  keyOf,
  rowPx = 40,
}: {
  rows: T[]; // in any order
  columns: Column<T>[];
  label: string;
  sorted: string; // a column's id, "-id" descending
  onSort: (sorted: string) => void;
  keyOf: (row: T) => string;
  rowPx?: number;
}) {
  const box = useRef<HTMLDivElement>(null);
  const top = useSignal(0);
  const height = useSignal(600);
  useEffect(() => {
    const at = box.current!;
    const size = new ResizeObserver(() => (height.value = at.clientHeight));
    size.observe(at);
    return () => size.disconnect();
  }, []);
  const rows = useSteady(box, all, keyOf, sorted, (r) => sortBy(r, columns, sorted));
  const first = Math.max(0, Math.floor(top.value / rowPx) - 4);
  const shown = rows.slice(first, first + Math.ceil(height.value / rowPx) + 8);
  return (
    <div class="rows" role="table" aria-label={label} aria-rowcount={rows.length + 1}>
      <div role="rowgroup" class="rows-head">
        <div role="row" class="rows-row" aria-rowindex={1}>
          {columns.map((c) => (
            <span
              role="columnheader"
              key={c.id}
              class={c.class}
              aria-sort={sorted === c.id ? "ascending" : sorted === `-${c.id}` ? "descending" : undefined}
            >
              {c.sort ? (
                <button type="button" class="sort" onClick={() => onSort(sorted === `-${c.id}` ? c.id : `-${c.id}`)}>
                  {c.slim ? (
                    <>
                      <span class="wide">{c.name}</span>
                      <span class="slim">{c.slim}</span>
                    </>
                  ) : (
                    c.name
                  )}
                  {sorted === c.id ? " ↑" : sorted === `-${c.id}` ? " ↓" : ""}
                </button>
              ) : (
                c.name
              )}
            </span>
          ))}
        </div>
      </div>
      <div
        class="rows-box"
        ref={box}
        role="rowgroup"
        tabIndex={0}
        aria-label={label}
        onScroll={(e) => (top.value = e.currentTarget.scrollTop)}
        style={{ height: `min(${Math.max(rows.length, 1) * rowPx}px, max(70vh, 100vh - 220px))` }}
      >
        <div class="rows-space" role="presentation" style={{ height: `${rows.length * rowPx}px` }}>
          {shown.map((row, i) => (
            <div
              role="row"
              class="rows-row"
              key={keyOf(row)}
              aria-rowindex={first + i + 2}
              style={{ height: `${rowPx}px`, transform: `translateY(${(first + i) * rowPx}px)` }}
            >
              {columns.map((c) => (
                <span role="cell" key={c.id} class={c.class}>
                  {c.show(row)}
                </span>
              ))}
            </div>
          ))}
        </div>
      </div>
    </div>
  );
}

function sortBy<T>(rows: T[], columns: Column<T>[], sorted: string): T[] {
  const down = sorted.startsWith("-");
  const sort = columns.find((c) => c.id === (down ? sorted.slice(1) : sorted))?.sort;
  return sort ? [...rows].sort((a, b) => (down ? sort(b, a) : sort(a, b))) : rows;
}
