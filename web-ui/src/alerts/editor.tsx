// The form of an alert has a row each for its data, its condition, data that stops, and whom it notifies.
import { useComputed, useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import * as f from "../base/format.ts";
import { query, setQuery, sqlPath } from "../base/router.tsx";
import type { Origin } from "../builder/builder.tsx";
import { guessedKinds, isGuessed } from "../builder/offers.ts";
import { labelName } from "../builder/statement.ts";
import { SearchBox, useSettled } from "../events/search-box.tsx";
import { failuresOf, type Filter } from "../events/search.ts";
import { ident, quote, type Resource, rows, sql, useResource } from "../server/api.ts";
import { hasFormat } from "../server/cluster.ts";
import { may, me } from "../server/me.ts";
import { type Form, formFor } from "../sql/form.ts";
import { Onward, staysOpen } from "../ui/action.ts";
import { AddConnection, AddConnectionButton, maySetConnections } from "../ui/add-connection.tsx";
import { type Options, plainly } from "../ui/choice.tsx";
import { Field, need, Select, SqlDialog, useFields } from "../ui/form.tsx";
import { Icon } from "../ui/icons.tsx";
import { Status } from "../ui/values.tsx";
import type { Alert } from "./model.ts";
import { choicesIn, filterIn } from "./old-form.ts";
import { windows } from "./on-events.ts";
import { Preview } from "./preview.tsx";
import { isUnusual, type Rule, rowsRule, streamRule } from "./rule.ts";
import type { Seen } from "./silence.ts";
import { loadRows, loadSources, loadStream, type RowsSubject, type Source, type StreamSubject, subqueryOf } from "./subject.ts";
import { widths } from "./unusual.ts";

const periodOf = (span: string) => f.period(f.durationMs(span) ?? 0);
const waits = [
  ["", "at once"] as const,
  ...["1m", "5m", "15m", "1h"].map((span) => [span, `once it has lasted ${periodOf(span)}`] as const),
];
const seasons = ["day", "week"].map((season) => [season, `earlier ${season}s`] as const);
const onMissing = [["alert", "Alert"] as const, ["ignore", "Ignore"] as const];
const onSilentGroup = [["", "fires until it is retired"] as const, ["yes", "is forgotten"] as const];
const periods = (all: number[] = []) => all.map((ms) => [String(ms), f.period(ms)] as const);
const nothing: Filter = { text: "", isSql: false };

const Row = ({ label, children }: { label: string; children: ComponentChildren }) => (
  <div class="alert-row">
    <b>{label}</b>
    <div>{children}</div>
  </div>
);

// What the user has chosen for one source.
interface Draft {
  choices: Form;
  match?: Filter;
  among?: Filter;
}

// "Alert on this" beside a chart. The form is open while the address says so, so that a tile can link to it. The list
// of alerts replaces that address, so that going back does not open the form again.
export function AlertButton({ from }: { from: () => Origin }) {
  if (!may("admin")) return null;
  return (
    <>
      <button type="button" class="button small" onClick={() => setQuery({ alert: "1" })}>
        <Icon name="bell" /> Alert on this
      </button>
      {query.value.has("alert") && (
        <AlertDialog from={from()} done={() => new Onward("/alerts", true)} close={() => setQuery({ alert: undefined })} />
      )}
    </>
  );
}

function useSubject(source: { value: Source | undefined }, choices: { value: Form }) {
  const asked = useComputed(() => JSON.stringify([source.value, choices.value["metric"] ?? "", choices.value["time"] === "none"]));
  const loaded: Resource<Loaded | undefined> = useResource<Loaded | undefined>(
    async (signal) => {
      const key = asked.value,
        [of, metric, isTimeless] = JSON.parse(key) as [Source | null, string, boolean];
      if (!of) return undefined;
      const { label, stream } = of;
      return stream
        ? { key, label, stream: await loadStream(stream, metric, signal) }
        : { key, label, rows: await loadRows(of, isTimeless, signal) };
    },
    () => (loaded.error.peek() ? 1000 : 0), // a new view cannot be read until it is built
  );
  // While another metric is read, the fields of the same source stay, and keep the focus.
  const subject = loaded.data.value?.label === source.value?.label ? loaded.data.value : undefined;
  return { subject, isCurrent: subject?.key === asked.value, failure: loaded.error.value?.detail };
}
interface Loaded {
  key: string;
  label: string; // of the source
  stream?: StreamSubject;
  rows?: RowsSubject;
}

// `edited` is the alert to change. The caller has checked that its stored form still matches its query.
export function AlertDialog({ from, edited, done, close }: { from?: Origin; edited?: Alert; done: () => unknown; close: () => void }) {
  const clauses = edited?.clauses,
    saved = clauses?.form ?? undefined;
  const field = useFields();
  const listed = useResource(loadSources);
  const connections = useResource(
    (signal) => rows<{ name: string }>("SELECT name FROM sys.connections WHERE kind IN ('webhook', 'smtp') ORDER BY name", { signal }),
    2_000,
  );
  const alerts = useResource((signal) => rows<{ name: string }>("SELECT DISTINCT name FROM sys.alerts", { signal }));
  const [targets, taken] = [connections.data.value?.map((c) => c.name), alerts.data.value];

  // An alert keeps its own copy of a query, which the list may not have.
  const first = saved?.["source"] ?? from?.source,
    statement = from?.query ? subqueryOf(from.query) : saved?.["from"]?.startsWith("(") ? saved["from"] : undefined;
  const sources = useComputed((): Source[] | undefined => {
    const all = listed.data.value;
    return all && statement && !all.some((s) => s.label === first) ? [{ label: first!, from: statement }, ...all] : all;
  });
  const picked = useSignal(first);
  const source = useComputed(() => sources.value?.find((s) => s.label === (picked.value ?? s.label)));
  const drafts = useSignal<Record<string, Draft>>({
    [first ?? ""]: saved
      ? choicesIn(saved)
      : { ...from, choices: from?.choices ?? {}, match: from?.match?.text || from?.choices ? from.match : undefined },
  });
  const draft = useComputed(() => drafts.value[source.value?.label ?? ""] ?? { choices: {} });
  const edit = (change: Partial<Draft>, label = source.value!.label) =>
    (drafts.value = { ...drafts.value, [label]: { ...draft.value, ...change } });
  const choose = (change: Form) => edit({ choices: { ...draft.value.choices, ...change } });
  const { subject, isCurrent, failure } = useSubject(
    source,
    useComputed(() => draft.value.choices),
  );

  // Until the user types, the box has the stored filter or the search of the chart. Without those, it proposes the stream's
  // failures, but only for an alert on too many of them.
  const { stream } = subject ?? {},
    { choices } = draft.value;
  const levels = stream?.fields.filter((c) => c.isLevel) ?? [];
  const proposes =
    !choices["metric"] && /^(above|high|)$/.test(choices["test"] ?? "") && /^(events|share|)$/.test(choices["measure"] ?? "");
  const match =
    draft.value.match ??
    (!stream
      ? nothing
      : saved && source.value?.label === first
        ? filterIn(saved, stream.fields)
        : proposes
          ? failuresOf(levels.length > 0 ? levels : stream.fields)
          : nothing);
  const among = draft.value.among ?? nothing;
  const ruleFor = (seen?: Seen) =>
    stream
      ? streamRule(stream, { ...choices, for: field("for") }, match ?? nothing, among, seen)
      : subject?.rows && rowsRule(subject.rows, source.value!.label, choices, seen);
  const probe = ruleFor()?.probe ?? "";
  const seen = useSettled(probe, async (signal) => (probe ? (await rows<Seen>(probe, { signal }))[0] : undefined));
  const rule = ruleFor(seen.isCurrent ? seen.data : undefined);
  const silence = rule?.silence,
    silences = periods(silence?.offered),
    delays = periods(rule?.delays);
  const chosen = rule?.chosen ?? {},
    test = chosen["test"];

  let name = rule?.name ?? "";
  for (let n = 2; taken?.some((alert) => alert.name === name); n++) name = `${rule?.name}_${n}`;
  const tested = useSignal("");
  const added = useSignal(""); // a new connection, which the list may not have yet
  const write = () => {
    need(
      source.value,
      listed.error.value?.detail ??
        (!sources.value ? "Reading the streams …" : first ? `There is no ${first}.` : "There is no stream to watch yet."),
    );
    need(rule && isCurrent, failure ?? "Reading the source …");
    need(match, `Recent events have no field ${saved?.["column"]?.slice(2)}. Say which events match.`);
    if (rule.view) return [rule.view.statement];
    need(!rule.lack, rule.lack ?? "");
    need(edited ?? field("name"), "Enter a name.");
    const { query: text, each, where, condition, stored } = rule;
    // An alert keeps its EVERY if somebody has typed that, or if its window, its test and its rule for silence stay.
    // The query for absent data depends on its EVERY.
    const isEveryTyped = clauses && clauses.every !== saved?.["every"];
    const every =
      test !== "absent" && ["window", "test", "caveat_after_ms", "groups_view"].every((key) => (saved?.[key] ?? "") === (stored[key] ?? ""))
        ? (saved?.["every"] ?? rule.every)
        : rule.every;
    const timing = `${each && `EACH (${each}) `}EVERY ${isEveryTyped ? clauses.every : every}${field("for") && !stored["for"] ? ` FOR ${field("for")}` : ""}`;
    const form = formFor(text, { source: source.value.label, ...stored, title: rule.title, every, sentence: `${where}, ${condition}.` });
    return [
      ...(rule.groupsView ? [rule.groupsView.statement] : []),
      `CREATE ${edited ? "OR REPLACE " : ""}ALERT ${ident(edited?.name ?? field("name"))} AS\n${text}\n${timing}${field("to") && ` TO ${ident(field("to"))}`}${hasFormat(7) ? `\nFORM ${quote(JSON.stringify(form))}` : ""}`,
    ];
  };
  // The form stays open, and goes on with the view as its source.
  const goOnWith = ({ name: view, choices: next }: NonNullable<Rule["view"]>) => {
    edit({ choices: next }, `view ${view}`);
    picked.value = `view ${view}`;
    listed.reload();
    return staysOpen;
  };
  const view = rule?.view,
    hasView = sources.value?.some((s) => s.label === `view ${view?.name}`);
  const sendTest = async () => {
    tested.value = "";
    need(field("to"), "Choose whom to notify.");
    await sql(`TEST ALERT TO ${ident(field("to"))}`);
    tested.value = `${field("to")} has accepted the test message`;
    return staysOpen;
  };

  const pick = (label: string, key: string, of: Options<string>, forgets: Form = {}, value = chosen[key] ?? "") => (
    <select aria-label={label} value={value} onInput={(e) => choose({ ...forgets, [key]: e.currentTarget.value })}>
      {of.map(([id, text]) => (
        <option key={id} value={id}>
          {text}
        </option>
      ))}
    </select>
  );
  const typed = (label: string, key: string) => (
    <input
      type="text"
      inputMode="decimal"
      aria-label={label}
      value={chosen[key]}
      onInput={(e) => choose({ [key]: e.currentTarget.value })}
    />
  );
  const box = (label: string, placeholder: string, key: "match" | "among", filter: Filter) => (
    <SearchBox
      key={source.value?.label}
      {...stream!}
      label={label}
      placeholder={placeholder}
      filter={filter}
      onChange={(next) => edit({ [key]: next })}
    />
  );
  const isShare = chosen["measure"] === "share" && test !== "absent";
  const matching = stream && (
    <div class="alert-match">
      {isShare && "of events that match"} {box("Events that match", "any event", "match", match ?? nothing)}
    </div>
  );
  return (
    <SqlDialog
      title={view ? "A view for the alert" : edited ? `Edit ${edited.name}` : "New alert"}
      verb={view ? "Create the view" : edited ? "Save the alert" : "Create the alert"}
      fields={field}
      write={write}
      isReady={!hasView && (!probe || seen.isCurrent) && [connections, alerts].every((list) => list.data.value ?? list.error.value)} // the recipient and the name come from these lists
      more={[
        ["Send a test", sendTest],
        ["Open as SQL", () => new Onward(sqlPath(write().join(";\n")))],
      ]}
      folded={{
        note: [
          !edited && field("name") && `named ${field("name")}`,
          stream && among.text && `only among ${among.text}`,
          chosen["least"] && `of at least ${chosen["least"]} events`,
        ]
          .filter(Boolean)
          .join(", "),
        fields: (
          <>
            <div class="fields">
              {!edited && <Field label="Name" name="name" value={name} />}
              {chosen["measure"] === "share" && <label>Of at least (events){typed("Of at least (events)", "least")}</label>}
            </div>
            {stream && (
              <div class="alert-among">
                <span>Only among</span>
                {box("Only among", "all events", "among", among)}
              </div>
            )}
          </>
        ),
      }}
      done={() => (view ? goOnWith(view) : done())}
      close={close}
    >
      <Row label="Data">
        <select aria-label="Watch" value={source.value?.label} onInput={(e) => (picked.value = e.currentTarget.value)}>
          {sources.value?.map(({ label }) => (
            <option key={label}>{label}</option>
          ))}
        </select>
        {stream && stream.metrics.length > 0 && (
          <>
            {pick("Metric", "metric", [["", "all events"], ...plainly(stream.metrics)], { measure: "", of: "", kind: "", each: "" })}
            {isGuessed(stream.metric) && <span>as {pick("Type", "kind", guessedKinds, { measure: "" })}</span>}
            {chosen["quantile"] && <>at {pick("Quantile", "quantile", plainly(stream.metric!.quantiles))}</>}
          </>
        )}
        {rule &&
          rule.groups.length > 0 &&
          pick("One alert for each", "each", [["", "as a whole"], ...rule.groups.map((group) => [group, `for each ${group}`] as const)])}
        {!isShare && matching}
      </Row>
      {rule && (
        <Row label="Condition">
          {test === "absent" ? "Data" : pick("Measure", "measure", rule.measures, stream && { of: "" })}
          {rule.ofs.length > 0 && <>of {pick("Field", "of", plainly(rule.ofs))}</>}
          {isShare && matching}
          {pick("Condition", "test", rule.tests, { stops: "", empty: "" })}
          {test !== "absent" && !isUnusual(test) && (
            <span>
              {typed("Limit", "limit")} {rule.unit}
            </span>
          )}
          {stream && (
            <span>
              {test === "absent" ? "for" : "within"}{" "}
              {pick(
                "Within",
                "window",
                windows.map((span) => [span, periodOf(span)]),
              )}
            </span>
          )}
          {!stream && isUnusual(test) && (
            <>
              <span>compared with {pick("Compared with", "season", seasons)}</span>
              <span>reporting {pick("Sensitivity", "width", widths)}</span>
            </>
          )}
        </Row>
      )}
      {silence && !view && (
        <Row label="If data stops">
          {silence.stops !== "zero" && pick("Missing data", "stops", onMissing, {}, silence.stops)}
          {silences.length > 0 && (
            <span>A silence under {pick("Normal silence", "silence_ms", silences, {}, String(silence.ms))} is normal.</span>
          )}
          {rule.canRemember && <span>A silent group {pick("A silent group", "forgets", onSilentGroup, {}, rule.stored["forgets"])}</span>}
          {delays.length > 0 && <span>Wait {pick("Delay", "delay_ms", delays, {}, rule.stored["delay_ms"])} for late events.</span>}
          <p class="dim">
            {rule.stored["if_stops"]}
            {rule.groupsView && " A view remembers the groups, starting with all that the stream still has."}
            {silence.waitsUntil &&
              ` It waits for its first data, until ${f.shortTime(silence.waitsUntil - (silence.waitsUntil % 1000))} at most.`}
            {silence.memoryMs && test !== "absent" && silence.stops === "zero" && " A new group counts after its first full window."}
          </p>
          {silence.shortOfMs && (
            <Status tone="warn">
              Pauses of about {f.seconds(Math.round(silence.shortOfMs / 1000))} are usual in this data, and would fire the alert. Choose a
              longer time.
            </Status>
          )}
        </Row>
      )}
      <Row label="Notify">
        {/* A key for some streams can use any connection, but cannot list them. */}
        {me.value?.streams ? (
          <Field isBare label="Notify" name="to" value={edited?.connection ?? ""} placeholder="name of a webhook or mail server" />
        ) : (
          <Select
            key={added.value}
            isBare
            label="Notify"
            name="to"
            value={added.value || (edited ? (edited.connection ?? "") : targets?.[0])}
            of={[...(targets ?? []), ["", "only this page"]]}
          />
        )}
        <Select isBare label="Fire" name="for" value={clauses?.for ?? saved?.["for"] ?? (source.value?.from ? "1m" : "")} of={waits} />
        <AddConnectionButton kinds={["webhook", "smtp"]} done={(name) => (added.value = name)} />
        {targets?.length === 0 && !me.value?.streams && !maySetConnections() && <AddConnection name="chat" about="your chat's webhook" />}
      </Row>
      {rule && !view && (
        <p class="alert-summary">
          {rule.where}, {field("to") ? `notify ${field("to")}` : "show an alert on this page"} when {rule.condition}
          {rule.silence.stops === "alert" && " or has no data"}
          {rule.each && `, for each ${labelName(chosen["each"] ?? "")}`}
          {field("for") && `, once that has lasted ${periodOf(field("for"))}`}.
        </p>
      )}
      {view && (
        <p>
          The usual range comes from earlier days, so this alert reads a view, which is cheap to read and outlives the stream's RETAIN.{" "}
          {hasView ? (
            <button type="button" class="button small" onClick={() => goOnWith(view)}>
              Use the view {view.name}
            </button>
          ) : (
            `First create the view ${view.name}, which keeps 60 days. Then you see the range.`
          )}
        </p>
      )}
      {rule && !view && (
        <Preview key={source.value?.label} rule={rule} forMs={f.durationMs(field("for")) ?? 0} warns={match?.isSql === true} />
      )}
      {tested.value && (
        <p role="status">
          <Status tone="ok">{tested.value}</Status>
        </p>
      )}
    </SqlDialog>
  );
}
