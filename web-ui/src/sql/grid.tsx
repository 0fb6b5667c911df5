// The rows: of a hundred thousand only those in sight are in the document. A row opens to its whole values.
import { useSignal } from "@preact/signals";
import { useEffect, useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { type Calendar, labelIn } from "../base/calendar.ts";
import { clock, day, finerDigits, millis, zoneName } from "../base/format.ts";
import { plain, pretty } from "../base/json.ts";
import type { Column } from "../base/schema.ts";
import { Copy } from "../ui/copy.tsx";
import { Dialog } from "../ui/dialog.tsx";
import { cells, isNumber } from "./answer.ts";
import { calendarsOf } from "./shape.ts";

const rowHeight = 28;
const spare = 8;
const shownMax = 300; // characters of a value in the table

function shown(token: string, type: string, calendar: Calendar | undefined): string {
  const text = plain(
    token.length > 8 * shownMax && token.startsWith('"') ? `${token.slice(0, shownMax).replace(/\\[^]?[^]{0,4}$/, "")}…"` : token,
  );
  if (type === "TIMESTAMP") {
    const ms = millis(text);
    if (ms !== undefined) return labelIn(calendar, text) ?? `${day(ms)} ${clock(ms)}${finerDigits(text)}`;
  }
  return (text.length > shownMax ? `${text.slice(0, shownMax)}…` : text).replace(/\r?\n/g, " ↵ ");
}

const zoneOf = (column: Column, calendar: Calendar | undefined) => (calendar ? (column.time_zone ?? "") : zoneName());

// In characters, by the first rows.
function widths(columns: Column[], rows: string[], calendars: (Calendar | undefined)[]): number[] {
  const out = columns.map((c, i) => c.name.length + 2 + (c.type === "TIMESTAMP" ? zoneOf(c, calendars[i]).length + 1 : 0));
  for (const row of rows.slice(0, 200))
    cells(row).forEach((v, i) => (out[i] = Math.max(out[i] ?? 4, shown(v, columns[i]?.type ?? "", calendars[i]).length + 1)));
  return out.map((n) => Math.min(Math.max(n, 6), 48));
}

export function Grid({ columns, rows }: { columns: Column[]; rows: string[] }) {
  const box = useRef<HTMLDivElement>(null);
  const top = useSignal(0);
  const height = useSignal(440);
  const active = useSignal(0);
  const open = useSignal<number | undefined>(undefined);
  const wide = useRef<{ key: string; all: number[] }>({ key: "", all: [] });
  const numeric = rows.length > 0 ? cells(rows[0]!).map(isNumber) : [];
  const calendars = useMemo(() => calendarsOf(columns, rows.slice(0, 200).map(cells)), [columns, rows]);
  const key = `${columns.map((c, i) => `${c.name} ${calendars[i]?.unit} ${c.time_zone}`).join()} ${Math.min(rows.length, 200)} ${zoneName()}`;
  if (wide.current.key !== key) wide.current = { key, all: widths(columns, rows, calendars) };
  useEffect(() => {
    const watch = new ResizeObserver(() => (height.value = box.current?.clientHeight ?? 440));
    watch.observe(box.current!);
    return () => watch.disconnect();
  }, []);
  useLayoutEffect(() => {
    if (active.peek() >= rows.length) active.value = 0;
  }, [rows.length]);
  const first = Math.max(0, Math.min(Math.floor(top.value / rowHeight) - spare, rows.length - 1));
  const last = Math.min(rows.length, first + Math.ceil(height.value / rowHeight) + 2 * spare);
  const tabbable = active.value >= first && active.value < last ? active.value : first;
  const move = (to: number) => {
    const next = Math.min(Math.max(to, 0), rows.length - 1);
    active.value = next;
    const b = box.current!;
    const y = next * rowHeight;
    if (y < b.scrollTop) b.scrollTop = y;
    else if (y + 2 * rowHeight > b.scrollTop + b.clientHeight) b.scrollTop = y + 2 * rowHeight - b.clientHeight;
    top.value = b.scrollTop;
    requestAnimationFrame(() => b.querySelector<HTMLElement>(`[data-row="${next}"]`)?.focus({ preventScroll: true }));
  };
  const keys = (e: KeyboardEvent) => {
    const page = Math.max(1, Math.floor(height.value / rowHeight) - 2);
    const step = { ArrowDown: 1, ArrowUp: -1, j: 1, k: -1, PageDown: page, PageUp: -page, Home: -rows.length, End: rows.length }[e.key];
    if (step === undefined || e.ctrlKey || e.metaKey || e.altKey) return;
    e.preventDefault();
    move(active.value + step);
  };
  return (
    <>
      <div
        class="grid-box scroll-x"
        ref={box}
        tabIndex={0}
        role="region"
        aria-label="Rows of the result"
        style={{ height: `${Math.min(rows.length + 1, 17) * rowHeight + 14}px` }}
        onScroll={() => (top.value = box.current!.scrollTop)}
      >
        <table class="grid-table" aria-rowcount={rows.length + 1}>
          <colgroup>
            <col style={{ width: `${String(rows.length).length + 3}ch` }} />
            {wide.current.all.map((n, i) => (
              <col key={i} style={{ width: `${n + 2}ch` }} />
            ))}
            <col />
          </colgroup>
          <thead>
            <tr>
              <th scope="col">
                <span class="offscreen">Row</span>
              </th>
              {columns.map((c, i) => (
                <th key={i} scope="col" class={numeric[i] ? "right" : undefined} title={c.declared ?? (c.type || undefined)}>
                  {c.name} {c.type === "TIMESTAMP" && <small>{zoneOf(c, calendars[i])}</small>}
                </th>
              ))}
              <td />
            </tr>
          </thead>
          <tbody onKeyDown={keys}>
            {first > 0 && (
              <tr aria-hidden="true" style={{ height: `${first * rowHeight}px` }}>
                <td colSpan={columns.length + 2} />
              </tr>
            )}
            {rows.slice(first, last).map((row, i) => {
              const n = first + i;
              return (
                <tr key={n} aria-rowindex={n + 2} class={n === active.value ? "active" : undefined}>
                  <th scope="row">
                    <button
                      type="button"
                      data-row={n}
                      tabIndex={n === tabbable ? 0 : -1}
                      aria-label={`Row ${n + 1}, open`}
                      onFocus={() => (active.value = n)}
                      onClick={() => (open.value = n)}
                    >
                      {n + 1}
                    </button>
                  </th>
                  {cells(row).map((token, c) => {
                    const text = shown(token, columns[c]?.type ?? "", calendars[c]);
                    return (
                      <td
                        key={c}
                        class={token === "null" ? "null" : isNumber(token) ? "right" : undefined}
                        title={text.length > 24 ? text : undefined}
                      >
                        {token === "null" ? "NULL" : text}
                      </td>
                    );
                  })}
                  <td />
                </tr>
              );
            })}
            {last < rows.length && (
              <tr aria-hidden="true" style={{ height: `${(rows.length - last) * rowHeight}px` }}>
                <td colSpan={columns.length + 2} />
              </tr>
            )}
          </tbody>
        </table>
      </div>
      {open.value !== undefined && rows[open.value] !== undefined && (
        <Dialog title={`Row ${open.value + 1}`} onClose={() => (open.value = undefined)} class="row-dialog">
          <dl class="row-values" tabIndex={0}>
            {cells(rows[open.value]!).map((token, i) => (
              <div key={i}>
                <dt>
                  {columns[i]?.name} <small class="dim">{(columns[i]?.declared ?? columns[i]?.type)?.toLowerCase()}</small>
                </dt>
                <dd>
                  <pre class={token === "null" ? "null" : undefined}>
                    {token === "null" ? "NULL" : /^[{[]/.test(token) ? pretty(token) : plain(token)}
                  </pre>
                  {token !== "null" && <Copy text={plain(token)} />}
                </dd>
              </div>
            ))}
          </dl>
        </Dialog>
      )}
    </>
  );
}
