"""A registrar with one contact for each address of record, and a proxy that stays.

Its section needs `methods = ["REGISTER", "INVITE"]` and `key = "to"`. It checks no password.
"""

from rehome import CALLER, CALLS, Application, Begin, Call, Ended, Replied

app = Application()


@app.on(Begin)
def begin(call: Call, event: Begin) -> None:
    request = event.request
    if request.method == "INVITE":
        call.ask("binding", CALLS, {"key": request.uri.removeprefix("sip:")})
        return
    if contact := request.header("Contact"):
        asked = contact.partition(";expires=")[2].partition(";")[0] or request.header("Expires")
        seconds = min(int(asked or 3600), 3600)
        uri = contact.rpartition("<")[2].partition(">")[0]
        call.state = {"uri": uri, "until": call.now + seconds} if seconds else {}
        call.remember(seconds)
    left = round(call.state.get("until", 0) - call.now)
    bound = {"Contact": f"<{call.state['uri']}>;expires={left}"} if call.state else {}
    call.answer(CALLER, 200, headers=bound)


@app.on(Replied)
def found(call: Call, event: Replied) -> None:
    if event.body and event.body["state"]:
        call.proxy(event.body["state"]["uri"], stay=True)
    else:
        call.answer(CALLER, 480)


@app.on(Ended, "next")
def ended(call: Call, event: Ended) -> None:
    print(f"the callee has gone: {event.reason}")


app.serve()
