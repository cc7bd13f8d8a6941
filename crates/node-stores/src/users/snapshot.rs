//! The last reading of a database of users, on disk. A process that starts while its database is
//! away gets its calls back from the other site all the same, so it has to know their users.
//!
//! The first line names the source, and each further one is a row. It has hashes, and no password.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use node_config::sections::users::Users;
use node_config::sections::users::account::Accounts;
use node_config::sections::users::domains::Domains;
use serde_json::json;

use super::rows::{self, Rows};

/// An older reading may have too many users who were removed since.
const AGE_MAX: Duration = Duration::from_hours(24);
/// The file's time is renewed this often while the database confirms it.
const TOUCH_EVERY: Duration = Duration::from_secs(60);

#[derive(Clone)]
pub(super) struct Snapshot {
    path: PathBuf,
    source: String,
}

impl Snapshot {
    pub(super) fn new(data_dir: &Path, name: &str, section: &Users, domains: &Domains) -> Self {
        let source = json!([name, section.query, domains.own]).to_string();
        Self { path: data_dir.join("users.snapshot"), source }
    }

    /// The users and their age, unless they are too old, damaged or of another source.
    pub(super) fn load(&self, domains: &Domains) -> Option<(Accounts, Duration)> {
        let age = self.age().filter(|age| *age < AGE_MAX)?;
        let text = std::fs::read_to_string(&self.path).ok()?;
        let (mut lines, mut rows) = (text.lines(), Rows::default());
        lines.next().filter(|source| *source == self.source)?;
        for line in lines {
            rows.push(serde_json::from_str(line).unwrap_or_default(), domains);
        }
        if rows.left_out > 0 {
            tracing::warn!(file = %self.path.display(), "the users of the last run are damaged");
        }
        (rows.left_out == 0).then_some((rows.accounts, age))
    }

    /// A file that cannot be replaced is removed, because it is out of date.
    pub(super) fn store(&self, accounts: &Accounts) {
        let rows = accounts.iter().map(|(address, it)| rows::row(address, it).to_string());
        let lines: Vec<String> = std::iter::once(self.source.clone()).chain(rows).collect();
        if let Err(error) =
            node_base::files::atomic::write_keeping_owner(&self.path, &lines.join("\n"))
        {
            let (file, is_removed) =
                (self.path.display(), std::fs::remove_file(&self.path).is_ok());
            tracing::warn!(%file, %error, is_removed, "the users are not kept for a restart");
        }
    }

    /// The database still has these users.
    pub(super) fn confirm(&self) -> io::Result<()> {
        match self.age().is_some_and(|age| age >= TOUCH_EVERY) {
            true => File::open(&self.path)?.set_modified(SystemTime::now()),
            false => Ok(()),
        }
    }

    fn age(&self) -> Option<Duration> {
        Some(self.path.metadata().ok()?.modified().ok()?.elapsed().unwrap_or_default())
    }
}
