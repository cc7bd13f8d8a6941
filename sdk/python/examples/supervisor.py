"""Any number leads to bob. He presses * for carol, who listens (1), coaches (2) or joins in (3)."""

import os

from rehome import CALLER, Answered, Application, Begin, Call, Collected, Ended, Failed, SoundFailed

DOMAIN = os.environ["SIP_DOMAIN"]
app = Application()


@app.on(Begin)
def begin(call: Call, event: Begin) -> None:
    call.play(CALLER, "say:A supervisor may listen to this call.")
    call.dial("agent", f"sip:bob@{DOMAIN}")
    call.link(CALLER, "agent")


def await_agents_key(call: Call, event: object) -> None:
    if "agent" in call.legs:
        call.collect("agent", within=3600, hide=True)


@app.on(Collected, "agent")
def call_supervisor(call: Call, event: Collected) -> None:
    if event.digits == "*":
        call.dial("supervisor", f"sip:carol@{DOMAIN}")
    else:
        await_agents_key(call, event)


@app.on(Answered, "supervisor")
def listen(call: Call, event: Answered) -> None:
    call.unlink(CALLER)
    call.join(CALLER, call.id)
    call.join("agent", call.id, whisper="agent")
    call.join("supervisor", call.id, muted=True)
    call.collect("supervisor", within=3600, hide=True)


@app.on(Collected, "supervisor")
def change_seat(call: Call, event: Collected) -> None:
    whisper = "agent" if event.digits == "2" else ""
    call.join("supervisor", call.id, muted=event.digits != "3", whisper=whisper)
    call.collect("supervisor", within=3600, hide=True)


@app.on(SoundFailed)
def without_mixer(call: Call, event: SoundFailed) -> None:
    if event.verb == "join" and "supervisor" in call.legs:
        call.drop_leg("supervisor")


@app.on(Ended)
def ended(call: Call, event: Ended) -> None:
    if CALLER not in call.legs or "agent" not in call.legs:
        call.end()
        return
    call.stop(CALLER, "join")
    call.stop("agent", "join")
    call.link(CALLER, "agent")
    await_agents_key(call, event)


app.on(Answered, "agent")(await_agents_key)
app.on(Failed, "supervisor")(await_agents_key)
app.serve()
