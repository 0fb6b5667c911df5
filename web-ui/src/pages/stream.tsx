// One stream: its events as they come and as they came, what it is made of, and a place to send one.
import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect, useMemo, useRef } from "preact/hooks";
import { get, ident, quote, usePart, useResource } from "../api.ts";
import * as f from "../format.ts";
import { unquote } from "../json.ts";
import { useKeys } from "../keys.ts";
import type { LiveEvent } from "../live.ts";
import type { PageProps } from "../pages.ts";
import { go, Link, query, setQuery, streamPath, viewPath } from "../router.tsx";
import { say } from "../say.ts";
import { faultsSql, Schema, Settings, type StreamInfo } from "../stream/about.tsx";
import { layoutOf } from "../stream/cells.ts";
import { EventPanel } from "../stream/event.tsx";
import { containsSql, type Field, fieldsOf, sampleSize } from "../stream/fields.ts";
import { Histogram } from "../stream/histogram.tsx";
import { Produce } from "../stream/produce.tsx";
import { addChip, allOf, chips, shownOf, timeNow } from "../stream/scope.ts";
import type { Measure } from "../stream/statements.ts";
import { Tail } from "../stream/tail.tsx";
import { Choice } from "../ui/choice.tsx";
import { cliOf, CopyAs, type CopyForms, curlOf, formsOf, shell } from "../ui/copy.tsx";
import { Icon } from "../ui/icons.tsx";
import type { Pick } from "../ui/payload.tsx";
import { Empty, Failed, Loading, Nowhere, Shown } from "../ui/states.tsx";
import { Count, isAlarming } from "../ui/values.tsx";

const tabs = [["", "Events"], ["schema", "Schema"], ["settings", "Settings"], ["send", "Send"]] as const;

// Where to read from, by the address: from=, or the range that was chosen in the histogram.
const fromNow = () => {
  const ms = timeNow("from_ms");
  return ms === undefined ? (query.value.get("from") ?? "latest") : new Date(ms).toISOString();
};
const named = ["latest", "end", "beginning"];
const toNow = () => timeNow("to_ms");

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
          <p>Drop a CSV, JSON or NDJSON file here. You see its first rows and a dry run before anything is stored.</p>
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
  const first = useRef(made);
  first.current ??= made;
  const sample = useSample(path, info.data.value, tab === "" || tab === "schema");
  const fields = useMemo(() => (info.data.value ? fieldsOf(info.data.value, sample ?? []) : []), [made, info.data.value?.version, sample]);
  const isDeclaring = useSignal(false);
  const declare = info.data.value?.settings.undeclared && fields.length > 0 && <button type="button" class="button small" onClick={() => (isDeclaring.value = true)}>Declare columns</button>;
  const forms = (): CopyForms => {
    if (tab === "schema") return formsOf(faultsSql(name));
    if (tab !== "") return { curl: curlOf(path), cli: cliOf(`stream info ${shell(name)}`), sql: `SELECT * FROM sys.streams WHERE name = ${quote(name)}` };
    const [from, to] = [fromNow().replace("latest", "end"), toNow()];
    const until = to === undefined ? [] : [`_append_time <= ${quote(new Date(to).toISOString())}`];
    const since = /^\d{4}-/.test(from) ? [`_append_time >= ${quote(from)}`] : [];
    const where = allOf([...chips(), ...until]);
    const everything = allOf([...since, ...chips(), ...until]);
    const asked = Object.entries({ from: from === "end" ? "" : from, where }).map(([k, v]) => v && ` --data-urlencode ${shell(`${k}=${v}`)}`).join("");
    return {
      // What has an end is read to it; the rest is followed.
      curl: to ? curlOf(`${path}/events`, { options: `-G -d limit=10000${asked}` }) : curlOf(`${path}/tail`, { options: asked && `-G${asked}` }),
      cli: cliOf(`tail ${shell(name)}${to ? "" : " -f"}${from === "end" ? "" : ` --from ${shell(from)}`}${where && ` --where ${shell(where)}`}`),
      // SQL knows no cursors.
      sql: /^\d+(\.\d+)?:/.test(from) ? undefined : `SELECT * FROM ${ident(name)}${everything && ` WHERE ${everything}`} ORDER BY _append_time ${to ? "LIMIT 10000" : "DESC LIMIT 100"}`,
    };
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
        {tab !== "send" && <CopyAs forms={forms} />}
      </div>
      {(info.data.value?.settings.table || info.data.value?.settings.derived) && (
        <p class="dim">{info.data.value.settings.table ? "These are the changes of a table." : "This stream is derived from another."} <Link to={viewPath(name)}>{info.data.value.settings.table ? "Show its rows" : "Show its state"}</Link></p>
      )}
      {info.data.value && (info.data.value.settings.undeclared || info.data.value.settings["cleanup_policy"]) && <Notices key={made} info={info.data.value} />}
      <nav class="tabs" aria-label={`Parts of ${name}`}>
        {tabs.map(([id, title]) => <Link key={id} to={streamPath(name, id)} aria-current={tab === id ? "page" : undefined}>{title}</Link>)}
      </nav>
      {tab === "" && <Events key={made === first.current ? "" : made} name={name} info={info.data.value} fields={fields} declare={declare} chosen={chosen.value} />}
      {tab === "schema" && <Shown of={info} what="The stream">{(i) => <Schema info={i} declare={declare} />}</Shown>}
      {tab === "settings" && <Settings of={info} />}
      {!tabs.some(([id]) => id === tab) && <Nowhere />}
      {tab === "send" && (info.data.value ? <Produce key={made} info={info.data.value} chooser={chooser} /> : <Loading />)}
      {isDeclaring.value && <Later>{({ Declare }) => <Declare stream={name} fields={fields} sample={sample ?? []} onClose={() => (isDeclaring.value = false)} />}</Later>}
    </>
  );
}

// Its code is loaded only for undeclared streams and compacted topics.
function Notices({ info }: { info: StreamInfo }) {
  const part = usePart(() => import("../stream/notices.tsx")).data.value;
  return part ? <part.Notices info={info} /> : null;
}

const Summary = ({ info }: { info: StreamInfo }) => (
  <span class="dim row below">
    <span><Count of={info.counters.stored} /> stored</span>
    <span>{f.percent(info.counters.duplicate, info.counters.received)} duplicates</span>
    <Link to={`/dead-letters?stream=${encodeURIComponent(info.name)}&range=all`} class={isAlarming(info.counters.dead_lettered, info.counters.received) ? "warn-text" : "dim"}><Count of={info.counters.dead_lettered} /> {f.noun(info.counters.dead_lettered, "dead letters")}</Link>
  </span>
);

function Events({ name, info, fields, declare, chosen }: { name: string; info: StreamInfo | undefined; fields: Field[]; declare: ComponentChildren; chosen: string | undefined }) {
  const shown = shownOf(fields);
  const isJson = query.value.get("view") === "json" || shown.length === 0;
  const names = JSON.stringify(shown.map((c) => c.name));
  const layout = useMemo(() => layoutOf(fields, isJson ? [] : shown), [fields, isJson, names]);
  const heading = useSignal<{ path: string; left: number } | undefined>(undefined); // "": the choice of columns
  const counting = useSignal<{ by: Field; measure: Measure } | undefined>(undefined);
  const field = fields.find((c) => c.path === heading.value?.path);
  const closeHeading = () => (heading.value = undefined);
  const count = (measure: Measure) => {
    counting.value = { by: field!, measure };
    closeHeading();
  };
  const isComparing = query.value.has("compare") || timeNow("from_ms") !== undefined;
  const opened = useSignal<LiveEvent | undefined>(undefined);
  const at = (id: string | undefined) => streamPath(name, id === undefined ? "" : `p/${id.replace("/", "/o/")}`) + (query.value.size ? `?${query.value}` : "");
  const close = () => go(at(undefined), { replace: true });
  useKeys([{ keys: "Escape", about: "close the event", run: close }]);
  const pick = (p: Pick) => addChip(condition(p, info));
  const where = allOf(chips());
  return (
    <div class="events-tab">
      <Filter fields={fields} />
      <div class="over-time">
        <Histogram stream={name} since={f.millis(info?.created_at)} />
        {isComparing && info && <Later>{({ Compare }) => <Compare key={`${names} ${timeNow("from_ms")} ${toNow()}`} info={info} fields={fields} shown={shown} />}</Later>}
      </div>
      <div class={`events ${chosen ? "with-event" : ""}`}>
        <Tail
          stream={name}
          from={fromNow()}
          to={toNow()}
          where={where}
          total={info?.partitions.reduce((sum, p) => sum + Number(p.end_offset) - Number(p.start_offset), 0)}
          onSearchAll={() => setQuery({ from: "beginning", from_ms: undefined, to_ms: undefined })}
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
          {heading.value && info && (
            <Later>
              {({ TopValues, ColumnChoice }) => field ? <TopValues key={field.path} info={info} fields={fields} field={field} left={heading.value!.left} onCount={count} onClose={closeHeading} /> : <ColumnChoice fields={fields} left={heading.value!.left} onClose={closeHeading} />}
            </Later>
          )}
        </Tail>
        {counting.value && <Later>{({ CountBy }) => <CountBy stream={name} {...counting.value!} onClose={() => (counting.value = undefined)} />}</Later>}
        {chosen && <EventPanel key={chosen} stream={name} id={chosen} known={opened.value && `${opened.value.partition}/${opened.value.offset}` === chosen ? opened.value : undefined} onClose={close} onPick={pick} />}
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
    c.type === "BLOB" || (token === "null" && c.default !== undefined) || (c.type === "TIMESTAMP" && info!.settings.undeclared); // null where it was no time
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

// A single word is searched for in the whole event. Anything else is SQL.
const isWord = (text: string, fields: Field[]) => /^[^\s'"=<>()]+$/.test(text) && !fields.some((c) => c.type === "BOOLEAN" && c.sql === text);

function Filter({ fields }: { fields: Field[] }) {
  const text = useSignal("");
  const typing = useSignal(false); // a time, in place of the choices
  const input = useRef<HTMLInputElement>(null);
  useKeys([{ keys: "/", about: "filter events", run: () => input.current?.focus() }]);
  const from = fromNow();
  const [since, until] = [timeNow("from_ms"), toNow()];
  const isSpan = since !== undefined;
  return (
    <section class="filter" aria-label="Filter">
      <form
        class="row"
        onSubmit={(e) => {
          e.preventDefault();
          const typed = text.value.trim();
          if (typed) addChip(isWord(typed, fields) ? containsSql("_value", typed) : typed);
          text.value = "";
        }}
      >
        <label class="where"><span>where</span><input ref={input} type="text" class="mono" spellcheck={false} autocomplete="off" placeholder="a word, or status >= 500" value={text.value} onInput={(e) => (text.value = e.currentTarget.value)} /></label>
        <label class="from"><span>from</span>
          {typing.value ? <input type="text" class="mono" ref={(e) => e?.focus()} defaultValue={new Date(Date.now() - 60_000).toISOString()} onBlur={() => (typing.value = false)} onChange={(e) => {
            const ms = f.millis(e.currentTarget.value);
            if (ms === undefined) return say("Expected a time such as 2026-01-31T18:00:00Z");
            typing.value = false;
            setQuery({ from: new Date(ms).toISOString(), from_ms: undefined, to_ms: undefined });
          }} /> : <select value={isSpan ? "span" : named.includes(from) ? from : "other"} onChange={(e) => {
            const v = e.currentTarget.value;
            if (named.includes(v)) setQuery({ from: v === "latest" ? undefined : v, from_ms: undefined, to_ms: undefined });
            else if (v === "time") typing.value = true;
            else if (/^\d/.test(v)) setQuery({ from: new Date(Date.now() - Number(v) * 60_000).toISOString(), from_ms: undefined, to_ms: undefined });
          }}>
            <option value="latest">newest, then live</option>
            <option value="end">from now on (live)</option>
            <option value="5">5 minutes ago</option>
            <option value="60">1 hour ago</option>
            <option value="1440">1 day ago</option>
            <option value="beginning">the beginning</option>
            <option value="time">a certain time ...</option>
            {isSpan && <option value="span">{f.clock(since, { withMs: false })}{until !== undefined && ` to ${f.clock(until, { withMs: false })}`} {f.zoneName()}</option>}
            {!isSpan && !named.includes(from) && <option value="other">{f.millis(from) === undefined ? from : f.time(f.millis(from)!)}</option>}
          </select>}
        </label>
      </form>
      {chips().length > 0 && (
        <ul class="chips">
          {chips().map((c) => (
            <li key={c}><button type="button" class="chip mono" onClick={() => setQuery({ where: chips().filter((x) => x !== c) })} aria-label={`Remove the filter ${c}`}>{c} <Icon name="cross" size={12} /></button></li>
          ))}
        </ul>
      )}
    </section>
  );
}
