// Fixing a dead letter, and then all that are like it. Each step is a dry run first.
import { useSignal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import * as f from "../base/format.ts";
import { parse } from "../base/json.ts";
import { Link, streamPath } from "../base/router.tsx";
import { labelOf, membersOf, tokenAt } from "../events/fields.ts";
import { get, ident, type Problem, quote, rows, text, useResource } from "../server/api.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { cliOf, Copy, CopyAs, curlOf, shell } from "../ui/copy.tsx";
import { Icon } from "../ui/icons.tsx";
import { Status, type Tone } from "../ui/values.tsx";
import { isResentSql, type Picked, pickedSql } from "./letters.ts";

interface Resent {
  id: number;
  outcome: "stored" | "duplicate" | "invalid" | "already_resent";
  reason?: string;
  message?: string;
  partition?: number;
  offset?: f.Num;
}
interface Answer {
  letters: Resent[];
  next: number | null;
}
interface Edit {
  path: string;
  before: string | undefined; // undefined: it was missing
  after: string;
}

const pathOf = (stream: string) => `/v1/streams/${encodeURIComponent(stream)}/dead-letters/resend`;
const resend = async (stream: string, body: string, isDry: boolean) =>
  parse(await text(pathOf(stream), { body, type: "application/json", isRead: isDry })) as unknown as Answer;
const why = (e: unknown) =>
  (e as Problem).status === 403 ? `this key may not send events: ${(e as Problem).detail}` : ((e as Problem).detail ?? String(e));

// The values that were set. Undefined: the edit is more than that, so it cannot be repeated on other events.
function editsOf(original: string, fixed: string): Edit[] | undefined {
  try {
    parse(original);
    const [before, after] = [original, fixed].map(
      (event) => new Map([...membersOf(event)].map(([path, token]) => [path, token.replace(/("(?:[^"\\]|\\.)*")|\s+/g, "$1")])),
    ) as [Map<string, string>, Map<string, string>];
    if (after.size === 0 || [...before.keys()].some((path) => !after.has(path))) return undefined;
    return [...after]
      .filter(([path, token]) => before.get(path) !== token)
      .map(([path, token]) => ({ path, before: before.get(path), after: token }));
  } catch {
    return undefined;
  }
}

function told({ outcome, reason, message, partition, offset }: Resent, isDry: boolean): [Tone, string] {
  const place = partition === undefined ? "" : `partition ${partition}, offset ${f.full(offset)}`;
  if (outcome === "invalid") return ["err", `still invalid: ${reason}: ${message}`];
  if (outcome === "already_resent") return ["off", "already resent: nothing was stored"];
  if (outcome === "duplicate") return ["warn", `a duplicate${place && ` of ${place}`}: nothing ${isDry ? "would be" : "was"} stored`];
  return ["ok", isDry ? "would be stored" : `stored: ${place}`];
}

// `original`: the letter's text. `start`: the same for editing. `wrong`: the path of the value that was rejected.
export function Fix({
  p,
  id,
  original,
  start,
  wrong,
  onSent,
}: {
  p: Picked;
  id: number;
  original: string;
  start: string;
  wrong: string | undefined;
  onSent: () => void;
}) {
  const event = useSignal(start);
  const busy = useSignal(false);
  const last = useSignal<{ event: string; isDry: boolean; letter?: Resent; failure?: string } | undefined>(undefined);
  const body = (isDry: boolean) =>
    JSON.stringify({
      id,
      event: event.value === start ? undefined : event.value.replace(/("(?:[^"\\]|\\.)*")|\n\s*|(?<=:) /g, "$1"),
      dry_run: isDry,
    });
  const send = async (isDry: boolean) => {
    const asked = { event: event.value, isDry };
    busy.value = true;
    last.value = await resend(p.stream, body(isDry), isDry).then(
      (a) => ({ ...asked, letter: a.letters[0] ?? { id, outcome: "already_resent" as const } }),
      (e) => ({ ...asked, failure: why(e) }),
    );
    busy.value = false;
    if (!isDry) onSent();
  };
  // The rejected value is selected, so that typing replaces it.
  useEffect(() => {
    const box = document.getElementById("fix-text") as HTMLTextAreaElement;
    box.focus();
    const token = wrong && editsOf(start, start) && tokenAt(start, wrong);
    const name = token && `${JSON.stringify(labelOf(wrong).split(".").at(-1))}: `;
    const at = name ? start.indexOf(name + token) : -1;
    if (at >= 0) box.setSelectionRange(at + name!.length, at + name!.length + token!.length);
  }, []);
  const now = last.value?.event === event.value ? last.value : undefined;
  const [tone, words] = now?.letter ? told(now.letter, now.isDry) : (["err", now?.failure] as const);
  const isGood = now?.letter?.outcome === "stored" || now?.letter?.outcome === "duplicate";
  const isSent = isGood && !now.isDry;
  const edits = isSent ? editsOf(original, event.value) : undefined;
  return (
    <div class="fix">
      <label>
        The event, for {p.stream}
        <textarea
          id="fix-text"
          spellcheck={false}
          readOnly={isSent}
          rows={Math.min(14, Math.max(5, start.split("\n").length))}
          value={event.value}
          onInput={(e) => (event.value = e.currentTarget.value)}
        />
      </label>
      <div class="row">
        {!isSent && (
          <button type="button" class={`button ${isGood ? "" : "primary"}`} disabled={busy.value} onClick={() => void send(true)}>
            Dry run
          </button>
        )}
        {!isSent && (
          <button
            type="button"
            class={`button ${isGood ? "primary" : ""}`}
            title={isGood ? undefined : "Do a dry run first"}
            disabled={busy.value || !isGood}
            onClick={() => void send(false)}
          >
            <Icon name="send" /> Resend
          </button>
        )}
        <span role="status" class="spring">
          {now ? (
            <Status tone={tone}>
              {isSent && now.letter!.partition !== undefined ? (
                <Link to={streamPath(p.stream, `p/${now.letter!.partition}/o/${now.letter!.offset}`)}>{words}</Link>
              ) : (
                words
              )}
            </Status>
          ) : (
            <span class="dim">{last.value ? "changed since the dry run" : "A dry run stores nothing"}</span>
          )}
        </span>
        {!isSent && <Copy text={() => curlOf(pathOf(p.stream), { data: body(true) })} label="Copy as curl" />}
      </div>
      {edits && <Similar p={p} edits={edits} onSent={onSent} />}
    </div>
  );
}

type Totals = Record<Resent["outcome"], number> & { isDry: boolean; isWhole: boolean; invalid_one?: Resent };

function Similar({ p, edits, onSent }: { p: Picked; edits: Edit[]; onSent: () => void }) {
  const has = (e: Edit) => `iif(json_valid(raw), raw -> ${quote(e.path)}, '') IS ${e.before === undefined ? "NULL" : quote(e.before)}`;
  const similar = [pickedSql(p), ...edits.map(has)].join(" AND ");
  const found = useResource(async (signal) => {
    const { columns, settings } = await get<StreamInfo>(`/v1/streams/${encodeURIComponent(p.stream)}`, { signal });
    // One id in all of them would make them duplicates of each other.
    const key = columns.filter((c) => (settings["dedup_key"] as string[] | undefined)?.includes(c.name)).map((c) => labelOf(c.path));
    if (edits.some((e) => key.includes(labelOf(e.path)))) return { n: 0, newest: 0 };
    return (
      await rows<{ n: number; newest: number }>(
        `SELECT count(*) AS n, max(id) AS newest FROM ${ident(`${p.stream}_dead_letters`)} WHERE ${similar} AND NOT ${isResentSql(p.stream)}`,
        { signal },
      )
    )[0]!;
  }).data.value;
  const totals = useSignal<Totals | undefined>(undefined);
  const busy = useSignal(false);
  const failure = useSignal("");
  if (!found?.n) return null;
  const where = `${similar} AND id <= ${found.newest}`; // those that were counted, and no newer ones
  // Values go as they were typed: JSON.stringify would change long numbers.
  const body = (isDry: boolean, after?: number) =>
    `{"set":[${edits.map((e) => `{"path":${JSON.stringify(e.path)},"value":${e.after}}`).join()}],${JSON.stringify({ where, after, dry_run: isDry }).slice(1)}`;
  const run = async (isDry: boolean) => {
    const sum: Totals = { stored: 0, duplicate: 0, invalid: 0, already_resent: 0, isDry, isWhole: false };
    busy.value = true;
    failure.value = "";
    try {
      for (let after: number | null | undefined; after !== null;) {
        const answer = await resend(p.stream, body(isDry, after), isDry);
        for (const letter of answer.letters) sum[letter.outcome]++;
        sum.invalid_one ??= answer.letters.find((l) => l.outcome === "invalid");
        after = answer.next;
        totals.value = { ...sum, isWhole: after === null };
      }
    } catch (e) {
      failure.value = why(e);
    }
    busy.value = false;
    if (!isDry) onSent();
  };
  const t = totals.value;
  const isDone = t?.isWhole && !t.isDry;
  const good = t ? t.stored + t.duplicate : 0;
  const canSend = t !== undefined && (t.isDry ? t.isWhole && good > 0 : !t.isWhole);
  const short = (token: string) => <code>{token.length > 60 ? `${token.slice(0, 60)}…` : token}</code>;
  const list = (each: (e: Edit) => preact.ComponentChildren) =>
    edits.map((e, i) => (
      <span key={e.path}>
        {i > 0 && " and "}
        {each(e)}
      </span>
    ));
  const [have, them] = found.n === 1 ? ["has", "that one too"] : ["have", "all of them"];
  return (
    <section class="similar" aria-label="Similar dead letters">
      <p>
        {edits.length === 0 ? (
          <>
            <b>
              {f.full(found.n)} more {have} the same reason.
            </b>{" "}
            Resend {them} unchanged?
          </>
        ) : (
          <>
            <b>
              {f.full(found.n)} more {have}{" "}
              {list((e) =>
                e.before === undefined ? (
                  `no ${labelOf(e.path)}`
                ) : (
                  <>
                    {labelOf(e.path)} {short(e.before)}
                  </>
                ),
              )}
              .
            </b>{" "}
            Set {edits.length === 1 ? "it" : "them"} to {list((e) => short(e.after))} in {them}?
          </>
        )}
      </p>
      <div role="status" class="stack">
        {t && (
          <Status tone={t.invalid > 0 ? "warn" : "ok"}>
            {t.isDry && "Dry run: "}
            {f.full(t.stored)} {t.isDry ? "would be stored" : "stored"}
            {t.duplicate > 0 && `, ${f.full(t.duplicate, "duplicates")}`}
            {t.already_resent > 0 && `, ${f.full(t.already_resent)} already resent`}
            {t.invalid > 0 && `, ${f.full(t.invalid)} still invalid and left as they are`}
            {t.isWhole ? "." : " so far"}
          </Status>
        )}
        {t?.invalid_one && (
          <small class="dim">
            For example, dead letter {f.full(t.invalid_one.id)}: {t.invalid_one.message}
          </small>
        )}
        {failure.value && <Status tone="err">{failure.value}</Status>}
      </div>
      {!isDone && (
        <div class="row">
          <button type="button" class={`button ${canSend ? "" : "primary"}`} disabled={busy.value} onClick={() => void run(true)}>
            Dry run
          </button>
          <button
            type="button"
            class={`button ${canSend ? "primary" : ""}`}
            disabled={busy.value || !canSend}
            onClick={() => void run(false)}
          >
            <Icon name="send" /> Resend {t?.isDry && t.isWhole ? f.full(good) : "all"}
          </button>
          <span class="spring" />
          <CopyAs
            forms={() => ({
              curl: curlOf(pathOf(p.stream), { data: body(true) }),
              cli: cliOf(
                `dead-letters resend ${shell(p.stream)} --where ${shell(where)} ${edits.map((e) => `--set ${shell(`${e.path}=${e.after}`)} `).join("")}--dry-run`,
              ),
            })}
          />
        </div>
      )}
    </section>
  );
}
