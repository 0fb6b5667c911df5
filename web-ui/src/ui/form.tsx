// A dialog with fields and one main action. If the action fails, the dialog stays and says why.
import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { Dialog } from "./dialog.tsx";

type Action = () => Promise<unknown>;

// `submit` gets the fields by their names. `more`: further buttons.
export function FormDialog({ title, verb, submit, more = [], close, children }: {
  title: string;
  verb: string;
  submit: (field: (name: string) => string) => Promise<unknown>;
  more?: [label: string, run: Action][];
  close: () => void;
  children: ComponentChildren;
}) {
  const failed = useSignal("");
  const busy = useSignal(false);
  const attempt = (run: Action) => {
    if (busy.value) return;
    busy.value = true;
    run().then(close, (e: Error) => (failed.value = e.message)).finally(() => (busy.value = false));
  };
  return (
    <Dialog title={title} onClose={close}>
      <form class="form" onSubmit={(e) => {
        e.preventDefault();
        const fields = new FormData(e.currentTarget);
        attempt(() => submit((name) => String(fields.get(name) ?? "").trim()));
      }}>
        {children}
        {failed.value && <p class="status err" role="alert">{failed.value}</p>}
        <div class="row">
          <button type="submit" class="button primary">{verb}</button>
          <button type="button" class="button" onClick={close}>Cancel</button>
          <span class="spring" />
          {more.map(([label, run]) => <button type="button" class="button quiet small" key={label} onClick={() => attempt(run)}>{label}</button>)}
        </div>
      </form>
    </Dialog>
  );
}

export const Field = ({ label, name, value = "", ...rest }: { label: string; name: string; value?: string | number; required?: boolean; maxLength?: number; pattern?: string; placeholder?: string }) => (
  <label>{label}<input type="text" name={name} defaultValue={String(value)} autocomplete="off" {...rest} /></label>
);

export function Select({ label, name, value = "", of }: { label: string; name: string; value?: string | number; of: (string | readonly [string, string])[] }) {
  const chosen = useSignal(String(value));
  const options = of.map((o) => (typeof o === "string" ? [o, o] : o));
  if (!options.some(([id]) => id === String(value))) options.push([String(value), String(value)]);
  return (
    <label>
      {label}
      <select name={name} value={chosen.value} onChange={(e) => (chosen.value = e.currentTarget.value)}>
        {options.map(([id, text]) => <option key={id} value={id}>{text}</option>)}
      </select>
    </label>
  );
}
