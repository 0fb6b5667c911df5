// Dialogs that edit a definition: a view's SQL, and a table's columns. They show the server's plan before they act.
import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { parse } from "../base/json.ts";
import { say } from "../base/say.ts";
import { types } from "../events/columns.ts";
import { get, ident, quote, rows, sql, text, useResource } from "../server/api.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { type Token, tokens } from "../sql/lex.ts";
import { staysOpen } from "../ui/action.ts";
import { Dialog } from "../ui/dialog.tsx";
import { Check, Field, FormDialog, need, Select, useFields } from "../ui/form.tsx";
import { Shown } from "../ui/states.tsx";
import { Status } from "../ui/values.tsx";

interface Step {
  name: string;
  kind: string;
  action: "create" | "alter" | "rebuild" | "drop" | "unchanged" | "unlisted" | "refused";
  statement: string;
  notes: string[];
  rows: "" | "kept" | "same" | "may_differ" | "lost";
  notice: string;
}
interface Stored {
  shard: number;
  statement: string;
}
interface Ends {
  done: () => void;
  close: () => void;
}

const changes = (step: Step) => !["unchanged", "unlisted", "refused"].includes(step.action);

// `stream`: one that is in the same shard. A table that a source has created has no statement.
function WithDefinition({
  title,
  name,
  stream,
  close,
  children,
}: {
  title: string;
  name: string;
  stream: string;
  close: () => void;
  children: (stored: Stored) => ComponentChildren;
}) {
  const stored = useResource(async (signal): Promise<Stored> => {
    const shard = Number(
      (await rows<{ shard: number }>(`SELECT shard FROM sys.streams WHERE name = ${quote(stream)}`, { signal }))[0]?.shard ?? 0,
    );
    const { definitions } = await get<{ definitions: { kind: string; statement: string }[] }>(
      `/v1/definitions?shard=${shard}&name=${encodeURIComponent(name)}`,
      { signal },
    );
    return { shard, statement: definitions.find((d) => ["view", "table", "stream"].includes(d.kind))?.statement ?? "" };
  });
  if (stored.data.value?.statement) return <>{children(stored.data.value)}</>;
  return (
    <Dialog title={title} onClose={close}>
      <Shown of={stored} what="The definition">
        {() => <p>A source has created {name}, and keeps its columns current. Change the table in PostgreSQL.</p>}
      </Shown>
    </Dialog>
  );
}

function Plan({ steps }: { steps: Step[] }) {
  const section = useRef<HTMLElement>(null);
  useEffect(() => section.current?.scrollIntoView({ block: "nearest" }), [steps]);
  const readers = steps.filter((step) => step.action === "unlisted");
  const shown = steps.filter((step) => changes(step) || step.action === "refused" || step.notes.length > 0);
  return (
    <section class="plan" aria-label="The plan" ref={section}>
      <h3>Plan</h3>
      {shown.map((step, i) => (
        <div key={i}>
          <Status tone={step.action === "refused" ? "err" : step.notes.length > 0 || step.rows === "lost" ? "warn" : "ok"}>
            {step.action === "unlisted" ? "affects" : step.action} {step.name}
          </Status>
          {step.notice && <p>{step.notice[0]!.toUpperCase() + step.notice.slice(1)}.</p>}
          {step.action === "rebuild" && step.kind === "view" && <p class="dim">The old view answers until the new one is complete.</p>}
          {step.notes.map((note) => (
            <p key={note}>{note}</p>
          ))}
          {changes(step) && <pre>{step.statement}</pre>}
        </div>
      ))}
      {!steps.some((step) => changes(step) || step.action === "refused") && <p>Nothing would change.</p>}
      {readers.length > 0 && (
        <p class="dim">These depend on it, and stay: {readers.map((step) => `${step.kind} ${step.name}`).join(", ")}.</p>
      )}
    </section>
  );
}

// The main button first asks for the plan, and then runs it. A plan counts only until a field changes.
function PlanDialog({
  title,
  shard,
  fields,
  script,
  mayLose = "",
  done,
  close,
  children,
}: Ends & {
  title: string;
  shard: number;
  fields: ReturnType<typeof useFields>;
  script: () => string;
  mayLose?: string;
  children: ComponentChildren;
}) {
  const planned = useSignal<{ script: string; steps: Step[] } | undefined>(undefined);
  const current = () => {
    try {
      return planned.value?.script === script() ? planned.value.steps : undefined;
    } catch {
      return undefined; // FormDialog says what is missing
    }
  };
  const mayRun = (steps?: Step[]) => steps !== undefined && steps.some(changes) && !steps.some((step) => step.action === "refused");
  const submit = async () => {
    const steps = current();
    planned.value = undefined;
    if (!mayRun(steps)) {
      const body = script();
      const answer = await text(`/v1/plan?shard=${shard}&allow_drop=${encodeURIComponent(mayLose)}`, {
        body,
        type: "text/plain",
        isRead: true,
      });
      planned.value = { script: body, steps: (parse(answer) as unknown as { steps: Step[] }).steps };
      say("The plan is shown");
      return staysOpen;
    }
    for (const [i, step] of steps!.filter(changes).entries())
      await sql(step.statement).catch((e: Error) => {
        throw i === 0 ? e : new Error(`Step ${i + 1} failed, and those before it have run: ${e.message}`);
      });
    say(`${title}: done`);
    return done();
  };
  const check = () => {
    script();
    return [];
  };
  const steps = current();
  return (
    <FormDialog
      title={title}
      verb={mayRun(steps) ? "Apply the plan" : "Show the plan"}
      fields={fields}
      write={check}
      submit={submit}
      close={close}
    >
      {children}
      {steps && <Plan steps={steps} />}
    </FormDialog>
  );
}

const isDerived = (statement: string) => /^CREATE (STREAM|TABLE) /.test(statement) && /\bAS\s+SELECT\b/.test(statement);

const rebuildClauses = [
  ["FROM RETAINED", "Give up the results of expired events"],
  ["WITH CURRENT TABLES", "Join old events with the present rows of tables"],
  ["CONSUMERS FROM NOW", "Let sinks and consumer groups go on with later events"],
] as const;

export function SqlEditor({ name, stream, ...ends }: Ends & { name: string; stream: string }) {
  const field = useFields();
  const title = `SQL of ${name}`;
  // On a line of its own, because the statement may end in a comment.
  const script = () => {
    const allowed = field("stored") === "REBUILD" ? rebuildClauses.flatMap(([clause]) => (field(clause) ? clause : [])) : [];
    return field("stored") ? `${field("sql").replace(/[\s;]+$/, "")}\n${[field("stored"), ...allowed].join(" ")}` : field("sql");
  };
  return (
    <WithDefinition title={title} name={name} stream={stream} close={ends.close}>
      {({ shard, statement }) => (
        <PlanDialog title={title} shard={shard} fields={field} script={script} mayLose={field("FROM RETAINED") ? name : ""} {...ends}>
          <label>
            SQL
            <textarea
              name="sql"
              aria-label="SQL"
              rows={Math.min(16, statement.split("\n").length + 3)}
              required
              spellcheck={false}
              defaultValue={statement}
            />
          </label>
          {isDerived(statement) && (
            <Select
              label="Stored events"
              name="stored"
              of={[
                ["", "Choose, if the SELECT changes"],
                ["REBUILD", "Compute them again, with all flows behind them (REBUILD)"],
                [/\bFROM NOW\b/.test(statement) ? "KEEP RESULTS" : "FROM NOW", "Keep them, and change only later events"],
              ]}
            />
          )}
          {field("stored") === "REBUILD" &&
            rebuildClauses.map(([clause, label]) => <Check key={clause} label={`${label} (${clause})`} name={clause} />)}
        </PlanDialog>
      )}
    </WithDefinition>
  );
}

// Cuts a text before each token outside of parentheses for which `begins` is true.
function cut(whole: string, begins: (token: Token) => boolean): string[] {
  const parts = [""];
  let depth = 0;
  for (const token of tokens(whole)) {
    if (token.text === ")") depth--;
    if (depth === 0 && begins(token)) parts.push("");
    if (token.text === "(") depth++;
    parts[parts.length - 1] += token.text;
  }
  return parts.map((part) => part.trim());
}

interface Column {
  name: string;
  path: string;
  type: string;
  initial: string; // its DEFAULT, as SQL
  clauses: string[]; // all others
  isKey: boolean;
}

// The server lists the columns in their order, and then the PRIMARY KEY.
function readTable(statement: string, info: StreamInfo) {
  const [head, list = "", ...tail] = cut(statement, (token) => token.text === "(" || token.text === ")");
  const items = cut(list.slice(1), (token) => token.text === ",").map((item) => item.replace(/^,\s*/, ""));
  const key = tokens(items.pop()!)
    .filter((token) => token.kind === "word" || token.kind === "name")
    .slice(2)
    .map((token) => (token.kind === "name" ? token.text.slice(1, -1).replaceAll('""', '"') : token.text));
  const columns = items.map((item, i): Column => {
    const [type = "", ...clauses] = cut(
      item.slice(tokens(item)[0]!.text.length),
      (token) => token.kind === "word" && /^(NOT|CHECK|DEFAULT|FROM)$/.test(token.text),
    );
    const { name, path } = info.columns[i]!;
    const isDefault = (clause: string) => clause.startsWith("DEFAULT");
    return {
      name,
      path,
      type,
      initial: clauses.find(isDefault)?.slice("DEFAULT (".length, -1) ?? "",
      clauses: clauses.filter((clause) => !isDefault(clause)),
      isKey: key.includes(name),
    };
  });
  return { head, columns, key, tail: tail.join(" ") };
}

function TableColumns({ title, info, stored, ...ends }: Ends & { title: string; info: StreamInfo; stored: Stored }) {
  const field = useFields();
  const added = useSignal(0);
  const { head, columns, key, tail } = readTable(stored.statement, info);
  const all = [
    ...columns,
    ...Array.from({ length: added.value }, (): Column => ({ name: "", path: "", type: "TEXT", initial: "", clauses: [], isKey: false })),
  ];
  const script = () => {
    const lines = all.flatMap((column, i) => {
      const name = field(`name ${i}`);
      if (field(`drop ${i}`) || (!name && !column.name)) return [];
      need(name, `Enter a name for ${column.name}.`);
      // With its old path, the plan knows that it is the same column.
      const path =
        column.name && name !== column.name && !column.clauses.some((clause) => clause.startsWith("FROM")) && `FROM ${quote(column.path)}`;
      return [
        [ident(name), field(`type ${i}`), field(`default ${i}`) && `DEFAULT (${field(`default ${i}`)})`, ...column.clauses, path]
          .filter(Boolean)
          .join(" "),
      ];
    });
    const keyNow = key.map((name) => ident(field(`name ${columns.findIndex((column) => column.name === name)}`)));
    return `${head} (${lines.join(", ")}, PRIMARY KEY (${keyNow.join(", ")})${tail}`;
  };
  const drops = all.some((_, i) => field(`drop ${i}`));
  return (
    <PlanDialog title={title} shard={stored.shard} fields={field} script={script} mayLose={drops ? info.name : ""} {...ends}>
      <div class="form-rows of-table" role="group" aria-label="Columns">
        <div aria-hidden="true">
          <span>Column</span>
          <span>Type</span>
          <span>Default, in SQL</span>
          <span />
        </div>
        {all.map((column, i) => {
          const label = column.name || `new column ${i - columns.length + 1}`;
          return (
            <div key={i}>
              <Field isBare label={`Name of ${label}`} name={`name ${i}`} value={column.name} />
              <Select
                isBare
                label={`Type of ${label}`}
                name={`type ${i}`}
                value={column.type}
                of={column.isKey ? types.filter(([type]) => type === column.type) : types}
              />
              <Field isBare label={`Default of ${label}`} name={`default ${i}`} value={column.initial} placeholder="none" />
              <span>
                {column.isKey ? (
                  <span class="dim">key</span>
                ) : (
                  column.name && <Check label="Drop" fullLabel={`Drop ${label}`} name={`drop ${i}`} />
                )}
              </span>
            </div>
          );
        })}
      </div>
      <div>
        <button type="button" class="button small" onClick={() => added.value++}>
          Add a column
        </button>
      </div>
    </PlanDialog>
  );
}

export function TableEditor({ info, ...ends }: Ends & { info: StreamInfo }) {
  const title = `Columns of ${info.name}`;
  return (
    <WithDefinition title={title} name={info.name} stream={info.name} close={ends.close}>
      {(stored) => <TableColumns title={title} info={info} stored={stored} {...ends} />}
    </WithDefinition>
  );
}
