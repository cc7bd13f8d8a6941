//! Takes the file of an office apart: what goes into the directory, and what is left of its text.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use node_config::sections::applications::Compiled;
use node_config::source::Source;
use node_stores::events::copy::{Filling, Pages};
use node_stores::offices::{Backup, Offices};
use node_stores::users::Manager;
use toml_edit::{DocumentMut, Item};

use crate::archive::Places;
use crate::expand::DERIVED;
use crate::layout::Layout;
use crate::{About as _, Outcome, told};

/// What only a lone node has, beside the keys that are derived.
const OF_A_LONE_NODE: [&str; 3] = ["registrar.keep_file", "limits.drain_s", "media.relays"];

#[derive(Default)]
pub(super) struct Office {
    pub(super) text: String,
    /// Each address with its row.
    pub(super) users: Vec<(String, String)>,
    pub(super) objects: Backup,
    pub(super) recordings: Option<PathBuf>,
    /// The folder of the office's events, among which are its trunk legs.
    pub(super) events: Option<PathBuf>,
    /// An archive that has all of the above, and more.
    pub(super) saved: Option<super::restore::Saved>,
    /// Whether it has had calls before, as an export or an archive has.
    pub(super) is_restored: bool,
    /// Whether its named tokens are revoked before the deployment starts.
    pub(super) revokes_tokens: bool,
}

impl Office {
    /// A file that is no office's is returned as it is.
    pub(super) fn read(file: &Path, compiled: &Compiled) -> Outcome<Self> {
        let text = Source::read(file).map_err(|mistake| mistake.to_string())?.text.0;
        // The mistakes of the hosts are told while the text has the operator's lines.
        Layout::resolve(&file.display().to_string(), &text, &Default::default())?;
        let mut document: DocumentMut = text.parse().about(file.display())?;
        if document.get("sip").and_then(|sip| sip.get("listen")).is_none() {
            return Ok(Self { text, ..Self::default() });
        }
        let (config, _) = node_config::load(file, None, compiled).map_err(told)?;
        if config.admin.as_ref().is_some_and(|admin| admin.token.is_some()) {
            eprintln!("note: each host has its own admin.token, in place of that of the office");
        }
        if config.registrar.is_some() {
            eprintln!(
                "note: registrations are not taken over, so a phone gets no calls until it \
                 registers again: restart the phones when `rehome drill` has passed"
            );
        }
        let objects = Offices::open(&config)?.backup()?;
        let mut office = Self { objects, ..Self::default() };
        let mut gone = [&DERIVED[..], &OF_A_LONE_NODE].concat();
        if let Some(users) = config.users.as_ref().filter(|users| users.is_own()) {
            let listing = Manager::of(&config)?.list()?;
            listing.mistakes.iter().for_each(|mistake| eprintln!("warning: {mistake}"));
            users.file.iter().try_for_each(|file| must_exist(file))?;
            office.users = listing.rows();
            gone.extend(["user", "users.url"]);
            document.entry("users").or_insert(toml_edit::table());
        }
        if let Some(folder) = config.storage.as_ref().and_then(|storage| storage.folder.as_ref()) {
            // An office that has never run has neither of its folders.
            match must_exist(folder) {
                Ok(()) => office.recordings = folder.canonicalize().ok(),
                Err(why) => eprintln!("warning: no voicemail is taken over, because {why}"),
            }
            gone.push("storage");
        }
        office.events = config.folder_of_events().filter(|folder| Pages::file(folder).exists());
        gone.into_iter().for_each(|key| remove(&mut document, key));
        Ok(Self { text: document.to_string(), ..office })
    }
}

fn must_exist(path: &Path) -> Outcome {
    let remedy = "run this in the folder in which the office runs";
    path.metadata().map(drop).map_err(|_| format!("there is no {}: {remedy}", path.display()))
}

fn remove(document: &mut DocumentMut, key: &str) {
    let Some((name, key)) = key.split_once('.') else { return drop(document.remove(key)) };
    let Some(section) = document.get_mut(name).and_then(Item::as_table_like_mut) else { return };
    // An empty [users] still makes phones log in.
    if section.remove(key).is_some() && section.is_empty() && name != "users" {
        document.remove(name);
    }
}

/// Copies recordings with their times, which are their versions. Returns how many there are.
pub(super) fn copy_recordings(from: &Path, to: &Path) -> io::Result<usize> {
    if !from.is_dir() {
        fs::copy(from, to)?;
        return File::open(to)?.set_modified(from.metadata()?.modified()?).map(|()| 1);
    }
    node_base::files::private::create_folder(to)?;
    let mut count = 0;
    for entry in from.read_dir()? {
        let name = entry?.file_name();
        if !name.as_encoded_bytes().starts_with(b".") {
            count += copy_recordings(&from.join(&name), &to.join(&name))?;
        }
    }
    Ok(count)
}

/// Copies events into the store of a host, from which the other hosts fetch them. Returns how many
/// there are.
pub(super) fn copy_events(from: &Path, to: &Places) -> Outcome<u64> {
    let Some(folder) = &to.events else { return Ok(0) };
    node_base::files::private::create_folder(folder).about(folder.display())?;
    let mut pages = Pages::open(from).about(from.display())?;
    let mut store = Filling::open(folder, to.site).about(folder.display())?;
    let mut count = 0;
    while let Some(page) = pages.next_page().about(from.display())? {
        count += store.take(&page).about(folder.display())?;
    }
    Ok(count)
}
