//! The phone of a tenant's user 20. It sends nothing twice, since loopback loses nothing.

use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::time::Duration;

use crate::busy_hour::provider::md5;
use crate::overload::text::{NO_BODY, value};

const PATIENCE: Duration = Duration::from_secs(30);
const SDP: &str = "v=0\r\no=- 1 1 IN IP4 127.0.0.2\r\ns=-\r\nc=IN IP4 127.0.0.2\r\nt=0 0\r\n\
    m=audio 20000 RTP/AVP 8\r\n";

pub(super) struct Phone {
    socket: UdpSocket,
    domain: &'static str,
    calls: u32,
}

impl Phone {
    pub(super) fn new(server: SocketAddr, domain: &'static str) -> Result<Self, String> {
        let open = || -> io::Result<Self> {
            let socket = UdpSocket::bind("127.0.0.2:0")?;
            socket.connect(server)?;
            socket.set_read_timeout(Some(PATIENCE))?;
            Ok(Self { socket, domain, calls: 0 })
        };
        open().map_err(|error| format!("the phone's socket: {error}"))
    }

    /// Dials, waits for the answer, and hangs up.
    pub(super) fn call(&mut self, number: &str) -> Result<(), String> {
        self.calls += 1;
        let uri = format!("sip:{number}@{}", self.domain);
        self.converse(&uri).map_err(|error| format!("the call to {uri}: {error}"))
    }

    fn converse(&self, uri: &str) -> io::Result<()> {
        let to = format!("<{uri}>");
        let length = SDP.len();
        let offer =
            format!("Content-Type: application/sdp\r\nContent-Length: {length}\r\n\r\n{SDP}");
        self.send("INVITE", uri, &to, 1, &offer)?;
        let challenge = self.hear("1 INVITE", "SIP/2.0 407")?;
        self.send("ACK", uri, value(&challenge, "To:"), 1, NO_BODY)?;
        self.send("INVITE", uri, &to, 2, &(self.credentials(&challenge, uri) + &offer))?;
        let answer = self.hear("2 INVITE", "SIP/2.0 200")?;
        let target = value(&answer, "Contact:").split(['<', '>']).nth(1).unwrap_or(uri);
        self.send("ACK", target, value(&answer, "To:"), 2, NO_BODY)?;
        self.send("BYE", target, value(&answer, "To:"), 3, NO_BODY)
    }

    fn credentials(&self, challenge: &str, uri: &str) -> String {
        let Self { domain, calls, .. } = self;
        let (_, rest) = challenge.split_once("nonce=\"").unwrap_or_default();
        let (nonce, _) = rest.split_once('"').unwrap_or_default();
        let login = md5(&format!("20:{domain}:secret"));
        let request = md5(&format!("INVITE:{uri}"));
        let response = md5(&format!("{login}:{nonce}:{calls:08x}:c{calls}:auth:{request}"));
        format!(
            "Proxy-Authorization: Digest username=\"20\", realm=\"{domain}\", nonce=\"{nonce}\", \
             uri=\"{uri}\", qop=auth, nc={calls:08x}, cnonce=\"c{calls}\", \
             response=\"{response}\"\r\n"
        )
    }

    fn call_id(&self) -> String {
        format!("{}.{}", self.calls, self.domain)
    }

    fn send(&self, method: &str, uri: &str, to: &str, cseq: u32, rest: &str) -> io::Result<()> {
        let own = self.socket.local_addr()?;
        let id = self.call_id();
        let domain = self.domain;
        let text = format!(
            "{method} {uri} SIP/2.0\r\nVia: SIP/2.0/UDP {own};branch=z9hG4bK{id}{cseq}\r\n\
             Max-Forwards: 70\r\nFrom: <sip:20@{domain}>;tag=1\r\nTo: {to}\r\nCall-ID: {id}\r\n\
             CSeq: {cseq} {method}\r\nContact: <sip:20@{own}>\r\n{rest}"
        );
        self.socket.send(text.as_bytes()).map(drop)
    }

    /// Waits for the final response to a request, and accepts the server's own BYEs meanwhile.
    fn hear(&self, cseq: &str, wanted: &str) -> io::Result<String> {
        let mut buffer = [0; 4096];
        loop {
            let length = self.socket.recv(&mut buffer)?;
            let text = String::from_utf8_lossy(&buffer[..length]).into_owned();
            let (first, rest) = text.split_once("\r\n").unwrap_or_default();
            let is_ours =
                value(&text, "Call-ID:") == self.call_id() && value(&text, "CSeq:") == cseq;
            if first.starts_with("BYE ") {
                self.socket.send(format!("SIP/2.0 200 OK\r\n{rest}").as_bytes())?;
            } else if is_ours && first.starts_with(wanted) {
                return Ok(text);
            } else if is_ours && !first.starts_with("SIP/2.0 1") {
                return Err(io::Error::other(first));
            }
        }
    }
}
