//! Writes the extension of a user who leaves as `user:11` in the groups and queues of its office.
//!
//! The host that takes the change does so at once. Every merge does so again, because another host
//! may have listed the extension meanwhile. [`crate::members`] has the notes that both go by.

use std::collections::BTreeSet;

use directory::Message;

use crate::history::{self, Author};
use crate::ledger::{OBJECT, owner};
use crate::life::Life;
use crate::members::{KINDS, is_note, leavers, name_as_users, note_loss, plain, trim};
use crate::notes::NOTE;
use crate::object::address_of;
use crate::{Address, Ledger, Object};

/// Whether a group or a queue of an office has one of these extensions as a plain member.
pub fn has_any<L: Ledger>(
    ledger: &L,
    tenant: &str,
    extensions: &BTreeSet<String>,
) -> Result<bool, L::Error> {
    for (_, object) in groups_and_queues(ledger, tenant)? {
        if plain(&object.fields).into_iter().any(|name| extensions.contains(name)) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Notes that users of an office have lost these extensions, and writes such members as users.
/// The objects in `spared` are left to the caller, who is about to write them.
pub fn leave<L: Ledger>(
    ledger: &mut L,
    author: &Author,
    tenant: &str,
    extensions: &BTreeSet<String>,
    spared: &BTreeSet<Address>,
) -> Result<(), L::Error> {
    note_loss(ledger, author.at_ms, tenant, extensions)?;
    for (address, object) in groups_and_queues(ledger, tenant)? {
        if !spared.contains(&address) {
            name_leavers(ledger, author, &address, object)?;
        }
    }
    trim(ledger, tenant)
}

/// Writes `11` as `user:11` wherever a message has brought a plain member and its note together.
pub(crate) fn keep_inside<L: Ledger>(
    ledger: &mut L,
    now_ms: u64,
    message: &Message,
) -> Result<(), L::Error> {
    let mut offices = BTreeSet::new();
    for entry in &message.entries {
        let Some((tenant, _)) = owner(&entry.key, &[NOTE, OBJECT]) else { continue };
        if is_note(&entry.key) || address_of(&entry.key).is_some_and(|it| KINDS.contains(&it.kind))
        {
            offices.insert(tenant);
        }
    }
    for tenant in offices {
        for (address, object) in groups_and_queues(ledger, tenant)? {
            name_leavers(ledger, &Author::of_merge(now_ms, &object), &address, object)?;
        }
        trim(ledger, tenant)?;
    }
    Ok(())
}

fn name_leavers<L: Ledger>(
    ledger: &mut L,
    author: &Author,
    address: &Address,
    mut object: Object,
) -> Result<(), L::Error> {
    let names = leavers(ledger, &address.tenant, &object.fields)?;
    if !names.is_empty() {
        name_as_users(&mut object.fields, &names);
        history::write(ledger, author, address, Some(&object))?;
    }
    Ok(())
}

fn groups_and_queues<L: Ledger>(
    ledger: &L,
    tenant: &str,
) -> Result<Vec<(Address, Object)>, L::Error> {
    let life = Life::read(ledger, tenant)?.number;
    let mut all = Vec::new();
    for kind in KINDS {
        for entry in ledger.under(&format!("{OBJECT}{tenant}/{life}/{}/", kind.word()))? {
            all.extend(address_of(&entry.key).zip(Object::of(kind, &entry)));
        }
    }
    Ok(all)
}
