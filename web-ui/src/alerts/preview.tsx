// What an alert would have done, below its form.
import { useSignal } from "@preact/signals";
import { dayMs } from "../base/calendar.ts";
import * as f from "../base/format.ts";
import { plain } from "../base/json.ts";
import { answerIn } from "../dashboard/tile.tsx";
import { whereOf } from "../events/scope.ts";
import { useSettled } from "../events/search-box.tsx";
import { answerTo, firstRows, sql } from "../server/api.ts";
import { cells } from "../sql/answer.ts";
import { Loading } from "../ui/states.tsx";
import { Status } from "../ui/values.tsx";
import { Past, type Replay } from "./past.tsx";
import type { Rule } from "./rule.ts";
import { firesOnSilence, type Watched } from "./watched.ts";

const groupsMost = 100,
  namedMost = 5;

// The name of a group as sys.alerts has it, with the quotes that groupConditions() needs.
const objectOf = (value: unknown) =>
  value === null
    ? "NULL"
    : typeof value === "string" && !/^(?!NULL$|true$|false$|-?[\d.]+$)[^",]+$/.test(value)
      ? JSON.stringify(value)
      : String(value);

async function loadGroups(w: Watched, spanMs: number, signal: AbortSignal) {
  if (w.groups.length === 0) return [];
  const recent = whereOf([`${w.time} >= ago('${spanMs / 1000}s')`, ...w.conditions]);
  const { rows } = await sql(`SELECT ${w.groups[0]} FROM ${w.source}${recent} GROUP BY 1 ORDER BY count(*) DESC, 1 LIMIT ${groupsMost}`, {
    signal,
  });
  return rows.map(([value]) => objectOf(value));
}

const nameOf = (token: string) => (token === "null" ? "NULL" : plain(token) || token);

// Runs the alert's own query, which checks all groups.
function Now({ rule, warns }: { rule: Rule; warns: boolean }) {
  const query = rule.groupsView?.preview ?? rule.query;
  const { data, failure, isCurrent } = useSettled(query, async (signal) => answerIn(await answerTo(query, { maxRows: firstRows, signal })));
  if (!isCurrent) return <p class="dim">Checking the condition …</p>;
  if (!data) return <Status tone="err">Its query fails, so it would fire: {failure}</Status>;
  const names = rule.each ? data.rows.slice(0, namedMost).map((row) => nameOf(cells(row)[0]!)) : [];
  const more = data.rows.length - names.length;
  return (
    <>
      <p>
        {data.rows.length === 0
          ? "Its condition is not met now."
          : `Its condition is met now${names.length > 0 ? ` for ${names.join(", ")}${more > 0 ? ` and ${data.truncated ? "over " : ""}${f.full(more)} more` : ""}` : ""}.`}
      </p>
      {warns &&
        data.warnings?.map((warning) => (
          <Status key={warning} tone="warn">
            {warning}
          </Status>
        ))}
    </>
  );
}

// `warns`: also shows the query's warnings. That is needed for a SQL condition, because the search box shows only those of a search.
export function Preview({ rule, forMs, warns }: { rule: Rule; forMs: number; warns: boolean }) {
  const picked = useSignal<string | undefined>(undefined);
  const { watched, title, unit, keptMs = Infinity } = rule;
  const windowMs = watched?.windowMs ?? 0;
  const spanMs = Math.max(windowMs, Math.min(keptMs, Math.max(dayMs, (watched?.isPerRow ? 30 : 7) * windowMs)));
  const key = JSON.stringify([{ ...watched, limit: watched?.limit === undefined }, title]); // a new limit needs no new query
  const { data: settled, failure } = useSettled(
    key,
    async (signal) => watched && { key, watched, groups: await loadGroups(watched, spanMs, signal) },
  );
  const groups = settled?.groups ?? [];
  // One line for the worst group needs a common limit, and cannot show that a group is silent.
  const hasWorst = !settled || !(settled.watched.unusual || firesOnSilence(settled.watched));
  const object = groups.find((group) => group === picked.value) ?? (hasWorst ? undefined : groups[0]) ?? null;
  const verdict = ({ firings, isYoung, spanMs: shownMs }: Replay) => {
    const times =
      firings.length === 0 ? "not have fired" : `have fired ${["once", "twice"][firings.length - 1] ?? `${firings.length} times`}`;
    return `It would ${times}${object === null ? "" : ` for ${object}`} ${isYoung ? "since the data began" : `in the last ${shownMs === dayMs ? "24 hours" : f.period(shownMs)}`}.`;
  };
  return (
    <div class="alert-form">
      {groups.length > 0 && (
        <p class="row alert-group">
          Preview for
          <select aria-label="Group to preview" value={object ?? ""} onInput={(e) => (picked.value = e.currentTarget.value)}>
            {hasWorst && <option value="">the {settled!.watched.isAbove ? "highest" : "lowest"} group with data</option>}
            {groups.map((group) => (
              <option key={group}>{group}</option>
            ))}
          </select>
        </p>
      )}
      {!watched ? null : !settled ? (
        failure ? null : (
          <Loading rows={3} />
        )
      ) : (
        <Past
          key={`${settled.key} ${object}`}
          of={{ ...settled.watched, limit: watched.limit }}
          object={object}
          spanMs={spanMs}
          forMs={forMs}
          title={title}
          unit={watched.limit === undefined ? "" : unit}
          height={140}
        >
          {(replay) => (
            <>
              <p role="status">{replay.isJudged && settled.key === key && !rule.silence.waitsUntil && <b>{verdict(replay)}</b>}</p>
              {replay.notes.map((note) => (
                <p key={note} class="dim">
                  {note}
                </p>
              ))}
            </>
          )}
        </Past>
      )}
      {!rule.lack && <Now rule={rule} warns={warns} />}
      {rule.notes.map((note) => (
        <p key={note} class="dim">
          {note}
        </p>
      ))}
    </div>
  );
}
