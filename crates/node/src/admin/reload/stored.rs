//! The file of a deployment as its directory has it, which is what the API shows, checks and edits.
//!
//! The file of this process only follows the directory, a moment later. A change that was checked
//! against that file could undo or contradict the change before it. Every function blocks.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use node_config::sections::member::{DERIVED_BEGINS, INSTALLED};
use node_stores::directory::{Contents, PublishError, Settings, Store};

use crate::admin::Refusal;

/// A change may wait twice, and a process that passes the request on gives up after 7 s.
const INSTALLED_WITHIN: Duration = Duration::from_millis(2_500);
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// The settings that a change is made from.
pub(super) struct Stored {
    home: PathBuf,
    store: Store,
    pub(super) base: Settings,
}

impl Stored {
    pub(super) fn read(home: &Path) -> Result<Self, Refusal> {
        let store = Store::open(home).map_err(Refusal::conflict)?;
        let base = store.settings().map_err(Refusal::conflict)?;
        Ok(Self { home: home.into(), store, base })
    }

    /// Names the author of what is published.
    pub(super) fn changed_by(mut self, by: &str) -> Self {
        self.store.by = by.into();
        self
    }

    /// The site file `installed`, with the stored text in place of the operator's earlier one.
    pub(super) fn site_file(&self, installed: &str) -> String {
        let derived = installed.rfind(DERIVED_BEGINS).map_or("", |start| &installed[start..]);
        format!("{}{derived}", self.base.text)
    }

    /// Stores `new`, unless another change has been stored since `base` was read.
    pub(super) fn publish(&self, new: &Settings, contents: &Contents) -> Result<(), PublishError> {
        // A needless entry could overrule a real change that another host is making.
        if *new == self.base {
            return Ok(());
        }
        self.store.publish(&self.base, new, contents)
    }

    /// Waits for the service to write the files of `settings`, or of later ones. Says if it has.
    pub(super) fn await_files(&self, settings: &Settings) -> bool {
        let edition = settings.edition();
        let began = Instant::now();
        while !self.has_files_of(&edition) {
            if began.elapsed() > INSTALLED_WITHIN {
                return false;
            }
            std::thread::sleep(LOOK_EVERY);
        }
        true
    }

    fn has_files_of(&self, edition: &str) -> bool {
        let json = std::fs::read(self.home.join(INSTALLED)).unwrap_or_default();
        let Ok(installed) = serde_json::from_slice::<Settings>(&json) else { return false };
        let installed = installed.edition();
        installed == edition || self.store.settings().is_ok_and(|it| it.edition() == installed)
    }
}
