// The beginning of a file that is about to be sent, for the preview and the proposed columns. The server reads the file itself.
import * as f from "../format.ts";
import { items, skipSpace, valueEnd } from "../json.ts";
import { type Candidate, typeOfTexts } from "./columns.ts";
import { labelOf, membersOf, shortText, step, typeOf } from "./fields.ts";

const bytesMost = 64 << 20; // of a request
const charsRead = 1 << 20;
const rowsRead = 2000;
export const titleRowsMost = 10;

export type Beginning = { type: "text/csv"; separator: string; rows: string[][] } | { type: "application/json" | "application/x-ndjson"; events: string[] };

// Blank rows stay, because the server counts them among the rows above the header.
function csvRows(text: string, separator: string, most: number): string[][] {
  const rows: string[][] = [[]];
  for (const [, quoted, bare, end] of text.matchAll(new RegExp(`(?:"((?:[^"]|"")*)"|([^${separator}\\r\\n]*))([${separator}]|\\r\\n?|\\n|$)`, "g"))) {
    rows.at(-1)!.push(quoted?.replaceAll('""', '"') ?? bare!);
    if (end === "" || (end !== separator && rows.push([]) > most)) break;
  }
  return rows;
}

const filled = (row: string[]) => row.filter((cell) => cell.trim() !== "").length;
const median = (numbers: number[]) => numbers.sort((a, b) => a - b)[numbers.length >> 1] ?? 0;

export function csvOf(whole: string, isCut: boolean): Beginning {
  const [line = "", told] = /^sep=([,;\t|])\r?\n/.exec(whole) ?? [];
  const text = whole.slice(line.length);
  // The right separator gives most rows the same number of fields. Of two that do, the comma is more likely a decimal mark.
  const alike = (separator: string) => {
    const widths = csvRows(text, separator, 50).filter(filled).map((row) => row.length);
    const usual = median(widths);
    return usual > 1 ? widths.filter((width) => width === usual).length * 1000 + usual : 0;
  };
  const separator = told ?? ["\t", ";", "|", ","].reduceRight((best, other) => (alike(other) > 0 && alike(other) >= alike(best) ? other : best));
  const rows = csvRows(text, separator, rowsRead);
  return { type: "text/csv", separator, rows: isCut ? rows.slice(0, -1) : rows };
}

// The place of the header: the first row that is about as wide as the table. -1: that row holds values.
export function headerOf(rows: string[][]): number {
  const width = median(rows.filter(filled).map(filled));
  const at = Math.max(0, rows.slice(0, titleRowsMost).findIndex((row) => filled(row) > Math.min(width - 1, Math.max(1, width / 2))));
  const isValue = (cell: string, i: number) => typeOfTexts([cell]) !== "TEXT" && !/^(19|20)\d\d$/.test(cell) && cell !== String(i);
  return at === 0 && rows[0]?.some(isValue) ? -1 : at;
}

// As the server does, this leaves out a last row of totals, and columns without a name or with a repeated one.
export function csvColumns(rows: string[][], header: number): Candidate[] {
  const data = rows.slice(header + 1).filter((row) => filled(row) && String(row) !== String(rows[header]));
  if (data.length > 2 && /^\s*(grand )?(total|sum|gesamt)/i.test(data.at(-1)!.find((cell) => cell !== "")!)) data.pop();
  const labels = header < 0 ? (data[0] ?? []).map((_, i) => `column${i + 1}`) : (rows[header] ?? []).map((cell) => cell.trim());
  return labels.flatMap((label, i) => {
    if (label === "" || labels.indexOf(label) < i) return [];
    const values = data.map((row) => row[i] ?? "");
    return { label, path: header < 0 || label.includes('"') ? undefined : `$${step(label)}`, values, type: typeOfTexts(values) };
  });
}

// The places of the columns that have values, but no name of their own.
export function leftOut(rows: string[][], header: number): number[] {
  const labels = (rows[header] ?? []).map((cell) => cell.trim());
  return labels.flatMap((label, i) => ((label === "" || labels.indexOf(label) < i) && rows.slice(header + 1).some((row) => row[i]?.trim()) ? [i] : []));
}

// The name of a stream is in ASCII.
export function streamNameOf(file: string): string {
  const plain = file.replace(/\.\w+$/, "").normalize("NFD").replace(/\p{M}/gu, "").toLowerCase();
  return plain.replace(/\W+/g, "_").replace(/^_+|_+$/g, "").replace(/^(?=\d)/, "upload_") || "upload";
}

export function jsonColumns(events: string[]): Candidate[] {
  const members = events.map((event) => {
    try {
      return membersOf(event);
    } catch {
      return new Map<string, string>(); // the dry run says what is wrong with it
    }
  });
  return [...new Set(members.flatMap((m) => [...m.keys()]))].slice(0, 100).map((path) => {
    const tokens = members.map((m) => m.get(path) ?? "null");
    const known = tokens.filter((token) => token !== "null");
    const values = tokens.map((token) => (token === "null" ? "" : shortText(token)));
    const [sent, read] = [known.length > 0 ? typeOf(known) : "TEXT", typeOfTexts(values)];
    // A sender that puts a number in quotes means text.
    return { label: labelOf(path), path, values, type: sent === "TEXT" && /TIMESTAMP|FORMAT/.test(read) ? read : sent };
  });
}

function isWhole(line: string) {
  try {
    return valueEnd(line, 0) > 0;
  } catch {
    return false;
  }
}

export async function beginningOf(file: File): Promise<Beginning> {
  if (file.size > bytesMost) throw new Error(`The page sends files of up to ${f.bytes(bytesMost)}. Use weir produce, which reads files of any size.`);
  const bytes = new Uint8Array(await file.arrayBuffer());
  const charset = bytes[0] === 0xff && bytes[1] === 0xfe ? "utf-16le" : bytes[0] === 0xfe && bytes[1] === 0xff ? "utf-16be" : "utf-8";
  let whole: string;
  try {
    whole = new TextDecoder(charset, { fatal: true }).decode(bytes);
  } catch {
    whole = new TextDecoder("windows-1252").decode(bytes); // the server refuses a table whose encoding is not clear
  }
  const text = whole.slice(skipSpace(whole, 0), charsRead);
  if (text.includes("\0")) throw new Error("This file is not text. Save a spreadsheet as CSV. For a compressed file, use weir produce.");
  if (text.startsWith("[")) return { type: "application/json", events: items(text, 0, 0, 200).items.map((i) => text.slice(i.start, i.end)) };
  if (!text.startsWith("{")) return csvOf(whole.slice(0, charsRead), whole.length > charsRead);
  const lines = text.split("\n").filter((line) => line.trim() !== "").slice(0, 200);
  return isWhole(lines[0]!) ? { type: "application/x-ndjson", events: lines } : { type: "application/json", events: [text] };
}
