//! Plans an undo from the history of an office.

use office::undo::{Part, Permits, Plan, Point};
use office::{Address, Kind, OPERATOR};

use super::{ChangeError, Offices, writable};

impl Offices {
    /// Reads `TENANT`, `TENANT/KINDS` or `TENANT/KINDS/NAME`.
    pub fn part(&self, path: &str) -> Option<Part> {
        let path = path.trim_end_matches('/');
        let depth = path.split('/').count();
        let address = match depth {
            2 => Address::parse(&format!("{path}/any"))?,
            _ => Address::parse(path)?,
        };
        let Address { tenant, kind, name } = self.canonical(address);
        let mut tenants = vec![tenant];
        if tenants[0] == OPERATOR && kind == Kind::Tenant {
            tenants.extend(self.own_domains());
        }
        Some(Part { tenants, kind: (depth > 1).then_some(kind), name: (depth > 2).then_some(name) })
    }

    /// Plans to take changes back. The edits of the plan go to [`Self::change`].
    pub fn plan_undo(
        &self,
        part: Part,
        point: &Point,
        permits: Permits,
    ) -> Result<Plan, ChangeError> {
        let store = writable(&self.catalog, self.store.as_ref())?;
        let mut plan = Plan::new(Some(part), permits);
        let planned = store.read(|log| plan.add_history(log, point));
        planned.map_err(ChangeError::Store)?.map_err(ChangeError::Refused)?;
        Ok(plan)
    }
}
