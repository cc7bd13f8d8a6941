//! What only one tenant can have: public numbers, a token, and the name of a trunk.
//!
//! A host refuses a claim that it knows a rival of. Behind a cut, two hosts can accept rival
//! claims. The earlier one counts then, which every host decides alike from the stored times.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{Address, Fields, Kind, Mistake};

/// A field and a value. Two claims are rivals if one begins with the other.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Claim(String);

impl Claim {
    /// The claim to all numbers that begin with `prefix`.
    #[must_use]
    pub fn numbers(prefix: &str) -> Self {
        Self(format!("numbers {prefix}"))
    }

    /// The claim to the token with this hash.
    #[must_use]
    pub fn token(hash: &str) -> Self {
        Self(format!("token_sha256 {hash} "))
    }

    /// The claim to the name of a trunk.
    #[must_use]
    pub fn trunk(name: &str) -> Self {
        Self(format!("name {name} "))
    }

    /// The claims that follow from an object.
    pub(crate) fn all_of(address: &Address, fields: &Fields) -> Vec<Self> {
        if address.kind == Kind::Trunk {
            return vec![Self::trunk(&address.name)];
        }
        if address.kind == Kind::Token {
            return Vec::from_iter(fields.get("sha256").and_then(Value::as_str).map(Self::token));
        }
        if address.kind != Kind::Tenant {
            return Vec::new();
        }
        let numbers = fields.get("numbers").and_then(Value::as_array).into_iter().flatten();
        let token = fields.get("token_sha256").and_then(Value::as_str).map(Self::token);
        numbers.filter_map(Value::as_str).map(Self::numbers).chain(token).collect()
    }

    /// Tells that `object` cannot have this, because `holder` has it.
    #[must_use]
    pub fn lost_to(&self, holder: &str, object: &Address) -> Mistake {
        let (field, value) = self.0.trim_end().split_once(' ').unwrap_or_default();
        let holder = if holder == crate::OPERATOR { "your own office" } else { holder };
        let what = match field {
            "numbers" => format!("{value} overlaps with numbers of {holder}"),
            "name" => format!("{holder} has the name `{value}`"),
            _ => format!("{holder} has this token"),
        };
        Mistake::new(object, field, what, "choose another, or take it away there first")
    }
}

/// The claims of all tenants.
#[derive(Clone, Debug, Default)]
pub struct Claims {
    /// The tenants that make each claim, each with its time.
    claimants: BTreeMap<Claim, BTreeMap<String, u64>>,
    of_tenants: BTreeMap<String, BTreeMap<Claim, u64>>,
    /// The lengths that claims have had. A wider rival is looked for only at these.
    lengths: BTreeSet<usize>,
}

impl Claims {
    /// Whether a tenant has exactly these claims.
    #[must_use]
    pub fn are_of(&self, tenant: &str, claims: &BTreeMap<Claim, u64>) -> bool {
        self.of_tenants.get(tenant) == Some(claims)
    }

    /// Replaces the claims of a tenant. Returns the other tenants that may gain or lose by that.
    pub fn set(&mut self, tenant: &str, claims: BTreeMap<Claim, u64>) -> BTreeSet<String> {
        if self.are_of(tenant, &claims) {
            return BTreeSet::new();
        }
        let before = self.of_tenants.remove(tenant).unwrap_or_default();
        for claim in before.keys() {
            let claimants = self.claimants.entry(claim.clone()).or_default();
            claimants.remove(tenant);
            if claimants.is_empty() {
                self.claimants.remove(claim);
            }
        }
        let rivals = before.keys().chain(claims.keys()).flat_map(|claim| self.rivals(claim));
        let affected = rivals.map(|(_, rival)| rival.to_owned()).collect();
        for (claim, since_ms) in &claims {
            self.lengths.insert(claim.0.len());
            self.claimants.entry(claim.clone()).or_default().insert(tenant.into(), *since_ms);
        }
        self.of_tenants.insert(tenant.into(), claims);
        affected
    }

    /// The time and the tenant of each claim that overlaps with this one.
    pub(crate) fn rivals(&self, claim: &Claim) -> Vec<(u64, &str)> {
        let ends = self.lengths.range(..claim.0.len());
        let shorter = ends.filter_map(|end| Some(Claim(claim.0.get(..*end)?.into())));
        let wider = shorter.filter_map(|prefix| self.claimants.get(&prefix));
        let narrower =
            self.claimants.range(claim..).take_while(|(it, _)| it.0.starts_with(&claim.0));
        let all = wider.chain(narrower.map(|(_, claimants)| claimants)).flatten();
        all.map(|(tenant, since_ms)| (*since_ms, tenant.as_str())).collect()
    }

    /// The other tenant that made a rival claim before `tenant` made this one.
    #[must_use]
    pub fn earlier(&self, claim: &Claim, tenant: &str) -> Option<&str> {
        let own = (*self.of_tenants.get(tenant)?.get(claim)?, tenant);
        let first = self.rivals(claim).into_iter().filter(|(_, rival)| *rival != tenant).min()?;
        (first < own).then_some(first.1)
    }
}
