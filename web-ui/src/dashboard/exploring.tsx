// What a viewer with a key gets beyond a tile's rows: a number's history, zooming, the events, and the tile's menu.
import { untracked } from "@preact/signals";
import { durationMs, full, millis } from "../base/format.ts";
import { plain } from "../base/json.ts";
import { Link, newAlertPath } from "../base/router.tsx";
import { ident, sql as run, tokens } from "../server/api.ts";
import { may } from "../server/me.ts";
import { serverNow } from "../server/views.ts";
import { displayPath } from "../sql/display.ts";
import type { Picked } from "../sql/drawing.ts";
import { download } from "../sql/export.ts";
import { isCountOrSum, outlineOf, trendSql } from "../sql/outline.ts";
import { eachName, usesRange, usesWindows, withLiterals } from "../sql/parameters.ts";
import { pointsIn } from "../sql/series.ts";
import { Dropdown } from "../ui/dropdown.tsx";
import { Icon } from "../ui/icons.tsx";
import { linesOf, timesOf, withMissingTimes } from "../ui/lines.ts";
import { bucketFor, withFittingBuckets } from "./buckets.ts";
import { boundsOf, type Chosen, spanMsOf, tileRequest, valuesOf, zoomTo } from "./choices.tsx";
import { leadsToEvents, showEvents } from "./events.ts";
import type { Tile } from "./model.ts";
import { chartPath } from "./origin.ts";
import type { Exploring } from "./tile.tsx";

const numberIn = (token = "null") => (Number.isFinite(Number(token)) ? Number(token) : null);

// `views`: the views and tables that it reads. `isStill`: nothing reacts to the pointer. `editPath` opens the tile in the chart builder.
export function exploringOf(
  tile: Tile,
  chosen: Chosen,
  zone: string | undefined,
  { views, isStill, editPath }: { views: string[]; isStill: boolean; editPath?: string },
): Exploring {
  const periodMs = spanMsOf(chosen),
    hasRange = usesRange(tile.sql),
    sql = hasRange ? withFittingBuckets(tile.sql, periodMs) : tile.sql;
  const rowsIn = async (statement: string | undefined, range: Chosen["range"], signal: AbortSignal) => {
    if (!statement) return [];
    return (await tokens(statement, { ...tileRequest({ ...chosen, range }), zone, signal })).rows;
  };
  const history: Exploring["history"] = (column, signal) =>
    untracked(async () => {
      const described = await Promise.all(views.map((view) => run(`SELECT * FROM ${ident(view)} LIMIT 0`, { signal })));
      const windows = described.flatMap(({ columns }) => columns.flatMap((c) => (c.bucket || c.type === "DATE" ? c.name : [])));
      if (usesWindows(sql, windows)) return undefined; // two periods can have unequal numbers of finished windows
      const [from] = boundsOf(chosen.range),
        bucket = bucketFor(periodMs, "1s", 40),
        stepMs = durationMs(bucket)!;
      const [before, trend] = await Promise.all([
        rowsIn(sql, [from - periodMs, from - 1], signal),
        rowsIn(trendSql(sql, bucket), chosen.range, signal),
      ]);
      const points = trend.map((row) => ({ at: millis(plain(row[0]!))!, label: "", value: numberIn(row[column + 1]) }));
      // The first and the last bucket are incomplete, and a count would seem to drop there.
      const isWhole = (at: number) => at >= from && at + stepMs <= from + periodMs;
      const times = withMissingTimes(timesOf(points), stepMs, [from, Math.min(from + periodMs, serverNow())]).filter(isWhole);
      const [line] = linesOf(points, times, () => isCountOrSum(outlineOf(sql)?.items[column]?.sql ?? "")).lines;
      return { periodMs, before: numberIn(before[0]?.[column]), trend: line?.values ?? [] };
    });
  if (isStill) return { history: hasRange ? history : undefined };
  const show = (picked: Picked) => showEvents(sql, valuesOf(chosen), picked, zone);
  const pick: Exploring["pick"] = (timeColumn) => (views.length === 0 && leadsToEvents(sql, timeColumn) ? show : undefined);
  // An alert reads all groups, and its range moves with the clock.
  const moving: Record<string, string> = { from: `ago('${Math.ceil(periodMs / 1000)}s')`, to: "now()" };
  const alertPath = () =>
    (tile.form?.["stream"] && chartPath(tile, zone, [["alert", "1"]])) ||
    newAlertPath(
      withLiterals(
        eachName(sql.slice(...(pointsIn(sql) ?? [0])), (name) => moving[name] ?? `:${name}`),
        valuesOf(chosen),
      ),
    );
  const menu: Exploring["menu"] = (answer) => (
    <Dropdown label={`Actions of ${tile.title}`} icon="dots" class="board-menu" isBare>
      {() => (
        <>
          {editPath && (
            <Link class="menu-item" to={editPath}>
              <Icon name="metrics" /> Edit
            </Link>
          )}
          {may("admin") && tile.display?.chart !== "table" && (
            <Link class="menu-item" to={alertPath()}>
              <Icon name="bell" /> Alert on this
            </Link>
          )}
          {pick(undefined) && (
            <button type="button" class="menu-item" onClick={() => show({})}>
              <Icon name="streams" /> Show events
            </button>
          )}
          {answer && (
            <button type="button" class="menu-item" onClick={() => download(answer, "csv", tile.title)}>
              <Icon name="save" /> Download {answer.truncated ? `the first ${full(answer.rows.length, "rows")}` : "CSV"}
            </button>
          )}
          <Link
            class="menu-item"
            to={displayPath(withLiterals(sql, valuesOf(chosen)), tile.display ?? {}) + (zone ? `&zone=${encodeURIComponent(zone)}` : "")}
          >
            <Icon name="sql" /> Open in SQL
          </Link>
        </>
      )}
    </Dropdown>
  );
  return { ...(hasRange && { history, zoom: zoomTo }), pick, menu };
}
