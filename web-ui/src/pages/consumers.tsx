// The consumer groups of the Kafka port: how far each is behind, who reads which partition, and a way to move offsets.
// Below them, the transactions that are open.
import { useSignal } from "@preact/signals";
import * as f from "../base/format.ts";
import { Link, streamPath } from "../base/router.tsx";
import { say } from "../base/say.ts";
import { get, quote, rows, text, useResource } from "../server/api.ts";
import { type Conditions, useConditions } from "../server/conditions.ts";
import { may } from "../server/me.ts";
import { Onward } from "../ui/action.ts";
import { Choice } from "../ui/choice.tsx";
import { cliOf, CopyAs, curlOf, shell } from "../ui/copy.tsx";
import { Danger } from "../ui/danger.tsx";
import type { PageProps } from "../ui/pages.ts";
import { Empty, Shown, UnlessLimited } from "../ui/states.tsx";
import { Count, Head, right, Status, Tile, Wide } from "../ui/values.tsx";

interface Lag {
  lag: number | null;
  lag_ms: number | null;
  missed: number;
  skipped: number;
}
interface Group extends Lag {
  name: string;
  state: "Empty" | "Stable" | "Reconciling";
  type: "classic" | "consumer";
  generation: number;
  members: number;
  protocol: string | null;
  streams: string[];
}
interface Details extends Group {
  consumers: { member: string; instance_id: string | null; client_id: string; host: string; epoch: number | null }[];
  offsets: (Lag & { stream: string; partition: number; committed: number | null; end_offset: number; member: string | null })[];
}
interface Transaction {
  id: string;
  state: string;
  age_ms: number;
  records: number;
  bytes: number;
}

const everyMs = 3_000;
const transactionsSql =
  "SELECT transactional_id AS id, min(state) AS state, max(age_ms) AS age_ms, sum(records) AS records, " +
  "sum(bytes) AS bytes FROM sys.transactions GROUP BY 1 ORDER BY 3 DESC LIMIT 100";
const apiPath = (name: string) => `/v1/groups/${encodeURIComponent(name)}`;
const age = ({ lag_ms }: Lag) => (lag_ms === null ? "–" : lag_ms === 0 ? "0 s" : f.seconds(lag_ms / 1000));
const starts = [
  ["beginning", "Beginning"],
  ["1d", "A day ago"],
  ["1h", "An hour ago"],
  ["end", "End"],
  ["skipped", "Skipped events"],
] as const;

export default function Consumers({ rest }: PageProps) {
  return rest[0] === undefined ? <Groups /> : <OneGroup key={rest[0]} name={rest[0]} />;
}

// Only the server's conditions make it a warning, and it is green only while they are known.
function State({ of, conditions }: { of: Group; conditions: Conditions }) {
  const faults = conditions.error.value ? undefined : conditions.data.value?.faults;
  const fault = faults?.find((one) => one.subject_kind === "group" && one.subject === of.name);
  const state = of.state === "Reconciling" ? "rebalancing" : of.members > 0 ? "reading" : of.lag ? "stopped, behind" : "stopped";
  if (fault) return <Status tone="warn">{`${state}: ${fault.about!.replace(/^A consumer group /, "")}`}</Status>;
  return <Status tone={faults && state === "reading" ? "ok" : "off"}>{state}</Status>;
}

function Groups() {
  const list = useResource((signal) => get<{ groups: Group[] }>("/v1/groups", { signal }), everyMs);
  const conditions = useConditions();
  return (
    <>
      <div class="page-head">
        <h1>Consumer groups</h1>
        <span class="spring" />
        <CopyAs forms={() => ({ curl: curlOf("/v1/groups"), cli: cliOf("group ls"), sql: "SELECT * FROM sys.groups" })} />
      </div>
      <Shown of={list} what="The list of groups">
        {({ groups }) =>
          groups.length > 0 ? (
            <GroupTable groups={groups} conditions={conditions} />
          ) : (
            <UnlessLimited what="the groups that read other streams">
              <NoGroup />
            </UnlessLimited>
          )
        }
      </Shown>
      <Transactions conditions={conditions} />
    </>
  );
}

function NoGroup() {
  // Undefined for a key that may not read the settings.
  const listen = useResource((signal) => rows<{ value: string }>("SELECT value FROM sys.config WHERE key = 'kafka.listen'", { signal }))
    .data.value?.[0]?.value;
  const port = /:(\d+)$/.exec(listen ?? "")?.[1];
  return (
    <Empty title="No consumer group yet" icon="consumers">
      <p>
        Any Kafka client can read the streams.{" "}
        {listen === undefined ? (
          "For example:"
        ) : !port ? (
          <>
            Start the server with <code>--kafka 127.0.0.1:9092</code>, then try:
          </>
        ) : port === "0" ? (
          "The Kafka port is on. The server chose its number, and printed it when it started."
        ) : (
          "The Kafka port is on. Try:"
        )}
      </p>
      {port !== "0" && (
        <pre class="wrap-text">
          kcat -b {location.hostname}:{port ?? 9092} -G my-group STREAM
        </pre>
      )}
      <Link to="/manual/kafka" class="button primary">
        Read about the Kafka port
      </Link>
    </Empty>
  );
}

function Transactions({ conditions }: { conditions: Conditions }) {
  const isOld = (id: string) => conditions.data.value?.faults.some((fault) => fault.name === "sys.transaction_open" && fault.object === id);
  const open = useResource((signal) => rows<Transaction>(transactionsSql, { signal }), everyMs).data.value;
  return !open?.length ? null : (
    <section class="panel">
      <div class="panel-head">
        <h2>Open transactions</h2>
        <span class="dim">the oldest 100; their records cannot be read until the commit</span>
      </div>
      <Wide name="Open transactions">
        <table class="table cards">
          <Head of={["Transactional id", "State", right("Age"), right("Records"), right("Size")]} />
          <tbody>
            {open.map((t) => (
              <tr key={t.id}>
                <td class="whole">{t.id}</td>
                <td>
                  <Status tone={isOld(t.id) ? "warn" : "off"}>{t.state}</Status>
                </td>
                <td class="right num" data-name="age">
                  {f.seconds(t.age_ms / 1000)}
                </td>
                <td class="right" data-name="records">
                  <Count of={t.records} />
                </td>
                <td class="right num" data-name="size">
                  {f.bytes(t.bytes)}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </Wide>
    </section>
  );
}

function GroupTable({ groups, conditions }: { groups: Group[]; conditions: Conditions }) {
  return (
    <section class="panel">
      <Wide name="Consumer groups">
        <table class="table cards">
          <Head of={["Group", "State", "Protocol", right("Members"), right("Lag (events)"), right("Lag (time)"), "Streams"]} />
          <tbody>
            {groups.map((g) => (
              <tr key={g.name}>
                <td class="whole">
                  <Link class="name" to={`/consumers/${encodeURIComponent(g.name)}`}>
                    {g.name}
                  </Link>
                </td>
                <td>
                  <State of={g} conditions={conditions} />
                </td>
                <td data-name="protocol">{g.type}</td>
                <td class="right num" data-name="members">
                  {g.members}
                </td>
                <td class="right" data-name="lag (events)">
                  <Count of={g.lag} />
                </td>
                <td class="right num" data-name="lag (time)">
                  {age(g)}
                </td>
                <td class="whole" data-name="streams">
                  {g.streams.slice(0, 5).join(", ")}
                  {g.streams.length > 5 && <span class="dim"> and {g.streams.length - 5} more</span>}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </Wide>
    </section>
  );
}

function OneGroup({ name }: { name: string }) {
  const group = useResource((signal) => get<Details>(apiPath(name), { signal }), everyMs);
  const dialog = useSignal<"" | "reset" | "delete">("");
  const to = useSignal<(typeof starts)[number][0]>("beginning");
  const offered = starts.filter(([start]) => start !== "skipped" || group.data.value?.skipped);
  const close = () => (dialog.value = "");
  const reset = async () => {
    await text(`${apiPath(name)}/reset?to=${to.value}`, { method: "POST" });
    say(`Moved the offsets of ${name}`);
    group.reload();
  };
  const remove = async () => {
    await text(apiPath(name), { method: "DELETE" });
    say(`Deleted ${name}`);
    return new Onward("/consumers");
  };
  const sql = `SELECT * FROM sys.group_offsets WHERE group_name = ${quote(name)}`;
  return (
    <>
      <div class="page-head">
        <h1>{name}</h1>
        <span class="spring" />
        <CopyAs forms={() => ({ curl: curlOf(apiPath(name)), cli: cliOf(`group info ${shell(name)}`), sql })} />
        {may("write") && (
          <button type="button" class="button quiet" onClick={() => (dialog.value = "delete")}>
            Delete
          </button>
        )}
        {may("write") && (
          <button type="button" class="button primary" onClick={() => (dialog.value = "reset")}>
            Reset offsets
          </button>
        )}
      </div>
      <Shown of={group} what="The group">
        {(g) => <GroupDetails group={g} />}
      </Shown>
      {dialog.value === "reset" && (
        <Danger title="Reset offsets" text={`weir group reset ${shell(name)} --to ${to.value}`} verb="Reset" close={close} run={reset}>
          <Choice name="Continue from" of={offered} now={to.value} set={(v) => (to.value = v)} />
          <p>Stop the group's consumers first. When they start again, they read from there.</p>
        </Danger>
      )}
      {dialog.value === "delete" && (
        <Danger title="Delete the group" text={`weir group rm ${shell(name)}`} name={name} verb="Delete" close={close} run={remove}>
          <p>Its offsets are lost. Stop its consumers first.</p>
        </Danger>
      )}
    </>
  );
}

function GroupDetails({ group }: { group: Details }) {
  const conditions = useConditions();
  const members = new Map(group.consumers.map((c) => [c.member, `${c.instance_id ?? c.client_id} (${c.host})`]));
  const losses = (["missed", "skipped"] as const).filter((name) => group[name] > 0);
  return (
    <>
      <div class="tiles">
        <Tile name="Lag (events)" value={f.count(group.lag)} note="stored after the committed offsets" />
        <Tile name="Lag (time)" value={age(group)} note="since the oldest of those arrived" />
        {group.missed > 0 && <Tile name="Missed" value={f.count(group.missed)} note="removed before the group read them" />}
        {group.skipped > 0 && <Tile name="Skipped" value={f.count(group.skipped)} note="still stored: reset the offsets to read them" />}
        <Tile
          name="Members"
          value={String(group.members)}
          note={`${group.type === "consumer" ? "consumer protocol, epoch" : "generation"} ${group.generation}${group.protocol ? `, ${group.protocol}` : ""}`}
        />
      </div>
      <section class="panel">
        <div class="panel-head">
          <h2>Partitions</h2>
          <State of={group} conditions={conditions} />
        </div>
        {group.offsets.length === 0 ? (
          <p class="dim pad">The group has no offsets and no partitions.</p>
        ) : (
          <Wide name="Partitions">
            <table class="table cards">
              <Head
                of={[
                  "Stream",
                  ...["Partition", "Committed", "End", "Lag (events)", "Lag (time)"].map(right),
                  group.missed > 0 && right("Missed"),
                  group.skipped > 0 && right("Skipped"),
                  "Member",
                ]}
              />
              <tbody>
                {group.offsets.map((o) => (
                  <tr key={`${o.stream}/${o.partition}`}>
                    <td>
                      <Link class="name" to={streamPath(o.stream)}>
                        {o.stream}
                      </Link>
                    </td>
                    <td class="right num" data-name="partition">
                      {o.partition}
                    </td>
                    <td class="right num" data-name="committed">
                      {o.committed ?? "–"}
                    </td>
                    <td class="right num" data-name="end">
                      {o.end_offset}
                    </td>
                    <td class="right" data-name="lag (events)">
                      <Count of={o.lag} />
                    </td>
                    <td class="right num" data-name="lag (time)">
                      {age(o)}
                    </td>
                    {losses.map((name) => (
                      <td key={name} class="right" data-name={name}>
                        <Count of={o[name]} />
                      </td>
                    ))}
                    <td class="whole" data-name="member" title={o.member ?? undefined}>
                      {members.get(o.member ?? "") ?? "–"}
                    </td>
                  </tr>
                ))}
              </tbody>
            </table>
          </Wide>
        )}
      </section>
      {group.consumers.length > 0 && <Members group={group} />}
    </>
  );
}

function Members({ group }: { group: Details }) {
  const held = new Map<string | null, number>();
  for (const { member } of group.offsets) held.set(member, (held.get(member) ?? 0) + 1);
  const hasEpochs = group.type === "consumer";
  return (
    <section class="panel">
      <div class="panel-head">
        <h2>Members</h2>
        {hasEpochs && <span class="dim">a member gets the group's epoch once it has given up the partitions that move</span>}
      </div>
      <Wide name="Members">
        <table class="table cards">
          <Head of={["Member", "Host", right("Partitions"), hasEpochs && right("Epoch")]} />
          <tbody>
            {group.consumers.map((c) => (
              <tr key={c.member}>
                <td class="whole" title={c.member}>
                  {c.instance_id ?? c.client_id}
                </td>
                <td data-name="host">{c.host}</td>
                <td class="right num" data-name="partitions">
                  {held.get(c.member) ?? 0}
                </td>
                {hasEpochs && (
                  <td class="right num" data-name="epoch">
                    {c.epoch}
                  </td>
                )}
              </tr>
            ))}
          </tbody>
        </table>
      </Wide>
    </section>
  );
}
