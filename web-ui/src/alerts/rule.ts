// What each kind of rule gives to the form of an alert.
import type { ComponentChildren } from "preact";

export interface Origin {
  stream: string;
  words: string;
  filter: string;
}
export interface Rule {
  inputs: ComponentChildren;
  write: () => string; // the query, with EACH and EVERY
  name: string; // a proposal
}
