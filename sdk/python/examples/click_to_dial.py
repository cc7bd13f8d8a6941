"""Told {"a": URI, "b": URI}, it rings a, then b, connects them, and tells the service `page`."""

from dataclasses import dataclass

from rehome import Answered, Application, Call, Ended, Failed, Told


@dataclass
class Click:
    b: str = ""
    is_over: bool = False


app = Application(Click, version="1")


@app.on(Told)
def told(call: Call[Click], event: Told) -> None:
    if event.body.get("hang_up"):
        call.end()
    elif not call.legs:
        call.state.b = event.body["b"]
        call.dial("a", {"uri": event.body["a"], "caller_id": call.state.b})


@app.on(Answered, "a")
def first_answered(call: Call[Click], event: Answered) -> None:
    if "a" in call.legs:
        call.dial("b", call.state.b)
        call.link("a", "b")
        call.tell("ringing", "page", {})


@app.on(Answered, "b")
def second_answered(call: Call[Click], event: Answered) -> None:
    call.tell("connected", "page", {})


def over(call: Call[Click], event: Failed | Ended) -> None:
    if not call.state.is_over:
        call.state.is_over = True
        status = event.status if isinstance(event, Failed) else None
        call.tell("over", "page", {"leg": event.leg, "status": status})


app.on(Failed)(over)
app.on(Ended)(over)

if __name__ == "__main__":
    app.serve()
