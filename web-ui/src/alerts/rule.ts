// What each kind of rule gives to the form of an alert.
import type { ComponentChildren } from "preact";
import type { Filter } from "../events/search.ts";
import type { Form } from "../sql/form.ts";

// What the screen that opens the form is showing.
export interface Origin {
  stream: string;
  filter: Filter;
}
export interface Written {
  query: string;
  each: string; // a column as SQL, or ""
  every: string;
  sentence: string; // the condition in words, for messages
  choices: Form;
}
export interface Rule {
  sentence: ComponentChildren; // what follows "when"
  preview: ComponentChildren;
  rarer: ComponentChildren; // fields that are folded away
  write: () => Written;
  name: string; // a proposal
}
