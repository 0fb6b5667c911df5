// The columns that the server proposes for a sample (POST /v1/streams/{stream}/proposal), and the names of their types.

export interface Choice {
  type: string;
  sql: string; // with the FORMAT that reads the values
  rejected: number;
  first_rejected?: string;
}
export interface Candidate {
  label: string; // its header, or its path as people write it
  path?: string; // none: it is found by its place in a file without a header
  match?: string; // the pattern that takes it out of the text at its path
  pair?: string; // or the key of its key=value pair in that text
  log?: string; // its LOG LEVEL or LOG MESSAGE clause, which goes with the proposed type
  zone?: string; // of the abbreviations in its times
  name: string;
  type: string; // of the proposed choice
  declared: boolean;
  values: number;
  unique: boolean;
  max_future?: string;
  first_values: string[];
  first_dates: string[];
  choices: Choice[];
}
export interface Proposal {
  rows: number;
  content_type: string;
  table?: { separator: string; header: boolean; title_rows: number; leading_rows: string[] };
  envelope?: string;
  columns: Candidate[];
  ambiguous_date?: string;
  date_order?: string;
  event_time?: string;
  event_clock?: string;
  id?: string;
  repeated_id?: { column: string; count: number }; // it is named like an id, but `count` values are in several rows
  retain: string;
  notes: string[];
}

export const types = [
  ["TEXT", "Text"],
  ["INTEGER", "Whole number"],
  ["REAL", "Number"],
  ["DECIMAL", "Exact number"],
  ["REAL FORMAT 'money'", "Money"],
  ["REAL FORMAT 'percent'", "Percentage"],
  ["TIMESTAMP", "Date and time"],
  ["DATE", "Date"],
  ["TIMESTAMP FORMAT 'excel'", "Date as a serial number"],
  ["BOOLEAN", "True or false"],
  ["JSON", "JSON"],
] as const;

// These are only offered where all values fit.
export const otherTypes: Record<string, string> = {
  TIME: "Time of day",
  "REAL FORMAT 'spreadsheet'": "Number, errors left empty",
  "DECIMAL FORMAT 'spreadsheet'": "Exact number, errors left empty",
};

// The name of a stream is in ASCII.
export function streamNameOf(file: string): string {
  const plain = file
    .replace(/\.\w+(\.gz)?$/i, "")
    .normalize("NFD")
    .replace(/\p{M}/gu, "")
    .toLowerCase();
  return (
    plain
      .replace(/\W+/g, "_")
      .replace(/^_+|_+$/g, "")
      .replace(/^(?=\d)/, "upload_") || "upload"
  );
}
