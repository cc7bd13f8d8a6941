//! Decides how a tenant that is put gets the operator's routes.

use office::dial_plan::FOLLOWS;
use office::{Cause, Fields, Kind, Mistake, Refusal, Step};

use super::Offices;
use crate::directory::Tables;

impl Offices {
    /// Completes the fields of a tenant that is put, and returns the warnings. With `proposes`, a
    /// new tenant also gets the usual bounds.
    pub fn complete_tenant(
        &self,
        domain: &str,
        fields: &mut Fields,
        proposes: bool,
    ) -> Vec<String> {
        let is_proposed = proposes && !self.has(domain);
        let warnings = if is_proposed { self.catalog.propose(fields) } else { Vec::new() };
        // A directory that cannot be read refuses the change anyway.
        let older = self.store.iter().flat_map(|store| store.hosts_of_0_5().unwrap_or_default());
        if older.count() == 0 {
            self.catalog.follow_by_default(domain, fields);
        } else if is_proposed {
            self.catalog.copy_routes_for_0_5(fields);
        }
        warnings
    }
}

/// Refuses the field `follows_routes` while a host runs release 0.5, which would take a tenant with
/// that field for broken.
pub(super) fn objection_of_0_5(
    log: &Tables<'_>,
    steps: &[Step],
) -> rusqlite::Result<Option<Refusal>> {
    let has_field = |step: &&Step| {
        step.address.kind == Kind::Tenant
            && step.after.as_ref().is_some_and(|tenant| tenant.fields.contains_key(FOLLOWS))
    };
    let Some(step) = steps.iter().find(has_field) else { return Ok(None) };
    let older = log.hosts_of_0_5()?;
    if older.is_empty() {
        return Ok(None);
    }
    let what = format!("these hosts run release 0.5, which lacks it: {}", older.join(", "));
    let mistake = Mistake::new(&step.address, FOLLOWS, what, "upgrade them first");
    Ok(Some(mistake.refusal(Cause::Conflict)))
}
