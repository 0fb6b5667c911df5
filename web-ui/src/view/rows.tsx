// The rows of a view: a page of them, made anew when the server tells of changes.
import { useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { type Calendar, labelIn } from "../base/calendar.ts";
import * as f from "../base/format.ts";
import { plain } from "../base/json.ts";
import { useKeys } from "../base/keys.ts";
import { visible } from "../base/prefs.ts";
import { Link, query, setQuery, windowPath } from "../base/router.tsx";
import { ident, quote, tokens, useResource } from "../server/api.ts";
import { linkState, listen } from "../server/live.ts";
import { may } from "../server/me.ts";
import { type Definition, hasFixedWindows, isKey, type Standing } from "../server/views.ts";
import { calendarsOf } from "../sql/shape.ts";
import { Icon } from "../ui/icons.tsx";
import { Empty, Shown } from "../ui/states.tsx";
import { Status, Time, unseen, Wide } from "../ui/values.tsx";
import { ViewChart } from "./chart.tsx";
import { type Cell as EditedCell, EditRow } from "./edit-row.tsx";
import { OneWindow } from "./windows.tsx";

const pageSize = 50;
const isNumber = (type: string) => type === "INTEGER" || type === "REAL";

interface Page {
  columns: { name: string; type: string; declared?: string }[];
  rows: string[][]; // each value as it came
  more: boolean;
  offset: number;
  windowed: boolean; // the newest windows come first
}

const pageNow = () => Math.max(1, Number(query.value.get("page")) || 1);

// The table shows the count of a sketch, whose bytes say nothing. A rollup names window_start without having that column.
async function selectOf({ view }: Standing, d: Definition, signal: AbortSignal) {
  const windowed = view.kind !== "table" && (/\bwindow_start\b/i.test(d.statement) || d.statement === "");
  if (d.sketches.size === 0 && (!windowed || view.windows)) return { items: "*", windowed };
  const names = (await tokens(`SELECT * FROM ${ident(view.name)} LIMIT 0`, { signal })).columns.map((c) => c.name);
  return {
    items: names.map((name) => (d.sketches.has(name) ? `hll_count(${ident(name)}) AS ${ident(name)}` : ident(name))).join(", "),
    windowed: windowed && names.includes("window_start"),
  };
}

export function Rows({ s, d }: { s: Standing; d: Definition }) {
  const name = s.view.name;
  const paused = useSignal(false);
  const changed = useSignal(0); // rows that changed since what is shown was read
  const heard = useSignal(0);
  const ended = useSignal("");
  const isSubscribed = useSignal(false);
  const asked = useSignal(0);
  const lives = useSignal(0);
  const edited = useSignal<EditedCell[] | undefined>(undefined); // a copy, because the rows below the dialog stay live
  const edit =
    s.view.kind === "table" && s.view.stream === name && may("write") ? (cells: EditedCell[]) => (edited.value = cells) : undefined;
  const page = useResource(async (abort): Promise<Page> => {
    asked.value;
    const q = query.value;
    const where = q.get("window")
      ? ` WHERE window_start = ${quote(q.get("window")!)}`
      : q.get("until")
        ? ` WHERE window_start <= ${quote(q.get("until")!)}`
        : "";
    const offset = pageSize * (pageNow() - 1);
    changed.value = 0;
    const { items, windowed } = await selectOf(s, d, abort);
    const a = await tokens(
      `SELECT ${items} FROM ${ident(name)}${where}${windowed ? " ORDER BY window_start DESC" : ""} LIMIT ${pageSize + 1} OFFSET ${offset}`,
      { signal: abort },
    );
    return { columns: a.columns, rows: a.rows.slice(0, pageSize), more: a.rows.length > pageSize, offset, windowed };
  });
  // What is known of the view is new: it has been made anew, or the server has room again.
  useEffect(() => {
    if (ended.peek()) lives.value++;
  }, [s]);
  useEffect(() => {
    const credit = 1000;
    let used = 0;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const show = () => {
      timer ??= setTimeout(() => {
        timer = undefined;
        if (!visible.peek()) return; // the socket that opens when the tab is seen again begins with again()
        if (!paused.peek() && changed.peek() > 0) {
          if (page.loading.peek()) show();
          else asked.value++;
        }
        // What was read covers all that was heard: so many may come again.
        if (used > 0) sub.credit(used);
        used = 0;
      }, 1000);
    };
    const again = () => {
      ended.value = "";
      isSubscribed.value = true;
      changed.value++;
      show();
    };
    const sub = listen(
      { topic: `views/${name}`, from: "end" },
      {
        subscribed: again, // changes are told from here on: what came since the rows were read is not
        rows: (list) => {
          used += list.length;
          changed.value += list.length;
          heard.value += list.length;
          show();
        },
        resync: again,
        end: (code, detail) => (ended.value = detail || code),
      },
      credit,
    );
    const resumed = paused.subscribe((is) => {
      if (!is) show();
    });
    return () => {
      sub.close();
      resumed();
      clearTimeout(timer);
    };
  }, [lives.value]);
  const toggle = () => (paused.value = !paused.value);
  useKeys([
    { keys: "Space", about: "pause or resume", run: toggle },
    { keys: "l", about: "live", run: () => (paused.value = false) },
  ]);
  const window = query.value.get("window");
  const at = pageNow();
  return (
    <>
      {window ? (
        <OneWindow key={window} s={s} start={window} />
      ) : (
        d.measures.size > 0 && <ViewChart key={d.statement} s={s} d={d} tick={asked} />
      )}
      <section class="panel">
        <div class="panel-head">
          <h2>{window ? "Rows of this window" : page.data.value?.windowed ? "Rows, newest windows first" : "Rows"}</h2>
          <span class="changing" role="status">
            {ended.value ? (
              <Status tone="err">{ended.value}</Status>
            ) : paused.value ? (
              <Status tone="warn">paused, {f.full(changed.value, "row changes")} behind</Status>
            ) : linkState.value === "away" ? (
              <Status tone="warn">connection lost, reconnecting</Status>
            ) : isSubscribed.value ? (
              <Status tone="ok">live</Status>
            ) : (
              <Status tone="off">connecting</Status>
            )}
          </span>
          <span class="dim num" title="Row changes since this was opened">
            {f.withUnit(heard.value, "changes")}
          </span>
          <span class="spring" />
          <button type="button" class="button small" aria-pressed={paused.value} onClick={toggle}>
            <Icon name={paused.value ? "play" : "pause"} /> {paused.value ? "Resume" : "Pause"}
          </button>
        </div>
        <Shown of={page} what="The query">
          {(p) =>
            p.rows.length === 0 ? (
              <Empty title={window ? "This window has no row" : "There is no row yet"} icon="views" />
            ) : (
              <RowTable p={p} d={d} name={name} linksWindows={hasFixedWindows(s.view)} edit={edit} />
            )
          }
        </Shown>
        {page.data.value && (at > 1 || page.data.value.more) && (
          <div class="panel-head">
            <button
              type="button"
              class="button small"
              disabled={at === 1}
              onClick={() =>
                setQuery({
                  page: at === 2 ? undefined : String(at - 1),
                  until: at === 2 ? undefined : (query.value.get("until") ?? undefined),
                })
              }
            >
              <Icon name="left" /> Newer
            </button>
            <span class="dim num">
              rows {f.full(page.data.value.offset + 1)} to {f.full(page.data.value.offset + page.data.value.rows.length)}
            </span>
            <button
              type="button"
              class="button small"
              disabled={!page.data.value.more}
              onClick={() =>
                setQuery({ page: String(at + 1), until: window ? undefined : (query.value.get("until") ?? topOf(page.data.value!)) })
              }
            >
              Older <Icon name="right" />
            </button>
          </div>
        )}
      </section>
      {edited.value && <EditRow table={name} cells={edited.value} done={() => asked.value++} close={() => (edited.value = undefined)} />}
    </>
  );
}

const topOf = (p: Page) => {
  const i = p.columns.findIndex((c) => c.name === "window_start");
  return i < 0 ? undefined : plain(p.rows[0]![i]!);
};

function Cell({ token, type, calendar }: { token: string; type: string; calendar: Calendar | undefined }) {
  if (token === "null") return <span class="dim">NULL</span>;
  const text = plain(token);
  if (type.startsWith("TIMESTAMP")) return <>{labelIn(calendar, text) ?? <Time at={text} short />}</>;
  if (type === "REAL" && /\.\d{4,}$/.test(text)) return <span title={text}>{Number(text).toFixed(3)}</span>;
  return <>{type === "INTEGER" ? f.full(text) : text}</>;
}

function EditButton({ p, d, row, edit }: { p: Page; d: Definition; row: string[]; edit: (cells: EditedCell[]) => void }) {
  const cells = p.columns.map((c, i) => ({ name: c.name, type: c.declared ?? c.type, isKey: isKey(d, c.name), token: row[i]! }));
  const key = cells.filter((cell) => cell.isKey).map((cell) => plain(cell.token));
  return key.length === 0 ? null : (
    <button type="button" class="button small quiet" aria-label={`Edit row ${key.join(", ")}`} onClick={() => edit(cells)}>
      Edit
    </button>
  );
}

function RowTable({
  p,
  d,
  name,
  linksWindows,
  edit,
}: {
  p: Page;
  d: Definition;
  name: string;
  linksWindows: boolean;
  edit?: (cells: EditedCell[]) => void;
}) {
  const before = useRef<Set<string> | undefined>(undefined);
  const shown = p.rows.map((r) => r.join());
  const calendars = calendarsOf(p.columns, p.rows);
  const fresh = before.current ? shown.map((t) => !before.current!.has(t)) : [];
  useEffect(() => {
    before.current = new Set(shown);
  }, [p]);
  return (
    <Wide name="Rows">
      <table class="table live-rows">
        <thead>
          <tr>
            {edit && unseen("Edit")}
            {p.columns.map((c, i) => (
              <th key={c.name} class={isNumber(c.type) ? "right" : ""} title={c.declared ?? c.type}>
                {c.name}
                {c.type === "TIMESTAMP" && !calendars[i] && ` (${f.zoneName()})`}
                {isKey(d, c.name) && <span class="dim"> (key)</span>}
                {d.sketches.has(c.name) && <span class="dim"> (unique count)</span>}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {p.rows.map((row, i) => (
            <tr key={i} class={fresh[i] ? "fresh" : ""}>
              {edit && (
                <td class="row-action">
                  <EditButton p={p} d={d} row={row} edit={edit} />
                </td>
              )}
              {row.map((v, c) => {
                const column = p.columns[c]!;
                const inner = <Cell token={v} type={column.declared ?? column.type} calendar={calendars[c]} />;
                return (
                  <td key={c} class={isNumber(column.type) ? "right" : ""}>
                    {linksWindows && column.name === "window_start" && v !== "null" ? (
                      <Link to={windowPath(name, plain(v))}>{inner}</Link>
                    ) : (
                      inner
                    )}
                  </td>
                );
              })}
            </tr>
          ))}
        </tbody>
      </table>
    </Wide>
  );
}
