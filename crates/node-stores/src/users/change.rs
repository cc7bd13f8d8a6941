//! A change of one user, as files and databases take it.

use directory::Weight;
use node_config::Mistake;
use serde_json::{Map, Value};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Verb {
    Add,
    Update,
    Remove,
}

pub(super) struct Change {
    pub(super) verb: Verb,
    pub(super) name: String,
    /// In lower case.
    pub(super) domain: String,
    /// Checked fields of a user. A null takes its field away.
    pub(super) fields: Map<String, Value>,
}

impl Change {
    /// Behind a cut link, an edit of another field must not bring an old password back.
    pub(super) fn weight(&self) -> Weight {
        if self.fields.contains_key("md5") { Weight::Heavy } else { Weight::Plain }
    }

    /// What to say when the user is there and should not be, or the other way round.
    pub(super) fn refusal(&self) -> String {
        let Self { name, domain, .. } = self;
        match self.verb {
            Verb::Add => format!("{name}@{domain} exists already: add --change to change the user"),
            Verb::Update | Verb::Remove => {
                format!("there is no user {name}@{domain}: `rehome users list` shows who there is")
            }
        }
    }
}

/// The mistakes of a file as one text.
pub(super) fn told(mistakes: Vec<Mistake>) -> String {
    mistakes.into_iter().map(|mistake| mistake.to_string()).collect::<Vec<_>>().join("\n")
}
