// One tile: its query, when it runs again, and what it shows when the data is missing, old or cannot be read.
import { type Signal, useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { labelIn, wallLabel } from "../base/calendar.ts";
import * as f from "../base/format.ts";
import { plain } from "../base/json.ts";
import { visible } from "../base/prefs.ts";
import type { Column } from "../base/schema.ts";
import { node, type Resource, useResource } from "../server/api.ts";
import { listen, socketBlocked, type Subscription } from "../server/live.ts";
import { serverNow } from "../server/views.ts";
import { AnswerReader, apart, cells, isNumber } from "../sql/answer.ts";
import { draw, type Picked, quietAfterMs, rolesOf } from "../sql/drawing.ts";
import { Figure, type History } from "../sql/figure.tsx";
import { calendarsOf } from "../sql/shape.ts";
import { isAtLimit, type Traits, traitsOf } from "../sql/traits.ts";
import { Icon } from "../ui/icons.tsx";
import { Time } from "../ui/values.tsx";
import { fillGrid } from "./grid.ts";
import type { Tile } from "./model.ts";

export interface Answer {
  columns: Column[];
  rows: string[];
  truncated: boolean;
  unhealthy?: string | undefined; // why the rows are not current
  warnings?: string[];
  tookMs: number;
}

export function answerIn(response: string): Answer {
  const answer: Answer = { columns: [], rows: [], truncated: false, tookMs: 0 };
  const reader = new AnswerReader(answer.rows, (head) => (answer.columns = apart(head)));
  reader.take(response, true);
  return {
    ...answer,
    truncated: reader.end?.truncated ?? false,
    warnings: reader.end?.warnings,
    unhealthy: reader.end?.health && reader.end.warnings?.[0],
  };
}

// What needs the tile's SQL and a key. A shared link and an embedded dashboard have none of it.
export interface Exploring {
  history?: (column: number, abort: AbortSignal) => Promise<History | undefined>;
  zoom?: (from: number, to: number) => void;
  pick?: (timeColumn: string | undefined) => ((picked: Picked) => void) | undefined;
  menu?: (answer: Answer | undefined) => ComponentChildren;
}

const tableRowsMax = 50;

// Reloads `result` when one of `views` changes. A subscription only has to say that something changed, so it takes one
// row and is then made anew, which skips the other rows. Reloading after `subscribed` misses no change.
function useChanges(views: string[], result: Resource<Answer>) {
  useEffect(() => {
    let held: Subscription[] = [];
    let timer: ReturnType<typeof setTimeout> | undefined;
    const reload = () => visible.peek() && result.reload();
    const subscribe = () => {
      timer = undefined;
      if (result.loading.peek() && held.length > 0) return later(50);
      const before = held;
      held = views.map((view) =>
        listen(
          { topic: `views/${view}`, from: "end" },
          { subscribed: reload, health: reload, rows: changed, resync: changed, end: () => later(5000) },
          1,
        ),
      );
      before.forEach((s) => s.close());
    };
    // Before the first result `ms` is far below zero, which setTimeout would wrap around to days.
    const later = (ms: number) => void (timer ??= setTimeout(subscribe, Math.max(0, ms)));
    // A slow query takes at most a quarter of the time.
    const pause = () => (result.error.peek() ? 5000 : Math.max(400, 3 * (result.data.peek()?.tookMs ?? 0)));
    const changed = () => later(result.error.peek() ? pause() : result.at.peek() + pause() - Date.now());
    subscribe();
    return () => {
      clearTimeout(timer);
      held.forEach((s) => s.close());
    };
  }, [views.join()]);
}

// The time, to the second, while the tab is visible.
export function useNow() {
  const now = useSignal(Date.now());
  useEffect(() => {
    const timer = setInterval(() => visible.peek() && (now.value = Date.now()), 1000);
    return () => clearInterval(timer);
  }, []);
  return now;
}

export function Board({ columns, isEditing, children }: { columns: number; isEditing?: boolean; children: ComponentChildren }) {
  const board = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const fill = () => fillGrid(board.current!);
    fill();
    addEventListener("resize", fill);
    return () => removeEventListener("resize", fill);
  });
  return (
    <div ref={board} class={`board ${isEditing ? "editing" : ""}`} style={{ "--columns": columns }}>
      {children}
    </div>
  );
}

// `run` gives the text of the query's response. `views`: those that the query reads. `polls`: there is no WebSocket to
// tell of their changes. `now` ticks, so that a tile turns stale by itself.
export function TileBox({
  tile,
  traits: given,
  run,
  views,
  polls,
  columns,
  now,
  isPast,
  span,
  ignored,
  exploring = {},
  tools,
}: {
  tile: Tile;
  traits?: Traits; // of a tile whose SQL is hidden
  run: (abort: AbortSignal) => Promise<string>;
  views: string[];
  polls: boolean;
  columns: number;
  now: Signal<number>;
  isPast: boolean; // its time range has a fixed end
  span?: () => [from: number, to: number]; // its time range
  ignored: string[]; // the viewer's choices that it does not follow
  exploring?: Exploring;
  tools?: ComponentChildren; // of edit mode
}) {
  const display = tile.display ?? {};
  const traits = useMemo(() => given ?? traitsOf(tile.sql), [given, tile.sql]);
  const refreshMs = f.durationMs(display.refresh ?? "10s") ?? 10_000;
  const emptySince = useRef<number | undefined>(undefined);
  const result = useResource<Answer>(
    async (abort) => {
      const began = performance.now();
      const answer = answerIn(await run(abort));
      const hasValue = answer.rows.some((row) => cells(row).some((value) => value !== "null"));
      emptySince.current = hasValue ? undefined : (emptySince.current ?? Date.now());
      return { ...answer, tookMs: performance.now() - began };
    },
    (last) =>
      views.length > 0 && (polls || socketBlocked.peek()) ? Math.min(refreshMs, Math.max(700, 3 * (last?.tookMs ?? 0))) : refreshMs,
  );
  useChanges(polls ? [] : views, result);

  const [answer, error] = [result.data.value, result.error.value];
  const [drawn, column] = useMemo(() => {
    if (!answer || display.chart === "table") return [];
    const roles = rolesOf(answer.columns, answer.rows, display);
    const passed = span?.().map((ms, i) => Math.min(ms + i, serverNow())) as [number, number] | undefined; // `to` is inclusive
    const asked = { traits, truncated: answer.truncated, span: answer.unhealthy ? undefined : passed };
    return roles.y.length === 0
      ? []
      : ([draw(answer.columns, answer.rows, roles, display, (exploring.pick ? 7 : 8) * (tile.height ?? 1), asked), roles.y[0]] as const);
  }, [answer]);
  const numberAt = useSignal<number | undefined>(undefined);
  numberAt.value = drawn?.kind === "number" ? column : undefined;
  const history = useResource(
    (abort) => (numberAt.value === undefined ? undefined : exploring.history?.(numberAt.value, abort)),
    Math.max(refreshMs, 30_000),
  );
  const isCompact = display.chart === "number" || drawn?.kind === "number";
  const since = (ms: number) => f.shortTime(Math.floor(ms / 1000) * 1000);
  const isOffline = error?.status === 0 || node.value.state === "down";
  const isOverdue = now.value - result.at.value > 2 * refreshMs + 15_000;
  // A series is stale when three of its steps have passed without a row.
  const end = drawn?.kind === "series" && drawn.times.length > 2 && !drawn.isCut ? drawn.lastRowAt + drawn.stepMs : undefined;
  const hasEnded = !isPast && drawn?.kind === "series" && end !== undefined && serverNow() - end > quietAfterMs(drawn.stepMs) + refreshMs;
  const [state, note] =
    error && !isOffline
      ? ["failed", answer ? `Failed; showing the result of ${since(result.at.value)}: ${error.detail}` : `Failed: ${error.detail}`]
      : !answer
        ? ["loading", isOffline ? "The server is not responding." : ""]
        : isOffline || isOverdue
          ? ["old", `Not updated since ${since(result.at.value)}`]
          : answer.unhealthy
            ? ["old", answer.unhealthy]
            : hasEnded
              ? ["quiet", `No new data since ${drawn.calendar ? wallLabel(drawn.lastRowAt, drawn.calendar.unit) : since(end)}`]
              : drawn?.kind === "series" && answer.truncated
                ? ["old", "The result is too large, so the chart lacks some of its rows."]
                : ["fresh", ""];
  const left =
    drawn?.kind === "bars" || (drawn?.kind === "series" && drawn.lines.at(-1)?.color !== 0)
      ? drawn.left
      : drawn
        ? 0
        : (answer?.rows.length ?? 0) - tableRowsMax;
  // The size of an automatic bucket changes with the range, and so does what a column counts.
  const bucket =
    drawn?.kind === "series" && drawn.addsUp && (span || traits.has_auto_bucket) && drawn.stepMs < 28 * 86_400_000 && drawn.stepMs;
  const box = useRef<HTMLElement>(null);
  useLayoutEffect(() => fillGrid(box.current!.parentElement!), [isCompact, state === "failed"]); // both change its size
  return (
    <section
      ref={box}
      class={`board-tile ${isCompact ? "compact" : ""}`}
      data-state={state}
      aria-label={tile.title}
      style={{ "--width": Math.min(tile.width ?? 1, columns), "--height": (tile.height ?? 1) * (isCompact ? 1 : 2) }}
    >
      <header>
        <h2 title={tile.title}>{tile.title}</h2>
        {answer?.truncated ? (
          <span class="dim">first {f.full(answer.rows.length, "rows")}</span>
        ) : (
          left > 0 && (
            <span class="dim">
              {isAtLimit(traits, answer?.rows.length ?? 0) && "at least "}
              {f.full(left)} more
            </span>
          )
        )}
        {bucket && <span class="dim">per {f.period(bucket).replace(/^1 /, "")}</span>}
        {tools || exploring.menu?.(answer)}
      </header>
      <div class="board-body">
        {!answer ? (
          state === "loading" && !note && <div class="bone" />
        ) : emptySince.current !== undefined ? (
          <p class="board-empty">No rows {isPast ? "in this time range" : `since ${since(emptySince.current)}`}</p>
        ) : drawn ? (
          <Figure
            drawn={drawn}
            display={display}
            title={tile.title}
            height="fill"
            history={history.error.value ? undefined : history.data.value}
            span={span?.()}
            zoom={exploring.zoom}
            pick={exploring.pick?.(drawn.kind === "series" ? drawn.timeColumn : undefined)}
          />
        ) : (
          <Table answer={answer} name={tile.title} />
        )}
      </div>
      {traits.counts_whole_windows && <p class="board-ignores">Counts whole windows</p>}
      {ignored.length > 0 && <p class="board-ignores">Ignores {ignored.join(" and ")}</p>}
      {note && (
        <p class="board-note" title={note}>
          <Icon name={state === "failed" || note === answer?.unhealthy ? "warn" : "clock"} /> {note}
        </p>
      )}
    </section>
  );
}

export function Table({ answer: { columns, rows }, name }: { answer: Answer; name: string }) {
  const read = rows.slice(0, tableRowsMax).map(cells);
  const calendars = calendarsOf(columns, read);
  const side = (c: number) => (read.some((row) => isNumber(row[c]!)) ? "right num" : "");
  return (
    <div class="board-table" tabIndex={0} role="region" aria-label={`Rows of ${name}`}>
      <table class="table">
        <thead>
          <tr>
            {columns.map((column, c) => (
              <th key={c} class={side(c)}>
                {column.name}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {read.map((row, r) => (
            <tr key={r}>
              {row.map((v, c) => (
                <td key={c} class={side(c)}>
                  {v === "null"
                    ? "–"
                    : columns[c]!.type === "TIMESTAMP"
                      ? (labelIn(calendars[c], plain(v)) ?? <Time at={plain(v)} short />)
                      : isNumber(v) && v.includes(".")
                        ? f.amount(v)[0]
                        : plain(v)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
