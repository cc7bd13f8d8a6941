//! `rehome objects export`: all that the admin API has of one tenant, as files.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Component, Path};

use admin_api::feed::{FeedQuery, Page, TooLate};
use admin_api::{
    CdrQuery, CdrsReply, ObjectBatch, ObjectEdit, OfficeObject, TenantFile, TenantFiles, UsersReply,
};

use super::{Target, about, all_of, escaped, route};
use crate::client::{Client, ClientError};

/// A file is fetched in parts that every process passes on.
const PART_BYTES: usize = 8 << 20;
/// The server takes no more edits in one batch.
const EDITS_MAX: usize = 1_000;

struct Export<'a> {
    client: Client,
    tenant: &'a str,
    folder: &'a Path,
    /// How many things of each sort were written.
    counts: BTreeMap<String, usize>,
}

pub(super) fn run(tenant: &str, folder: &Path, target: &Target) -> Result<String, ClientError> {
    let client = target.client()?;
    let own: OfficeObject = client.get(&route(tenant))?;
    let mut objects = all_of(&client, tenant)?;
    std::fs::DirBuilder::new().mode(0o700).create(folder).map_err(|error| about(folder, &error))?;
    let mut export = Export { client, tenant: &own.path, folder, counts: BTreeMap::new() };
    objects.insert(0, own.clone());
    export.add_users_of_other_sources(&mut objects)?;
    for object in &objects {
        if let Some((_, name)) = object.path.split_once("/prompts/") {
            export.prompt(name)?;
        }
    }
    export.files()?;
    export.batches(objects)?;
    // Each of the two writes what it can get, even if the other one is incomplete.
    export.cdrs().and(export.events())?;
    target.print(&export.counts, |counts| {
        counts.iter().map(|(sort, count)| format!("{sort}: {count}\n")).collect()
    })
}

impl Export<'_> {
    fn count(&mut self, sort: &str, more: usize) {
        *self.counts.entry(sort.into()).or_default() += more;
    }

    fn append(&self, name: &str, content: &[u8]) -> Result<(), ClientError> {
        if !Path::new(name).components().all(|part| matches!(part, Component::Normal(_))) {
            return Err(ClientError::Unreadable(format!("{name:?} is no name of a file")));
        }
        let file = self.folder.join(name);
        std::fs::create_dir_all(file.parent().unwrap_or(self.folder))
            .and_then(|()| std::fs::File::options().create(true).append(true).open(&file))
            .and_then(|mut opened| opened.write_all(content))
            .map_err(|error| about(&file, &error))
    }

    /// Users in a file or a database are no objects, and belong to the tenant all the same.
    fn add_users_of_other_sources(
        &self,
        objects: &mut Vec<OfficeObject>,
    ) -> Result<(), ClientError> {
        let suffix = format!("@{}", self.tenant);
        let all: UsersReply =
            self.client.get(&format!("/v1/users?limit=1000&search={}", escaped(&suffix)))?;
        let is_cut_off = all.total > all.users.len() as u64;
        for user in all.users {
            let Some(name) = user.user.strip_suffix(&suffix) else { continue };
            let path = format!("{}/users/{name}", self.tenant);
            if objects.iter().any(|object| object.path == path) {
                continue;
            } else if is_cut_off {
                return Err(ClientError::Declined(
                    "only 1000 users of a file or a database can be listed".into(),
                ));
            }
            let mut fields =
                serde_json::json!(user.settings).as_object().cloned().unwrap_or_default();
            fields.retain(|_, value| !value.is_null() && *value != "");
            objects.push(OfficeObject { path, fields, ..OfficeObject::default() });
        }
        Ok(())
    }

    /// Writes `objects.json`, and for a large tenant `objects-2.json` and so on.
    fn batches(&mut self, mut objects: Vec<OfficeObject>) -> Result<(), ClientError> {
        self.count("objects", objects.len());
        // Numbers and users are many, and lead to the other objects, so they come last.
        objects.sort_by_key(|object| ["/users/", "/numbers/"].map(|it| object.path.contains(it)));
        let put = |object: &OfficeObject| ObjectEdit {
            path: object.path.clone(),
            fields: Some(object.fields.clone()),
            ..ObjectEdit::default()
        };
        for (some, number) in objects.chunks(EDITS_MAX).zip(1_usize..) {
            let batch = serde_json::json!(ObjectBatch { edits: some.iter().map(put).collect() });
            let suffix = if number == 1 { String::new() } else { format!("-{number}") };
            self.append(&format!("objects{suffix}.json"), format!("{batch:#}\n").as_bytes())?;
        }
        Ok(())
    }

    fn prompt(&mut self, name: &str) -> Result<(), ClientError> {
        let route = route(&format!("{}/prompts/{name}/sound", self.tenant));
        let sound = match self.client.bytes("GET", &route, &[]) {
            Err(ClientError::Refused { status: 404, .. }) => {
                eprintln!("warning: the prompt {name} has no sound");
                return Ok(());
            }
            sound => sound?,
        };
        let ending = if sound.starts_with(b"RIFF") { "wav" } else { "mp3" };
        self.count("prompts", 1);
        self.append(&format!("prompts/{name}.{ending}"), &sound)
    }

    /// The recordings, and all mailboxes with their greetings, also those of removed users.
    fn files(&mut self) -> Result<(), ClientError> {
        let mut next = Some(String::new());
        while let Some(cursor) = next {
            let query = format!("limit=1000&cursor={}", escaped(&cursor));
            let page: TenantFiles =
                self.client.get(&format!("{}/files?{query}", route(self.tenant)))?;
            // An empty file only marks a message as heard.
            for file in page.files.iter().filter(|file| file.bytes > 0) {
                self.file(file)?;
            }
            next = page.next;
        }
        Ok(())
    }

    fn file(&mut self, TenantFile { name, bytes, .. }: &TenantFile) -> Result<(), ClientError> {
        let route = route(&format!("{}/files/{name}", self.tenant));
        for offset in (0..*bytes).step_by(PART_BYTES) {
            match self.client.bytes(
                "GET",
                &format!("{route}?offset={offset}&length={PART_BYTES}"),
                &[],
            ) {
                // The file has expired, or its owner has deleted it, since it was listed.
                Err(ClientError::Refused { status: 404, .. }) if offset == 0 => return Ok(()),
                part => self.append(name, &part?)?,
            }
        }
        self.count(name.split('/').next().unwrap_or_default(), 1);
        Ok(())
    }

    /// The events of its calls, as its own token would get them.
    fn events(&mut self) -> Result<(), ClientError> {
        let tenant = Some(self.tenant.into());
        let mut query = FeedQuery { tenant, as_tenant: true, ..FeedQuery::default() };
        loop {
            let page: Page<serde_json::Value> = match self.client.get_or_gone(&query.path()) {
                Ok(Ok(page)) => page,
                // The oldest events have expired since the page before.
                Ok(Err(TooLate { resume, .. })) => {
                    query.cursor = Some(resume);
                    continue;
                }
                Err(ClientError::Refused { status: 404 | 409, error }) => {
                    eprintln!("warning: no events are exported: {error}");
                    return Ok(());
                }
                Err(error) => return Err(error),
            };
            self.count("events", page.events.len());
            let lines: String = page.events.iter().map(|event| format!("{event}\n")).collect();
            self.append("events.jsonl", lines.as_bytes())?;
            query.cursor = Some(page.cursor);
            if page.more {
                continue;
            }
            let Some(silent) = page.out_of_reach.first() else { return Ok(()) };
            return Err(ClientError::Declined(format!(
                "the export is written, but may lack events of site {}: {}",
                silent.site, silent.why
            )));
        }
    }

    /// The export is for the customer, so it has what the tenant's own token would get.
    fn cdrs(&mut self) -> Result<(), ClientError> {
        let mut query = CdrQuery { tenant: Some(self.tenant.into()), ..CdrQuery::default() };
        let mut missing = BTreeMap::new();
        loop {
            let page = match self.client.get::<CdrsReply>(&(query.path() + "&as_tenant=true")) {
                Err(ClientError::Refused { status: 409 | 502, error })
                    if error.contains("accounting") =>
                {
                    eprintln!("warning: no CDRs are exported: {error}");
                    return Ok(());
                }
                page => page?,
            };
            missing.extend(page.missing);
            self.count("CDRs", page.cdrs.len());
            let lines: String =
                page.cdrs.iter().map(|cdr| format!("{}\n", serde_json::json!(cdr))).collect();
            self.append("cdrs.jsonl", lines.as_bytes())?;
            query.cursor = page.next;
            if query.cursor.is_none() {
                break;
            }
        }
        // A script that erases the tenant next must stop here.
        let Some((site, why)) = missing.first_key_value() else { return Ok(()) };
        Err(ClientError::Declined(format!(
            "the export is written, but may lack CDRs of site {site}: {why}"
        )))
    }
}
