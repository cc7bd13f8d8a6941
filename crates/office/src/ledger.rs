//! How objects lie in the directory.
//!
//! ```text
//! office/acme.example/0/menu/main              an object: tenant, life, kind, name
//! office/acme.example/0/left                   the tenant has left the file, and may come back
//! office/acme.example/0/call-back/WHO          the last emergency calls of a user or a PBX
//! user/11@acme.example                         a user
//! history/acme.example/0/menu/main/TIME-ETAG   one change of an object
//! ended/acme.example/0/1                       life 0 of the domain is over, and 1 life is erased
//! ```

use directory::{Entry, Log};

/// The keys of all objects but users begin with this.
pub(crate) const OBJECT: &str = "office/";
/// The key of a user is this and `name@domain`. Its value is the user's row, as JSON.
pub const USER: &str = "user/";
pub(crate) const HISTORY: &str = "history/";

/// A host's copy of the directory, in which keys can be searched and forgotten.
///
/// Forgetting leaves no tombstone, and other hosts do not hear of it. So it is only for entries
/// that every host forgets by the same rule, also when they arrive again. The ways to forget
/// return the count of entries.
pub trait Ledger: Log {
    /// The entries whose keys begin with `prefix`, in the order of the keys, without tombstones.
    fn under(&self, prefix: &str) -> Result<Vec<Entry>, Self::Error>;
    /// The same for the users of one domain.
    fn users_of(&self, domain: &str) -> Result<Vec<Entry>, Self::Error>;
    /// Counts the tombstones whose keys begin with `prefix`, and those of the users of a domain.
    fn count_tombstones(&self, prefix: &str, domain: &str) -> Result<usize, Self::Error>;
    /// Forgets the entries and tombstones whose keys begin with `prefix`, but for the last `kept`.
    fn forget_under(&mut self, prefix: &str, kept: usize) -> Result<usize, Self::Error>;
    /// Forgets the oldest entries below `prefix`, so that the values of the rest have `bytes_max`.
    fn forget_oldest(&mut self, prefix: &str, bytes_max: usize) -> Result<usize, Self::Error>;
    /// Forgets the users of a domain, and their tombstones, whose generation is below this one.
    fn forget_users(&mut self, domain: &str, generation: u64) -> Result<usize, Self::Error>;
}

/// The tenant and the life of a key that begins with one of these prefixes.
pub(crate) fn owner<'a>(key: &'a str, prefixes: &[&str]) -> Option<(&'a str, u32)> {
    let mut parts = prefixes.iter().find_map(|prefix| key.strip_prefix(prefix))?.split('/');
    Some((parts.next()?, parts.next()?.parse().ok()?))
}

/// The domain in the key of a user.
pub(crate) fn domain_of_user(key: &str) -> Option<&str> {
    let (_, domain) = key.strip_prefix(USER)?.split_once('@')?;
    Some(domain)
}
