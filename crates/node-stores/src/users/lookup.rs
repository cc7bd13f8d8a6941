//! Looks up the users that destinations name, and reads no more users than that takes.

use std::collections::{BTreeMap, BTreeSet};

use node_config::sections::users::account::{self, Account};
use node_config::sections::users::domains::Domains;
use office::{Kind, Step};
use telephone::Number;

use super::Manager;
use super::judging::{extensions_of, listed};
use super::replicated::Wanted;

/// So many users are searched one by one. After that, reading their whole domain is cheaper.
const SEARCHES_MAX: usize = 8;

/// The stored users of all sources, together with those that a change is about to add.
pub(crate) struct Lookup<'a> {
    manager: &'a mut Manager,
    searches: usize,
    /// The domains that have been read whole.
    listed: BTreeSet<String>,
    /// The `dial` of each user who is known so far, by the user's address.
    dials: BTreeMap<String, Vec<String>>,
    /// The names, numbers and login names of those users, as [`account::number_key`] writes them.
    extensions: BTreeSet<String>,
    has_failed: bool,
}

impl<'a> Lookup<'a> {
    pub(crate) fn new(manager: &'a mut Manager) -> Self {
        Self {
            manager,
            searches: 0,
            listed: BTreeSet::new(),
            dials: BTreeMap::new(),
            extensions: BTreeSet::new(),
            has_failed: false,
        }
    }

    pub(super) fn domains(&self) -> &Domains {
        &self.manager.domains
    }

    /// Whether a source could not be read, so that a user may be missing.
    pub(super) fn has_failed(&self) -> bool {
        self.has_failed
    }

    /// Counts the users that these steps add or change, as they will be.
    pub(crate) fn add_steps(&mut self, steps: &[Step]) {
        for Step { address, after, .. } in steps {
            if address.kind != Kind::User {
                continue;
            }
            let Some(user) = after else { continue };
            let dial = listed(user, "dial").map(Into::into).collect();
            self.dials.insert(account::address(&address.name, &address.tenant), dial);
            for extension in extensions_of(address, Some(user)) {
                let key = self.key(extension, &address.tenant);
                self.extensions.insert(key);
            }
        }
    }

    /// Counts a user, unless one with its address is known already.
    pub(super) fn add(&mut self, address: &str, account: &Account) {
        self.dials.entry(address.into()).or_insert_with(|| account.dial.clone());
        self.extensions.extend(account.aliases(address));
    }

    /// Whether a user has exactly this name.
    pub(super) fn has_name(&mut self, name: &str, domain: &str) -> bool {
        let address = account::address(name, domain);
        if !self.dials.contains_key(&address) {
            self.search(Wanted::At(&address), domain);
        }
        self.dials.contains_key(&address)
    }

    /// Whether a call finds a user by this name, number or login name.
    pub(super) fn has_extension(&mut self, extension: &str, domain: &str) -> bool {
        if self.has_name(extension, domain) {
            return true;
        }
        let key = self.key(extension, domain);
        if !self.extensions.contains(&key) {
            let number = Number::typed(extension, self.manager.domains.plan(domain));
            let alias = number.as_ref().map_or(extension, Number::significant);
            self.search(Wanted::WithAlias { domain, alias }, domain);
        }
        self.extensions.contains(&key)
    }

    /// Returns the `dial` list of a user, which is empty if there is no such user.
    pub(super) fn dial_of(&mut self, name: &str, domain: &str) -> Vec<String> {
        self.has_name(name, domain);
        self.dials.get(&account::address(name, domain)).cloned().unwrap_or_default()
    }

    fn key(&self, extension: &str, domain: &str) -> String {
        match Number::typed(extension, self.manager.domains.plan(domain)) {
            Ok(number) if number.is_public() => number.canonical().into_owned(),
            Ok(_) | Err(_) => account::number_key(extension, domain),
        }
    }

    /// Reads the wanted users, or their whole domain once there have been several searches.
    fn search(&mut self, wanted: Wanted<'_>, domain: &str) {
        if self.listed.contains(domain) {
            return;
        }
        self.searches += 1;
        if self.searches <= SEARCHES_MAX {
            self.read(wanted, domain);
        } else {
            self.listed.insert(domain.into());
            self.read(Wanted::OfDomain(domain), domain);
        }
    }

    fn read(&mut self, wanted: Wanted<'_>, domain: &str) {
        let Ok(listing) = self.manager.read(wanted) else {
            self.has_failed = true;
            return;
        };
        for (address, account, _) in listing.accounts_of(domain) {
            self.add(address, account);
        }
    }
}
