// One alert: its state, its value and limit over time, when it fired, and the events behind that.
import * as f from "../base/format.ts";
import { Link, query, setQuery, sqlPath } from "../base/router.tsx";
import { eventsPath } from "../dashboard/events.ts";
import { streamInfo } from "../dashboard/filters.ts";
import { answerIn, Table } from "../dashboard/tile.tsx";
import { eventTimeSql, whereOf } from "../events/scope.ts";
import { answerTo, ident, Problem, quote, rows, useResource } from "../server/api.ts";
import { loadViews, serverNow } from "../server/views.ts";
import { tokens } from "../sql/lex.ts";
import { clauseOf, unquoted } from "../sql/outline.ts";
import { Empty, Shown } from "../ui/states.tsx";
import { TimeRange } from "../ui/time-range.tsx";
import { Head, right, Says, Status, Time, Wide } from "../ui/values.tsx";
import { AlertActions, OldQuery } from "./actions.tsx";
import { type Alert, alertPath, type Firing, formOf, messageOf, sentenceOf, tones } from "./model.ts";
import { clockErrorMs, Past } from "./past.tsx";
import { between, causesOf, type Watched, watchedBy } from "./watched.ts";

const ranges = ["15m", "1h", "6h", "1d", "7d", "30d"];
const firingsShown = 50,
  eventsShown = 10;
const namesIn = (text: string) =>
  tokens(text)
    .filter((t) => t.kind === "word" || t.kind === "name")
    .map((t) => unquoted(t.text).toLowerCase());
const Second = ({ at }: { at: number }) => <Time at={Math.floor(at / 1000) * 1000} short />;

export function AlertScreen({ name }: { name: string }) {
  const loaded = useResource(
    (signal) =>
      Promise.all([
        rows<Alert>(`SELECT * FROM sys.alerts WHERE name = ${quote(name)} ORDER BY state = 'ok', state, object`, { signal }),
        rows<Firing>(
          `SELECT object, epoch_ms(since) AS "from", epoch_ms(resolved_at) AS "to" FROM sys.alert_firings WHERE name = ${quote(name)} ORDER BY resolved_at IS NOT NULL, since DESC`,
          { signal },
        ),
      ]),
    2_000,
  );
  const object = query.value.get("object"),
    [all = [], firings = []] = loaded.data.value ?? [];
  // An object with nothing to report has no row, and neither has the alert itself while its objects fire.
  const own =
    all.find((a) => a.object === object) ??
    (all[0] && { ...all[0], object, silenced_until: null, ...(object !== null && { state: "ok" as const, message: null, since: null }) });
  return (
    <>
      <div class="page-head">
        <h1>{name}</h1>
        {object !== null && (
          <span class="dim">
            for <b>{object}</b> · <Link to={alertPath(name)}>the whole alert</Link>
          </span>
        )}
        <span class="spring" />
        {own && <AlertActions of={own} isMain reload={loaded.reload} />}
      </div>
      <Shown of={loaded} what="The alert">
        {() =>
          own ? (
            <Details alert={own} firings={firings.filter((one) => object === null || one.object === object)} />
          ) : (
            <Empty title={`There is no alert named ${name}`} icon="bell">
              <p>
                It may have been dropped. <Link to="/alerts">Show all alerts</Link>
              </p>
            </Empty>
          )
        }
      </Shown>
    </>
  );
}

function Details({ alert: a, firings }: { alert: Alert; firings: Firing[] }) {
  const form = formOf(a),
    wait = a.clauses?.for ?? form?.["for"],
    watched = a.clauses ? watchedBy(a.clauses) : undefined;
  const firing = firings.find((one) => String(one.from) === query.value.get("fired")) ?? firings[0];
  const leastMs = Math.max(6 * (watched?.windowMs ?? 0), firing ? 1.5 * (serverNow() - firing.from) : 3_600_000);
  const range = ranges.find((r) => r === query.value.get("range")) ?? ranges.find((r) => f.durationMs(r)! >= leastMs) ?? ranges.at(-1)!;
  const condition = sentenceOf(a) ?? a.about,
    key = JSON.stringify([watched, a.object, firing]);
  return (
    <div class="alert-screen">
      <section class="panel pad alert-state" data-state={a.state} aria-label="State">
        <p>
          <Status tone={tones[a.state]}>{a.state}</Status>{" "}
          {a.since !== null && (
            <span class="dim">
              since <Second at={f.millis(a.since)!} /> {f.zoneName()}
            </span>
          )}
        </p>
        {condition && (
          <p class="alert-condition">
            {a.state === "ok" && <span class="dim">Fires on this condition: </span>}
            {condition}
          </p>
        )}
        {a.message && (
          <p class="alerts-message">
            {form && a.state !== "ok" && <span class="dim">Now: </span>}
            {messageOf(a)}
          </p>
        )}
        <OldQuery of={a} />
        <p class="dim">
          {form?.["if_stops"]} {a.connection ? `It notifies ${a.connection}` : "It shows only on this page"}
          {wait && ` once this has lasted for ${f.period(f.durationMs(wait) ?? 0)}`}.
          {a.silenced_until !== null && (
            <>
              {" "}
              It is silenced until <Second at={f.millis(a.silenced_until)!} />.
            </>
          )}
        </p>
      </section>
      {a.undelivered > 0 && a.delivery_error && (
        <Says tone="warn" head={`${f.full(a.undelivered, "messages")} not delivered:`}>
          {a.delivery_error}
        </Says>
      )}
      {a.warnings && (
        <Says tone="warn" head="Warning:">
          {a.warnings}
        </Says>
      )}
      {watched && (
        <section class="panel" aria-label="Value over time">
          <div class="panel-head">
            <h2>Value over time</h2>
            {firings.length > 0 && <span class="dim">shaded while it fired</span>}
            <span class="spring" />
            <TimeRange of={ranges} now={range} set={(age) => setQuery({ range: age })} />
          </div>
          <Past
            key={key + range}
            of={watched}
            object={a.object}
            spanMs={f.durationMs(range)!}
            firings={firings}
            title={form?.["title"] ?? { percent: "Share of events", count: "Events" }[form?.["measure"] ?? ""]}
            unit={form?.["measure"] === "percent" ? "%" : form?.["unit"]}
          />
        </section>
      )}
      {watched && <Causes key={key} of={watched} object={firing?.object ?? a.object} firing={firing} />}
      <Firings name={a.name} firings={firings} leadsToEvents={watched !== undefined} />
      {a.clauses && (
        <section class="panel builder-sql" aria-label="Query">
          <div class="panel-head">
            <h2>Query</h2>
            <span class="dim">every {a.clauses.every}</span>
            <span class="spring" />
            <Link class="button small" to={sqlPath(a.clauses.query)}>
              Open in SQL
            </Link>
          </div>
          <pre>{a.clauses.query}</pre>
          {!watched && (
            <p class="pad dim">
              There is no chart, because this query does not compare the recent rows of one stream or view with a number.
            </p>
          )}
        </section>
      )}
    </div>
  );
}

// Returns the stream behind an alert, and the conditions that find its events. For an alert on a view, only conditions
// on the view's GROUP BY columns also apply to the stream.
async function eventsBehind(w: Watched, object: string | null, signal: AbortSignal) {
  const view = (await loadViews(signal)).find((v) => ident(v.name) === w.source && v.kind !== "stream");
  const info = await streamInfo(view?.stream ?? unquoted(w.source));
  if (!view) return { info, conditions: causesOf(w, object), time: w.time };
  const columns = await rows<{ column: string; definition: string | null }>(
    `SELECT "column", definition FROM sys.columns WHERE "table" = ${quote(view.name)} ORDER BY position`,
    { signal },
  );
  const groups = namesIn(clauseOf(columns[0]?.definition ?? "", "group by"));
  const isShared = (name: string) =>
    (groups.includes(name) || namesIn(w.groups.join()).includes(name)) && info.columns.some((c) => c.name.toLowerCase() === name);
  const viewOnly = [view.name, ...columns.map((c) => c.column)].map((name) => name.toLowerCase()).filter((name) => !isShared(name));
  return {
    info,
    conditions: causesOf(w, object).filter((c) => !namesIn(c).some((name) => viewOnly.includes(name))),
    time: eventTimeSql(info),
  };
}

function Causes({ of: w, object, firing }: { of: Watched; object: string | null; firing: Firing | undefined }) {
  const found = useResource(
    async (signal) => {
      // An alert checks a view's window after its end, so look back one window further.
      const to = firing?.to ?? Math.round(serverNow()) + clockErrorMs,
        from = (firing?.from ?? to) - w.windowMs * (w.isPerRow ? 2 : 1);
      const behind = w.source.startsWith("(")
        ? undefined
        : await eventsBehind(w, object, signal).catch((e: unknown) =>
            e instanceof Problem && e.status === 404 ? undefined : Promise.reject(e),
          );
      // The events of one request share their arrival time, so further columns break the tie.
      const order = w.time === "_append_time" && behind ? [w.time, eventTimeSql(behind.info), "_offset"] : [w.time];
      const statement = `SELECT * FROM ${w.source}${whereOf([between(w.time, from, to), ...causesOf(w, object)])} ORDER BY ${[...new Set(order)].join(" DESC, ")} DESC`;
      return {
        from,
        to,
        path: behind ? eventsPath(behind.info, behind.conditions, [[behind.time, from, to]]) : sqlPath(statement),
        answer: answerIn(await answerTo(`${statement} LIMIT ${eventsShown}`, { signal })),
      };
    },
    firing?.to ? 0 : 15_000,
  );
  const now = found.data.value,
    title = `${w.isPerRow ? "Rows" : "Events"} behind it`;
  return (
    <section class="panel alert-causes" aria-label={title}>
      <div class="panel-head">
        <h2>{title}</h2>
        {now && (
          <span class="dim">
            the newest{object !== null && ` of ${object}`} from <Second at={now.from} /> to <Second at={now.to} />
          </span>
        )}
        <span class="spring" />
        {now && (
          <Link class="button small" to={now.path}>
            Show all events
          </Link>
        )}
      </div>
      <Shown of={found} what="The list of events" rows={3}>
        {({ answer }) =>
          answer.rows.length > 0 ? <Table answer={answer} name="the alert" /> : <p class="pad dim">Nothing matches in this time.</p>
        }
      </Shown>
    </section>
  );
}

function Firings({ name, firings, leadsToEvents }: { name: string; firings: Firing[]; leadsToEvents: boolean }) {
  const hasObjects = firings.some((one) => one.object !== null);
  const pathOf = ({ object, from }: Firing) => alertPath(name, object, { fired: String(from) });
  return (
    <section class="panel" aria-label="When it fired">
      <div class="panel-head">
        <h2>When it fired</h2>
        {firings.length > firingsShown && <span class="dim">{f.full(firings.length - firingsShown)} more</span>}
      </div>
      {firings.length === 0 ? (
        <p class="pad dim">No firing is recorded in the last 30 days.</p>
      ) : (
        <Wide name="Firings">
          <table class="table">
            <Head of={[`Since (${f.zoneName()})`, hasObjects && "For", "Resolved", right("Lasted")]} />
            <tbody>
              {firings.slice(0, firingsShown).map((one) => (
                <tr key={pathOf(one)}>
                  <td>
                    {leadsToEvents || hasObjects ? (
                      <Link to={pathOf(one)}>
                        <Second at={one.from} />
                      </Link>
                    ) : (
                      <Second at={one.from} />
                    )}
                  </td>
                  {hasObjects && <td>{one.object}</td>}
                  <td>{one.to === null ? <Status tone="err">still firing</Status> : <Second at={one.to} />}</td>
                  <td class="right num">{f.seconds(Math.max(0, Math.round(((one.to ?? serverNow()) - one.from) / 1000)))}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </Wide>
      )}
    </section>
  );
}
