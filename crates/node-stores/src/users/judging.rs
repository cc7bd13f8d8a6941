//! Checks a change of objects against the users of all sources: those that it edits, and those that
//! it would lock out, or leave with a forward to nothing.

use std::collections::{BTreeMap, BTreeSet};

use node_config::offices::{Built, Catalog, typed};
use node_config::sections::destinations;
use node_config::sections::emergency::{self, CountryNumbers};
use node_config::sections::users::User;
use node_config::sections::users::account::{self, Account};
use node_config::sections::users::domains::Domains;
use node_config::sections::users::password;
use node_config::{Config, Office};
use office::destination::{Destination, Resolver};
use office::{Address, Cause, Fields, Kind, Mistake, OPERATOR, Object, Proposal, Refusal, Step};
use serde_json::{Value, json};

use super::{Manager, replicated, rows};

const PASSWORD_BYTES_MAX: usize = 256;

/// Replaces a user's password by its hashes.
pub(crate) fn hash_password(
    config: &Config,
    address: &Address,
    before: Option<&Fields>,
    fields: &mut Fields,
) -> Result<(), Mistake> {
    let login =
        |it: &Fields| it.get("login").and_then(Value::as_str).unwrap_or(&address.name).to_owned();
    let Some(password) = fields.remove("password") else {
        let keeps_hash = |old: &&Fields| {
            ["md5", "sha256"]
                .iter()
                .any(|it| old.contains_key(*it) && old.get(*it) == fields.get(*it))
        };
        if before.filter(keeps_hash).is_some_and(|old| login(old) != login(fields)) {
            return Err(Mistake::new(
                address,
                "login",
                "another login name needs the password again",
                "give both",
            ));
        }
        return Ok(());
    };
    let Some(password) =
        password.as_str().filter(|it| (1..=PASSWORD_BYTES_MAX).contains(&it.len()))
    else {
        return Err(Mistake::new(
            address,
            "password",
            "this is no password",
            "give a text of 1 to 256 bytes",
        ));
    };
    if config.refuses_weak_passwords()
        && let Some(weakness) = password::weakness(password, &address.name, &address.tenant)
    {
        return Err(Mistake::new(address, "password", weakness.to_string(), password::REMEDY));
    }
    let (md5, sha256) = account::hashes(&login(fields), &address.tenant, password);
    fields.insert("md5".into(), json!(account::digits(md5)));
    fields.insert("sha256".into(), json!(account::digits(sha256)));
    Ok(())
}

/// Refuses the names that a browser takes out of a URL. Users who have one keep it.
pub(crate) fn check_new_name(user: &Address) -> Result<(), Mistake> {
    if [".", ".."].contains(&user.name.as_str()) {
        return Err(Mistake::new(user, "", "no URL can name this user", "choose another name"));
    }
    Ok(())
}

/// Most changes are spared the reading of users.
fn concerns_users(step: &Step) -> bool {
    if step.address.kind == Kind::Switch {
        let is_new =
            step.before.is_none() && office::switch::personal(&step.address.name).is_some();
        return is_new || step.changed_fields().any(|field| field == "number");
    }
    step.address.kind == Kind::User
        || step.before.is_none()
        || step.after.is_none()
        || step
            .changed_fields()
            .any(|field| ["number", "numbers", "blocks", "country"].contains(&field.as_str()))
}

/// `built` has the offices of the proposal.
pub(crate) fn check(
    catalog: &Catalog,
    proposal: &Proposal,
    built: &BTreeMap<String, Built<'_>>,
) -> Result<(), Refusal> {
    let mut by_office: BTreeMap<&str, Vec<&Step>> = BTreeMap::new();
    for step in proposal.steps.iter().filter(|step| concerns_users(step)) {
        let tenant = &step.address.tenant;
        by_office
            .entry(if catalog.is_own(tenant) { OPERATOR } else { tenant })
            .or_default()
            .push(step);
    }
    for (tenant, steps) in by_office {
        let built = match built.get(tenant) {
            Some(proposed) => proposed,
            None => &catalog.built(tenant),
        };
        let mut office = Users::read(catalog.file(), built, tenant, &steps)?;
        steps.iter().try_for_each(|step| office.take(step))?;
        office.index_numbers();
        steps.iter().try_for_each(|step| office.check(step))?;
    }
    Ok(())
}

/// Tells of each user of a proposal who has or forwards to an emergency number.
pub(crate) fn emergency_warnings(
    catalog: &Catalog,
    proposal: &Proposal,
    built: &BTreeMap<String, Built<'_>>,
) -> Vec<Mistake> {
    let mut warnings = Vec::new();
    let mut of_domains = BTreeMap::new();
    for Step { address, after, .. } in &proposal.steps {
        if address.kind != Kind::User {
            continue;
        }
        let numbers = of_domains.entry(&address.tenant).or_insert_with(|| {
            match built.get(&address.tenant).and_then(|built| built.office.as_ref()) {
                Some(office) => office.emergency_numbers(),
                None => catalog.file().office().emergency_numbers(),
            }
        });
        let extensions = extensions_of(address, after.as_ref());
        let mut told: Vec<_> = extensions.iter().filter_map(|it| numbers.warning(it)).collect();
        for forward in after.iter().flat_map(|user| listed(user, "forward")) {
            told.extend(numbers.warning_of_destination(forward));
        }
        warnings.extend(told.into_iter().map(|what| Mistake::new(address, "", what, "")));
    }
    warnings
}

/// All that a user is dialled by.
pub(super) fn extensions_of<'a>(
    address: &'a Address,
    user: Option<&'a Object>,
) -> BTreeSet<&'a str> {
    let Some(user) = user else { return BTreeSet::new() };
    let login = user.fields.get("login").and_then(Value::as_str);
    listed(user, "numbers").chain(login).chain([address.name.as_str()]).collect()
}

/// What a user is no longer found by after a step, which removes or renumbers it.
pub(super) fn lost_extensions(Step { address, before, after }: &Step) -> BTreeSet<&str> {
    if address.kind != Kind::User {
        return BTreeSet::new();
    }
    &extensions_of(address, before.as_ref()) - &extensions_of(address, after.as_ref())
}

pub(super) fn listed<'a>(user: &'a Object, field: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let list = user.fields.get(field).and_then(Value::as_array);
    list.into_iter().flatten().filter_map(Value::as_str)
}

/// The users of one office, as they would be.
struct Users<'a> {
    /// The office; `None` if it is erased.
    office: Option<&'a Office<'a>>,
    domains: Domains,
    accounts: BTreeMap<String, Account>,
    /// The source of each user who is not in the directory.
    elsewhere: BTreeMap<String, String>,
    /// The operator's users, where a tenant's new numbers could be theirs.
    neighbours: BTreeMap<String, Account>,
    has_database: bool,
    /// Finds the objects of the office.
    resolver: Resolver,
    /// The users who have each name, number and login name.
    by_alias: BTreeMap<String, Vec<String>>,
    /// A number and its user, for each object that would take the calls of a user.
    hidden: BTreeMap<(Kind, String), (String, String)>,
}

impl<'a> Users<'a> {
    fn read(
        file: &Config,
        built: &'a Built<'a>,
        tenant: &str,
        steps: &[&Step],
    ) -> Result<Self, Refusal> {
        let unreadable = |why: String| {
            // The reason may quote the users of other tenants.
            tracing::warn!(why = node_base::log::redaction::text(&why), "the users cannot be read");
            let remedy = "the operator finds the reason with `rehome users check`";
            Mistake::new(&steps[0].address, "", "the users cannot be read now", remedy)
                .refusal(Cause::Conflict)
        };
        let mut manager = Manager::of(file).map_err(unreadable)?;
        let mut office = Self {
            office: built.office.as_ref(),
            domains: match built.office.as_ref().and_then(|office| office.tenant.as_ref()) {
                Some(tenant) => Domains::with_only(file, std::slice::from_ref(tenant)),
                None => manager.domains.clone(),
            },
            accounts: BTreeMap::new(),
            elsewhere: BTreeMap::new(),
            neighbours: BTreeMap::new(),
            has_database: manager.database.is_some(),
            resolver: built.office.as_ref().map(destinations::resolver).unwrap_or_default(),
            by_alias: BTreeMap::new(),
            hidden: BTreeMap::new(),
        };
        let mut domains = Vec::new();
        if tenant == OPERATOR || steps.iter().any(|step| step.address.kind == Kind::Tenant) {
            domains.extend(office.domains.own.iter().map(|domain| domain.to_ascii_lowercase()));
        }
        if tenant != OPERATOR {
            domains.push(tenant.into());
        }
        for domain in domains {
            for (user, account, source) in
                manager.list_of(&domain).map_err(unreadable)?.accounts_of(&domain)
            {
                if tenant != OPERATOR && domain != tenant {
                    office.neighbours.insert(user.clone(), account.clone());
                    continue;
                }
                office.accounts.insert(user.clone(), account.clone());
                if source != replicated::NAME {
                    office.elsewhere.insert(user.clone(), source.clone());
                }
            }
        }
        Ok(office)
    }

    /// Reads the edit of a user.
    fn take(&mut self, Step { address, after, .. }: &Step) -> Result<(), Refusal> {
        if address.kind != Kind::User {
            return Ok(());
        }
        let user = account::address(&address.name, &address.tenant);
        self.accounts.remove(&user);
        let Some(after) = after else { return Ok(()) };
        if self.has_database || self.elsewhere.contains_key(&user) {
            let what = "this user is kept in a file or a database, and is no object";
            return Err(
                Mistake::new(address, "", what, "change it by /v1/users").refusal(Cause::Conflict)
            );
        }
        let mut fields = after.fields.clone();
        office::notes::take_label(address, &mut fields)?;
        fields.insert("name".into(), json!(address.name));
        fields.insert("domain".into(), json!(address.tenant));
        let read = typed::<User>(address, fields)?.account(&self.domains);
        let (_, account) = read.map_err(|it| Mistake::new(address, it.key, it.what, &it.remedy))?;
        self.accounts.insert(user, account);
        Ok(())
    }

    /// Goes through the numbers of all users once, so that no step of a batch has to.
    fn index_numbers(&mut self) {
        for (user, account) in &self.accounts {
            for alias in account.aliases(user).chain([user.clone()]) {
                self.by_alias.entry(alias).or_default().push(user.clone());
            }
            let Address { tenant, name, .. } = Address::of_user(user);
            for number in account.numbers.iter().chain([&name]) {
                for owner in self.resolver.owners_of(number).filter(|it| it.is_in(&tenant)) {
                    let object = (owner.kind, owner.name.clone());
                    self.hidden.entry(object).or_insert_with(|| (number.clone(), user.clone()));
                }
            }
        }
    }

    fn check(&self, step: &Step) -> Result<(), Refusal> {
        let address = &step.address;
        let Some(office) = self.office else {
            // The next customer with this domain would get that user.
            let Some((user, source)) = self.elsewhere.first_key_value() else { return Ok(()) };
            let what = format!("its user {user} is kept in {source}");
            return Err(
                Mistake::new(address, "", what, "remove such users first").refusal(Cause::Conflict)
            );
        };
        let mistake = match (address.kind, &step.after) {
            (Kind::Tenant, _) => self.locked_out(address),
            (Kind::User, _) => self.of_user(office, step),
            (Kind::Switch, Some(_)) => {
                self.lacks_owner(office, address).or_else(|| self.hidden_by(address))
            }
            (Kind::Trunk, Some(_)) => self.within_blocks(office, address),
            (_, Some(_)) => self.hidden_by(address),
            (_, None) => self.forward_to(address),
        };
        mistake.map_or(Ok(()), |mistake| Err(mistake.into()))
    }

    fn lacks_owner(&self, office: &Office<'_>, switch: &Address) -> Option<Mistake> {
        let (name, domain) = office.switches.owner_of(&switch.name)?;
        let user = account::address(name, domain);
        if self.accounts.contains_key(&user) {
            return None;
        }
        let what = format!("{user} is no user of this office");
        Some(Mistake::new(switch, "", what, "write the name of a user behind the dot"))
    }

    fn locked_out(&self, tenant: &Address) -> Option<Mistake> {
        self.accounts.iter().chain(&self.neighbours).find_map(|(user, account)| {
            let row = rows::row(user, account).as_object()?.clone();
            let why = typed::<User>(tenant, row).ok()?.account(&self.domains).err()?.what;
            let what = format!("{user} could no longer log in, because {why}");
            Some(Mistake::new(tenant, "numbers", what, "change that user first"))
        })
    }

    fn of_user(&self, office: &Office<'_>, step: &Step) -> Option<Mistake> {
        let address = &step.address;
        let user = account::address(&address.name, &address.tenant);
        let account = self.accounts.get(&user)?;
        if step.changed_fields().any(|field| field == "forward") {
            for text in &account.forward {
                if let Some(remedy) = destinations::lack(office, &self.resolver, text) {
                    return Some(Mistake::new(
                        address,
                        "forward",
                        format!("no call can be forwarded to `{text}`"),
                        &remedy,
                    ));
                }
            }
        }
        // A user whose numbers are in the way must still be able to get a new password.
        if step.before.is_some()
            && !step.changed_fields().any(|it| it == "numbers" || it == "login")
        {
            return None;
        }
        if let Some(what) = CountryNumbers::of_office(office).hidden_by_user(&user, account) {
            return Some(Mistake::new(address, "numbers", what, emergency::REMEDY));
        }
        let taken = |what| Some(Mistake::new(address, "numbers", what, "give each its own number"));
        for number in account.numbers.iter().chain([&address.name]) {
            if let Some(pbx) = office.pbx_with(number) {
                return taken(format!("{number} is a number of the PBX `{pbx}`"));
            }
            if let Some(Destination::Object(kind, name)) =
                self.resolver.resolve(Destination::Dialled(number), &address.tenant)
            {
                return taken(format!("{number} is the number of the {} `{name}`", kind.word()));
            }
        }
        for alias in account.aliases(&user).chain([user.clone()]) {
            if let Some(other) = self.by_alias[&alias].iter().find(|other| **other != user) {
                return taken(format!("{alias} belongs to {other}"));
            }
        }
        None
    }

    /// A PBX would take the calls of a user whose number is in its blocks.
    fn within_blocks(&self, office: &Office<'_>, trunk: &Address) -> Option<Mistake> {
        self.accounts.iter().find_map(|(user, account)| {
            let name = Address::of_user(user).name;
            let mut numbers = account.numbers.iter().chain([&name]);
            let number = numbers.find(|it| office.pbx_with(it) == Some(trunk.name.as_str()))?;
            let remedy = node_config::sections::trunk::pbx::ONE_OWNER;
            Some(Mistake::new(trunk, "blocks", format!("{number} belongs to {user}"), remedy))
        })
    }

    /// An object would take the calls of a user who has its number.
    fn hidden_by(&self, object: &Address) -> Option<Mistake> {
        let (number, user) = self.hidden.get(&(object.kind, object.name.clone()))?;
        let what = format!("{number} belongs to {user}");
        Some(Mistake::new(object, "number", what, "give each its own number"))
    }

    fn forward_to(&self, removed: &Address) -> Option<Mistake> {
        let is_it = |text: &String| match Destination::parse(text) {
            Some(Destination::Object(kind, name)) => kind == removed.kind && name == removed.name,
            Some(Destination::Dialled(number)) => {
                matches!(removed.kind, Kind::Number | Kind::Queue | Kind::Room)
                    && number == removed.name
            }
            Some(Destination::Trunk { name, .. }) => {
                removed.kind == Kind::Trunk && name == removed.name
            }
            Some(
                Destination::Address(_) | Destination::Mailbox(_) | Destination::Application { .. },
            )
            | None => false,
        };
        let (user, _) =
            self.accounts.iter().find(|(_, account)| account.forward.iter().any(is_it))?;
        let remedy = "change that first, or in the same batch";
        Some(Mistake::new(
            &Address::of_user(user),
            "forward",
            format!("it leads to {removed}"),
            remedy,
        ))
    }
}

/// Why the objects of its office forbid a user who comes by `/v1/users` or `rehome users`. Only
/// what is new about the user is judged.
pub(super) fn objection(
    catalog: &Catalog,
    user: &str,
    old: Option<&Account>,
    new: &Account,
) -> Option<String> {
    let Address { tenant: domain, name, .. } = Address::of_user(user);
    let tenant = if catalog.is_own(&domain) { OPERATOR } else { &domain };
    let stored = catalog.office(tenant);
    let mut forwards: Vec<_> = new.forward.iter().collect();
    let mut numbers: Vec<_> = new.numbers.iter().collect();
    forwards.retain(|text| {
        !matches!(
            Destination::parse(text),
            None | Some(Destination::Dialled(_) | Destination::Address(_))
        )
    });
    if let Some(old) = old {
        forwards.retain(|text| !old.forward.contains(text));
        numbers.retain(|number| !old.numbers.contains(number));
    } else {
        numbers.push(&name);
    }
    let has_owners =
        !stored.objects.is_empty() || catalog.file().trunk.iter().any(|it| it.is_pbx());
    if forwards.is_empty() && (numbers.is_empty() || !has_owners) {
        return None;
    }
    let office = catalog.built(tenant).office?;
    let resolver = destinations::resolver(&office);
    for number in numbers {
        if let Some(pbx) = office.pbx_with(number) {
            return Some(format!("{number} is a number of the PBX `{pbx}`: choose another"));
        }
        if let Some(Destination::Object(kind, name)) =
            resolver.resolve(Destination::Dialled(number), &domain)
            && stored.get(kind, name).is_some()
        {
            let owner = Address::new(tenant, kind, name);
            return Some(format!("{number} belongs to {owner}: give each its own number"));
        }
    }
    forwards.into_iter().find_map(|text| {
        let remedy = destinations::lack(&office, &resolver, text)?;
        Some(format!("no call can be forwarded to `{text}`: {remedy}"))
    })
}
