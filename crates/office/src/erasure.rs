//! Erases a tenant at this host, and again when another host brings what is left of it.
//!
//! A tombstone for each object would keep the names of the users for good. So the one entry that
//! ends the life stands for all of them, and each host forgets the rest by itself.

use std::collections::BTreeSet;

use directory::{Message, Weight};

use crate::history::{self, Author};
use crate::ledger::{HISTORY, OBJECT, domain_of_user, owner};
use crate::life::{self, Life, first_generation};
use crate::notes::NOTE;
use crate::{Ledger, safeguards, succession};

/// Takes a message of another host. What was written for a tenant behind a cut, while that tenant
/// was erased elsewhere, is erased too. Says whether anything was erased.
pub fn merge<L: Ledger>(ledger: &mut L, now_ms: u64, message: &Message) -> Result<bool, L::Error> {
    let losers = safeguards::losers(ledger, message)?;
    directory::merge(ledger, now_ms, message)?;
    let mut domains = BTreeSet::new();
    for entry in &message.entries {
        let tenant =
            owner(&entry.key, &[OBJECT, HISTORY, NOTE, life::ENDED]).map(|(tenant, _)| tenant);
        domains.extend(tenant.or_else(|| domain_of_user(&entry.key)));
        history::trim(ledger, &entry.key, entry.value.as_ref().map_or(0, String::len))?;
    }
    let mut forgotten = 0;
    for domain in domains {
        forgotten += forget_erased(ledger, domain)?;
        succession::remove_latecomers(ledger, now_ms, domain)?;
    }
    for loser in &losers {
        safeguards::keep(ledger, now_ms, loser)?;
    }
    Ok(forgotten > 0)
}

/// Erases all that a domain has had until now. Its sounds and CDRs follow by [`Life::erased`].
pub fn erase<L: Ledger>(ledger: &mut L, author: &Author, domain: &str) -> Result<(), L::Error> {
    let number = Life::read(ledger, domain)?.number + 1;
    let next = Life { number, since_ms: author.at_ms, erased: number, erased_ms: author.at_ms };
    begin_life(ledger, author.at_ms, domain, next)?;
    history::note_erasure(ledger, author, domain)
}

/// Erases the lives that were set aside, and spares the present one. Says whether there were any.
pub fn erase_earlier<L: Ledger>(
    ledger: &mut L,
    author: &Author,
    domain: &str,
) -> Result<bool, L::Error> {
    let present = Life::read(ledger, domain)?;
    if present.erased == present.number && present.erased_ms >= present.since_ms {
        return Ok(false);
    }
    // Release 0.3 writes each new user into the first life.
    for user in ledger.users_of(domain)? {
        if user.generation < first_generation(present.number) {
            life::write_entry(ledger, author.at_ms, &user.key, user.value, Weight::Plain)?;
        }
    }
    let alone = Life { erased: present.number, erased_ms: present.since_ms, ..present };
    begin_life(ledger, author.at_ms, domain, alone)?;
    history::note_erasure(ledger, author, domain)?;
    Ok(true)
}

/// Stores the life of a domain, and forgets the lives that it calls erased.
pub fn begin_life<L: Ledger>(
    ledger: &mut L,
    now_ms: u64,
    domain: &str,
    life: Life,
) -> Result<(), L::Error> {
    life.write(ledger, now_ms, domain)?;
    forget_erased(ledger, domain).map(drop)
}

/// Forgets the objects, users and history of the erased lives of a domain, and counts the entries.
pub fn forget_erased<L: Ledger>(ledger: &mut L, domain: &str) -> Result<usize, L::Error> {
    let erased = Life::read(ledger, domain)?.erased;
    if erased == 0 {
        return Ok(0);
    }
    let mut forgotten = ledger.forget_users(domain, first_generation(erased))?;
    for life in 0..erased {
        forgotten += ledger.forget_under(&format!("{NOTE}{domain}/{life}/"), 0)?;
        forgotten += ledger.forget_under(&format!("{OBJECT}{domain}/{life}/"), 0)?;
        forgotten += ledger.forget_under(&format!("{HISTORY}{domain}/{life}/"), 0)?;
    }
    Ok(forgotten)
}
