//! Judges an order by the file, the other objects, the users, and the releases of the hosts.

use std::collections::{BTreeMap, BTreeSet};

use node_config::check::safety;
use node_config::offices::Catalog;
use node_config::sections::destinations::reach::Reach;
use office::typing::Meanings;
use office::{
    Address, Cause, Edit, Fields, Kind, Mistake, OPERATOR, Order, Proposal, Refusal, Step, Verb,
};

use crate::users::aftermath::Aftermath;
use crate::users::lookup::Lookup;
use crate::users::{Manager, destinations, judging, missing};

/// So many warnings are given about objects that an order does not edit.
const OTHER_WARNINGS_MAX: usize = 20;

/// What becomes of an object with the address of an entry of the file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OverFile {
    Refused,
    /// The object begins with the entry's fields, and counts in its place.
    Adopts,
    /// The entry is about to leave the file, and the catalog lacks it already.
    Replaces,
    /// As with `Adopts`, but the catalog has the file that a backup brings.
    Restores,
}

pub(super) struct Judge<'a> {
    catalog: &'a Catalog,
    edits: &'a [Edit],
    is_by_tenant: bool,
    over_file: OverFile,
    /// The new destinations that no call could reach. They are reported after all other mistakes.
    unreachable: Vec<Mistake>,
    pub(super) warnings: Vec<Mistake>,
    pub(super) aftermath: Aftermath,
}

impl<'a> Judge<'a> {
    pub(super) fn new(catalog: &'a Catalog, order: &'a Order, over_file: OverFile) -> Self {
        let is_by_tenant = order.scope.is_some();
        Self {
            catalog,
            edits: &order.edits,
            is_by_tenant,
            over_file,
            unreachable: Vec::new(),
            warnings: Vec::new(),
            aftermath: Aftermath::default(),
        }
    }

    /// The steps whose destinations have to be typed and checked, by their offices. An undo and a
    /// restore bring objects back exactly as they were.
    fn steps_with_destinations<'p>(
        &self,
        proposal: &'p Proposal,
    ) -> BTreeMap<&'p str, Vec<&'p Step>> {
        let mut by_office: BTreeMap<&str, Vec<&Step>> = BTreeMap::new();
        for (edit, step) in self.edits.iter().zip(&proposal.steps) {
            let is_brought_back =
                self.over_file == OverFile::Restores || matches!(edit.verb, Verb::Return(_));
            if !is_brought_back && destinations::concern(step) {
                let tenant = step.address.tenant.as_str();
                let office = if self.catalog.is_own(tenant) { OPERATOR } else { tenant };
                by_office.entry(office).or_default().push(step);
            }
        }
        by_office
    }

    /// Refuses a new trunk while the file names no country. A stored trunk can still be changed.
    fn require_country(&self, step: &Step) -> Result<(), Refusal> {
        let is_new_trunk = step.address.kind == Kind::Trunk && step.before.is_none();
        let is_moved = matches!(self.over_file, OverFile::Replaces | OverFile::Restores);
        if !is_new_trunk || is_moved || self.catalog.file().country.is_some() {
            return Ok(());
        }
        let mistake = Mistake::new(&step.address, "", safety::NO_COUNTRY, safety::ADD_COUNTRY);
        Err(mistake.refusal(Cause::Conflict))
    }

    fn plan_aftermath(&mut self, steps: &[Step]) {
        // Entries that move out of the file stay what they were.
        if self.over_file != OverFile::Replaces
            && steps.iter().any(|step| step.address.kind == Kind::User || missing::concerns(step))
            && let Ok(mut users) = Manager::of(self.catalog.file())
        {
            self.aftermath = Aftermath::of(&mut users, steps);
            self.aftermath.give_back(self.edits);
            self.warnings.append(&mut self.aftermath.warnings);
        }
    }
}

impl office::Judge for Judge<'_> {
    fn inherited(&self, address: &Address) -> Result<Option<Fields>, Refusal> {
        // The switch of a user is off until it is set, so a patch need not follow a put.
        if address.kind == Kind::Switch && office::switch::needs_no_making(&address.name) {
            return Ok(Some(Fields::new()));
        }
        // A tenant that comes from the file is no new customer.
        if self.over_file == OverFile::Replaces {
            return Ok(Some(Fields::new()));
        }
        let Some(fields) = self.catalog.entries_of_file().get(address) else { return Ok(None) };
        let remedy = match address.kind {
            _ if self.is_by_tenant => "ask the operator",
            Kind::Trunk => "change it with `rehome trunks set`, or move it with `rehome adopt`",
            Kind::Tenant if address.tenant == OPERATOR => {
                "change your own routes with `rehome routes`, and all else with `rehome apply`"
            }
            _ if self.over_file != OverFile::Refused => return Ok(Some(fields.clone())),
            _ => "change it there, or add `adopt` to make an object that counts in its place",
        };
        Err(Mistake::new(address, "", "it is an entry of the file", remedy)
            .refusal(Cause::Conflict))
    }

    fn complete(
        &self,
        address: &Address,
        before: Option<&Fields>,
        fields: &mut Fields,
    ) -> Result<(), Refusal> {
        if address.kind == Kind::User {
            if before.is_none() {
                judging::check_new_name(address)?;
            }
            judging::hash_password(self.catalog.file(), address, before, fields)?;
        }
        self.catalog.complete(address, fields)
    }

    fn meanings(&mut self, proposal: &Proposal) -> BTreeMap<Address, Meanings> {
        let mut all = BTreeMap::new();
        let by_office = self.steps_with_destinations(proposal);
        if by_office.is_empty() {
            return all;
        }
        let Ok(mut manager) = Manager::of(self.catalog.file()) else { return all };
        let mut users = Lookup::new(&mut manager);
        users.add_steps(&proposal.steps);
        for (tenant, steps) in by_office {
            let Some(office) = self.catalog.proposed(proposal, tenant).office else { continue };
            let Some(reach) = Reach::of(&office) else { continue };
            for step in steps {
                let outcome = destinations::judge(&reach, &mut users, step);
                all.insert(step.address.clone(), outcome.meanings);
                // An entry that moves out of the file is not new.
                if self.over_file != OverFile::Replaces {
                    self.unreachable.extend(outcome.mistake);
                }
            }
        }
        all
    }

    fn check(&mut self, proposal: &Proposal) -> Result<(), Refusal> {
        for step in &proposal.steps {
            self.require_country(step)?;
        }
        let built = self.catalog.check(proposal, self.is_by_tenant)?;
        judging::check(self.catalog, proposal, &built)?;
        if !self.unreachable.is_empty() {
            let mistakes = std::mem::take(&mut self.unreachable);
            return Err(Refusal { cause: Cause::Invalid, mistakes });
        }
        let of_users = judging::emergency_warnings(self.catalog, proposal, &built);
        let edited: BTreeSet<_> = proposal.steps.iter().map(|step| &step.address).collect();
        let is_edited = |finding: &Mistake| edited.contains(&finding.object);
        for (tenant, office) in built {
            self.warnings.extend(office.mistakes.into_iter().filter(is_edited));
            let (own, others): (Vec<_>, _) = office.warnings.into_iter().partition(is_edited);
            self.warnings.extend(own);
            if !self.is_by_tenant {
                let new = self.catalog.new_warnings(&tenant, others);
                self.warnings.extend(new.into_iter().take(OTHER_WARNINGS_MAX));
            }
        }
        if self.is_by_tenant {
            self.warnings.retain(|warning| !warning.field.starts_with(office::dial_plan::TABLE));
        }
        self.warnings.extend(of_users);
        self.plan_aftermath(&proposal.steps);
        Ok(())
    }
}
