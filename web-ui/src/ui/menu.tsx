// The palette (Ctrl+K): every view, every stream, every view of a stream and every saved query, by name; the manual, by
// any word; and the search for a value in all events.
import { computed, signal, useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { bindings } from "../base/keys.ts";
import { letterKeys } from "../base/prefs.ts";
import { go, Link, streamPath, viewPath } from "../base/router.tsx";
import { get } from "../server/api.ts";
import { may } from "../server/me.ts";
import { Dialog } from "./dialog.tsx";
import { loadManual, searchOf } from "./manual.ts";
import { isOffered, pages } from "./pages.ts";

export const paletteOpen = signal(false);
export const helpOpen = signal(false);
const search = signal<(text: string) => Entry[]>();

interface Entry {
  label: string;
  about: string;
  to: string;
  isTopic?: boolean; // as in searchOf()
}

const upload: Entry = { label: "Upload a file", about: "send CSV, Excel, JSON or Parquet to a stream", to: "/s/" };

type Saved = { name: string; sql: string };

// `loadSavedPath` gives the function for the address of a saved query, which the first screen does not load.
export function Palette({ loadSavedPath }: { loadSavedPath: () => Promise<(saved: Saved) => string> }) {
  const text = useSignal("");
  const at = useSignal(0);
  const names = useSignal<Entry[]>([]);
  const list = useRef<HTMLUListElement>(null);
  useEffect(() => {
    void loadManual().then(
      (book) => (search.value ??= searchOf(book)),
      () => undefined,
    );
    const found: Entry[] = [];
    const streams = get<{ streams: { name: string }[] }>("/v1/streams?limit=1000").then((a) => {
      for (const s of a.streams) found.push({ label: s.name, about: "stream", to: streamPath(s.name) });
    });
    const views = get<{ views: { name: string; kind: string }[] }>("/v1/views").then((a) => {
      for (const v of a.views) if (v.kind !== "stream") found.push({ label: v.name, about: v.kind, to: viewPath(v.name) });
    });
    const queries = Promise.all([get<{ queries: Saved[] }>("/v1/queries"), loadSavedPath()]).then(([a, savedPath]) => {
      for (const q of a.queries) found.push({ label: q.name, about: "saved query", to: savedPath(q) });
    });
    void Promise.allSettled([streams, views, queries]).then(() => (names.value = found));
  }, []);
  const shown = useRef(
    computed(() => {
      const all = [
        ...pages.filter((p) => (p.key || p.tabOf) && isOffered(p)).map((p) => ({ label: p.title, about: p.about, to: p.path })),
        ...(may("write") ? [upload] : []),
        ...names.value,
      ];
      const words = text.value.toLowerCase().split(/\s+/).filter(Boolean);
      const named = all.filter((e) => words.every((w) => `${e.label} ${e.about}`.toLowerCase().includes(w)));
      const found = search.value?.(text.value) ?? [];
      const entries = [...named, ...found].slice(0, 50);
      // One word that is neither a name nor a topic of the manual is most likely a value. Otherwise the best match comes first.
      const value = text.value.trim();
      if (value)
        entries.splice(named.length === 0 && words.length === 1 && !found[0]?.isTopic ? 0 : 1, 0, {
          label: `Find ${value}`,
          about: "in all events and dead letters",
          to: `/find?q=${encodeURIComponent(value)}`,
        });
      return entries;
    }),
  ).current;
  const take = (entry: Entry | undefined) => {
    if (!entry) return;
    paletteOpen.value = false;
    go(entry.to);
  };
  const index = Math.min(at.value, Math.max(shown.value.length - 1, 0));
  useEffect(() => list.current?.querySelector("[aria-selected=true]")?.scrollIntoView({ block: "nearest" }), [index]);
  return (
    <Dialog title="Go to" onClose={() => (paletteOpen.value = false)} class="palette">
      <input
        class="palette-input"
        type="text"
        autofocus
        placeholder="A page, stream, manual topic, or any value in your events"
        role="combobox"
        aria-label="Go to"
        aria-expanded="true"
        aria-controls="palette-list"
        aria-activedescendant={shown.value.length > 0 ? `palette-${index}` : undefined}
        value={text.value}
        onInput={(e) => {
          text.value = e.currentTarget.value;
          at.value = 0;
        }}
        onKeyDown={(e) => {
          if (e.key === "ArrowDown") at.value = Math.min(index + 1, shown.value.length - 1);
          else if (e.key === "ArrowUp") at.value = Math.max(index - 1, 0);
          else if (e.key === "Enter") take(shown.value[index]);
          else return;
          e.preventDefault();
        }}
      />
      <ul id="palette-list" class="palette-list" role="listbox" aria-label="Places" ref={list}>
        {shown.value.map((entry, i) => (
          <li
            id={`palette-${i}`}
            key={entry.about + entry.label + entry.to}
            role="option"
            aria-selected={i === index}
            onPointerMove={() => (at.value = i)}
            onClick={() => take(entry)}
          >
            <span>{entry.label}</span>
            <span class="dim">{entry.about}</span>
          </li>
        ))}
      </ul>
    </Dialog>
  );
}

const words = [
  ["duplicate", "its dedup key is already stored: the answer gives the position of the first one, and nothing is stored"],
  ["dead letter", "an event that does not match its stream's schema, kept separately with the reason"],
  ["partition", "a part of a stream that keeps its own order"],
  ["view", "a table that aggregates a stream by time window, continuously"],
  ["window", "the span of event time that is aggregated together"],
  ["watermark", "how far event time has progressed; a window closes when the watermark passes its end"],
  ["late", "arrived after its window closed for good: kept as a late row of the view"],
] as const;

export function Help() {
  const seen = new Map<string, string>();
  for (const b of bindings.value) seen.set(b.keys, b.about);
  return (
    <Dialog title="Shortcuts and terms" onClose={() => (helpOpen.value = false)}>
      <dl class="keys">
        {[...seen].map(([keys, about]) => (
          <div key={keys}>
            <dt>
              {keys.split(" ").map((k) => (
                <kbd key={k}>{k}</kbd>
              ))}
            </dt>
            <dd>{about}</dd>
          </div>
        ))}
      </dl>
      <label class="check">
        <input
          type="checkbox"
          checked={letterKeys.value === "on"}
          onChange={(e) => (letterKeys.value = e.currentTarget.checked ? "on" : "off")}
        />
        Single-letter shortcuts
      </label>
      <dl class="words">
        {words.map(([word, about]) => (
          <div key={word}>
            <dt>{word}</dt>
            <dd>{about}</dd>
          </div>
        ))}
      </dl>
      <p class="pad dim">
        <Link to="/manual/" onClick={() => (helpOpen.value = false)}>
          The manual
        </Link>{" "}
        explains everything else. On the command line: <code>weir --help</code>.
      </p>
    </Dialog>
  );
}
