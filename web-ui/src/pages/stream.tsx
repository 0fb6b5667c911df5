// One stream: its events as they come and as they came, what it is made of, and a place to send one.
import { type Signal, useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { shownZone } from "../base/calendar.ts";
import * as f from "../base/format.ts";
import { unquote } from "../base/json.ts";
import { useKeys } from "../base/keys.ts";
import { go, Link, query, setQuery, streamPath, viewPath } from "../base/router.tsx";
import { hasEventDays, layoutOf } from "../events/cells.ts";
import { type Field, sampleSize } from "../events/fields.ts";
import { loadSampled } from "../events/load-fields.ts";
import {
  addChip,
  allOf,
  chips,
  eventsName,
  filterOf,
  partsOf,
  rangeSql,
  scopeOf,
  setChips,
  setSort,
  setTyped,
  shownOf,
  sortOf,
  storedEvents,
  timeNow,
  typedFilter,
} from "../events/scope.ts";
import { SearchBox, useHits } from "../events/search-box.tsx";
import type { Measure } from "../events/statements.ts";
import type { ListEvent } from "../events/stored.ts";
import { openLetters, openMost } from "../dead/letters.ts";
import { get, ident, quote, usePart, useResource } from "../server/api.ts";
import { may } from "../server/me.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { faultsSql, Schema, Settings } from "../stream/about.tsx";
import { Actions, listSql } from "../stream/actions.tsx";
import { ownErasures, useErasures } from "../stream/erasures.ts";
import { EventPanel } from "../stream/event.tsx";
import { type Counts, Histogram } from "../stream/histogram.tsx";
import { Later } from "../stream/later.tsx";
import { Produce } from "../stream/produce.tsx";
import { Chip, RangeChoice } from "../stream/range.tsx";
import { Tail } from "../stream/tail.tsx";
import { Choice } from "../ui/choice.tsx";
import { cliOf, CopyAs, type CopyForms, curlOf, formsOf, shell } from "../ui/copy.tsx";
import { Dropdown } from "../ui/dropdown.tsx";
import { HealthNotice } from "../ui/health.tsx";
import { Omissions } from "../ui/omissions.tsx";
import { Icon } from "../ui/icons.tsx";
import { Protection } from "../ui/protection.tsx";
import type { PageProps } from "../ui/pages.ts";
import type { Pick } from "../ui/payload.tsx";
import { Empty, Failed, Loading, Nowhere, Shown } from "../ui/states.tsx";
import { Count, isAlarming, Time } from "../ui/values.tsx";

const tabs = [
  ["", "Events"],
  ["chart", "Chart"],
  ["schema", "Schema"],
  ["settings", "Settings"],
  ["send", "Send"],
] as const;

// from= of the address: the list reads the log from there, in the order of arrival.
const fromNow = () => query.value.get("from")?.replace(/^latest$/, "") || undefined;

// Without a stream's name it only takes a file.
export default function StreamPage({ rest }: PageProps) {
  const name = rest[0] ?? "";
  const file = useSignal<File | undefined>(undefined);
  const isOver = useSignal(false);
  const sent = useSignal(0);
  useEffect(() => {
    const drag = (e: DragEvent) => {
      if (!e.dataTransfer?.types.includes("Files")) return;
      e.preventDefault();
      isOver.value = e.type === "dragover";
      if (e.type === "drop") file.value ??= e.dataTransfer.files[0];
    };
    const types = ["dragover", "dragleave", "drop"] as const;
    for (const type of types) addEventListener(type, drag);
    return () => types.forEach((type) => removeEventListener(type, drag));
  }, []);
  const chooser = (
    <label class={`button chooser ${name ? "" : "primary"}`}>
      Choose a file
      <input
        type="file"
        class="offscreen"
        onChange={(e) => {
          file.value = e.currentTarget.files?.[0];
          e.currentTarget.value = "";
        }}
      />
    </label>
  );
  return (
    <>
      {name ? (
        <Stream key={`${name} ${sent.value}`} name={name} rest={rest} chooser={chooser} />
      ) : (
        <Empty title="Upload a file" icon="send" first>
          <p>
            Drop a CSV, Excel, JSON or Parquet file here, also compressed with gzip. You see its first rows and a dry run before anything is
            stored.
          </p>
          {chooser}
        </Empty>
      )}
      {isOver.value && (
        <div class="drop-here">
          <b>Drop the file to preview it{name && ` for ${name}`}</b>
        </div>
      )}
      {file.value && (
        <Later>
          {({ Upload }) => <Upload file={file.value!} stream={name} onClose={() => (file.value = undefined)} onSent={() => sent.value++} />}
        </Later>
      )}
    </>
  );
}

// The fields are read again when the schema changes, and while the stream has few events.
function useSampled(info: StreamInfo | undefined, isWanted: boolean) {
  const wanted = useSignal("");
  if (info && isWanted) wanted.value = `${info.id} ${info.created_at} ${info.version} ${Math.min(info.counters.stored, sampleSize)}`;
  return useResource((signal) => (wanted.value ? loadSampled(info!, signal) : undefined));
}

function Stream({ name, rest, chooser }: PageProps & { name: string; chooser: ComponentChildren }) {
  const chosen = useSignal<string | undefined>(undefined);
  chosen.value = rest[1] === "p" && rest[3] === "o" ? `${rest[2]}/${rest[4]}` : undefined;
  const tab = chosen.value ? "" : (rest[1] ?? "");
  const path = `/v1/streams/${encodeURIComponent(name)}`;
  const info = useResource((signal) => (void ownErasures.value, get<StreamInfo>(path, { signal })), 5_000);
  const erasures = useErasures(name, info.data.value);
  // Dropped and made anew, or another server's: of the stream that had this name before, no event stays.
  const made = info.data.value && `${info.data.value.id} ${info.data.value.created_at}`;
  const sampled = useSampled(info.data.value, tab === "" || tab === "chart" || tab === "schema");
  const { fields = [], sample } = sampled.data.value ?? {};
  const waiting = sampled.error.value ? (
    <Failed problem={sampled.error.value} what="The list of fields" retry={sampled.reload} />
  ) : (
    <Loading />
  );
  const counts = useSignal<Counts | undefined>(undefined); // of the histogram
  const isDeclaring = useSignal(false);
  const declare = info.data.value?.settings.undeclared && may("admin") && fields.some((c) => !c.isDeclared) && (
    <button type="button" class="button quiet small" onClick={() => (isDeclaring.value = true)}>
      Declare columns
    </button>
  );
  const forms = (): CopyForms => {
    if (tab === "schema") return formsOf(faultsSql(name));
    if (tab !== "" || !info.data.value)
      return { curl: curlOf(path), cli: cliOf(`stream info ${shell(name)}`), sql: `SELECT * FROM sys.streams WHERE name = ${quote(name)}` };
    return eventForms(info.data.value, fields);
  };
  if (info.error.value && !info.data.value)
    return (
      <>
        <div class="page-head">
          <h1>{name}</h1>
        </div>
        <Failed problem={info.error.value} what="The stream" retry={info.reload} all="streams" />
      </>
    );
  return (
    <>
      <div class="page-head stream-head">
        <h1>{name}</h1>
        <Protection key={name} name={name} kind={info.data.value?.settings.table ? "table" : "stream"} isEditable={tab === "settings"} />
        <nav class="tabs" aria-label={`Parts of ${name}`}>
          {tabs
            .filter(([id]) => id !== "send" || may("write"))
            .map(([id, title]) => (
              <Link
                key={id}
                to={streamPath(name, id) + (id === "" || id === "chart" ? scopeQuery() : "")}
                aria-current={tab === id ? "page" : undefined}
              >
                {title}
              </Link>
            ))}
        </nav>
        <span class="spring" />
        {info.data.value && <Summary info={info.data.value} erasures={erasures} />}
        {tab !== "send" && <CopyAs forms={forms} />}
        {tab === "" && info.data.value && sample && <Actions info={info.data.value} fields={fields} counts={counts.value} />}
      </div>
      {(info.data.value?.settings.table || info.data.value?.settings.derived) && (
        <p class="dim">
          {info.data.value.settings.table ? "These are the changes of a table." : "This stream is derived from another relation."}{" "}
          <Link to={viewPath(name)}>{info.data.value.settings.table ? "Show its rows" : "Show its state"}</Link>
        </p>
      )}
      <HealthNotice key={name} name={name} />
      {info.data.value?.settings.derived && <Omissions name={name} kind={info.data.value.settings.table ? "table" : "stream"} />}
      {info.data.value?.kept_since && (
        <p class="notice">
          <Icon name="warn" />
          <span>
            <b>
              Events go back to <Time at={info.data.value.kept_since} />.
            </b>{" "}
            Older ones were deleted because disk space was short.
          </span>
        </p>
      )}
      {info.data.value?.settings.undeclared && <Notices key={made} info={info.data.value} />}
      {tab === "" &&
        (info.data.value && sample ? (
          <Events
            key={made}
            info={info.data.value}
            fields={fields}
            counts={counts}
            erasures={erasures}
            declare={declare}
            chosen={chosen.value}
          />
        ) : (
          waiting
        ))}
      {tab === "chart" &&
        (info.data.value && sample ? <ChartTab key={`${made} ${erasures}`} info={info.data.value} fields={fields} /> : waiting)}
      {tab === "schema" && (
        <Shown of={info} what="The stream">
          {(i) => <Schema info={i} declare={declare} reload={info.reload} />}
        </Shown>
      )}
      {tab === "settings" && <Settings of={info} />}
      {!tabs.some(([id]) => id === tab) && <Nowhere />}
      {tab === "send" && (info.data.value ? <Produce key={made} info={info.data.value} chooser={chooser} /> : <Loading />)}
      {isDeclaring.value && (
        <Later>
          {({ Declare }) => (
            <Declare info={info.data.value!} sample={sample ?? []} done={info.reload} onClose={() => (isDeclaring.value = false)} />
          )}
        </Later>
      )}
    </>
  );
}

// A range that has an end is a query. Any other is also followed.
function eventForms(info: StreamInfo, fields: Field[]): CopyForms {
  const conditions = [...rangeSql(info), ...filterOf(fields)];
  const statement = listSql(info, fields);
  if (timeNow("to_ms") !== undefined) return formsOf(statement);
  const [from, where] = [fromNow()?.replace(/^end$/, ""), allOf(conditions)];
  const asked = Object.entries({ from, where })
    .map(([k, v]) => (v ? ` --data-urlencode ${shell(`${k}=${v}`)}` : ""))
    .join("");
  return {
    curl: curlOf(`/v1/streams/${encodeURIComponent(info.name)}/tail`, { options: asked && `-G${asked}` }),
    cli: cliOf(`tail ${shell(info.name)} -f${from ? ` --from ${shell(from)}` : ""}${where && ` --where ${shell(where)}`}`),
    sql: from && from !== "beginning" ? undefined : statement, // SQL knows no cursors
  };
}

// Its code is loaded only for undeclared streams.
function Notices({ info }: { info: StreamInfo }) {
  const part = usePart(() => import("../stream/notices.tsx")).data.value;
  return part ? <part.Notices info={info} /> : null;
}

// The events and their chart share the filter and the time range.
const scopeQuery = () => (scopeOf().length > 0 ? `?${new URLSearchParams(scopeOf())}` : "");

const ChartTab = (props: { info: StreamInfo; fields: Field[] }) => (
  <>
    <Filter {...props} />
    <Later>{({ StreamChart, AlertButton }) => <StreamChart {...props} alert={(from) => <AlertButton from={from} />} />}</Later>
  </>
);

// The counters have all that ever came. This says what is there now.
function Summary({ info, erasures }: { info: StreamInfo; erasures: number }) {
  const { received, duplicate, dead_lettered: rejected } = info.counters;
  const asked = useSignal("");
  asked.value = rejected > 0 ? `${erasures} ${Math.min(rejected, openMost)}` : "";
  const open = useResource(async (signal) => (asked.value ? openLetters(info.name, signal) : 0), 15_000).data.value;
  return (
    <span class="dim row below">
      <span>
        <Count of={storedEvents(info)} /> stored,
      </span>
      <span>{f.percent(duplicate, received)} duplicates,</span>
      <Link
        to={`/dead-letters?stream=${encodeURIComponent(info.name)}&range=all`}
        class={open && isAlarming(open < openMost ? open : rejected, received) ? "warn-text" : "dim"}
      >
        {open === openMost && "at least "}
        {open !== undefined && <Count of={open} />} {f.noun(open ?? 0, "dead letters")}
      </Link>
    </span>
  );
}

function Events({
  info,
  fields,
  counts,
  erasures,
  declare,
  chosen,
}: {
  info: StreamInfo;
  fields: Field[];
  counts: Signal<Counts | undefined>;
  erasures: number; // whatever shows events starts again when it grows
  declare: ComponentChildren;
  chosen: string | undefined;
}) {
  const { name } = info;
  const shown = shownOf(fields);
  const isJson = query.value.get("view") === "json" || shown.length === 0;
  const names = JSON.stringify(shown.map((c) => c.name));
  const filter = filterOf(fields);
  const hits = useHits(info, fields);
  const from = fromNow();
  const sort = from ? undefined : sortOf(fields);
  const layout = useMemo(() => layoutOf(info, fields, isJson ? [] : shown, hits), [fields, isJson, names, hits?.source]);
  const heading = useSignal<{ path: string; left: number } | undefined>(undefined); // "": the choice of columns
  const counting = useSignal<{ by: Field; measure: Measure } | undefined>(undefined);
  const field = fields.find((c) => c.path === heading.value?.path);
  const closeHeading = () => (heading.value = undefined);
  const count = (measure: Measure) => {
    counting.value = { by: field!, measure };
    closeHeading();
  };
  const opened = useSignal<ListEvent | undefined>(undefined);
  useMemo(() => (opened.value = undefined), [erasures]);
  const at = (id: string | undefined) =>
    streamPath(name, id === undefined ? "" : `p/${id.replace("/", "/o/")}`) + (query.value.size ? `?${query.value}` : "");
  const close = () => go(at(undefined), { replace: true, keepsScroll: true });
  useKeys([{ keys: "Escape", about: "close the event", run: close }]);
  const pick = (p: Pick) => addChip(condition(p, info));
  const where = allOf([...rangeSql(info), ...filter]);
  const hasPatterns = query.value.get("view") === "patterns" && layout.message !== undefined;
  const views = [["columns", "Columns"], ["json", "JSON"], ...(layout.message ? [["patterns", "Patterns"] as const] : [])] as const;
  const tools = (
    <Choice
      name="Show events as"
      keys="v"
      of={views}
      now={hasPatterns ? "patterns" : isJson ? "json" : "columns"}
      off={shown.length === 0 ? ["columns"] : []}
      set={(view) => setQuery({ view: view === "columns" ? undefined : view })}
    />
  );
  const showHeading = (of: Field | "columns", left: number) => {
    const path = of === "columns" ? "" : of.path;
    heading.value = heading.value?.path === path ? undefined : { path, left };
  };
  const known = opened.value && `${opened.value.partition}/${opened.value.offset}` === chosen ? opened.value : undefined;
  return (
    <div class="events-tab">
      <Filter info={info} fields={fields} />
      <div key={`above ${erasures}`}>
        <Histogram key={`${where} ${shownZone()} ${layout.level?.sql}`} info={info} fields={fields} counts={counts} />
        {query.value.has("compare") && (
          <Later>{({ Compare }) => <Compare key={`${names} ${where}`} info={info} fields={fields} shown={shown} />}</Later>
        )}
      </div>
      <div class="events" key={erasures}>
        {hasPatterns ? (
          <Later>{({ Patterns }) => <Patterns key={where} info={info} fields={fields} layout={layout} tools={tools} />}</Later>
        ) : (
          <Tail
            asked={{
              stream: name,
              relation: eventsName(info),
              hasEventTime: !from && Boolean(info.settings["event_time"]),
              sort,
              parts: partsOf(info, filter),
              where,
              isLive: !sort && timeNow("to_ms") === undefined,
              from,
            }}
            isFiltered={filter.length > 0}
            chosen={chosen}
            unfolded={
              chosen && (
                <EventPanel
                  key={chosen}
                  isInList
                  stream={name}
                  sqlName={eventsName(info)}
                  id={chosen}
                  known={known}
                  hits={hits}
                  messagePath={layout.message?.path}
                  onClose={close}
                  onPick={pick}
                  onFilter={addChip}
                  onAround={() => setQuery({ around: "1" })}
                />
              )
            }
            layout={layout}
            heading={heading.value && (field ?? "columns")}
            onHeading={showHeading}
            tools={
              <>
                <span class="wide">{declare}</span>
                {tools}
              </>
            }
            onOpen={(e) => {
              const id = `${e.partition}/${e.offset}`;
              opened.value = e;
              go(at(id === chosen ? undefined : id), { replace: chosen !== undefined, keepsScroll: true });
            }}
          >
            {heading.value && (
              <Later>
                {({ TopValues, ColumnChoice }) =>
                  field ? (
                    <TopValues
                      key={field.path}
                      info={info}
                      fields={fields}
                      field={field}
                      left={heading.value!.left}
                      onCount={count}
                      onClose={closeHeading}
                    />
                  ) : (
                    <ColumnChoice
                      fields={fields}
                      left={heading.value!.left}
                      onValues={(of) => showHeading(of, heading.value!.left)}
                      onClose={closeHeading}
                    />
                  )
                }
              </Later>
            )}
          </Tail>
        )}
        {counting.value && (
          <Later>
            {({ CountBy }) => (
              <CountBy
                stream={name}
                fields={fields}
                hasDays={hasEventDays(info, fields)}
                {...counting.value!}
                onClose={() => (counting.value = undefined)}
              />
            )}
          </Later>
        )}
        {chosen && query.value.has("around") && (
          <Later>
            {({ Around }) => (
              <Around
                key={`${chosen} ${fields.length}`}
                info={info}
                fields={fields}
                id={chosen}
                hits={hits}
                onClose={() => setQuery({ around: undefined })}
              />
            )}
          </Later>
        )}
      </div>
    </div>
  );
}

// The SQL that this value of an event fulfils: by its column where that has what was sent.
function condition({ path, token }: Pick, info: StreamInfo | undefined): string {
  const isText = token.startsWith('"');
  const text = isText ? unquote(token) : token;
  if (text.includes("\0")) return `_value -> ${quote(path)} = ${quote(token)}`; // at which a text of SQL ends
  const isOther = (c: StreamInfo["columns"][0]) =>
    c.type === "BLOB" ||
    (token === "null" && c.default !== undefined) ||
    (c.type === "TIMESTAMP" && info!.settings.undeclared) ||
    (c.type === "TEXT" && c.format !== undefined); // null where it was no time
  const column = info?.columns.find((c) => c.path === path && !isOther(c));
  const left = column ? ident(column.name) : `_value ->> ${quote(path)}`;
  if (token === "null") return `${left} IS NULL`;
  // A JSON column has everything as it was sent, a TEXT column what is no text.
  if (column?.type === "JSON" || (column?.type === "TEXT" && !isText)) return `${left} = ${quote(token)}`;
  if (isText) return `${left} = ${quote(text)}`;
  if (token === "true" || token === "false") return `${left} = ${column ? token.toUpperCase() : Number(token === "true")}`;
  // A REAL column has the nearest double, and an integer is compared with that to its last digit.
  return `${left} = ${token}${column?.type === "REAL" && /^-?\d{16,}$/.test(token) ? ".0" : ""}`;
}

// A pattern is shown without the SQL around it.
const chipText = (condition: string) =>
  /^log_pattern\([^()]*\) = '((?:[^']|'')*)'$/.exec(condition)?.[1]!.replaceAll("''", "'") ?? condition;

function Filter({ info, fields }: { info: StreamInfo; fields: Field[] }) {
  const asked = typedFilter(fields);
  const typed = useSignal(asked);
  const isSaving = useSignal(false);
  const isAsked = ({ text, isSql, zone }: typeof asked) => text.trim() === asked.text && isSql === asked.isSql && zone === asked.zone;
  useLayoutEffect(() => void (isAsked(typed.value) || (typed.value = asked)), [asked.text, asked.isSql, asked.zone]);
  // Times that were typed in the page's zone follow it when the user switches to another.
  const shown = useRef(shownZone());
  useLayoutEffect(() => {
    if (asked.zone === shown.current) setQuery({ zone: shownZone() });
    shown.current = shownZone();
  }, [shownZone()]);
  const section = useRef<HTMLElement>(null);
  useKeys([{ keys: "/", about: "filter events", run: () => section.current?.querySelector("input")?.select() }]);
  const [from, sort] = [fromNow(), sortOf(fields)];
  return (
    <section class="filter" aria-label="Filter" ref={section}>
      <SearchBox
        info={info}
        fields={fields}
        filter={typed.value}
        onChange={(next) => (typed.value = next)}
        onSearch={(next) => isAsked(next) || setTyped(next)}
      >
        <Dropdown label="Saved" icon="saved" class="saved-searches">
          {() => <Later>{({ SavedSearches }) => <SavedSearches stream={info.name} onSave={() => (isSaving.value = true)} />}</Later>}
        </Dropdown>
        <RangeChoice info={info} fields={fields} />
      </SearchBox>
      {isSaving.value && (
        <Later>
          {({ SaveSearch }) => (
            <SaveSearch
              stream={info.name}
              sql={listSql(info, fields)}
              columns={shownOf(fields).map((c) => c.name)}
              close={() => (isSaving.value = false)}
            />
          )}
        </Later>
      )}
      {(chips().length > 0 || from || sort) && (
        <ul class="chips">
          {sort && (
            <li>
              <Chip
                text={`by ${sort.name}, ${sort.isDescending ? "descending" : "ascending"}`}
                what="order"
                remove={() => setSort(undefined)}
              />
            </li>
          )}
          {from && (
            <li>
              <Chip text={`in order of arrival, from ${from}`} what="start" remove={() => setQuery({ from: undefined })} />
            </li>
          )}
          {chips().map((c) => (
            <li key={c}>
              <Chip text={chipText(c)} what="filter" remove={() => setChips(chips().filter((x) => x !== c))} />
            </li>
          ))}
        </ul>
      )}
    </section>
  );
}
