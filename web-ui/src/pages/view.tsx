// One view: its rows as they change, its open windows against the watermark, what came too late, how it is made.
import * as f from "../base/format.ts";
import { Link, query, sqlPath, streamPath, viewPath, windowPath } from "../base/router.tsx";
import { SqlEditor } from "../pipeline/edit.tsx";
import { ident, quote, rows, useResource } from "../server/api.ts";
import { may } from "../server/me.ts";
import {
  about,
  type Definition,
  hasFixedWindows,
  kindOf,
  limitShare,
  loadStanding,
  openCount,
  readDefinition,
  reason,
  serverNow,
  type Standing,
  standing,
} from "../server/views.ts";
import { Folded } from "../ui/bytes.tsx";
import { Copy, CopyAs, curlOf, formsOf } from "../ui/copy.tsx";
import { Opener } from "../ui/form.tsx";
import { HealthNotice } from "../ui/health.tsx";
import { Omissions } from "../ui/omissions.tsx";
import { Protection } from "../ui/protection.tsx";
import type { PageProps } from "../ui/pages.ts";
import { Empty, Nowhere, Shown } from "../ui/states.tsx";
import { Head, Says, Tile, Time } from "../ui/values.tsx";
import { StreamChanges } from "../view/changes.tsx";
import { ViewChart } from "../view/chart.tsx";
import { Indexes } from "../view/indexes.tsx";
import { Rows } from "../view/rows.tsx";
import { Windows } from "../view/windows.tsx";

const tabs = { "": "Rows", chart: "Chart", windows: "Windows", late: "Late", definition: "Definition" } as const;

export default function ViewPage({ rest }: PageProps) {
  const name = rest[0];
  return name ? <One key={name} name={name} tab={rest[1] ?? ""} /> : <Nowhere first />;
}

const explain = (name: string) => `EXPLAIN VIEW ${ident(name)}`;

const lateRows = (name: string) =>
  `SELECT partition, offset, window_start, event_time, substr(raw, 1, 4000) AS raw FROM ${ident(`${name}_late`)} ORDER BY window_start DESC, event_time DESC LIMIT 100`;

// What the tab shows; of the rows, curl follows the changes.
function forms(name: string, tab: string, hasWindows: boolean) {
  const start = query.value.get("window");
  const sql =
    tab === "windows"
      ? `SELECT * FROM sys.open_windows WHERE view = ${quote(name)} AND state = 'open' ORDER BY window_start`
      : tab === "late"
        ? lateRows(name)
        : tab === "definition"
          ? explain(name)
          : `SELECT * FROM ${ident(name)}${start ? ` WHERE window_start = ${quote(start)}` : ""}${hasWindows ? " ORDER BY window_start DESC" : ""} LIMIT 100`;
  return { ...formsOf(sql), ...(tab || start ? {} : { curl: curlOf(`/v1/views/${encodeURIComponent(name)}/tail`) }) };
}

function One({ name, tab }: { name: string; tab: string }) {
  const state = useResource((s) => loadStanding(name, s), 2_000);
  const definition = useResource(
    async (s) => readDefinition((await rows<{ plan: string }>(explain(name), { signal: s })).map((r) => r.plan)),
    10_000,
  );
  const view = state.data.value?.view;
  const lateness = definition.data.value?.lateness ?? "";
  return (
    <>
      <div class="page-head">
        <h1>{name}</h1>
        {view && (
          <span class="dim below">
            {kindOf(view)}
            {view.stream !== name && (
              <>
                {" "}
                over <Link to={streamPath(view.stream)}>{view.stream}</Link>
              </>
            )}
          </span>
        )}
        {view && <Protection key={name} name={name} kind={view.kind ?? "view"} isEditable={tab === "definition"} />}
        <span class="spring" />
        {view && view.kind !== "stream" && tab === "definition" && may("operate") && (
          <Opener label="Stream its changes">{(close) => <StreamChanges name={name} close={close} />}</Opener>
        )}
        <CopyAs forms={() => forms(name, view?.kind === "stream" && !tab ? "definition" : tab, view?.windows !== null)} />
      </div>
      <Shown of={state} what="The view" all="views">
        {(s) => (
          <>
            <HealthNotice name={name} saysOwn={s.view.state !== "live"} />
            <Omissions name={name} kind={s.view.kind ?? "view"} />
            <Why s={s} withholds={definition.data.value?.withholds ?? false} />
            {tab !== "definition" &&
              definition.data.value?.warnings.map((warning) => (
                <Says key={warning} tone="warn" head="Warning:">
                  {warning}.
                </Says>
              ))}
            <nav class="tabs" aria-label="Of this view">
              {Object.entries(tabs)
                .filter(
                  ([id]) =>
                    ({ chart: s.view.kind !== "stream", windows: hasFixedWindows(s.view), late: s.view.windows !== null })[id] ?? true,
                )
                .map(([id, title]) => (
                  <Link key={id} to={viewPath(name, id)} aria-current={id === tab ? "page" : undefined}>
                    {id === "late" && Number(s.view.late) > 0 ? `${title} (${f.count(s.view.late)})` : title}
                  </Link>
                ))}
              {s.view.stream === name && s.view.kind !== "stream" && <Link to={streamPath(name)}>Changes</Link>}
            </nav>
            {tab === "windows" ? (
              <Windows s={s} />
            ) : tab === "late" ? (
              <Late s={s} lateness={lateness} />
            ) : tab === "definition" ? (
              <Shown of={definition} what="EXPLAIN VIEW">
                {(d) => <Made d={d} name={name} stream={s.view.stream ?? name} reload={definition.reload} />}
              </Shown>
            ) : s.view.kind === "stream" ? (
              <Empty title="Its rows are events" icon="streams">
                <Link to={streamPath(name)} class="button primary">
                  Open the stream
                </Link>
              </Empty>
            ) : s.view.state === "building" ? (
              <Empty title="Rows appear when the view has been built" icon="clock">
                <p>{f.percent(Number(s.view.progress), 1)} of the stream's events have been read.</p>
              </Empty>
            ) : (
              <Shown of={definition} what="EXPLAIN VIEW">
                {(d) => (tab === "chart" ? <ViewChart key={d.statement} s={s} d={d} /> : <Rows s={s} d={d} />)}
              </Shown>
            )}
            {tab === "definition" && s.view.kind !== "stream" && <Indexes name={name} />}
            {tab !== "chart" && <Numbers s={s} />}
          </>
        )}
      </Shown>
    </>
  );
}

// A warning if rows are missing. Otherwise an open window is normal, and its reason is there for those who ask.
function Why({ s, withholds }: { s: Standing; withholds: boolean }) {
  const { text, ...why } = reason(s);
  if (s.view.state !== "live") return <Says {...why}>{text}</Says>;
  if (withholds && s.view.windows === "session")
    return (
      <Says tone="warn" head="Open sessions have no rows yet.">
        This view shows a session only when it has closed (EMIT FINAL). The tab Definition says what they wait for.
      </Says>
    );
  if (!s.firstOpen) return null;
  return (
    <>
      {withholds && (
        <Says tone="warn" head={`${openCount(s.open)} open ${s.open === 1 ? "window has" : "windows have"} no rows yet.`}>
          This view shows a window only when it is complete (EMIT FINAL).
        </Says>
      )}
      <details class="why" open={withholds}>
        <summary>
          {withholds ? why.head : `${openCount(s.open)} ${s.open === 1 ? "window is" : "windows are"} still open, and can get more events.`}
        </summary>
        <p>
          {!withholds && `${why.head} `}
          {text}
        </p>
      </details>
    </>
  );
}

function Numbers({ s }: { s: Standing }) {
  const v = s.view;
  const is = standing(v);
  const mark = f.millis(s.holder?.watermark);
  const refreshed = f.millis(v.refreshed_at);
  if (refreshed !== undefined) {
    return (
      <div class="tiles many">
        <Tile name="State" value={is.word} note="refreshed on a schedule" tone={is.tone === "ok" ? "" : is.tone} />
        <Tile name="Rows" value={f.count(v.rows)} note="of the last refresh" />
        <Tile name="Last refresh" value={f.ago(refreshed, serverNow())} note={`took ${f.seconds(Number(v.refresh_ms) / 1000)}`} />
      </div>
    );
  }
  const silent = s.marks.some((m) => m.watermark !== null) ? s.marks.filter((m) => m.watermark === null).length : 0;
  return (
    <div class="tiles many">
      <Tile name="State" value={is.word} note={`${f.full(v.seen, "events")} seen`} tone={is.tone === "ok" ? "" : is.tone} />
      <Tile name={v.kind === "stream" ? "Events written" : "Rows"} value={f.count(v.rows)} note={`from ${f.full(v.windowed, "events")}`} />
      {Number(v.filtered) > 0 && <Tile name="Filtered out" value={f.count(v.filtered)} note="of the events seen, by WHERE" />}
      {Number(v.bytes) > 0 && <Tile name="Size" value={f.bytes(v.bytes ?? 0)} note="of its rows on disk" />}
      {v.nearest_limit && <Tile name="Limit used" value={limitShare(v)} note={`of ${v.nearest_limit}`} />}
      {Number(v.unmatched) > 0 && <Tile name="Unmatched" value={f.count(v.unmatched ?? 0)} note="found no row in a joined table" />}
      {Number(v.overflows) > 0 && (
        <Tile name="Overflows" value={f.count(v.overflows ?? 0)} note="results above 1,000 digits became NULL" tone="warn" />
      )}
      {Number(v.expensive_changes) > 0 && (
        <Tile
          name="Expensive changes"
          value={f.count(v.expensive_changes ?? 0)}
          note={`visited ${f.full(v.expensive_rows ?? 0, "rows")}`}
          tone="warn"
        />
      )}
      {v.windows !== null && (
        <>
          <Tile
            name="Late"
            value={f.count(v.late)}
            note={`${f.percent(Number(v.late), Number(v.seen))} of the events seen`}
            tone={Number(v.late) > 0 ? "warn" : ""}
          />
          <Tile
            name="Watermark"
            value={mark === undefined ? (silent > 0 ? "starting" : "none yet") : serverNow() >= mark ? about(serverNow() - mark) : "ahead"}
            note={
              mark === undefined
                ? silent > 0
                  ? `waits up to 30 s for ${f.full(silent, "partitions")} without events`
                  : "until the first event"
                : `behind the clock: ${f.clock(mark, { withMs: false })} ${f.zoneName(mark)}`
            }
          />
          {hasFixedWindows(v) && <Tile name="Open windows" value={openCount(s.open)} note="not final yet" />}
        </>
      )}
    </div>
  );
}

// Late rows.

interface LateRow {
  partition: number;
  offset: f.Num;
  window_start: string;
  event_time: string;
  raw: string | null;
}

function Late({ s, lateness }: { s: Standing; lateness: string }) {
  const late = useResource((abort) => rows<LateRow>(lateRows(s.view.name), { signal: abort }), 5_000);
  if (Number(s.view.late) === 0)
    return (
      <Empty title="No late events" icon="ok">
        <p>
          An event is late when its partition's watermark has passed the end of its window{lateness && ` by more than LATENESS ${lateness}`}
          . Late events are kept here as they were sent.
        </p>
      </Empty>
    );
  return (
    <Shown of={late} what="The late rows">
      {(list) => (
        <section class="panel">
          <div class="panel-head">
            <h2>Late events</h2>
            <span class="dim">
              {list.length < Number(s.view.late) && `${f.count(list.length)} of ${f.full(s.view.late)}, `}newest windows first
            </span>
          </div>
          <table class="table cards">
            <Head of={[`Window (${f.zoneName()})`, "Event time", "Position", "Event"]} />
            <tbody>
              {list.map((r) => (
                <tr key={`${r.partition} ${r.offset} ${r.window_start}`}>
                  <td class="whole" data-name="window">
                    <Link to={windowPath(s.view.name, r.window_start)}>
                      <Time at={r.window_start} short />
                    </Link>
                  </td>
                  <td class="whole" data-name="event time">
                    <Time at={r.event_time} short />
                  </td>
                  <td class="num whole">
                    <Link to={streamPath(s.view.stream, `p/${r.partition}/o/${r.offset}`)}>
                      partition {r.partition}, offset {f.full(r.offset)}
                    </Link>
                  </td>
                  <td class="whole cell-raw">{r.raw === null ? <span class="dim">deleted by RETAIN</span> : <Folded text={r.raw} />}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </section>
      )}
    </Shown>
  );
}

// How it is made.

function Made({ d, name, stream, reload }: { d: Definition; name: string; stream: string; reload: () => void }) {
  return (
    <>
      {d.statement && (
        <section class="panel">
          <div class="panel-head">
            <h2>Statement</h2>
            <span class="spring" />
            {may("operate") && (
              <Opener label="Edit SQL">{(close) => <SqlEditor name={name} stream={stream} done={reload} close={close} />}</Opener>
            )}
            <Copy text={`${d.statement};`} />
          </div>
          <pre class="source">{d.statement}</pre>
        </section>
      )}
      <section class="panel">
        <div class="panel-head">
          <h2>{explain(name)}</h2>
          <span class="spring" />
          <Link to={sqlPath(explain(name))} class="button small">
            Open in SQL
          </Link>
        </div>
        <pre class="source">{d.lines.join("\n")}</pre>
      </section>
    </>
  );
}
