// Sinks, sources and their connections: state, lag, what was refused, and pausing.
import { useSignal } from "@preact/signals";
import * as f from "../base/format.ts";
import { parse } from "../base/json.ts";
import { Link } from "../base/router.tsx";
import { say } from "../base/say.ts";
import { SinkDialog, SourceDialog } from "../connectors/create.tsx";
import { type Hook, Hooks, hooksStatement } from "../connectors/hooks.tsx";
import { LoadBackDialog } from "../connectors/load-back.tsx";
import { IcebergCatalog, PostgresSessions, type Session } from "../connectors/readers.tsx";
import { type SourceTable, SourceTables, sourceTablesStatement } from "../connectors/tables.tsx";
import { type SourceGroup, sourceGroupsStatement, type SourceTopic, SourceTopics, sourceTopicsStatement } from "../connectors/topics.tsx";
import { ident, Problem, rows, sql, text, useResource } from "../server/api.ts";
import { may } from "../server/me.ts";
import { AddConnectionButton, ConnectionDialog, maySetConnections } from "../ui/add-connection.tsx";
import { cliOf, CopyAs, curlOf } from "../ui/copy.tsx";
import { Danger } from "../ui/danger.tsx";
import { Opener } from "../ui/form.tsx";
import { Empty, Shown, UnlessLimited } from "../ui/states.tsx";
import { Count, Head, right, Status, Time, type Tone, Wide } from "../ui/values.tsx";

interface Connector {
  kind: "SINK" | "SOURCE";
  name: string;
  relation: string | null; // null: a source of several tables
  connection: string;
  target: string | null;
  state: string;
  node: string | null;
  written: number;
  refused: number;
  lag: number | null;
  lag_ms: number | null;
  error: string | null;
  statement: string;
  dead_letters: number;
  warning: string | null;
  slot_bytes: number | null;
  slot_limit: number | null;
  verified: string | null;
  left_out: string | null;
  held_bytes: number | null; // null unless it is a lossless sink
  held_limit: number | null;
  held_ms: number | null; // how far the backlog reaches back beyond RETAIN
}
interface Refusal {
  name: string;
  time: string;
  partition: number | null;
  offset: number | null;
  key: string | null;
  error: string;
  data: string | null;
}
interface Connection {
  name: string;
  kind: string;
  address: string;
  origin: "settings" | "added" | "request";
  state: "ready" | "missing" | "not allowed" | "clash";
  problem: string | null;
}

const holdsExpired = (c: Connector) => Boolean(c.held_ms || c.held_bytes);

const members = "name, relation, connection, target, state, node, written, refused, lag, lag_ms, error, statement";
const statement = `SELECT 'SINK' AS kind, ${members}, dead_letters, warning, NULL AS slot_bytes, NULL AS slot_limit,
left_out, held_bytes, held_limit, held_ms,
(SELECT v.state FROM sys.sink_verifications v WHERE v.sink = s.name) AS verified FROM sys.sinks s
UNION ALL SELECT 'SOURCE', ${members}, 0, warning, slot_bytes, slot_limit, NULL, NULL, NULL, NULL,
(SELECT v.state FROM sys.source_verifications v WHERE v.source = s.name) FROM sys.sources s ORDER BY name`;
const refusals = `SELECT sink AS name, time, partition, offset, key, error, substr(data, 1, 300) AS data FROM sys.sink_dead_letters
UNION ALL SELECT source, time, partition, offset, key, error, NULL FROM sys.source_errors ORDER BY time DESC LIMIT 50`;
const tones: Record<string, Tone> = {
  running: "ok",
  copying: "ok",
  retrying: "warn",
  paused: "off",
  held: "warn",
  equal: "ok",
  waiting: "off",
};
const why = (e: unknown) => (e instanceof Problem ? e.detail : String(e));

export default function Connectors() {
  const all = useResource(
    async (signal) => ({
      connectors: await rows<Connector>(statement, { signal }),
      tables: await rows<SourceTable>(sourceTablesStatement, { signal }),
      topics: await rows<SourceTopic>(sourceTopicsStatement, { signal }),
      groups: await rows<SourceGroup>(sourceGroupsStatement, { signal }),
      refused: await rows<Refusal>(refusals, { signal }),
      connections: await rows<Connection>("SELECT * FROM sys.connections ORDER BY name", { signal }),
      hooks: await rows<Hook>(hooksStatement, { signal }),
      sessions: await rows<Session>("SELECT * FROM sys.postgres_sessions ORDER BY started_at DESC", { signal }),
    }),
    2_000,
  );
  return (
    <>
      <div class="page-head">
        <h1>Connectors</h1>
        <span class="spring" />
        <CopyAs forms={() => ({ curl: curlOf("/v1/sql", { sql: "SHOW SINKS" }), cli: cliOf("sql 'SHOW SINKS'"), sql: "SHOW SINKS" })} />
        <AddConnectionButton class="" done={all.reload} />
        {may("operate") &&
          all.data.value &&
          (
            [
              ["New source", SourceDialog],
              ["New sink", SinkDialog],
            ] as const
          ).map(([label, Dialog]) => (
            <Opener key={label} label={label} class={Dialog === SinkDialog ? "primary" : ""}>
              {(close) => <Dialog connections={all.data.value!.connections} done={all.reload} close={close} />}
            </Opener>
          ))}
      </div>
      <Shown of={all} what="The list of connectors">
        {({ connectors, tables, topics, groups, refused, connections, hooks, sessions }) => (
          <>
            {connectors.length > 0 ? (
              <List connectors={connectors} connections={connections} tables={tables} topics={topics} reload={all.reload} />
            ) : (
              <UnlessLimited what="all sinks and sources">
                <Empty title="No sinks or sources yet" icon="send">
                  <p>
                    A sink writes a stream or view to PostgreSQL, ClickHouse, MongoDB, Redis, Kafka, S3, an Iceberg catalog, a folder or a
                    webhook. A source reads files or a Kafka topic, or mirrors a database's tables or a Kafka cluster.
                  </p>
                  <Link to="/manual/connectors" class="button primary">
                    Read how to add one
                  </Link>
                </Empty>
              </UnlessLimited>
            )}
            {connectors
              .filter((c) => c.kind === "SOURCE")
              .map((c) => (
                <SourceTables key={c.name} source={c} tables={tables.filter((t) => t.source === c.name)} />
              ))}
            {connectors.map((c) => (
              <SourceTopics
                key={c.name}
                source={c}
                topics={topics.filter((t) => t.source === c.name)}
                groups={groups.filter((g) => g.source === c.name)}
                reload={all.reload}
              />
            ))}
            {refused.length > 0 && <Refused refused={refused} />}
            <Hooks all={hooks} />
            <IcebergCatalog sinks={connectors.filter((s) => !connections.some((c) => c.name === s.connection && c.kind === "iceberg"))} />
            <PostgresSessions all={sessions} />
            {connections.length > 0 && (
              <section class="panel">
                <div class="panel-head">
                  <h2>Connections</h2>
                  <span class="dim">of this node</span>
                </div>
                <Wide name="Connections">
                  <table class="table cards connectors">
                    <Head of={["Name", "Kind", "Address", "State"]} />
                    <tbody>
                      {connections.map((c) => (
                        <ConnectionRow key={c.name} of={c} reload={all.reload} />
                      ))}
                    </tbody>
                  </table>
                </Wide>
              </section>
            )}
          </>
        )}
      </Shown>
    </>
  );
}

function List({
  connectors,
  connections,
  tables,
  topics,
  reload,
}: {
  connectors: Connector[];
  connections: Connection[];
  tables: SourceTable[];
  topics: SourceTopic[];
  reload: () => void;
}) {
  const refusal = useSignal("");
  const dropping = useSignal<Connector | undefined>(undefined);
  const change = (verb: string, c: Connector) => {
    if (verb === "RESEND") return `ALTER SINK ${ident(c.name)} RESEND DEAD LETTERS`;
    if (verb === "DROP" && holdsExpired(c)) return `DROP SINK ${ident(c.name)} ACCEPT LOSS`;
    return verb === "SKIP" ? `RESUME SINK ${ident(c.name)} SKIP` : `${verb} ${c.kind} ${ident(c.name)}`;
  };
  const run = async (verb: string, c: Connector) => {
    await sql(change(verb, c));
    say(`${change(verb, c)}: done`);
    reload();
  };
  const toggle = (verb: string, c: Connector) => {
    refusal.value = "";
    run(verb.toUpperCase(), c).catch((e: unknown) => (refusal.value = why(e)));
  };
  const dropped = dropping.value;
  const isOfBroker = (c: Connector) => connections.some((own) => own.name === c.connection && own.kind === "mqtt");
  return (
    <section class="panel">
      <div class="panel-head">
        <h2>Sinks and sources</h2>
      </div>
      {refusal.value && (
        <p class="pad" role="alert">
          {refusal.value}
        </p>
      )}
      <Wide name="Sinks and sources">
        <table class="table cards connectors">
          <Head of={["Name", "State", "From, to", right("Written"), right("Refused"), right("Lag"), "Node", "Actions"]} />
          <tbody>
            {connectors.map((c) => {
              const there = c.target === null ? c.connection : `${c.connection}: ${c.target}`;
              const verb = c.state === "paused" || c.state === "stopped" ? "Resume" : "Pause";
              // A source's own warning comes before those of its tables, which have their list.
              const isOfTables =
                tables.some((t) => t.source === c.name && c.warning?.startsWith(`${t.target}: `)) ||
                topics.some((t) => t.source === c.name && c.warning?.startsWith(`${t.topic}: `));
              const hasRecordFiles =
                c.kind === "SINK" &&
                /'\) FORMAT RECORDS\b/i.test(c.statement) &&
                connections.some((own) => own.name === c.connection && own.kind !== "kafka");
              return (
                <tr key={c.name}>
                  <td>
                    {c.name} <span class="dim">{c.kind.toLowerCase()}</span>
                  </td>
                  <td>
                    <Status tone={tones[c.state] ?? "err"}>{c.state}</Status>
                  </td>
                  <td class="connectors-text whole">
                    <span title={c.statement}>
                      {c.kind === "SINK" ? `${c.relation} → ${there}` : `${there} → ${c.relation ?? "mirrors"}`}
                    </span>
                    {c.error && <div class="dim">{c.error}</div>}
                    {c.slot_bytes !== null && (
                      <div>
                        <Status tone={c.slot_bytes > (c.slot_limit ?? 0) ? "warn" : "off"}>
                          PostgreSQL keeps {f.bytes(c.slot_bytes)} of WAL
                        </Status>
                      </div>
                    )}
                    {c.held_bytes !== null && <Held bytes={c.held_bytes} limit={c.held_limit} />}
                    {c.held_bytes === null && holdsExpired(c) && (
                      <div>
                        <Status tone="warn">Holds expired events until it has written them</Status>
                      </div>
                    )}
                    {isOfBroker(c) && c.state === "paused" && (
                      <div class="dim">The broker keeps messages only until its queue is full.</div>
                    )}
                    {c.left_out && <div class="dim">Leaves out: {c.left_out}</div>}
                    {c.warning && !isOfTables && (
                      <div>
                        <Status tone="warn">{c.warning}</Status>
                      </div>
                    )}
                    {c.verified && (
                      <div>
                        <Status tone={tones[c.verified] ?? "warn"}>Last verification: {c.verified}</Status>
                      </div>
                    )}
                  </td>
                  <td class="right" data-name="written">
                    <Count of={c.written} />
                  </td>
                  <td class="right" data-name="refused">
                    <Count of={c.refused} />
                    {c.dead_letters > 0 && (
                      <div>
                        <Status tone="warn">
                          <Count of={c.dead_letters} /> kept
                        </Status>
                      </div>
                    )}
                  </td>
                  <td class="right" data-name="lag">
                    {isOfBroker(c) ? <span class="dim">unknown</span> : <Count of={c.lag} />}
                    {!!c.lag_ms && <span class="dim"> ({f.seconds(c.lag_ms / 1000)})</span>}
                  </td>
                  <td data-name="node">{c.node}</td>
                  <td class="connectors-actions whole">
                    {may("admin") && hasRecordFiles && (
                      <>
                        <Opener label="Load back" name={`Load back from ${c.name}`}>
                          {(close) => <LoadBackDialog sink={{ ...c, relation: c.relation!, target: c.target! }} close={close} />}
                        </Opener>{" "}
                      </>
                    )}
                    {may("operate") && (
                      <>
                        <button type="button" class="button small" aria-label={`${verb} ${c.name}`} onClick={() => toggle(verb, c)}>
                          {verb}
                        </button>{" "}
                        {verb === "Pause" && tables.some((t) => t.source === c.name && t.state === "stopped") && (
                          <>
                            <button
                              type="button"
                              class="button small"
                              aria-label={`Resume tables of ${c.name}`}
                              onClick={() => toggle("resume", c)}
                            >
                              Resume tables
                            </button>{" "}
                          </>
                        )}
                        {c.dead_letters > 0 && (
                          <>
                            <button
                              type="button"
                              class="button small"
                              aria-label={`Resend the dead letters of ${c.name}`}
                              onClick={() => toggle("resend", c)}
                            >
                              Resend
                            </button>{" "}
                          </>
                        )}
                        {c.error?.endsWith(" SKIP") && (
                          <>
                            <button
                              type="button"
                              class="button small"
                              aria-label={`Skip the row that ${c.name} waits at`}
                              onClick={() => toggle("skip", c)}
                            >
                              Skip
                            </button>{" "}
                          </>
                        )}
                        <button type="button" class="button small" aria-label={`Drop ${c.name}`} onClick={() => (dropping.value = c)}>
                          Drop
                        </button>
                      </>
                    )}
                  </td>
                </tr>
              );
            })}
          </tbody>
        </table>
      </Wide>
      {dropped && (
        <Danger
          title={`Drop ${dropped.name}`}
          text={change("DROP", dropped)}
          name={dropped.name}
          verb="Drop"
          close={() => (dropping.value = undefined)}
          run={() => run("DROP", dropped)}
        >
          <p>
            What it has written stays.{" "}
            {isOfBroker(dropped)
              ? "The broker discards the messages that are waiting for it."
              : "Its position is lost, so a new one would start from the beginning."}
          </p>
          {holdsExpired(dropped) && <p>It holds expired events that it has not written. They are deleted.</p>}
          {dropped.held_bytes !== null && dropped.lag !== 0 && (
            <p>
              The events that it has not written can then expire: <Count of={dropped.lag} />. To lose none, wait until its lag is 0.
            </p>
          )}
          {dropped.dead_letters > 0 && (
            <p>
              Its dead letters are deleted: <Count of={dropped.dead_letters} />.
            </p>
          )}
        </Danger>
      )}
    </section>
  );
}

function Held({ bytes, limit }: { bytes: number; limit: number | null }) {
  if (bytes === 0) return <div class="dim">Lossless: events stay until they are written</div>;
  const isFull = limit !== null && bytes >= limit;
  return (
    <div>
      <Status tone={isFull ? "err" : "warn"}>
        Holds {f.bytes(bytes)} of expired events
        {limit !== null && (isFull ? ", so the stream refuses new ones" : `. At ${f.bytes(limit)}, the stream refuses new ones`)}
      </Status>
    </div>
  );
}

function Refused({ refused }: { refused: Refusal[] }) {
  return (
    <section class="panel">
      <div class="panel-head">
        <h2>Refused</h2>
        <span class="dim">the last 50 dead letters of sinks and errors of sources</span>
      </div>
      <Wide name="Refused">
        <table class="table cards connectors">
          <Head of={[`Time (${f.zoneName()})`, "Connector", "Event", "Key or file", "Why"]} />
          <tbody>
            {refused.map((r, at) => (
              <tr key={at}>
                <td>
                  <Time at={r.time} short />
                </td>
                <td>{r.name}</td>
                <td class="num">{r.partition !== null && `${r.partition}:${r.offset}`}</td>
                <td>{r.key}</td>
                <td class="connectors-text whole">
                  {r.error}
                  {r.data && (
                    <div class="dim">
                      <code>{r.data}</code>
                    </div>
                  )}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </Wide>
    </section>
  );
}

function ConnectionRow({ of, reload }: { of: Connection; reload: () => void }) {
  const result = useSignal<{ tone: Tone; words: string } | undefined>(undefined);
  const test = async () => {
    result.value = { tone: "off", words: "Testing" };
    try {
      const answer = await text(`/v1/connections/${encodeURIComponent(of.name)}/test`, {
        method: "POST",
        body: "",
        type: "application/json",
        isRead: true,
      });
      result.value = { tone: "ok", words: `Works: ${(parse(answer) as unknown as { found: string }).found}` };
    } catch (e) {
      result.value = { tone: "err", words: why(e) };
    }
    say(result.value.words);
  };
  const remove = async () => {
    await text(`/v1/connections/${encodeURIComponent(of.name)}`, { method: "DELETE" });
    reload();
  };
  const isRequested = maySetConnections() && of.origin === "request";
  const again = of.state === "missing" ? "Enter again" : "Replace";
  return (
    <tr>
      <td>{of.name}</td>
      <td>{of.kind}</td>
      <td class="whole">
        <code>{of.address}</code>
      </td>
      <td class="connectors-text whole">
        {may("operate") && (
          <button type="button" class="button small" aria-label={`Test ${of.name}`} onClick={() => void test()}>
            Test
          </button>
        )}{" "}
        {isRequested && (
          <Opener label={again} name={`${again}: ${of.name}`}>
            {(close) => <ConnectionDialog replaced={of} done={reload} close={close} />}
          </Opener>
        )}{" "}
        {(isRequested || (maySetConnections() && of.state === "clash")) && (
          <Opener label="Remove" name={`Remove ${of.name}`}>
            {(close) => (
              <Danger title={`Remove ${of.name}`} text={`weir connection unset ${of.name}`} verb="Remove" run={remove} close={close}>
                <p>All nodes delete what was entered for it. A connection of this name in the settings stays.</p>
              </Danger>
            )}
          </Opener>
        )}{" "}
        {of.problem && (
          <Status tone="err">
            {of.state}: {of.problem}
          </Status>
        )}{" "}
        {result.value && <Status tone={result.value.tone}>{result.value.words}</Status>}
      </td>
    </tr>
  );
}
