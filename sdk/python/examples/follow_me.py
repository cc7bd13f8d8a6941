"""Rings the phones of a user one after the other, until one of them answers.

FOLLOW_ME='{"bob": ["sip:desk@192.0.2.1", "sip:mobile@192.0.2.2"]}' python3 follow_me.py

[application.follow-me]
url = "http://127.0.0.1:8000/"
events = ["begin", "failed"]
"""

import json
import os
from dataclasses import dataclass, field

from rehome import CALLER, Application, Begin, Call, Failed

PHONES: dict[str, list[str]] = json.loads(os.environ.get("FOLLOW_ME", "{}"))
RING_SECONDS = 10


@dataclass
class Hunt:
    phones: list[str] = field(default_factory=list)
    tried: int = 0


app = Application(Hunt, version="1")


def ring_next(call: Call[Hunt]) -> None:
    leg = f"phone-{call.state.tried}"
    call.dial(leg, call.state.phones[call.state.tried], ring=RING_SECONDS)
    call.link(CALLER, leg)
    call.state.tried += 1


@app.on(Begin)
def begin(call: Call[Hunt], event: Begin) -> None:
    call.state.phones = PHONES.get(event.request.callee, [])
    if call.state.phones:
        ring_next(call)
    else:
        call.pass_on()


@app.on(Failed)
def failed(call: Call[Hunt], event: Failed) -> None:
    # After the last phone, Rehome gives the caller the best of the failures.
    if CALLER in call.legs and call.state.tried < len(call.state.phones):
        ring_next(call)


if __name__ == "__main__":
    app.serve()
