"""A bot for Twilio's Media Streams on the standard library. It sends 100 s of audio at once."""

import base64
import hashlib
import json
import socketserver

from bot_manners import HERTZ, PORT, hand_over, hear, hum


def ulaw(sample: int) -> int:
    size = abs(sample) + 132
    power = size.bit_length() - 8
    return 0xFF ^ ((sample < 0) << 7 | power << 4 | size >> (power + 3) & 15)


class Bot(socketserver.StreamRequestHandler):
    def send(self, **message: object) -> None:
        text = json.dumps(message).encode().ljust(126)
        self.wfile.write(b"\x81\x7e" + len(text).to_bytes(2, "big") + text)

    def say(self, hertz: int) -> None:
        payload = base64.b64encode(bytes(map(ulaw, hum(hertz)))).decode()
        for _ in range(100):
            self.send(event="media", media={"payload": payload})

    def handle(self) -> None:
        while (line := self.rfile.readline()).strip():
            if line.lower().startswith(b"sec-websocket-key"):
                proof = hashlib.sha1(line.split()[1] + b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11")
                self.wfile.write(
                    b"HTTP/1.1 101 OK\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                    b"Sec-WebSocket-Accept: %s\r\n\r\n" % base64.b64encode(proof.digest())
                )
        while head := self.rfile.read(2):
            size = head[1] & 127
            size = size if size < 126 else int.from_bytes(self.rfile.read(2), "big")
            mask = self.rfile.read(4)
            text = bytes(byte ^ mask[at % 4] for at, byte in enumerate(self.rfile.read(size)))
            match json.loads(text) if head[0] == 0x81 else None:
                case {"start": {"callSid": call, "customParameters": about}}:
                    print(f"{about['from_number']} begins, resumed {about['resumed']}")
                    self.say(HERTZ)
                case {"media": {"payload": payload}}:
                    hear([byte > 127 for byte in base64.b64decode(payload)])
                case {"dtmf": {"digit": "1"}}:
                    self.send(event="clear")
                    self.say(HERTZ + 200)
                case {"dtmf": {"digit": "0"}}:
                    hand_over(call)


socketserver.ThreadingTCPServer(("127.0.0.1", PORT), Bot).serve_forever()
