// The list of dashboards, and one of them: in the frame, or alone on a wall screen (?wall, or a shared link).
import { useSignal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { shownZone } from "../base/calendar.ts";
import * as f from "../base/format.ts";
import { useKeys } from "../base/keys.ts";
import { go, Link, query, streamPath, viewPath } from "../base/router.tsx";
import { say } from "../base/say.ts";
import { recent } from "../dashboard/add.tsx";
import { boundsOf, Choices, chosenOf, chosenText, ignoredBy, keyOf, tileRequest } from "../dashboard/choices.tsx";
import { FilterDialog, SettingsDialog, ShareDialog, TileDialog } from "../dashboard/dialogs.tsx";
import { draftOf } from "../dashboard/draft.ts";
import { exploringOf } from "../dashboard/exploring.tsx";
import { Handle } from "../dashboard/handle.tsx";
import {
  columnsOf,
  create,
  type Dashboard,
  dashboardApi,
  dashboardPath,
  identityOf,
  listDashboards,
  newZone,
  sharedApi,
  type Tile,
  withTileMoved,
  zoneOf,
} from "../dashboard/model.ts";
import { builderPath } from "../dashboard/origin.ts";
import { Board, TileBox, useNow } from "../dashboard/tile.tsx";
import { answerTo, get, node, text, useResource } from "../server/api.ts";
import { may } from "../server/me.ts";
import { loadViews } from "../server/views.ts";
import { usesRange } from "../sql/parameters.ts";
import { Onward } from "../ui/action.ts";
import { AsCustomer, previewedCustomer } from "../ui/as-customer.tsx";
import { cliOf, CopyAs, curlOf, shell } from "../ui/copy.tsx";
import { Danger } from "../ui/danger.tsx";
import { Dialog } from "../ui/dialog.tsx";
import { Field, FormDialog } from "../ui/form.tsx";
import { Icon } from "../ui/icons.tsx";
import { isWall, type PageProps } from "../ui/pages.ts";
import { Empty, Failed, Loading, Shown } from "../ui/states.tsx";
import { Name, Status } from "../ui/values.tsx";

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
        <CopyAs forms={() => ({ curl: curlOf("/v1/dashboards"), cli: cliOf("dashboard ls"), sql: "SELECT * FROM sys.dashboards" })} />
        {may("save") && (
          <button type="button" class="button primary" onClick={() => (creating.value = true)}>
            New dashboard
          </button>
        )}
      </div>
      <Shown of={list} what="The list of dashboards">
        {(all) =>
          all.length === 0 ? (
            <Empty title="There is no dashboard yet" icon="dashboard">
              <Sources />
            </Empty>
          ) : (
            <ul class="board-list">
              {all.map((d) => (
                <li key={d.name}>
                  <Link to={dashboardPath(d.name)} class="tile">
                    <b>{d.title}</b>
                    <span class="tile-note">
                      {f.full(d.tiles.length, "tiles")}, changed {f.ago(f.millis(d.updated_at)!)}
                    </span>
                  </Link>
                </li>
              ))}
            </ul>
          )
        }
      </Shown>
      {creating.value && (
        <FormDialog
          title="New dashboard"
          verb="Create"
          close={() => (creating.value = false)}
          submit={async (field) =>
            new Onward(dashboardPath(await create({ title: field("title"), time_zone: newZone(), tiles: [] }, await listDashboards())))
          }
        >
          <Field label="Title" name="title" required maxLength={200} />
        </FormDialog>
      )}
    </>
  );
}

// Where tiles come from.
function Sources() {
  const views = useResource(loadViews).data.value?.filter((v) => v.kind !== "stream") ?? [];
  const streams = useResource((signal) => get<{ streams: { name: string }[] }>("/v1/streams", { signal })).data.value?.streams ?? [];
  return (
    <>
      <p>
        Open a chart and choose <b>Add to dashboard</b> beside it. Start from a stream, a view or a query:
      </p>
      <div class="row board-sources">
        {streams.slice(0, 12).map((s) => (
          <Link key={s.name} to={streamPath(s.name, "chart")} class="button small" aria-label={`Chart ${s.name}`}>
            <Icon name="streams" /> <Name of={s.name} />
          </Link>
        ))}
        {streams.length > 12 && (
          <Link to="/streams" class="button small">
            All streams
          </Link>
        )}
        {views.slice(0, 12).map((v) => (
          <Link key={v.name} to={viewPath(v.name, "chart")} class="button small" aria-label={v.name}>
            <Icon name="views" /> <Name of={v.name} />
          </Link>
        ))}
        {views.length > 12 && (
          <Link to="/views" class="button small">
            All {f.full(views.length)} views
          </Link>
        )}
        <Link to="/queries" class="button small">
          <Icon name="saved" /> Saved queries
        </Link>
        <Link to="/sql" class="button small">
          <Icon name="sql" /> SQL
        </Link>
      </div>
    </>
  );
}

// With `link`, everything is read through the dashboard's own route, which needs no key.
function One({ name, link }: { name: string; link: string | null }) {
  // The server refuses a link that names a customer. Ignoring the name would show all customers.
  const named = ["customer", "customers", "weir.customer"].some((one) => query.peek().has(one)) ? "&customer=" : "";
  const board = useResource(
    (signal) =>
      get<Dashboard & { views: string[][]; bindings?: Record<string, string>; chosen?: string }>(
        link ? sharedApi(name, link) + named : `${dashboardApi(name)}?bindings=true`,
        { signal },
      ),
    10_000,
  );
  const open = useSignal<number | "add" | "filter" | "settings" | "share" | "delete" | undefined>(undefined); // a number: that tile
  const failed = useSignal("");
  const isSaving = useSignal(false);
  const draft = draftOf(name);
  // Edit mode ends with the screen, unless something has changed or a tile is open in the builder.
  useEffect(() => () => void (draftOf(name).isChanged || query.peek().get("dashboard") === name || draftOf(name).close()), []);
  useEffect(() => void (board.data.value && !isSaving.value && draft.follow(board.data.value)), [board.data.value]);
  const now = useNow();
  const wall = isWall();
  const chosenNow = [...query.value].filter(([key]) => key !== "wall");
  const here = `${dashboardPath(name)}${chosenNow.length > 0 ? `?${new URLSearchParams(chosenNow)}` : ""}`;
  const onWall = `${here}${chosenNow.length > 0 ? "&" : "?"}wall`;
  recent.name = name;
  useKeys(
    link
      ? []
      : [
          { keys: "w", about: "wall mode on or off", run: () => go(wall ? here : onWall) },
          { keys: "Escape", about: "leave wall mode", run: () => wall && go(here) },
        ],
  );
  const error = board.error.value;
  const stored = error?.status === 404 ? undefined : board.data.value;
  if (!stored)
    return (
      <>
        <div class="page-head">
          <h1>{name}</h1>
        </div>
        {error ? <Failed problem={error} retry={board.reload} what="The dashboard" all={link ? undefined : "dashboards"} /> : <Loading />}
      </>
    );
  const isEditing = draft.board !== undefined && !wall;
  const d = isEditing ? draft.board! : stored;
  const close = () => (open.value = undefined);
  const leave = () => {
    failed.value = "";
    draft.close();
    board.reload();
  };
  const save = async (then?: typeof open.value) => {
    if (isSaving.value) return;
    isSaving.value = true;
    try {
      const saved = await draft.save();
      board.data.value = { ...saved, views: saved.tiles.map(viewsOf), bindings: stored.bindings };
      failed.value = "";
      board.reload();
      // Edit mode goes on if the user has changed something or opened a dialog while the save was under way.
      if (draft.rebase(saved) || open.value !== undefined) return say("Saved. Your later changes are not saved yet.");
      open.value = then;
      draft.close();
    } catch (e) {
      failed.value = (e as Error).message;
    } finally {
      isSaving.value = false;
    }
  };
  const viewsOf = (tile: Tile) => stored.views[stored.tiles.findIndex((t) => t.sql === tile.sql)] ?? [];
  const button = (what: typeof open.value, label: string) => (
    <button type="button" class="button small" onClick={() => (open.value = what)}>
      {label}
    </button>
  );
  const columns = columnsOf(d);
  const chosen = chosenOf(d, link ? new URLSearchParams(stored.chosen) : query.value);
  const zone = zoneOf(d);
  const customer = link ? undefined : previewedCustomer();
  const runSql = (sql: string, signal: AbortSignal) =>
    answerTo(sql, { ...tileRequest(chosen), zone, binding: stored.bindings?.[sql] || undefined, customer, signal });
  const run = (tile: Tile, at: number, signal: AbortSignal) =>
    link
      ? text(`${sharedApi(name, link)}&tile=${at}${zone ? `&time_zone=${encodeURIComponent(zone)}` : ""}`, { signal })
      : runSql(tile.sql, signal);
  const move = (from: number, to: number) => {
    draft.push(withTileMoved(d, from, to));
    say(`${d.tiles[from]!.title} is tile ${to + 1} of ${d.tiles.length}`, false);
  };
  const tools = (tile: Tile, at: number, form = builderPath(name, tile, at, zone)) => (
    <>
      <button
        type="button"
        class="button quiet small"
        aria-label={`Edit ${tile.title}`}
        onClick={() => (form ? go(form) : (open.value = at))}
      >
        Edit
      </button>
      {form && (
        <button
          type="button"
          class="button quiet small"
          title="Title, size and SQL"
          aria-label={`Settings of ${tile.title}`}
          onClick={() => (open.value = at)}
        >
          <Icon name="settings" />
        </button>
      )}
      {d.tiles.length > 1 && <Handle title={tile.title} at={at} count={d.tiles.length} move={(to) => move(at, to)} />}
    </>
  );
  const editing = { of: d, apply: draft.push, close };
  const texts = d.tiles.map(identityOf);
  return (
    <>
      <div class="page-head board-head">
        <h1>{d.title}</h1>
        {(zone ?? shownZone()) !== "UTC" && <span class="dim">days in {zone ?? "UTC"}</span>}
        {wall && <span class="dim">{chosenText(d, chosen)}</span>}
        {wall && customer && <span class="dim">as customer {customer}</span>}
        <span class="spring" />
        {!wall && !link && <AsCustomer />}
        {wall ? (
          <>
            {!link && (
              <Link to={here} class="button quiet small">
                Exit wall mode
              </Link>
            )}
            {node.value.state === "down" ? <Status tone="err">disconnected</Status> : <Status tone="ok">live</Status>}
            <Clock now={now} />
          </>
        ) : isEditing ? (
          <>
            <button key="undo" type="button" class="button small" disabled={!draft.isChanged} onClick={draft.undo}>
              Undo
            </button>
            <button key="mode" type="button" class="button small" onClick={leave}>
              Cancel
            </button>
            <button
              key="save"
              type="button"
              class="button small primary"
              aria-busy={isSaving.value}
              aria-disabled={isSaving.value}
              onClick={() => save()}
            >
              Save
            </button>
          </>
        ) : (
          <>
            {may("operate") && button("share", "Share")}
            <Link to={onWall} class="button small">
              <Icon name="wall" /> Wall mode
            </Link>
            <CopyAs forms={() => ({ curl: curlOf(dashboardApi(name)), cli: cliOf(`dashboard export ${shell(name)}`) })} />
            {may("save") && (
              <button key="mode" type="button" class="button small primary" onClick={() => draft.push(stored)}>
                Edit
              </button>
            )}
          </>
        )}
      </div>
      {isEditing && (
        <div class="row board-editing" role="group" aria-label="Edit the dashboard">
          <button
            type="button"
            class="button small"
            aria-disabled={isSaving.value}
            onClick={() => (draft.isChanged ? save("add") : (open.value = "add"))}
          >
            <Icon name="plus" /> {draft.isChanged ? "Save and add tile" : "Add tile"}
          </button>
          {button("filter", "Add filter")}
          {button("settings", "Settings")}
          <span class="dim spring">Others see your changes when you save.</span>
          {button("delete", "Delete")}
          {failed.value && (
            <p class="status err" role="alert">
              {failed.value}
            </p>
          )}
        </div>
      )}
      {!wall && <Choices key={customer} of={d} chosen={chosen} list={(variable, signal) => runSql(variable.sql!, signal)} />}
      {d.tiles.length === 0 ? (
        <Empty title="This dashboard has no tiles yet" icon="dashboard">
          {!wall && <Sources />}
        </Empty>
      ) : (
        <Board columns={columns} isEditing={isEditing}>
          {d.tiles.map((tile, i) => (
            <TileBox
              key={`${link ? i : texts.slice(0, i).filter((t) => t === texts[i]).length} ${texts[i]} ${keyOf(tile.sql, chosen)} ${zone ?? ""} ${customer}`}
              tile={tile}
              views={viewsOf(tile).slice(0, 2)}
              polls={link !== null}
              columns={columns}
              now={now}
              run={(signal) => run(tile, i, signal)}
              isPast={typeof chosen.range !== "string" && usesRange(tile.sql)}
              span={usesRange(tile.sql) ? () => boundsOf(chosen.range) : undefined}
              ignored={ignoredBy(tile.sql, d, chosen)}
              tools={isEditing && tools(tile, i)}
              exploring={
                link || customer // exploring would read the events of all customers
                  ? undefined
                  : exploringOf(tile, chosen, zone, {
                      views: viewsOf(tile),
                      isStill: wall || isEditing,
                      editPath: may("save") ? builderPath(name, tile, i, zone) : undefined,
                    })
              }
            />
          ))}
        </Board>
      )}
      {typeof open.value === "number" && <TileDialog {...editing} at={open.value} />}
      {open.value === "add" && (
        <Dialog title="Add a tile" onClose={close}>
          <div class="form">
            <Sources />
          </div>
        </Dialog>
      )}
      {open.value === "settings" && <SettingsDialog {...editing} />}
      {open.value === "filter" && <FilterDialog {...editing} />}
      {open.value === "share" && (
        <ShareDialog name={name} of={d} chosen={chosen} customer={customer} close={() => (close(), board.reload())} />
      )}
      {open.value === "delete" && (
        <Danger
          title={`Delete ${d.title}?`}
          text={d.tiles.map((t) => t.title).join("\n") || "no tiles"}
          name={name}
          verb="Delete it"
          close={close}
          run={() => text(dashboardApi(name), { method: "DELETE" }).then(() => (draft.close(), new Onward("/dashboards")))}
        >
          <p>This deletes the dashboard and its link for everyone. Its data stays.</p>
        </Danger>
      )}
    </>
  );
}

const Clock = ({ now }: { now: { value: number } }) => (
  <span class="board-clock num">
    <b>{f.clock(now.value, { withSeconds: false })}</b> <span class="dim">{f.zoneName()}</span>
  </span>
);
