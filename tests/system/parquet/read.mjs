// Reads a Parquet file from standard input, and prints its columns and rows as JSON.
import { buffer } from "node:stream/consumers";
import { decompress } from "fzstd";
import { parquetMetadata, parquetReadObjects } from "hyparquet";

const file = Uint8Array.from(await buffer(process.stdin)).buffer;
const columns = parquetMetadata(file).schema.slice(1).map(({ name, type, logical_type }) => ({ name, type, ...logical_type && { logical_type } }));
const rows = await parquetReadObjects({ file, compressors: { ZSTD: (bytes) => decompress(bytes) } });
console.log(JSON.stringify({ columns, rows }, (_, value) => (typeof value === "bigint" ? Number(value) : value)));
