"""SIP applications for Rehome: functions from a stored state and an event to actions."""

from ._application import Application, TryAgain
from ._call import CALLER, NEXT, Call
from ._client import Client, NotTaken, Taken
from ._http import Response, Server, is_signed, sign
from .protocol import (
    Answered,
    Begin,
    Caller,
    Ended,
    Failed,
    RefusedEvent,
    Replied,
    Request,
    RequestEvent,
    Responded,
    Ringing,
    TakenOver,
    Target,
    Timer,
    Told,
)

__all__ = [
    "CALLER",
    "NEXT",
    "Answered",
    "Application",
    "Begin",
    "Call",
    "Caller",
    "Client",
    "Ended",
    "Failed",
    "NotTaken",
    "RefusedEvent",
    "Replied",
    "Request",
    "RequestEvent",
    "Responded",
    "Response",
    "Ringing",
    "Server",
    "Taken",
    "TakenOver",
    "Target",
    "Timer",
    "Told",
    "TryAgain",
    "is_signed",
    "sign",
]
