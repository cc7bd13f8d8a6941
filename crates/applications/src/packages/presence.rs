//! Whether a user can be reached (RFC 3856), as PIDF (RFC 3863).
//!
//! The state is the union of the services, persons and devices (RFC 4479) of all parts.
//! Deliberately absent: rules by which a user chooses who sees what, and lists of resources.

use std::collections::BTreeSet;

use interface::{Body, Package};

use super::xml::Element;

/// Its name.
pub const NAME: &str = "presence";
const TYPE: &str = "application/pidf+xml";
const NAMESPACE: &str = "urn:ietf:params:xml:ns:pidf";

pub(super) struct Presence;

impl Package for Presence {
    fn name(&self) -> &str {
        NAME
    }

    fn body_types(&self) -> &[&str] {
        &[TYPE]
    }

    fn check(&self, part: &Body) -> Result<(), String> {
        Element::read(&part.text, "presence")?.check_width()
    }

    fn merge(&self, name: &str, parts: &[&Body]) -> Body {
        // A phone that has lost its entity tag publishes the same tuples again, as baresip does at
        // each start. What it said before would keep the user open until that expires.
        let mut seen = BTreeSet::new();
        let usable = parts.iter().rev().filter(|part| !is_undecided(part));
        let newest = usable.filter(|it| services(it).is_none_or(|it| seen.insert(it)));
        let mut all = root().with("entity", &format!("sip:{name}")).gather(newest);
        if !all.children.iter().any(|child| child.is("tuple")) {
            let basic = if all.children.iter().any(is_on_the_phone) { "open" } else { "closed" };
            let status = Element::new("status").holding([Element::new("basic").saying(basic)]);
            all.children.push(Element::new("tuple").with("id", "rehome").holding([status]));
        }
        // The schema wants tuples, then notes, then the rest. Many phones read only the first tuple
        // and the first person, so the most telling ones lead, and among equals the newest.
        all.children.sort_by_key(|child| {
            let is_open = child.text_at(&["status", "basic"]) == Some("open");
            (!child.is("tuple"), !child.is("note"), !is_open, !is_on_the_phone(child))
        });
        all.body(TYPE)
    }
}

fn root() -> Element {
    Element::new("presence").with("xmlns", NAMESPACE)
}

/// baresip publishes the status `unknown` until it is registered. PIDF has no such status, and
/// linphone refuses a whole document for it.
fn is_undecided(part: &Body) -> bool {
    let all = Element::read(&part.text, "presence").unwrap_or_default();
    let mut statuses = all.children.iter().filter_map(|it| it.text_at(&["status", "basic"]));
    statuses.any(|status| status != "open" && status != "closed")
}

/// The id and the contact of each tuple, if the part has tuples and all have both.
fn services(part: &Body) -> Option<Vec<[String; 2]>> {
    let all = Element::read(&part.text, "presence").ok()?;
    let named = |it: &Element| Some([it.attribute("id")?.into(), it.text_at(&["contact"])?.into()]);
    let tuples = all.children.iter().filter(|child| child.is("tuple")).map(named);
    tuples.collect::<Option<Vec<_>>>().filter(|tuples| !tuples.is_empty())
}

fn is_on_the_phone(person: &Element) -> bool {
    person.text_at(&["activities", "on-the-phone"]).is_some()
}

/// A part that adds nothing to the state.
pub(crate) fn nothing() -> Body {
    root().body(TYPE)
}

/// The part that says that a user is in a call (RFC 4480).
pub(crate) fn on_the_phone() -> Body {
    let activities = Element::new("rpid:activities").holding([Element::new("rpid:on-the-phone")]);
    root()
        .with("xmlns:dm", &format!("{NAMESPACE}:data-model"))
        .with("xmlns:rpid", &format!("{NAMESPACE}:rpid"))
        .holding([Element::new("dm:person").with("id", "call").holding([activities])])
        .body(TYPE)
}
