"""An application that came from Twilio: `signed_bot.py PROGRAM FOLDER`.

Its bot checks each handshake with Twilio's own library. It also dials a plain number, speaks
without a speech server, and fetches its recording.
"""

import asyncio
import contextlib
import json
import sys
import threading
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[6] / "target/tools/twilio"))

from office import CARRIER, MENU, PHONE, Office
from rehome import CALLER, Application, Begin, Call, Client, NotTaken, Recorded, SoundFailed
from stream import until
from twilio.request_validator import RequestValidator
from websockets.asyncio.server import ServerConnection, serve
from websockets.exceptions import ConnectionClosedOK
from websockets.http11 import Request, Response

AUTH_TOKEN = "the-auth-token-of-the-bot"
SECTION = """
[application.agent]
url = "http://127.0.0.1:8000/"
numbers = ["600", "+44 20 7946 0000"]
token = "of-the-agent"
within_ms = 20000
"""
app = Application()
verdicts: list[bool] = []
recordings: list[str] = []
failures: list[str] = []


@app.on(Begin)
def begin(call: Call, event: Begin) -> None:
    call.record(CALLER, f"applications/agent/{call.id}.wav")
    call.copy(
        CALLER,
        "ws://127.0.0.1:1/",
        fallback=["ws://127.0.0.1:8001/media?desk=7"],
        speak=True,
        format="twilio",
        secret=AUTH_TOKEN if event.request.callee == "600" else "another",
        headers={"X-Desk": "7"},
    )


@app.on(SoundFailed)
def without_bot(call: Call, event: SoundFailed) -> None:
    failures.append(event.verb)
    call.play(CALLER, "say:Moment", language="de")
    call.dial("person", "+49 40 200000")
    call.link(CALLER, "person")


@app.on(Recorded)
def recorded(call: Call, event: Recorded) -> None:
    recordings.append(event.key)


def check(connection: ServerConnection, request: Request) -> Response | None:
    url = f"ws://{request.headers['Host']}{request.path}"
    signature = request.headers["X-Twilio-Signature"]
    assert request.headers["X-Desk"] == "7"
    verdicts.append(RequestValidator(AUTH_TOKEN).validate(url, {}, signature))
    return None if verdicts[-1] else connection.respond(403, "")


async def echo(connection: ServerConnection) -> None:
    with contextlib.suppress(ConnectionClosedOK):
        async for message in connection:
            if json.loads(message)["event"] == "media":
                await connection.send(message)


def status_of(client: Client, key: str) -> int | None:
    try:
        assert client.recording(key).startswith(b"RIFF")
    except NotTaken as refusal:
        return refusal.status
    return 200


async def play(office: Office) -> None:
    await office.start()
    # The application's server does not run yet.
    call = await office.dial("100")
    await call.stream.hears(MENU)
    await call.hang_up()

    threading.Thread(target=app.serve, args=[8000], daemon=True).start()
    await serve(echo, "127.0.0.1", 8001, process_request=check)
    call = await office.dial("600")
    await call.stream.hears(PHONE)
    await call.hang_up()
    await until(lambda: "the recording", lambda: bool(recordings))
    for token, status in [("of-the-agent", 200), ("another", 401)]:
        client = Client("http://127.0.0.1:8080", "agent", token=token)
        assert status_of(client, recordings[0]) == status

    office.expect(CARRIER)
    call = await office.dial("00442079460000")
    await call.stream.hears(CARRIER)
    assert verdicts == [True, False], verdicts
    assert set(failures) == {"copy"}, failures
    print("the right signature is accepted, and another one is refused")


async def main() -> None:
    office = Office(sys.argv[1], Path(sys.argv[2]), SECTION)
    try:
        await play(office)
    finally:
        office.kill(*office.processes)


asyncio.run(main())
