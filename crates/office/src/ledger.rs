//! How objects lie in the directory.
//!
//! ```text
//! office/acme.example/0/menu/main              an object: tenant, life, kind, name
//! user/11@acme.example                         a user, in the form that release 0.3 reads
//! history/acme.example/0/menu/main/TIME-ETAG   one change of an object
//! ended/acme.example/0                         that life of the domain is over
//! ```

use directory::{Entry, Log};

/// The keys of all objects but users begin with this.
pub(crate) const OBJECT: &str = "office/";
/// The key of a user is this and `name@domain`. Its value is the user's row, as JSON.
pub const USER: &str = "user/";
pub(crate) const HISTORY: &str = "history/";

/// A host's copy of the directory, in which keys can be searched.
pub trait Ledger: Log {
    /// The entries whose keys begin with `prefix`, in the order of the keys, without tombstones.
    fn under(&self, prefix: &str) -> Result<Vec<Entry>, Self::Error>;
    /// The same for the users of one domain.
    fn users_of(&self, domain: &str) -> Result<Vec<Entry>, Self::Error>;
}
