//! What `rehome users add`, `list`, `remove` and `check` do. It works on the files and the
//! database themselves, so no server has to run. Every error is a text for the operator.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::slice::from_ref;
use std::sync::Arc;

use admin_api::UserReference;
use admission::Algorithm;
use applications::ring::Address;
use node_config::Config;
use node_config::offices::Catalog;
use node_config::sections::emergency::names::NumbersByDomain;
use node_config::sections::emergency::{self, CountryNumbers};
use node_config::sections::ring::slips::Slips;
use node_config::sections::users::Users;
use node_config::sections::users::account::{self, Account, Accounts};
use node_config::sections::users::domains::Domains;
use node_config::sections::users::entries::{self, MISTAKES_MAX};
use node_config::sections::users::password;
use office::notes::{self, DISPLAY_NAME, Note};
use office::switch::Position;
use office::{Kind, Object, Step};
use ring::rand::{SystemRandom, generate};
use serde_json::{Map, Value, json};

use super::aftermath::{self, Aftermath};
use super::change::{Change, Verb, told};
use super::database::Database;
use super::destinations::Forwards;
use super::leaving::Leaving;
use super::lookup::Lookup;
use super::replicated::Wanted;
use super::{by_domain, edit, journal, judging, missing, replicated, rows, writing};
use crate::directory::Store;

/// The users of a configuration. Its methods block, and must not run within an async runtime.
pub struct Manager {
    section: Users,
    pub(super) domains: Domains,
    pub(super) emergency: CountryNumbers,
    pub(super) emergency_names: NumbersByDomain,
    /// The destinations of the configuration, which a change of users can leave without a user.
    pub(super) mentions_of_file: Vec<missing::Mention>,
    refuses_weak_passwords: bool,
    pub(super) database: Option<Database>,
    /// Who makes the changes, for the history of the directory.
    pub by: String,
    /// The offices that new numbers and forwards are checked against.
    pub offices: Option<Arc<Catalog>>,
    /// The `[[user]]` entries of a configuration that is not changed from here.
    fixed: Accounts,
    /// The directory of a deployment, or that of a lone node.
    pub(super) replicated: Option<Store>,
    /// At a lone node, only the users of these tenants go to the directory.
    roster: Option<node_config::offices::Roster>,
    /// See [`Self::confine_to`].
    pub(super) only: Option<String>,
    /// The folder in which changes are noted for other sites.
    journal: Option<PathBuf>,
}

/// What becomes of the password of a user.
pub enum Password {
    /// It stays as it is.
    Keep,
    /// No phone can log in as this user.
    Remove,
    /// Its hashes are stored.
    Set(String),
}

/// A change that was made.
#[derive(Default)]
pub struct Written {
    /// `name@domain`.
    pub user: String,
    /// The file or the database.
    pub source: String,
    /// Everybody could read the file before, and now only its owner can.
    pub was_public: bool,
    /// What the writer should know of the user.
    pub warning: Option<String>,
}

impl Written {
    fn warn(&mut self, more: impl IntoIterator<Item = String>) {
        let all = self.warning.take().into_iter().chain(more);
        self.warning = all.reduce(|first, second| format!("{first}. {second}"));
    }
}

/// A switch that sends all calls of a user elsewhere, as `*72` sets it.
pub struct ForwardOfAll {
    /// The destination.
    pub to: String,
    /// The path of the switch, as `rehome objects` takes it.
    pub switch: String,
}

/// All users.
#[derive(Default)]
pub struct Listing {
    /// With the index of the source.
    users: BTreeMap<String, (Account, usize)>,
    sources: Vec<String>,
    /// The index of the source that is an operator's query or directory.
    foreign: Option<usize>,
    /// What is wrong with entries that do not count.
    pub mistakes: Vec<String>,
}

impl Listing {
    fn extend(&mut self, source: String, accounts: Accounts) {
        for (address, account) in BTreeMap::from_iter(accounts) {
            match self.users.get(&address) {
                Some((_, first)) => self.mistakes.push(format!(
                    "{source}: {address} is also in {}, which counts: keep one of the two",
                    self.sources[*first]
                )),
                None => drop(self.users.insert(address, (account, self.sources.len()))),
            }
        }
        self.sources.push(source);
    }

    pub(super) fn account(&self, address: &str) -> Option<&Account> {
        self.users.get(address).map(|(account, _)| account)
    }

    /// The users of a domain, each with its address and its source.
    pub(super) fn accounts_of(
        &self,
        domain: &str,
    ) -> impl Iterator<Item = (&String, &Account, &String)> {
        let all = self
            .users
            .iter()
            .filter(move |(address, _)| address.rsplit('@').next() == Some(domain));
        all.map(|(address, (account, source))| (address, account, &self.sources[*source]))
    }

    /// Whether a user is as given, in all that is stored of it.
    pub(super) fn has(&self, address: &str, account: Option<&Account>) -> bool {
        let row = |account| rows::row(address, account);
        self.account(address).map(row) == account.map(row)
    }

    /// The conflicts over numbers and login names that these users would bring, by their position.
    pub(super) fn conflicts_with(&self, new: &[(String, Account)]) -> Vec<(usize, String)> {
        let positions: BTreeMap<_, _> =
            new.iter().map(|(address, _)| address.as_str()).zip(0..).collect();
        let others = self.users.iter().map(|(address, (account, _))| (address.as_str(), account));
        let others: Vec<_> =
            others.filter(|(address, _)| !positions.contains_key(address)).collect();
        let all =
            others.iter().copied().chain(new.iter().map(|(address, it)| (address.as_str(), it)));
        let blamed = |(at, why): (usize, account::Unfit)| {
            // The name of a new user may be the extension of an old one.
            let position = match others.get(at) {
                Some((address, it)) => {
                    it.aliases(address).find_map(|it| positions.get(&*it).copied())?
                }
                None => at - others.len(),
            };
            Some((position, format!("{}: {}", why.what, why.remedy)))
        };
        account::conflicts(all).into_iter().filter_map(blamed).collect()
    }

    /// The address of each user, and its value in a directory.
    #[must_use]
    pub fn rows(&self) -> Vec<(String, String)> {
        self.users.iter().map(|(at, (it, _))| (at.clone(), rows::row(at, it).to_string())).collect()
    }

    /// The fields of each user but the hashes, with `user`, `source` and `algorithms`.
    pub fn users(&self) -> impl ExactSizeIterator<Item = Value> {
        self.users.iter().map(|user| self.shown(user))
    }

    /// The same of one domain, or of all.
    pub fn users_of(&self, domain: Option<&str>) -> impl Iterator<Item = Value> {
        let is_in = move |address: &str| domain.is_none() || address.rsplit('@').next() == domain;
        self.users.iter().filter(move |(address, _)| is_in(address)).map(|user| self.shown(user))
    }

    fn shown(&self, (address, (account, source)): (&String, &(Account, usize))) -> Value {
        let algorithms = [account.sha256.map(|_| "SHA-256"), account.md5.map(|_| "MD5")];
        let mut user = json!(account);
        user["user"] = json!(address);
        user["source"] = json!(self.sources[*source]);
        user["algorithms"] = algorithms.into_iter().flatten().collect();
        user
    }

    /// What can be used, and yet fails at the first call or login that needs it.
    #[must_use]
    pub fn warnings(&self, config: &Config) -> Vec<String> {
        let office = &config.office();
        let parts = |office: &node_config::Office<'_>| {
            node_config::sections::ring::application(office)
                .zip(node_config::sections::admission::resolved(office))
        };
        let Some((ring, rules)) = &parts(office) else { return Vec::new() };
        let aliases: BTreeSet<_> =
            self.users.iter().flat_map(|(at, (it, _))| it.aliases(at)).collect();
        let is_nobody = |it: &Address| {
            !self.users.contains_key(&account::address(&it.name, &it.domain))
                && !aliases.contains(&account::number_key(&it.name, &it.domain))
        };
        let of_operator = Slips { office, ring, rules, is_nobody: &is_nobody };
        let of_ring =
            of_operator.of_ring().into_iter().map(|(key, what)| format!("ring.{key}: {what}"));
        let tenants: BTreeMap<_, _> = config
            .offices()
            .filter_map(|own| Some((own.tenant_domain()?.to_owned(), (parts(&own)?, own))))
            .collect();
        let of_users = self.users.iter().flat_map(|(address, (account, _))| {
            let (name, domain) = address.split_once('@').unwrap_or_default();
            let user = Address { name: name.into(), domain: domain.into() };
            let own = tenants.get(domain).map(|((ring, rules), office)| Slips {
                office,
                ring,
                rules,
                ..of_operator
            });
            let slips = own.as_ref().unwrap_or(&of_operator).of_user(
                &user,
                &account.forward,
                &account.dial,
            );
            slips.into_iter().map(move |(_, what)| format!("{address}: {what}"))
        });
        let offered = if rules.is_md5_first { &[Algorithm::Md5] } else { &rules.algorithms[..] };
        let of_hashes = offered.iter().filter_map(|it| self.without_hash(*it));
        let users = self.users.iter().map(|(address, (account, _))| (address.as_str(), account));
        let shared = account::conflicts(users).into_iter().map(|(_, why)| why.what);
        let numbers = CountryNumbers::of(config);
        let names = NumbersByDomain::of(config);
        let hidden = self.users.iter().filter_map(|(address, (account, _))| {
            match numbers.hidden_by_user(address, account) {
                Some(what) => Some(format!("{what}: {}", emergency::REMEDY)),
                None => names.warning(address, account),
            }
        });
        let mut all = hidden
            .chain(of_hashes)
            .chain(self.without_password())
            .chain(shared)
            .chain(of_ring)
            .chain(of_users);
        let mut told: Vec<String> = all.by_ref().take(MISTAKES_MAX).collect();
        told.extend(Some(all.count()).filter(|it| *it > 0).map(|more| format!("and {more} more")));
        told
    }

    /// In a foreign source, a missing password is often in a column that is not read.
    fn without_password(&self) -> Option<String> {
        let mut users = self.users.iter().filter(|(_, (account, source))| {
            Some(*source) == self.foreign && account.md5.is_none() && account.sha256.is_none()
        });
        let first = users.next()?.0;
        Some(format!(
            "users without a password or a hash: {}, such as {first}. They cannot log in: if they \
             should, have the source give `password`, `md5` or `sha256`",
            1 + users.count()
        ))
    }

    /// A phone answers by an algorithm that it is offered, whichever hash its user has.
    fn without_hash(&self, offered: Algorithm) -> Option<String> {
        let mut users = self.users.iter().filter(|(_, (account, _))| match offered {
            Algorithm::Md5 => account.md5.is_none() && account.sha256.is_some(),
            Algorithm::Sha256 => account.sha256.is_none() && account.md5.is_some(),
        });
        let (first, _) = users.next()?;
        let name = offered.as_str();
        Some(format!(
            "users without a hash for {name}: {}, such as {first}. A phone that logs in by it is \
             refused: set their passwords anew, or leave it out of `admission.algorithms`",
            1 + users.count()
        ))
    }
}

impl Manager {
    /// Fails if the configuration has no users.
    pub fn of(config: &Config) -> Result<Self, String> {
        Self::within(config, None)
    }

    /// Like [`Self::of`]. With a tenant, the `[[user]]` entries of all others may be left unread.
    pub fn within(config: &Config, tenant: Option<&str>) -> Result<Self, String> {
        let Some((section, _)) = config.users.as_ref().zip(config.registrar.as_ref()) else {
            let file = if config.member.is_some() { "" } else { " with `file = \"users.toml\"`" };
            let remedy = format!("add [users]{file}, and [registrar] with `domains`");
            return Err(format!("the configuration has no users: {remedy}"));
        };
        node_tls::own::adopt(config.tls.as_ref()).map_err(|error| format!("[tls]: {error}"))?;
        let domains = Domains::of(config);
        let database = Database::of(section)?;
        let mut fixed = Vec::new();
        if section.configuration.is_none() {
            for user in &config.user {
                let domain = user.domain.as_deref().unwrap_or_default();
                if tenant.is_none_or(|tenant| tenant.eq_ignore_ascii_case(domain)) {
                    fixed.push(user.clone());
                }
            }
        }
        let fixed = entries::accounts(fixed, &domains).unwrap_or_default();
        let replicated =
            crate::directory::offices::folder(config).map(|it| Store::open(&it)).transpose()?;
        let journal = config.journal_of_users().map(Into::into);
        let emergency = CountryNumbers::of(config);
        Ok(Self {
            section: section.clone(),
            domains,
            emergency,
            emergency_names: NumbersByDomain::of(config),
            mentions_of_file: missing::mentions_of_file(config, tenant),
            refuses_weak_passwords: config.refuses_weak_passwords(),
            database,
            fixed,
            replicated,
            roster: config.member.is_none().then(|| config.roster.clone()),
            by: crate::directory::offices::by_command(),
            offices: None,
            only: None,
            journal,
        })
    }

    /// Reads all users as an engine does.
    pub fn list(&mut self) -> Result<Listing, String> {
        self.read(Wanted::All)
    }

    /// The same, but users of other domains may be missing.
    pub fn list_of(&mut self, domain: &str) -> Result<Listing, String> {
        self.read(Wanted::OfDomain(domain))
    }

    /// Makes a tenant's domain that of the users who are named without one, and refuses all others.
    pub fn confine_to(&mut self, tenant: &str) -> Result<(), String> {
        let found = self.domains.tenant(tenant);
        self.only = Some(found.ok_or_else(|| format!("there is no tenant {tenant:?}"))?);
        Ok(())
    }

    /// The listing may lack the users who are not wanted.
    pub(super) fn read(&mut self, wanted: Wanted<'_>) -> Result<Listing, String> {
        let mut listing = Listing::default();
        if !self.fixed.is_empty() {
            listing.extend("[[user]]".into(), self.fixed.clone());
        }
        for file in self.section.files().filter(|file| !file.is_absent()) {
            let accounts = match wanted {
                Wanted::OfDomain(domain)
                | Wanted::Forwarding(domain)
                | Wanted::WithAlias { domain, .. } => by_domain::read(&file, domain, &self.domains),
                Wanted::At(user) => {
                    by_domain::read(&file, &office::Address::of_user(user).tenant, &self.domains)
                }
                Wanted::All => file.read(&self.domains),
            };
            listing.extend(file.path.display().to_string(), accounts.map_err(told)?);
        }
        if let Some(store) = &self.replicated {
            let rows = replicated::read(store, wanted, &self.domains)?;
            listing.mistakes.extend(rows.mistakes);
            listing.extend(replicated::NAME.into(), rows.accounts);
        }
        if let Some(database) = self.database.as_mut().filter(|it| !it.is_absent()) {
            let source = database.name.clone();
            let read = database.read(None, &self.domains).map_err(|why| {
                if self.section.ldap.is_some() {
                    return format!("{source}: {why}");
                }
                let remedy = "mend `url` or `query` of [users]; the first `rehome users add` makes \
                              the built-in table";
                format!("{source}: {why}\n  remedy: {remedy}")
            });
            let rows = read?.1.unwrap_or_default();
            listing.mistakes.extend(rows.mistakes.iter().map(|why| format!("{source}: {why}")));
            if rows.left_out > rows.mistakes.len() as u64 {
                listing.mistakes.push(format!("{source}: {} rows are left out", rows.left_out));
            }
            listing.foreign = database.is_foreign().then_some(listing.sources.len());
            listing.extend(source, rows.accounts);
        }
        Ok(listing)
    }

    /// One user, as [`Listing::users`] has it.
    pub fn find(&mut self, user: &str) -> Result<Option<Value>, String> {
        let who = self.change_of(Verb::Update, user);
        let address = account::address(&who.name, &who.domain);
        let mut listing = self.read(Wanted::At(&address))?;
        let found = listing.users.remove_entry(&address);
        listing.users = found.into_iter().collect();
        Ok(listing.users().next())
    }

    /// A listing that has at least those of these users who exist. A source with a mistake gives an
    /// empty one, because it must still take the change that mends it.
    fn around(&mut self, users: &[office::Address]) -> Listing {
        let read = match users {
            [] => return Listing::default(),
            [only] => self.read(Wanted::At(&aftermath::name_of(only))),
            [first, ..] if users.iter().all(|it| it.tenant == first.tenant) => {
                self.list_of(&first.tenant)
            }
            _ => self.list(),
        };
        read.unwrap_or_default()
    }

    /// Like [`Self::around`], without the users of the directory.
    pub(super) fn outside_directory(&mut self, users: &[office::Address]) -> Listing {
        let directory = self.replicated.take();
        let listing = self.around(users);
        self.replicated = directory;
        listing
    }

    /// The `display_name` of `name@domain`.
    pub fn label(&self, user: &str) -> Result<Option<String>, String> {
        let Some(store) = &self.replicated else { return Ok(None) };
        store.query(|log| Note::Label.read(log, &office::Address::of_user(user)))
    }

    /// The forward of all calls of `name@domain`, if it is on. It outlasts a new password.
    pub fn forward_of_all(&self, user: &str) -> Result<Option<ForwardOfAll>, String> {
        let Some(store) = &self.replicated else { return Ok(None) };
        let user = office::Address::of_user(user);
        let Some(address) = aftermath::forward_switch(&self.domains, &user) else {
            return Ok(None);
        };
        let Some(object) = store.read(|log| Object::read(log, &address))? else { return Ok(None) };
        let Position { on: true, to: Some(to), .. } = Position::of(&object) else {
            return Ok(None);
        };
        let path = office::Address::new(&user.tenant, Kind::Switch, &address.name);
        Ok(Some(ForwardOfAll { to, switch: path.to_string() }))
    }

    /// Why the token of its tenant may not add this user; see [`office::tombstones`].
    pub fn objection_to_name(&self, user: &str) -> Result<Option<office::Mistake>, String> {
        let Some(store) = &self.replicated else { return Ok(None) };
        store.read(|log| {
            office::tombstones::objection_to_user(log, &self.change_of(Verb::Add, user).object())
        })
    }

    /// Whether `user` has a hash, and every hash is that of this password.
    pub fn has_password(&mut self, user: &str, password: &str) -> Result<bool, String> {
        let who = self.change_of(Verb::Update, user);
        let found = self.list()?.users.remove(&account::address(&who.name, &who.domain));
        let (account, _) = found.ok_or_else(|| who.refusal())?;
        let (md5, sha256) =
            account::hashes(account.login.as_ref().unwrap_or(&who.name), &who.domain, password);
        let fits = [account.md5.map(|it| it == md5), account.sha256.map(|it| it == sha256)];
        Ok(fits.contains(&Some(true)) && !fits.contains(&Some(false)))
    }

    /// Adds a user, or changes one who `exists`. `fields` are those of a `[[user]]`, and a null
    /// takes one away. The password is asked for when the rest has been checked.
    pub fn put(
        &mut self,
        user: &str,
        exists: bool,
        fields: Map<String, Value>,
        password: impl FnOnce() -> Result<Password, String>,
    ) -> Result<Written, String> {
        let mut change = self.change_of(if exists { Verb::Update } else { Verb::Add }, user);
        change.fields = fields;
        let mut new = self.checked(&change)?;
        // A user who has such a name already must still be able to get a new password.
        if (!exists || change.fields.contains_key("numbers") || change.fields.contains_key("login"))
            && let Some(refusal) = self.emergency.refusal(&new.0, &new.1)
        {
            return Err(refusal);
        }
        let has_aliases = new.1.aliases(&new.0).next().is_some();
        let wanted = match self.domains.tenant(&change.domain) {
            _ if !has_aliases => Wanted::At(&new.0),
            // No user of another domain can have a tenant's numbers.
            Some(_) => Wanted::OfDomain(&change.domain),
            None => Wanted::All,
        };
        // The first user makes the table, so a new one needs no listing.
        let known = match self.read(wanted) {
            Err(_) if !exists => Listing::default(),
            known => known?,
        };
        if let Some((_, why)) = known.conflicts_with(from_ref(&new)).pop() {
            return Err(why);
        }
        if let Some(offices) = self.offices.clone() {
            let (address, account) = &mut new;
            let old = known.account(address);
            if let Some(why) = judging::objection(&offices, address, old, account) {
                return Err(why);
            }
            Forwards::new(&offices, Lookup::new(self)).settle(&mut change, old, account)?;
        }
        let password = password()?;
        if let Password::Set(password) = &password {
            self.judge_password(password, &change)?;
        }
        change.set_password(password, known.account(&new.0).filter(|_| exists))?;
        if exists && change.fields.is_empty() {
            return Err("nothing would change: give an option such as --ask-password".into());
        }
        let mut written = self.write(&change)?;
        written.warn(self.emergency_names.warning(&new.0, &new.1));
        self.tell_other_sites(&[change]).map(|()| written)
    }

    /// The user who has only the fields of a change, behind its address.
    fn checked(&self, change: &Change) -> Result<(String, Account), String> {
        if change.verb == Verb::Add {
            judging::check_new_name(&change.object()).map_err(|mistake| mistake.to_string())?;
        }
        let mut row = change.applied_to(Map::new());
        if row.contains_key(DISPLAY_NAME) && self.replicated.is_none() {
            return Err("this process keeps no objects, and so no `display_name`".into());
        }
        notes::take_label(&change.object(), &mut row).map_err(|mistake| mistake.to_string())?;
        rows::account(row, &self.domains)
    }

    /// Refuses a weak password where the configuration does. Otherwise says whether it is weak.
    pub(super) fn judge_password(&self, password: &str, user: &Change) -> Result<bool, String> {
        match password::weakness(password, &user.name, &user.domain) {
            Some(weakness) if self.refuses_weak_passwords => {
                Err(format!("{weakness}: {}", password::REMEDY))
            }
            weakness => Ok(weakness.is_some()),
        }
    }

    pub(super) fn tell_other_sites(&mut self, changes: &[Change]) -> Result<(), String> {
        let Some(folder) = self.journal.clone() else { return Ok(()) };
        let noted = self.list().and_then(|all| journal::note(&folder, changes, &all));
        noted.map_err(|why| format!("the change was made here, but not for other sites: {why}"))
    }

    /// Makes a user what another site has made it.
    pub(super) fn adopt(&mut self, address: &str, account: Option<&Account>) -> Result<(), String> {
        let all = self.list()?;
        let own = all.account(address);
        if all.has(address, account) || self.fixed.contains_key(address) {
            return Ok(());
        }
        let Some(account) = account else { return self.remove_here(address).map(drop) };
        let mut change = self.change_of(own.map_or(Verb::Add, |_| Verb::Update), address);
        let row = rows::row(address, account);
        let columns = rows::COLUMNS.split(", ").filter(|it| !["name", "domain"].contains(it));
        change.fields = columns.map(|column| (column.into(), row[column].clone())).collect();
        self.write(&change).map(drop)
    }

    /// Removes a user, also from the file or table if the configuration had the same user.
    pub fn remove(&mut self, user: &str) -> Result<Written, String> {
        let written = self.remove_here(user)?;
        self.tell_other_sites(&[self.change_of(Verb::Remove, user)]).map(|()| written)
    }

    /// Lists the destinations that lead to a user.
    pub fn references(&mut self, user: &str) -> Result<Vec<UserReference>, String> {
        let steps = self.steps_of(&[self.change_of(Verb::Remove, user)])?;
        missing::references(self, &steps[0])
    }

    fn remove_here(&mut self, user: &str) -> Result<Written, String> {
        let change = self.change_of(Verb::Remove, user);
        let was_inline = self.are_inline(from_ref(&change))?;
        let written = self.write(&change)?;
        if was_inline && self.list().is_ok_and(|all| all.users.contains_key(&written.user)) {
            return self.write(&change);
        }
        Ok(written)
    }

    pub(super) fn change_of(&self, verb: Verb, user: &str) -> Change {
        let user = user.strip_prefix("sip:").unwrap_or(user);
        let first = self.only.as_ref().or(self.domains.first()).map_or("", String::as_str);
        let (name, domain) = user.split_once('@').unwrap_or((user, ""));
        let domain = if domain.trim().is_empty() { first } else { domain.trim() };
        Change {
            verb,
            name: name.trim().into(),
            domain: domain.to_ascii_lowercase(),
            fields: Map::new(),
        }
    }

    /// Whether the users are in the configuration. Two places cannot be changed as one.
    pub(super) fn are_inline(&self, changes: &[Change]) -> Result<bool, String> {
        let addresses = || changes.iter().map(Change::address);
        if let Some(address) = addresses().find(|it| self.fixed.contains_key(it)) {
            return Err(format!("{address} is a [[user]]: change the file, and `rehome apply` it"));
        }
        let Some(file) = self.section.files().find(|file| file.is_configuration) else {
            return Ok(false);
        };
        let inline = file.read(&self.domains).map_err(told)?;
        let Some(first) = addresses().find(|it| inline.contains_key(it)) else { return Ok(false) };
        let has_store =
            self.section.file.is_some() || self.database.is_some() || self.roster.is_none();
        if has_store && !addresses().all(|it| inline.contains_key(&it)) {
            return Err(format!("{first} is a [[user]], and others are not: change it by itself"));
        }
        Ok(true)
    }

    /// Whether the users belong into the directory, unless they are inline or there is a database.
    fn are_replicated(&self, changes: &[Change]) -> Result<bool, String> {
        let Some(store) = &self.replicated else { return Ok(false) };
        let Some(roster) = &self.roster else { return Ok(true) };
        let mut count = 0;
        for change in changes {
            let is_new_there = change.verb == Verb::Add && roster.tenant(&change.domain).is_some();
            let key = format!("{}{}", office::USER, change.address());
            count += usize::from(is_new_there || store.get(&key)?.is_some());
        }
        if (1..changes.len()).contains(&count) {
            return Err(
                "some of these users are objects, and others are in a file: change them apart"
                    .into(),
            );
        }
        Ok(count > 0)
    }

    fn write(&mut self, change: &Change) -> Result<Written, String> {
        self.write_all(from_ref(change))
    }

    /// A user of the configuration is changed there. A new one goes there only if there is neither
    /// a file nor a database.
    pub(super) fn write_all(&mut self, changes: &[Change]) -> Result<Written, String> {
        let user = changes.first().map(Change::address).unwrap_or_default();
        let are_replicated = self.database.is_none() && self.are_replicated(changes)?;
        let are_inline = self.are_inline(changes)?;
        if self.replicated.is_none() {
            return self.write_without_directory(user, changes, are_inline);
        }
        let steps = self.steps_of(changes)?;
        let are_outside = are_inline || !are_replicated;
        let mut written = if are_outside {
            self.type_destinations_first(&steps);
            self.write_outside(user, changes, are_inline)?
        } else {
            Written { user, source: replicated::NAME.into(), ..Written::default() }
        };
        let aftermath = Aftermath::of(self, &steps);
        let store = self.replicated.as_ref().expect("it was there above");
        if !are_outside {
            writing::to_directory(store, changes, &aftermath, &self.by)?;
        } else if let Err(why) = writing::note_outside(store, &steps, &aftermath, &self.by) {
            tracing::error!(why, "a change of users is made, and is missing in the history");
            written
                .warn(["the directory fails, so label, mailbox and forward are as before".into()]);
            return Ok(written);
        }
        written.warn(aftermath.warnings.iter().map(ToString::to_string));
        Ok(written)
    }

    /// Types the destinations that name these users before a file or a database loses them,
    /// because a crash can come between the two writes. `user:11` also rings a user who stays.
    fn type_destinations_first(&mut self, steps: &[Step]) {
        if Leaving::of(self, steps, |_| false).is_empty() {
            return;
        }
        // The removal of a user who is not there is refused, and the name may be an outside number.
        let known = self.around(&steps.iter().map(|it| it.address.clone()).collect::<Vec<_>>());
        let is_unknown = |step: &Step| known.account(&aftermath::name_of(&step.address)).is_none();
        let leaving = Leaving::of(self, steps, is_unknown);
        if let Some(store) = &self.replicated {
            // A failing directory must not stop a removal. The aftermath tries again, and warns.
            drop(writing::type_destinations(store, &leaving, &self.by));
        }
    }

    fn write_without_directory(
        &mut self,
        user: String,
        changes: &[Change],
        are_inline: bool,
    ) -> Result<Written, String> {
        // Finding the steps reads the users once more, which only the file's destinations need.
        if self.mentions_of_file.is_empty() {
            return self.write_outside(user, changes, are_inline);
        }
        let steps = self.steps_of(changes)?;
        let mut written = self.write_outside(user, changes, are_inline)?;
        let warnings = missing::warnings(self, &steps, &Leaving::default());
        written.warn(warnings.iter().map(ToString::to_string));
        Ok(written)
    }

    fn steps_of(&mut self, changes: &[Change]) -> Result<Vec<Step>, String> {
        let existing = changes.iter().filter(|change| change.verb != Verb::Add);
        let known = self.around(&existing.map(Change::object).collect::<Vec<_>>());
        let mut steps = Vec::new();
        for change in changes {
            let user = change.address();
            let mut old = known.account(&user).map(rows::object).unwrap_or_default();
            if change.verb != Verb::Add
                && let Some(label) = self.label(&user)?
            {
                old.fields.insert(DISPLAY_NAME.into(), label.into());
            }
            steps.push(change.step(old));
        }
        Ok(steps)
    }

    /// Writes into a file or the database.
    fn write_outside(
        &mut self,
        user: String,
        changes: &[Change],
        are_inline: bool,
    ) -> Result<Written, String> {
        let mut changes = changes.to_vec();
        for change in &mut changes {
            change.fields.remove(DISPLAY_NAME);
        }
        changes.retain(|change| change.verb != Verb::Update || !change.fields.is_empty());
        if !are_inline && let Some(database) = &mut self.database {
            database.change(&changes)?;
            return Ok(Written { user, source: database.name.clone(), ..Written::default() });
        }
        let file =
            if are_inline { self.section.files().next() } else { self.section.files().last() };
        let file =
            file.ok_or("this configuration is not changed from here: add `file` to [users]")?;
        let was_public = edit::change(&file, &changes, &self.domains)?;
        Ok(Written { user, source: file.path.display().to_string(), was_public, warning: None })
    }
}

/// A password of 100 random bits that can be typed on a phone: no 0, 1, l or o.
pub fn random_password() -> Result<String, String> {
    const LETTERS: &[u8; 32] = b"23456789abcdefghijkmnpqrstuvwxyz";
    let random = generate::<[u8; 20]>(&SystemRandom::new());
    let random = random.map_err(|_| "the system gives no random bytes")?.expose();
    Ok(random.iter().map(|byte| char::from(LETTERS[usize::from(byte % 32)])).collect())
}
