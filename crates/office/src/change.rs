//! The one way to change objects: all edits of an order are checked together, and then all are
//! written, or none. A patch is a JSON merge patch (RFC 7396).

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::destination::{self, Destination};
use crate::dial_plan::TABLE;
use crate::history::{self, Author, Intent};
use crate::typing::{self, Meanings};
use crate::{
    Address, Cause, Claim, Claims, Fields, Kind, Ledger, Mistake, Object, Office, Refusal,
    call_back, erase, safeguards, succession, tombstones,
};

/// Edits of one order.
pub const EDITS_MAX: usize = 1_000;
/// Objects of one office, without its users. A change checks all of them.
const OBJECTS_MAX: usize = 2_000;
const OBJECT_BYTES_MAX: usize = 64 << 10;
/// The size up to which a tenant's token lets its office grow. Each start reads all offices.
const OFFICE_BYTES_MAX: usize = 4 << 20;

/// What is done to an object.
#[derive(Clone, Debug)]
pub enum Verb {
    /// The object gets these fields. Secrets cannot be read, so they stay unless they are named.
    Put(Fields),
    /// These fields change, and a null removes one.
    Patch(Fields),
    /// The object is removed. A tenant is erased with all that it has.
    Delete,
    /// The object is as it once was. Only a plan of [`undo`](crate::undo) has this.
    Return(Comeback),
}

/// An earlier state of an object.
#[derive(Clone, Debug)]
pub struct Comeback {
    /// Its fields with the secrets, and who has chosen its destinations.
    pub object: Object,
    /// The time from which the sounds of a user or a tenant are its own. `None` lets it come as a
    /// newcomer does, because it was erased or somebody else has had its name.
    pub owns_since_ms: Option<u64>,
}

/// What the writer has seen of an object (RFC 9110 §13.1).
#[derive(Clone, Debug)]
pub enum Base {
    /// The edit holds for whatever is there.
    Any,
    /// There must be no such object.
    Absent,
    /// There must be one.
    Present,
    /// The object must have this version.
    Version(String),
}

/// One edit.
#[derive(Clone, Debug)]
pub struct Edit {
    /// The object.
    pub address: Address,
    /// What is done to it.
    pub verb: Verb,
    /// What the edit was made from.
    pub base: Base,
}

impl Edit {
    /// See [`Comeback::owns_since_ms`]. Any other edit has none.
    #[must_use]
    pub fn owns_since_ms(&self) -> Option<u64> {
        match &self.verb {
            Verb::Return(comeback) => comeback.owns_since_ms,
            Verb::Put(_) | Verb::Patch(_) | Verb::Delete => None,
        }
    }
}

/// Edits that count together or not at all.
#[derive(Clone, Debug, Default)]
pub struct Order {
    /// At most one edit of each object.
    pub edits: Vec<Edit>,
    /// Who gives it.
    pub author: Author,
    /// The tenant whose token was used; `None` for the operator.
    pub scope: Option<String>,
    /// The order is only checked.
    pub is_dry_run: bool,
}

impl Order {
    /// The office that the order is about, if it can make no [`Claim`] and concerns no other one.
    #[must_use]
    pub fn only_office(&self) -> Option<&str> {
        if let Some(own) = &self.scope {
            return Some(own);
        }
        let tenant = &self.edits.first()?.address.tenant;
        let is_within = |Edit { address, .. }: &Edit| {
            address.tenant == *tenant
                && !matches!(address.kind, Kind::Tenant | Kind::Trunk | Kind::Token)
        };
        self.edits.iter().all(is_within).then_some(tenant)
    }
}

/// What an edit comes to.
#[derive(Clone, Debug)]
pub struct Step {
    /// The object.
    pub address: Address,
    /// `None` if it is new.
    pub before: Option<Object>,
    /// `None` if it is removed.
    pub after: Option<Object>,
}

impl Step {
    /// Whether it erases a tenant.
    #[must_use]
    pub fn is_erasure(&self) -> bool {
        self.address.kind == Kind::Tenant && self.after.is_none()
    }

    /// Whether it begins or ends the hour of a [`call_back`].
    fn turns_emergency_switch(&self) -> bool {
        let was_on = self.before.as_ref().is_some_and(Object::is_on);
        let is_on = self.after.as_ref().is_some_and(Object::is_on);
        self.address.kind == Kind::Switch
            && self.address.name == call_back::EMERGENCY
            && was_on != is_on
    }

    /// The fields that it adds, changes or removes.
    pub fn changed_fields(&self) -> impl Iterator<Item = &String> {
        let both = [&self.before, &self.after].map(|it| it.as_ref().map(|object| &object.fields));
        let all = both.into_iter().flatten().flat_map(Fields::keys);
        all.filter(move |field| {
            both[0].and_then(|it| it.get(*field)) != both[1].and_then(|it| it.get(*field))
        })
    }
}

/// An order as the judge sees it.
#[derive(Debug, Default)]
pub struct Proposal {
    /// What each edit comes to.
    pub steps: Vec<Step>,
    /// The offices that the order touches, as they would be afterwards.
    pub offices: BTreeMap<String, Office>,
}

/// Knows what the fields of each kind mean.
pub trait Judge {
    /// The fields that a patch begins with where no object is stored: those of the file's entry.
    fn inherited(&self, address: &Address) -> Result<Option<Fields>, Refusal>;
    /// Brings the fields of an object into their stored form, as by hashing a password.
    fn complete(
        &self,
        address: &Address,
        before: Option<&Fields>,
        fields: &mut Fields,
    ) -> Result<(), Refusal>;
    /// Says what the plain destinations of each edited object mean in its proposed office. They are
    /// stored in that form.
    fn meanings(&mut self, _proposal: &Proposal) -> BTreeMap<Address, Meanings> {
        BTreeMap::new()
    }
    /// Refuses a proposal that would leave an office with a mistake that it did not have.
    fn check(&mut self, proposal: &Proposal) -> Result<(), Refusal>;
}

/// Carries out an order. `claims` must be those of the ledger as it is. The outer error is the
/// disk's, after which the caller rolls back.
pub fn change<L: Ledger>(
    ledger: &mut L,
    claims: &Claims,
    judge: &mut impl Judge,
    order: &Order,
) -> Result<Result<Vec<Step>, Refusal>, L::Error> {
    match prepare(ledger, claims, judge, order)? {
        Ok(prepared) if order.is_dry_run => Ok(Ok(prepared.steps)),
        Ok(prepared) => prepared.write(ledger, &order.author).map(Ok),
        Err(refusal) => Ok(Err(refusal)),
    }
}

/// The first half of [`change`], which checks an order and only reads.
pub fn prepare<L: Ledger>(
    ledger: &L,
    claims: &Claims,
    judge: &mut impl Judge,
    order: &Order,
) -> Result<Result<Prepared, Refusal>, L::Error> {
    let mut proposal = Proposal::default();
    for edit in &order.edits {
        let tenant = &edit.address.tenant;
        if !proposal.offices.contains_key(tenant) {
            proposal.offices.insert(tenant.clone(), Office::read(ledger, tenant)?);
        }
        let before = Object::read(ledger, &edit.address)?;
        match step(edit, before, order, judge) {
            Ok(step) => proposal.add(step),
            Err(refusal) => return Ok(Err(refusal)),
        }
    }
    if let Err(refusal) = proposal.check_collisions() {
        return Ok(Err(refusal));
    }
    let meanings = judge.meanings(&proposal);
    proposal.type_destinations(order, &meanings);
    if let Err(refusal) = proposal.check_room(order) {
        return Ok(Err(refusal));
    }
    if let Err(refusal) = proposal.check_claims(claims).and_then(|()| judge.check(&proposal)) {
        return Ok(Err(refusal));
    }
    let arrivals = proposal.new_tenants(judge, order);
    for (address, fields) in &arrivals {
        if let Some(mistake) = succession::objection(ledger, &address.tenant, fields)? {
            return Ok(Err(mistake.refusal(Cause::Conflict)));
        }
    }
    if order.scope.is_some() {
        let addresses = proposal.steps.iter().map(|step| &step.address);
        if let Some(mistake) = tombstones::objection(ledger, addresses)? {
            return Ok(Err(mistake.refusal(Cause::NamesUsedUp)));
        }
    }
    let mut intents = BTreeMap::new();
    for (edit, step) in order.edits.iter().zip(&proposal.steps) {
        let mut intent = Intent { is_own: edit.owns_since_ms().is_some(), ..Intent::default() };
        if order.scope.is_none() {
            intent.restates = safeguards::restated(edit, step);
        }
        intents.insert(edit.address.clone(), intent);
    }
    Ok(Ok(Prepared { steps: proposal.steps, arrivals, intents }))
}

/// An order that has passed its checks.
#[derive(Debug)]
pub struct Prepared {
    /// What each edit comes to.
    pub steps: Vec<Step>,
    /// The new tenants, each with its fields.
    arrivals: Vec<(Address, Fields)>,
    /// What the edit of each object means.
    intents: BTreeMap<Address, Intent>,
}

impl Prepared {
    /// The second half of [`change`]. Nothing that the checks have read may have changed since.
    pub fn write<L: Ledger>(
        mut self,
        ledger: &mut L,
        author: &Author,
    ) -> Result<Vec<Step>, L::Error> {
        for (address, fields) in &self.arrivals {
            succession::arrive(ledger, author.at_ms, &address.tenant, fields)?;
        }
        for step in &mut self.steps {
            let intent = self.intents.remove(&step.address).unwrap_or_default();
            if step.is_erasure() {
                erase(ledger, author, &step.address.tenant)?;
            } else if step.before != step.after || !intent.restates.is_empty() {
                let written = (&step.address, step.after.as_ref());
                let version = history::write_step(ledger, author, written, intent)?;
                if let Some(after) = &mut step.after {
                    after.version = version;
                }
                if step.turns_emergency_switch() {
                    call_back::forget(ledger, &step.address.tenant, author.at_ms, |_| true)?;
                }
            }
        }
        Ok(self.steps)
    }
}

fn step(
    edit: &Edit,
    before: Option<Object>,
    order: &Order,
    judge: &impl Judge,
) -> Result<Step, Refusal> {
    let address = &edit.address;
    let forbidden = |field: &str| {
        let what = "the token of a tenant cannot change this";
        Mistake::new(address, field, what, "ask the operator").refusal(Cause::Forbidden)
    };
    if let Some(own) = &order.scope
        && (*own != address.tenant || !address.kind.is_shown_to_tenant())
    {
        return Err(forbidden(""));
    }
    check_base(edit, before.as_ref())?;
    let old = match &before {
        Some(object) => Some(object.fields.clone()),
        None => judge.inherited(address)?,
    };
    let mut after = None;
    if let Some(mut fields) = edited(edit, old.as_ref())? {
        // A tenant is not shown its routes, so it cannot write them back.
        if order.scope.is_some()
            && matches!(edit.verb, Verb::Put(_))
            && let Some(routes) = old.as_ref().and_then(|old| old.get(TABLE))
        {
            fields.entry(TABLE).or_insert(routes.clone());
        }
        judge.complete(address, old.as_ref(), &mut fields)?;
        after = Some(successor(edit, before.as_ref(), fields, order));
    }
    let step = Step { address: address.clone(), before, after };
    if order.scope.is_some() {
        if let Some(field) = step.changed_fields().find(|it| !address.kind.lets_tenant_change(it)) {
            return Err(forbidden(field));
        }
        if step.is_erasure() {
            return Err(forbidden(""));
        }
    }
    Ok(step)
}

pub(crate) fn check_base(edit: &Edit, present: Option<&Object>) -> Result<(), Refusal> {
    let what = match (&edit.base, present) {
        (Base::Any, _) | (Base::Absent, None) | (Base::Present, Some(_)) => return Ok(()),
        (Base::Version(seen), Some(object)) if *seen == object.version => return Ok(()),
        (Base::Version(_), Some(_)) => "it has changed since it was read",
        (Base::Absent, Some(_)) => "it exists already",
        (Base::Present | Base::Version(_), None) => "it does not exist",
    };
    let remedy = "read it, and make your change again";
    Err(Mistake::new(&edit.address, "", what, remedy).refusal(Cause::Outdated))
}

/// The fields after an edit; `None` after a removal.
pub(crate) fn edited(edit: &Edit, old: Option<&Fields>) -> Result<Option<Fields>, Refusal> {
    let address = &edit.address;
    let mut fields = old.cloned().unwrap_or_default();
    if let Verb::Put(new) | Verb::Patch(new) = &edit.verb
        && address.kind == Kind::User
        && ends_password(&fields, new)
    {
        fields = Kind::User.shown(&fields);
    }
    match &edit.verb {
        Verb::Put(new) => {
            fields.retain(|field, _| address.kind.secrets().contains(&field.as_str()));
            patch(&mut fields, new);
        }
        Verb::Patch(_) | Verb::Delete if old.is_none() => {
            let mistake = Mistake::new(address, "", "it does not exist", "check its name");
            return Err(mistake.refusal(Cause::Missing));
        }
        Verb::Patch(new) => patch(&mut fields, new),
        // A path that has lost its end must not erase a customer.
        Verb::Delete
            if address.kind == Kind::Tenant && fields.get("suspended") != Some(&true.into()) =>
        {
            let what = "only a suspended tenant can be erased, which cannot be undone";
            let mistake = Mistake::new(address, "suspended", what, "set it to true first");
            return Err(mistake.refusal(Cause::Conflict));
        }
        Verb::Delete => return Ok(None),
        Verb::Return(comeback) => fields.clone_from(&comeback.object.fields),
    }
    if serde_json::json!(fields).to_string().len() > OBJECT_BYTES_MAX {
        return Err(
            Mistake::new(address, "", "it has more than 64 KiB", "shorten its lists").into()
        );
    }
    Ok(Some(fields))
}

/// A user's password is stored as two hashes. One that stayed would still admit the old password.
fn ends_password(old: &Fields, new: &Fields) -> bool {
    let is_new = |hash| new.get(hash).is_some_and(|it| !it.is_null() && old.get(hash) != Some(it));
    new.get("password") == Some(&Value::Null) || is_new("md5") || is_new("sha256")
}

pub(crate) fn patch(fields: &mut Fields, changes: &Fields) {
    for (name, change) in changes {
        let old = fields.remove(name);
        if let Value::Object(inner_changes) = change {
            let mut inner = old.and_then(|it| it.as_object().cloned()).unwrap_or_default();
            patch(&mut inner, inner_changes);
            fields.insert(name.clone(), inner.into());
        } else if !change.is_null() {
            fields.insert(name.clone(), change.clone());
        }
    }
}

/// An object that is written as it was keeps its version: a needless entry could overrule a real
/// change at another host. The one exception is [`safeguards::restated`].
fn successor(edit: &Edit, before: Option<&Object>, fields: Fields, order: &Order) -> Object {
    let address = &edit.address;
    if let Some(same) = before.filter(|object| object.fields == fields) {
        return same.clone();
    }
    let dated = |claim| {
        let since_ms = before.and_then(|object| object.claims.get(&claim).copied());
        (claim, since_ms.unwrap_or(order.author.at_ms))
    };
    let claims = Claim::all_of(address, &fields).into_iter().map(dated).collect();
    let bytes = serde_json::json!(fields).to_string().len();
    let mut object = Object { fields, claims, bytes, ..Object::default() };
    // Each call through a forward is checked against the rights of its user.
    if address.kind != Kind::Switch {
        // An undo must not turn a tenant's destination into one of the operator's.
        let known = if let Verb::Return(it) = &edit.verb { Some(&it.object) } else { before };
        object.chosen_by_tenant = chosen_by_tenant(known, &object.fields, order.scope.is_some());
    }
    object
}

/// A destination belongs to whoever has first written it into the object.
fn chosen_by_tenant(before: Option<&Object>, new: &Fields, is_by_tenant: bool) -> BTreeSet<String> {
    let old = before.map(|object| destination::all_in(&object.fields)).unwrap_or_default();
    let old: BTreeSet<_> = old.into_iter().map(|(_, text)| text).collect();
    let mut chosen = BTreeSet::new();
    for (_, text) in destination::all_in(new) {
        let was_chosen = before.is_some_and(|object| object.chosen_by_tenant.contains(text));
        let is_new = is_by_tenant && !old.contains(text);
        if (was_chosen || is_new) && !Destination::parse(text).is_some_and(Destination::names_kind)
        {
            chosen.insert(text.clone());
        }
    }
    chosen
}

/// The switches that need no making do not count, because the users bound their number.
fn takes_room(kind: Kind, name: &str) -> bool {
    kind != Kind::User && (kind != Kind::Switch || !crate::switch::needs_no_making(name))
}

pub(crate) fn edited_twice(address: &Address) -> Refusal {
    let what = "another edit of the batch changes it too";
    Mistake::new(address, "", what, "make one edit of the two").into()
}

impl Proposal {
    fn add(&mut self, step: Step) {
        let address = &step.address;
        let objects = &mut self.offices.entry(address.tenant.clone()).or_default().objects;
        let place = (address.kind, address.name.clone());
        match &step.after {
            _ if address.kind == Kind::User => {}
            Some(object) => drop(objects.insert(place, object.clone().into())),
            None if step.is_erasure() => objects.clear(),
            None => drop(objects.remove(&place)),
        }
        self.steps.push(step);
    }

    fn type_destinations(&mut self, order: &Order, meanings: &BTreeMap<Address, Meanings>) {
        if meanings.is_empty() {
            return;
        }
        for (edit, mut step) in order.edits.iter().zip(std::mem::take(&mut self.steps)) {
            if let Some(meanings) = meanings.get(&step.address)
                && let Some(Object { mut fields, .. }) = step.after.take()
            {
                typing::apply(step.address.kind, &mut fields, meanings);
                step.after = Some(successor(edit, step.before.as_ref(), fields, order));
            }
            self.add(step);
        }
    }

    /// No object is edited twice, and none of a tenant that is erased.
    fn check_collisions(&self) -> Result<(), Refusal> {
        let mut edited = BTreeSet::new();
        let mut is_erased = BTreeMap::new();
        for step in &self.steps {
            let earlier = is_erased.insert(&step.address.tenant, step.is_erasure());
            let meets_erasure = earlier.is_some_and(|was_erased| was_erased || step.is_erasure());
            if !edited.insert(&step.address) || meets_erasure {
                return Err(edited_twice(&step.address));
            }
        }
        Ok(())
    }

    /// An office that is beyond a bound already can still be changed, as long as it does not grow.
    fn check_room(&self, order: &Order) -> Result<(), Refusal> {
        let mut sizes = BTreeMap::new();
        for (tenant, office) in &self.offices {
            let objects = office.objects.keys().filter(|(kind, name)| takes_room(*kind, name));
            sizes.insert(tenant, (objects.count(), office.bytes()));
        }
        for Step { address, before, after } in self.steps.iter().rev() {
            let Some(after) = after else { continue };
            let (count, bytes) = sizes[&address.tenant];
            let grows = after.bytes > before.as_ref().map_or(0, |object| object.bytes);
            let what = if before.is_none()
                && count > OBJECTS_MAX
                && takes_room(address.kind, &address.name)
            {
                format!("an office has at most {OBJECTS_MAX} objects beside its users")
            } else if grows
                && bytes > OFFICE_BYTES_MAX
                && order.scope.is_some()
                && address.kind != Kind::User
            {
                "the objects of an office have at most 4 MiB".into()
            } else {
                continue;
            };
            return Err(Mistake::new(address, "", what, "remove some").refusal(Cause::Conflict));
        }
        Ok(())
    }

    /// The tenants that neither the directory nor the file has yet, and that go on with no life.
    fn new_tenants(&self, judge: &impl Judge, order: &Order) -> Vec<(Address, Fields)> {
        let mut tenants = Vec::new();
        for (Step { address, before, after }, edit) in self.steps.iter().zip(&order.edits) {
            if address.kind == Kind::Tenant
                && before.is_none()
                && edit.owns_since_ms().is_none()
                && let Some(tenant) = after
                && judge.inherited(address) == Ok(None)
            {
                tenants.push((address.clone(), tenant.fields.clone()));
            }
        }
        tenants
    }

    /// A batch may move a number from one tenant to another.
    fn check_claims(&self, stored: &Claims) -> Result<(), Refusal> {
        let mut proposed = Claims::default();
        for (tenant, office) in &self.offices {
            proposed.set(tenant, office.claims());
        }
        // The claims of the file have the time 0, and no batch changes them.
        let stays =
            |(since_ms, rival): &(u64, &str)| *since_ms == 0 || !self.offices.contains_key(*rival);
        for Step { address, before, after } in &self.steps {
            let is_new = |claim: &&Claim| before.iter().all(|it| !it.claims.contains_key(claim));
            for claim in after.iter().flat_map(|object| object.claims.keys()).filter(is_new) {
                let mut rivals =
                    stored.rivals(claim).into_iter().filter(stays).chain(proposed.rivals(claim));
                if let Some((_, holder)) = rivals.find(|(_, rival)| *rival != address.tenant) {
                    return Err(claim.lost_to(holder, address).refusal(Cause::Conflict));
                }
            }
        }
        Ok(())
    }
}
