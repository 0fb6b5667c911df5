// The editor: a textarea, so that input methods, undo and screen readers are the browser's own, over its text in colour.
import { type Signal, useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { Icon } from "../ui/icons.tsx";
import { catalog, wantColumns } from "./catalog.ts";
import { complete, type Completion, isKeyword, statementAt, tablesIn, type Token, tokens } from "./lex.ts";

export interface EditorHandle {
  insert(text: string): void; // at the caret, with undo
  focus(): void;
  blur(): void;
  caret(): number;
  select(from: number, to: number): void;
}

interface Props {
  text: Signal<string>;
  fault?: { at: number; detail: string };
  onRun: () => void;
  onCaret: (at: number) => void;
  handle: (handle: EditorHandle) => void;
}

const colouredMax = 40_000; // characters; a longer text is plain, so that typing stays quick
const lineHeight = 20;
const none: Completion = { from: 0, offers: [] };

function colour(t: Token, next: Token | undefined, inFault: boolean) {
  let name: string = t.kind;
  if (t.kind === "word") name = isKeyword(t.text) ? "keyword" : next?.text === "(" ? "function" : "";
  if (t.kind === "space" || t.kind === "other") name = "";
  if (inFault) name += " fault";
  return name ? <span class={`t-${name}`}>{t.text}</span> : t.text;
}

export function Editor({ text, fault, onRun, onCaret, handle }: Props) {
  const area = useRef<HTMLTextAreaElement>(null);
  const paint = useRef<HTMLPreElement>(null);
  const gutter = useRef<HTMLPreElement>(null);
  const list = useRef<HTMLUListElement>(null);
  const offers = useSignal<Completion>(none);
  const asking = useRef<boolean | undefined>(undefined); // what look() was called with, until it has nothing to offer
  const at = useSignal(0);
  // Enter takes an offer only if the user has asked for the list or moved in it. Any word may be complete, such as a new alias.
  const isChoosing = useSignal(false);
  const spot = useSignal({ x: 0, y: 0 });
  const value = text.value;

  const scroll = () => {
    const a = area.current!;
    paint.current!.style.transform = `translate(${-a.scrollLeft}px, ${-a.scrollTop}px)`;
    gutter.current!.style.transform = `translateY(${-a.scrollTop}px)`;
    close();
  };
  const close = () => {
    offers.value = none;
    asking.current = undefined;
  };
  const place = (from: number) => {
    const a = area.current!;
    const before = a.value.slice(0, from);
    const line = before.split("\n").length;
    // The width of what stands before on the line, as it is painted.
    const probe = document.createElement("span");
    probe.className = "editor-probe";
    probe.textContent = before.slice(before.lastIndexOf("\n") + 1);
    paint.current!.append(probe);
    const width = probe.getBoundingClientRect().width;
    probe.remove();
    spot.value = { x: Math.max(0, Math.min(width - a.scrollLeft, a.clientWidth - 280)), y: line * lineHeight - a.scrollTop };
  };
  const look = (asked: boolean) => {
    const a = area.current!;
    if (a.selectionStart !== a.selectionEnd) return close();
    const statement = statementAt(a.value, a.selectionStart)?.text ?? "";
    for (const table of tablesIn(statement, catalog.peek()))
      if (!catalog.peek().columns.has(table))
        void wantColumns(table).then(
          () => catalog.peek().columns.has(table) && document.activeElement === a && asking.current !== undefined && look(asking.current),
        );
    const found = complete(a.value, a.selectionStart, catalog.peek(), asked);
    at.value = 0;
    isChoosing.value = asked;
    asking.current = asked || found.offers.length > 0 ? asked : undefined;
    if (found.offers.length > 0) place(found.from);
    offers.value = found;
  };
  // execCommand keeps the browser's undo; nothing newer does.
  const insert = (added: string) => {
    const a = area.current!;
    a.focus();
    if (!document.execCommand("insertText", false, added)) a.setRangeText(added, a.selectionStart, a.selectionEnd, "end");
    text.value = a.value;
  };
  const accept = (index: number) => {
    const chosen = offers.value.offers[index];
    const a = area.current!;
    if (!chosen) return;
    a.setSelectionRange(offers.value.from, a.selectionStart);
    insert(chosen.insert);
    close();
  };
  useEffect(() => {
    handle({
      insert,
      focus: () => area.current?.focus(),
      blur: () => area.current?.blur(),
      caret: () => area.current?.selectionStart ?? 0,
      select: (from, to) => {
        area.current?.focus();
        area.current?.setSelectionRange(from, to);
      },
    });
  }, []);
  useEffect(() => list.current?.querySelector("[aria-selected=true]")?.scrollIntoView({ block: "nearest" }), [at.value]);

  const open = offers.value.offers.length > 0;
  const choose = (index: number) => {
    at.value = (index + offers.value.offers.length) % offers.value.offers.length;
    isChoosing.value = true;
  };
  const key = (e: KeyboardEvent) => {
    if (e.key === "Enter" && (e.ctrlKey || e.metaKey)) (close(), onRun());
    else if (e.key === " " && e.ctrlKey) look(true);
    else if (e.key === "Escape" && open) close();
    else if (open && e.key === "ArrowDown") choose(at.value + 1);
    else if (open && e.key === "ArrowUp") choose(at.value - 1);
    else if (open && (e.key === "Tab" || (e.key === "Enter" && isChoosing.value)) && !e.shiftKey) accept(at.value);
    else if (e.key === "Enter" && !e.shiftKey) {
      // The next line begins where this one does.
      const a = area.current!;
      const line = a.value.slice(a.value.lastIndexOf("\n", a.selectionStart - 1) + 1, a.selectionStart);
      insert(`\n${/^[ \t]*/.exec(line)![0]}`);
    } else return;
    e.preventDefault();
    e.stopPropagation();
  };

  const lines = value.split("\n").length;
  const faultLine = fault ? value.slice(0, fault.at).split("\n").length : 0;
  const all = value.length <= colouredMax ? tokens(value) : [];
  const height = Math.min(Math.max(lines, 6), 16) * lineHeight + 20;
  return (
    <div class="editor" style={{ height: `${height}px` }}>
      <div class="editor-gutter" aria-hidden="true">
        <pre ref={gutter}>
          {Array.from({ length: lines }, (_, i) => (i + 1 === faultLine ? <b key={i}>{`${i + 1}\n`}</b> : `${i + 1}\n`))}
        </pre>
      </div>
      <div class="editor-box">
        <pre class="editor-paint" aria-hidden="true" ref={paint}>
          {all.length > 0
            ? all.map((t, i) => colour(t, all[i + 1], fault !== undefined && fault.at >= t.at && fault.at < t.at + t.text.length))
            : value}
          {"\n"}
        </pre>
        <textarea
          ref={area}
          class="editor-text"
          aria-label="SQL"
          aria-autocomplete="list"
          aria-haspopup="listbox"
          aria-controls="sql-offers"
          aria-activedescendant={open ? `sql-offer-${at.value}` : undefined}
          aria-invalid={fault ? "true" : undefined}
          aria-describedby={fault ? "sql-fault" : undefined}
          spellcheck={false}
          autocapitalize="off"
          autocomplete="off"
          wrap="off"
          value={value}
          placeholder="SELECT …"
          onInput={(e) => {
            text.value = e.currentTarget.value;
            onCaret(e.currentTarget.selectionStart);
            look(false);
          }}
          onKeyDown={key}
          onKeyUp={(e) => onCaret(e.currentTarget.selectionStart)}
          onClick={(e) => onCaret(e.currentTarget.selectionStart)}
          onScroll={scroll}
          onBlur={close}
          onPointerDown={close}
        />
      </div>
      <ul
        id="sql-offers"
        class="editor-offers"
        role="listbox"
        aria-label="Completions"
        hidden={!open}
        ref={list}
        style={{ left: `${spot.value.x}px`, top: `${spot.value.y}px` }}
      >
        {offers.value.offers.map((o, i) => (
          <li
            id={`sql-offer-${i}`}
            key={o.insert}
            role="option"
            aria-selected={i === at.value}
            onPointerDown={(e) => {
              e.preventDefault();
              accept(i);
            }}
          >
            <span class="mono">{o.label}</span> <span class="dim">{o.about}</span>
            {i === at.value && !isChoosing.value && <kbd aria-hidden="true">Tab</kbd>}
          </li>
        ))}
      </ul>
      {fault && (
        <p class="editor-fault" id="sql-fault" role="alert">
          <Icon name="warn" />
          <span>
            Line {faultLine}, column {fault.at - value.lastIndexOf("\n", fault.at - 1)}: {fault.detail}
          </span>
        </p>
      )}
    </div>
  );
}
