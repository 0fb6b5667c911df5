// Who uses the page, and what they may do. It only decides what is offered: the server checks every request.
import { computed } from "@preact/signals";
import { cluster } from "./cluster.ts";

export interface Caller {
  name: string; // of the key, or oidc: and the subject
  role: "sender" | "reader" | "writer" | "admin";
  streams?: string[]; // it is limited to these
  user?: string; // as the provider of single sign-on calls them
  manages_keys: boolean;
  logged_in: boolean; // by the cookie
}

// Undefined on a server without keys, and until the server has answered.
export const me = computed(() => (cluster.value as { caller?: Caller } | undefined)?.caller);
export const isCallerKnown = computed(() => cluster.value !== undefined);

// write: send events, resend dead letters, reset a consumer group. save: dashboards and saved queries.
// admin: CREATE, ALTER and DROP of streams, views and alerts. operate: sinks, sources, links, nodes and settings.
export function may(what: "write" | "save" | "admin" | "operate"): boolean {
  const caller = me.value;
  if (!caller) return true;
  if (caller.streams && (what === "save" || what === "operate")) return false;
  return caller.role === "admin" || (caller.role === "writer" && (what === "write" || what === "save"));
}
