"""Dial 600 to talk with a bot. It hands over by posting {"person": "bob"} to its `callSid`."""

import os

from rehome import CALLER, Application, Begin, Call, SoundFailed, Told

BOT, *SPARES = os.environ["BOT_URLS"].split()
SECRET = os.environ.get("TWILIO_AUTH_TOKEN")
DOMAIN = os.environ["SIP_DOMAIN"]
# A caller can talk a bot into naming any number, so only these are dialled.
PERSONS = ("alice", "bob")
app = Application()


@app.on(Begin)
def begin(call: Call, event: Begin) -> None:
    if event.request.callee != "600":
        call.pass_on()
        return
    about = {"from_number": event.request.caller.user}
    call.copy(
        CALLER, BOT, speak=True, format="twilio", fallback=SPARES, parameters=about, secret=SECRET
    )


def hand_over(call: Call, person: str) -> None:
    if person in PERSONS and "person" not in call.legs:
        call.dial("person", f"sip:{person}@{DOMAIN}")
        call.link(CALLER, "person", keep=[CALLER])  # Afterwards the bot has the caller again.


@app.on(Told)
def told(call: Call, event: Told) -> None:
    hand_over(call, event.body["person"])


@app.on(SoundFailed)  # No bot is left.
def failed(call: Call, event: SoundFailed) -> None:
    hand_over(call, "bob")


app.serve()
