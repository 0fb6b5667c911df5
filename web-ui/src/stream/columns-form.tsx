// The fields that choose a name and a type for each column, beside its first values, and the SQL that they stand for.
import * as f from "../base/format.ts";
import { ident, quote } from "../base/ident.ts";
import { place } from "../base/prefs.ts";
import { type Candidate, type Choice, otherTypes, type Proposal, types } from "../events/columns.ts";
import { Field, type Fields, need, Select } from "../ui/form.tsx";

const valuesShown = 3;

// A field's name has the label in it, so that another header row brings other fields.
const idOf = (what: string, c: Candidate) => `${what} ${(!c.match && !c.pair && c.path) || c.label}`;
export const nameNow = (field: Fields, c: Candidate) => field(idOf("name", c));
export const typeNow = (field: Fields, c: Candidate) => field(idOf("type", c));
const choiceNow = (field: Fields, c: Candidate) => c.choices.find((choice) => choice.type === typeNow(field, c));
const labelOf = ({ type }: Choice) => types.find(([id]) => id === type)?.[1] ?? otherTypes[type] ?? type;
const openDate = (proposal: Proposal, field: Fields) =>
  proposal.columns.some((c) => /^(TIMESTAMP|DATE)$/.test(typeNow(field, c))) ? proposal.ambiguous_date : undefined;

function Values({ of, choice }: { of: Candidate; choice: Choice | undefined }) {
  const shown =
    /^(TIMESTAMP|DATE)$/.test(choice?.type ?? "") && of.first_dates.length > 0 ? of.first_dates : of.first_values.filter(Boolean);
  return (
    <span>
      <span class="mono dim">
        {shown
          .slice(0, valuesShown)
          .map((v) => v.slice(0, 40))
          .join(" · ") || (of.values > 0 ? "empty in the first rows" : "no values")}
      </span>
      {choice?.first_rejected !== undefined && (
        <small class="misfit">
          {f.full(choice.rejected)} of {f.full(of.values, "values")} would not fit, such as{" "}
          <code>{choice.first_rejected.slice(0, 40)}</code>
        </small>
      )}
    </span>
  );
}

// `all`: those of the proposal's columns that are offered.
export function ColumnFields({ proposal, all, field }: { proposal: Proposal; all: Candidate[]; field: Fields }) {
  const here = place.value || Intl.DateTimeFormat().resolvedOptions().timeZone;
  const hasClock = all.some((c) => typeNow(field, c).startsWith("TIMESTAMP")) || field("clock") !== "";
  return (
    <>
      <div class="form-rows" role="group" aria-label="Columns">
        <div aria-hidden="true">
          <span>Column</span>
          <span>Type</span>
          <span>First values</span>
        </div>
        {all.map((c) => (
          <div key={idOf("row", c)}>
            <Field isBare label={`Name of ${c.label}`} name={idOf("name", c)} value={c.name} />
            <Select
              isBare
              label={`Type of ${c.label}`}
              name={idOf("type", c)}
              value={c.type}
              of={[
                ...c.choices.map((choice) => [choice.type, labelOf(choice)] as const),
                ...(c.path ? [["", "Not a column"] as const] : []),
              ]}
            />
            <Values of={c} choice={choiceNow(field, c)} />
          </div>
        ))}
      </div>
      {(hasClock || openDate(proposal, field)) && (
        <div class="fields">
          {openDate(proposal, field) && (
            <Select
              label="Date order"
              name="order"
              value={proposal.date_order}
              of={[
                ["", "Choose"],
                ["dmy", "Day first"],
                ["mdy", "Month first"],
              ]}
            />
          )}
          {hasClock && <Select label="Time zone of times without one" name="zone" of={[["", "UTC"], ...(here === "UTC" ? [] : [here])]} />}
        </div>
      )}
    </>
  );
}

export function columnsSql(proposal: Proposal, all: Candidate[], field: Fields): string[] {
  const chosen = all.filter((c) => choiceNow(field, c));
  const date = openDate(proposal, field);
  need(chosen.length > 0, "Choose a type for at least one column.");
  need(!date || proposal.date_order === field("order"), `Choose the date order: does ${date} begin with the day or the month?`);
  return chosen.map((c) => {
    const name = nameNow(field, c);
    need(name, `Enter a name for ${c.label}.`);
    // The server gives a header to the column of that name, whatever the column reads.
    need(
      !all.some((other) => other !== c && other.path && other.label === name),
      `${name} is the name of another field. Choose another name for ${c.label}.`,
    );
    const zone = typeNow(field, c).startsWith("TIMESTAMP") && (c.zone ?? field("zone"));
    const part = c.match ? `MATCH ${quote(c.match)}` : c.pair && `PAIR ${quote(c.pair)}`;
    return [
      ident(name),
      choiceNow(field, c)!.sql,
      zone && `ZONE ${quote(zone)}`,
      c.path && (part || c.path !== `$.${name}`) && `FROM ${quote(c.path)}`,
      part,
      typeNow(field, c) === c.type && c.log,
    ]
      .filter(Boolean)
      .join(" ");
  });
}
