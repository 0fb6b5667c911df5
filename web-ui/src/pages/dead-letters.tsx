// Refused events: which, why, their bytes, and a way to repair and send them again.
import { signal, useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import * as f from "../base/format.ts";
import { parse, pretty } from "../base/json.ts";
import { Link, query, setQuery, streamPath } from "../base/router.tsx";
import { say } from "../base/say.ts";
import { Fix } from "../dead/fix.tsx";
import {
  deleteListedSql,
  deleteOneSql,
  exportLetters,
  exportSql,
  type Filter,
  type Group,
  groupsSql,
  type Letter,
  lettersSql,
  loadBytes,
  meanings,
  openLetter,
  pathIn,
  type Picked,
  type Range,
  ranges,
  type Refusing,
  refusingSql,
  streamsMost,
} from "../dead/letters.ts";
import { labelOf } from "../events/fields.ts";
import { rows, sql, useResource } from "../server/api.ts";
import { may } from "../server/me.ts";
import { moment } from "../server/views.ts";
import { textOf } from "../ui/bytes.tsx";
import { Choice } from "../ui/choice.tsx";
import { cliOf, CopyAs, curlOf, shell } from "../ui/copy.tsx";
import { Danger } from "../ui/danger.tsx";
import { Opener } from "../ui/form.tsx";
import { Icon } from "../ui/icons.tsx";
import { Payload, preview } from "../ui/payload.tsx";
import { save } from "../ui/save.ts";
import { Empty, Shown } from "../ui/states.tsx";
import { TimeRange } from "../ui/time-range.tsx";
import { Count, Head, right, Says, Status, Time } from "../ui/values.tsx";

const rangeNow = (): Range => {
  const asked = query.value.get("range");
  return asked !== null && asked in ranges ? (asked as Range) : "24h";
};
const filterNow = (): Filter => ({ range: rangeNow(), search: query.value.get("q") ?? "", isResent: query.value.get("show") === "resent" });
const changes = signal(0); // counts resends and deletions, so that lists are read again
const pickedNow = (): Picked | undefined => {
  const q = query.value;
  const [stream, reason] = [q.get("in"), q.get("reason")];
  return stream && reason ? { stream, reason, column: q.get("column") } : undefined;
};

interface Looked {
  refusing: Refusing[];
  groups: Group[];
}
// A query reads the streams of one shard.
async function groupsByShard(refusing: Refusing[], filter: Filter, abort: AbortSignal): Promise<Group[]> {
  const streamsOf = (shard: f.Num) => refusing.filter((r) => r.shard === shard).map((r) => r.stream);
  const parts = [...new Set(refusing.map((r) => r.shard))].map((shard) =>
    rows<Group>(groupsSql(streamsOf(shard), filter), { signal: abort }),
  );
  return (await Promise.all(parts)).flat().sort((a, b) => Number(b.n) - Number(a.n));
}
// Scans of dead letters are made anew only when a counter has moved, or something was deleted.
let known = { key: "", groups: [] as Group[] };
let deletedAt = Infinity; // the time of the newest DELETE
async function look(abort: AbortSignal): Promise<Looked> {
  const filter = filterNow();
  const own = changes.value;
  const only = query.value.get("stream");
  const [all, [deletion]] = await Promise.all([
    rows<Refusing>(refusingSql, { signal: abort }),
    rows<{ at: number }>("SELECT coalesce(epoch_ms(max(time)), 0) AS at FROM sys.deletions", { signal: abort }).catch(() => []), // a shard may be down
  ]);
  const refusing = only ? all.filter((r) => r.stream === only) : all;
  const key = `${own} ${JSON.stringify(filter)} ${refusing.map((r) => `${r.stream} ${r.dead_lettered} ${r.resent}`).join()} ${filter.range === "all" ? "" : Math.floor(Date.now() / 60_000)}`;
  if (deletion && deletion.at > deletedAt) changes.value++;
  deletedAt = deletion?.at ?? deletedAt;
  if (key !== known.key) known = { key, groups: await groupsByShard(refusing.slice(0, streamsMost), filter, abort) };
  return { refusing, groups: known.groups };
}

export default function DeadLetters() {
  const data = useResource(look, 5_000);
  const picked = pickedNow();
  const sqlText = () => {
    const p = pickedNow();
    const only = query.value.get("stream");
    const streams = only ? [only] : (data.data.value?.refusing.map((r) => r.stream) ?? []);
    return p ? exportSql(p, filterNow()) : streams.length === 0 ? refusingSql : groupsSql(streams, filterNow());
  };
  return (
    <>
      <div class="page-head">
        <h1>Dead letters</h1>
        {query.value.get("stream") && (
          <button type="button" class="button small name" onClick={() => setQuery({ stream: undefined })}>
            {query.value.get("stream")} <Icon name="cross" /> <span class="offscreen">show all streams</span>
          </button>
        )}
        <span class="spring" />
        <TimeRange of={Object.keys(ranges)} now={rangeNow()} set={(r) => setQuery({ range: r === "24h" ? undefined : r })} />
        <CopyAs
          forms={() => ({
            curl: curlOf("/v1/sql?format=ndjson", { sql: sqlText() }),
            cli: cliOf(`sql -o ndjson ${shell(sqlText())}`),
            sql: sqlText(),
          })}
        />
      </div>
      <Shown of={data} what="The dead letters">
        {(d) =>
          d.refusing.length === 0 ? (
            <Empty title="No event became a dead letter" icon="ok">
              <p>Events that do not match their stream's schema are kept here, exactly as they were sent, with the reason.</p>
            </Empty>
          ) : (
            <>
              <Headline d={d} />
              <div class="row letter-filter">
                <input
                  type="search"
                  aria-label="Search dead letters"
                  placeholder="Search events and messages"
                  spellcheck={false}
                  maxLength={500}
                  key={filterNow().search}
                  defaultValue={filterNow().search}
                  onChange={(e) => setQuery({ q: e.currentTarget.value.trim(), id: undefined })}
                />
                <Choice
                  name="Show"
                  of={[
                    ["open", "Unresolved"],
                    ["resent", `Resent (${f.count(d.refusing.reduce((sum, r) => sum + Number(r.resent), 0))})`],
                  ]}
                  now={filterNow().isResent ? "resent" : "open"}
                  set={(show) => setQuery({ show: show === "open" ? undefined : show, id: undefined })}
                />
              </div>
              <Groups d={d} picked={picked} />
              {picked && (
                <One
                  key={`${picked.stream} ${picked.reason} ${picked.column} ${JSON.stringify(filterNow())}`}
                  p={picked}
                  n={d.groups.filter((g) => same(g, picked)).reduce((sum, g) => sum + Number(g.n), 0)}
                />
              )}
            </>
          )
        }
      </Shown>
    </>
  );
}

const same = (g: Group, p: Picked | undefined) =>
  p !== undefined && g.stream === p.stream && g.reason === p.reason && g.column_name === p.column;

function Headline({ d }: { d: Looked }) {
  const n = d.groups.reduce((sum, g) => sum + Number(g.n), 0);
  const ever = d.refusing.reduce((sum, r) => sum + Number(r.dead_lettered), 0);
  const received = d.refusing.reduce((sum, r) => sum + Number(r.received), 0);
  const last = d.groups
    .map((g) => g.last)
    .sort()
    .at(-1);
  const worst = d.groups[0];
  const from = d.refusing.length === 1 ? d.refusing[0]!.stream : `${f.count(d.refusing.length)} streams`;
  const { search, isResent } = filterNow();
  const resent = d.refusing.some((r) => Number(r.resent) > 0);
  if (search || isResent)
    return (
      <Says
        tone="off"
        head={`${n === 0 ? "No dead letter" : f.withUnit(n, "dead letters")} ${[isResent && (n > 1 ? "were resent" : "was resent"), search && `${n > 1 ? "contain" : "contains"} ${search}`].filter(Boolean).join(" and ")}.`}
      >
        Of {ranges[rangeNow()]}.
      </Says>
    );
  return (
    <Says
      tone={n > 0 ? "warn" : "ok"}
      head={
        resent
          ? `${n === 0 ? "No dead letter" : f.withUnit(n, "dead letters")} of ${ranges[rangeNow()].replace(" dead letters", "")} ${n > 1 ? "are" : "is"} unresolved.`
          : n === 0
            ? `No event became a dead letter in ${ranges[rangeNow()]}.`
            : `${f.count(n)} ${n === 1 ? "event became a dead letter" : "events became dead letters"} in ${ranges[rangeNow()]}${last ? `, the last ${f.ago(f.millis(last)!)}` : ""}.`
      }
    >
      {worst &&
        n > 0 &&
        `Most often (${f.percent(Number(worst.n), n)}): ${meanings[worst.reason] ?? worst.reason}${worst.path ? `, at ${worst.path}` : ""}. `}
      In total, {f.count(ever)} of the {f.withUnit(received, "events")} received by {from} ({f.percent(ever, received)}).
      {d.refusing.length > streamsMost && ` The ${streamsMost} streams with the most are shown.`}
    </Says>
  );
}

function Groups({ d, picked }: { d: Looked; picked: Picked | undefined }) {
  if (d.groups.length === 0) return null;
  const most = Math.max(...d.groups.map((g) => Number(g.n)));
  const many = d.refusing.length > 1;
  return (
    <section class="panel">
      <table class="table cards reasons">
        <Head of={["Reason", many && "Stream", "Field", right("Events"), "Last", "Example"]} />
        <tbody>
          {d.groups.map((g) => (
            <tr key={`${g.stream} ${g.reason} ${g.path} ${g.column_name}`} class={same(g, picked) ? "chosen" : ""}>
              <td class="whole">
                <button
                  type="button"
                  class="button small"
                  aria-pressed={same(g, picked)}
                  onClick={() =>
                    setQuery({ in: g.stream, reason: g.reason, column: g.column_name ?? undefined, id: undefined }, { replace: false })
                  }
                >
                  {g.reason}
                </button>
                <span class="under">{meanings[g.reason]}</span>
              </td>
              {many && (
                <td data-name="in">
                  <Link to={streamPath(g.stream)} class="name">
                    {g.stream}
                  </Link>
                </td>
              )}
              <td data-name="at">
                {g.path ? <code class="name">{g.path}</code> : (g.column_name ?? <span class="dim">the whole event</span>)}
              </td>
              <td class="right" data-name="events">
                <Count of={g.n} />
                <span class="share" aria-hidden="true" style={{ width: `${(100 * Number(g.n)) / most}%` }} />
              </td>
              <td class="num whole" data-name="last">
                {moment(g.last)}
                <span class="under">{f.ago(f.millis(g.last)!)}</span>
              </td>
              <td class="whole">
                <span class="dim">{g.message}</span>
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

const lettersMost = 50;

// The list goes on refreshing behind the dialog, which keeps the statement that it has opened with.
function DeleteDialog({ close, ...now }: { title: string; statement: string; name?: string; close: () => void }) {
  const { title, statement, name } = useRef(now).current;
  const run = async () => {
    const reached = (await sql(statement, { timeoutMs: 60_000 })).rows;
    say(`Deleted ${f.full(reached[0]![2] as f.Num, "dead letters")}`);
    changes.value++;
  };
  return (
    <Danger title={title} text={statement} name={name} verb="Delete" close={close} run={run}>
      <p>
        Only <Link to="/manual/undo">weir archive undo</Link> can bring them back, and it needs the archive or a backup.
      </p>
    </Danger>
  );
}

function One({ p, n }: { p: Picked; n: number }) {
  const list = useResource((abort) => {
    changes.value;
    return rows<Letter>(lettersSql(p, filterNow(), lettersMost), { signal: abort });
  }, 15_000);
  const first = useRef<string | undefined>(undefined); // opened unasked; it stays when newer ones come: somebody reads or edits it
  const exported = useSignal<number | undefined>(undefined);
  const there = list.data.value !== undefined;
  useEffect(() => {
    if (there) document.querySelector(".split")?.scrollIntoView();
  }, [there]);
  const exportAll = async () => {
    exported.value = 0;
    try {
      save(await exportLetters(p, filterNow(), (done) => (exported.value = done)), `${p.stream}_dead_letters_${p.reason}.ndjson`);
      say(`Exported ${f.withUnit(exported.value, "dead letters")}`);
    } catch (e) {
      say(`The export failed: ${(e as Error).message}`);
    }
    exported.value = undefined;
  };
  return (
    <Shown of={list} what="The dead letters">
      {(letters) => {
        if (letters[0]) first.current ??= String(letters[0].id);
        const id = query.value.get("id") ?? first.current;
        return (
          <div class="split">
            <section class="panel" aria-label={`${p.reason} in ${p.stream}`}>
              <div class="panel-head">
                <h2>{p.reason}</h2>
                <span class="dim">
                  {n > letters.length ? `the newest ${letters.length} of ${f.count(n)}` : `${f.count(letters.length)}, newest first`}
                </span>
                <span class="spring" />
                <button type="button" class="button small" disabled={exported.value !== undefined} onClick={() => void exportAll()}>
                  <Icon name="save" /> {exported.value === undefined ? "Export NDJSON" : `${f.count(exported.value)} exported`}
                </button>
                {may("admin") && letters[0] && (
                  <Opener label="Delete all">
                    {(close) => (
                      <DeleteDialog
                        title={`Delete ${f.full(n, "dead letters")}`}
                        statement={deleteListedSql(p, filterNow(), letters[0]!.id)}
                        name={p.stream}
                        close={close}
                      />
                    )}
                  </Opener>
                )}
              </div>
              {letters.length === 0 && <p class="dim pad">None in {ranges[rangeNow()]}</p>}
              <ul class="letters">
                {letters.map((l) => (
                  <li key={String(l.id)}>
                    <Link to={here(String(l.id))} aria-current={String(l.id) === id ? "page" : undefined}>
                      <span class="num">
                        {f.clock(f.millis(l.received_at)!)} <span class="dim">{f.zoneName()}</span>{" "}
                        {filterNow().isResent && <Status tone="ok">resent</Status>}
                      </span>
                      <span class="num dim">{l.bytes === null ? "too large for SQL" : f.bytes(l.bytes)}</span>
                      <Offending letter={l} />
                    </Link>
                  </li>
                ))}
              </ul>
            </section>
            {id && <LetterPanel key={id} p={p} id={id} />}
          </div>
        );
      }}
    </Shown>
  );
}

// The value that was rejected. The reason is the same for the whole list.
function Offending({ letter: { message, value, start } }: { letter: Letter }) {
  const path = pathIn(message);
  if (path)
    return (
      <code>
        {labelOf(path)}: <b class="wrong">{value ?? "missing"}</b>
      </code>
    );
  return (
    <>
      <span class="say">{message}</span>
      <code>{value && !start?.startsWith(value) ? `…${value}` : (start ?? "bytes that are not text")}</code>
    </>
  );
}

const here = (id: string) => {
  const q = new URLSearchParams(query.value);
  q.set("id", id);
  return `/dead-letters?${q}`;
};

function LetterPanel({ p, id }: { p: Picked; id: string }) {
  const opened = useResource((abort) => {
    changes.value;
    return openLetter(p.stream, id, preview, abort).then((l) => l ?? null);
  });
  const fix = useSignal<{ original: string; start: string } | undefined>(undefined);
  return (
    <section class="panel" aria-label={`Dead letter ${id}`}>
      <div class="panel-head">
        <h2>Dead letter {f.full(Number(id))}</h2>
        <span class="dim">of {p.stream}</span>
        <span class="spring" />
        {opened.data.value?.resent_at && (
          <Status tone="ok">
            resent at <Time at={opened.data.value.resent_at} short />
          </Status>
        )}
        {may("admin") && opened.data.value && (
          <Opener label="Delete">
            {(close) => <DeleteDialog title={`Delete dead letter ${id}`} statement={deleteOneSql(p.stream, id)} close={close} />}
          </Opener>
        )}
      </div>
      <Shown of={opened} what="The dead letter">
        {(l) => {
          if (!l) return <p class="dim pad">This dead letter has been deleted, or has expired with the stream's RETAIN.</p>;
          const size = Number(l.bytes ?? 0);
          const whole = () => (size > l.data.length ? loadBytes(p.stream, id, size) : Promise.resolve(l.data));
          const begin = async () => {
            const text = textOf(await whole())!;
            try {
              parse(text);
              fix.value = { original: text, start: pretty(text) };
            } catch {
              fix.value = { original: text, start: text };
            }
          };
          return (
            <>
              <p class="letter-why">
                <Status tone="err">{l.reason}</Status> {l.message}
              </p>
              <dl class="told">
                <dt>Received</dt>
                <dd>
                  <Time at={l.received_at} />
                </dd>
                <dt>Sent as</dt>
                <dd>{l.content_type}</dd>
              </dl>
              {fix.value ? (
                <Fix p={p} id={Number(id)} {...fix.value} wrong={pathIn(l.message)} onSent={() => changes.value++} />
              ) : l.bytes === null ? (
                <p class="dim pad">This event is too large to show. The message says how large it is.</p>
              ) : (
                <>
                  <Payload
                    data={l.data}
                    size={size}
                    whole={whole}
                    isJson={l.reason !== "malformed_json"}
                    name={`${p.stream}-dead-letter-${id}`}
                  />
                  {may("write") && !l.resent_at && textOf(l.data, size > l.data.length) !== undefined && (
                    <div class="fix">
                      <div class="row">
                        <button type="button" class="button primary" onClick={() => void begin()}>
                          <Icon name="send" /> Fix and resend
                        </button>
                        <span class="dim">Edit the event, do a dry run, then send it.</span>
                      </div>
                    </div>
                  )}
                </>
              )}
            </>
          );
        }}
      </Shown>
    </section>
  );
}
