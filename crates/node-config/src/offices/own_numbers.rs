//! Keeps the public numbers of the operator's own office and the blocks of tenants apart.
//!
//! The operator's numbers are no claims: a tenant would lose a whole block to one of them. So only
//! the change that makes a clash is refused.

use std::collections::{BTreeMap, BTreeSet};

use office::{Kind, Mistake, OPERATOR, Proposal, Step};
use telephone::Number;

use super::{Built, Catalog};
use crate::sections::destinations;
use crate::sections::tenant::Tenant;

impl Catalog {
    /// The numbers that a proposal would give to both. `built` has its offices.
    pub(super) fn clashes_with_own_numbers(
        &self,
        proposal: &Proposal,
        built: &BTreeMap<String, Built<'_>>,
    ) -> Vec<Mistake> {
        let Some(first) = proposal.steps.iter().find(|step| may_move_numbers(step)) else {
            return Vec::new();
        };
        let before = public_numbers(&self.built(OPERATOR));
        let after = built.get(OPERATOR).map_or_else(|| before.clone(), public_numbers);
        let mut clashes = Vec::new();
        for number in after {
            let present = self.tenant_with_number(&number);
            if present.is_some() && before.contains(&number) {
                continue;
            }
            let proposed = built.values().filter_map(|it| it.office.as_ref()?.tenant.as_ref());
            let unchanged = present.filter(|domain| !built.contains_key(domain));
            if let Some(tenant) = owner_among(proposed, &number).or(unchanged) {
                let field = if first.address.kind == Kind::Tenant { "numbers" } else { "number" };
                let what = format!("both your own office and {tenant} would have {number}");
                let remedy = "choose another, or take it away there first";
                clashes.push(Mistake::new(&first.address, field, what, remedy));
            }
        }
        clashes
    }

    fn tenant_with_number(&self, number: &str) -> Option<String> {
        let roster = &self.file.roster;
        let in_file = self.file.tenant.iter().filter(|it| roster.tenant(&it.domain).is_none());
        roster.owner(number).or_else(|| owner_among(in_file, number))
    }
}

fn may_move_numbers(step: &Step) -> bool {
    if step.address.kind == Kind::Tenant {
        return step.changed_fields().any(|field| field == "numbers");
    }
    step.address.tenant == OPERATOR
        && (step.before.is_none() || step.changed_fields().any(|field| field == "number"))
}

fn owner_among<'a>(mut tenants: impl Iterator<Item = &'a Tenant>, number: &str) -> Option<String> {
    let owner = tenants.find(|tenant| tenant.numbers.iter().any(|block| number.starts_with(block)));
    owner.map(|tenant| tenant.domain.clone())
}

/// The numbers of users are checked with the users.
fn public_numbers(built: &Built<'_>) -> BTreeSet<String> {
    let Some(office) = &built.office else { return BTreeSet::new() };
    let extensions = destinations::extensions(office);
    let of_objects = extensions.iter().flat_map(|extension| &extension.numbers);
    let written = of_objects.chain(office.ring.iter().flat_map(|ring| ring.numbers.keys()));
    let read = written.filter_map(|number| Number::typed(number, office.plan).ok());
    read.filter(|number| number.is_public()).map(|number| number.canonical().into_owned()).collect()
}
