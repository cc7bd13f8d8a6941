"""Records a call that release 0.4 has transferred and parked, and its events.

Usage: python3 record_0_4.py PROGRAM FOLDER

Run it as root in a network namespace of its own, with loopback up. It needs rtpengine.
"""

import json
import os
import select
import shutil
import socket
import tempfile
import time
from pathlib import Path

import record
from record import CALLEE, HOST, Phone, admin, cleanup, header, serve, wait
from record_0_3 import ADD_AL, REGISTRAR, count, rehome

OFFICE = f"""{record.SIP}{REGISTRAR}{record.MEDIA}
site = {{ id = 1, data_dir = "./site1" }}
users = {{ file = "./users.toml" }}
accounting = {{ file = "./cdrs.jsonl" }}
trunk = [{{ name = "carrier", domain = "{CALLEE}", watch_s = 0 }}]
parking = [{{ number = "70", slots = ["71"], recall_s = 3600, music = "tone:440/30000" }}]
"""


def has_left() -> bool:
    """Whether the transferor's leg has ended."""
    return any(event["type"] == "ended" for event in admin(8081, "events")["events"])


def accept_until_stored(*phones: Phone) -> None:
    """Answers all requests, until the transferred call is on disk."""

    def look() -> bool:
        for phone in phones:
            while select.select([phone.socket], [], [], 0)[0]:
                method = phone.socket.recv(16, socket.MSG_PEEK).decode().split()[0]
                if method in ("ACK", "SIP/2.0"):
                    phone.hear(method)
                else:
                    phone.accept(method)
        return b"rehome.transfer" in Path("site1/lasting.sqlite-wal").read_bytes() and has_left()

    wait("the call's row", look)


def park(desk: Phone, carrier: Phone) -> None:
    al = "sip:al@home.test"
    invite = carrier.request("INVITE", al, f"<{al}>", "parked", 1)
    carrier.send(invite.replace(f"From: <{al}>", f"From: <sip:+441@{CALLEE}>"))
    invite = desk.accept("INVITE")
    answer = carrier.hear("SIP/2.0 200")
    carrier.send(carrier.within(answer, "ACK", 1))
    desk.hear("ACK")
    dialog = header(invite, "From"), header(invite, "Call-ID")
    uri = f"sip:{HOST}"

    def refer(cseq: int, *more: str) -> None:
        request = desk.request("REFER", uri, *dialog, cseq, "Refer-To: <sip:71@home.test>", *more)
        desk.send(request.replace(";tag=1\r", ";tag=2\r"))

    refer(1)
    refer(2, desk.proof("REFER", uri))
    desk.hear("SIP/2.0 202")
    accept_until_stored(desk, carrier)


def office() -> dict[str, object]:
    """Al transfers a caller to a slot."""
    record.start_relay()
    desk = Phone(record.CALLER)
    carrier = Phone(CALLEE)
    record.configure("site1", 8081, OFFICE)
    rehome(f"{ADD_AL} --config site1.toml")
    serve("site1", 8081, OFFICE)
    desk.log_in("REGISTER", "sip:home.test", "<sip:al@home.test>")
    park(desk, carrier)
    return {"events": admin(8081, "events")["events"], "ended_s": time.time()}


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        with cleanup:
            facts = office()
        Path("facts.json").write_text(json.dumps(facts, indent=2) + "\n")
        # Closing a database moves its log into it, which takes far less room.
        for file in Path().rglob("*.sqlite"):
            count(str(file), "sqlite_schema")
        shutil.copytree(folder, record.OUT)


if __name__ == "__main__":
    main()
