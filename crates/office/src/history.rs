//! Who changed what. Each change of an object leaves an entry of its own, which no merge replaces.
//!
//! A change names the version that it replaced. Those that the present version does not descend
//! from have lost against a concurrent change, and are shown as overruled.

use std::collections::{BTreeMap, BTreeSet};

use directory::{Entry, Weight};
use serde::{Deserialize, Serialize};
use siphasher::sip::SipHasher13;

use crate::ledger::{HISTORY, USER, owner};
use crate::life::{self, Life};
use crate::{Address, Fields, Kind, Ledger, OPERATOR, Object, object};

/// So many changes of each object are kept.
const KEPT_MAX: usize = 200;
/// Bytes of the changes of one office. Removed objects keep theirs, so their count bounds nothing.
const OFFICE_BYTES_MAX: usize = 16 << 20;
/// Measuring a history reads all of it, so that is done about once in so many bytes of changes.
const MEASURED_EVERY_BYTES: u64 = 512 << 10;
/// The author of the changes that merges make.
const MERGE: &str = "a merge of concurrent changes";

/// Who makes a change, and when.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Author {
    /// The token or the account that was used.
    pub by: String,
    /// The wall clock of the host.
    pub at_ms: u64,
}

impl Author {
    /// The author of a change by which a merge completes the winner of a conflict. It is dated just
    /// after the winner, so all hosts make the same version, and that overrules no later edit.
    pub(crate) fn of_merge(now_ms: u64, winner: &Object) -> Self {
        let at_ms = now_ms.min(winner.changed_ms.saturating_add(1));
        Self { by: MERGE.into(), at_ms }
    }
}

/// One change of one object. Its public fields hold no secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The object.
    pub object: Address,
    /// Who made it, and when. All changes of one batch have the same.
    pub author: Author,
    /// The version that it made.
    pub version: String,
    /// Its place among the versions of the object; `None` if it was made outside the directory.
    lineage: Option<Lineage>,
    /// The earlier fields; `None` if the object is new.
    pub before: Option<Fields>,
    /// The new fields; `None` if the object was removed.
    pub after: Option<Fields>,
    /// The names of the secret fields that have changed.
    pub secrets: Vec<String>,
    /// A concurrent change has won against it.
    #[serde(default)]
    pub is_overruled: bool,
    /// What an undo needs beside `before`. Release 0.4 notes none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    replaced: Option<Replaced>,
    /// The change has brought a removed object back, and has made no other one of its name.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_comeback: bool,
    /// The overruled versions that its host knew of. No merge takes anything from them after it.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) settles: BTreeSet<String>,
    /// See [`Intent::restates`].
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) restates: BTreeSet<String>,
}

/// What the author of a change means beyond the fields that it alters.
#[derive(Debug, Default)]
pub(crate) struct Intent {
    /// An object that is absent now is the one that had its name last.
    pub(crate) is_own: bool,
    /// The [`Kind::guarded`] fields that are set on purpose to the value that they have.
    pub(crate) restates: BTreeSet<String>,
}

/// What the earlier object had beside its shown fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct Replaced {
    /// The secrets of a removed object, unless that is a token. A replaced secret is never kept.
    #[serde(skip_serializing_if = "Fields::is_empty")]
    secrets: Fields,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    chosen_by_tenant: BTreeSet<String>,
}

impl Replaced {
    fn of(kind: Kind, old: &Object, is_removed: bool) -> Self {
        let mut secrets = Fields::new();
        if is_removed && kind != Kind::Token {
            secrets.clone_from(&old.fields);
            secrets.retain(|field, _| kind.secrets().contains(&field.as_str()));
        }
        Self { secrets, chosen_by_tenant: old.chosen_by_tenant.clone() }
    }
}

/// The times are those of the entries, which rise from a version to the next whatever clocks say.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Lineage {
    time_ms: u64,
    /// The version that was replaced, and its time.
    parent: Option<(String, u64)>,
}

impl Change {
    /// The change between two sets of fields, of which it keeps no secret.
    #[must_use]
    pub fn between(
        author: &Author,
        object: &Address,
        before: Option<&Fields>,
        after: Option<&Fields>,
    ) -> Self {
        let kind = object.kind;
        let mut secrets = Vec::new();
        for &field in kind.secrets() {
            if before.and_then(|it| it.get(field)) != after.and_then(|it| it.get(field)) {
                secrets.push(field.to_owned());
            }
        }
        Self {
            object: object.clone(),
            author: author.clone(),
            version: String::new(),
            lineage: None,
            before: before.map(|fields| kind.shown(fields)),
            after: after.map(|fields| kind.shown(fields)),
            secrets,
            is_overruled: false,
            replaced: None,
            is_comeback: false,
            settles: BTreeSet::new(),
            restates: BTreeSet::new(),
        }
    }

    /// Behind a cut, no edit may bring an old password back or lift a lock or a suspension, and
    /// what a tenant can change of itself must not undo its bounds.
    fn weight(&self) -> Weight {
        let is_locked = is_on(self.after.as_ref(), "locked");
        if !self.secrets.is_empty() || is_locked || self.turns_on("suspended") {
            return Weight::Heavy;
        }
        // A light edit is dated back, and a limit that is set again has to count as set now.
        if !self.restates.is_empty() {
            return Weight::Plain;
        }
        let of_operator = |fields: &Option<Fields>| {
            let mut fields = fields.clone()?;
            fields.retain(|field, _| !Kind::Tenant.lets_tenant_change(field));
            Some(fields)
        };
        if self.object.kind == Kind::Tenant && of_operator(&self.before) == of_operator(&self.after)
        {
            return Weight::Light;
        }
        Weight::Plain
    }

    /// Whether the change sets a field to true that was not so before, or restates that.
    fn turns_on(&self, field: &str) -> bool {
        let is_news = !is_on(self.before.as_ref(), field) || self.restates.contains(field);
        is_on(self.after.as_ref(), field) && is_news
    }

    /// Whether the change makes an object, or sets one of its [`Kind::guarded`] fields.
    fn can_settle(&self) -> bool {
        let Some(after) = &self.after else { return false };
        let Some(before) = &self.before else { return true };
        let differs = |field: &&str| before.get(*field) != after.get(*field);
        !self.restates.is_empty() || self.object.kind.guarded().iter().any(differs)
    }

    /// Whether the change restates fields, and leaves the object as it was.
    pub(crate) fn only_restates(&self) -> bool {
        !self.restates.is_empty() && self.before == self.after
    }

    /// Whether a merge has made the change, and no person.
    pub(crate) fn is_by_merge(&self) -> bool {
        self.author.by == MERGE
    }

    /// Whether the change makes an object that is not the one which had its name before.
    pub(crate) fn is_newcomer(&self) -> bool {
        self.before.is_none() && !self.is_comeback
    }

    /// Whether the change edits or removes an object, and was made after release 0.4.
    pub(crate) fn is_after_0_4(&self) -> bool {
        self.replaced.is_some()
    }

    /// The version that this change has replaced.
    pub(crate) fn parent(&self) -> Option<&str> {
        let (version, _) = self.lineage.as_ref()?.parent.as_ref()?;
        Some(version)
    }

    /// Whether the change was made in a file or a database, and so has no ETag.
    #[must_use]
    pub fn is_outside(&self) -> bool {
        self.lineage.is_none()
    }

    /// A removal and the comeback after it, as one edit of an object that has stayed.
    pub(crate) fn across(removal: &Self, comeback: &Self) -> Self {
        Self { after: comeback.after.clone(), secrets: Vec::new(), ..removal.clone() }
    }

    /// When the version was made that this change has replaced.
    pub(crate) fn replaced_ms(&self) -> Option<u64> {
        let (_, time_ms) = self.lineage.as_ref()?.parent.as_ref()?;
        Some(*time_ms)
    }

    /// The fields of the object that this change has removed, with the secrets that are kept.
    pub(crate) fn removed_fields(&self) -> Fields {
        let mut fields = self.before.clone().unwrap_or_default();
        if let Some(replaced) = &self.replaced {
            fields.extend(replaced.secrets.clone());
        }
        fields
    }

    /// [`Object::chosen_by_tenant`] of the earlier object, if that was noted.
    pub(crate) fn chosen_by_tenant_before(&self) -> Option<&BTreeSet<String>> {
        Some(&self.replaced.as_ref()?.chosen_by_tenant)
    }
}

/// Whether a field of an object is true.
fn is_on(fields: Option<&Fields>, field: &str) -> bool {
    fields.and_then(|fields| fields.get(field)) == Some(&true.into())
}

/// Stores or removes an object without a check, notes the change, and returns the new version.
pub fn write<L: Ledger>(
    ledger: &mut L,
    author: &Author,
    address: &Address,
    new: Option<&Object>,
) -> Result<String, L::Error> {
    write_step(ledger, author, (address, new), Intent::default())
}

/// Like [`write()`], and the change notes what its author means.
pub(crate) fn write_step<L: Ledger>(
    ledger: &mut L,
    author: &Author,
    (address, new): (&Address, Option<&Object>),
    intent: Intent,
) -> Result<String, L::Error> {
    let kind = address.kind;
    let life = Life::read(ledger, &address.tenant)?.number;
    let key = object::key(address, life);
    let replaced = ledger.get(&key)?;
    let old = Object::read(ledger, address)?;
    if kind == Kind::User {
        crate::notes::store_label(ledger, author.at_ms, address, new.map(|it| &it.fields))?;
    }
    let before = old.as_ref().map(|object| &object.fields);
    let mut change = Change::between(author, address, before, new.map(|object| &object.fields));
    change.replaced = old.as_ref().map(|old| Replaced::of(kind, old, new.is_none()));
    change.is_comeback = intent.is_own && old.is_none();
    change.restates = intent.restates;
    if replaced.is_some() && change.can_settle() && !change.is_by_merge() {
        for lost in of_object(ledger, address)?.into_iter().filter(|it| it.is_overruled) {
            change.settles.insert(lost.version);
        }
    }
    life::write_entry(
        ledger,
        author.at_ms,
        &key,
        new.map(|it| it.value(address)),
        change.weight(),
    )?;
    let written = ledger.get(&key)?.expect("the entry has just been written");
    let parent = replaced.map(|entry| (object::version(kind, &entry), entry.time_ms));
    change.version = object::version(kind, &written);
    change.lineage = Some(Lineage { time_ms: written.time_ms, parent });
    note(ledger, &prefix(address, life), &change)?;
    Ok(change.version)
}

/// Notes a change that was made in a file or a database. Its `version` names that edit.
pub fn note_outside<L: Ledger>(ledger: &mut L, change: &Change) -> Result<(), L::Error> {
    let life = Life::read(ledger, &change.object.tenant)?.number;
    note(ledger, &prefix(&change.object, life), change)
}

/// Marks the change of an entry of the file as lost.
pub fn overrule<L: Ledger>(
    ledger: &mut L,
    object: &Address,
    version: &str,
) -> Result<(), L::Error> {
    let prefix = prefix(object, Life::read(ledger, &object.tenant)?.number);
    match under(ledger, &prefix)?.into_iter().find(|change| change.version == version) {
        Some(lost) => note(ledger, &prefix, &Change { is_overruled: true, ..lost }),
        None => Ok(()),
    }
}

/// Notes the erasure of a tenant in the operator's history, because the tenant's own is erased.
pub(crate) fn note_erasure<L: Ledger>(
    ledger: &mut L,
    author: &Author,
    domain: &str,
) -> Result<(), L::Error> {
    let tenant = Address::new(domain, Kind::Tenant, "");
    let mut change = Change::between(author, &tenant, Some(&Fields::new()), None);
    change.lineage = Some(Lineage { time_ms: author.at_ms, parent: None });
    note(ledger, &prefix(&Address::new(OPERATOR, Kind::Tenant, domain), 0), &change)
}

fn prefix(Address { tenant, kind, name }: &Address, life: u32) -> String {
    format!("{HISTORY}{tenant}/{life}/{}/{name}/", kind.word())
}

fn key(prefix: &str, time_ms: u64, version: &str) -> String {
    format!("{prefix}{time_ms:013}-{version}")
}

/// Whether the history of a user's own life has the change that made this entry.
pub(crate) fn has_noted_user<L: Ledger>(ledger: &L, user: &Entry) -> Result<bool, L::Error> {
    let Some((name, domain)) = user.key.strip_prefix(USER).and_then(|it| it.split_once('@')) else {
        return Ok(false);
    };
    let prefix = prefix(&Address::new(domain, Kind::User, name), life::of_user(user));
    let key = key(&prefix, user.time_ms, &object::version(Kind::User, user));
    Ok(ledger.get(&key)?.is_some())
}

fn note<L: Ledger>(ledger: &mut L, prefix: &str, change: &Change) -> Result<(), L::Error> {
    let now_ms = change.author.at_ms;
    let time_ms = change.lineage.as_ref().map_or(now_ms, |lineage| lineage.time_ms);
    let key = key(prefix, time_ms, &change.version);
    let value = serde_json::json!(change).to_string();
    let bytes = value.len();
    directory::write(ledger, now_ms, &key, Some(value), Weight::Plain)?;
    trim(ledger, &key, bytes)
}

/// If an entry is a change, this forgets what its object and its office have too much of. `bytes`
/// is the size of its value.
pub(crate) fn trim<L: Ledger>(ledger: &mut L, key: &str, bytes: usize) -> Result<(), L::Error> {
    let Some((tenant, life)) = owner(key, &[HISTORY]) else { return Ok(()) };
    let Some(end) = key.rfind('/') else { return Ok(()) };
    ledger.forget_under(&key[..=end], KEPT_MAX)?;
    // The key draws the lot, so no host has to count, and all hosts measure at the same changes.
    if SipHasher13::new().hash(key.as_bytes()) % MEASURED_EVERY_BYTES < bytes as u64 {
        ledger.forget_oldest(&format!("{HISTORY}{tenant}/{life}/"), OFFICE_BYTES_MAX)?;
    }
    Ok(())
}

fn under<L: Ledger>(ledger: &L, prefix: &str) -> Result<Vec<Change>, L::Error> {
    let entries = ledger.under(prefix)?;
    Ok(entries.iter().filter_map(|it| serde_json::from_str(it.value.as_ref()?).ok()).collect())
}

/// Whether this author has made one of the kept changes of an object.
pub(crate) fn has_change_by<L: Ledger>(
    ledger: &L,
    object: &Address,
    by: &str,
) -> Result<bool, L::Error> {
    let prefix = prefix(object, Life::read(ledger, &object.tenant)?.number);
    Ok(under(ledger, &prefix)?.iter().any(|change| change.author.by == by))
}

/// The last removal of an object, if the history still has it.
pub(crate) fn last_removal<L: Ledger>(
    ledger: &L,
    object: &Address,
) -> Result<Option<Change>, L::Error> {
    let prefix = prefix(object, Life::read(ledger, &object.tenant)?.number);
    let mut changes = under(ledger, &prefix)?.into_iter();
    Ok(changes.rfind(|change| change.after.is_none() && !change.is_outside()))
}

/// The changes of a tenant's objects of one kind, object by object.
pub fn of_kind<L: Ledger>(ledger: &L, tenant: &str, kind: Kind) -> Result<Vec<Change>, L::Error> {
    let life = Life::read(ledger, tenant)?.number;
    under(ledger, &format!("{HISTORY}{tenant}/{life}/{}/", kind.word()))
}

/// Whether any change of that life of a domain is kept.
pub fn exists<L: Ledger>(ledger: &L, domain: &str, life: u32) -> Result<bool, L::Error> {
    Ok(!ledger.under(&format!("{HISTORY}{domain}/{life}/"))?.is_empty())
}

/// The changes of a tenant's objects, object by object.
pub fn of_tenant<L: Ledger>(ledger: &L, tenant: &str) -> Result<Vec<Change>, L::Error> {
    let life = Life::read(ledger, tenant)?.number;
    let mut all = under(ledger, &format!("{HISTORY}{tenant}/{life}/"))?;
    for changes in all.chunk_by_mut(|one, next| one.object == next.object) {
        let object = &changes[0].object;
        // The operator's history also has the erasures of tenants, which are final.
        if object.tenant == tenant
            && let Some(present) = present_version(ledger, object, life)?
        {
            mark_overruled(changes, present);
        }
    }
    Ok(all)
}

/// The changes of one object in the directory, the oldest first.
pub(crate) fn of_object<L: Ledger>(ledger: &L, object: &Address) -> Result<Vec<Change>, L::Error> {
    let life = Life::read(ledger, &object.tenant)?.number;
    let mut changes = under(ledger, &prefix(object, life))?;
    changes.retain(|change| !change.is_outside());
    if let Some(present) = present_version(ledger, object, life)? {
        mark_overruled(&mut changes, present);
    }
    Ok(changes)
}

/// The version of an object's entry, and its time.
fn present_version<L: Ledger>(
    ledger: &L,
    object: &Address,
    life: u32,
) -> Result<Option<(String, u64)>, L::Error> {
    let entry = ledger.get(&object::key(object, life))?;
    Ok(entry.map(|entry| (object::version(object.kind, &entry), entry.time_ms)))
}

/// Marks the changes of one object that its present version does not descend from.
fn mark_overruled(changes: &mut [Change], present: (String, u64)) {
    let mut lineages: BTreeMap<_, _> =
        changes.iter().filter_map(|it| Some((&it.version, it.lineage.as_ref()?))).collect();
    let mut ancestors = BTreeSet::new();
    let mut known_from_ms = 0;
    let mut next = Some(present);
    while let Some((version, time_ms)) = next {
        let Some(lineage) = lineages.remove(&version) else {
            // Release 0.3 notes no change, so any earlier version may be the parent of this one.
            known_from_ms = time_ms;
            break;
        };
        next = lineage.parent.clone();
        ancestors.insert(version);
    }
    for change in changes {
        if let Some(lineage) = &change.lineage {
            change.is_overruled =
                lineage.time_ms >= known_from_ms && !ancestors.contains(&change.version);
        }
    }
}
