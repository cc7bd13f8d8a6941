//! Who the callers are, what they dial, and how they answer a challenge (RFC 3261 §22.3).

use std::net::SocketAddr;

use md5::{Digest, Md5};

use super::text;

/// So many users take turns.
const USERS: u64 = 1_000;
/// The load dials 112 once in this many calls, to show that emergency calls pass an overload.
const EMERGENCY_EVERY: u64 = 199;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Dialling {
    /// The server asks nobody for a password.
    Stranger,
    /// Users log in, and some of their calls are emergency calls.
    Users,
}

impl Dialling {
    pub(super) fn is_emergency(self, call: u64) -> bool {
        self == Self::Users && call.is_multiple_of(EMERGENCY_EVERY)
    }

    /// The URI in From.
    pub(super) fn caller(self, call: u64, own: SocketAddr, server: SocketAddr) -> String {
        match self {
            Self::Stranger => format!("sip:caller@{own}"),
            Self::Users => format!("sip:u{}@{}", call % USERS, server.ip()),
        }
    }

    /// The Request-URI.
    pub(super) fn target(self, call: u64, server: SocketAddr) -> String {
        match self {
            Self::Stranger => format!("sip:service@{server}"),
            Self::Users if self.is_emergency(call) => format!("sip:112@{server}"),
            Self::Users => format!("sip:+4930123456@{server}"),
        }
    }

    /// The header line that answers a 407.
    pub(super) fn proof(self, call: u64, server: SocketAddr, response: &str) -> Option<String> {
        let challenge = text::value(response, "Proxy-Authenticate:");
        let realm = challenge.split_once("realm=\"")?.1.split_once('"')?.0;
        let nonce = challenge.split_once("nonce=\"")?.1.split_once('"')?.0;
        let user = call % USERS;
        let uri = self.target(call, server);
        let secret = md5(&format!("u{user}:{realm}:secret-of-{user}"));
        let request = md5(&format!("INVITE:{uri}"));
        let digest = md5(&format!("{secret}:{nonce}:00000001:{call}:auth:{request}"));
        Some(format!(
            "Proxy-Authorization: Digest username=\"u{user}\",realm=\"{realm}\",nonce=\"{nonce}\",\
             uri=\"{uri}\",response=\"{digest}\",qop=auth,nc=00000001,cnonce=\"{call}\"\r\n"
        ))
    }
}

/// The users in Rehome's file, with bounds that no load reaches.
pub(super) fn sections() -> String {
    let user = |n| format!("[[user]]\nname = 'u{n}'\npassword = 'secret-of-{n}'\n");
    let users: String = (0..USERS).map(user).collect();
    format!("[users]\nhome_prefixes = ['+49']\ncalls_max = 100\ncalls_per_minute = 1000\n{users}")
}

fn md5(text: &str) -> String {
    format!("{:032x}", u128::from_be_bytes(Md5::digest(text).into()))
}
