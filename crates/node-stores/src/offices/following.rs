//! Decides how a tenant that is put gets the operator's routes.

use office::dial_plan::FOLLOWS;
use office::{Cause, Fields, Kind, Mistake, Refusal, Step};

use super::{Catalog, Offices};
use crate::directory::Tables;

impl Offices {
    /// Gives a new tenant the usual bounds and the operator's routes, and returns the warnings.
    /// Routes come only together with the bounds, so that no outside calls are uncapped unasked.
    pub fn propose_tenant(&self, domain: &str, fields: &mut Fields) -> Vec<String> {
        if self.has(domain) {
            return Vec::new();
        }
        let warnings = self.catalog.propose(fields);
        // A directory that cannot be read refuses the change anyway.
        let older = self.store.iter().flat_map(|store| store.hosts_of_0_5().unwrap_or_default());
        if older.count() == 0 {
            Catalog::follow_by_default(fields);
        } else {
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
