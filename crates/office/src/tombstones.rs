//! Bounds the tombstones that the token of a tenant can leave in the directory.
//!
//! A tombstone cannot expire: a host that was away for longer would keep the removed user. So the
//! bound is on new names. A removal is never refused, and neither is a name that was used before.

use crate::ledger::OBJECT;
use crate::life::Life;
use crate::notes::Note;
use crate::{Address, Kind, Ledger, Mistake, object};

/// Removed users and objects of one tenant.
pub const MAX: usize = 10_000;

/// Why the token of a tenant may not write at these addresses, which are all that tenant's.
pub fn objection<'a, L: Ledger>(
    ledger: &L,
    addresses: impl IntoIterator<Item = &'a Address>,
) -> Result<Option<Mistake>, L::Error> {
    for address in addresses {
        let domain = &address.tenant;
        let life = Life::read(ledger, domain)?.number;
        if ledger.get(&object::key(address, life))?.is_some() {
            continue;
        }
        if ledger.count_tombstones(&format!("{OBJECT}{domain}/{life}/"), domain)? < MAX {
            return Ok(None);
        }
        let what = format!("a tenant that has removed {MAX} users and objects gets no new name");
        let remedy = "use a name that you have had before, or ask the operator";
        return Ok(Some(Mistake::new(address, "", what, remedy)));
    }
    Ok(None)
}

/// Why the token of a tenant may not add this user. Users of a file or a database leave no
/// tombstones, so their notes have the same bound.
pub fn objection_to_user<L: Ledger>(
    ledger: &L,
    user: &Address,
) -> Result<Option<Mistake>, L::Error> {
    let prefix = Note::Mailbox.key(ledger, &Address::new(&user.tenant, Kind::User, ""))?;
    if Note::Mailbox.read(ledger, user)?.is_some() || ledger.under(&prefix)?.len() < MAX {
        return objection(ledger, [user]);
    }
    let what = format!("a tenant that has removed {} users gets no new name", MAX);
    Ok(Some(Mistake::new(user, "", what, "ask the operator")))
}
