"""Records the stored formats that release 0.3 has added to those of record.py.

Usage: python3 record_0_3.py PROGRAM FOLDER

Run it as root in a network namespace of its own, with loopback up. It needs rtpengine and Debian's
PostgreSQL. The keys and tokens in the recording are made for it, and protect nothing.
"""

import contextlib
import http.server
import json
import os
import shutil
import socket
import sqlite3
import subprocess
import tempfile
import threading
import time
from pathlib import Path

import record
from record import HOST, PROGRAM, Phone, admin, cleanup, serve, wait

REGISTRAR = 'registrar = { domains = ["home.test"] }\nadmission = { algorithms = ["MD5"] }\n'
ADD_AL = "users add al --password-stdin --dial +44"
DEPLOYMENT = f"""{REGISTRAR}users = {{}}
application.menu = {{ url = "http://{HOST}:8000/", secret_file = "menu.secret" }}
[deployment]
hosts = [
  {{ name = "a", site = 1, address = "{HOST}" }},
  {{ name = "b", site = 2, address = "127.0.93.4" }},
  {{ name = "w", address = "127.0.93.5" }},
]
"""


def rehome(words: str) -> str:
    return subprocess.check_output([PROGRAM, *words.split()], input=record.PASSWORD, text=True)


def stop(process: subprocess.Popen[bytes]) -> None:
    process.terminate()
    process.wait(60)


def count(file: str, rows: str) -> int:
    with contextlib.closing(sqlite3.connect(file)) as database:
        return int(database.execute(f"SELECT count(*) FROM {rows}").fetchone()[0])


class Application(http.server.BaseHTTPRequestHandler):
    """Connects each call. The action `remember` gives its record schema 5."""

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        desk = {"uri": f"sip:desk@{record.CALLEE}"}
        actions = [
            {"type": "remember", "for_ms": 0},
            {"type": "dial", "leg": "desk", "to": desk, "ring_ms": 30000},
            {"type": "link", "one": "caller", "other": "desk"},
        ]
        body = json.dumps({"version": "1", "state": {"tried": 1}, "actions": actions}).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def site(own: int, other: int, more: str) -> subprocess.Popen[bytes]:
    Path(f"users{own}.toml").touch(0o600)
    text = f"""{record.state(own, other, 7200 + other)}{REGISTRAR}{record.MEDIA}{more}
users = {{ file = "./users{own}.toml" }}
accounting = {{ file = "./cdrs{own}.jsonl" }}
application.connect = {{ url = "http://{HOST}:8000/", events = ["begin"] }}
"""
    return serve(f"site{own}", 8080 + own, text)


def connect(caller: Phone, callee: Phone, call: str) -> dict[str, str]:
    uri = "sip:+441@home.test"
    invite: list[str] = []
    answering = threading.Thread(target=lambda: invite.append(callee.accept("INVITE")))
    answering.start()
    answer = caller.log_in("INVITE", uri, f"<{uri}>", call)
    answering.join()
    assert f"c=IN IP4 {HOST}" in answer, "the call is not relayed"
    caller.send(caller.within(answer, "ACK", 2))
    callee.hear("ACK")
    return {"bye": caller.within(answer, "BYE", 3), "callee": record.header(invite[0], "Call-ID")}


def blackout() -> dict[str, str]:
    """Al is added, registers and ends a call. Both sites are killed during his second call."""
    record.start_relay()
    application = http.server.ThreadingHTTPServer((HOST, 8000), Application)
    threading.Thread(target=application.serve_forever, daemon=True).start()
    caller = Phone(record.CALLER)
    callee = Phone(record.CALLEE)
    site(1, 2, record.SIP + 'database = { url = "sqlite" }\nspill = { after_s = 1 }')
    site(2, 1, record.SIP.replace(f"{HOST}:5060", f"{HOST}:5062"))
    rehome(f"{ADD_AL} --config site1.toml")
    wait("al at site 2", Path("users2.toml").read_text)
    wait("al at site 1", lambda: any(it["users"] for it in admin(8081, "status")["directory"]))
    caller.log_in("REGISTER", "sip:home.test", "<sip:al@home.test>")
    caller.send(connect(caller, callee, "ended")["bye"])
    callee.accept("BYE")
    caller.hear("SIP/2.0 200")
    wait("the copy of the CDR", Path("cdrs2.jsonl-copies").read_text)
    call = connect(caller, callee, "schema5")
    rows = "record WHERE instr(body, CAST('schema5' AS BLOB))"
    wait("the call's row", lambda: count("site1/calls.sqlite", rows))
    wait("the lasting call", lambda: b"schema5" in Path("site1/lasting.sqlite-wal").read_bytes())
    return call


def snapshot() -> None:
    """A server reads al from PostgreSQL, whose own files are not kept."""
    programs = max(Path("/usr/lib/postgresql").glob("*/bin"))
    data = cleanup.enter_context(tempfile.TemporaryDirectory())
    shutil.chown(data, "nobody")
    initdb = [f"{programs}/initdb", "--no-sync", "--auth=trust", "--username=rehome", data]
    subprocess.check_output(initdb, user="nobody", cwd=data)
    Path(data, "pg_hba.conf").write_text("host all all 127.0.0.0/8 trust\n")
    postgres = [f"{programs}/postgres", "-F", "-D", data, "-k", data, "-h", HOST]
    cleanup.callback(stop, subprocess.Popen(postgres, user="nobody", cwd=data))
    wait("PostgreSQL", lambda: subprocess.call([programs / "pg_isready", "-qh", HOST]) == 0)
    text = f"""{record.SIP}{REGISTRAR}site = {{ id = 1, data_dir = "./snapshot" }}
users = {{ url = "postgres://rehome@{HOST}/postgres" }}
"""
    record.configure("snapshot", 8080, text)
    rehome(f"{ADD_AL} --config snapshot.toml")
    serve("snapshot", 8080, text)
    wait("the snapshot", Path("snapshot/users.snapshot").read_text)


def start_host(name: str, words: str) -> str:
    os.environ["REHOME_HOME"] = str(Path(name).resolve())
    printed = rehome(f"{words} --no-start --json")
    cleanup.callback(stop, record.start(PROGRAM, "serve"))
    return printed


def deployment() -> None:
    """Three hosts join, and each writes its state into the directory."""
    Path("deployment.toml").write_text(DEPLOYMENT)
    Path("menu.secret").write_text("a file that travels with the settings\n")
    joins = json.loads(start_host("a", "init deployment.toml --host a"))["join"]
    wait("host a", lambda: socket.create_connection((HOST, 7400))).close()
    rehome(ADD_AL)
    for name, command in joins.items():
        start_host(name, command.removeprefix("rehome "))
    os.environ["REHOME_HOME"] = str(Path("a").resolve())
    wait("all hosts", lambda: subprocess.call([PROGRAM, "hosts"], stdout=subprocess.DEVNULL) == 0)
    rehome("export export.json")


def keep(folder: str) -> None:
    """Copies what the tests need, without the paths of this machine."""
    for host in "b", "w":
        shutil.rmtree(host)
    for name in "deployment.toml", "menu.secret", "a/service.pid":
        os.remove(name)
    for file in Path("a/processes.toml"), Path("a/cli.json"):
        file.write_text(file.read_text().replace(folder, "."))
    # Closing a database moves its log into it, which takes far less room.
    for file in Path().rglob("*.sqlite"):
        count(str(file), "sqlite_schema")
    for file in filter(Path.is_file, Path().rglob("*")):
        assert folder.encode() not in file.read_bytes(), f"{file} has a path of this machine"
    shutil.copytree(folder, record.OUT)


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        with cleanup:
            call = blackout()
        with cleanup:
            snapshot()
        with cleanup:
            deployment()
        facts = {"call": call, "ended_s": time.time()}
        Path("facts.json").write_text(json.dumps(facts, indent=2) + "\n")
        keep(folder)


if __name__ == "__main__":
    main()
