// The list of data: every stream, table and view, with what comes in, what is kept, and what went wrong.
import { useComputed } from "@preact/signals";
import type { ComponentChildren } from "preact";
import * as f from "../base/format.ts";
import { Link, query, setQuery, streamPath, viewPath } from "../base/router.tsx";
import { OpenLetters, openLettersOf, useOpenLetters } from "../dead/open.tsx";
import { quote, useResource } from "../server/api.ts";
import { loadData, type Relation } from "../server/data.ts";
import { may } from "../server/me.ts";
import { busiestFirst, everyMs, isSilent, lastEvent, lastEventMs, looks, rateOf, type StreamRow } from "../server/streams.ts";
import { about, hasFixedWindows, kindOf, limitShare, openCount, serverNow, standing } from "../server/views.ts";
import { useFirstRun } from "../stream/first-run.tsx";
import { Later } from "../stream/later.tsx";
import { Choice, NameFilter } from "../ui/choice.tsx";
import { cliOf, CopyAs, curlOf, formsOf } from "../ui/copy.tsx";
import { Opener } from "../ui/form.tsx";
import { type Column, Rows } from "../ui/rows.tsx";
import { Empty, Shown } from "../ui/states.tsx";
import { Bytes, Count, Name, Status } from "../ui/values.tsx";

// A column of the numbers that only some kinds have. `more`: its classes.
function column<T>(
  [id, name, more = "", slim]: [string, string, string?, string?],
  partOf: (r: Relation) => T | undefined,
  valueOf: (part: T) => f.Num,
  show: (part: T) => ComponentChildren = (part) => <Count of={valueOf(part)} />,
): Column<Relation> {
  const rank = (part: T | undefined) => Number((part && valueOf(part)) ?? -1);
  return {
    id,
    name,
    slim,
    class: `right num ${more}`,
    sort: (a, b) => rank(partOf(a)) - rank(partOf(b)),
    show: (r) => (partOf(r) ? show(partOf(r)!) : "–"),
  };
}
const [whole, stream, flow] = [(r: Relation) => r, (r: Relation) => r.stream, (r: Relation) => r.flow];
const events = (r: Relation) => (r.kind === "stream" ? r.stream : undefined); // a table's rows outlive its changes

const name: Column<Relation> = {
  id: "name",
  name: "Name",
  class: "name",
  sort: (a, b) => (a.name < b.name ? -1 : 1),
  show: (r) => (
    <Link to={r.kind === "stream" ? streamPath(r.name) : viewPath(r.name)} title={r.name} aria-label={r.name}>
      <Name of={r.name} />
    </Link>
  ),
};
// A flow that is not live says so in place of its source.
const kind: Column<Relation> = {
  id: "kind",
  name: "Kind",
  class: "kind",
  sort: (a, b) => a.kind.localeCompare(b.kind),
  show: ({ flow: v }) =>
    v && standing(v).word !== "live" ? (
      <Link to={viewPath(v.name)} title={standing(v).word}>
        <Status tone={standing(v).tone}>{standing(v).word}</Status>
      </Link>
    ) : (
      <>
        {v ? kindOf(v) : "stream"}
        {v && v.stream !== v.name && <span class="dim wide"> over {v.stream}</span>}
      </>
    ),
};
const count = column(["events", "Rows"], whole, (r) => (events(r) ? r.stream!.events : r.flow!.rows));
const bytesOf = (r: Relation) => events(r)?.stored_bytes ?? r.flow!.bytes;
const disk = column(["disk", "On disk", "roomy"], whole, bytesOf, (r) => <Bytes of={bytesOf(r)} />);
const usualColumns: Column<Relation>[] = [
  name,
  kind,
  {
    id: "rate",
    name: "Rate",
    class: "right num roomy",
    sort: (a, b) =>
      a.stream && b.stream ? busiestFirst(b.stream, a.stream) : Number(!b.stream) - Number(!a.stream) || b.name.localeCompare(a.name),
    show: (r) => f.withUnit(rateOf(r.name), "events/s"),
  },
  column(["last", "Last event", "roomy"], stream, lastEventMs, (s) => (
    <span class={isSilent(s) ? "dim" : ""} title={s.last_event_at ?? undefined}>
      {lastEvent(s)}
    </span>
  )),
  count,
  column(
    ["bytes", "Size", "extra"],
    events,
    (s) => s.bytes,
    (s) => <Bytes of={s.bytes} />,
  ),
  disk,
  column(
    ["retain", "Kept for", "extra"],
    events,
    (s) => f.durationMs(s.retain) ?? Number.MAX_VALUE,
    (s) => s.retain + (s.retain_bytes === null ? "" : `, ${f.bytes(s.retain_bytes)}`),
  ),
  column(
    ["duplicate", "Duplicates", "extra"],
    stream,
    (s) => s.duplicate / (s.received || 1),
    (s) => f.percent(s.duplicate, s.received),
  ),
  column(
    ["dead", "Dead letters", "", "Dead"],
    stream,
    (s) => openLettersOf(s) ?? s.dead_lettered,
    (s) => <OpenLetters of={s} />,
  ),
];
const markOf = (r: Relation) => f.millis(r.windows?.watermark);
const viewColumns = [
  name,
  kind,
  column(["counted", "Events", "roomy"], flow, (v) => v.windowed),
  column(["filtered", "Filtered out", "extra"], flow, (v) => v.filtered),
  count,
  disk,
  column(
    ["watermark", "Watermark", "roomy"],
    markOf,
    (ms) => ms,
    (ms) => (serverNow() >= ms ? `${about(serverNow() - ms)} ago` : "ahead"),
  ),
  column(
    ["open", "Open", "extra"],
    (r) => (hasFixedWindows(r.flow!) ? r.windows : undefined),
    (w) => w.open,
    (w) => openCount(w.open),
  ),
  column(
    ["limit", "Limit used", "extra"],
    (r) => (r.flow!.nearest_limit ? r.flow : undefined),
    (v) => v.limit_used,
    limitShare,
  ),
  column(
    ["late", "Late events", "", "Late"],
    flow,
    (v) => v.late,
    (v) => (Number(v.late) > 0 ? <Status tone="warn">{f.count(v.late)}</Status> : "0"),
  ),
];

const kinds = [
  ["", "All"],
  ["stream", "Streams"],
  ["table", "Tables"],
  ["view", "Views"],
] as const;
const filters = [
  ["silent", "Silent for 5 minutes", isSilent],
  ["dead", "With dead letters", (s: StreamRow) => openLettersOf(s) !== 0],
] as const;
const streamsIn = (all: Relation[] | undefined) => all?.flatMap((r) => r.stream ?? []);

export default function Data() {
  const isViews = useComputed(() => query.value.get("kind") === "view");
  const data = useResource(
    (signal) => loadData(isViews.value, signal),
    (all) => everyMs(streamsIn(all)),
  );
  looks.value;
  useOpenLetters(streamsIn(data.data.value));
  const begin = useFirstRun(streamsIn(data.data.value));
  if (begin) return begin;
  const wanted = query.value.get("q") ?? "";
  const sorted = query.value.get("sort") ?? (isViews.value ? "-counted" : "-rate");
  const [kindNow, plural] = kinds.find(([id]) => id === query.value.get("kind")) ?? kinds[0];
  const only = filters.find(([id]) => id === query.value.get("only") && !isViews.value);
  const words = wanted.toLowerCase().split(/\s+/).filter(Boolean);
  const where = words.length > 0 ? ` WHERE ${words.map((w) => `instr(lower(s.name), ${quote(w)}) > 0`).join(" AND ")}` : "";
  const [sql, path, cli] = isViews.value
    ? [`SELECT * FROM sys.views AS s${where}`, "/v1/views", 'sql "SHOW VIEWS"']
    : [
        `SELECT s.*, c.* FROM sys.streams AS s LEFT JOIN sys.counters AS c ON c.stream = s.name${where}`,
        "/v1/streams?limit=10000",
        "stream ls",
      ];
  return (
    <>
      <div class="page-head">
        <h1>Data</h1>
        <span class="spring" />
        <CopyAs forms={() => (where ? formsOf(sql) : { curl: curlOf(path), cli: cliOf(cli), sql })} />
        {may("write") && !isViews.value && (
          <Link to="/s/" class="button">
            Upload a file
          </Link>
        )}
        {/* It waits for the list, because an empty list replaces this screen and would close the dialog. */}
        {may("admin") && data.data.value && (
          <Opener label={isViews.value ? "New view" : "New stream"} class="primary">
            {(close) => (
              <Later>{({ NewStream, NewView }) => (isViews.value ? <NewView close={close} /> : <NewStream close={close} />)}</Later>
            )}
          </Opener>
        )}
      </div>
      <div class="row list-tools">
        <Choice name="Kind" of={kinds} now={kindNow} set={(id) => setQuery({ kind: id, sort: undefined })} />
        <NameFilter label="Filter by name" />
        {!isViews.value &&
          filters.map(([id, label]) => (
            <button
              type="button"
              key={id}
              class="button"
              aria-pressed={only?.[0] === id}
              onClick={() => setQuery({ only: only?.[0] === id ? "" : id })}
            >
              {label}
            </button>
          ))}
      </div>
      <Shown of={data} what="The list of data">
        {(all) => {
          const ofKind = all.filter((r) => !kindNow || r.kind === kindNow);
          const found = ofKind.filter(
            (r) => (!only || (r.stream && only[2](r.stream))) && words.every((w) => r.name.toLowerCase().includes(w)),
          );
          return found.length > 0 ? (
            <section class="panel streams-table">
              <Rows
                rows={found}
                columns={isViews.value ? viewColumns : usualColumns}
                label="Data"
                sorted={sorted}
                onSort={(sort) => setQuery({ sort })}
                keyOf={(r) => r.name}
              />
            </section>
          ) : ofKind.length > 0 ? (
            <Empty title="Nothing matches this filter" icon="search">
              <button type="button" class="button" onClick={() => setQuery({ q: undefined, only: undefined })}>
                Show all {f.count(ofKind.length)}
              </button>
            </Empty>
          ) : (
            <Empty title={`There are no ${plural.toLowerCase()} yet`} icon="views">
              <p>
                {isViews.value ? "A view counts and sums a stream's events as they arrive." : "A table keeps the newest row for each key."}
              </p>
              <Link to={isViews.value ? "/manual/windows" : "/manual/flows#tables"}>Read how to create one</Link>
            </Empty>
          );
        }}
      </Shown>
    </>
  );
}
