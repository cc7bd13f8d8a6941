//! Finds the destinations that lead to a user, and warns of those whose user is not there. These
//! are not refused, because the user may come later, and from a source that Rehome does not write.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use admin_api::UserReference;
use node_config::Config;
use node_config::sections::destinations;
use node_config::sections::users::account;
use office::destination::Destination;
use office::typing;
use office::{Address, Kind, Mistake, OPERATOR, Object, Office, Step};
use telephone::Number;

use super::Manager;
use super::aftermath::office_of;
use super::judging::{extensions_of, lost_extensions};
use super::leaving::Leaving;
use super::lookup::Lookup;
use super::replicated::Wanted;

/// The warnings of `/v1/users` have to fit into a header.
const WARNINGS_MAX: usize = 10;

/// A destination, and the field that has it.
#[derive(Clone)]
pub(super) struct Mention {
    object: Address,
    field: String,
    text: String,
}

/// The destinations in a configuration file, each with its office and its key. With a tenant, those
/// of other tenants are left out.
pub(super) fn mentions_of_file(config: &Config, tenant: Option<&str>) -> Vec<Mention> {
    let mut offices = vec![config.office()];
    for section in &config.tenant {
        if tenant.is_none_or(|tenant| tenant.eq_ignore_ascii_case(&section.domain)) {
            offices.push(config.office_of(section.clone()));
        }
    }
    let mut all = Vec::new();
    for office in &offices {
        let name = office.tenant_domain().unwrap_or(OPERATOR).to_ascii_lowercase();
        for (field, text) in destinations::naming_users(office) {
            let object = Address::new(&name, Kind::Tenant, "");
            all.push(Mention { object, field, text: text.clone() });
        }
    }
    all
}

fn mentions(address: &Address, object: &Object) -> Vec<Mention> {
    let mention = |field: &str, text: &str| Mention {
        object: address.clone(),
        field: field.into(),
        text: text.into(),
    };
    let all = typing::destinations(address.kind, &object.fields);
    all.iter().map(|(field, text)| mention(field, text)).collect()
}

impl Mention {
    /// The user in `user:NAME` or `voicemail:NAME`.
    fn user(&self) -> Option<&str> {
        match Destination::parse(&self.text)? {
            Destination::Object(Kind::User, name) | Destination::Mailbox(name) => Some(name),
            _ => None,
        }
    }
}

/// The destinations of a step that name a user, and that its object did not have. A plain `11` is
/// among them if it takes the place of `user:11`, as after an undo.
fn new_mentions(Step { address, before, after }: &Step) -> Vec<Mention> {
    let old = before.iter().flat_map(|object| mentions(address, object));
    let old: BTreeSet<_> = old.map(|mention| mention.text).collect();
    let new = after.iter().flat_map(|object| mentions(address, object));
    let names_user =
        |it: &Mention| it.user().is_some() || old.contains(&format!("user:{}", it.text));
    new.filter(|mention| names_user(mention) && !old.contains(&mention.text)).collect()
}

/// Whether a step can lead to a warning.
pub(crate) fn concerns(step: &Step) -> bool {
    !lost_extensions(step).is_empty() || !new_mentions(step).is_empty()
}

/// The warnings for some steps, which may have been stored already.
pub(super) fn warnings(users: &mut Manager, steps: &[Step], leaving: &Leaving) -> Vec<Mistake> {
    let mut by_office: BTreeMap<&str, Vec<&Step>> = BTreeMap::new();
    for step in steps {
        by_office.entry(office_of(&users.domains, &step.address.tenant)).or_default().push(step);
    }
    let mut warnings = Vec::new();
    for (office, steps) in by_office {
        if steps.iter().any(|step| concerns(step)) {
            // Users who cannot be read have their own alarm.
            warnings.extend(of_office(users, office, &steps, leaving).unwrap_or_default());
        }
    }
    warnings.truncate(WARNINGS_MAX);
    warnings
}

/// All that leads to a user whom a step removes.
pub(super) fn references(
    users: &mut Manager,
    removal: &Step,
) -> Result<Vec<UserReference>, String> {
    let office = office_of(&users.domains, &removal.address.tenant);
    let mut references = Vec::new();
    for Mention { object, field, text } in mentions_of_lost(users, office, &[removal])? {
        references.push(UserReference { path: object.to_string(), field, destination: text });
    }
    Ok(references)
}

/// The destinations of an office that name an extension which these steps take from a user.
fn mentions_of_lost(
    users: &mut Manager,
    office: &str,
    steps: &[&Step],
) -> Result<Vec<Mention>, String> {
    let mut lost = BTreeSet::new();
    for step in steps {
        for extension in lost_extensions(step) {
            lost.insert(account::number_key(extension, &step.address.tenant));
        }
    }
    if lost.is_empty() {
        return Ok(Vec::new());
    }
    let mut all = Vec::new();
    for (address, object) in &objects_with_destinations(users, office, steps)? {
        all.extend(mentions(address, object));
    }
    all.extend(users.mentions_of_file.iter().filter(|it| it.object.tenant == office).cloned());
    all.retain(|mention| is_among(users, &lost, mention));
    Ok(all)
}

fn of_office(
    users: &mut Manager,
    office: &str,
    steps: &[&Step],
    leaving: &Leaving,
) -> Result<Vec<Mistake>, String> {
    let mut suspects: Vec<_> = steps.iter().flat_map(|step| new_mentions(step)).collect();
    if steps.iter().all(|step| lost_extensions(step).is_empty()) {
        drop_found_users(users, steps, &mut suspects);
    }
    suspects.extend(mentions_of_lost(users, office, steps)?);
    for mention in &mut suspects {
        if let Some(typed) = leaving.meaning(&mention.object, &mention.text) {
            mention.text.clone_from(typed);
        }
    }
    // Most changes end here, without a look at each user.
    if suspects.is_empty() {
        return Ok(Vec::new());
    }
    let present = keys_of_all_users(users, office, steps)?;
    let mut warnings = Vec::new();
    for mention in suspects.iter().filter(|mention| !is_among(users, &present, mention)) {
        let mut what = format!("`{}` leads to no user", mention.text);
        if mention.user().is_none() {
            let domain = own_domain(users, mention);
            // A group or a queue never dials an emergency number.
            let is_member = typing::MEMBERS.iter().any(|field| mention.field.ends_with(field));
            if !users.emergency_names.is_emergency(&mention.text, domain) {
                what += ", so its calls go to the routes";
            } else if !is_member {
                what += ", so it now means the emergency service";
            }
        }
        warnings.push(Mistake::new(
            &mention.object,
            &mention.field,
            what,
            "add one, or change this",
        ));
    }
    Ok(warnings)
}

/// Drops the destinations whose user a search finds, which is cheaper than reading all users.
fn drop_found_users(users: &mut Manager, steps: &[&Step], suspects: &mut Vec<Mention>) {
    let first_domain = users.domains.first().cloned().unwrap_or_default();
    let mut lookup = Lookup::new(users);
    for step in steps {
        lookup.add_steps(std::slice::from_ref(step));
    }
    suspects.retain(|mention| {
        let tenant = &mention.object.tenant;
        let domain = if tenant == OPERATOR { &first_domain } else { tenant };
        let Some(name) = mention.user() else { return true };
        !lookup.has_extension(name, &domain.to_ascii_lowercase())
    });
}

fn domains_of(users: &Manager, office: &str) -> Vec<String> {
    if office != OPERATOR {
        return vec![office.to_ascii_lowercase()];
    }
    users.domains.own.iter().map(|domain| domain.to_ascii_lowercase()).collect()
}

/// All that the users of an office are found by after the steps.
fn keys_of_all_users(
    users: &mut Manager,
    office: &str,
    steps: &[&Step],
) -> Result<BTreeSet<String>, String> {
    let changed: BTreeMap<_, _> = steps.iter().map(|step| (&step.address, &step.after)).collect();
    let mut keys = BTreeSet::new();
    for domain in domains_of(users, office) {
        for (user, account, _) in users.list_of(&domain)?.accounts_of(&domain) {
            let address = Address::of_user(user);
            if changed.contains_key(&address) {
                continue;
            }
            let names = account.numbers.iter().chain(&account.login).chain([&address.name]);
            keys.extend(names.map(|name| account::number_key(name, &domain)));
        }
    }
    for (address, after) in changed {
        keys.extend(keys_of(address, after.as_ref()));
    }
    Ok(keys)
}

/// The objects of an office after the steps. Users who forward no calls may be missing.
fn objects_with_destinations(
    users: &mut Manager,
    office: &str,
    steps: &[&Step],
) -> Result<BTreeMap<Address, Object>, String> {
    let mut objects = BTreeMap::new();
    for domain in domains_of(users, office) {
        for (user, account, _) in users.read(Wanted::Forwarding(&domain))?.accounts_of(&domain) {
            if !account.forward.is_empty() {
                objects.insert(Address::of_user(user), super::rows::object(account));
            }
        }
    }
    if let Some(store) = &users.replicated {
        for ((kind, name), object) in store.read(|log| Office::read(log, office))?.objects {
            objects.insert(Address::new(office, kind, &name), Arc::unwrap_or_clone(object));
        }
    }
    for step in steps {
        match &step.after {
            Some(object) => objects.insert(step.address.clone(), object.clone()),
            None => objects.remove(&step.address),
        };
    }
    Ok(objects)
}

/// All that an object is found by, if it is a user.
fn keys_of(address: &Address, user: Option<&Object>) -> Vec<String> {
    if address.kind != Kind::User {
        return Vec::new();
    }
    extensions_of(address, user).iter().map(|it| account::number_key(it, &address.tenant)).collect()
}

/// Whether the user of a destination is found by one of these keys.
fn is_among(users: &Manager, keys: &BTreeSet<String>, mention: &Mention) -> bool {
    keys_named(users, mention).iter().any(|key| keys.contains(key))
}

fn own_domain<'a>(users: &'a Manager, mention: &'a Mention) -> &'a str {
    match users.domains.first() {
        Some(first) if mention.object.tenant == OPERATOR => first,
        Some(_) | None => &mention.object.tenant,
    }
}

/// The keys under which a call would look for the user of a destination.
fn keys_named(users: &Manager, mention: &Mention) -> Vec<String> {
    let own_domain = own_domain(users, mention);
    let named = mention.user().unwrap_or(&mention.text);
    let (name, domain) = named.split_once('@').unwrap_or((named, own_domain));
    let mut keys = vec![account::number_key(name, domain)];
    if let Some(number) = Number::dialled(name, users.domains.plan(domain)) {
        keys.push(account::number_key(&number.canonical(), domain));
    }
    keys
}
