// A dashboard in a frame of another site: /embed/NAME?token=. It reads everything through the one route that its token
// opens, and never sees SQL.
import { query } from "../base/router.tsx";
import { boundsOf, Choices, chosenOf, ignoredBy, keyOf, tileQuery } from "../dashboard/choices.tsx";
import { columnsOf, type Dashboard, dashboardApi, type Tile, type Variable, zoneOf } from "../dashboard/model.ts";
import { Board, TileBox, useNow } from "../dashboard/tile.tsx";
import { apiKey, get, text, useResource } from "../server/api.ts";
import { namesIn, usesRange } from "../sql/parameters.ts";
import type { Traits } from "../sql/traits.ts";
import type { PageProps } from "../ui/pages.ts";
import { Empty, Loading } from "../ui/states.tsx";

type Hidden<T> = Omit<T, "sql"> & { parameters?: string[] };
type Described = Tile & { traits: Traits };
type Layout = Omit<Dashboard, "tiles" | "variables"> & { tiles: Hidden<Described>[]; variables: Hidden<Variable>[] };

apiKey.value = query.peek().get("token") ?? ""; // setApiKey() would store it

// Apart from its traits, tiles and choices look into SQL only for its parameters, so their names stand in for it.
const sqlOf = (parameters: string[]) => ["SELECT", ...parameters.map((name) => `:${name}`)].join(" ");
const dashboardOf = (layout: Layout): Omit<Dashboard, "tiles"> & { tiles: Described[] } => ({
  ...layout,
  tiles: layout.tiles.map((tile) => ({ ...tile, sql: sqlOf(tile.parameters ?? []) })),
  variables: layout.variables.map((variable) => ({ ...variable, sql: variable.parameters && sqlOf(variable.parameters) })),
});

export default function Embed({ rest: [name] }: PageProps) {
  const api = `${dashboardApi(name!)}/embedded`;
  const board = useResource((signal) => get<Layout>(`${api}?traits=true`, { signal }).then(dashboardOf), 10_000);
  const now = useNow();
  const error = board.error.value;
  const hasEnded = error?.status === 401;
  const d = hasEnded ? undefined : board.data.value;
  if (!d)
    return (
      <main class="embed main">
        {error ? (
          <Empty title={hasEnded ? "This view has expired" : "This view is not available"} icon="clock">
            <p>Reload the page to see it again.</p>
          </Empty>
        ) : (
          <Loading />
        )}
      </main>
    );
  const chosen = chosenOf(d, query.value);
  const zone = zoneOf(d);
  const columns = columnsOf(d);
  const run = (what: Record<string, string>, sql: string, signal: AbortSignal) => {
    const url = new URLSearchParams([...Object.entries({ ...what, ...(zone && { time_zone: zone }) }), ...tileQuery(chosen, namesIn(sql))]);
    return text(`${api}?${url}`, { signal });
  };
  return (
    <main class="embed main">
      <h1 class="offscreen">{d.title}</h1>
      <Choices of={d} chosen={chosen} list={(variable, signal) => run({ choices: variable.name }, variable.sql!, signal)} />
      <Board columns={columns}>
        {d.tiles.map((tile, i) => (
          <TileBox
            key={`${i} ${JSON.stringify(tile)} ${keyOf(tile.sql, chosen)} ${zone}`}
            tile={tile}
            traits={tile.traits}
            views={[]}
            polls
            columns={columns}
            now={now}
            ignored={ignoredBy(tile.sql, d, chosen)}
            run={(signal) => run({ tile: String(i) }, tile.sql, signal)}
            span={usesRange(tile.sql) ? () => boundsOf(chosen.range) : undefined}
            isPast={typeof chosen.range !== "string" && usesRange(tile.sql)}
          />
        ))}
      </Board>
    </main>
  );
}
