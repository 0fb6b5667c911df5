// Alerts: what fires now, silences, and the form for a new one.
import { useSignal } from "@preact/signals";
import { AlertDialog } from "../alerts/editor.tsx";
import * as f from "../base/format.ts";
import { Link, query, setQuery, sqlPath } from "../base/router.tsx";
import { say } from "../base/say.ts";
import { ident, Problem, quote, rows, sql, useResource } from "../server/api.ts";
import { may } from "../server/me.ts";
import { cliOf, CopyAs, curlOf } from "../ui/copy.tsx";
import { Danger } from "../ui/danger.tsx";
import { Shown } from "../ui/states.tsx";
import { Status, Time, type Tone, Wide } from "../ui/values.tsx";

interface Alert {
  name: string;
  object: string | null;
  state: "ok" | "pending" | "firing";
  since: string | null;
  message: string | null;
  connection: string | null;
  silenced_until: string | null;
  undelivered: number;
  delivery_error: string | null;
  about: string | null;
  statement: string | null;
}

const tones: Record<Alert["state"], Tone> = { ok: "ok", pending: "warn", firing: "err" };
const silences = ["1h", "1d", "7d", "365d"];
const groupsShown = 20; // of each alert, until all are asked for
const titleOf = (a: Alert) => (a.object === null ? a.name : `${a.name} ${a.object}`);
const isQuietBuiltIn = (a: Alert) => a.statement === null && a.state === "ok" && a.silenced_until === null && a.undelivered === 0;

export default function Alerts() {
  const all = useResource((signal) => rows<Alert>("SELECT * FROM sys.alerts ORDER BY state = 'ok', state, statement IS NULL, name, object", { signal }), 2_000);
  const isNew = query.value.has("new");
  const firing = all.data.value?.filter((a) => a.state === "firing").length;
  const close = () => setQuery({ new: undefined });
  return (
    <>
      <div class="page-head">
        <h1>Alerts</h1>
        {firing !== undefined && <span class="dim">{firing === 0 ? "none" : firing} firing</span>}
        <span class="spring" />
        <CopyAs forms={() => ({ curl: curlOf("/v1/sql", { sql: "SHOW ALERTS" }), cli: cliOf("sql 'SHOW ALERTS'"), sql: "SHOW ALERTS" })} />
        {may("admin") && <button type="button" class="button primary" onClick={() => setQuery({ new: "1" })}>New alert</button>}
      </div>
      {isNew && may("admin") && <AlertDialog done={all.reload} close={close} />}
      <Shown of={all} what="The list of alerts">
        {(alerts) => {
          const [shown, quiet] = [alerts.filter((a) => !isQuietBuiltIn(a)), alerts.filter(isQuietBuiltIn)];
          return (
            <>
              {shown.length > 0 ? <List name="Alerts" alerts={shown} reload={all.reload} /> : <p class="panel pad dim">Nothing is firing, and you have no alerts of your own yet.</p>}
              {quiet.length > 0 && (
                <details class="built-in">
                  <summary>{f.full(quiet.length, "built-in alerts")} with nothing to report</summary>
                  <List name="Built-in alerts" alerts={quiet} reload={all.reload} />
                </details>
              )}
            </>
          );
        }}
      </Shown>
    </>
  );
}

function List({ name, alerts, reload }: { name: string; alerts: Alert[]; reload: () => void }) {
  const refusal = useSignal("");
  const dropping = useSignal<string | undefined>(undefined);
  const run = async (statement: string) => {
    await sql(statement);
    say(`${statement}: done`);
    reload();
  };
  const showsAll = useSignal(false);
  const counts = new Map<string, number>();
  const first = alerts.filter((a) => counts.set(a.name, (counts.get(a.name) ?? 0) + 1).get(a.name)! <= groupsShown || a.object === null);
  // `choice` is a duration, with "all " before it for the whole alert.
  const silence = (a: Alert, choice: string) => {
    const span = choice.replace("all ", "");
    refusal.value = "";
    run(`SILENCE ALERT ${ident(a.name)}${a.object === null || span !== choice ? "" : ` ON ${quote(a.object)}`} FOR ${span}`)
      .catch((e: unknown) => (refusal.value = `Nothing was changed: ${e instanceof Problem ? e.detail : String(e)}`));
  };
  const dropped = dropping.value;
  return (
    <section class="panel">
      {refusal.value && <p class="pad" role="alert">{refusal.value}</p>}
      <Wide name={name}>
        <table class="table cards alerts">
          <thead><tr><th>State</th><th>Alert</th><th>Since ({f.zoneName()})</th><th>Notifies</th><th>Actions</th></tr></thead>
          <tbody>
            {(showsAll.value ? alerts : first).map((a) => (
              <tr key={titleOf(a)}>
                <td><Status tone={tones[a.state]}>{a.state}</Status></td>
                <td class="alerts-text whole">
                  {a.about === null ? <><b>{a.name}</b>{a.object !== null && <> for <b>{a.object}</b></>}</> : <>{a.about}{a.object !== null && <>: <b>{a.object}</b></>} <span class="dim">{a.name}</span></>}
                  {a.message && <div class="alerts-message">{a.message}</div>}
                  {a.undelivered > 0 && a.delivery_error && <div><Status tone="warn">{f.full(a.undelivered, "messages")} not delivered: {a.delivery_error}</Status></div>}
                </td>
                <td data-name={a.since === null ? undefined : "since"}>{a.since === null ? <span class="dim">never fired</span> : <Time at={Math.floor(f.millis(a.since)! / 1000) * 1000} short />}</td>
                <td data-name="notifies">
                  {a.connection ?? <span class="dim">only this page</span>}
                  {a.silenced_until !== null && <div class="dim">silenced until <Time at={Math.floor(f.millis(a.silenced_until)! / 1000) * 1000} short /></div>}
                </td>
                <td class="whole">
                  {!may("admin") ? null : a.silenced_until !== null ? <button type="button" class="button small" aria-label={`End silence of ${titleOf(a)}`} onClick={() => silence(a, "0")}>End silence</button> : (
                    <select aria-label={`Silence ${titleOf(a)}`} value="" onChange={(e) => silence(a, e.currentTarget.value)}>
                      <option value="" disabled>Silence</option>
                      {silences.map((span) => <option key={span} value={span}>for {f.period(f.durationMs(span)!)}</option>)}
                      {a.object !== null && <optgroup label="The whole alert">{silences.map((span) => <option key={span} value={`all ${span}`}>for {f.period(f.durationMs(span)!)}</option>)}</optgroup>}
                    </select>
                  )}
                  {a.statement !== null && may("admin") && (
                    <>
                      {" "}<Link to={sqlPath(a.statement.replace("CREATE", "CREATE OR REPLACE"))} class="button small" aria-label={`Edit ${a.name}`}>Edit</Link>
                      {" "}<button type="button" class="button small" aria-label={`Drop ${a.name}`} onClick={() => (dropping.value = a.name)}>Drop</button>
                    </>
                  )}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </Wide>
      {first.length < alerts.length && <p class="pad"><button type="button" class="button small" onClick={() => (showsAll.value = !showsAll.value)}>{showsAll.value ? "Show fewer" : `Show ${f.full(alerts.length - first.length)} more`}</button></p>}
      {dropped && (
        <Danger title={`Drop ${dropped}`} text={`DROP ALERT ${ident(dropped)}`} name={dropped} verb="Drop" close={() => (dropping.value = undefined)} run={() => run(`DROP ALERT ${ident(dropped)}`)}>
          <p>If it is firing, its webhook is told that it has resolved.</p>
        </Danger>
      )}
    </section>
  );
}
