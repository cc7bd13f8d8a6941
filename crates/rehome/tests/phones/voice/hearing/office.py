"""An office with two relays, each with a tap of its own, a phone and a carrier."""

import json
import subprocess
import urllib.request
import wave
from pathlib import Path

from party import DOMAIN, PASSWORD, Call, Party
from sound import frame
from stream import Stream, until

# The tones of the phone, the carrier, a third party, the menus, the music and the beep.
PHONE, CARRIER, THIRD, MENU, CHOSEN, MUSIC, BEEP = 550, 350, 1750, 700, 900, 1100, 1000
SITE = f'site.secret = "{"5a" * 32}"\n'
OFFICE = f"""
country = "DE"
site.id = 1
site.data_dir = "data"
limits.backlog_ms = 0
admin.listen = "127.0.0.1:8080"
sip = {{ listen = "127.0.0.1:5060", advertise = "127.0.0.1:5060" }}
registrar.domains = ["{DOMAIN}"]
users = {{ home_prefixes = ["+49"], calls_max = 100, calls_per_minute = 6000 }}
user = [{{ name = "alice", password = "{PASSWORD}" }}, {{ name = "bob" }}, {{ name = "carol" }}]
b2bua.next_hop = "carrier"
trunk = [{{ name = "carrier", number = "+4930100", domain = "c.test", to = ["127.0.0.8:5060"] }}]
voicemail.sounds.beep = "tone:{BEEP}/2000"

[[menu]]
name = "main"
number = "100"
prompt = "tone:{MENU}/60000"
keys = {{ 1 = "+4940999999", 51 = "menu:chosen" }}

[[menu]]
name = "chosen"
prompt = "tone:{CHOSEN}/60000"
keys = {{ 0 = "bob" }}

[media]
dead_after_ms = 20000
relay = "always"
sounds = "sounds"
music = "music.wav"
language = "fr"
"""


class Office:
    """Calls use the first relay for as long as that lives."""

    def __init__(self, program: str, folder: Path, more: str = "") -> None:
        self.more = more
        self.program = program
        self.folder = folder
        self.token = ""
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.phone = Party("alice", "127.0.0.7")
        self.carrier = Party("carrier", "127.0.0.8")

    def run(self, name: str, *command: str) -> None:
        with open(self.folder / f"{name}.log", "ab") as log:
            self.processes[name] = subprocess.Popen(
                command, cwd=self.folder, stdout=log, stderr=log
            )

    def serve(self, name: str, text: str) -> None:
        (self.folder / f"{name}.toml").write_text(SITE + text)
        self.run(name, self.program, "serve", "--config", f"{name}.toml")

    def kill(self, *names: str) -> None:
        for name in names:
            self.processes[name].kill()
            self.processes[name].wait()

    async def start(self, storage: str = 'folder = "storage", listen = "127.0.0.1:7300"') -> None:
        # The taps lack this folder, so the music is handed to them.
        (self.folder / "sounds").mkdir()
        with wave.open(str(self.folder / "sounds/music.wav"), "wb") as music:
            music.setparams((1, 2, 8000, 0, "NONE", ""))
            music.writeframes(frame((MUSIC,)) * 250)
        text = f"storage = {{ {storage} }}{OFFICE}"
        for site in (1, 2):
            control, tap = f"127.0.0.1:222{site}", f"127.0.0.1:223{site}"
            self.run(
                f"relay{site}",
                *"rtpengine --config-file=none --table=-1 --foreground --log-stderr".split(),
                *"--log-level=5 --num-threads=2 --interface=127.0.0.1 --dtmf-no-suppress".split(),
                *f"--listen-ng={control} --listen-http={control} --dtmf-log-dest={tap}".split(),
                *f"--port-min={site}0000 --port-max={site}2000".split(),
            )
            self.serve(
                f"tap{site}",
                f'role = "tap"\nstorage.servers = ["127.0.0.1:7300"]\n'
                f'admin.listen = "127.0.0.1:808{site}"\n'
                f'tap = {{ listen = "{tap}", relay = "{control}", relay_http = "{control}" }}\n',
            )
            text += f'[[media.relays]]\nname = "r{site}"\nsite = {site}\ntap = "{tap}"\n'
            text += f'control = "{control}"\nhttp = "{control}"\n'
        self.serve("office", text + self.more)
        await until(lambda: "the office", self.is_ready, 120)

    def get(self, path: str, port: int = 8080) -> bytes:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        url = f"http://127.0.0.1:{port}"
        if not self.token:
            # All processes have the same secret, and so the same token.
            command = [self.program, "admin-token", "--admin", url]
            self.token = subprocess.run(command, capture_output=True, text=True).stdout.strip()
        opener.addheaders = [("Authorization", f"Bearer {self.token}")]
        return opener.open(url + path, timeout=30).read()

    def is_ready(self) -> bool:
        for name, process in self.processes.items():
            assert process.poll() is None, (self.folder / f"{name}.log").read_text()
        try:
            self.get("/v1/ready")
            relays = json.loads(self.get("/v1/status"))["relays"]
            self.counters_of_tap(1)
        except OSError:
            return False
        return [relay["state"] for relay in relays] == ["alive", "alive"]

    def counters_of_tap(self, site: int) -> dict[str, int]:
        return json.loads(self.get("/v1/status", 8080 + site))["counters"]

    def expect(self, tone: int, *kind: str, status: int = 200) -> tuple[str, Stream]:
        """A new outside number, and the stream with which the carrier answers it."""
        number = f"+4940{200_000 + len(self.carrier.expected)}"
        stream = Stream(self.carrier.ip, tone, *kind)
        self.carrier.expected[number] = stream, status
        return number, stream

    async def dial(self, number: str, *kind: str) -> Call:
        call = Call(self.phone, number, Stream(self.phone.ip, PHONE, *kind))
        await call.offer()
        return call
