// Every view of the page: its address, its place in the rail, its keys. src/pages/ID.tsx is the view itself. The server
// serves the shell at these addresses too: src/protocol/http/detail/routes.h.
import { path as address, query } from "../base/router.tsx";
import { hasMetricStreams } from "../server/metric-streams.ts";
import type { IconName } from "./icons.tsx";

export interface PageProps {
  rest: string[]; // the segments of the path behind the view's own, decoded: ["orders", "schema"] of /s/orders/schema
}

export interface Page {
  id: string;
  title: string;
  path: string; // "/streams"; "/s/" takes what follows as `rest`
  rail?: IconName; // in the rail, with this icon
  group?: (typeof groups)[number]; // of the rail; the overview stands above them
  entry?: string; // its name in the rail, where that stands for several tabs
  needsMetrics?: boolean; // the rail and the palette have it only if a stream holds metrics
  tabOf?: string; // a tab beside this entry of the rail
  of?: string; // the rail entry that is lit for it
  key?: string; // `g` then this key; the palette has the views with a key, and all tabs
  about: string; // one line for the palette
  manual?: string; // where the manual explains it, below /manual/
}

export const groups = ["Explore", "Pipeline", "Operations"] as const;

// The rail has at most 12 entries, and Metrics. A phone's has room for the overview and the first group.
export const pages: Page[] = [
  {
    id: "overview",
    title: "Overview",
    path: "/",
    rail: "overview",
    key: "o",
    about: "rates, latency, and what needs attention",
    manual: "monitoring",
  },
  {
    id: "streams",
    title: "Data",
    path: "/streams",
    rail: "streams",
    group: "Explore",
    key: "s",
    about: "all streams, tables and views, with their rates and sizes",
    manual: "streams",
  },
  { id: "stream", title: "Stream", path: "/s/", of: "streams", about: "one stream: live events, schema, settings", manual: "exploring" },
  {
    id: "schemas",
    title: "Schemas",
    path: "/schemas",
    tabOf: "streams",
    key: "r",
    about: "the registry's subjects, and what changed between versions",
    manual: "schemas",
  },
  {
    id: "find",
    title: "Find",
    path: "/find",
    about: "a value in all events, dead letters and late rows",
    manual: "exploring#find-a-value",
  },
  {
    id: "traces",
    title: "Traces",
    path: "/traces/",
    rail: "trace",
    group: "Explore",
    key: "x",
    about: "slow and failed requests, their spans and logs",
    manual: "exploring#traces",
  },
  {
    id: "series",
    title: "Metrics",
    path: "/series",
    rail: "metrics",
    group: "Explore",
    key: "y",
    needsMetrics: true,
    about: "your own, from Prometheus, OpenTelemetry and Influx",
    manual: "exploring#metrics",
  },
  { id: "sql", title: "SQL", path: "/sql", rail: "sql", group: "Explore", key: "q", about: "ask anything", manual: "sql" },
  {
    id: "queries",
    title: "Saved queries",
    path: "/queries",
    tabOf: "sql",
    key: "b",
    about: "queries that were kept",
    manual: "sql#saved-queries",
  },
  {
    id: "query-log",
    title: "Query log",
    path: "/query-log",
    tabOf: "sql",
    key: "l",
    about: "running and recent queries; cancel a slow one",
    manual: "speed#slow-queries",
  },
  {
    id: "dashboards",
    title: "Dashboards",
    path: "/dashboards/",
    rail: "dashboard",
    group: "Explore",
    key: "a",
    about: "charts side by side, for the team and the wall",
    manual: "dashboards",
  },
  {
    id: "pipeline",
    title: "Pipeline",
    path: "/pipeline",
    rail: "pipeline",
    group: "Pipeline",
    key: "p",
    about: "what feeds what, with rates and lag",
    manual: "monitoring",
  },
  {
    id: "views",
    title: "Views",
    path: "/views",
    of: "streams",
    key: "v",
    about: "the materialized views in the list of data",
    manual: "windows",
  },
  {
    id: "view",
    title: "View",
    path: "/v/",
    of: "streams",
    about: "one view: rows, open windows, late rows",
    manual: "windows#when-a-window-is-complete",
  },
  {
    id: "connectors",
    title: "Connectors",
    path: "/connectors",
    rail: "send",
    group: "Pipeline",
    key: "n",
    about: "sinks and sources, with their lag and errors",
    manual: "connectors",
  },
  {
    id: "consumers",
    title: "Consumer groups",
    path: "/consumers/",
    rail: "consumers",
    group: "Pipeline",
    key: "u",
    about: "Kafka consumer groups and their lag",
    manual: "kafka#consumer-groups",
  },
  {
    id: "dead-letters",
    title: "Dead letters",
    path: "/dead-letters",
    rail: "dead",
    group: "Pipeline",
    key: "d",
    about: "rejected events, by reason",
    manual: "exploring#fix-dead-letters",
  },
  {
    id: "alerts",
    title: "Alerts",
    path: "/alerts/",
    rail: "bell",
    group: "Operations",
    key: "t",
    about: "what fires now, and who is notified",
    manual: "alerts",
  },
  {
    id: "cluster",
    title: "Cluster",
    path: "/cluster",
    rail: "cluster",
    group: "Operations",
    entry: "Server",
    key: "c",
    about: "nodes and shards",
    manual: "cluster",
  },
  {
    id: "boards",
    title: "Monitoring",
    path: "/boards",
    tabOf: "cluster",
    key: "m",
    about: "the server's own metrics",
    manual: "monitoring",
  },
  {
    id: "settings",
    title: "Settings",
    path: "/settings",
    tabOf: "cluster",
    key: "e",
    about: "every setting and where it came from",
    manual: "configuration",
  },
  {
    id: "activity",
    title: "Activity",
    path: "/activity",
    rail: "lock",
    group: "Operations",
    entry: "Access",
    key: "i",
    about: "usage by key, and the audit trail",
    manual: "audit",
  },
  { id: "keys", title: "Keys", path: "/keys", tabOf: "activity", about: "who has access; add and remove API keys", manual: "keys" },
  { id: "manual", title: "Manual", path: "/manual/", key: "h", about: "how everything works, of this version" },
];

export const isOffered = (page: Page) => !page.needsMetrics || hasMetricStreams.value;

export function match(path: string): { page: Page; rest: string[] } | undefined {
  for (const page of pages) {
    if (path === page.path || `${path}/` === page.path) return { page, rest: [] };
    if (page.path.length > 1 && page.path.endsWith("/") && path.startsWith(page.path))
      return {
        page,
        rest: path
          .slice(page.path.length)
          .split("/")
          .filter((s) => s !== "")
          .map(decode),
      };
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
