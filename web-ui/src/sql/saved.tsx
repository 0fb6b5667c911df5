// Keeping a query on the server, under a name.
import { useSignal } from "@preact/signals";
import { query, streamPath } from "../base/router.tsx";
import { say } from "../base/say.ts";
import { get, type Parameter, Problem, text } from "../server/api.ts";
import { staysOpen } from "../ui/action.ts";
import { Check, Field, type Fields, FormDialog, Select, useFields } from "../ui/form.tsx";
import { type Display, displayPath } from "./display.ts";
import { namesIn } from "./parameters.ts";
import { currentSearch } from "./saved-search.ts";
import { parameterTypes, textOf, usualType, valueOf } from "./values.tsx";

interface Declared {
  name: string;
  type?: string;
  default?: unknown; // absent: a caller must give a value
  checks?: string[];
}
export interface SavedQuery {
  name: string;
  sql: string;
  description: string;
  display?: Display;
  parameters?: Declared[];
  max_age?: string;
  timeout?: string;
  created_at: string;
  updated_at: string;
}

// Each parameter of the query, with its default as the value.
export const defaultsOf = ({ sql, parameters }: Pick<SavedQuery, "sql" | "parameters">): Required<Parameter>[] =>
  [...new Set(namesIn(sql))].map((name) => {
    const declared = parameters?.find((one) => one.name === name),
      type = declared?.type?.toUpperCase() ?? "TEXT";
    return { name, type, value: valueOf(textOf(declared?.default), type) };
  });

export function savedPath(saved: Pick<SavedQuery, "name" | "sql" | "display" | "parameters">) {
  const { name, sql, display } = saved;
  if (display?.stream) return `${streamPath(display.stream)}?${currentSearch(sql, display.search)}`;
  const values = defaultsOf(saved).flatMap(({ name, type, value }) => [
    ...(value === null ? [] : [[`p.${name}`, textOf(value)]]),
    [`t.${name}`, type],
  ]);
  return `${displayPath(sql, display)}&${new URLSearchParams([...values, ["saved", name]])}`;
}

export const loadSaved = (name: string, signal?: AbortSignal) =>
  get<SavedQuery>(`/v1/queries/${encodeURIComponent(name)}`, { signal }).catch((e: unknown) => {
    if (e instanceof Problem && e.status === 404) return undefined;
    throw e;
  });

// A default in JSON. A number stays text if a double would change it.
function jsonOf(text: string, type: string) {
  if (type.startsWith("BOOLEAN") && /^(true|false)$/.test(text)) return text === "true";
  return /^(INTEGER|REAL)/.test(type) && String(Number(text)) === text ? Number(text) : text;
}

// The parameter as the dialog's fields have it. `old` keeps its CHECKs, and a default that nobody has touched.
function declaredIn(field: Fields, name: string, old: Declared | undefined): Declared {
  const [type, typed] = [field(`type ${name}`), field(`default ${name}`)];
  const value = valueOf(typed, type);
  const isKept = old?.default != null && type === (old.type?.toUpperCase() ?? "TEXT") && typed === textOf(old.default).trim();
  const given = Array.isArray(value) ? value.map((one) => jsonOf(one, type)) : value === null ? undefined : jsonOf(value, type);
  return { ...old, name, type, default: isKept ? old.default : (given ?? (field(`optional ${name}`) ? null : undefined)) };
}

interface Saving {
  from: Partial<SavedQuery> & { sql: string }; // the SQL of a new one, or all of one that exists
  opened?: SavedQuery; // the one that the SQL screen was opened with
  close: () => void;
  saved?: () => void;
}

export function SaveDialog({ from, opened, close, saved }: Saving) {
  const field = useFields();
  const name = from.name ?? field("name");
  const sql = useSignal(from.sql);
  const taken = useSignal(opened); // a query that saving under its name replaces
  const replaced = taken.value?.name === name ? taken.value : undefined;
  const old = replaced ?? from;
  const isRewrittenSearch = from.display?.stream && sql.value !== from.sql; // then only the SQL counts
  const display = isRewrittenSearch || JSON.stringify(from.display) === '{"chart":"table"}' ? undefined : from.display; // a plain table is the default
  const names = [...new Set(namesIn(sql.value))];
  const declared = (of: Partial<SavedQuery> | undefined, wanted: string) => of?.parameters?.find((one) => one.name === wanted);
  const save = async () => {
    const savedName = from.name ?? field("name");
    const parameters = names.map((one) => declaredIn(field, one, declared(old, one)));
    const body = JSON.stringify({
      sql: sql.value,
      description: field("description"),
      display,
      parameters: parameters.length > 0 ? parameters : undefined,
      max_age: old.max_age || undefined,
      timeout: old.timeout,
    });
    if (savedName !== from.name && savedName !== replaced?.name) {
      const there = await loadSaved(savedName);
      if (there) {
        taken.value = there;
        return staysOpen;
      }
    }
    await text(`/v1/queries/${encodeURIComponent(savedName)}`, { method: "PUT", type: "application/json", body });
    say(`Saved as ${savedName}`);
    return saved?.();
  };
  return (
    <FormDialog
      title={from.name ? `Edit ${from.name}` : "Save the query"}
      verb={replaced ? "Replace it" : "Save"}
      fields={field}
      isReady={name !== "" && sql.value.trim() !== ""}
      submit={save}
      close={close}
    >
      {from.name === undefined && <Field label="Name" name="name" value={opened?.name} maxLength={249} autofocus />}
      <Field label="Description" name="description" value={old.description} />
      <label>
        SQL
        <textarea rows={6} spellcheck={false} value={sql.value} onInput={(e) => (sql.value = e.currentTarget.value)} />
      </label>
      {names.length > 0 && (
        <>
          <div class="form-rows of-parameters" role="group" aria-label="Parameters">
            {names.map((one) => {
              const stored = declared(taken.value ?? from, one);
              const type = declared(from, one)?.type ?? stored?.type ?? (stored || from.name ? "TEXT" : usualType(one));
              return (
                <div key={one}>
                  <Select label={`Type of :${one}`} name={`type ${one}`} value={type.toUpperCase()} of={parameterTypes} />
                  <Field label={`Default of :${one}`} name={`default ${one}`} value={textOf(stored?.default)} placeholder="None" />
                  <Check label="Optional" fullLabel={`:${one} is optional`} name={`optional ${one}`} isOn={stored?.default === null} />
                </div>
              );
            })}
          </div>
          <p class="dim">Callers must give each parameter that has no default. An optional one is NULL instead.</p>
        </>
      )}
      {query.value.get("zone") && (
        <p class="status warn">
          A saved query runs in UTC. To keep the days of {query.value.get("zone")}, name that zone in the SQL, as the last argument of
          date_trunc() or with AT TIME ZONE.
        </p>
      )}
      {replaced && (
        <p class="status warn" role="alert">
          A query with this name exists. Saving replaces it.
        </p>
      )}
    </FormDialog>
  );
}
