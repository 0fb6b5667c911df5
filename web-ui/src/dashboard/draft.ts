// Edit mode: changes stay in this tab until they are saved, also while another screen is open.
import { signal } from "@preact/signals";
import { change, type Dashboard, storedText } from "./model.ts";

// By a dashboard's name, its versions since editing began.
const drafts = signal<ReadonlyMap<string, Dashboard[]>>(new Map());
addEventListener("beforeunload", (e) => [...drafts.value.values()].some((versions) => versions.length > 1) && e.preventDefault());

export function draftOf(name: string) {
  const versions = drafts.value.get(name) ?? [];
  const set = (next: Dashboard[]) => void (drafts.value = new Map(drafts.value).set(name, next));
  const save = async () => {
    if (versions.length > 1)
      await change(name, (stored) => {
        if (storedText(stored) === storedText(versions[0]!)) return versions.at(-1)!;
        set([stored, ...versions.slice(1)]);
        throw new Error("This dashboard was changed while you edited it. Save again to replace those changes, or cancel to keep them.");
      });
  };
  return {
    board: versions.at(-1), // undefined: it is not being edited
    isChanged: versions.length > 1,
    push: (next: Dashboard) => set([...versions, next]),
    undo: () => set(versions.slice(0, -1)),
    close: () => set([]),
    save,
  };
}
