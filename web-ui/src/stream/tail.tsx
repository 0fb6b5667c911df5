// The list of events, newest first: stored ones from SQL, and among them by time those that the socket brings. All go into a
// ring. At most four times a second, what is in sight is put into rows that are reused: about 40, whatever the rate.
// A pause freezes the view, never the buffer. The chosen event unfolds below its row, or on top if the list does not have it.
import { batch, type Signal, useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { count, full, zoneName } from "../base/format.ts";
import { useKeys } from "../base/keys.ts";
import { place, visible, zone } from "../base/prefs.ts";
import { say } from "../base/say.ts";
import { fillCells, type Layout, makeCells, tracksOf } from "../events/cells.ts";
import type { Field } from "../events/fields.ts";
import { oldestFirst, type Part, setSort, type Sort } from "../events/scope.ts";
import { computeValues, idOf, lacksValues, type ListEvent, loadStored, pageEvents } from "../events/stored.ts";
import { get, type Problem } from "../server/api.ts";
import { linkState, listen, type LiveEvent, type Subscription } from "../server/live.ts";
import { serverNow } from "../server/views.ts";
import { Icon } from "../ui/icons.tsx";
import { byTime, Ring } from "./ring.ts";

const paintEveryMs = 250;
const pointer = "the pointer rests on the list";
const kept = 50_000;
const charsKept = 64 << 20;
const credit = 20_000;
const tickMs = 500;
const retryMs = 2000;
const quietMs = 60_000; // without an event for this long, the list no longer calls itself live
const awayMs = 15_000; // hidden for longer: the tail goes on at the end and says what it passed over

interface Asked {
  stream: string;
  relation: string; // its name in SQL
  hasEventTime: boolean; // otherwise the list shows the arrival
  sort: Sort | undefined;
  parts: Part[]; // the stored events
  where: string; // the same conditions, for those that come
  isLive: boolean; // the time range has no end, and the newest come first
  from: string | undefined; // instead of the stored events, the log from here: end, beginning, a time of arrival, a cursor
}

// The offsets that the list has got, as a condition, while it reads the log from a place. SQL cannot name a cursor.
export const listed: { sql?: () => string } = {};

export interface TailProps {
  asked: Asked;
  isFiltered: boolean;
  chosen: string | undefined; // "partition/offset"
  unfolded: ComponentChildren; // what is shown of that event
  layout: Layout;
  heading: Field | "columns" | undefined; // the one whose popover is open
  tools: ComponentChildren; // at the right of the head
  children: ComponentChildren; // the popover
  onHeading: (of: Field | "columns", left: number) => void;
  onOpen: (event: ListEvent) => void;
}

interface Facts {
  received: number;
  skipped: number; // taken by retention before they came here
  passed: number; // came while the tab was hidden
  rate: number;
  atEnd: boolean;
  isQuiet: boolean; // no event has arrived lately, and the newest one is old
  pending: number; // came since the pause
  forgotten: number;
  older: "none" | "more" | "loading" | "no room"; // stored events below the last row
  ended: string;
  failed: boolean; // it ended for a fault, not because all was read
}
const nothing: Facts = {
  received: 0,
  skipped: 0,
  passed: 0,
  rate: 0,
  atEnd: false,
  isQuiet: true,
  pending: 0,
  forgotten: 0,
  older: "none",
  ended: "",
  failed: false,
};

// Of an end before the first event. Who leaves out the quotes of a text has named a column.
function whyNothing({ ended, failed }: Facts) {
  const name = /no such column: ([^;]+)/.exec(ended)?.[1];
  return name
    ? `The stream has no column ${name}. If it is a text, put it in single quotes: '${name}'`
    : failed
      ? "Nothing was read."
      : "No events found in this time range.";
}

interface Row {
  box: HTMLElement;
  cells: HTMLElement[];
  index: number;
  isStale?: boolean; // to be drawn again; until then a click still means the event at `index`
}

export function Tail({ asked, isFiltered, chosen, unfolded, layout, heading, tools, children, onHeading, onOpen }: TailProps) {
  const facts = useSignal<Facts>(nothing);
  const paused = useSignal(false);
  const why = useSignal("");
  const tries = useSignal(0);
  const box = useRef<HTMLDivElement>(null);
  const space = useRef<HTMLDivElement>(null);
  const fold = useRef<HTMLDivElement>(null);
  const engine = useRef<Engine | undefined>(undefined);
  const open = useRef(onOpen);
  open.current = onOpen;

  useEffect(() => {
    const e = new Engine(box.current!, space.current!, fold.current!, asked, layout, facts, paused, why, (event) => open.current(event));
    engine.current = e;
    e.choose(chosen);
    listed.sql = asked.from === undefined ? undefined : () => e.offsetsSql();
    return () => {
      listed.sql = undefined;
      e.close();
      engine.current = undefined;
    };
  }, [JSON.stringify(asked), tries.value]);
  useEffect(() => engine.current?.choose(chosen), [chosen]);
  useEffect(() => engine.current?.arrange(layout), [layout]);
  useEffect(() => engine.current?.repaint(), [zone.value, place.value]);

  const toggle = () => engine.current?.pause(!paused.value || why.value === pointer, "by you");
  useKeys([
    { keys: "Space", about: "pause or resume", run: toggle },
    { keys: "l", about: "live", run: () => engine.current?.pause(false, "") },
    { keys: "j", about: "the event below", run: () => engine.current?.move(-1) },
    { keys: "k", about: "the event above", run: () => engine.current?.move(1) },
    { keys: "Enter", about: "open the event", run: () => engine.current?.openCurrent() },
  ]);

  const f = facts.value;
  const state = f.ended
    ? "ended"
    : f.older === "loading" && f.received === 0
      ? "reading"
      : linkState.value !== "open"
        ? "connecting"
        : paused.value
          ? "paused"
          : f.atEnd
            ? "live"
            : "reading";
  const isWaiting = state === "live" && f.isQuiet;
  const isPinned = paused.value && why.value !== pointer;
  const headingFor = (of: Field | "columns", label: string, name = "") => (
    <button
      type="button"
      key={label}
      class={name}
      title={of === "columns" ? "Choose columns" : `Sort by ${label}, or see its top values`}
      aria-haspopup="dialog"
      aria-expanded={heading === of}
      onClick={(e) =>
        onHeading(of, e.currentTarget.getBoundingClientRect().left - e.currentTarget.closest(".tail")!.getBoundingClientRect().left)
      }
    >
      <span>{label}</span>
      {asked.sort?.sql && asked.sort.name === label ? <b>{asked.sort.isDescending ? "↓" : "↑"}</b> : <Icon name="down" size={12} />}
    </button>
  );
  return (
    <section class="panel tail" aria-label="Live events">
      <div class="panel-head">
        {f.failed ? (
          <button type="button" class="button small" onClick={() => tries.value++}>
            Try again
          </button>
        ) : (
          <button type="button" class={`button small ${isPinned ? "primary" : ""}`} onClick={toggle} disabled={f.ended !== ""}>
            <Icon name={isPinned ? "play" : "pause"} /> <span>{isPinned ? "Resume" : "Pause"}</span>
          </button>
        )}
        <span
          class={`status ${isWaiting ? "off" : state === "live" || state === "reading" ? "ok" : f.failed ? "err" : state === "ended" ? "off" : "warn"}`}
          data-state={state}
          title={state === "paused" ? `Paused: ${why.value}` : undefined}
        >
          <Icon
            name={
              state === "live" && !isWaiting
                ? "dot"
                : state === "paused"
                  ? "pause"
                  : f.failed
                    ? "cross"
                    : state === "ended"
                      ? "check"
                      : "clock"
            }
          />
          {state === "live" && (isWaiting ? "no new events" : "live")}
          {state === "reading" && "reading"}
          {state === "paused" && (f.pending > 0 ? `paused, ${count(f.pending)} new` : "paused")}
          {state === "connecting" && "connecting"}
          {state === "ended" && f.ended}
        </span>
        {asked.isLive && (
          <span class="num dim wide" hidden={f.isQuiet}>
            {f.rate < 10 ? full(Math.round(f.rate * 10) / 10) : count(Math.round(f.rate))} events/s
          </span>
        )}
        <span class="spring" />
        {tools}
      </div>
      <div class="popover-anchor">{children}</div>
      <div class="tail-table scroll-x" style={tracksOf(layout)}>
        <div class={`tail-head ${layout.shown.length === 0 ? "json" : ""}`}>
          <button
            type="button"
            class="time"
            title={`Show the ${asked.sort ? "newest" : "oldest"} first`}
            onClick={() => setSort(asked.sort ? undefined : oldestFirst)}
          >
            <span>
              {asked.hasEventTime ? "Time" : "Arrived"} {!layout.hasDays && `(${zoneName()})`}
            </span>
            {!asked.sort?.sql && <b>{asked.sort ? "↑" : "↓"}</b>}
          </button>
          {layout.shown.length === 0 ? (
            <>
              <span>Partition:offset</span>
              <span>Event</span>
            </>
          ) : (
            [
              ...layout.shown.map((c) => headingFor(c, c.name, c.kind === "number" && !c.isIdentity && !c.isLevel ? "n" : "")),
              headingFor("columns", "other fields"),
            ]
          )}
        </div>
        <div class="tail-box" ref={box}>
          <div
            class="tail-space"
            ref={space}
            role="listbox"
            tabIndex={0}
            aria-label={`Events of ${asked.stream}`}
            aria-live="off"
            aria-busy={f.received === 0}
            onKeyDown={(e) => {
              const by = { ArrowDown: -1, ArrowUp: 1, PageDown: -20, PageUp: 20 }[e.key];
              if (by !== undefined) {
                e.preventDefault();
                engine.current?.move(by);
              } else if (e.key === "Home") engine.current?.pause(false, "");
              else if (e.key === "Enter") engine.current?.openCurrent();
              else return;
              e.stopPropagation();
            }}
          />
          <div class="tail-fold" ref={fold}>
            {unfolded}
          </div>
        </div>
      </div>
      <p
        class="honesty num"
        title="Received: sent to this tab. In the list: still held by this tab. No longer in the list: the list keeps the newest, the stream has the others. Missed: deleted by RETAIN before they were read."
      >
        <span data-fact="received" hidden={f.forgotten === 0}>
          <b>{full(f.received)}</b> received
        </span>
        <span data-fact="shown">
          <b>{full(f.received - f.forgotten)}</b> in the list
        </span>
        <span data-fact="forgotten" hidden={f.forgotten === 0}>
          <b>{full(f.forgotten)}</b> no longer in the list
        </span>
        <span data-fact="skipped" class="warn-text" hidden={f.skipped === 0}>
          <b>{full(f.skipped)}</b> missed
        </span>
        {f.passed > 0 && (
          <span data-fact="passed" class="warn-text">
            <b>{full(f.passed)}</b> arrived while this tab was hidden (they are stored)
          </span>
        )}
        <span class="spring" />
        {f.older === "no room" || (f.older === "more" && f.forgotten > 0) ? (
          <span>The list is full. Narrow the time range to see older events.</span>
        ) : (
          f.older !== "none" &&
          f.received > 0 && (
            <button type="button" class="button small" aria-busy={f.older === "loading"} onClick={() => engine.current?.showOlder()}>
              Show {asked.sort ? "more" : "older"} events
            </button>
          )
        )}
      </p>
      {f.received === 0 && !chosen && (
        <p class="tail-empty dim">
          {f.ended
            ? whyNothing(f)
            : !f.atEnd
              ? "Reading."
              : isFiltered
                ? "No event matches the filter in this time range. Waiting for one that does."
                : "Waiting for the next event."}
        </p>
      )}
    </section>
  );
}

// Owns the rows and the subscription. Preact renders around it, never inside.
class Engine {
  private ring = new Ring(kept, charsKept);
  private rows: Row[] = [];
  private sub: Subscription | undefined;
  private dirty = true;
  private frame = 0;
  private total = this.ring.n; // shown up to here; behind ring.n while paused
  private top = 0; // scroll position that this set itself
  private height = 0;
  private width = 0;
  private rowPx = 24;
  private advancedAt = 0;
  private timer: ReturnType<typeof setTimeout> | undefined;
  private current = -1; // index in the ring
  private pressed = -1; // likewise, of the row on which the button went down
  private chosen: string | undefined;
  private unfolded = -1; // its index in the ring
  private foldPx = 0;
  private isRevealing = false; // the list scrolls to the unfolded event while that loads
  private f: Facts = { ...nothing };
  private last = new Map<number, number>(); // a partition's last offset
  private lastBeforeAway = new Map<number, number>(); // other gaps in offsets come from DELETE and compaction
  private firstLive = new Map<number, number>(); // a partition's first offset that the socket brought
  private lastLive = new Map<number, number>();
  private stored = new Set<string>(); // the events that SQL brought; the socket may bring them too
  private paged: { count: number; last?: ListEvent } = { count: 0 }; // where the next page of stored events begins
  private isAdvancing = false;
  private computesAt = 0; // no values are asked for before this time
  private counted = [{ at: performance.now(), n: 0 }]; // of the last seconds
  private isPast = true; // until the end of the log is reached: that comes at once
  private ticker: ReturnType<typeof setInterval>;
  private heardAt = -Infinity; // when the socket last brought a new event
  private hiddenAt = 0;
  private size: ResizeObserver;
  private stops: (() => void)[] = [];
  private gone = new AbortController();

  constructor(
    private box: HTMLElement,
    private space: HTMLElement,
    private fold: HTMLElement,
    private ask: Asked,
    private columns: Layout,
    private facts: Signal<Facts>,
    private paused: Signal<boolean>,
    private why: Signal<string>,
    private open: (event: ListEvent) => void,
  ) {
    facts.value = nothing;
    paused.value = false;
    space.textContent = "";
    this.size = new ResizeObserver(() => this.layout());
    this.size.observe(box);
    this.size.observe(fold);
    box.addEventListener("scroll", this.onScroll, { passive: true });
    box.addEventListener("wheel", this.onWheel, { passive: true });
    document.addEventListener("pointerdown", this.onPress);
    space.addEventListener("mouseup", this.onRelease);
    space.addEventListener("click", this.onClick);
    space.addEventListener("pointermove", this.onPoint);
    box.addEventListener("pointerleave", this.onLeave);
    document.addEventListener("selectionchange", this.onSelect);
    this.ticker = setInterval(() => this.tick(), tickMs);
    this.stops.push(visible.subscribe((shown) => this.onVisible(shown)));
    if (ask.from === undefined) void this.begin();
    else this.subscribe(ask.from);
    this.schedule();
  }

  // The end of the log is noted before the stored events are read, so nothing falls between them and the subscription.
  private async begin() {
    const { signal } = this.gone;
    this.f.older = "loading";
    const end = this.ask.isLive
      ? await get<{ next: string }>(`/v1/streams/${encodeURIComponent(this.ask.stream)}/events?from=end&limit=1`, {
          raw: "value",
          signal,
        }).catch(() => undefined)
      : undefined;
    await this.loadOlder();
    if (signal.aborted || this.f.failed) return;
    this.choose(this.chosen);
    this.counted = [{ at: performance.now() - tickMs, n: this.f.received }];
    this.isPast = false;
    this.f.atEnd = true;
    if (this.ask.isLive) this.subscribe(end?.next ?? "end");
    else this.f.ended = this.ask.sort ? "sorted, so new events are not added" : "the time range has an end";
    this.tick();
  }

  private async loadOlder() {
    this.f.older = "loading";
    try {
      const page = await loadStored(this.ask.parts, this.ask.sort, this.columns.computed, this.paged, this.gone.signal);
      this.paged = { count: this.paged.count + page.length, last: page.at(-1) };
      this.f.older = page.length < pageEvents ? "none" : "more";
      for (const e of page) {
        if (e.offset >= (this.firstLive.get(e.partition) ?? Infinity) || this.stored.has(idOf(e))) continue;
        if (!this.ring.unshift(e)) {
          this.f.older = "no room";
          break;
        }
        this.stored.add(idOf(e));
        this.f.received++;
        for (const c of this.counted) c.n++; // they are in no rate
      }
      if (this.firstLive.size > 0) this.order(this.ring.first);
      this.repaint();
    } catch (e) {
      if (this.gone.signal.aborted) return;
      this.f.older = "none";
      this.sub?.close();
      this.fail((e as Problem).detail ?? String(e));
    }
  }

  // The next page, with its first event in sight.
  async showOlder() {
    if (this.f.older !== "more") return;
    this.pause(true, "you asked for older events");
    const last = this.ring.first;
    await this.loadOlder();
    this.setHeight();
    this.scrollTo(this.yOf(last));
  }

  offsetsSql() {
    const range = (partition: number, first: number) =>
      `(_partition = ${partition} AND _offset BETWEEN ${first} AND ${this.lastLive.get(partition)})`;
    return [...this.firstLive].map(([partition, first]) => range(partition, first)).join(" OR ") || "false";
  }

  // The rows above the unfolded event.
  private rowsAbove() {
    return this.unfolded >= this.ring.first && this.unfolded < this.total ? this.total - this.unfolded : 0;
  }

  private yOf(index: number) {
    const row = this.total - 1 - index;
    return row * this.rowPx + (row < this.rowsAbove() ? 0 : this.foldPx);
  }

  private setHeight() {
    this.space.style.height = `${Math.max(this.total - this.ring.first, 0) * this.rowPx + this.foldPx}px`;
  }

  private fail(why: string) {
    this.f.ended = why;
    this.f.failed = true;
    this.facts.value = { ...this.f };
  }

  close() {
    this.gone.abort();
    this.sub?.close();
    cancelAnimationFrame(this.frame);
    clearInterval(this.ticker);
    clearTimeout(this.timer);
    this.size.disconnect();
    this.box.removeEventListener("scroll", this.onScroll);
    this.box.removeEventListener("wheel", this.onWheel);
    document.removeEventListener("pointerdown", this.onPress);
    this.space.removeEventListener("mouseup", this.onRelease);
    this.space.removeEventListener("click", this.onClick);
    this.space.removeEventListener("pointermove", this.onPoint);
    this.box.removeEventListener("pointerleave", this.onLeave);
    document.removeEventListener("selectionchange", this.onSelect);
    for (const stop of this.stops) stop();
    this.ring.clear();
    this.space.textContent = "";
  }

  private subscribe(from: string) {
    this.sub = listen(
      { topic: `streams/${this.ask.stream}`, from, where: this.ask.where || undefined },
      {
        subscribed: () => {
          if (from === "end") this.f.atEnd = true;
        },
        events: (events, more) => this.hear(events, more.atEnd),
        skipped: (n) => {
          this.f.skipped += n ?? 0;
          this.last.clear(); // that gap is counted
          this.lastBeforeAway.clear();
          this.dirty = true;
        },
        end: (code, detail) => this.fail(code === "not_found" ? `there is no stream ${this.ask.stream}` : detail || code),
      },
      credit,
    );
  }

  private hear(events: LiveEvent[], atEnd: boolean) {
    let taken = 0;
    for (const e of events) {
      if (!this.firstLive.has(e.partition)) this.firstLive.set(e.partition, e.offset);
      const before = this.lastBeforeAway.get(e.partition);
      this.lastBeforeAway.delete(e.partition);
      if (this.ask.where === "" && before !== undefined && e.offset > before + 1) this.f.passed += e.offset - before - 1;
      this.last.set(e.partition, e.offset);
      this.lastLive.set(e.partition, e.offset);
      if (this.stored.delete(idOf(e))) continue;
      // During an upgrade, another shard's node may not send timestamps yet.
      if (!this.ask.hasEventTime || e.timestamp_ms === undefined) e.timestamp_ms = Date.parse(e.append_time);
      this.ring.push(e);
      taken++;
    }
    this.f.received += taken;
    if (taken > 0 && !this.isPast) this.heardAt = serverNow();
    this.f.atEnd = atEnd;
    if (atEnd && this.isPast) {
      this.isPast = false;
      this.counted = [{ at: performance.now() - tickMs, n: this.f.received }];
    }
    this.dirty = true;
    if (events.length > 0 && this.f.ended === "") this.sub?.credit(events.length);
    this.planAdvance();
  }

  private planAdvance() {
    this.timer ??= setTimeout(
      () => {
        this.timer = undefined;
        void this.advance();
      },
      this.advancedAt + paintEveryMs - performance.now(),
    );
  }

  // Shows the events that have arrived. Those that will be in sight get their computed values first, so no cell flickers.
  private async advance() {
    const end = this.ring.n;
    if (this.isAdvancing || end === this.total) return;
    this.advancedAt = performance.now();
    this.isAdvancing = true;
    if (!this.paused.peek()) await this.compute(this.ring.slice(this.total, end).sort(byTime).slice(-this.rows.length));
    this.isAdvancing = false;
    if (this.gone.signal.aborted) return;
    if (this.paused.peek()) return this.schedule();
    this.showUpTo(end);
    if (this.ring.n > end) this.planAdvance();
  }

  private showUpTo(end: number) {
    const from = this.total;
    this.total = Math.max(end, from);
    this.order(from);
    this.repaint();
  }

  // Moves the shown events from `from` on to their places in time. The selected and unfolded events stay the same.
  private order(from: number) {
    const { ring } = this;
    if (!this.ask.hasEventTime) return;
    const marks = (["current", "pressed", "unfolded"] as const).map((mark) => [mark, ring.get(this[mark])] as const);
    ring.sort(from, this.total);
    for (const [mark, e] of marks) if (e && ring.get(this[mark]) !== e) this[mark] = ring.first + ring.slice(ring.first, ring.n).indexOf(e);
  }

  // One query runs at a time. If it fails, the rows show what the events' JSON has until a later one succeeds.
  private async compute(events: ListEvent[]) {
    const lacking = events.filter((e) => lacksValues(e, this.columns.computed));
    if (lacking.length === 0 || performance.now() < this.computesAt) return;
    this.computesAt = Infinity;
    this.computesAt = await computeValues(this.ask.relation, lacking, this.columns.computed, this.gone.signal).then(
      () => 0,
      () => performance.now() + retryMs,
    );
    if (!this.gone.signal.aborted) this.repaint();
  }

  // A hidden tab has no socket; behind a short absence the subscription goes on by its cursor, and nothing is missed.
  private onVisible(shown: boolean) {
    if (!shown) {
      this.hiddenAt = Date.now();
    } else if (
      this.hiddenAt > 0 &&
      Date.now() - this.hiddenAt > awayMs &&
      (this.ask.from ?? "end") === "end" &&
      this.sub &&
      this.f.ended === ""
    ) {
      this.sub.close();
      this.lastBeforeAway = new Map(this.last);
      this.subscribe("end");
    }
  }

  pause(on: boolean, why: string) {
    if (on === this.paused.peek() && (!on || this.why.peek() !== pointer)) return;
    batch(() => {
      this.paused.value = on;
      this.why.value = why;
    });
    if (why !== pointer) say(on ? `Paused: ${why}` : "Live", false);
    if (!on) getSelection()?.removeAllRanges();
    if (!on) this.isRevealing = false;
    if (!on) void this.advance();
    this.repaint();
  }

  // To a newer event, or by less than 0 to an older one.
  move(by: number) {
    const first = this.ring.first;
    const last = this.total - 1;
    if (last < first) return;
    this.pause(true, "you chose an event");
    this.current = Math.min(Math.max(this.current < first ? last : this.current + by, first), last);
    this.showCurrent();
  }

  private showCurrent() {
    const { rowPx } = this;
    const y = this.yOf(this.current);
    if (y < this.box.scrollTop) this.scrollTo(y);
    else if (y + rowPx > this.box.scrollTop + this.box.clientHeight) this.scrollTo(y + rowPx - this.box.clientHeight);
    this.repaint();
  }

  openCurrent() {
    const e = this.ring.get(this.current);
    if (e) this.open(e);
  }

  choose(chosen: string | undefined) {
    this.chosen = chosen;
    this.unfolded = -1;
    for (let i = this.ring.first; chosen && i < this.ring.n; i++) if (idOf(this.ring.get(i)!) === chosen) this.unfolded = i;
    if (this.unfolded >= 0) {
      if (!this.paused.peek()) this.showUpTo(this.ring.n);
      this.pause(true, "you chose an event");
    }
    this.isRevealing = chosen !== undefined;
    this.layout();
  }

  arrange(columns: Layout) {
    if (columns === this.columns) return;
    this.columns = columns;
    this.rows = [];
    this.space.textContent = "";
    this.layout();
  }

  repaint() {
    for (const r of this.rows) r.isStale = true;
    this.dirty = true;
    this.schedule();
  }

  // The event of the row that it is about, or -1.
  private at(event: Event) {
    return this.rows.find((r) => r.box.contains(event.target as Node))?.index ?? -1;
  }

  private onPress = (event: Event) => {
    this.pressed = this.at(event);
  };

  // Opens the event on which the button went down, because rows may be drawn again before it is up. A browser sends no
  // click if that replaces the pressed element. A tap also ends with this event.
  private onRelease = (event: MouseEvent) => {
    if (event.button === 0) this.openAt(this.pressed);
  };

  // A screen reader clicks without a button.
  private onClick = (event: MouseEvent) => {
    if (event.detail === 0) this.openAt(this.at(event));
  };

  private openAt(index: number) {
    if (index < 0 || getSelection()?.toString()) return;
    this.pause(true, "you chose an event");
    this.current = index;
    this.showCurrent();
    this.openCurrent();
  }

  // Rows stay under a mouse. Rows that were stored before must still appear, and a finger does not rest.
  private onPoint = (event: PointerEvent) => {
    if (event.pointerType === "mouse" && !this.isPast && !this.paused.peek()) this.pause(true, pointer);
  };

  private onLeave = () => {
    if (this.why.peek() === pointer) this.pause(false, pointer);
  };

  private onSelect = () => {
    const s = getSelection();
    if (s && !s.isCollapsed && s.anchorNode && this.space.contains(s.anchorNode)) this.pause(true, "text is selected");
  };

  private onScroll = () => {
    const top = this.box.scrollTop;
    const isResize = this.box.clientHeight !== this.height; // the browser moved it, nobody scrolled
    if (Math.abs(top - this.top) > 2 && !isResize) {
      this.isRevealing = false;
      const atNewest = top < this.rowPx / 2;
      if (top > this.top && !atNewest) this.pause(true, "you scrolled down");
      else if (atNewest && this.why.peek() === "you scrolled down") this.pause(false, "");
      this.top = top;
    }
    this.dirty = true;
    this.schedule();
  };

  // While rows rush in, each frame sets the position anew: what a wheel says is heard before.
  private onWheel = (event: WheelEvent) => {
    if (event.deltaY > 0 && this.box.scrollHeight > this.box.clientHeight) this.pause(true, "you scrolled down");
  };

  private scrollTo(y: number) {
    this.top = y;
    this.box.scrollTop = y;
    this.top = this.box.scrollTop;
  }

  private layout() {
    const isResize = this.box.clientWidth !== this.width;
    this.width = this.box.clientWidth;
    this.height = this.box.clientHeight;
    this.rowPx = parseInt(getComputedStyle(this.box).getPropertyValue("--row")) || this.rowPx; // none once it has left the page
    this.foldPx = this.fold.offsetHeight;
    if (this.isRevealing) {
      this.setHeight();
      const y = this.rowsAbove() * this.rowPx;
      this.scrollTo(Math.min(Math.max(this.box.scrollTop, y + this.foldPx - this.height), y - this.rowPx));
      if (!isResize && this.box.getBoundingClientRect().top + y + this.foldPx - this.box.scrollTop > innerHeight)
        this.box.scrollIntoView({ block: "nearest" });
    }
    const wanted = Math.ceil(this.box.clientHeight / this.rowPx) + 3;
    while (this.rows.length < wanted) {
      const row = document.createElement("div");
      row.className = "tail-row";
      row.setAttribute("role", "option");
      row.setAttribute("aria-selected", "false");
      row.style.display = "none"; // until it has an event
      const cells = makeCells(this.columns);
      row.append(...cells);
      row.id = `tail-row-${this.rows.length}`;
      this.rows.push({ box: row, cells, index: -1 });
      this.space.append(row);
    }
    while (this.rows.length > wanted) this.rows.pop()!.box.remove();
    this.repaint();
  }

  private schedule() {
    if (this.frame === 0) this.frame = requestAnimationFrame(this.paint);
  }

  private paint = () => {
    this.frame = 0;
    if (!this.dirty) return;
    this.dirty = false;
    const { ring, rows, rowPx } = this;
    const live = !this.paused.peek();
    const first = Math.min(ring.first, this.total);
    this.setHeight();
    if (live && (this.foldPx === 0 || this.rowsAbove() > 0)) this.scrollTo(0);
    const foldY = this.rowsAbove() * rowPx;
    this.fold.style.top = `${foldY}px`;
    const { scrollTop } = this.box;
    const top = Math.max(0, Math.floor((scrollTop - Math.min(Math.max(scrollTop - foldY, 0), this.foldPx)) / rowPx) - 1);
    const newest = this.total - 1 - top;
    // An event keeps its row while it is in sight, even if the number of rows changes.
    const staying = new Map(
      rows.filter((row) => row.index > Math.max(newest - rows.length, -1) && row.index <= newest).map((row) => [row.index, row]),
    );
    const free = rows.filter((row) => !staying.has(row.index));
    let active = "";
    for (let index = newest; index > newest - rows.length; index--) {
      const row = staying.get(index) ?? free.shift()!;
      const e = index >= first ? ring.get(index) : undefined;
      if (!e) {
        if (row.index !== -2) row.box.style.display = "none";
        row.index = -2;
        continue;
      }
      if (row.index !== index || row.isStale) {
        fillCells(row.cells, this.columns, e);
        if (row.index < 0) row.box.style.display = "";
        const isChosen = this.chosen === idOf(e) || index === this.current;
        row.box.setAttribute("aria-selected", String(isChosen));
        row.index = index;
        row.isStale = false;
      }
      row.box.setAttribute("aria-posinset", String(this.total - index));
      row.box.setAttribute("aria-setsize", String(this.total - first));
      if (index === this.current) active = row.box.id;
      row.box.style.transform = `translateY(${this.yOf(index)}px)`;
    }
    void this.compute(rows.flatMap((row) => ring.get(row.index) ?? []));
    if (active) this.space.setAttribute("aria-activedescendant", active);
    else this.space.removeAttribute("aria-activedescendant");
  };

  private tick() {
    const now = performance.now();
    if (this.computesAt > 0 && now >= this.computesAt) {
      this.computesAt = 0;
      this.repaint();
    }
    if (this.counted.length > 10) this.counted.shift();
    const before = this.counted[0]!;
    const rate = ((this.f.received - before.n) * 1000) / (now - before.at);
    this.counted.push({ at: now, n: this.f.received });
    const isQuiet = serverNow() - Math.max(this.heardAt, this.ring.get(this.ring.n - 1)?.timestamp_ms ?? 0) > quietMs;
    const next = { ...this.f, rate, isQuiet, pending: this.paused.peek() ? this.ring.n - this.total : 0, forgotten: this.ring.forgotten };
    const old = this.facts.peek();
    if ((Object.keys(next) as (keyof Facts)[]).some((k) => next[k] !== old[k])) this.facts.value = next;
    this.f.rate = rate;
  }
}
