//! A file together with what follows from it. The checks work on this type, and complete it.

use std::collections::BTreeSet;
use std::ops::{Deref, DerefMut};
use std::sync::{Arc, OnceLock};

use crate::file::File;
use crate::sections::applications::Installed;

/// It may have mistakes, unless it is that of a [`crate::Config`].
#[derive(Clone, Debug)]
pub struct Resolved {
    pub(crate) file: File,
    /// How numbers are dialled.
    pub plan: telephone::Plan,
    /// The names that the program and the file have, also in a role that runs no application.
    pub application_names: BTreeSet<String>,
    /// The applications that this process runs.
    pub installed: Installed,
    /// The event packages of the program that the file asks for.
    pub packages: crate::sections::notifier::Packages,
    /// The application of the voice menus.
    pub menus: Option<applications::menu::Menus>,
    /// The trunks and peers that are in force. All copies of the configuration of a process share
    /// them.
    pub trunks: crate::sections::trunk::table::Table,
    /// The tenants that are objects. All copies of the configuration of a process share it.
    pub roster: crate::offices::Roster,
    /// The names that the file leaves to objects.
    pub open_names: Vec<crate::sections::open_names::OpenName>,
    /// The unsafe settings that `rehome check` refuses, and that a process raises an alarm for.
    pub flaws: Vec<crate::Warning>,
    /// The file that all this was read from.
    pub source: crate::source::Source,
    /// Shared by all copies of the configuration of a process.
    pub(crate) keyring: Arc<OnceLock<node_base::keyring::Keyring>>,
}

impl Resolved {
    pub(crate) fn new(file: File) -> Self {
        let (plan, application_names, installed, packages, menus, source, keyring) =
            Default::default();
        Self {
            file,
            trunks: Default::default(),
            roster: crate::offices::Roster::default(),
            open_names: Vec::new(),
            flaws: Vec::new(),
            plan,
            application_names,
            installed,
            packages,
            menus,
            source,
            keyring,
        }
    }
}

impl Resolved {
    /// The first `max` flaws as sentences, each with its remedy.
    #[must_use]
    pub fn unsafe_settings(&self, max: usize) -> Vec<String> {
        let sentence =
            |flaw: &crate::Warning| format!("{}: {}", flaw.what, flaw.remedy.unwrap_or_default());
        self.flaws.iter().take(max).map(sentence).collect()
    }
}

impl Deref for Resolved {
    type Target = File;

    fn deref(&self) -> &File {
        &self.file
    }
}

impl DerefMut for Resolved {
    fn deref_mut(&mut self) -> &mut File {
        &mut self.file
    }
}
