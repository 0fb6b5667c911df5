// One stream: its events as they come and as they came, what it is made of, and a place to send one.
import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect, useMemo, useRef } from "preact/hooks";
import { get, ident, quote, usePart, useResource } from "../api.ts";
import { shownZone } from "../calendar.ts";
import * as f from "../format.ts";
import { unquote } from "../json.ts";
import { useKeys } from "../keys.ts";
import type { LiveEvent } from "../live.ts";
import { HealthNotice } from "../health.tsx";
import { may } from "../me.ts";
import type { PageProps } from "../pages.ts";
import { go, Link, query, setQuery, streamPath, viewPath } from "../router.tsx";
import { faultsSql, Schema, Settings, type StreamInfo } from "../stream/about.tsx";
import { layoutOf } from "../stream/cells.ts";
import { EventPanel } from "../stream/event.tsx";
import { type Field, fieldsOf, sampleSize } from "../stream/fields.ts";
import { Histogram } from "../stream/histogram.tsx";
import { Produce } from "../stream/produce.tsx";
import { Chip, RangeChip, RangeChoice } from "../stream/range.tsx";
import { hasEventDays } from "../stream/cells.ts";
import { addChip, allOf, chips, eventsName, eventTimeSql, isNarrowed, partsOf, rangeSql, setChips, shownOf, timeNow, whereOf } from "../stream/scope.ts";
import { filterSql, hitsOf } from "../stream/search.ts";
import type { Measure } from "../stream/statements.ts";
import { type ListEvent, pageEvents } from "../stream/stored.ts";
import { Tail } from "../stream/tail.tsx";
import { Choice } from "../ui/choice.tsx";
import { cliOf, CopyAs, type CopyForms, curlOf, formsOf, shell } from "../ui/copy.tsx";
import { Opener } from "../ui/form.tsx";
import type { Pick } from "../ui/payload.tsx";
import { Empty, Failed, Loading, Nowhere, Shown } from "../ui/states.tsx";
import { Count, isAlarming } from "../ui/values.tsx";

const tabs = [["", "Events"], ["schema", "Schema"], ["settings", "Settings"], ["send", "Send"]] as const;

// from= of the address: the list reads the log from there, in the order of arrival.
const fromNow = () => query.value.get("from")?.replace(/^latest$/, "") || undefined;

type Explore = typeof import("../stream/explore.ts");
function Later({ children }: { children: (parts: Explore) => ComponentChildren }) {
  const parts = usePart(() => import("../stream/explore.ts")).data.value;
  return <>{parts && children(parts)}</>;
}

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
      <input type="file" class="offscreen" onChange={(e) => {
        file.value = e.currentTarget.files?.[0];
        e.currentTarget.value = "";
      }} />
    </label>
  );
  return (
    <>
      {name ? <Stream key={`${name} ${sent.value}`} name={name} rest={rest} chooser={chooser} /> : (
        <Empty title="Upload a file" icon="send" first>
          <p>Drop a CSV, Excel, JSON or Parquet file here. You see its first rows and a dry run before anything is stored.</p>
          {chooser}
        </Empty>
      )}
      {isOver.value && <div class="drop-here"><b>Drop the file to preview it{name && ` for ${name}`}</b></div>}
      {file.value && <Later>{({ Upload }) => <Upload file={file.value!} stream={name} onClose={() => (file.value = undefined)} onSent={() => sent.value++} />}</Later>}
    </>
  );
}

// The newest events, which tell what the schema does not. They are read again only while there are few.
function useSample(path: string, info: StreamInfo | undefined, isWanted: boolean): string[] | undefined {
  const wanted = useSignal("");
  if (info && isWanted) wanted.value = `${info.id} ${info.created_at} ${Math.min(info.counters.stored, sampleSize)}`;
  const load = (signal: AbortSignal) => get<{ events: LiveEvent[] }>(`${path}/events?last=${sampleSize}&limit=${sampleSize}`, { raw: "value", signal });
  return useResource((signal) => (wanted.value ? load(signal).then((page) => page.events.map((e) => e.value)) : undefined)).data.value;
}

function Stream({ name, rest, chooser }: PageProps & { name: string; chooser: ComponentChildren }) {
  const chosen = useSignal<string | undefined>(undefined);
  chosen.value = rest[1] === "p" && rest[3] === "o" ? `${rest[2]}/${rest[4]}` : undefined;
  const tab = chosen.value ? "" : (rest[1] ?? "");
  const path = `/v1/streams/${encodeURIComponent(name)}`;
  const info = useResource((s) => get<StreamInfo>(path, { signal: s }), 5_000);
  // Dropped and made anew, or another server's: of the stream that had this name before, no event stays.
  const made = info.data.value && `${info.data.value.id} ${info.data.value.created_at}`;
  const sample = useSample(path, info.data.value, tab === "" || tab === "schema");
  const fields = useMemo(() => (info.data.value ? fieldsOf(info.data.value, sample ?? []) : []), [made, info.data.value?.version, sample]);
  const isDeclaring = useSignal(false);
  const declare = info.data.value?.settings.undeclared && may("admin") && fields.some((c) => !c.isDeclared) && <button type="button" class="button small" onClick={() => (isDeclaring.value = true)}>Declare columns</button>;
  const forms = (): CopyForms => {
    if (tab === "schema") return formsOf(faultsSql(name));
    if (tab !== "" || !info.data.value) return { curl: curlOf(path), cli: cliOf(`stream info ${shell(name)}`), sql: `SELECT * FROM sys.streams WHERE name = ${quote(name)}` };
    return eventForms(info.data.value);
  };
  if (info.error.value && !info.data.value) return (
      <>
        <div class="page-head"><h1>{name}</h1></div>
        <Failed problem={info.error.value} what="The stream" retry={info.reload} all="streams" />
      </>
    );
  return (
    <>
      <div class="page-head">
        <h1>{name}</h1>
        {info.data.value && <Summary info={info.data.value} />}
        <span class="spring" />
        {tab === "" && may("admin") && <span class="wide"><Opener label="New alert">{(close) => <Later>{({ StreamAlertDialog }) => <StreamAlertDialog stream={name} filter={allOf(chips())} done={() => go("/alerts")} close={close} />}</Later>}</Opener></span>}
        {tab !== "send" && <CopyAs forms={forms} />}
      </div>
      {(info.data.value?.settings.table || info.data.value?.settings.derived) && (
        <p class="dim">{info.data.value.settings.table ? "These are the changes of a table." : "This stream is derived from another."} <Link to={viewPath(name)}>{info.data.value.settings.table ? "Show its rows" : "Show its state"}</Link></p>
      )}
      <HealthNotice key={name} name={name} />
      {info.data.value?.settings.undeclared && <Notices key={made} info={info.data.value} />}
      <nav class="tabs" aria-label={`Parts of ${name}`}>
        {tabs.filter(([id]) => id !== "send" || may("write")).map(([id, title]) => <Link key={id} to={streamPath(name, id)} aria-current={tab === id ? "page" : undefined}>{title}</Link>)}
      </nav>
      {tab === "" && (info.data.value ? <Events key={made} info={info.data.value} fields={fields} declare={declare} chosen={chosen.value} /> : <Loading />)}
      {tab === "schema" && <Shown of={info} what="The stream">{(i) => <Schema info={i} declare={declare} reload={info.reload} />}</Shown>}
      {tab === "settings" && <Settings of={info} />}
      {!tabs.some(([id]) => id === tab) && <Nowhere />}
      {tab === "send" && (info.data.value ? <Produce key={made} info={info.data.value} chooser={chooser} /> : <Loading />)}
      {isDeclaring.value && <Later>{({ Declare }) => <Declare info={info.data.value!} sample={sample ?? []} done={info.reload} onClose={() => (isDeclaring.value = false)} />}</Later>}
    </>
  );
}

// A range that has an end is a query. Any other is also followed.
function eventForms(info: StreamInfo): CopyForms {
  const conditions = [...rangeSql(info), ...chips()];
  const statement = `SELECT * FROM ${ident(eventsName(info))}${whereOf(conditions)} ORDER BY ${eventTimeSql(info)} DESC LIMIT ${pageEvents}`;
  if (timeNow("to_ms") !== undefined) return formsOf(statement);
  const [from, where] = [fromNow()?.replace(/^end$/, ""), allOf(conditions)];
  const asked = Object.entries({ from, where }).map(([k, v]) => (v ? ` --data-urlencode ${shell(`${k}=${v}`)}` : "")).join("");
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

const Summary = ({ info }: { info: StreamInfo }) => (
  <span class="dim row below">
    <span><Count of={info.counters.stored} /> stored,</span>
    <span>{f.percent(info.counters.duplicate, info.counters.received)} duplicates,</span>
    <Link to={`/dead-letters?stream=${encodeURIComponent(info.name)}&range=all`} class={isAlarming(info.counters.dead_lettered, info.counters.received) ? "warn-text" : "dim"}><Count of={info.counters.dead_lettered} /> {f.noun(info.counters.dead_lettered, "dead letters")}</Link>
  </span>
);

function Events({ info, fields, declare, chosen }: { info: StreamInfo; fields: Field[]; declare: ComponentChildren; chosen: string | undefined }) {
  const { name } = info;
  const shown = shownOf(fields);
  const isJson = query.value.get("view") === "json" || shown.length === 0;
  const names = JSON.stringify(shown.map((c) => c.name));
  const hits = hitsOf(chips());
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
  const at = (id: string | undefined) => streamPath(name, id === undefined ? "" : `p/${id.replace("/", "/o/")}`) + (query.value.size ? `?${query.value}` : "");
  const close = () => go(at(undefined), { replace: true });
  useKeys([{ keys: "Escape", about: "close the event", run: close }]);
  const pick = (p: Pick) => addChip(condition(p, info));
  const where = allOf([...rangeSql(info), ...chips()]);
  return (
    <div class="events-tab">
      <Filter info={info} fields={fields} />
      <div class="over-time">
        <Histogram key={`${where} ${shownZone()}`} info={info} />
        {query.value.has("compare") && <Later>{({ Compare }) => <Compare key={`${names} ${where}`} info={info} shown={shown} />}</Later>}
      </div>
      <div class={`events ${chosen ? "with-event" : ""}`}>
        <Tail
          asked={{ stream: name, parts: partsOf(info, chips()), where, isLive: timeNow("to_ms") === undefined, from: fromNow() }}
          isFiltered={chips().length > 0}
          chosen={chosen}
          layout={layout}
          heading={heading.value && (field ?? "columns")}
          onHeading={(of, left) => {
            const path = of === "columns" ? "" : of.path;
            heading.value = heading.value?.path === path ? undefined : { path, left };
          }}
          tools={<><span class="wide">{declare}</span><Choice name="Show events as" keys="v" of={[["columns", "Columns"], ["json", "JSON"]]} now={isJson ? "json" : "columns"} off={shown.length === 0 ? ["columns"] : []} set={(view) => setQuery({ view: view === "json" ? view : undefined })} /></>}
          onOpen={(e) => {
            opened.value = e;
            go(at(`${e.partition}/${e.offset}`), { replace: chosen !== undefined });
          }}
        >
          {heading.value && (
            <Later>
              {({ TopValues, ColumnChoice }) => field ? <TopValues key={field.path} info={info} fields={fields} field={field} left={heading.value!.left} onCount={count} onClose={closeHeading} /> : <ColumnChoice fields={fields} left={heading.value!.left} onClose={closeHeading} />}
            </Later>
          )}
        </Tail>
        {counting.value && <Later>{({ CountBy }) => <CountBy stream={name} hasDays={hasEventDays(info, fields)} {...counting.value!} onClose={() => (counting.value = undefined)} />}</Later>}
        {chosen && <EventPanel key={chosen} stream={name} sqlName={eventsName(info)} id={chosen} known={opened.value && `${opened.value.partition}/${opened.value.offset}` === chosen ? opened.value : undefined} hits={hits} onClose={close} onPick={pick} onAround={() => setQuery({ around: "1" })} />}
        {chosen && query.value.has("around") && <Later>{({ Around }) => <Around key={`${chosen} ${fields.length}`} info={info} fields={fields} id={chosen} hits={hits} onClose={() => setQuery({ around: undefined })} />}</Later>}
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
    c.type === "BLOB" || (token === "null" && c.default !== undefined) || (c.type === "TIMESTAMP" && info!.settings.undeclared) || (c.type === "TEXT" && c.format !== undefined); // null where it was no time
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

function Filter({ info, fields }: { info: StreamInfo; fields: Field[] }) {
  const text = useSignal("");
  const input = useRef<HTMLInputElement>(null);
  useKeys([{ keys: "/", about: "filter events", run: () => input.current?.focus() }]);
  const from = fromNow();
  return (
    <section class="filter" aria-label="Filter">
      <div class="row">
        <form
          class="where"
          onSubmit={(e) => {
            e.preventDefault();
            const typed = text.value.trim();
            if (typed) addChip(filterSql(typed, fields));
            text.value = "";
          }}
        >
          <label><span>where</span><input ref={input} type="text" class="mono" spellcheck={false} autocomplete="off" placeholder='words, "a phrase", level:error, or SQL: status >= 500' value={text.value} onInput={(e) => (text.value = e.currentTarget.value)} /></label>
        </form>
        <RangeChoice info={info} />
      </div>
      {text.value.trim() !== "" && <p class="becomes dim">As SQL: <code>{filterSql(text.value.trim(), fields)}</code></p>}
      {(chips().length > 0 || isNarrowed() || from) && (
        <ul class="chips">
          <RangeChip />
          {from && <li><Chip text={`in order of arrival, from ${from}`} what="start" remove={() => setQuery({ from: undefined })} /></li>}
          {chips().map((c) => <li key={c}><Chip text={c} what="filter" remove={() => setChips(chips().filter((x) => x !== c))} /></li>)}
          {chips().length > 0 && may("admin") && !info.settings.table && <li><Opener label="Delete these events" class="small quiet">{(close) => <Later>{({ Erase }) => <Erase info={info} close={close} />}</Later>}</Opener></li>}
        </ul>
      )}
    </section>
  );
}
