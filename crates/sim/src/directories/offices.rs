//! Eight clients change objects at three hosts, under cuts, kills and wrong clocks.
//!
//! A client reads an object, and some steps later writes it with its own mark added, at any host
//! and with the ETag that it has read. So the judge needs no versions: a change that was
//! acknowledged has its mark in the object, or is shown as overruled, or its tenant was erased.
//! Whichever change wins, no group has a removed user as a plain member, a user keeps a lock, a
//! limit and a new password, a tenant keeps a limit, and the undo of one removal cancels no other.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::Arc;

use directory::{Entry, Log as _, Message, Pages, Weight};
use office::history::{self, Author};
use office::life::Life;
use office::typing::{self, Meanings};
use office::{
    Address, Base, Claim, Claims, Comeback, Edit, Fields, Kind, Ledger, OPERATOR, Object, Office,
    Order, Proposal, Refusal, Verb, succession,
};
use serde_json::{Value, json};

use super::{Disk, HOSTS};
use crate::rng::Rng;

const CLIENTS: u64 = 8;
const STEPS: usize = 300;
const TENANTS: [&str; 3] = ["a.test", "b.test", "c.test"];
/// This domain passes from one customer to the next by the file.
const FILED: &str = "filed.test";
/// This tenant gets limits, and is never erased.
const CAPPED: &str = "capped.test";
/// The domain of the operator's users.
const OWN: &str = "own.test";
/// The users whose passwords are stolen.
const ROBBED: [&str; 4] = ["41", "42", "43", LEAVER];
/// This one of them is removed for good.
const LEAVER: &str = "44";
const STOLEN: &str = "stolen";
const BLOCKS: [&str; 4] = ["+491", "+4911", "+4912", "+492"];
const MEMBERS: [&str; 6] = ["31", "32", "33", "34", "35", "36"];

/// A bug that the judge must find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// ETags are not compared.
    NoEtags,
    /// Each page of a conversation is stored by itself.
    SplitBatches,
    /// What arrives for an erased tenant stays.
    NoSweep,
    /// A host knows only the claims that were made there.
    LocalClaims,
    /// An edit stores its destinations as they are written.
    PlainDestinations,
}

impl Disk {
    fn present(&self, is_wanted: impl Fn(&str) -> bool) -> Vec<Entry> {
        let all = self.entries.values().filter(|it| it.value.is_some() && is_wanted(&it.key));
        let mut found: Vec<_> = all.cloned().collect();
        found.sort();
        found
    }
}

impl Ledger for Disk {
    fn under(&self, prefix: &str) -> Result<Vec<Entry>, Infallible> {
        Ok(self.present(|key| key.starts_with(prefix)))
    }

    fn users_of(&self, domain: &str) -> Result<Vec<Entry>, Infallible> {
        Ok(self.present(|key| key.starts_with(office::USER) && key.ends_with(domain)))
    }

    fn count_tombstones(&self, prefix: &str, domain: &str) -> Result<usize, Infallible> {
        let is_user = |key: &str| key.starts_with(office::USER) && key.ends_with(domain);
        let tombstones = self.entries.values().filter(|entry| entry.value.is_none());
        Ok(tombstones.filter(|it| it.key.starts_with(prefix) || is_user(&it.key)).count())
    }

    fn forget_under(&mut self, prefix: &str, kept: usize) -> Result<usize, Infallible> {
        let all = self.entries.iter().filter(|(_, entry)| entry.key.starts_with(prefix));
        let positions: BTreeMap<_, _> = all.map(|(at, entry)| (entry.key.clone(), *at)).collect();
        for position in positions.values().rev().skip(kept) {
            self.entries.remove(position);
        }
        Ok(positions.len().saturating_sub(kept))
    }

    fn forget_oldest(&mut self, prefix: &str, bytes_max: usize) -> Result<usize, Infallible> {
        let mut all = self.under(prefix)?;
        all.sort_by_key(|entry| entry.time_ms);
        let mut bytes = 0;
        let mut oldest = BTreeSet::new();
        for entry in all.into_iter().rev() {
            bytes += entry.value.map_or(0, |value| value.len());
            if bytes > bytes_max {
                oldest.insert(entry.key);
            }
        }
        self.entries.retain(|_, entry| !oldest.contains(&entry.key));
        Ok(oldest.len())
    }

    fn forget_users(&mut self, domain: &str, generation: u64) -> Result<usize, Infallible> {
        let is_user = |key: &str| key.starts_with(office::USER) && key.ends_with(domain);
        let before = self.entries.len();
        self.entries.retain(|_, entry| !is_user(&entry.key) || entry.generation >= generation);
        Ok(before - self.entries.len())
    }
}

/// This judge takes any fields, since their meaning is tested with the real checks. It gives the
/// members of the group these meanings.
#[derive(Default)]
pub(crate) struct Lenient(Meanings);

impl office::Judge for Lenient {
    fn inherited(&self, _: &Address) -> Result<Option<Fields>, Refusal> {
        Ok(None)
    }

    fn complete(&self, _: &Address, _: Option<&Fields>, _: &mut Fields) -> Result<(), Refusal> {
        Ok(())
    }

    fn meanings(&mut self, _: &Proposal) -> BTreeMap<Address, Meanings> {
        BTreeMap::from([(group(), self.0.clone())])
    }

    fn check(&mut self, _: &Proposal) -> Result<(), Refusal> {
        Ok(())
    }
}

#[derive(Default)]
struct Host {
    disk: Disk,
    clock_ahead_ms: u64,
    claims: Claims,
    /// The offices as the news up to `position` have told them.
    offices: BTreeMap<String, Arc<Office>>,
    position: u64,
}

impl Host {
    fn follow(&mut self, takes_claims: bool) {
        let Ok(office::News { offices, position, .. }) =
            office::News::about(&self.disk, self.position, &self.offices, |_| true);
        self.position = position;
        for office in offices {
            if takes_claims {
                self.claims.set(&office.tenant, office.claims());
            }
            self.offices.insert(office.tenant.clone(), Arc::new(office));
        }
    }

    fn read(&self, address: &Address) -> Option<Object> {
        let Ok(object) = Object::read(&self.disk, address);
        object
    }

    fn plain_members(&self) -> BTreeSet<String> {
        let fields = self.read(&group()).map(|group| group.fields).unwrap_or_default();
        let members = typing::destinations(Kind::Group, &fields).into_iter();
        members.filter_map(|(_, text)| typing::plain_name(text, OWN)).collect()
    }

    /// The typed forms of the members whose users still exist here.
    fn meanings(&self) -> Meanings {
        let mut meanings = Meanings::new();
        for name in MEMBERS {
            let Ok(tombstone) = self.disk.get(&member_key(name));
            if tombstone.is_none() {
                meanings.insert(name.into(), typing::typed(Kind::User, name));
            }
        }
        meanings
    }

    fn life(&self, tenant: &str) -> u32 {
        let Ok(life) = Life::read(&self.disk, tenant);
        life.number
    }

    /// The tenants that this host gives a number to.
    fn owners(&self, number: &str) -> Vec<&'static str> {
        let owns = |tenant: &&str| {
            let Ok(office) = Office::read(&self.disk, tenant);
            let mut claims =
                BLOCKS.into_iter().filter(|it| number.starts_with(it)).map(Claim::numbers);
            claims.any(|it| {
                office.claims().contains_key(&it) && self.claims.earlier(&it, tenant).is_none()
            })
        };
        TENANTS.into_iter().filter(owns).collect()
    }
}

/// One end of a conversation.
#[derive(Default)]
struct End {
    heard: Option<Message>,
    pages: Pages,
}

/// A change that was acknowledged.
struct Made {
    address: Address,
    life: u32,
    mark: u64,
}

#[derive(Default)]
struct World {
    bug: Option<Bug>,
    now_ms: u64,
    hosts: [Host; HOSTS],
    /// By the host that has the end, and the other one.
    ends: BTreeMap<(usize, usize), End>,
    cut_off: Option<usize>,
    /// What each client has read, and is about to write.
    reading: BTreeMap<u64, (Address, Option<Object>)>,
    made: Vec<Made>,
    /// The members of the group whose users were removed.
    removed: BTreeSet<String>,
    /// The fields that were set to protect each user, by the user's name.
    safeguards: BTreeSet<(&'static str, &'static str)>,
    /// The limits that were set for [`CAPPED`].
    caps: BTreeSet<&'static str>,
    has_left: bool,
}

fn group() -> Address {
    Address::new(OPERATOR, Kind::Group, "all")
}

fn capped() -> Address {
    Address::new(CAPPED, Kind::Tenant, "")
}

fn member_key(name: &str) -> String {
    format!("{}{name}@{OWN}", office::USER)
}

fn marks(fields: Option<&Fields>) -> Vec<Value> {
    fields.and_then(|it| it.get("marks")?.as_array().cloned()).unwrap_or_default()
}

fn put(address: Address, fields: &Value, base: Base) -> Edit {
    Edit { address, verb: Verb::Put(fields.as_object().cloned().unwrap_or_default()), base }
}

/// Plays one seed.
///
/// # Errors
/// With the first thing that is wrong.
pub fn run(seed: u64, bug: Option<Bug>) -> Result<(), String> {
    let mut rng = Rng::new(seed);
    let mut world = World { bug, ..World::default() };
    for host in &mut world.hosts {
        host.disk.id = rng.next();
        host.clock_ahead_ms = rng.below(100_000);
    }
    for name in ROBBED {
        let user = Address::new(OWN, Kind::User, name);
        world.order(0, vec![put(user, &json!({ "md5": STOLEN }), Base::Absent)]);
    }
    world.order(0, vec![put(capped(), &json!({}), Base::Absent)]);
    // All hosts begin with a group whose members are plain, as release 0.5 has stored them.
    let plain = Object::with(Fields::from_iter([("members".into(), json!(MEMBERS[..3]))]));
    let Ok(_) =
        history::write(&mut world.hosts[0].disk, &Author::default(), &group(), Some(&plain));
    world.hosts[0].follow(true);
    world.converse(0, 1, 20)?;
    world.converse(1, 2, 20)?;
    for _ in 0..STEPS {
        world.step(&mut rng)?;
    }
    for _ in 0..STEPS {
        if world.hosts.iter().all(|host| host.disk.all() == world.hosts[0].disk.all()) {
            return world.judge();
        }
        world.converse(0, 1, 20)?;
        world.converse(1, 2, 20)?;
    }
    Err("the hosts do not come to agree".into())
}

impl World {
    fn step(&mut self, rng: &mut Rng) -> Result<(), String> {
        self.now_ms += 1 + rng.below(1_000);
        let here = rng.pick(&[0_usize, 1, 2]);
        let there = (here + rng.pick(&[1_usize, 2])) % HOSTS;
        let tenant = rng.pick(&TENANTS);
        match rng.below(100) {
            0..2 => {
                self.ends.retain(|(one, other), _| *one != here && *other != here);
                self.hosts[here].claims = Claims::default();
                self.hosts[here].offices.clear();
                self.hosts[here].position = 0;
                self.hosts[here].follow(true);
            }
            2..4 => self.cut_off = Some(here),
            4..7 => self.cut_off = None,
            7 => {
                let address = Address::new(tenant, Kind::Tenant, "");
                self.order(here, vec![Edit { address, verb: Verb::Delete, base: Base::Any }]);
            }
            8..11 => {
                let name = self.now_ms.to_string();
                let half =
                    |kind| put(Address::new(OPERATOR, kind, &name), &json!({}), Base::Absent);
                self.order(here, vec![half(Kind::Room), half(Kind::Route)]);
            }
            11..53 => self.act(rng, here, tenant),
            53..56 => self.cap_tenant(rng, here),
            56..59 => self.remove_user(rng, here),
            59..65 => self.protect_user(rng, here),
            65 => self.replace_customer(here),
            66..69 => {
                let user = Address::new(FILED, Kind::User, rng.pick(&["21", "22"]));
                let fields = json!({ "life": self.hosts[here].life(FILED) });
                self.order(here, vec![put(user, &fields, Base::Any)]);
            }
            69..71 => self.edit_group(rng, here),
            71 => self.remove_member(rng, here),
            _ if self.cut_off == Some(here) || self.cut_off == Some(there) => {}
            _ => self.converse(here.min(there), here.max(there), 1 + rng.below(12))?,
        }
        Ok(())
    }

    fn replace_customer(&mut self, here: usize) {
        let host = &mut self.hosts[here];
        let now_ms = self.now_ms + host.clock_ahead_ms;
        let with_token = |token: &str| Fields::from_iter([("token_sha256".into(), token.into())]);
        let Ok(()) = succession::leave(&mut host.disk, now_ms, FILED, &with_token("last"));
        let Ok(()) = succession::arrive(&mut host.disk, now_ms, FILED, &with_token("next"));
    }

    /// Adds a member to the group or drops one. It is added only where its user seems to exist.
    fn edit_group(&mut self, rng: &mut Rng, here: usize) {
        let host = &self.hosts[here];
        let fields = host.read(&group()).map(|group| group.fields).unwrap_or_default();
        let mut listed =
            fields.get("members").and_then(Value::as_array).cloned().unwrap_or_default();
        let name = rng.pick(&MEMBERS);
        let count = listed.len();
        listed.retain(|member| member != name && *member != typing::typed(Kind::User, name));
        if listed.len() == count && host.meanings().contains_key(name) {
            listed.push(name.into());
        }
        let fields = json!({ "members": listed, "edited_ms": self.now_ms });
        self.order(here, vec![put(group(), &fields, Base::Any)]);
    }

    fn remove_member(&mut self, rng: &mut Rng, here: usize) {
        let host = &mut self.hosts[here];
        let author = Author { by: String::new(), at_ms: self.now_ms + host.clock_ahead_ms };
        let name = rng.pick(&MEMBERS);
        if host.plain_members().contains(name) {
            let meanings = host.meanings();
            let Ok(()) = typing::store(&mut host.disk, &author, &group(), &meanings);
        }
        let Ok(()) =
            directory::write(&mut host.disk, author.at_ms, &member_key(name), None, Weight::Plain);
        host.follow(true);
        self.removed.insert(name.to_owned());
    }

    /// Sets a user's lock, limit or password, or makes an edit that must undo none of them.
    fn protect_user(&mut self, rng: &mut Rng, here: usize) {
        let name = rng.pick(&ROBBED);
        let user = Address::new(OWN, Kind::User, name);
        let Some(Object { mut fields, .. }) = self.hosts[here].read(&user) else { return };
        let field = rng.pick(&["locked", "calls_max", "md5", "edited_ms"]);
        let value = if field == "locked" { json!(true) } else { json!(self.now_ms) };
        fields.insert(field.into(), value.clone());
        let mut edit = put(user, &fields.into(), Base::Any);
        // This patch also restates the lock of a user who has one.
        if field == "locked" {
            edit.verb = Verb::Patch(Fields::from_iter([(field.into(), value)]));
        }
        if self.order(here, vec![edit]) && field != "edited_ms" {
            self.safeguards.insert((name, field));
        }
    }

    /// Sets a tenant's limit, or makes an edit that must undo none.
    fn cap_tenant(&mut self, rng: &mut Rng, here: usize) {
        let Some(Object { mut fields, .. }) = self.hosts[here].read(&capped()) else { return };
        let field = rng.pick(&["calls_max", "outside_minutes_per_day", "edited_ms"]);
        fields.insert(field.into(), self.now_ms.into());
        let edit = put(capped(), &fields.into(), Base::Any);
        if self.order(here, vec![edit]) && field != "edited_ms" {
            self.caps.insert(field);
        }
    }

    /// Removes a user, and mostly undoes that at once.
    fn remove_user(&mut self, rng: &mut Rng, here: usize) {
        let name = rng.pick(&ROBBED);
        let address = Address::new(OWN, Kind::User, name);
        let Some(object) = self.hosts[here].read(&address) else { return };
        let removal = Edit { address: address.clone(), verb: Verb::Delete, base: Base::Any };
        self.order(here, vec![removal]);
        if name == LEAVER && rng.below(2) == 0 {
            self.has_left = true;
            return;
        }
        let verb = Verb::Return(Comeback { object, owns_since_ms: Some(0) });
        self.order(here, vec![Edit { address, verb, base: Base::Absent }]);
    }

    /// One client reads, or writes what it has read.
    fn act(&mut self, rng: &mut Rng, here: usize, tenant: &str) {
        let client = rng.below(CLIENTS);
        let Some((address, seen)) = self.reading.remove(&client) else {
            let (kind, name) = rng.pick(&[
                (Kind::Tenant, ""),
                (Kind::Menu, "main"),
                (Kind::User, "11"),
                (Kind::User, "12"),
            ]);
            let address = Address::new(tenant, kind, name);
            let seen = self.hosts[here].read(&address);
            self.reading.insert(client, (address, seen));
            return;
        };
        let mut marks = marks(seen.as_ref().map(|object| &object.fields));
        marks.push(self.now_ms.into());
        let fields = json!({ "marks": marks, "numbers": [rng.pick(&BLOCKS)], "suspended": true });
        let base = match seen {
            _ if self.bug == Some(Bug::NoEtags) => Base::Any,
            Some(object) => Base::Version(object.version),
            None => Base::Absent,
        };
        if self.order(here, vec![put(address.clone(), &fields, base)]) {
            let life = self.hosts[here].life(&address.tenant);
            self.made.push(Made { address, life, mark: self.now_ms });
        }
    }

    /// Says whether the order was acknowledged.
    fn order(&mut self, here: usize, edits: Vec<Edit>) -> bool {
        let host = &mut self.hosts[here];
        let author = Author { by: String::new(), at_ms: self.now_ms + host.clock_ahead_ms };
        let order = Order { edits, author, ..Order::default() };
        let is_typed = self.bug != Some(Bug::PlainDestinations);
        let mut judge = Lenient(if is_typed { host.meanings() } else { Meanings::new() });
        let Ok(outcome) = office::change(&mut host.disk, &host.claims, &mut judge, &order);
        host.follow(true);
        outcome.is_ok()
    }

    fn converse(&mut self, one: usize, other: usize, turns: u64) -> Result<(), String> {
        for _ in 0..turns {
            self.send(one, other)?;
            self.send(other, one)?;
        }
        Ok(())
    }

    fn send(&mut self, from: usize, to: usize) -> Result<(), String> {
        let heard = self.ends.entry((from, to)).or_default().heard.as_ref();
        let Ok(page) = directory::offer(&self.hosts[from].disk, heard);
        let end = self.ends.entry((to, from)).or_default();
        end.heard = Some(page.clone());
        let whole =
            if self.bug == Some(Bug::SplitBatches) { Some(page) } else { end.pages.add(page) };
        let Some(whole) = whole.filter(|it| !it.entries.is_empty()) else { return Ok(()) };
        let host = &mut self.hosts[to];
        let now_ms = self.now_ms + host.clock_ahead_ms;
        let Ok(()) = if self.bug == Some(Bug::NoSweep) {
            directory::merge(&mut host.disk, now_ms, &whole)
        } else {
            office::merge(&mut host.disk, now_ms, &whole).map(drop)
        };
        host.follow(self.bug != Some(Bug::LocalClaims));
        let Ok(own) = Office::read(&host.disk, OPERATOR);
        if own.of_kind(Kind::Room).count() != own.of_kind(Kind::Route).count() {
            return Err(format!("host {to} has half of a batch"));
        }
        for (tenant, known) in &host.offices {
            let Ok(stored) = Office::read(&host.disk, tenant);
            if stored != **known {
                return Err(format!("host {to} runs other objects of {tenant} than it stores"));
            }
        }
        let Ok(users) = Object::users(&host.disk, FILED);
        if users.values().any(|user| user.fields["life"] != host.life(FILED)) {
            return Err(format!("at host {to}, a customer has a user of an earlier one"));
        }
        Ok(())
    }

    /// No key, not even that of a tombstone, names what only erased tenants had.
    fn judge_names(&self) -> Result<(), String> {
        let host = &self.hosts[0];
        let living = self.made.iter().filter(|it| it.life == host.life(&it.address.tenant));
        let living: BTreeSet<_> = living.map(|made| &made.address).collect();
        let all: BTreeSet<_> = self.made.iter().map(|made| &made.address).collect();
        for gone in all.difference(&living).filter(|address| address.kind != Kind::Tenant) {
            let has = |entry: &Entry, word: &str| entry.key.split(['/', '@']).any(|it| it == word);
            let mut entries = host.disk.entries.values();
            if let Some(trace) = entries.find(|it| has(it, &gone.tenant) && has(it, &gone.name)) {
                return Err(format!("{} is left of an erased tenant", trace.key));
            }
        }
        Ok(())
    }

    fn judge_safeguards(&self) -> Result<(), String> {
        let read = |name| self.hosts[0].read(&Address::new(OWN, Kind::User, name));
        for name in ROBBED {
            let is_gone = read(name).is_none();
            if is_gone != (name == LEAVER && self.has_left) {
                return Err(format!("the user {name} is gone: {is_gone}"));
            }
        }
        for (name, field) in &self.safeguards {
            let Some(user) = read(name) else { continue };
            if user.fields.get(*field).is_none_or(|value| value == STOLEN) {
                return Err(format!("the user {name} has lost the change of `{field}`"));
            }
        }
        let tenant = self.hosts[0].read(&capped()).ok_or("the tenant with limits is gone")?;
        for field in &self.caps {
            if !tenant.fields.contains_key(*field) {
                return Err(format!("the tenant has lost its limit `{field}`"));
            }
        }
        Ok(())
    }

    fn judge(&self) -> Result<(), String> {
        for number in ["+49110", "+49120", "+4920"] {
            let views: BTreeSet<_> = self.hosts.iter().map(|host| host.owners(number)).collect();
            if views.len() > 1 || views.iter().any(|owners| owners.len() > 1) {
                return Err(format!("{number} belongs to {views:?}"));
            }
        }
        self.judge_names()?;
        let host = &self.hosts[0];
        if let Some(name) = host.plain_members().intersection(&self.removed).next() {
            return Err(format!("the removed member {name} is a plain number"));
        }
        self.judge_safeguards()?;
        for Made { address, life, mark } in &self.made {
            let mark = json!(mark);
            let stands = marks(host.read(address).map(|it| it.fields).as_ref()).contains(&mark);
            if *life < host.life(&address.tenant) {
                if stands {
                    return Err(format!("{address} has outlived its tenant"));
                }
                continue;
            }
            let Ok(changes) = history::of_tenant(&host.disk, &address.tenant);
            let change = changes.iter().find(|it| marks(it.after.as_ref()).last() == Some(&mark));
            if change.is_none_or(|change| change.is_overruled == stands) {
                return Err(format!(
                    "the change {mark} of {address} stands: {stands}, and is shown as {change:?}"
                ));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_acknowledged_change_stands_or_is_shown_as_overruled() {
        for seed in 0..200 {
            assert_eq!(run(seed, None), Ok(()), "seed {seed}");
        }
    }

    #[test]
    fn removals_at_two_hosts_whose_clocks_are_behind_stay_two_changes() {
        assert_eq!(run(332, None), Ok(()));
    }

    #[test]
    fn each_planted_bug_is_found() {
        for bug in [
            Bug::NoEtags,
            Bug::SplitBatches,
            Bug::NoSweep,
            Bug::LocalClaims,
            Bug::PlainDestinations,
        ] {
            assert!((0..200).any(|seed| run(seed, Some(bug)).is_err()), "{bug:?}");
        }
    }
}
