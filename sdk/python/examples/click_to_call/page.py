"""The web server of the page. The token and the phones' addresses stay here.

It has no login, so it serves this machine alone. In a product, this is your own web application.
"""

import json
import threading
import uuid
from collections.abc import Mapping
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from rehome import Client, NotTaken, Response

CALLS_MAX = 1000


class Page(ThreadingHTTPServer):
    def __init__(self, port: int, phones: Mapping[str, str], rehome: Client) -> None:
        super().__init__(("127.0.0.1", port), Browser)
        self.phones, self.rehome = phones, rehome
        self.news: dict[str, dict[str, object]] = {}
        self.lock = threading.Lock()

    def hear(self, method: str, headers: Mapping[str, str], body: bytes) -> Response:
        """The service `page`. News may come twice and in any order, so they are kept by name."""
        with self.lock:
            news = self.news.setdefault(headers["rehome-call"], {})
            news[headers["rehome-question"]] = json.loads(body)
            if len(self.news) > CALLS_MAX:
                del self.news[next(iter(self.news))]
        return Response.json(None)

    def answer(self, method: str, path: str, body: bytes) -> Response:
        match method, path.split("/")[1:]:
            case "GET", [""]:
                html = Path(__file__).with_name("index.html").read_bytes()
                return Response(html, 200, {"Content-Type": "text/html", "X-Frame-Options": "DENY"})
            case "GET", ["phones"]:
                return Response.json(list(self.phones))
            case "POST", ["calls"]:
                names = json.loads(body)
                order = {leg: self.phones[names[leg]] for leg in ("a", "b")}
                return Response.json(self.rehome.tell(uuid.uuid4().hex, order).call)
            case "GET", ["calls", call]:
                with self.lock:
                    return Response.json(self.news.get(call, {}))
            case "DELETE", ["calls", call]:
                return Response.json(self.rehome.tell(call, {"hang_up": True}).call)
        return Response.text("There is no such page.", 404)


class Browser(BaseHTTPRequestHandler):
    server: Page

    def response(self) -> Response:
        # Other web sites that are open in the same browser must not be able to place calls.
        host = self.headers.get("Host", "")
        is_local = host.partition(":")[0] in ("127.0.0.1", "localhost")
        if not is_local or self.headers.get("Origin") not in (None, f"http://{host}"):
            return Response.text("Only the page itself may ask this.", 403)
        try:
            length = min(max(int(self.headers.get("Content-Length", 0)), 0), 4096)
            return self.server.answer(self.command, self.path, self.rfile.read(length))
        except (KeyError, TypeError, ValueError):
            return Response.text("Name two of the phones.", 400)
        except NotTaken as error:
            return Response.text(str(error), 502)

    def do_GET(self) -> None:
        body, status, headers = self.response()
        self.send_response_only(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_DELETE = do_GET
