//! `rehome objects`: the verbs of `/v1/tenants` and `/v1/batch`.

mod export;
pub mod fields;
mod holidays;
pub(super) mod kinds;
mod sheets;

use std::path::{Path, PathBuf};
use std::time::Duration;

use admin_api::{
    ObjectBatch, ObjectChange, ObjectChanges, ObjectEdit, ObjectSource, ObjectVerb, ObjectsChanged,
    ObjectsPage, OfficeObject,
};
use clap::{Args, Subcommand};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Map, Value};

use super::Target;
use crate::client::{Client, ClientError};

/// A sound takes long to send and to decode, and a changed file to reach all processes.
pub(super) const CHANGE_WITHIN: Duration = Duration::from_secs(120);

/// `rehome objects`
#[derive(Clone, Debug, Subcommand)]
pub enum ObjectsCommand {
    /// Lists the tenants, all objects of one, or those of one kind.
    #[command(
        after_help = "Examples:\n  rehome objects list\n  rehome objects list acme.example/menus"
    )]
    List {
        /// DOMAIN or DOMAIN/KIND.
        #[arg(allow_hyphen_values = true, value_parser = no_option)]
        path: Option<String>,
        /// Prints the tenants, or the objects of one kind, as a spreadsheet for `import`.
        #[arg(long, conflicts_with = "json")]
        csv: bool,
        #[command(flatten)]
        target: Target,
    },
    /// Shows one object with its ETag.
    #[command(after_help = "Examples:\n  rehome objects get acme.example/menus/main --json")]
    Get {
        /// DOMAIN or DOMAIN/KIND/NAME.
        #[arg(allow_hyphen_values = true, value_parser = no_option)]
        path: String,
        #[command(flatten)]
        target: Target,
    },
    /// Makes an object, or replaces it: fields that you leave out are removed, except secrets.
    #[command(after_help = "Examples:\n  rehome objects put acme.example numbers=[+49301234]\n  \
        rehome objects put acme.example/users/11 password=@secret.txt ring_s=20")]
    Put(Edit),
    /// Changes some fields of an object.
    #[command(after_help = "Examples:\n  rehome objects patch acme.example suspended=true\n  \
        rehome objects patch acme.example/menus/main keys.1=queue:700 keys.2:=null")]
    Patch(Edit),
    /// Removes an object, or erases a suspended tenant with all its data.
    #[command(after_help = "Examples:\n  rehome objects delete acme.example/queues/700")]
    Delete(Place),
    /// Erases what former tenants with a domain have left, such as one that the file had.
    #[command(after_help = "Examples:\n  rehome objects purge acme.example")]
    Purge {
        /// The domain. A present tenant with it keeps all that it has.
        domain: String,
        #[command(flatten)]
        target: Target,
    },
    /// Adds and changes the objects of a spreadsheet, all of them or none.
    #[command(after_help = "Examples:\n  rehome objects import acme.example/numbers numbers.csv")]
    Import {
        /// DOMAIN/KIND, or `tenants`.
        #[arg(allow_hyphen_values = true, value_parser = no_option)]
        path: String,
        /// CSV with the column `name`, and one for each field that is to be set.
        file: PathBuf,
        /// With `locks`, a row may also lift a lock or a suspension.
        #[arg(long, value_name = "WHAT", value_parser = ["locks"])]
        also: Option<String>,
        #[command(flatten)]
        how: How,
    },
    /// Makes all edits of a JSON file, or none.
    #[command(after_help = "Examples:\n  rehome objects batch customer.json --dry-run")]
    Batch {
        /// The body of `POST /v1/batch`.
        file: PathBuf,
        #[command(flatten)]
        how: How,
    },
    /// Stores the sound of a prompt, which objects then name as `prompt:NAME`.
    #[command(
        after_help = "Examples:\n  rehome objects upload acme.example/prompts/hello hello.wav"
    )]
    Upload {
        /// DOMAIN/prompts/NAME.
        #[arg(allow_hyphen_values = true, value_parser = no_option)]
        path: String,
        /// WAV, MP3 or M4A.
        file: PathBuf,
        #[command(flatten)]
        how: How,
    },
    /// Shows who changed what in an office, the newest first.
    #[command(after_help = "Examples:\n  rehome objects changes acme.example --overruled")]
    Changes {
        /// DOMAIN, or DOMAIN/KIND/NAME for one object.
        #[arg(allow_hyphen_values = true, value_parser = no_option)]
        path: String,
        /// Only the changes that have lost against a concurrent one.
        #[arg(long)]
        overruled: bool,
        /// How many, up to 1000.
        #[arg(long, default_value_t = 50)]
        limit: usize,
        #[command(flatten)]
        target: Target,
    },
    /// Writes a tenant's objects, sounds, voicemail, CDRs and events into a new folder.
    #[command(after_help = "Examples:\n  rehome objects export acme.example acme")]
    Export {
        /// The domain of the tenant.
        tenant: String,
        /// The folder, which must not exist.
        folder: PathBuf,
        #[command(flatten)]
        target: Target,
    },
}

#[derive(Clone, Debug, Args)]
pub struct Edit {
    #[command(flatten)]
    place: Place,
    /// `FIELD=VALUE`, `FIELD=[TEXT,TEXT]`, `FIELD=@FILE`, or `FIELD:=JSON` such as `null`.
    #[arg(value_name = "FIELD")]
    fields: Vec<String>,
}

#[derive(Clone, Debug, Args)]
pub struct Place {
    /// DOMAIN or DOMAIN/KIND/NAME.
    #[arg(allow_hyphen_values = true, value_parser = no_option)]
    path: String,
    /// Only if the object still has this ETag.
    #[arg(long, value_name = "ETAG")]
    if_match: Option<String>,
    #[command(flatten)]
    how: How,
}

#[derive(Clone, Debug, Args)]
pub struct How {
    /// Checks the change, and stores nothing.
    #[arg(long)]
    dry_run: bool,
    /// Lets an object take the place of an entry of the file.
    #[arg(long)]
    adopt: bool,
    #[command(flatten)]
    target: Target,
}

/// The paths of the operator's office begin with a hyphen, as a misspelt option does.
pub(super) fn no_option(word: &str) -> Result<String, &'static str> {
    if word.starts_with('-') && word.split('/').next() != Some("-") {
        return Err("there is no such option");
    }
    Ok(word.into())
}

pub(super) fn run(command: &ObjectsCommand) -> Result<String, ClientError> {
    match command {
        ObjectsCommand::List { path, csv, target } => {
            list(path.as_deref().unwrap_or(kinds::TENANTS).trim_end_matches('/'), *csv, target)
        }
        ObjectsCommand::Get { path, target } => {
            target.get(&route(path), |object: &OfficeObject| match &object.etag {
                Some(etag) => format!("{}ETag: {etag}\n", line(object)),
                None => line(object),
            })
        }
        ObjectsCommand::Put(edit) => edit.send(ObjectVerb::Put),
        ObjectsCommand::Patch(edit) => edit.send(ObjectVerb::Patch),
        ObjectsCommand::Purge { domain, target } => {
            target.print(&target.writer()?.delete(&format!("{}/former", route(domain)))?, outcome)
        }
        ObjectsCommand::Import { path, file, also, how } => {
            import(path.trim_end_matches('/'), file, also.is_some(), how)
        }
        ObjectsCommand::Delete(place) => place.send(ObjectVerb::Delete, None),
        ObjectsCommand::Batch { file, how } => {
            let text = connector::text_file::read(file).map_err(|error| about(file, &error))?;
            // The indentation of an export would count against the size of a batch.
            let batch: Value =
                text.parse().map_err(|error| about(file, &format!("this is no JSON: {error}")))?;
            how.send("POST", "/v1/batch", batch.to_string().as_bytes())
        }
        ObjectsCommand::Upload { path, file, how } => {
            let sound = std::fs::read(file).map_err(|error| about(file, &error))?;
            how.send("PUT", &format!("{}/sound", route(path)), &sound)
        }
        ObjectsCommand::Changes { path, overruled, limit, target } => {
            let tenant = path.split('/').next().unwrap_or_default();
            let mut route =
                format!("{}/changes?overruled={overruled}&limit={limit}", route(tenant));
            if path != tenant {
                route += &format!("&path={}", escaped(path));
            }
            target.get(&route, |page: &ObjectChanges| page.changes.iter().map(story).collect())
        }
        ObjectsCommand::Export { tenant, folder, target } => export::run(tenant, folder, target),
    }
}

fn list(path: &str, as_csv: bool, target: &Target) -> Result<String, ClientError> {
    let client = target.client()?;
    if as_csv {
        return Ok(sheets::write(&kinds::schema_of(&client, path)?, &of_kind(&client, path)?));
    }
    let is_kind = path == kinds::TENANTS || path.contains('/');
    let objects = if is_kind { of_kind(&client, path)? } else { all_of(&client, path)? };
    target.print(&ObjectsPage { objects, next: None }, |it| it.objects.iter().map(line).collect())
}

fn import(path: &str, file: &Path, lifts_locks: bool, how: &How) -> Result<String, ClientError> {
    let bytes = std::fs::read(file).map_err(|error| about(file, &error))?;
    let client = how.target.client()?;
    let schema = kinds::schema_of(&client, path)?;
    let prefix = if path == kinds::TENANTS { String::new() } else { format!("{path}/") };
    let import = sheets::read(&schema, &prefix, &of_kind(&client, path)?, &bytes, lifts_locks)
        .map_err(|mistakes| about(file, &mistakes))?;
    print_notes(file, &import.notes);
    how.send_batch(import.edits)
}

/// Says how a file was understood. This goes to stderr, so that the output of `--json` stays JSON.
fn print_notes(file: &Path, notes: &[String]) {
    for note in notes {
        eprintln!("{}: {}", file.display(), note.replace(crate::print::steers, "?"));
    }
}

fn about(file: &Path, error: &impl std::fmt::Display) -> ClientError {
    ClientError::Declined(format!("{}: {error}", file.display()))
}

pub(crate) fn escaped(text: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'.').remove(b'-').remove(b'_');
    utf8_percent_encode(text, RESERVED).to_string()
}

pub(super) fn route(path: &str) -> String {
    format!("/v1/tenants/{}", path.split('/').map(escaped).collect::<Vec<_>>().join("/"))
}

/// All objects at `DOMAIN/KIND`, or all tenants.
pub(super) fn of_kind(client: &Client, path: &str) -> Result<Vec<OfficeObject>, ClientError> {
    let route = match path.split('/').collect::<Vec<_>>()[..] {
        [kinds::TENANTS] => "/v1/tenants".into(),
        [_, _] => route(path),
        _ => return Err(ClientError::Declined("name one kind: DOMAIN/KIND, or `tenants`".into())),
    };
    let mut all = Vec::new();
    let mut next = Some(String::new());
    while let Some(cursor) = next {
        let page: ObjectsPage =
            client.get(&format!("{route}?limit=1000&cursor={}", escaped(&cursor)))?;
        all.extend(page.objects);
        next = page.next;
    }
    Ok(all)
}

/// All objects of a tenant that the token may see.
fn all_of(client: &Client, tenant: &str) -> Result<Vec<OfficeObject>, ClientError> {
    let mut all = Vec::new();
    for kind in kinds::all(client)?.iter().filter(|kind| kind.name != kinds::TENANTS) {
        match of_kind(client, &format!("{tenant}/{}", kind.name)) {
            Err(ClientError::Refused { status: 403, .. }) if kind.operator_only => {}
            objects => all.extend(objects?),
        }
    }
    Ok(all)
}

impl Edit {
    fn send(&self, verb: ObjectVerb) -> Result<String, ClientError> {
        let schema = kinds::schema_of(&self.place.how.target.client()?, &self.place.path)?;
        self.place.send(verb, Some(fields::read(&schema, &self.fields)?))
    }
}

impl Place {
    fn send(
        &self,
        verb: ObjectVerb,
        fields: Option<Map<String, Value>>,
    ) -> Result<String, ClientError> {
        let edit = ObjectEdit {
            verb,
            path: self.path.clone(),
            fields,
            if_match: self.if_match.clone(),
            if_absent: false,
        };
        self.how.send_batch(vec![edit])
    }
}

impl How {
    fn send_batch(&self, edits: Vec<ObjectEdit>) -> Result<String, ClientError> {
        let body = serde_json::json!(ObjectBatch { edits }).to_string();
        self.send("POST", "/v1/batch", body.as_bytes())
    }

    fn send(&self, method: &str, route: &str, body: &[u8]) -> Result<String, ClientError> {
        let Self { dry_run, adopt, target } = self;
        let client = target.writer()?.waiting(CHANGE_WITHIN);
        let answer =
            client.bytes(method, &format!("{route}?dry_run={dry_run}&adopt={adopt}"), body)?;
        let changed = serde_json::from_slice(&answer)
            .map_err(|it| ClientError::Unreadable(it.to_string()))?;
        target.print(&changed, outcome)
    }
}

fn outcome(changed: &ObjectsChanged) -> String {
    // The line of a new object has all its fields already.
    let details = |path: &str| {
        let change = changed.changes.iter().find(|it| it.path == path && it.before.is_some());
        change.map(changed_fields).unwrap_or_default()
    };
    let mut text = String::new();
    for object in &changed.objects {
        text += &line(object);
        text += &details(&object.path);
    }
    for path in &changed.removed {
        text += &format!("{path}  (removed)\n{}", details(path));
    }
    text + &ending(changed, changed.objects.is_empty() && changed.removed.is_empty())
}

pub(super) fn changed_fields(change: &ObjectChange) -> String {
    let mut text = crate::entries::differences(change.before.as_ref(), change.after.as_ref());
    text.extend(change.secrets.iter().map(|field| format!("  {field}: (not shown)\n")));
    text
}

/// The warnings of a change, and whether it was made.
pub(super) fn ending(changed: &ObjectsChanged, is_empty: bool) -> String {
    let warnings: String = changed.warnings.iter().map(|it| format!("warning: {it}\n")).collect();
    let is_idle = changed.dry_run || is_empty;
    warnings + if is_idle { "Nothing was changed.\n" } else { "The change is in force.\n" }
}

fn line(OfficeObject { path, source, fields, secrets, .. }: &OfficeObject) -> String {
    let mut text =
        format!("{path}  {}", crate::print::harmless_json(&serde_json::json!(fields).to_string()));
    if !secrets.is_empty() {
        text += &format!("  (with {})", secrets.join(", "));
    }
    text + if *source == ObjectSource::File { "  (in the file)\n" } else { "\n" }
}

fn story(change: &ObjectChange) -> String {
    let ObjectChange { path, at_ms, by, before, after, secrets, overruled, .. } = change;
    let time = jiff::Timestamp::from_second((at_ms / 1_000).cast_signed()).unwrap_or_default();
    let verb = match (before, after) {
        (None, _) => "made",
        (_, None) => "removed",
        (Some(_), Some(_)) => "changed",
    };
    let place = match change.source {
        ObjectSource::File => "  (in the file)".into(),
        ObjectSource::Directory if change.etag.is_empty() => String::new(),
        ObjectSource::Directory => format!("  ({})", change.etag),
    };
    let verdict = if *overruled { "  OVERRULED" } else { "" };
    let mut text = format!("{time}  {path}  {verb} by {by}{place}{verdict}\n");
    let fields: std::collections::BTreeSet<_> =
        before.iter().chain(after).flat_map(Map::keys).collect();
    for field in fields {
        let [old, new] = [before, after].map(|it| {
            it.as_ref().and_then(|it| it.get(field)).map_or("(none)".into(), Value::to_string)
        });
        if old != new {
            text += &format!("  {field}: {old} -> {new}\n");
        }
    }
    text.extend(secrets.iter().map(|field| format!("  {field}: (not shown)\n")));
    text
}
