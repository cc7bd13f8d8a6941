//! The message-waiting lamp of a mailbox. The messages in the storage are counted at each call to
//! the mailbox and after each change, so the next call corrects a wrong count.

use interface::{Body, RESOURCES, STORAGE, Value, json};

use super::mailbox::{self, Contents};
use super::{ASK_WITHIN, Call, Voicemail};
use crate::packages::message_summary;
use crate::ring::Address;

/// What the names of the questions begin with that are asked for the lamp alone.
pub(super) const QUESTION: &str = "lamp-";

impl Voicemail {
    /// The resource that shows a box, the name of our part there, and that part.
    #[must_use]
    pub fn lamp(&self, owner: &Address, contents: &Contents) -> (String, &'static str, Body) {
        let count = |is_heard| {
            contents.messages.iter().map(|it| u32::from(it.is_heard == is_heard)).sum::<u32>()
        };
        let account = Address { name: self.number.clone(), domain: owner.domain.clone() };
        let body = message_summary::of_box(&account.uri(), count(false), count(true));
        (format!("{}:{}", message_summary::NAME, owner.resource()), "voicemail", body)
    }

    /// Shows what the storage has listed, unless a later list is on its way.
    pub(super) fn show(&self, call: &mut Call, question: &str, list: &Value) {
        let visit = call.state();
        let Some(owner) = visit.owner.as_deref().and_then(Address::of) else { return };
        if question.strip_prefix(QUESTION).is_some_and(|it| it != visit.counts.to_string()) {
            return;
        }
        // The last mark may still be on its way to the storage.
        let mark = visit.last_heard.as_deref().map(mailbox::mark_of);
        let objects = list["objects"].as_array().into_iter().flatten();
        let names = objects.filter_map(|object| object["name"].as_str()).chain(mark.as_deref());
        let (resource, part, body) = self.lamp(&owner, &Contents::of(names));
        let change = json!({ "resource": resource, "part": part, "body": body });
        let _mended_later = call.tell("lamp", RESOURCES, change);
    }
}

/// Has the box counted again, if it has a lamp.
pub(super) fn count(call: &mut Call) {
    let visit = call.state();
    if visit.owner.is_some() {
        visit.counts += 1;
        let name = format!("{QUESTION}{}", visit.counts);
        let list = visit.list();
        let _mended_later = call.ask(&name, STORAGE, list, ASK_WITHIN);
    }
}
