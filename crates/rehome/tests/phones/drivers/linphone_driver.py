"""A phone on linphonec, which is told commands as a person would type them (see common.py)."""

import json
import os
import pathlib
import pty
import re
import subprocess
import sys
import threading
import time

from common import tell, tone_file

CONFIG = """\
[sip]
{transports}
use_ipv6=0
guess_hostname=0
contact=sip:{user}@{address}
default_proxy=0
auto_net_state_mon=0
register_only_when_network_is_up=0
[video]
enabled=0
"""

ACCOUNT = """\
[proxy_{number}]
reg_proxy=<{edge};lr>
reg_route=<{edge};lr>
reg_identity=sip:{user}@{domain}
reg_sendregister={registers}
reg_expires=3600
publish=0
"""

ONLY_PCMU = """\
[misc]
add_missing_audio_codecs=0
[audio_codec_0]
mime=PCMU
rate=8000
channels=1
enabled=1
"""
UDP = "sip_port=5060\nsip_tcp_port=0\nsip_tls_port=0"
# Any port will do. It checks the certificate and its name unless it is told not to.
CONNECTIONS = "sip_port=0\nsip_tcp_port=-1\nsip_tls_port=-1\nroot_ca={ca}"
LOG_IN = """\
[auth_info_0]
username={user}
passwd={password}
domain={domain}
[sound]
echocancellation=0
"""

# What linphonec writes, and the event that it stands for.
NEWS = [
    (r"Establishing call id to (?P<peer>\S+), assigned id (?P<call>\d+)", "calling"),
    (r"Receiving new incoming call from (?P<peer>.+), assigned id (?P<call>\d+)", "incoming"),
    (r"Call (?P<call>\d+) to \S+ ringing", "ringing"),
    (r"Media streams established with .+ for call (?P<call>\d+)", "talking"),
    (r"Call (?P<call>\d+) with .+ is now paused", "holding"),
    (r"Call (?P<call>\d+) has been paused by", "held"),
    (r"Call (?P<call>\d+) with .+ ended \((?P<why>.*)\)", "ended"),
    (r"Call (?P<call>\d+) with .+ error", "ended"),
    (r"The distant endpoint .+ of call (?P<call>\d+) has been transfered", "transferred"),
]


class Phone:
    """linphonec as a child."""

    def __init__(self, settings):
        self.domain = settings["domain"]
        home = pathlib.Path(settings["folder"])
        (home / ".local/share/linphone").mkdir(parents=True, exist_ok=True)
        config = home / "linphonerc"
        registers = int(settings.get("register", False))
        text = CONFIG + (LOG_IN if registers else "")
        text += "" if settings.get("defaults") else ONLY_PCMU
        transports = CONNECTIONS.format(**settings) if "transport" in settings else UDP
        text = text.format(**settings, transports=transports)
        # An account takes one name, so a second flow needs a second account of the same user.
        edges = settings.get("edges") or [f"sip:{settings['proxy']}"]
        for number, edge in enumerate(edges):
            text += ACCOUNT.format(**settings, number=number, edge=edge, registers=registers)
        config.write_text(text, encoding="utf-8")
        self.is_registering = bool(registers)
        if "friends" in settings:
            config.write_text(config.read_text().replace("publish=0", "publish=1"))
        # On a terminal it writes each line at once.
        ours, theirs = pty.openpty()
        self.screen = os.fdopen(ours, errors="replace")
        self.child = subprocess.Popen(
            ["linphonec", "-c", config, "-d", "6", "-l", settings["log"]],
            env={**os.environ, "HOME": str(home), "TERM": "dumb"},
            stdin=subprocess.PIPE,
            stdout=theirs,
            stderr=subprocess.DEVNULL,
            text=True,
        )
        os.close(theirs)
        # What was told last of each call.
        self.last = {}

    def type(self, line):
        """Types a command."""
        self.child.stdin.write(line + "\n")
        self.child.stdin.flush()

    def watch(self):
        """Reads what linphonec writes until it ends."""
        try:
            for line in self.screen:
                self.hear(line)
        except OSError:
            # So the terminal says that its other side is closed.
            pass

    def hear(self, line):
        """Tells what a line says."""
        if self.is_registering and re.search("registered, identity|Password for", line):
            self.is_registering = False
            tell("registered" if "identity" in line else "rejected")
        if text := re.search(r"Message received from \S+: (.*)", line):
            tell("text", why=text[1])
        if friend := re.search(r"Friend .*sip:(\w+)@\S+ is (.*\w)", line):
            tell("presence", why=f"{friend[1]} is {friend[2].lower()}")
        found = ((re.search(pattern, line), event) for pattern, event in NEWS)
        match, event = next(((match, event) for match, event in found if match), (None, None))
        if not match:
            print(line, end="")
            return
        more = match.groupdict()
        call = int(more.pop("call"))
        # It tells the same several times.
        if self.last.get(call) != event:
            self.last[call] = event
            tell(event, call, **more)

    def do(self, command):
        """Does what a command says."""
        word, call = command["do"], command.get("call")
        to = f"sip:{command.get('to')}@{self.domain}"
        lines = {
            "call": f"call {to}",
            "answer": f"answer {call}",
            "refuse": f"terminate {call}",
            "hang up": f"terminate {call}",
            "digits": command.get("digits"),
            "text": f"chat {to} {command.get('text')}",
            "hold": "pause",
            "resume": f"resume {call}",
            "transfer": f"transfer {call} {to}",
            "connect": f"transfer {call} --to-call {command.get('with')}",
        }
        self.type(lines[word])


def run(settings):
    """Works until standard input ends."""
    phone = Phone(settings)
    threading.Thread(target=phone.watch, daemon=True).start()
    phone.type("soundcard use files")
    if "tone" in settings:
        phone.type(f"play {tone_file(settings)}")
    tell("ready")
    # It says whether it is registered only when it is asked.
    until = time.monotonic() + 30
    while phone.is_registering and time.monotonic() < until:
        phone.type("status register")
        time.sleep(0.2)
    for friend in settings.get("friends", []):
        phone.type(f"friend add {friend} sip:{friend}@{phone.domain}")
    for line in sys.stdin:
        phone.do(json.loads(line))
    phone.child.kill()
    phone.child.wait()


if __name__ == "__main__":
    run(json.loads(sys.argv[1]))
