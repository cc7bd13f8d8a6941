//! A copy of the catalog with one tenant alone. That tenant is checked and built from it, while
//! the catalog serves the others. It shares all that is large, so making one costs little.

use std::sync::Arc;

use office::{OPERATOR, Office};

use super::Catalog;

pub(super) struct Excerpt {
    pub(super) tenant: String,
    /// A later excerpt has a higher number.
    pub(super) serial: u64,
}

impl Catalog {
    /// Copies one tenant, and what it may use of the operator's. It must judge no claim.
    pub fn excerpt(&mut self, tenant: &str) -> Self {
        let mut copy = Self::empty(self.file.clone());
        copy.in_file = self.in_file.clone();
        copy.entries = self.entries.clone();
        copy.claims = self.claims.clone();
        copy.offer = self.offer.clone();
        copy.forwards = self.forwards.of(tenant);
        copy.full.extend(self.full.get(tenant).cloned());
        for name in [OPERATOR, tenant] {
            if let Some(office) = self.offices.get(name) {
                copy.offices.insert(name.into(), office.clone());
            }
            if let Some(trunks) = self.trunks.get(name) {
                copy.trunks.insert(name.into(), trunks.clone());
            }
        }
        copy.excerpt = Some(Excerpt { tenant: tenant.into(), serial: self.outdated.next_serial() });
        copy
    }

    /// Whether this catalog follows an office, or the users of a domain.
    pub fn covers(&self, tenant: &str) -> bool {
        tenant == OPERATOR || self.excerpt.as_ref().is_none_or(|excerpt| excerpt.tenant == tenant)
    }

    /// The roster is left to the whole catalog, which may be further ahead.
    pub(super) fn take_into_excerpt(&mut self, offices: Vec<Office>) {
        let has_operator = offices.iter().any(|office| office.tenant == OPERATOR);
        for office in offices {
            self.trunks.insert(office.tenant.clone(), self.trunks_of(&office));
            self.offices.insert(office.tenant.clone(), Arc::new(office));
        }
        if has_operator {
            self.renew_offer();
        }
    }
}
