"""What both bots do: they hum, name the tone that they hear, and obey two keys.

1 interrupts the bot, which then hums 200 Hz higher. 0 hands the call over to bob.
"""

import itertools
import math
import os
import urllib.request
from collections.abc import Sequence

PORT, HERTZ = int(os.environ["PORT"]), int(os.environ["HERTZ"])
heard: list[bool] = []


def hum(hertz: int) -> list[int]:
    """One second."""
    return [int(8000 * math.sin(math.tau * hertz * at / 8000)) for at in range(8000)]


def hear(is_positive: Sequence[bool]) -> None:
    heard.extend(is_positive)
    if len(heard) >= 1600:
        turns = sum(one != other for one, other in itertools.pairwise(heard))
        print(f"hears {round(turns * 80 / len(heard)) * 50} Hz")
        heard.clear()


def hand_over(call: str) -> None:
    url = f"{os.environ['REHOME_ADMIN']}/v1/applications/agent/{call}"
    headers = {"Authorization": f"Bearer {os.environ['REHOME_TOKEN']}"}
    request = urllib.request.Request(url, b'{"person": "bob"}', headers)
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request)
