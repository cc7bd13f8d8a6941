//! Erases a tenant at this host, and again when another host brings what is left of it.

use std::collections::BTreeSet;

use directory::{Message, Weight};

use crate::ledger::{HISTORY, OBJECT};
use crate::life::{self, Life};
use crate::object::{self, owner};
use crate::{Kind, Ledger, history};

/// Takes a message of another host. What was written for a tenant behind a cut, while that tenant
/// was erased elsewhere, is erased too.
pub fn merge<L: Ledger>(ledger: &mut L, now_ms: u64, message: &Message) -> Result<(), L::Error> {
    directory::merge(ledger, now_ms, message)?;
    let present = message.entries.iter().filter(|entry| entry.value.is_some());
    let owners: BTreeSet<_> =
        present.filter_map(|entry| owner(&entry.key, &[OBJECT, HISTORY, life::ENDED])).collect();
    for (tenant, life) in owners {
        if life < Life::read(ledger, tenant)?.number {
            sweep(ledger, now_ms, tenant, life)?;
        }
    }
    Ok(())
}

/// Erases a tenant's objects, users and history. Its sounds are deleted from `purge_ms` on.
pub fn erase<L: Ledger>(
    ledger: &mut L,
    now_ms: u64,
    domain: &str,
    purge_ms: u64,
) -> Result<(), L::Error> {
    let ending = Life::read(ledger, domain)?.number;
    Life { number: ending + 1, since_ms: now_ms, purge_ms }.begin(ledger, now_ms, domain)?;
    for user in ledger.users_of(domain)? {
        directory::write(ledger, now_ms, &user.key, None, Weight::Plain)?;
    }
    sweep(ledger, now_ms, domain, ending)
}

/// Removes what is left of an ended life.
fn sweep<L: Ledger>(ledger: &mut L, now_ms: u64, domain: &str, life: u32) -> Result<(), L::Error> {
    // The key of a user has no life, so only the history tells in which life the user was written.
    for change in history::under(ledger, &format!("{HISTORY}{domain}/{life}/user/"))? {
        if let Some(user) = ledger.get(&object::key(&change.object, life))?
            && user.value.is_some()
            && object::version(Kind::User, &user) == change.version
        {
            directory::write(ledger, now_ms, &user.key, None, Weight::Plain)?;
        }
    }
    for prefix in [OBJECT, HISTORY] {
        for entry in ledger.under(&format!("{prefix}{domain}/{life}/"))? {
            directory::write(ledger, now_ms, &entry.key, None, Weight::Plain)?;
        }
    }
    Ok(())
}
