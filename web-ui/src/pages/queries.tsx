// Queries that were kept on the server, for everybody who may read.
import { useSignal } from "@preact/signals";
import { withUnit } from "../base/format.ts";
import { Link, query } from "../base/router.tsx";
import { say } from "../base/say.ts";
import { AddToDashboard } from "../dashboard/add.tsx";
import { get, text, useResource } from "../server/api.ts";
import { may } from "../server/me.ts";
import { namesIn } from "../sql/parameters.ts";
import { defaultsOf, SaveDialog, savedPath, type SavedQuery } from "../sql/saved.tsx";
import { NameFilter } from "../ui/choice.tsx";
import { cliOf, CopyAs, curlOf } from "../ui/copy.tsx";
import { Danger } from "../ui/danger.tsx";
import { Icon } from "../ui/icons.tsx";
import { Empty, Shown } from "../ui/states.tsx";
import { Time } from "../ui/values.tsx";

export default function Queries() {
  const list = useResource((s) => get<{ queries: SavedQuery[] }>("/v1/queries", { signal: s }).then((a) => a.queries));
  return (
    <>
      <div class="page-head">
        <h1>Saved queries</h1>
        <span class="spring" />
        <CopyAs
          forms={() => ({ curl: curlOf("/v1/queries"), cli: cliOf("query ls"), sql: "SELECT name, description, sql FROM sys.queries" })}
        />
      </div>
      <Shown of={list} what="The list of saved queries">
        {(all) => <List all={all} reload={list.reload} />}
      </Shown>
    </>
  );
}

// With a place for each parameter that has no default.
function addressOf({ name, sql, parameters = [] }: SavedQuery) {
  const required = [...new Set(namesIn(sql))].filter((one) => parameters.find((p) => p.name === one)?.default === undefined);
  return `/v1/queries/${encodeURIComponent(name)}/rows${required.map((one, i) => `${i === 0 ? "?" : "&"}${one}=…`).join("")}`;
}

function List({ all, reload }: { all: SavedQuery[]; reload: () => void }) {
  const drop = useSignal<SavedQuery | undefined>(undefined);
  const edit = useSignal<SavedQuery | undefined>(undefined);
  const remove = async (name: string) => {
    await text(`/v1/queries/${encodeURIComponent(name)}`, { method: "DELETE" });
    say(`Deleted ${name}`);
    reload();
  };
  const wanted = (query.value.get("find") ?? "").toLowerCase();
  const shown = all.filter((q) => `${q.name} ${q.description} ${q.sql}`.toLowerCase().includes(wanted));
  if (all.length === 0)
    return (
      <Empty title="No query is saved yet" icon="saved">
        <p>Write a query, run it, and choose Save below the editor. Everyone with read access to this server can see it.</p>
        <Link to="/sql" class="button primary">
          <Icon name="sql" /> Open the editor
        </Link>
      </Empty>
    );
  return (
    <>
      <p class="row queries-find">
        <NameFilter label="Find a query" of="find" />
        <span class="dim">
          {shown.length === all.length ? withUnit(all.length, "queries") : `${shown.length} of ${all.length} queries`}
        </span>
      </p>
      <ul class="queries">
        {shown.map((q) => (
          <li class="panel" key={q.name}>
            <div class="panel-head">
              <h2>
                <Link to={savedPath(q)}>{q.name}</Link>
              </h2>
              <span class="dim">{q.description}</span>
              <span class="spring" />
              <Link to={savedPath(q)} class="button small" aria-label={`Run ${q.name}`}>
                <Icon name="play" /> Run
              </Link>
              <AddToDashboard
                label={`Add to dashboard: ${q.name}`}
                added={() => ({
                  tile: {
                    title: (q.description || q.name).slice(0, 200),
                    sql: q.sql,
                    display: q.display?.stream ? { chart: "table" } : q.display,
                  },
                  zone: "UTC",
                  parameters: defaultsOf(q),
                })}
              />
              {may("save") && (
                <button type="button" class="button quiet small" onClick={() => (edit.value = q)} aria-label={`Edit ${q.name}`}>
                  Edit
                </button>
              )}
              {may("save") && (
                <button type="button" class="button quiet small" onClick={() => (drop.value = q)} aria-label={`Delete ${q.name}`}>
                  Delete
                </button>
              )}
            </div>
            <pre class="queries-sql">{q.sql}</pre>
            <p class="dim queries-when">
              changed <Time at={q.updated_at} /> · <code>GET {addressOf(q)}</code>
              {q.max_age && ` · results can be ${q.max_age} old`}
              {q.timeout && ` · times out after ${q.timeout}`}
            </p>
          </li>
        ))}
      </ul>
      {shown.length === 0 && <p class="dim pad">No name, description or SQL matches.</p>}
      {edit.value && <SaveDialog from={edit.value} close={() => (edit.value = undefined)} saved={reload} />}
      {drop.value && (
        <Danger
          title={`Delete ${drop.value.name}?`}
          text={drop.value.sql}
          name={drop.value.name}
          verb="Delete it"
          close={() => (drop.value = undefined)}
          run={() => remove(drop.value!.name)}
        >
          <p>This deletes it for everyone. Its data stays.</p>
        </Danger>
      )}
    </>
  );
}
