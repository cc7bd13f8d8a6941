//! A change of one user, as files and databases take it.

use directory::Weight;
use node_config::Mistake;
use node_config::sections::users::account::{self, Account};
use office::{Address, Kind, Object, Step};
use serde_json::{Map, Value};

use super::Password;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Verb {
    Add,
    Update,
    Remove,
}

#[derive(Clone)]
pub(super) struct Change {
    pub(super) verb: Verb,
    pub(super) name: String,
    /// In lower case.
    pub(super) domain: String,
    /// Checked fields of a user. A null takes its field away.
    pub(super) fields: Map<String, Value>,
}

impl Change {
    pub(super) fn address(&self) -> String {
        account::address(&self.name, &self.domain)
    }

    pub(super) fn object(&self) -> Address {
        Address::new(&self.domain, Kind::User, &self.name)
    }

    /// What this change comes to for a user who was as given.
    pub(super) fn step(&self, old: Object) -> Step {
        let mut new = old.clone();
        new.fields.extend(self.fields.clone());
        new.fields.retain(|_, value| !value.is_null());
        Step {
            address: self.object(),
            before: (self.verb != Verb::Add).then_some(old),
            after: (self.verb != Verb::Remove).then_some(new),
        }
    }

    /// The row of the user after this change, from the one before.
    pub(super) fn applied_to(&self, mut row: Map<String, Value>) -> Map<String, Value> {
        row.extend(
            [("name", &self.name), ("domain", &self.domain)]
                .map(|(key, it)| (key.into(), it.as_str().into())),
        );
        row.extend(self.fields.clone());
        row.retain(|_, value| !value.is_null());
        row
    }

    /// Adds the hashes. They are made of the login name, so a new one needs the password again.
    pub(super) fn set_password(
        &mut self,
        password: Password,
        old: Option<&Account>,
    ) -> Result<(), String> {
        let before = old.and_then(|it| it.login.as_deref());
        let login = self.fields.get("login").map_or(before, Value::as_str).map(str::trim);
        let login = login.filter(|it| !it.is_empty()).unwrap_or(&self.name);
        let has_hash = old.is_some_and(|it| it.md5.is_some() || it.sha256.is_some());
        let hashes = match password {
            Password::Keep if has_hash && login != before.unwrap_or(&self.name) => {
                return Err("another login name needs the password again: give both".into());
            }
            Password::Keep => vec![],
            Password::Remove => vec![Value::Null; 2],
            Password::Set(password) => {
                let (md5, sha256) = account::hashes(login, &self.domain, &password);
                vec![account::digits(md5).into(), account::digits(sha256).into()]
            }
        };
        self.fields.extend(["md5", "sha256"].map(String::from).into_iter().zip(hashes));
        Ok(())
    }

    /// Behind a cut link, an edit of another field must not bring an old password back, or lift a
    /// lock.
    pub(super) fn weight(&self) -> Weight {
        let locks = self.fields.get("locked") == Some(&Value::Bool(true));
        if locks || self.fields.contains_key("md5") { Weight::Heavy } else { Weight::Plain }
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
