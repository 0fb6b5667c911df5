// What a flow has left out, as sys.omissions says it, and the statements that resend or discard its unmatched events.
import * as f from "../base/format.ts";
import { Link, sqlPath } from "../base/router.tsx";
import { ident, quote, rows, useResource } from "../server/api.ts";
import { may } from "../server/me.ts";
import { Opener, SqlDialog } from "./form.tsx";
import { Says } from "./values.tsx";

const causes: Record<string, string> = {
  no_partner: "no row in a joined table",
  given_up: "no row in a joined table, and no longer kept",
  not_a_number: "a text that is not a number",
  not_a_time: "a text that is not a time",
  not_a_boolean: "a text that is not true or false",
  failed: "an expression that has failed",
  closed_window: "a window that a limit had closed",
  removed_window: "a window that KEEP had removed",
};

const effects = {
  Resend: "This joins the kept events with the present rows. Those that still have no partner stay, and no event counts twice.",
  Discard: "This forgets the events without a partner. The results then lack them without a warning.",
};

// Shows nothing while the flow has left nothing out.
export function Omissions({ name, kind }: { name: string; kind: string }) {
  const found = useResource(
    (signal) =>
      rows<{ reason: string; n: f.Num }>("SELECT reason, sum(count) AS n FROM sys.omissions WHERE view = ?1 GROUP BY 1 ORDER BY 1", {
        params: [name],
        signal,
      }),
    5_000,
  );
  const counts = found.data.value ?? [];
  if (counts.length === 0) return null;
  const has = (reason: string) => counts.some((one) => one.reason === reason);
  const action = (verb: keyof typeof effects) => (
    <Opener label={verb} name={`${verb} unmatched events`}>
      {(close) => (
        <SqlDialog
          title={`${verb} the unmatched events of ${name}`}
          verb={verb}
          write={() => [
            `ALTER ${kind === "view" ? "MATERIALIZED VIEW" : kind.toUpperCase()} ${ident(name)} ${verb.toUpperCase()} UNMATCHED EVENTS`,
          ]}
          done={found.reload}
          close={close}
        >
          <p class="dim">{effects[verb]}</p>
        </SqlDialog>
      )}
    </Opener>
  );
  return (
    <Says tone="warn" head="Some events or values are left out.">
      {counts.map((one) => `${f.full(one.n)} with ${causes[one.reason] ?? one.reason}. `)}
      <Link to={sqlPath(`SELECT * FROM sys.omissions WHERE view = ${quote(name)}`)}>List them</Link>{" "}
      {may("admin") && has("no_partner") && action("Resend")} {may("admin") && (has("no_partner") || has("given_up")) && action("Discard")}
    </Says>
  );
}
