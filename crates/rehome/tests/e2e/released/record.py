"""Lets a released program work, and keeps what it has stored and sent.

Usage: python3 record.py PROGRAM FOLDER

It needs rtpengine, and uses addresses of 127.0.93.0/24. Paths in the configurations begin with
"./", which the tests replace.
"""

import contextlib
import hashlib
import itertools
import json
import os
import re
import shutil
import socket
import sqlite3
import struct
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from pathlib import Path

PROGRAM, OUT = (Path(it).resolve() for it in sys.argv[1:])
HOST, CALLER, CALLEE = "127.0.93.1", "127.0.93.2", "127.0.93.3"
PASSWORD = "correct horse battery"
TOKEN = "the-token-of-the-recording"
SECRET = f'secret = "{"5a" * 32}"'
SIP = f"""sip = {{ listen = "{HOST}:5060", advertise = "{HOST}:5060" }}
b2bua = {{ next_hop = "{CALLEE}:5060" }}
"""
NOTIFIER = 'notifier = { open = ["update"] }\n'
APPLICATION = 'test = { allow_faults = true, block_on = "X-Block" }\n'
RELAY = f'name = "r", control = "{HOST}:2223", http = "{HOST}:2223"'
MEDIA = f'media = {{ relay = "always", dead_after_ms = 9000, relays = [{{ {RELAY} }}] }}\n'
numbers = itertools.count(1)
cleanup = contextlib.ExitStack()


def wait(what, look):
    until = time.monotonic() + 30
    while time.monotonic() < until:
        with contextlib.suppress(OSError):
            if found := look():
                return found
        time.sleep(0.05)
    sys.exit(f"waited in vain for {what}")


def admin(port, path, method="GET", body=None):
    data, kind = body and json.dumps(body).encode(), {"Content-Type": "application/json"}
    request = urllib.request.Request(f"http://{HOST}:{port}/v1/{path}", data, kind, method=method)
    request.add_header("Authorization", f"Bearer {TOKEN}")
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    return json.load(direct.open(request, timeout=10))


def end(process):
    process.kill()
    process.wait()


def start(*command):
    process = subprocess.Popen(command, env={**os.environ, "REHOME_OVERLOAD": "off"})
    cleanup.callback(end, process)
    return process


def configure(name, port, text):
    head = f'admin = {{ listen = "{HOST}:{port}", token = "{TOKEN}" }}\n'
    Path(f"{name}.toml").write_text(head + text)


def serve(name, port, text):
    configure(name, port, text)
    process = start(PROGRAM, "serve", "--config", f"{name}.toml")
    wait(name, lambda: admin(port, "status")["state"] == "serving")
    return process


def overhear(name, port, target):
    """Passes connections on, and keeps what each end says in a file of its own."""
    listener = socket.create_server((HOST, port))

    def copy(source, sink, file):
        with open(file, "wb", buffering=0) as kept, contextlib.suppress(OSError):
            while data := source.recv(65536):
                kept.write(data)
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def accept():
        for link in itertools.count(1):
            near, far = listener.accept()[0], socket.create_connection((HOST, target))
            for way in (near, far, f"{name}{link}.dials"), (far, near, f"{name}{link}.listens"):
                threading.Thread(target=copy, args=way, daemon=True).start()

    threading.Thread(target=accept, daemon=True).start()


def header(message, name):
    return re.search(rf"^{name}: (.*)\r", message, re.M)[1]


class Phone:
    def __init__(self, host):
        self.host, self.socket = host, socket.socket(type=socket.SOCK_DGRAM)
        self.socket.bind((host, 5060))
        self.socket.settimeout(10)

    def text(self, lines, has_sdp):
        sdp = ["v=0", f"o=- 1 1 IN IP4 {self.host}", "s=-", f"c=IN IP4 {self.host}", "t=0 0"]
        body = "\r\n".join([*sdp, "m=audio 4000 RTP/AVP 0", ""]) if has_sdp else ""
        more = [f"Contact: <sip:desk@{self.host}>"] + ["Content-Type: application/sdp"] * has_sdp
        return "\r\n".join([*lines, *more, f"Content-Length: {len(body)}", "", body])

    def request(self, method, uri, to, call, cseq, *more):
        via = f"Via: SIP/2.0/UDP {self.host};branch=z9hG4bK{next(numbers)}"
        lines = [f"{method} {uri} SIP/2.0", via, "Max-Forwards: 70", f"To: {to}", *more]
        lines += ["From: <sip:al@home.test>;tag=1", f"Call-ID: {call}", f"CSeq: {cseq} {method}"]
        return self.text(lines, method == "INVITE")

    def within(self, answer, method, cseq):
        uri = re.search("<(.*)>", header(answer, "Contact"))[1]
        return self.request(method, uri, header(answer, "To"), header(answer, "Call-ID"), cseq)

    def send(self, message):
        self.socket.sendto(message.encode(), (HOST, 5060))

    def hear(self, beginning):
        while not (message := self.socket.recv(65536).decode()).startswith(beginning):
            print("passed over:", message.partition("\r")[0])
        return message

    def accept(self, method):
        request = self.hear(method)
        lines = re.findall(r"^((?:Via|From|Call-ID|CSeq): .*)\r", request, re.M)
        to = f"To: {header(request, 'To')}" + ";tag=2" * (";tag=" not in header(request, "To"))
        self.send(self.text(["SIP/2.0 200 OK", *lines, to], method == "INVITE"))
        return request

    def log_in(self, method, uri, to, call=None):
        self.send(self.request(method, uri, to, call or method, 1))
        self.send(self.request(method, uri, to, call or method, 2, self.proof(method, uri)))
        return self.hear("SIP/2.0 200")

    def proof(self, method: str, uri: str) -> str:
        """Waits for a challenge, and returns the header line that answers it."""

        def md5(text):
            return hashlib.md5(text.encode()).hexdigest()

        challenge = self.hear("SIP/2.0 40")
        realm, nonce = (re.search(f'{it}="(.*?)"', challenge)[1] for it in ("realm", "nonce"))
        who, what = md5(f"al:{realm}:{PASSWORD}"), md5(f"{method}:{uri}")
        return "Proxy-" * challenge.startswith("SIP/2.0 407") + (
            f'Authorization: Digest username="al", realm="{realm}", nonce="{nonce}", uri="{uri}", '
            f'qop=auth, nc=00000001, cnonce="c", response="'
            f'{md5(f"{who}:{nonce}:00000001:c:auth:{what}")}"'
        )


def state(own, other, dialled):
    peer = f'{{ id = {other}, address = "{HOST}:{dialled}", activation = "on_message" }}'
    return f"""site = {{ id = {own}, data_dir = "./site{own}", {SECRET} }}
sites = {{ listen = "{HOST}:720{own}", backup_to = {other}, return_wait_s = 1, peer = [{peer}] }}
"""


def two_sites(caller, callee):
    """Site 1 gets a record of each schema. Site 2 has no engine, so they stay on its queue."""
    role = f'role = "state"\ntier = {{ listen = "{HOST}:710%d" }}\n'
    database = 'database = { url = "sqlite" }\nspill = { after_s = 1 }\n'
    home = serve("state1", 8081, role % 1 + state(1, 2, 7302) + database)
    overhear("tier", 7301, 7101)
    head = f'role = "engine"\ntier = {{ connect = "{HOST}:7301", name = "e" }}\n'
    head += state(1, 2, 7302) + SIP + NOTIFIER
    calls = []
    for schema, more in (1, ""), (2, APPLICATION), (3, APPLICATION + MEDIA):
        engine = serve("engine", 8083, head + more)
        uri = f"sip:{schema}@example.com"
        caller.send(caller.request("INVITE", uri, f"<{uri}>", f"schema{schema}", 1))
        there, answer = callee.accept("INVITE"), caller.hear("SIP/2.0 200")
        caller.send(caller.within(answer, "ACK", 1))
        callee.hear("ACK")
        calls += [{"bye": caller.within(answer, "BYE", 2), "callee": header(there, "Call-ID")}]
        if schema == 3:
            admin(8083, "resources/firmware/state", "PUT", {"release": 1})
            uri = "sip:firmware@example.com"
            caller.send(caller.request("SUBSCRIBE", uri, f"<{uri}>", "box", 1, "Event: update"))
            caller.accept("NOTIFY")
            with contextlib.closing(sqlite3.connect("site1/calls.sqlite")) as rows:
                wait("rows", lambda: len(rows.execute("SELECT key FROM record").fetchall()) >= 5)
        engine.terminate()
        engine.wait(30)
    backup = serve("state2", 8082, role % 2 + state(2, 1, 7201))
    overhear("site", 7302, 7202)
    wait("copies", lambda: not admin(8081, "calls?marked=true")["calls"])
    end(home)
    end(backup)
    os.remove("state2.toml")
    os.remove("engine.toml")
    configure("all2", 8082, state(2, 1, 7201) + SIP + NOTIFIER + APPLICATION + MEDIA)
    return calls


def office(phone):
    """Al is added, registers and leaves a message; the operator adds a trunk."""
    lone = SIP + 'registrar = { domains = ["home.test"] }\n'
    table = 'site = { id = 1, data_dir = "./table" }\nusers = { url = "sqlite:./users.sqlite" }\n'
    text = f"""{lone}site = {{ id = 1, data_dir = "./office" }}
users = {{ file = "./users.toml" }}
admission = {{ algorithms = ["MD5"] }}
accounting = {{ file = "./accounting.jsonl" }}
storage = {{ folder = "./recordings" }}
tap = {{ listen = "{HOST}:2226", relay = "{HOST}:2223" }}
media = {{ dead_after_ms = 9000, relays = [{{ {RELAY}, tap = "{HOST}:2226" }}] }}
voicemail = {{ message_min_ms = 100 }}
"""
    for name, content in ("table", lone + table), ("office", text):
        configure(name, 8080, content)
        words = f"users add al --password-stdin --dial +44 --config {name}.toml".split()
        subprocess.run([PROGRAM, *words], input=PASSWORD, text=True, check=True)
    server = serve("office", 8080, text)
    phone.log_in("REGISTER", "sip:home.test", "<sip:al@home.test>")
    answer = phone.log_in("INVITE", "sip:al@home.test;voicemail", "<sip:al@home.test>")
    phone.send(phone.within(answer, "ACK", 2))
    with socket.socket(type=socket.SOCK_DGRAM) as rtp:
        rtp.bind((CALLER, 4000))
        for n in range(125):
            packet = struct.pack("!BBHII", 128, 0, n, 160 * n, 1) + bytes([16] * 8 + [144] * 8) * 10
            rtp.sendto(packet, (HOST, int(re.search(r"m=audio (\d+)", answer)[1])))
            time.sleep(0.02)
    phone.send(phone.within(answer, "BYE", 3))
    messages = wait("the message", lambda: admin(8080, "voicemail/al")["messages"])
    wait("the CDR", Path("accounting.jsonl").read_text)
    trunk = {"domain": CALLEE, "user": "acme", "register": True}
    admin(8080, "trunks/carrier", "PUT", {"settings": trunk, "password": PASSWORD})
    end(server)
    # The program has written the whole path of the trunk's password.
    Path("office.toml").write_text(Path("office.toml").read_text().replace(os.getcwd(), "."))
    return messages


def balancer():
    text = f'role = "balancer"\nsite = {{ data_dir = "./balancer", {SECRET} }}\n'
    text += f'[balancer]\nlisten = "{HOST}:5060"\ninner = "{HOST}:5070"\n'
    for site in 1, 2:
        text += f'[[balancer.site]]\nid = {site}\nengines = ["{HOST}:507{site}"]\nweight = 1\n'
    serve("balancer", 8080, text)
    admin(8080, "route", "POST", {"serves": {"1": 2}, "weights": {"1": 0, "2": 7}})


def start_relay() -> None:
    options = f"""--config-file=none --table=-1 --foreground --log-stderr --log-level=3
        --num-threads=2 --interface={HOST} --listen-ng={HOST}:2223 --listen-http={HOST}:2223"""
    start("rtpengine", *options.split())
    wait("rtpengine", lambda: socket.create_connection((HOST, 2223))).close()


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        with cleanup:
            start_relay()
            phones = Phone(CALLER), Phone(CALLEE)
            facts = {"calls": two_sites(*phones), "voicemail": office(phones[0])}
            balancer()
        invite = phones[1].request("INVITE", "sip:al@home.test", "<sip:al@home.test>", "in", 1)
        outsider = f"From: <sip:+441@{CALLEE}>"
        facts["invite"] = invite.replace("From: <sip:al@home.test>", outsider)
        facts["ended_s"] = time.time()
        Path("facts.json").write_text(json.dumps(facts, indent=2) + "\n")
        # SQLite makes its shared memory anew from the log.
        shutil.copytree(folder, OUT, ignore=shutil.ignore_patterns("*-shm"))


if __name__ == "__main__":
    main()
