"""Click to call: serves its own page, rings one phone, then another, and connects them.

PHONES lists whom it may ring, as `Alice=alice,Bob=+4930123456`. With PASSWORD, a visitor logs in.
"""

import base64
import hmac
import json
import os
import sys
from dataclasses import asdict, dataclass
from pathlib import Path

from rehome import Answered, Application, Call, Ended, Failed, Web, WebRequest

LISTED = os.environ.get("PHONES", "Alice=alice,Bob=bob")
PHONES = dict(phone.split("=", 1) for phone in LISTED.split(","))
PASSWORD = os.environ.get("PASSWORD", "")
PAGE = Path(__file__).with_name("index.html").read_text("utf-8")


@dataclass
class Click:
    """The state of one call, which its page reads too."""

    b: str = ""
    stage: str = "a"
    failed_leg: str = ""
    status: int = 0


app = Application(Click, version="1")


def uri(name: str) -> str:
    phone = PHONES[name]
    return phone if ":" in phone else f"sip:{phone}@{os.environ['SIP_DOMAIN']}"


def has_logged_in(request: WebRequest) -> bool:
    right = b"Basic " + base64.b64encode(f"click:{PASSWORD}".encode())
    return hmac.compare_digest((request.header("authorization") or "").encode(), right)


@app.on(Web)
def web(call: Call[Click], event: Web) -> None:
    request = event.request
    if PASSWORD and not has_logged_in(request):
        challenge = {"WWW-Authenticate": 'Basic realm="click", charset="UTF-8"'}
        call.respond_http("Log in as `click`.", status=401, headers=challenge)
        return
    match request.method, request.path:
        case "GET", "/":
            call.respond_http(PAGE, content_type="text/html", headers={"X-Frame-Options": "DENY"})
        case "GET", "/phones":
            respond_json(call, list(PHONES))
        # No other web site can make a browser send a PUT, as it could a POST.
        case "PUT", "/call" if not call.state.b:
            begin(call, request)
        case "GET", "/call" if call.state.b:
            respond_json(call, asdict(call.state))
        case "DELETE", "/call":
            call.end()
            respond_json(call, None)


def respond_json(call: Call[Click], value: object) -> None:
    call.respond_http(json.dumps(value), content_type="application/json")


def begin(call: Call[Click], request: WebRequest) -> None:
    first = request.query.get("a", "")
    second = request.query.get("b", "")
    if first not in PHONES or second not in PHONES:
        call.respond_http("Name two of the phones.", status=400)
        return
    call.state.b = second
    call.dial("a", {"uri": uri(first), "caller_id": uri(second)})
    respond_json(call, request.session)


@app.on(Answered, "a")
def first_answered(call: Call[Click], event: Answered) -> None:
    if "a" in call.legs:
        call.dial("b", uri(call.state.b))
        call.link("a", "b")
        call.state.stage = "b"


@app.on(Answered, "b")
def second_answered(call: Call[Click], event: Answered) -> None:
    call.state.stage = "connected"


def over(call: Call[Click], event: Failed | Ended) -> None:
    if call.state.stage != "over" and isinstance(event, Failed):
        call.state.failed_leg = event.leg
        call.state.status = event.status
    call.state.stage = "over"
    # The page has yet to learn how the call has ended.
    call.remember(60)


app.on(Failed)(over)
app.on(Ended)(over)

if __name__ == "__main__":
    if "REHOME_VERSION" in os.environ and not PASSWORD:
        sys.exit("Anybody could ring these phones: write PASSWORD=... into the file .env")
    app.serve()
