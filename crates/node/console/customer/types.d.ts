// What the pages of an office share.

import type { Child } from "../dom.js";
import type { Fields, Kind, Overview } from "../types.js";

/** An object of the office, or a user who is kept in a file or a database. */
export interface Thing {
  /** The word of a destination, such as `menu`. */
  kind: string;
  name: string;
  fields: Fields;
  /** Null for what is new, and for what is no object. */
  etag: string | null;
  source: "directory" | "file" | "users" | "new";
  /** The names of the secret fields that are set. */
  secrets?: string[];
  /** The path of an earlier route that takes all calls of this one. */
  hiddenBy?: string | null;
  /** Whether this is a route of the operator that the tenant follows. */
  followed?: boolean | undefined;
  /** Where all calls of a user go, as `/v1/users` says it. */
  forward_all?: string | null | undefined;
}

export interface Phones {
  domain: string;
  servers: { transport: string; address: string }[];
  registered: { user: string; agent: string; address: string | null }[];
  complete: boolean;
}

export interface Office {
  domain: string;
  /** The fields of the tenant. */
  settings: Fields;
  things: Thing[];
  phones: Phones;
  /** The latest overview if the operator is looking, and null for a customer. */
  operator: Overview | null;
  /** The schemas of all fields, which are read only for the operator. */
  kinds: Kind[];
  /** What the list of users is narrowed to. */
  search: string;
  /** Why parts of the office could not be read. */
  gaps: string[];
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
  /** The label and the hint of the name. A route has none: it is named after what it matches. */
  naming?: [string, string];
  questions: Question[];
  /** Rarer questions, which are folded away. */
  more?: Question[];
  summary: (thing: Thing, office: Office) => Child[];
}
