"""What the drivers of all phones share: commands come in and events go out as lines of JSON.

A command is {"do": "hold", "call": 1}, an event {"event": "ringing", "call": 1}. Calls are numbered
from 1 in the order in which the phone learned of them, whoever began them. The events of a call:

calling      the phone calls somebody, by itself where a transfer asked it to
incoming     the phone rings, or takes over another call
ringing      the other end rings
talking      both may speak: the call was answered, or a hold is over
holding      the other end has agreed to be on hold
held         the other end put this one on hold
transferred  the other end has reached the one that it was sent to
refused      it has not
ended        the call is over
"""

import json
import os

# Some libraries print to standard output before they can be told not to: that goes to the log.
EVENTS = os.fdopen(os.dup(1), "w")
os.dup2(2, 1)


def tell(event, call=None, **more):
    """Writes one event."""
    line = {"event": event, **more}
    if call is not None:
        line["call"] = call
    EVENTS.write(json.dumps(line) + "\n")
    EVENTS.flush()
