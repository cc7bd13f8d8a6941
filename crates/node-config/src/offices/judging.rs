//! Checks a change of objects before it is stored. Users are checked where their sources are.

use std::collections::{BTreeMap, BTreeSet};

use office::file::LISTS;
use office::{Address, Cause, Fields, Kind, Mistake, OPERATOR, Proposal, Refusal, Step};
use serde_json::json;

use super::fields;
use super::rights::steps_beyond_rights;
use super::trunks::{Trunks, outline};
use super::{Built, Catalog};
use crate::sections::tenant::Tenant;
use crate::sections::tenant::check::Taken;

/// Trunks that are objects. More could not all be asked in time whether they are registered.
const TRUNKS_MAX: usize = 15_000;
/// A change that would break many tenants is refused with the first few.
const MISTAKES_MAX: usize = 10;

impl Catalog {
    /// Refuses the fields that only a file may have, and writes a tenant's numbers in one way.
    pub fn complete(&self, address: &Address, given: &mut Fields) -> Result<(), Refusal> {
        let kind = address.kind;
        let all = fields::of_silent_menu(kind);
        for field in given.keys() {
            let remedy = match (kind, field.as_str()) {
                _ if !all.is_empty() && !all.contains(&field.as_str()) => {
                    format!("use one of: {}", all.join(", "))
                }
                (_, "password_file") => "give `password`".into(),
                (Kind::Trunk, "shared") if address.tenant != OPERATOR => {
                    format!("make a shared trunk in your own office, which is `{OPERATOR}`")
                }
                (Kind::Tenant, _) if LISTS.iter().any(|(list, _)| list == field) => {
                    "make an object of each entry".into()
                }
                (Kind::User, "domain") | (Kind::Trunk, "tenant") => "the path says it".into(),
                _ if kind.naming_key() == Some(field) => "the path says it".into(),
                _ => continue,
            };
            return Err(
                Mistake::new(address, field, "this object has no such field", &remedy).into()
            );
        }
        if let Some(needed) =
            all.first().filter(|it| !given.get(**it).is_some_and(|it| it.is_string()))
        {
            let remedy = office::destination::FORMS;
            return Err(
                Mistake::new(address, needed, "a destination is needed here", remedy).into()
            );
        }
        if kind == Kind::Switch
            && let Some(serde_json::Value::String(to)) = given.get_mut("to")
        {
            crate::sections::country::tidy_target(to);
        }
        if kind == Kind::Tenant {
            self.complete_tenant(address, given)?;
        }
        Ok(())
    }

    fn complete_tenant(&self, address: &Address, given: &mut Fields) -> Result<(), Refusal> {
        if address.tenant == OPERATOR {
            let remedy = "change the file, and `rehome apply` it";
            return Err(Mistake::new(
                address,
                "",
                "your own office has its settings in the file",
                remedy,
            )
            .into());
        }
        let mut named = given.clone();
        named.insert("domain".into(), json!(address.tenant));
        let mut read: Tenant = fields::typed(address, named)?;
        let mut mistakes = Vec::new();
        read.read(&self.file, &mut Taken::by_operator(&self.file), &mut |field, what, remedy| {
            mistakes.push(Mistake::new(address, field, what, remedy));
        });
        refuse(Cause::Invalid, mistakes)?;
        for (field, value) in [
            ("numbers", json!(read.numbers)),
            ("number", json!(read.number)),
            ("area_code", json!(read.area_code)),
            ("token_sha256", json!(read.token_sha256)),
        ] {
            given.entry(field).and_modify(|written| *written = value);
        }
        Ok(())
    }

    /// Builds the offices of a proposal, and refuses it if one of them has a new mistake.
    pub fn check(
        &self,
        proposal: &Proposal,
        is_by_tenant: bool,
    ) -> Result<BTreeMap<String, Built<'_>>, Refusal> {
        proposal.steps.iter().try_for_each(|step| self.check_existence(step, proposal))?;
        self.check_count_of_trunks(proposal)?;
        let proposed = proposal.offices.get(OPERATOR).map(|office| self.trunks_of(office));
        let of_operator = proposed.as_ref().or(self.trunks.get(OPERATOR));
        let mut all = BTreeMap::new();
        let mut mistakes = Vec::new();
        for (tenant, office) in &proposal.offices {
            let built = self.build(office, Some(&self.trunks_of(office)), of_operator);
            mistakes.extend(self.new_mistakes(tenant, &built));
            all.insert(tenant.clone(), built);
        }
        let concerned = proposed.as_ref().map(|trunks| self.offices_concerned_by(trunks));
        for tenant in concerned.iter().flatten() {
            if !all.contains_key(tenant) {
                let built = self.build(&self.office(tenant), self.trunks.get(tenant), of_operator);
                mistakes.extend(self.new_mistakes(tenant, &built));
            }
            if mistakes.len() >= MISTAKES_MAX {
                break;
            }
        }
        if is_by_tenant {
            refuse(Cause::Forbidden, steps_beyond_rights(proposal, &all))?;
        }
        refuse(Cause::Invalid, mistakes)?;
        refuse(Cause::Conflict, self.clashes_with_own_numbers(proposal, &all))?;
        Ok(all)
    }

    /// Builds one office as it would be after a proposal, without judging it.
    pub fn proposed(&self, proposal: &Proposal, tenant: &str) -> Built<'_> {
        let proposed = proposal.offices.get(OPERATOR).map(|office| self.trunks_of(office));
        let of_operator = proposed.as_ref().or(self.trunks.get(OPERATOR));
        match proposal.offices.get(tenant) {
            Some(office) => self.build(office, Some(&self.trunks_of(office)), of_operator),
            None => self.built(tenant),
        }
    }

    /// The offices that could lose a trunk if the operator had these.
    fn offices_concerned_by(&self, proposed: &Trunks) -> BTreeSet<String> {
        let present = self.trunks.get(OPERATOR).into_iter().flat_map(|trunks| trunks.usable.iter());
        let changed = present.filter(|(name, trunk)| {
            proposed.usable.get(*name).is_none_or(|new| outline(new) != outline(trunk))
        });
        changed.flat_map(|(name, _)| self.offices_naming(name)).collect()
    }

    /// Whether a domain is one of `registrar.domains`.
    pub fn is_own(&self, domain: &str) -> bool {
        self.file
            .registrar
            .iter()
            .flat_map(|it| &it.domains)
            .any(|it| it.eq_ignore_ascii_case(domain))
    }

    fn check_existence(&self, step: &Step, proposal: &Proposal) -> Result<(), Refusal> {
        let address = &step.address;
        let tenant = &address.tenant;
        if step.after.is_none() {
            if let Some(line) = self.line_that_needs(address) {
                let what = format!("line {line} of the file names it");
                let remedy = "change that first";
                return Err(Mistake::new(address, "", what, remedy).refusal(Cause::Conflict));
            }
            if self.entries.contains_key(address) && (step.before.is_none() || step.is_erasure()) {
                let remedy = "take it out of the file, and `rehome apply` that";
                return Err(
                    Mistake::new(address, "", "the file has it", remedy).refusal(Cause::Conflict)
                );
            }
            return Ok(());
        }
        let is_own =
            if address.kind == Kind::User { self.is_own(tenant) } else { tenant == OPERATOR };
        if is_own
            || self.section(tenant).is_some()
            || proposal.offices[tenant].get(Kind::Tenant, "").is_some()
        {
            return Ok(());
        }
        let what = format!("there is no tenant {tenant}");
        Err(Mistake::new(address, "", what, "make the tenant first").refusal(Cause::Missing))
    }

    fn check_count_of_trunks(&self, proposal: &Proposal) -> Result<(), Refusal> {
        let new = || {
            proposal.steps.iter().filter(|it| it.address.kind == Kind::Trunk && it.before.is_none())
        };
        let Some(first) = new().next() else { return Ok(()) };
        if self.trunks_by_name.len() + new().count() <= TRUNKS_MAX {
            return Ok(());
        }
        let what = format!("all offices together have at most {TRUNKS_MAX} trunks");
        Err(Mistake::new(&first.address, "", what, "let tenants share one")
            .refusal(Cause::Conflict))
    }
}

fn refuse(cause: Cause, mistakes: Vec<Mistake>) -> Result<(), Refusal> {
    if mistakes.is_empty() { Ok(()) } else { Err(Refusal { cause, mistakes }) }
}
