// What there is to ask: streams, views, what was refused or late, the server's own tables. Columns when they are wanted.
import { signal } from "@preact/signals";
import { get, sql } from "../api.ts";
import { quoted } from "./lex.ts";

export interface Table {
  name: string;
  about: string;
  group: "Streams" | "Views" | "Server";
  under?: string[]; // it is listed below these tables, not by itself
}
export interface Column {
  name: string;
  type: string;
}
export interface Catalog {
  tables: Table[];
  columns: Map<string, Column[]>;
}

const mostTables = 2000;
const system = ["streams", "counters", "views", "watermarks", "open_windows", "changes", "queries", "query_log", "nodes", "config", "metrics", "history", "history_day", "lineage", "schemas", "fields", "dashboards"];

export const catalog = signal<Catalog>({ tables: [], columns: new Map() });
const asked = new Map<string, Promise<void>>();

export async function loadCatalog(abort?: AbortSignal): Promise<Catalog> {
  const [streams, views] = await Promise.all([
    get<{ streams: { name: string }[] }>(`/v1/streams?limit=${mostTables}`, { signal: abort }),
    get<{ views: { name: string; stream: string; kind: string }[] }>("/v1/views", { signal: abort }),
  ]);
  const tables: Table[] = [];
  for (const s of streams.streams) {
    tables.push({ name: s.name, about: "stream", group: "Streams" });
    tables.push({ name: `${s.name}_dead_letters`, about: "dead letters", group: "Streams", under: [s.name] });
  }
  for (const v of views.views.filter((one) => one.kind === "view").slice(0, mostTables)) {
    tables.push({ name: v.name, about: `view of ${v.stream}`, group: "Views" });
    tables.push({ name: `${v.name}_late`, about: "late rows", group: "Views", under: [v.stream, v.name] });
  }
  for (const name of system) tables.push({ name: `sys.${name}`, about: "of the server", group: "Server" });
  asked.clear();
  return (catalog.value = { tables, columns: new Map() });
}

export function wantColumns(table: string): Promise<void> {
  const known = asked.get(table);
  if (known) return known;
  const promise = sql(`SELECT * FROM ${quoted(table)} LIMIT 0`, { timeoutMs: 2000 }).then(
    (a) => {
      catalog.value = { ...catalog.value, columns: new Map(catalog.value.columns).set(table, a.columns) };
    },
    () => void asked.delete(table),
  );
  asked.set(table, promise);
  return promise;
}
