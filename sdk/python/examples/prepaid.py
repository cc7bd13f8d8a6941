"""Reserves credit at billing.py, ends the call when that is used up, and charges what was used.

The account is the name that the caller claims, so let only a proxy that has checked it call here.
The SQL service of docs/operating/services.md can take the place of billing.py, and so can the
charging system of docs/operating/diameter.md. A reply with `valid_s` is renewed after that time.

[application.prepaid]
url = "http://127.0.0.1:8000/"
events = ["begin", "replied", "answered", "timer", "ended"]

[service.billing]
url = "http://127.0.0.1:9000/"
"""

import math
from dataclasses import dataclass

from rehome import CALLER, NEXT, Answered, Application, Begin, Call, Ended, Replied, Timer


@dataclass
class Credit:
    account: str = ""
    seconds: int = 0
    answered_at: float | None = None


app = Application(Credit, version="1")


@app.on(Begin)
def begin(call: Call[Credit], event: Begin) -> None:
    call.state.account = event.request.caller.user
    call.ask("reserve", "billing", {"call": call.id, "account": call.state.account}, within=10)


@app.on(Replied, "reserve")
def reserved(call: Call[Credit], event: Replied) -> None:
    if CALLER not in call.legs:
        return
    # A database replies with rows, and with none for an unknown account.
    rows = event.body if isinstance(event.body, list) else [event.body]
    if event.error:
        call.answer(CALLER, 503)
    elif not rows or not rows[0]["seconds"]:
        call.answer(CALLER, 402)
    else:
        call.state.seconds = rows[0]["seconds"]
        renew_in_time(call, rows[0].get("valid_s"))
        call.next()


def renew_in_time(call: Call[Credit], valid_s: int | None) -> None:
    if valid_s:
        call.timer("renew", min(valid_s, 86_400))


@app.on(Timer, "renew")
def renew(call: Call[Credit], event: Timer) -> None:
    call.ask("renew", "billing", {"call": call.id, "account": call.state.account}, within=10)


@app.on(Replied, "renew")
def renewed(call: Call[Credit], event: Replied) -> None:
    if CALLER not in call.legs:
        return
    rows = event.body if isinstance(event.body, list) else [event.body]
    # Nothing is charged before the end, so each grant is for the whole call.
    talked = call.now - (call.state.answered_at or call.now)
    if event.error or not rows or (rows[0]["seconds"] or 0) <= talked:
        call.end()
        return
    call.state.seconds = rows[0]["seconds"]
    if call.state.answered_at:
        call.timer("credit", call.state.seconds - talked)
    renew_in_time(call, rows[0].get("valid_s"))


@app.on(Answered, NEXT)
def answered(call: Call[Credit], event: Answered) -> None:
    call.state.answered_at = call.now
    call.timer("credit", call.state.seconds)


@app.on(Timer, "credit")
def used_up(call: Call[Credit], event: Timer) -> None:
    call.end()


@app.on(Ended, CALLER)
def ended(call: Call[Credit], event: Ended) -> None:
    # A call that was never answered is charged 0 seconds, which frees what was reserved for it.
    used = min(call.state.seconds, math.ceil(call.now - (call.state.answered_at or call.now)))
    charge = {"call": call.id, "account": call.state.account, "seconds": used}
    call.tell("charge", "billing", charge)


if __name__ == "__main__":
    app.serve()
