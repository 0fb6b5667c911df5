// One value, wherever it is: a timeline of the events that contain it, each with its outcome.
import { useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import * as f from "../base/format.ts";
import { useKeys } from "../base/keys.ts";
import { Link, query, setQuery, sqlPath, streamPath, viewPath } from "../base/router.tsx";
import { letterPath, pathIn } from "../dead/letters.ts";
import { labelOf, membersOf, shortText } from "../events/fields.ts";
import { hitsOf } from "../events/search.ts";
import { find, findSql, type Hit, listedMost, type Search, type Source } from "../find/search.ts";
import { WhyButton } from "../pipeline/why.tsx";
import { ident, type Problem } from "../server/api.ts";
import { CopyAs, formsOf } from "../ui/copy.tsx";
import { Icon } from "../ui/icons.tsx";
import { Empty, Failed } from "../ui/states.tsx";
import { TimeRange } from "../ui/time-range.tsx";
import { Head, Says, Status, Time, unseen } from "../ui/values.tsx";

const ranges = { "1h": "the last hour", "24h": "the last 24 hours", "7d": "the last 7 days", all: "all stored events" } as const;
type Range = keyof typeof ranges;
const all = Object.keys(ranges) as Range[];
const rowsMost = 1000;
const runLeast = 5; // stored events in a row, from which the middle ones are folded

export default function Find() {
  const value = query.value.get("q")?.trim() ?? "";
  const range = all.find((r) => r === query.value.get("range")) ?? "24h";
  const isWhole = !query.value.has("part");
  const tries = useSignal(0);
  const input = useRef<HTMLInputElement>(null);
  useKeys([{ keys: "/", about: "find another value", run: () => input.current?.select() }]);
  return (
    <>
      <div class="page-head">
        <h1>Find {value && <span class="mono find-value">{value}</span>}</h1>
      </div>
      <form
        class="row find-form"
        role="search"
        onSubmit={(e) => {
          e.preventDefault();
          if (input.current!.value.trim() === value) tries.value++;
          else setQuery({ q: input.current!.value.trim() }, { replace: false });
        }}
      >
        <input
          key={value}
          ref={input}
          type="search"
          class="mono"
          aria-label="Value to find"
          placeholder="an id, a customer, any text"
          spellcheck={false}
          maxLength={500}
          defaultValue={value}
        />
        <button type="submit" class="button primary">
          Find
        </button>
        <label class="check">
          <input type="checkbox" checked={isWhole} onChange={() => setQuery({ part: isWhole ? "1" : undefined })} /> Whole word
        </label>
        <TimeRange of={all} now={range} set={(r) => setQuery({ range: r === "24h" ? undefined : r })} />
      </form>
      {value ? (
        <Results
          key={`${value} ${range} ${isWhole} ${tries.value}`}
          value={value}
          range={range}
          isWhole={isWhole}
          retry={() => tries.value++}
        />
      ) : (
        <Empty title="Find a value anywhere" icon="search">
          <p>
            See every event that contains it, and whether the event was stored, became a dead letter, or was late for a view. Tables and
            views are searched too.
          </p>
        </Empty>
      )}
    </>
  );
}

function Results({ value, range, isWhole, retry }: { value: string; range: Range; isWhole: boolean; retry: () => void }) {
  const state = useSignal<Search>({ hits: [], sources: [], state: "running", ms: 0 });
  const problem = useSignal<Problem | undefined>(undefined);
  const abort = useRef(new AbortController()).current;
  useEffect(() => {
    const search = state.peek();
    find(search, value, range, isWhole, abort.signal, () => (state.value = { ...search })).catch((e: Problem) => {
      if (abort.signal.aborted) state.value = { ...search, state: "cancelled" };
      else problem.value = e;
    });
    return () => abort.abort();
  }, []);
  if (problem.value) return <Failed problem={problem.value} what="The search" retry={retry} />;
  const search = state.value;
  const hits = [...search.hits].sort((a, b) => b.at - a.at);
  const streams = search.sources.filter((s) => s.kind === "stream");
  const now = search.sources.find((s) => !s.failure && s.read !== s.total);
  const forms = () => {
    const since = range === "all" ? "" : `_append_time >= ago('${range}') AND `;
    const each = streams
      .filter((s) => s.found > 0)
      .slice(0, 20)
      .map((s) => `SELECT _append_time, _value FROM ${ident(s.sqlName)} WHERE ${since}${findSql(value, isWhole)}`);
    return formsOf(`${each.join(" UNION ALL ")} ORDER BY 1 DESC`);
  };
  return (
    <>
      <div role="status">
        {search.state === "running" ? (
          <p class="row searching">
            <span class="pulse" />{" "}
            <span>
              Searching
              {now &&
                ` ${now.name}${now.kind === "stream" ? "" : `, ${now.kind}`}${now.total ? `: ${f.count(now.read)} of ${f.count(now.total)}` : ""}`}
            </span>
            <button type="button" class="button small" onClick={() => abort.abort()}>
              Cancel
            </button>
          </p>
        ) : (
          <Summary search={search} hits={hits} value={value} range={range} />
        )}
      </div>
      {hits.length > 0 && <Timeline hits={hits.slice(0, rowsMost)} value={value} />}
      {search.sources.some((s) => s.listed?.length) && <FoundRows sources={search.sources} value={value} isWhole={isWhole} />}
      <div class="row searched-in">
        <Footer search={search} range={range} />
        {streams.some((s) => s.found > 0) && <CopyAs forms={forms} />}
      </div>
    </>
  );
}

const sum = (sources: Source[], of: (s: Source) => number) => sources.reduce((n, s) => n + of(s), 0);
const isWholeSearch = (search: Search) => search.state === "done" && !search.sources.some((s) => s.failure);

function Summary({ search, hits, value, range }: { search: Search; hits: Hit[]; value: string; range: Range }) {
  const n = sum(search.sources, (s) => (s.kind === "stream" || s.kind === "dead letters" ? s.found : 0));
  const inRows = sum(search.sources, (s) => (s.kind === "rows" ? s.found : 0));
  const rowsHave = inRows > 0 ? ` ${f.full(inRows, "rows")} of tables and views ${inRows === 1 ? "contains" : "contain"} it.` : "";
  const resent = sum(search.sources, (s) => s.resent ?? 0);
  const dead = sum(search.sources, (s) => (s.kind === "dead letters" ? s.found : 0)) - resent;
  const newest = hits.find((h) => h.letter && !h.letter.isResent);
  const late = hits.filter((h) => h.stored?.lateFor.length).length;
  const partly = isWholeSearch(search) ? "" : " The search is incomplete.";
  if (n === 0)
    return (
      <Says tone={rowsHave ? "warn" : "off"} head={`No event contains ${value}.${rowsHave}${partly}`}>
        {partly === "" &&
          `${range === "all" ? "" : `This covers ${ranges[range]}. `}Duplicates are not stored, and neither are events that a stream with ON ERROR REJECT refused.`}
      </Says>
    );
  const were = (k: number, one: string, many: string) => `${k === 1 ? "One" : f.full(k)} ${k === 1 ? one : many}.`;
  const outcome =
    dead > 0
      ? were(dead, "is a dead letter", "are dead letters")
      : resent > 0
        ? were(resent, "was a dead letter, and was resent", "were dead letters, and were resent")
        : n === 1
          ? "It was stored."
          : "All were stored.";
  return (
    <Says
      tone={dead + late > 0 || partly ? "warn" : "ok"}
      head={`${f.full(n, "events")} ${n === 1 ? "contains" : "contain"} ${value}. ${outcome}${rowsHave}${partly}`}
    >
      {newest &&
        `${dead === 1 ? "It" : "The newest"} was rejected at ${f.shortTime(newest.at - (newest.at % 1000))}: ${newest.letter!.message}. `}
      {late > 0 && were(late, "was late for a view, which does not count it", "were late for a view, which does not count them")}
    </Says>
  );
}

function Timeline({ hits, value }: { hits: Hit[]; value: string }) {
  const unfolded = useSignal<Hit[]>([]);
  const isPlain = (h: Hit) => h.stored?.lateFor.length === 0;
  const runs: Hit[][] = [];
  for (const hit of hits) {
    const last = runs.at(-1)?.[0];
    if (last && isPlain(last) && isPlain(hit)) runs.at(-1)!.push(hit);
    else runs.push([hit]);
  }
  const line = (h: Hit) => <Line key={`${h.stream} ${h.letter?.id} ${h.stored?.partition} ${h.stored?.offset}`} hit={h} value={value} />;
  return (
    <section class="panel" aria-label="Timeline">
      <table class="table cards timeline">
        <Head of={[`Arrived (${f.zoneName()})`, "Stream", "Outcome", "Event", unseen("Action")]} />
        <tbody>
          {runs.flatMap((run) => {
            // A stream with few hits stays in sight: one order among a customer's many requests.
            const isRare = (h: Hit) => run.filter((other) => other.stream === h.stream).length < runLeast;
            const folded = unfolded.value.includes(run[0]!) ? [] : run.slice(2, -1).filter((h) => !isRare(h));
            if (folded.length < 2) return run.map(line);
            const names = [...new Set(folded.map((h) => h.stream))];
            const time = (h: Hit) => f.shortTime(h.at - (h.at % 1000));
            return run.map((h) =>
              h === folded[0] ? (
                <tr key={`more ${hits.indexOf(h)}`}>
                  <td colSpan={5} class="whole">
                    <button type="button" class="button quiet small name" onClick={() => (unfolded.value = [...unfolded.value, run[0]!])}>
                      <Icon name="down" size={12} /> {f.full(folded.length)} more stored in{" "}
                      {names.length > 3 ? f.full(names.length, "streams") : names.join(", ")}, {time(folded.at(-1)!)} to {time(h)}
                    </button>
                  </td>
                </tr>
              ) : (
                !folded.includes(h) && line(h)
              ),
            );
          })}
        </tbody>
      </table>
    </section>
  );
}

const FoundRows = ({ sources, value, isWhole }: { sources: Source[]; value: string; isWhole: boolean }) => (
  <section class="panel" aria-label="Rows of tables and views">
    <table class="table cards timeline">
      <Head of={["Table or view", "Row", unseen("Action")]} />
      <tbody>
        {sources.flatMap(({ name, found, listed = [] }) =>
          listed.map((row, i) => (
            <tr key={`${name} ${i}`}>
              <td>
                <Link to={viewPath(name)} class="name">
                  {name}
                </Link>
              </td>
              <td class="whole found-event">
                <Members text={row} value={value} wrong={undefined} />
              </td>
              <td class="right action">
                {i === 0 && (
                  <Link to={sqlPath(`SELECT * FROM ${ident(name)} WHERE ${findSql(value, isWhole)}`)}>Show {f.full(found, "rows")}</Link>
                )}
              </td>
            </tr>
          )),
        )}
      </tbody>
    </table>
  </section>
);

function Line({ hit: { at, stream, text, envelope, stored, letter }, value }: { hit: Hit; value: string }) {
  const path = letter && pathIn(letter.message);
  return (
    <tr class={letter && !letter.isResent ? "rejected" : ""}>
      <td class="mono dim">
        <Time at={at} short />
      </td>
      <td>
        <Link to={streamPath(stream)} class="name">
          {stream}
        </Link>
      </td>
      <td class="outcome">
        {letter ? (
          <>
            <Status tone={letter.isResent ? "off" : "warn"}>dead letter{letter.isResent && ", resent"}</Status>
            <span class="under">
              {letter.reason}
              {path && ` at ${path}`}
            </span>
          </>
        ) : stored!.lateFor.length > 0 ? (
          <>
            <span class="status warn">
              <Icon name="clock" /> stored, but late
            </span>
            <span class="under">
              not counted in{" "}
              {stored!.lateFor.map((view, i) => (
                <span key={view}>
                  {i > 0 && ", "}
                  <Link to={viewPath(view, "late")}>{view}</Link>
                </span>
              ))}
            </span>
          </>
        ) : (
          <Status tone="ok">stored</Status>
        )}
      </td>
      <td class="whole found-event">
        {envelope.map(
          ([name, text], i) =>
            text &&
            hitsOf([value])!.test(`${name}:${text}`) && (
              <code key={i}>
                <span class="dim">{name}</span> <mark>{text.slice(0, 120)}</mark>{" "}
              </code>
            ),
        )}
        <Members text={text} value={value} wrong={path} />
      </td>
      <td class="right action">
        <WhyButton stream={stream} place={letter ?? stored!} isQuiet />{" "}
        {letter ? (
          <Link to={letterPath(stream, letter)} class={letter.isResent ? "" : "button small"}>
            {letter.isResent ? "Open" : "Fix and resend"}
          </Link>
        ) : (
          <Link to={streamPath(stream, `p/${stored!.partition}/o/${stored!.offset}`)}>Open</Link>
        )}
      </td>
    </tr>
  );
}

// The members that contain the value come first, then the one that is wrong, then short ones: long ones are ids and times.
function Members({ text, value, wrong }: { text: string; value: string; wrong: string | undefined }) {
  let members: [string, string][] = [];
  try {
    members = [...membersOf(text)];
  } catch {
    // Not JSON: shown as text.
  }
  const hits = hitsOf([value])!;
  const rank = ([path, token]: [string, string]) =>
    hits.test(shortText(token, 4000)) ? 0 : path === wrong ? 1 : token.length <= 20 ? 2 : 3;
  const around = (all: string, most: number) => {
    const at = all.search(hits);
    const from = at + value.length > most ? Math.max(at - 20, 0) : 0;
    const cut = (part: string, room: number) => (part.length > room ? `${part.slice(0, room)}…` : part);
    return at < 0 ? (
      cut(all, most)
    ) : (
      <>
        {from > 0 && "…"}
        {all.slice(from, at)}
        <mark>{all.slice(at, at + value.length)}</mark>
        {cut(all.slice(at + value.length), most)}
      </>
    );
  };
  if (members.length === 0) return <code>{text === "" ? "bytes that are not text" : around(text, 120)}</code>;
  return (
    <code>
      {members
        .sort((a, b) => rank(a) - rank(b))
        .slice(0, 12)
        .map(([path, token]) => (
          <span key={path}>
            <span class="dim">{labelOf(path)}</span>{" "}
            {path === wrong ? <b class="wrong">{around(token, 60)}</b> : around(shortText(token, 4000), 60)}{" "}
          </span>
        ))}
    </code>
  );
}

function Footer({ search, range }: { search: Search; range: Range }) {
  const { sources } = search;
  const of = (kind: Source["kind"]) => sources.filter((s) => s.kind === kind && s.total !== undefined);
  const named = of("stream").length <= 6 ? of("stream") : of("stream").filter((s) => s.found > 0);
  const others = of("stream").filter((s) => !named.includes(s));
  const parts: [string, Source[]][] = [
    ...named.map((s): [string, Source[]] => [s.sqlName, [s]]),
    [f.full(others.length, named.length > 0 ? "other streams" : "streams"), others],
    ["dead letters", of("dead letters")],
    ["late rows", of("late rows")],
    ["rows of tables and views", of("rows")],
  ];
  const unread = sources
    .filter((s) => !s.failure && s.read !== s.total)
    .map((s) => (s.kind === "stream" ? s.name : `${s.kind} of ${s.name}`));
  const isCut = search.hits.length > rowsMost || sources.some((s) => s.found > listedMost);
  return (
    <p class="dim">
      {sources.length > 0 && "Searched: "}
      {parts
        .filter(([, some]) => some.length > 0)
        .map(([name, some], i) => (
          <span key={name}>
            {i > 0 && " · "}
            <b>{name}</b> {f.full(sum(some, (s) => s.found))} of {f.full(sum(some, (s) => s.read))}
          </span>
        ))}
      {sources.length > 0 && ". "}
      {isWholeSearch(search) &&
        `${range === "all" ? "Everything" : `All of ${ranges[range]}`} was read, in ${f.seconds(search.ms / 1000)}. `}
      {search.state === "cancelled" &&
        `Cancelled${unread.length > 0 ? ` before the end of ${unread.slice(0, 5).join(", ")}${unread.length > 5 ? ` and ${f.full(unread.length - 5)} more` : ""}` : ""}. `}
      {isCut && `Only the newest ${listedMost} of each stream are listed and checked for lateness, and ${f.full(rowsMost)} in all. `}
      {sources
        .filter((s) => s.failure)
        .slice(0, 5)
        .map((s) => (
          <span key={s.name + s.kind} class="warn-text">
            {s.name} ({s.kind}) could not be searched: {s.failure}.{" "}
          </span>
        ))}
    </p>
  );
}
