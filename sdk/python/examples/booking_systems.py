"""Stands for the two systems of booking.py, and keeps their books in memory. Carol cannot pay."""

import json
from http.server import BaseHTTPRequestHandler, HTTPServer

books: dict[tuple[str, str], str] = {}


class System(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        asked = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        entry = self.path, asked["booking"]
        if asked["order"] == "reserve":
            # An order may come twice, and a `cancel` may overtake its `reserve`.
            is_declined = self.path == "/payments" and asked["guest"] == "carol"
            books.setdefault(entry, "declined" if is_declined else "held")
        else:
            books[entry] = {"confirm": "confirmed", "cancel": "cancelled"}[asked["order"]]
        print(*entry, books[entry], flush=True)
        self.send_response_only(200)
        self.end_headers()
        self.wfile.write(json.dumps({"held": books[entry] == "held"}).encode())


HTTPServer(("127.0.0.1", 9000), System).serve_forever()
