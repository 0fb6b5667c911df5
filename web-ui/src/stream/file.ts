// A file that is about to be sent, and what the server proposes for it. The page never reads its rows.
import * as f from "../base/format.ts";
import { parse } from "../base/json.ts";
import { stored } from "../base/prefs.ts";
import type { Proposal } from "../events/columns.ts";
import { ask, type Problem, text } from "../server/api.ts";
import { checksumOf } from "../sql/form.ts";

const bytesMost = 64 << 20; // of a request
const sampleBytes = 4 << 20;

// The rows as text. Only a Parquet file, a workbook or a log has a `content_type`, because the server has unpacked it.
export interface Source {
  rows: Blob;
  content_type?: string;
  encoding?: string; // that the user has chosen, if the rows are still in it
  types?: string;
  is_log?: boolean;
  sheets: string[]; // the first is the one that was read
  notes: string[];
}

// Returns what a gzip file holds, or any other file itself. It stops reading beyond the size that the page can send.
async function withoutGzip(file: File): Promise<File> {
  const [first, second] = new Uint8Array(await file.slice(0, 2).arrayBuffer());
  if (first !== 0x1f || second !== 0x8b) return file;
  const reader = file.stream().pipeThrough(new DecompressionStream("gzip")).getReader();
  const pieces: BlobPart[] = [];
  for (let size = 0; size <= bytesMost;) {
    const { value } = await reader.read().catch(() => {
      throw new Error("This gzip file is damaged, or has several parts. Unpack it first, or use weir produce.");
    });
    if (!value) break;
    pieces.push(value);
    size += value.length;
  }
  await reader.cancel();
  return new File(pieces, file.name.replace(/\.gz$/i, ""));
}

export async function sourceOf(chosen: File, sheet: string, encoding: string, signal: AbortSignal): Promise<Source> {
  const file = await withoutGzip(chosen);
  if (file.size > bytesMost)
    throw new Error(
      `The page sends files of up to ${f.bytes(bytesMost)}${file === chosen ? "" : " after unpacking"}. Use weir produce, which reads files of any size.`,
    );
  const head = await file.slice(0, 5).text();
  const isLog = /\.(log|out)([.-][\d-]+)?$/i.test(file.name) && !/^\s*(\{|\[\s*\{)/.test(head);
  if (!isLog && !["PAR1\x15", "PK\x03\x04"].some((mark) => head.startsWith(mark)) && !/\.(parquet|xlsx?)$/i.test(file.name))
    return { rows: file, encoding, sheets: [], notes: [] };
  const how = { body: file, type: "application/octet-stream", signal, isRead: true };
  const bytes = new Uint8Array(
    await ask(`/v1/unpack?sheet=${encodeURIComponent(sheet)}&log=${isLog}&encoding=${encoding}`, how, (r) => r.arrayBuffer()),
  );
  const end = bytes.indexOf(10);
  return { ...(parse(new TextDecoder().decode(bytes.subarray(0, end))) as unknown as Source), rows: new Blob([bytes.subarray(end + 1)]) };
}

// The newest uploads of this browser. Each line has a stream's id, a fingerprint of the rows, and a time.
const uploads = stored<string>("uploads", "", () => true);
export const fingerprintOf = async ({ rows }: Source) =>
  `${rows.size}-${checksumOf(await new Blob([rows.slice(0, 1 << 16), rows.slice(-(1 << 16))]).text())}`;
export const noteUpload = (key: string) =>
  (uploads.value = [`${key} ${Date.now()}`, ...uploads.value.split("\n").slice(0, 199)].join("\n"));
export const uploadedAt = (key: string) =>
  Number(
    uploads.value
      .split("\n")
      .find((line) => line.startsWith(`${key} `))
      ?.slice(key.length),
  );

export interface Wishes {
  header?: string; // how many rows are above it; "-1": there is none; "": the server finds it
  order?: string;
  each?: string;
}

// A header of "" leaves the layout to the server.
export function mediaType(source: Source, detected: string, header = ""): string {
  const type = source.content_type ?? (source.encoding ? `${detected}; charset=${source.encoding}` : detected);
  return header === "" ? type : `${type}; ${header === "-1" ? "header=absent" : `header=present; title-rows=${header}`}`;
}

export async function proposalFor(
  stream: string,
  source: Source,
  { header = "", order = "", each = "" }: Wishes,
  signal: AbortSignal,
): Promise<Proposal> {
  const query = new URLSearchParams({
    cut: String(source.rows.size > sampleBytes),
    types: String(Boolean(source.types)),
    date_order: order,
    dates: "true",
    each,
  });
  const body = new Blob([source.types ? `${source.types}\n` : "", source.rows.slice(0, sampleBytes)]);
  const type = mediaType(source, header === "" ? "application/octet-stream" : "text/csv", header);
  return parse(
    await text(`/v1/streams/${encodeURIComponent(stream)}/proposal?${query}`, { body, type, signal, isRead: true }),
  ) as unknown as Proposal;
}

export const encodingAdvice = "If the file has another encoding, such as Windows-1252, choose that under Encoding.";
// The server's own words name a parameter of HTTP.
export const failureOf = (failure: Problem) =>
  failure.code === "wrong_encoding"
    ? `Line ${f.full(failure.at.line ?? 1)} is not valid in this encoding. ${encodingAdvice}`
    : sentenceOf(failure);

export const sentenceOf = (said: string | Problem) =>
  `${(typeof said === "string" ? said : said.detail).replace(/^./, (c) => c.toUpperCase()).replace(/\.$/, "")}.`;
