"""Records the stored formats that release 0.5 has added.

These are the archives of `rehome save`, named tokens, gaps, `lasting.sqlite-log` and clock files.

Usage: python3 record_0_5.py PROGRAM FOLDER

Run it as root in network and mount namespaces of its own (`unshare -nm`), with loopback up. An
archive names the folders that it was made from, so the script mounts an empty file system at /srv
and works there. It needs rtpengine, and takes six minutes, because a clock file is written seldom.
The keys and tokens in the recording are made for it, and protect nothing.
"""

import json
import os
import shutil
import socket
import subprocess
import time
from pathlib import Path

import record
from record import CALLEE, HOST, PROGRAM, Phone, admin, cleanup, serve, wait
from record_0_3 import ADD_AL, REGISTRAR, count, rehome, start_host
from record_0_4_offices import make_objects, start_hosts

FOLDER = "/srv"
SERVER = f"""edition = 2027
{record.SIP}{REGISTRAR}
site = {{ id = 1, data_dir = "./site1" }}
users = {{ file = "./users.toml", home_prefixes = ["+44"] }}
accounting = {{ file = "{FOLDER}/cdrs.jsonl" }}
"""


def printed(words: str) -> object:
    return json.loads(rehome(f"{words} --json"))


def add_token(words: str) -> str:
    [secret] = json.loads(rehome(f"tokens add {words} --json"))["tokens"].values()
    return str(secret)


def restore_hosts() -> None:
    """Moves the deployment to new disks, which leaves gaps in its bills."""
    for host in "a", "b", "w":
        shutil.rmtree(host)
    joins = json.loads(start_host("a", "restore rehome.tar --host a"))["join"]
    wait("host a", lambda: socket.create_connection((HOST, 7400))).close()
    for name, command in joins.items():
        start_host(name, command.removeprefix("rehome "))
    os.environ["REHOME_HOME"] = str(Path("a").resolve())
    wait("all hosts", lambda: subprocess.call([PROGRAM, "hosts"], stdout=subprocess.DEVNULL) == 0)


def deployment() -> dict[str, object]:
    """Leaves the folder of host a, an archive and an export."""
    with cleanup:
        start_hosts()
        make_objects()
        tokens = {
            "look": add_token("grafana role=look"),
            "tenant": add_token("ann role=administer --tenant acme.test"),
        }
        rehome("save rehome.tar")
    with cleanup:
        restore_hosts()
        commands = ["objects list"]
        for domain in "home.test", "adopted.test", "acme.test":
            commands += [f"objects list {domain}", f"objects changes {domain}"]
        answers = {words: printed(words) for words in commands}
        gaps = subprocess.run([PROGRAM, "events"], capture_output=True, text=True).stderr
        assert "may be missing" in gaps, gaps
        rehome("export export.json")
        rehome("save rehome.tar")
    del os.environ["REHOME_HOME"]
    for host in "b", "w":
        shutil.rmtree(host)
    for name in "deployment.toml", "menu.secret", "a/service.pid":
        os.remove(name)
    for file in Path("a/processes.toml"), Path("a/cli.json"):
        file.write_text(file.read_text().replace(f"{FOLDER}/", "./"))
    return {"tokens": tokens, "answers": answers, "gaps": gaps.splitlines()}


def call(caller: Phone, callee: Phone) -> None:
    uri = "sip:+441@home.test"
    caller.send(caller.request("INVITE", uri, f"<{uri}>", "billed", 1))
    proof = caller.proof("INVITE", uri)
    caller.send(caller.request("INVITE", uri, f"<{uri}>", "billed", 2, proof))
    callee.accept("INVITE")
    answer = caller.hear("SIP/2.0 200")
    caller.send(caller.within(answer, "ACK", 2))
    callee.hear("ACK")
    caller.send(caller.within(answer, "BYE", 3))
    callee.accept("BYE")
    caller.hear("SIP/2.0 200")


def server(caller: Phone, callee: Phone) -> dict[str, object]:
    """A single server bills a call and is saved."""
    record.configure("site1", 8081, SERVER)
    rehome(f"{ADD_AL} --config site1.toml")
    # A server writes its first clock file after an hour, but replaces an old one after 5 minutes.
    clock, old = Path("site1/events/events.clock"), f"{int(time.time() - 86_400) * 1000}\n"
    clock.parent.mkdir(parents=True, exist_ok=True)
    clock.write_text(old)
    with cleanup:
        serve("site1", 8081, SERVER)
        time.sleep(300)
        call(caller, callee)
        wait("the clock file", lambda: clock.read_text() != old)
        wait("the CDR", Path("cdrs.jsonl").read_text)
        wait("the leg's end", lambda: "ended" in json.dumps(admin(8081, "events")))
        events = admin(8081, "events")["events"]
        rehome("save server.tar --config site1.toml")
    config = Path("site1.toml")
    config.write_text(config.read_text().replace(f"{FOLDER}/", "./"))
    return {"events": events}


def killed_site(caller: Phone, callee: Phone) -> None:
    """A site whose peer is away bills a call, and is killed soon after al has registered."""
    text = f"""edition = 2027
{record.state(2, 1, 7201)}{record.SIP}{REGISTRAR}
users = {{ file = "./users.toml", home_prefixes = ["+44"] }}
"""
    with cleanup:
        serve("site2", 8082, text)
        call(caller, callee)
        log = Path("site2/lasting.sqlite-log")
        caller.log_in("REGISTER", "sip:home.test", "<sip:al@home.test>")
        wait("the registration in the log", lambda: b"REGISTER" in log.read_bytes())
    rows = "saved WHERE instr(body, CAST('REGISTER' AS BLOB))"
    assert count("site2/lasting.sqlite", rows) == 0, "the log was folded"


def main() -> None:
    subprocess.check_call(["mount", "-t", "tmpfs", "recording", FOLDER])
    os.chdir(FOLDER)
    facts = deployment()
    phones = Phone(record.CALLER), Phone(CALLEE)
    facts |= server(*phones)
    killed_site(*phones)
    facts["ended_s"] = time.time()
    Path("facts.json").write_text(json.dumps(facts, indent=2) + "\n")
    # Closing a database moves its log into it, which takes far less room.
    for file in Path().rglob("*.sqlite"):
        count(str(file), "sqlite_schema")
    shutil.copytree(FOLDER, record.OUT)


if __name__ == "__main__":
    main()
