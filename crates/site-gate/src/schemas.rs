//! Which schema of records may be written: the newest one that all engines of all sites read.
//!
//! A silent site counts with the schema that it last reported, and so does this site while it has
//! no engine. A site that has never reported does not count. So neither a start nor the loss of a
//! site switches a feature off. The node keeps these numbers over restarts.

use std::collections::BTreeMap;

use tier_protocol::{SCHEMA_ANY, SCHEMA_FIRST};
use vocab::SiteId;

use crate::Gate;

impl Gate {
    /// The newest schema that each site was last known to read, this one included.
    #[must_use]
    pub fn schemas(&self) -> &BTreeMap<SiteId, u32> {
        &self.schemas
    }

    /// Takes what sites say, or have said. One that is no peer any more is forgotten.
    pub(super) fn note_schemas(&mut self, said: &[(SiteId, u32)]) {
        for (site, schema) in said {
            let counts = *site == self.config.here || self.config.peers.contains(site);
            // A gate that has never seen an engine knows no better than what was said before it.
            if counts && *schema != SCHEMA_ANY {
                self.schemas.insert(*site, SCHEMA_FIRST.max(*schema));
            }
        }
    }

    /// What this site says of itself.
    pub(super) fn schema_here(&self) -> u32 {
        self.schemas.get(&self.config.here).copied().unwrap_or(SCHEMA_ANY)
    }

    pub(super) fn schema_everywhere(&self) -> u32 {
        self.schemas.values().copied().min().unwrap_or(SCHEMA_ANY)
    }
}
