"""Dial 603 for a recorded call with bob. Post {} to the call, and the caller enters a card."""

import os

from rehome import CALLER, Application, Begin, Call, Collected, Recorded, SoundFailed, Told

DOMAIN = os.environ["SIP_DOMAIN"]
app = Application()


@app.on(Begin)
def begin(call: Call, event: Begin) -> None:
    if event.request.callee != "603":
        call.pass_on()
        return
    call.play(CALLER, "say:This call is recorded.")
    call.record(CALLER, f"calls/{call.id}.wav", at_most=3600, both=True)
    call.retarget(f"sip:bob@{DOMAIN}")
    call.next()


@app.on(Told)  # With `?wait`, the POST is answered when the pause holds.
def take_card(call: Call, event: Told) -> None:
    call.pause(CALLER)
    call.collect(CALLER, digits=19, within=30, hide=True)
    call.respond({"paused": True})


@app.on(Collected)
def collected(call: Call, event: Collected) -> None:
    call.state = {"card_ends_with": event.digits[-4:]}
    call.resume(CALLER)


@app.on(SoundFailed)
def failed(call: Call, event: SoundFailed) -> None:
    if event.verb == "collect":  # The rest of the card would not be hidden.
        call.end()


@app.on(Recorded)
def recorded(call: Call, event: Recorded) -> None:
    print(f"{event.key} has {event.length_ms} ms: {event.reason}")


app.serve()
