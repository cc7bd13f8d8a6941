//! The users in the directory of a deployment. An engine follows it entry by entry, so that a
//! change costs the same however many users there are.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use directory::{Entry, Log as _};
use node_config::sections::users::account::Account;
use node_config::sections::users::domains::Domains;
use serde_json::{Map, Value};

use super::cache::Cache;
use super::change::{Change, Verb};
use super::rows::{self, Rows};
use crate::directory::unstored::Inbox;
use crate::directory::{LOOK_EVERY, Store, USER};

/// What messages call this source.
pub(super) const NAME: &str = "the directory";

fn fields(row: &str) -> Map<String, Value> {
    serde_json::from_str(row).unwrap_or_default()
}

/// The user of an entry and its address, or what is wrong with it.
pub fn account_of(row: &str, domains: &Domains) -> Result<(String, Account), String> {
    rows::account(fields(row), domains)
}

/// Reads all users, or only the one with this address.
pub(super) fn read(store: &Store, only: Option<&str>, domains: &Domains) -> Result<Rows, String> {
    let mut rows = Rows::default();
    let push = |row: String| rows.push(fields(&row), domains);
    match only {
        Some(address) => store.get(&format!("{USER}{address}"))?.into_iter().for_each(push),
        None => store.list(USER)?.into_iter().map(|(_, row)| row).for_each(push),
    }
    Ok(rows)
}

/// The users are read and written in one transaction, so that an edit undoes no removal.
pub(super) fn change(store: &Store, changes: &[Change]) -> Result<(), String> {
    store.change(|log| {
        let mut entries = Vec::new();
        for change in changes {
            let key = format!("{USER}{}", change.address());
            let old = log.get(&key)?.and_then(|entry| entry.value);
            if old.is_some() == (change.verb == Verb::Add) {
                return Ok(Err(change.refusal()));
            }
            let row = Value::from(change.applied_to(fields(&old.unwrap_or_default())));
            entries.push((
                key,
                (change.verb != Verb::Remove).then(|| row.to_string()),
                change.weight(),
            ));
        }
        entries.into_iter().try_for_each(|(key, row, weight)| log.write(&key, row, weight)).map(Ok)
    })?
}

/// Reads all users, and follows their changes.
pub(super) fn follow(
    folder: &Path,
    mut served: super::watch::Served,
) -> Result<Arc<Cache>, String> {
    let (store, cache) = (Store::open(folder)?, Cache::new(NAME.into()));
    let mut position = store.end()?;
    let mut domains = served.borrow_and_update().clone();
    let all = read(&store, None, &domains)?;
    cache.replace_by_rows(all.accounts, all.left_out, all.unusable);
    // The unstored entries that the cache has.
    let mut laid_over = BTreeSet::new();
    super::watch::repeat(&cache, LOOK_EVERY, move |cache| {
        // The users of a new tenant may have come before the tenant did.
        let now = served.borrow().clone();
        if !Arc::ptr_eq(&now, &domains) {
            match read(&store, None, &now) {
                Ok(all) => cache.replace_by_rows(all.accounts, all.left_out, all.unusable),
                Err(why) => return cache.fail(why),
            }
            domains = now;
            laid_over.clear();
        }
        loop {
            let page = match store.read(|log| log.after(position)) {
                Ok(page) if page.is_empty() => break,
                Ok(page) => page,
                Err(why) => return cache.fail(why),
            };
            for (at, entry) in page {
                position = at;
                take(cache, &entry, &domains);
            }
            laid_over.clear();
        }
        for entry in Inbox::of_process().into_iter().flat_map(|it| it.newer_than(&store)) {
            if !laid_over.contains(&entry) {
                take(cache, &entry, &domains);
                laid_over.insert(entry);
            }
        }
        cache.recover();
    })?;
    Ok(cache)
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

    #[test]
    fn a_later_edit_behind_a_cut_undoes_neither_a_new_password_nor_a_removal() {
        let folders = ["directory-a", "directory-b"].map(Scratch::new);
        let [a, b] = &folders.each_ref().map(|it| Store::open(it.path()).unwrap());
        let make = |at, verb, name: &str, row| {
            change(
                at,
                &[Change { verb, name: name.into(), domain: "x".into(), fields: fields(row) }],
            )
            .unwrap();
        };
        let meet = || {
            let mut heard = None;
            for (from, to) in [(a, b), (b, a)].repeat(2) {
                to.merge(heard.insert(from.offer(heard.clone().as_ref()).unwrap())).unwrap();
            }
        };
        ["al", "bo"].iter().for_each(|name| make(a, Verb::Add, name, r#"{"md5": "old"}"#));
        meet();
        make(a, Verb::Update, "al", r#"{"md5": "new"}"#);
        make(a, Verb::Remove, "bo", "{}");
        ["al", "bo"]
            .repeat(2)
            .iter()
            .for_each(|name| make(b, Verb::Update, name, r#"{"ring_s": 9}"#));
        meet();
        for host in [a, b] {
            let [(_, only)] = &host.list(USER).unwrap()[..] else { panic!("bo is back") };
            assert_eq!(fields(only)["md5"], "new");
        }
    }
}
