"""A phone on Sofia-SIP, driven by lines of JSON (see common.py).

The phone is sofia.c, which tells its events itself. This builds it, and turns commands into words.
"""

import json
import os
import pathlib
import subprocess
import sys

from common import EVENTS


def build(folder):
    """Returns the program."""
    folder.mkdir(parents=True, exist_ok=True)
    source, program = pathlib.Path(__file__).with_name("sofia.c"), folder / "sofia"
    library = ["-isystem", "/usr/include/sofia-sip-1.12", "-lsofia-sip-ua"]
    subprocess.run(
        [os.environ.get("CC", "cc"), "-Wall", "-o", program, source, *library], check=True
    )
    return program


def run(settings):
    """Works until standard input ends."""
    words = [settings[key] for key in ("user", "domain", "address", "proxy")]
    if settings.get("register"):
        words.append(settings["password"])
    program = build(pathlib.Path(settings["folder"]))
    with open(settings["log"], "a") as log:
        phone = subprocess.Popen(
            [program, *words], stdin=subprocess.PIPE, stdout=EVENTS, stderr=log, text=True
        )
    # The test sees the end of the events if the phone dies.
    EVENTS.close()
    for command in map(json.loads, sys.stdin):
        target = command.get("to", command.get("with", "-"))
        print(command.get("call", 0), target, command["do"], file=phone.stdin, flush=True)
    phone.kill()
    phone.wait()


if __name__ == "__main__":
    run(json.loads(sys.argv[1]))
