// What each key has used, and the audit trail.
import * as f from "../base/format.ts";
import { Link, query, setQuery } from "../base/router.tsx";
import { rows, useResource } from "../server/api.ts";
import { Choice, plainly } from "../ui/choice.tsx";
import { cliOf, CopyAs, curlOf } from "../ui/copy.tsx";
import { Shown, UnlessLimited } from "../ui/states.tsx";
import { TimeRange } from "../ui/time-range.tsx";
import { Count, Head, right, Time, Wide } from "../ui/values.tsx";

interface Used {
  key: string;
  events: number;
  bytes: number;
  queries: number;
  query_ms: number;
  throttled: number;
}

interface Audited {
  time: string;
  action: string;
  key: string | null;
  address: string | null;
  object: string | null;
  detail: string | null;
  count: number;
}

interface Unfinished {
  time: string;
  statement: string;
  node: string;
  to_do: string | null;
}

const spans = ["1d", "7d", "30d"];
const reads = "'query', 'tail', 'read', 'fetch'";
const kinds = [
  ["Changes", `action NOT IN ('refused', ${reads})`],
  ["Refusals", "action = 'refused'"],
  ["Reads", `action IN (${reads})`],
] as const;

export default function Activity() {
  const span = spans.find((one) => one === query.value.get("span")) ?? "1d";
  const kind = kinds.find(([name]) => name === query.value.get("show")) ?? kinds[0];
  const usage =
    "SELECT key, sum(events) AS events, sum(bytes) AS bytes, sum(queries) AS queries, sum(query_ms) AS query_ms, " +
    `sum(throttled) AS throttled FROM sys.usage WHERE day > ago(${span}) GROUP BY key ORDER BY events DESC, key`;
  const audit = `SELECT time, action, key, address, object, detail, count FROM sys.audit WHERE ${kind[1]} ORDER BY time DESC LIMIT 200`;
  return (
    <>
      <div class="page-head">
        <h1>Activity</h1>
        <span class="spring" />
        <CopyAs forms={() => ({ curl: curlOf("/v1/sql", { sql: usage }), cli: cliOf(`sql '${usage}'`), sql: usage })} />
      </div>
      <Deletions />
      <section class="panel">
        <div class="panel-head">
          <h2>Usage by key</h2>
          <span class="dim">days in UTC, up to ten seconds behind</span>
          <span class="spring" />
          <TimeRange of={spans} names={{ "1d": "Today" }} now={span} set={(value) => setQuery({ span: value })} />
        </div>
        <UnlessLimited what="what each key has used">
          <Usage key={usage} statement={usage} />
        </UnlessLimited>
      </section>
      <section class="panel">
        <div class="panel-head">
          <h2>Audit trail</h2>
          <span class="dim">the newest 200 rows of sys.audit</span>
          <span class="spring" />
          <Choice name="Rows" of={plainly(kinds.map(([name]) => name))} now={kind[0]} set={(value) => setQuery({ show: value })} />
        </div>
        <Audit
          key={audit}
          statement={audit}
          none={kind === kinds[2] ? "No reads. They are counted only with audit.reads = true." : `No ${kind[0].toLowerCase()} yet.`}
        />
      </section>
    </>
  );
}

function Deletions() {
  const all = useResource(
    (signal) => rows<Unfinished>("SELECT time, statement, node, to_do FROM sys.deletions WHERE NOT done ORDER BY time, node", { signal }),
    5_000,
  ).data.value;
  return !all?.length ? null : (
    <section class="panel">
      <div class="panel-head">
        <h2>Unfinished deletions</h2>
        <span class="dim">these nodes may still have the data in their files</span>
      </div>
      <Wide name="Unfinished deletions">
        <table class="table cards">
          <Head of={[`Time (${f.zoneName()})`, "Node", "Statement", "Still to do"]} />
          <tbody>
            {all.map((row, i) => (
              <tr key={i}>
                <td>
                  <Time at={row.time} short />
                </td>
                <td data-name="node">{row.node}</td>
                <td class="audit-detail whole">
                  <code title={row.statement}>{row.statement}</code>
                </td>
                <td class="whole">{row.to_do}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </Wide>
    </section>
  );
}

function Usage({ statement }: { statement: string }) {
  const used = useResource((signal) => rows<Used>(statement, { signal }), 5_000);
  return (
    <Shown of={used} what="The usage">
      {(all) =>
        all.length === 0 ? (
          <p class="dim pad">
            Nothing yet. Usage is counted for each <Link to="/manual/keys">API key</Link>.
          </p>
        ) : (
          <Wide name="Usage by key">
            <table class="table cards">
              <Head of={["Key", ...["Events", "Bytes", "Queries", "Query time", "Throttled"].map(right)]} />
              <tbody>
                {all.map((row) => (
                  <tr key={row.key}>
                    <td>{row.key}</td>
                    <td class="right" data-name="events">
                      <Count of={row.events} />
                    </td>
                    <td class="right num" data-name="bytes">
                      {f.bytes(row.bytes)}
                    </td>
                    <td class="right" data-name="queries">
                      <Count of={row.queries} />
                    </td>
                    <td class="right num" data-name="query time">
                      {f.seconds(Number(row.query_ms) / 1000)}
                    </td>
                    <td class="right" data-name="throttled">
                      <Count of={row.throttled} />
                    </td>
                  </tr>
                ))}
              </tbody>
            </table>
          </Wide>
        )
      }
    </Shown>
  );
}

function Audit({ statement, none }: { statement: string; none: string }) {
  const trail = useResource((signal) => rows<Audited>(statement, { signal }), 5_000);
  return (
    <Shown of={trail} what="The audit trail">
      {(all) =>
        all.length === 0 ? (
          <p class="dim pad">{none}</p>
        ) : (
          <Wide name="Audit trail">
            <table class="table cards audit-trail">
              <Head of={[`Time (${f.zoneName()})`, "Action", "Who", "Object", "Detail", right("Count")]} />
              <tbody>
                {all.map((row, i) => (
                  <tr key={i}>
                    <td class="whole">
                      <Time at={row.time} />
                    </td>
                    <td>{row.action.replaceAll("_", " ")}</td>
                    <td>
                      {row.key} <span class="dim">{row.address}</span>
                    </td>
                    <td>{row.object}</td>
                    <td class="audit-detail whole">
                      <code title={row.detail ?? ""}>{row.detail}</code>
                    </td>
                    <td class="right" data-name="count">
                      <Count of={row.count} />
                    </td>
                  </tr>
                ))}
              </tbody>
            </table>
          </Wide>
        )
      }
    </Shown>
  );
}
