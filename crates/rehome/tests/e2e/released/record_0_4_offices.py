"""Records a host of release 0.4 with objects of each kind, what it says of them, and its export.

Usage: python3 record_0_4_offices.py PROGRAM FOLDER

Run it as root in a network namespace of its own, with loopback up. It needs rtpengine.
"""

import hashlib
import json
import os
import socket
import subprocess
import tempfile
import time
import wave
from pathlib import Path

from record import CALLEE, HOST, PROGRAM, cleanup, wait
from record_0_3 import DEPLOYMENT, keep, rehome, start_host

FILE = f"""edition = 2027
country = "DE"
voicemail = {{}}
notifier = {{}}
media.mixers = [{{ name = "m", url = "ws://{HOST}:8188" }}]
b2bua = {{ next_hop = "carrier" }}
{DEPLOYMENT.replace("users = {}", 'users = { home_prefixes = ["+49"] }')}
[[trunk]]
name = "carrier"
domain = "{CALLEE}"
shared = true

[[tenant]]
domain = "adopted.test"
numbers = ["+49406660"]
number = "+494066600"
b2bua = {{ next_hop = "carrier" }}
"""
TOKEN_SHA256 = hashlib.sha256(b"the-token-of-acme").hexdigest()
CHANGES = f"""put home.test/trunks/second domain=127.0.93.6 shared=true
put home.test/routes/mobile user_prefix=+4917 next_hop=second
put home.test/users/al password=@menu.secret
patch adopted.test calls_max=7 --adopt
put adopted.test/users/21 password=@menu.secret numbers=[+494066601]
put acme.test numbers=[+49305550] number=+493055500 b2bua.next_hop=carrier
patch acme.test time_zone=Europe/Berlin token_sha256={TOKEN_SHA256}
put acme.test/users/11 password=@menu.secret
put acme.test/users/12 password=@menu.secret locked=true
upload acme.test/prompts/hello hello.wav
put acme.test/switches/night number=*28 on=true
put acme.test/switches/forward.11 on=true to=user:12
put acme.test/groups/sales number=600 members=[11,12]
put acme.test/queues/700 agents=[11] welcome=prompt:hello
put acme.test/parkings/70 slots=[71,72]
put acme.test/rooms/800 pin=4711
put acme.test/menus/main number=500 prompt=prompt:hello keys.1=queue:700
put acme.test/schedules/day open=menu:main closed=voicemail:11 closed_by=night
put acme.test/numbers/+493055500 to=schedule:day
put acme.test/trunks/own domain=127.0.93.7 user=acme password=@menu.secret
put acme.test/routes/munich user_prefix=+4989 next_hop=own
patch acme.test/groups/sales ring_s=30
put acme.test/rooms/801
delete acme.test/rooms/801"""
DIALLED = {
    "carrier": "+493055500 +494066601",
    "al": "01701234567 089123456",
    "21@adopted.test": "01701234567",
    "11@acme.test": "12 *28 500 600 700 71 800 801 112 089123456 01701234567 0033123456789",
    "12@acme.test": "089123456",
}


def start_hosts() -> None:
    Path("deployment.toml").write_text(FILE)
    Path("menu.secret").write_text("a file that travels with the settings\n")
    joins = json.loads(start_host("a", "init deployment.toml --host a"))["join"]
    wait("host a", lambda: socket.create_connection((HOST, 7400))).close()
    for name, command in joins.items():
        start_host(name, command.removeprefix("rehome "))
    os.environ["REHOME_HOME"] = str(Path("a").resolve())
    wait("all hosts", lambda: subprocess.call([PROGRAM, "hosts"], stdout=subprocess.DEVNULL) == 0)


def make_objects() -> None:
    with wave.open("hello.wav", "wb") as sound:
        sound.setparams((1, 2, 8000, 0, "NONE", ""))
        sound.writeframes(bytes(320))
    for words in CHANGES.splitlines():
        rehome(f"objects {words}")
    os.remove("hello.wav")


def answers() -> dict[str, object]:
    """What the release prints, by the command."""
    commands = ["objects list"]
    for domain in "home.test", "adopted.test", "acme.test":
        commands += [f"objects list {domain}", f"objects changes {domain}"]
    for caller, numbers in DIALLED.items():
        commands += [f"explain --from {caller} {number}" for number in numbers.split()]
    printed = {}
    for words in commands:
        ran = subprocess.run([PROGRAM, *words.split(), "--json"], stdout=subprocess.PIPE)
        printed[words] = json.loads(ran.stdout)
    return printed


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        with cleanup:
            start_hosts()
            make_objects()
            printed = answers()
            rehome("export export.json")
        facts = {"answers": printed, "ended_s": time.time()}
        Path("facts.json").write_text(json.dumps(facts, indent=2) + "\n")
        keep(folder)


if __name__ == "__main__":
    main()
