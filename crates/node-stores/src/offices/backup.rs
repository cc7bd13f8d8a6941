//! The objects of all offices outside a directory: in an export, or on their way from a lone node
//! into a deployment. It has their secrets, and not their history.

use std::collections::BTreeMap;
use std::sync::Arc;

use admin_api::{ObjectChange, ObjectSource, UndoReply};
use directory::Log as _;
use node_base::clock::wall_time;
use office::history::{self, Author, Change};
use office::life::Life;
use office::notes::{DISPLAY_NAME, Mailbox, NOTE, Note};
use office::undo::{self, Part, Permits, Plan};
use office::{Address, Fields, Kind, OPERATOR, Object, Office, Order, Step};
use serde::{Deserialize, Serialize};

use super::judge::OverFile;
use super::{ChangeError, Offices, told};
use crate::directory::offices::by_command;
use crate::directory::{Store, Tables};

/// The offices by their tenants.
#[derive(Default, Serialize, Deserialize)]
pub struct Backup(BTreeMap<String, Saved>);

#[derive(Default, Serialize, Deserialize)]
struct Saved {
    life: Life,
    objects: Vec<(Kind, String, Object)>,
    /// The operator's office has the notes of all users, by their keys.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    notes: BTreeMap<String, String>,
}

impl Store {
    /// Every office that the directory has anything of.
    pub fn offices(&self) -> Result<Vec<Office>, String> {
        self.read(|log| Office::read_all(log))
    }

    /// Removes all named tokens, notes that in the history, and returns their addresses.
    pub fn revoke_named_tokens(&self) -> Result<Vec<Address>, String> {
        let tokens = Backup::of(self.offices()?).named_tokens();
        let author = author();
        self.change(|log| {
            for token in &tokens {
                history::write(log, &author, token, None)?;
            }
            Ok(())
        })?;
        Ok(tokens)
    }
}

impl Offices {
    /// The backup of these offices, with the notes of their users.
    pub fn backup(&self) -> Result<Backup, String> {
        let backup = Backup::of(self.catalog.stored().values().map(|it| Office::clone(it)));
        match &self.store {
            Some(store) => backup.with_notes(store),
            None => Ok(backup),
        }
    }
}

impl Backup {
    /// The backup of these offices.
    pub fn of(offices: impl IntoIterator<Item = Office>) -> Self {
        let saved = |Office { tenant, life, objects, .. }| {
            let mut saved = Saved { life, ..Saved::default() };
            for ((kind, name), object) in objects {
                saved.objects.push((kind, name, Arc::unwrap_or_clone(object)));
            }
            (tenant, saved)
        };
        let has_content = |office: &Office| office.life.number > 0 || !office.objects.is_empty();
        Self(offices.into_iter().filter(has_content).map(saved).collect())
    }

    /// Adds the labels of the users, and the notes that keep former users' voicemail from them.
    pub fn with_notes(self, store: &Store) -> Result<Self, String> {
        self.with_notes_under(store, "")
    }

    /// Adds the labels and the notes about voicemail whose domain begins with `begin`.
    pub(super) fn with_notes_under(mut self, store: &Store, begin: &str) -> Result<Self, String> {
        let given_back = serde_json::json!(Mailbox::default());
        let prefix = format!("{NOTE}{begin}");
        for (key, text) in store.list(&prefix)? {
            if text.parse().is_ok_and(|note: serde_json::Value| note == given_back) {
                continue;
            }
            // Release 0.5 has further notes, which serve only to settle its concurrent changes.
            if office::notes::Note::of_key(&format!("{prefix}{key}")).is_none() {
                continue;
            }
            let notes = &mut self.0.entry(OPERATOR.into()).or_default().notes;
            notes.insert(format!("{prefix}{key}"), text);
        }
        Ok(self)
    }

    /// Whether it has no office.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Which of the customers with a domain it has.
    pub fn life_of(&self, domain: &str) -> u32 {
        self.0.get(domain).map_or(0, |saved| saved.life.number)
    }

    /// The addresses of the named tokens of all its offices.
    pub fn named_tokens(&self) -> Vec<Address> {
        let mut tokens = Vec::new();
        for (tenant, saved) in &self.0 {
            for (kind, name, _) in &saved.objects {
                if *kind == Kind::Token {
                    tokens.push(Address::new(tenant, *kind, name));
                }
            }
        }
        tokens
    }

    /// Its offices.
    pub fn offices(&self) -> Vec<Office> {
        let office = |(tenant, saved): (&String, &Saved)| Office {
            tenant: tenant.clone(),
            life: saved.life,
            objects: saved
                .objects
                .iter()
                .cloned()
                .map(|(kind, name, it)| ((kind, name), Arc::new(it)))
                .collect(),
            ..Office::default()
        };
        self.0.iter().map(office).collect()
    }

    /// Writes all of it into a directory that has no office yet. Nothing is checked, because a
    /// deployment has held it.
    pub fn install(&self, store: &Store) -> Result<(), String> {
        let author = author();
        store.change(|log| {
            for (tenant, saved) in &self.0 {
                office::begin_life(log, author.at_ms, tenant, saved.life)?;
                for (kind, name, object) in &saved.objects {
                    history::write(log, &author, &Address::new(tenant, *kind, name), Some(object))?;
                }
            }
            self.write_missing_notes(log, author.at_ms)
        })
    }

    /// Writes the notes of which the directory has no trace, as for users who are kept in a file.
    fn write_missing_notes(&self, log: &mut Tables<'_>, now_ms: u64) -> rusqlite::Result<()> {
        for (key, text) in self.0.values().flat_map(|saved| &saved.notes) {
            if let Some((note, user)) = Note::of_key(key)
                && note.key(log, &user)? == *key
                && log.get(key)?.is_none()
            {
                note.write(log, now_ms, &user, Some(text))?;
            }
        }
        Ok(())
    }

    /// What it has of each domain, together with these rows of users.
    fn with_users(
        &self,
        users: &[(String, String)],
    ) -> Result<BTreeMap<String, undo::Saved>, String> {
        let mut all = BTreeMap::new();
        for (tenant, saved) in &self.0 {
            let mut office = undo::Saved { life: saved.life, ..undo::Saved::default() };
            for (kind, name, object) in &saved.objects {
                office.objects.insert(Address::new(tenant, *kind, name), object.clone());
            }
            all.insert(tenant.clone(), office);
        }
        for (user, row) in users {
            let address = Address::of_user(user);
            let office = all.entry(address.tenant.clone()).or_default();
            let note = |note: Note| {
                self.0.get(OPERATOR)?.notes.get(&note.key_in(office.life.number, &address))
            };
            let label = note(Note::Label);
            let mailbox = note(Note::Mailbox).and_then(|text| serde_json::from_str(text).ok());
            let mut fields: Fields =
                serde_json::from_str(row).map_err(|error| format!("{user}: {error}"))?;
            fields.remove("name");
            fields.remove("domain");
            fields.extend(label.map(|label| (DISPLAY_NAME.into(), label.as_str().into())));
            office.mailboxes.extend(mailbox.map(|mailbox| (address.clone(), mailbox)));
            office.objects.insert(address, Object::with(fields));
        }
        Ok(all)
    }
}

fn author() -> Author {
    Author { by: format!("{}, from a backup", by_command()), at_ms: wall_time().0 }
}

/// The way from the present offices to those of a backup.
pub struct Restore<'a> {
    /// Its edits, and what it leaves as it is.
    pub plan: Plan,
    /// The backup, if all of it is restored.
    whole: Option<&'a Backup>,
}

impl Offices {
    /// Plans to bring back an export with these rows of users, or a part of it. An export has no
    /// sounds, so a prompt goes back only if the storage has kept its sound for an undo.
    pub fn plan_restore<'a>(
        &self,
        saved: (&'a Backup, &[(String, String)]),
        part: Option<Part>,
        permits: Permits,
    ) -> Result<Restore<'a>, String> {
        let mut restore = self.plan_restore_with_sounds(saved, part, permits)?;
        for (prompt, key) in self.sounds_of(&restore.plan) {
            if !self.needless_sounds(&prompt.tenant, vec![key.clone()], wall_time().0)?.is_empty() {
                restore.plan.spare_prompt(&prompt, &key);
            }
        }
        Ok(restore)
    }

    /// Plans the restore of a backup that comes with the sounds of its prompts.
    pub fn plan_restore_with_sounds<'a>(
        &self,
        (backup, users): (&'a Backup, &[(String, String)]),
        part: Option<Part>,
        permits: Permits,
    ) -> Result<Restore<'a>, String> {
        let store = self.store.as_ref().ok_or("this process has no directory")?;
        let saved = backup.with_users(users)?;
        if let Some(part) = &part
            && !saved.values().flat_map(|it| it.objects.keys()).any(|it| part.covers(it))
        {
            let remedy = "check its spelling. Entries of the file come back only with all of it";
            return Err(format!("the backup has no object at this path: {remedy}"));
        }
        let whole = part.is_none().then_some(backup);
        let mut plan = Plan::new(part, permits);
        store.read(|log| {
            for (domain, office) in &saved {
                plan.add_saved(log, domain, office, log.is_tenant_of_file(domain)?)?;
            }
            Ok(())
        })?;
        Ok(Restore { plan, whole })
    }

    /// Checks a restore as any other change, and stores it.
    pub fn restore(
        &mut self,
        Restore { plan, whole }: &Restore<'_>,
        is_dry_run: bool,
    ) -> Result<UndoReply, ChangeError> {
        let order = Order { edits: plan.edits.clone(), author: author(), scope: None, is_dry_run };
        let now_ms = order.author.at_ms;
        if let Some(store) = &self.store
            && !is_dry_run
        {
            let prepared = store.change(|log| {
                for (domain, life) in &plan.lives {
                    office::begin_life(log, now_ms, domain, *life)?;
                }
                whole.map_or(Ok(()), |backup| backup.write_missing_notes(log, now_ms))
            });
            prepared.map_err(ChangeError::Store)?;
        }
        let changed = self.carry_out(&order, OverFile::Restores)?;
        let mut changes = Vec::new();
        for Step { address, before, after } in &changed.steps {
            let before = before.as_ref().map(|object| &object.fields);
            let after = after.as_ref().map(|object| &object.fields);
            let change = told(Change::between(&order.author, address, before, after));
            changes.push(ObjectChange { source: ObjectSource::Directory, ..change });
        }
        Ok(UndoReply {
            changes,
            left: plan.left.iter().map(ToString::to_string).collect(),
            warnings: changed.warnings.iter().map(ToString::to_string).collect(),
            plan: plan.id(),
            dry_run: is_dry_run,
            replicated: None,
        })
    }
}
