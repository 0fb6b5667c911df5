// The indexes of a table or view, and how far the node is with each.
import { Link, sqlPath } from "../base/router.tsx";
import { ident, quote, rows, useResource } from "../server/api.ts";
import { may } from "../server/me.ts";
import { Head } from "../ui/values.tsx";

interface Index {
  name: string;
  statement: string;
  state: string;
}

export function Indexes({ name }: { name: string }) {
  const sql = `SELECT name, statement, state FROM sys.indexes WHERE relation = ${quote(name)} ORDER BY name`;
  const all = useResource((signal) => rows<Index>(sql, { signal }), 5_000).data.value;
  if (!all || (all.length === 0 && !may("operate"))) return null;
  return (
    <section class="panel" aria-label="Indexes">
      <div class="panel-head">
        <h2>Indexes</h2>
        <span class="dim">{all.length === 0 && "Only a look-up by its key is fast."}</span>
        <span class="spring" />
        {may("operate") && (
          <Link to={sqlPath(`CREATE INDEX ON ${ident(name)} ()`)} class="button small">
            Create an index in SQL
          </Link>
        )}
      </div>
      {all.length > 0 && (
        <table class="table cards">
          <Head of={["Name", "Statement", "State"]} />
          <tbody>
            {all.map((index) => (
              <tr key={index.name}>
                <td>{index.name}</td>
                <td class="whole">
                  <code>{index.statement}</code>
                </td>
                <td data-name="state">{index.state}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </section>
  );
}
