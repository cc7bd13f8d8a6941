"""Asks an LDAP directory whose number is called, and a SOAP service whether the caller may call.

docs/operating/ldap.md and docs/operating/services.md have the sections of the two services.

[application.look-up]
url = "http://127.0.0.1:8000/"
events = ["begin", "replied"]
"""

from rehome import CALLER, Application, Begin, Call, Replied

app = Application(version="1")


@app.on(Begin)
def begin(call: Call, event: Begin) -> None:
    # This is the name that the caller claims, unless it has logged in or comes from a peer.
    call.state = {"caller": event.request.caller.user}
    call.ask("person", "directory", {"number": event.request.callee}, within=10)


@app.on(Replied, "person")
def found(call: Call, event: Replied) -> None:
    if CALLER not in call.legs:
        return
    if event.error:
        call.answer(CALLER, 503)
    elif not event.body:
        call.answer(CALLER, 404)
    else:
        call.state["callee"] = event.body[0]["cn"][0]
        call.ask("permission", "crm", call.state, within=10)


@app.on(Replied, "permission")
def decided(call: Call, event: Replied) -> None:
    if CALLER not in call.legs:
        return
    if event.error:  # A SOAP fault is an error with a `reason`.
        call.answer(CALLER, 503)
    elif event.body["mayCallResponse"]["mayCallResult"] == "true":
        call.pass_on()
    else:
        call.answer(CALLER, 603)


if __name__ == "__main__":
    app.serve()
