// One trace: its spans as a waterfall, the chosen span as it was stored, and its logs.
import * as f from "../base/format.ts";
import { useKeys } from "../base/keys.ts";
import { Link, query, setQuery, streamPath } from "../base/router.tsx";
import { rows, useResource } from "../server/api.ts";
import { EventPanel } from "../stream/event.tsx";
import { CopyAs, formsOf } from "../ui/copy.tsx";
import { Empty, Shown } from "../ui/states.tsx";
import { Status, Time } from "../ui/values.tsx";
import {
  inTreeOrder,
  type Log,
  logsMost,
  logsSql,
  logsStream,
  ofTrace,
  preciseMs,
  spansMost,
  spansSql,
  spansStream,
  type TraceSpan,
  tracesPath,
} from "./spans.ts";

const everyMs = 15_000; // services send their spans one after the other
const indentMost = 12;
export const took = (ms: f.Num) => (ms === null ? "–" : f.seconds(Number(ms) / 1000));

export function Trace({ id }: { id: string }) {
  const statement = spansSql(id); // outside of the resource, which would follow each change of the address
  const found = useResource((signal) => rows<TraceSpan>(statement, { signal }), everyMs);
  useKeys([{ keys: "Escape", about: "close the span", run: () => setQuery({ span: undefined }) }]);
  const spans = found.data.value ?? [];
  const tree = inTreeOrder(spans);
  const timed = spans.filter((s) => !Number.isNaN(preciseMs(s.start)));
  const begin = Math.min(...timed.map((s) => preciseMs(s.start)));
  const length = Math.max(0, ...timed.map((s) => preciseMs(s.start) - begin + Number(s.ms)));
  const chosen = spans.find((s) => s.id !== null && s.id === query.value.get("span"));
  return (
    <>
      <div class="page-head">
        <h1>{tree[0]?.span.name ?? "Trace"}</h1>
        <span class="dim row below">
          {timed.length > 0 && (
            <>
              <b class="num">{took(length)}</b>
              <Time at={Math.floor(begin)} />
            </>
          )}
          <span class="mono">{id}</span>
        </span>
        <span class="spring" />
        <CopyAs forms={() => formsOf(statement)} />
      </div>
      <div class={`events ${chosen ? "with-event" : ""}`}>
        <div>
          <Shown of={found} what="The trace">
            {() =>
              tree.length === 0 ? (
                <Empty title="This trace has no spans" icon="search">
                  <p>They have not arrived yet, or RETAIN has removed them.</p>
                  <Link to={tracesPath()} class="button">
                    All traces
                  </Link>
                </Empty>
              ) : (
                <Waterfall tree={tree} begin={begin} length={length} chosen={chosen} />
              )
            }
          </Shown>
          <Logs id={id} begin={begin} span={chosen?.id} />
        </div>
        {chosen && <EventPanel key={chosen.place} stream={spansStream()} id={chosen.place} onClose={() => setQuery({ span: undefined })} />}
      </div>
    </>
  );
}

function Waterfall({
  tree,
  begin,
  length,
  chosen,
}: {
  tree: ReturnType<typeof inTreeOrder>;
  begin: number;
  length: number;
  chosen: TraceSpan | undefined;
}) {
  const services = [...new Set(tree.map(({ span }) => span.service))];
  const isOrphan = ({ span, depth }: (typeof tree)[0]) => depth === 0 && span.parent !== null;
  const orphans = tree.filter(isOrphan).length;
  const share = (ms: number) => `${(100 * ms) / length || 0}%`;
  return (
    <section class="panel" aria-label="Spans">
      <div class="panel-head">
        <h2>Spans</h2>
        <span class="dim">
          {tree.length === spansMost && "the first "}
          {f.full(tree.length, "spans")} of {f.full(services.length, "services")}
        </span>
        {orphans > 0 && <Status tone="warn">Incomplete: no parent for {f.full(orphans, "spans")}</Status>}
      </div>
      <ol class="waterfall">
        {tree.map(({ span, depth }) => {
          const after = preciseMs(span.start) - begin;
          return (
            <li key={span.place}>
              <button
                type="button"
                aria-pressed={span === chosen}
                onClick={() => setQuery({ span: span === chosen ? undefined : (span.id ?? undefined) })}
              >
                <span
                  class="span-name"
                  style={{ paddingLeft: `${Math.min(depth, indentMost) * 12}px` }}
                  title={`${span.service}: ${span.name}`}
                >
                  {span.failed ? <Status tone="err">failed</Status> : null} <span class="dim">{span.service}</span> {span.name}
                  {isOrphan({ span, depth }) && <span class="dim"> (parent missing)</span>}
                </span>{" "}
                <span
                  class="span-line"
                  role="img"
                  aria-label={`level ${depth + 1}, starts after ${took(after)}`}
                  title={`starts after ${took(after)}`}
                >
                  <i
                    style={{
                      left: share(after),
                      width: share(Number(span.ms)),
                      background: `var(--${span.failed ? "err" : `s${[1, 3, 4, 6, 2, 8, 7][services.indexOf(span.service) % 7]}`})`,
                    }}
                  />
                </span>{" "}
                <span class="num right">{took(span.ms)}</span>
              </button>
            </li>
          );
        })}
      </ol>
    </section>
  );
}

// `span`: its logs stand out.
function Logs({ id, begin, span }: { id: string; begin: number; span: string | null | undefined }) {
  const statement = logsSql(id);
  const found = useResource((signal) => rows<Log>(statement, { signal }), everyMs);
  const count = found.data.value?.length ?? 0;
  return (
    <section class="panel" aria-label="Logs">
      <div class="panel-head">
        <h2>Logs</h2>
        {count > 0 && (
          <span class="dim">
            {count === logsMost && "the first "}
            {f.full(count, "records")}
          </span>
        )}
        <span class="spring" />
        {count > 0 && (
          <Link to={`${streamPath(logsStream())}?range=all&where=${encodeURIComponent(ofTrace(id))}`} class="button small">
            Open in the stream
          </Link>
        )}
      </div>
      {found.error.value?.status === 404 ? (
        <p class="pad dim">There is no stream {logsStream()}.</p>
      ) : (
        <Shown of={found} what="Reading the logs" rows={2}>
          {(logs) =>
            logs.length === 0 ? (
              <p class="pad dim">No record of {logsStream()} has this trace's id.</p>
            ) : (
              <ol class="trace-logs">
                {logs.map((log, i) => (
                  <li key={i} class={span && log.span === span ? "chosen" : undefined}>
                    <span class="num dim" title={log.time ?? undefined}>
                      {preciseMs(log.time) >= begin ? `+${took(preciseMs(log.time) - begin)}` : <Time at={log.time} short />}
                    </span>
                    {/^(err|fatal|crit|warn)/i.test(log.severity ?? "") ? (
                      <Status tone={/^w/i.test(log.severity!) ? "warn" : "err"}>{log.severity}</Status>
                    ) : (
                      <span class="dim">{log.severity}</span>
                    )}
                    <span class="dim">{log.service}</span>
                    <div>
                      <pre class="wrap-text">{log.body}</pre>
                      {log.stack && <pre class="lines">{log.stack}</pre>}
                    </div>
                  </li>
                ))}
              </ol>
            )
          }
        </Shown>
      )}
    </section>
  );
}
