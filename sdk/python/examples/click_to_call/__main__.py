"""Click to call: starts a node, the application and its page, until it is interrupted."""

import argparse
import contextlib
import secrets
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

from application import app
from page import Page
from rehome import Client, Server

CONFIGURATION = """
edition = 2027
site = {{ id = 1, data_dir = "data", secret = "{secret}" }}
sip = {{ listen = "{sip}", advertise = "{sip}" }}
admin = {{ listen = "{admin}" }}
limits = {{ drain_s = 0 }}

[application.click]
url = "{application}"
events = ["told", "answered", "failed", "ended"]
token = "{token}"

[service.page]
url = "{service}"
"""


def arguments() -> argparse.Namespace:
    example = "example: Alice=sip:alice@127.0.0.1:5071 Bob=sip:bob@127.0.0.1:5072"
    parser = argparse.ArgumentParser("click_to_call", description=__doc__, epilog=example)
    parser.add_argument("phones", nargs="+", metavar="NAME=URI", help="two phones or more")
    parser.add_argument("--rehome", default="rehome", help="the program (%(default)s)")
    parser.add_argument(
        "--sip", default="127.0.0.1:5060", help="where phones reach Rehome (%(default)s)"
    )
    parser.add_argument("--admin", default="127.0.0.1:8080", help="its admin address (%(default)s)")
    parser.add_argument("--port", default=3000, type=int, help="of the page (%(default)s)")
    given = parser.parse_args()
    if len(given.phones) < 2 or not all("=sip:" in phone for phone in given.phones):
        parser.error(f"name two phones or more, for {example}")
    program = shutil.which(given.rehome)
    if not program:
        parser.error(f"there is no program {given.rehome}; say --rehome target/release/rehome")
    given.rehome = Path(program).absolute()
    return given


def main() -> int:
    given, token = arguments(), secrets.token_hex(32)
    phones = dict(phone.split("=", 1) for phone in given.phones)
    page = Page(given.port, phones, Client(f"http://{given.admin}", "click", token=token))
    application, service = Server(app.handle, port=0), Server(page.hear, port=0)
    for server in (page, application, service):
        threading.Thread(target=server.serve_forever, daemon=True).start()
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "rehome.toml")
        file.write_text(
            CONFIGURATION.format(
                secret=secrets.token_hex(32),
                sip=given.sip,
                admin=given.admin,
                application=application.url,
                token=token,
                service=service.url,
            )
        )
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        with subprocess.Popen([given.rehome, "serve", "--config", file], cwd=folder) as node:
            with contextlib.suppress(KeyboardInterrupt):
                print(f"Open http://127.0.0.1:{page.server_port}/", flush=True)
                return node.wait()
            node.terminate()
    return 0


if __name__ == "__main__":
    sys.exit(main())
