// What the server was told, by whom, and what this browser was told.
import { ago, millis, zoneName } from "../base/format.ts";
import { asksBeforeChanges, letterKeys, place, places, theme, zone } from "../base/prefs.ts";
import { query, setQuery } from "../base/router.tsx";
import { rows, useResource } from "../server/api.ts";
import { Choice, NameFilter, Pick, plainly } from "../ui/choice.tsx";
import { CopyAs, formsOf } from "../ui/copy.tsx";
import { Empty, Shown, UnlessLimited } from "../ui/states.tsx";
import { Head, Time } from "../ui/values.tsx";

interface Setting {
  key: string;
  value: string;
  origin: "default" | "file" | "env" | "flag";
  source: string | null;
  default_value: string | null;
  about: string | null;
}
interface NodeRow {
  name: string;
  address: string;
  version: string;
  started_at: string;
}

const statement = "SELECT key, value, origin, source, default_value, about FROM sys.config";
const origins = { default: "default", file: "file", env: "variable", flag: "flag" };
const sections: Record<string, string> = {
  node: "Node",
  http: "HTTP",
  auth: "Keys",
  limits: "Limits",
  storage: "Storage",
  streams: "Streams",
  ui: "This page",
  "": "Safety",
};

export default function Settings() {
  const settings = useResource((s) => rows<Setting>(statement, { signal: s }));
  const nodes = useResource((s) => rows<NodeRow>("SELECT name, address, version, started_at FROM sys.nodes", { signal: s }));
  return (
    <>
      <div class="page-head">
        <h1>Settings</h1>
        <span class="spring" />
        <CopyAs forms={() => formsOf(statement)} />
      </div>
      <Browser />
      {nodes.data.value?.map((n) => (
        <p class="settings-node" key={n.name}>
          <b>{n.name}</b>, weir {n.version}, at <span class="mono">{n.address}</span>, started <Time at={n.started_at} /> (
          {ago(millis(n.started_at) ?? 0)})
        </p>
      ))}
      <UnlessLimited what="the server's settings">
        <Shown of={settings} what="The list of settings" rows={10}>
          {(all) => <Server all={all} />}
        </Shown>
      </UnlessLimited>
    </>
  );
}

function Server({ all }: { all: Setting[] }) {
  const changedOnly = query.value.get("changed") === "1";
  const changed = all.filter((s) => s.origin !== "default");
  const wanted = query.value.get("q") ?? "";
  const shown = (changedOnly ? changed : all).filter((s) =>
    `${s.key} ${s.about ?? ""}`.toLowerCase().includes(wanted.trim().toLowerCase()),
  );
  const groups = [...new Set(shown.map((s) => (s.key.includes(".") ? s.key.slice(0, s.key.indexOf(".")) : "")))];
  return (
    <section class="panel">
      <div class="panel-head">
        <h2>The server</h2>
        <span class="dim">
          {changed.length} of {all.length} settings {changed.length === 1 ? "is" : "are"} not at their default
        </span>
        <label class="check">
          <input type="checkbox" checked={changedOnly} onChange={(e) => setQuery({ changed: e.currentTarget.checked ? "1" : undefined })} />{" "}
          Only those
        </label>
        <span class="spring" />
        <NameFilter label="Find a setting" />
      </div>
      {shown.length === 0 && wanted ? (
        <p class="dim pad">No setting matches.</p>
      ) : shown.length === 0 ? (
        <Empty title="Every setting is at its default" icon="ok">
          <p>A flag wins over a variable, a variable over the file, the file over the default.</p>
        </Empty>
      ) : (
        <table class="table settings cards">
          <Head of={["Setting", "Value", "Source"]} />
          {groups.map((group) => (
            <tbody key={group}>
              <tr class="settings-group">
                <th colSpan={3} scope="rowgroup">
                  {sections[group] ?? group}
                </th>
              </tr>
              {shown
                .filter((s) => (s.key.includes(".") ? s.key.startsWith(`${group}.`) : group === ""))
                .map((s) => (
                  <tr key={s.key} id={s.key}>
                    <td class="whole">
                      <code>{s.key}</code>
                      <p class="dim">{s.about}</p>
                    </td>
                    <td class="whole">
                      <code class="settings-value">{s.value === "" ? <span class="dim">none</span> : s.value}</code>
                      {s.origin !== "default" && s.default_value !== s.value && <p class="dim">default: {s.default_value || "none"}</p>}
                    </td>
                    <td class="whole">
                      <span class={`origin ${s.origin}`}>{origins[s.origin] ?? s.origin}</span>{" "}
                      {s.source && <code class="settings-value">{s.source}</code>}
                      {s.origin === "default" && (
                        <span class="dim">
                          set with <code>WEIR_{s.key.replace(".", "_").toUpperCase()}</code>
                        </span>
                      )}
                    </td>
                  </tr>
                ))}
            </tbody>
          ))}
        </table>
      )}
      <p class="dim pad">
        After a change, run <code>weir config reload</code>. It lists the settings that need a restart. Secrets are never shown.
      </p>
    </section>
  );
}

function Browser() {
  return (
    <section class="panel" aria-label="This browser">
      <div class="panel-head">
        <h2>This browser</h2>
        <span class="dim">stored in this browser only</span>
      </div>
      <dl class="settings-own">
        <div>
          <dt>Theme</dt>
          <dd>
            <Choice
              name="Theme"
              of={[
                ["auto", "System"],
                ["light", "Light"],
                ["dark", "Dark"],
              ]}
              now={theme.value}
              set={(t) => (theme.value = t)}
            />
          </dd>
        </div>
        <div>
          <dt>Times</dt>
          <dd>
            <Choice
              name="Zone of times"
              of={[
                ["local", "Local"],
                ["utc", "UTC"],
              ]}
              now={zone.value}
              set={(z) => (zone.value = z)}
            />
            <Pick
              label="Local zone"
              of={[["", "this computer's"], ...plainly(places())]}
              now={place.value}
              set={(name) => ([place.value, zone.value] = [name, "local"])}
            />
            <span class="dim">now {zoneName(Date.now())}</span>
          </dd>
        </div>
        <div>
          <dt>Keyboard</dt>
          <dd>
            <label class="check">
              <input
                type="checkbox"
                checked={letterKeys.value === "on"}
                onChange={(e) => (letterKeys.value = e.currentTarget.checked ? "on" : "off")}
              />{" "}
              Single-letter shortcuts, such as <kbd>g</kbd> <kbd>s</kbd>
            </label>
          </dd>
        </div>
        <div>
          <dt>SQL</dt>
          <dd>
            <label class="check">
              <input
                type="checkbox"
                checked={asksBeforeChanges.value === "on"}
                onChange={(e) => (asksBeforeChanges.value = e.currentTarget.checked ? "on" : "off")}
              />{" "}
              Ask before a DELETE or UPDATE of several rows, or with a doubt
            </label>
          </dd>
        </div>
      </dl>
    </section>
  );
}
