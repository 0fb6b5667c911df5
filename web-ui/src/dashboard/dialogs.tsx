// The dialogs that change a dashboard: one tile, its settings, its link.
import { useSignal } from "@preact/signals";
import { text } from "../api.ts";
import { parse } from "../json.ts";
import { places } from "../prefs.ts";
import { go, link } from "../router.tsx";
import { charts, type Display, displayPath, refreshes } from "../sql/display.ts";
import { Copy } from "../ui/copy.tsx";
import { Dialog } from "../ui/dialog.tsx";
import { Field, FormDialog, Select, useFields } from "../ui/form.tsx";
import { rangeLabel } from "./choices.tsx";
import { change, changeTile, type Dashboard, dashboardApi, dashboardPath, moveTile, ranges, type Tile, usualRange, variablesMost } from "./model.ts";
import { type Values, withLiterals } from "./parameters.ts";

const upTo = (n: number) => Array.from({ length: n }, (_, i) => String(i + 1));

export function TileDialog({ name, tile, values, zone, close }: { name: string; tile: Tile; values: Values; zone: string | undefined; close: () => void }) {
  const save = (field: (name: string) => string) => {
    const limit = field("warn_above");
    const display: Display = { ...tile.display, chart: (field("chart") || undefined) as Display["chart"], unit: field("unit") || undefined, refresh: field("refresh"), warn_above: limit ? Number(limit) : undefined };
    return changeTile(name, tile, (tiles, at) => (tiles[at] = { title: field("title"), sql: field("sql"), width: Number(field("width")), height: Number(field("height")), display }));
  };
  const move = (by: number) => () => moveTile(name, tile, by);
  return (
    <FormDialog title="Edit the tile" verb="Save" submit={save} close={close} more={[
      ["Open in SQL", async () => go(displayPath(withLiterals(tile.sql, values), tile.display ?? {}) + (zone ? `&zone=${encodeURIComponent(zone)}` : ""))],
      ["Move back", move(-1)],
      ["Move forward", move(1)],
      ["Remove", () => changeTile(name, tile, (tiles, at) => tiles.splice(at, 1))],
    ]}>
      <Field label="Title" name="title" value={tile.title} required maxLength={200} />
      <div class="fields">
        <Select label="Chart" name="chart" value={tile.display?.chart} of={[["", "Automatic"], ...charts]} />
        <Field label="Unit" name="unit" value={tile.display?.unit} maxLength={20} />
        <Select label="Refresh every" name="refresh" value={tile.display?.refresh ?? "10s"} of={refreshes} />
        <Select label="Width" name="width" value={tile.width ?? 1} of={upTo(6)} />
        <Select label="Height" name="height" value={tile.height ?? 1} of={upTo(4)} />
        <Field label="Number: warn above" name="warn_above" value={tile.display?.warn_above} pattern="-?[0-9]+([.][0-9]+)?" />
      </div>
      <label>SQL<textarea name="sql" rows={5} required spellcheck={false} defaultValue={tile.sql} /></label>
      <p class="dim">For the time range, write <code>ts BETWEEN :from AND :to</code>.{[...values.keys()].slice(2, 3).map((v) => <> For a variable, write <code>(:{v} IS NULL OR {v} = :{v})</code>.</>)}</p>
    </FormDialog>
  );
}

export function SettingsDialog({ name, of, close }: { name: string; of: Dashboard; close: () => void }) {
  const field = useFields();
  const slots = Array.from({ length: variablesMost }, (_, i) => i);
  const named = slots.filter((i) => field(`name ${i}`));
  const variables = named.map((i) => ({ name: field(`name ${i}`), default: field(`default ${i}`) || undefined, sql: field(`sql ${i}`) || undefined }));
  const save = () => change(name, (now) => ({ ...now, title: field("title"), columns: Number(field("columns")) || undefined, range: field("range"), time_zone: field("zone") || undefined, variables }));
  const range = of.range ?? usualRange;
  return (
    <FormDialog title="Dashboard settings" verb="Save" fields={field} submit={save} close={close}>
      <Field label="Title" name="title" value={of.title} required maxLength={200} />
      <div class="fields">
        <Select label="Columns" name="columns" value={of.columns} of={[["", "Automatic"], ...upTo(6)]} />
        <Select label="Time range" name="range" value={range} of={[...new Set([...ranges, range])].map((r) => [r, rangeLabel(r)])} />
        <Select label="Time zone of its days" name="zone" value={of.time_zone} of={[["", "UTC"], ["viewer", "The viewer's"], ...places()]} />
      </div>
      <div class="form-rows" role="group" aria-label="Variables">
        <div aria-hidden="true"><span>Variable</span><span>Default</span><span>Query for its choices</span></div>
        {slots.slice(0, Math.max(of.variables?.length ?? 0, (named.at(-1) ?? -1) + 1) + 1).map((i) => (
          <div key={i}>
            <Field isBare label={`Name of variable ${i + 1}`} name={`name ${i}`} value={of.variables?.[i]?.name} pattern="[a-z0-9_]+" title="Small letters, digits and _" placeholder="country" />
            <Field isBare label={`Default of variable ${i + 1}`} name={`default ${i}`} value={of.variables?.[i]?.default} placeholder="All" />
            <label><span class="offscreen">Query of variable {i + 1}</span><textarea name={`sql ${i}`} rows={2} spellcheck={false} defaultValue={of.variables?.[i]?.sql} placeholder="SELECT DISTINCT … (optional)" /></label>
          </div>
        ))}
      </div>
      <p class="dim">Tiles get the range as <code>:from</code> and <code>:to</code>, and a variable as <code>:name</code>. Clear a name to remove its variable.</p>
    </FormDialog>
  );
}

export function ShareDialog({ name, of, close }: { name: string; of: Dashboard; close: () => void }) {
  const made = useSignal("");
  const failed = useSignal("");
  const ask = (method: string, then: (answer: string) => void) => {
    failed.value = "";
    text(`${dashboardApi(name)}/link`, { method }).then(then, (e: Error) => (failed.value = e.message));
  };
  const show = (answer: string) => (made.value = link(`${dashboardPath(name)}?link=${(parse(answer) as { link: string }).link}`));
  return (
    <Dialog title="Share with a link" onClose={close}>
      <div class="form">
        <p>Anyone who has the link sees this dashboard without an API key. The link opens nothing else and changes nothing.</p>
        {made.value ? (
          <>
            <div class="snippet"><pre>{made.value}</pre><Copy text={made.value} /></div>
            <p class="dim">Copy it now. The server keeps only its hash and cannot show it again.</p>
          </>
        ) : of.shared && <p class="dim">This dashboard has a link. A new link replaces it.</p>}
        {failed.value && <p class="status err" role="alert">{failed.value}</p>}
        <div class="row">
          {made.value ? <button type="button" class="button primary" onClick={close}>Done</button> : <button type="button" class="button primary" onClick={() => ask("POST", show)}>Create a link</button>}
          {(of.shared || made.value) && <button type="button" class="button" onClick={() => ask("DELETE", close)}>Revoke the link</button>}
        </div>
      </div>
    </Dialog>
  );
}
