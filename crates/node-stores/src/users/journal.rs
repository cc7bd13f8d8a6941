//! Carries changes of users between sites that each keep their own file or SQLite table.
//!
//! A change by command or API is also noted in a directory in `data_dir`, which the sites
//! replicate. What arrives there is written into this site's own file. An edit by hand stays local.

use std::path::Path;

use directory::{Entry, Log as _, Message};
use node_config::Config;
use node_config::sections::users::account::Account;
use node_config::sections::users::domains::Domains;

use super::change::Change;
use super::{Listing, Manager, replicated, rows};
use crate::directory::{FILE, Store, USER};

/// In place of another log: the cursor up to which the site's own file has the changes.
const APPLIED: u64 = 0;

/// Notes how users stand after changes, if a server has made a journal in `folder`.
pub(super) fn note(folder: &Path, changes: &[Change], all: &Listing) -> Result<(), String> {
    if !folder.join(FILE).exists() {
        return Ok(());
    }
    Store::open(folder)?.change(|log| {
        let is_applied = log.cursor(APPLIED)? == log.end()?;
        for change in changes {
            let address = change.address();
            let row = all.account(&address).map(|it| rows::row(&address, it).to_string());
            log.write(&format!("{USER}{address}"), row, change.weight())?;
        }
        if is_applied { log.set_cursor(APPLIED, log.end()?) } else { Ok(()) }
    })
}

/// The journal of a running site. Its methods block.
pub struct Journal {
    store: Store,
    config: Config,
}

impl Journal {
    /// `None` where the configuration needs none.
    pub fn open(config: &Config) -> Result<Option<Self>, String> {
        let store = config.journal_of_users().map(Store::open).transpose()?;
        Ok(store.map(|store| Self { store, config: config.clone() }))
    }

    /// The position of the last change.
    pub fn end(&self) -> Result<u64, String> {
        self.store.end()
    }

    /// What an entry says of its user; `None` if this site does not serve that user's domain.
    fn user<'a>(domains: &Domains, entry: &'a Entry) -> Option<(&'a str, Option<Account>)> {
        let user = entry.value.as_ref().map(|row| replicated::account_of(row, domains));
        Some((entry.key.strip_prefix(USER)?, user.transpose().ok()?.map(|(_, account)| account)))
    }

    /// The next message for another site. It leaves out what was changed by hand since, because a
    /// site with a new disk would get a user back who was deleted from all files.
    pub fn offer(&self, heard: Option<&Message>) -> Result<Message, String> {
        let mut message = self.store.offer(heard)?;
        if !message.entries.is_empty() {
            let mut users = Manager::of(&self.config.current())?;
            let own = users.list()?;
            let holds = |(address, user): (&str, Option<Account>)| own.has(address, user.as_ref());
            message.entries.retain(|entry| Self::user(&users.domains, entry).is_some_and(holds));
        }
        Ok(message)
    }

    /// Takes the changes of another site. One that cannot be written now is tried again next time.
    pub fn merge(&self, message: &Message) -> Result<(), String> {
        self.store.merge(message)?;
        loop {
            let page = self.store.read(|log| log.after(log.cursor(APPLIED)?))?;
            let Some((last, _)) = page.last() else { return Ok(()) };
            let mut users = Manager::of(&self.config.current())?;
            for (_, entry) in &page {
                let Some((address, account)) = Self::user(&users.domains, entry) else { continue };
                users.adopt(address, account.as_ref())?;
            }
            self.store.change(|log| log.set_cursor(APPLIED, *last))?;
        }
    }
}
