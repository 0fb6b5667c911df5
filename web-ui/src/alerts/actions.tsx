// Silence, edit and drop, in the list of alerts and on an alert's screen.
import { useSignal } from "@preact/signals";
import * as f from "../base/format.ts";
import { Link, query, setQuery, sqlPath } from "../base/router.tsx";
import { say } from "../base/say.ts";
import { ident, quote, sql } from "../server/api.ts";
import { may } from "../server/me.ts";
import { Onward } from "../ui/action.ts";
import { Danger } from "../ui/danger.tsx";
import { Opener } from "../ui/form.tsx";
import { Status } from "../ui/values.tsx";
import { AlertDialog } from "./editor.tsx";
import { type Alert, alertPath, formOf, titleOf } from "./model.ts";
import { missesSilence } from "./old-form.ts";

const silences = (prefix: string) =>
  ["1h", "1d", "7d", "365d"].map((span) => (
    <option key={span} value={prefix + span}>
      for {f.period(f.durationMs(span)!)}
    </option>
  ));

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
  // `choice` is a duration, with "all " before it for the whole alert.
  const silence = (choice: string) => {
    const span = choice.replace("all ", "");
    refusal.value = "";
    run(`SILENCE ALERT ${ident(a.name)}${a.object === null || span !== choice ? "" : ` ON ${quote(a.object)}`} FOR ${span}`).catch(
      (e: Error) => (refusal.value = e.message),
    );
  };
  const form = formOf(a)?.["test"] !== "unusual" && formOf(a); // the form no longer has version 0.7's comparison with last week
  const drop = `DROP ALERT ${ident(a.name)}`;
  return (
    <div class="row alert-actions">
      {a.silenced_until !== null ? (
        <button type="button" class="button small" aria-label={`End silence of ${titleOf(a)}`} onClick={() => silence("0")}>
          End silence
        </button>
      ) : (
        <select aria-label={`Silence ${titleOf(a)}`} value="" onChange={(e) => silence(e.currentTarget.value)}>
          <option value="" disabled>
            Silence
          </option>
          {silences("")}
          {a.object !== null && <optgroup label="The whole alert">{silences("all ")}</optgroup>}
        </select>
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
                <p>If it is firing, its webhook is told that it has resolved.</p>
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
