// The fields of the admin API that the console reads. `openapi.json` of `admin-api` explains them.

export type BySite<T> = Record<string, T>;
export type Role = "look" | "operate" | "administer";
export type Level = "good" | "warning" | "alarm";

export interface Overview {
  role: string;
  address: string;
  token_role: Role | null;
  ca_file: string | null;
  now_ms: number;
  backed_up_at_s: number | null;
  level: Level;
  headline: string;
  findings: Finding[];
  deployment: Deployment | null;
  steps: Step[];
  work: { title: string; left: number }[];
  auto_failover: boolean | null;
  route: Route | null;
  balancers: Process[];
  sites: Site[];
}

export interface Finding {
  condition: string;
  level: Level;
  site: number;
  host: string | null;
  title: string;
  detail: string;
}

export interface Deployment {
  seen_from: string;
  address: string | null;
  drilled_at_s: number | null;
  hosts: Host[];
  faults: Fault[];
}

export interface Host {
  name: string;
  site: number;
  address: string;
  public: string | null;
  level: Level;
  parts: { name: string; level: Level; state: string }[];
  sole_way_to?: string[];
}

export interface Fault {
  level: Level;
  cause: Finding;
  cost: string | null;
  next_step: string | null;
  consequences: Finding[];
}

export interface Step {
  title: string;
  effect: string;
  site: number | null;
  path: string;
  body: string;
  command: string;
}

export interface Policy {
  serves: BySite<number>;
  weights: BySite<number>;
}

export interface Route extends Policy {
  version: number;
  health: BySite<{ for_ms: number; observers: Observer[] }>;
  regions: Region[];
}

export interface Region {
  name: string;
  home: number;
  members: string[];
  site: number | null;
  detour: string | null;
  at_home: number;
  elsewhere: number;
}

export interface Observer {
  kind: string;
  name: string;
  answers: boolean;
  silent: boolean;
}

export interface Site {
  site: number;
  state: string;
  level: Level;
  numbers: Numbers | null;
  protection: {
    level: string;
    exceptions: string[];
    link: { unprotected: { why: string; for_ms: number } | null } | null;
  } | null;
  engines: { address: string; health: string; datagrams_to: number; datagrams_from: number }[];
  processes: Process[];
  sites: {
    backup_to: number | null;
    peers: BySite<{ alive: boolean }>;
    at_risk: BySite<{ stopped: boolean }>;
    evacuation: { to: number } | null;
    returning: { state: string };
  } | null;
  backup: { kept: BySite<{ calls: number; alive: boolean; activating: boolean }> } | null;
  partitions: {
    partitions: { partition: number; slots: string; members: Replica[]; joining: Replica[] }[];
    waiting: Replica[];
  } | null;
}

export interface Replica {
  replica: number;
  name: string;
  address: string;
  heard: boolean | null;
}

export interface Numbers {
  active: number;
  talking: number | null;
  ringing: number | null;
  registered: number | null;
  dormant: number;
  at_risk: number;
  at_risk_oldest_ms: number;
  in_set_up: number;
  queue_batches: number;
  crossed: number;
  crossed_ms: number;
}

export interface Process {
  address: string;
  prefix: string;
  keeps_gate: boolean;
  error: string | null;
  status: {
    role: string;
    version: string;
    state: string;
    uptime_ms: number;
    view: { partition: number; role: string } | null;
    process?: { resident_bytes: number } | null;
    engine?: object | null;
    trunks: Trunk[];
    relays: { name: string; control: string; state: string; for_ms: number }[];
    next_hops: { group: string; hop: string; state: string; for_ms: number }[];
  } | null;
}

export interface Trunk {
  name: string;
  state: string;
  expires_in_s: number | null;
  problem: string | null;
  addresses: string[];
}

export interface CallLine {
  key: string;
  home: number;
  origin: number;
  dormant: boolean;
  age_ms: number;
  at_risk: boolean;
  in_set_up: boolean;
  phase?: string | null;
  from?: string | null;
  to?: string | null;
}

export interface Leg {
  side: string;
  state: string;
  remote: string;
  target: string;
  age_s: number;
}

export interface Story {
  call: CallLine;
  stamp: string;
  crossed: { site: number; newest: boolean }[];
  decisions: { site: number; words: string }[];
  summary: string[];
  notes: string[];
  legs?: Leg[];
}

export interface Phone {
  user: string | null;
  contact: string;
  source: string | null;
  transport?: string;
  agent: string;
  silent: boolean;
  expires_in_s: number;
  key: string;
}

export interface User {
  user: string;
  forward_all?: string | null;
  settings: Fields;
}

export interface Users {
  users: User[];
  total: number;
  mistakes: string[];
}

/** A page is made when it is opened, and is then told each new overview. */
export type Page = (root: HTMLElement, argument: string) => (overview: Overview) => void;

export interface Mistake {
  path: string;
  field: string;
  what: string;
  remedy: string;
}

export type Fields = Record<string, unknown>;

export interface Schema {
  description?: string;
  type?: string;
  enum?: string[];
  properties?: Record<string, Schema>;
  writeOnly?: boolean;
}

export interface Kind {
  name: string;
  schema: Schema;
}

export interface OfficeObject {
  path: string;
  etag: string | null;
  source: "directory" | "file";
  fields: Fields;
  secrets: string[];
}

export interface ObjectsPage {
  objects: OfficeObject[];
  next: string | null;
}

export interface ObjectsChanged {
  objects: OfficeObject[];
  tokens?: Record<string, string>;
  warnings: string[];
}

export interface ObjectChange {
  path: string;
  at_ms: number;
  by: string;
  source: "directory" | "file";
  etag: string;
  before: Fields | null;
  after: Fields | null;
  secrets: string[];
  overruled: boolean;
}

export interface UndoReply {
  changes: ObjectChange[];
  left: string[];
  warnings: string[];
  plan: string;
}
