// The Chart tab of a stream: the builder over the events that match, or over one of the stream's metrics.
import { useComputed, useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useMemo } from "preact/hooks";
import * as f from "../base/format.ts";
import { query, setQuery } from "../base/router.tsx";
import { filterText, formOfAddress } from "../dashboard/origin.ts";
import { hasEventDays } from "../events/cells.ts";
import { conditionOf, type Field, tokenAt, wholeText } from "../events/fields.ts";
import { storedFilter } from "../events/old-filter.ts";
import {
  addChip,
  agedSql,
  ageFor,
  ageNow,
  eventsName,
  eventTimeSql,
  filterOf,
  isNarrowed,
  rangeSql,
  setTyped,
  timeLiteral,
  timeNow,
  typedFilter,
  whereOf,
  wholeFilter,
  zoneOfDays,
} from "../events/scope.ts";
import { SearchBox } from "../events/search-box.tsx";
import { failuresOf, type Filter, filterSql, modeOf, searchWord } from "../events/search.ts";
import { timeSql } from "../events/statements.ts";
import { ident, sql, useResource } from "../server/api.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { serverNow } from "../server/views.ts";
import { Pick } from "../ui/choice.tsx";
import { Shown } from "../ui/states.tsx";
import { Builder, type Origin, type Source } from "./builder.tsx";
import { asked, choicesOf } from "./choices.ts";
import { describe, type Described, hasMeasurements, hasMetrics, metricNames } from "./metric.ts";
import { guessedKinds, isGuessed, offersOf, quantileOf, withKind } from "./offers.ts";
import { labelName, type Measure, pointsOf } from "./statement.ts";

const labelValuesMost = 50;

interface Props {
  info: StreamInfo;
  fields: Field[];
}
type Alerting = { alert: (from: () => Origin) => ComponentChildren };
// What the time range holds.
interface Found {
  from: number;
  to: number;
  metrics: string[];
  metric?: Described; // the chosen one
  range: string[]; // as conditions
}

const timeOf = ({ info, fields }: Props) => (info.settings.event_time ? eventTimeSql(info) : timeSql(info, fields));

async function find(props: Props, signal: AbortSignal): Promise<Found> {
  const { info, fields } = props,
    time = timeOf(props),
    range = rangeSql(info, time);
  const events = `FROM ${ident(eventsName(info))}${whereOf(range)}`;
  const ageMs = isNarrowed() ? undefined : f.durationMs(ageNow(info));
  const [first, last] = ageMs
    ? [serverNow() - ageMs, serverNow()]
    : (await sql(`SELECT epoch_ms(min(${time})), epoch_ms(max(${time})) ${events}`, { signal })).rows[0]!;
  return {
    from: timeNow("from_ms") ?? Number(first ?? serverNow()),
    to: timeNow("to_ms") ?? Number(last ?? serverNow()),
    metrics: hasMetrics(fields) || hasMeasurements(fields) ? await metricNames(info, range, signal) : [],
    range,
  };
}

// A stream from Influx is charted as events until the user chooses one of its measurements. * asks for the events.
async function withMetric({ info, fields }: Props, found: Found, wanted: string | null, signal: AbortSignal): Promise<Found> {
  const name = found.metrics.find((one) => one === wanted) ?? (hasMetrics(fields) && wanted !== "*" ? found.metrics[0] : undefined);
  return name === undefined ? found : { ...found, metric: await describe(info, name, found.range, true, signal) };
}

export function StreamChart(props: Props & Alerting) {
  const range = useSignal("");
  range.value = rangeSql(props.info).join();
  const found = useResource((signal) => (void range.value, find(props, signal)));
  const metric = useComputed(() => query.value.get("metric"));
  const described = useResource((signal) => found.data.value && withMetric(props, found.data.value, metric.value, signal));
  return (
    <Shown of={found.error.value ? { ...found, data: described.data } : described} what="The chart">
      {(now) => <Loaded {...props} found={now} />}
    </Shown>
  );
}

// The events whose share is measured. Enter applies what was typed, and so does leaving the box.
function Share({ info, fields, part }: Props & { part: Filter }) {
  const typed = useSignal<Filter | undefined>(undefined);
  const apply = (next: Filter) => {
    typed.value = undefined;
    setQuery({ share: next.text.trim(), share_as: modeOf(next), share_zone: next.zone });
  };
  return (
    <div class="builder-share" onFocusOut={() => typed.value && apply(typed.value)}>
      <span class="dim">of events that match</span>
      <SearchBox
        info={info}
        fields={fields}
        label="of events that match"
        filter={typed.value ?? part}
        onChange={(next) => (typed.value = next)}
        onSearch={apply}
      />
    </div>
  );
}

// Lists the values of a metric's labels. Choosing one puts it into the filter, in place of another value of that label.
function LabelFilter({ fields, metric, labels }: { fields: Field[]; metric: Described; labels: Field[] }) {
  const values = useMemo(
    () =>
      labels.map(({ path }) =>
        [...new Set(metric.examples.flatMap((event) => tokenAt(event, path) ?? []))].sort().slice(0, labelValuesMost),
      ),
    [metric.examples],
  );
  const choose = (place: string) => {
    const [i = 0, j = 0] = place.split(" ").map(Number);
    const [label, token, typed] = [labels[i]!, values[i]![j]!, typedFilter(fields)];
    if (typed.isSql) return addChip(conditionOf(label, token));
    const term = (value: string) => `${searchWord(label.name)}:${searchWord(wholeText(value))}`;
    const rest = values[i]!.reduce((text, value) => text.replace(` ${term(value)} `, " "), ` ${typed.text} `).trim();
    return setTyped({ ...typed, text: `${/\sor\s|\|\|/i.test(rest) ? `(${rest})` : rest} ${term(token)}`.trim() });
  };
  return (
    <label>
      <span class="dim">Filter by label</span>
      <select aria-label="Filter by label" value="" onChange={(e) => choose(e.currentTarget.value)}>
        <option value="" disabled>
          choose a value
        </option>
        {labels.map(({ name }, i) => (
          <optgroup key={name} label={labelName(name)}>
            {values[i]?.map((token, j) => (
              <option key={token} value={`${i} ${j}`}>
                {labelName(name)} = {wholeText(token)}
              </option>
            ))}
          </optgroup>
        ))}
      </select>
    </label>
  );
}

function Loaded({ info, fields, found, alert }: Props & Alerting & { found: Found }) {
  const metric = withKind(found.metric, asked("kind"));
  const offers = useMemo(() => offersOf(info, fields, metric), [fields, found.metric, metric?.kind]);
  const choices = choicesOf(offers),
    { by, measures } = choices;
  // Without that split, the chart shows one quantile: the chosen one, the one that the filter names, or a usual one.
  const quantiles = metric && by !== offers.quantile ? metric.quantiles : [];
  const quantile =
    metric && quantiles.length > 0 ? quantileOf(metric, [asked("quantile"), ...(filterText(fields).match(/[\d.]*\d/g) ?? [])]) : undefined;
  const measured = metric && { ...metric, quantile };
  const hasDays = hasEventDays(info, fields);
  // Rates need the bare column, to read the points around the range.
  const time =
    metric && metric.kind !== "gauge" && metric.kind !== "measurement" && info.settings.event_time
      ? ident(String(info.settings.event_time))
      : timeOf({ info, fields });
  const hasShare = measures.some((m) => m.how === "share");
  const part: Filter =
    asked("share") || asked("share_as")
      ? { ...storedFilter(asked("share"), asked("share_as"), fields), zone: asked("share_zone") || undefined }
      : failuresOf(fields);
  // A rate without buckets divides by the range of time in WHERE, so that range must have both ends.
  const needsRange = !choices.isOverTime && measures.some((m) => m.how === "rate");
  const age = isNarrowed() || ageNow(info) === "all" ? undefined : ageNow(info);
  const source: Source = {
    plan: {
      stream: eventsName(info),
      time,
      zone: hasDays ? zoneOfDays(time) : undefined,
      metric: measured,
      filter: filterText(fields),
      share: { words: part.text, sql: filterSql(part, fields) || "true" },
    },
    conditionsOf: (last) => [
      ...(last ? agedSql(time, last) : rangeSql(info, time)),
      ...(!last && needsRange ? [`${time} BETWEEN ${timeLiteral(found.from)} AND ${timeLiteral(found.to)}`] : []),
      ...(measured ? pointsOf(measured) : []),
      ...filterOf(offers.searched),
    ],
    ends: [found.from, found.to],
    age,
    tileAge: age ? undefined : ageFor(found.from),
    least: hasDays ? "1d" : metric ? "1m" : undefined, // SDKs export once a minute by default
    hasDays,
    hasEvents: true,
    unknown: !["", "*", ...found.metrics].includes(asked("metric")) && `the metric ${asked("metric")} in this time range`,
    formOf: (made) =>
      formOfAddress(
        { stream: info.name },
        {
          ...made,
          share: hasShare ? [part.text] : [],
          share_as: hasShare ? [modeOf(part)] : [],
          metric: metric ? [metric.name] : found.metrics.length > 0 ? ["*"] : [],
          quantile: quantile === undefined ? [] : [quantile],
        },
      ),
  };
  const origin = (): Origin => {
    const [{ how, of }] = measures as [Measure];
    return {
      source: `stream ${info.name}`,
      ...(how === "share" ? { match: part, among: wholeFilter(offers.searched) } : { match: wholeFilter(offers.searched) }),
      choices: {
        metric: metric?.name ?? "",
        kind: metric?.kind ?? "",
        quantile: quantile ?? "",
        measure: how,
        of: of?.name ?? "",
        each: by?.name ?? "",
        test: choices.ranking.order === "lowest" ? "below" : "above",
      },
    };
  };
  return (
    <Builder
      source={source}
      choices={choices}
      actions={!asked("dashboard") && alert(origin)}
      share={<Share info={info} fields={fields} part={part} />}
    >
      {found.metrics.length > 0 && (
        <Pick
          label="Metric"
          of={[["*", "all events"], ...found.metrics.map((name) => [name, name] as const)]}
          now={found.metrics.includes(asked("metric")) ? asked("metric") : (metric?.name ?? "*")}
          set={(name) => setQuery({ metric: name, kind: undefined, measure: undefined })}
        />
      )}
      {metric && isGuessed(metric) && (
        <Pick label="Type" of={[...guessedKinds]} now={metric.kind} set={(id) => setQuery({ kind: id, measure: undefined })} />
      )}
      {quantile !== undefined && (
        <Pick label="Quantile" of={quantiles.map((one) => [one, one])} now={quantile} set={(one) => setQuery({ quantile: one })} />
      )}
      {metric && offers.splits.length > 0 && <LabelFilter fields={fields} metric={metric} labels={offers.splits} />}
    </Builder>
  );
}
