// Edit mode: changes stay in this tab until they are saved, also while another screen is open.
import { signal } from "@preact/signals";
import { withRenamed } from "./filters.ts";
import { change, type Dashboard, storedText, withSql } from "./model.ts";

// By a dashboard's name, its versions since editing began.
const drafts = signal<ReadonlyMap<string, Dashboard[]>>(new Map());
addEventListener("beforeunload", (e) => [...drafts.value.values()].some((versions) => versions.length > 1) && e.preventDefault());

// Returns the versions with the tiles and variables that `stored` has gained since the first of them. It returns nothing if
// `stored` has changed in any other way.
export function withAdditions(versions: Dashboard[], stored: Dashboard): Dashboard[] | undefined {
  const [{ tiles, variables = [] }] = versions as [Dashboard];
  const before = { ...stored, tiles: stored.tiles.slice(0, tiles.length), variables: stored.variables?.slice(0, variables.length) };
  if (storedText(before) !== storedText(versions[0]!)) return undefined;
  return versions.map((version) => {
    const lacks = ({ name }: { name: string }) => !version.variables?.some((v) => v.name === name);
    const removed = new Map(variables.filter(lacks).map((v) => [v.name, ""]));
    const added = stored.tiles.slice(tiles.length).map((tile) => (removed.size > 0 ? withSql(tile, withRenamed(tile.sql, removed)) : tile));
    return {
      ...version,
      tiles: [...version.tiles, ...added],
      variables: [...(version.variables ?? []), ...(stored.variables?.slice(variables.length).filter(lacks) ?? [])],
    };
  });
}

export function draftOf(name: string) {
  const versions = drafts.value.get(name) ?? [];
  const set = (next: Dashboard[]) => void (drafts.value = new Map(drafts.value).set(name, next));
  const latest = () => drafts.peek().get(name) ?? []; // the user can edit on while a save is under way
  // Takes in the tiles that were added elsewhere, such as on a chart's screen.
  const follow = (stored: Dashboard) => {
    const next = latest().length > 0 && storedText(stored) !== storedText(latest()[0]!) && withAdditions(latest(), stored);
    if (next) set(next);
  };
  // Returns what is stored now.
  const save = async () => {
    let saved = versions.at(-1)!;
    if (versions.length > 1)
      await change(name, (stored) => {
        const merged = withAdditions(versions, stored);
        if (merged) return (saved = merged.at(-1)!);
        if (latest().length > 0) set([stored, ...latest().slice(1)]);
        throw new Error("This dashboard was changed while you edited it. Save again to replace those changes, or cancel to keep them.");
      });
    return saved;
  };
  // After save(): the saved version is the new start. Returns whether the user has changed the dashboard since.
  const rebase = (stored: Dashboard) => {
    const [saved, now] = [versions.at(-1)!, latest()];
    if (now[0] !== versions[0]) return now.length > 0; // this edit was cancelled
    const since = now.includes(saved) ? now.slice(now.indexOf(saved) + 1) : now.slice(-1);
    set([saved, ...since]);
    follow(stored);
    return since.length > 0;
  };
  return {
    board: versions.at(-1), // undefined: it is not being edited
    isChanged: versions.length > 1,
    push: (next: Dashboard) => set([...versions, next]),
    undo: () => set(versions.slice(0, -1)),
    close: () => set([]),
    follow,
    save,
    rebase,
  };
}
