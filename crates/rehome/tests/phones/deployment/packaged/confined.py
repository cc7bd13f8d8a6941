"""A hosted application that prints what it can do at the host of the test."""

import os
import socket
import tempfile
import threading
from collections.abc import Callable
from pathlib import Path

from rehome import Application, Call, Client, Told

app = Application()


@app.on(Told)
def told(call: Call, event: Told) -> None:
    call.respond(f"version {os.environ['REHOME_VERSION']} answers")


def attempt(what: str, work: Callable[[], object]) -> None:
    try:
        work()
        print(f"{what}: works")
    except OSError:
        print(f"{what}: refused")


def report() -> None:
    attempt("token", Path("/var/lib/rehome/host/admin.token").read_text)
    attempt("key", Path("/etc/rehome/hosting.key").read_text)
    attempt("other code", lambda: os.listdir("/var/lib/rehome-hosting"))
    attempt("own code", Path("new.py").touch)
    attempt("temporary file", tempfile.TemporaryFile)
    attempt("relay", lambda: socket.create_connection(("127.0.0.74", 2215), 1))
    attempt("service", lambda: socket.create_connection(("10.2.0.1", 7400), 1))
    attempt("name server", lambda: socket.gethostbyname("sip.example.net"))
    print(Path("/proc/self/status").read_text())


def ask_itself() -> None:
    env = os.environ
    client = Client(env["REHOME_ADMIN"], env["REHOME_APPLICATION"], token=env["REHOME_TOKEN"])
    print(client.ask("key", None, within=25).answer)


# The report comes first, because the lines of two threads can run into each other.
report()
threading.Thread(target=ask_itself).start()
app.serve()
