// The nodes: who leads, who lags or is away, what another failure would do, and why leaders changed.
import * as f from "../base/format.ts";
import { Link } from "../base/router.tsx";
import { type Resource, rows, useResource, whyNotReady } from "../server/api.ts";
import { type Cluster, type ClusterNode, loadCluster, trouble } from "../server/cluster.ts";
import { type History, loadHistory, now, usePresent } from "../server/history.ts";
import { about, serverNow } from "../server/views.ts";
import { Chart } from "../ui/chart.tsx";
import { cliOf, CopyAs, curlOf } from "../ui/copy.tsx";
import { Shown } from "../ui/states.tsx";
import { Count, Head, Meter, right, Says, Status, Time, Wide } from "../ui/values.tsx";

interface Looked extends Cluster {
  notReady: string; // "" or why
}
// What needs SQL. It is asked apart, because a node without a majority answers queries slowly or not at all.
interface Details {
  started: Map<string, string>;
  config: Map<string, string>;
}

// A row of sys.archive. Only an admin gets any.
interface Archive {
  shard: number;
  history: string | null;
  state: keyof typeof archiveTones;
  lag_ms: number | null;
  error: string | null;
}

const archiveTones = { off: "warn", starting: "warn", running: "ok", retrying: "err", held: "warn" } as const;
const archiveSql = "SELECT shard, history, state, lag_ms, error FROM sys.archive ORDER BY shard";
const undosSql =
  "SELECT replace(name, '.set-aside-by-undo', '') AS name, max(updated_at) AS updated_at FROM sys.undos WHERE state IN ('filling', 'appending') GROUP BY 1 ORDER BY 1";
const nodesSql = "SELECT name, address, role, version, started_at FROM sys.nodes ORDER BY name";
const settings = ["storage.wal_bytes", "limits.memory", "node.data_dir"];
const configSql = `SELECT key, value FROM sys.config WHERE key IN (${settings.map((s) => `'${s}'`).join(", ")})`;
const series = ["wal_bytes_in_use", "flush_seconds_p99", "apply_lag_entries", "memory_bytes", "disk_free_bytes", "cpu_cores"];

async function look(abort: AbortSignal): Promise<Looked> {
  const [cluster, notReady] = await Promise.all([loadCluster(abort), whyNotReady(abort)]);
  return { ...cluster, notReady };
}

async function loadDetails(abort: AbortSignal): Promise<Details> {
  const [nodes, config] = await Promise.all([
    rows<{ name: string; started_at: string }>(nodesSql, { signal: abort }),
    rows<{ key: string; value: string }>(configSql, { signal: abort }),
  ]);
  return { started: new Map(nodes.map((n) => [n.name, n.started_at])), config: new Map(config.map((c) => [c.key, c.value])) };
}

export default function ClusterPage() {
  usePresent();
  const data = useResource(look, (d) => ((d?.nodes.length ?? 1) > 1 ? 1_000 : 3_000));
  const details = useResource(loadDetails, 5_000).data.value;
  const archives = useResource((signal) => rows<Archive>(archiveSql, { signal }), 3_000).data.value ?? [];
  const history = useResource((s) => loadHistory("1h", series, s), 10_000);
  return (
    <>
      <div class="page-head">
        <h1>Cluster</h1>
        <span class="spring" />
        <CopyAs forms={() => ({ curl: curlOf("/v1/cluster"), cli: cliOf("status"), sql: nodesSql })} />
      </div>
      <Shown of={data} what="The cluster">
        {(d) => {
          const many = d.nodes.length > 1,
            sharded = d.shards.length > 1;
          const own = d.nodes.find((n) => n.name === d.node) ?? d.nodes[0];
          return (
            <>
              <Headline d={d} isStale={data.error.value !== undefined} />
              <Changes d={d} />
              <Holds archives={archives} />
              {sharded && <Shards d={d} />}
              {many &&
                d.shards.map(({ shard }) => (
                  <div class="nodes" key={shard}>
                    {d.nodes
                      .filter((n) => n.shard === shard)
                      .map((n) => (
                        <Member key={n.name} n={n} isOwn={n === own} sharded={sharded} started={details?.started.get(n.name)} />
                      ))}
                  </div>
                ))}
              {many && <Elections d={d} />}
              {own && <OwnNode n={own} isAlone={!many} details={details} past={history.data.value} />}
              {!sharded && <Shards d={d} />}
              <Archives archives={archives} />
              <Past history={history} />
              {!many && <Three />}
            </>
          );
        }}
      </Shown>
    </>
  );
}

function Headline({ d, isStale }: { d: Looked; isStale: boolean }) {
  const one = d.nodes.length === 1;
  const wrong = trouble(d);
  if (isStale)
    return (
      <Says tone="warn" head="This node is not responding.">
        {one ? "" : "The others may be working: open the page at one of their addresses."}
      </Says>
    );
  if (wrong) return <Says {...wrong}>{d.outlook}</Says>;
  if (one && d.nodes[0]?.damage)
    return (
      <Says tone="err" head="This node has damaged files.">
        {d.nodes[0].damage}.
      </Says>
    );
  return (
    <Says
      tone={d.notReady ? "err" : "ok"}
      head={d.notReady ? `Not ready: ${d.notReady}.` : one ? "One node, ready." : `All ${d.nodes.length} nodes are up.`}
    >
      {one ? "Every acknowledged event is synced to this node's disk. There is no copy on another machine." : d.outlook}
    </Says>
  );
}

function Changes({ d }: { d: Looked }) {
  const changing = d.nodes.filter((n) => n.change).map((n) => `${n.name} is ${n.change}`);
  return (
    <>
      {changing.length > 0 && (
        <Says tone="warn" head={`${changing.join(", ")}.`}>
          The change continues by itself, also after a restart. Keep all machines running until it has finished.
        </Says>
      )}
      {d.waiting?.map((name) => (
        <Says key={name} tone="ok" head={`${name} is waiting to join.`}>
          Run <code>weir node add {name}</code> for a replica, with <code>--vote</code> for a voter. Three waiting nodes can also{" "}
          <Link to="/manual/scaling">become a shard</Link>.
        </Says>
      ))}
    </>
  );
}

function Holds({ archives }: { archives: Archive[] }) {
  return (
    <>
      {archives
        .filter((a) => a.state === "held")
        .map(({ shard }) => (
          <Says key={shard} tone="warn" head={`${archives.length > 1 ? `Shard ${shard}` : "This copy"} was restored, and is on hold.`}>
            It takes no events, and runs no source, sink or alert. Check the data, then run <code>weir archive resume</code>.
          </Says>
        ))}
    </>
  );
}

function Archives({ archives }: { archives: Archive[] }) {
  if (archives.length === 0) return null;
  return (
    <section class="panel" aria-label="Archive">
      <div class="panel-head">
        <h2>Archive</h2>
        <span class="dim">the continuous backup</span>
      </div>
      {archives.every((a) => a.state === "off" && a.error === null) ? (
        <p class="dim pad">
          It is off. <Link to="/manual/archive">Switch it on</Link> to be able to undo a DROP, or to survive the loss of all machines.
        </p>
      ) : (
        <table class="table cards">
          <Head of={["Shard", "State", "Lag", "History", "Error"]} />
          <tbody>
            {archives.map((a) => (
              <tr key={a.shard}>
                <td class="num" data-name="shard">
                  {a.shard}
                </td>
                <td>
                  <Status tone={archiveTones[a.state]}>{a.state}</Status>
                </td>
                <td class="num" data-name="lag">
                  {a.lag_ms === null ? "–" : f.seconds(a.lag_ms / 1000)}
                </td>
                <td data-name="history">{a.history ?? "–"}</td>
                <td class="whole">{a.error}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      <Undos isArchived={archives.some((a) => a.state !== "off")} />
    </section>
  );
}

function Undos({ isArchived }: { isArchived: boolean }) {
  const unfinished = useResource((signal) => rows<{ name: string; updated_at: string }>(undosSql, { signal }), 3_000).data.value ?? [];
  return (
    <>
      {unfinished.map(({ name, updated_at }) => (
        <p class="pad" key={name}>
          <Status tone="warn">The undo of {name} has not finished.</Status> Its last step was at <Time at={updated_at} />. If the command
          was interrupted, run it again, or add <code>--cancel</code>.
        </p>
      ))}
      {isArchived && (
        <p class="dim pad">
          To <Link to="/manual/undo">undo a DROP or a DELETE</Link>, run <code>weir archive undo CONNECTION --object NAME</code>.
        </p>
      )}
    </>
  );
}

const tones = { leader: "ok", follower: "ok", replica: "ok", copying: "warn", away: "err" } as const;

function Member({ n, isOwn, sharded, started }: { n: ClusterNode; isOwn: boolean; sharded: boolean; started: string | undefined }) {
  const since = f.millis(started);
  return (
    <section class={`panel member ${n.role}`} aria-label={`Node ${n.name}`}>
      <div class="panel-head">
        <h2>{n.name}</h2>
        <Status tone={tones[n.role]}>
          {n.role}
          {n.change && `, ${n.change}`}
        </Status>
        <span class="spring" />
        {isOwn && <span class="dim">serves this page</span>}
      </div>
      <dl class="told">
        {sharded && (
          <>
            <dt>Shard</dt>
            <dd class="num">{n.shard}</dd>
          </>
        )}
        <dt>Lag</dt>
        <dd class="num">
          {n.lag_entries >= 0 ? f.full(n.lag_entries, "entries") : "unknown"}
          {n.lag_entries > 0 && n.lag_ms >= 0 && `, ${f.seconds(n.lag_ms / 1000)}`}
        </dd>
        {n.role === "away" ? (
          <>
            <dt>Last contact</dt>
            <dd class="num">{n.last_contact_ms >= 0 ? `${about(n.last_contact_ms)} ago` : "none yet"}</dd>
          </>
        ) : (
          <>
            <dt>Uptime</dt>
            <dd class="num">{since ? about(serverNow() - since) : "–"}</dd>
          </>
        )}
        <dt>Address</dt>
        <dd>{n.address || "unknown"}</dd>
        <dt>Version</dt>
        <dd>{n.version ? `weir ${n.version}` : "unknown"}</dd>
        {n.role !== "away" && <LastScrub n={n} />}
        {n.problem && (
          <>
            <dt>Problem</dt>
            <dd>{n.problem}</dd>
          </>
        )}
        {n.damage && (
          <>
            <dt>Damage</dt>
            <dd>{n.damage}</dd>
          </>
        )}
        {n.warning && (
          <>
            <dt>Warning</dt>
            <dd>{n.warning}</dd>
          </>
        )}
        {n.role === "away" && !n.change && (
          <>
            <dt>What to do</dt>
            <dd>
              Start it again, and it catches up by itself. If its data is lost, run <code>weir node replace {n.name}</code>.
            </dd>
          </>
        )}
      </dl>
    </section>
  );
}

function Elections({ d }: { d: Looked }) {
  if (d.elections.length === 0) return null;
  return (
    <section class="panel">
      <div class="panel-head">
        <h2>Elections</h2>
        <span class="dim">seen by {d.node} since it started, newest first</span>
      </div>
      <table class="table cards elections">
        <Head of={["Time", "New leader", "Term", "Reason"]} />
        <tbody>
          {d.elections.map((e) => (
            <tr key={`${e.term} ${e.leader}`}>
              <td class="whole">
                <Time at={e.time} />
              </td>
              <td data-name="leader">{e.leader}</td>
              <td class="num" data-name="term">
                {f.full(e.term)}
              </td>
              <td class="whole">{e.reason}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

function LastScrub({ n }: { n: ClusterNode }) {
  return (
    <>
      <dt>Last scrub</dt>
      <dd class="num">
        {n.scrubbing ? "running" : n.scrubbed_at ? `${about(Math.max(0, serverNow() - Date.parse(n.scrubbed_at)))} ago` : "none yet"}
      </dd>
    </>
  );
}

// The node that serves this page: only it reports its resources.
function OwnNode({
  n,
  isAlone,
  details,
  past,
}: {
  n: ClusterNode;
  isAlone: boolean;
  details: Details | undefined;
  past: History | undefined;
}) {
  const started = f.millis(details?.started.get(n.name));
  const log = now("wal_bytes_in_use", past),
    memory = now("memory_bytes", past),
    free = now("disk_free_bytes", past),
    cores = now("cpu_cores", past);
  const setting = (key: string) => details?.config.get(key) ?? "–";
  const due = f.sizeBytes(setting("storage.wal_bytes"));
  return (
    <section class="panel" aria-label={isAlone ? `Node ${n.name}` : `Resources of ${n.name}`}>
      <div class="panel-head">
        <h2>{isAlone ? n.name : `Resources of ${n.name}`}</h2>
        {isAlone && <Status tone={tones[n.role]}>{n.role}</Status>}
        <span class="spring" />
        <span class="dim num">up {started === undefined ? "–" : about(serverNow() - started)}</span>
      </div>
      <div class="node-card">
        <dl class="told">
          <dt>Address</dt>
          <dd>{n.address}</dd>
          <dt>Version</dt>
          <dd>weir {n.version}</dd>
          <dt>Started</dt>
          <dd>
            <Time at={started} />
          </dd>
          <dt>Data</dt>
          <dd>
            <code>{setting("node.data_dir")}</code>
          </dd>
          {isAlone && <LastScrub n={n} />}
        </dl>
        <div class="meters">
          <Meter
            name="WAL size"
            value={f.bytes(log)}
            of={log !== null && due && isAlone ? log / due : undefined}
            note={
              isAlone
                ? `not yet reclaimable; a checkpoint starts above ${setting("storage.wal_bytes")}`
                : "includes the log that is kept for nodes that fall behind"
            }
            bad={isAlone && log !== null && due !== undefined && log > due}
          />
          <Meter name="Memory" value={f.bytes(memory)} note={`limit for caches and queues: ${setting("limits.memory")}`} />
          <Meter
            name="Disk free"
            value={f.bytes(free)}
            note="when the disk is full, ingest answers 503"
            bad={free !== null && free < 1024 ** 3}
          />
          <Meter name="CPU" value={f.withUnit(cores, "cores")} note="used by the server" />
        </div>
      </div>
    </section>
  );
}

function Shards({ d }: { d: Looked }) {
  const sharded = d.shards.length > 1;
  const readsOnly = !sharded && trouble(d)?.tone === "err";
  return (
    <section class="panel">
      <div class="panel-head">
        <h2>Shards</h2>
        <span class="dim">each has its own log, shared by the streams in it</span>
      </div>
      <Wide name="Shards">
        <table class="table">
          <Head
            of={[
              "Shard",
              "Leader",
              "State",
              sharded && right("Streams"),
              ...["Committed entry", "Queryable entry", "Query lag"].map(right),
            ]}
          />
          <tbody>
            {d.shards.map((s) => (
              <tr key={s.shard}>
                <td>{s.shard}</td>
                <td>{readsOnly || s.state === "unavailable" ? "none" : s.leader}</td>
                <td>
                  {sharded && s.state !== "ready" ? (
                    <Status tone={s.state === "forming" ? "warn" : "err"}>{s.state}</Status>
                  ) : !s.ready ? (
                    <Status tone="warn">recovering</Status>
                  ) : readsOnly ? (
                    <Status tone="err">reads only, possibly out of date</Status>
                  ) : s.held ? (
                    <Status tone="warn">on hold: takes no events</Status>
                  ) : (
                    <Status tone="ok">reads and writes</Status>
                  )}
                  {sharded && s.problem && <div class="dim">{s.problem}</div>}
                </td>
                {sharded && <td class="right num">{s.streams === undefined ? "–" : f.full(s.streams)}</td>}
                <td class="right num">{s.committed > 0 ? f.full(s.committed) : "–"}</td>
                <td class="right num">{s.committed > 0 ? f.full(s.visible) : "–"}</td>
                <td class="right">
                  <Count of={Math.max(0, s.committed - s.visible)} unit="entries" />
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </Wide>
    </section>
  );
}

function Past({ history }: { history: Resource<History> }) {
  return (
    <Shown of={history} what="The history">
      {(h) => (
        <div class="grid">
          {(
            [
              ["wal_bytes_in_use", "WAL size", 6],
              ["flush_seconds_p99", "Disk sync latency (p99)", 2],
              ["apply_lag_entries", "Query lag", 7],
              ["memory_bytes", "Memory", 8],
            ] as const
          ).map(([name, title, color]) => (
            <div class="panel" key={name}>
              <Chart
                title={title}
                unit={h.series.get(name)?.unit ?? ""}
                times={h.times}
                lines={[{ label: title, color, values: h.series.get(name)?.values ?? [] }]}
              />
            </div>
          ))}
        </div>
      )}
    </Shown>
  );
}

function Three() {
  return (
    <section class="panel">
      <div class="panel-head">
        <h2>Three nodes survive the loss of one</h2>
      </div>
      <p class="three dim">
        Start the same program on three machines with the same list of nodes: see <Link to="/manual/cluster">Running a cluster</Link>. To
        try it on one machine, run <code>weir demo --nodes 3</code>.
      </p>
    </section>
  );
}
