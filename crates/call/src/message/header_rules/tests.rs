//! The operators' page on headers says what the code does.

use std::collections::BTreeMap;

use sip_message::HeaderName;

use super::{Edit, Fate, Headers, THROUGH, apply, in_request, in_response, own_contact};

const PAGE: &str = include_str!("../../../../../docs/operating/headers.md");

/// Every header that has a name of its own in the parser, and one that has none.
const KNOWN: &str = "\
    Via From To Call-ID CSeq Contact Max-Forwards Content-Length Content-Type Route Record-Route \
    User-Agent Supported Allow Expires Require Proxy-Require Unsupported Session-Expires Min-SE \
    Retry-After Warning Authorization Proxy-Authorization WWW-Authenticate Proxy-Authenticate \
    Authentication-Info Server Subject Date Event Subscription-State Refer-To Referred-By \
    Replaces Join Target-Dialog RAck RSeq Reason Accept Accept-Contact Accept-Encoding \
    Accept-Language Alert-Info Allow-Events Call-Info Content-Disposition Content-Encoding \
    Content-Language Diversion Error-Info Flow-Timer History-Info Identity Identity-Info \
    In-Reply-To MIME-Version Min-Expires Organization P-Asserted-Identity P-Preferred-Identity \
    Path Priority Privacy Reject-Contact Reply-To Request-Disposition Service-Route SIP-ETag \
    SIP-If-Match Timestamp User-to-User";

fn word(fate: Fate) -> &'static str {
    match fate {
        Fate::Passed => "passed",
        Fate::Translated => "translated",
        Fate::Own => "own",
        Fate::Dropped => "dropped",
    }
}

/// Header, fate in requests, fate in responses.
fn rows() -> BTreeMap<&'static str, (&'static str, &'static str)> {
    let lines = PAGE.lines().skip_while(|line| !line.starts_with("| header |")).skip(2);
    let rows = lines.take_while(|line| line.starts_with('|')).map(|line| {
        let cells: Vec<&str> = line.split('|').map(str::trim).collect();
        (cells[1], (cells[2], cells[3]))
    });
    rows.collect()
}

#[test]
fn the_page_lists_every_header_that_does_not_simply_pass() {
    let rows = rows();
    for name in KNOWN.split_whitespace() {
        let header = HeaderName::parse(name.as_bytes());
        let fates = (word(in_request(&header)), word(in_response(&header)));
        let told = rows.get(name).copied().unwrap_or(("passed", "passed"));
        assert_eq!(fates, told, "{name}");
    }
    assert!(rows.keys().all(|name| KNOWN.split_whitespace().any(|known| known == *name)));
}

#[test]
fn the_page_lists_the_extensions_that_pass() {
    let from = PAGE.find("Extensions that pass").expect("it tells of them");
    let to = from + PAGE[from..].find("A request that requires").expect("and of the others");
    let told: Vec<&[u8]> =
        PAGE[from..to].split('`').skip(1).step_by(2).map(str::as_bytes).collect();
    let told: Vec<&[u8]> =
        told.into_iter().filter(|tag| *tag != b"Supported" && *tag != b"Require").collect();
    assert_eq!(told, THROUGH);
}

#[test]
fn an_application_changes_user_and_tags_of_our_contact_and_never_its_host() {
    for (value, contact) in [
        ("700;isfocus", "<sip:700@edge:5060>;isfocus"),
        (";isfocus;audio", "<sip:bob@edge:5060>;isfocus;audio"),
        ("<sip:700@elsewhere>;isfocus", "<sip:bob@edge:5060>"),
        ("700;", "<sip:bob@edge:5060>"),
    ] {
        let mut headers = Headers::default();
        headers.push(HeaderName::Contact, "<sip:bob@edge:5060>");
        let edit = Edit { name: own_contact::EDIT.into(), value: Some(value.into()) };
        apply(&[edit.clone(), edit], &mut headers);
        assert_eq!(headers.get(&HeaderName::Contact).unwrap(), contact);
    }
}
