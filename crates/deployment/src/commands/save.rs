//! `rehome save`: writes all that a deployment or a single server has into one archive, while calls
//! go on. The parts are read one after the other, so each is as new as the one before.

mod cdrs;
mod origin;

use std::fs::{self, File};
use std::io::{self, BufWriter, Read as _, Write as _};
use std::path::{Path, PathBuf};

use clap::Args;
use cli::progress::Progress;
use node_base::files::atomic::Draft;
use node_base::files::lock::FileLock;
use node_base::files::private;
use node_config::sections::applications::Compiled;
use node_stores::directory::Store;
use node_stores::events::copy::Pages;
use node_stores::objects::{is_piece, is_zeroed_sound};
use serde::Serialize;
use serde_json::json;

use super::Report;
use crate::archive::{self, Archive, Writer};
use crate::entries::{Kind as _, Secret};
use crate::home::Home;
use crate::{About as _, Outcome};
use origin::Origin;

/// The exit status of a backup that may lack something.
const INCOMPLETE: u8 = 3;

/// The arguments of `rehome save`.
#[derive(Debug, Args)]
pub struct Arguments {
    /// The archive. An earlier one is replaced when the new one has passed its check.
    file: PathBuf,
    /// The configuration file of a single server.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Prints one JSON object.
    #[arg(long)]
    pub(super) json: bool,
}

#[derive(Default, Serialize)]
struct Counts {
    /// Voicemail, recordings and prompts.
    stored_files: usize,
    bytes_of_events: usize,
    bytes_of_cdrs: u64,
    zeroed_files: usize,
    #[serde(skip)]
    first_zeroed: Option<String>,
    /// Why CDRs of another host may be missing.
    #[serde(skip)]
    doubt: Option<String>,
}

struct Saving<'a> {
    writer: Writer<'a>,
    progress: &'a mut Progress,
    /// Where a database or CDRs wait until their length is known.
    scratch: PathBuf,
    counts: Counts,
}

pub(super) fn save(home: &Home, arguments: &Arguments, compiled: &Compiled) -> Outcome<Report> {
    let file = std::path::absolute(&arguments.file).about(arguments.file.display())?;
    let name = file.display();
    if arguments.file == Path::new("-") || file.symlink_metadata().is_ok_and(|it| !it.is_file()) {
        return Err(format!("{name} is no plain file: name one, such as rehome.tar"));
    }
    let is_other = |it: fs::Metadata| it.len() > 0 && !Archive::is_one(&file);
    if file.metadata().is_ok_and(is_other) {
        return Err(format!("{name} exists, and is no backup: name another file"));
    }
    let folder =
        File::open(file.parent().unwrap_or(&file)).about(format!("the folder of {name}"))?;
    // Two backups must not share the draft. Some file systems have no such locks.
    let _turn = FileLock::wait_for(folder).ok();
    let origin = match &arguments.config {
        Some(config) => Origin::of_server(config, compiled)?,
        None => Origin::of_host(home, compiled)?,
    };
    let mut progress = Progress::new();
    let (draft, counts) = write_and_check(&origin, &file, &mut progress)?;
    drop(progress);
    let mut warnings = origin.doubts.clone();
    warnings.extend(counts.doubt.clone());
    if origin.head.failing_since_ms.is_some() {
        warnings.push("the newest calls are missing, because this disk is full or fails".into());
    }
    if let Some(first) = &counts.first_zeroed {
        let count = counts.zeroed_files;
        warnings.push(format!(
            "{count} sounds have only zeros, such as {first}. Unless another host is down that has \
             them, delete them in the console"
        ));
    }
    let is_complete = warnings.is_empty();
    let status = if is_complete { 0 } else { INCOMPLETE };
    if let Some(earlier) = put_in_place(&draft, &file, is_complete).about(&name)? {
        warnings.push(format!("{} is kept until a backup is complete", earlier.display()));
    }
    if let Err(why) = origin.note_backup(home) {
        warnings.push(format!("the console will not show this backup: {why}"));
    }
    let bytes = file.metadata().about(&name)?.len();
    let mut text: String = warnings.iter().map(|it| format!("warning: {it}\n")).collect();
    text += &format!(
        "{name} is written and checked. It has {:.1} MB: the settings, the users and objects, {} \
         stored files, {:.1} MB of events, and {:.1} MB of CDRs.",
        bytes as f64 / 1e6,
        counts.stored_files,
        counts.bytes_of_events as f64 / 1e6,
        counts.bytes_of_cdrs as f64 / 1e6
    );
    for what in &origin.left_out {
        text += &format!("\nBack up yourself: {what}");
    }
    let json = json!({
        "file": file, "bytes": bytes, "saved": counts, "left_out": origin.left_out,
        "warnings": warnings,
    });
    Ok(Report { text, json, status })
}

/// An incomplete backup must not destroy the last complete one. Returns where that is kept.
fn put_in_place(draft: &Draft<'_>, file: &Path, is_complete: bool) -> io::Result<Option<PathBuf>> {
    let earlier = file.with_added_extension("rehome-earlier");
    if !is_complete && !earlier.exists() && Archive::is_one(file) {
        fs::rename(file, &earlier)?;
    }
    draft.commit()?;
    if is_complete && Archive::is_one(&earlier) {
        fs::remove_file(&earlier)?;
    }
    Ok(earlier.exists().then_some(earlier))
}

fn write_and_check<'a>(
    origin: &Origin,
    file: &'a Path,
    progress: &mut Progress,
) -> Outcome<(Draft<'a>, Counts)> {
    let unchanged = |why| format!("{why}\n{} was not changed.", file.display());
    let draft_path = file.with_added_extension("rehome-new");
    let draft = Draft::at(draft_path.clone(), file);
    let scratch = file.with_added_extension("rehome-database");
    let mut counts = Counts::default();
    let staged = draft.stage(|out| {
        let writer = Writer::begin(out, &origin.head)?;
        let saving =
            Saving { writer, progress, scratch: scratch.clone(), counts: Counts::default() };
        counts = saving.write(origin).map_err(io::Error::other)?;
        Ok(())
    });
    drop(fs::remove_file(scratch));
    let written = staged.about(file.display()).map_err(unchanged)?;
    // The check is to read the disk, and not what the kernel remembers.
    let advice = nix::fcntl::PosixFadviseAdvice::POSIX_FADV_DONTNEED;
    let _advised = nix::fcntl::posix_fadvise(&written, 0, 0, advice);
    Archive::open(&draft_path, progress).inspect_err(|_| draft.discard()).map_err(unchanged)?;
    Ok((draft, counts))
}

impl Saving<'_> {
    fn write(mut self, origin: &Origin) -> Outcome<Counts> {
        let places = &origin.head.places;
        self.progress.begin("saving settings, users and objects");
        if let Some(folder) = &places.directory {
            self.add_directory(folder)?;
            self.add_offices(folder, &origin.own_domains)?;
        }
        if let Some(file) = &origin.users_database {
            self.add_database(&name_of_file(file), file)?;
        }
        for (name, path) in &origin.files {
            self.add_all(name, path)?;
        }
        if let Some(folder) = &places.storage {
            self.add_storage(folder, origin)?;
        }
        if let Some(folder) = &places.events {
            self.add_events(folder)?;
        }
        if let Some(file) = &places.cdrs {
            self.add_cdrs(file, origin)?;
        }
        self.writer.finish().about("the archive")?;
        Ok(self.counts)
    }

    /// The sites' secret is left out. A restore makes a new one, and whoever has the present one
    /// can pass for a site of the running deployment.
    fn add_directory(&mut self, folder: &Path) -> Outcome {
        let path = folder.join(node_stores::directory::FILE);
        // A missing or damaged directory is reported by its own name, and not by that of the copy.
        path.metadata().about(path.display())?;
        Store::open(folder)?;
        node_stores::sqlite::copy(&path, &self.scratch)?;
        node_stores::directory::erase_from_copy(&self.scratch, Secret::PREFIX)?;
        self.add_scratch(Path::new(archive::DIRECTORY), &path)
    }

    fn add_database(&mut self, name: &Path, path: &Path) -> Outcome {
        node_stores::sqlite::copy(path, &self.scratch)?;
        self.add_scratch(name, path)
    }

    /// Adds the scratch file, with the owner and the time of the file at `path`.
    fn add_scratch(&mut self, name: &Path, path: &Path) -> Outcome {
        let original = path.metadata().about(path.display())?;
        let copy = File::open(&self.scratch).about(self.scratch.display())?;
        let length = copy.metadata().about(self.scratch.display())?.len();
        self.writer.add(name, &original, length, copy).about(path.display())
    }

    fn add_offices(&mut self, folder: &Path, own_domains: &[String]) -> Outcome {
        let name = self.scratch.display();
        let mut lines = BufWriter::new(private::create(&self.scratch).about(&name)?);
        Store::open(folder)?.each_saved_office(own_domains, |office| {
            serde_json::to_writer(&mut lines, office).about(&name)?;
            writeln!(lines).about(&name)
        })?;
        lines.flush().about(&name)?;
        self.writer.add_file(Path::new(archive::OFFICES), &self.scratch).map(drop).about(&name)
    }

    /// Adds a file, or all files of a folder.
    fn add_all(&mut self, name: &Path, path: &Path) -> Outcome {
        if !path.is_dir() {
            return self.writer.add_file(name, path).map(drop).about(path.display());
        }
        for entry in path.read_dir().about(path.display())? {
            let inner = entry.about(path.display())?.file_name();
            self.add_all(&name.join(&inner), &path.join(&inner))?;
        }
        Ok(())
    }

    fn add_storage(&mut self, folder: &Path, origin: &Origin) -> Outcome {
        self.progress.begin("saving voicemail, recordings and prompts");
        let total = count_stored(folder)?;
        walk_storage(folder, Path::new(""), &mut |key| {
            // No call outlasts a restore, so nobody would join the pieces of its recording.
            let text = key.to_string_lossy();
            if is_piece(&text) {
                return Ok(());
            }
            let path = folder.join(key);
            if is_zeroed(&text, &path) {
                origin.repair(&text);
                if is_zeroed(&text, &path) {
                    self.counts.zeroed_files += 1;
                    self.counts.first_zeroed.get_or_insert(path.display().to_string());
                }
            }
            let name = Path::new(archive::STORAGE).join(key);
            if self.writer.add_file(&name, &path).about(path.display())? {
                self.counts.stored_files += 1;
            }
            self.progress.count(self.counts.stored_files, total);
            Ok(())
        })
    }

    fn add_events(&mut self, folder: &Path) -> Outcome {
        self.progress.begin("saving events and trunk legs");
        let file = Pages::file(folder);
        let original = file.metadata().about(file.display())?;
        let mut pages = Pages::open(folder).about(file.display())?;
        let mut number = 0;
        while let Some(page) = pages.next_page().about(file.display())? {
            number += 1;
            let name = PathBuf::from(format!("{}{number:08}", archive::EVENTS));
            self.writer.add(&name, &original, page.len() as u64, &page[..]).about("the events")?;
            self.counts.bytes_of_events += page.len();
            self.progress.count(self.counts.bytes_of_events >> 20, original.len() as usize >> 20);
        }
        Ok(())
    }
}

/// The name under which a single server's archive has the file with this absolute path.
fn name_of_file(path: &Path) -> PathBuf {
    Path::new(archive::FILES).join(path.strip_prefix("/").unwrap_or(path))
}

fn is_zeroed(key: &str, path: &Path) -> bool {
    let mut head = Vec::new();
    let read = File::open(path).and_then(|file| file.take(64).read_to_end(&mut head));
    read.is_ok() && is_zeroed_sound(key, &head)
}

fn count_stored(folder: &Path) -> Outcome<usize> {
    let mut count = 0;
    walk_storage(folder, Path::new(""), &mut |_| {
        count += 1;
        Ok(())
    })?;
    Ok(count)
}

/// Gives `take` the key of each stored file below `below`.
fn walk_storage(root: &Path, below: &Path, take: &mut dyn FnMut(&Path) -> Outcome) -> Outcome {
    let folder = root.join(below);
    let is_top = below == Path::new("");
    let entries = match folder.read_dir() {
        // A folder goes with its last file.
        Err(error) if error.kind() == io::ErrorKind::NotFound && !is_top => return Ok(()),
        entries => entries.about(folder.display())?,
    };
    for entry in entries {
        let entry = entry.about(folder.display())?;
        let name = entry.file_name();
        if name.as_encoded_bytes().starts_with(b".") || is_top && name == "lost+found" {
            continue;
        }
        let kind = entry.file_type().about(folder.display())?;
        let key = below.join(name);
        if kind.is_dir() {
            walk_storage(root, &key, take)?;
        } else if kind.is_file() {
            take(&key)?;
        }
    }
    Ok(())
}
