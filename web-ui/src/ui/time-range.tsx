// The time picker of all screens: an age such as the last hour, or two times that were typed or dragged.
import { useSignal } from "@preact/signals";
import { dayMs, instantOf, shownZone, wallLabel, wallOf } from "../base/calendar.ts";
import * as f from "../base/format.ts";
import { useKeys } from "../base/keys.ts";
import { say } from "../base/say.ts";
import { Dialog } from "./dialog.tsx";
import { Icon } from "./icons.tsx";

export const ranges = ["5m", "15m", "1h", "6h", "1d", "7d", "30d", "365d"];
export const isAge = (text: string | null): text is string => /^[1-9]\d{0,3}[smhdw]$/.test(text ?? "");
export const rangeLabel = (age: string) =>
  age === "all"
    ? "All time"
    : `Last ${f
        .period(f.durationMs(age) ?? 0)
        .replace(/^1 day/, "24 hours")
        .replace(/^1 /, "")}`;

// Both ends are in the range. People read and type the moment after it, so that "to midnight" has nothing of the next day.
type Times = [fromMs: number | undefined, lastMs: number | undefined];
export const endOf = (last: number | undefined) => (last !== undefined && (last + 1) % 1000 === 0 ? last + 1 : last);

// A date is midnight UTC in every zone. These are the first date in a range, and the first one after it.
const datesOf = ([from, last]: Times) =>
  [from, last === undefined ? undefined : last + 1].map((ms) => (ms === undefined ? "" : wallLabel(Math.ceil(ms / dayMs) * dayMs, "day")));
function datesLabel(times: Times) {
  const [from, to] = datesOf(times);
  return to ? `${from} to ${to}`.trim() : `from ${from}`;
}

// Whether two times of a clock stand for days: one of them is a midnight, and they are at least a day apart.
const spansDays = (from = NaN, to = NaN) => to - from >= dayMs && (from % dayMs === 0 || to % dayMs === 0);

// A range of days on the clock of `dayZone`, if that is not the page's zone.
function wallsOf([from, last]: Times, dayZone: string | undefined) {
  if (!dayZone || dayZone === shownZone() || from === undefined || last === undefined) return undefined;
  const walls = [from, last + 1].map((ms) => wallOf(ms, dayZone));
  return spansDays(...walls) ? walls : undefined;
}

export function timesLabel([from, last]: Times, dayZone?: string) {
  const walls = wallsOf([from, last], dayZone);
  if (walls) return `${walls.map((wall) => wallLabel(wall, wall % dayMs === 0 ? "day" : "minute")).join(" to ")} ${dayZone}`;
  const to = endOf(last);
  const withMs = (to ?? Infinity) - (from ?? -Infinity) < 10_000;
  const show = (ms: number, other?: number) =>
    `${other !== undefined && f.day(other) === f.day(ms) ? "" : `${f.day(ms)} `}${f.clock(ms, { withMs })}`;
  const [firstZone, lastZone] = [f.zoneName(from ?? to), f.zoneName(to ?? from)]; // they differ across a change of the clocks
  return `${from === undefined ? "" : `${to === undefined ? "from " : ""}${show(from)} `}${firstZone === lastZone ? "" : `${firstZone} `}${to === undefined ? "" : `to ${show(to, from)} `}${lastZone}`;
}

interface Props {
  now: string | Times;
  set: (age: string) => void;
  of?: readonly string[]; // the ages that the screen's data has
  names?: Record<string, string>; // of choices that are not ages
  narrow?: (from?: number, to?: number) => void; // without it there are only ages. Without times, it returns to the age
  needsBothEnds?: boolean;
  hasDays?: boolean; // the data's times are dates
  dayZone?: string; // in which the screen's queries read days and dates. A typed range of days is in that zone too
}

export function TimeRange({ now, set, of = ranges, names, narrow, needsBothEnds, hasDays, dayZone }: Props) {
  const isTyping = useSignal(false);
  const times = typeof now === "string" ? undefined : now;
  const labelOf = (age: string) => names?.[age] ?? rangeLabel(age);
  const label = typeof now === "string" ? labelOf(now) : hasDays ? datesLabel(now) : timesLabel(now, dayZone);
  const at = of.findIndex((age) => labelOf(age) === label);
  const next = () => {
    const age = of[(at + 1) % of.length]!;
    set(age);
    say(`Time range: ${labelOf(age)}`);
  };
  useKeys([{ keys: "t", about: "time range", run: next }]);
  const choose = ({ currentTarget: select }: { currentTarget: HTMLSelectElement }) => {
    if (select.value !== "custom") return set(select.value);
    select.value = of[at] ?? "";
    isTyping.value = true;
  };
  const present = hasDays ? wallOf(Date.now(), shownZone()) : Date.now();
  return (
    <div class="time-range">
      <Icon name="clock" />
      <select aria-label="Time range" title={times && label} value={of[at] ?? ""} onChange={choose}>
        {at < 0 && <option value="">{label}</option>}
        {of.map((age) => (
          <option key={age} value={age}>
            {labelOf(age)}
          </option>
        ))}
        {narrow && <option value="custom">Between two times…</option>}
      </select>
      {times && (
        <button type="button" class="button quiet square" aria-label={`Remove the time range ${label}`} onClick={() => narrow!()}>
          <Icon name="cross" size={12} />
        </button>
      )}
      {isTyping.value && (
        <Between
          times={times ?? [present - (f.durationMs(String(now)) ?? (hasDays ? dayMs : 3_600_000)), needsBothEnds ? present : undefined]}
          hasDays={hasDays}
          dayZone={dayZone}
          isRequired={needsBothEnds}
          narrow={narrow!}
          close={() => (isTyping.value = false)}
        />
      )}
    </div>
  );
}

// The browser's fields know no zone: they show and take the page's.
const toField = (ms: number | undefined) => (ms === undefined ? "" : `${f.day(ms)}T${f.clock(ms, { withMs: false })}`);
function ofField(text: string): number | undefined {
  const asUtc = f.millis(text && `${text}Z`);
  return asUtc === undefined ? undefined : asUtc - f.minutesAhead(asUtc - f.minutesAhead(asUtc) * 60_000) * 60_000;
}

function Between(
  props: Pick<Props, "hasDays" | "dayZone"> & { times: Times; isRequired?: boolean; narrow: (...times: Times) => void; close: () => void },
) {
  const { times, hasDays, dayZone } = props;
  const [first = "", after = ""] = hasDays
    ? datesOf(times)
    : (wallsOf(times, dayZone)?.map((wall) => new Date(wall).toISOString().slice(0, 19)) ?? [toField(times[0]), toField(endOf(times[1]))]);
  const texts = { From: useSignal(first), To: useSignal(after) };
  const typed = [texts.From.value, texts.To.value];
  const walls = typed.map((text) => f.millis(text && `${text}Z`));
  const otherZone = dayZone !== shownZone() && spansDays(...walls) ? dayZone : undefined;
  const [from, to] = typed.map((text, i) => (hasDays ? f.millis(text) : otherZone ? instantOf(walls[i]!, otherZone) : ofField(text)));
  const isReversed = from !== undefined && to !== undefined && to <= from;
  const apply = (e: Event) => {
    e.preventDefault();
    props.narrow(from, to === undefined ? undefined : to - 1);
    props.close();
  };
  return (
    <Dialog title="Between two times" onClose={props.close}>
      <form class="form" onSubmit={apply}>
        {Object.entries(texts).map(([name, text]) => (
          <label key={name}>
            {name} ({hasDays ? "date" : (otherZone ?? f.zoneName())})
            <input
              type={hasDays ? "date" : "datetime-local"}
              step={1}
              max={hasDays ? "9999-12-30" : "9999-12-30T00:00"}
              required={props.isRequired}
              value={text.value}
              onInput={(e) => (text.value = e.currentTarget.value)}
            />
          </label>
        ))}
        <p class={isReversed ? "warn-text" : "dim"}>
          {isReversed
            ? "The end must be after the start."
            : `The end is not included.${props.isRequired ? "" : " Leave a field empty for a range without that end."}`}
          {otherZone && ` Days are those of the dashboard, so these times are in ${otherZone}.`}
        </p>
        <div class="row">
          <button type="submit" class="button primary" disabled={isReversed}>
            Apply
          </button>
        </div>
      </form>
    </Dialog>
  );
}
