// SQL: an editor, what there is to ask, and the answer as it comes.
import { useSignal } from "@preact/signals";
import { useEffect, useMemo, useRef } from "preact/hooks";
import { shownZone } from "../base/calendar.ts";
import { clock, day, durationMs, full, seconds, withUnit, zoneName } from "../base/format.ts";
import { plain } from "../base/json.ts";
import { useKeys } from "../base/keys.ts";
import { asksBeforeChanges, visible } from "../base/prefs.ts";
import { Link, newAlertPath, path, query, setQuery } from "../base/router.tsx";
import { say } from "../base/say.ts";
import type { Table } from "../base/schema.ts";
import { AddToDashboard } from "../dashboard/add.tsx";
import { firstRows, get, Problem, usePart, useResource } from "../server/api.ts";
import { isCallerKnown, may } from "../server/me.ts";
import { draft, forget, past, remember } from "../server/past.ts";
import { cells } from "../sql/answer.ts";
import { catalog, loadCatalog, wantColumns } from "../sql/catalog.ts";
import { displayOf, refreshes } from "../sql/display.ts";
import { Editor, type EditorHandle } from "../sql/editor.tsx";
import { download, type Format } from "../sql/export.ts";
import { Grid } from "../sql/grid.tsx";
import { changesRows, dangerOf, hasDelete, onlyReads, quoted, type Statement, statementAt, unitsOf } from "../sql/lex.ts";
import { flowClauses, type Question, questionOf, withClause } from "../sql/question.ts";
import { allRowsOf, cancel, type Result, result, run } from "../sql/run.ts";
import { loadSaved, SaveDialog, type SavedQuery } from "../sql/saved.tsx";
import { isDrawable, shapeOf, titleOf } from "../sql/shape.ts";
import { ParameterFields, parametersOf, usualType, withValues } from "../sql/values.tsx";
import { AsCustomer, previewedCustomer } from "../ui/as-customer.tsx";
import { Choice, Pick, plainly } from "../ui/choice.tsx";
import { cliOf, CopyAs, curlOf, shell } from "../ui/copy.tsx";
import { Danger } from "../ui/danger.tsx";
import { Dialog } from "../ui/dialog.tsx";
import { type Health, HealthBanner } from "../ui/health.tsx";
import { Icon } from "../ui/icons.tsx";
import { Failed, Shown } from "../ui/states.tsx";
import { Name, Status } from "../ui/values.tsx";

const linkMax = 6000; // characters of a statement in the address; a server takes no more in one line
const rowChoices = ["1000", "10000", "100000"];
const timeChoices: [string, number][] = [
  ["10 s", 10_000],
  ["1 m", 60_000],
  ["10 m", 600_000],
];

// Until the server has said who the caller is, the draft may be an earlier user's.
const stored = () => {
  try {
    return (isCallerKnown.peek() && sessionStorage.getItem(draft)) || "";
  } catch {
    return "";
  }
};

export default function Sql() {
  const asked = query.value.get("q");
  const text = useSignal(asked ?? stored());
  const editor = useRef<EditorHandle | undefined>(undefined);
  const ask = useSignal<(Statement & Partial<Question>) | undefined>(undefined);
  const counting = useSignal(false);
  const pastOpen = useSignal(false);
  const saving = useSignal<{ sql: string; opened?: SavedQuery } | undefined>(undefined);
  const caret = useSignal(0);
  const tables = useResource((s) => loadCatalog(s));
  const rows = rowChoices.includes(query.value.get("rows") ?? "") ? query.value.get("rows")! : String(firstRows);
  const time = timeChoices.find(([, ms]) => String(ms) === query.value.get("timeout_ms"))?.[1] ?? 10_000;
  const now = result.value;
  const running = now?.state === "running";
  const linked = useRef<string | null>(null); // the statement of the address that was seen last

  const zone = query.value.get("zone") || undefined;
  const customer = previewedCustomer();
  const limits = { zone, customer, maxRows: Number(rows), timeoutMs: time === 10_000 ? undefined : time };
  const { refresh } = displayOf(query.value);

  // `source`: the editor's text when the user asked. They may type on while the statement is counted or runs.
  const start = async (statement: Statement, source = text.value) => {
    const reads = onlyReads(statement.text);
    const isKept = !hasDelete(source);
    if (isKept && source.length <= linkMax) {
      linked.current = source;
      if (query.value.get("q") !== source) setQuery({ q: source }, { replace: false });
    } else {
      setQuery({ q: undefined });
    }
    const r = await run(statement.text, source, statement.start, { ...limits, parameters: parametersOf(statement.text) });
    if (r.state === "cancelled") return say("Cancelled", false);
    if (isKept) remember({ sql: source, at: Date.now(), rows: r.rows.length, ok: r.state === "done" });
    if (r.state === "done") say(r.columns.length > 0 ? withUnit(r.rows.length, "rows") : "Done", false);
    if (r.state === "done" && !reads) tables.reload();
  };
  const countFirst = async (statement: Statement) => {
    const [source, screen] = [text.value, path.value];
    counting.value = true;
    const question = await questionOf(statement.text, limits);
    counting.value = false;
    if (path.value !== screen) return say("The statement was not run, because you left the editor");
    if (question) ask.value = { ...statement, ...question };
    else await start(statement, source);
  };
  const choose = (clause: string) => {
    const { text: asked, start: from, end } = ask.value!;
    ask.value = undefined;
    void countFirst({ text: withClause(asked, clause), start: from, end });
  };
  const go = (prefix = "") => {
    const statement = statementAt(text.value, editor.current?.caret() ?? 0);
    if (!statement || running || counting.value) return;
    if (prefix && !/^explain\b/i.test(statement.text))
      return void start({ ...statement, text: prefix + statement.text, start: statement.start - prefix.length });
    if (dangerOf(statement.text)) ask.value = statement;
    else if (changesRows(statement.text) && asksBeforeChanges.value === "on") void countFirst(statement);
    else void start(statement);
  };

  // A link is run when it only reads; whatever else waits for the button.
  useEffect(() => {
    if (asked === null || asked === linked.current) return;
    linked.current = asked;
    text.value = asked;
    const statement = statementAt(asked, 0);
    if (statement && onlyReads(statement.text)) void start(statement);
  }, [asked]);
  useEffect(() => {
    if (asked === null) text.value ||= stored();
  }, [isCallerKnown.value]);
  useEffect(() => {
    try {
      if (isCallerKnown.value) sessionStorage.setItem(draft, hasDelete(text.value) ? "" : text.value);
    } catch {
      // It is only not there after a reload.
    }
  }, [text.value, isCallerKnown.value]);
  useEffect(() => () => cancel(), []);
  // The editor gets the focus, because typing would otherwise run shortcuts. Not on a touch screen, where a keyboard would hide the result.
  useEffect(() => void (matchMedia("(pointer: coarse)").matches || editor.current?.focus()), []);
  const runAgain = (changed: Partial<typeof limits>) => {
    if (now && onlyReads(now.statement))
      void run(now.statement, now.source, now.offset, { ...limits, parameters: now.parameters, ...changed });
  };
  const chooseZone = (name: string) => {
    setQuery({ zone: name });
    runAgain({ zone: name || undefined });
  };
  const chooseRows = (most: string) => {
    setQuery({ rows: most === String(firstRows) ? undefined : most });
    runAgain({ maxRows: Number(most) });
  };
  useEffect(() => {
    if (!refresh || !visible.value || now?.state !== "done" || !onlyReads(now.statement)) return;
    const timer = setTimeout(
      () => void run(now.statement, now.source, now.offset, { ...limits, parameters: now.parameters, quietly: true }),
      Math.min(durationMs(refresh)!, 86_400_000),
    );
    return () => clearTimeout(timer);
  }, [now, refresh, visible.value]);
  useKeys([
    { keys: "/", about: "to the editor", run: () => editor.current?.focus() },
    { keys: "h", about: "earlier statements", run: () => (pastOpen.value = true) },
    {
      keys: "Escape",
      about: "cancel the statement that runs, or leave the editor",
      run: () => (running ? cancel() : editor.current?.blur()),
    },
  ]);

  const set = (sql: string) => {
    text.value = sql;
    linked.current = sql;
    setQuery({
      q: undefined,
      view: undefined,
      x: undefined,
      y: undefined,
      by: undefined,
      chart: undefined,
      unit: undefined,
      refresh: undefined,
      warn_above: undefined,
      saved: undefined,
    });
    const statement = statementAt(sql, 0);
    if (statement && onlyReads(statement.text)) void start(statement);
    editor.current?.focus();
  };
  const problem = now?.state === "failed" ? now.problem : undefined;
  const where = problem?.at.position;
  const fault =
    now && problem && where !== undefined && text.value === now.source
      ? { at: Math.max(0, now.offset + unitsOf(now.statement, where)), detail: problem.detail }
      : undefined;
  const one = () => statementAt(text.value, editor.current?.caret() ?? 0)?.text ?? "";
  const save = async () => {
    const [sql, name] = [one(), query.value.get("saved")];
    // If it cannot be read now, the dialog finds it when the user saves under its name.
    saving.value = { sql, opened: name ? await loadSaved(name).catch(() => undefined) : undefined };
  };
  const copied = () => {
    const sql = withValues(one(), parametersOf(one()));
    const parameters = [
      limits.timeoutMs && `timeout_ms=${limits.timeoutMs}`,
      zone && `time_zone=${encodeURIComponent(zone)}`,
      customer && `customer=${encodeURIComponent(customer)}`,
    ]
      .filter(Boolean)
      .join("&");
    return {
      curl: curlOf(`/v1/sql${parameters && `?${parameters}`}`, { sql }),
      cli: cliOf(
        `sql ${shell(sql)}${limits.timeoutMs ? ` --timeout ${limits.timeoutMs / 1000}s` : ""}${zone ? ` --time-zone ${shell(zone)}` : ""}`,
      ),
      sql,
    };
  };
  const zones = [...new Set([shownZone(), zone ?? "UTC"])].filter((name) => name !== "UTC");
  const danger = ask.value && dangerOf(ask.value.text);
  return (
    <>
      <div class="page-head">
        <h1>SQL</h1>
        <span class="spring" />
        <Link to="/queries" class="button small">
          <Icon name="saved" /> Saved
        </Link>
        <button type="button" class="button small" onClick={() => (pastOpen.value = true)}>
          <Icon name="clock" /> History
        </button>
        <CopyAs forms={copied} />
      </div>
      <div class="sql">
        <Tables names={catalog.value.tables} failed={tables.error.value?.detail} insert={(s) => editor.current?.insert(s)} open={set} />
        <div class="sql-main">
          <section class="panel" aria-label="Statement">
            <Editor text={text} fault={fault} onRun={go} onCaret={(at) => (caret.value = at)} handle={(h) => (editor.current = h)} />
            <ParameterFields statement={statementAt(text.value, caret.value)?.text ?? ""} run={go} />
            <div class="panel-foot">
              {running ? (
                <button type="button" class="button" onClick={cancel} title="Esc">
                  <Icon name="cross" /> Cancel
                </button>
              ) : (
                <button type="button" class="button primary" onClick={() => go()} title="Ctrl+Enter">
                  <Icon name="play" /> {counting.value ? "Counting rows …" : "Run"}
                </button>
              )}
              <button type="button" class="button" onClick={() => go("EXPLAIN ")} disabled={running} title="Show the query plan">
                Explain
              </button>
              {may("save") && (
                <button type="button" class="button" onClick={save} disabled={text.value.trim() === ""}>
                  <Icon name="saved" /> Save
                </button>
              )}
              <div class="row sql-options">
                <AsCustomer onChange={(id) => runAgain({ customer: id })} />
                {zones.length > 0 && (
                  <Pick
                    label="Time zone"
                    title="The zone of current_date, date_trunc() and times without an offset"
                    of={[["", "UTC"], ...plainly(zones)]}
                    now={zone ?? ""}
                    set={chooseZone}
                  />
                )}
                <Pick
                  label="Refresh"
                  of={[["", "never"], ...plainly([...new Set([...refreshes, refresh ?? "1s"])])]}
                  now={refresh ?? ""}
                  set={(every) => setQuery({ refresh: every })}
                />
                <Pick label="Row limit" of={rowChoices.map((r) => [r, full(r)])} now={rows} set={chooseRows} />
                <Pick
                  label="Timeout"
                  of={timeChoices.map(([label, ms]) => [String(ms), label])}
                  now={String(time)}
                  set={(ms) => setQuery({ timeout_ms: ms === "10000" ? undefined : ms })}
                />
              </div>
            </div>
          </section>
          {now ? <Answer now={now} located={fault !== undefined} /> : <Examples tables={catalog.value.tables} open={set} />}
        </div>
      </div>
      {ask.value?.needsClause && (
        <Dialog title="Flows have read these events" onClose={() => (ask.value = undefined)}>
          <div class="form">
            <p>What becomes of the views, tables and streams that are computed from them?</p>
            {flowClauses.map(([clause, label]) => (
              <button type="button" class="button" key={clause} onClick={() => choose(clause)}>
                {label}
              </button>
            ))}
          </div>
        </Dialog>
      )}
      {ask.value && !ask.value.needsClause && (
        <Danger
          title="This changes the server"
          text={ask.value.text}
          name={danger?.name}
          verb="Run it"
          close={() => (ask.value = undefined)}
          run={() => void start(ask.value!)}
        >
          <p>{ask.value.about ?? danger?.about}</p>
          {ask.value.warnings?.map((warning) => (
            <p class="sql-note warn" key={warning}>
              <Icon name="warn" /> {warning}
            </p>
          ))}
          {danger?.stream && <InUse name={danger.stream} />}
        </Danger>
      )}
      {saving.value && (
        <SaveDialog
          from={{
            sql: saving.value.sql,
            display: displayOf(query.value),
            parameters: parametersOf(saving.value.sql).flatMap(({ name, type }) =>
              query.value.has(`t.${name}`) || type !== usualType(name) ? { name, type } : [],
            ),
          }}
          opened={saving.value.opened}
          close={() => (saving.value = undefined)}
        />
      )}
      {pastOpen.value && <PastDialog close={() => (pastOpen.value = false)} open={set} />}
    </>
  );
}

function Answer({ now, located }: { now: Result; located: boolean }) {
  const shape = useMemo(() => shapeOf(now.columns, now.rows), [now.columns, now.rows.length]);
  const drawable = isDrawable(shape);
  const title = () => {
    const chosen = (key: string) => now.columns.flatMap((c, i) => (c.name === query.value.get(key) ? [i] : []));
    const by = chosen("by").length > 0 ? chosen("by") : shape.label;
    return titleOf(
      now.columns,
      chosen("y").length > 0 ? chosen("y") : shape.number.filter((i) => !by.includes(i)),
      by,
      shape.time.length > 0,
    );
  };
  const asChart = query.value.get("view") === "chart" && drawable;
  const isPlan = now.columns.length === 1 && now.columns[0]!.name === "plan";
  const loading = useSignal<AbortController | undefined>(undefined);
  const failure = useSignal<{ of: Result; why: string } | undefined>(undefined);
  useEffect(() => () => loading.peek()?.abort(), []);
  const save = async (format: Format) => {
    const abort = (loading.value = new AbortController());
    failure.value = undefined;
    try {
      const all = now.truncated ? await allRowsOf(now, abort.signal) : now;
      download(all, format, `weir-${new Date().toISOString().slice(0, 19).replace(/[:T]/g, "-")}`);
      say(`Saved ${withUnit(all.rows.length, "rows")}`);
    } catch (e) {
      const why = e instanceof Problem ? e.detail : "the query failed while its rows were sent, or the connection was lost";
      if (!abort.signal.aborted) failure.value = { of: now, why };
    } finally {
      loading.value = undefined;
    }
  };
  return (
    <section class="panel" aria-label="Result">
      <div class="panel-head">
        <Outcome now={now} />
        <span class="spring" />
        {now.columns.length > 0 && !isPlan && (
          <>
            {drawable && (
              <Choice
                name="Show as"
                of={[
                  ["table", "Table"],
                  ["chart", "Chart"],
                ]}
                now={asChart ? "chart" : "table"}
                set={(v) => setQuery({ view: v === "chart" ? v : undefined })}
              />
            )}
            {now.state === "done" && asChart && may("admin") && /^\s*(select|with)\b/i.test(now.statement) && (
              <Link class="button small" to={newAlertPath(withValues(now.statement, now.parameters))}>
                <Icon name="bell" /> Alert on this
              </Link>
            )}
            {now.state === "done" && onlyReads(now.statement) && (
              <AddToDashboard
                added={() => ({
                  tile: { title: title().slice(0, 60), sql: now.statement, display: displayOf(query.value) },
                  zone: query.value.get("zone") || "UTC",
                  parameters: now.parameters,
                })}
              />
            )}
            {now.state === "done" && now.rows.length > 0 && (
              <div class="row tight" role="group" aria-label="Download">
                {(["csv", "ndjson", "json"] as const).map((f) => (
                  <button
                    type="button"
                    class="button quiet small"
                    key={f}
                    disabled={loading.value !== undefined}
                    onClick={() => void save(f)}
                    aria-label={`Download as ${f.toUpperCase()}`}
                  >
                    <Icon name="save" /> {f.toUpperCase()}
                  </button>
                ))}
              </div>
            )}
          </>
        )}
      </div>
      {now.truncated && (
        <p class="sql-note warn">
          <Icon name="warn" /> The result was cut at the row limit, so these are only its first {full(now.rows.length, "rows")}. A download
          has all rows.
        </p>
      )}
      {loading.value && (
        <p class="sql-note" role="status">
          Reading all rows …{" "}
          <button type="button" class="button quiet small" onClick={() => loading.value?.abort()}>
            Cancel the download
          </button>
        </p>
      )}
      {failure.value?.of === now && (
        <p class="sql-note warn" role="alert">
          <Icon name="warn" /> Nothing was saved: {failure.value.why}
        </p>
      )}
      {now.notice && <p class="sql-note">{now.notice}</p>}
      {now.health && <HealthBanner health={now.health as Health}>{now.warnings?.[0]}</HealthBanner>}
      {now.warnings?.slice(now.health ? 1 : 0).map((warning) => (
        <p class="sql-note warn" key={warning}>
          <Icon name="warn" /> {warning}
        </p>
      ))}
      {now.problem && !located && <Failed problem={now.problem} what="The statement" />}
      {isPlan ? (
        <pre class="sql-plan" tabIndex={0}>
          {now.rows.map((r) => `${plain(cells(r)[0]!)}\n`).join("")}
        </pre>
      ) : now.rows.length > 0 ? (
        asChart ? (
          <Drawn statement={now.statement} truncated={now.truncated} columns={now.columns} rows={now.rows} />
        ) : (
          <Grid columns={now.columns} rows={now.rows} />
        )
      ) : (
        now.state === "done" &&
        now.columns.length > 0 && <p class="dim pad">No rows. The columns would be {now.columns.map((c) => c.name).join(", ")}.</p>
      )}
    </section>
  );
}

function Drawn(of: Pick<Result, "columns" | "rows" | "statement" | "truncated">) {
  const part = usePart(() => import("../sql/picture.tsx"));
  return (
    <Shown of={part} what="The chart">
      {({ Picture }) => <Picture {...of} />}
    </Shown>
  );
}

function Outcome({ now }: { now: Result }) {
  const took = seconds(now.tookMs / 1000);
  const n = (
    <b class="num" title={full(now.rows.length)}>
      {withUnit(now.rows.length, "rows")}
    </b>
  );
  if (now.state === "running")
    return (
      <span class="row tight">
        <span class="pulse" aria-hidden="true" /> <span class="num">{took}</span>
        {now.rows.length > 0 && <>, {n}</>}
      </span>
    );
  if (now.state === "cancelled")
    return (
      <span class="row tight">
        <Status tone="off">cancelled after {took}</Status>
        {now.rows.length > 0 && <>{n} received</>}
      </span>
    );
  if (now.state === "failed")
    return (
      <Status tone="err">
        {now.problem!.code === "deadline" ? "stopped at its time limit" : now.problem!.status === 0 ? "no response" : "refused"}
      </Status>
    );
  if (now.columns.length === 0) return <Status tone="ok">done in {seconds((now.serverMs ?? 0) / 1000)}</Status>;
  return (
    <span class="row tight">
      <Status tone="ok">{n}</Status>
      <span class="dim num" title={`${took} until it was here; everything up to ${now.appliedIndex} was seen`}>
        in {seconds((now.serverMs ?? 0) / 1000)}
      </span>
    </span>
  );
}

function Tables({
  names,
  failed,
  insert,
  open,
}: {
  names: Table[];
  failed?: string;
  insert: (text: string) => void;
  open: (sql: string) => void;
}) {
  const filter = useSignal("");
  const chosen = useSignal("");
  const wanted = filter.value.toLowerCase();
  const matches = (t: Table) => t.name.toLowerCase().includes(wanted);
  // Dead letters and late rows stand by themselves only if the filter finds them and not what they belong to.
  const fit = names.filter((t) => matches(t) && !t.under?.some((name) => name.toLowerCase().includes(wanted)));
  const most = 100; // of each group
  return (
    <details class="panel sql-tables" open={innerWidth >= 1000}>
      <summary>Tables</summary>
      {names.length > 12 && (
        <input
          type="search"
          placeholder="Filter"
          aria-label="Filter tables"
          value={filter.value}
          onInput={(e) => (filter.value = e.currentTarget.value)}
        />
      )}
      {failed && names.length === 0 && <p class="dim pad">{failed}</p>}
      {(["Streams", "Tables", "Views", "Server"] as const).map((group) => {
        const mine = fit.filter((t) => t.group === group);
        return (
          mine.length > 0 && (
            <div key={group}>
              <h2>{group}</h2>
              <ul>
                {mine.slice(0, most).map((t) => (
                  <li key={t.name}>
                    <button
                      type="button"
                      class="sql-table"
                      aria-label={t.name}
                      aria-expanded={chosen.value === t.name}
                      title={`${t.name}, ${t.about}`}
                      onClick={() => {
                        chosen.value = chosen.value === t.name ? "" : t.name;
                        if (chosen.value) void wantColumns(t.name);
                      }}
                    >
                      <Name of={t.name} />
                    </button>
                    {chosen.value === t.name && (
                      <ul class="sql-columns">
                        {catalog.value.columns.get(t.name)?.map((c) => (
                          <li key={c.name}>
                            <button type="button" onClick={() => insert(quoted(c.name))} title={`Put ${c.name} into the statement`}>
                              {c.name} <small class="dim">{c.type.toLowerCase()}</small>
                            </button>
                          </li>
                        ))}
                        <li>
                          <button type="button" class="sql-look" onClick={() => open(newest(t))}>
                            Preview
                          </button>
                        </li>
                        {names
                          .filter((below) => below.under?.includes(t.name))
                          .map((below) => (
                            <li key={below.name}>
                              <button type="button" class="sql-look" title={`Preview ${below.name}`} onClick={() => open(newest(below))}>
                                {below.about === "late rows" ? `Late rows of ${below.under![1]}` : "Dead letters"}
                              </button>
                            </li>
                          ))}
                      </ul>
                    )}
                  </li>
                ))}
              </ul>
              {mine.length > most && <p class="dim pad">{full(mine.length - most)} more: use the filter</p>}
            </div>
          )
        );
      })}
      {names.length > 0 && fit.length === 0 && <p class="dim pad">No such table</p>}
    </details>
  );
}

const newest = (t: Table) =>
  t.about === "stream"
    ? `SELECT *, _append_time\nFROM ${quoted(t.name)}\nORDER BY _append_time DESC\nLIMIT 100`
    : `SELECT *\nFROM ${quoted(t.name)}\nLIMIT 100`;

function Examples({ tables, open }: { tables: Table[]; open: (sql: string) => void }) {
  const stream = tables.find((t) => t.about === "stream");
  const view = tables.find((t) => t.group === "Views");
  const all: [string, string][] = [];
  if (stream) {
    all.push([`The newest events of ${stream.name}`, newest(stream)]);
    all.push([
      `Events of ${stream.name} per minute`,
      `SELECT bucket(_append_time, '1m') AS minute, count(*) AS events\nFROM ${quoted(stream.name)}\nWHERE _append_time >= ago('1h')\nGROUP BY 1 ORDER BY 1`,
    ]);
  }
  if (view) all.push([`Preview ${view.name}`, newest(view)]);
  all.push(["Events received, by outcome", "SELECT * FROM sys.counters"]);
  return (
    <div class="sql-examples">
      <h2>Examples</h2>
      <ul>
        {all.map(([name, sql]) => (
          <li key={name}>
            <button type="button" onClick={() => open(sql)}>
              <b>{name}</b>
              <code>{sql.replace(/\s+/g, " ")}</code>
            </button>
          </li>
        ))}
      </ul>
      <p class="dim">
        <kbd>Ctrl Enter</kbd> runs the statement at the caret, <kbd>Ctrl Space</kbd> lists names, <kbd>Tab</kbd> completes, <kbd>Esc</kbd>{" "}
        cancels.
      </p>
    </div>
  );
}

// What a statement takes away is used by somebody, perhaps: views that read the stream, whoever sends to it.
function InUse({ name }: { name: string }) {
  const found = useResource(async (s) => {
    const [histogram, views] = await Promise.all([
      get<{ events: number }>(`/v1/streams/${encodeURIComponent(name)}/histogram?from=5m&buckets=1`, { signal: s }),
      get<{ views: { name: string; stream: string }[] }>("/v1/views", { signal: s }),
    ]);
    return { events: histogram.events, views: views.views.filter((v) => v.stream === name).map((v) => v.name) };
  });
  const now = found.data.value;
  if (!now) return null;
  return (
    <p>
      {now.events > 0 ? <b>{withUnit(now.events, "events")} received in the last 5 minutes.</b> : "No events in the last 5 minutes."}{" "}
      {now.views.length > 0 ? `Views that read it: ${now.views.join(", ")}.` : "No view reads it."}
    </p>
  );
}

function PastDialog({ close, open }: { close: () => void; open: (sql: string) => void }) {
  return (
    <Dialog title="Earlier statements" onClose={close} class="past">
      {past.value.length === 0 ? (
        <p class="dim pad">None yet. Your queries are listed here, in this browser only.</p>
      ) : (
        <>
          <ul class="past-list" tabIndex={0}>
            {past.value.map((p) => (
              <li key={p.sql}>
                <button
                  type="button"
                  onClick={() => {
                    close();
                    open(p.sql);
                  }}
                >
                  <code>{p.sql}</code>
                  <small class="dim">
                    {day(p.at)} {clock(p.at, { withMs: false })} {zoneName()}, {p.ok ? withUnit(p.rows, "rows") : "failed"}
                  </small>
                </button>
              </li>
            ))}
          </ul>
          <p class="pad">
            <button type="button" class="button small" onClick={forget}>
              Forget all
            </button>{" "}
            <span class="dim">Stored in this browser only.</span>
          </p>
        </>
      )}
    </Dialog>
  );
}
