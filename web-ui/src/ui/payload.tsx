// The bytes of an event, three ways, none of which changes one: a tree that opens lazily, the text as sent, hex. Of a
// large one the beginning is shown, and only that has come from the server, until more is asked for.
import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useMemo, useRef } from "preact/hooks";
import { bytes, count, full } from "../base/format.ts";
import { type Item, items, kindAt, parse, skipSpace, unquote } from "../base/json.ts";
import { useKeys } from "../base/keys.ts";
import { wrap } from "../base/prefs.ts";
import { query, setQuery } from "../base/router.tsx";
import { say } from "../base/say.ts";
import { hexDump, textOf } from "./bytes.tsx";
import { Choice } from "./choice.tsx";
import { copy } from "./copy.tsx";
import { Icon } from "./icons.tsx";
import { Marked } from "./marked.tsx";
import { save } from "./save.ts";

export const preview = 64 * 1024;
const page = 100; // members that are shown at once
const stringMax = 2_000; // of one string in the tree
const linesMax = preview; // of one that has several lines, such as a stack trace
const openedMost = 2_000; // objects and arrays that one key opens
const checkedMost = 1 << 20; // a longer text is JSON by its look

export type Data = string | Uint8Array;
export interface Pick {
  path: string; // $.a.b[0]
  token: string; // the value as it stands
}

interface Props {
  data: Data; // the event, or its beginning
  size?: number; // bytes of the whole event, where `data` is its beginning
  whole?: () => Promise<Data>; // asked for then
  name: string; // of the file
  isJson?: boolean; // false: it is known to be none
  hits?: RegExp; // to highlight
  onPick?: (pick: Pick) => void;
  pretty?: (json: string) => ComponentChildren; // in place of the tree, unless it returns nothing
}

const looksLikeJson = (text: string) => /^\s*[[{]/.test(text);

export function Payload({ data, size, whole, name, isJson = true, hits, onPick, pretty }: Props) {
  const form = query.value.get("bytes") ?? "tree"; // from event to event, and for who gets the link
  const all = useSignal(false);
  const had = useSignal<Data | undefined>(undefined);
  const unfolded = useSignal(0); // times that everything was opened or folded again
  const room = useRef({ left: 0 });
  const now = had.value ?? data;
  const raw = useMemo(() => (typeof now === "string" ? new TextEncoder().encode(now) : now), [now]);
  const isPart = had.value === undefined && size !== undefined && raw.length < size;
  const text = useMemo(() => (typeof now === "string" ? now : textOf(now, isPart)), [now]);
  const hasTree = useMemo(() => {
    if (text === undefined || !isJson) return false;
    if (isPart || text.length > checkedMost) return looksLikeJson(text);
    try {
      parse(text);
      return true;
    } catch {
      return false;
    }
  }, [text, isJson]);
  const shown = text === undefined ? "hex" : /^(raw|hex)$/.test(form) ? form : hasTree ? "tree" : "raw";
  const get = async (): Promise<Data> => (isPart && whole ? (had.value = await whole()) : now);
  const then = (what: (data: Data) => unknown) =>
    void get()
      .then(what)
      .catch((e: Error) => say(`It did not come: ${e.message}`));
  const copyAll = () => then((d) => copy(typeof d === "string" ? d : (textOf(d) ?? hexDump(d)), "Copied the event"));
  const toggle = () => {
    room.current.left = unfolded.value % 2 === 0 ? openedMost : 0;
    unfolded.value++;
  };
  useKeys([
    { keys: "x", about: "open or fold all of the event", run: toggle },
    { keys: "c", about: "copy the event", run: copyAll },
    { keys: "w", about: "wrap long lines", run: () => (wrap.value = wrap.value === "on" ? "off" : "on") },
  ]);
  const cut = shown !== "tree" && !all.value && raw.length > preview;
  return (
    <div class="payload">
      <div class="row payload-bar">
        <Choice
          name="How the bytes are shown"
          of={[
            ["tree", "Pretty"],
            ["raw", "Raw"],
            ["hex", "Hex"],
          ]}
          now={shown}
          set={(f) => setQuery({ bytes: f === "tree" ? undefined : f })}
          off={text === undefined ? ["tree", "raw"] : hasTree ? [] : ["tree"]}
        />
        <span class="spring" />
        <span class="dim num" title={full(size ?? raw.length, "bytes")}>
          {bytes(size ?? raw.length)}
        </span>
        <button type="button" class="button quiet small" onClick={copyAll}>
          <Icon name="copy" /> Copy
        </button>
        <button type="button" class="button quiet small" onClick={() => then((d) => save(new Blob([d as BlobPart]), name))}>
          <Icon name="save" /> Save
        </button>
      </div>
      {(isPart || cut) && (
        <p class="row payload-part">
          <span class="dim">
            Its beginning: {bytes(Math.min(raw.length, preview))} of {bytes(size ?? raw.length)}.
          </span>
          <button type="button" class="button small" onClick={() => then(() => (all.value = shown !== "tree"))}>
            Show all
          </button>
        </p>
      )}
      {shown === "tree" ? (
        (!isPart && unfolded.value % 2 === 0 && pretty?.(text!)) || (
          <div class="tree mono" role="region" aria-label="The event, member by member" tabIndex={0}>
            <Node
              key={unfolded.value}
              text={text!}
              at={skipSpace(text!, 0)}
              end={text!.length}
              path="$"
              depth={0}
              isPart={isPart}
              room={room.current}
              hits={hits}
              onPick={onPick}
            />
          </div>
        )
      ) : (
        <pre
          class={`bytes ${shown === "raw" && wrap.value === "on" ? "wrap" : ""}`}
          tabIndex={0}
          role="region"
          aria-label={shown === "raw" ? "The event as sent" : "The event in hex"}
        >
          {shown === "raw" ? (cut ? text!.slice(0, preview) : text) : hexDump(cut ? raw.subarray(0, preview) : raw)}
        </pre>
      )}
    </div>
  );
}

const plainName = /^[A-Za-z_][A-Za-z0-9_]*$/;
// The steps of a path from an object or array to each of these, as SQLite reads them: it compares a name as it was sent,
// escapes and all, ends a quoted one at its first quote, and of two alike finds the first. Undefined: none leads there.
function stepsTo(items: Item[]) {
  const seen = new Set<string>();
  return items.map(({ key }, i) => {
    if (key === undefined) return `[${i}]`;
    const name = key.slice(1, -1);
    const isBare = plainName.test(name) || name.includes('"');
    if (seen.has(name) || (isBare && /[.[]/.test(name))) return undefined;
    seen.add(name);
    return isBare ? `.${name}` : `."${name}"`;
  });
}

interface NodeProps {
  text: string;
  at: number;
  end: number;
  path?: string; // none where none leads
  depth: number;
  name?: string; // the key's token
  isPart: boolean; // the text is only the beginning of the event
  room: { left: number }; // of these may still be opened unasked
  hits?: RegExp; // to highlight
  onPick?: (pick: Pick) => void;
}

function Node({ text, at, end, path, depth, name, isPart, room, hits, onPick }: NodeProps) {
  const kind = kindAt(text, at);
  const isBox = kind === "object" || kind === "array";
  const hasLines = end - at < linesMax && /(?<!\\)(\\\\)*\\(n|u000[aA])[^"]/.test(text.slice(at, end));
  const open = useSignal(isBox && (depth < 3 || (depth < 5 && hasLines) || room.left-- > 0));
  const most = useSignal(page);
  const label = name !== undefined && (
    <>
      <span class="j-key">{name}</span>:{" "}
    </>
  );
  const indent = { paddingLeft: `${depth * 16}px` };
  const stops = isPart && end === text.length;
  if (!isBox) {
    const token = text.slice(at, end).trimEnd();
    if (hasLines && !stops)
      return (
        <div class="leaf" style={indent}>
          {label}
          <pre class="lines">
            <Marked text={unquote(token)} hits={hits} />
          </pre>
        </div>
      );
    const short = token.length > stringMax ? `${token.slice(0, stringMax)}…` : token;
    return (
      <div class="leaf" style={indent}>
        {label}
        {onPick && path && !stops && token.length < 300 ? (
          <button type="button" class={`pick j-${kind}`} title={`only events with this ${path}`} onClick={() => onPick({ path, token })}>
            <Marked text={short} hits={hits} />
          </button>
        ) : (
          <span class={`j-${kind}`}>
            <Marked text={short} hits={hits} />
          </span>
        )}
        {stops ? (
          <span class="dim"> … goes on</span>
        ) : (
          token.length > stringMax && <span class="dim"> {bytes(token.length)}; Raw shows all</span>
        )}
      </div>
    );
  }
  const [a, b] = kind === "object" ? ["{", "}"] : ["[", "]"];
  // Members are looked for when they are shown: an array of a million elements costs one pass.
  const list = open.value ? items(text, at, 0, most.value) : undefined;
  const steps = stepsTo(list?.items ?? []);
  return (
    <>
      <div class="leaf" style={indent}>
        <button
          type="button"
          class="fold"
          aria-expanded={open.value}
          onClick={() => (open.value = !open.value)}
          aria-label={`${open.value ? "Fold" : "Open"} ${path ?? name ?? "it"}`}
        >
          <Icon name={open.value ? "down" : "right"} size={12} />
        </button>
        {label}
        {a}
        {!open.value && <span class="dim"> … {bytes(end - at)} </span>}
        {!open.value && b}
      </div>
      {list && (
        <>
          {list.items.map((item, i) => (
            <Node
              key={i}
              text={text}
              at={item.start}
              end={item.end}
              name={item.key}
              depth={depth + 1}
              isPart={isPart}
              room={room}
              hits={hits}
              onPick={onPick}
              path={path && steps[i] && path + steps[i]}
            />
          ))}
          {list.total > list.items.length && (
            <div class="leaf" style={{ paddingLeft: `${(depth + 1) * 16}px` }}>
              <button type="button" class="button small" onClick={() => (most.value += 10 * page)}>
                {count(list.total - list.items.length)} more
              </button>
            </div>
          )}
          <div class="leaf" style={indent}>
            {stops ? <span class="dim">…</span> : b}
          </div>
        </>
      )}
    </>
  );
}
