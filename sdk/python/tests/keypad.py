"""The application that the end-to-end tests kill in mid-call. It collects keys that come by INFO.

After each key the callee gets the whole state, which shows a step that is lost or done twice.
The tests make version 2 by changing this text.
"""

import os
import threading
from dataclasses import astuple, dataclass

from rehome import CALLER, NEXT, Application, Call, Ended, RequestEvent, Timer


@dataclass
class Keypad:
    keys: str = ""
    # Version 2: since_upgrade: int = 0


app = Application(Keypad, version="1")


def summary(call: Call[Keypad]) -> str:
    return " ".join(map(str, astuple(call.state)))


@app.on(RequestEvent, CALLER)
def pressed(call: Call[Keypad], event: RequestEvent) -> None:
    key = event.request.header("Subject") or ""
    call.state.keys += key
    # Version 2: call.state.since_upgrade += 1
    call.answer(CALLER, 200)
    call.send(NEXT, "INFO", headers={"Subject": summary(call)})
    if key == "#":
        call.timer("goodbye", 0.5)
    if key == os.environ.get("HANG_AT"):
        print(f"hangs in {call.id}")
        threading.Event().wait()


@app.on(Timer)
def goodbye(call: Call[Keypad], event: Timer) -> None:
    call.end()


@app.on(Ended, CALLER)
def ended(call: Call[Keypad], event: Ended) -> None:
    call.tell("ended", "ledger", {"call": call.id, "summary": f"{summary(call)} {event.why}"})


app.serve()
