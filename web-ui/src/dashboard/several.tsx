// The control of a variable that takes several values. A value that the list lacks can be typed.
import { useSignal } from "@preact/signals";
import * as f from "../base/format.ts";
import { Dropdown } from "../ui/dropdown.tsx";

const shownMost = 200;

export function SeveralValues({
  name,
  chosen,
  offered,
  cutAfter,
  failure,
  set,
}: {
  name: string;
  chosen: string[];
  offered: string[];
  cutAfter?: number; // the query of the choices had more rows than these
  failure?: string;
  set: (next: string[]) => void;
}) {
  const typed = useSignal("");
  const matching = [...chosen.filter((one) => !offered.includes(one)), ...offered].filter((one) =>
    one.toLowerCase().includes(typed.value.toLowerCase()),
  );
  const shown = [...new Set([...matching.slice(0, shownMost), typed.value])].filter(Boolean);
  return (
    <Dropdown
      label={`${name}: ${chosen.length > 3 ? `${chosen.length} values` : chosen.join(", ") || "All"}`}
      icon="down"
      class={`board-values ${chosen.length > 0 ? "chosen" : ""}`}
    >
      {() => (
        <>
          {/* The menu stays open while one chooses. It takes the focus itself, because a label does not. */}
          <div role="group" aria-label={`Values of ${name}`} tabIndex={-1} onClick={(e) => e.stopPropagation()}>
            <input
              type="text"
              aria-label={`Find a value of ${name}`}
              placeholder="Find or type a value"
              value={typed.value}
              onInput={(e) => (typed.value = e.currentTarget.value)}
            />
            {failure && <p class="status err">No choices: {failure}</p>}
            {cutAfter !== undefined && (
              <p class="status warn">Only the first {f.full(cutAfter)} choices are loaded. Type any other value in full.</p>
            )}
            {matching.length > shownMost && <p class="dim">The first {shownMost} matches are shown. Type to narrow them.</p>}
            {shown.map((one) => (
              <label key={one} class="menu-item">
                <input
                  type="checkbox"
                  checked={chosen.includes(one)}
                  onChange={(e) => set(e.currentTarget.checked ? [...chosen, one] : chosen.filter((other) => other !== one))}
                />{" "}
                {one}
              </label>
            ))}
          </div>
          {chosen.length > 0 && (
            <button type="button" class="menu-item" onClick={() => set([])}>
              Show all
            </button>
          )}
        </>
      )}
    </Dropdown>
  );
}
