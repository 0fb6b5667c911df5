// Every view: does it keep up, and what came too late.
import { useRef } from "preact/hooks";
import * as f from "../base/format.ts";
import { Link, sqlPath, streamPath, viewPath } from "../base/router.tsx";
import { ident, rows, useResource } from "../server/api.ts";
import { may } from "../server/me.ts";
import { everyMs, loadStreams } from "../server/streams.ts";
import {
  about,
  countOpen,
  hasFixedWindows,
  kindOf,
  limitShare,
  loadViews,
  openCount,
  serverNow,
  standing,
  type ViewInfo,
} from "../server/views.ts";
import { Later } from "../stream/later.tsx";
import { cliOf, Copy, CopyAs, curlOf } from "../ui/copy.tsx";
import { Opener } from "../ui/form.tsx";
import { Empty, Shown } from "../ui/states.tsx";
import { useSteady } from "../ui/steady.ts";
import { Count, Name, Says, Status, Time } from "../ui/values.tsx";

const marksSql = "SELECT view, min(watermark) AS watermark, count(*) - count(watermark) AS without FROM sys.watermarks GROUP BY view";
const windowsSql = `SELECT v.name AS view, (${countOpen("v.name")}) AS open FROM sys.views v`;
interface Marked {
  view: string;
  watermark: string | null;
  without: number;
}
interface Opened {
  view: string;
  open: number;
}
interface Looked extends ViewInfo {
  watermark: string | null;
  open: number;
}

async function look(abort: AbortSignal): Promise<Looked[]> {
  const [views, marks, windows] = await Promise.all([
    loadViews(abort),
    rows<Marked>(marksSql, { signal: abort }),
    rows<Opened>(windowsSql, { signal: abort }),
  ]);
  const mark = new Map(marks.map((m) => [m.view, m]));
  const opened = new Map(windows.map((w) => [w.view, w]));
  return views.map((v) => {
    const m = mark.get(v.name);
    const w = opened.get(v.name);
    return { ...v, watermark: m && Number(m.without) === 0 ? m.watermark : null, open: w?.open ?? 0 };
  });
}

const Create = () =>
  may("admin") ? (
    <Opener label="New view" class="primary">
      {(close) => <Later>{({ NewView }) => <NewView close={close} />}</Later>}
    </Opener>
  ) : null;

export default function Views() {
  const views = useResource(look, 3_000);
  return (
    <>
      <div class="page-head">
        <h1>Views</h1>
        <span class="spring" />
        <CopyAs forms={() => ({ curl: curlOf("/v1/views"), cli: cliOf('sql "SHOW VIEWS"'), sql: "SELECT * FROM sys.views" })} />
        {!!views.data.value?.length && <Create />}
      </div>
      <Shown of={views} what="The list of views">
        {(list) => (list.length === 0 ? <None /> : <List list={list} />)}
      </Shown>
    </>
  );
}

function List({ list }: { list: Looked[] }) {
  const box = useRef<HTMLElement>(null);
  const steady = useSteady(
    box,
    list,
    (v) => v.name,
    "",
    (all) => [...all].sort((a, b) => Number(b.seen) - Number(a.seen)),
  );
  const building = list.filter((v) => v.state === "building").length;
  const stopped = list.filter((v) => v.state.startsWith("stopped")).length;
  const late = list.reduce((sum, v) => sum + Number(v.late), 0);
  const tone = stopped ? "err" : building ? "warn" : "ok";
  const many = list.length === 1 ? "One view" : `${f.count(list.length)} views`;
  const state = stopped
    ? `${stopped} of ${list.length} stopped.`
    : building
      ? `${building} of ${list.length} still being built.`
      : list.length === 1
        ? "It is live."
        : "All are live.";
  return (
    <>
      <Says tone={tone} head={`${many}. ${state}`}>
        {late > 0
          ? `${late === 1 ? "One event" : `${f.count(late)} events`} arrived after their window closed and are kept as late rows.`
          : "No late events."}
      </Says>
      <section class="panel" ref={box}>
        <table class="table cards views">
          <thead>
            <tr>
              <th>View</th>
              <th>State</th>
              <th class="right">Rows</th>
              <th class="right">Events counted</th>
              <th class="right">Late</th>
              <th>Watermark</th>
              <th class="right">Open windows</th>
              <th class="right">Limit used</th>
            </tr>
          </thead>
          <tbody>
            {steady.map((v) => (
              <Row key={v.name} v={v} />
            ))}
          </tbody>
        </table>
      </section>
    </>
  );
}

function Row({ v }: { v: Looked }) {
  const is = standing(v);
  const mark = f.millis(v.watermark);
  return (
    <tr>
      <td class="whole">
        <Link to={viewPath(v.name)} title={v.name} aria-label={v.name}>
          <b>
            <Name of={v.name} />
          </b>
        </Link>
        <span class="under">
          {kindOf(v) !== "view" && `${kindOf(v)} `}
          {v.stream !== v.name && (
            <>
              over{" "}
              <Link to={streamPath(v.stream)} title={v.stream} aria-label={v.stream}>
                <Name of={v.stream} />
              </Link>
            </>
          )}
        </span>
      </td>
      <td>
        <Status tone={is.tone}>{is.word}</Status>
        {v.state === "building" && (
          <span class="progress" aria-hidden="true">
            <i style={{ width: `${100 * Number(v.progress)}%` }} />
          </span>
        )}
      </td>
      <td class="right" data-name="rows">
        <Count of={v.rows} />
      </td>
      <td class="right" data-name="events">
        <Count of={v.windowed} />
        {Number(v.filtered) > 0 && <span class="under">{f.count(v.filtered)} filtered out</span>}
      </td>
      <td class="right" data-name="late">
        {Number(v.late) > 0 ? (
          <>
            <Status tone="warn">{f.count(v.late)}</Status>
            <span class="under num">{f.percent(Number(v.late), Number(v.seen))}</span>
          </>
        ) : (
          "0"
        )}
      </td>
      <td class="whole" data-name="watermark">
        {mark === undefined ? (
          <span class="dim">{kindOf(v) === "view" ? "none yet" : "–"}</span>
        ) : (
          <>
            <Time at={mark} />
            <span class="under">{serverNow() >= mark ? `${about(serverNow() - mark)} behind the clock` : "ahead of the clock"}</span>
          </>
        )}
      </td>
      <td class="right num" data-name="open windows">
        {hasFixedWindows(v) ? openCount(v.open) : "–"}
      </td>
      <td class="right num" data-name="limit used" title={v.nearest_limit ? `of ${v.nearest_limit}` : undefined}>
        {v.nearest_limit ? limitShare(v) : "–"}
      </td>
    </tr>
  );
}

function None() {
  const streams = useResource(loadStreams, everyMs);
  const stream = streams.data.value?.[0]?.name;
  const of = stream ?? "orders";
  const statement = `CREATE MATERIALIZED VIEW ${ident(`${of}_1m`)} AS\n  SELECT window_start, count(*) AS n\n  FROM TUMBLE(${ident(of)}, 1m)\n  GROUP BY window_start`;
  return (
    <Empty title="There is no view yet" icon="views">
      <p>
        A view counts and sums a stream's events by windows of time, as they come.{" "}
        {stream
          ? `This one counts ${stream} by the minute, from its first event on:`
          : "There is no stream yet either; with one, this counts it by the minute:"}
      </p>
      <div class="snippet">
        <pre>{statement}</pre>
        <Copy text={statement} />
      </div>
      {stream && (
        <div class="row">
          <Create />
          <Link to={sqlPath(statement)} class="button">
            Open in SQL
          </Link>
        </div>
      )}
    </Empty>
  );
}
