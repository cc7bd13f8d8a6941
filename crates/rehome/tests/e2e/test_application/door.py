"""Asks for a pin, and lets whoever knows it into a conference."""

from rehome import CALLER, Application, Begin, Call, Collected

app = Application()


@app.on(Begin)
def ask(call: Call, event: Begin) -> None:
    call.play(CALLER, "pin.wav")
    call.collect(CALLER, 8)
    call.hold()


@app.on(Collected)
def check(call: Call, event: Collected) -> None:
    if event.digits == "0815":
        call.join(CALLER, "board")
    else:
        call.end()


app.serve()
