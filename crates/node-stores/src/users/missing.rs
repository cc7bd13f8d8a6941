//! Warns of destinations that name a user who is not there. They are not refused, because the user
//! may come later, and from a source that Rehome does not write.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use node_config::sections::users::account;
use office::destination::{self, Destination};
use office::{Address, Kind, Mistake, OPERATOR, Object, Office, Step};
use telephone::Number;

use super::Manager;
use super::aftermath::office_of;
use super::judging::{extensions_of, listed};

/// The warnings of `/v1/users` have to fit into a header.
const WARNINGS_MAX: usize = 10;

/// A destination, and the field that has it.
struct Mention {
    object: Address,
    field: &'static str,
    text: String,
}

fn mentions(address: &Address, object: &Object) -> Vec<Mention> {
    let mention = |field, text: &str| Mention { object: address.clone(), field, text: text.into() };
    if address.kind == Kind::User {
        return listed(object, "forward").map(|text| mention("forward", text)).collect();
    }
    destination::all_in(&object.fields).iter().map(|(field, text)| mention(field, text)).collect()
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

fn removes_user(step: &Step) -> bool {
    step.address.kind == Kind::User && step.after.is_none()
}

/// The destinations of a step that name a user, and that its object did not have.
fn new_mentions(Step { address, before, after }: &Step) -> Vec<Mention> {
    let old = before.iter().flat_map(|object| mentions(address, object));
    let old: BTreeSet<_> = old.map(|mention| mention.text).collect();
    let new = after.iter().flat_map(|object| mentions(address, object));
    new.filter(|mention| mention.user().is_some() && !old.contains(&mention.text)).collect()
}

/// Whether a step can lead to a warning.
pub(crate) fn concerns(step: &Step) -> bool {
    removes_user(step) || !new_mentions(step).is_empty()
}

/// The warnings for some steps, which may have been stored already.
pub(crate) fn warnings(users: &mut Manager, steps: &[Step]) -> Vec<Mistake> {
    let mut by_office: BTreeMap<&str, Vec<&Step>> = BTreeMap::new();
    for step in steps {
        by_office.entry(office_of(&users.domains, &step.address.tenant)).or_default().push(step);
    }
    let mut warnings = Vec::new();
    for (office, steps) in by_office {
        if steps.iter().any(|step| concerns(step)) {
            // Users who cannot be read have their own alarm.
            warnings.extend(of_office(users, office, &steps).unwrap_or_default());
        }
    }
    warnings.truncate(WARNINGS_MAX);
    warnings
}

fn of_office(users: &mut Manager, office: &str, steps: &[&Step]) -> Result<Vec<Mistake>, String> {
    let objects = objects_after(users, office, steps)?;
    let present: BTreeSet<_> = objects.iter().flat_map(|(at, it)| keys_of(at, Some(it))).collect();
    let is_among = |keys: &BTreeSet<String>, mention: &Mention| {
        keys_named(users, mention).iter().any(|key| keys.contains(key))
    };
    let mut suspects: Vec<_> = steps.iter().flat_map(|step| new_mentions(step)).collect();
    let removals = steps.iter().filter(|step| removes_user(step));
    let gone = removals.flat_map(|step| keys_of(&step.address, step.before.as_ref())).collect();
    for (address, object) in &objects {
        suspects.extend(mentions(address, object).into_iter().filter(|it| is_among(&gone, it)));
    }
    let mut warnings = Vec::new();
    for mention in suspects.iter().filter(|mention| !is_among(&present, mention)) {
        let what = format!("`{}` leads to no user", mention.text);
        warnings.push(Mistake::new(
            &mention.object,
            mention.field,
            what,
            "add one, or change this",
        ));
    }
    Ok(warnings)
}

/// The users of an office after the steps. After a removal, its other objects are needed too.
fn objects_after(
    users: &mut Manager,
    office: &str,
    steps: &[&Step],
) -> Result<BTreeMap<Address, Object>, String> {
    let mut objects = BTreeMap::new();
    let domains = if office == OPERATOR { users.domains.own.clone() } else { vec![office.into()] };
    for domain in domains.iter().map(|domain| domain.to_ascii_lowercase()) {
        for (user, account, _) in users.list_of(&domain)?.accounts_of(&domain) {
            objects.insert(Address::of_user(user), super::rows::object(account));
        }
    }
    if let Some(store) = &users.replicated
        && steps.iter().any(|step| removes_user(step))
    {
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

/// The keys under which a call would look for the user of a destination.
fn keys_named(users: &Manager, mention: &Mention) -> Vec<String> {
    let own_domain = match users.domains.first() {
        Some(first) if mention.object.tenant == OPERATOR => first,
        Some(_) | None => &mention.object.tenant,
    };
    let named = mention.user().unwrap_or(&mention.text);
    let (name, domain) = named.split_once('@').unwrap_or((named, own_domain));
    let mut keys = vec![account::number_key(name, domain)];
    if let Some(number) = Number::dialled(name, users.domains.plan(domain)) {
        keys.push(account::number_key(&number.canonical(), domain));
    }
    keys
}
