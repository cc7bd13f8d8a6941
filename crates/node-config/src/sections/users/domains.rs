//! The domains in which there can be users, and the public numbers that those users can have.

use std::collections::BTreeMap;

use admission::Blocks;
use telephone::{Number, Plan};

use crate::Resolved;
use crate::offices::Roster;
use crate::sections::tenant::Tenant;

/// A trunk shows a name with so many digits as the caller's number.
const SHOWN_DIGITS_MIN: usize = 7;

/// The domains of the operator and of the tenants.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Domains {
    /// `registrar.domains`, as they are written.
    pub own: Vec<String>,
    /// The tenants of the file, each with its dialling plan.
    tenants: BTreeMap<String, Plan>,
    /// The further tenants, which come and go while this is kept.
    roster: Roster,
    blocks: Blocks,
    plan: Plan,
}

impl Domains {
    /// Those of a configuration.
    pub fn of(config: &Resolved) -> Self {
        Self { roster: config.roster.clone(), ..Self::with_only(config, &config.tenant) }
    }

    /// Those of a configuration that had no other tenants than these.
    pub fn with_only(config: &Resolved, tenants: &[Tenant]) -> Self {
        let mut blocks = Blocks::default();
        for tenant in tenants {
            // The checks tell of a block that is given twice.
            tenant.numbers.iter().for_each(|prefix| drop(blocks.give(prefix, &tenant.domain)));
        }
        Self {
            own: config.registrar.iter().flat_map(|it| it.domains.clone()).collect(),
            tenants: tenants.iter().map(|it| (it.domain.clone(), it.plan(config.plan))).collect(),
            roster: Roster::default(),
            blocks,
            plan: config.plan,
        }
    }

    /// The domain of a user who is named without one.
    pub fn first(&self) -> Option<&String> {
        self.own.first()
    }

    /// The tenant that has a domain.
    pub fn tenant(&self, domain: &str) -> Option<String> {
        let domain = domain.to_ascii_lowercase();
        (self.tenants.contains_key(&domain) || self.roster.tenant(&domain).is_some())
            .then_some(domain)
    }

    /// The tenant that has a public number.
    pub fn owner(&self, number: &str) -> Option<String> {
        let in_file = self.blocks.owner(number).filter(|it| self.roster.tenant(it).is_none());
        in_file.map(Into::into).or_else(|| self.roster.owner(number))
    }

    /// How numbers are dialled in a domain.
    pub fn plan(&self, domain: &str) -> Plan {
        let of_object = self.roster.tenant(domain).map(|tenant| tenant.plan(self.plan));
        of_object.or_else(|| self.tenants.get(domain).copied()).unwrap_or(self.plan)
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
            && Number::dialled(text, self.plan(domain))
                .is_some_and(|it| self.owner(&it.canonical()) != self.tenant(domain))
    }
}
