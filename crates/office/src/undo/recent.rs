//! Finds in the history what objects were before some of their changes.
//!
//! A change is taken back field by field, so what other changes have done since stays.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{POSITION, Plan, Wish};
use crate::dial_plan::TABLE;
use crate::history::{self, Author, Change};
use crate::life::Life;
use crate::notes::Mailbox;
use crate::{
    Address, Cause, Comeback, Fields, Kind, Ledger, Mistake, OPERATOR, Object, Refusal, destination,
};

const OF_A_BACKUP: &str = "`rehome restore FILE --only PATH` takes it from a backup";

/// Which changes are taken back.
#[derive(Clone, Debug)]
pub enum Point {
    /// The newest change, with the rest of its batch.
    Last,
    /// The change that made this version, with the rest of its batch.
    Change(String),
    /// All changes from this time on.
    Since(u64),
}

/// A [`Point`] as the history knows it.
enum Chosen {
    Batch(Author),
    Since(u64),
}

impl Chosen {
    fn has(&self, change: &Change) -> bool {
        match self {
            Self::Batch(author) => change.author == *author,
            Self::Since(since_ms) => change.author.at_ms >= *since_ms,
        }
    }
}

impl Plan {
    /// Plans to take changes of the plan's part back. The outer error is the disk's.
    pub fn add_history<L: Ledger>(
        &mut self,
        ledger: &L,
        point: &Point,
    ) -> Result<Result<(), Refusal>, L::Error> {
        let tenants = self.part.iter().flat_map(|part| part.tenants.clone()).collect::<Vec<_>>();
        let mut all = Vec::new();
        for tenant in &tenants {
            all.extend(history::of_tenant(ledger, tenant)?);
        }
        all.retain(|change| self.covers(&change.object) && !self.ignores(&change.object));
        let Some(chosen) = self.choose(&all, point) else {
            let office = Address::new(tenants.first().map_or(OPERATOR, |it| it), Kind::Tenant, "");
            let what = "the history has no such change";
            let mistake = Mistake::new(&office, "", what, "`rehome objects changes` lists them");
            return Ok(Err(mistake.refusal(Cause::Missing)));
        };
        for changes in all.chunk_by(|one, next| one.object == next.object) {
            if let Some(first) = changes.iter().position(|change| chosen.has(change)) {
                self.add_object(ledger, changes, first, &chosen)?;
            }
        }
        Ok(Ok(()))
    }

    fn choose(&self, all: &[Change], point: &Point) -> Option<Chosen> {
        let change = match point {
            Point::Since(since_ms) => return Some(Chosen::Since(*since_ms)),
            Point::Change(version) => all.iter().find(|change| change.version == *version),
            Point::Last => {
                all.iter().filter(|it| self.concerns(it)).max_by_key(|it| it.author.at_ms)
            }
        };
        Some(Chosen::Batch(change?.author.clone()))
    }

    /// Whether a change has done anything that this plan could take back.
    fn concerns(&self, change: &Change) -> bool {
        if change.is_overruled || change.only_restates() {
            return false;
        }
        // The edit of a merge keeps a safeguard, which nobody means by "the last change".
        if change.is_by_merge() && change.after.is_some() {
            return false;
        }
        if self.wants_only_routes_of(&change.object) {
            let before = change.before.as_ref().and_then(|fields| fields.get(TABLE));
            let after = change.after.as_ref().and_then(|fields| fields.get(TABLE));
            return before != after;
        }
        self.turns_switches() || !only_turns(change)
    }

    /// `changes` are all that one object has, the oldest first. `first` is the first chosen one.
    fn add_object<L: Ledger>(
        &mut self,
        ledger: &L,
        changes: &[Change],
        first: usize,
        chosen: &Chosen,
    ) -> Result<(), L::Error> {
        let address = &changes[first].object;
        // An entry that was moved out of the file must not vanish from both places.
        if changes[first..].iter().any(Change::is_outside) {
            let why = "it was changed in a file or a database, which an undo does not write";
            self.leave(address, "", why, "change it by hand");
            return Ok(());
        }
        if let Chosen::Since(since_ms) = chosen
            && first == 0
            && changes[0].replaced_ms().is_some_and(|made_ms| made_ms >= *since_ms)
        {
            self.leave(address, "", "its history does not reach back so far", OF_A_BACKUP);
        }
        let present = Object::read(ledger, address)?;
        let mut earlier = present.clone();
        let mut owns_since_ms = Some(owned_since(ledger, address)?);
        let mut has_later_removal = false;
        for change in joined(&changes[first..], chosen).iter().rev() {
            let is_removal = change.after.is_none();
            if chosen.has(change) {
                if is_removal && address.kind == Kind::User {
                    if present.is_some() {
                        self.leave(address, "", "it has been made anew since", "");
                        return Ok(());
                    }
                    owns_since_ms = mailbox_before(ledger, change, has_later_removal)?;
                }
                earlier = self.take_back(change, earlier);
            } else if is_removal && changes[first].after.is_some() {
                // The chosen change was made to an object that is gone, whoever has its name now.
                self.leave(address, "", "it has been removed since", "undo that first");
                return Ok(());
            }
            has_later_removal |= is_removal;
        }
        if owns_since_ms.is_none() && earlier.is_some() {
            self.leave_mailbox(address);
        }
        let earlier = earlier.map(|object| Comeback { object, owns_since_ms });
        self.add(ledger, Wish { address: address.clone(), present, earlier })
    }

    /// What an object was before a change, if it is `later` now.
    fn take_back(&mut self, change: &Change, later: Option<Object>) -> Option<Object> {
        let address = &change.object;
        let before = change.before.as_ref()?;
        let mut object = match (&change.after, later) {
            (None, None) => self.removed_object(change)?,
            (None, Some(successor)) => {
                self.leave(address, "", "it has been made anew since", "");
                return Some(successor);
            }
            (Some(_), None) => {
                self.leave(address, "", "it has been removed since", "undo that first");
                return None;
            }
            (Some(after), Some(later)) => self.edited_object(change, (before, after), later),
        };
        object.chosen_by_tenant.extend(chosen_by_tenant(change, before));
        Some(object)
    }

    fn removed_object(&mut self, change: &Change) -> Option<Object> {
        let address = &change.object;
        let fields = change.removed_fields();
        if change.secrets.iter().all(|field| fields.contains_key(field)) {
            return Some(Object::with(fields));
        }
        match address.kind {
            Kind::Token => self.leave(address, "", "it stays revoked", "add a new one"),
            Kind::User => {
                self.leave(address, "password", "the history lacks it", "set a new one");
                return Some(Object::with(fields));
            }
            // A room would be open to everybody without its PIN.
            _ => self.leave(address, "", "the history lacks its secret", OF_A_BACKUP),
        }
        None
    }

    fn edited_object(
        &mut self,
        change: &Change,
        (before, after): (&Fields, &Fields),
        mut object: Object,
    ) -> Object {
        let address = &change.object;
        let login = object.fields.get("login").cloned();
        for field in revert(&mut object.fields, before, after) {
            self.leave(address, &field, "it has been changed again since", "undo that first");
        }
        // The hashes of a password hold for one login name alone.
        if address.kind == Kind::User && !change.secrets.is_empty() {
            object.fields.remove("login");
            object.fields.extend(login.map(|login| ("login".into(), login)));
        }
        if !change.secrets.is_empty() {
            self.leave(address, "", "a secret that was replaced stays as it is", "");
        }
        object
    }
}

/// The changes that have not lost. A removal and its comeback are one edit, unless only one of the
/// two is chosen.
fn joined(changes: &[Change], chosen: &Chosen) -> Vec<Change> {
    let mut all: Vec<Change> = Vec::new();
    for change in changes.iter().filter(|change| !change.is_overruled) {
        if let Some(last) = all.last_mut()
            && change.is_comeback
            && last.after.is_none()
            && chosen.has(last) == chosen.has(change)
        {
            *last = Change::across(last, change);
        } else {
            all.push(change.clone());
        }
    }
    all
}

/// Whether a change has done nothing but turn a switch.
fn only_turns(change: &Change) -> bool {
    let (Some(before), Some(after)) = (&change.before, &change.after) else { return false };
    let mut changed =
        before.keys().chain(after.keys()).filter(|it| before.get(*it) != after.get(*it));
    change.object.kind == Kind::Switch && changed.all(|field| POSITION.contains(&field.as_str()))
}

/// Takes the step from `before` to `after` out of `fields`. Returns the fields that have a third
/// value, and so stay.
fn revert(fields: &mut Fields, before: &Fields, after: &Fields) -> Vec<String> {
    let mut changed_again = Vec::new();
    for name in before.keys().chain(after.keys()).collect::<BTreeSet<_>>() {
        let old = before.get(name);
        let new = after.get(name);
        if old == new || fields.get(name) == old {
            continue;
        }
        if fields.get(name) == new {
            fields.remove(name);
            fields.extend(old.map(|value| (name.clone(), value.clone())));
        } else if let Some(Value::Object(table)) = fields.get_mut(name)
            && let (Some(Value::Object(old)), Some(Value::Object(new))) = (old, new)
        {
            changed_again.extend(revert(table, old, new).iter().map(|key| format!("{name}.{key}")));
        } else {
            changed_again.push(name.clone());
        }
    }
    changed_again
}

/// The destinations before a change that stay bound by the rights of the tenant's users. Release
/// 0.4 has not noted them, and there the narrower rights hold for all that the change took away.
fn chosen_by_tenant(change: &Change, before: &Fields) -> BTreeSet<String> {
    if let Some(noted) = change.chosen_by_tenant_before() {
        return noted.clone();
    }
    let mut all = BTreeSet::new();
    if change.object.tenant != OPERATOR {
        all.extend(destination::all_in(before).into_iter().map(|(_, text)| text.clone()));
        for (_, text) in change.after.iter().flat_map(destination::all_in) {
            all.remove(text);
        }
    }
    all
}

/// The time from which the sounds under an address belong to its present owner.
fn owned_since<L: Ledger>(ledger: &L, address: &Address) -> Result<u64, L::Error> {
    match address.kind {
        Kind::User => Ok(Mailbox::read(ledger, address)?.since_ms),
        _ => Ok(Life::read(ledger, &address.tenant)?.since_ms),
    }
}

/// The beginning of a removed user's mailbox; `None` if that would also open a successor's.
fn mailbox_before<L: Ledger>(
    ledger: &L,
    removal: &Change,
    had_successor: bool,
) -> Result<Option<u64>, L::Error> {
    if had_successor {
        return Ok(None);
    }
    let mailbox = Mailbox::read(ledger, &removal.object)?;
    // Release 0.4 removes a user without a note.
    let is_detached = mailbox.since_ms >= removal.author.at_ms;
    Ok(Some(if is_detached { mailbox.earlier_ms } else { mailbox.since_ms }))
}
