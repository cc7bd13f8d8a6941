"""Records both sides of a call to 600, which rings Bob, and takes a copy of each side.

The caller's copy comes by WebSocket and the callee's by RTP. It prints the tone of what it gets.
Its argument is the folder of the storage.
"""

import base64
import hashlib
import re
import socket
import struct
import sys
import threading
import wave
from collections import Counter

from rehome import Answered, Application, Begin, Call, Copying, Recorded, SoundFailed

# So many packets of a tone are no accident.
PACKETS = 25

app = Application()
websocket = socket.create_server(("127.0.0.1", 0))
rtp = socket.socket(type=socket.SOCK_DGRAM)
rtp.bind(("127.0.0.1", 0))


@app.on(Begin)
def begin(call: Call, event: Begin) -> None:
    if event.request.callee == "600":
        call.retarget(event.request.uri.replace("600", "bob", 1))
        call.next()
    else:
        call.pass_on()


@app.on(Answered, "next")
def answered(call: Call, event: Answered) -> None:
    for leg in ("caller", "next"):
        call.record(leg, f"{leg}.wav", at_most=600)
    call.copy("caller", f"ws://127.0.0.1:{websocket.getsockname()[1]}/?call={call.id}")
    call.copy("next", f"rtp://127.0.0.1:{rtp.getsockname()[1]}")


@app.on(Copying)
def copying(call: Call, event: Copying) -> None:
    say(f"{event.leg} is copied")


@app.on(Recorded)
def recorded(call: Call, event: Recorded) -> None:
    with wave.open(f"{sys.argv[1]}/{event.key}") as file:
        name_tones(event.key, map(signs_of, iter(lambda: file.readframes(160), b"")))


@app.on(SoundFailed)
def failed(call: Call, event: SoundFailed) -> None:
    say(str(event))


def say(line):
    sys.stdout.write(f"{line}\n")  # In one piece, because several threads write.


def signs_of(samples):
    return [sample < 0 for (sample,) in struct.iter_unpack("<h", samples)]


def name_tones(source, packets):
    """In a packet of 20 ms, a tone changes its sign twice for each 50 Hz."""
    seen = Counter()
    for signs in packets:
        hertz = 50 * ((sum(a != b for a, b in zip(signs, signs[1:])) + 1) // 2)
        seen[hertz] += 1
        if seen[hertz] == PACKETS:
            say(f"{source} has {hertz} Hz")


def from_rtp():
    while True:
        yield [byte < 128 for byte in rtp.recv(2048)[12:]]


def from_websocket():
    """As much of a server of RFC 6455 as one copy needs."""
    connection, _ = websocket.accept()
    stream = connection.makefile("rb")
    key = re.search(rb"(?i)websocket-key: (\S+)", b"".join(iter(stream.readline, b"\r\n")))[1]
    proof = hashlib.sha1(key + b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11").digest()
    connection.sendall(
        b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
        b"Sec-WebSocket-Accept: %s\r\n\r\n" % base64.b64encode(proof)
    )
    while True:
        kind, length = (byte & 127 for byte in stream.read(2))
        if length == 126:
            length = int.from_bytes(stream.read(2), "big")
        mask = stream.read(4)
        content = bytes(byte ^ mask[at % 4] for at, byte in enumerate(stream.read(length)))
        if kind == 8:
            return say(f"the WebSocket closes with {int.from_bytes(content, 'big')}")
        yield signs_of(content)


for way in (("RTP", from_rtp()), ("the WebSocket", from_websocket())):
    threading.Thread(target=name_tones, args=way, daemon=True).start()
app.serve()
