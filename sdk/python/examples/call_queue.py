"""Dial 601 to wait for bob. The line is the state under a key, so it needs no database."""

import os

from rehome import CALLER, CALLS, Application, Begin, Call, Ended, Failed, Timer, Told

DOMAIN = os.environ["SIP_DOMAIN"]
app = Application()


@app.on(Begin)
def begin(call: Call, event: Begin) -> None:
    if event.request.callee != "601":
        call.pass_on()
        return
    call.play(CALLER, "tone:500/400+0/600", repeat=True)
    call.tell("joins", CALLS, {"key": "line", "body": {"joins": call.id}})


@app.on(Ended, CALLER)
def ended(call: Call, event: Ended) -> None:
    call.tell("leaves", CALLS, {"key": "line", "body": {"leaves": call.id}})


@app.on(Told)
def told(call: Call, event: Told) -> None:
    if event.body == "your turn":
        call.timer("ring", 0)
        return
    before = call.state.get("line", [])
    line = [
        it for it in [*before, event.body.get("joins")] if it and it != event.body.get("leaves")
    ]
    if line and line[:1] != before[:1]:
        call.tell(line[0], CALLS, {"key": line[0], "body": "your turn"})
    call.state = {"line": line}
    call.remember(86400 if line else 0)


@app.on(Timer)
def ring(call: Call, event: Timer) -> None:
    call.dial("agent", f"sip:bob@{DOMAIN}")
    call.header("agent", "Reject-Contact", '*;actor="msg-taker"')  # Voicemail must not answer.
    call.link(CALLER, "agent")


@app.on(Failed)
def failed(call: Call, event: Failed) -> None:
    call.timer("ring", 3)


app.serve()
