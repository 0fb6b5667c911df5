// The form for a view that counts a stream's events by windows of time.
import { shownZone } from "../base/calendar.ts";
import { viewPath } from "../base/router.tsx";
import { streamInfo } from "../dashboard/filters.ts";
import { hasEventDays } from "../events/cells.ts";
import { isForFlows, measuresOf } from "../events/fields.ts";
import { loadFields } from "../events/load-fields.ts";
import { events, type Measure, measureLabel, viewName, viewSql, windowSizes } from "../events/statements.ts";
import { useResource } from "../server/api.ts";
import { busiestFirst, loadStreams } from "../server/streams.ts";
import { Onward } from "../ui/action.ts";
import { Field, need, Select, SqlDialog, useFields } from "../ui/form.tsx";

export function NewView({ close }: { close: () => void }) {
  const field = useFields();
  const streams = useResource(async (signal) => [...(await loadStreams(signal))].sort(busiestFirst).map(({ name }) => name));
  const source = useResource(async (signal) => {
    if (!field("stream")) return undefined;
    const info = await streamInfo(field("stream"));
    return { info, fields: await loadFields(info, signal) };
  });
  const { info, fields = [] } = source.data.value ?? {};
  const hasDays = info && hasEventDays(info, fields);
  const groups = fields.filter((f) => isForFlows(f) && !f.isIdentity && f.kind !== "time");
  const measures = [
    events,
    ...measuresOf(groups).flatMap((of): Measure[] => [
      { of, how: "sum" },
      { of, how: "avg" },
    ]),
    ...groups.filter((f) => !f.isMeasure).map((of): Measure => ({ of, how: "hll" })),
  ];
  const by = groups.find(({ name }) => name === field("by"));
  const write = () => {
    need(info?.name === field("stream"), (streams.error.value ?? source.error.value)?.message ?? "Reading the fields …");
    need(!info.settings.table, `${info.name} is a table. Choose a stream.`);
    need(field("name"), "Enter a name.");
    const measure = measures.find((m) => measureLabel(m) === field("measure")) ?? events;
    return [viewSql(field("name"), info.name, field("window"), "", by, measure, hasDays ? "UTC" : shownZone())];
  };
  return (
    <SqlDialog
      title="New view"
      verb="Create view"
      fields={field}
      write={write}
      done={() => new Onward(viewPath(field("name")))}
      close={close}
    >
      <p>A view counts the stored events, and stays up to date as new ones arrive.</p>
      <div class="fields">
        <Select label="Stream" name="stream" of={streams.data.value ?? []} />
        <Select label="Measure" name="measure" of={measures.map(measureLabel)} />
        <Select label="Split by" name="by" of={[["", "nothing"], ...groups.map(({ name }) => name)]} />
        <Select label="Window" name="window" value={hasDays ? "1d" : "1m"} of={windowSizes} />
      </div>
      <Field label="Name" name="name" value={viewName(field("stream"), by)} />
    </SqlDialog>
  );
}
