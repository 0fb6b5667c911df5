// The pipeline as a tree: a box for each stream, view, connector, consumer group and alert, and an arrow to it with its
// rate and lag.
import { useMemo, useRef } from "preact/hooks";
import { alertPath } from "../alerts/model.ts";
import * as f from "../base/format.ts";
import { Link, streamPath, viewPath } from "../base/router.tsx";
import { rows } from "../server/api.ts";
import type { Fault } from "../server/conditions.ts";
import { now } from "../server/history.ts";
import { applyShare, type Lagging } from "../server/lag.ts";
import { busiestFirst, isSilent, rateOf, type StreamRow } from "../server/streams.ts";
import { standing } from "../server/views.ts";
import { type Health, healthWord } from "../ui/health.tsx";
import { Icon, type IconName } from "../ui/icons.tsx";

// `count` only grows, so it gives a rate. Connectors, groups and alerts have names of their own, and are leaves of the tree:
// a source is filed under each stream or table that it fills.
export const statement = `SELECT source, target, kind, NULL AS place, NULL AS state, NULL AS count, NULL AS lag_ms, health, cause FROM sys.lineage
  LEFT JOIN (SELECT name, health, cause FROM sys.health WHERE health <> 'current') ON name = target AND kind NOT IN ('query', 'dashboard') WHERE kind <> 'alert'
UNION ALL SELECT relation, name, 'sink', connection, state, written, lag_ms, nullif(health, 'current'), NULL FROM sys.sinks
UNION ALL SELECT relation, name, 'source', connection, state, written, lag_ms, NULL, NULL FROM sys.sources WHERE relation IS NOT NULL
UNION ALL SELECT t.relation, s.name, 'source', s.connection, iif(t.state = 'stopped', t.state, s.state), NULL, s.lag_ms, NULL, NULL
  FROM sys.source_tables t JOIN sys.sources s ON s.name = t.source WHERE s.relation IS NULL AND t.state <> 'skipped'
UNION ALL SELECT t.topic, s.name, 'source', s.connection, iif(t.state = 'stopped', t.state, s.state), NULL, s.lag_ms, NULL, NULL
  FROM sys.source_topics t JOIN sys.sources s ON s.name = t.source WHERE t.state NOT IN ('skipped', 'promoted')
UNION ALL SELECT r.value, name, 'alert', connection, coalesce(min(state) FILTER (WHERE silenced_until IS NULL), 'silenced'), NULL, NULL, NULL, NULL
  FROM sys.alerts, json_each(reads) r GROUP BY 1, 2, 4
UNION ALL SELECT stream, group_name, 'consumer group', NULL, NULL, sum(committed), max(lag_ms), NULL, NULL FROM sys.group_offsets GROUP BY 1, 2`;

export interface Edge {
  source: string | null; // null: producers
  target: string;
  kind: string;
  place: string | null; // the connection of a connector or an alert
  state: string | null;
  count: f.Num;
  lag_ms: f.Num;
  health: Health | null; // of a relation, or of the one that a sink reads; null: it is current
  cause: string | null; // the relation where that begins
}
export interface Graph {
  edges: Map<string | null, Edge[]>; // by source
  streams: Map<string, StreamRow>;
  views: Map<string, Lagging>;
  faults: Map<string, Fault>; // by their subject's kind and name
  viewRates: Map<string, number>;
  leafRates: Map<string, number>; // by keyOf()
}

const isLeaf = (e: Edge) => ["sink", "source", "alert", "consumer group", "query", "dashboard"].includes(e.kind);
const isStoredSql = (e: Edge) => ["query", "dashboard", "plain_view"].includes(e.kind);
export const loadEdges = (signal: AbortSignal) => rows<Edge>(statement, { signal });
const keyOf = (e: Edge) => `${e.kind} ${e.source} ${e.target}`;

// Per second, how much each item's counter grew since the list before this one.
function useRates<T>(list: T[], counter: (item: T) => [key: string, count: f.Num]): Map<string, number> {
  const last = useRef({ at: 0, counts: new Map<string, f.Num>() });
  return useMemo(() => {
    const before = last.current;
    const { at, counts } = (last.current = { at: performance.now(), counts: new Map(list.map(counter)) });
    const rates = [...counts].map(([key, n]) => [key, (1000 * (Number(n) - Number(before.counts.get(key)))) / (at - before.at)] as const);
    return new Map(rates.filter(([, rate]) => rate >= 0));
  }, [list]);
}

export function useGraph(all: Edge[], streams: StreamRow[], views: Lagging[], faults: Fault[] = []): Graph {
  const viewRates = useRates(views, (v) => [v.name, v.seen]);
  const leafRates = useRates(all, (e) => [keyOf(e), e.count]);
  return useMemo(() => {
    const edges: Graph["edges"] = new Map();
    for (const edge of all)
      edges
        .set(edge.source, edges.get(edge.source) ?? [])
        .get(edge.source)!
        .push(edge);
    return {
      edges,
      streams: new Map(streams.map((s) => [s.name, s])),
      views: new Map(views.map((v) => [v.name, v])),
      faults: new Map(faults.map((fault) => [`${fault.subject_kind} ${fault.subject}`, fault])),
      viewRates,
      leafRates,
    };
  }, [all, streams, views, faults]);
}

const subjectKinds: Record<string, Fault["subject_kind"]> = {
  sink: "connector",
  source: "connector",
  "consumer group": "group",
  alert: "alert",
};

// What the server finds wrong with a box: undefined if nothing, and "" if the box's state says it already.
function trouble(g: Graph, e: Edge): string | undefined {
  const fault = isStoredSql(e) ? undefined : g.faults.get(`${subjectKinds[e.kind] ?? "relation"} ${e.target}`);
  if (e.health && e.cause !== null && e.cause !== e.target) return `is ${healthWord(e.health)} because of ${e.cause}`;
  if (e.health && e.kind !== "sink") return `is ${healthWord(e.health)}`;
  if (fault) return fault.about === null || /^(paused|retrying|stopped)$/.test(e.state ?? "") ? "" : fault.about;
  return e.health ? `reads rows that are ${healthWord(e.health)}` : undefined;
}

// An arrow and all that follow it. `above` ends a cycle.
export const edgesFrom = (g: Graph, e: Edge, above: Edge[] = []): Edge[] =>
  above.includes(e) ? [] : [e, ...(isLeaf(e) ? [] : (g.edges.get(e.target) ?? [])).flatMap((next) => edgesFrom(g, next, [...above, e]))];

// Those with trouble first, then the busiest.
export function inOrder(g: Graph, roots: Edge[]): Edge[] {
  const troubled = new Set(roots.filter((root) => edgesFrom(g, root).some((e) => trouble(g, e) !== undefined)));
  const byLoad = (a?: StreamRow, b?: StreamRow) => (a && b ? busiestFirst(a, b) : Number(!a) - Number(!b));
  return [...roots].sort(
    (a, b) => Number(troubled.has(b)) - Number(troubled.has(a)) || byLoad(g.streams.get(a.target), g.streams.get(b.target)),
  );
}

// The steps of the longest path that begins with `e`.
const stepsFrom = (g: Graph, e: Edge, above: Edge[] = []): number =>
  above.includes(e) || e.kind === "source"
    ? 0
    : 1 + Math.max(0, ...(isLeaf(e) ? [] : (g.edges.get(e.target) ?? [])).map((next) => stepsFrom(g, next, [...above, e])));

export const Tree = ({ g, roots }: { g: Graph; roots: Edge[] }) => (
  <div
    class={roots.some((root) => g.edges.get(root.target)?.some((e) => e.kind === "source")) ? "flow with-sources" : "flow"}
    tabIndex={0}
    role="region"
    aria-label="Pipeline"
    style={{ "--steps": String(Math.max(3, ...roots.map((root) => stepsFrom(g, root)))) }}
  >
    <div class="flow-box producers">
      <b>Producers</b>
      <small>HTTP, Kafka, TCP</small>
    </div>
    <Branches g={g} edges={roots} above={[]} />
  </div>
);

interface Box {
  icon: IconName;
  kind: string;
  facts?: string;
  share?: string;
  to?: string;
  rate: number | null;
  lagS: number | null;
}

function boxOf(g: Graph, e: Edge): Box {
  if (isStoredSql(e)) {
    const to = e.kind === "query" ? "/queries" : e.kind === "dashboard" ? `/dashboards/${encodeURIComponent(e.target)}` : undefined;
    return {
      icon: e.kind === "query" ? "saved" : e.kind === "dashboard" ? "dashboard" : "views",
      kind: e.kind === "query" ? "saved query" : e.kind.replace("_", " "),
      to,
      rate: null,
      lagS: null,
    };
  }
  if (isLeaf(e)) {
    const flow = { kind: e.kind, rate: g.leafRates.get(keyOf(e)) ?? null, lagS: e.lag_ms === null ? null : Number(e.lag_ms) / 1000 };
    const rests = e.state !== "running" && e.state !== "copying";
    if (e.kind === "sink") return { ...flow, icon: "send", facts: `into ${e.place}${rests ? `, ${e.state}` : ""}`, to: "/connectors" };
    if (e.kind === "source")
      return {
        ...flow,
        icon: "send",
        facts: `from ${e.place}, ${rests || e.count === null ? e.state : f.withUnit(flow.rate, "events/s")}`,
        to: "/connectors",
      };
    if (e.kind === "alert")
      return { ...flow, rate: null, icon: "bell", facts: `${e.state}${e.place ? `, notifies ${e.place}` : ""}`, to: alertPath(e.target) };
    return { ...flow, icon: "consumers", to: `/consumers/${encodeURIComponent(e.target)}` };
  }
  const stream = e.kind === "table" ? undefined : g.streams.get(e.target),
    view = g.views.get(e.target);
  const rate = view ? (g.viewRates.get(e.target) ?? null) : rateOf(e.target);
  const flow = {
    kind: e.kind === "stream" && e.source !== null ? "derived stream" : e.kind.replaceAll("_", " "),
    rate,
    lagS: view?.lagS ?? (rate ? now("query_lag_seconds") : null),
    share: view && applyShare(view, 0.1),
  };
  if (stream)
    return {
      ...flow,
      icon: "streams",
      facts: `${f.withUnit(stream.events, "events")}${isSilent(stream) ? ", silent" : ""}`,
      to: streamPath(e.target),
    };
  return {
    ...flow,
    icon: "views",
    facts: view && (view.state === "building" ? standing(view).word : f.withUnit(view.rows, "rows")),
    to: view && viewPath(e.target),
  };
}

function Card({ e, box: { icon, kind, facts, share, to }, why }: { e: Edge; box: Box; why: string | undefined }) {
  const inner = (
    <>
      <b>
        <Icon name={why === undefined ? icon : "warn"} />{" "}
        <span>{e.target.split(/(?<=_)/).flatMap((part, i) => [part, <wbr key={i} />])}</span>
      </b>
      <small>{[kind, facts, share, why].filter(Boolean).join(" · ")}</small>
    </>
  );
  return to ? (
    <Link to={to} class="flow-box" title={e.target}>
      {inner}
    </Link>
  ) : (
    <div class="flow-box">{inner}</div>
  );
}

function Source({ g, e }: { g: Graph; e: Edge }) {
  const box = boxOf(g, e),
    why = trouble(g, e);
  return (
    <div class={why !== undefined ? "slow" : box.rate ? "flowing" : ""}>
      <div class="flow-step">
        <Card e={e} box={box} why={why} />
      </div>
    </div>
  );
}

function Branches({ g, edges, above }: { g: Graph; edges: Edge[]; above: Edge[] }) {
  return (
    <ul class="flow-branches">
      {edges
        .filter((e) => !above.includes(e))
        .map((e) => {
          const box = boxOf(g, e),
            { rate, lagS } = box;
          const why = trouble(g, e);
          // A view that joins a table is below its stream too, and is followed from there.
          const from = isLeaf(e) || isStoredSql(e) ? undefined : g.views.get(e.source ?? "")?.kind;
          const isJoin = from === "table" && g.views.get(e.target)?.stream !== e.source;
          // Rows pass here, and only events have a rate.
          const passesRows = from === "table" || from === "view" || isStoredSql(e);
          const around = (isLeaf(e) || isJoin ? undefined : g.edges.get(e.target)) ?? [];
          const sources = around.filter((n) => n.kind === "source"),
            next = around.filter((n) => n.kind !== "source");
          return (
            <li key={keyOf(e)} class={why !== undefined ? "slow" : rate && !passesRows ? "flowing" : ""}>
              {sources.length > 0 && (
                <div class="flow-sources">
                  {sources.map((s) => (
                    <Source key={s.target} g={g} e={s} />
                  ))}
                </div>
              )}
              <div class="flow-step">
                <p class="flow-arrow num">
                  <b>
                    {isJoin
                      ? "joined by"
                      : passesRows
                        ? "read by"
                        : e.kind === "alert"
                          ? "checked by"
                          : f.withUnit(rate, e.kind === "sink" ? "rows/s" : "events/s")}
                  </b>
                  <span>{lagS !== null && !passesRows && `lag ${f.seconds(lagS)}`}</span>
                </p>
                <Card e={e} box={box} why={why} />
              </div>
              {next.length > 0 && <Branches g={g} edges={next} above={[...above, e]} />}
            </li>
          );
        })}
    </ul>
  );
}
