//! Checks what stands in a header line: URIs, addresses, Vias and their parameters, as programs
//! read them one by one. What was read, however odd, prints to something that reads the same.

use sip_message::{Bytes, HeaderName, Headers, Host, NameAddr, Uri, Via};

pub(crate) fn check(data: &[u8]) {
    let bytes = Bytes::copy_from_slice(data);
    if let Ok(uri) = Uri::parse(&bytes) {
        assert_eq!(Uri::parse(uri.as_bytes()), Ok(uri.clone()));
        assert!(uri.equivalent(&uri));
        let target = uri.without_headers();
        assert_eq!(Uri::parse(target.as_bytes()), Ok(target.clone()));
        assert_eq!((target.host(), target.port()), (uri.host(), uri.port()));
        assert_eq!(target.equivalent(&uri), uri.equivalent(&target));
    }
    if let Some(host) = Host::parse(&bytes) {
        assert_eq!(Host::parse(&Bytes::from(host.to_string())), Some(host));
    }
    if let Ok(address) = NameAddr::parse(&bytes) {
        assert_eq!(NameAddr::parse(&address.print()), Ok(address.clone()));
        let tagged = NameAddr::parse(&address.with_tag("ours").print());
        assert!(tagged.ok().is_none_or(|tagged| tagged.tag() == Some(&"ours".into())));
    }
    if let Ok(via) = Via::parse(&bytes) {
        assert_eq!(Via::parse(&via.print()), Ok(via));
    }
    // Several on one line: each can be printed on a line of its own.
    let mut headers = Headers::default();
    headers.push(HeaderName::Contact, bytes);
    let contacts = headers.contacts().unwrap_or_default();
    headers.remove(&HeaderName::Contact);
    for contact in &contacts {
        headers.push(HeaderName::Contact, contact.print());
    }
    assert_eq!(headers.contacts(), Ok(contacts));
}
