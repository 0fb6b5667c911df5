// Silence, edit and drop, in the list of alerts and on an alert's screen.
import { useSignal } from "@preact/signals";
import * as f from "../base/format.ts";
import { Link, query, setQuery, sqlPath } from "../base/router.tsx";
import { say } from "../base/say.ts";
import { ident, quote, sql } from "../server/api.ts";
import { may } from "../server/me.ts";
import { Onward } from "../ui/action.ts";
import { Danger } from "../ui/danger.tsx";
import { Check, Opener, Select, SqlDialog, useFields } from "../ui/form.tsx";
import { Status } from "../ui/values.tsx";
import { AlertDialog } from "./editor.tsx";
import { type Alert, alertPath, formOf, titleOf } from "./model.ts";
import { missesSilence } from "./old-form.ts";

const silences = ["1h", "1d", "7d", "365d"].map((span) => [span, f.period(f.durationMs(span)!)] as const);
const silenceSql = (name: string, object: string | null, span: string) =>
  `SILENCE ALERT ${ident(name)}${object === null ? "" : ` ON ${quote(object)}`} FOR ${span}`;

function SilenceDialog({ of: a, ...rest }: { of: Alert; done: () => void; close: () => void }) {
  const field = useFields();
  const write = () => [silenceSql(a.name, field("whole") ? null : a.object, field("span"))];
  return (
    <SqlDialog title={`Silence ${titleOf(a)}`} verb="Silence" fields={field} write={write} {...rest}>
      <Select label="For" name="span" of={silences} />
      {a.object !== null && <Check label="The whole alert" name="whole" />}
      <p class="dim">It is still checked and shown, but sends no message.</p>
    </SqlDialog>
  );
}

export const OldQuery = ({ of: a }: { of: Alert }) =>
  missesSilence(formOf(a) ?? {}) ? (
    <p class="alerts-old">
      <Status tone="warn">This alert does not notice when its data stops.</Status>{" "}
      {may("admin") && <Link to={alertPath(a.name, a.object, { edit: "1" })}>Update its query</Link>}
    </p>
  ) : null;

// `isMain`: this is the alert's own screen. The form opens only there, because a row of the list can disappear during an edit.
export function AlertActions({ of: a, isMain, reload }: { of: Alert; isMain?: boolean; reload: () => void }) {
  const refusal = useSignal("");
  if (!may("admin")) return null;
  const run = async (statement: string) => {
    await sql(statement);
    say(`${statement}: done`);
    reload();
  };
  const endSilence = () => {
    refusal.value = "";
    run(silenceSql(a.name, a.object, "0")).catch((e: Error) => (refusal.value = e.message));
  };
  const form = formOf(a)?.["test"] !== "unusual" && formOf(a); // the form no longer has version 0.7's comparison with last week
  const groups = form ? form["groups_view"] : "";
  const retirement =
    groups && a.object !== null && `DELETE FROM ${ident(groups)} WHERE CAST(${ident(a.clauses!.each[0]!)} AS TEXT) = ${quote(a.object)}`;
  const retire = async (statement: string) => {
    const { rows } = await sql(statement, { timeoutMs: 60_000 });
    if (Number(rows[0]?.[2]) === 0)
      throw new Error(`The view ${groups} has no group of this name. Find the group in that view, and delete it there.`);
    say(`Retired ${a.object}`);
    reload();
  };
  const drop = `DROP ALERT ${ident(a.name)}`;
  return (
    <div class="row alert-actions">
      {a.silenced_until !== null ? (
        <button type="button" class="button small" aria-label={`End silence of ${titleOf(a)}`} onClick={endSilence}>
          End silence
        </button>
      ) : (
        <Opener label="Silence" name={`Silence ${titleOf(a)}`}>
          {(close) => <SilenceDialog of={a} done={reload} close={close} />}
        </Opener>
      )}
      {retirement && (
        <Opener label="Retire" name={`Retire ${a.object}`}>
          {(close) => (
            <Danger title={`Retire ${a.object}`} text={retirement} verb="Retire" close={close} run={() => retire(retirement)}>
              <p>The alert stops waiting for this group. Its next event brings it back.</p>
            </Danger>
          )}
        </Opener>
      )}
      {a.statement !== null && (
        <>
          <Link
            to={form ? alertPath(a.name, a.object, { edit: "1" }) : sqlPath(a.statement.replace("CREATE", "CREATE OR REPLACE"))}
            class={`button small ${isMain ? "primary" : ""}`}
            aria-label={`Edit ${a.name}`}
          >
            Edit
          </Link>
          {form && isMain && query.value.has("edit") && (
            <AlertDialog edited={a} done={reload} close={() => setQuery({ edit: undefined })} />
          )}
          <Opener label="Drop" name={`Drop ${a.name}`} class="small quiet">
            {(close) => (
              <Danger
                title={`Drop ${a.name}`}
                text={drop}
                name={a.name}
                verb="Drop"
                close={close}
                run={() => run(drop).then(() => new Onward("/alerts", true))}
              >
                <p>
                  If it is firing, its webhook is told that it has resolved.
                  {groups && ` The view ${groups} stays, because other alerts may read it.`}
                </p>
              </Danger>
            )}
          </Opener>
        </>
      )}
      {refusal.value && (
        <p class="status err" role="alert">
          {refusal.value}
        </p>
      )}
    </div>
  );
}
