// What /v1/cluster says about the nodes, and the sentence for their roles on the cluster's screen.
import { signal } from "@preact/signals";
import { get } from "./api.ts";

export interface ClusterNode {
  name: string;
  address: string;
  role: "leader" | "follower" | "replica" | "copying" | "away";
  version: string;
  voter: boolean;
  lag_entries: number; // -1 here and below: unknown
  lag_ms: number;
  last_contact_ms: number;
  problem?: string;
  change?: "joining" | "leaving";
  warning?: string;
  scrubbing?: boolean;
  scrubbed_at?: string;
  damage?: string;
  shard: number;
}
export interface Shard {
  shard: number;
  leader: string;
  ready: boolean;
  committed: number;
  visible: number;
  state: "ready" | "forming" | "unavailable";
  streams?: number; // absent: unknown
  held?: boolean;
  problem?: string;
}
export interface Cluster {
  node: string; // the one that answered
  nodes: ClusterNode[];
  highly_available: boolean;
  outlook: string;
  waiting?: string[]; // for `weir node add`
  elections: { time: string; term: number; leader: string; reason: string }[]; // newest first
  shards: Shard[];
  format: number; // the data format in force
  label?: string; // the [ui] settings
  colour?: string;
  default_retain?: string;
  page_reads_only?: boolean;
}

// The last answer, whoever asked.
export const cluster = signal<Cluster | undefined>(undefined);
// During an upgrade, the page leaves out what the older format cannot store.
export const hasFormat = (format: number) => (cluster.value?.format ?? format) >= format;
export const defaultRetain = () => cluster.value?.default_retain ?? "FOREVER";
// Every screen asks for this all the time, and a node answers from its memory. So its deadline decides when a node counts as down.
const deadlineMs = 15_000;
export const loadCluster = async (abort: AbortSignal) => (cluster.value = await get<Cluster>("/v1/cluster", { signal: abort, deadlineMs }));

// Nothing for a single node, and for a cluster in which any one node can fail. What follows from it is the server's `outlook`.
export function trouble(c: Cluster | undefined): { tone: "warn" | "err"; head: string } | undefined {
  if (!c || c.nodes.length < 2) return undefined;
  const named = (role: string) => c.nodes.filter((n) => n.role === role).map((n) => n.name);
  const are = (names: string[]) => `${names.join(" and ")} ${names.length === 1 ? "is" : "are"}`;
  const away = named("away"),
    copying = named("copying");
  const voters = c.nodes.filter((n) => n.voter);
  const troubled = c.nodes.find((n) => n.problem);
  const stopped = c.shards.length > 1 ? c.shards.find((s) => s.state !== "ready") : undefined;
  if (stopped?.state === "unavailable") return { tone: "err", head: "A shard is unavailable." };
  if (stopped) return { tone: "warn", head: `Shard ${stopped.shard} is forming.` };
  if (2 * voters.filter((n) => n.role !== "away").length <= voters.length) return { tone: "err", head: `${are(away)} away.` };
  if (named("leader").length === 0) return { tone: "err", head: "There is no leader." };
  if (away.length > 0) return { tone: "warn", head: `${are(away)} away.` };
  if (copying.length > 0) return { tone: "warn", head: `${are(copying)} copying data.` };
  if (troubled) return { tone: "warn", head: `${troubled.name} has a problem.` };
  return c.highly_available
    ? undefined
    : { tone: "warn", head: c.shards.length > 1 ? "A shard has fewer than three voters." : "Not all nodes can vote yet." };
}
