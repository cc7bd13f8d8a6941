//! The archive of a deployment: its directory as an export, and the stores of a new first host.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::Path;

use cli::progress::Progress;
use node_config::sections::applications::Compiled;
use node_stores::directory::{FILE, Store, USER};
use node_stores::events::copy::Filling;
use node_stores::objects::Storage;
use node_stores::offices::Offices;

use super::super::export::Export;
use crate::archive::{self, Archive, Entry, Places};
use crate::entries::{BackedUp, Drilled, Invitation, Kind, LookToken, Member, Retired};
use crate::entries::{Secret, State};
use crate::home::Home;
use crate::hosting::releases::AtHost;
use crate::layout::{Layout, port};
use crate::proposal::Trial;
use crate::{About as _, Outcome, drill, incarnation};

/// The entries that speak of the machines which the deployment had.
const OF_HOSTS: [&str; 10] = [
    AtHost::PREFIX,
    BackedUp::PREFIX,
    Drilled::PREFIX,
    Invitation::PREFIX,
    LookToken::PREFIX,
    Member::PREFIX,
    Retired::PREFIX,
    Secret::PREFIX,
    State::PREFIX,
    incarnation::PREFIX,
];
/// The keys of the prompts' sounds begin with this, and end with the digest of their content.
const PROMPTS: &str = "tenants/";
/// In a folder that a restore has filled: the time of its backup.
const RESTORED_FROM: &str = ".restored-from";

pub(in crate::commands) struct Saved {
    pub(in crate::commands) archive: Archive,
    directory: Store,
}

/// What [`unpack_stores`] has brought back.
#[derive(Default, serde::Serialize)]
pub(in crate::commands) struct Unpacked {
    pub(in crate::commands) stored_files: usize,
    pub(in crate::commands) events: u64,
    /// The files that stay as they were, because they exist.
    pub(in crate::commands) kept_files: usize,
}

impl Saved {
    pub(super) fn open(archive: Archive, progress: &Progress) -> Outcome<Self> {
        let folder = Trial::new()?;
        let file = folder.home().path(FILE);
        archive.for_each(archive::DIRECTORY, progress, |_, entry| {
            entry.unpack(&file).map(drop).about(file.display())
        })?;
        // The folder goes now, so that no interrupt leaves the secrets there. Open files live on.
        Ok(Self { archive, directory: Store::open(&folder.home().0)? })
    }

    pub(super) fn export(&self) -> Outcome<Export> {
        Export::of(&self.directory)
    }

    pub(super) fn has_sounds(&self) -> bool {
        self.archive.head.places.storage.is_some()
    }

    /// Fills the empty directory of a new first host, except for the settings.
    pub(in crate::commands) fn fill(&self, store: &Store) -> Outcome {
        let of_drills = format!("{USER}{}", drill::NAME);
        store.copy_from(&self.directory, |key| {
            !key.starts_with(&of_drills) && !OF_HOSTS.iter().any(|prefix| key.starts_with(prefix))
        })
    }

    /// Brings the other stores of that host back.
    pub(in crate::commands) fn unpack(&self, places: &Places) -> Outcome<Unpacked> {
        refuse_to_mix(&self.archive, places)?;
        unpack_stores(&self.archive, places, &mut Progress::new())
    }

    /// What the operator of the restored deployment has to know.
    pub(super) fn advice(&self) -> Outcome<String> {
        let mut text = format!("{} Each host has a new admin.token.", lacks(&self.archive));
        self.archive.for_each(archive::HOSTING_KEY, &Progress::new(), |_, _| {
            text += &format!(
                "\nTo run the hosted applications, give each host their key:\n  tar -xOf {} {} | \
                 sudo rehome hosting allow -",
                self.archive.path.display(),
                archive::HOSTING_KEY
            );
            Ok(())
        })?;
        Ok(text)
    }

    /// Gives the running deployment the sounds that its prompts lack, by an ordinary put.
    pub(super) fn put_sounds(
        &self,
        home: &Home,
        offices: &Offices,
        compiled: &Compiled,
    ) -> Outcome {
        let mut missing = offices.all_sounds_in_use();
        if missing.is_empty() || !self.has_sounds() {
            return Ok(());
        }
        let layout = Layout::here(home, &home.store()?.settings()?)?;
        let servers = layout.edges().map(|host| layout.at(host, port::STORAGE)).collect();
        let storage = Storage::at(&home.config(compiled)?, servers)?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.about("a runtime")?;
        for object in runtime.block_on(storage.list_all(PROMPTS)).about("the storage")? {
            missing.remove(&object.key);
        }
        // A tenant that was erased meanwhile has other keys for the same sounds.
        let mut by_digest: BTreeMap<_, Vec<&String>> = BTreeMap::new();
        for key in &missing {
            by_digest.entry(Path::new(key).file_name()).or_default().push(key);
        }
        let folder = format!("{}{PROMPTS}", archive::STORAGE);
        self.archive.for_each(&folder, &Progress::new(), |name, entry| {
            let Some(keys) = by_digest.get(&name.file_name()) else { return Ok(()) };
            let sound = entry.bytes().about(name.display())?;
            for key in keys {
                runtime.block_on(storage.put(key, sound.clone().into())).about(key)?;
            }
            Ok(())
        })
    }
}

/// Says from when on a restored machine knows nothing.
pub(super) fn lacks(archive: &Archive) -> String {
    let made_at = jiff::Timestamp::from_second(archive.head.made_at_s.cast_signed());
    let made_at = made_at.unwrap_or_default();
    format!("The backup is of {made_at}. Later changes, messages and trunk legs are lost.")
}

/// A restore may be repeated, but one of another backup would keep what the first one has left.
pub(super) fn refuse_to_mix(archive: &Archive, places: &Places) -> Outcome {
    let mut left = Vec::new();
    for folder in [&places.storage, &places.events].into_iter().flatten() {
        let made_at = fs::read_to_string(folder.join(RESTORED_FROM));
        if made_at.is_ok_and(|it| it != archive.head.made_at_s.to_string()) {
            left.push(folder.display().to_string());
        }
    }
    if left.is_empty() {
        return Ok(());
    }
    Err(format!("another backup was restored here\n  remedy: move {} away", left.join(" and ")))
}

/// Makes a folder for the owner of its first entry, and notes which backup fills it.
fn claim(folder: &Path, first: &Entry<'_>, archive: &Archive) -> Outcome {
    let file = folder.join(RESTORED_FROM);
    first.make_folder(folder).about(folder.display())?;
    fs::write(&file, archive.head.made_at_s.to_string()).about(file.display())
}

/// Unpacks the storage, the events and the CDRs, and returns when the disks have them.
pub(super) fn unpack_stores(
    archive: &Archive,
    places: &Places,
    progress: &mut Progress,
) -> Outcome<Unpacked> {
    let mut unpacked = Unpacked::default();
    let folder_of_cdrs = places.cdrs.as_deref().and_then(Path::parent);
    let of_files = [
        (
            "restoring voicemail, recordings and prompts",
            archive::STORAGE,
            places.storage.as_deref(),
        ),
        ("restoring CDRs", archive::CDRS, folder_of_cdrs),
    ];
    for (step, prefix, folder) in of_files {
        let Some(folder) = folder else { continue };
        progress.begin(step);
        let mut is_first = prefix == archive::STORAGE;
        archive.for_each(prefix, progress, |name, entry| {
            if std::mem::take(&mut is_first) {
                claim(folder, entry, archive)?;
            }
            let target = folder.join(name);
            match entry.unpack(&target).about(target.display())? {
                true => unpacked.stored_files += usize::from(prefix == archive::STORAGE),
                false => unpacked.kept_files += 1,
            }
            Ok(())
        })?;
        sync_disk_of(folder)?;
    }
    if let Some(folder) = &places.events {
        progress.begin("restoring events and trunk legs");
        unpacked.events = unpack_events(archive, folder, places.site, progress)?;
    }
    Ok(unpacked)
}

fn unpack_events(archive: &Archive, folder: &Path, site: u16, progress: &Progress) -> Outcome<u64> {
    let name = folder.display();
    let mut events = 0;
    let mut store = None;
    archive.for_each(archive::EVENTS, progress, |_, entry| {
        let filling = match &mut store {
            Some(filling) => filling,
            None => {
                claim(folder, entry, archive)?;
                let filling = Filling::open(folder, site).about(&name)?;
                for file in folder.read_dir().about(&name)? {
                    entry.hand_over(&file.about(&name)?.path());
                }
                store.insert(filling)
            }
        };
        events += filling.take(&entry.bytes().about(&name)?).about(&name)?;
        Ok(())
    })?;
    Ok(events)
}

/// Makes all that was unpacked below a folder durable. A folder without entries may not exist.
pub(super) fn sync_disk_of(folder: &Path) -> Outcome {
    let Ok(file) = File::open(folder) else { return Ok(()) };
    nix::unistd::syncfs(file).about(folder.display())
}
