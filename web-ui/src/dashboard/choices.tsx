// The time range and the variables that a viewer has chosen. They are in the address; the dashboard has the defaults.
import * as f from "../base/format.ts";
import { plain } from "../base/json.ts";
import { setQuery } from "../base/router.tsx";
import { type Parameter, tokensIn, useResource } from "../server/api.ts";
import { serverNow } from "../server/views.ts";
import { namesIn, usesRange, type Values } from "../sql/parameters.ts";
import { usualType } from "../sql/values.tsx";
import { endOf, isAge, rangeLabel, ranges, TimeRange, timesLabel } from "../ui/time-range.tsx";
import { type Dashboard, identityOf, usualRange, type Variable, zoneOf } from "./model.ts";
import { SeveralValues } from "./several.tsx";

const choicesMost = 200;

export interface Chosen {
  range: string | [fromMs: number, toMs: number];
  variables: [name: string, value: string | string[]][]; // "": all, which is NULL in SQL
}

// `address` is that of the screen, or what a link was made with.
export function chosenOf(d: Dashboard, address: URLSearchParams): Chosen {
  const [from, to] = ["from", "to"].map((end) => f.millis(address.get(`v.${end}`) || Number(address.get(`${end}_ms`) || NaN)));
  const asked = address.get("range") ?? "";
  return {
    range: from !== undefined && to !== undefined ? [from, to] : isAge(asked) ? asked : (d.range ?? usualRange),
    variables: (d.variables ?? []).map((v) => {
      const values = (address.has(`v.${v.name}`) ? address.getAll(`v.${v.name}`) : [v.default ?? ""]).filter(Boolean);
      return [v.name, v.multiple && values.length > 0 ? values : (values[0] ?? "")];
    }),
  };
}

export const boundsOf = (range: Chosen["range"]): [number, number] =>
  typeof range === "string" ? [serverNow() - (f.durationMs(range) ?? 0), serverNow()] : range;

export const spanMsOf = ({ range }: Chosen) => (typeof range === "string" ? (f.durationMs(range) ?? 0) : endOf(range[1])! - range[0]);

// The page knows the server's clock only to a second or two, and the end of an age must not miss the newest event.
const timesOf = (range: Chosen["range"]) =>
  boundsOf(range).map(
    (ms, i) => [i === 0 ? "from" : "to", new Date(ms + (i === 1 && typeof range === "string" ? 2000 : 0)).toISOString()] as const,
  );

// For a link to another screen, where the range no longer moves.
export const valuesOf = ({ range, variables }: Chosen): Values =>
  new Map([...timesOf(range), ...variables.map(([name, value]) => [name, value || null] as const)]);

// An age goes to the server as it is, so that every viewer's range is by the same clock.
const givenIn = ({ range, variables }: Chosen) => [...(typeof range === "string" ? [] : timesOf(range)), ...variables];

// For /v1/sql, to run a text as a tile.
export const tileRequest = (chosen: Chosen) => ({
  isTile: true,
  range: typeof chosen.range === "string" ? chosen.range : undefined,
  parameters: givenIn(chosen).map(([name, value]): Parameter => ({
    name,
    type: Array.isArray(value) ? "TEXT[]" : usualType(name),
    value: value || null,
  })),
});

// For the routes of links and tokens: the choices of the parameters `names`.
export const tileQuery = (chosen: Chosen, names: string[]) => [
  ...(typeof chosen.range === "string" && names.some((name) => name === "from" || name === "to") ? [["range", chosen.range]] : []),
  ...givenIn(chosen).flatMap(([name, value]) => (names.includes(name) ? [value].flat().map((one) => [`v.${name}`, one]) : [])),
];

// The parameters for which the viewer has not kept the dashboard's default.
export function changedIn(of: Dashboard, chosen: Chosen): string[] {
  const usual = chosenOf(of, new URLSearchParams());
  return [
    ...(hasRange(of) && chosen.range !== usual.range ? ["from", "to"] : []),
    ...chosen.variables.filter((one, i) => JSON.stringify(one) !== JSON.stringify(usual.variables[i])).map(([name]) => name),
  ];
}

// Changes when the tile has to start anew.
export const keyOf = (sql: string, { range, variables }: Chosen) =>
  JSON.stringify([usesRange(sql) && range, variables.filter(([name]) => namesIn(sql).includes(name))]);

// What the viewer has chosen and this statement does not read.
export const ignoredBy = (sql: string, of: Dashboard, { variables }: Chosen) => [
  ...(!usesRange(sql) && hasRange(of) ? ["the time range"] : []),
  ...variables.filter(([name, value]) => value && !namesIn(sql).includes(name)).map(([name]) => name),
];

export const zoomTo = (from?: number, to?: number) => setQuery({ from_ms: from?.toFixed(), to_ms: to?.toFixed() }, { replace: false });

const hasRange = (d: Dashboard) => d.tiles.some((tile) => usesRange(tile.sql));

const dayZoneOf = (d: Dashboard) => zoneOf(d) ?? "UTC";

// For a wall or a link, where nobody chooses.
export const chosenText = (of: Dashboard, { range, variables }: Chosen) =>
  [
    ...(hasRange(of) ? [typeof range === "string" ? rangeLabel(range) : timesLabel(range, dayZoneOf(of))] : []),
    ...variables.filter(([, value]) => value).map(([name, value]) => `${name}: ${[value].flat().join(", ")}`),
  ].join(" · ");

// `list` runs the query of a variable's choices, and gives the text of its response.
type ListChoices = (variable: Variable, abort: AbortSignal) => Promise<string>;
export function Choices({ of, chosen, list }: { of: Dashboard; chosen: Chosen; list: ListChoices }) {
  if (!hasRange(of) && chosen.variables.length === 0) return null;
  const usual = of.range ?? usualRange;
  const choose = (age: string) =>
    setQuery({ range: age === usual ? undefined : age, from_ms: undefined, to_ms: undefined }, { replace: false });
  return (
    <div class="row board-choices" role="group" aria-label="Time range and variables">
      {hasRange(of) && (
        <TimeRange
          of={[...new Set([...ranges, usual])]}
          now={chosen.range}
          set={choose}
          narrow={zoomTo}
          dayZone={dayZoneOf(of)}
          needsBothEnds
        />
      )}
      {of.variables?.map((v, i) => (
        <VariableChoice
          key={`${identityOf(v)} ${zoneOf(of) ?? ""} ${keyOf(v.sql ?? "", chosen)}`}
          of={v}
          list={list}
          value={chosen.variables[i]![1]}
        />
      ))}
    </div>
  );
}

function VariableChoice({ of, value, list }: { of: Variable; value: string | string[]; list: ListChoices }) {
  const { name, sql, default: usual = "" } = of;
  const listed = useResource((signal) => (sql ? list(of, signal).then(tokensIn) : undefined), 60_000);
  const found = listed.data.value?.rows.filter(([first]) => first !== "null").map(([first]) => plain(first!)) ?? [];
  // An empty value has to stand in the address too, if the default is another.
  const set = (first = "", ...more: string[]) =>
    setQuery({ [`v.${name}`]: first === usual && more.length === 0 ? undefined : [first, ...more] }, { replace: false });
  if (of.multiple || typeof value !== "string")
    return (
      <SeveralValues
        name={name}
        chosen={[value].flat().filter(Boolean)}
        offered={found.filter(Boolean)}
        cutAfter={listed.data.value?.truncated ? listed.data.value.rows.length : undefined}
        failure={listed.error.value?.detail}
        set={(next) => set(...next)}
      />
    );
  return (
    <label class="row tight">
      <span class="dim">{name}</span>
      {sql && !listed.error.value && !listed.data.value?.truncated && found.length <= choicesMost ? (
        <select aria-label={name} value={value} onChange={(e) => set(e.currentTarget.value)}>
          {[...new Set(["", value, ...found])].map((one) => (
            <option key={one} value={one}>
              {one || "All"}
            </option>
          ))}
        </select>
      ) : (
        <input type="text" key={value} size={14} placeholder="All" defaultValue={value} onChange={(e) => set(e.currentTarget.value)} />
      )}
      {listed.error.value && <span class="status err">No choices: {listed.error.value.detail}</span>}
    </label>
  );
}
