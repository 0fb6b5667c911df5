// The tables and columns that SQL can read.
export interface Table {
  name: string;
  about: string;
  group: "Streams" | "Tables" | "Views" | "Server";
  under?: string[]; // it is listed below these tables, not by itself
}
export interface Column {
  name: string;
  type: string;
  declared?: string; // of a DECIMAL or a TIMESTAMP(6) in a result
  bucket?: string; // the size of the buckets that its values start, such as 1d or 3mo
  time_zone?: string; // in which those were cut
  local?: boolean; // its times have no zone
}
export interface Catalog {
  tables: Table[];
  columns: Map<string, Column[]>;
  functions?: [start: string, about: string][]; // "lower(", "now()"
}
