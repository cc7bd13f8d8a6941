"""Refuses some callers, and leaves all other calls at once, so that they cost nothing more.

[application.screening]
url = "http://127.0.0.1:8000/"
events = ["begin"]
when_away = "go_on"
"""

from rehome import CALLER, Application, Begin, Call

BLOCKED = {"mallory", "anonymous"}

app = Application(version="1")


@app.on(Begin)
def screen(call: Call, event: Begin) -> None:
    if event.request.caller.user in BLOCKED:
        call.answer(CALLER, 603)
    else:
        call.pass_on()


if __name__ == "__main__":
    app.serve()
