// The tab's one WebSocket, /v1/ws: events of streams, rows of views, points of metrics. Messages: http/live/live_request.h.
// It is opened with the first subscription, closed with the last and while the tab is hidden, and comes back by itself:
// a stream's subscription goes on from the last cursor heard, so nothing is missed or doubled.
import { effect, signal } from "@preact/signals";
import { type Json, parse } from "../base/json.ts";
import { visible } from "../base/prefs.ts";
import { apiKey, keyBytes, node, origin, text } from "./api.ts";

export interface LiveEvent {
  cursor: string;
  partition: number;
  offset: number;
  append_time: string;
  timestamp_ms: number;
  value: string; // the event's bytes as text, as sent
}
export interface ViewRow {
  key: string;
  row: { [column: string]: Json } | null; // null: it is gone
}

export interface Handlers {
  subscribed?: (message: Record<string, Json>) => void;
  events?: (events: LiveEvent[], more: { scanned: number; atEnd: boolean; next: string }) => void;
  rows?: (rows: ViewRow[], more: { snapshot: boolean }) => void;
  resync?: () => void;
  health?: () => void; // it has changed, or was not current at the start
  point?: (ms: number, values: (number | null)[]) => void;
  skipped?: (events: number | null, reason: string) => void;
  end?: (code: string, detail: string) => void;
  away?: () => void; // the connection is gone; it will be tried again
}

export interface Topic {
  topic: string; // streams/NAME, views/NAME, metrics
  from?: string;
  where?: string;
  series?: string[];
}

export interface Subscription {
  credit(n: number): void; // that many more may come
  close(): void;
  readonly cursor: string | undefined; // where it would go on
}

interface Held {
  id: number;
  topic: Topic;
  credit: number; // to give at the next subscribe
  next: string | undefined;
  handlers: Handlers;
  ended: boolean;
}

export type LinkState = "idle" | "opening" | "open" | "away";
export const linkState = signal<LinkState>("idle");
// The socket failed to open twice in a row while the server answered over HTTP: something in between does not pass it.
export const socketBlocked = signal(false);

const held = new Map<number, Held>();
let lastId = 0;
let socket: WebSocket | undefined;
let timer: ReturnType<typeof setTimeout> | undefined;
let failures = 0;
let refusals = 0;

// After a socket that never opened: is it the socket alone?
async function judgeRefusal() {
  const answers = await text("/v1/cluster").then(
    () => true,
    () => false,
  );
  if (linkState.peek() === "open") return;
  refusals = answers ? refusals + 1 : 0;
  socketBlocked.value = refusals >= 2;
}

const base64url = (bytes: string) => btoa(bytes).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");

const send = (message: object) => {
  if (socket?.readyState === WebSocket.OPEN) socket.send(JSON.stringify(message));
};

function open() {
  clearTimeout(timer);
  if (socket || held.size === 0 || !visible.peek()) return;
  linkState.value = "opening";
  // A browser's WebSocket cannot send Authorization: the key comes as a protocol.
  const protocols = apiKey.peek() ? ["weir", `weir.key.${base64url(keyBytes())}`] : ["weir"];
  const mine = new WebSocket(`${origin.replace(/^http/, "ws")}/v1/ws`, protocols);
  socket = mine;
  const giveUp = setTimeout(() => mine.close(), 10_000); // some proxies hold the handshake instead of refusing it
  mine.onopen = () => {
    if (socket !== mine) return mine.close();
    clearTimeout(giveUp);
    failures = refusals = 0;
    socketBlocked.value = false;
    linkState.value = "open";
    for (const s of held.values()) if (!s.ended) subscribe(s);
  };
  mine.onmessage = (m) => {
    if (socket === mine) hear(m.data as string);
  };
  mine.onclose = () => {
    clearTimeout(giveUp);
    if (socket !== mine) return;
    if (linkState.peek() === "opening") void judgeRefusal();
    openLater();
  };
}

function openLater() {
  drop();
  if (held.size > 0) linkState.value = "away";
  for (const s of held.values()) s.handlers.away?.();
  if (held.size > 0 && visible.peek()) timer = setTimeout(open, Math.min(500 * 2 ** failures++, 15_000));
}

// The socket of a node that hangs stays open, and would look like a quiet stream.
node.subscribe(({ state }) => state === "down" && linkState.peek() === "open" && openLater());

function drop() {
  clearTimeout(timer);
  const old = socket;
  socket = undefined;
  old?.close();
  linkState.value = "idle";
}

function subscribe(s: Held) {
  send({ op: "sub", id: s.id, ...s.topic, from: s.next ?? s.topic.from, credit: s.credit });
}

function hear(message: string) {
  const m = parse(message, { raw: "value" }) as Record<string, Json>;
  const s = held.get(m["id"] as number);
  if (!s || s.ended) return;
  const h = s.handlers;
  switch (m["op"]) {
    case "subscribed":
      // Of "end" it says where that was, of a time nothing. Of "beginning" it says 0:0:0 until there is an event, and from there
      // on some that RETAIN took long ago are said to be missed.
      if (typeof m["cursor"] === "string" && (s.topic.from ?? "end") === "end") s.next = m["cursor"];
      return h.subscribed?.(m);
    case "events": {
      const next = String(m["next"]);
      s.next = next;
      return h.events?.(m["events"] as unknown as LiveEvent[], { scanned: m["scanned"] as number, atEnd: m["at_end"] === true, next });
    }
    case "rows":
      return h.rows?.(m["rows"] as unknown as ViewRow[], { snapshot: m["phase"] === "snapshot" });
    case "resync":
      return h.resync?.();
    case "health":
      return h.health?.();
    case "point":
      return h.point?.(m["time"] as number, m["values"] as (number | null)[]);
    case "skipped":
      if (typeof m["from"] === "string") s.next = m["from"];
      return h.skipped?.(m["events"] as number | null, String(m["reason"]));
    case "end":
    case "error":
      // This node stops, and the next socket goes on. Or the topic is in another shard, whose node has gone.
      if (m["code"] === "shutting_down" || m["code"] === "not_leader") {
        const over = socket;
        setTimeout(() => socket === over && held.has(s.id) && subscribe(s), 1000);
        return h.away?.();
      }
      s.ended = true;
      return h.end?.(String(m["code"]), String(m["detail"]));
  }
}

effect(() => {
  void apiKey.value;
  if (visible.value) open();
  else drop();
});
let keyOfSocket = apiKey.peek();
apiKey.subscribe((key) => {
  if (key === keyOfSocket) return;
  keyOfSocket = key;
  drop();
  open();
});

// `credit` is how much may come before credit() is called; a subscription that is made again gets as much again.
export function listen(topic: Topic, handlers: Handlers, credit: number): Subscription {
  const s: Held = { id: ++lastId, topic, credit, next: undefined, handlers, ended: false };
  held.set(s.id, s);
  if (socket?.readyState === WebSocket.OPEN) subscribe(s);
  else open();
  return {
    credit: (n) => send({ op: "credit", id: s.id, n }),
    close: () => {
      if (!held.delete(s.id)) return;
      if (!s.ended) send({ op: "unsub", id: s.id });
      if (held.size === 0) drop();
    },
    get cursor() {
      return s.next;
    },
  };
}
