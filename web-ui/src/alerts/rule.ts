// What each kind of rule gives to the form of an alert.
import type { ComponentChildren } from "preact";
import type { Form } from "../sql/form.ts";

// What the screen that opens the form is showing. `words` is the filter as it was typed, or "".
export interface Origin {
  stream: string;
  words: string;
  filter: string;
}
export interface Written {
  query: string;
  each: string; // a column as SQL, or ""
  every: string;
  sentence: string; // the condition in words, for messages
  choices: Form;
}
export interface Rule {
  inputs: ComponentChildren;
  write: () => Written;
  name: string; // a proposal
}
