"""The phones of `cargo xtask bench connections`. Debian's SIPp speaks no TLS.

Usage: connections.py TRANSPORT PORT SOCKETS RATE CALLS

It opens the sockets to a port of 127.0.0.1, has an OPTIONS answered on each, prints a line and
waits for one. Then it places the calls, on one socket after the other, prints how many seconds that
took, and waits again. Nothing is repeated: a lost message or a refusal ends it with an error.
"""

import re
import resource
import socket
import ssl
import sys
import time

TRANSPORT = sys.argv[1]
PORT, SOCKETS, RATE, CALLS = map(int, sys.argv[2:])
TLS = ssl.create_default_context(cafile="sip.pem")
# Some systems prefer P-384, which makes 10,000 handshakes take minutes.
TLS.set_ecdh_curve("prime256v1")
SDP = (
    "v=0\r\no=- 1 1 IN IP4 127.0.0.1\r\ns=-\r\nc=IN IP4 127.0.0.1\r\nt=0 0\r\n"
    "m=audio 30000 RTP/AVP 8 101\r\na=rtpmap:101 telephone-event/8000\r\na=sendrecv\r\n"
)


def header(name, head):
    return re.search(f"\r\n{name}: *([^\r]*)", head)[1]


class Phone:
    """One socket, with one call at a time."""

    def __init__(self):
        kind = socket.SOCK_DGRAM if TRANSPORT == "udp" else socket.SOCK_STREAM
        self.socket = socket.socket(type=kind)
        self.socket.settimeout(20)
        self.socket.connect(("127.0.0.1", PORT))
        if TRANSPORT != "udp":
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if TRANSPORT == "tls":
            self.socket = TLS.wrap_socket(self.socket, server_hostname="127.0.0.1")
        self.port, self.unread, self.calls = self.socket.getsockname()[1], "", 0
        self.ask()

    def ask(self):
        self.begin("", "OPTIONS", "")
        self.accepted("OPTIONS")

    def begin(self, user, method, body):
        self.calls += 1
        self.target = f"sip:{user}127.0.0.1:{PORT}"
        self.to = f"<{self.target}>"
        self.send(1, method, body)

    def send(self, cseq, method, body=""):
        here, call = f"127.0.0.1:{self.port}", f"{self.port}-{self.calls}"
        kind = "Content-Type: application/sdp\r\n" if body else ""
        self.socket.sendall(
            f"{method} {self.target} SIP/2.0\r\n"
            f"Via: SIP/2.0/{TRANSPORT.upper()} {here};branch=z9hG4bK{call}{method}\r\n"
            f"Max-Forwards: 70\r\nFrom: <sip:phone@{here}>;tag={call}\r\nTo: {self.to}\r\n"
            f"Call-ID: {call}\r\nCSeq: {cseq} {method}\r\n"
            f"Contact: <sip:phone@{here};transport={TRANSPORT}>\r\n"
            f"{kind}Content-Length: {len(body)}\r\n\r\n{body}".encode()
        )

    def next_head(self):
        while True:
            head, end, rest = self.unread.partition("\r\n\r\n")
            if end and len(rest) >= (length := int(header("Content-Length", head))):
                self.unread = rest[length:]
                return head
            self.unread += self.socket.recv(8192).decode() or sys.exit("a connection was closed")

    def accepted(self, method):
        while True:
            head = self.next_head()
            if not head.startswith(("SIP/2.0 1", "SIP/2.0 2")):
                sys.exit(f"{method} got {head}")
            if head.startswith("SIP/2.0 2") and header("CSeq", head).endswith(method):
                return head

    def acknowledge(self):
        head = self.accepted("INVITE")
        self.to, self.target = header("To", head), re.search("<(.*?)>", header("Contact", head))[1]
        self.send(1, "ACK")


def place_calls(phones):
    """Each step of a call comes a fixed number of calls after its beginning."""
    hold = min(RATE, SOCKETS // 2)
    lag = hold // 10
    steps = [
        (0, lambda phone: phone.begin("callee@", "INVITE", SDP)),
        (lag, Phone.acknowledge),
        (hold, lambda phone: phone.send(2, "BYE")),
        (hold + lag, lambda phone: phone.accepted("BYE")),
    ]
    began = time.monotonic()
    for tick in range(CALLS + hold + lag):
        time.sleep(max(0, began + tick / RATE - time.monotonic()))
        for after, step in steps:
            if 0 <= tick - after < CALLS:
                step(phones[(tick - after) % SOCKETS])
    return time.monotonic() - began - (hold + lag) / RATE


def main():
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    phones = [Phone() for _ in range(SOCKETS)]
    input("open\n")
    if not CALLS:
        # A server must not look small because it has closed some of them.
        for phone in phones:
            phone.ask()
    input(f"{place_calls(phones) if CALLS else 0}\n")


main()
