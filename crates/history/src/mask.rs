//! Hides the secrets of a message, since traces get attached to tickets. Its length stays, so that
//! Content-Length still holds.

use memchr::memmem;

use crate::peek::header;

/// What stands before a digest, a bearer or push token, and the keys of SRTP and ICE.
const BEFORE_SECRETS: [&str; 10] = [
    "response=",
    "response =",
    "bearer ",
    "basic ",
    "pn-prid=",
    "pn-tok=",
    "inline:",
    "a=ice-pwd:",
    "a=key-mgmt:mikey",
    "\nk=",
];
/// Any other body may be a text message, a PIN by DTMF, a location or a phone's profile.
const OPEN_BODIES: [&str; 4] = [
    "application/sdp",
    "message/sipfrag",
    "application/dialog-info+xml",
    "application/simple-message-summary",
];

/// The message, with an `x` for each byte of a digest, a token or a media key.
#[must_use]
pub fn without_credentials(message: &[u8]) -> Vec<u8> {
    let mut masked = message.to_vec();
    let lower = masked.to_ascii_lowercase();
    for before in BEFORE_SECRETS {
        let mut from = 0;
        while let Some(at) = memmem::find(&lower[from..], before.as_bytes()) {
            from += at + before.len();
            from += lower[from..].iter().take_while(|it| b" \"".contains(it)).count();
            let length = lower[from..].iter().take_while(|it| !b" \",;>|\r\n".contains(it)).count();
            masked[from..from + length].fill(b'x');
            from += length;
        }
    }
    masked
}

/// Like [`without_credentials`], and also hides each body that may be private.
#[must_use]
pub fn masked(message: &[u8]) -> String {
    let mut masked = without_credentials(message.trim_ascii_start());
    let lower = masked.to_ascii_lowercase();
    let kind = header(&lower, &["Content-Type", "c"]).unwrap_or_default();
    let body =
        ["\n\r\n", "\n\n"].map(|end| Some(memmem::find(&lower, end.as_bytes())? + end.len()));
    if let Some(at) = body.into_iter().flatten().min()
        && !OPEN_BODIES.iter().any(|open| kind.starts_with(open.as_bytes()))
    {
        masked[at..].fill(b'x');
    }
    String::from_utf8_lossy(&masked).into()
}
