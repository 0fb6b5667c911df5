// Dashboards as the API has them.
import { shownZone } from "../base/calendar.ts";
import { get, text } from "../server/api.ts";
import { hasFormat } from "../server/cluster.ts";
import type { Display } from "../sql/display.ts";
import { type Form, formFor, validForm } from "../sql/form.ts";

export interface Tile {
  title: string;
  sql: string;
  width?: number; // in columns and rows of the grid; 1 by default
  height?: number;
  display?: Display;
  form?: Form;
}
export interface Variable {
  name: string;
  default?: string;
  sql?: string; // lists the choices
  multiple?: boolean; // its value is a list
}
export interface Dashboard {
  title: string;
  columns?: number;
  range?: string;
  time_zone?: string; // a name, or "viewer"; UTC by default
  variables?: Variable[];
  tiles: Tile[];
  shared?: boolean; // a link opens it
  per_customer?: string[]; // the relations of which a link would show the rows of all customers
}
export interface Listed {
  name: string;
  title: string;
  tiles: Tile[];
  time_zone?: string | null;
  updated_at: string;
}

export const usualRange = "1h";
export const variablesMost = 8;

// The zone in which its queries run. Nothing: UTC.
export const zoneOf = ({ time_zone }: Pick<Dashboard, "time_zone">) => (time_zone === "viewer" ? shownZone() : time_zone);

// That of a new dashboard: the zone of its first chart's days, unless that is UTC by default, or else its author's.
export const newZone = (ofChart?: string) => [ofChart, shownZone()].find((zone) => zone && zone !== "UTC");

export const dashboardPath = (name: string) => `/dashboards/${encodeURIComponent(name)}`;
export const dashboardApi = (name: string) => `/v1${dashboardPath(name)}`;
export const sharedApi = (name: string, link: string) => `${dashboardApi(name)}/shared?link=${encodeURIComponent(link)}`;
export const listDashboards = async (signal?: AbortSignal) =>
  (await get<{ dashboards: Listed[] }>("/v1/dashboards", { signal })).dashboards;

// The same text for equal parts of a dashboard, although the server returns members in its own order. As a key, it lets a tile
// or a filter keep its open menu when the stored dashboard replaces the edited one.
export const identityOf = (part: object) =>
  JSON.stringify(part, (_, value: unknown) =>
    value?.constructor === Object ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))) : value,
  );

// Defaults are left out, because older data formats lack these members.
export const storedText = ({ title, columns, range, time_zone, variables, tiles }: Dashboard) =>
  identityOf({
    title,
    columns,
    range: range === usualRange ? undefined : range,
    time_zone,
    variables: variables?.length ? variables : undefined,
    tiles,
  });
const save = (name: string, board: Dashboard) =>
  text(dashboardApi(name), { method: "PUT", type: "application/json", body: storedText(board) });

// Reads it again first, so that what a colleague changed a moment ago is kept.
export const change = async (name: string, edit: (now: Dashboard) => Dashboard) =>
  save(name, edit(await get<Dashboard>(dashboardApi(name))));

// Returns the name, which is made from the title and is not one of `taken`.
export async function create(board: Dashboard, taken: Listed[]): Promise<string> {
  const stem =
    board.title
      .toLowerCase()
      .replace(/[^a-z0-9]+/g, "_")
      .replace(/^[^a-z]+|_$/g, "")
      .slice(0, 60) || "dashboard";
  let name = stem;
  for (let n = 2; taken.some((d) => d.name.toLowerCase() === name); n++) name = `${stem}_${n}`;
  await save(name, board);
  return name;
}

// Replaces a tile's SQL and keeps its form valid. Use it when the page itself edits the SQL, as when it adds a filter.
export function withSql(tile: Tile, sql: string): Tile {
  const form = hasFormat(7) ? validForm(tile.sql, tile.form) : undefined;
  return { ...tile, sql, form: form && formFor(sql, form) };
}

// `by` takes the place of the tile at `at`.
export const withTiles = (board: Dashboard, at: number, ...by: Tile[]): Dashboard => ({
  ...board,
  tiles: board.tiles.flatMap((tile, i) => (i === at ? by : [tile])),
});

export function withTileMoved(board: Dashboard, from: number, to: number): Dashboard {
  const tiles = [...board.tiles];
  tiles.splice(Math.max(0, to), 0, ...tiles.splice(from, 1));
  return { ...board, tiles };
}

// By default the grid is about as wide as high, which suits a 16:9 screen.
export function columnsOf({ columns, tiles }: Dashboard): number {
  const cells = tiles.reduce((sum, t) => sum + (t.width ?? 1) * (t.height ?? 1), 0);
  return columns ?? Math.min(6, Math.max(1, Math.ceil(Math.sqrt(cells))));
}
