// Changes one row of a declared table with an UPDATE of the columns that the user has edited.
import { useSignal } from "@preact/signals";
import { plain } from "../base/json.ts";
import { say } from "../base/say.ts";
import { ident, quote, sql } from "../server/api.ts";
import { FormDialog, need } from "../ui/form.tsx";

export interface Cell {
  name: string;
  type: string;
  isKey: boolean;
  token: string; // its value, as the JSON that came
}

type Value = string | null;

const valueOf = ({ type, token }: Cell): Value => (token === "null" ? null : type === "JSON" ? token : plain(token));

function literal(type: string, value: Value): string {
  if (value === null) return "NULL";
  if (/^(INTEGER|REAL)$/.test(type) && /^-?\d+(\.\d+)?(e[-+]?\d+)?$/i.test(value)) return value;
  return type === "BOOLEAN" && /^(true|false)$/.test(value) ? value : quote(value);
}

const hex = (base64: string) => [...atob(base64)].map((c) => c.charCodeAt(0).toString(16).padStart(2, "0")).join("");
const keyLiteral = (cell: Cell) => (cell.type === "BLOB" ? `x'${hex(plain(cell.token))}'` : literal(cell.type, valueOf(cell)));

export function EditRow({ table, cells, done, close }: { table: string; cells: Cell[]; done: () => void; close: () => void }) {
  const values = useSignal(cells.map(valueOf));
  const set = (at: number, value: Value) => (values.value = values.value.map((old, i) => (i === at ? value : old)));
  const write = () => {
    const changes = cells.flatMap((cell, i) =>
      values.value[i] === valueOf(cell) ? [] : [`${ident(cell.name)} = ${literal(cell.type, values.value[i]!)}`],
    );
    need(changes.length > 0, "Change a value. The other columns keep what they have when you save.");
    const key = cells.filter((cell) => cell.isKey).map((cell) => `${ident(cell.name)} = ${keyLiteral(cell)}`);
    return [`UPDATE ${ident(table)} SET ${changes.join(", ")}\nWHERE ${key.join(" AND ")}`];
  };
  const save = async (_: unknown, [statement]: string[]) => {
    if (Number((await sql(statement!)).rows[0]?.[0]) === 0)
      throw new Error("The row has been deleted in the meantime, so nothing was changed.");
    say("The row is saved");
    done();
  };
  return (
    <FormDialog title={`Edit a row of ${table}`} verb="Save" write={write} submit={save} close={close}>
      <div class="form-rows row-editor">
        {cells.map((cell, i) => (
          <div key={cell.name}>
            <span>
              {cell.name} <span class="dim">{cell.isKey ? "key" : cell.type.toLowerCase()}</span>
            </span>
            {cell.isKey ? (
              <span class="mono">{valueOf(cell)}</span>
            ) : (
              <>
                <textarea
                  rows={1}
                  aria-label={cell.name}
                  spellcheck={false}
                  placeholder={values.value[i] === null ? "NULL" : ""}
                  value={values.value[i] ?? ""}
                  onInput={(e) => set(i, e.currentTarget.value)}
                />
                <label class="check">
                  <input
                    type="checkbox"
                    aria-label={`${cell.name} is NULL`}
                    checked={values.value[i] === null}
                    onInput={(e) => set(i, e.currentTarget.checked ? null : (valueOf(cell) ?? ""))}
                  />{" "}
                  NULL
                </label>
              </>
            )}
          </div>
        ))}
      </div>
    </FormDialog>
  );
}
