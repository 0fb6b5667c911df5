// Shows whether a stream, table or view is PROTECTED, and lets an admin change that.
import { Link } from "../base/router.tsx";
import { ident, rows, useResource } from "../server/api.ts";
import { may } from "../server/me.ts";
import { Opener, SqlDialog } from "./form.tsx";
import { Status } from "./values.tsx";

// `isEditable`: the screen shows the definition.
export function Protection({ name, kind, isEditable }: { name: string; kind: string; isEditable: boolean }) {
  const found = useResource((signal) => rows("SELECT name FROM sys.protected WHERE name = ?1", { params: [name], signal }), 30_000);
  if (!found.data.value) return null;
  const isOn = found.data.value.length > 0;
  const verb = isOn ? "Unprotect" : "Protect";
  const write = () => [
    `ALTER ${kind === "view" ? "MATERIALIZED VIEW" : kind.toUpperCase()} ${ident(name)} SET PROTECTED${isOn ? " OFF" : ""}`,
  ];
  return (
    <>
      {isOn && (
        <Link to="/manual/protecting">
          <Status tone="ok">Protected</Status>
        </Link>
      )}
      {isEditable && may("admin") && (
        <Opener label={verb}>
          {(close) => (
            <SqlDialog title={`${verb} ${name}`} verb={verb} write={write} done={found.reload} close={close}>
              <p class="dim">
                A protected {kind} refuses DROP, TRUNCATE, a dropped column and a shorter retention. A DELETE that selects rows still works.
              </p>
            </SqlDialog>
          )}
        </Opener>
      )}
    </>
  );
}
