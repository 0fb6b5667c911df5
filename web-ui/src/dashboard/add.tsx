// "Add to dashboard": a button beside a chart, and its dialog.
import { useSignal } from "@preact/signals";
import { get, type Parameter, useResource } from "../server/api.ts";
import { may } from "../server/me.ts";
import { followingRange } from "../sql/parameters.ts";
import { Onward } from "../ui/action.ts";
import { Check, Field, FormDialog } from "../ui/form.tsx";
import { Icon } from "../ui/icons.tsx";
import { Shown } from "../ui/states.tsx";
import { addressOf, asVariables, filterableIn, lackedBy, withVariables } from "./filters.ts";
import {
  change,
  create,
  type Dashboard,
  dashboardApi,
  dashboardPath,
  listDashboards,
  newZone,
  type Tile,
  withSql,
  zoneOf,
} from "./model.ts";

// The dashboard that was open last in this tab: new tiles go there by default.
export const recent = { name: "" };

// A chart on its way to a dashboard.
export interface Added {
  tile: Tile; // it gives what the user sees
  // If its range is not an age: the same chart over an age. `isFixed`: its range is two times, and not all time.
  aged?: { tile: Tile; isFixed: boolean };
  zone?: string; // in which its days were cut, if it has any
  parameters?: Required<Parameter>[];
}

export function AddToDashboard({ added, label, isMain }: { added: () => Added; label?: string; isMain?: boolean }) {
  const adding = useSignal<Added | undefined>(undefined);
  if (!may("save")) return null;
  return (
    <>
      <button type="button" class={`button small ${isMain ? "primary" : ""}`} aria-label={label} onClick={() => (adding.value = added())}>
        <Icon name="dashboard" /> Add to dashboard
      </button>
      {adding.value && <AddDialog {...adding.value} close={() => (adding.value = undefined)} />}
    </>
  );
}

export function AddDialog({ tile, aged, zone, parameters = [], close }: Added & { close: () => void }) {
  const list = useResource(listDashboards);
  const chosen = useSignal<string | undefined>(undefined); // "": a new one
  const all = list.data.value ?? [];
  const target = chosen.value ?? (all.find((d) => d.name === recent.name) ?? all[0])?.name ?? "";
  const zoneThere = (target ? zoneOf({ time_zone: all.find((d) => d.name === target)?.time_zone || undefined }) : newZone(zone)) ?? "UTC";
  const following = followingRange((aged?.tile ?? tile).sql);
  const own = asVariables(tile.sql, parameters);
  const loadFilters = async (name: string) => {
    const { variables = [] } = name ? await get<Dashboard>(dashboardApi(name)) : {};
    return { name, variables, fields: variables.length > 0 ? await filterableIn(tile.sql) : new Map<string, string>() };
  };
  const asked = useSignal("");
  asked.value = target;
  const loaded = useResource(() => loadFilters(asked.value)).data.value;
  const filters = loaded?.name === target ? loaded : undefined;
  const lacked = filters ? lackedBy(own.sql, filters.fields, filters.variables) : [];
  const add = async (field: (name: string) => string) => {
    const follows = field("follow") ? following : undefined;
    const [title, unit, name, isFiltered] = [field("title"), field("unit"), field("dashboard"), !filters || field("variables")];
    const { fields, variables } = filters ?? (await loadFilters(target));
    const sql = withVariables(follows ? asVariables(follows.sql, parameters).sql : own.sql, fields, isFiltered ? variables : []);
    const added = { ...withSql((follows && aged?.tile) || tile, sql), title, display: { ...tile.display, unit: unit || undefined } };
    const withTile = (now: Dashboard): Dashboard => ({
      ...now,
      tiles: [...now.tiles, added],
      variables: [...(now.variables ?? []), ...own.variables.filter((v) => !now.variables?.some((other) => other.name === v.name))],
    });
    if (target) await change(target, withTile);
    const columns = added.width && 4;
    const saved =
      target || (await create(withTile({ title: name, columns, range: follows?.span, time_zone: newZone(zone), tiles: [] }), all));
    return new Onward(dashboardPath(saved) + addressOf(parameters, zone));
  };
  return (
    <FormDialog title="Add to dashboard" verb="Add" isReady={list.data.value !== undefined} submit={add} close={close}>
      <Field label="Title" name="title" value={tile.title} required maxLength={200} />
      <Field label="Unit" name="unit" value={tile.display?.unit} maxLength={20} placeholder="€, %, ms, bytes" />
      {following && (
        <Check
          label={`Use the dashboard's time range instead of ${!aged ? `the last ${following.span}` : aged.isFixed ? "these times" : "all time"}`}
          name="follow"
          isOn={!aged?.isFixed}
        />
      )}
      <Shown of={list} what="The list of dashboards" rows={1}>
        {() => (
          <div class="fields">
            <label>
              Dashboard
              <select value={target} onChange={(e) => (chosen.value = e.currentTarget.value)}>
                {all.map((d) => (
                  <option key={d.name} value={d.name}>
                    {d.title}
                  </option>
                ))}
                <option value="">New dashboard</option>
              </select>
            </label>
            {target === "" && <Field label="Name of the new dashboard" name="dashboard" value="Dashboard" required maxLength={200} />}
          </div>
        )}
      </Shown>
      {lacked.length > 0 && <Check label={`Filter it by the dashboard's ${lacked.join(", ")}`} name="variables" isOn />}
      {own.variables.length > 0 && <p class="dim">Viewers choose {own.variables.map((v) => v.name).join(", ")} above the tiles.</p>}
      {zone && zoneThere !== zone && (
        <p class="status warn">
          This result has the days of {zone}, and the dashboard has those of {zoneThere}.
        </p>
      )}
    </FormDialog>
  );
}
