"""What Rehome sends, as dataclasses, and what it is answered, as typed dictionaries.

Written by sdk/generate.py from sdk/schema.json; do not edit.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar, Literal, TypedDict

from ._base import HasHeaders, Newer

if TYPE_CHECKING:
    from typing_extensions import NotRequired


class Target(TypedDict):
    """Whom a request is sent to. A URI alone converts into it."""

    uri: str
    """The Request-URI. `dial` also takes a number, which goes where the routes say."""
    behind_nat: NotRequired[bool]
    """The callee is a phone behind NAT, and `via` is its public address."""
    caller_id: NotRequired[str | None]
    """The From of a dialled leg, or a number. Without it, that of the leg that it is linked
    with."""
    edge: NotRequired[str | None]
    """The balancer that the request leaves through, as `registrations` names it."""
    path: NotRequired[list[str]]
    """The URIs of proxies that the request passes, the nearest first. They become its Route."""
    replaces: NotRequired[str | None]
    """The Replaces header of a dialled leg: the dialog of the callee that it takes the place of."""
    to: NotRequired[str | None]
    """The URI in the To header of a dialled leg. Without it, the Request-URI."""
    via: NotRequired[str | None]
    """The next hop: `host:port`, or the name of a group of next hops. Without it, the URI's
    host."""


class Body(TypedDict):
    """What an application puts into a message: headers, and perhaps a text."""

    headers: NotRequired[list[tuple[str, str]]]
    """Name and value of each header line. A text needs a `Content-Type` among them."""
    text: NotRequired[str]
    """The body itself."""


class Reply(TypedDict):
    """A response of an application."""

    status: int
    """From 101 to 699. A 2xx to an INVITE without a text accepts the call without media."""
    body: NotRequired[Body]
    """Its headers and text."""
    reason: NotRequired[str | None]
    """The words behind the status, which many phones show. Without them, the usual ones."""


Relay = Literal[
    "never",
    "nat",
    "always",
]
"""When the media of a call goes through a relay."""


StreamFormat = Literal[
    "raw",
    "twilio",
]
"""The messages on the WebSocket of a copy."""


Verb = Literal[
    "play",
    "collect",
    "record",
    "copy",
    "join",
]
"""Something that is done with the media of a leg."""


class NextAction(TypedDict):
    """Gives the waiting caller to the next application, which becomes the leg `next`."""

    type: Literal["next"]


class PassAction(TypedDict):
    """The same, but this application leaves the call."""

    type: Literal["pass"]


class HoldAction(TypedDict):
    """Lets the legs wait, where they would go on or end by themselves after this step."""

    type: Literal["hold"]


class ProxyAction(TypedDict):
    """Forwards the request of the waiting caller to all targets, as a proxy does. If the
    application has a timer, a question or another leg, the call is back to back instead."""

    type: Literal["proxy"]
    to: list[Target]
    """The targets."""
    stay: bool
    """Later requests of the dialog pass through Rehome, and the application hears the call."""


class RetargetAction(TypedDict):
    """Lets the next application see the request with another Request-URI."""

    type: Literal["retarget"]
    uri: str
    """The URI."""


class DialAction(TypedDict):
    """Calls somebody as a new leg."""

    type: Literal["dial"]
    leg: str
    """The name of the leg."""
    to: Target
    """Whom."""
    ring_ms: int
    """How long it may ring."""


class LinkAction(TypedDict):
    """Lets two legs talk. Of many that ring, the first one to answer wins."""

    type: Literal["link"]
    one: str
    """The name of a leg."""
    other: str
    """The name of another leg."""
    keep: NotRequired[list[str]]
    """Those of the two that outlive the other one."""


class UnlinkAction(TypedDict):
    """Parts a leg from the one that it is linked with. Both stay, on hold."""

    type: Literal["unlink"]
    leg: str
    """The name of either leg."""


class AnswerAction(TypedDict):
    """Answers the request of this step, or the waiting caller."""

    type: Literal["answer"]
    leg: str
    """The name of the leg."""
    reply: Reply
    """The response."""


class DropLegAction(TypedDict):
    """Ends one leg. The leg that was linked with it stays."""

    type: Literal["drop_leg"]
    leg: str
    """The name of the leg."""


class SendAction(TypedDict):
    """Sends a request within the dialog of an answered leg."""

    type: Literal["send"]
    leg: str
    """The name of the leg."""
    method: str
    """INFO, MESSAGE, NOTIFY, OPTIONS or REFER; PUBLISH on a leg that began with one."""
    body: Body
    """Its headers and text."""


class HeaderAction(TypedDict):
    """Sets a header in what leaves on a leg from now on."""

    type: Literal["header"]
    leg: str
    """The name of the leg."""
    name: str
    """The name of the header."""
    value: NotRequired[str | None]
    """Its value; null removes the header."""


class TimerAction(TypedDict):
    """Starts or restarts a timer. It stops when the last leg ends."""

    type: Literal["timer"]
    name: str
    """The name of the timer."""
    after_ms: int
    """Counted from the moment of the event."""


class CancelTimerAction(TypedDict):
    """Stops a timer, if it runs."""

    type: Literal["cancel_timer"]
    name: str
    """The name of the timer."""


class SteadyAction(TypedDict):
    """Says whether the call may be copied to the backup site."""

    type: Literal["steady"]
    steady: bool
    """False keeps it back, for a limited time."""


class AskAction(TypedDict):
    """Asks a service, under one id, until it replies or the time is over."""

    type: Literal["ask"]
    name: str
    """The name of the question."""
    service: str
    """The name of the service."""
    body: Any
    """The question."""
    within_ms: int
    """How long to ask."""


class TellAction(TypedDict):
    """Tells a service, under one id, until it has heard; also after the call has ended."""

    type: Literal["tell"]
    name: str
    """Each name can be told once in a call."""
    service: str
    """The name of the service."""
    body: Any
    """What is told."""


class StatusToAction(TypedDict):
    """Tells a service from now on when a leg rings, answers, fails or ends. It never ends a
    call."""

    type: Literal["status_to"]
    service: str
    """The name of the service."""


class RespondAction(TypedDict):
    """Answers the program that has posted the event `told` of this step with `?wait`, or the
    request of the event `web`."""

    type: Literal["respond"]
    body: Any
    """The answer. For `web` it has `status`, `content_type`, `headers` and `text`."""


class RememberAction(TypedDict):
    """Keeps the state also without a leg, a timer or a question."""

    type: Literal["remember"]
    for_ms: int
    """Counted from the moment of the event; 0 takes it back."""


class ChargeToAction(TypedDict):
    """Names who pays in the CDR."""

    type: Literal["charge_to"]
    payer: str
    """Any name."""


class NoteRouteAction(TypedDict):
    """Adds a step to the way of the call, as the event `routed` of the feed."""

    type: Literal["note_route"]
    kind: str
    """What the call has passed, such as `menu`."""
    name: str
    """The name or number of that."""
    outcome: NotRequired[str | None]
    """What came of it, such as `key 2`."""
    waited_ms: NotRequired[int | None]
    """How long the caller has waited there."""


class NoteMessageAction(TypedDict):
    """Tells that the caller has left a message, as the event `message_left` of the feed."""

    type: Literal["note_message"]
    mailbox: str
    """The URI of the user whom it is for."""
    recording: str
    """The key of the recording."""
    caller: str
    """The caller, as that user may see it."""
    duration_ms: int
    """The length of the message."""


class EndAction(TypedDict):
    """Ends all legs of the application, and stops its timers. Prompts of this step come first."""

    type: Literal["end"]


class RelayAction(TypedDict):
    """Says when the media goes through a relay."""

    type: Literal["relay"]
    when: Relay
    """In place of what the configuration says."""


class PlayAction(TypedDict):
    """Plays a prompt to a leg, after those that were named before."""

    type: Literal["play"]
    leg: str
    """The name of the leg."""
    sound: str
    """A file, a URL, `say:TEXT`, `keys:123#`, `stored:KEY` or `tone:HERTZ/MILLISECONDS`."""
    language: NotRequired[str | None]
    """The language of `say:`, such as `de`. Without it, that of the office."""
    repeat: NotRequired[bool]
    """It repeats until the leg talks with somebody. Other prompts interrupt it."""
    voice: NotRequired[str | None]
    """The voice of `say:`, as the speech server names it."""


class CollectAction(TypedDict):
    """Collects keys. A key stops what is played."""

    type: Literal["collect"]
    leg: str
    """The name of the leg."""
    digits: int
    """How many at most."""
    end: str
    """Each of these keys ends it."""
    within_ms: int
    """How long each key is waited for, once nothing is played."""
    hide: NotRequired[bool]
    """The keys reach no linked leg and no copy."""


class RecordAction(TypedDict):
    """Records what a leg says, once nothing is played to it."""

    type: Literal["record"]
    leg: str
    """The name of the leg."""
    key: str
    """The key of the WAV file in the storage."""
    max_ms: int
    """How long at most."""
    both: NotRequired[bool]
    """A second channel has whomever the leg talks with."""


class PauseAction(TypedDict):
    """Pauses the recording of a leg, from the moment of the event. The file has silence there."""

    type: Literal["pause"]
    leg: str
    """The name of the leg."""


class ResumeAction(TypedDict):
    """Ends that pause."""

    type: Literal["resume"]
    leg: str
    """The name of the leg."""


class CopyAction(TypedDict):
    """Copies what a leg says to somebody else."""

    type: Literal["copy"]
    leg: str
    """The name of the leg."""
    to: str
    """An `rtp://`, `ws://` or `wss://` URL."""
    fallback: NotRequired[list[str]]
    """The URLs that take over, in turn, when a server fails."""
    format: NotRequired[StreamFormat | None]
    """The messages on the WebSocket; `raw` without it."""
    headers: NotRequired[dict[str, str]]
    """Further headers of the WebSocket's handshake, such as `Authorization`."""
    parameters: NotRequired[dict[str, str]]
    """The `customParameters` of the message `start`."""
    patience_ms: NotRequired[int | None]
    """How long a server whose host lives may be silent; 30000 without it."""
    secret: NotRequired[str | None]
    """Signs each URL in the header `X-Twilio-Signature`, as Twilio's auth token does."""
    speak: NotRequired[bool]
    """The leg hears what the server sends, while it talks with nobody else."""


class JoinAction(TypedDict):
    """Takes a leg that is linked with no other into a conference, or changes its seat there."""

    type: Literal["join"]
    leg: str
    """The name of the leg."""
    room: str
    """The name of the conference."""
    muted: NotRequired[bool]
    """The conference does not hear the leg."""
    whisper: NotRequired[str | None]
    """Legs of one conference that give the same name here hear each other also when muted."""


class StopAction(TypedDict):
    """Stops a verb of a leg, if it runs."""

    type: Literal["stop"]
    leg: str
    """The name of the leg."""
    verb: Verb
    """The verb."""
    to: NotRequired[str | None]
    """Only the copy with this URL."""


class WatchAction(TypedDict):
    """Accepts the caller's SUBSCRIBE: it is told each state of a resource."""

    type: Literal["watch"]
    name: str
    """The name of the resource, in the package of the Event header."""


class TakePublicationAction(TypedDict):
    """Accepts the caller's PUBLISH as a part of a resource."""

    type: Literal["take_publication"]
    name: str
    """The name of the resource, in the package of the Event header."""


class PublishAction(TypedDict):
    """Sets the state of the resource that is named by the KEY of `/v1/applications/NAME/KEY`."""

    type: Literal["publish"]
    body: Body
    """The state."""


class TerminateAction(TypedDict):
    """Ends the subscription of the caller."""

    type: Literal["terminate"]
    reason: str
    """deactivated, probation, rejected, timeout, giveup, noresource or invariant."""


class ReportAction(TypedDict):
    """Tells a caller whose REFER was accepted how far its order has come."""

    type: Literal["report"]
    status: int
    """Such as 180 or 200. A final one ends the leg of the caller."""


class RequestAction(TypedDict):
    """Sends a request outside any dialog, as a new leg. Each NOTIFY for it is a `request`."""

    type: Literal["request"]
    leg: str
    """The name of the leg."""
    method: str
    """SUBSCRIBE, PUBLISH, REFER, NOTIFY, MESSAGE or OPTIONS."""
    to: Target
    """To whom."""
    body: Body
    """Its headers and text."""


Action = (
    NextAction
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
    | RequestAction
)
"""Something that an application wants done."""


class Outcome(TypedDict):
    """What an application made of a step."""

    actions: NotRequired[list[Action]]
    """Carried out in their order, up to the first one that is refused. After `begin`, a caller goes
    to the next application unless an action decides about it, dials, asks or holds."""
    state: NotRequired[Any]
    """The new state. If it is absent or null, the state stays as it was."""
    version: NotRequired[str]
    """The version of the application that took the step."""


@dataclass(frozen=True)
class Caller:
    """Who sent a request."""

    user: str
    """The user or number of `uri`, without escapes."""
    uri: str
    """The address of the user who has logged in, or the one that a trusted peer asserts, or else
    that of the From header. It is given even if the caller asks for `Privacy`."""
    proven: bool
    """Whether the caller is a user who has proven the password."""
    attestation: str | None = None
    """`A`, `B` or `C`: how well the carrier who signed knows the caller, if the call has passed."""
    peer: str | None = None
    """The name of the trusted peer that the request came from."""
    verstat: str | None = None
    """What STIR/SHAKEN says of the caller's number, where calls are verified: `TN-Validation-
    Passed`, `TN-Validation-Failed` or `No-TN-Validation`."""

    @classmethod
    def read(cls, data: Any) -> Caller:
        return cls(
            user=data["user"],
            uri=data["uri"],
            proven=data["proven"],
            attestation=data.get("attestation"),
            peer=data.get("peer"),
            verstat=data.get("verstat"),
        )


@dataclass(frozen=True)
class Ims:
    """What an IMS core says of a request."""

    session: str
    """`orig` if the served user sends the request, `term` if that user is to get it, `orig-cdiv` if
    that user has forwarded it, and `register` if it tells of that user's registration."""
    served_user: str
    """The URI of the subscriber whose services are asked for."""
    icid: str | None = None
    """The id by which all charging records of the session are matched (`icid-value`)."""
    orig_ioi: str | None = None
    """The operator that the request comes from (`orig-ioi`)."""
    registered: bool | None = None
    """Whether that subscriber is registered, if the core says so."""
    term_ioi: str | None = None
    """The operator that it goes to (`term-ioi`)."""

    @classmethod
    def read(cls, data: Any) -> Ims:
        return cls(
            session=data["session"],
            served_user=data["served_user"],
            icid=data.get("icid"),
            orig_ioi=data.get("orig_ioi"),
            registered=data.get("registered"),
            term_ioi=data.get("term_ioi"),
        )


@dataclass(frozen=True)
class Request(HasHeaders):
    """A request of a phone."""

    method: str
    """Such as `INVITE`."""
    uri: str
    """The Request-URI."""
    callee: str
    """The user or number of the Request-URI, without escapes."""
    caller: Caller
    """Who sent it."""
    headers: list[tuple[str, str]]
    """Name and value of each header line, in their order."""
    body: str
    """The body."""
    emergency: bool = False
    """Whether it calls an emergency number. Let such a call pass, whoever makes it."""
    ims: Ims | None = None
    """What the IMS core says of it, if it comes from a peer with `ims = true`."""
    replaces_at: str | None = None
    """Whose phone it goes to, if it replaces or joins a call of Rehome and users log in."""
    tenant: str | None = None
    """The domain of the tenant whose call it is."""
    barred: bool = False
    """Whether the caller may not dial this callee outside. The routes then refuse the call, but not
    one that the application dials, or retargets to another number."""

    @classmethod
    def read(cls, data: Any) -> Request:
        return cls(
            method=data["method"],
            uri=data["uri"],
            callee=data["callee"],
            caller=Caller.read(data["caller"]),
            headers=[tuple(item) for item in data["headers"]],
            body=data["body"],
            emergency=data.get("emergency", False),
            ims=data.get("ims") and Ims.read(data.get("ims")),
            replaces_at=data.get("replaces_at"),
            tenant=data.get("tenant"),
            barred=data.get("barred", False),
        )


Why = Literal[
    "hung_up",
    "other_hung_up",
    "cancelled",
    "failed",
    "expired",
    "lost",
    "application",
]
"""Why a leg ended."""


@dataclass(frozen=True)
class Silent:
    """The service did not reply in time."""

    type: ClassVar[str] = "silent"

    @classmethod
    def read(cls, data: Any) -> Silent:
        return cls()


@dataclass(frozen=True)
class Rejected:
    """The service refused the question, or its reply cannot be used."""

    type: ClassVar[str] = "rejected"
    reason: str
    """A sentence for the log."""

    @classmethod
    def read(cls, data: Any) -> Rejected:
        return cls(
            reason=data["reason"],
        )


Unanswered = Silent | Rejected | Newer
"""Why a question has no reply."""


def read_unanswered(data: Any) -> Unanswered:
    match data["type"]:
        case "silent":
            return Silent.read(data)
        case "rejected":
            return Rejected.read(data)
    return Newer(data["type"])


@dataclass(frozen=True)
class WebRequest(HasHeaders):
    """An HTTP request. Anybody may have sent it."""

    method: str
    """Such as `GET`."""
    path: str
    """The path below that of the application, as it was sent. It begins with `/`."""
    query: dict[str, str]
    """The parameters of the URL, decoded."""
    headers: list[tuple[str, str]]
    """Name and value of each header line. The names are in lower case."""
    body: str
    """The body."""
    session: str
    """A request with this in its parameter `session` meets the same state and legs."""
    source: str
    """The IP address that the connection comes from."""

    @classmethod
    def read(cls, data: Any) -> WebRequest:
        return cls(
            method=data["method"],
            path=data["path"],
            query=data["query"],
            headers=[tuple(item) for item in data["headers"]],
            body=data["body"],
            session=data["session"],
            source=data["source"],
        )


RecordingEnd = Literal[
    "stopped",
    "time",
    "leg_ended",
    "cut",
]
"""Why a recording has ended."""


RefusedKind = Literal[
    "too_late",
    "unknown",
    "not_now",
    "invalid",
    "full",
]
"""The kinds of refusal."""


@dataclass(frozen=True)
class Refused:
    """An action that was not carried out."""

    kind: RefusedKind
    """What a program can tell it by."""
    reason: str
    """A sentence that says what is wrong."""

    @classmethod
    def read(cls, data: Any) -> Refused:
        return cls(
            kind=data["kind"],
            reason=data["reason"],
        )


@dataclass(frozen=True)
class Begin:
    """A request begins something. Its sender is the leg `caller`."""

    type: ClassVar[str] = "begin"
    request: Request
    """The request."""

    @classmethod
    def read(cls, data: Any) -> Begin:
        return cls(
            request=Request.read(data["request"]),
        )


@dataclass(frozen=True)
class Ringing:
    """A leg rings."""

    type: ClassVar[str] = "ringing"
    leg: str
    """The name of the leg."""

    @classmethod
    def read(cls, data: Any) -> Ringing:
        return cls(
            leg=data["leg"],
        )


@dataclass(frozen=True)
class Answered:
    """A leg that was dialled has answered."""

    type: ClassVar[str] = "answered"
    leg: str
    """The name of the leg."""

    @classmethod
    def read(cls, data: Any) -> Answered:
        return cls(
            leg=data["leg"],
        )


@dataclass(frozen=True)
class Failed:
    """A leg was not answered. Unless another one is tried, the caller gets the best failure."""

    type: ClassVar[str] = "failed"
    leg: str
    """The name of the leg."""
    status: int
    """Its final status; 408 if it rang too long."""

    @classmethod
    def read(cls, data: Any) -> Failed:
        return cls(
            leg=data["leg"],
            status=data["status"],
        )


@dataclass(frozen=True)
class RequestEvent:
    """A request within a dialog. Unless it is answered in this step, it is passed on."""

    type: ClassVar[str] = "request"
    leg: str
    """The name of the leg."""
    request: Request
    """The request."""

    @classmethod
    def read(cls, data: Any) -> RequestEvent:
        return cls(
            leg=data["leg"],
            request=Request.read(data["request"]),
        )


@dataclass(frozen=True)
class Responded:
    """The final response to a request of `send`."""

    type: ClassVar[str] = "responded"
    leg: str
    """The name of the leg."""
    method: str
    """The method of the request."""
    status: int
    """The status; 408 if no response came."""

    @classmethod
    def read(cls, data: Any) -> Responded:
        return cls(
            leg=data["leg"],
            method=data["method"],
            status=data["status"],
        )


@dataclass(frozen=True)
class Ended:
    """A leg has ended."""

    type: ClassVar[str] = "ended"
    leg: str
    """The name of the leg."""
    why: Why
    """The reason."""
    reason: str = ""
    """The same as a sentence, for a log."""

    @classmethod
    def read(cls, data: Any) -> Ended:
        return cls(
            leg=data["leg"],
            why=data["why"],
            reason=data.get("reason", ""),
        )


@dataclass(frozen=True)
class Timer:
    """A timer fired."""

    type: ClassVar[str] = "timer"
    name: str
    """The name of the timer."""

    @classmethod
    def read(cls, data: Any) -> Timer:
        return cls(
            name=data["name"],
        )


@dataclass(frozen=True)
class Replied:
    """What came of a question."""

    type: ClassVar[str] = "replied"
    name: str
    """The name of the question."""
    body: Any
    """The reply; null after an error."""
    error: Unanswered | None = None
    """Why there is no reply."""

    @classmethod
    def read(cls, data: Any) -> Replied:
        return cls(
            name=data["name"],
            body=data["body"],
            error=data.get("error") and read_unanswered(data.get("error")),
        )


@dataclass(frozen=True)
class Told:
    """A program posted to `/v1/applications/NAME/KEY`, or another call has told `rehome.calls`."""

    type: ClassVar[str] = "told"
    body: Any
    """What it posted."""

    @classmethod
    def read(cls, data: Any) -> Told:
        return cls(
            body=data["body"],
        )


@dataclass(frozen=True)
class Web:
    """An HTTP request has come to `[web]`. Unless this step has a `respond`, it gets 404."""

    type: ClassVar[str] = "web"
    request: WebRequest
    """The request."""

    @classmethod
    def read(cls, data: Any) -> Web:
        return cls(
            request=WebRequest.read(data["request"]),
        )


@dataclass(frozen=True)
class Replaced:
    """A transfer or a pick-up has put another party at a leg, who has proven nothing."""

    type: ClassVar[str] = "replaced"
    leg: str
    """The leg."""
    party: str
    """The address of that party, as in From."""

    @classmethod
    def read(cls, data: Any) -> Replaced:
        return cls(
            leg=data["leg"],
            party=data["party"],
        )


@dataclass(frozen=True)
class TakenOver:
    """Another site has the call now."""

    type: ClassVar[str] = "taken_over"
    former_site: int = 0
    """The id of the site that had it."""
    site: int = 0
    """The id of that site."""

    @classmethod
    def read(cls, data: Any) -> TakenOver:
        return cls(
            former_site=data.get("former_site", 0),
            site=data.get("site", 0),
        )


@dataclass(frozen=True)
class Played:
    """All prompts of a leg were played to their end."""

    type: ClassVar[str] = "played"
    leg: str
    """The name of the leg."""

    @classmethod
    def read(cls, data: Any) -> Played:
        return cls(
            leg=data["leg"],
        )


@dataclass(frozen=True)
class Collected:
    """Keys were collected, without the end key; none if the time ran out before the first."""

    type: ClassVar[str] = "collected"
    leg: str
    """The name of the leg."""
    digits: str
    """The keys."""

    @classmethod
    def read(cls, data: Any) -> Collected:
        return cls(
            leg=data["leg"],
            digits=data["digits"],
        )


@dataclass(frozen=True)
class Recorded:
    """A recording is stored, under this key and with this length in milliseconds."""

    type: ClassVar[str] = "recorded"
    leg: str
    """The name of the leg."""
    key: str
    """Its key in the storage."""
    length_ms: int
    """Its length."""
    reason: RecordingEnd | None = None
    """Why it has ended."""

    @classmethod
    def read(cls, data: Any) -> Recorded:
        return cls(
            leg=data["leg"],
            key=data["key"],
            length_ms=data["length_ms"],
            reason=data.get("reason") and data.get("reason"),
        )


@dataclass(frozen=True)
class Paused:
    """The recording of a leg has paused, and has nothing from the event of that `pause` on."""

    type: ClassVar[str] = "paused"
    leg: str
    """The name of the leg."""

    @classmethod
    def read(cls, data: Any) -> Paused:
        return cls(
            leg=data["leg"],
        )


@dataclass(frozen=True)
class Copying:
    """The copy of a leg has begun."""

    type: ClassVar[str] = "copying"
    leg: str
    """The name of the leg."""

    @classmethod
    def read(cls, data: Any) -> Copying:
        return cls(
            leg=data["leg"],
        )


@dataclass(frozen=True)
class CopyResumed:
    """The WebSocket of a copy has broken, and a new one has taken its place."""

    type: ClassVar[str] = "copy_resumed"
    leg: str
    """The name of the leg."""
    to: str
    """The URL that serves now."""

    @classmethod
    def read(cls, data: Any) -> CopyResumed:
        return cls(
            leg=data["leg"],
            to=data["to"],
        )


@dataclass(frozen=True)
class CopyEnded:
    """The server of a copy has closed its WebSocket in good form."""

    type: ClassVar[str] = "copy_ended"
    leg: str
    """The name of the leg."""
    to: str
    """The `to` of that copy."""

    @classmethod
    def read(cls, data: Any) -> CopyEnded:
        return cls(
            leg=data["leg"],
            to=data["to"],
        )


@dataclass(frozen=True)
class Joined:
    """A leg is in its conference."""

    type: ClassVar[str] = "joined"
    leg: str
    """The name of the leg."""

    @classmethod
    def read(cls, data: Any) -> Joined:
        return cls(
            leg=data["leg"],
        )


@dataclass(frozen=True)
class SoundFailed:
    """A verb could not be done. The reason is logged, and the call goes on."""

    type: ClassVar[str] = "sound_failed"
    leg: str
    """The name of the leg."""
    verb: Verb
    """The verb."""
    reason: str
    """A sentence for the log."""

    @classmethod
    def read(cls, data: Any) -> SoundFailed:
        return cls(
            leg=data["leg"],
            verb=data["verb"],
            reason=data["reason"],
        )


@dataclass(frozen=True)
class RefusedEvent:
    """An action was refused. Unless the application hears this event, a mistake ends the call."""

    type: ClassVar[str] = "refused"
    action: Action
    """The action. Those after it were not carried out, unless it only came too late."""
    refused: Refused
    """Why."""

    @classmethod
    def read(cls, data: Any) -> RefusedEvent:
        return cls(
            action=data["action"],
            refused=Refused.read(data["refused"]),
        )


Happened = (
    Begin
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
    | RefusedEvent
    | Newer
)
"""An event."""


def read_happened(data: Any) -> Happened:
    match data["type"]:
        case "begin":
            return Begin.read(data)
        case "ringing":
            return Ringing.read(data)
        case "answered":
            return Answered.read(data)
        case "failed":
            return Failed.read(data)
        case "request":
            return RequestEvent.read(data)
        case "responded":
            return Responded.read(data)
        case "ended":
            return Ended.read(data)
        case "timer":
            return Timer.read(data)
        case "replied":
            return Replied.read(data)
        case "told":
            return Told.read(data)
        case "web":
            return Web.read(data)
        case "replaced":
            return Replaced.read(data)
        case "taken_over":
            return TakenOver.read(data)
        case "played":
            return Played.read(data)
        case "collected":
            return Collected.read(data)
        case "recorded":
            return Recorded.read(data)
        case "paused":
            return Paused.read(data)
        case "copying":
            return Copying.read(data)
        case "copy_resumed":
            return CopyResumed.read(data)
        case "copy_ended":
            return CopyEnded.read(data)
        case "joined":
            return Joined.read(data)
        case "sound_failed":
            return SoundFailed.read(data)
        case "refused":
            return RefusedEvent.read(data)
    return Newer(data["type"])


LegState = Literal[
    "calling",
    "ringing",
    "answered",
]
"""Where a leg stands."""


@dataclass(frozen=True)
class Step:
    """Everything that an application needs to take one step."""

    application: str
    """The name of the application."""
    version: str
    """The version that took the step before; empty at first."""
    call: str
    """The id of the call: the same at every site, in logs and in accounting."""
    now_ms: int
    """When the event happened, in milliseconds since 1970. Timers count from this moment."""
    state: Any
    """The state that the step before gave; null at first."""
    legs: dict[str, LegState]
    """The legs of the application that exist, by name."""
    event: Happened
    """What happened."""

    @classmethod
    def read(cls, data: Any) -> Step:
        return cls(
            application=data["application"],
            version=data["version"],
            call=data["call"],
            now_ms=data["now_ms"],
            state=data["state"],
            legs=data["legs"],
            event=read_happened(data["event"]),
        )
