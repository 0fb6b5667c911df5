// Copy as: the same thing for curl, for the command line, for SQL, and as a link.
import { useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { me } from "../me.ts";
import { apiKey, origin } from "../api.ts";
import { useKeys } from "../keys.ts";
import { say } from "../say.ts";
import { Icon } from "./icons.tsx";

export async function copy(text: string, what = "Copied") {
  try {
    await navigator.clipboard.writeText(text);
  } catch {
    // Plain http to another machine: the old way.
    const area = document.createElement("textarea");
    area.value = text;
    area.className = "offscreen";
    document.body.append(area);
    area.select();
    document.execCommand("copy");
    area.remove();
  }
  say(what);
}

export function Copy({ text, label = "Copy" }: { text: string | (() => string); label?: string }) {
  const done = useSignal(false);
  const click = () => {
    void copy(typeof text === "string" ? text : text());
    done.value = true;
    setTimeout(() => (done.value = false), 1500);
  };
  return (
    <button type="button" class="button quiet small" onClick={click} aria-label={label}>
      <Icon name={done.value ? "check" : "copy"} /> <span>{done.value ? "Copied" : label}</span>
    </button>
  );
}

// In a shell, quoted.
export const shell = (text: string) => (/^[A-Za-z0-9_./:=@%+,-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`);
export const curlOf = (path: string, { sql, data, options }: { sql?: string; data?: string; options?: string } = {}) => {
  const body = sql ?? data;
  const parts = ["curl"];
  if (/\/tail\b/.test(path)) parts.push("-N"); // shown as it comes
  if (options) parts.push(options);
  if (apiKey.value || me.value) parts.push('-H "Authorization: Bearer $(cat key)"');
  if (body !== undefined) parts.push("--data-binary", shell(body));
  return [...parts, shell(origin + path)].join(" ");
};
export const cliOf = (rest: string) => `weir ${rest}${origin === "http://127.0.0.1:8080" ? "" : ` --server ${origin}`}`;

export interface CopyForms {
  curl: string;
  cli?: string;
  sql?: string;
}

// One statement, three ways.
export const formsOf = (sql: string): CopyForms => ({ curl: curlOf("/v1/sql", { sql }), cli: cliOf(`sql ${shell(sql)}`), sql });

// A menu (disclosure) with what there is of curl, CLI, SQL and the link. The one that came last has the keys: an event's
// before its stream's.
export function CopyAs({ forms }: { forms: () => CopyForms }) {
  const open = useSignal(false);
  const root = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (!open.value) return;
    const away = (e: Event) => {
      if (!root.current?.contains(e.target as Node)) open.value = false;
    };
    addEventListener("pointerdown", away);
    addEventListener("focusin", away);
    return () => {
      removeEventListener("pointerdown", away);
      removeEventListener("focusin", away);
    };
  }, [open.value]);
  const copyLink = () => void copy(location.href, "Copied link");
  useKeys([
    { keys: "y", about: "copy as curl", run: () => void copy(forms().curl, "Copied curl") },
    { keys: "Shift+y", about: "copy the link", run: copyLink },
  ]);
  const found = open.value ? forms() : undefined;
  const entries = [["curl", found?.curl], ["weir", found?.cli], ["SQL", found?.sql]].filter(([, text]) => text);
  return (
    <div class="menu" ref={root} onKeyDown={(e) => {
      if (e.key !== "Escape" || !open.value) return;
      open.value = false;
      root.current?.querySelector("button")?.focus();
      e.stopPropagation();
      e.preventDefault();
    }}>
      <button type="button" class="button small" aria-expanded={open.value} onClick={() => (open.value = !open.value)}>
        <Icon name="copy" /> <span>Copy as</span>
      </button>
      {open.value && (
        <div class="menu-box">
          {entries.map(([name, text]) => (
            <button type="button" class="menu-item" key={name} onClick={() => { void copy(text!, `Copied ${name}`); open.value = false; }}>
              <b>{name}</b> <code>{text}</code>
            </button>
          ))}
          <button type="button" class="menu-item" onClick={() => { copyLink(); open.value = false; }}>
            <b>link</b> <code>{location.href}</code>
          </button>
        </div>
      )}
    </div>
  );
}
