"""A speech server whose voice is a second of 700 Hz, and a receiver of status reports."""

import io
import wave
from array import array
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from bot_manners import HERTZ, PORT, hum


class Service(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        print(self.rfile.read(int(self.headers["Content-Length"])).decode())
        answer = io.BytesIO()
        if self.path == "/say":
            with wave.open(answer, "wb") as file:
                file.setparams((1, 2, 8000, 0, "NONE", ""))
                file.writeframes(array("h", hum(HERTZ)).tobytes())
        self.send_response(200)
        self.end_headers()
        self.wfile.write(answer.getvalue())


ThreadingHTTPServer(("127.0.0.1", PORT), Service).serve_forever()
