//! Changes one trunk in the configuration file that is in force.
//!
//! A change is written only if the whole new file passes `rehome check`. It goes into the process's
//! own configuration file if that is writable, and otherwise into the copy that `rehome apply` also
//! uses. Every function blocks.
//!
//! Deliberately absent: a way for a request to name a password file, because the content of any
//! file could then be sent to a carrier. A password is written to a separate file beside the
//! changed configuration.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::{Path, PathBuf};

use admin_api::{KeyChange, TrunkChange, TrunkEntry, TrunkOrder};
use node_config::secrets::Secret;
use node_config::source::applied::Applied;
use node_config::source::{FILE_BYTES_MAX, Source};
use node_config::{Checked, Config, Mistake};
use node_stores::directory::{Contents, Settings};
use serde_json::Value;

use crate::admin::Refusal;
use crate::reload::stored::Stored;
use crate::reload::values::{self, Keys, shown};

/// With its line end, it fits what is read of a password file.
const PASSWORD_BYTES_MAX: usize = 1_023;
const PASSWORD_FILE: &str = "password_file";

/// The file in force, as it is now.
pub(crate) struct TrunkFile {
    pub(crate) source: Source,
    /// Those of this process.
    trunks: Vec<Keys>,
    /// The folder of the own file, whose lock the writers of users take, too.
    _locked: File,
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
    password: Option<String>,
    password_file: PathBuf,
    /// That file was written here, and no trunk names it any more.
    forgets_password: bool,
}

impl TrunkFile {
    pub(super) fn open(running: &Source, stored: Option<&Stored>) -> Result<Self, Refusal> {
        let own = running.own.display();
        let Some(path) = running.own.canonicalize().ok().filter(|path| path.is_file()) else {
            return Err(Refusal::conflict(format!(
                "the configuration {own} is no file (any more)"
            )));
        };
        let folder = File::open(path.parent().unwrap_or(&path));
        let locked = folder.and_then(|folder| folder.lock().map(|()| folder));
        let _locked = locked.map_err(|error| Refusal::conflict(format!("{own}: {error}")))?;
        let source = running.own_again().and_then(Applied::or_own);
        let mut source = source.map_err(|mistake| Refusal::conflict(mistake.to_string()))?;
        if let Some(stored) = stored {
            source.text = Secret(stored.site_file(source.whole()));
        }
        let trunks = source.values().and_then(trunks_of).ok_or_else(|| {
            Refusal::conflict(told(
                &node_config::examine_running(source.clone()).err().unwrap_or_default(),
            ))
        })?;
        Ok(Self { source, trunks, _locked })
    }

    pub(super) fn list(&self) -> Vec<TrunkEntry> {
        let entry = |keys: Keys| TrunkEntry {
            name: keys.get("name").and_then(Value::as_str).unwrap_or_default().into(),
            has_password: keys.contains_key(PASSWORD_FILE),
            settings: keys.into_iter().filter(|(key, _)| key != "name" && is_shown(key)).collect(),
        };
        self.trunks.iter().cloned().map(entry).collect()
    }

    /// Why the trunks of this process cannot be changed.
    pub(super) fn read_only(&self) -> Option<&'static str> {
        let at_the_top = self.source.whole().parse().ok().and_then(trunks_of);
        (at_the_top.as_ref() != Some(&self.trunks)).then_some(
            "the trunks of this process stand under [each] or [process]: move them to the top of \
             the file",
        )
    }

    /// Plans to add or change a trunk, or to remove it if there is no `order`. A trunk that is not
    /// there counts as removed, since several engines may share one file.
    pub(super) fn plan(&self, name: &str, order: Option<&TrunkOrder>) -> Result<Plan, Refusal> {
        order.map_or(Ok(()), check_order)?;
        if let Some(why) = self.read_only() {
            return Err(Refusal::conflict(why.into()));
        }
        let (path, new_copy) = self.target().map_err(|it| unwritable(&self.source.path, &it))?;
        let before = self.trunks.iter().find(|it| it.get("name") == Some(&Value::from(name)));
        let password = order.and_then(|order| order.password.clone());
        let edited = |password_file: &Path| {
            let mut keys = order.map(|order| order.settings.clone());
            if let Some(keys) = keys.as_mut().filter(|_| password.is_some()) {
                keys.insert(PASSWORD_FILE.into(), password_file.to_string_lossy().into());
            }
            edit(self.source.whole(), name, keys.as_ref())
        };
        // The check reads the password from a file, and the one in use must stay as it is.
        let trial = Trial::beside(&path).map_err(|error| unwritable(&path, &error))?;
        let mut plan = self.plan_into((path.clone(), new_copy), edited(&trial.0)?)?;
        plan.change.warnings.splice(..0, order.and_then(|_| unused(&plan.config, name)));
        plan.change.changes = changes(name, before, order);
        // The check has let no name pass that has a slash, but one may be asked to be removed.
        let password_file = path.with_added_extension(name.replace('/', "_") + ".password");
        let ours = Value::from(password_file.to_string_lossy());
        let names_it = |keys: &&Keys| keys.get(PASSWORD_FILE) == Some(&ours);
        let is_its_own = before.as_ref().is_some_and(names_it)
            && self.trunks.iter().filter(names_it).count() == 1;
        Ok(Plan {
            text: edited(&password_file)?,
            forgets_password: order.is_none() && is_its_own,
            password,
            password_file,
            ..plan
        })
    }

    /// Plans to replace the whole text.
    pub(crate) fn plan_text(&self, text: String) -> Result<Plan, Refusal> {
        self.plan_into(self.target().map_err(|it| unwritable(&self.source.path, &it))?, text)
    }

    fn plan_into(
        &self,
        (path, new_copy): (PathBuf, Option<Applied>),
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
            warnings.retain(|warning| known.iter().all(|old| old.what != warning.what));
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
        let (password, password_file, forgets_password) = Default::default();
        Ok(Plan { change, config, text, path, new_copy, password, password_file, forgets_password })
    }

    pub(super) fn write(self, plan: Plan) -> Result<TrunkChange, Refusal> {
        let Plan { text, path, new_copy, password, password_file, .. } = &plan;
        if let Some(password) = password {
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
        if plan.forgets_password {
            drop(fs::remove_file(password_file));
        }
        Ok(TrunkChange { written: true, ..plan.change })
    }

    /// Makes a checked change in the settings of a deployment, whose services write the files.
    pub(super) fn edit_settings(
        settings: &mut Settings,
        contents: &mut Contents,
        name: &str,
        order: Option<&TrunkOrder>,
    ) -> Result<(), Refusal> {
        let mut keys = order.map(|order| order.settings.clone());
        if let Some((keys, password)) = keys.as_mut().zip(order.and_then(|it| it.password.as_ref()))
        {
            let file = format!("trunks/{name}.password");
            settings.attach(&file, password.as_bytes(), contents);
            keys.insert(PASSWORD_FILE.into(), file.into());
        }
        settings.text = edit(&settings.text, name, keys.as_ref())?;
        Ok(())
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

/// The trunks of a file; `None` if they are no list of tables.
fn trunks_of(mut file: toml::Table) -> Option<Vec<Keys>> {
    file.remove("trunk").map_or(Some(Vec::new()), |trunks| trunks.try_into().ok())
}

/// The file with these keys in the trunk `name`, or without that trunk.
fn edit(text: &str, name: &str, keys: Option<&Keys>) -> Result<String, Refusal> {
    values::changed(text, |file| {
        let trunks =
            file.entry("trunk").or_insert(toml::Value::Array(Vec::new())).as_array_mut()?;
        let found = trunks.iter().position(|trunk| trunk.get("name") == Some(&name.into()));
        let place = found.unwrap_or(trunks.len());
        if found.is_none() {
            trunks.push(toml::Table::from_iter([("name".into(), name.into())]).into());
        }
        if let Some(keys) = keys {
            let trunk = trunks[place].as_table_mut()?;
            keys.iter().for_each(|(key, value)| values::set(trunk, key, value));
        } else {
            trunks.remove(place);
        }
        if trunks.is_empty() {
            file.remove("trunk");
        }
        Some(())
    })
}

/// A password that somebody has written into the trunk by mistake is not shown either.
fn is_shown(key: &str) -> bool {
    !key.ends_with("_file") && !key.to_lowercase().contains("password")
}

fn check_order(order: &TrunkOrder) -> Result<(), Refusal> {
    if let Some(key) = order.settings.keys().find(|key| *key == "name" || !is_shown(key)) {
        return Err(Refusal::bad(format!(
            "`{key}` cannot be set here: the name is in the path, `password` stands beside \
             `settings`, and files are named only in the configuration"
        )));
    }
    let is_unfit = |password: &String| {
        !(1..=PASSWORD_BYTES_MAX).contains(&password.len()) || password.contains(char::is_control)
    };
    if order.password.as_ref().is_some_and(is_unfit) {
        let what = format!("give a password of one line, and of 1 to {PASSWORD_BYTES_MAX} bytes");
        return Err(Refusal::bad(what));
    }
    Ok(())
}

fn changes(name: &str, before: Option<&Keys>, order: Option<&TrunkOrder>) -> Vec<KeyChange> {
    let old = before.cloned().unwrap_or_default();
    let mut new = match order {
        Some(order) => order.settings.clone(),
        None => old.keys().map(|key| (key.clone(), Value::Null)).collect(),
    };
    if order.is_some() {
        new.insert("name".into(), name.into());
    }
    let all = new.iter().filter(|(key, _)| is_shown(key)).map(|(key, value)| KeyChange {
        key: key.clone(),
        before: shown(old.get(key)),
        after: shown(Some(value)),
    });
    let had = old.contains_key(PASSWORD_FILE).then(|| "the present one".to_owned());
    let has = order.and_then(|it| it.password.as_ref().map(|_| "a new one".into()).or(had.clone()));
    let all = all.chain([KeyChange { key: "password".into(), before: had, after: has }]);
    let mut all: Vec<_> = all.filter(|change| change.before != change.after).collect();
    all.sort_by_key(|change| change.key != "name");
    all
}

/// Who adds a trunk may expect calls to leave through it.
fn unused(config: &Config, name: &str) -> Option<String> {
    (!config.routes_to(name)).then(|| {
        format!(
            "no route sends calls through this trunk: for that, write `next_hop = \"{name}\"` in \
             [b2bua] or in one of its routes"
        )
    })
}

fn told(mistakes: &[Mistake]) -> String {
    mistakes.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests;
