//! `rehome objects`: the verbs of `/v1/tenants` and `/v1/batch`.

mod export;
mod fields;

use std::path::{Path, PathBuf};

use admin_api::{
    ObjectBatch, ObjectChange, ObjectChanges, ObjectEdit, ObjectSource, ObjectVerb, ObjectsChanged,
    ObjectsPage, OfficeObject,
};
use clap::{Args, Subcommand};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Map, Value};

use super::Target;
use crate::client::{Client, ClientError};

/// `rehome objects`
#[derive(Clone, Debug, Subcommand)]
pub enum ObjectsCommand {
    /// Lists the tenants, all objects of one, or those of one kind.
    #[command(
        after_help = "Examples:\n  rehome objects list\n  rehome objects list acme.example/menus"
    )]
    List {
        /// DOMAIN or DOMAIN/KIND.
        path: Option<String>,
        #[command(flatten)]
        target: Target,
    },
    /// Shows one object with its ETag.
    #[command(after_help = "Examples:\n  rehome objects get acme.example/menus/main --json")]
    Get {
        /// DOMAIN or DOMAIN/KIND/NAME.
        path: String,
        #[command(flatten)]
        target: Target,
    },
    /// Makes an object, or replaces its fields. Its secrets stay unless they are given.
    #[command(after_help = "Examples:\n  rehome objects put acme.example numbers=[+49301234]\n  \
        rehome objects put acme.example/users/11 password=@secret.txt ring_s:=20")]
    Put(Edit),
    /// Changes some fields of an object.
    #[command(after_help = "Examples:\n  rehome objects patch acme.example suspended:=true\n  \
        rehome objects patch acme.example/menus/main keys.1=queue:700 keys.2:=null")]
    Patch(Edit),
    /// Removes an object, or erases a suspended tenant with its users and voicemail.
    #[command(after_help = "Examples:\n  rehome objects delete acme.example/queues/700")]
    Delete(Place),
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
        path: String,
        /// WAV or MP3.
        file: PathBuf,
        #[command(flatten)]
        how: How,
    },
    /// Shows who changed what in an office, the newest first.
    #[command(after_help = "Examples:\n  rehome objects changes acme.example --overruled")]
    Changes {
        /// The domain of the office.
        tenant: String,
        /// Only the changes that have lost against a concurrent one.
        #[arg(long)]
        overruled: bool,
        /// How many, up to 1000.
        #[arg(long, default_value_t = 50)]
        limit: usize,
        #[command(flatten)]
        target: Target,
    },
    /// Writes a tenant's objects, prompts, voicemail and CDRs into a new folder, without secrets.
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
    /// `FIELD=TEXT`, `FIELD=[TEXT,TEXT]`, `FIELD=@FILE`, or `FIELD:=JSON` for other values.
    #[arg(value_name = "FIELD")]
    fields: Vec<String>,
}

#[derive(Clone, Debug, Args)]
pub struct Place {
    /// DOMAIN or DOMAIN/KIND/NAME.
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

/// The kinds that a tenant's token sees, and the others.
const KINDS: [&str; 7] = ["users", "numbers", "menus", "schedules", "queues", "rooms", "prompts"];
const OPERATORS_KINDS: [&str; 2] = ["routes", "trunks"];

pub(super) fn run(command: &ObjectsCommand) -> Result<String, ClientError> {
    match command {
        ObjectsCommand::List { path, target } => {
            let client = target.client()?;
            let objects = match path.as_deref().map(|path| path.trim_end_matches('/')) {
                None => all_pages(&client, "/v1/tenants")?,
                Some(path) if path.contains('/') => all_pages(&client, &route(path))?,
                Some(tenant) => all_of(&client, tenant)?,
            };
            target.print(&ObjectsPage { objects, next: None }, |page| {
                page.objects.iter().map(line).collect()
            })
        }
        ObjectsCommand::Get { path, target } => {
            target.get(&route(path), |object: &OfficeObject| {
                line(object)
                    + &object
                        .etag
                        .as_ref()
                        .map(|etag| format!("ETag: {etag}\n"))
                        .unwrap_or_default()
            })
        }
        ObjectsCommand::Put(edit) => {
            edit.place.send(ObjectVerb::Put, Some(fields::read(&edit.fields)?))
        }
        ObjectsCommand::Patch(edit) => {
            edit.place.send(ObjectVerb::Patch, Some(fields::read(&edit.fields)?))
        }
        ObjectsCommand::Delete(place) => place.send(ObjectVerb::Delete, None),
        ObjectsCommand::Batch { file, how } => {
            let text = connector::text_file::read(file).map_err(|error| about(file, &error))?;
            how.send("POST", "/v1/batch", text.as_bytes())
        }
        ObjectsCommand::Upload { path, file, how } => {
            let sound = std::fs::read(file).map_err(|error| about(file, &error))?;
            how.send("PUT", &format!("{}/sound", route(path)), &sound)
        }
        ObjectsCommand::Changes { tenant, overruled, limit, target } => {
            let route = format!("{}/changes?overruled={overruled}&limit={limit}", route(tenant));
            target.get(&route, |page: &ObjectChanges| page.changes.iter().map(story).collect())
        }
        ObjectsCommand::Export { tenant, folder, target } => export::run(tenant, folder, target),
    }
}

fn about(file: &Path, error: &std::io::Error) -> ClientError {
    ClientError::Declined(format!("{}: {error}", file.display()))
}

fn escaped(text: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'.').remove(b'-').remove(b'_');
    utf8_percent_encode(text, RESERVED).to_string()
}

fn route(path: &str) -> String {
    format!("/v1/tenants/{}", path.split('/').map(escaped).collect::<Vec<_>>().join("/"))
}

fn all_pages(client: &Client, route: &str) -> Result<Vec<OfficeObject>, ClientError> {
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
    for kind in KINDS.iter().chain(&OPERATORS_KINDS) {
        match all_pages(client, &format!("{}/{kind}", route(tenant))) {
            Err(ClientError::Refused { status: 403, .. }) if OPERATORS_KINDS.contains(kind) => {}
            objects => all.extend(objects?),
        }
    }
    Ok(all)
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
        self.how.send(
            "POST",
            "/v1/batch",
            serde_json::json!(ObjectBatch { edits: vec![edit] }).to_string().as_bytes(),
        )
    }
}

impl How {
    fn send(&self, method: &str, route: &str, body: &[u8]) -> Result<String, ClientError> {
        let Self { dry_run, adopt, target } = self;
        let mut client = target.client()?;
        client.from = std::env::var("SUDO_USER").or_else(|_| std::env::var("USER")).ok();
        let answer =
            client.bytes(method, &format!("{route}?dry_run={dry_run}&adopt={adopt}"), body)?;
        let changed = serde_json::from_slice(&answer)
            .map_err(|it| ClientError::Unreadable(it.to_string()))?;
        target.print(&changed, outcome)
    }
}

fn outcome(changed: &ObjectsChanged) -> String {
    let mut text: String = changed.objects.iter().map(line).collect();
    text.extend(changed.removed.iter().map(|path| format!("{path}  (removed)\n")));
    text.extend(changed.warnings.iter().map(|warning| format!("warning: {warning}\n")));
    text + if changed.dry_run { "Nothing was changed.\n" } else { "The change is in force.\n" }
}

fn line(OfficeObject { path, source, fields, secrets, .. }: &OfficeObject) -> String {
    let mut text = format!("{path}  {}", serde_json::json!(fields));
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
    let mut text =
        format!("{time}  {path}  {verb} by {by}{}\n", if *overruled { "  OVERRULED" } else { "" });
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
