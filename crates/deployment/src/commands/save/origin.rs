//! Finds out what a host or a single server has to save, and whether that is all there is.

use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};
use std::time::Duration;

use admin_api::StatusReply;
use node_config::Config;
use node_config::sections::applications::Compiled;
use node_config::sections::member::LAST_BACKUP;
use node_stores::events::copy::Pages;
use node_stores::events::{Held, Question};
use node_stores::objects::Storage;
use serde_json::Value;

use super::{count_stored, name_of_file};
use crate::archive::{self, Head, Places, Server};
use crate::entries::{BackedUp, Kind as _, Member};
use crate::home::Home;
use crate::hosting::seal;
use crate::layout::{Host, Layout, port};
use crate::{About as _, Outcome, attachments, link, told, within};

/// This host has so long to get what the others had when the backup began.
const CATCHES_UP_WITHIN_S: u64 = 10;

pub(super) struct Origin {
    pub(super) head: Head,
    /// Files and folders that are saved as they are, by their names in the archive.
    pub(super) files: BTreeMap<PathBuf, PathBuf>,
    pub(super) users_database: Option<PathBuf>,
    /// The domains of the operator's own users.
    pub(super) own_domains: Vec<String>,
    /// The edge of a host.
    pub(super) edge: Option<cli::Client>,
    /// The storage of a host, which repairs a file when that is read.
    storage: Option<Storage>,
    /// What Rehome needs, and others keep.
    pub(super) left_out: Vec<String>,
    /// Why the backup may lack what another host has.
    pub(super) doubts: Vec<String>,
}

impl Origin {
    pub(super) fn of_host(home: &Home, compiled: &Compiled) -> Outcome<Self> {
        let store = home.store_of_member()?;
        let mut doubts = link::catch_up(home, &store)?;
        let settings = store.settings()?;
        let layout = Layout::here(home, &settings)?;
        let own = layout.host(&home.name()?)?;
        if !layout.has_edge(own) {
            let hosts: Vec<_> = layout.edges().map(|host| host.name.as_str()).collect();
            return Err(format!(
                "host {} keeps no voicemail and no bills\n  remedy: run this at {}",
                own.name,
                hosts.join(" or ")
            ));
        }
        let config = home.config(compiled)?;
        let places = Places::of_host(home, &config);
        for other in layout.edges().filter(|other| other.name != own.name) {
            if Member::get(&store, &other.name)?.is_some()
                && let Err(why) = await_level(home, &layout, other, &places)
            {
                doubts.push(format!(
                    "voicemail or bills of host {} may be missing: {why}",
                    other.name
                ));
            }
        }
        let mut left_out = kept_by_others(&config);
        let values: Value = toml::from_str(&settings.text).unwrap_or_default();
        for (_, path) in attachments::named(&values) {
            left_out.extend(Path::new(path).is_absolute().then(|| path.to_owned()));
        }
        if layout.mover.is_some() {
            left_out.push("the `move` program and its keys, in /etc/rehome".into());
        }
        let mut files = BTreeMap::new();
        if seal::is_allowed() {
            files.insert(archive::HOSTING_KEY.into(), seal::KEY_FILE.into());
        }
        let edge = home.client(layout.at(own, port::ADMIN))?.waiting(Duration::from_secs(30));
        let mut head = Head::now(places, None);
        head.lacks_host = !doubts.is_empty();
        let storage = Storage::at(&config, vec![layout.at(own, port::STORAGE)])?;
        Ok(Self {
            head,
            files,
            users_database: None,
            own_domains: own_domains(&config),
            edge: Some(edge),
            storage: Some(storage),
            left_out,
            doubts,
        })
    }

    pub(super) fn of_server(file: &Path, compiled: &Compiled) -> Outcome<Self> {
        let text = std::fs::read_to_string(file).about(file.display())?;
        if crate::is_deployment(file) {
            return Err(
                "a deployment saves itself: leave out --config, and run this at a host".into()
            );
        }
        let (config, _) = node_config::load(file, None, compiled).map_err(told)?;
        if !config.stands_alone() {
            return Err("this process is one of several, so back up the files and folders that \
                        their configurations name"
                .into());
        }
        let folder = std::env::current_dir().about("the working directory")?;
        let whole = |path: &Path| without_dots(&folder.join(path));
        let users = config.users.as_ref();
        let users_file = users.and_then(|users| users.file.clone());
        let url = users.and_then(|users| users.url.as_ref()?.strip_prefix("sqlite:"));
        let users_database = url.map(PathBuf::from);
        let users_text = users_file.as_ref().and_then(|file| std::fs::read_to_string(file).ok());
        let mut named = Vec::from_iter(users_file.clone());
        for text in [text].into_iter().chain(users_text) {
            let values = toml::from_str(text.trim_start_matches('\u{feff}')).unwrap_or_default();
            let all =
                attachments::named(&values).into_iter().filter(|(key, _)| *key != "keep_file");
            named.extend(all.map(|(_, path)| PathBuf::from(path)));
        }
        must_find_all(&config, named.iter().chain(&users_database))?;
        let mut places = Places::of(&config, &folder);
        places.events.take_if(|folder| !Pages::file(folder).exists());
        let own = whole(file);
        let all = named.iter().map(|path| whole(path)).chain([own.clone()]);
        let files = all.map(|path| (name_of_file(&path), path)).collect();
        let users = users_file.iter().chain(&users_database).map(|path| whole(path)).collect();
        Ok(Self {
            head: Head::now(places, Some(Server { config: own, users })),
            files,
            users_database: users_database.map(|path| whole(&path)).filter(|path| path.exists()),
            own_domains: own_domains(&config),
            edge: None,
            storage: None,
            left_out: kept_by_others(&config),
            doubts: Vec::new(),
        })
    }

    /// Has the storage fetch a zeroed file from the other host, if it can.
    pub(super) fn repair(&self, key: &str) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        if let Some(storage) = &self.storage
            && let Ok(runtime) = runtime
        {
            // The caller looks at the file again.
            drop(runtime.block_on(storage.get(key)));
        }
    }

    /// Tells the console when the backup was made.
    pub(super) fn note_backup(&self, home: &Home) -> Outcome {
        let at_s = self.head.made_at_s;
        if self.head.server.is_none() {
            return BackedUp { at_s }.put(&home.store()?, "");
        }
        let Some(data_dir) = &self.head.places.data_dir else { return Ok(()) };
        let file = data_dir.join(LAST_BACKUP);
        let written = node_base::files::atomic::write_keeping_owner(&file, &at_s.to_string());
        written.map(drop).about(file.display())
    }
}

/// A relative path leads to nothing if the server runs in another folder than this command. The
/// backup would then lack users or bills without a word.
fn must_find_all<'a>(config: &Config, files: impl Iterator<Item = &'a PathBuf>) -> Outcome {
    let written = Places::of(config, Path::new(""));
    let mut needed =
        Vec::from_iter([written.data_dir.clone(), written.storage].into_iter().flatten());
    // A relative `data_dir` that exists proves the folder. The server may not have needed the rest.
    if written.data_dir.is_none_or(|folder| folder.is_absolute()) {
        let others = files.cloned().chain(written.events).chain(written.cdrs);
        needed.extend(others.filter(|path| path.is_relative()));
    }
    for path in needed {
        let remedy = "start the server once, and run this in the folder in which it runs";
        path.metadata().map_err(|it| format!("{}: {it}\n  remedy: {remedy}", path.display()))?;
    }
    Ok(())
}

/// An archive takes no path with `..` in it.
fn without_dots(path: &Path) -> PathBuf {
    let mut plain = PathBuf::new();
    for part in path.components() {
        match part {
            Component::ParentDir => drop(plain.pop()),
            part => plain.push(part),
        }
    }
    plain
}

fn own_domains(config: &Config) -> Vec<String> {
    let domains = config.registrar.iter().flat_map(|registrar| &registrar.domains);
    domains.map(|domain| domain.to_ascii_lowercase()).collect()
}

fn kept_by_others(config: &Config) -> Vec<String> {
    let mut all = Vec::new();
    if config.storage.as_ref().is_some_and(|storage| storage.s3.is_some()) {
        all.push("the bucket of S3, which has voicemail, recordings and prompts".into());
    }
    if config.users.as_ref().is_some_and(|users| !users.is_own()) {
        all.push("the database or the LDAP directory of the users".into());
    }
    all
}

/// Waits until this host has the files and the events that another one has now. A host that has
/// just joined or returned may still be fetching them.
fn await_level(home: &Home, layout: &Layout, other: &Host, places: &Places) -> Outcome {
    for process in layout.processes_of(other) {
        if process.role.has_tier()
            && let Some(folder) = &places.storage
        {
            within(CATCHES_UP_WITHIN_S, || {
                let status: StatusReply = home.get(process.admin, "/v1/status")?;
                let theirs = status.storage.unwrap_or_default();
                // It takes that host a second to notice that this one has lost files.
                let lacking = theirs.objects.saturating_sub(count_stored(folder)? as u64);
                match theirs.at_risk.max(lacking) {
                    0 => Ok(()),
                    files => Err(format!("this host may lack {files} of its files")),
                }
            })?;
        }
        if process.role.has_engine()
            && let Some(folder) = &places.events
        {
            let asked =
                home.client(process.admin)?.post("/v1/event-store/question", &Question::Held);
            let held: Held = asked.about(process.admin)?;
            if held.is_failing {
                return Err("its disk takes no events".into());
            }
            within(CATCHES_UP_WITHIN_S, || {
                let own =
                    Pages::open(folder).and_then(|pages| pages.held()).about(folder.display())?;
                own.covers(&held.cursor).then_some(()).ok_or("this host lacks some events".into())
            })?;
        }
    }
    Ok(())
}
