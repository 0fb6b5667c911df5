// The one time range of a screen: an age, or two times that were typed or dragged.
import { useSignal } from "@preact/signals";
import * as f from "../base/format.ts";
import { type Age, ageNow, ages, isNarrowed, narrow, setAge, timeNow } from "../events/scope.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { Choice, plainly } from "../ui/choice.tsx";
import { Dialog } from "../ui/dialog.tsx";
import { Icon } from "../ui/icons.tsx";

export function RangeChoice({ info }: { info: StreamInfo }) {
  const isTyping = useSignal(false);
  return (
    <div class="row tight">
      <Choice<Age | "">
        name="Time range"
        keys="t"
        of={plainly(ages)}
        now={isNarrowed() ? "" : ageNow(info)}
        set={(age) => setAge(age as Age)}
      />
      <button type="button" class="button" aria-pressed={isNarrowed()} onClick={() => (isTyping.value = true)}>
        From, to
      </button>
      {isTyping.value && <Times onClose={() => (isTyping.value = false)} />}
    </div>
  );
}

export function RangeChip() {
  if (!isNarrowed()) return null;
  const [from, to] = [timeNow("from_ms"), timeNow("to_ms")];
  const withMs = (to ?? Infinity) - (from ?? -Infinity) < 10_000;
  const show = (ms: number, other?: number) =>
    `${other !== undefined && f.day(other) === f.day(ms) ? "" : `${f.day(ms)} `}${f.clock(ms, { withMs })}`;
  const [firstZone, lastZone] = [f.zoneName(from ?? to), f.zoneName(to ?? from)]; // they differ across a change of the clocks
  const text = `${from === undefined ? "" : `from ${show(from)} `}${firstZone === lastZone ? "" : `${firstZone} `}${to === undefined ? "" : `to ${show(to, from)} `}${lastZone}`;
  return (
    <li>
      <Chip text={text} what="time range" remove={() => narrow()} />
    </li>
  );
}

export const Chip = ({ text, what, remove }: { text: string; what: string; remove: () => void }) => (
  <button type="button" class="chip mono" onClick={remove} aria-label={`Remove the ${what} ${text}`}>
    {text} <Icon name="cross" size={12} />
  </button>
);

// The browser's fields know no zone: they show and take the page's.
const toField = (ms: number | undefined) => (ms === undefined ? "" : `${f.day(ms)}T${f.clock(ms, { withMs: false })}`);
function ofField(text: string): number | undefined {
  const asUtc = f.millis(text && `${text}Z`);
  return asUtc === undefined ? undefined : asUtc - f.minutesAhead(asUtc - f.minutesAhead(asUtc) * 60_000) * 60_000;
}

function Times({ onClose }: { onClose: () => void }) {
  const from = useSignal(toField(isNarrowed() ? timeNow("from_ms") : Date.now() - 3_600_000));
  const to = useSignal(toField(timeNow("to_ms")));
  const [begin, end] = [ofField(from.value), ofField(to.value)];
  const isReversed = begin !== undefined && end !== undefined && end < begin;
  return (
    <Dialog title="Time range" onClose={onClose}>
      <form
        class="form"
        onSubmit={(e) => {
          e.preventDefault();
          narrow(begin, end === undefined ? undefined : end + 999);
          onClose();
        }}
      >
        {(
          [
            ["From", from],
            ["To", to],
          ] as const
        ).map(([name, text]) => (
          <label key={name}>
            {name} ({f.zoneName()})
            <input
              type="datetime-local"
              step={1}
              max="9999-12-30T00:00"
              value={text.value}
              onInput={(e) => (text.value = e.currentTarget.value)}
            />
          </label>
        ))}
        <p class={isReversed ? "warn-text" : "dim"}>
          {isReversed ? "The end is before the start." : "Leave a field empty for a range without that end."}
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
