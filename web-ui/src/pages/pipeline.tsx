// The whole pipeline, with a filter.
import { useRef } from "preact/hooks";
import * as f from "../base/format.ts";
import { Link, query } from "../base/router.tsx";
import { Verdict } from "../overview/attention.tsx";
import { type Edge, edgesFrom, inOrder, loadEdges, statement, Tree, useGraph } from "../pipeline/tree.tsx";
import { useResource } from "../server/api.ts";
import { useConditions } from "../server/conditions.ts";
import { usePresent } from "../server/history.ts";
import { type Lagging, loadLags } from "../server/lag.ts";
import { may } from "../server/me.ts";
import { loadStreams, type StreamRow } from "../server/streams.ts";
import { Later } from "../stream/later.tsx";
import { NameFilter } from "../ui/choice.tsx";
import { CopyAs, formsOf } from "../ui/copy.tsx";
import { Opener } from "../ui/form.tsx";
import { Empty, Shown } from "../ui/states.tsx";
import { useSteady } from "../ui/steady.ts";

const rootsMax = 100;

export default function Pipeline() {
  usePresent();
  const looks = useRef(0); // a rate needs two
  const all = useResource(
    async (signal) => {
      const [edges, streams, views] = await Promise.all([loadEdges(signal), loadStreams(signal), loadLags(signal)]);
      looks.current++;
      return { edges, streams, views };
    },
    (seen) => (seen && seen.streams.length > 1000 ? 30_000 : looks.current < 2 ? 1_000 : 4_000),
  );
  return (
    <>
      <div class="page-head">
        <h1>Pipeline</h1>
        <span class="spring" />
        <NameFilter label="Filter by name" />
        <CopyAs forms={() => formsOf(statement)} />
        {may("admin") && !!all.data.value?.streams.length && (
          <Opener label="New view" class="primary">
            {(close) => <Later>{({ NewView }) => <NewView close={close} />}</Later>}
          </Opener>
        )}
      </div>
      <Shown of={all} what="The pipeline">
        {(seen) => <Picture {...seen} />}
      </Shown>
    </>
  );
}

function Picture({ edges, streams, views }: { edges: Edge[]; streams: StreamRow[]; views: Lagging[] }) {
  const conditions = useConditions();
  const g = useGraph(edges, streams, views, conditions.data.value?.faults);
  const box = useRef<HTMLDivElement>(null);
  const all = useSteady(
    box,
    g.edges.get(null) ?? [],
    (e) => e.target,
    "",
    (roots) => inOrder(g, roots),
  );
  if (all.length === 0)
    return (
      <Empty title="Nothing flows yet" icon="pipeline">
        <p>Streams, their sources, and the views, sinks, consumers and alerts that read them appear here with their rates and lag.</p>
        <Link to="/" class="button primary">
          Send the first event
        </Link>
      </Empty>
    );
  const wanted = (query.value.get("q") ?? "").toLowerCase();
  const roots = all.filter((root) => edgesFrom(g, root).some((e) => e.target.toLowerCase().includes(wanted)));
  return (
    <>
      <Verdict of={conditions} />
      {roots.length === 0 ? (
        <p class="dim pad">Nothing in the pipeline has such a name.</p>
      ) : (
        <div ref={box}>
          <Tree g={g} roots={roots.slice(0, rootsMax)} />
        </div>
      )}
      {roots.length > rootsMax && (
        <p class="dim pad">
          The busiest {rootsMax} of {f.full(roots.length)} streams. Filter by name to see others.
        </p>
      )}
    </>
  );
}
