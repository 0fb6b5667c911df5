// What a stream without a schema could not do for its events: recognise them when they are resent, or read their time.
import * as f from "../base/format.ts";
import { Link } from "../base/router.tsx";
import { ident, rows, useResource } from "../server/api.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { Icon } from "../ui/icons.tsx";

const newestPerPartition = 50;

// How many of the newest events lack a part of the dedup key. Offsets let the server read only those.
function idsSql(info: StreamInfo) {
  const missing = (info.settings["dedup_key"] as string[]).map((c) => `coalesce(${ident(c)}, '') = ''`).join(" OR ");
  const newest = info.partitions.map(
    (p) =>
      `SELECT ${missing} AS missing FROM ${ident(info.name)} WHERE _partition = ${p.partition} AND _offset >= ${Number(p.end_offset) - newestPerPartition} AND _offset < ${Number(p.end_offset)}`,
  );
  return `SELECT count(*) AS events, sum(missing) AS missing FROM (${newest.join(" UNION ALL ")})`;
}

// A phone shows only the first sentence of each, so that the newest event stays in sight.
export function Notices({ info }: { info: StreamInfo }) {
  const ids = useResource((s) => rows<{ events: number; missing: number | null }>(idsSql(info), { signal: s }), 10_000).data.value?.[0];
  const idColumn = info.columns.find((c) => c.name === "event_id");
  return (
    <>
      {ids?.missing ? (
        <p class="notice">
          <Icon name="warn" />
          <span>
            <b>Resent events are stored twice.</b>{" "}
            <span class="wide">
              {ids.missing === ids.events
                ? "The newest events have"
                : `${f.full(ids.missing)} of the newest ${f.full(ids.events)} events ${ids.missing === 1 ? "has" : "have"}`}{" "}
              no <code>{idColumn?.path.slice(2) ?? "id"}</code>. Add one, or <Link to="/manual/streams">declare a stream</Link> with a DEDUP
              KEY.
            </span>
          </span>
        </p>
      ) : null}
      {info.bad_times > 0 && (
        <p class="notice">
          <Icon name="warn" />
          <span>
            <b>{f.full(info.bad_times, "events")} had a timestamp that is unreadable or too far in the future.</b>{" "}
            <span class="wide">
              Their arrival time is used instead. Send RFC 3339 times with a zone, or <Link to="/manual/streams">declare a stream</Link>{" "}
              with FORMAT or ZONE.
            </span>
          </span>
        </p>
      )}
    </>
  );
}
