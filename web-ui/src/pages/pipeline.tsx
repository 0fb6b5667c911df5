// The pipeline as a picture: a box for each row of sys.lineage, and an arrow to it with its rate and lag.
import { useRef } from "preact/hooks";
import { rows, useResource } from "../api.ts";
import * as f from "../format.ts";
import { now, usePresent } from "../history.ts";
import { type Lagging, loadLags, slowness } from "../lag.ts";
import { Link, query, setQuery, streamPath, viewPath } from "../router.tsx";
import { busiestFirst, isSilent, loadStreams, rateOf, type StreamRow } from "../streams.ts";
import { CopyAs, formsOf } from "../ui/copy.tsx";
import { Icon } from "../ui/icons.tsx";
import { Empty, Shown } from "../ui/states.tsx";
import { useSteady } from "../ui/steady.ts";
import { Name, Says } from "../ui/values.tsx";

const statement = "SELECT source, target, kind FROM sys.lineage";
const rootsMax = 100;

interface Edge {
  source: string | null; // null: producers
  target: string;
  kind: string;
}
interface Graph {
  at: number;
  edges: Map<string | null, Edge[]>; // by source
  streams: Map<string, StreamRow>;
  views: Map<string, Lagging & { rate: number | null }>;
}

async function look(signal: AbortSignal, before: Graph | undefined): Promise<Graph> {
  const [all, streams, views] = await Promise.all([rows<Edge>(statement, { signal }), loadStreams(signal), loadLags(signal)]);
  const at = performance.now();
  const edges: Graph["edges"] = new Map();
  for (const edge of all) edges.set(edge.source, (edges.get(edge.source) ?? []).concat(edge));
  const rate = (v: Lagging) => {
    const more = Number(v.seen) - Number(before?.views.get(v.name)?.seen);
    return before && more >= 0 ? (1000 * more) / (at - before.at) : null;
  };
  return { at, edges, streams: new Map(streams.map((s) => [s.name, s])), views: new Map(views.map((v) => [v.name, { ...v, rate: rate(v) }])) };
}

export default function Pipeline() {
  usePresent();
  const looks = useRef<Graph[]>([]);
  const graph = useResource(async (signal) => {
    const next = await look(signal, looks.current.at(-1));
    looks.current = [...looks.current.slice(-1), next];
    return next;
  }, (g) => (g && g.streams.size > 1000 ? 30_000 : looks.current.length < 2 ? 1_000 : 4_000));
  return (
    <>
      <div class="page-head">
        <h1>Pipeline</h1>
        <span class="spring" />
        <input type="search" placeholder="Filter by name" aria-label="Filter by name" value={query.value.get("q") ?? ""} onInput={(e) => setQuery({ q: e.currentTarget.value })} />
        <CopyAs forms={() => formsOf(statement)} />
      </div>
      <Shown of={graph} what="The pipeline">{(g) => <Picture g={g} />}</Shown>
    </>
  );
}

// A box and everything that it feeds. `above` ends a cycle.
const namesBelow = (g: Graph, name: string, above: string[] = []): string[] =>
  above.includes(name) ? [] : [name, ...(g.edges.get(name) ?? []).flatMap((e) => namesBelow(g, e.target, [...above, name]))];

function Picture({ g }: { g: Graph }) {
  const box = useRef<HTMLDivElement>(null);
  const slow = [...g.views.values()].filter(slowness);
  const isSlow = (root: Edge) => Number(namesBelow(g, root.target).some((name) => slow.some((v) => v.name === name)));
  const byLoad = (a: Edge, b: Edge) => (g.streams.has(a.target) && g.streams.has(b.target) ? busiestFirst(g.streams.get(a.target)!, g.streams.get(b.target)!) : 0);
  const all = useSteady(box, g.edges.get(null) ?? [], (e) => e.target, "", (roots) => [...roots].sort((a, b) => isSlow(b) - isSlow(a) || byLoad(a, b)));
  if (all.length === 0)
    return (
      <Empty title="Nothing flows yet" icon="pipeline">
        <p>Streams, and the views that read them, appear here with their rates and lag.</p>
        <Link to="/" class="button primary">Send the first event</Link>
      </Empty>
    );
  const wanted = (query.value.get("q") ?? "").toLowerCase();
  const roots = all.filter((root) => namesBelow(g, root.target).some((name) => name.toLowerCase().includes(wanted)));
  return (
    <>
      {slow[0] ? (
        <Says tone="warn" head={slow.length === 1 ? "One view lags." : `${f.full(slow.length)} views lag.`}>{slow[0].name} {slowness(slow[0])}.</Says>
      ) : (
        <Says tone="ok" head="Everything keeps up.">{f.full(g.streams.size, "streams")} and {f.full(g.views.size, "views")}.</Says>
      )}
      {roots.length === 0 ? <p class="dim pad">No stream or view has such a name.</p> : (
        <div class="flow" ref={box} tabIndex={0} role="region" aria-label="Pipeline">
          <div class="flow-box source">
            <span class="flow-kind"><Icon name="send" /> source</span>
            <b>Producers</b>
            <small>HTTP and TCP</small>
          </div>
          <Branches g={g} edges={roots.slice(0, rootsMax)} above={[]} />
        </div>
      )}
      {roots.length > rootsMax && <p class="dim pad">The busiest {rootsMax} of {f.full(roots.length)} streams. Filter by name to see others.</p>}
    </>
  );
}

function Branches({ g, edges, above }: { g: Graph; edges: Edge[]; above: string[] }) {
  return (
    <ul class="flow-branches">
      {edges.filter((e) => !above.includes(e.target)).map(({ source, target, kind }) => {
        const stream = kind === "table" ? undefined : g.streams.get(target), view = g.views.get(target);
        const rate = view ? view.rate : rateOf(target);
        const why = view && slowness(view);
        const lag = view?.lagS ?? (rate ? now("query_lag_seconds") : null);
        const next = g.edges.get(target);
        const facts = why ?? (stream ? `${f.withUnit(stream.events, "events")}${isSilent(stream) ? ", silent" : ""}` : view && f.withUnit(view.rows, "rows"));
        const inner = (
          <>
            <span class="flow-kind"><Icon name={why ? "warn" : stream ? "streams" : "views"} /> {kind === "stream" && source !== null ? "derived stream" : kind.replaceAll("_", " ")}</span>
            <b><Name of={target} /></b>
            <small>{facts}</small>
          </>
        );
        return (
          <li key={target} class={why ? "slow" : rate ? "flowing" : ""}>
            <div class="flow-step">
              <p class="flow-arrow num">
                <b>{f.withUnit(rate, "events/s")}</b>
                <span>{lag !== null && `lag ${f.seconds(lag)}`}</span>
              </p>
              {stream || view ? <Link to={stream ? streamPath(target) : viewPath(target)} class="flow-box" title={target}>{inner}</Link> : <div class="flow-box">{inner}</div>}
            </div>
            {next && <Branches g={g} edges={next} above={[...above, target]} />}
          </li>
        );
      })}
    </ul>
  );
}
