"""Signatures, and three ways to serve a function over HTTP: WSGI, ASGI and a server of our own."""

import contextlib
import hmac
import json
import socket
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer
from typing import Any, Literal, NamedTuple

BODY_BYTES_MAX = 1024 * 1024


class Response(NamedTuple):
    """An HTTP response, in the order in which Flask and Starlette take its parts."""

    body: bytes
    status: int
    headers: dict[str, str]

    @classmethod
    def json(cls, value: object, status: int = 200) -> "Response":
        text = json.dumps(value, allow_nan=False, ensure_ascii=False, separators=(",", ":"))
        return cls(text.encode(), status, {"Content-Type": "application/json"})

    @classmethod
    def text(cls, text: str, status: int) -> "Response":
        body = text.encode(errors="replace")
        return cls(body, status, {"Content-Type": "text/plain; charset=utf-8"})


Handle = Callable[[str, Mapping[str, str], bytes], Response]


def sign(secret: str, what: Literal["request", "response"], key: str, body: bytes) -> str:
    """The value of the header Rehome-Signature; `key` is the request's Idempotency-Key."""
    signed = f"{what}.{key}.".encode(errors="replace") + body
    return "sha256=" + hmac.digest(secret.strip().encode(), signed, "sha256").hex()


def is_signed(secret: str, headers: Mapping[str, str], body: bytes) -> bool:
    """Whether a request, to an application or to a service, was signed with this secret."""
    headers = {name.lower(): value for name, value in headers.items()}
    given = headers.get("rehome-signature", "")
    right = sign(secret, "request", headers.get("idempotency-key", ""), body)
    return given.isascii() and hmac.compare_digest(given, right)


def _too_large() -> Response:
    return Response.text(f"a body has at most {BODY_BYTES_MAX} bytes", 413)


def _read_body(headers: Mapping[str, str], read: Callable[[int], bytes]) -> bytes | Response:
    length = headers.get("content-length") or "0"
    if "transfer-encoding" in headers or not length.isdecimal():
        return Response.text("a body needs a Content-Length", 411)
    if len(length) > 20 or int(length) > BODY_BYTES_MAX:
        return _too_large()
    body = read(int(length))
    return body if len(body) == int(length) else Response.text("the body is incomplete", 408)


@dataclass(frozen=True)
class Wsgi:
    """A WSGI application that answers at every path."""

    handle: Handle

    def __call__(self, environ: dict[str, Any], start: Callable[..., object]) -> list[bytes]:
        headers = {
            name.removeprefix("HTTP_").replace("_", "-").lower(): value
            for name, value in environ.items()
            if name.startswith(("HTTP_", "CONTENT_"))
        }
        method, body = environ["REQUEST_METHOD"], _read_body(headers, environ["wsgi.input"].read)
        response = body if isinstance(body, Response) else self.handle(method, headers, body)
        start(f"{response.status} {HTTPStatus(response.status).phrase}", _lines(response))
        return [response.body]


@dataclass(frozen=True)
class Asgi:
    """An ASGI application that answers at every path."""

    handle: Callable[[str, Mapping[str, str], bytes], Awaitable[Response]]

    async def __call__(
        self,
        scope: Mapping[str, Any],
        receive: Callable[[], Awaitable[Mapping[str, Any]]],
        send: Callable[[Any], Awaitable[None]],
    ) -> None:
        if scope["type"] != "http":
            return
        body, more = bytearray(), True
        while more and len(body) <= BODY_BYTES_MAX:
            message = await receive()
            if message["type"] == "http.disconnect":
                return
            body += message.get("body", b"")
            more = message.get("more_body", False)
        if len(body) > BODY_BYTES_MAX:
            response = _too_large()
        else:
            headers = {
                name.decode("latin-1"): value.decode("latin-1") for name, value in scope["headers"]
            }
            response = await self.handle(scope["method"], headers, bytes(body))
        lines = [(name.lower().encode(), value.encode()) for name, value in _lines(response)]
        await send({"type": "http.response.start", "status": response.status, "headers": lines})
        await send({"type": "http.response.body", "body": response.body})


def _lines(response: Response) -> list[tuple[str, str]]:
    return [*response.headers.items(), ("Content-Length", str(len(response.body)))]


class Server(ThreadingTCPServer):
    """Serves a function of method, headers (in lower case) and body, at every path.

    It keeps connections open, with a thread for each, so it is for networks that you trust.
    """

    allow_reuse_address = True
    daemon_threads = True
    # After a restart, all the calls that have waited come at once.
    request_queue_size = 1024

    def __init__(self, handle: Handle, port: int, host: str = "127.0.0.1") -> None:
        self.address_family = socket.AF_INET6 if ":" in host else socket.AF_INET
        super().__init__((host, port), _Connection)
        self.handle = handle
        self.url = f"http://{f'[{host}]' if ':' in host else host}:{self.server_address[1]}/"


class _Connection(BaseHTTPRequestHandler):
    server: Server
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    # Longer than Rehome keeps an idle connection, so that no request meets one that is closing.
    timeout = 120

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):
            super().handle()

    def do_POST(self) -> None:
        headers = {name.lower(): value for name, value in self.headers.items()}
        body = _read_body(headers, self.rfile.read)
        if isinstance(body, Response):
            response = body
            response.headers["Connection"] = "close"
        else:
            response = self.server.handle(self.command, headers, body)
        self.send_response_only(response.status)
        for name, value in _lines(response):
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(response.body)

    do_GET = do_POST

    def log_message(self, format: str, *args: object) -> None:
        """Idle connections that time out are not worth a line."""
