"""Calls somebody, up to three times. Post {"to": "bob", "text": "..."} under a key of your own."""

import os

from rehome import Answered, Application, Begin, Call, Collected, Failed, Timer, Told

DOMAIN = os.environ["SIP_DOMAIN"]
app = Application()
app.on(Begin)(lambda call, event: call.pass_on())


@app.on(Told)
def told(call: Call, event: Told) -> None:
    if not call.state:
        call.state = event.body | {"tries": 0, "confirmed": False}
        call.remember(86400)  # A GET of the key tells the result for a day.
        call.timer("call", 0)


@app.on(Timer)
def dial(call: Call, event: Timer) -> None:
    call.state["tries"] += 1
    to = f"sip:{call.state['to']}@{DOMAIN}"
    call.dial("callee", {"uri": to, "caller_id": f"sip:reminder@{DOMAIN}"})


@app.on(Failed)
def failed(call: Call, event: Failed) -> None:
    if call.state["tries"] < 3:
        call.timer("call", 300)


@app.on(Answered)
def answered(call: Call, event: Answered) -> None:
    call.play("callee", f"say:{call.state['text']} Press 1 to confirm.")
    call.collect("callee", within=20)


@app.on(Collected)
def collected(call: Call, event: Collected) -> None:
    call.state["confirmed"] = event.digits == "1"
    call.play("callee", "say:Goodbye.")
    call.end()


app.serve()
