from rehome import Application, Begin, Call, Ended

app = Application()


@app.on(Begin)
def begin(call: Call, event: Begin) -> None:
    call.header("next", "Subject", "Hello from my application")
    call.state = {"who": event.request.caller.user, "since": call.now}  # Rehome keeps it.


@app.on(Ended, "caller")  # Restart this program in mid-call: it still knows.
def ended(call: Call, event: Ended) -> None:
    print(f"{call.state['who']} called for {call.now - call.state['since']:.0f} s")


app.serve()
