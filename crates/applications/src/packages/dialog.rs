//! The calls of a user, which busy lamps show (RFC 4235).
//!
//! Watchers never see the real Call-ID and tags of a call, with which they could end it or take it
//! over after its answer. A ringing call has made-up ones that serve for picking it up, and the way
//! to its caller stands in an element of the state that no NOTIFY has.

use interface::{Body, Package, Target};
use serde::{Deserialize, Serialize};

use super::xml::Element;

/// Its name.
pub const NAME: &str = "dialog";
const TYPE: &str = "application/dialog-info+xml";
const ROOT: &str = "dialog-info";
const HIDDEN: &str = "rehome-caller";
const CALL_ID_BEGINS: &str = "rehome-pickup.";

pub(super) struct Dialogs;

impl Package for Dialogs {
    fn name(&self) -> &str {
        NAME
    }

    fn body_types(&self) -> &[&str] {
        &[TYPE]
    }

    fn check(&self, part: &Body) -> Result<(), String> {
        Element::read(&part.text, ROOT).map(drop)
    }

    fn merge(&self, name: &str, parts: &[&Body]) -> Body {
        let head = root().with("version", "0").with("state", "full");
        let mut all = head.with("entity", &format!("sip:{name}")).gather(parts);
        all.children.retain(|dialog| dialog.text_at(&["state"]) != Some("terminated"));
        // A phone that reads one dialog is to see the ringing one. The order does not depend on
        // which part was renewed last, so that a renewal is no news.
        all.children.sort_by_key(|dialog| {
            let rings = dialog.text_at(&["state"]) == Some("early")
                && dialog.attribute("direction") == Some("recipient");
            (!rings, dialog.attribute("id").map(str::to_owned))
        });
        // A phone that only looks for a state would leave its lamp on without this.
        if all.children.is_empty() {
            let state = Element::new("state").saying("terminated");
            all.children.push(Element::new("dialog").with("id", "idle").holding([state]));
        }
        all.body(TYPE)
    }

    fn notice(&self, state: &Body, count: u32) -> Body {
        let mut all = Element::read(&state.text, ROOT).unwrap_or_else(|_| root());
        for dialog in &mut all.children {
            dialog.children.retain(|child| !child.is(HIDDEN));
        }
        all.with("version", &count.to_string()).body(TYPE)
    }
}

fn root() -> Element {
    Element::new(ROOT).with("xmlns", "urn:ietf:params:xml:ns:dialog-info")
}

/// A switch that is on looks like a call in progress, which no phone tries to pick up.
pub(crate) fn of_switch(is_on: bool) -> Body {
    let state = Element::new("state").saying(if is_on { "confirmed" } else { "terminated" });
    root().holding([Element::new("dialog").with("id", "switch").holding([state])]).body(TYPE)
}

/// The other party of a call, as watchers may see it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Party {
    pub(crate) uri: String,
    pub(crate) display: String,
}

/// The caller of a ringing call.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Waiting {
    /// Whoever dials this takes the call.
    pub(crate) target: Target,
    /// The caller, if that is a user.
    pub(crate) user: Option<String>,
    /// The caller as the phone that picks up shows it.
    #[serde(skip)]
    pub(crate) shown: Option<String>,
}

/// One call of a user.
pub(crate) struct Dialog<'a> {
    pub(crate) id: &'a str,
    pub(crate) user: &'a str,
    pub(crate) is_callee: bool,
    pub(crate) is_answered: bool,
    /// Only a ringing call names it.
    pub(crate) caller: Option<&'a Party>,
    pub(crate) waiting: Option<Waiting>,
}

impl Dialog<'_> {
    /// Its part of the user's state.
    pub(crate) fn body(&self) -> Body {
        let Self { id, user, .. } = self;
        let state = if self.is_answered { "confirmed" } else { "early" };
        let mut dialog = Element::new("dialog")
            .with("id", id)
            .with("direction", if self.is_callee { "recipient" } else { "initiator" })
            .holding([Element::new("state").saying(state)]);
        if let Some(Party { uri, display }) = self.caller {
            let mut identity = Element::new("identity").saying(uri);
            if !display.is_empty() {
                identity = identity.with("display", display);
            }
            // A phone sends its INVITE to the target, and everybody may call the user.
            let target = Element::new("target").with("uri", &format!("sip:{user}"));
            dialog.children.push(Element::new("remote").holding([identity, target]));
        }
        if let Some(waiting) = &self.waiting {
            dialog = dialog
                .with("call-id", &format!("{CALL_ID_BEGINS}{id}.{user}"))
                .with("local-tag", "callee")
                .with("remote-tag", "caller")
                .holding([Element::new(HIDDEN).saying(&interface::json!(waiting).to_string())]);
        }
        root().holding([dialog]).body(TYPE)
    }
}

/// The id and the user of the ringing call that a `Replaces` header names by its made-up Call-ID.
pub(crate) fn named_by(replaces: &str) -> Option<(&str, &str)> {
    replaces.split(';').next()?.trim().strip_prefix(CALL_ID_BEGINS)?.split_once('.')
}

/// The caller of the ringing call with this id, or of any, in the state of a user.
pub(crate) fn waiting_in(state: &str, id: Option<&str>) -> Option<Waiting> {
    let all = Element::read(state, ROOT).ok()?;
    let mut named = all.children.iter().filter(|it| id.is_none() || it.attribute("id") == id);
    named.find_map(|dialog| {
        let waiting = serde_json::from_str(dialog.text_at(&[HIDDEN])?).ok()?;
        Some(Waiting { shown: caller_in(dialog), ..waiting })
    })
}

/// Whether the user with this state talks, or is calling somebody.
pub(crate) fn is_in_call(state: &str) -> bool {
    let Ok(all) = Element::read(state, ROOT) else { return false };
    all.children.iter().any(|dialog| {
        dialog.text_at(&["state"]) == Some("confirmed")
            || dialog.attribute("direction") == Some("initiator")
    })
}

/// The address of the caller that watchers of a ringing call see.
fn caller_in(dialog: &Element) -> Option<String> {
    let uri = dialog.text_at(&["remote", "identity"])?;
    let remote = dialog.children.iter().find(|it| it.is("remote"))?;
    let display = remote.children.iter().find_map(|it| it.attribute("display"));
    let Some(display) = display else { return Some(format!("<{uri}>")) };
    let quoted = display.replace('\\', "\\\\").replace('"', "\\\"");
    Some(format!("\"{quoted}\" <{uri}>"))
}
