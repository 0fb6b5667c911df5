// The list of dashboards, and one of them: in the frame, or alone on a wall screen (?wall, or a shared link).
import { untracked, useSignal } from "@preact/signals";
import { useRef } from "preact/hooks";
import { answerTo, get, node, text, useResource } from "../api.ts";
import { recent } from "../dashboard/add.tsx";
import { Choices, chosenOf, ChosenText, keyOf, valuesOf } from "../dashboard/choices.tsx";
import { SettingsDialog, ShareDialog, TileDialog } from "../dashboard/dialogs.tsx";
import { Handle } from "../dashboard/handle.tsx";
import { columnsOf, create, type Dashboard, dashboardApi, dashboardPath, listDashboards, moveTile, sharedApi, type Tile, zoneOf } from "../dashboard/model.ts";
import { bound, usesRange } from "../dashboard/parameters.ts";
import { TileBox, useNow } from "../dashboard/tile.tsx";
import * as f from "../format.ts";
import { useKeys } from "../keys.ts";
import { may } from "../me.ts";
import { isWall, type PageProps } from "../pages.ts";
import { go, Link, query, viewPath } from "../router.tsx";
import { say } from "../say.ts";
import { cliOf, CopyAs, curlOf, shell } from "../ui/copy.tsx";
import { Danger } from "../ui/danger.tsx";
import { Dialog } from "../ui/dialog.tsx";
import { Field, FormDialog } from "../ui/form.tsx";
import { Icon } from "../ui/icons.tsx";
import { Empty, Failed, Loading, Shown } from "../ui/states.tsx";
import { Name, Status } from "../ui/values.tsx";
import { loadViews } from "../views.ts";

export default function Dashboards({ rest: [name] }: PageProps) {
  const link = query.value.get("link");
  return name ? <One key={`${name} ${link}`} name={name} link={link} /> : <All />;
}

function All() {
  const list = useResource(listDashboards, 10_000);
  const creating = useSignal(false);
  return (
    <>
      <div class="page-head">
        <h1>Dashboards</h1>
        <span class="spring" />
        {may("save") && <button type="button" class="button small" onClick={() => (creating.value = true)}><Icon name="plus" /> New dashboard</button>}
        <CopyAs forms={() => ({ curl: curlOf("/v1/dashboards"), cli: cliOf("dashboard ls"), sql: "SELECT * FROM sys.dashboards" })} />
      </div>
      <Shown of={list} what="The list of dashboards">
        {(all) => all.length === 0 ? <Empty title="There is no dashboard yet" icon="dashboard"><Sources /></Empty> : (
          <ul class="board-list">
            {all.map((d) => (
              <li key={d.name}>
                <Link to={dashboardPath(d.name)} class="tile">
                  <b>{d.title}</b>
                  <span class="tile-note">{f.full(d.tiles.length, "tiles")}, changed {f.ago(f.millis(d.updated_at)!)}</span>
                </Link>
              </li>
            ))}
          </ul>
        )}
      </Shown>
      {creating.value && (
        <FormDialog title="New dashboard" verb="Create" close={() => (creating.value = false)} submit={async (field) => go(dashboardPath(await create(field("title"), [], await listDashboards())))}>
          <Field label="Title" name="title" required maxLength={200} />
        </FormDialog>
      )}
    </>
  );
}

// Where tiles come from.
function Sources() {
  const views = useResource(loadViews).data.value?.filter((v) => v.kind !== "stream") ?? [];
  return (
    <>
      <p>Open a chart and choose <b>Add to dashboard</b> beside it. {views.length > 0 ? "Start from a view or a query:" : "Start from a query:"}</p>
      <div class="row board-sources">
        {views.slice(0, 12).map((v) => <Link key={v.name} to={viewPath(v.name)} class="button small" aria-label={v.name}><Icon name="views" /> <Name of={v.name} /></Link>)}
        {views.length > 12 && <Link to="/views" class="button small">All {f.full(views.length)} views</Link>}
        <Link to="/queries" class="button small"><Icon name="saved" /> Saved queries</Link>
        <Link to="/sql" class="button small"><Icon name="sql" /> SQL</Link>
      </div>
    </>
  );
}

// With `link`, everything is read through the dashboard's own route, which needs no key.
function One({ name, link }: { name: string; link: string | null }) {
  const moves = useRef<Promise<unknown>>(Promise.resolve());
  // An answer from before a move would put the tile back.
  const board = useResource((signal) => moves.current.then(() => get<Dashboard & { views: string[][] }>(link ? sharedApi(name, link) : dashboardApi(name), { signal })), 10_000);
  const open = useSignal<Tile | "add" | "settings" | "share" | "delete" | undefined>(undefined);
  const now = useNow();
  const wall = isWall();
  const chosenNow = [...query.value].filter(([key]) => key !== "wall");
  const here = `${dashboardPath(name)}${chosenNow.length > 0 ? `?${new URLSearchParams(chosenNow)}` : ""}`;
  const onWall = `${here}${chosenNow.length > 0 ? "&" : "?"}wall`;
  recent.name = name;
  useKeys(link ? [] : [{ keys: "w", about: "wall mode on or off", run: () => go(wall ? here : onWall) }, { keys: "Escape", about: "leave wall mode", run: () => wall && go(here) }]);
  const error = board.error.value;
  const d = error?.status === 404 ? undefined : board.data.value;
  if (!d)
    return (
      <>
        <div class="page-head"><h1>{name}</h1></div>
        {error ? <Failed problem={error} retry={board.reload} what="The dashboard" all={link ? undefined : "dashboards"} /> : <Loading />}
      </>
    );
  const close = () => {
    open.value = undefined;
    board.reload();
  };
  const button = (what: typeof open.value, label: string) => <button type="button" class="button small" onClick={() => (open.value = what)}>{label}</button>;
  const columns = columnsOf(d);
  const chosen = chosenOf(d, link ? new URLSearchParams() : query.value);
  const zone = zoneOf(d);
  const runSql = async (sql: string, signal: AbortSignal) => {
    const { query: statement, params } = bound(sql, untracked(() => valuesOf(chosen)));
    return answerTo(statement, { params, zone, signal });
  };
  const run = (tile: Tile, at: number, signal: AbortSignal) =>
    link ? text(`${sharedApi(name, link)}&tile=${at}${zone ? `&time_zone=${encodeURIComponent(zone)}` : ""}`, { signal }) : runSql(tile.sql, signal);
  // The screen moves at once. The server gets the moves one after the other.
  const move = (from: number, to: number) => {
    const moved = <T,>(all: T[]) => all.flatMap((one, i) => (i === from ? [] : i !== to ? [one] : to < from ? [all[from]!, one] : [one, all[from]!]));
    board.data.value = { ...d, tiles: moved(d.tiles), views: moved(d.views) };
    say(`${d.tiles[from]!.title} is tile ${to + 1} of ${d.tiles.length}`, false);
    moves.current = moves.current.then(() => moveTile(name, d.tiles[from]!, to - from)).catch((e: Error) => say(`The tile was not moved: ${e.message}`));
    board.reload();
  };
  const mayEdit = !wall && may("save");
  const texts = d.tiles.map((tile) => JSON.stringify(tile));
  return (
    <>
      <div class="page-head board-head">
        <h1>{d.title}</h1>
        {zone && <span class="dim">days in {zone}</span>}
        {wall && <ChosenText of={d} chosen={chosen} />}
        <span class="spring" />
        {wall ? (
          <>
            {!link && <Link to={here} class="button quiet small">Exit wall mode</Link>}
            {node.value.state === "down" ? <Status tone="err">disconnected</Status> : <Status tone="ok">live</Status>}
            <Clock now={now} />
          </>
        ) : (
          <>
            {mayEdit && button("add", "Add tile")}
            {mayEdit && button("settings", "Settings")}
            {may("operate") && button("share", "Share")}
            {mayEdit && button("delete", "Delete")}
            <Link to={onWall} class="button small primary"><Icon name="wall" /> Wall mode</Link>
            <CopyAs forms={() => ({ curl: curlOf(dashboardApi(name)), cli: cliOf(`dashboard export ${shell(name)}`) })} />
          </>
        )}
      </div>
      {!wall && <Choices of={d} chosen={chosen} list={(variable, signal) => runSql(variable.sql!, signal)} />}
      {d.tiles.length === 0 ? <Empty title="This dashboard has no tiles yet" icon="dashboard">{!wall && <Sources />}</Empty> : (
        <div class="board" style={{ "--columns": columns }}>
          {d.tiles.map((tile, i) => (
            <TileBox key={`${link ? i : texts.slice(0, i).filter((t) => t === texts[i]).length} ${texts[i]} ${keyOf(tile.sql, chosen)} ${zone}`} tile={tile} views={(d.views[i] ?? []).slice(0, 2)}
              polls={link !== null} columns={columns} now={now} run={(signal) => run(tile, i, signal)} isPast={typeof chosen.range !== "string" && usesRange(tile.sql)}
              handle={mayEdit && d.tiles.length > 1 && <Handle title={tile.title} at={i} count={d.tiles.length} move={(to) => move(i, to)} />}
              edit={mayEdit ? () => (open.value = tile) : undefined} />
          ))}
        </div>
      )}
      {typeof open.value === "object" && <TileDialog name={name} tile={open.value} values={valuesOf(chosen)} zone={zone} close={close} />}
      {open.value === "add" && <Dialog title="Add a tile" onClose={close}><div class="form"><Sources /></div></Dialog>}
      {open.value === "settings" && <SettingsDialog name={name} of={d} close={close} />}
      {open.value === "share" && <ShareDialog name={name} of={d} close={close} />}
      {open.value === "delete" && (
        <Danger title={`Delete ${d.title}?`} text={d.tiles.map((t) => t.title).join("\n") || "no tiles"} name={name} verb="Delete it" close={() => (open.value = undefined)} run={() => text(dashboardApi(name), { method: "DELETE" }).then(() => go("/dashboards"))}>
          <p>This deletes the dashboard and its link for everyone. Its data stays.</p>
        </Danger>
      )}
    </>
  );
}

const Clock = ({ now }: { now: { value: number } }) => <span class="board-clock num"><b>{f.clock(now.value, { withSeconds: false })}</b> <span class="dim">{f.zoneName()}</span></span>;
