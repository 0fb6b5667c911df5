// What a flow has left out, as sys.omissions says it, and the statements that deal with it.
import * as f from "../base/format.ts";
import { Link, sqlPath } from "../base/router.tsx";
import { ident, quote, rows, useResource } from "../server/api.ts";
import { may } from "../server/me.ts";
import { Opener, SqlDialog } from "./form.tsx";
import { Says } from "./values.tsx";

const causes: Record<string, string> = {
  no_partner: "no row in a joined table",
  given_up: "no row in a joined table, and no longer kept",
  dead_letter: "an error that made a dead letter",
  not_a_number: "a text that is not a number",
  not_a_time: "a text that is not a time",
  not_a_boolean: "a text that is not true or false",
  failed: "an expression that has failed",
  closed_window: "a window that a limit had closed",
  removed_window: "a window that KEEP had removed",
};

const changes = {
  Resend: [
    "unmatched events",
    "This joins the kept events with the present rows. Those that still have no partner stay, and no event counts twice.",
  ],
  Discard: ["unmatched events", "This forgets the events without a partner. The results then lack them without a warning."],
  Accept: ["omissions", "This clears the list, except for events without a partner. The results stay as they are, without a warning."],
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
  const unmatched = counts.filter((one) => ["no_partner", "given_up"].includes(one.reason));
  const action = (verb: keyof typeof changes) => (
    <Opener label={verb} name={`${verb} ${changes[verb][0]}`}>
      {(close) => (
        <SqlDialog
          title={`${verb} the ${changes[verb][0]} of ${name}`}
          verb={verb}
          write={() => [
            `ALTER ${kind === "view" ? "MATERIALIZED VIEW" : kind.toUpperCase()} ${ident(name)} ${`${verb} ${changes[verb][0]}`.toUpperCase()}`,
          ]}
          done={found.reload}
          close={close}
        >
          <p class="dim">{changes[verb][1]}</p>
        </SqlDialog>
      )}
    </Opener>
  );
  return (
    <Says tone="warn" head="Some events or values are left out.">
      {counts.map((one) => `${f.full(one.n)} with ${causes[one.reason] ?? one.reason}. `)}
      <Link to={sqlPath(`SELECT * FROM sys.omissions WHERE view = ${quote(name)}`)}>List them</Link>{" "}
      {may("admin") && (
        <>
          {unmatched.some((one) => one.reason === "no_partner") && action("Resend")} {unmatched.length > 0 && action("Discard")}{" "}
          {unmatched.length < counts.length && action("Accept")}
        </>
      )}
    </Says>
  );
}
