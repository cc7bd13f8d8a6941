"""Dial 602 for bob. He presses * to consult carol, and hangs up to connect her with the caller."""

import os

from rehome import CALLER, Answered, Application, Begin, Call, Collected, Ended, Failed

DOMAIN = os.environ["SIP_DOMAIN"]
app = Application()


@app.on(Begin)
def begin(call: Call, event: Begin) -> None:
    if event.request.callee != "602":
        call.pass_on()
        return
    call.dial("agent", f"sip:bob@{DOMAIN}")
    call.link(CALLER, "agent")


def listen(call: Call, event: object) -> None:
    call.collect("agent", within=3600, hide=True)


@app.on(Collected)
def consult(call: Call, event: Collected) -> None:
    if event.digits != "*":
        listen(call, event)
        return
    call.unlink(CALLER)
    call.play(CALLER, "tone:500/400+0/600", repeat=True)
    call.dial("expert", f"sip:carol@{DOMAIN}")
    call.link("agent", "expert", keep=["agent", "expert"])


def connect_those_left(call: Call, event: object) -> None:
    others = call.legs.keys() - {CALLER}
    if CALLER in call.legs and len(others) == 1:
        call.link(CALLER, *others)
        if "agent" in others:
            listen(call, event)


app.on(Answered, "agent")(listen)
app.on(Ended)(connect_those_left)
app.on(Failed)(connect_those_left)
app.serve()
