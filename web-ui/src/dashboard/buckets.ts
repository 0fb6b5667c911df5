// Bucket sizes that fit a time range. A size that is marked, as in bucket(ts, '1m' /* auto */), follows the range.
// The server fits it when it runs a tile (src/language/sql/tile_query.h), by the same rule.
import { durationMs } from "../base/format.ts";

export const buckets = ["1s", "5s", "10s", "30s", "1m", "5m", "10m", "30m", "1h", "3h", "12h", "1d", "7d", "1mo", "12mo"];

// The sizes that do not cut a window of the size `least`.
export const bucketsFrom = (least = "1s") => [
  least,
  ...buckets.filter((size) => durationMs(size)! > durationMs(least)! && durationMs(size)! % durationMs(least)! === 0),
];
export const bucketFor = (spanMs: number, least?: string, most = 90) =>
  bucketsFrom(least).find((size, i, all) => durationMs(size)! >= spanMs / most || i === all.length - 1)!;

export const autoMark = (least?: string) => `/* auto${least ? `, at least ${least}` : ""} */`;

// For a link from a tile to another screen.
export const withFittingBuckets = (sql: string, spanMs: number) =>
  sql.replace(
    /'\d+[a-z]+' \/\* auto(?:, at least (\w+))? \*\//g,
    (_, least?: string) => `'${bucketFor(spanMs, least)}' ${autoMark(least)}`,
  );
