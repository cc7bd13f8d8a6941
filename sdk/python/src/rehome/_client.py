"""The way in: tells an application something from outside a call."""

import contextlib
import json
import os
import ssl
import time
import uuid
from collections.abc import Sequence
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from typing import Any
from urllib.parse import SplitResult, quote, urlsplit

# An edge passes on 16 MiB in one answer.
_PART_BYTES = 8 << 20


@dataclass(frozen=True)
class Taken:
    """Rehome has stored the event."""

    call: str
    """The id of the call, which is a key for further events."""
    repeated: bool
    """The idempotency key was known, so that nothing was done again."""
    unprotected: bool = False
    """The backup site was to have the event before this answer, but is away or slow."""


@dataclass(frozen=True)
class Snapshot:
    """A call or key as it is stored."""

    call: str
    state: Any
    legs: dict[str, str]
    answer: Any = None
    """What the handler has given to `Call.respond`."""


class NotTaken(Exception):
    """Rehome has refused the event with `status`, or has not confirmed it in time (`None`).

    An event that was not confirmed may be stored all the same. It is safe to tell it again with
    the same `idempotency_key`.
    """

    def __init__(self, reason: str, status: int | None, idempotency_key: str) -> None:
        super().__init__(reason)
        self.status = status
        self.idempotency_key = idempotency_key


class Client:
    """Posts events to one application, at the admin addresses of one or more hosts or engines.

    `ca_file`, by default $REHOME_CA_FILE, has the certificates that are trusted for `https`, such
    as the `ca.pem` of a deployment. Without either, those of the system are.
    """

    def __init__(
        self,
        url: str | Sequence[str],
        application: str,
        *,
        token: str | None = None,
        ca_file: str | os.PathLike[str] | None = None,
    ) -> None:
        self._urls = [urlsplit(one) for one in ([url] if isinstance(url, str) else url)]
        if not self._urls or any(one.scheme not in ("http", "https") for one in self._urls):
            raise ValueError(f"{url!r} is no address like http://127.0.0.1:8080")
        self._path = f"/v1/applications/{quote(application, safe='')}/"
        self._headers = {"Content-Type": "application/json"}
        ca_file = ca_file or os.environ.get("REHOME_CA_FILE")
        self._tls = ssl.create_default_context(cafile=ca_file) if ca_file else None
        if token:
            self._headers["Authorization"] = f"Bearer {token.strip()}"

    def tell(
        self, key: str, body: object, *, idempotency_key: str | None = None, within: float = 10
    ) -> Taken:
        """Makes `body` the event `Told` of a call: `key` is its id, or a name that may begin one.

        Blocks for up to `within` seconds, trying the addresses in turn under one idempotency key.
        """
        taken = self._request(quote(key, safe=""), _json(body), idempotency_key, within)
        return Taken(taken["call"], taken["repeated"], taken.get("unprotected", False))

    def ask(
        self, key: str, body: object, *, idempotency_key: str | None = None, within: float = 10
    ) -> Snapshot:
        """Like `tell`, but waits until the application has taken its step."""
        done = self._request(quote(key, safe="") + "?wait", _json(body), idempotency_key, within)
        return Snapshot(done["call"], done["state"], done["legs"], done["answer"])

    def read(self, key: str, *, within: float = 10) -> Snapshot:
        """The state of a call or key. Raises `NotTaken` with the status 404 if it has none."""
        read = self._request(quote(key, safe=""), None, None, within)
        return Snapshot(read["call"], read["state"], read["legs"])

    def recording(self, key: str, *, within: float = 30) -> bytes:
        """The WAV file under a key. The token of NAME opens the keys below `applications/NAME/`."""
        file = bytearray()
        while True:
            path = f"/v1/recordings/{quote(key)}?offset={len(file)}&length={_PART_BYTES}"
            part = self._exchange(path, None, None, within)
            file += part
            if len(part) < _PART_BYTES:
                return bytes(file)

    def _request(self, target: str, data: bytes | None, once: str | None, within: float) -> Any:
        return json.loads(self._exchange(self._path + target, data, once, within))

    def _exchange(self, target: str, data: bytes | None, once: str | None, within: float) -> bytes:
        once = once or uuid.uuid4().hex
        deadline, reason, attempt = time.monotonic() + within, "no time to try", 0
        while (left := deadline - time.monotonic()) > 0:
            url = self._urls[attempt % len(self._urls)]
            try:
                status, answer = self._send(
                    url, target, once, data, min(left, within / len(self._urls))
                )
            except (OSError, HTTPException) as error:
                reason = f"{url.netloc}: {error}"
            else:
                if status in (200, 202):
                    return answer
                reason = f"{url.netloc} answered {status}: {answer.decode(errors='replace')}"
                if status < 500 and status not in (408, 429):
                    raise NotTaken(reason, status, once)
            attempt += 1
            if attempt % len(self._urls) == 0:
                time.sleep(max(0, min(0.25, deadline - time.monotonic())))
        raise NotTaken(reason, None, once)

    def _send(
        self, url: SplitResult, target: str, once: str, data: bytes | None, timeout: float
    ) -> tuple[int, bytes]:
        connection: HTTPConnection
        if url.scheme == "https":
            connection = HTTPSConnection(url.netloc, timeout=timeout, context=self._tls)
        else:
            connection = HTTPConnection(url.netloc, timeout=timeout)
        with contextlib.closing(connection):
            path = url.path.rstrip("/") + target
            method = "GET" if data is None else "POST"
            connection.request(method, path, data, self._headers | {"Idempotency-Key": once})
            response = connection.getresponse()
            return response.status, response.read()


def _json(body: object) -> bytes:
    return json.dumps(body, allow_nan=False, ensure_ascii=False).encode()
