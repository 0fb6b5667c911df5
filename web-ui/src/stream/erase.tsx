// Deletes the events that match the filter: first what would go, then the statement, then what it could not reach.
import { useSignal } from "@preact/signals";
import { useMemo } from "preact/hooks";
import * as f from "../base/format.ts";
import { Link, setQuery } from "../base/router.tsx";
import { charsMost, type Field as Column, labelOf } from "../events/fields.ts";
import { filterOf, rangeSql, whereOf } from "../events/scope.ts";
import { useHits } from "../events/search-box.tsx";
import { ident, notResponding, type Problem, quote, rows, sql, useResource } from "../server/api.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { flowClauses } from "../sql/question.ts";
import { Dialog } from "../ui/dialog.tsx";
import { Check, Field, FormDialog, Select, useFields } from "../ui/form.tsx";
import { excerpt, Marked } from "../ui/marked.tsx";
import { Head, right, Status } from "../ui/values.tsx";
import { ownErasures } from "./erasures.ts";
import { listed } from "./tail.tsx";

// A row of DELETE's answer. The first one is the stream.
interface Reach {
  relation: string | null;
  kind: string;
  deleted: f.Num;
  note: string | null;
}

const timeoutMs = 60_000; // the server waits up to 30 s for its nodes
const samplesMost = 5;
const valuesMost = 10;
const flowKinds = ["view", "table", "stream", "flow"];

// Returns what the statement would delete, and the warnings about its condition.
async function explain(asked: string, signal: AbortSignal) {
  const answer = await sql(`EXPLAIN ${asked}`, { signal, timeoutMs });
  const reach = answer.rows.map(([relation, kind, deleted, note]) => ({ relation, kind, deleted, note }) as Reach);
  return { asked, reach, warnings: answer.warnings ?? [] };
}

// A search for Anna Berg also finds Joanna Berg. The rarest values come first, because they are the likeliest mistakes.
function MatchingValues({ from, hits }: { from: string; hits: RegExp }) {
  const found = useResource((signal) =>
    rows<{ path: string; value: string; n: f.Num; kinds: number }>(
      `SELECT min(t.fullkey) AS path, substr(t.atom, 1, 4000) AS value, count(*) AS n, count(*) OVER () AS kinds
FROM (SELECT iif(json_valid(_value), _value, json_quote(CAST(_value AS TEXT))) AS event ${from}) e, json_tree(e.event) t
WHERE CAST(t.atom AS TEXT) REGEXP ${quote(`(?i)${hits.source}`)} GROUP BY 2 ORDER BY 3, 2 LIMIT ${valuesMost}`,
      { signal, timeoutMs },
    ),
  );
  if (found.error.value) return <Status tone="warn">The values that match could not be listed: {found.error.value.detail}</Status>;
  const all = found.data.value;
  if (!all) return <p class="dim">Reading the values that match …</p>;
  const kinds = all[0]?.kinds ?? 0;
  return kinds === 0 ? null : (
    <section aria-label="Values that match">
      <Status tone={kinds > 1 ? "warn" : "off"}>
        The search matches {kinds > 1 ? `${f.full(kinds)} different values` : "one value"}
        {kinds > all.length && `, of which these are the ${all.length} rarest`}:
      </Status>
      <ul class="samples mono">
        {all.map(({ path, value, n }) => (
          <li key={value}>
            <span class="dim">{labelOf(path)}</span> <Marked text={excerpt(String(value), hits, 120)} hits={hits} />{" "}
            <span class="dim">({f.full(n, "times")})</span>
          </li>
        ))}
      </ul>
    </section>
  );
}

export function Erase({ info, fields, close }: { info: StreamInfo; fields: Column[]; close: () => void }) {
  const field = useFields();
  const answer = useSignal<Reach[] | undefined>(undefined);
  const offsets = useMemo(() => listed.sql?.(), []);
  const range = () => [...rangeSql(info), ...(offsets ? [offsets] : [])];
  const from = () => `FROM ${ident(info.name)}${whereOf([...filterOf(fields), ...(field("always") ? [] : range())])}`;
  const spared = useSignal<string[]>([]); // the flows that REBUILD leaves as they are
  const sparing = () =>
    field("flows") === "REBUILD" && spared.value.length > 0 ? `KEEP RESULTS OF ${spared.value.map(ident).join(", ")}` : "";
  const statement = () => [`DELETE ${from()}`, field("flows"), sparing()].filter(Boolean).join(" ");
  const samples = useResource((signal) =>
    sql(`SELECT substr(_value, 1, ${charsMost}) ${from()} LIMIT ${samplesMost}`, { signal, timeoutMs }),
  );
  const hits = useHits(info, fields);
  const explained = useResource((signal) => {
    const asked = statement();
    return answer.value ? undefined : explain(asked, signal);
  });
  const plan = !explained.error.value && explained.data.value?.asked === statement() ? explained.data.value.reach : undefined;
  const hasFlows = explained.data.value?.reach.slice(1).some(({ kind }) => flowKinds.includes(kind)) ?? false;
  const obstacles = plan?.flatMap(({ relation, note }) => (relation && note?.includes("cannot be rebuilt") ? relation : [])) ?? [];
  const run = async () => {
    answer.value = await rows<Reach>(statement(), { timeoutMs }).catch((e: Problem) => {
      const why = e.status === 0 ? notResponding : e.detail;
      throw e.status === 0 || e.status >= 500 ? new Error(`${why}\nThe events may have been deleted. It is safe to try again.`) : e;
    });
    ownErasures.value++;
  };
  if (answer.value) {
    const leave = () => {
      close();
      setQuery({ q: undefined, zone: undefined, where: undefined }); // the address has the person's value
    };
    return (
      <Dialog title={`Deleted ${f.full(answer.value[0]?.deleted ?? 0, "events")}`} onClose={leave} class="roomy">
        <div class="form">
          <Reached all={answer.value} heading="Deleted" />
          {answer.value.some((row) => row.kind === "node") && (
            <p>
              Some nodes are not done yet. <Link to="/activity">Activity</Link> lists them until they are.
            </p>
          )}
          <div class="form-foot">
            <div class="row">
              <button type="button" class="button primary" onClick={leave}>
                Done
              </button>
            </div>
          </div>
        </div>
      </Dialog>
    );
  }
  return (
    <FormDialog
      title="Delete these events"
      verb={plan ? `Delete ${f.full(plan[0]?.deleted ?? 0, "events")}` : "Delete"}
      fields={field}
      write={() => [statement()]}
      isReady={plan !== undefined && (!hasFlows || !!field("flows")) && obstacles.length === 0 && field("name") === info.name}
      submit={run}
      close={() => answer.value || close()}
    >
      {range().length > 0 && (
        <Check label={offsets ? "Also those that are not in the list" : "Also outside the chosen time range"} name="always" />
      )}
      <Select
        label="The views, tables and streams that are computed from them"
        name="flows"
        of={[["", hasFlows ? "Choose …" : "There are none"], ...flowClauses]}
      />
      {plan ? (
        <Reached all={plan} heading="To delete" />
      ) : (
        <div role="status">
          {explained.error.value ? <Status tone="err">{explained.error.value.detail}</Status> : <span class="dim">Counting …</span>}
        </div>
      )}
      {obstacles.length > 0 && (
        <button type="button" class="button" onClick={() => (spared.value = [...spared.value, ...obstacles])}>
          Keep the results of {obstacles.join(", ")}, and correct the others
        </button>
      )}
      {hits && <MatchingValues key={`${from()} ${hits.source}`} from={from()} hits={hits} />}
      {plan && !samples.loading.value && !samples.error.value && !!samples.data.value?.rows.length && (
        <div>
          <p>{Number(plan[0]?.deleted) > samplesMost ? "Some of these events:" : "These events:"}</p>
          <ul class="samples mono">
            {samples.data.value.rows.map(([value], i) => (
              <li key={i}>
                <Marked text={excerpt(String(value), hits, 200)} hits={hits} />
              </li>
            ))}
          </ul>
        </div>
      )}
      {plan &&
        (!hasFlows || field("flows")) &&
        explained.data.value?.warnings.map((warning) => (
          <Status key={warning} tone="warn">
            {warning}
          </Status>
        ))}
      <p class="dim">
        Only <Link to="/manual/undo">weir archive undo</Link> can bring them back, and it needs the archive or a backup.
      </p>
      <Field label={`Type ${info.name} to confirm`} name="name" />
    </FormDialog>
  );
}

const Reached = ({ all, heading }: { all: Reach[]; heading: string }) => (
  <table class="table cards">
    <Head of={["Where", right(heading), "Note"]} />
    <tbody>
      {all.map((row, i) => (
        <tr key={i}>
          <td>
            {row.relation} {row.kind !== "backup" && row.kind !== "archive" && <span class="dim">{row.kind}</span>}
          </td>
          <td class="right num" data-name={heading.toLowerCase()}>
            {row.deleted === null ? "–" : f.full(row.deleted)}
          </td>
          <td class="whole">{/not reached/i.test(row.note ?? "") ? <Status tone="warn">{row.note}</Status> : row.note}</td>
        </tr>
      ))}
    </tbody>
  </table>
);
