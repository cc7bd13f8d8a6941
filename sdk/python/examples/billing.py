"""The service that prepaid.py asks: seconds of credit, in billing.db of the current folder.

python3 billing.py alice=600 bob=30     # opens these accounts, unless they exist
curl http://127.0.0.1:9000/             # shows what is left of each

Rehome may send a question more than once, and a charge may overtake a slow reservation. A caller
who sends an old INVITE again gets the id of the old call. So a charge counts once for each
Idempotency-Key, not for each call, and a call that was charged gets no more credit.
"""

import json
import os
import sqlite3
import sys
import threading
from collections.abc import Mapping

from rehome import Response, Server, is_signed

SECRET = os.environ.get("BILLING_SECRET")
TABLES = """
    PRAGMA journal_mode = WAL;
    CREATE TABLE IF NOT EXISTS accounts (account TEXT PRIMARY KEY, bought INTEGER);
    CREATE TABLE IF NOT EXISTS reservations (call TEXT PRIMARY KEY, account TEXT, seconds INTEGER);
    CREATE TABLE IF NOT EXISTS charges (
        key TEXT PRIMARY KEY, call TEXT, account TEXT, seconds INTEGER);
    CREATE VIEW IF NOT EXISTS held AS
        SELECT * FROM reservations WHERE call NOT IN (SELECT call FROM charges);
    CREATE VIEW IF NOT EXISTS credit AS
        SELECT account, sum(seconds) AS seconds FROM (
            SELECT account, bought AS seconds FROM accounts
            UNION ALL SELECT account, -seconds FROM held
            UNION ALL SELECT account, -seconds FROM charges
        ) GROUP BY account;
"""
STATEMENTS = {
    # A call gets an hour at most, which leaves the rest for other calls of the account.
    "reserve": """
        INSERT OR IGNORE INTO reservations SELECT :call, account, min(seconds, 3600)
        FROM credit WHERE account = :account AND seconds > 0""",
    "charge": "INSERT OR IGNORE INTO charges VALUES (:key, :call, :account, :seconds)",
}


class Billing:
    def __init__(self, file: str, accounts: Mapping[str, int]) -> None:
        self.lock = threading.Lock()
        self.db = sqlite3.connect(file, isolation_level=None, check_same_thread=False)
        self.db.executescript(TABLES)
        self.db.executemany("INSERT OR IGNORE INTO accounts VALUES (?, ?)", accounts.items())

    def handle(self, method: str, headers: Mapping[str, str], body: bytes) -> Response:
        if SECRET and not is_signed(SECRET, headers, body):
            return Response.text("the signature is missing or wrong", 401)
        with self.lock:
            if method == "GET":
                return Response.json(dict(self.db.execute("SELECT * FROM credit")))
            try:
                ids = {"call": headers["rehome-call"], "key": headers["idempotency-key"]}
                self.db.execute(STATEMENTS[headers["rehome-question"]], json.loads(body) | ids)
            except (KeyError, TypeError, ValueError, sqlite3.ProgrammingError) as error:
                return Response.text(f"this is no question for billing: {error!r}", 400)
            row = self.db.execute("SELECT seconds FROM held WHERE call = :call", ids).fetchone()
            return Response.json({"seconds": row[0] if row else 0})


if __name__ == "__main__":
    opened = {name: int(seconds) for name, seconds in (it.split("=") for it in sys.argv[1:])}
    server = Server(Billing("billing.db", opened).handle, int(os.environ.get("PORT", "9000")))
    print(f"listening at {server.url}", file=sys.stderr)
    server.serve_forever()
