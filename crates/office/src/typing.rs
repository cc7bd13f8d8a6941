//! Gives a destination its kind when it is written, so that its meaning never changes.
//!
//! A plain `21` is looked up in each call, and goes to the routes once no user has that extension.
//! So it is stored as `user:21`, which cannot leave the office. The number of a queue is stored as
//! `queue:700` for the same reason.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::destination::{Destination, FIELDS, VOICEMAIL, texts, texts_mut, tidy_target};
use crate::history::{self, Author};
use crate::{Address, Fields, Kind, Ledger, Object, switch};

/// The field of a user that lists its forwards.
pub const FORWARD: &str = "forward";
/// The fields that list the members of a group and the agents of a queue.
pub const MEMBERS: [&str; 2] = ["members", "agents"];
/// These destinations are keywords, so they are never looked up as the name of a user.
const KEYWORDS: [&str; 3] = [VOICEMAIL, "hang_up", "refuse"];

/// The typed form of plain destinations, by their texts as they are written.
pub type Meanings = BTreeMap<String, String>;

/// The fields of a kind that hold destinations. A dot leads into a table.
fn fields_of(kind: Kind) -> &'static [&'static str] {
    match kind {
        Kind::User => &[FORWARD],
        Kind::Tenant => &["ring.last"],
        Kind::Number | Kind::Menu | Kind::Schedule | Kind::Group | Kind::Queue => &FIELDS,
        Kind::Parking | Kind::Switch => &FIELDS,
        Kind::Room | Kind::Prompt | Kind::Route | Kind::Trunk | Kind::Token => &[],
    }
}

fn value<'a>(fields: &'a Fields, field: &str) -> Option<&'a Value> {
    match field.split_once('.') {
        Some((table, key)) => fields.get(table)?.get(key),
        None => fields.get(field),
    }
}

fn value_mut<'a>(fields: &'a mut Fields, field: &str) -> Option<&'a mut Value> {
    match field.split_once('.') {
        Some((table, key)) => fields.get_mut(table)?.get_mut(key),
        None => fields.get_mut(field),
    }
}

/// All destinations of an object, each with the name of its field.
#[must_use]
pub fn destinations(kind: Kind, fields: &Fields) -> Vec<(&'static str, &String)> {
    let mut all = Vec::new();
    for &field in fields_of(kind) {
        for text in value(fields, field).map(texts).unwrap_or_default() {
            all.push((field, text));
        }
    }
    all
}

/// The domain in which the destinations of an object are looked up. `first_domain` is that of the
/// object's office.
#[must_use]
pub fn domain_of(address: &Address, fields: &Fields, first_domain: &str) -> String {
    let own = match address.kind {
        Kind::User => Some(address.tenant.as_str()),
        Kind::Menu => fields.get("domain").and_then(Value::as_str),
        Kind::Switch => switch::personal(&address.name)
            .and_then(|(_, user)| user.rsplit_once('~'))
            .map(|(_, domain)| domain),
        _ => None,
    };
    own.unwrap_or(first_domain).to_ascii_lowercase()
}

/// The name or number that a destination dials in this domain, if it names no kind.
#[must_use]
pub fn plain_name(text: &str, domain: &str) -> Option<String> {
    let mut text = text.to_owned();
    tidy_target(&mut text);
    let name = match Destination::parse(&text)? {
        Destination::Dialled(name) if !KEYWORDS.contains(&name) => name,
        Destination::Address(address) => {
            let (name, host) = address.split_once('@')?;
            if !host.eq_ignore_ascii_case(domain) {
                return None;
            }
            name
        }
        _ => return None,
    };
    Some(name.into())
}

/// The destination that means this object, and nothing else.
#[must_use]
pub fn typed(kind: Kind, name: &str) -> String {
    format!("{}:{name}", kind.word())
}

/// Replaces the plain destinations of an object by their meanings.
pub fn apply(kind: Kind, fields: &mut Fields, meanings: &Meanings) {
    for field in fields_of(kind) {
        let Some(value) = value_mut(fields, field) else { continue };
        // A list that has both `11` and `user:11` must not end up with one member twice.
        if let Some(list) = value.as_array_mut() {
            let written: BTreeSet<String> =
                list.iter().filter_map(Value::as_str).map(Into::into).collect();
            list.retain(|item| {
                let meaning = item.as_str().and_then(|text| meanings.get(text));
                meaning.is_none_or(|typed| !written.contains(typed))
            });
        }
        for text in texts_mut(value) {
            if let Some(typed) = meanings.get(text) {
                text.clone_from(typed);
            }
        }
    }
}

/// Types the destinations of a stored object that was written before its users existed, or by
/// release 0.5.
pub fn store<L: Ledger>(
    ledger: &mut L,
    author: &Author,
    address: &Address,
    meanings: &Meanings,
) -> Result<(), L::Error> {
    let Some(before) = Object::read(ledger, address)? else { return Ok(()) };
    let mut after = before.clone();
    apply(address.kind, &mut after.fields, meanings);
    if after != before {
        history::write(ledger, author, address, Some(&after))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_name_in_the_own_domain_is_plain() {
        for text in ["21", " 21 ", "tel:21", "21@a.test", "sip:21@A.test"] {
            assert_eq!(plain_name(text, "a.test").as_deref(), Some("21"), "{text}");
        }
        for text in ["user:21", "voicemail", "hang_up", "21@b.test", "sip:21@a.test;voicemail"] {
            assert_eq!(plain_name(text, "a.test"), None, "{text}");
        }
    }

    #[test]
    fn meanings_replace_destinations_and_no_other_field() {
        let meanings = Meanings::from([("21".into(), "user:21".into())]);
        let menu = json!({ "number": "21", "keys": { "21": "21", "2": "22" }, "closed": "21" });
        let typed_menu =
            json!({ "number": "21", "keys": { "21": "user:21", "2": "22" }, "closed": "user:21" });
        let cases = [
            (Kind::Menu, menu, typed_menu),
            (Kind::Group, json!({ "members": ["21", "user:21"] }), json!({"members": ["user:21"]})),
            (Kind::Tenant, json!({"ring": {"last": "21"}}), json!({"ring": {"last": "user:21"}})),
        ];
        for (kind, written, expected) in cases {
            let mut fields = written.as_object().unwrap().clone();
            apply(kind, &mut fields, &meanings);
            assert_eq!(Value::from(fields), expected);
        }
    }
}
