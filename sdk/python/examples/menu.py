from rehome import CALLER, Application, Begin, Call, Collected

KEYS = {"1": "alice", "2": "bob"}
app = Application()


@app.on(Begin)
def begin(call: Call, event: Begin) -> None:
    if event.request.callee == "500":
        call.state = {"tries": 1, "domain": event.request.uri.partition("@")[2]}
        call.play(CALLER, "tone:700/600")  # Or a file, such as "welcome.wav".
        call.collect(CALLER, digits=1, within=30)
    else:
        call.pass_on()


@app.on(Collected)  # Kill this program while the caller thinks, and start it again: it goes on.
def collected(call: Call, event: Collected) -> None:
    if event.digits in KEYS:
        call.retarget(f"sip:{KEYS[event.digits]}@{call.state['domain']}")
        call.next()
    elif call.state["tries"] < 3:
        call.state["tries"] += 1
        call.play(CALLER, "tone:300/600")
        call.collect(CALLER, digits=1, within=30)
    else:
        call.end()


app.serve()
