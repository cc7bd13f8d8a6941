//! Keeps each file of users parsed and sorted by domain, so that a tenant who lists its few users
//! does not make the process parse those of all others.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use node_config::Mistake;
use node_config::sections::users::account::Accounts;
use node_config::sections::users::domains::Domains;
use node_config::sections::users::entries::UsersFile;

use super::watch::{Stamp, stamp};

/// Two edits within this time can leave a file the same stamp.
const STAMP_SURE_AFTER: Duration = Duration::from_secs(2);

/// A process has at most two such files.
static PARSED: Mutex<BTreeMap<PathBuf, Parsed>> = Mutex::new(BTreeMap::new());

struct Parsed {
    stamp: Stamp,
    /// When the file was first seen with that stamp.
    stamped: Instant,
    /// When the file was last seen with `text`.
    compared: Instant,
    text: String,
    domains: Domains,
    accounts: BTreeMap<String, Accounts>,
}

/// The users of one domain. The hashes of a `password_file` may be outdated.
pub(super) fn read(
    file: &UsersFile,
    domain: &str,
    domains: &Domains,
) -> Result<Accounts, Vec<Mistake>> {
    let mut all = PARSED.lock().unwrap_or_else(PoisonError::into_inner);
    let stamp = stamp(&file.path);
    let now = Instant::now();
    if let Some(known) = all.get_mut(&file.path)
        && known.stamp == stamp
        && known.domains == *domains
        && (known.compared > known.stamped + STAMP_SURE_AFTER || known.text == file.text()?)
    {
        known.compared = now;
    } else {
        let text = file.text()?;
        let mut accounts: BTreeMap<String, Accounts> = BTreeMap::new();
        let read = file.accounts(&text, file.entries(&text)?, domains)?;
        for (address, account) in BTreeMap::from_iter(read) {
            let (_, domain) = address.rsplit_once('@').unwrap_or_default();
            accounts.entry(domain.into()).or_default().insert(address, account);
        }
        let domains = domains.clone();
        all.insert(
            file.path.clone(),
            Parsed { stamp, stamped: now, compared: now, text, domains, accounts },
        );
    }
    Ok(all[&file.path].accounts.get(domain).cloned().unwrap_or_default())
}
