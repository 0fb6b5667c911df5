// Sends events from the page: first as a dry run, which says what would become of each and stores nothing.
import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import * as f from "../base/format.ts";
import { type Json, parse, pretty } from "../base/json.ts";
import { Link, streamPath } from "../base/router.tsx";
import type { Verdict } from "../dead/letters.ts";
import { type Problem, sendEvents, usePart } from "../server/api.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { cliOf, CopyAs, curlOf, shell } from "../ui/copy.tsx";
import { Failed } from "../ui/states.tsx";
import { Status, type Tone } from "../ui/values.tsx";
import type { Marks } from "./programs.tsx";

interface Answer {
  dry_run?: boolean;
  accepted: number;
  duplicates: number;
  rejected: number;
  errors: { index: number; code: string; message: string }[];
  duplicate_of: { index: number; partition: number; offset: f.Num }[];
  verdicts?: Verdict[];
  warnings?: { message: string }[];
  partitions: { partition: number; base_offset: f.Num; count: number }[];
}

// An event that its columns would take, for a beginning.
function exampleOf(info: StreamInfo, { id, time }: Marks): Json {
  const root: { [name: string]: Json } = {};
  const example: Record<string, () => Json> = {
    TEXT: () => "text",
    INTEGER: () => 1,
    REAL: () => 1.5,
    BOOLEAN: () => true,
    TIMESTAMP: () => time,
    JSON: () => ({}),
    BLOB: () => "aGVsbG8=",
    DATE: () => time.slice(0, 10),
    TIME: () => time.slice(11, 19),
  };
  for (const c of info.columns) {
    const steps = [...c.path.matchAll(/\.([A-Za-z_][A-Za-z0-9_]*)|\."((?:[^"\\]|\\.)*)"/g)].map((m) => m[1] ?? m[2]!);
    if (steps.length === 0 || c.path.includes("[")) continue;
    let at = root;
    for (const s of steps.slice(0, -1)) at = (at[s] ??= {}) as { [name: string]: Json };
    const last = steps.at(-1)!;
    const keyed = (info.settings["dedup_key"] as string[] | undefined)?.includes(c.name);
    const bound = /BETWEEN\s+(-?\d+)|>=\s*(-?\d+)/i.exec(c.check ?? "");
    at[last] ??=
      keyed && c.type === "TEXT"
        ? id
        : bound && c.type === "INTEGER"
          ? Number(bound[1] ?? bound[2])
          : (example[c.declared ?? ""] ?? example[c.type] ?? (() => null))();
  }
  return info.settings.undeclared ? { event_id: id, event_type: "test", hello: "world" } : root;
}
const sample = (info: StreamInfo) =>
  pretty(JSON.stringify(exampleOf(info, { id: `by-hand-${Date.now().toString(36)}`, time: new Date().toISOString() })));

export function Produce({ info, chooser }: { info: StreamInfo; chooser: ComponentChildren }) {
  const part = usePart(() => import("./programs.tsx")).data.value;
  const path = `/v1/streams/${encodeURIComponent(info.name)}/events`;
  return (
    <div class="stack send-tab">
      <ByHand info={info} path={path} chooser={chooser} />
      {part && <part.Programs path={path} example={(marks) => exampleOf(info, marks)} />}
    </div>
  );
}

function ByHand({ info, path, chooser }: { info: StreamInfo; path: string; chooser: ComponentChildren }) {
  const body = useSignal(sample(info));
  const busy = useSignal(false);
  const answer = useSignal<Answer | undefined>(undefined);
  const problem = useSignal<Problem | undefined>(undefined);
  const type = () => (isOneValue(body.value) ? "application/json" : "application/x-ndjson");
  const send = async (dry: boolean) => {
    busy.value = true;
    answer.value = problem.value = undefined;
    try {
      answer.value = await sendEvents<Answer>(path + (dry ? "?dry_run=true" : ""), body.value, type(), {
        isRead: dry,
        showsWarnings: true,
      });
    } catch (e) {
      problem.value = e as Problem;
    }
    busy.value = false;
  };
  return (
    <section class="panel produce" aria-label="Send events">
      <div class="panel-head">
        <label for="produce-body">
          <h2>Events to send</h2>
        </label>
        <span class="dim">a JSON object, an array, or one object a line</span>
        <span class="spring" />
        <CopyAs
          forms={() => ({
            curl: curlOf(path, { data: body.value }).replace("curl ", `curl -H ${shell(`Content-Type: ${type()}`)} `),
            cli: `printf %s ${shell(type() === "application/json" ? body.value.replace(/\s*\n\s*/g, " ") : body.value)} | ${cliOf(`produce ${shell(info.name)} -`)}`,
          })}
        />
      </div>
      <div class="pad stack">
        <textarea id="produce-body" spellcheck={false} rows={12} value={body.value} onInput={(e) => (body.value = e.currentTarget.value)} />
        <div class="row">
          <button type="button" class="button primary" disabled={busy.value || body.value.trim() === ""} onClick={() => void send(true)}>
            Dry run
          </button>
          <button type="button" class="button" disabled={busy.value || body.value.trim() === ""} onClick={() => void send(false)}>
            Send
          </button>
          <button type="button" class="button quiet" onClick={() => (body.value = sample(info))}>
            Another example
          </button>
          <span class="spring" />
          {chooser}
        </div>
        <div role="status">
          {answer.value && <Verdicts answer={answer.value} stream={info.name} />}
          {problem.value && <Failed problem={problem.value} what="Sending" />}
        </div>
      </div>
    </section>
  );
}

const isOneValue = (body: string) => {
  try {
    parse(body);
    return true;
  } catch {
    return false;
  }
};

const tones: Record<Verdict["outcome"], Tone> = { accepted: "ok", duplicate: "off", rejected: "err" };

function Verdicts({ answer: a, stream }: { answer: Answer; stream: string }) {
  const list: Verdict[] = a.verdicts ?? [
    ...a.errors.map((e): Verdict => ({ index: e.index, outcome: "rejected", reason: e.code, message: e.message })),
    ...a.duplicate_of.map((d): Verdict => ({ index: d.index, outcome: "duplicate", of: d })),
  ];
  return (
    <>
      <p class="row">
        <b>{a.dry_run ? "Nothing was stored." : "Sent, and on disk."}</b>
        <span>
          {a.dry_run && "Sending would give: "}accepted {f.full(a.accepted)}, duplicates {f.full(a.duplicates)}, rejected{" "}
          {f.full(a.rejected)}.
        </span>
      </p>
      {a.warnings?.map(({ message }) => (
        <p key={message}>
          <Status tone="warn">{message}</Status>
        </p>
      ))}
      {list.length > 0 && (
        <ul class="verdicts">
          {list.map((v) => (
            <li key={`${v.index} ${v.outcome}`}>
              <span class="num dim">event {v.index}</span> <Status tone={tones[v.outcome]}>{v.outcome}</Status>{" "}
              {v.reason && <code>{v.reason}</code>} {v.message}
              {v.of?.partition !== undefined && (
                <>
                  of{" "}
                  <Link to={streamPath(stream, `p/${v.of.partition}/o/${v.of.offset}`)}>
                    {v.of.partition}:{String(v.of.offset)}
                  </Link>
                </>
              )}
              {v.of?.index !== undefined && <>of event {v.of.index} above</>}
            </li>
          ))}
        </ul>
      )}
    </>
  );
}
