//! Keeps a new secret, a limit, a lock or a removal whose change loses against a concurrent one.
//!
//! Only one entry can win when two meet. But after a theft, one person may set a password while
//! another locks the user, and both must hold. Nor may a tenant's edit lift the operator's limits.
//! So each [`Kind::guarded`] field gets the value that was set last, which the history knows. The
//! history has no secrets, so those are taken from the losing entry. The host that has made a
//! change always sees it lose.

use std::collections::BTreeSet;

use directory::{Entry, Message};

use crate::ancestry::{Ancestry, value_of};
use crate::history::{self, Author, Change};
use crate::object::address_of;
use crate::{Address, Edit, Fields, Kind, Ledger, Object, Step, Verb};

/// The hashes of a user's password are made of this field, so it goes with them.
const LOGIN: &str = "login";

/// The lock, suspension or limits that an edit sets although the object has them here. Another host
/// may have lifted them meanwhile, so they count as set now. This holds only for a patch that names
/// nothing else, because a form or a sheet sends fields back that nobody has looked at.
pub(crate) fn restated(edit: &Edit, step: &Step) -> BTreeSet<String> {
    let mut restated = BTreeSet::new();
    let Verb::Patch(named) = &edit.verb else { return restated };
    let guarded = edit.address.kind.guarded();
    if named.keys().any(|field| !guarded.contains(&field.as_str())) {
        return restated;
    }
    let before = step.before.as_ref().map(|object| &object.fields);
    let after = step.after.as_ref().map(|object| &object.fields);
    for field in named.keys() {
        let value = value_of(after, field);
        if value.is_some() && value == value_of(before, field) {
            restated.insert(field.clone());
        }
    }
    restated
}

/// The entries that the merge of a message will drop, and whose objects may need a safeguard.
pub(crate) fn losers<L: Ledger>(ledger: &L, message: &Message) -> Result<Vec<Entry>, L::Error> {
    let mut losers = Vec::new();
    for entry in &message.entries {
        let Some(address) = address_of(&entry.key) else { continue };
        let Some(known) = ledger.get(&entry.key)?.filter(|known| known != entry) else { continue };
        let winner = (&known).max(entry);
        let has_limits = !address.kind.guarded().is_empty();
        // Any other object has had no secret and no removal.
        if has_limits || winner.heavy_ms > 0 || winner.generation > 0 {
            losers.push(known.min(entry.clone()));
        }
    }
    Ok(losers)
}

/// Adds the safeguards of a dropped entry, and those of the history, to the object that has won.
pub(crate) fn keep<L: Ledger>(ledger: &mut L, now_ms: u64, loser: &Entry) -> Result<(), L::Error> {
    let Some(address) = address_of(&loser.key) else { return Ok(()) };
    let Some(winner) = Object::read(ledger, &address)? else { return Ok(()) };
    let ancestry = Ancestry::read(ledger, &address)?;
    // A host that catches up in parts can have a change before the entry that it has led to.
    if ancestry.has_successor(&winner.version) {
        return Ok(());
    }
    let author = Author::of_merge(now_ms, &winner);
    if is_removed_elsewhere(&ancestry, &winner) {
        return history::write(ledger, &author, &address, None).map(drop);
    }
    let mut kept = winner.clone();
    if let Some(loser) = Object::of(address.kind, loser)
        && has_only_new_secret(&ancestry, &winner, &loser)
    {
        for field in address.kind.secrets() {
            copy(field, Some(&loser.fields), &mut kept.fields);
        }
        if address.kind == Kind::User {
            copy(LOGIN, Some(&loser.fields), &mut kept.fields);
        }
    }
    for field in address.kind.guarded() {
        if let Some(last) = ancestry.last_setting(field)
            && ancestry.is_unsettled(last)
        {
            copy(field, last.after.as_ref(), &mut kept.fields);
        }
    }
    if kept != winner {
        history::write(ledger, &author, &address, Some(&kept))?;
    }
    Ok(())
}

/// Whether the removal of a user has overruled a lock or a new password. That password is gone, so
/// the user can only come back with the earlier one, which may be stolen.
pub(crate) fn lost_to_removal<L: Ledger>(ledger: &L, user: &Address) -> Result<bool, L::Error> {
    let ancestry = Ancestry::read(ledger, user)?;
    if let Some(last) = ancestry.last_setting("locked")
        && ancestry.is_unsettled(last)
        && value_of(last.after.as_ref(), "locked").is_some()
    {
        return Ok(true);
    }
    let changes = ancestry.changes();
    let Some(last) = changes.iter().rfind(|it| sets_secret(it) && !it.is_by_merge()) else {
        return Ok(false);
    };
    let has_kept_it = |it: &Change| {
        it.is_by_merge()
            && sets_secret(it)
            && !it.is_overruled
            && it.replaced_ms() >= last.replaced_ms()
    };
    Ok(ancestry.is_unsettled(last) && !changes.iter().any(has_kept_it))
}

/// Gives a user who comes back the limits that have lost against its removal.
pub(crate) fn add_lost_limits<L: Ledger>(
    ledger: &L,
    removal: &Change,
    fields: &mut Fields,
) -> Result<(), L::Error> {
    let ancestry = Ancestry::read(ledger, &removal.object)?;
    // The lock is left to `lost_to_removal`, because an undo may be told to lift it.
    for field in Kind::User.guarded().iter().filter(|field| **field != "locked") {
        if let Some(last) = ancestry.last_setting(field)
            && ancestry.is_unsettled(last)
            && value_of(last.after.as_ref(), field) != value_of(removal.before.as_ref(), field)
        {
            copy(field, last.after.as_ref(), fields);
        }
    }
    Ok(())
}

/// Whether another host has removed the object too, and its undo has known only the one removal.
fn is_removed_elsewhere(ancestry: &Ancestry, winner: &Object) -> bool {
    for removal in ancestry.changes().iter().filter(|change| change.after.is_none()) {
        if ancestry.is_unsettled(removal)
            && !ancestry.has_successor(&removal.version)
            && let Some(fork) = ancestry.fork(&winner.version, &removal.version)
            && !fork.won.iter().chain(&fork.lost).any(|change| change.is_newcomer())
        {
            return true;
        }
    }
    false
}

/// Whether the loser has got a new secret, and the winner is still the old object, without one.
fn has_only_new_secret(ancestry: &Ancestry, winner: &Object, loser: &Object) -> bool {
    let Some(fork) = ancestry.fork(&winner.version, &loser.version) else { return false };
    if fork.won.iter().any(|change| change.is_newcomer()) {
        return false;
    }
    fork.lost.into_iter().any(sets_secret) && !fork.won.into_iter().any(sets_secret)
}

/// Whether a change brings a new secret. A removal and its undo only hide and show the old one.
fn sets_secret(change: &Change) -> bool {
    !change.secrets.is_empty() && change.after.is_some() && !change.is_comeback
}

fn copy(field: &str, from: Option<&Fields>, to: &mut Fields) {
    match from.and_then(|fields| fields.get(field)) {
        Some(value) => to.insert(field.into(), value.clone()),
        None => to.remove(field),
    };
}
