"""Finds the handler of an event, and turns what it did into an answer for Rehome."""

import asyncio
import contextlib
import dataclasses
import inspect
import json
import logging
import os
import re
import sys
import threading
from collections.abc import Awaitable, Callable, Mapping
from typing import Any, Generic, TypeVar

from ._call import Call, State
from ._http import Asgi, Response, Server, Wsgi, is_signed, sign
from .protocol import Happened, Outcome, RefusedEvent, Step

Event = TypeVar("Event", bound=Happened)
Kept = TypeVar("Kept")
Handler = Callable[[Call[Kept], Event], Awaitable[None] | None]

log = logging.getLogger("rehome")


class TryAgain(Exception):
    """Raised by a handler that cannot decide at the moment. Rehome sends the event again."""


class Application(Generic[State]):
    """Handlers for the events of calls. It keeps nothing of a call between two events.

    `state` is a dataclass whose fields all have defaults; without it the state is a dict. A field
    that the stored state lacks has its default, and one that the dataclass lacks is kept.

    A call stays with the servers of its `version` for as long as one of them answers.

    With a `secret`, by default $REHOME_APPLICATION_SECRET, only signed requests are taken, and
    answers are signed.
    """

    def __init__(
        self, state: type[State] | None = None, *, version: str = "", secret: str | None = None
    ) -> None:
        if not re.fullmatch("[ -~]{0,64}", version) or version != version.strip():
            raise ValueError(
                f"the version {version!r} must fit a header: up to 64 ASCII characters"
            )
        if secret is None:
            secret = os.environ.get("REHOME_APPLICATION_SECRET")
        if secret is not None and not secret.strip():
            raise ValueError("the secret is empty; leave it out to work without signatures")
        self.version = version
        self.wsgi = Wsgi(self.handle)
        """The application for a WSGI server."""
        self.asgi = Asgi(self.handle_async)
        """The application for an ASGI server."""
        self._secret = secret
        self._state: Any = state
        self._fields = _fields_of(state) if state else None
        self._handlers: dict[tuple[str, str | None], Handler[State, Any]] = {}

    def on(
        self, event: type[Event], name: str | None = None
    ) -> Callable[[Handler[State, Event]], Handler[State, Event]]:
        """Makes a function, plain or async, the handler of an event.

        With `name` it handles the event of that leg, timer or question alone, in place of the
        handler without a name. A handler may run more than once for an event; one result counts.
        """
        if not (isinstance(event, type) and issubclass(event, Happened)):
            raise TypeError(f"{event!r} is no event; write for example @app.on(rehome.Begin)")
        if name is not None and not {"leg", "name"} & event.__dataclass_fields__.keys():
            raise ValueError(f"{event.__name__} names no leg, timer or question")
        key = (vars(event)["type"], name)

        def register(handler: Handler[State, Event]) -> Handler[State, Event]:
            if key in self._handlers:
                raise ValueError(f"{event.__name__} has a handler for {name or 'all'} already")
            self._handlers[key] = handler
            return handler

        return register

    def serve(self, port: int | None = None, host: str = "127.0.0.1") -> None:
        """Serves until it is interrupted. The port is by default $PORT, or else 8000."""
        port = int(os.environ.get("PORT", "8000")) if port is None else port
        with Server(self.handle, port, host) as server, contextlib.suppress(KeyboardInterrupt):
            print(f"listening at {server.url}", file=sys.stderr, flush=True)
            server.serve_forever()

    def handle(self, method: str, headers: Mapping[str, str], body: bytes) -> Response:
        """Answers one HTTP request, for any framework. `body` must be the bytes as they came."""
        headers = {name.lower(): value for name, value in headers.items()}
        step = self._admit(method, headers, body)
        if isinstance(step, Response):
            return step
        try:
            call = self._call(step)
            result = self._handler(step.event)(call, step.event)
            if inspect.isawaitable(result):
                asyncio.run_coroutine_threadsafe(_finish(result), _background_loop()).result()
            return self._sign(headers, self._outcome(step, call))
        except Exception as error:
            return self._sign(headers, _failure(step, error))

    async def handle_async(self, method: str, headers: Mapping[str, str], body: bytes) -> Response:
        """Like `handle`. Async handlers run in the caller's event loop, plain ones in a thread."""
        headers = {name.lower(): value for name, value in headers.items()}
        step = self._admit(method, headers, body)
        if isinstance(step, Response):
            return step
        try:
            call, handler = self._call(step), self._handler(step.event)
            if inspect.iscoroutinefunction(handler):
                await handler(call, step.event)
            else:
                await _finish(await asyncio.to_thread(handler, call, step.event))
            return self._sign(headers, self._outcome(step, call))
        except Exception as error:
            return self._sign(headers, _failure(step, error))

    def _admit(self, method: str, headers: dict[str, str], body: bytes) -> Step | Response:
        # What a stranger can ask for is not signed: it could be passed off as the answer to a step.
        if method == "GET":
            events = sorted({event for event, _ in self._handlers})
            response = Response.json({"version": self.version, "events": events})
            response.headers["Rehome-Version"] = self.version
            return response
        if method != "POST":
            return Response(b"", 405, {"Allow": "GET, POST"})
        if self._secret and not is_signed(self._secret, headers, body):
            log.warning("a request is not signed rightly: does Rehome have the same secret?")
            return Response.text("the signature is missing or wrong", 401)
        try:
            return Step.read(json.loads(body))
        except (ValueError, KeyError, TypeError, RecursionError) as error:
            return self._sign(headers, Response.text(f"this is no step: {error!r}", 400))

    def _handler(self, event: Happened) -> Handler[State, Any]:
        name = getattr(event, "leg", None) or getattr(event, "name", None)
        general = self._handlers.get((event.type, None), _unhandled)
        return self._handlers.get((event.type, name), general)

    def _call(self, step: Step) -> Call[State]:
        state: Any = {} if step.state is None else step.state
        if self._fields is not None:
            state = self._state(**{name: state[name] for name in state.keys() & self._fields})
        return Call(step, state)

    def _outcome(self, step: Step, call: Call[State]) -> Response:
        state: object = call.state
        if self._fields is not None:
            if strays := getattr(state, "__dict__", {}).keys() - self._fields:
                raise AttributeError(f"{self._state.__name__} has no field {min(strays)!r}")
            state = (step.state or {}) | {name: getattr(state, name) for name in self._fields}
        return Response.json(Outcome(version=self.version, state=state, actions=call.actions))

    def _sign(self, headers: dict[str, str], response: Response) -> Response:
        response.headers["Rehome-Version"] = self.version
        if self._secret:
            key = headers.get("idempotency-key", "")
            response.headers["Rehome-Signature"] = sign(
                self._secret, "response", key, response.body
            )
        return response


def _fields_of(state: type[Any]) -> list[str]:
    try:
        names = [field.name for field in dataclasses.fields(state)]
        default = state()
        values = {name: getattr(default, name) for name in names}
        state(**json.loads(json.dumps(values)))
    except TypeError as error:
        problem = "the state must be a dataclass whose fields all have values of JSON as defaults"
        raise TypeError(f"{problem}: {error}") from None
    return names


def _unhandled(call: Call[Any], event: Happened) -> None:
    # Rehome leaves a refusal to an application that hears it, so it must not pass in silence here.
    if isinstance(event, RefusedEvent) and event.refused.kind != "too_late":
        raise RuntimeError(f"{event.action['type']} was refused: {event.refused.reason}")


def _failure(step: Step, error: Exception) -> Response:
    if isinstance(error, TryAgain):
        return Response.text(str(error), 503)
    log.error("the handler of %s failed in call %s", step.event.type, step.call, exc_info=error)
    return Response.text(f"{type(error).__name__}: {error}", 422)


async def _finish(result: object) -> None:
    if inspect.isawaitable(result):
        await result


_loops: dict[int, asyncio.AbstractEventLoop] = {}
_loops_lock = threading.Lock()


def _background_loop() -> asyncio.AbstractEventLoop:
    """One loop for each process, so that async handlers can share connections and locks."""
    with _loops_lock:
        if os.getpid() not in _loops:
            loop = _loops[os.getpid()] = asyncio.new_event_loop()
            threading.Thread(target=loop.run_forever, name="rehome", daemon=True).start()
        return _loops[os.getpid()]
