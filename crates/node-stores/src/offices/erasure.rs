//! Erases what no tenant owns any more. A present tenant is erased by a change of its object.

use directory::Log as _;
use office::history::Author;
use office::{Address, Cause, Kind, Mistake, OPERATOR, Office};

use super::{ChangeError, Changed, Offices, writable};
use crate::directory::Store;

impl Offices {
    /// Erases what the former customers with a domain have left, and spares the present one.
    pub fn erase_former(&mut self, domain: &str, author: &Author) -> Result<Changed, ChangeError> {
        let store = writable(&self.catalog, self.store.as_ref())?;
        let refusal = |what: &str, remedy| {
            let mistake = Mistake::new(&Address::new(domain, Kind::Tenant, ""), "", what, remedy);
            ChangeError::Refused(mistake.refusal(Cause::Conflict))
        };
        if domain == OPERATOR || self.catalog.is_own(domain) {
            return Err(refusal("this is your own office", "name the domain of a former tenant"));
        }
        // A misspelt domain must not pass for an erasure.
        if !self.catalog.has_tenant(domain) && !self.catalog.stored().contains_key(domain) {
            let remedy = "check its name. If it has left without an erasure, make it as a \
                          suspended tenant, and delete that";
            return Err(refusal("no tenant is known to have had this domain", remedy));
        }
        let erased = store.change(|log| {
            // The directory may have a tenant that has not reached the catalog yet.
            let has_tenant = self.catalog.has_tenant(domain)
                || log.is_tenant_of_file(domain)?
                || Office::read(log, domain)?.get(Kind::Tenant, "").is_some();
            if !has_tenant {
                office::erase(log, author, domain)?;
            } else if !office::erase_earlier(log, author, domain)? {
                return Ok(None);
            }
            log.end().map(Some)
        });
        let Some(position) = erased.map_err(ChangeError::Store)? else {
            let remedy = "to erase the present tenant, suspend and delete it";
            return Err(refusal("no former tenant has left anything", remedy));
        };
        store.drop_old_pages();
        self.catch_up().map_err(ChangeError::Store)?;
        Ok(Changed { steps: Vec::new(), warnings: Vec::new(), position })
    }

    /// A host that has heard of an erasure while it ran release 0.3 still has that tenant.
    pub(super) fn finish_erasures(&self) {
        let Some(store) = &self.store else { return };
        for (domain, life) in self.catalog.file().roster.later_lives() {
            if let Some(last) = life.erased.checked_sub(1)
                && let Err(why) = forget_remains(store, &domain, last)
            {
                tracing::error!(
                    why,
                    "an erased tenant stays in the directory until the next start"
                );
                return;
            }
        }
    }
}

/// This reads first, so that a start needs no disk that takes writes.
fn forget_remains(store: &Store, domain: &str, life: u32) -> Result<(), String> {
    if !store.read(|log| office::history::exists(log, domain, life))? {
        return Ok(());
    }
    store.change(|log| office::forget_erased(log, domain))?;
    store.drop_old_pages();
    Ok(())
}
