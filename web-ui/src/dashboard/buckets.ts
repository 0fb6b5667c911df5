// Bucket sizes that fit a time range. A size that is marked, as in bucket(ts, '1m' /* auto */), follows the range.
import { durationMs } from "../base/format.ts";

export const buckets = ["1s", "5s", "10s", "30s", "1m", "5m", "10m", "30m", "1h", "3h", "12h", "1d", "7d", "1mo", "12mo"];

export const bucketFor = (spanMs: number, least = "1s", most = 90) =>
  buckets.find((size) => durationMs(size)! >= Math.max(spanMs / most, durationMs(least) ?? 0)) ?? buckets.at(-1)!;

export const autoMark = (least?: string) => `/* auto${least ? `, at least ${least}` : ""} */`;

export const withFittingBuckets = (sql: string, spanMs: number) =>
  sql.replace(
    /'\d+[a-z]+' \/\* auto(?:, at least (\w+))? \*\//g,
    (_, least?: string) => `'${bucketFor(spanMs, least)}' ${autoMark(least)}`,
  );
