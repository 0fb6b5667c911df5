// Saves what the chart builder shows into the tile that it was opened from.
import { useSignal } from "@preact/signals";
import { go, Link, query, stillHere } from "../base/router.tsx";
import { get } from "../server/api.ts";
import { checksumOf } from "../sql/form.ts";
import { followingRange, namesIn, usesRange } from "../sql/parameters.ts";
import { draftOf } from "./draft.ts";
import { filterableIn, withVariables } from "./filters.ts";
import { change, type Dashboard, dashboardApi, dashboardPath, type Tile, usualRange, withSql, withTiles } from "./model.ts";

// Gives the chart as a tile. With `age`, it covers that time instead of the chosen one.
type Build = (age?: string) => Tile;

// The tile keeps its size, its filters, and a title or a unit that somebody has typed.
async function rebuilt(old: Tile, board: Dashboard, build: Build): Promise<Tile> {
  const next = build(usesRange(old.sql) ? usualRange : undefined);
  const ranged = usesRange(old.sql) ? (followingRange(next.sql)?.sql ?? next.sql) : next.sql;
  const variables = board.variables?.filter((v) => namesIn(old.sql).includes(v.name)) ?? [];
  const sql = withVariables(ranged, await filterableIn(ranged), variables);
  const lost = variables.find((v) => !namesIn(sql).includes(v.name));
  if (lost) throw new Error(`The tile would lose its filter ${lost.name}, because recent events lack that field. Edit its SQL instead.`);
  const { unit, refresh, warn_above } = old.display ?? {};
  const isSameValue = ["metric", "measure"].every((name) => old.form?.[name] === next.form?.[name]);
  const display = { ...next.display, refresh, ...(isSameValue && { unit, warn_above }) };
  return withSql(
    { ...next, title: old.title === old.form?.["title"] ? next.title : old.title, width: old.width, height: old.height, display },
    sql,
  );
}

// Takes the place of "Add to dashboard" while the address names a tile.
export function SaveTile({ dashboard, build }: { dashboard: string; build: Build }) {
  const failed = useSignal("");
  const draft = draftOf(dashboard),
    choicesThere = query.value.get("back");
  const back = dashboardPath(dashboard) + (choicesThere ? `?${choicesThere}` : "");
  const [at = 0, checksum] = (query.value.get("tile") ?? "").split(".").map(Number);
  const tileIn = ({ tiles }: Dashboard) => {
    if (tiles[at] && Number(checksumOf(tiles[at].sql)) === checksum) return tiles[at];
    throw new Error("This tile was changed or moved while you edited it. Cancel, and open it again.");
  };
  const save = async () => {
    const isHere = stillHere();
    const board = draft.board ?? (await get<Dashboard>(dashboardApi(dashboard)));
    const tile = await rebuilt(tileIn(board), board, build);
    const withTile = (now: Dashboard) => tileIn(now) && withTiles(now, at, tile);
    const edited = draftOf(dashboard); // the user may have changed or cancelled it while the fields were read
    if (!draft.board) await change(dashboard, withTile);
    else if (edited.board) edited.push(withTile(edited.board));
    if (isHere()) go(back);
  };
  return (
    <>
      {failed.value ? (
        <span class="status err" role="alert">
          {failed.value}
        </span>
      ) : (
        <span class="dim">
          Editing a tile of <b>{dashboard}</b>
        </span>
      )}
      <Link class="button small" to={back}>
        Cancel
      </Link>
      <button type="button" class="button small primary" onClick={() => save().catch((e: Error) => (failed.value = e.message))}>
        {draft.board ? "Apply to the tile" : "Save the tile"}
      </button>
    </>
  );
}
