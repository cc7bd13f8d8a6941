//! The users as an engine knows them: a copy of all of them in memory, which threads keep fresh.
//!
//! No message of a phone leads to a disk or to a database. So a name that does not exist costs one
//! look into a table and leaves nothing behind. And while a database is away, an engine still knows
//! every user, also those whom it has never served, and still tells them from outside numbers.
//!
//! ```text
//! [[user]] of the configuration ─► a thread ─► Cache ─┬─► who logs in (`engine::Output::WhoIs`)
//! a file, a database or LDAP ────► a thread ─► Cache ─┴─► applications (`interface::USERS`)
//! ```

pub(crate) mod aftermath;
mod aliases;
mod assigned;
mod by_domain;
mod cache;
mod call_back;
mod change;
mod database;
pub(crate) mod destinations;
pub(crate) mod edit;
mod emergency;
mod emptied;
mod import;
mod journal;
pub(crate) mod judging;
mod ldap;
mod leaving;
pub(crate) mod lookup;
mod mailboxes;
mod manage;
pub(crate) mod missing;
mod postgres;
mod replicated;
mod revoked;
mod roll;
mod rows;
mod snapshot;
mod sqlite;
mod watch;
mod writing;

use std::collections::BTreeMap;
use std::sync::Arc;

use admin_api::DirectoryStatus;
use admission::{Bounds, Hashes, Name};
use applications::ring::Address;
use call::{Question, Replied, Whom};
use node_config::Config;
use node_config::sections::users::account::{self, Account, Accounts};
use node_config::sections::users::domains::Domains;
use node_config::sections::users::{Users, entries};
use serde_json::{Value, json};
use sip_message::Uri;

use assigned::Assigned;
use cache::Cache;
use database::Database;
use emergency::Collisions;
pub use import::{ImportOptions, Imported, Sheet};
pub use journal::Journal;
pub use mailboxes::mailbox_since_ms;
pub use manage::{ForwardOfAll, Listing, Manager, Password, Written, random_password};
pub use replicated::{Follower, account_of};
pub use revoked::Removed;

/// The minutes a day through trunks of each user of the operator's own office, unless the file or
/// the user's entry has a limit. They bound what a stolen password can cost.
const OWN_MINUTES_PER_DAY: u32 = 1_000;

/// The users of an engine. Its threads end soon after it is dropped.
#[derive(Default)]
pub struct Directory {
    section: Users,
    domains: Arc<Domains>,
    /// Tells the threads of other `domains`.
    served: tokio::sync::watch::Sender<Arc<Domains>>,
    /// The first that has a user counts.
    sources: Vec<Arc<Cache>>,
    /// Tells the roll of other `sources`.
    watched: tokio::sync::watch::Sender<Vec<Arc<Cache>>>,
    /// It follows the users of the directory, if this process has one.
    pub follower: Option<Arc<Follower>>,
    /// The directory is that of a lone node, which most operators never use.
    is_lone: bool,
    assigned: Assigned,
    collisions: Collisions,
    /// The MD5 hashes of the file's passwords that are easy to guess.
    refused_hashes: std::collections::BTreeSet<[u8; 16]>,
    known: u64,
    unknown: u64,
    unanswered: u64,
    /// When the engine is next told of revoked passwords.
    tell_at: vocab::Instant,
    /// The users who were lately removed and reported to the engine as locked, by their addresses.
    removed_at: std::collections::BTreeMap<String, vocab::Instant>,
}

enum Found {
    /// With its address.
    User(String, Box<Account>),
    Nobody,
    /// The database has not answered since this process started.
    NotYet,
}

impl Directory {
    /// Reads the users. A file with a mistake is an error; a database that is away is none.
    pub fn open(config: &Config) -> Result<Self, String> {
        Self::with_snapshot_in(config, config.site.data_dir.as_deref())
    }

    /// The same. A command names no folder, so that the snapshot stays the server's.
    pub fn with_snapshot_in(
        config: &Config,
        folder: Option<&std::path::Path>,
    ) -> Result<Self, String> {
        let collisions = Collisions::of(config);
        let (Some(section), Some(_)) = (&config.users, &config.registrar) else {
            return Ok(Self { collisions, ..Self::default() });
        };
        let domains = Arc::new(Domains::of(config));
        let served = tokio::sync::watch::Sender::new(domains.clone());
        let mut sources = Vec::new();
        if section.configuration.is_none() {
            // A pipe cannot be read again, and a site file changes only as a whole.
            let cache = Cache::new("[[user]]".into());
            cache.replace(entries::accounts(config.user.clone(), &domains).unwrap_or_default());
            sources.push(cache);
        }
        for file in section.files() {
            sources.push(watch::file(file, served.subscribe())?);
        }
        let mut follower = None;
        if let Some(folder) = crate::directory::offices::folder(config) {
            let (cache, following) = replicated::follow(&folder, served.clone())?;
            sources.push(cache);
            follower = Some(following);
        }
        if let Some(database) = Database::of(section)? {
            let is_remote = section.url.as_ref().is_none_or(|url| !url.starts_with("sqlite:"));
            let folder = folder.filter(|_| is_remote);
            let snapshot =
                folder.map(|it| snapshot::Snapshot::new(it, &database.name, section, &domains));
            sources.push(watch::database(database, served.subscribe(), snapshot)?);
        }
        let watched = tokio::sync::watch::Sender::new(sources.clone());
        if let Some(folder) = folder
            && let Some(follower) = follower.clone()
            && let Some(directory) = crate::directory::offices::folder(config)
        {
            let store = crate::directory::Store::open(&directory)?;
            roll::Roll::open(folder, store, follower, served.subscribe())
                .watch(watched.subscribe())?;
        }
        let assigned = Assigned::of(config);
        Ok(Self {
            watched,
            section: section.clone(),
            domains,
            served,
            sources,
            follower,
            is_lone: config.member.is_none(),
            assigned,
            collisions,
            refused_hashes: config.refused_password_hashes(),
            ..Self::default()
        })
    }

    /// Takes the `[[user]]` entries and the bounds of a changed configuration. It reads no file.
    pub fn change(&mut self, config: &Config) {
        self.collisions = Collisions::of(config);
        self.refused_hashes = config.refused_password_hashes();
        let (Some(section), Some(first)) = (&config.users, self.sources.first_mut()) else {
            return;
        };
        let domains = Arc::new(Domains::of(config));
        if domains != self.domains {
            self.served.send_replace(domains.clone());
            self.domains = domains;
        }
        // The entries were checked when the configuration was.
        let Ok(accounts) = entries::accounts(config.user.clone(), &self.domains) else { return };
        if section.configuration != self.section.configuration
            && let Some(file) = section.files().find(|file| file.is_configuration)
        {
            match watch::moved(file, self.served.subscribe(), accounts, first) {
                Ok(cache) => *first = cache,
                Err(why) => first.fail(why),
            }
        } else {
            first.replace(accounts);
        }
        self.watched.send_replace(self.sources.clone());
        (self.section, self.assigned) = (section.clone(), Assigned::of(config));
    }

    /// The user who has this name, number or login name.
    fn find(&mut self, name: &str, domain: &str) -> Found {
        let is_ours = self.domains.has(domain);
        let found = match is_ours.then(|| self.at(account::address(name, domain))) {
            Some(Found::User(address, account)) => Found::User(address, account),
            Some(missing) => self.owner(name, domain).map_or(missing, |owner| self.at(owner)),
            None => Found::Nobody,
        };
        *match found {
            Found::User(..) => &mut self.known,
            Found::Nobody => &mut self.unknown,
            Found::NotYet => &mut self.unanswered,
        } += 1;
        found
    }

    fn at(&self, address: String) -> Found {
        for source in &self.sources {
            match source.with(|accounts| accounts.get(&address).cloned()) {
                Some(Some(account)) => return Found::User(address, account.into()),
                Some(None) if !source.is_restored() => {}
                Some(None) | None => return Found::NotYet,
            }
        }
        Found::Nobody
    }

    fn owner(&self, name: &str, domain: &str) -> Option<String> {
        let number = telephone::Number::dialled(name, self.domains.plan(domain));
        let keys = [
            Some(account::address(name, domain)),
            number.map(|it| account::number_key(&it.canonical(), domain)),
        ];
        let listed = |key: &String| self.sources.iter().find_map(|source| source.owner(key));
        let with_domain = name.split_once('@').filter(|(_, its)| *its == domain);
        let tenant = self.domains.tenant(domain);
        // The number of another tenant is an outside number.
        let is_near = |owner: &String| {
            owner.rsplit('@').next().and_then(|it| self.domains.tenant(it)) == tenant
        };
        self.assigned
            .owner(name, domain)
            .filter(|_| tenant.is_none())
            .or_else(|| keys.iter().flatten().find_map(listed).filter(is_near))
            .or_else(|| with_domain.map(|_| name.into()))
    }

    /// What the engine is told of somebody who logs in; nothing while it cannot be known.
    pub fn who_is(&mut self, name: Name) -> Option<engine::Input> {
        let (address, account) = match self.find(&name.name, &name.domain) {
            Found::User(address, account) => (address, *account),
            Found::Nobody => return Some(engine::Input::Is(name, None)),
            Found::NotYet => return None,
        };
        let (own, domain) = address.rsplit_once('@')?;
        let public = || account.numbers.iter().filter(|number| number.starts_with('+'));
        let outside_minutes_per_day = self.outside_minutes_per_day(&account, domain);
        let user = admission::User {
            name: own.into(),
            domain: domain.into(),
            hashes: revoked::hashes(&account),
            with_domain: Hashes { md5: account.md5_with_domain.map(account::digits), sha256: None },
            numbers: public().chain(self.assigned.numbers_of(&address)).cloned().collect(),
            number: public().next().cloned(),
            bounds: Bounds {
                calls_max: account.calls_max.or(Some(self.section.calls_max)),
                calls_per_minute: account.calls_per_minute.or(Some(self.section.calls_per_minute)),
            },
            dial: account.dial,
            is_locked: account.locked,
            outside_minutes_per_day,
        };
        Some(engine::Input::Is(name, Some(Arc::new(user))))
    }

    fn outside_minutes_per_day(&self, account: &Account, domain: &str) -> Option<u32> {
        if account.md5.is_some_and(|hash| self.refused_hashes.contains(&hash)) {
            return Some(0);
        }
        let written = account.outside_minutes_per_day.or(self.section.outside_minutes_per_day);
        // A tenant has a limit for all its users together.
        let is_own = self.domains.tenant(domain).is_none();
        written.or(is_own.then_some(OWN_MINUTES_PER_DAY))
    }

    /// Whether [`Self::reply`] is the one to answer this question.
    pub fn is_asked(&self, question: &Question) -> bool {
        matches!(&question.whom, Whom::Service { service, .. } if service == interface::USERS)
            && !self.sources.is_empty()
    }

    /// The reply to a question to [`interface::USERS`]; none while it cannot be known.
    pub fn reply(&mut self, question: &Question) -> Option<engine::Input> {
        let body: Value = serde_json::from_slice(&question.body).unwrap_or_default();
        let result = match body["user"].as_str().and_then(|uri| uri.parse::<Uri>().ok()) {
            Some(uri) => Ok(self.describe(&uri)?.to_string().into()),
            None => Err("the question must be {\"user\": \"sip:name@domain\"}".into()),
        };
        let replied = Replied { id: question.id, result, affinity: None };
        Some(engine::Input::Replied { key: question.key, replied })
    }

    fn describe(&mut self, uri: &Uri) -> Option<Value> {
        let name = uri.decoded_user().unwrap_or_default();
        let name = String::from_utf8_lossy(&name);
        let domain = uri.host().map(ToString::to_string).unwrap_or_default();
        let is_outside = name.starts_with('+')
            || self.section.home_prefixes.iter().any(|prefix| name.starts_with(prefix.as_str()));
        match self.find(&name, &domain) {
            Found::User(address, account) => {
                let has_email = account.email.is_some();
                let Account { forward, ring, ring_s, relay, dial, numbers, locked, record, .. } =
                    *account;
                let mut entry = json!({
                    "known": true, "forward": forward, "ring": ring, "ring_s": ring_s,
                    "relay": relay, "dial": dial,
                });
                if record {
                    entry["record"] = true.into();
                }
                if let Some(follower) = &self.follower
                    && let Some(since_ms) = follower.mailboxes().since_ms.get(&address)
                {
                    entry["mailbox_since_ms"] = (*since_ms).into();
                }
                if has_email {
                    entry["has_email"] = true.into();
                }
                if locked {
                    entry["locked"] = true.into();
                }
                if address != account::address(&name, &domain) {
                    let (name, domain) = address.rsplit_once('@')?;
                    entry["owner"] =
                        Address { name: name.into(), domain: domain.into() }.uri().into();
                }
                if let Some(number) = numbers.into_iter().find(|number| number.starts_with('+')) {
                    entry["number"] = number.into();
                }
                Some(entry)
            }
            Found::NotYet if !is_outside => None,
            Found::NotYet | Found::Nobody => Some(json!({
                "known": false, "forward": [], "ring": "all", "ring_s": null, "relay": null,
                "dial": [],
            })),
        }
    }

    /// The users of each source that is not replicated; `None` until all have been read.
    pub fn readings(&self) -> Option<Vec<Arc<Accounts>>> {
        self.sources
            .iter()
            .filter(|it| it.source != replicated::NAME)
            .map(|it| it.accounts())
            .collect()
    }

    /// How each source does.
    pub fn status(&self) -> Vec<DirectoryStatus> {
        // No thread reads the entries of a site file, which are as new as the configuration.
        let fixed = self.sources.first().filter(|_| self.section.configuration.is_none());
        fixed.into_iter().for_each(|source| source.confirm());
        let is_unused = |it: &DirectoryStatus| {
            self.is_lone && it.source == replicated::NAME && it.users == 0 && it.trouble.is_none()
        };
        self.sources.iter().map(|source| source.status()).filter(|it| !is_unused(it)).collect()
    }

    /// Tells of the first extensions that have an emergency number of the country.
    pub fn emergency_numbers_taken(&self) -> Vec<String> {
        self.collisions.with_users_of(&self.sources)
    }

    /// Adds the counters of the directory to those of the status.
    pub fn count(&self, counters: &mut BTreeMap<String, u64>) {
        if !self.sources.is_empty() {
            counters.insert("directory_known".into(), self.known);
            counters.insert("directory_unknown".into(), self.unknown);
            counters.insert("directory_unanswered".into(), self.unanswered);
        }
    }
}

#[cfg(test)]
mod tests;
