"""A mistake on purpose: it remembers its callers in a global variable, not in the state."""

from rehome import CALLER, Application, Begin, Ended

app = Application()
callers = {}


@app.on(Begin)
def begin(call, event):
    callers[call.id] = event.request.caller.user


@app.on(Ended, CALLER)
def ended(call, event):
    if call.id in callers:
        call.tell("charge", "billing", {"account": callers[call.id]})


app.serve()
