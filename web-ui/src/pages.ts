// Every view of the page: its address, its place in the rail, its keys. src/pages/ID.tsx is the view itself. The server
// serves the shell at these addresses too: src/protocol/http/detail/routes.h.
import { path as address, query } from "./router.tsx";
import type { IconName } from "./ui/icons.tsx";

export interface PageProps {
  rest: string[]; // the segments of the path behind the view's own, decoded: ["orders", "schema"] of /s/orders/schema
}

export interface Page {
  id: string;
  title: string;
  path: string; // "/streams"; "/s/" takes what follows as `rest`
  rail?: IconName; // in the rail, with this icon
  of?: string; // the rail entry that is lit for it
  key?: string; // `g` then this key
  about: string; // one line for the palette
  manual?: string; // where the manual explains it, below /manual/
}

// A phone's rail has room for the first five that have an icon.
export const pages: Page[] = [
  { id: "overview", title: "Overview", path: "/", rail: "overview", key: "o", about: "rates, latency, and what needs attention", manual: "monitoring" },
  { id: "streams", title: "Streams", path: "/streams", rail: "streams", key: "s", about: "every stream, its rate and size", manual: "streams" },
  { id: "stream", title: "Stream", path: "/s/", of: "streams", about: "one stream: live events, schema, settings", manual: "exploring" },
  { id: "views", title: "Views", path: "/views", rail: "views", key: "v", about: "windows that are counted and summed", manual: "windows" },
  { id: "view", title: "View", path: "/v/", of: "views", about: "one view: rows, open windows, late rows", manual: "windows#when-a-window-is-complete" },
  { id: "dead-letters", title: "Dead letters", path: "/dead-letters", rail: "dead", key: "d", about: "rejected events, by reason", manual: "exploring#fix-dead-letters" },
  { id: "find", title: "Find", path: "/find", about: "a value in all events, dead letters and late rows", manual: "exploring#find-a-value" },
  { id: "sql", title: "SQL", path: "/sql", rail: "sql", key: "q", about: "ask anything", manual: "sql" },
  { id: "dashboards", title: "Dashboards", path: "/dashboards/", rail: "dashboard", key: "a", about: "charts side by side, for the team and the wall", manual: "dashboards" },
  { id: "pipeline", title: "Pipeline", path: "/pipeline", rail: "pipeline", key: "p", about: "what feeds what, with rates and lag", manual: "monitoring" },
  { id: "schemas", title: "Schemas", path: "/schemas", rail: "schema", key: "r", about: "the registry's subjects, and what changed between versions", manual: "schemas" },
  { id: "consumers", title: "Consumers", path: "/consumers/", rail: "consumers", key: "u", about: "Kafka consumer groups and their lag", manual: "kafka#consumer-groups" },
  { id: "connectors", title: "Connectors", path: "/connectors", rail: "send", key: "n", about: "sinks and sources, with their lag and errors", manual: "connectors" },
  { id: "queries", title: "Saved queries", path: "/queries", rail: "saved", key: "b", about: "queries that were kept", manual: "sql#saved-queries" },
  { id: "query-log", title: "Query log", path: "/query-log", rail: "clock", key: "l", about: "running and recent queries; cancel a slow one", manual: "sql#slow-queries" },
  { id: "activity", title: "Activity", path: "/activity", rail: "lock", key: "i", about: "usage by key, and the audit trail", manual: "audit" },
  { id: "boards", title: "Metrics", path: "/boards", rail: "metrics", key: "m", about: "the server's own metrics", manual: "monitoring" },
  { id: "alerts", title: "Alerts", path: "/alerts", rail: "bell", key: "t", about: "what fires now, and who is notified", manual: "alerts" },
  { id: "cluster", title: "Cluster", path: "/cluster", rail: "cluster", key: "c", about: "nodes and shards", manual: "cluster" },
  { id: "settings", title: "Settings", path: "/settings", rail: "settings", key: "e", about: "every setting and where it came from", manual: "configuration" },
  { id: "manual", title: "Manual", path: "/manual/", rail: "book", key: "h", about: "how everything works, of this version" },
];

export function match(path: string): { page: Page; rest: string[] } | undefined {
  for (const page of pages) {
    if (path === page.path || `${path}/` === page.path) return { page, rest: [] };
    if (page.path.length > 1 && page.path.endsWith("/") && path.startsWith(page.path))
      return { page, rest: path.slice(page.path.length).split("/").filter((s) => s !== "").map(decode) };
  }
  return undefined;
}

// A dashboard without the frame around it.
export const isWall = () => /^\/dashboards\/./.test(address.value) && (query.value.has("wall") || query.value.has("link"));

function decode(segment: string) {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}
