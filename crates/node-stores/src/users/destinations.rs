//! Types and checks the destinations that a change writes, whichever way that change comes.

use std::collections::{BTreeMap, BTreeSet};

use applications::ring;
use node_config::offices::Catalog;
use node_config::sections::destinations::reach::Reach;
use node_config::sections::users::account::Account;
use office::destination::tidy_target;
use office::switch::Position;
use office::typing::{self, FORWARD, MEMBERS, Meanings};
use office::{Address, Fields, Kind, Mistake, Object, Step};
use serde_json::json;

use super::aftermath::office_of;
use super::change::Change;
use super::judging::listed;
use super::lookup::Lookup;

/// The result of typing and checking the destinations of one edited object.
#[derive(Default)]
pub(crate) struct Outcome {
    pub(crate) meanings: Meanings,
    /// The first new destination that no call could reach.
    pub(crate) mistake: Option<Mistake>,
}

/// The destinations that a step adds, or puts to use by turning a forward on.
fn new_destinations(step: &Step) -> Vec<(&'static str, &String)> {
    let Some(after) = &step.after else { return Vec::new() };
    let kind = step.address.kind;
    let mut all = typing::destinations(kind, &after.fields);
    if let Some(before) = &step.before {
        let is_turned_on =
            kind == Kind::Switch && Position::of(after).on && !Position::of(before).on;
        if !is_turned_on {
            let known = BTreeSet::from_iter(typing::destinations(kind, &before.fields));
            all.retain(|destination| !known.contains(destination));
        }
    }
    all
}

/// Whether [`judge`] has anything to do for a step. Most changes are spared its look-ups.
pub(crate) fn concern(step: &Step) -> bool {
    let Some(after) = &step.after else { return false };
    let kind = step.address.kind;
    // A lock or a suspension must change nothing else, so that nothing else can hold it up.
    if matches!(kind, Kind::User | Kind::Switch | Kind::Tenant) {
        return !new_destinations(step).is_empty();
    }
    // Every other edit also types the older destinations of its object. So it can win a merge
    // against the removal of a user without making that user's extension plain again.
    let is_plain = |text: &str| !text.contains(':') || text.starts_with("sip:");
    let all = typing::destinations(kind, &after.fields);
    all.iter().any(|(_, text)| is_plain(text.strip_prefix("tel:").unwrap_or(text)))
}

/// Finds out what the plain destinations of a step mean, and whether the new ones can work.
pub(crate) fn judge(reach: &Reach, users: &mut Lookup<'_>, step: &Step) -> Outcome {
    let Some(after) = &step.after else { return Outcome::default() };
    let address = &step.address;
    let domain = typing::domain_of(address, &after.fields, reach.first_domain());
    let meanings = meanings(reach, users, step, &domain);
    let forwarder = forwarder(address, &domain);
    let dial = match &forwarder {
        Some(_) if address.kind == Kind::User => listed(after, "dial").map(Into::into).collect(),
        Some(user) => users.dial_of(&user.name, &domain),
        None => Vec::new(),
    };
    for (field, written) in new_destinations(step) {
        let mut text = meanings.get(written).unwrap_or(written).clone();
        tidy_target(&mut text);
        let is_user = |who: &ring::Address| users.has_extension(&who.name, &who.domain);
        let obstacle = match (&forwarder, typing::plain_name(&text, &domain)) {
            (Some(user), _) => reach.obstacle_to_forward(&text, user, &dial, is_user),
            (None, Some(name)) => {
                reach.obstacle_to_number(&ring::Address { name, domain: domain.clone() }, is_user)
            }
            (None, None) => None,
        };
        let Some(obstacle) = obstacle else { continue };
        let verb = if forwarder.is_some() { "forwarded" } else { "sent" };
        let why = if users.has_failed() { "the users cannot be read now" } else { obstacle.why };
        let what = format!("no call can be {verb} to `{written}`, because {why}");
        let mistake = Mistake::new(address, field, what, obstacle.remedy);
        return Outcome { meanings, mistake: Some(mistake) };
    }
    Outcome { meanings, mistake: None }
}

/// The user whose calls an object forwards.
fn forwarder(address: &Address, domain: &str) -> Option<ring::Address> {
    let name = match address.kind {
        Kind::User => address.name.as_str(),
        Kind::Switch => {
            let (_, user) = office::switch::personal(&address.name)?;
            user.rsplit_once('~').map_or(user, |(name, _)| name)
        }
        _ => return None,
    };
    Some(ring::Address { name: name.into(), domain: domain.into() })
}

fn meanings(reach: &Reach, users: &mut Lookup<'_>, step: &Step, domain: &str) -> Meanings {
    let kind = step.address.kind;
    let destinations = |object: &'_ Option<Object>| -> Vec<(&'static str, String)> {
        let all = object.iter().flat_map(|object| typing::destinations(kind, &object.fields));
        all.map(|(field, text)| (field, text.clone())).collect()
    };
    let earlier: BTreeSet<_> = destinations(&step.before).into_iter().map(|it| it.1).collect();
    let mut meanings = Meanings::new();
    for (field, text) in destinations(&step.after) {
        let Some(name) = typing::plain_name(&text, domain) else { continue };
        let user = typing::typed(Kind::User, &name);
        let meaning = if reach.is_taken(&name, domain) {
            // A public number keeps its meaning by itself, and members have to be people.
            let stays_plain = reach.is_public(&name) || MEMBERS.contains(&field);
            if stays_plain { None } else { reach.object(&name, domain) }
        } else if earlier.contains(&user) {
            // A program that writes the same object again does not know that the user has left.
            Some(user)
        } else if reach.is_public(&name) {
            users.has_name(&name, domain).then_some(user)
        } else {
            users.has_extension(&name, domain).then_some(user)
        };
        if let Some(meaning) = meaning {
            meanings.insert(text, meaning);
        }
    }
    meanings
}

/// Types and checks the forwards of users who come by `/v1/users`, `rehome users` or a sheet.
pub(super) struct Forwards<'a> {
    offices: &'a Catalog,
    users: Lookup<'a>,
    /// Each office is built once, when the first of its users needs it.
    reaches: BTreeMap<String, Option<Reach>>,
}

impl<'a> Forwards<'a> {
    pub(super) fn new(offices: &'a Catalog, users: Lookup<'a>) -> Self {
        Self { offices, users, reaches: BTreeMap::new() }
    }

    /// Writes the typed forwards into a change, and into the account that it comes to.
    pub(super) fn settle(
        &mut self,
        change: &mut Change,
        old: Option<&Account>,
        new: &mut Account,
    ) -> Result<(), String> {
        let has_dial = change.fields.contains_key("dial");
        let dial = if has_dial { &new.dial } else { old.map_or(&new.dial, |old| &old.dial) };
        let with = |forward: &[String]| {
            let fields = [(FORWARD.into(), json!(forward)), ("dial".into(), json!(dial))];
            Object::with(Fields::from_iter(fields))
        };
        let step = Step {
            address: change.object(),
            before: old.map(|old| with(&old.forward)),
            after: Some(with(&new.forward)),
        };
        if !concern(&step) {
            return Ok(());
        }
        let office = office_of(self.users.domains(), &change.domain);
        let reach = self.reaches.entry(office.into()).or_insert_with(|| {
            let built = self.offices.built(office).office?;
            Reach::of(&built)
        });
        let Some(reach) = reach else { return Ok(()) };
        let Outcome { meanings, mistake } = judge(reach, &mut self.users, &step);
        if let Some(Mistake { what, remedy, .. }) = mistake {
            return Err(format!("{what}: {remedy}"));
        }
        let mut typed = with(&new.forward);
        typing::apply(Kind::User, &mut typed.fields, &meanings);
        new.forward = listed(&typed, FORWARD).map(Into::into).collect();
        change.fields.insert(FORWARD.into(), json!(new.forward));
        Ok(())
    }
}
