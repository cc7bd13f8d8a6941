//! The routes of emergency calls that `rehome check` shows for a process.

use node_config::Config;
use node_config::offices::Catalog;
use node_config::sections::emergency::routes::Routes;
use node_stores::offices::Offices;

/// A file is often checked where its directory cannot be read, and then only its own offices count.
pub(super) fn routes(config: &Config) -> Routes {
    if config.users.is_none() || !config.role.has_engine() {
        return Routes::default();
    }
    match Offices::open(config) {
        Ok(offices) if offices.has_directory() => Routes::of(&offices.catalog),
        // The routes may lead to trunks that cannot be seen from here.
        _ if !config.open_names.is_empty() => Routes::default(),
        Ok(offices) => Routes::of(&offices.catalog),
        Err(why) => {
            eprintln!("the emergency routes of stored objects are not checked: {why}");
            Routes::of(&Catalog::new(config, Vec::new()))
        }
    }
}

#[cfg(test)]
mod tests;
