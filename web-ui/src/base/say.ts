// One polite live region: what happened, in words, for everybody.
import { signal } from "@preact/signals";

export const said = signal({ text: "", isShown: false });
let timer: ReturnType<typeof setTimeout> | undefined;

// `isShown` false: the view shows it already, to those who see it.
export function say(text: string, isShown = true) {
  clearTimeout(timer);
  said.value = { text, isShown };
  timer = setTimeout(() => (said.value = { text: "", isShown: false }), 4000);
}
