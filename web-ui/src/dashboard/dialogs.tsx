// The dialogs that change a dashboard: one tile, a filter, its settings, its link.
import { useSignal } from "@preact/signals";
import { useRef } from "preact/hooks";
import { parse } from "../base/json.ts";
import { places } from "../base/prefs.ts";
import { Link, link } from "../base/router.tsx";
import { get, origin, text, useResource } from "../server/api.ts";
import { hasFormat } from "../server/cluster.ts";
import { charts, type Display, refreshes } from "../sql/display.ts";
import { validForm } from "../sql/form.ts";
import { staysOpen, useAction } from "../ui/action.ts";
import { Copy, curlOf } from "../ui/copy.tsx";
import { Dialog } from "../ui/dialog.tsx";
import { Check, Field, FormDialog, Select, useFields } from "../ui/form.tsx";
import { Shown } from "../ui/states.tsx";
import { Says } from "../ui/values.tsx";
import { rangeLabel, ranges } from "../ui/time-range.tsx";
import { changedIn, type Chosen, chosenOf, chosenText, tileQuery } from "./choices.tsx";
import { conditionFor, filterableIn, lackedBy, withFilter, withOtherVariables } from "./filters.ts";
import { type Dashboard, dashboardApi, dashboardPath, usualRange, variablesMost, withTileMoved, withTiles } from "./model.ts";

const upTo = (n: number) => Array.from({ length: n }, (_, i) => String(i + 1));

interface Editing {
  of: Dashboard;
  apply: (next: Dashboard) => void; // to the draft
  close: () => void;
}

export function TileDialog({ of, at, apply, close }: Editing & { at: number }) {
  const tile = useRef(of.tiles[at]!).current; // it may be removed before the dialog has closed
  const save = async (field: (name: string) => string) => {
    const limit = field("warn_above");
    const display: Display = {
      ...tile.display,
      chart: (field("chart") || undefined) as Display["chart"],
      unit: field("unit") || undefined,
      refresh: field("refresh"),
      warn_above: limit ? Number(limit) : undefined,
    };
    apply(
      withTiles(of, at, {
        title: field("title"),
        sql: field("sql"),
        width: Number(field("width")),
        height: Number(field("height")),
        display,
        form: validForm(field("sql"), tile.form),
      }),
    );
  };
  const move = (by: number) => async () => apply(withTileMoved(of, at, at + by));
  return (
    <FormDialog
      title="Edit the tile"
      verb="Apply"
      submit={save}
      close={close}
      more={[
        ["Move back", move(-1)],
        ["Move forward", move(1)],
        ["Remove", async () => apply(withTiles(of, at))],
      ]}
    >
      <Field label="Title" name="title" value={tile.title} required maxLength={200} />
      <div class="fields">
        <Select label="Chart" name="chart" value={tile.display?.chart} of={[["", "Automatic"], ...charts]} />
        <Field label="Unit" name="unit" value={tile.display?.unit} maxLength={20} />
        <Select label="Refresh every" name="refresh" value={tile.display?.refresh ?? "10s"} of={refreshes} />
        <Select label="Width" name="width" value={tile.width ?? 1} of={upTo(6)} />
        <Select label="Height" name="height" value={tile.height ?? 1} of={upTo(4)} />
        <Field label="Number: warn above" name="warn_above" value={tile.display?.warn_above} pattern="-?[0-9]+([.][0-9]+)?" />
      </div>
      <label>
        SQL
        <textarea name="sql" rows={5} required spellcheck={false} defaultValue={tile.sql} />
      </label>
      <p class="dim">
        For the time range, write <code>ts BETWEEN :from AND :to</code>.
        {of.variables?.slice(0, 1).map((v) => (
          <>
            {" "}
            For a variable, write <code>{conditionFor(v, v.name)}</code>.
          </>
        ))}
        {validForm(tile.sql, tile.form) && " If you change the SQL, the tile no longer opens in the chart builder."}
      </p>
    </FormDialog>
  );
}

export function FilterDialog({ of, apply, close }: Editing) {
  const found = useResource(() => Promise.all(of.tiles.map((tile) => filterableIn(tile.sql))));
  const fields = found.data.value ?? [],
    variables = of.variables ?? [];
  const tilesOf = (name: string) => of.tiles.filter((tile, i) => lackedBy(tile.sql, fields[i]!, [{ name }]).length > 0).length;
  const names = [...new Set(fields.flatMap((some) => [...some.keys()]))].filter(
    (name) => tilesOf(name) > 0 && (variables.length < variablesMost || variables.some((v) => v.name === name)),
  );
  return (
    <FormDialog
      title="Add a filter"
      verb="Apply"
      isReady={names.length > 0}
      submit={async (field) => apply(withFilter(of, fields, field("field"), field("multiple") !== ""))}
      close={close}
    >
      <Shown of={found} what="The list of fields" rows={1}>
        {() =>
          names.length === 0 ? (
            <p>
              There is no further field to filter by. You can define a variable under <b>Settings</b>, and use it in a tile's SQL.
            </p>
          ) : (
            <Select label="Field" name="field" of={names.map((name) => [name, `${name} (${tilesOf(name)} of ${of.tiles.length} tiles)`])} />
          )
        }
      </Shown>
      {hasFormat(7) && <Check label="Allow several values" name="multiple" isOn />}
      <p class="dim">Viewers choose above the tiles. The filter applies to every tile whose stream or view has this field.</p>
    </FormDialog>
  );
}

export function SettingsDialog({ of, apply, close }: Editing) {
  const field = useFields();
  const slots = Array.from({ length: variablesMost }, (_, i) => i);
  const named = slots.filter((i) => field(`name ${i}`));
  const variables = named.map((i) => ({
    name: field(`name ${i}`),
    default: field(`default ${i}`) || undefined,
    sql: field(`sql ${i}`) || undefined,
    multiple: of.variables?.[i]?.multiple,
  }));
  const save = async () => {
    const isGone = (name: string) => !variables.some((v) => v.name === name);
    const names = new Map(of.variables?.flatMap((v, i) => (isGone(v.name) ? [[v.name, field(`name ${i}`)] as const] : [])));
    apply({
      ...withOtherVariables(of, variables, names),
      title: field("title"),
      columns: Number(field("columns")) || undefined,
      range: field("range"),
      time_zone: field("zone") || undefined,
    });
  };
  const range = of.range ?? usualRange;
  return (
    <FormDialog title="Dashboard settings" verb="Apply" fields={field} submit={save} close={close}>
      <Field label="Title" name="title" value={of.title} required maxLength={200} />
      <div class="fields">
        <Select label="Columns" name="columns" value={of.columns} of={[["", "Automatic"], ...upTo(6)]} />
        <Select label="Time range" name="range" value={range} of={[...new Set([...ranges, range])].map((r) => [r, rangeLabel(r)])} />
        <Select
          label="Time zone of its days"
          name="zone"
          value={of.time_zone}
          of={[["", "UTC"], ["viewer", "The viewer's"], ...places()]}
        />
      </div>
      <div class="form-rows" role="group" aria-label="Variables">
        <div aria-hidden="true">
          <span>Variable</span>
          <span>Default</span>
          <span>Query for its choices</span>
        </div>
        {slots.slice(0, Math.max(of.variables?.length ?? 0, (named.at(-1) ?? -1) + 1) + 1).map((i) => (
          <div key={i}>
            <Field
              isBare
              label={`Name of variable ${i + 1}`}
              name={`name ${i}`}
              value={of.variables?.[i]?.name}
              pattern="[\p{Ll}\p{Lm}\p{Lo}\p{M}\p{N}_]+"
              title="Small letters, digits and _"
              placeholder="country"
            />
            <Field
              isBare
              label={`Default of variable ${i + 1}`}
              name={`default ${i}`}
              value={of.variables?.[i]?.default}
              placeholder="All"
            />
            <label>
              <span class="offscreen">Query of variable {i + 1}</span>
              <textarea
                name={`sql ${i}`}
                rows={2}
                spellcheck={false}
                defaultValue={of.variables?.[i]?.sql}
                placeholder="SELECT DISTINCT … (optional)"
              />
            </label>
          </div>
        ))}
      </div>
      <p class="dim">
        Tiles get the range as <code>:from</code> and <code>:to</code>, and a variable as <code>:name</code>. Clear a name to remove its
        variable and its filter.
      </p>
    </FormDialog>
  );
}

const Snippet = ({ of }: { of: string }) => (
  <div class="snippet">
    <pre>{of}</pre>
    <Copy text={of} />
  </div>
);

const AllCustomers = ({ of }: { of: string[] }) => (
  <Says tone="warn" head="A link shows the rows of all customers.">
    The tiles read rows per customer from {of.join(", ")}. To show each customer their own rows,{" "}
    <Link to="/manual/serving#a-dashboard-in-your-page">embed the dashboard with a token</Link>.
  </Says>
);

// During the preview of a customer, it offers a token instead, because a link would not show what the screen shows.
export function ShareDialog({
  name,
  of,
  chosen,
  customer,
  close,
}: {
  name: string;
  of: Dashboard;
  chosen: Chosen;
  customer?: string;
  close: () => void;
}) {
  const made = useSignal("");
  const isAsChosen = useSignal(true);
  const changed = changedIn(of, chosen);
  const shown = chosenText(of, isAsChosen.value ? chosen : chosenOf(of, new URLSearchParams()));
  // The screen's copy can be ten seconds old.
  const now = useResource((signal) => get<Dashboard>(dashboardApi(name), { signal }));
  const tables = (now.data.value ?? of).per_customer;
  const { attempt, dismiss, failed } = useAction(close);
  const ask = (method: string, choices = "") =>
    text(`${dashboardApi(name)}/link${choices && `?${choices}`}`, { method, showsWarnings: true });
  const make = async () => {
    const choices = new URLSearchParams(isAsChosen.value ? tileQuery(chosen, changed) : []);
    if (tables) choices.set("all_customers", "true");
    made.value = link(`${dashboardPath(name)}?link=${(parse(await ask("POST", String(choices))) as { link: string }).link}`);
    return staysOpen;
  };
  const token = JSON.stringify({ dashboard: name, customers: [customer], origins: [`${location.protocol}//YOUR_SITE`] });
  return (
    <Dialog title={customer ? `Share with customer ${customer}` : "Share with a link"} onClose={dismiss}>
      <div class="form">
        {customer ? (
          <>
            <Says tone="warn" head="A link cannot be limited to a customer.">
              Embed the dashboard in your page instead. Your backend creates a token for this customer:
            </Says>
            <Snippet of={curlOf("/v1/tokens", { data: token })} />
            <p>
              Your page shows the dashboard <Link to="/manual/serving#a-dashboard-in-your-page">in a frame</Link>:
            </p>
            <Snippet of={`<iframe src="${origin}/embed/${encodeURIComponent(name)}?token=TOKEN"></iframe>`} />
          </>
        ) : (
          <>
            {tables && <AllCustomers of={tables} />}
            <p>Anyone who has the link sees this dashboard without an API key. The link opens nothing else and changes nothing.</p>
            {changed.length > 0 && (
              <label class="check">
                <input
                  type="checkbox"
                  checked={isAsChosen.value}
                  disabled={made.value !== ""}
                  onChange={(e) => (isAsChosen.value = e.currentTarget.checked)}
                />{" "}
                Share my choices instead of the dashboard's defaults
              </label>
            )}
            {shown && (
              <p>
                The link shows <b>{shown}</b>. Its viewers cannot change that.
              </p>
            )}
            {made.value ? (
              <>
                <Snippet of={made.value} />
                <p class="dim">Copy it now. The server keeps only its hash and cannot show it again.</p>
              </>
            ) : (
              of.shared && <p class="dim">This dashboard has a link. A new link replaces it.</p>
            )}
          </>
        )}
        {failed.value && (
          <p class="status err" role="alert">
            {failed.value}
          </p>
        )}
        <div class="row">
          {made.value || customer ? (
            <button type="button" class="button primary" onClick={dismiss}>
              Done
            </button>
          ) : (
            <button type="button" class={tables ? "button" : "button primary"} onClick={() => attempt(make)}>
              {tables ? "Share the rows of all customers" : "Create a link"}
            </button>
          )}
          {(of.shared || made.value) && (
            <button type="button" class="button" onClick={() => attempt(() => ask("DELETE"))}>
              Revoke the link
            </button>
          )}
        </div>
      </div>
    </Dialog>
  );
}
