// One event: when it came, where it stands, its key and headers, and its bytes as they were sent.
import { useEffect, useRef } from "preact/hooks";
import { parse } from "../base/json.ts";
import { Link, path as address, streamPath } from "../base/router.tsx";
import { charsMost, membersMost, membersOf, tokenAt } from "../events/fields.ts";
import type { ListEvent } from "../events/stored.ts";
import { WhyButton } from "../pipeline/why.tsx";
import { ask, ident, Problem, quote, sql, useResource } from "../server/api.ts";
import { cliOf, CopyAs, curlOf, shell } from "../ui/copy.tsx";
import { Icon } from "../ui/icons.tsx";
import { Marked } from "../ui/marked.tsx";
import { type Data, Payload, type Pick, preview } from "../ui/payload.tsx";
import { Shown } from "../ui/states.tsx";
import { Time } from "../ui/values.tsx";
import { LogLine } from "./log-line.tsx";

interface Opened {
  data: Data;
  size?: number; // bytes, where `data` may be the beginning only
  append_time: string | null;
  cursor?: string;
}

const load = (path: string, most: number | undefined, signal?: AbortSignal): Promise<Opened> =>
  ask(path + (most === undefined ? "" : `&bytes=${most}`), { signal }, async (answer) => ({
    data: new Uint8Array(await answer.arrayBuffer()),
    size: Number(answer.headers.get("Weir-Event-Bytes")),
    append_time: answer.headers.get("Weir-Append-Time"),
  }));

const ReadFrom = ({ stream, from }: { stream: string; from: string }) => (
  <Link to={`${streamPath(stream)}?from=${encodeURIComponent(from)}`}>Read from here</Link>
);

function TraceLink({ data }: { data: Data }) {
  const id = /^"([\da-f]{32})"$/.exec(tokenAt(typeof data === "string" ? data : new TextDecoder().decode(data), "$.trace_id") ?? "")?.[1];
  return !id || address.value.startsWith("/traces") ? null : (
    <div>
      <dt>Trace</dt>
      <dd class="mono">
        <Link to={`/traces/${id}`}>{id}</Link>
      </dd>
    </div>
  );
}

type Header = [name: string, value: string | null, encoding?: string];

interface Envelope {
  key?: Header;
  headers: Header[];
  isTombstone: boolean;
}

async function loadEnvelope(from: string, signal: AbortSignal): Promise<Envelope> {
  const [key, keyType, headers, valueType] =
    (await sql(`SELECT _key, typeof(_key), CAST(_headers AS TEXT), typeof(_value) ${from}`, { signal })).rows[0] ?? [];
  return {
    key: typeof key === "string" ? ["Key", key, keyType === "blob" ? "base64" : undefined] : undefined,
    headers: parse(String(headers ?? "[]")) as Header[],
    isTombstone: valueType === "null",
  };
}

function KeyAndHeaders({ of: { key, headers }, hits, onFilter }: { of: Envelope } & Partial<Props>) {
  const line = (one: Header, i: number) => {
    const [name, value, encoding] = one;
    const read = one === key ? "_key" : `header_value(_headers, ${quote(name)})`;
    // SQL reads the last header of a name.
    const isReadable = value && !encoding && (one === key || headers.findLast(([other]) => other === name) === one);
    const text = value ? <Marked text={value} hits={hits} /> : <span class="dim">{value === null ? "null" : "empty"}</span>;
    return (
      <div key={i}>
        <dt>
          {one === key ? (
            name
          ) : (
            <>
              Header <code>{name}</code>
            </>
          )}
        </dt>
        <dd class="mono">
          {onFilter && isReadable ? (
            <button type="button" class="pick" title="Only events with this value" onClick={() => onFilter(`${read} = ${quote(value)}`)}>
              {text}
            </button>
          ) : (
            text
          )}
          {encoding && <span class="dim"> ({encoding})</span>}
        </dd>
      </div>
    );
  };
  const all = key ? [key, ...headers] : headers;
  return all.length > 0 ? <dl class="envelope">{all.map(line)}</dl> : null;
}

interface Props {
  stream: string;
  sqlName?: string; // under which SQL reads the events, if that is not `stream`
  id: string; // partition/offset
  known?: ListEvent;
  hits?: RegExp; // to highlight
  messagePath?: string; // of a log
  isInList?: boolean; // it unfolds below its row, which is its heading
  onClose: () => void;
  onPick?: (pick: Pick) => void;
  onFilter?: (condition: string) => void;
  onAround?: () => void;
}

// `known`: of the list, which has it already if it came live. Of a large one only the beginning is asked for all the same: to count the bytes
// of 9 MB of text takes longer than that.
export function EventPanel({
  stream,
  sqlName = stream,
  id,
  known,
  hits,
  messagePath,
  isInList,
  onClose,
  onPick,
  onFilter,
  onAround,
}: Props) {
  const [partition, offset] = id.split("/") as [string, string];
  const path = `/v1/streams/${encodeURIComponent(stream)}/event?partition=${partition}&offset=${offset}`;
  const from = `FROM ${ident(sqlName)} WHERE _partition = ${partition} AND _offset = ${offset}`;
  const statement = `SELECT *, _append_time ${from}`;
  const isPlace = /^\d+\/\d+$/.test(id);
  const envelope = useResource((signal) => (isPlace ? loadEnvelope(from, signal) : undefined));
  const found = useResource<Opened>(async (s) => {
    if (known?.cursor && known.value.length <= preview) return { data: known.value, append_time: known.append_time, cursor: known.cursor };
    if (!isPlace) throw new Problem(404, "not_found", `${id} is no partition and offset`);
    return { ...(await load(path, preview, s)), cursor: known?.cursor };
  });
  const panel = useRef<HTMLElement>(null);
  useEffect(() => void (isInList || panel.current?.scrollIntoView({ block: "nearest" })), []);
  const pretty = (json: string) => {
    const members = messagePath && json.length <= charsMost ? membersOf(json) : undefined;
    return (
      members?.has(messagePath!) &&
      members.size < membersMost && <LogLine members={members} messagePath={messagePath!} hits={hits} onPick={onPick} />
    );
  };
  return (
    <aside class={isInList ? "event unfolded" : "panel event"} ref={panel} aria-label={`Event ${partition}:${offset}`}>
      <div class="panel-head">
        <h2 class={isInList ? "offscreen" : undefined}>Event</h2>
        <span class="spring" />
        {isPlace && <WhyButton stream={stream} place={{ partition, offset }} />}
        {onAround && (
          <button type="button" class="button small" onClick={onAround}>
            Lines around it
          </button>
        )}
        <CopyAs
          forms={() => ({ curl: curlOf(path), cli: cliOf(`stream event ${shell(stream)} ${partition}:${offset}`), sql: statement })}
        />
        <button type="button" class="button quiet square" onClick={onClose} aria-label="Close the event">
          <Icon name="cross" />
        </button>
      </div>
      <Shown of={found} what="The event">
        {(e) => (
          <>
            {envelope.data.value?.isTombstone ? (
              <p class="pad">
                <b>Tombstone.</b> This record has no value. In a compacted topic, it deletes its key.
              </p>
            ) : (
              <Payload
                data={e.data}
                size={e.size}
                whole={() => load(path, undefined).then((w) => w.data)}
                name={`${stream}-${partition}-${offset}.json`}
                hits={hits}
                onPick={onPick}
                pretty={pretty}
              />
            )}
            {envelope.data.value && <KeyAndHeaders of={envelope.data.value} hits={hits} onFilter={onFilter} />}
            {envelope.error.value && <p class="pad warn-text">The key and the headers could not be read: {envelope.error.value.detail}</p>}
            <dl class="event-facts">
              <div>
                <dt>Arrived</dt>
                <dd>
                  {e.append_time ? <Time at={e.append_time} /> : <span class="dim">no longer known</span>}
                  {!e.cursor && e.append_time && (
                    <>
                      {" "}
                      <ReadFrom stream={stream} from={e.append_time} />
                    </>
                  )}
                </dd>
              </div>
              <div>
                <dt>Partition</dt>
                <dd>{partition}</dd>
              </div>
              <div>
                <dt>Offset</dt>
                <dd>{offset}</dd>
              </div>
              {e.cursor && (
                <div>
                  <dt>Cursor</dt>
                  <dd class="mono">
                    {e.cursor} <ReadFrom stream={stream} from={e.cursor} />
                  </dd>
                </div>
              )}
              <TraceLink data={e.data} />
            </dl>
          </>
        )}
      </Shown>
    </aside>
  );
}
