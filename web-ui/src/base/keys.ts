// The keyboard map. A view adds its keys while it is shown (useKeys); `?` lists what holds now.
import { signal } from "@preact/signals";
import { useLayoutEffect, useRef } from "preact/hooks";
import { letterKeys } from "./prefs.ts";

export interface Binding {
  keys: string; // "/", "Space", "g s", "Shift+y"
  about: string;
  run: (event: KeyboardEvent) => void;
}

export const bindings = signal<Binding[]>([]);
// A dialog is open: it has the keyboard.
export const captured = signal(0);

function bind(added: Binding[]): () => void {
  bindings.value = [...bindings.value, ...added];
  return () => (bindings.value = bindings.value.filter((b) => !added.includes(b)));
}

// Which keys, does not change while a view is shown; what they do is what the last rendering said. They hold from the moment
// that the view is in sight: an effect after the painting loses a quick key.
export function useKeys(added: Binding[]) {
  const latest = useRef(added);
  latest.current = added;
  useLayoutEffect(() => bind(added.map((b, i) => ({ ...b, run: (e) => latest.current[i]!.run(e) }))), []);
}

const isTyping = (target: EventTarget | null) =>
  target instanceof HTMLElement && (target.isContentEditable || /^(INPUT|TEXTAREA|SELECT)$/.test(target.tagName));

let first = ""; // of a pair such as `g s`
let firstAt = 0;

addEventListener("keydown", (event) => {
  if (event.defaultPrevented || event.isComposing || captured.value > 0) return;
  if ((event.metaKey || event.ctrlKey) && event.key.toLowerCase() === "k") return fire("Ctrl+k", event);
  if (event.metaKey || event.ctrlKey || event.altKey) return;
  if (event.key !== "Escape" && isTyping(event.target)) return;
  if (letterKeys.value === "off" && event.key.length === 1) return;
  // Space and Enter belong to the control that has the focus.
  if ((event.key === " " || event.key === "Enter") && event.target instanceof HTMLElement)
    if (event.target.closest("button, a, summary, [role=button], [role=tab], [role=option]")) return;
  const name = event.key === " " ? "Space" : event.shiftKey && /^[A-Z]$/.test(event.key) ? `Shift+${event.key.toLowerCase()}` : event.key;
  if (first && Date.now() - firstAt < 1500) {
    const pair = `${first} ${name}`;
    first = "";
    if (fire(pair, event)) return;
  }
  if (bindings.value.some((b) => b.keys.startsWith(`${name} `))) {
    first = name;
    firstAt = Date.now();
    return;
  }
  fire(name, event);
});

// The view's own come last and win.
function fire(keys: string, event: KeyboardEvent): boolean {
  const found = bindings.value.findLast((b) => b.keys === keys);
  if (!found) return false;
  event.preventDefault();
  found.run(event);
  return true;
}
