"""As much SIP as a phone and a carrier need on loopback, where no datagram is lost."""

import asyncio
import hashlib
import re
import socket
import uuid

from stream import Stream, until

REHOME = ("127.0.0.1", 5060)
DOMAIN = "office.test"
PASSWORD = "a-long-password-for-tests"


def header(message: str, name: str) -> str:
    return re.findall(rf"(?mi)^{name}: *(.*)\r$", message)[0]


def body_of(message: str) -> str:
    return message.partition("\r\n\r\n")[2]


def credentials(challenge: str, user: str, method: str, uri: str) -> str:
    """RFC 2617 §3.2.2."""

    def md5(*parts: str) -> str:
        return hashlib.md5(":".join(parts).encode()).hexdigest()

    nonce = re.findall(r'nonce="([^"]*)"', challenge)[0]
    proof = md5(md5(user, DOMAIN, PASSWORD), nonce, "00000001", "c", "auth", md5(method, uri))
    name = "Proxy-Authorization" if challenge.startswith("SIP/2.0 407") else "Authorization"
    return (
        f'{name}: Digest username="{user}", realm="{DOMAIN}", nonce="{nonce}", uri="{uri}", '
        f'qop=auth, nc=00000001, cnonce="c", response="{proof}"'
    )


class Party:
    """One address with many calls. It knows neither INFO nor REFER."""

    def __init__(self, user: str, ip: str) -> None:
        self.user = user
        self.ip = ip
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        self.socket.bind((ip, 5060))
        # The stream and the status with which it answers each number.
        self.expected: dict[str, tuple[Stream, int]] = {}
        # By Call-ID.
        self.streams: dict[str, Stream] = {}
        # The final responses to its requests and its own to others, by Call-ID and CSeq.
        self.finals: dict[tuple[str, str], str] = {}
        self.given: dict[tuple[str, str], tuple[list[str], str]] = {}
        asyncio.get_running_loop().add_reader(self.socket, self.receive)

    def send(self, lines: list[str], body: str = "") -> None:
        lines = [*lines, f"Contact: <sip:{self.user}@{self.ip}>", f"Content-Length: {len(body)}"]
        lines.append("Allow: INVITE, ACK, CANCEL, BYE, OPTIONS, UPDATE, NOTIFY")
        if body:
            lines.append(f"Content-Type: application/{'sdp' if body[0] == 'v' else 'dtmf-relay'}")
        self.socket.sendto("\r\n".join([*lines, "", body]).encode(), REHOME)

    def receive(self) -> None:
        message = self.socket.recv(65_535).decode()
        name = header(message, "Call-ID"), header(message, "CSeq")
        if message.startswith("SIP/"):
            if not message.startswith("SIP/2.0 1"):
                self.finals[name] = message
        elif not message.startswith("ACK"):
            if name not in self.given:
                self.given[name] = self.response_to(message)
            self.send(*self.given[name])
        elif body_of(message):
            self.streams[name[0]].take(body_of(message))

    def response_to(self, request: str) -> tuple[list[str], str]:
        call_id = header(request, "Call-ID")
        to = header(request, "To")
        status = 405 if request.startswith(("INFO", "REFER")) else 200
        body = None
        if request.startswith("INVITE"):
            if ";tag=" not in to:
                self.streams[call_id], status = self.expected[re.findall(r":(.*)@", request)[0]]
                to += ";tag=callee"
            stream = self.streams[call_id]
            body = stream.answer(body_of(request)) if body_of(request) else stream.sdp()
            status = status if body else 488
        copied = [f"{it}: {header(request, it)}" for it in ("Via", "From", "Call-ID", "CSeq")]
        return [f"SIP/2.0 {status} Status", f"To: {to}", *copied], body or ""


class Call:
    """A call that a party makes."""

    def __init__(self, party: Party, number: str, stream: Stream) -> None:
        self.party = party
        self.stream = stream
        self.id = uuid.uuid4().hex
        self.uri = f"sip:{number}@{DOMAIN}"
        self.to = f"<{self.uri}>"
        self.cseq = 0
        party.streams[self.id] = stream

    def lines(self, method: str, to: str, branch: str = "") -> list[str]:
        return [
            f"{method} {self.uri} SIP/2.0",
            f"Via: SIP/2.0/UDP {self.party.ip};branch=z9hG4bK{self.id}-{self.cseq}{branch}",
            f"From: <sip:{self.party.user}@{DOMAIN}>;tag=caller",
            f"To: {to}",
            f"Call-ID: {self.id}",
            f"CSeq: {self.cseq} {method}",
            "Max-Forwards: 70",
        ]

    async def ask(self, method: str, body: str = "", *more: str) -> None:
        self.cseq += 1
        name = self.id, f"{self.cseq} {method}"
        self.party.send([*self.lines(method, self.to), *more], body)
        await until(lambda: f"the response to {method}", lambda: name in self.party.finals)
        response = self.party.finals[name]
        status = int(response.split()[1])
        if method == "INVITE" and status == 200:
            self.to = header(response, "To")
            self.uri = re.findall("<(.*)>", header(response, "Contact"))[0]
            assert self.stream.take(body_of(response)), response
            self.party.send(self.lines("ACK", self.to, "-ack"))
        elif method == "INVITE":
            self.party.send(self.lines("ACK", header(response, "To")))
        if status in (401, 407) and "Digest" not in "".join(more):
            login = credentials(response, self.party.user, method, self.uri)
            await self.ask(method, body, *more, login)
        elif status == 491:
            await self.ask(method, body, *more)
        else:
            assert status < 300, response

    async def offer(self, direction: str = "sendrecv") -> None:
        self.stream.direction = direction
        await self.ask("INVITE", self.stream.sdp())

    async def press(self, keys: str) -> None:
        if self.stream.form != "info":
            return self.stream.press(keys)
        for key in keys:
            await self.ask("INFO", f"Signal={key}\r\nDuration=160\r\n")

    async def hang_up(self) -> None:
        self.stream.task.cancel()
        await self.ask("BYE")
