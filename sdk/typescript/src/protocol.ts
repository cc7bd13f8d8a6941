// Written by sdk/generate.py from sdk/schema.json; do not edit.

/** Whom a request is sent to. A URI alone converts into it. */
export interface Target {
  /** The Request-URI. `dial` also takes a number, which goes where the routes say. */
  uri: string;
  /** The callee is a phone behind NAT, and `via` is its public address. */
  behind_nat?: boolean;
  /**
   * The From of a dialled leg, or a number. Without it, that of the leg that it is linked
   * with.
   */
  caller_id?: string | null;
  /** The balancer that the request leaves through, as `registrations` names it. */
  edge?: string | null;
  /** The URIs of proxies that the request passes, the nearest first. They become its Route. */
  path?: string[];
  /** The Replaces header of a dialled leg: the dialog of the callee that it takes the place of. */
  replaces?: string | null;
  /** The URI in the To header of a dialled leg. Without it, the Request-URI. */
  to?: string | null;
  /**
   * The next hop: `host:port`, or the name of a group of next hops. Without it, the URI's
   * host.
   */
  via?: string | null;
}

/** What an application puts into a message: headers, and perhaps a text. */
export interface Body {
  /** Name and value of each header line. A text needs a `Content-Type` among them. */
  headers?: [string, string][];
  /** The body itself. */
  text?: string;
}

/** A response of an application. */
export interface Reply {
  /** From 101 to 699. A 2xx to an INVITE without a text accepts the call without media. */
  status: number;
  /** Its headers and text. */
  body?: Body;
  /** The words behind the status, which many phones show. Without them, the usual ones. */
  reason?: string | null;
}

/** When the media of a call goes through a relay. */
export type Relay = "never" | "nat" | "always";

/** The messages on the WebSocket of a copy. */
export type StreamFormat = "raw" | "twilio";

/** Something that is done with the media of a leg. */
export type Verb = "play" | "collect" | "record" | "copy" | "join";

/** Gives the waiting caller to the next application, which becomes the leg `next`. */
export interface NextAction {
  type: "next";
}

/** The same, but this application leaves the call. */
export interface PassAction {
  type: "pass";
}

/** Lets the legs wait, where they would go on or end by themselves after this step. */
export interface HoldAction {
  type: "hold";
}

/**
 * Forwards the request of the waiting caller to all targets, as a proxy does. If the
 * application has a timer, a question or another leg, the call is back to back instead.
 */
export interface ProxyAction {
  type: "proxy";
  /** The targets. */
  to: Target[];
  /** Later requests of the dialog pass through Rehome, and the application hears the call. */
  stay: boolean;
}

/** Lets the next application see the request with another Request-URI. */
export interface RetargetAction {
  type: "retarget";
  /** The URI. */
  uri: string;
}

/** Calls somebody as a new leg. */
export interface DialAction {
  type: "dial";
  /** The name of the leg. */
  leg: string;
  /** Whom. */
  to: Target;
  /** How long it may ring. */
  ring_ms: number;
}

/** Lets two legs talk. Of many that ring, the first one to answer wins. */
export interface LinkAction {
  type: "link";
  /** The name of a leg. */
  one: string;
  /** The name of another leg. */
  other: string;
  /** Those of the two that outlive the other one. */
  keep?: string[];
}

/** Parts a leg from the one that it is linked with. Both stay, on hold. */
export interface UnlinkAction {
  type: "unlink";
  /** The name of either leg. */
  leg: string;
}

/** Answers the request of this step, or the waiting caller. */
export interface AnswerAction {
  type: "answer";
  /** The name of the leg. */
  leg: string;
  /** The response. */
  reply: Reply;
}

/** Ends one leg. The leg that was linked with it stays. */
export interface DropLegAction {
  type: "drop_leg";
  /** The name of the leg. */
  leg: string;
}

/** Sends a request within the dialog of an answered leg. */
export interface SendAction {
  type: "send";
  /** The name of the leg. */
  leg: string;
  /** INFO, MESSAGE, NOTIFY, OPTIONS or REFER; PUBLISH on a leg that began with one. */
  method: string;
  /** Its headers and text. */
  body: Body;
}

/** Sets a header in what leaves on a leg from now on. */
export interface HeaderAction {
  type: "header";
  /** The name of the leg. */
  leg: string;
  /** The name of the header. */
  name: string;
  /** Its value; null removes the header. */
  value?: string | null;
}

/** Starts or restarts a timer. It stops when the last leg ends. */
export interface TimerAction {
  type: "timer";
  /** The name of the timer. */
  name: string;
  /** Counted from the moment of the event. */
  after_ms: number;
}

/** Stops a timer, if it runs. */
export interface CancelTimerAction {
  type: "cancel_timer";
  /** The name of the timer. */
  name: string;
}

/** Says whether the call may be copied to the backup site. */
export interface SteadyAction {
  type: "steady";
  /** False keeps it back, for a limited time. */
  steady: boolean;
}

/** Asks a service, under one id, until it replies or the time is over. */
export interface AskAction {
  type: "ask";
  /** The name of the question. */
  name: string;
  /** The name of the service. */
  service: string;
  /** The question. */
  body: unknown;
  /** How long to ask. */
  within_ms: number;
}

/** Tells a service, under one id, until it has heard; also after the call has ended. */
export interface TellAction {
  type: "tell";
  /** Each name can be told once in a call. */
  name: string;
  /** The name of the service. */
  service: string;
  /** What is told. */
  body: unknown;
}

/**
 * Tells a service from now on when a leg rings, answers, fails or ends. It never ends a
 * call.
 */
export interface StatusToAction {
  type: "status_to";
  /** The name of the service. */
  service: string;
}

/**
 * Answers the program that has posted the event `told` of this step with `?wait`, or the
 * request of the event `web`.
 */
export interface RespondAction {
  type: "respond";
  /** The answer. For `web` it has `status`, `content_type`, `headers` and `text`. */
  body: unknown;
}

/** Keeps the state also without a leg, a timer or a question. */
export interface RememberAction {
  type: "remember";
  /** Counted from the moment of the event; 0 takes it back. */
  for_ms: number;
}

/** Names who pays in the CDR. */
export interface ChargeToAction {
  type: "charge_to";
  /** Any name. */
  payer: string;
}

/** Adds a step to the way of the call, as the event `routed` of the feed. */
export interface NoteRouteAction {
  type: "note_route";
  /** What the call has passed, such as `menu`. */
  kind: string;
  /** The name or number of that. */
  name: string;
  /** What came of it, such as `key 2`. */
  outcome?: string | null;
  /** How long the caller has waited there. */
  waited_ms?: number | null;
}

/** Tells that the caller has left a message, as the event `message_left` of the feed. */
export interface NoteMessageAction {
  type: "note_message";
  /** The URI of the user whom it is for. */
  mailbox: string;
  /** The key of the recording. */
  recording: string;
  /** The caller, as that user may see it. */
  caller: string;
  /** The length of the message. */
  duration_ms: number;
}

/** Ends all legs of the application, and stops its timers. Prompts of this step come first. */
export interface EndAction {
  type: "end";
}

/** Says when the media goes through a relay. */
export interface RelayAction {
  type: "relay";
  /** In place of what the configuration says. */
  when: Relay;
}

/** Plays a prompt to a leg, after those that were named before. */
export interface PlayAction {
  type: "play";
  /** The name of the leg. */
  leg: string;
  /** A file, a URL, `say:TEXT`, `keys:123#`, `stored:KEY` or `tone:HERTZ/MILLISECONDS`. */
  sound: string;
  /** The language of `say:`, such as `de`. Without it, that of the office. */
  language?: string | null;
  /** It repeats until the leg talks with somebody. Other prompts interrupt it. */
  repeat?: boolean;
  /** The voice of `say:`, as the speech server names it. */
  voice?: string | null;
}

/** Collects keys. A key stops what is played. */
export interface CollectAction {
  type: "collect";
  /** The name of the leg. */
  leg: string;
  /** How many at most. */
  digits: number;
  /** Each of these keys ends it. */
  end: string;
  /** How long each key is waited for, once nothing is played. */
  within_ms: number;
  /** The keys reach no linked leg and no copy. */
  hide?: boolean;
}

/** Records what a leg says, once nothing is played to it. */
export interface RecordAction {
  type: "record";
  /** The name of the leg. */
  leg: string;
  /** The key of the WAV file in the storage. */
  key: string;
  /** How long at most. */
  max_ms: number;
  /** A second channel has whomever the leg talks with. */
  both?: boolean;
}

/** Pauses the recording of a leg, from the moment of the event. The file has silence there. */
export interface PauseAction {
  type: "pause";
  /** The name of the leg. */
  leg: string;
}

/** Ends that pause. */
export interface ResumeAction {
  type: "resume";
  /** The name of the leg. */
  leg: string;
}

/** Copies what a leg says to somebody else. */
export interface CopyAction {
  type: "copy";
  /** The name of the leg. */
  leg: string;
  /** An `rtp://`, `ws://` or `wss://` URL. */
  to: string;
  /** The URLs that take over, in turn, when a server fails. */
  fallback?: string[];
  /** The messages on the WebSocket; `raw` without it. */
  format?: StreamFormat | null;
  /** Further headers of the WebSocket's handshake, such as `Authorization`. */
  headers?: Record<string, string>;
  /** The `customParameters` of the message `start`. */
  parameters?: Record<string, string>;
  /** How long a server whose host lives may be silent; 30000 without it. */
  patience_ms?: number | null;
  /** Signs each URL in the header `X-Twilio-Signature`, as Twilio's auth token does. */
  secret?: string | null;
  /** The leg hears what the server sends, while it talks with nobody else. */
  speak?: boolean;
}

/** Takes a leg that is linked with no other into a conference, or changes its seat there. */
export interface JoinAction {
  type: "join";
  /** The name of the leg. */
  leg: string;
  /** The name of the conference. */
  room: string;
  /** The conference does not hear the leg. */
  muted?: boolean;
  /** Legs of one conference that give the same name here hear each other also when muted. */
  whisper?: string | null;
}

/** Stops a verb of a leg, if it runs. */
export interface StopAction {
  type: "stop";
  /** The name of the leg. */
  leg: string;
  /** The verb. */
  verb: Verb;
  /** Only the copy with this URL. */
  to?: string | null;
}

/** Accepts the caller's SUBSCRIBE: it is told each state of a resource. */
export interface WatchAction {
  type: "watch";
  /** The name of the resource, in the package of the Event header. */
  name: string;
}

/** Accepts the caller's PUBLISH as a part of a resource. */
export interface TakePublicationAction {
  type: "take_publication";
  /** The name of the resource, in the package of the Event header. */
  name: string;
}

/** Sets the state of the resource that is named by the KEY of `/v1/applications/NAME/KEY`. */
export interface PublishAction {
  type: "publish";
  /** The state. */
  body: Body;
}

/** Ends the subscription of the caller. */
export interface TerminateAction {
  type: "terminate";
  /** deactivated, probation, rejected, timeout, giveup, noresource or invariant. */
  reason: string;
}

/** Tells a caller whose REFER was accepted how far its order has come. */
export interface ReportAction {
  type: "report";
  /** Such as 180 or 200. A final one ends the leg of the caller. */
  status: number;
}

/** Sends a request outside any dialog, as a new leg. Each NOTIFY for it is a `request`. */
export interface RequestAction {
  type: "request";
  /** The name of the leg. */
  leg: string;
  /** SUBSCRIBE, PUBLISH, REFER, NOTIFY, MESSAGE or OPTIONS. */
  method: string;
  /** To whom. */
  to: Target;
  /** Its headers and text. */
  body: Body;
}

/** Something that an application wants done. */
export type Action =
  | NextAction
  | PassAction
  | HoldAction
  | ProxyAction
  | RetargetAction
  | DialAction
  | LinkAction
  | UnlinkAction
  | AnswerAction
  | DropLegAction
  | SendAction
  | HeaderAction
  | TimerAction
  | CancelTimerAction
  | SteadyAction
  | AskAction
  | TellAction
  | StatusToAction
  | RespondAction
  | RememberAction
  | ChargeToAction
  | NoteRouteAction
  | NoteMessageAction
  | EndAction
  | RelayAction
  | PlayAction
  | CollectAction
  | RecordAction
  | PauseAction
  | ResumeAction
  | CopyAction
  | JoinAction
  | StopAction
  | WatchAction
  | TakePublicationAction
  | PublishAction
  | TerminateAction
  | ReportAction
  | RequestAction;

/** What an application made of a step. */
export interface Outcome {
  /**
   * Carried out in their order, up to the first one that is refused. After `begin`, a caller
   * goes to the next application unless an action decides about it, dials, asks or holds.
   */
  actions?: Action[];
  /** The new state. If it is absent or null, the state stays as it was. */
  state?: unknown;
  /** The version of the application that took the step. */
  version?: string;
}

/** Who sent a request. */
export interface Caller {
  /** The user or number of `uri`, without escapes. */
  user: string;
  /**
   * The address of the user who has logged in, or the one that a trusted peer asserts, or else
   * that of the From header. It is given even if the caller asks for `Privacy`.
   */
  uri: string;
  /** Whether the caller is a user who has proven the password. */
  proven: boolean;
  /** `A`, `B` or `C`: how well the carrier who signed knows the caller, if the call has passed. */
  attestation?: string | null;
  /** The name of the trusted peer that the request came from. */
  peer?: string | null;
  /**
   * What STIR/SHAKEN says of the caller's number, where calls are verified: `TN-Validation-
   * Passed`, `TN-Validation-Failed` or `No-TN-Validation`.
   */
  verstat?: string | null;
}

/** What an IMS core says of a request. */
export interface Ims {
  /**
   * `orig` if the served user sends the request, `term` if that user is to get it, `orig-cdiv`
   * if that user has forwarded it, and `register` if it tells of that user's registration.
   */
  session: string;
  /** The URI of the subscriber whose services are asked for. */
  served_user: string;
  /** The id by which all charging records of the session are matched (`icid-value`). */
  icid?: string | null;
  /** The operator that the request comes from (`orig-ioi`). */
  orig_ioi?: string | null;
  /** Whether that subscriber is registered, if the core says so. */
  registered?: boolean | null;
  /** The operator that it goes to (`term-ioi`). */
  term_ioi?: string | null;
}

/** A request of a phone. */
export interface Request {
  /** Such as `INVITE`. */
  method: string;
  /** The Request-URI. */
  uri: string;
  /** The user or number of the Request-URI, without escapes. */
  callee: string;
  /** Who sent it. */
  caller: Caller;
  /** Name and value of each header line, in their order. */
  headers: [string, string][];
  /** The body. */
  body: string;
  /** Whether it calls an emergency number. Let such a call pass, whoever makes it. */
  emergency?: boolean;
  /** What the IMS core says of it, if it comes from a peer with `ims = true`. */
  ims?: Ims | null;
  /** Whose phone it goes to, if it replaces or joins a call of Rehome and users log in. */
  replaces_at?: string | null;
  /** The domain of the tenant whose call it is. */
  tenant?: string | null;
  /**
   * Whether the caller may not dial this callee outside. The routes then refuse the call, but
   * not one that the application dials, or retargets to another number.
   */
  barred?: boolean;
}

/** Why a leg ended. */
export type Why =
  | "hung_up"
  | "other_hung_up"
  | "cancelled"
  | "failed"
  | "expired"
  | "lost"
  | "application";

/** The service did not reply in time. */
export interface Silent {
  type: "silent";
}

/** The service refused the question, or its reply cannot be used. */
export interface Rejected {
  type: "rejected";
  /** A sentence for the log. */
  reason: string;
}

/** Why a question has no reply. */
export type Unanswered = Silent | Rejected;

/** An HTTP request. Anybody may have sent it. */
export interface WebRequest {
  /** Such as `GET`. */
  method: string;
  /** The path below that of the application, as it was sent. It begins with `/`. */
  path: string;
  /** The parameters of the URL, decoded. */
  query: Record<string, string>;
  /** Name and value of each header line. The names are in lower case. */
  headers: [string, string][];
  /** The body. */
  body: string;
  /** A request with this in its parameter `session` meets the same state and legs. */
  session: string;
  /** The IP address that the connection comes from. */
  source: string;
}

/** Why a recording has ended. */
export type RecordingEnd = "stopped" | "time" | "leg_ended" | "cut";

/** The kinds of refusal. */
export type RefusedKind = "too_late" | "unknown" | "not_now" | "invalid" | "full";

/** An action that was not carried out. */
export interface Refused {
  /** What a program can tell it by. */
  kind: RefusedKind;
  /** A sentence that says what is wrong. */
  reason: string;
}

/** A request begins something. Its sender is the leg `caller`. */
export interface Begin {
  type: "begin";
  /** The request. */
  request: Request;
}

/** A leg rings. */
export interface Ringing {
  type: "ringing";
  /** The name of the leg. */
  leg: string;
}

/** A leg that was dialled has answered. */
export interface Answered {
  type: "answered";
  /** The name of the leg. */
  leg: string;
}

/** A leg was not answered. Unless another one is tried, the caller gets the best failure. */
export interface Failed {
  type: "failed";
  /** The name of the leg. */
  leg: string;
  /** Its final status; 408 if it rang too long. */
  status: number;
}

/** A request within a dialog. Unless it is answered in this step, it is passed on. */
export interface RequestEvent {
  type: "request";
  /** The name of the leg. */
  leg: string;
  /** The request. */
  request: Request;
}

/** The final response to a request of `send`. */
export interface Responded {
  type: "responded";
  /** The name of the leg. */
  leg: string;
  /** The method of the request. */
  method: string;
  /** The status; 408 if no response came. */
  status: number;
}

/** A leg has ended. */
export interface Ended {
  type: "ended";
  /** The name of the leg. */
  leg: string;
  /** The reason. */
  why: Why;
  /** The same as a sentence, for a log. */
  reason?: string;
}

/** A timer fired. */
export interface Timer {
  type: "timer";
  /** The name of the timer. */
  name: string;
}

/** What came of a question. */
export interface Replied {
  type: "replied";
  /** The name of the question. */
  name: string;
  /** The reply; null after an error. */
  body: unknown;
  /** Why there is no reply. */
  error?: Unanswered | null;
}

/** A program posted to `/v1/applications/NAME/KEY`, or another call has told `rehome.calls`. */
export interface Told {
  type: "told";
  /** What it posted. */
  body: unknown;
}

/** An HTTP request has come to `[web]`. Unless this step has a `respond`, it gets 404. */
export interface Web {
  type: "web";
  /** The request. */
  request: WebRequest;
}

/** A transfer or a pick-up has put another party at a leg, who has proven nothing. */
export interface Replaced {
  type: "replaced";
  /** The leg. */
  leg: string;
  /** The address of that party, as in From. */
  party: string;
}

/** Another site has the call now. */
export interface TakenOver {
  type: "taken_over";
  /** The id of the site that had it. */
  former_site?: number;
  /** The id of that site. */
  site?: number;
}

/** All prompts of a leg were played to their end. */
export interface Played {
  type: "played";
  /** The name of the leg. */
  leg: string;
}

/** Keys were collected, without the end key; none if the time ran out before the first. */
export interface Collected {
  type: "collected";
  /** The name of the leg. */
  leg: string;
  /** The keys. */
  digits: string;
}

/** A recording is stored, under this key and with this length in milliseconds. */
export interface Recorded {
  type: "recorded";
  /** The name of the leg. */
  leg: string;
  /** Its key in the storage. */
  key: string;
  /** Its length. */
  length_ms: number;
  /** Why it has ended. */
  reason?: RecordingEnd | null;
}

/** The recording of a leg has paused, and has nothing from the event of that `pause` on. */
export interface Paused {
  type: "paused";
  /** The name of the leg. */
  leg: string;
}

/** The copy of a leg has begun. */
export interface Copying {
  type: "copying";
  /** The name of the leg. */
  leg: string;
}

/** The WebSocket of a copy has broken, and a new one has taken its place. */
export interface CopyResumed {
  type: "copy_resumed";
  /** The name of the leg. */
  leg: string;
  /** The URL that serves now. */
  to: string;
}

/** The server of a copy has closed its WebSocket in good form. */
export interface CopyEnded {
  type: "copy_ended";
  /** The name of the leg. */
  leg: string;
  /** The `to` of that copy. */
  to: string;
}

/** A leg is in its conference. */
export interface Joined {
  type: "joined";
  /** The name of the leg. */
  leg: string;
}

/** A verb could not be done. The reason is logged, and the call goes on. */
export interface SoundFailed {
  type: "sound_failed";
  /** The name of the leg. */
  leg: string;
  /** The verb. */
  verb: Verb;
  /** A sentence for the log. */
  reason: string;
}

/** An action was refused. Unless the application hears this event, a mistake ends the call. */
export interface RefusedEvent {
  type: "refused";
  /** The action. Those after it were not carried out, unless it only came too late. */
  action: Action;
  /** Why. */
  refused: Refused;
}

/** An event. */
export type Happened =
  | Begin
  | Ringing
  | Answered
  | Failed
  | RequestEvent
  | Responded
  | Ended
  | Timer
  | Replied
  | Told
  | Web
  | Replaced
  | TakenOver
  | Played
  | Collected
  | Recorded
  | Paused
  | Copying
  | CopyResumed
  | CopyEnded
  | Joined
  | SoundFailed
  | RefusedEvent;

/** Where a leg stands. */
export type LegState = "calling" | "ringing" | "answered";

/** Everything that an application needs to take one step. */
export interface Step {
  /** The name of the application. */
  application: string;
  /** The version that took the step before; empty at first. */
  version: string;
  /** The id of the call: the same at every site, in logs and in accounting. */
  call: string;
  /** When the event happened, in milliseconds since 1970. Timers count from this moment. */
  now_ms: number;
  /** The state that the step before gave; null at first. */
  state: unknown;
  /** The legs of the application that exist, by name. */
  legs: Record<string, LegState>;
  /** What happened. */
  event: Happened;
}

export const EVENTS: readonly Happened["type"][] = [
  "begin",
  "ringing",
  "answered",
  "failed",
  "request",
  "responded",
  "ended",
  "timer",
  "replied",
  "told",
  "web",
  "replaced",
  "taken_over",
  "played",
  "collected",
  "recorded",
  "paused",
  "copying",
  "copy_resumed",
  "copy_ended",
  "joined",
  "sound_failed",
  "refused",
];
