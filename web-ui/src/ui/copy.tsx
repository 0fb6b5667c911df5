// Copy as: the same thing for curl, for the command line, for SQL, and as a link.
import { useSignal } from "@preact/signals";
import { useKeys } from "../base/keys.ts";
import { say } from "../base/say.ts";
import { apiKey, origin } from "../server/api.ts";
import { me } from "../server/me.ts";
import { Dropdown } from "./dropdown.tsx";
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
  const copyLink = () => void copy(location.href, "Copied link");
  useKeys([
    { keys: "y", about: "copy as curl", run: () => void copy(forms().curl, "Copied curl") },
    { keys: "Shift+y", about: "copy the link", run: copyLink },
  ]);
  const item = (name: string, text: string | undefined) =>
    text && (
      <button type="button" class="menu-item" key={name} onClick={() => void copy(text, `Copied ${name}`)}>
        <b>{name}</b> <code>{text}</code>
      </button>
    );
  return (
    <Dropdown label="Copy as" icon="copy" isBare>
      {() => {
        const { curl, cli, sql } = forms();
        return [item("curl", curl), item("weir", cli), item("SQL", sql), item("link", location.href)];
      }}
    </Dropdown>
  );
}
