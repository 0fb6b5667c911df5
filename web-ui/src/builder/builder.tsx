// The chart builder of streams, metrics, views and tables: measures, a split and a bucket. All choices are in the address.
import type { ComponentChildren } from "preact";
import { shownZone } from "../base/calendar.ts";
import * as f from "../base/format.ts";
import { Link, setQuery } from "../base/router.tsx";
import { type Added, AddToDashboard } from "../dashboard/add.tsx";
import { autoMark, bucketFor, buckets, bucketsFrom } from "../dashboard/buckets.ts";
import { showEvents } from "../dashboard/events.ts";
import { SaveTile } from "../dashboard/rebuild.tsx";
import { answerIn } from "../dashboard/tile.tsx";
import { isNarrowed, narrow, timeNow } from "../events/scope.ts";
import type { Filter } from "../events/search.ts";
import { answerTo, useResource } from "../server/api.ts";
import { serverNow } from "../server/views.ts";
import { type Display, displayPath } from "../sql/display.ts";
import { type Asked, draw, rolesOf } from "../sql/drawing.ts";
import { Figure } from "../sql/figure.tsx";
import { type Form, formFor } from "../sql/form.ts";
import { seriesCounts } from "../sql/series.ts";
import { Choice, Pick, plainly } from "../ui/choice.tsx";
import { Copy } from "../ui/copy.tsx";
import { Icon } from "../ui/icons.tsx";
import { Empty, Shown } from "../ui/states.tsx";
import { asked, type Choices, measureIn, measureText, types } from "./choices.ts";
import { type Measure, type Operand, type Plan, splitName, statementOf, titleOf, unitOf } from "./statement.ts";

// What a chart shows, for the form of an alert.
export interface Origin {
  source: string; // such as "stream web"
  match?: Filter;
  among?: Filter;
  choices?: Form;
  query?: string; // if the source is a statement
}

// What the builder must know about the data and the chosen time range.
export interface Source {
  plan: Omit<Plan, "measures" | "conditions">; // with a `bucket` or a `zone`, the user cannot choose another
  conditionsOf: (age: string | undefined) => string[]; // without an age, those of the chosen range
  ends: [from: number, to: number];
  age?: string;
  tileAge?: string; // without an age: the one that a tile gets if it follows the range of its dashboard
  least?: string; // the smallest useful bucket
  hasWindows?: boolean; // of that size, which a bucket must not cut
  hasDays?: boolean; // its times stand for days, in any zone
  hasEvents?: boolean; // a click leads to them
  covers?: string; // the range in words, if only the statement knows it
  notes?: string[]; // what a reader would not expect
  unknown?: string | false; // what the address names and the source lacks, such as a metric
  completeUntil?: number;
  tick?: { value: unknown }; // changes when the data has changed
  formOf: (made: Record<string, string[]>) => Form;
}

const named = (fields: Operand[]) => plainly(fields.map(({ name }) => name));

interface Props {
  source: Source;
  choices: Choices;
  actions: ComponentChildren;
  share?: ComponentChildren; // asks for the events whose share is measured
  editPath?: string; // with it, a link replaces the choices
  children?: ComponentChildren; // the source's own choices
}

export function Builder(props: Props) {
  const { source, choices, editPath } = props,
    { chart, isOverTime, by, measures, ranking } = choices;
  const { age, least, ends } = source;
  const [fitting, sizes] = [bucketFor(ends[1] - ends[0], least), source.hasWindows ? bucketsFrom(least) : buckets];
  const size = sizes.find((one) => one === asked("bucket"));
  const hasBuckets = isOverTime && source.plan.bucket === undefined;
  const isZoned = hasBuckets && !source.plan.zone && !source.hasDays && f.durationMs(size ?? fitting)! >= 3_600_000;
  const zone = isZoned && shownZone() !== "UTC" ? shownZone() : undefined;
  const planOf = (last: string | undefined): Plan => ({
    ...source.plan,
    measures,
    by,
    ranking,
    conditions: source.conditionsOf(last),
    bucket: !isOverTime ? undefined : (source.plan.bucket ?? (size ? `'${size}'` : `'${fitting}' ${autoMark(least)}`)),
  });
  // The preview's buckets name their zone. A tile's buckets do not, so that they follow its dashboard's.
  const plan = { ...planOf(age), zone: source.plan.zone ?? zone },
    statement = statementOf(plan),
    title = titleOf(plan) + (source.covers && !isOverTime ? `, ${source.covers}` : "");
  const display: Display = {
    chart,
    unit: unitOf(plan),
    ...(by ? { [isOverTime ? "by" : "x"]: splitName(by, measures) } : isOverTime && { by: "-" }),
  };
  const tile = (last = age) => {
    const sql = statementOf(planOf(last)),
      form = source.formOf({ measure: measures.map(measureText), by: by ? [by.name] : [], chart: [chart] });
    return { title, display, width: chart === "number" ? 1 : 2, sql, form: formFor(sql, { ...form, title }) };
  };
  const added = (): Added => ({
    tile: tile(),
    aged: source.tileAge ? { tile: tile(source.tileAge), isFixed: isNarrowed() } : undefined,
    zone: isZoned ? shownZone() : undefined,
  });
  const span = (): Asked["span"] =>
    age ? [serverNow() - f.durationMs(age)!, serverNow()] : isNarrowed() ? [ends[0], Math.min(ends[1] + 1, serverNow())] : undefined;
  const isSum = choices.offers.ways[measures[0]!.how]!.combine === "sum";
  const when = !isOverTime || ranking.order === "busiest" ? "" : isSum ? " in total" : " at any time";
  const unknown = [source.unknown, ...choices.unknown].filter(Boolean).join(" or ");
  return (
    <section class="panel builder" aria-label="Chart builder">
      {!editPath && (
        <div class="builder-choices">
          {props.children}
          <Measures {...props} />
          {hasBuckets && (
            <Pick
              label="Bucket"
              of={[["", `Auto (${fitting})`], ...sizes.map((one) => [one, one] as const)]}
              now={size ?? ""}
              set={(bucket) => setQuery({ bucket })}
            />
          )}
        </div>
      )}
      <div class="panel-head">
        {editPath ? (
          <Link class="button small" to={editPath}>
            <Icon name="metrics" /> Edit chart
          </Link>
        ) : (
          <Choice
            name="Chart type"
            of={types}
            now={chart}
            off={choices.off}
            set={(id) => setQuery({ chart: id, order: nextOrder(choices) })}
          />
        )}
        <span class="spring" />
        {props.actions}
        {asked("dashboard") ? (
          <SaveTile dashboard={asked("dashboard")} build={tile} />
        ) : (
          <AddToDashboard added={added} isMain={!editPath} />
        )}
      </div>
      {unknown && (
        <p class="status warn pad">
          This data does not offer {unknown}. The chart shows "{title}" instead.
        </p>
      )}
      <Preview
        key={`${statement} ${chart}`}
        source={source}
        statement={statement}
        display={display}
        title={title}
        height={editPath ? 180 : 300}
        chosen={`the ${ranking.count} ${ranking.order}${when}`}
        span={span}
      />
      {!editPath && (
        <details class="builder-sql">
          <summary>SQL</summary>
          <pre>{statement}</pre>
          <div class="row">
            <Copy text={statement} label="Copy SQL" />
            <Link class="button small" to={displayPath(statement, display)}>
              <Icon name="sql" /> Open in SQL
            </Link>
          </div>
        </details>
      )}
    </section>
  );
}

// The peaks of means and percentiles belong to groups with few events. So a chart that the user turns into such series gets
// the busiest groups. An address without an order has the highest, as in version 0.8.
const nextOrder = ({ by, orders }: Choices) => asked("order") || (by && orders.includes("busiest") ? undefined : "busiest");

function Measures({ choices, share }: Props) {
  const { offers, chart, by, measures, most, orders, ranking } = choices,
    { ways, takenBy, offered, splits } = offers,
    order = nextOrder(choices);
  // Another kind of measure may not take the same field.
  const setMeasures = (next: Measure[]) => setQuery({ measure: next.map((m) => measureText(measureIn(measureText(m), takenBy))), order });
  const changed = (at: number, next: Measure) => setMeasures(measures.map((m, i) => (i === at ? next : m)));
  const unused = ["p95", "p50", "p99", ...offered].find((how) => offered.includes(how) && !measures.some((m) => m.how === how));
  return (
    <>
      {measures.map((m, i) => (
        <div class="builder-measure" key={i}>
          <Pick
            label={i === 0 ? "Measure" : "and"}
            name={`Measure ${i + 1}`}
            of={offered.map((how) => [how, ways[how]!.label])}
            now={m.how}
            set={(how) => changed(i, { ...m, how })}
          />
          {m.of && (
            <Pick
              label="of"
              name={`Field of measure ${i + 1}`}
              of={named(takenBy(m.how))}
              now={m.of.name}
              set={(name) => changed(i, { ...m, of: takenBy(m.how).find((field) => field.name === name) })}
            />
          )}
          {m.how === "share" && share}
          {measures.length > 1 && (
            <button
              type="button"
              class="button quiet square"
              aria-label={`Remove measure ${i + 1}`}
              onClick={() => setMeasures(measures.filter((other) => other !== m))}
            >
              <Icon name="cross" size={12} />
            </button>
          )}
        </div>
      ))}
      {measures.length < most && unused && (
        <button type="button" class="button quiet" onClick={() => setMeasures([...measures, { how: unused, of: measures.at(-1)!.of }])}>
          <Icon name="plus" /> Add measure
        </button>
      )}
      {chart !== "number" && (
        <Pick
          label="Split by"
          of={[...(chart === "bars" || offers.quantile ? [] : [["", "nothing"] as const]), ...named(splits)]}
          now={by?.name ?? ""}
          set={(name) => setQuery({ by: name, order })}
        />
      )}
      {by && by.type !== "BOOLEAN" && (
        <div class="builder-series">
          <Pick
            label="Series"
            name="Number of series"
            of={seriesCounts.map((count) => [String(count), String(count)])}
            now={String(ranking.count)}
            set={(top) => setQuery({ top })}
          />
          <Pick
            label="that are"
            name="Which series"
            of={orders.map((one) => [one, one])}
            now={ranking.order}
            set={(one) => setQuery({ order: one })}
          />
        </div>
      )}
    </>
  );
}

interface Previewed {
  source: Source;
  statement: string;
  display: Display;
  title: string;
  height: number;
  chosen: string; // which series have been chosen, in words
  span: () => Asked["span"];
}
function Preview({ source, statement, display, title, height, chosen, span }: Previewed) {
  const result = useResource(async (signal) => {
    void source.tick?.value; // loads again when it changes
    const { columns: all, rows, truncated, warnings } = answerIn(await answerTo(statement, { isTile: true, signal }));
    const columns = source.hasDays ? all.map((c) => ({ ...c, time_zone: undefined })) : all; // a date belongs to no zone
    const roles = rolesOf(columns, rows, display);
    return {
      truncated,
      warnings,
      count: rows.length,
      drawn: roles.y.length > 0 ? draw(columns, rows, roles, display, Infinity, { sql: statement, truncated, span: span() }) : undefined,
    };
  }, 30_000);
  return (
    <div class="builder-chart" style={{ "--height": `${height}px` }}>
      {result.data.value?.warnings?.map((warning) => (
        <p key={warning} class="status warn pad">
          {warning}
        </p>
      ))}
      {source.notes?.map((note) => (
        <p key={note} class="dim builder-note">
          {note}
        </p>
      ))}
      <Shown of={result} what="The chart">
        {({ drawn, truncated, count }) =>
          !drawn ? (
            <Empty title="There is nothing to chart" icon="metrics">
              <p>Choose a longer time range{source.hasEvents && ", or change the filter"}.</p>
            </Empty>
          ) : (
            <>
              {(drawn.kind === "bars" || drawn.kind === "number") && <h2 class="chart-title">{title}</h2>}
              <Figure
                drawn={drawn}
                display={display}
                title={title}
                height={height}
                completeUntil={source.completeUntil}
                span={span()}
                selected={source.age || !isNarrowed() ? span() : [timeNow("from_ms") ?? 0, (timeNow("to_ms") ?? serverNow()) + 1]}
                zoom={(from, to) => narrow(from, to)}
                pick={source.hasEvents ? (picked) => showEvents(statement, new Map(), picked) : undefined}
              />
              {truncated ? (
                <p class="status warn pad">
                  The chart has only the first {f.full(count, "rows")}. Choose{" "}
                  {source.plan.bucket === "" ? "a shorter time range" : "a larger bucket"}, or fewer series.
                </p>
              ) : drawn.kind === "bars" ? (
                drawn.left > 0 && (
                  <p class="dim pad">
                    These are {chosen}. {f.full(drawn.left)} more are not shown.
                  </p>
                )
              ) : (
                drawn.kind === "series" &&
                (drawn.left > 0 || source.hasEvents) && (
                  <p class="dim pad">
                    {drawn.left > 0 &&
                      `Of ${f.full(drawn.left + drawn.lines.filter((line) => line.color !== 0).length)} series, these are ${chosen}. `}
                    Drag to zoom in{source.hasEvents && ", or click to see the events"}.
                  </p>
                )
              )}
            </>
          )
        }
      </Shown>
    </div>
  );
}
