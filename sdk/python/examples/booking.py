"""Dial 606 to book a room. The room and the payment are both confirmed, or both cancelled.

python3 booking_systems.py &
rehome dev --add booking.toml booking.py
"""

from dataclasses import dataclass

from rehome import CALLER, Application, Begin, Call, Collected, Ended, Replied, SoundFailed

SYSTEMS = ("rooms", "payments")


@dataclass
class Booking:
    id: str = ""
    held: int = 0
    decision: str = ""


app = Application(Booking)


def decide(call: Call[Booking], decision: str, goodbye: str) -> None:
    if call.state.decision:
        return
    call.state.decision = decision
    for system in SYSTEMS:
        call.tell(system, system, {"booking": call.state.id, "order": decision})
    if CALLER in call.legs:
        call.play(CALLER, f"say:{goodbye}")
        call.end()


@app.on(Begin)
def reserve(call: Call[Booking], event: Begin) -> None:
    # A caller who sends an old INVITE again gets the id of the old call.
    call.state.id = f"{call.id}-{call.now}"
    order = {"booking": call.state.id, "order": "reserve", "guest": event.request.caller.user}
    for system in SYSTEMS:
        call.ask(system, system, order, within=5)


@app.on(Replied)
def reserved(call: Call[Booking], event: Replied) -> None:
    if event.error or not event.body["held"]:
        # A system that was silent may have reserved all the same, so it is told too.
        decide(call, "cancel", "Sorry, we cannot book a room for you.")
        return
    call.state.held += 1
    if call.state.held == len(SYSTEMS) and not call.state.decision:
        call.play(CALLER, "say:We have a room for you. Press 1 to book it.")
        call.collect(CALLER, within=20)


@app.on(Collected)
def chosen(call: Call[Booking], event: Collected) -> None:
    if event.digits == "1":
        decide(call, "confirm", "Your room is booked.")
    else:
        give_up(call, event)


def give_up(call: Call[Booking], event: object) -> None:
    decide(call, "cancel", "Nothing was booked.")


app.on(SoundFailed)(give_up)
app.on(Ended)(give_up)  # This event also follows an exception in any other handler.
app.serve()
