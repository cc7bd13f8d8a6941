"""A phone on the program baresip, driven by lines of JSON (see common.py).

The library behind baresip_driver.py is newer, but lacks the modules for presence and voicemail.
"""

import json
import pathlib
import re
import socket
import subprocess
import sys
import threading
import time

from common import tell, tone_file

CONTROL_PORT = 4444
# mwi subscribes without end if the login is over within a millisecond of its start, so it is first.
CONFIG = """\
sip_listen {address}:5060
net_interface {address}
ctrl_tcp_listen {address}:{port}
audio_source aufile,{sound}
audio_player aubridge,nowhere
audio_alert aubridge,bell
module_path /usr/lib/baresip/modules
module g711.so
module aufile.so
module aubridge.so
module_tmp account.so
module_app mwi.so
module_app contact.so
module_app menu.so
module_app ctrl_tcp.so
module_app presence.so
"""
ACCOUNT = (
    '<sip:{user}@{domain}>;auth_pass={password};outbound="sip:{proxy}";'
    "regint=3600;pubint=3600;audio_codecs=PCMU\n"
)
WORDS = {
    "MWI_NOTIFY": "voicemail",
    "CALL_INCOMING": "incoming",
    "CALL_RINGING": "ringing",
    "CALL_ESTABLISHED": "talking",
    "CALL_CLOSED": "ended",
}


def send(control, command, params=""):
    """Gives a command."""
    text = json.dumps({"command": command, "params": params})
    control.sendall(f"{len(text)}:{text},".encode())


def look(control):
    """Presence makes no event, and the login may be over before anybody listens."""
    while True:
        send(control, "reginfo")
        send(control, "contacts")
        time.sleep(0.2)


def listen(control):
    """Tells the events, which come as netstrings."""
    numbers, shown, is_registered, length = {}, {}, False, b""
    while byte := control.read(1):
        if byte != b":":
            length += byte
            continue
        event, length = json.loads(control.read(int(length) + 1)[:-1]), b""
        screen = re.sub(r"\x1b\[[\d;]*m", "", event.get("data", ""))
        if " OK " in screen and not is_registered:
            is_registered = True
            tell("registered")
        for state, friend in re.findall(r"(Online|Offline|Busy) +<sip:(\w+)@", screen):
            if shown.get(friend) != state:
                shown[friend] = state
                tell("presence", why=f"{friend} is {state.lower()}")
        if event.get("id") and event["id"] not in numbers:
            numbers[event["id"]] = len(numbers) + 1
            if event["direction"] == "outgoing":
                tell("calling", len(numbers))
        if word := WORDS.get(event.get("type")):
            tell(word, numbers.get(event.get("id")), why=event.get("param"))


def run(settings):
    """Works until standard input ends."""
    home, domain = pathlib.Path(settings["folder"]), settings["domain"]
    sound = tone_file(settings)
    friends = (f"<sip:{it}@{domain}>;presence=p2p\n" for it in settings.get("friends", []))
    (home / "config").write_text(CONFIG.format(**settings, sound=sound, port=CONTROL_PORT))
    (home / "accounts").write_text(ACCOUNT.format(**settings))
    (home / "contacts").write_text("".join(friends))
    child = subprocess.Popen(["baresip", "-4", "-s", "-f", home], stdin=subprocess.DEVNULL)
    try:
        control = socket.socket()
        while control.connect_ex((settings["address"], CONTROL_PORT)) and child.poll() is None:
            time.sleep(0.01)
        threading.Thread(target=listen, args=[control.makefile("rb")], daemon=True).start()
        threading.Thread(target=look, args=[control], daemon=True).start()
        tell("ready")
        for command in map(json.loads, sys.stdin):
            word = {"call": "dial", "answer": "accept", "hang up": "hangup"}.get(command["do"])
            to = f"sip:{command['to']}@{domain}" if "to" in command else ""
            send(control, word or f"presence_{command['do']}", to)
    finally:
        child.kill()
        child.wait()


if __name__ == "__main__":
    run(json.loads(sys.argv[1]))
