// Dialogs with fields and one main action. If the action fails, the dialog stays and says why.
import { type Signal, signal, useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { say } from "../base/say.ts";
import { sql } from "../server/api.ts";
import { type Action, useAction } from "./action.ts";
import { Copy } from "./copy.tsx";
import { Dialog } from "./dialog.tsx";

// What the field of this name holds now, or "" while it is not shown. Each field is a signal of its own.
export type Fields = (name: string) => string;

export function useFields() {
  return useMemo(() => {
    const all = new Map<string, Signal<string>>();
    const of = (name: string) => all.get(name) ?? all.set(name, signal("")).get(name)!;
    const read = (form: HTMLFormElement) => {
      const data = new FormData(form);
      for (const name of data.keys()) of(name);
      for (const [name, value] of all) value.value = String(data.get(name) ?? "").trim();
    };
    return Object.assign((name: string) => of(name).value, { read, names: () => [...all.keys()] });
  }, []);
}

class Lack extends Error {}

// For the writers of statements: without this, there is no statement yet, and the dialog says `what` instead.
export function need(condition: unknown, what: string): asserts condition {
  if (!condition) throw new Lack(what);
}

export function written(write: () => string[]): { statements: string[]; lack?: string } {
  try {
    return { statements: write(), lack: undefined };
  } catch (e) {
    if (e instanceof Lack) return { statements: [], lack: e.message };
    throw e;
  }
}

interface Props {
  title: string;
  verb: string;
  fields?: ReturnType<typeof useFields>; // of a caller that follows them
  write?: () => string[]; // the statements that the fields stand for
  isReady?: boolean;
  more?: [label: string, run: Action][]; // further buttons
  folded?: { note: string; fields: ComponentChildren }; // rarer fields, which are folded away with the statement
  close: () => void;
  children: ComponentChildren;
}

export function FormDialog({
  title,
  verb,
  fields: given,
  write,
  isReady = true,
  submit,
  more = [],
  folded,
  close,
  children,
}: Props & { submit: (field: Fields, statements: string[]) => Promise<unknown> }) {
  const own = useFields();
  const fields = given ?? own;
  const form = useRef<HTMLFormElement>(null);
  const { attempt, dismiss, failed, isBusy } = useAction(close);
  // A browser sends the last `change` of a field while the dialog is being removed.
  const read = () => void (form.current && fields.read(form.current));
  useLayoutEffect(read); // fields come and go, and proposals change
  const edit = () => {
    failed.value = ""; // it was about what the fields held before
    read();
  };
  const { statements, lack } = written(write ?? (() => []));
  const script = statements.join(";\n");
  const statement = script && (
    <pre tabIndex={0} role="region" aria-label="The statement">
      {script}
    </pre>
  );
  const copy = script && <Copy text={script} label="Copy SQL" />;
  return (
    <Dialog title={title} onClose={dismiss} class={write ? "roomy" : ""}>
      <form
        class="form"
        ref={form}
        onInput={edit}
        onChange={read}
        onSubmit={(e) => {
          e.preventDefault();
          read();
          attempt(() => submit(fields, statements));
        }}
      >
        {children}
        {folded ? (
          <details class="form-more">
            <summary>
              More options <span class="dim">{folded.note}</span>
            </summary>
            <div>
              {folded.fields}
              {statement}
              {copy && <p>{copy}</p>}
            </div>
          </details>
        ) : (
          statement
        )}
        <div class="form-foot">
          {lack && (
            <p class="dim" role="status">
              {lack}
            </p>
          )}
          {failed.value && (
            <p class="status err" role="alert">
              {failed.value}
            </p>
          )}
          <div class="row">
            <button type="submit" class="button primary" disabled={!isReady || lack !== undefined} aria-busy={isBusy.value}>
              {verb}
            </button>
            <button type="button" class="button" onClick={dismiss}>
              Cancel
            </button>
            <span class="spring" />
            {more.map(([label, run]) => (
              <button type="button" class="button quiet small" key={label} onClick={() => attempt(run)}>
                {label}
              </button>
            ))}
            {!folded && copy}
          </div>
        </div>
      </form>
    </Dialog>
  );
}

// Shows the statements that its fields stand for, and runs them in order. `done` is called once all have run, and may
// return an Onward.
export function SqlDialog({ done, ...rest }: Props & { write: () => string[]; done?: () => unknown }) {
  const run = async (_: Fields, statements: string[]) => {
    for (const [i, statement] of statements.entries())
      await sql(statement).catch((e: Error) => {
        throw i === 0 ? e : new Error(`Statement ${i + 1} failed, and those before it have run: ${e.message}`);
      });
    say(`${rest.title}: done`);
    return done?.();
  };
  return <FormDialog {...rest} submit={run} />;
}

// A button that opens a dialog. `name` is for screen readers, where several buttons have the same label.
export function Opener({
  label,
  name,
  class: kind = "small",
  children,
}: {
  label: string;
  name?: string;
  class?: string;
  children: (close: () => void) => ComponentChildren;
}) {
  const isOpen = useSignal(false);
  return (
    <>
      <button type="button" class={`button ${kind}`} aria-label={name} onClick={() => (isOpen.value = true)}>
        {label}
      </button>
      {isOpen.value && children(() => (isOpen.value = false))}
    </>
  );
}

// `value` is a proposal: the field follows it until the user has changed the field. `isBare`: the label is not shown.
interface Labelled {
  label: string;
  name: string;
  value?: string | number;
  isBare?: boolean;
}
const Label = ({ label, isBare, children }: { label: string; isBare?: boolean; children: ComponentChildren }) => (
  <label>
    <span class={isBare ? "offscreen" : undefined}>{label}</span>
    {children}
  </label>
);

export const Field = ({
  label,
  isBare,
  value = "",
  ...rest
}: Labelled & {
  required?: boolean;
  maxLength?: number;
  pattern?: string;
  placeholder?: string;
  title?: string;
  autofocus?: boolean;
  readOnly?: boolean;
}) => (
  <Label label={label} isBare={isBare}>
    <input type="text" defaultValue={String(value)} autocomplete="off" spellcheck={false} {...rest} />
  </Label>
);

export function Select({ label, isBare, name, value = "", of }: Labelled & { of: readonly (string | readonly [string, string])[] }) {
  const chosen = useSignal<string | undefined>(undefined);
  const options = of.map((o) => (typeof o === "string" ? [o, o] : o));
  const has = (id: string | undefined) => options.some(([other]) => other === id);
  if (value !== "" && !has(String(value))) options.push([String(value), String(value)]);
  return (
    <Label label={label} isBare={isBare}>
      <select
        name={name}
        aria-label={label}
        value={[chosen.value, String(value)].find(has) ?? options[0]?.[0]}
        onInput={(e) => (chosen.value = e.currentTarget.value)}
      >
        {options.map(([id, text]) => (
          <option key={id} value={id}>
            {text}
          </option>
        ))}
      </select>
    </Label>
  );
}

export const Check = ({ label, fullLabel, name, isOn = false }: { label: string; fullLabel?: string; name: string; isOn?: boolean }) => (
  <label class="check">
    <input type="checkbox" name={name} aria-label={fullLabel} defaultChecked={isOn} /> {label}
  </label>
);
