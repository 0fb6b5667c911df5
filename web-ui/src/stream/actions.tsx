// What one can do with the events that match. The first action that the user may take is a button, and a menu has the rest.
import { useSignal } from "@preact/signals";
import { shownZone } from "../base/calendar.ts";
import { durationMs } from "../base/format.ts";
import { go, query, sqlPath } from "../base/router.tsx";
import { statementOf } from "../builder/statement.ts";
import type { Added } from "../dashboard/add.tsx";
import { autoMark, bucketFor } from "../dashboard/buckets.ts";
import { filterText, formOfAddress } from "../dashboard/origin.ts";
import type { Field } from "../events/fields.ts";
import {
  agedSql,
  ageFor,
  ageNow,
  eventsName,
  eventTimeSql,
  filterOf,
  isNarrowed,
  rangeSql,
  shownOf,
  sortOf,
  whereOf,
  wholeFilter,
  zoneOfDays,
} from "../events/scope.ts";
import { fieldItem } from "../events/statements.ts";
import { pageEvents } from "../events/stored.ts";
import { ident } from "../server/api.ts";
import { may } from "../server/me.ts";
import type { StreamInfo } from "../server/stream-info.ts";
import { formFor } from "../sql/form.ts";
import { Onward } from "../ui/action.ts";
import { Dropdown } from "../ui/dropdown.tsx";
import { Icon, type IconName } from "../ui/icons.tsx";
import type { Counts } from "./histogram.tsx";
import { Later } from "./later.tsx";

export function listSql(info: StreamInfo, fields: Field[]): string {
  const time = eventTimeSql(info);
  const sort = sortOf(fields);
  const order = !sort ? `${time} DESC` : sort.sql ? `${sort.sql}${sort.isDescending ? " DESC" : ""} NULLS LAST` : time;
  const items =
    query.value.has("column") || fields.some((f) => f.isMessage && !f.isDeclared)
      ? [`${time} AS _time`, ...shownOf(fields).map(fieldItem), "_value"].join(", ")
      : "*";
  return `SELECT ${items} FROM ${ident(eventsName(info))}${whereOf([...rangeSql(info), ...filterOf(fields)])} ORDER BY ${order} LIMIT ${pageEvents}`;
}

// The histogram as a tile. Without an age, it has the chosen range.
function tileOf(info: StreamInfo, fields: Field[], counts: Counts | undefined, age: string | undefined) {
  const [time, level] = [eventTimeSql(info), fields.find((f) => f.isLevel)];
  const spanMs = age ? durationMs(age)! : counts ? counts.to - counts.from : Infinity;
  const [by, least] = [level && { ...level, name: "level" }, counts?.hasDays ? "1d" : undefined];
  const sql = statementOf({
    stream: eventsName(info),
    time,
    conditions: [...(age ? agedSql(time, age) : rangeSql(info)), ...filterOf(fields)],
    measures: [{ how: "events" }],
    by,
    zone: counts?.hasDays ? zoneOfDays(time) : undefined,
    bucket: `'${bucketFor(spanMs, least)}' ${autoMark(least)}`,
  });
  const title = `${info.name}${filterText(fields) && `: ${filterText(fields)}`}`.slice(0, 200);
  return {
    title,
    sql,
    form: formFor(sql, { ...formOfAddress({ stream: info.name }, { measure: ["events"], by: by ? [by.name] : [] }), title }),
    width: 2,
    display: { chart: "columns" as const },
  };
}

function addedOf(info: StreamInfo, fields: Field[], counts: Counts | undefined): Added {
  const age = isNarrowed() || ageNow(info) === "all" ? undefined : ageNow(info),
    fitting = age ? undefined : ageFor(counts?.from ?? 0);
  return {
    tile: tileOf(info, fields, counts, age),
    aged: fitting ? { tile: tileOf(info, fields, counts, fitting), isFixed: isNarrowed() } : undefined,
    zone: counts?.hasDays ? undefined : shownZone(),
  };
}

export function Actions({ info, fields, counts }: { info: StreamInfo; fields: Field[]; counts: Counts | undefined }) {
  const open = useSignal("");
  const close = () => (open.value = "");
  const filter = filterOf(fields);
  const mayChange = may("admin") && !info.settings.table;
  const [main, ...others] = (
    [
      ["Alert on this", "bell", may("admin")],
      ["Add to dashboard", "dashboard", may("save")],
      ["Derive a stream", "streams", mayChange],
      ["Download", "save", true],
      ["Open in SQL", "sql", true],
      ["Delete these events", "cross", mayChange],
    ] satisfies [string, IconName, boolean][]
  ).filter(([, , isAllowed]) => isAllowed);
  const button = (label: string, icon: IconName, kind: string) => (
    <button
      type="button"
      key={label}
      class={kind}
      disabled={icon === "cross" && filter.length === 0}
      onClick={() => (icon === "sql" ? go(sqlPath(listSql(info, fields))) : (open.value = icon))}
    >
      <Icon name={icon} /> {label}
    </button>
  );
  return (
    <>
      {button(main![0], main![1], "button primary")}
      <Dropdown label="More actions" icon="dots" class="actions" isBare>
        {() => others.map(([label, icon]) => button(label, icon, "menu-item"))}
      </Dropdown>
      {open.value && (
        <Later>
          {({ AddDialog, AlertDialog, Derive, Download, Erase }) =>
            open.value === "save" ? (
              <Download info={info} fields={fields} matching={counts?.events} close={close} />
            ) : open.value === "dashboard" ? (
              <AddDialog {...addedOf(info, fields, counts)} close={close} />
            ) : open.value === "bell" ? (
              <AlertDialog
                from={{ source: `stream ${info.name}`, match: wholeFilter(fields) }}
                done={() => new Onward("/alerts")}
                close={close}
              />
            ) : open.value === "streams" ? (
              <Derive info={info} fields={fields} close={close} />
            ) : (
              <Erase info={info} fields={fields} close={close} />
            )
          }
        </Later>
      )}
    </>
  );
}
