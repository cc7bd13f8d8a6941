//! Keeps a new secret, a lock or a suspension whose change loses against a concurrent one.
//!
//! Each of them beats other edits by its weight, but only one entry can win when two of them meet.
//! After a theft, one person may set a password while another locks the user, and both must hold.
//! The history has no secrets, so the loser is taken from the merge itself. The host that has made
//! a change always sees it lose.

use directory::{Entry, Message};

use crate::history::{self, Author, Change, Fork, is_on};
use crate::object::address_of;
use crate::{Address, Fields, Kind, Ledger, Object};

/// The fields that stop calls while they are true.
const BARS: [&str; 2] = ["locked", "suspended"];
/// The hashes of a user's password are made of this field, so it goes with them.
const LOGIN: &str = "login";

/// The entries that the merge of a message will drop, and that may have a safeguard of their own.
pub(crate) fn losers<L: Ledger>(ledger: &L, message: &Message) -> Result<Vec<Entry>, L::Error> {
    let mut losers = Vec::new();
    for entry in message.entries.iter().filter(|entry| entry.heavy_ms > 0) {
        if let Some(known) = ledger.get(&entry.key)?
            && known.heavy_ms > 0
            && known.generation == entry.generation
            && known != *entry
        {
            losers.push(known.min(entry.clone()));
        }
    }
    Ok(losers)
}

/// Adds the safeguards of a dropped entry to the object that has won.
pub(crate) fn keep<L: Ledger>(ledger: &mut L, now_ms: u64, loser: &Entry) -> Result<(), L::Error> {
    let Some(address) = address_of(&loser.key) else { return Ok(()) };
    let Some(loser) = Object::of(address.kind, loser) else { return Ok(()) };
    let Some(winner) = Object::read(ledger, &address)? else { return Ok(()) };
    let Some(fork) = history::fork(ledger, &address, &winner, &loser)? else { return Ok(()) };
    // An object that both hosts have made anew is not one object with two edits.
    if fork.lost.iter().any(|change| change.before.is_none()) {
        return Ok(());
    }
    let mut kept = winner.clone();
    for field in lost_safeguards(&address, &fork, &loser.fields) {
        match loser.fields.get(field) {
            Some(value) => kept.fields.insert(field.into(), value.clone()),
            None => kept.fields.remove(field),
        };
    }
    if kept != winner {
        history::write(ledger, &Author::of_merge(now_ms, &winner), &address, Some(&kept))?;
    }
    Ok(())
}

/// The fields of the safeguards that the loser has set, and that the winner has not set itself.
/// So a lock that was kept, and has been lifted since, does not come back with a late host.
fn lost_safeguards(address: &Address, fork: &Fork, loser: &Fields) -> Vec<&'static str> {
    let mut fields = Vec::new();
    let has_new_secret = |line: &[Change]| line.iter().any(|change| !change.secrets.is_empty());
    if has_new_secret(&fork.lost) && !has_new_secret(&fork.won) {
        fields.extend(address.kind.secrets());
        if address.kind == Kind::User {
            fields.push(LOGIN);
        }
    }
    for bar in BARS {
        let has_set = |line: &[Change]| line.iter().any(|change| change.turns_on(bar));
        if is_on(Some(loser), bar) && has_set(&fork.lost) && !has_set(&fork.won) {
            fields.push(bar);
        }
    }
    fields
}
