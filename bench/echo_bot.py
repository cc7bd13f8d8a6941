"""For `cargo xtask bench streams`: an application, and at the same port its bot, which echoes."""

import asyncio
import base64
import hashlib
import json
import sys

PORT = int(sys.argv[1])
COPY = {
    "type": "copy",
    "leg": "caller",
    "to": f"ws://127.0.0.1:{PORT}/",
    "speak": True,
    "format": "twilio",
}


async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    while True:
        lines = (await reader.readuntil(b"\r\n\r\n")).splitlines()[1:-1]
        headers = {name.lower(): value for name, value in (it.split(b": ", 1) for it in lines)}
        if key := headers.get(b"sec-websocket-key"):
            break
        step = await reader.readexactly(int(headers.get(b"content-length", 0)))
        body = json.dumps({"actions": [COPY] if b"sip:bot@" in step else []}).encode()
        writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))
    proof = base64.b64encode(hashlib.sha1(key + b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11").digest())
    writer.write(b"HTTP/1.1 101 OK\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n")
    writer.write(b"Sec-WebSocket-Accept: %s\r\n\r\n" % proof)
    while True:
        size = (await reader.readexactly(2))[1] & 127
        size = size if size < 126 else int.from_bytes(await reader.readexactly(2))
        frame = await reader.readexactly(4 + size)
        text = (int.from_bytes(frame[4:]) ^ int.from_bytes((frame[:4] * size)[:size])).to_bytes(
            size
        )
        if b'"payload"' in text:
            writer.write(b"\x81\x7e" + size.to_bytes(2) + text)


async def main() -> None:
    await (await asyncio.start_server(serve, "127.0.0.1", PORT)).serve_forever()


asyncio.run(main())
