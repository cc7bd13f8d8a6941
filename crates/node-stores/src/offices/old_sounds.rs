//! Decides which sounds of replaced or removed prompts stay in the storage for an undo.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use node_config::offices::Prompt;
use office::undo::Plan;
use office::{Address, Kind, history};

use super::Offices;
use super::retention::is_older;

/// An office keeps its newest old sounds up to these bounds. They count for no other bound.
const SOUNDS_MAX: usize = 20;
const BYTES_MAX: u64 = 32 << 20;
const KEPT_DAYS: u16 = 30;

impl Offices {
    /// The keys of the sounds that an office keeps although no prompt has them.
    pub fn sounds_for_undo(&self, tenant: &str, now_ms: u64) -> Result<BTreeSet<String>, String> {
        let Some(store) = &self.store else { return Ok(BTreeSet::new()) };
        let mut changes = store.read(|log| history::of_kind(log, tenant, Kind::Prompt))?;
        changes.sort_by_key(|change| Reverse(change.author.at_ms));
        let office = self.catalog.office(tenant);
        let in_use = self.sounds_in_use(tenant);
        let mut kept = BTreeSet::new();
        let mut bytes: u64 = 0;
        for change in changes {
            if kept.len() == SOUNDS_MAX || is_older(Some(change.author.at_ms), KEPT_DAYS, now_ms) {
                break;
            }
            let Some(prompt) = change.before.as_ref().and_then(Prompt::of_fields) else { continue };
            let key = prompt.key(&office);
            let fits = bytes.saturating_add(prompt.bytes) <= BYTES_MAX;
            if fits && !in_use.contains(&key) && kept.insert(key) {
                bytes += prompt.bytes;
            }
        }
        Ok(kept)
    }

    /// Those of an office's sounds that neither a prompt nor an undo needs.
    pub fn needless_sounds(
        &self,
        tenant: &str,
        mut keys: Vec<String>,
        now_ms: u64,
    ) -> Result<Vec<String>, String> {
        let for_undo = self.sounds_for_undo(tenant, now_ms)?;
        let in_use = self.sounds_in_use(tenant);
        keys.retain(|key| !for_undo.contains(key) && !in_use.contains(key));
        Ok(keys)
    }

    /// The prompts that a plan brings back, each with the key of its sound.
    pub fn sounds_of(&self, plan: &Plan) -> Vec<(Address, String)> {
        let mut sounds = Vec::new();
        for (address, fields) in plan.prompts() {
            if let Some(prompt) = Prompt::of_fields(&fields) {
                let key = prompt.key(&self.catalog.office(&address.tenant));
                sounds.push((address, key));
            }
        }
        sounds
    }

    /// The keys of the sounds of all offices' prompts.
    #[must_use]
    pub fn all_sounds_in_use(&self) -> BTreeSet<String> {
        self.catalog.stored().keys().flat_map(|tenant| self.sounds_in_use(tenant)).collect()
    }

    fn sounds_in_use(&self, tenant: &str) -> BTreeSet<String> {
        let office = self.catalog.office(tenant);
        let prompts =
            office.of_kind(Kind::Prompt).filter_map(|(name, _)| Prompt::of(&office, name));
        prompts.map(|prompt| prompt.key(&office)).collect()
    }
}
