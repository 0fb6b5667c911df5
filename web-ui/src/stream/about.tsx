// What a stream is: its columns and how events fared against them; its settings; its partitions.
import type { ComponentChildren } from "preact";
import * as f from "../base/format.ts";
import { Link } from "../base/router.tsx";
import { shownStatement } from "../base/shown.ts";
import { TableEditor } from "../pipeline/edit.tsx";
import { type Resource, rows, ident, quote, useResource } from "../server/api.ts";
import { may } from "../server/me.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { Copy } from "../ui/copy.tsx";
import { Opener } from "../ui/form.tsx";
import { Failed, Shown } from "../ui/states.tsx";
import { Count, Head, right, Time, unseen, Wide } from "../ui/values.tsx";
import { ColumnDialog, RetentionDialog } from "./alter.tsx";
import { Drift, Undecoded } from "./drift.tsx";

interface Fault {
  reason: string;
  column_name: string | null;
  events: number;
  last: string;
}
export const faultsSql = (name: string) =>
  `SELECT reason, column_name, count(*) AS events, max(received_at) AS last FROM ${ident(`${name}_dead_letters`)} GROUP BY 1, 2 ORDER BY 3 DESC`;

// A table has an editor of its own, and the columns of a derived stream follow from its SELECT.
const mayAlter = ({ settings }: StreamInfo) => may("admin") && !settings.table && !settings.derived;

export function Schema({ info, declare, reload }: { info: StreamInfo; declare: ComponentChildren; reload: () => void }) {
  const faults = useResource((s) => rows<Fault>(faultsSql(info.name), { signal: s }), 10_000);
  const of = (column: string | null) => faults.data.value?.filter((x) => x.column_name === column) ?? [];
  const other = of(null);
  return (
    <>
      <section class="panel">
        <div class="panel-head">
          <h2>Columns</h2>
          <span class="dim">
            version {info.version}
            {info.settings.undeclared ? ", created by the first event: no column rejects events" : ""}
          </span>
          <span class="spring" />
          {declare}
          {may("operate") && info.settings.table && !info.settings.derived && (
            <Opener label="Edit columns">{(close) => <TableEditor info={info} done={reload} close={close} />}</Opener>
          )}
          {mayAlter(info) && <Opener label="Add column">{(close) => <ColumnDialog info={info} done={reload} close={close} />}</Opener>}
        </div>
        <Wide name="Columns">
          <table class="table cards">
            <Head of={["Column", "Type", "Read from", "Rule", "Dead letters", mayAlter(info) && unseen("Actions")]} />
            <tbody>
              {info.columns.map((c) => (
                <tr key={c.name}>
                  <td class="mono">{c.name}</td>
                  <td>
                    {c.declared ?? c.type}
                    {c.format && <span class="dim mono"> {c.format}</span>}
                  </td>
                  <td class="mono whole" data-name="from">
                    {[c.path, ...(c.further_paths ?? [])].join(" or ")}
                  </td>
                  <td class="mono whole" data-name="rule">
                    {[c.not_null && "NOT NULL", c.check && `CHECK (${c.check})`, c.default !== undefined && `DEFAULT ${c.default}`]
                      .filter(Boolean)
                      .join(" ") || <span class="dim nothing">–</span>}
                  </td>
                  <td class="whole" data-name="dead letters">
                    {of(c.name).length === 0 ? (
                      <span class="dim nothing">none</span>
                    ) : (
                      of(c.name).map((x) => <FaultLine key={x.reason} fault={x} info={info} />)
                    )}
                  </td>
                  {mayAlter(info) && (
                    <td class="right">
                      <Opener label="Edit" name={`Edit ${c.name}`}>
                        {(close) => <ColumnDialog info={info} column={c} done={reload} close={close} />}
                      </Opener>
                    </td>
                  )}
                </tr>
              ))}
            </tbody>
          </table>
        </Wide>
      </section>
      <Undecoded key={`undecoded ${info.name}`} stream={info.name} />
      <Drift key={info.name} stream={info.name} hasPayload={info.columns.some((c) => c.name === "payload" && c.path === "$")} />
      {faults.error.value && !faults.data.value && <Failed problem={faults.error.value} what="Counting dead letters" />}
      <section class="panel">
        <div class="panel-head">
          <h2>Validation</h2>
          <span class="dim">
            {f.full(info.counters.received, "events")} received, {f.full(info.counters.dead_lettered + info.counters.refused)} invalid
          </span>
        </div>
        <div class="pad">
          {faults.data.value?.length === 0 && <p class="dim">Every event was valid.</p>}
          {other.length > 0 && (
            <p>
              Dead letters not caused by a single column:{" "}
              {other.map((x) => (
                <FaultLine key={x.reason} fault={x} info={info} />
              ))}
            </p>
          )}
          {faults.data.value !== undefined && faults.data.value.length > 0 && (
            <p>
              {f.percent(info.counters.dead_lettered, info.counters.received)} of received events became dead letters:{" "}
              <Link to={`/dead-letters?stream=${encodeURIComponent(info.name)}`}>show them</Link>.
            </p>
          )}
        </div>
      </section>
    </>
  );
}

const FaultLine = ({ fault, info }: { fault: Fault; info: StreamInfo }) => (
  <span class="misfit">
    <code>{fault.reason}</code> <Count of={fault.events} unit="events" />{" "}
    <span class="dim num">
      {f.percent(Number(fault.events), info.counters.received)}, last {f.ago(f.millis(fault.last) ?? 0)}
    </span>
  </span>
);

const words: Record<string, [string, string]> = {
  partitions: ["Partitions", "how many consumers can read in parallel"],
  partition_by: ["Partitioned by", "events with the same value stay in order"],
  retain: ["Retention", "counted from arrival"],
  retain_bytes: ["Maximum size", "the oldest events are deleted first"],
  retain_min: ["Minimum retention", "older events are deleted when disk space is short"],
  event_time: ["Event time", "the column that assigns events to windows"],
  event_clock: ["Time of day", "completes the day of the event time"],
  event_zone: ["Time zone", "of that day and time"],
  delay: ["Delay", "how long to wait for out-of-order events"],
  idle_after: ["Idle after", "how long until a silent partition no longer keeps windows open"],
  max_future: ["Max future", "events dated later become dead letters"],
  clocks: ["Senders' clocks", "no event moves a watermark beyond its time of arrival"],
  dedup_key: ["Deduplicated by", "events with the same key are stored once"],
  dedup_within: ["Dedup window", "how long a key is remembered, from arrival"],
  dedup_if_identical: ["Only identical events", "events with the same key are all stored if they differ"],
  on_error: ["Invalid events", "kept as dead letters, only counted, or stored like the others"],
  cleanup_policy: ["Cleanup policy", "compact keeps only the newest event of each key"],
  masks: ["Masks", "these values are replaced before an event is stored"],
  schema: ["Schema", "the registry's subject that events must satisfy"],
  undeclared: ["Created by its first event", "instead of by CREATE STREAM"],
  derived: ["Derived", "its events come from a SELECT, or from the changes of rows"],
  table: ["Table", "its events are the changes of the rows"],
};

// The server writes the statement anew, so its masks always have this form.
const masksOf = ({ settings }: StreamInfo) => /\sMASK \(((?:'[^']*'|[^')])+)\)/.exec(settings.statement)?.[1] ?? "";

const Changes = ({ of }: { of: StreamInfo["changes"] }) => (
  <section class="panel">
    <div class="panel-head">
      <h2>Changes</h2>
    </div>
    <Wide name="Changes">
      <table class="table cards">
        <Head of={["Time", "Key", "Statement"]} />
        <tbody>
          {of
            .map((c, i) => (
              <tr key={i}>
                <td>
                  <Time at={c.time} />
                </td>
                <td data-name="key">{c.key ?? "–"}</td>
                <td class="whole">
                  <pre class="wrap-text">{shownStatement(c.statement)}</pre>
                </td>
              </tr>
            ))
            .reverse()}
        </tbody>
      </table>
    </Wide>
  </section>
);

export function Settings({ of }: { of: Resource<StreamInfo> }) {
  return (
    <Shown of={of} what="The stream">
      {(info) => (
        <>
          <section class="panel">
            <div class="panel-head">
              <h2>Settings</h2>
              <span class="dim">
                created <Time at={info.created_at} />
              </span>
              <span class="spring" />
              {may("admin") && !info.settings.table && (
                <Opener label="Change retention">{(close) => <RetentionDialog info={info} done={of.reload} close={close} />}</Opener>
              )}
            </div>
            <dl class="facts">
              {Object.entries({ ...info.settings, masks: masksOf(info) } as StreamInfo["settings"])
                .filter(([k, v]) => k !== "statement" && v !== "")
                .map(([k, v]) => (
                  <div key={k}>
                    <dt>
                      {words[k]?.[0] ?? k.replaceAll("_", " ")}
                      <small class="dim">{words[k]?.[1]}</small>
                    </dt>
                    <dd class="num">
                      {k.endsWith("_bytes")
                        ? f.bytes(v as number)
                        : Array.isArray(v)
                          ? v.join(", ")
                          : typeof v === "boolean"
                            ? v
                              ? "yes"
                              : "no"
                            : String(v)}
                    </dd>
                  </div>
                ))}
            </dl>
          </section>
          <section class="panel">
            <div class="panel-head">
              <h2>Definition</h2>
              <span class="spring" />
              <Copy text={shownStatement(info.settings.statement)} />
            </div>
            <pre class="pad wrap-text">{shownStatement(info.settings.statement)}</pre>
          </section>
          {info.changes.length > 0 && <Changes of={info.changes} />}
          <Partitions info={info} />
        </>
      )}
    </Shown>
  );
}

function Partitions({ info }: { info: StreamInfo }) {
  const isCompacted = "cleanup_policy" in info.settings;
  const statement = `SELECT partition, compacted_below FROM sys.compactions WHERE stream = ${quote(info.name)}`;
  const compactions = useResource(
    (signal) => (isCompacted ? rows<{ partition: number; compacted_below: f.Num }>(statement, { signal }) : undefined),
    10_000,
  ).data.value;
  const compactedBelow = (partition: number) => compactions?.find((c) => c.partition === partition)?.compacted_below;
  return (
    <section class="panel">
      <div class="panel-head">
        <h2>Partitions</h2>
      </div>
      <Wide name="Partitions">
        <table class="table cards">
          <Head of={["Partition", "Leader", right("First offset"), right("Next offset"), isCompacted && right("Compacted below")]} />
          <tbody>
            {info.partitions.map((p) => (
              <tr key={p.partition}>
                <td class="num" data-name="partition">
                  {p.partition}
                </td>
                <td data-name="leader">{p.leader}</td>
                <td class="right num" data-name="first offset">
                  {f.full(p.start_offset)}
                </td>
                <td class="right num" data-name="next offset">
                  {f.full(p.end_offset)}
                </td>
                {isCompacted && (
                  <td class="right num" data-name="compacted below">
                    {f.full(compactedBelow(p.partition) ?? 0)}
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
