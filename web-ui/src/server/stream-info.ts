// The response of GET /v1/streams/{name}.
import type { Num } from "../base/format.ts";

export interface StreamInfo {
  name: string;
  id: string;
  leader: string;
  shard: number;
  version: number;
  created_at: string;
  partitions: { partition: number; leader: string; start_offset: Num; end_offset: Num; removed?: Num }[];
  columns: {
    name: string;
    type: string;
    declared?: string;
    path: string;
    further_paths?: string[];
    not_null: boolean;
    format?: string;
    zone?: string;
    check?: string;
    default?: string;
  }[];
  settings: Record<string, string | number | boolean | string[]> & { statement: string; undeclared: boolean };
  counters: { received: number; stored: number; duplicate: number; dead_lettered: number; refused: number };
  changes: { time: string; key: string | null; statement: string }[];
  kept_since?: string; // MIN has removed events that arrived before this, and that RETAIN would have kept
  bad_times: number; // events of an undeclared stream that got their arrival time
}
