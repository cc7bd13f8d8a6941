//! Judges an order by the file, the other objects, the users, and the releases of the hosts.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use node_config::check::safety;
use node_config::offices::Catalog;
use office::{
    Address, Cause, Edit, Fields, Kind, Mistake, OPERATOR, Order, Proposal, Refusal, Step, members,
};

use crate::users::aftermath::Aftermath;
use crate::users::{Manager, judging, missing};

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
    /// The addresses of the users of the tenant that gives the order, once they are needed.
    colleagues: OnceCell<BTreeSet<String>>,
    pub(super) warnings: Vec<Mistake>,
    pub(super) aftermath: Aftermath,
}

impl<'a> Judge<'a> {
    pub(super) fn new(catalog: &'a Catalog, order: &'a Order, over_file: OverFile) -> Self {
        let is_by_tenant = order.scope.is_some();
        let colleagues = OnceCell::new();
        Self {
            catalog,
            edits: &order.edits,
            is_by_tenant,
            over_file,
            colleagues,
            warnings: Vec::new(),
            aftermath: Aftermath::default(),
        }
    }

    /// Writes a tenant's plain `11` as `user:11`, which cannot leave the office once 11 is gone.
    fn name_colleagues(&self, tenant: &str, before: Option<&Fields>, fields: &mut Fields) {
        let known = before.map(members::plain).unwrap_or_default();
        let mut names = BTreeSet::new();
        for name in members::plain(fields).difference(&known) {
            if self.colleagues(tenant).contains(&format!("{name}@{tenant}")) {
                names.insert((*name).to_owned());
            }
        }
        members::name_as_users(fields, &names);
    }

    fn colleagues(&self, tenant: &str) -> &BTreeSet<String> {
        self.colleagues.get_or_init(|| {
            let listing = Manager::of(self.catalog.file()).and_then(|mut it| it.list_of(tenant));
            listing.unwrap_or_default().rows().into_iter().map(|(user, _)| user).collect()
        })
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
            self.warnings.extend(missing::warnings(&mut users, steps));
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
        if self.is_by_tenant {
            self.name_colleagues(&address.tenant, before, fields);
        }
        self.catalog.complete(address, fields)
    }

    fn check(&mut self, proposal: &Proposal) -> Result<(), Refusal> {
        for step in &proposal.steps {
            self.require_country(step)?;
        }
        let built = self.catalog.check(proposal, self.is_by_tenant)?;
        judging::check(self.catalog, proposal, &built)?;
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
