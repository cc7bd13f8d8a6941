"""Asks the HSS whether the caller is barred (Sh), and reports each answered call (Rf).

The caller is who the request claims, so let only a proxy that has checked it call here.
docs/operating/diameter.md explains the service.

[application.subscriber]
url = "http://127.0.0.1:8000/"
events = ["begin", "replied", "answered", "ended"]

[service.ims]
url = "aaa://127.0.0.1:3868"

[service.ims.diameter]
origin_host = "as.example.net"
origin_realm = "example.net"
interfaces = ["Rf", "Sh"]
"""

from dataclasses import dataclass
from xml.etree import ElementTree

from rehome import CALLER, NEXT, Answered, Application, Begin, Call, Ended, Replied

SUCCESS = 2001


@dataclass
class Parties:
    caller: str = ""
    callee: str = ""
    is_answered: bool = False


app = Application(Parties, version="1")


@app.on(Begin)
def begin(call: Call[Parties], event: Begin) -> None:
    call.state.caller, call.state.callee = event.request.caller.uri, event.request.uri
    avps = {
        "User-Identity": {"Public-Identity": call.state.caller},
        "Data-Reference": "RepositoryData",
        "Service-Indication": "barring",
    }
    call.ask("profile", "ims", {"command": "User-Data", "avps": avps}, within=10)


@app.on(Replied, "profile")
def profile(call: Call[Parties], event: Replied) -> None:
    if CALLER not in call.legs:
        return
    if event.error:
        call.answer(CALLER, 503)
    elif event.body.get("Result-Code") != SUCCESS or is_barred(event.body.get("User-Data")):
        call.answer(CALLER, 403)
    else:
        call.next()


def is_barred(data: str | None) -> bool:
    """An HSS sends no data if nothing was stored for the subscriber."""
    return data is not None and ElementTree.fromstring(data).findtext(".//barred") == "true"


@app.on(Answered, NEXT)
def answered(call: Call[Parties], event: Answered) -> None:
    call.state.is_answered = True
    report(call, "START_RECORD")


@app.on(Ended, CALLER)
def ended(call: Call[Parties], event: Ended) -> None:
    if call.state.is_answered:
        report(call, "STOP_RECORD")


def report(call: Call[Parties], record: str) -> None:
    information = {
        "Node-Functionality": "AS",
        "Calling-Party-Address": call.state.caller,
        "Called-Party-Address": call.state.callee,
    }
    avps = {
        "Accounting-Record-Type": record,
        "Event-Timestamp": call.now,
        "Service-Context-Id": "32260@3gpp.org",
        "Service-Information": {"IMS-Information": information},
    }
    call.tell(record, "ims", {"command": "Accounting", "avps": avps})


if __name__ == "__main__":
    app.serve()
