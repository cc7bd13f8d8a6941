//! Which phones a user has registered (RFC 3680).
//!
//! The registrar's part is a list of URIs, one a line. Deliberately absent: the time that a contact
//! has left, because every refresh would then cause a NOTIFY; and the reason why a contact has
//! gone.

use std::collections::BTreeSet;

use interface::{Body, Package};

use super::xml::Element;

/// Its name.
pub const NAME: &str = "reg";
const TYPE: &str = "application/reginfo+xml";
const LIST: &str = "text/uri-list";

pub(super) struct Reg;

impl Package for Reg {
    fn name(&self) -> &str {
        NAME
    }

    fn body_types(&self) -> &[&str] {
        &[TYPE, LIST]
    }

    fn check(&self, part: &Body) -> Result<(), String> {
        match part.content_type() == Some(LIST) {
            true => Ok(()),
            false => Err(format!("a part of `reg` is a {LIST} with one contact in each line")),
        }
    }

    fn merge(&self, name: &str, parts: &[&Body]) -> Body {
        let uris: BTreeSet<_> = parts.iter().flat_map(|it| it.text.split_whitespace()).collect();
        let contacts = uris.iter().map(|uri| {
            Element::new("contact")
                .with("id", uri)
                .with("state", "active")
                .with("event", "registered")
                .holding([Element::new("uri").saying(uri)])
        });
        let registration = Element::new("registration")
            .with("aor", &format!("sip:{name}"))
            .with("id", name)
            .with("state", if uris.is_empty() { "init" } else { "active" })
            .holding(contacts);
        let root = Element::new("reginfo").with("xmlns", "urn:ietf:params:xml:ns:reginfo");
        root.with("version", "0").with("state", "full").holding([registration]).body(TYPE)
    }

    fn notice(&self, state: &Body, count: u32) -> Body {
        let numbered = |all: Element| all.with("version", &count.to_string()).body(TYPE);
        Element::read(&state.text, "reginfo").map_or_else(|_| state.clone(), numbered)
    }
}
