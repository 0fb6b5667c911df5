// What one can do with the events that match. A narrow window has all of it in the menu.
import { useSignal } from "@preact/signals";
import { shownZone } from "../base/calendar.ts";
import { durationMs } from "../base/format.ts";
import { go, sqlPath } from "../base/router.tsx";
import { ranges } from "../dashboard/model.ts";
import type { Field } from "../events/fields.ts";
import { levelNameSql } from "../events/levels.ts";
import { ageNow, allOf, chips, eventsName, eventTimeSql, filterOf, isNarrowed, rangeSql, shownOf, whereOf, words } from "../events/scope.ts";
import { chartSql, events, fieldItem } from "../events/statements.ts";
import { pageEvents } from "../events/stored.ts";
import { ident } from "../server/api.ts";
import { may } from "../server/me.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { serverNow } from "../server/views.ts";
import { Dropdown } from "../ui/dropdown.tsx";
import { Icon, type IconName } from "../ui/icons.tsx";
import type { Counts } from "./histogram.tsx";
import { Later } from "./later.tsx";

export function listSql(info: StreamInfo, fields: Field[]): string {
  const time = eventTimeSql(info);
  const items = fields.some((f) => f.isMessage && !f.isDeclared) ? [`${time} AS _time`, ...shownOf(fields).map(fieldItem), "_value"].join(", ") : "*";
  return `SELECT ${items} FROM ${ident(eventsName(info))}${whereOf([...rangeSql(info), ...filterOf(fields)])} ORDER BY ${time} DESC LIMIT ${pageEvents}`;
}

// The histogram as a tile. A dashboard's range ends now, so the tile gets the shortest one that has these events.
function tileOf(info: StreamInfo, fields: Field[], counts: Counts | undefined) {
  const [time, level] = [eventTimeSql(info), fields.find((f) => f.isLevel)];
  const age = isNarrowed() || ageNow(info) === "all" ? ranges.find((range) => serverNow() - (counts?.from ?? 0) <= durationMs(range)!) : ageNow(info).replace("24h", "1d");
  const where = whereOf([...(age ? [`${time} >= ago('${age}')`] : rangeSql(info)), ...filterOf(fields)]);
  const spanMs = age ? durationMs(age)! : counts ? counts.to - counts.from : Infinity;
  const by = level && { ...level, name: "level", isDeclared: false, sql: levelNameSql(level.sql, level) };
  const sql = chartSql(eventsName(info), where, time, Math.max(spanMs, 10_000), by, events, counts?.hasDays ? undefined : shownZone());
  return { title: `${info.name}${words() && `: ${words()}`}`.slice(0, 200), sql, width: 2, display: { chart: "columns" as const } };
}

export function Actions({ info, fields, counts }: { info: StreamInfo; fields: Field[]; counts: Counts | undefined }) {
  const open = useSignal("");
  const close = () => (open.value = "");
  const filter = filterOf(fields);
  const all = ([
    ["Download", "save", true],
    ["Open in SQL", "sql", true],
    ["Add to dashboard", "dashboard", may("save")],
    ["Alert on this", "bell", may("admin")],
  ] satisfies [string, IconName, boolean][]).filter(([, , isAllowed]) => isAllowed);
  const mayErase = may("admin") && !info.settings.table;
  const button = (label: string, icon: IconName, kind: string) => (
    <button type="button" key={label} class={kind} disabled={icon === "cross" && filter.length === 0} onClick={() => (icon === "sql" ? go(sqlPath(listSql(info, fields))) : (open.value = icon))}><Icon name={icon} /> {label}</button>
  );
  return (
    <>
      {all.map(([label, icon]) => button(label, icon, "button small beside"))}
      <Dropdown label="More actions" icon="dots" class={`actions ${mayErase ? "" : "same"}`}>
        {() => [...all.map(([label, icon]) => button(label, icon, "menu-item same")), mayErase && button("Delete these events", "cross", "menu-item")]}
      </Dropdown>
      {open.value && (
        <Later>
          {({ AddDialog, AlertDialog, Download, Erase }) =>
            open.value === "save" ? <Download info={info} fields={fields} matching={counts?.events} close={close} />
            : open.value === "dashboard" ? <AddDialog tile={tileOf(info, fields, counts)} zone={undefined} close={close} />
            : open.value === "bell" ? <AlertDialog from={{ stream: info.name, words: chips().length === 0 ? words() : "", filter: allOf(filter) }} done={() => go("/alerts")} close={close} />
            : <Erase info={info} fields={fields} close={close} />}
        </Later>
      )}
    </>
  );
}
