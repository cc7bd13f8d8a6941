// What the pages of a customer share.

import type { Child } from "../dom.js";
import type { Fields } from "../types.js";

/** An object of the office, or a user who is kept in a file or a database. */
export interface Thing {
  /** The word of a destination, such as `menu`. */
  kind: string;
  name: string;
  fields: Fields;
  /** Null for what is new, and for what is no object. */
  etag: string | null;
  source: "directory" | "file" | "users" | "new";
}

export interface Office {
  domain: string;
  /** The fields of the tenant. */
  settings: Fields;
  things: Thing[];
  /** Reads the office again, and shows it. */
  reload: () => Promise<void>;
}

/** The input of one field. It reads undefined if the field is to be left out. */
export interface Control {
  input: HTMLElement;
  read: () => unknown;
  /** It begins with a value that is not stored, and that is saved even if nobody touches it. */
  isProposal?: boolean;
}

/** Makes a control from its label, the stored value, and the object that has the field. */
export type Maker = (label: string, old: unknown, office: Office, thing: Thing) => Control;

/** The name of a field, its label, its control and a hint. */
export type Question = [string, string, Maker, string?];

/** How a kind is listed and edited. */
export interface Form {
  title: string;
  /** What follows "Add". */
  one: string;
  about: string;
  /** The label and the hint of the name. */
  naming: [string, string];
  questions: Question[];
  /** Rarer questions, which are folded away. */
  more?: Question[];
  summary: (thing: Thing, office: Office) => Child[];
}
