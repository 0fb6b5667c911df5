// The time range of a stream's events, and the chips of its other conditions.
import { hasEventDays } from "../events/cells.ts";
import type { Field } from "../events/fields.ts";
import { ageNow, narrow, setAge, timesNow } from "../events/scope.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { Icon } from "../ui/icons.tsx";
import { ranges, TimeRange } from "../ui/time-range.tsx";

export const RangeChoice = ({ info, fields = [] }: { info: StreamInfo; fields?: Field[] }) => (
  <TimeRange of={[...ranges, "all"]} now={timesNow() ?? ageNow(info)} set={setAge} narrow={narrow} hasDays={hasEventDays(info, fields)} />
);

export const Chip = ({ text, what, remove }: { text: string; what: string; remove: () => void }) => (
  <button type="button" class="chip mono" onClick={remove} aria-label={`Remove the ${what} ${text}`}>
    {text} <Icon name="cross" size={12} />
  </button>
);
