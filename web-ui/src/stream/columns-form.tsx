// The fields that choose a name and a type for each column, beside its first values, and the SQL that they stand for.
import { place } from "../prefs.ts";
import { Field, type Fields, need, Select } from "../ui/form.tsx";
import { type Candidate, columnSql, dateInWords, type DateOrder, localTimes, namesOf, ordersOf, present, types } from "./columns.ts";

const valuesShown = 3;

// A field's name has the label in it, so that another header row brings other fields.
const idOf = (what: string, c: Candidate) => `${what} ${c.path ?? c.label}`;
export const nameNow = (field: Fields, c: Candidate) => field(idOf("name", c));
export const typeNow = (field: Fields, c: Candidate) => field(idOf("type", c));
const datesOf = (field: Fields, all: Candidate[]) => all.filter((c) => typeNow(field, c) === "TIMESTAMP").flatMap((c) => localTimes(c.values));

// `taken`: names that the stream has already.
export function ColumnFields({ all, taken = [], field }: { all: Candidate[]; taken?: string[]; field: Fields }) {
  const names = namesOf(all, taken);
  const dates = datesOf(field, all);
  const orders = ordersOf(dates);
  const order = field("order") as DateOrder | "";
  const here = place.value || Intl.DateTimeFormat().resolvedOptions().timeZone;
  const shown = (c: Candidate) => present(c.values).slice(0, valuesShown).map((v) => (order && typeNow(field, c) === "TIMESTAMP" ? dateInWords(v, order) : v.slice(0, 40)));
  return (
    <>
      <div class="form-rows" role="group" aria-label="Columns">
        <div aria-hidden="true"><span>Column</span><span>Type</span><span>First values</span></div>
        {all.map((c, i) => (
          <div key={idOf("row", c)}>
            <Field isBare label={`Name of ${c.label}`} name={idOf("name", c)} value={names[i]} />
            <Select isBare label={`Type of ${c.label}`} name={idOf("type", c)} value={c.type} of={c.path ? [...types, ["", "Not a column"]] : types} />
            <span class="mono dim">{shown(c).join(" · ") || "no values"}</span>
          </div>
        ))}
      </div>
      {all.some((c) => typeNow(field, c).startsWith("TIMESTAMP")) && (
        <div class="fields">
          {dates.length > 0 && <Select label="Date order" name="order" value={orders.length === 1 ? orders[0] : ""} of={[["", "Choose"], ["dmy", "Day first"], ["mdy", "Month first"]]} />}
          <Select label="Time zone of times without one" name="zone" of={[["", "UTC"], ...(here === "UTC" ? [] : [here])]} />
        </div>
      )}
    </>
  );
}

const folded = (name: string) => name.toLowerCase().replace(/[ _]/g, "");

export function columnsSql(all: Candidate[], field: Fields): string[] {
  const chosen = all.filter((c) => typeNow(field, c));
  const [date] = datesOf(field, all);
  need(chosen.length > 0, "Choose a type for at least one column.");
  need(!date || field("order"), `Choose the date order: does ${date} begin with the day or the month?`);
  return chosen.map((c) => {
    const name = nameNow(field, c);
    need(name, `Enter a name for ${c.label}.`);
    // The server gives a header to the column of that name, whatever the column reads.
    need(folded(name) === folded(c.label) || !all.some((other) => other.path && folded(other.label) === folded(name)), `${name} is the name of another field. Choose another name for ${c.label}.`);
    return columnSql(c, name, typeNow(field, c), field("order") as DateOrder, field("zone"));
  });
}
