//! What the directory keeps beside a user, wherever the user itself is kept.
//!
//! ```text
//! note/acme.example/0/label/11     the display name
//! note/acme.example/0/mailbox/11   since when the mailbox is that of the present user
//! ```
//!
//! The notes of extensions that users have lost are kept by `members.rs`.

use directory::Weight;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::life::Life;
use crate::{Address, Fields, Kind, Ledger, Mistake};

/// The keys of all notes begin with this.
pub const NOTE: &str = "note/";
/// The field under which a label is read and written.
pub const DISPLAY_NAME: &str = "display_name";
const LABEL_CHARS_MAX: usize = 100;

/// What a note is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Note {
    /// The display name.
    Label,
    /// See [`Mailbox`].
    Mailbox,
}

impl Note {
    fn word(self) -> &'static str {
        match self {
            Self::Label => "label",
            Self::Mailbox => "mailbox",
        }
    }

    /// The key of a user's note in the present life of its domain.
    pub fn key<L: Ledger>(self, ledger: &L, user: &Address) -> Result<String, L::Error> {
        Ok(self.key_in(Life::read(ledger, &user.tenant)?.number, user))
    }

    /// The key of a user's note in this life of its domain.
    #[must_use]
    pub fn key_in(self, life: u32, user: &Address) -> String {
        format!("{NOTE}{}/{life}/{}/{}", user.tenant, self.word(), user.name)
    }

    /// The note and the user that a key names.
    #[must_use]
    pub fn of_key(key: &str) -> Option<(Self, Address)> {
        let parts: Vec<_> = key.strip_prefix(NOTE)?.split('/').collect();
        let [domain, _, word, name] = parts[..] else { return None };
        let note = [Self::Label, Self::Mailbox].into_iter().find(|note| note.word() == word)?;
        Some((note, Address::new(domain, Kind::User, name)))
    }

    /// The text of a user's note.
    pub fn read<L: Ledger>(self, ledger: &L, user: &Address) -> Result<Option<String>, L::Error> {
        Ok(ledger.get(&self.key(ledger, user)?)?.and_then(|entry| entry.value))
    }

    /// Sets or removes a user's note, unless it is so already.
    pub fn write<L: Ledger>(
        self,
        ledger: &mut L,
        now_ms: u64,
        user: &Address,
        text: Option<&str>,
    ) -> Result<(), L::Error> {
        if self.read(ledger, user)?.as_deref() == text {
            return Ok(());
        }
        let key = self.key(ledger, user)?;
        directory::write(ledger, now_ms, &key, text.map(Into::into), Weight::Plain)
    }
}

/// Adds a user's label to its fields. Other kinds of objects stay as they are.
pub fn add_label<L: Ledger>(
    ledger: &L,
    address: &Address,
    fields: &mut Fields,
) -> Result<(), L::Error> {
    if address.kind == Kind::User
        && let Some(label) = Note::Label.read(ledger, address)?
    {
        fields.insert(DISPLAY_NAME.into(), label.into());
    }
    Ok(())
}

/// Stores the label among the fields of a user. A removed user has no fields.
pub fn store_label<L: Ledger>(
    ledger: &mut L,
    now_ms: u64,
    user: &Address,
    fields: Option<&Fields>,
) -> Result<(), L::Error> {
    let label = fields.and_then(|fields| fields.get(DISPLAY_NAME)?.as_str());
    Note::Label.write(ledger, now_ms, user, label)
}

/// Takes the label out of a user's fields, and checks it.
pub fn take_label(user: &Address, fields: &mut Fields) -> Result<(), Mistake> {
    match fields.remove(DISPLAY_NAME) {
        None => Ok(()),
        Some(Value::String(text))
            if text.chars().count() <= LABEL_CHARS_MAX && !text.contains(char::is_control) =>
        {
            Ok(())
        }
        Some(_) => {
            let remedy = format!("write one line of up to {LABEL_CHARS_MAX} characters");
            Err(Mistake::new(user, DISPLAY_NAME, "this is no name", &remedy))
        }
    }
}

/// Divides a mailbox between the present user of a name and the former ones.
///
/// No sound moves. So a removal needs no storage, release 0.4 still finds each message, and an
/// undo only has to write the earlier time again.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Mailbox {
    /// Messages and greetings from before this time belong to former users.
    pub since_ms: u64,
    /// What `since_ms` was for the user who was removed last.
    pub earlier_ms: u64,
    /// Recognises the password of a user who went missing from its source, perhaps by a slip.
    pub awaits: Option<String>,
}

impl Mailbox {
    /// The note of a user's mailbox.
    pub fn read<L: Ledger>(ledger: &L, user: &Address) -> Result<Self, L::Error> {
        let text = Note::Mailbox.read(ledger, user)?.unwrap_or_default();
        Ok(serde_json::from_str(&text).unwrap_or_default())
    }

    /// Stores this as the note of a user's mailbox.
    pub fn write<L: Ledger>(
        &self,
        ledger: &mut L,
        now_ms: u64,
        user: &Address,
        weight: Weight,
    ) -> Result<(), L::Error> {
        let key = Note::Mailbox.key(ledger, user)?;
        directory::write(ledger, now_ms, &key, Some(json!(self).to_string()), weight)
    }

    /// The note after the removal of the present user.
    #[must_use]
    pub fn detached(&self, at_ms: u64) -> Self {
        Self { since_ms: at_ms.max(self.since_ms), earlier_ms: self.since_ms, awaits: None }
    }

    /// The note after the last removal has been undone.
    #[must_use]
    pub fn given_back(&self) -> Self {
        Self { since_ms: self.earlier_ms, earlier_ms: self.earlier_ms, awaits: None }
    }
}
