// The statements that were run in this browser, newest first; they leave it never.
import { effect, signal } from "@preact/signals";
import { me } from "./me.ts";

export interface Past {
  sql: string;
  at: number; // epoch ms
  rows: number;
  ok: boolean;
}

const name = "weir.sql.past";
const ownerName = "weir.sql.owner";
export const draft = "weir.sql.draft"; // what was typed last, of this tab
const most = 100;
const mostChars = 200_000;

function load(): Past[] {
  try {
    const found: unknown = JSON.parse(localStorage.getItem(name) ?? "[]"); // written here, holds no large number
    return Array.isArray(found) ? found.filter((p): p is Past => typeof p?.sql === "string" && typeof p?.at === "number") : [];
  } catch {
    return [];
  }
}

export const past = signal<Past[]>(load());

function store(all: Past[]) {
  past.value = all;
  try {
    localStorage.setItem(name, JSON.stringify(all));
  } catch {
    // Full or off: they last as long as the tab.
  }
}

export function remember(one: Past) {
  const all = [one, ...past.value.filter((p) => p.sql !== one.sql)].slice(0, most);
  let chars = 0;
  store(all.filter((p) => (chars += p.sql.length) <= mostChars));
}

export const forget = () => store([]);

// Removes all SQL that this browser has kept, because it can hold values that the next user must not see.
export function forgetUser() {
  forget();
  try {
    sessionStorage.removeItem(draft);
  } catch {
    // Without storage there is no draft.
  }
}

// A login can also end without a logout, and another tab can log somebody else in.
effect(() => {
  const caller = me.value?.name;
  if (!caller) return;
  try {
    const [ofBrowser, ofTab] = [localStorage, sessionStorage].map((storage) => (storage.getItem(ownerName) ?? caller) === caller);
    if (!ofTab) sessionStorage.removeItem(draft);
    if (!ofBrowser) forget();
    else if (!ofTab) past.value = load();
    for (const storage of [localStorage, sessionStorage]) storage.setItem(ownerName, caller);
  } catch {
    // Without storage nothing outlasts the page.
  }
});
