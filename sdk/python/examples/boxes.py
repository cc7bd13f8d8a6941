"""Set-top boxes: each subscribes to its own name, with `Event: update`.

The body of `POST /v1/applications/boxes/NAME` is the newest state, and all who watch are told.

[application.boxes]
url = "http://127.0.0.1:8000/"
methods = ["SUBSCRIBE"]
events = ["begin", "told"]
"""

import json

from rehome import CALLER, Application, Begin, Call, Told

app = Application()


@app.on(Begin)
def begin(call: Call, event: Begin) -> None:
    if event.request.callee == event.request.caller.user:
        call.watch(event.request.callee)
    else:
        call.answer(CALLER, 403, reason="Not Your Box")


@app.on(Told)
def told(call: Call, event: Told) -> None:
    call.publish("application/json", json.dumps(event.body))


app.serve()
