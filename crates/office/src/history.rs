//! Who changed what. Each change of an object leaves an entry of its own, which no merge replaces.
//!
//! A change names the version that it replaced. Those that the present version does not descend
//! from have lost against a concurrent change, and are shown as overruled.

use std::collections::{BTreeMap, BTreeSet};

use directory::Weight;
use serde::{Deserialize, Serialize};

use crate::ledger::HISTORY;
use crate::life::Life;
use crate::object;
use crate::{Address, Fields, Kind, Ledger, OPERATOR, Object};

/// So many changes of each object are kept.
const KEPT_MAX: usize = 50;

/// Who makes a change, and when.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Author {
    /// The token or the account that was used.
    pub by: String,
    /// The wall clock of the host.
    pub at_ms: u64,
}

/// One change of one object. It holds no secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The object.
    pub object: Address,
    /// Who made it, and when. All changes of one batch have the same.
    pub author: Author,
    /// The version that it made.
    pub version: String,
    /// The version that it replaced.
    pub parent: Option<String>,
    /// The earlier fields; `None` if the object is new.
    pub before: Option<Fields>,
    /// The new fields; `None` if the object was removed.
    pub after: Option<Fields>,
    /// The names of the secret fields that have changed.
    pub secrets: Vec<String>,
    /// A concurrent change has won against it.
    #[serde(skip)]
    pub is_overruled: bool,
}

/// Stores or removes an object without a check, notes the change, and returns the new version.
pub fn write<L: Ledger>(
    ledger: &mut L,
    author: &Author,
    address: &Address,
    new: Option<&Object>,
) -> Result<String, L::Error> {
    let kind = address.kind;
    let life = Life::read(ledger, &address.tenant)?.number;
    let key = object::key(address, life);
    let replaced = ledger.get(&key)?;
    let old = replaced.as_ref().and_then(|entry| Object::of(kind, entry));
    let differs = |field: &&&str| {
        old.as_ref().and_then(|it| it.fields.get(**field))
            != new.and_then(|it| it.fields.get(**field))
    };
    let secrets: Vec<_> =
        kind.secrets().iter().filter(differs).map(|it| (*it).to_owned()).collect();
    // Behind a cut link, an edit of another field must not bring an old password back.
    let weight = if secrets.is_empty() { Weight::Plain } else { Weight::Heavy };
    directory::write(ledger, author.at_ms, &key, new.map(|it| it.value(address)), weight)?;
    let written = ledger.get(&key)?.expect("the entry has just been written");
    let change = Change {
        object: address.clone(),
        author: author.clone(),
        version: object::version(kind, &written),
        parent: replaced.map(|entry| object::version(kind, &entry)),
        before: old.map(|object| kind.shown(&object.fields)),
        after: new.map(|object| kind.shown(&object.fields)),
        secrets,
        is_overruled: false,
    };
    note(ledger, &prefix(address, life), written.time_ms, &change)?;
    Ok(change.version)
}

/// Notes the erasure of a tenant in the operator's history, because the tenant's own is erased.
pub(crate) fn note_erasure<L: Ledger>(
    ledger: &mut L,
    author: &Author,
    tenant: &Address,
) -> Result<(), L::Error> {
    let change = Change {
        object: tenant.clone(),
        author: author.clone(),
        version: String::new(),
        parent: None,
        before: Some(Fields::new()),
        after: None,
        secrets: Vec::new(),
        is_overruled: false,
    };
    let place = Address::new(OPERATOR, Kind::Tenant, &tenant.tenant);
    note(ledger, &prefix(&place, 0), author.at_ms, &change)
}

fn prefix(Address { tenant, kind, name }: &Address, life: u32) -> String {
    format!("{HISTORY}{tenant}/{life}/{}/{name}/", kind.word())
}

fn note<L: Ledger>(
    ledger: &mut L,
    prefix: &str,
    time_ms: u64,
    change: &Change,
) -> Result<(), L::Error> {
    let now_ms = change.author.at_ms;
    for oldest in ledger.under(prefix)?.iter().rev().skip(KEPT_MAX - 1) {
        directory::write(ledger, now_ms, &oldest.key, None, Weight::Plain)?;
    }
    let key = format!("{prefix}{time_ms:013}-{}", change.version);
    directory::write(
        ledger,
        now_ms,
        &key,
        Some(serde_json::json!(change).to_string()),
        Weight::Plain,
    )
}

pub(crate) fn under<L: Ledger>(ledger: &L, prefix: &str) -> Result<Vec<Change>, L::Error> {
    let entries = ledger.under(prefix)?;
    Ok(entries.iter().filter_map(|it| serde_json::from_str(it.value.as_ref()?).ok()).collect())
}

/// The changes of a tenant's objects, object by object.
pub fn of_tenant<L: Ledger>(ledger: &L, tenant: &str) -> Result<Vec<Change>, L::Error> {
    let life = Life::read(ledger, tenant)?.number;
    let mut all = under(ledger, &format!("{HISTORY}{tenant}/{life}/"))?;
    for changes in all.chunk_by_mut(|one, next| one.object == next.object) {
        let object = &changes[0].object;
        // The erasure of a tenant is final.
        if object.tenant != tenant {
            continue;
        }
        let present = ledger.get(&object::key(object, life))?;
        let mut next = present.map(|entry| object::version(object.kind, &entry));
        let mut parents: BTreeMap<_, _> =
            changes.iter().map(|change| (&change.version, change.parent.clone())).collect();
        let mut ancestors = BTreeSet::new();
        while let Some(version) = next {
            next = parents.remove(&version).flatten();
            ancestors.insert(version);
        }
        for change in changes {
            change.is_overruled = !ancestors.contains(&change.version);
        }
    }
    Ok(all)
}
