// Lines or windows over time. uPlot draws (loaded when the first chart is shown); a sentence, a table and the arrow keys say the
// same to who does not see it. Charts on one page share their crosshair.
import { useSignal } from "@preact/signals";
import { useEffect, useId, useLayoutEffect, useRef } from "preact/hooks";
import type uPlot from "uplot";
import { type Calendar, shownZone, wallLabel } from "../base/calendar.ts";
import { axisLabels, clock, day, minutesAhead, type Num, sideBySide, withUnit, zoneName } from "../base/format.ts";
import { useKeys } from "../base/keys.ts";
import { isDark, place, zone } from "../base/prefs.ts";
import { query, setQuery } from "../base/router.tsx";
import { Head, right } from "./values.tsx";
import { drawWindows, stackRange } from "./window-bars.ts";

export interface Line {
  label: string;
  values: (number | null)[];
  color?: number | string; // 1..8, a series token, or 0 for grey, or any token's name; by default its place
  isNamed?: boolean; // the legend names it even if it is the only one
  now?: () => number | null; // newer than the last point, where points are far apart
}

interface Props {
  title: string;
  unit: string; // as /v1/metrics/history has it
  times: number[]; // epoch ms
  lines: Line[];
  height?: number | "fill"; // "fill": as high as its box, which shows the title
  area?: boolean;
  legend?: "total" | "last"; // what the legend shows unasked, and says that it shows; by default the present
  // `times` are the starts of windows. Those from `filling` on still get events: they are hatched, and not what the legend says.
  // Those that reach beyond the `covered` time range are hatched too.
  windows?: { ends: number[]; filling: number | undefined; covered?: [from: number, end: number] };
  calendar?: Calendar; // `times` stand for days, months or years, and are those of its zone's clock
  span?: [from: number, to: number]; // the axis shows at least these times
  band?: [low: number, high: number]; // two of the lines, with a filled area between them
  shaded?: [from: number, to: number][]; // ranges with a red background, such as while an alert fired
  zoom?: (from: number, to: number) => void; // after a drag
  pick?: (index: number, line: number | undefined) => void; // after a click or Enter; no line: all of them
}

let library: Promise<typeof uPlot> | undefined;
// Asked again when the node did not answer.
const load = () =>
  (library ??= import("./plot.ts").then(
    (m) => m.uPlot,
    (e) => {
      library = undefined;
      throw e;
    },
  ));

// What a token is now: canvases take no custom properties.
function token(name: string) {
  const probe = document.createElement("i");
  probe.style.color = `var(--${name})`;
  document.body.append(probe);
  const color = getComputedStyle(probe).color;
  probe.remove();
  return color;
}

const colorOf = ({ color }: Line, i: number) =>
  typeof color === "string" ? color : color === 0 ? "line-strong" : `s${color ?? (i % 8) + 1}`;
const faint = (color: string, share: number) => color.replace("rgb(", "rgba(").replace(")", `, ${share})`);

const dashes = [[], [6, 3], [2, 3], [8, 3, 2, 3], [4, 2], [1, 2], [10, 4], [3, 3]];
// A line with a colour of its own looks the same in every chart, whatever its place.
const dashOf = ({ color }: Line, i: number) => (typeof color === "string" ? 0 : i % dashes.length);
// Steps between ticks. Half an entry is none: what is counted has whole ones.
const binary = Array.from({ length: 50 }, (_, i) => 2 ** i);
const whole = Array.from({ length: 46 }, (_, i) => [1, 2, 5][i % 3]! * 10 ** Math.floor(i / 3));
// Of time, in seconds. The library's own go from one minute to five: of four minutes on a telephone there was one tick, and
// that behind the end.
const timeSteps = [
  [1, [1, 2, 5, 10, 15, 30]],
  [60, [1, 2, 5, 10, 15, 30]],
  [3600, [1, 2, 3, 6, 12]],
  [86_400, [1, 2, 4, 7, 15, 30, 60, 90, 180, 365, 730, 1825, 3650, 18_250, 36_500]],
] as const;
const stepsOf = ({ unit, lines }: Props) =>
  /^bytes/.test(unit)
    ? binary
    : /^(entries|connections|tails)$/.test(unit) ||
        (unit === "" && lines.every((l) => l.values.every((v) => v === null || Number.isInteger(v))))
      ? whole
      : undefined;
// As wide as the longest label needs.
function axisWidth(u: uPlot, labels: string[] | null, font: string, least: number) {
  u.ctx.save();
  u.ctx.font = font;
  const widths = (labels ?? []).flatMap((label) => label.split("\n")).map((line) => u.ctx.measureText(line).width);
  u.ctx.restore();
  return Math.ceil(Math.max(least, Math.max(0, ...widths) * 1.05 + 10));
}
// Where there is more than a day, midnight says which one begins; of whole days or months nothing else would differ.
const timesText = (ticks: number[], step: number) => {
  const days = ticks.length > 0 && ticks.at(-1)! - ticks[0]! >= 86_400;
  return ticks.map((t) => {
    const time = clock(t * 1000, { withMs: false, withSeconds: step < 60 });
    if (step >= 28 * 86_400) return day(t * 1000).slice(0, 7);
    return step >= 86_400 || (days && time === "00:00") ? day(t * 1000).slice(5) : time;
  });
};
// Each tick of a calendar is at a bar or a point and has its label. As many are left out as the labels need room.
function calendarTicks(u: uPlot, props: Props, gap: number): number[] {
  const ticks: number[] = [];
  const share = gap / (u.bbox.width / devicePixelRatio),
    [low, high] = [u.scales["x"]!.min!, u.scales["x"]!.max!];
  for (const at of data(props)[0]) if (ticks.length === 0 || at - ticks.at(-1)! >= share * (high - low)) ticks.push(at);
  return ticks;
}
function calendarLabels(props: Props, ticks: number[]): string[] {
  const places = Array.from(data(props)[0]);
  return ticks.map((at) => (props.calendar && places.includes(at) ? wallLabel(props.times[places.indexOf(at)]!, props.calendar.unit) : ""));
}
// A single time stands in the middle of an hour: the library would show years behind it. Few windows leave room for ten.
function xRange({ times, windows, span }: Props, low: number, high: number): [number, number] {
  if (times.length === 0) return [low, high];
  const first = times[0]! / 1000;
  if (span) return [Math.min(first, span[0] / 1000), Math.max((windows?.ends ?? times).at(-1)!, span[1]) / 1000];
  if (!windows) return times.length === 1 ? [first - 1800, first + 1800] : [low, high];
  const end = windows.ends.at(-1)! / 1000;
  const spare = Math.max(0, 10 * (windows.ends[0]! / 1000 - first) - (end - first)) / 2;
  return [first - spare, end + spare];
}
// Points with nothing beside them: a line would not show them.
const alone: uPlot.Series.Points.Filter = (u, series) => {
  const values = u.data[series]!;
  const found: number[] = [];
  // A zero at the start gets no dot, because that would cover the axis labels.
  for (let i = 0; i < values.length; i++)
    if (values[i] != null && values[i - 1] == null && values[i + 1] == null && (i > 0 || values[i] !== 0 || values.length === 1))
      found.push(i);
  return found;
};
// The part of a stack that has this height, or the line that is within `near` of it.
function lineAt({ lines, windows }: Props, index: number, height: number, near: number): number | undefined {
  let top = 0;
  const distances = lines.map(({ values }) => {
    const value = values[index] ?? null;
    if (value === null) return Infinity;
    return !windows ? Math.abs(value - height) : height <= (top += Math.max(0, value)) ? 0 : Infinity;
  });
  const least = Math.min(...distances);
  return least <= near ? distances.indexOf(least) : undefined;
}
const isFilling = ({ times, windows }: Props, i: number) => times[i]! >= (windows?.filling ?? Infinity);
const isCut = ({ times, windows }: Props, i: number) =>
  windows?.covered !== undefined && (times[i]! < windows.covered[0] || windows.ends[i]! > windows.covered[1]);
const partialNote = (props: Props, i: number) => (isFilling(props, i) ? ", still filling" : isCut(props, i) ? ", partial" : "");
const lastOf = (values: (number | null)[]) => values.findLast((v) => v !== null) ?? null;
// What the legend says unasked: now, or the last value that is complete.
const latestOf = (props: Props, line: Line) =>
  line.now ? line.now() : props.windows ? (line.values.findLast((_, i) => !isFilling(props, i)) ?? null) : lastOf(line.values);

const unasked = (props: Props, line: Line) =>
  props.legend === "total" ? line.values.reduce<number>((sum, v) => sum + (v ?? 0), 0) : latestOf(props, line);

// A time has its day unless the whole chart is within one day of the present.
const when = ({ times, calendar }: Props, at: number) =>
  calendar
    ? wallLabel(at, calendar.unit)
    : `at ${Math.abs(Date.now() - times[0]!) < 86_400_000 ? "" : `${day(at)} `}${clock(at, { withMs: false })} ${zoneName(at)}`;

// Says what the legend's numbers are while nobody points at the chart.
function legendNote(props: Props): string {
  if (props.legend === "total") return "total";
  if (!props.windows) return props.legend === "last" ? "last value" : "";
  const at = props.times.findLast((_, i) => !isFilling(props, i));
  return at === undefined ? "" : when(props, at);
}

export function sentence(props: Props): string {
  const { title, unit, times, lines } = props;
  if (times.length === 0) return `${title}: no data yet`;
  const span = withUnit((times.at(-1)! - times[0]!) / 1000, "seconds");
  const parts = lines.map((line) => {
    const known = line.values.filter((v): v is number => v !== null);
    if (known.length === 0) return `${line.label}: no data`;
    return `${line.label} ${withUnit(Math.min(...known), unit)} to ${withUnit(Math.max(...known), unit)}, ${props.legend ?? "now"} ${withUnit(unasked(props, line), unit)}`;
  });
  return `${title}, last ${span}: ${parts.join("; ")}`;
}

export function Chart(props: Props) {
  const { title, unit, times, lines, height = 160, area = false, windows, calendar } = props;
  const fills = height === "fill";
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | undefined>(undefined);
  const tables = query.value.getAll("table");
  const asTable = !fills && tables.includes(title);
  const attempt = useSignal(0);
  const at = useSignal<number | undefined>(undefined);
  const id = useId();
  const labels = `${!windows} ${calendar?.unit} ${lines.map((l) => `${l.label} ${l.color}`).join("\n")}`;
  const theme = `${isDark()} ${zone.value} ${place.value}`;
  const steps = stepsOf(props);
  const latest = useRef(props);
  latest.current = props;

  useEffect(() => {
    if (asTable) return;
    let gone = false;
    let size: ResizeObserver | undefined;
    const lost = () => {
      if (!gone) setTimeout(() => attempt.value++, 2000);
    };
    load().then((Plot) => {
      if (gone || !box.current) return;
      const scale = fills ? Math.max(1, parseFloat(getComputedStyle(box.current).fontSize) / 14) : 1;
      const axis = {
        stroke: token("fg-3"),
        grid: { stroke: token("line"), width: 1 },
        ticks: { show: false },
        font: `${Math.round(11 * scale)}px system-ui, sans-serif`,
      };
      const now = latest.current;
      const colors = now.lines.map((line, i) => token(colorOf(line, i)));
      const room = () => ({ width: Math.max(box.current!.clientWidth, 120), height: Math.max(box.current!.clientHeight, 40) });
      const bars = (u: uPlot) => {
        const p = latest.current;
        if (p.windows)
          drawWindows(u, {
            ...p.windows,
            times: p.times,
            lines: p.lines.map((l, i) => ({ values: l.values, color: colors[i]! })),
            isPartial: (i) => partialNote(p, i) !== "",
          });
      };
      const tint = now.shaded && faint(token("err"), 0.14);
      const shade = (u: uPlot) => {
        const { ctx, bbox } = u,
          least = 4 * devicePixelRatio;
        if (!tint) return;
        ctx.save();
        ctx.beginPath();
        for (const span of latest.current.shaded ?? []) {
          const [left, right] = span.map((ms) =>
            Math.min(Math.max(u.valToPos(ms / 1000, "x", true), bbox.left), bbox.left + bbox.width),
          ) as [number, number];
          if (right > bbox.left) ctx.rect(right, bbox.top, -Math.max(right - left, least), bbox.height);
        }
        ctx.fillStyle = tint;
        ctx.fill();
        ctx.restore();
      };
      const yRange: uPlot.Range.Function = (_u, least, most) => {
        const [low, high] = latest.current.windows ? stackRange(latest.current.lines) : [least ?? 0, most ?? 0];
        return [Math.min(0, low), Math.max(high > 0 ? high * 1.1 : 1, steps === whole ? 1 : 0)];
      };
      const selected = (u: uPlot) => {
        const { left, width } = u.select;
        if (width === 0) return;
        u.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false);
        latest.current.zoom?.(Math.floor(u.posToVal(left, "x")) * 1000, Math.ceil(u.posToVal(left + width, "x")) * 1000 - 1);
      };
      const labelWidth = now.calendar ? (wallLabel(0, now.calendar.unit).length * 6.5 + 20) * scale : 0;
      const byCalendar: uPlot.Axis = now.calendar
        ? {
            space: 1,
            splits: (u) => calendarTicks(u, latest.current, labelWidth),
            values: (_u, ticks) => calendarLabels(latest.current, ticks),
          }
        : {};
      const made = new Plot(
        {
          ...room(),
          // It reads a Date's local fields: they are to be the chosen zone's.
          tzDate: (s) => new Date(s * 1000 + (minutesAhead(s * 1000) + new Date(s * 1000).getTimezoneOffset()) * 60_000),
          legend: { show: false },
          padding: [8 * scale, Math.max(28 * scale, labelWidth / 2 - 8), 0, 0],
          cursor: {
            sync: fills ? undefined : { key: "page" },
            y: false,
            drag: { x: now.zoom !== undefined, y: false, setScale: false, dist: 8 },
            points: now.windows ? { show: false } : { size: 6 },
          },
          scales: { x: { range: (_u, low, high) => xRange(latest.current, low, high) }, y: { range: yRange } },
          axes: [
            {
              ...axis,
              grid: { ...axis.grid, show: !fills && !now.windows },
              size: 26 * scale,
              space: 70 * scale,
              incrs: timeSteps.flatMap(([unit, steps]) => steps.map((n) => n * unit)),
              values: (_u, ticks, _axis, _space, step) => timesText(ticks, step),
              ...byCalendar,
            },
            {
              ...axis,
              size: (u, labels) => axisWidth(u, labels, axis.font, (fills ? 40 : 72) * scale),
              space: 34 * scale,
              incrs: steps,
              values: (_u, ticks) => axisLabels(ticks, latest.current.unit),
            },
          ],
          series: [
            {},
            ...now.lines.map((line, i): uPlot.Series =>
              now.windows
                ? { label: line.label, paths: () => null, points: { show: false } }
                : {
                    label: line.label,
                    stroke: colors[i],
                    width: 1.5 * scale,
                    dash: dashes[dashOf(line, i)],
                    points: { size: 6, fill: colors[i], show: true, filter: alone },
                    fill: area && i === 0 ? faint(colors[0]!, 0.12) : undefined,
                  },
            ),
          ],
          bands: now.band ? [{ series: [now.band[1] + 1, now.band[0] + 1], fill: faint(colors[now.band[0]]!, 0.2) }] : [],
          hooks: { draw: [bars, shade], setSelect: [selected], setCursor: [(u) => (at.value = u.cursor.idx ?? undefined)] },
        },
        data(now),
        box.current,
      );
      plot.current = made;
      // A finger cannot hover, so its first tap on a point only reads the values.
      let isTouch = false,
        tapped: number | undefined;
      made.over.addEventListener("pointerdown", (e) => (isTouch = e.pointerType === "touch"));
      made.over.addEventListener("click", () => {
        const { idx, top = 0 } = made.cursor,
          height = made.posToVal(top, "y");
        if (idx == null) return;
        if (!isTouch || tapped === idx)
          latest.current.pick?.(idx, lineAt(latest.current, idx, height, height - made.posToVal(top + 12, "y")));
        tapped = idx;
      });
      size = new ResizeObserver(() => box.current && made.setSize(room()));
      size.observe(box.current);
    }, lost);
    return () => {
      gone = true;
      size?.disconnect();
      plot.current?.destroy();
      plot.current = undefined;
    };
  }, [labels, theme, height, steps, asTable, attempt.value, !props.zoom]);

  useEffect(() => {
    plot.current?.setData(data(props));
  }, [times, lines]);

  const move = (e: KeyboardEvent) => {
    if (e.key === "Enter" && times.length > 0) props.pick?.(Math.min(at.value ?? Infinity, times.length - 1), undefined);
    const step = { ArrowLeft: -1, ArrowRight: 1, PageUp: -10, PageDown: 10, "[": -1, "]": 1 }[e.key];
    if (step === undefined || times.length === 0) return;
    e.preventDefault();
    const next = Math.min(Math.max((at.value ?? times.length - 1) + step, 0), times.length - 1);
    at.value = next;
    const u = plot.current;
    if (u) u.setCursor({ left: u.valToPos(u.data[0][next]!, "x"), top: 10 });
  };
  // Of several charts the last one has the keys, and its crosshair is everybody's.
  useKeys([
    { keys: "[", about: "read the charts at an earlier time", run: move },
    { keys: "]", about: "read the charts at a later time", run: move },
  ]);
  const index = at.value !== undefined && at.value < times.length ? at.value : undefined;
  const timeHeading = calendar ? { year: "Year", month: "Month", day: "Day", minute: "Time" }[calendar.unit] : `Time (${zoneName()})`;
  const cell = asTable
    ? sideBySide(
        lines.flatMap((line) => line.values.slice(-120)),
        unit,
      )
    : undefined;
  return (
    <figure class={`chart ${fills ? "fills" : ""}`}>
      <figcaption>
        {!fills && (
          <span class="chart-title" id={id}>
            {title}
          </span>
        )}
        {calendar?.isZoned && calendar.zone !== shownZone() && <span class="dim">days in {calendar.zone}</span>}
        <Legend of={props} index={index} />
        <span class="chart-at dim">{index !== undefined && when(props, times[index]!) + partialNote(props, index)}</span>
        {!fills && (
          <button
            type="button"
            class="button quiet small"
            aria-pressed={asTable}
            onClick={() => setQuery({ table: asTable ? tables.filter((t) => t !== title) : [...tables, title] })}
            aria-label={`${title} as table`}
          >
            Table
          </button>
        )}
      </figcaption>
      {asTable ? (
        <div class="chart-table" tabIndex={0} role="region" aria-labelledby={id}>
          <table class="table">
            <Head of={[timeHeading, ...lines.map((line) => right(line.label))]} />
            <tbody>
              {times
                .slice(-120)
                .map((t, i, all) => (
                  <tr key={t}>
                    <td>
                      {calendar ? wallLabel(t, calendar.unit) : `${day(t)} ${clock(t, { withMs: false })}`}
                      {partialNote(props, times.length - all.length + i)}
                    </td>
                    {lines.map((l) => (
                      <td class="right num" key={l.label}>
                        {cell!(l.values[times.length - all.length + i])}
                      </td>
                    ))}
                  </tr>
                ))
                .reverse()}
            </tbody>
          </table>
        </div>
      ) : (
        <div
          class={`chart-box ${props.pick ? "picks" : props.zoom ? "zooms" : ""}`}
          ref={box}
          role="img"
          tabIndex={0}
          aria-label={sentence(props)}
          onKeyDown={move}
          style={fills ? undefined : { height: `${height}px` }}
        />
      )}
    </figure>
  );
}

// A component of its own: what is now changes each second, the points of a long time do not. The order does not follow the
// pointer, and only a result's lines are sorted. The grey line of the others comes last.
function Legend({ of, index }: { of: Props; index: number | undefined }) {
  const { lines, unit, windows } = of,
    note = legendNote(of);
  const keys = lines.map((line, i) => ({ line, i, usual: unasked(of, line) }));
  const rankOf = ({ line, usual }: (typeof keys)[number]) => (line.color === 0 ? -Infinity : (usual ?? -Number.MAX_VALUE));
  if (of.legend) keys.sort((a, b) => rankOf(b) - rankOf(a));
  const values = keys.map(({ line, usual }) => (index === undefined ? usual : line.values[index]));
  const short = (value: Num) => withUnit(value, unit);
  const formatOf = (all: typeof values) => (of.legend || new Set(all.map(short)).size < new Set(all).size ? sideBySide(all, unit) : short);
  const [format, usualFormat] = [formatOf(values), formatOf(keys.map((key) => key.usual))];
  const chars = Math.max(
    ...keys.map(({ line, usual }) => Math.min(line.label.length, 30) + (of.legend ? usualFormat(usual) : short(1.25)).length),
  );
  // A tile has room for only some rows of keys.
  const list = useRef<HTMLSpanElement>(null);
  const [hidden, isOpen] = [useSignal(0), useSignal(false)];
  useLayoutEffect(() => {
    const box = list.current!;
    const isBelow = (key: Element) => key.getBoundingClientRect().bottom > box.getBoundingClientRect().bottom + 2 - box.scrollTop;
    const count = () => void (hidden.value = [...box.children].filter(isBelow).length);
    const watch = new ResizeObserver(count);
    watch.observe(box);
    count();
    return () => watch.disconnect();
  }, [lines.length, chars]);
  return (
    <>
      {note && (
        <span class="legend-note dim" style={{ visibility: index === undefined ? "" : "hidden" }}>
          {note}:
        </span>
      )}
      <span ref={list} class={`legend ${lines.length > 1 ? "many" : ""} ${isOpen.value ? "open" : ""}`} style={{ "--chars": chars }}>
        {keys.map(({ line, i }, at) => (
          <span class="key" key={line.label} title={line.label}>
            <i class={windows ? "dash swatch" : `dash d${dashOf(line, i)}`} style={{ color: `var(--${colorOf(line, i)})` }} />
            <span>{(lines.length > 1 || line.isNamed) && line.label}</span> <b>{format(values[at])}</b>{" "}
          </span>
        ))}
      </span>
      {(hidden.value > 0 || isOpen.value) && (
        <button type="button" class="legend-more" aria-expanded={isOpen.value} onClick={() => (isOpen.value = !isOpen.value)}>
          {isOpen.value ? "Show fewer" : `${hidden.value} more series`}
        </button>
      )}
    </>
  );
}

// A window stands at its middle, so that the crosshair finds the one under the pointer.
const data = ({ times, windows, lines }: Props): uPlot.AlignedData => [
  times.map((t, i) => (t + (windows?.ends[i] ?? t)) / 2000),
  ...lines.map((l) => l.values),
];
