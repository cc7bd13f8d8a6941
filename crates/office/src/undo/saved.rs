//! Compares the offices of a backup with the present ones. What was made since stays.

use std::collections::BTreeMap;

use super::{Plan, Wish};
use crate::life::Life;
use crate::notes::Mailbox;
use crate::{Address, Comeback, Kind, Ledger, Object, succession};

/// What a backup has of one domain, or of the operator's office.
#[derive(Debug, Default)]
pub struct Saved {
    /// Which of the customers with that domain it was.
    pub life: Life,
    /// Its objects and its users.
    pub objects: BTreeMap<Address, Object>,
    /// The notes of the mailboxes that had any.
    pub mailboxes: BTreeMap<Address, Mailbox>,
}

impl Plan {
    /// Plans to bring back what the plan's part covers of a saved office. `is_in_file` says whether
    /// the present file has a tenant with its domain.
    pub fn add_saved<L: Ledger>(
        &mut self,
        ledger: &L,
        domain: &str,
        saved: &Saved,
        is_in_file: bool,
    ) -> Result<(), L::Error> {
        if self.part.as_ref().is_some_and(|part| !part.tenants.iter().any(|it| it == domain)) {
            return Ok(());
        }
        let tenant = Address::new(domain, Kind::Tenant, "");
        let life = Life::read(ledger, domain)?.number;
        let has_ended = life > saved.life.number;
        let is_inhabited = life != saved.life.number && succession::is_inhabited(ledger, domain)?;
        // A tenant that was erased and brought back may need its older backups again.
        let is_revived = match (Object::read(ledger, &tenant)?, saved.objects.get(&tenant)) {
            (Some(present), Some(earlier)) if has_ended => {
                succession::are_one_customer(&present.fields, &earlier.fields)
            }
            _ => false,
        };
        if !is_revived && (is_inhabited || has_ended && is_in_file) {
            if !saved.objects.is_empty() {
                self.leave(&tenant, "", "another customer has this domain, and is left alone", "");
            }
            return Ok(());
        }
        if has_ended && !self.permits.erased {
            if !saved.objects.is_empty() {
                let remedy = "`--also erased` brings its objects back";
                self.leave(&tenant, "", "it was erased since, and is left out", remedy);
            }
            return Ok(());
        }
        if life < saved.life.number {
            self.lives.push((domain.into(), saved.life));
        }
        for (address, object) in &saved.objects {
            if self.covers(address) && !self.ignores(address) {
                self.add_saved_object(ledger, (address, object), saved, has_ended)?;
            }
        }
        Ok(())
    }

    fn add_saved_object<L: Ledger>(
        &mut self,
        ledger: &L,
        (address, object): (&Address, &Object),
        saved: &Saved,
        has_life_ended: bool,
    ) -> Result<(), L::Error> {
        let present = Object::read(ledger, address)?;
        let mut owns_since_ms = Some(saved.life.since_ms);
        if has_life_ended {
            owns_since_ms = None;
        } else if address.kind == Kind::User {
            let since_ms = saved.mailboxes.get(address).map_or(0, |mailbox| mailbox.since_ms);
            let mailbox = Mailbox::read(ledger, address)?;
            let was_removed = mailbox.since_ms > since_ms;
            if was_removed && present.is_some() {
                // The earlier password would open the mailbox of the present user.
                self.leave(address, "", "it has been made anew since", "");
                return Ok(());
            }
            owns_since_ms = Some(since_ms);
            if was_removed && mailbox.earlier_ms != since_ms {
                owns_since_ms = None;
                self.leave_mailbox(address);
            }
        }
        let earlier = Some(Comeback { object: object.clone(), owns_since_ms });
        self.add(ledger, Wish { address: address.clone(), present, earlier })
    }
}
