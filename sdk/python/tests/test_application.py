"""Handlers, state, signatures, and the ways to serve an application."""

import asyncio
import contextlib
import json
import threading
import unittest
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from http.client import HTTPConnection
from pathlib import Path
from socketserver import TCPServer
from typing import Any, get_args
from wsgiref.simple_server import make_server
from wsgiref.validate import validator

import rehome
from rehome import (
    Application,
    Begin,
    Call,
    Client,
    NotTaken,
    Replied,
    Response,
    Server,
    Timer,
    TryAgain,
    protocol,
    sign,
)

SDK = Path(__file__).parents[2]
TIMER = {"type": "timer", "name": "t"}


def step(event: object = TIMER, state: object = None) -> bytes:
    common = {"application": "a", "version": "", "call": "c", "now_ms": 1500, "legs": {}}
    return json.dumps(common | {"state": state, "event": event, "of_a_later_release": 1}).encode()


def outcome(app: Application[Any], event: object = TIMER, state: object = None) -> Any:
    response = app.handle("POST", {}, step(event, state))
    assert response.status == 200, response
    return json.loads(response.body)


@contextlib.contextmanager
def serving(server: TCPServer) -> Iterator[HTTPConnection]:
    threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
    connection = HTTPConnection("127.0.0.1", server.server_address[1], timeout=30)
    with server, contextlib.closing(connection):
        yield connection
        server.shutdown()


@dataclass
class Visits:
    count: int = 0
    times: list[float] = field(default_factory=list)


def counting(secret: str | None = None) -> Application[Visits]:
    app = Application(Visits, version="2", secret=secret)

    @app.on(Timer)
    async def count(call: Call[Visits], event: Timer) -> None:
        await asyncio.sleep(0)
        call.state.count += 1
        call.state.times.append(call.now)

    return app


class Handlers(unittest.TestCase):
    def test_an_http_request_is_answered(self) -> None:
        app: Application[Any] = Application()

        @app.on(rehome.Web)
        def web(call: Call, event: rehome.Web) -> None:
            call.respond_http(event.request.query["q"], status=303, headers={"Location": "a"})

        texts = dict.fromkeys(["method", "path", "body", "session", "source"], "")
        event = {"type": "web", "request": {**texts, "query": {"q": "x"}, "headers": []}}
        body = {"status": 303, "content_type": "text/plain", "headers": [["Location", "a"]]}
        self.assertEqual(outcome(app, event)["actions"][0]["body"], body | {"text": "x"})

    def test_every_action_is_written_as_rehome_reads_it(self) -> None:
        app = Application()

        @app.on(Timer)
        def everything(call: Call, event: Timer) -> None:
            call.next()
            call.pass_on()
            call.hold()
            call.proxy("sip:a@x", {"uri": "sip:b@x", "via": "carrier"}, stay=True)
            call.retarget("sip:c@x")
            call.dial("a", "sip:a@x", ring=1.5)
            call.link("caller", "a")
            call.unlink("a")
            call.answer("caller", 302, headers=[("Contact", "<sip:a@x>"), ("Contact", "<sip:b@x>")])
            call.drop_leg("a")
            call.send("a", "MESSAGE", headers={"Content-Type": "text/plain"}, text="Grüße")
            call.header("a", "Subject", None)
            call.timer("t", -1)
            call.cancel_timer("t")
            call.steady(False)
            call.ask("q", "billing", {"n": 1})
            call.tell("n", "billing", None)
            call.status_to("board")
            call.respond([1])
            call.remember(60)
            call.charge_to("alice")
            call.note_route("menu", "main", outcome="key 2", waited=0)
            call.note_message("sip:b@x", "1.wav", caller="sip:a@x", duration=1.5)
            call.end()
            call.relay("always")
            call.play("caller", "say:Hallo", repeat=True, voice="ann", language="de")
            call.collect("caller", 4, hide=True)
            call.record("caller", "box/1.wav", at_most=1.5, both=True)
            call.pause("caller")
            call.resume("caller")
            call.copy(
                "caller",
                "wss://speech.example/",
                speak=True,
                format="twilio",
                fallback="ws://b/",
                parameters={"a": "1"},
                headers={"X-Key": "k"},
                secret="s",
                patience=9,
            )
            call.join("caller", "sales", muted=True, whisper="desk")
            call.stop("caller", "record")
            call.watch("box-7")
            call.take_publication("bob@x")
            call.publish("text/plain", "new")
            call.terminate("rejected")
            call.report(180)
            call.subscribe("s", "sip:a@x", "presence")

        self.assertEqual(outcome(app)["actions"], json.loads((SDK / "actions.json").read_bytes()))

    def test_every_event_is_exported(self) -> None:
        events = {event.__name__ for event in get_args(protocol.Happened)}
        self.assertEqual(events - set(rehome.__all__), {"Newer"})

    def test_events_are_objects(self) -> None:
        app = Application()
        app.on(Begin)(lambda call, event: call.state.update(it=event.request.header("SUBJECT")))
        app.on(Replied)(lambda call, event: call.state.update(it=repr(event.error)))
        caller = {"user": "a", "uri": "sip:a@x", "proven": False}
        request = {
            "method": "INVITE",
            "uri": "sip:b@x",
            "callee": "b",
            "caller": caller,
            "headers": [["Subject", "1"], ["Subject", "2"]],
            "body": "",
        }
        self.assertEqual(outcome(app, {"type": "begin", "request": request})["state"], {"it": "1"})
        for error, seen in [
            (None, "None"),
            ({"type": "rejected", "reason": "no"}, "Rejected(reason='no')"),
            ({"type": "later"}, "Newer(type='later')"),
        ]:
            replied = {"type": "replied", "name": "q", "body": None, "error": error}
            self.assertEqual(outcome(app, replied)["state"], {"it": seen})

    def test_events_of_sound_reach_the_handler_of_their_leg(self) -> None:
        app = Application()
        app.on(rehome.Collected, "a")(lambda call, event: call.state.update(it=event.digits))
        app.on(rehome.Recorded, "a")(lambda call, event: call.state.update(it=event.length_ms))
        app.on(rehome.SoundFailed, "a")(lambda call, event: call.state.update(it=event.verb))
        for event, seen in [
            ({"type": "collected", "leg": "a", "digits": "007"}, "007"),
            ({"type": "recorded", "leg": "a", "key": "k", "length_ms": 1200}, 1200),
            ({"type": "sound_failed", "leg": "a", "verb": "play", "reason": "no file"}, "play"),
            ({"type": "collected", "leg": "b", "digits": "1"}, None),
        ]:
            self.assertEqual(outcome(app, event, {"it": None})["state"], {"it": seen})

    def test_a_handler_with_a_name_goes_before_the_one_without(self) -> None:
        app = Application()
        app.on(Timer)(lambda call, event: call.hold())
        app.on(Timer, "t")(lambda call, event: call.end())
        self.assertEqual(outcome(app)["actions"], [{"type": "end"}])
        self.assertEqual(outcome(app, TIMER | {"name": "u"})["actions"], [{"type": "hold"}])
        self.assertEqual(outcome(app, {"type": "of_a_later_release"})["actions"], [])

    def test_new_fields_get_defaults_and_unknown_ones_are_kept(self) -> None:
        app = counting()
        self.assertEqual(outcome(app)["state"], {"count": 1, "times": [1.5]})
        state = outcome(app, state={"count": 4, "newer": True})["state"]
        self.assertEqual(state, {"count": 5, "times": [1.5], "newer": True})

    def test_mistakes_are_named_at_the_start(self) -> None:
        self.assertRaisesRegex(TypeError, "defaults", Application, Timer)
        self.assertRaisesRegex(ValueError, "empty", Application, secret=" ")
        self.assertRaisesRegex(ValueError, "header", Application, version="1\r\n2")
        self.assertRaisesRegex(TypeError, "no event", Application().on, "begin")
        self.assertRaisesRegex(ValueError, "no leg", Application().on, Begin, "caller")
        self.assertRaisesRegex(ValueError, "already", counting().on(Timer), print)

    def test_no_mistake_in_a_call_is_silent(self) -> None:
        app = Application(Visits)
        app.on(Timer, "raises")(lambda call, event: call.state.times.remove(1))
        app.on(Timer, "no JSON")(lambda call, event: call.state.times.append(float("nan")))
        app.on(Timer, "misspelt")(lambda call, event: setattr(call.state, "cuont", 1))
        refused = {"type": "refused", "action": {"type": "end"}}
        events: list[object] = [TIMER | {"name": it} for it in ("raises", "no JSON", "misspelt")]
        for event in [*events, refused | {"refused": {"kind": "invalid", "reason": ""}}]:
            with self.subTest(event), self.assertLogs("rehome"):
                self.assertEqual(app.handle("POST", {}, step(event)).status, 422)
        late = refused | {"refused": {"kind": "too_late", "reason": ""}}
        self.assertEqual(outcome(app, late)["actions"], [])

    def test_a_handler_can_have_its_event_again(self) -> None:
        app = Application()

        @app.on(Timer)
        def busy(call: Call, event: Timer) -> None:
            raise TryAgain

        self.assertEqual(asyncio.run(app.handle_async("POST", {}, step())).status, 503)

    def test_what_is_no_step_is_refused(self) -> None:
        for body in (b"", b"[]", b"{}", b"\xff", b"[" * 100_000, step(None)):
            self.assertEqual(counting().handle("POST", {}, body).status, 400)


class Http(unittest.TestCase):
    def setUp(self) -> None:
        self.app = counting("secret\n")
        signature = sign("secret", "request", "key", step())
        self.headers = {"Idempotency-Key": "key", "Rehome-Signature": signature}

    def check_answer(self, body: bytes, signature: str | None) -> None:
        self.assertEqual(json.loads(body)["state"]["count"], 1)
        self.assertEqual(signature, sign("secret", "response", "key", body))

    def check_served(self, connection: HTTPConnection) -> None:
        connection.request("POST", "/", step(), self.headers)
        response = connection.getresponse()
        self.check_answer(response.read(), response.getheader("Rehome-Signature"))

    def test_the_signature_is_that_of_openssl(self) -> None:
        digest = "1951a962684aef66d9c064c6cb916c311b02f077f8e3eab5d3dce9083ea6d74e"
        self.assertEqual(sign("secret", "request", "key", b"{}"), f"sha256={digest}")

    def test_a_stranger_gets_the_version_and_no_signature(self) -> None:
        for headers, body in [
            ({}, step()),
            (self.headers, step(state={})),
            (self.headers | {"Idempotency-Key": "other"}, step()),
            (self.headers | {"Rehome-Signature": "ü"}, step()),
        ]:
            with self.assertLogs("rehome"):
                response = self.app.handle("POST", headers, body)
            self.assertEqual(response.status, 401)
            self.assertNotIn("Rehome-Signature", response.headers)
        response = self.app.handle("GET", {}, b"")
        self.assertEqual(json.loads(response.body), {"version": "2", "events": ["timer"]})
        self.assertEqual(response.headers["Rehome-Version"], "2")
        self.assertNotIn("Rehome-Signature", response.headers)

    def test_the_server_keeps_connections_and_bounds_bodies(self) -> None:
        with serving(Server(self.app.handle, 0)) as connection:
            connection.connect()
            first = connection.sock
            self.check_served(connection)
            self.check_served(connection)
            self.assertIs(connection.sock, first)
            for length, status in [("2000000", 413), ("9" * 5000, 413), ("-1", 411)]:
                connection.request("POST", "/", headers={"Content-Length": length})
                with connection.getresponse() as response:
                    self.assertEqual(response.status, status)

    def test_wsgi(self) -> None:
        with serving(make_server("127.0.0.1", 0, validator(self.app.wsgi))) as connection:
            self.check_served(connection)

    def test_asgi(self) -> None:
        parts: asyncio.Queue[Any] = asyncio.Queue()
        sent: asyncio.Queue[Any] = asyncio.Queue()
        parts.put_nowait({"type": "http.request", "body": step()[:9], "more_body": True})
        parts.put_nowait({"type": "http.request", "body": step()[9:]})
        headers = [(name.encode(), value.encode()) for name, value in self.headers.items()]
        asyncio.run(
            self.app.asgi(
                {"type": "http", "method": "POST", "headers": headers}, parts.get, sent.put
            )
        )
        signature = dict(sent.get_nowait()["headers"])[b"rehome-signature"]
        self.check_answer(sent.get_nowait()["body"], signature.decode())

    def test_the_client_repeats_under_one_key_but_not_after_a_refusal(self) -> None:
        statuses, keys = [503, 429, 202, 404], []

        def admin(method: str, headers: Mapping[str, str], body: bytes) -> Response:
            keys.append(headers["idempotency-key"])
            return Response.json(
                {"call": "c", "repeated": True}, statuses.pop(0) if statuses else 503
            )

        with serving(server := Server(admin, 0)):
            client = Client([server.url, server.url], "click")
            self.assertEqual(client.tell("a b/c", {}, within=60), rehome.Taken("c", True))
            self.assertEqual(keys, [keys[0]] * 3)
            for within, status in [(60, 404), (0.1, None)]:
                with self.assertRaises(NotTaken) as raised:
                    client.tell("key", {}, within=within)
                self.assertEqual(raised.exception.status, status)
