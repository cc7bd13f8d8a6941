//! SIP as text. Only the forms that the two servers write are read.

use std::net::SocketAddrV4;

use crate::busy_hour::provider::{DOMAIN, User, md5};
use crate::overload::text::{NO_BODY, value, values};

const COPIED: [&str; 5] = ["Via:", "From:", "Call-ID:", "CSeq:", "Record-Route:"];

#[derive(Clone, Copy)]
pub(super) struct Message<'a>(pub(super) &'a str);

impl<'a> Message<'a> {
    /// `name` has its colon.
    pub(super) fn header(self, name: &'a str) -> &'a str {
        value(self.0, name)
    }

    pub(super) fn status(self) -> Option<u16> {
        self.0.strip_prefix("SIP/2.0 ")?.get(..3)?.parse().ok()
    }

    /// The method of a request, or of the request that a response answers.
    pub(super) fn method(self) -> &'a str {
        match self.0.split_once(' ') {
            Some(("SIP/2.0", _)) => self.header("CSeq:").rsplit(' ').next().unwrap_or_default(),
            Some((method, _)) => method,
            None => "",
        }
    }

    pub(super) fn cseq(self) -> u32 {
        leading_number(self.header("CSeq:")).unwrap_or(0)
    }

    /// The seconds that the answer to a REGISTER grants.
    pub(super) fn granted_s(self) -> Option<u32> {
        leading_number(self.header("Contact:").split_once("expires=")?.1)
    }

    /// The nonce of a challenge for MD5.
    pub(super) fn nonce(self, header: &'a str) -> Option<&'a str> {
        between(values(self.0, header).find(|it| !it.contains("=SHA-"))?, "nonce=\"", '"')
    }

    /// Where the SDP wants its sound.
    pub(super) fn media_address(self) -> Option<SocketAddrV4> {
        let ip = between(self.0, "c=IN IP4 ", '\r')?.parse().ok()?;
        Some(SocketAddrV4::new(ip, between(self.0, "m=audio ", ' ')?.parse().ok()?))
    }

    /// Rehome opens a phone's second flow with `maddr` (RFC 3261 §18.2.2).
    pub(super) fn reply_address(self, source: SocketAddrV4) -> SocketAddrV4 {
        let maddr = between(self.header("Via:"), ";maddr=", ';').and_then(|ip| ip.parse().ok());
        maddr.map_or(source, |ip| SocketAddrV4::new(ip, source.port()))
    }

    pub(super) fn response(self, status: &str, headers: &str, sdp: &str) -> String {
        let mut text = String::with_capacity(1024);
        text.extend(["SIP/2.0 ", status, "\r\n"]);
        for line in self.0.lines().take_while(|line| !line.is_empty()) {
            if line.starts_with("To:") {
                text.extend([line, if line.contains(";tag=") { "\r\n" } else { ";tag=t\r\n" }]);
            } else if COPIED.iter().any(|name| line.starts_with(name)) {
                text.extend([line, "\r\n"]);
            }
        }
        text + headers + &ending(sdp)
    }
}

/// The last headers of a message, and its body.
pub(super) fn ending(sdp: &str) -> String {
    if sdp.is_empty() {
        return NO_BODY.to_owned();
    }
    format!("Content-Type: application/sdp\r\nContent-Length: {}\r\n\r\n{sdp}", sdp.len())
}

/// The text after `start`, up to `end` if that follows.
pub(super) fn between<'a>(text: &'a str, start: &str, end: char) -> Option<&'a str> {
    text.split_once(start)?.1.split(end).next()
}

pub(super) fn leading_number(text: &str) -> Option<u32> {
    text.split(|character: char| !character.is_ascii_digit()).next()?.parse().ok()
}

/// The answer to a challenge (RFC 2617 §3.2.2), which can be used again.
pub(super) struct Login {
    pub(super) user: User,
    pub(super) hash: String,
    pub(super) nonce: String,
    pub(super) uses: u32,
}

impl Login {
    pub(super) fn credentials(&mut self, method: &str, uri: &str) -> String {
        self.uses += 1;
        let Self { user, hash, nonce, uses } = self;
        let name = user.name();
        let request = md5(&format!("{method}:{uri}"));
        let response = md5(&format!("{hash}:{nonce}:{uses:08x}:{name}c{uses}:auth:{request}"));
        format!(
            "Digest username=\"{name}\", realm=\"{DOMAIN}\", nonce=\"{nonce}\", uri=\"{uri}\", \
             algorithm=MD5, qop=auth, nc={uses:08x}, cnonce=\"{name}c{uses}\", \
             response=\"{response}\""
        )
    }
}
