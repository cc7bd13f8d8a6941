//! The objects of offices: `/v1/tenants` and `/v1/batch`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// One object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OfficeObject {
    /// `TENANT`, or `TENANT/KINDS/NAME`.
    pub path: String,
    /// Its version, for `If-Match`. An entry of the file has none, nor has the result of a dry run.
    pub etag: Option<String>,
    /// Where it is kept.
    pub source: ObjectSource,
    /// Its fields, without the secret ones.
    pub fields: Map<String, Value>,
    /// The names of the secret fields that it has.
    pub secrets: Vec<String>,
}

/// Where an object is kept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ObjectSource {
    /// The object was made by this API.
    #[default]
    Directory,
    /// The object is an entry of the configuration file.
    File,
}

/// A page of objects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectsPage {
    /// The objects in the order of their names.
    pub objects: Vec<OfficeObject>,
    /// The `cursor` of the next page, if there is one.
    pub next: Option<String>,
}

/// Edits that count together or not at all.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectBatch {
    /// Up to 1,000, and one for each object. Their order does not matter.
    pub edits: Vec<ObjectEdit>,
}

/// One edit of a batch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectEdit {
    /// What is done.
    pub verb: ObjectVerb,
    /// `TENANT`, or `TENANT/KINDS/NAME`.
    pub path: String,
    /// The fields of a put or a patch.
    pub fields: Option<Map<String, Value>>,
    /// The ETag that the object must have, or `*` if it only has to exist.
    pub if_match: Option<String>,
    /// The object must not exist yet.
    #[serde(default)]
    pub if_absent: bool,
}

/// What an edit does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ObjectVerb {
    /// Makes or replaces the object.
    #[default]
    Put,
    /// Changes some of its fields (RFC 7396).
    Patch,
    /// Removes it.
    Delete,
}

/// A change that is in force at this host, or that has passed a dry run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectsChanged {
    /// The objects that were put or patched.
    pub objects: Vec<OfficeObject>,
    /// The paths of those that were removed.
    pub removed: Vec<String>,
    /// Nothing was stored.
    pub dry_run: bool,
    /// Whether a second host has stored it; null at a lone node, and in a dry run.
    pub replicated: Option<bool>,
    /// What works, and should be known.
    pub warnings: Vec<String>,
    /// The fields before and after, of each object that is now otherwise.
    #[serde(default)]
    pub changes: Vec<ObjectChange>,
    /// The tokens that `generate` has made, by their paths. They are never shown again.
    #[serde(default)]
    pub tokens: BTreeMap<String, String>,
}

/// A change of which nothing was made.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectsRefused {
    /// The reasons as a text.
    pub error: String,
    /// The first of them one by one, if they are about objects.
    #[serde(default)]
    pub mistakes: Vec<ObjectMistake>,
}

/// What is wrong with an object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectMistake {
    /// The object, which may be one that needs an edited one.
    pub path: String,
    /// The field, such as `keys.1`; empty for the whole object.
    pub field: String,
    /// What is wrong.
    pub what: String,
    /// What to do about it.
    pub remedy: String,
}

/// A page of an office's history.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectChanges {
    /// The changes, the newest first.
    pub changes: Vec<ObjectChange>,
    /// The `cursor` of the next page, if there is one.
    pub next: Option<String>,
}

/// One change of one object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectChange {
    /// The object.
    pub path: String,
    /// When it was made, in ms since 1970.
    pub at_ms: u64,
    /// The token or the account that made it.
    pub by: String,
    /// Where it was made. `file` also stands for a database of users.
    pub source: ObjectSource,
    /// The version that it made; empty in a file.
    pub etag: String,
    /// The earlier fields; null if the object was new.
    pub before: Option<Map<String, Value>>,
    /// The new fields; null if the object was removed.
    pub after: Option<Map<String, Value>>,
    /// The names of the secret fields that it changed.
    pub secrets: Vec<String>,
    /// A concurrent change at another host has won against it.
    pub overruled: bool,
}

/// An order to take changes back. Without `change` and `since_ms`, it means the last one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoOrder {
    /// `TENANT`, `TENANT/KINDS` or `TENANT/KINDS/NAME`. No other object is changed.
    pub path: String,
    /// The `etag` of a change in the history, which is taken back with the rest of its batch.
    pub change: Option<String>,
    /// All changes from this time on are taken back, in ms since 1970.
    pub since_ms: Option<u64>,
    /// What may come back beyond the usual.
    #[serde(default)]
    pub also: Vec<UndoPermit>,
    /// The `plan` of a dry run. The undo is refused if it would now do anything else.
    pub plan: Option<String>,
}

/// An order to bring an office back as a backup has it, or a part of one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreOrder {
    /// What to restore: `TENANT`, `TENANT/KINDS` or `TENANT/KINDS/NAME`.
    pub path: String,
    /// The office's line of `offices.jsonl`, which is in the archive of `rehome save`.
    pub saved: serde_json::Value,
    /// What may come back beyond the usual.
    #[serde(default)]
    pub also: Vec<UndoPermit>,
    /// The `plan` of a dry run.
    pub plan: Option<String>,
}

/// What an undo does only if it is told to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UndoPermit {
    /// It lifts locks and suspensions.
    Locks,
}

/// An undo that is in force at this host, or that has passed a dry run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoReply {
    /// The fields before and after the undo, of each object that it changes.
    pub changes: Vec<ObjectChange>,
    /// What stays as it is, each with the reason.
    pub left: Vec<String>,
    /// What works, and should be known.
    pub warnings: Vec<String>,
    /// A digest of these changes.
    pub plan: String,
    /// Nothing was stored.
    pub dry_run: bool,
    /// Whether a second host has stored it; null at a lone node, and in a dry run.
    pub replicated: Option<bool>,
}

/// The kinds of objects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectKinds {
    /// The kind `tenants`, and then those that a tenant has.
    pub kinds: Vec<ObjectKind>,
}

/// The description of one kind of an office's objects, such as menus or queues.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectKind {
    /// The plural that a path has.
    pub name: String,
    /// The token of a tenant sees no objects of this kind.
    pub operator_only: bool,
    /// The JSON Schema of the fields. A secret is `writeOnly`, and a field that a tenant's token
    /// cannot change has `x-operator-only`.
    pub schema: Value,
}

/// A page of a tenant's recordings and voicemail.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TenantFiles {
    /// The recordings, and then the contents of the mailboxes.
    pub files: Vec<TenantFile>,
    /// The `cursor` of the next page, if there is one.
    pub next: Option<String>,
}

/// A recording or a voicemail message that a tenant has in the storage.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TenantFile {
    /// `recordings/NAME` or `voicemail/USER/NAME`.
    pub name: String,
    /// Its size.
    pub bytes: u64,
    /// When it was stored, in ms since 1970.
    pub stored_ms: Option<u64>,
}

/// Whose token a request has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenHolder {
    /// The domain of the tenant; null for a token of the operator.
    pub tenant: Option<String>,
    /// The name of the token, if it is an object.
    pub name: Option<String>,
}
