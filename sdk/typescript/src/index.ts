// SIP applications for Rehome: functions from a stored state and an event to actions.

export { Application, type Handler, type Options, TryAgain } from "./application.js";
export {
  BACKUP,
  CALLER,
  CALLS,
  Call,
  type Content,
  type CopyOptions,
  header,
  NEXT,
  PROMPTS,
  SWITCHES,
} from "./call.js";
export { Client, NotTaken, type Snapshot, type Taken } from "./client.js";
export { type HttpHeaders, type HttpResponse, isSigned, sign } from "./http.js";
export type * from "./protocol.js";
