//! Which tenant has a peer, and which tenant or PBX has a public number.

use std::collections::BTreeMap;
use std::ops::Bound::{Included, Unbounded};

use telephone::Format;

use crate::user::Name;

/// Whose calls a peer carries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Serves {
    /// Those of the domains that belong to no tenant.
    #[default]
    Operator,
    /// Those of the tenant with this domain.
    Tenant(String),
    /// Everybody's. The number that it calls chooses the tenant.
    All,
}

impl Serves {
    /// What a peer that serves so is filed under.
    #[must_use]
    pub fn key(&self) -> &str {
        match self {
            Self::Operator => "",
            Self::Tenant(domain) => domain,
            Self::All => "*",
        }
    }

    /// The [`Self::key`] of the peers that carry the calls of a tenant, or else of the operator.
    #[must_use]
    pub fn keys_for(tenant: Option<&str>) -> [&str; 2] {
        [tenant.unwrap_or_default(), "*"]
    }

    /// Whether it carries the calls of this tenant, or else of the operator.
    #[must_use]
    pub fn has(&self, tenant: Option<&str>) -> bool {
        match self {
            Self::Operator => tenant.is_none(),
            Self::Tenant(own) => tenant == Some(own),
            Self::All => true,
        }
    }
}

/// The number blocks of all tenants: prefixes with `+`, of which none begins with another.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Blocks(BTreeMap<String, String>);

impl Blocks {
    /// The tenant that has a number.
    #[must_use]
    pub fn owner(&self, number: &str) -> Option<&str> {
        let (prefix, owner) = self.0.range::<str, _>((Unbounded, Included(number))).next_back()?;
        number.starts_with(prefix).then_some(owner)
    }

    /// Replaces the blocks of a tenant without a check. A block that moves may come to its new
    /// tenant before it leaves the old one.
    pub fn replace(&mut self, tenant: &str, before: &[String], after: &[String]) {
        if before == after {
            return;
        }
        for prefix in before {
            if self.0.get(prefix).is_some_and(|owner| owner == tenant) {
                self.0.remove(prefix);
            }
        }
        self.0.extend(after.iter().map(|prefix| (prefix.clone(), tenant.to_owned())));
    }

    /// Gives a tenant all numbers with this prefix.
    ///
    /// # Errors
    /// With the tenant that has one of them.
    pub fn give(&mut self, prefix: &str, tenant: &str) -> Result<(), String> {
        let next = self.0.range::<str, _>((Included(prefix), Unbounded)).next();
        let within = next.filter(|(it, _)| it.starts_with(prefix)).map(|(_, it)| it.as_str());
        if let Some(other) = within.or(self.owner(prefix)) {
            return Err(other.into());
        }
        self.0.insert(prefix.into(), tenant.into());
        Ok(())
    }
}

/// One PBX of a tenant.
#[derive(Clone, Debug, Default)]
pub struct Pbx {
    /// The name of its trunk.
    pub name: String,
    /// The prefixes of its numbers, with `+`.
    pub blocks: Vec<String>,
    /// The number that its calls show if they name no own one.
    pub number: Option<String>,
    /// The user that it registers as; `None` if it is known by its address.
    pub user: Option<Name>,
    /// How it wants numbers.
    pub format: Option<Format>,
}

impl Pbx {
    /// Whether a number with `+` is in one of its blocks.
    #[must_use]
    pub fn owns(&self, number: &str) -> bool {
        is_within(&self.blocks, number)
    }
}

pub(crate) fn is_within(blocks: &[String], number: &str) -> bool {
    blocks.iter().any(|block| number.starts_with(block))
}
