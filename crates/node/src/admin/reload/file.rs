//! Changes entries in the configuration file that is in force.
//!
//! A change is written only if the whole new file passes `rehome check`. It goes into the process's
//! own configuration file if that is writable, and otherwise into the copy that `rehome apply` also
//! uses. Every function blocks.
//!
//! Deliberately absent: a way for a request to name a password file, because the content of any
//! file could then be sent to a carrier. A password is written to a separate file beside the
//! changed configuration.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::{Path, PathBuf};

use admin_api::TrunkChange;
use node_base::files::lock::FileLock;
use node_config::secrets::Secret;
use node_config::source::applied::Applied;
use node_config::source::{FILE_BYTES_MAX, Source};
use node_config::{Checked, Config, Mistake};
use node_stores::directory::{Contents, Settings};
use node_stores::rewriting::{self, Unwritable};
use office::file::{self, Edit, Entries};
use office::{Address, Fields, Kind};
use serde_json::Value;

use crate::admin::Refusal;
use crate::admin::reload::stored::Stored;

/// With its line end, it fits what is read of a password file.
const PASSWORD_BYTES_MAX: usize = 1_023;
pub(super) const PASSWORD_FILE: &str = "password_file";

/// The file in force, as it is now.
pub(crate) struct ConfigFile {
    pub(crate) source: Source,
    /// The entries that this process has.
    pub(crate) entries: Entries,
    /// The folder of the own file, whose lock the writers of users take, too.
    _locked: FileLock,
}

/// A change that has been checked.
pub(crate) struct Plan {
    pub(crate) change: TrunkChange,
    /// What the new file comes to.
    pub(super) config: Config,
    text: String,
    path: PathBuf,
    /// The copy that is to replace an own file which cannot be written.
    new_copy: Option<Applied>,
    /// The new passwords, each behind its file.
    passwords: Vec<(PathBuf, String)>,
    /// The files of passwords that were written here, and that no trunk names any more.
    forgotten: Vec<PathBuf>,
}

impl ConfigFile {
    pub(super) fn open(running: &Source, stored: Option<&Stored>) -> Result<Self, Refusal> {
        let own = running.own.display();
        let Some(path) = running.own.canonicalize().ok().filter(|path| path.is_file()) else {
            return Err(Refusal::conflict(format!(
                "the configuration {own} is no file (any more)"
            )));
        };
        let folder = File::open(path.parent().unwrap_or(&path));
        let locked = folder.and_then(FileLock::wait_for);
        let _locked = locked.map_err(|error| Refusal::conflict(format!("{own}: {error}")))?;
        let source = running.own_again().and_then(Applied::or_own);
        let mut source = source.map_err(|mistake| Refusal::conflict(mistake.to_string()))?;
        if let Some(stored) = stored {
            source.text = Secret(stored.site_file(source.whole()));
        }
        let entries = source.values().map(file::entries).ok_or_else(|| {
            Refusal::conflict(told(
                &node_config::examine_running(source.clone()).err().unwrap_or_default(),
            ))
        })?;
        Ok(Self { source, entries, _locked })
    }

    /// Why the entries of a kind cannot be changed. The routes are those of [`Kind::Tenant`].
    pub(super) fn read_only(&self, kind: Kind) -> Option<&'static str> {
        let at_the_top = file::entries(self.source.whole().parse().unwrap_or_default());
        let is_of_kind = |(address, _): &(&Address, &Fields)| address.kind == kind;
        if at_the_top.iter().filter(is_of_kind).eq(self.entries.iter().filter(is_of_kind)) {
            return None;
        }
        Some(match kind {
            Kind::Tenant => "this process or site has routes of its own: change them in the file",
            _ => "such entries stand under [each] or [process]: move them to the top of the file",
        })
    }

    /// Checks the file with these edits. An entry that is not there counts as removed, since
    /// several engines may share one file.
    pub(super) fn plan(&self, edits: &[Edit]) -> Result<Plan, Refusal> {
        for kind in BTreeSet::from_iter(edits.iter().map(|edit| edit.address.kind)) {
            if let Some(why) = self.read_only(kind) {
                return Err(Refusal::conflict(why.into()));
            }
        }
        let (path, new_copy) = self.target().map_err(|it| unwritable(&self.source.path, &it))?;
        // The check reads the password from a file, and the one in use must stay as it is.
        let trial = Trial::beside(&path).map_err(|error| unwritable(&path, &error))?;
        let tried = edited(self.source.whole(), edits, |_, _| trial.0.clone())?;
        let mut plan = self.plan_into(path.clone(), new_copy, tried)?;
        // The check has let no name pass that has a slash, but one may be asked to be removed.
        let file_of =
            |trunk: &str| path.with_added_extension(trunk.replace('/', "_") + ".password");
        plan.text = edited(self.source.whole(), edits, |trunk, password| {
            plan.passwords.push((file_of(trunk), password.into()));
            file_of(trunk)
        })?;
        let next = file::entries(plan.text.parse().unwrap_or_default());
        for Edit { address, .. } in edits {
            let ours = Value::from(file_of(&address.name).to_string_lossy());
            let names_it = |fields: &Fields| fields.get(PASSWORD_FILE) == Some(&ours);
            if self.entries.get(address).is_some_and(names_it) && !next.values().any(names_it) {
                plan.forgotten.push(file_of(&address.name));
            }
        }
        Ok(plan)
    }

    fn plan_into(
        &self,
        path: PathBuf,
        new_copy: Option<Applied>,
        text: String,
    ) -> Result<Plan, Refusal> {
        if text.len() as u64 > FILE_BYTES_MAX {
            return Err(Refusal::bad(format!(
                "the file would have more than {FILE_BYTES_MAX} bytes, and no process could read \
                 it: remove routes or trunks first"
            )));
        }
        let (config, mut warnings) =
            self.check(text.clone()).map_err(|mistakes| Refusal::bad(told(&mistakes)))?;
        if !warnings.is_empty()
            && let Ok((_, known)) = self.check(self.source.whole().into())
        {
            // Several entries can have the same warning, so each known one excuses only one.
            for old in known {
                if let Some(place) = warnings.iter().position(|new| new.what == old.what) {
                    warnings.remove(place);
                }
            }
        }
        let mut warnings: Vec<String> = warnings.into_iter().map(|it| it.what).collect();
        if new_copy.is_some() || self.source.is_applied() {
            let (own, copy) = (self.source.own.display(), path.display());
            warnings.push(format!(
                "the change is kept in {copy}, which counts only until {own} is changed or \
                 applied: copy the change there before that"
            ));
        }
        let change =
            TrunkChange { file: path.display().to_string(), warnings, ..TrunkChange::default() };
        Ok(Plan {
            change,
            config,
            text,
            path,
            new_copy,
            passwords: Vec::new(),
            forgotten: Vec::new(),
        })
    }

    pub(super) fn write(self, plan: Plan) -> Result<TrunkChange, Refusal> {
        let Plan { text, path, new_copy, passwords, forgotten, .. } = &plan;
        for (password_file, password) in passwords {
            let written = node_base::files::atomic::write_keeping_owner(
                password_file,
                &format!("{password}\n"),
            );
            written.map_err(|error| unwritable(password_file, &error))?;
        }
        let written = match new_copy {
            _ if text == self.source.whole() => Ok(()),
            Some(copy) => copy.stage(text).and_then(|()| copy.keep()),
            None => node_base::files::atomic::write_keeping_owner(path, text).map(drop),
        };
        written.map_err(|error| unwritable(path, &error))?;
        for password_file in forgotten {
            drop(fs::remove_file(password_file));
        }
        Ok(TrunkChange { written: true, ..plan.change })
    }

    fn check(&self, text: String) -> Checked {
        node_config::examine_running(Source { text: Secret(text), ..self.source.clone() })
    }

    /// The file to write, which is a new copy if the own one is in force and cannot be replaced.
    fn target(&self) -> io::Result<(PathBuf, Option<Applied>)> {
        let path = self.source.path.canonicalize()?;
        let file = path.metadata()?;
        let keeps_its_owner = |trial: Trial| fchown(&trial.1, Some(file.uid()), Some(file.gid()));
        let may_be_replaced = || {
            !file.permissions().readonly() && Trial::beside(&path).and_then(keeps_its_owner).is_ok()
        };
        if self.source.is_applied() || may_be_replaced() {
            return Ok((path, None));
        }
        let copy = Applied::of(&self.source);
        let folder = copy.path.parent().unwrap_or(Path::new("."));
        node_base::files::private::create_folder(folder)?;
        Ok((folder.canonicalize()?.join(copy.path.file_name().unwrap_or_default()), Some(copy)))
    }
}

/// A file with a made-up password, for as long as this lives.
struct Trial(PathBuf, File);

impl Trial {
    fn beside(path: &Path) -> io::Result<Self> {
        let path = path.with_added_extension("rehome-trial");
        // A process that was killed may have left it.
        drop(fs::remove_file(&path));
        let file = node_base::files::private::create_for_owner(&path)?;
        let mut trial = Self(path, file);
        trial.1.write_all(b"trial").map(|()| trial)
    }
}

impl Drop for Trial {
    fn drop(&mut self) {
        drop(fs::remove_file(&self.0));
    }
}

fn unwritable(path: &Path, error: &io::Error) -> Refusal {
    let remedy = "see that the folder has room, and that the server's user may write to it";
    let error = format!("{}: cannot write the file: {error}\n  remedy: {remedy}", path.display());
    Refusal { status: 507, error }
}

/// Makes checked edits in the settings of a deployment, whose services write the files.
pub(super) fn edit_settings(
    settings: &mut Settings,
    contents: &mut Contents,
    edits: &[Edit],
) -> Result<(), Refusal> {
    let text = settings.text.clone();
    settings.text = edited(&text, edits, |trunk, password| {
        let file = format!("trunks/{trunk}.password");
        settings.attach(&file, password.as_bytes(), contents);
        file.into()
    })?;
    Ok(())
}

/// The text of a file after some edits. `store` gets the name and the new password of a trunk, and
/// says which file has it.
pub(super) fn edited(
    text: &str,
    edits: &[Edit],
    mut store: impl FnMut(&str, &str) -> PathBuf,
) -> Result<String, Refusal> {
    let refusal = || Refusal::conflict(Unwritable.to_string());
    let mut values: toml::Table = text.parse().map_err(|_| refusal())?;
    for mut edit in edits.iter().cloned() {
        if edit.address.kind == Kind::Trunk
            && let Some(keys) = &mut edit.keys
            && let Some(password) = keys.remove("password")
        {
            let file = store(&edit.address.name, checked_password(&password)?);
            keys.insert(PASSWORD_FILE.into(), file.to_string_lossy().into());
        }
        edit.apply(&mut values).ok_or_else(refusal)?;
    }
    rewriting::with_values(text, &values).map_err(|_| refusal())
}

fn checked_password(given: &Value) -> Result<&str, Refusal> {
    let password = given.as_str().unwrap_or_default();
    if !(1..=PASSWORD_BYTES_MAX).contains(&password.len()) || password.contains(char::is_control) {
        let what = format!("give a password of one line, and of 1 to {PASSWORD_BYTES_MAX} bytes");
        return Err(Refusal::bad(what));
    }
    Ok(password)
}

/// A value as the file would have it, for the answer to a change.
pub(super) fn shown(value: Option<&Value>) -> Option<String> {
    Some(file::to_toml(value?)?.to_string())
}

fn told(mistakes: &[Mistake]) -> String {
    mistakes.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests;
