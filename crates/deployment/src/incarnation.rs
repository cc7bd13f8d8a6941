//! The start count of a site on its host's disk and in the directory, as
//! [`supervision::incarnation`] decides. A site of several hosts has its count in etcd instead.

use std::path::PathBuf;

use node_stores::directory::Store;
use node_stores::{lasting, start_count};
use supervision::Program;
use supervision::incarnation::{Evidence, Raise};

use crate::entries::Secret;
use crate::home::Home;
use crate::install::Installed;
use crate::{About as _, Outcome, now_s};

/// The key of a site's count in the directory is this and the site's number.
pub(crate) const PREFIX: &str = "incarnation/";

/// The start count of one site.
pub(crate) struct Incarnation<'a> {
    store: &'a Store,
    key: String,
    folder: PathBuf,
}

impl<'a> Incarnation<'a> {
    pub(crate) fn new(home: &Home, store: &'a Store, site: u16) -> Self {
        Self { store, key: format!("{PREFIX}{site}"), folder: home.path(Program::Site.name()) }
    }

    /// `None` unless this host is a whole site.
    pub(crate) fn of_host(home: &Home, store: &'a Store, installed: &Installed) -> Option<Self> {
        let config = installed.configs.get(Program::Site.name())?;
        config.coordination.is_none().then(|| Self::new(home, store, installed.host.site))
    }

    /// Begins above the host that this one replaces, whose release may have published nothing.
    pub(crate) fn take_over(&self) -> Outcome {
        self.raise_and_drop_records(self.evidence()?.safe_count())
    }

    /// Prepares the disk for the site's start. `has_asked` says that the other site has answered.
    pub(crate) fn prepare(&self, has_asked: bool) -> Outcome {
        match self.evidence()?.before_start(has_asked) {
            Some(Raise::Behind(count)) => {
                tracing::warn!("this disk lacks the last starts of its site, which catches up");
                self.raise_and_drop_records(count)
            }
            Some(Raise::Provisional(count)) => self.raise_and_keep_records(count),
            None => Ok(()),
        }
    }

    /// Publishes the newest start. Says whether the site has to start again, with a higher count.
    pub(crate) fn review(&self) -> Outcome<bool> {
        let evidence = self.evidence()?;
        if let Some(count) = evidence.while_running() {
            self.raise_and_keep_records(count)?;
            return Ok(true);
        }
        if evidence.published < evidence.on_disk {
            self.store.write_highest(&self.key, evidence.on_disk)?;
        }
        Ok(false)
    }

    fn evidence(&self) -> Outcome<Evidence> {
        let published = match self.store.get(&self.key)? {
            Some(text) => text.parse().about(&self.key)?,
            None => 0,
        };
        let age_s = now_s().saturating_sub(Secret::of(self.store)?.founded_s);
        Ok(Evidence { on_disk: start_count::last(&self.folder), published, age_s })
    }

    /// Raises the count, and keeps the lasting records, which may be the only ones.
    fn raise_and_keep_records(&self, count: u64) -> Outcome {
        node_stores::migrate::data_folder(&self.folder).about(self.folder.display())?;
        lasting::note_leap(&self.folder, count).about(self.folder.display())?;
        start_count::raise(&self.folder, count).about(self.folder.display())
    }

    /// Raises the count. The site then sets its lasting records aside, which have missed starts.
    fn raise_and_drop_records(&self, count: u64) -> Outcome {
        start_count::raise(&self.folder, count).about(self.folder.display())
    }
}
