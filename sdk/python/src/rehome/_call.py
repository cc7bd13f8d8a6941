"""A call as a handler sees it."""

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any, Final, Generic, cast

from .protocol import Action, Body, Relay, Reply, Step, StreamFormat, Target, Verb

if TYPE_CHECKING:
    from typing_extensions import TypeVar

    State = TypeVar("State", default=dict[str, Any])
else:
    from typing import TypeVar

    State = TypeVar("State")

CALLER: Final = "caller"
"""The leg of whoever began the call."""
NEXT: Final = "next"
"""The leg of whomever the next application, or the configured route, connects."""
CALLS: Final = "rehome.calls"
"""The service that takes `{"key": KEY, "body": BODY}` to another call or key of the application."""
BACKUP: Final = "rehome.backup"
"""The service that takes `{"activate": SITE}` and `{"delete": SITE}`."""
SWITCHES: Final = "rehome.switches"
"""The service that reads `{"tenant": DOMAIN, "switch": NAME}`, and sets it with `"on"`."""
PROMPTS: Final = "rehome.prompts"
"""The service that makes a prompt of `{"tenant": DOMAIN, "prompt": NAME, "recording": KEY}`."""

Headers = Mapping[str, str] | Iterable[tuple[str, str]]


class Call(Generic[State]):
    """One call, during one event. All times are in seconds.

    The methods only collect actions. When the handler has returned, Rehome stores them together
    with the state, and carries them out in their order.
    """

    def __init__(self, step: Step, state: State) -> None:
        self.state = state
        """What the application remembers of the call: values of JSON, at most 8 KiB."""
        self.id: Final = step.call
        """The same at every site, in logs and in accounting."""
        self.now: Final = step.now_ms / 1000
        """When the event happened, since 1970. It stays the same when a step is repeated."""
        self.legs: Final = step.legs
        """Where each leg stood when this step began."""
        self.previous_version: Final = step.version
        """The version of the application that took the step before; empty at first."""
        self.actions: Final[list[Action]] = []

    def next(self) -> None:
        """Gives the waiting caller to the next application, which becomes the leg `NEXT`."""
        self.actions.append({"type": "next"})

    def pass_on(self) -> None:
        """Like `next`, but this application leaves the call and hears nothing more of it."""
        self.actions.append({"type": "pass"})

    def hold(self) -> None:
        """Lets the legs wait, where they would go on or end by themselves after this step."""
        self.actions.append({"type": "hold"})

    def proxy(self, *to: str | Target, stay: bool = False) -> None:
        """Forwards the caller's request to all targets; with `stay`, Rehome stays in the path.

        With `stay` the application hears the callee as the leg `NEXT`, and can end the call. If it
        has a timer, a question or another leg, the call is connected back to back.
        """
        self.actions.append({"type": "proxy", "to": [_target(one) for one in to], "stay": stay})

    def retarget(self, uri: str) -> None:
        """Lets the next application see the request with this Request-URI."""
        self.actions.append({"type": "retarget", "uri": uri})

    def dial(self, leg: str, to: str | Target, *, ring: float = 30) -> None:
        """Calls a URI or a number as a new leg. After `ring` seconds it fails with 408."""
        self.actions.append({"type": "dial", "leg": leg, "to": _target(to), "ring_ms": _ms(ring)})

    def link(self, one: str, other: str, *, keep: Iterable[str] = ()) -> None:
        """Lets two legs talk. Of many that ring, the first one to answer wins.

        The legs in `keep` outlive the other one.
        """
        self._act({"type": "link", "one": one, "other": other}, keep=_list(keep))

    def unlink(self, leg: str) -> None:
        """Parts a leg from the one that it is linked with. Both stay, on hold."""
        self.actions.append({"type": "unlink", "leg": leg})

    def answer(
        self, leg: str, status: int, *, reason: str = "", headers: Headers = (), text: str = ""
    ) -> None:
        """Answers the request of this event, or the waiting caller. Phones may show `reason`."""
        reply: Reply = {"status": status, "body": _body(headers, text)}
        if reason:
            reply["reason"] = reason
        self.actions.append({"type": "answer", "leg": leg, "reply": reply})

    def drop_leg(self, leg: str) -> None:
        """Ends one leg. The leg that was linked with it stays."""
        self.actions.append({"type": "drop_leg", "leg": leg})

    def send(self, leg: str, method: str, *, headers: Headers = (), text: str = "") -> None:
        """Sends INFO, MESSAGE, NOTIFY, OPTIONS or REFER. A text needs a Content-Type header."""
        body = _body(headers, text)
        self.actions.append({"type": "send", "leg": leg, "method": method, "body": body})

    def header(self, leg: str, name: str, value: str | None) -> None:
        """Sets a header, or with `None` removes it, in what leaves on a leg from now on."""
        self.actions.append({"type": "header", "leg": leg, "name": name, "value": value})

    def timer(self, name: str, after: float) -> None:
        """Starts or restarts a timer, counted from `now`. It stops when the last leg ends.

        After the death of its site it waits until that site is routed to its backup site, until
        its calls are activated there, or until a message wakes the call.
        """
        self.actions.append({"type": "timer", "name": name, "after_ms": _ms(after)})

    def cancel_timer(self, name: str) -> None:
        """Stops a timer, if it runs."""
        self.actions.append({"type": "cancel_timer", "name": name})

    def steady(self, steady: bool) -> None:
        """`False` keeps the call from being copied to the backup site, for a limited time."""
        self.actions.append({"type": "steady", "steady": steady})

    def ask(self, name: str, service: str, body: object, *, within: float = 2) -> None:
        """Asks a service until it replies or the time is over; then `Replied` has this name."""
        self.actions.append(
            {
                "type": "ask",
                "name": name,
                "service": service,
                "body": body,
                "within_ms": _ms(within),
            }
        )

    def tell(self, name: str, service: str, body: object) -> None:
        """Tells a service until it has heard, also after the call. Each name can be told once."""
        self.actions.append({"type": "tell", "name": name, "service": service, "body": body})

    def status_to(self, service: str) -> None:
        """Tells a service from now on when a leg rings, answers, fails or ends."""
        self.actions.append({"type": "status_to", "service": service})

    def respond(self, body: object) -> None:
        """At `Told`: answers the program that waits in `Client.ask`."""
        self.actions.append({"type": "respond", "body": body})

    def respond_http(
        self,
        text: str = "",
        *,
        status: int = 200,
        content_type: str = "text/plain",
        headers: Mapping[str, str] | Iterable[tuple[str, str]] = (),
    ) -> None:
        """At `Web`: answers the request. Without this it gets 404."""
        lines = list(headers.items() if isinstance(headers, Mapping) else headers)
        response = {"status": status, "content_type": content_type, "headers": lines, "text": text}
        self.respond(response)

    def remember(self, seconds: float) -> None:
        """Keeps the state for this long, also without a leg, a timer or a question."""
        self.actions.append({"type": "remember", "for_ms": _ms(seconds)})

    def charge_to(self, payer: str) -> None:
        """Names who pays in the CDR; it is the caller otherwise."""
        self.actions.append({"type": "charge_to", "payer": payer})

    def note_route(
        self, kind: str, name: str, *, outcome: str = "", waited: float | None = None
    ) -> None:
        """Adds a step to the way of the call, as the event `routed` of the feed."""
        action: dict[str, object] = {"type": "note_route", "kind": kind, "name": name}
        if waited is not None:
            action["waited_ms"] = _ms(waited)
        self._act(cast(Action, action), outcome=outcome)

    def note_message(self, mailbox: str, recording: str, *, caller: str, duration: float) -> None:
        """Tells that the caller has left a message, as the event `message_left` of the feed."""
        self.actions.append(
            {
                "type": "note_message",
                "mailbox": mailbox,
                "recording": recording,
                "caller": caller,
                "duration_ms": _ms(duration),
            }
        )

    def relay(self, when: Relay) -> None:
        """Says when the media goes through a relay, in place of `media.relay` and the route."""
        self.actions.append({"type": "relay", "when": when})

    def play(
        self, leg: str, sound: str, *, repeat: bool = False, voice: str = "", language: str = ""
    ) -> None:
        """Plays a sound, after those that were named before. `Played` follows the last one.

        A sound is a file below `media.sounds`, an `http(s)://` URL, `say:TEXT`, `keys:123#`,
        `stored:KEY` or `tone:HERTZ/MILLISECONDS`. Like each verb of sound, it answers a caller that
        still waits. With `repeat` it goes on until the leg talks with somebody. `voice` and
        `language` say how a text is spoken.
        """
        self._act(
            {"type": "play", "leg": leg, "sound": sound},
            repeat=repeat,
            voice=voice,
            language=language,
        )

    def collect(
        self, leg: str, digits: int = 1, *, end: str = "#", within: float = 5, hide: bool = False
    ) -> None:
        """Collects up to `digits` keys, until a key in `end` is pressed, or none for `within`.

        The time runs while nothing is played; a key stops what is played. `Collected` follows.
        With `hide` the keys reach no linked leg and no copy.
        """
        self._act(
            {"type": "collect", "leg": leg, "digits": digits, "end": end, "within_ms": _ms(within)},
            hide=hide,
        )

    def record(self, leg: str, key: str, *, at_most: float = 60, both: bool = False) -> None:
        """Records a leg once nothing is played to it, until the time, `stop` or the leg's end.

        `Recorded` follows when the storage has the WAV file under `key`, also after the leg's end.
        With `both` a second channel has whomever the leg talks with.
        """
        self._act({"type": "record", "leg": leg, "key": key, "max_ms": _ms(at_most)}, both=both)

    def pause(self, leg: str) -> None:
        """Pauses the recording of a leg, from `now`. `Paused` follows."""
        self.actions.append({"type": "pause", "leg": leg})

    def resume(self, leg: str) -> None:
        """Ends that pause."""
        self.actions.append({"type": "resume", "leg": leg})

    def copy(
        self,
        leg: str,
        to: str,
        *,
        speak: bool = False,
        format: StreamFormat | None = None,
        fallback: Iterable[str] = (),
        parameters: Mapping[str, str] | None = None,
        headers: Mapping[str, str] | None = None,
        secret: str | None = None,
        patience: float | None = None,
    ) -> None:
        """Copies what a leg says to `rtp://HOST:PORT` or a `ws(s)://` URL. `Copying` follows.

        With `speak` the leg hears what the server sends. The URLs of `fallback` take over when a
        server fails. In the format `twilio`, the message `start` has the `parameters`.

        The handshake has the `headers`, and with a `secret` also `X-Twilio-Signature`. A server
        whose host lives may be silent for `patience`, by default 30 seconds.
        """
        self._act(
            {"type": "copy", "leg": leg, "to": to},
            speak=speak,
            format=format,
            fallback=_list(fallback),
            parameters=dict(parameters or {}),
            headers=dict(headers or {}),
            secret=secret,
            patience_ms=_ms(patience or 0),
        )

    def join(self, leg: str, room: str, *, muted: bool = False, whisper: str = "") -> None:
        """Takes a leg that is linked with no other into a conference. `Joined` follows.

        Legs with the same `whisper` hear each other also when `muted`. Join again to change either.
        """
        self._act({"type": "join", "leg": leg, "room": room}, muted=muted, whisper=whisper)

    def stop(self, leg: str, verb: Verb, *, to: str | None = None) -> None:
        """Stops a verb of a leg, or only the copy `to` one URL. Only a recording has an event."""
        self._act({"type": "stop", "leg": leg, "verb": verb}, to=to)

    def watch(self, name: str) -> None:
        """Accepts the caller's SUBSCRIBE: it is told each state of the resource of this name."""
        self.actions.append({"type": "watch", "name": name})

    def take_publication(self, name: str) -> None:
        """Accepts the caller's PUBLISH as a part of the resource of this name."""
        self.actions.append({"type": "take_publication", "name": name})

    def publish(self, content_type: str, text: str) -> None:
        """Sets the state of the resource that is named by the key which a program has told."""
        body = _body({"Content-Type": content_type}, text)
        self.actions.append({"type": "publish", "body": body})

    def terminate(self, reason: str) -> None:
        """Ends the caller's subscription with a reason of RFC 6665, such as `rejected`."""
        self.actions.append({"type": "terminate", "reason": reason})

    def report(self, status: int) -> None:
        """Tells a caller whose REFER was accepted how far its order has come, such as 180."""
        self.actions.append({"type": "report", "status": status})

    def subscribe(self, leg: str, to: str | Target, event: str) -> None:
        """Subscribes as a new leg, until that ends. Each NOTIFY is an event `request`."""
        self.request(leg, "SUBSCRIBE", to, headers={"Event": event})

    def request(
        self, leg: str, method: str, to: str | Target, *, headers: Headers = (), text: str = ""
    ) -> None:
        """Sends SUBSCRIBE, PUBLISH, REFER, NOTIFY, MESSAGE or OPTIONS, as a new leg."""
        body = _body(headers, text)
        self.actions.append(
            {"type": "request", "leg": leg, "method": method, "to": _target(to), "body": body}
        )

    def end(self) -> None:
        """Ends all legs of the application, and stops its timers. This step's sounds come first."""
        self.actions.append({"type": "end"})

    def _act(self, action: Action, **options: object) -> None:
        # An older Rehome refuses an option that it does not know, so unused ones are left out.
        used = {name: value for name, value in options.items() if value}
        self.actions.append(cast(Action, {**action, **used}))


def _list(names: Iterable[str]) -> list[str]:
    return [names] if isinstance(names, str) else list(names)


def _ms(seconds: float) -> int:
    # A moment that has passed is due at once.
    return max(0, round(seconds * 1000))


def _target(to: str | Target) -> Target:
    return {"uri": to} if isinstance(to, str) else to


def _body(headers: Headers, text: str) -> Body:
    lines = headers.items() if isinstance(headers, Mapping) else headers
    return {"headers": list(lines), "text": text}
