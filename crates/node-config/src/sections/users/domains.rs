//! The domains in which there can be users, and the public numbers that those users can have.

use std::collections::BTreeSet;

use admission::Blocks;
use telephone::{Number, Plan};

use crate::Resolved;

/// A trunk shows a name with so many digits as the caller's number.
const SHOWN_DIGITS_MIN: usize = 7;

/// The domains of the operator and of the tenants.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Domains {
    /// `registrar.domains`, as they are written.
    pub own: Vec<String>,
    tenants: BTreeSet<String>,
    blocks: Blocks,
    plan: Plan,
}

impl Domains {
    /// Those of a configuration.
    pub fn of(config: &Resolved) -> Self {
        Self {
            own: config.registrar.iter().flat_map(|it| it.domains.clone()).collect(),
            tenants: config.tenant.iter().map(|it| it.domain.clone()).collect(),
            blocks: config.blocks(),
            plan: config.plan,
        }
    }

    /// The domain of a user who is named without one.
    pub fn first(&self) -> Option<&String> {
        self.own.first()
    }

    /// The tenant that has a domain.
    pub fn tenant(&self, domain: &str) -> Option<&str> {
        self.tenants.first()?;
        self.tenants.get(&domain.to_ascii_lowercase()).map(String::as_str)
    }

    /// Whether a domain is served.
    pub fn has(&self, domain: &str) -> bool {
        self.own.iter().any(|it| it.eq_ignore_ascii_case(domain)) || self.tenant(domain).is_some()
    }

    /// Whether a name or a number would let a user of `domain` pass for one of another tenant.
    pub(super) fn is_foreign(&self, text: &str, domain: &str) -> bool {
        let is_public = text.starts_with('+')
            || text.bytes().filter(u8::is_ascii_digit).count() >= SHOWN_DIGITS_MIN;
        is_public
            && !self.tenants.is_empty()
            && Number::dialled(text, self.plan)
                .is_some_and(|it| self.blocks.owner(&it.canonical()) != self.tenant(domain))
    }
}
