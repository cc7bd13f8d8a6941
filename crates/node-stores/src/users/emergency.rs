//! Finds the extensions that have an emergency number of the country, for the alarm about them.

use std::sync::Arc;

use node_config::Config;
use node_config::sections::emergency::{CountryNumbers, collisions_of_applications};

use super::cache::Cache;

/// The status names at most so many extensions.
const NAMED_MAX: usize = 10;

#[derive(Default)]
pub(super) struct Collisions {
    numbers: CountryNumbers,
    /// Menus and rooms change only with the configuration, but users change at any time.
    of_applications: Vec<String>,
}

impl Collisions {
    pub(super) fn of(config: &Config) -> Self {
        let found = collisions_of_applications(config).into_iter();
        Self {
            numbers: CountryNumbers::of(config),
            of_applications: found.map(|collision| collision.what).collect(),
        }
    }

    pub(super) fn with_users_of(&self, sources: &[Arc<Cache>]) -> Vec<String> {
        let of_users = sources.iter().flat_map(|source| source.hiding(&self.numbers, NAMED_MAX));
        self.of_applications.iter().cloned().chain(of_users).take(NAMED_MAX).collect()
    }
}
