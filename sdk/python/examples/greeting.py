from rehome import CALLER, Application, Begin, Call, Collected

app = Application()


@app.on(Begin)
def begin(call: Call, event: Begin) -> None:
    call.state = {"who": event.request.caller.user}  # Rehome keeps it.
    call.play(CALLER, "say:Hello. Please press a key.")
    call.collect(CALLER, within=120)


@app.on(Collected)  # Change this in mid-call, or kill the program: the call goes on.
def collected(call: Call, event: Collected) -> None:
    call.play(CALLER, f"say:You pressed {event.digits}. Goodbye, {call.state['who']}.")
    call.end()


app.serve()
