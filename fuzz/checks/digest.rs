//! Checks the reader of challenges and credentials (RFC 7616): any text survives quoting, and the
//! answer to any challenge proves the password that it was made with, and no other.

use sip_message::{Method, Request, Uri};

use crate::challenge::Challenge;
use crate::digest::{Fields, answer};

pub(crate) fn check(data: &[u8]) {
    let read = Fields::read(data);
    let Ok(text) = str::from_utf8(data) else { return assert!(read.is_none()) };
    // Quoting doubles a text at most, and a longer header is refused for its size.
    if text.len() > 800 {
        return;
    }
    let quoted = text.replace('\\', r"\\").replace('"', "\\\"");
    let named = format!("Digest username=\"{quoted}\", nc=1");
    let named = Fields::read(named.as_bytes()).expect("a quoted text is read");
    assert_eq!((&*named.username, &*named.nc, &*named.realm), (text, "1", ""));

    let Some(challenge) = read else { return };
    if let Some(of_trunk) = Challenge::read(data) {
        let request = Request::new(Method::Invite, Uri::sip(None, "example.com", None));
        let credentials = of_trunk.answer(("bob", "right"), &request, 1, "c");
        let ours = Fields::read(credentials.as_bytes()).expect("a trunk's credentials are read");
        let echoed = [&ours.realm, &ours.nonce, &ours.opaque];
        assert_eq!(echoed, [&challenge.realm, &challenge.nonce, &challenge.opaque]);
        if let Some(algorithm) = ours.algorithm().filter(|_| ours.are_complete()) {
            assert!(ours.prove(
                algorithm,
                &algorithm.hash(&["bob", &ours.realm, "right"]),
                "INVITE"
            ));
        }
    }
    let Some(algorithm) = challenge.algorithm() else { return };
    let credentials = answer(text, "bob", "right", "INVITE", "sip:example.com", 1);
    let credentials = credentials.expect("a challenge of a known algorithm is answered");
    let ours = Fields::read(credentials.as_bytes()).expect("our own credentials are read");
    assert_eq!((&ours.realm, &ours.nonce), (&challenge.realm, &challenge.nonce));
    assert!(ours.are_complete());
    let hash = |password| algorithm.hash(&["bob", &challenge.realm, password]);
    assert!(ours.prove(algorithm, &hash("right"), "INVITE"));
    assert!(!ours.prove(algorithm, &hash("wrong"), "INVITE"));
    assert!(!ours.prove(algorithm, &hash("right"), "BYE"));
}
