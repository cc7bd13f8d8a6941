//! The users in the directory of a deployment. An engine follows it entry by entry, so that a
//! change costs the same however many users there are.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use directory::{Entry, Log as _};
use node_config::sections::users::account::Account;
use node_config::sections::users::domains::Domains;
use office::Ledger as _;
use office::notes::{Mailbox, NOTE, Note};
use serde_json::{Map, Value};

use super::aftermath::name_of;
use super::cache::Cache;
use super::mailboxes::Mailboxes;
use super::rows::{self, Rows};
use crate::directory::unstored::Inbox;
use crate::directory::{Store, USER};

/// What messages call this source.
pub(super) const NAME: &str = "the directory";

fn fields(row: &str) -> Map<String, Value> {
    serde_json::from_str(row).unwrap_or_default()
}

/// The user of an entry and its address, or what is wrong with it.
pub fn account_of(row: &str, domains: &Domains) -> Result<(String, Account), String> {
    rows::account(fields(row), domains)
}

/// Which users are wanted.
#[derive(Clone, Copy)]
pub(super) enum Wanted<'a> {
    All,
    OfDomain(&'a str),
    /// The users of a domain whose calls are forwarded.
    Forwarding(&'a str),
    /// The users of a domain who may have this number or login name.
    WithAlias {
        domain: &'a str,
        alias: &'a str,
    },
    At(&'a str),
}

pub(super) fn read(store: &Store, wanted: Wanted<'_>, domains: &Domains) -> Result<Rows, String> {
    let entries = store.read(|log| match wanted {
        Wanted::All => log.under(USER),
        Wanted::OfDomain(domain)
        | Wanted::Forwarding(domain)
        | Wanted::WithAlias { domain, .. } => log.users_of(domain),
        Wanted::At(address) => Ok(Vec::from_iter(log.get(&format!("{USER}{address}"))?)),
    })?;
    let mut rows = Rows::default();
    for row in entries.into_iter().filter_map(|entry| entry.value) {
        // Parsing takes most of the time, and few users forward.
        if matches!(wanted, Wanted::Forwarding(_)) && !row.contains("\"forward\"") {
            continue;
        }
        if let Wanted::WithAlias { alias, .. } = wanted
            && !may_contain(&row, alias)
        {
            continue;
        }
        rows.push(fields(&row), domains);
    }
    Ok(rows)
}

/// Whether a row can have an alias in any spelling. A number may be stored with separators, or in
/// digits that are not ASCII.
fn may_contain(row: &str, alias: &str) -> bool {
    let bare = |text: &str| text.replace(|letter: char| !letter.is_ascii_alphanumeric(), "");
    !row.is_ascii() || bare(row).contains(&bare(alias))
}

/// Keeps an engine's copy of these users fresh. A thread calls it, and so does whoever must know
/// that a change is in force.
pub struct Follower {
    cache: Weak<Cache>,
    served: tokio::sync::watch::Sender<Arc<Domains>>,
    reading: Mutex<Reading>,
    /// The engine waits for this lock, so no disk is read under it.
    mailboxes: Mutex<Mailboxes>,
}

struct Reading {
    store: Store,
    position: u64,
    domains: Arc<Domains>,
    /// The unstored entries that the cache has.
    laid_over: BTreeSet<Entry>,
}

/// Reads all users, and follows their changes.
pub(super) fn follow(
    folder: &Path,
    served: tokio::sync::watch::Sender<Arc<Domains>>,
) -> Result<(Arc<Cache>, Arc<Follower>), String> {
    let store = Store::open(folder)?;
    let cache = Cache::deliberate(NAME.into());
    let looks = store.looks();
    let position = store.end()?;
    let domains = served.borrow().clone();
    let all = read(&store, Wanted::All, &domains)?;
    cache.replace_by_rows(all.accounts, all.left_out, all.unusable);
    let mailboxes = Mutex::default();
    for entry in store.read(|log| log.under(NOTE))? {
        take_note(&store, &entry, &mailboxes)?;
    }
    let reading = Mutex::new(Reading { store, position, domains, laid_over: BTreeSet::new() });
    let follower = Arc::new(Follower { cache: Arc::downgrade(&cache), served, reading, mailboxes });
    let of_thread = follower.clone();
    super::watch::repeat(&cache, looks, move |_| of_thread.catch_up(&BTreeSet::new()))?;
    Ok((cache, follower))
}

impl Follower {
    pub(super) fn mailboxes(&self) -> MutexGuard<'_, Mailboxes> {
        self.mailboxes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn awaited(&self) -> BTreeSet<String> {
        self.mailboxes().awaited.clone()
    }

    /// Takes all changes that are stored. The users of `tenants` are read again: they may have come
    /// before their tenant did, or before its numbers.
    pub fn catch_up(&self, tenants: &BTreeSet<String>) {
        let Some(cache) = self.cache.upgrade() else { return };
        if !tenants.is_empty() {
            // This has the thread of a database read its users again.
            self.served.send_modify(|_| {});
        }
        let mut reading = self.reading.lock().unwrap_or_else(PoisonError::into_inner);
        let served = self.served.borrow().clone();
        match reading.advance(&cache, &self.mailboxes, served, tenants) {
            Ok(()) => cache.recover(),
            Err(why) => cache.fail(why),
        }
    }
}

impl Reading {
    /// The users of an erased tenant leave the directory without tombstones.
    fn drop_erased(&self, cache: &Cache, domain: &str) -> Result<(), String> {
        for address in cache.addresses_in(domain) {
            if self.store.get(&format!("{USER}{address}"))?.is_none() {
                cache.set(&address, None);
            }
        }
        Ok(())
    }

    fn advance(
        &mut self,
        cache: &Cache,
        mailboxes: &Mutex<Mailboxes>,
        served: Arc<Domains>,
        tenants: &BTreeSet<String>,
    ) -> Result<(), String> {
        if !Arc::ptr_eq(&served, &self.domains) {
            let all = read(&self.store, Wanted::All, &served)?;
            cache.replace_by_rows(all.accounts, all.left_out, all.unusable);
            self.domains = served;
            self.laid_over.clear();
        }
        for tenant in tenants {
            for entry in self.store.read(|log| log.users_of(tenant))? {
                take(cache, &entry, &self.domains);
            }
            self.laid_over.clear();
        }
        loop {
            let page = self.store.query(|log| log.after(self.position))?;
            let Some((last, _)) = page.last() else { break };
            for (_, entry) in &page {
                take_note(&self.store, entry, mailboxes)?;
                take(cache, entry, &self.domains);
                if let Some(domain) = office::life::domain_of_key(&entry.key) {
                    self.drop_erased(cache, domain)?;
                }
            }
            self.position = *last;
            self.laid_over.clear();
        }
        for entry in Inbox::of_process().into_iter().flat_map(|it| it.newer_than(&self.store)) {
            if !self.laid_over.contains(&entry) {
                take(cache, &entry, &self.domains);
                self.laid_over.insert(entry);
            }
        }
        Ok(())
    }
}

fn take_note(store: &Store, entry: &Entry, mailboxes: &Mutex<Mailboxes>) -> Result<(), String> {
    if let Some((Note::Mailbox, user)) = Note::of_key(&entry.key) {
        // The entry itself may be of an earlier life of its domain.
        let mailbox = store.read(|log| Mailbox::read(log, &user))?;
        mailboxes.lock().unwrap_or_else(PoisonError::into_inner).set(name_of(&user), &mailbox);
    }
    Ok(())
}

fn take(cache: &Cache, entry: &Entry, domains: &Domains) {
    if let Some(address) = entry.key.strip_prefix(USER) {
        let user = entry.value.as_ref().and_then(|row| account_of(row, domains).ok());
        cache.set(address, user.map(|(_, account)| account));
    }
}

#[cfg(test)]
mod tests {
    use test_support::scratch::Scratch;

    use super::*;
    use crate::users::change::{Change, Verb};
    use crate::users::writing::to_directory;

    #[test]
    fn a_row_is_skipped_only_if_no_spelling_in_it_can_be_the_alias() {
        assert!(may_contain(r#"{"numbers":["1 23"]}"#, "123"));
        assert!(may_contain(r#"{"numbers":["１２３"]}"#, "123"));
        assert!(may_contain(r#"{"login":"a.b"}"#, "a.b"));
        assert!(!may_contain(r#"{"numbers":["124"]}"#, "123"));
    }

    #[test]
    fn a_later_edit_behind_a_cut_undoes_neither_a_new_password_nor_a_removal() {
        let folders = ["directory-a", "directory-b"].map(Scratch::new);
        let [a, b] = &folders.each_ref().map(|it| Store::open(it.path()).unwrap());
        let make = |at, verb, name: &str, row| {
            to_directory(
                at,
                &[Change { verb, name: name.into(), domain: "x".into(), fields: fields(row) }],
                &Default::default(),
                "a test",
            )
            .unwrap();
        };
        ["al", "bo"].iter().for_each(|name| make(a, Verb::Add, name, r#"{"md5": "old"}"#));
        a.meet(b);
        make(a, Verb::Update, "al", r#"{"md5": "new"}"#);
        make(a, Verb::Remove, "bo", "{}");
        ["al", "bo"]
            .repeat(2)
            .iter()
            .for_each(|name| make(b, Verb::Update, name, r#"{"ring_s": 9}"#));
        a.meet(b);
        for host in [a, b] {
            let [(_, only)] = &host.list(USER).unwrap()[..] else { panic!("bo is back") };
            assert_eq!(fields(only)["md5"], "new");
        }
    }
}
