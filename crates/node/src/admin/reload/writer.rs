//! The one way by which requests change entries of the file: they are checked with the whole file
//! and the objects, written onto the very text that was checked, and read again as at SIGHUP.

use admin_api::TrunkChange;
use node_config::Config;
use node_stores::directory::{Contents, PublishError};
use office::file::Edit;

use super::file::{ConfigFile, Plan, edit_settings};
use super::stored::Stored;
use super::{Changer, RESERVED_FOR, Shared, with};
use crate::admin::Refusal;
use crate::offices::{Keeper, NOT_REPLICATED};

const NOT_IN_FORCE: &str =
    "the change is stored, but not in force at this host yet: `rehome hosts` shows when it is";
/// How often a change is checked while others come between. Then it gets 409.
const ATTEMPTS_MAX: usize = 3;

/// A handle of the file.
#[derive(Clone)]
pub(crate) struct FileWriter {
    pub(super) changer: Shared,
    pub(super) keeper: Keeper,
    pub(super) has_other_hosts: bool,
}

impl FileWriter {
    /// Runs a job that changes the file. No object changes at this process between its check and
    /// the moment at which it is in force.
    pub(crate) async fn in_turn<T: Send + 'static>(
        &self,
        job: impl FnOnce(&mut Changer) -> T + Send + 'static,
    ) -> Result<T, Refusal> {
        let turn = self.keeper.turns.of_file().await;
        let done = with(self.changer.clone(), move |changer| {
            let _turn = turn;
            job(changer)
        });
        done.await
    }

    /// Waits a while for a second host to store a change, and warns if none has.
    pub(super) async fn once_stored(
        &self,
        mut change: TrunkChange,
    ) -> Result<TrunkChange, Refusal> {
        if change.written && self.has_other_hosts {
            let position = self.keeper.with(|offices| offices.position()).await?;
            if !self.keeper.await_second_host(position).await {
                change.warnings.push(NOT_REPLICATED.into());
            }
        }
        Ok(change)
    }
}

impl Changer {
    /// The newest file, to be shown.
    pub(super) fn open(&self) -> Result<ConfigFile, Refusal> {
        ConfigFile::open(&self.running.source, self.stored()?.as_ref())
    }

    /// The settings of a deployment; `None` for a process with a file of its own.
    fn stored(&self) -> Result<Option<Stored>, Refusal> {
        if !self.running.role.has_engine() {
            return Err(Refusal::wrong_role("only an engine has trunks and routes"));
        }
        self.running.member.as_ref().map(|member| Stored::read(&member.home)).transpose()
    }

    pub(super) fn may_change(&self) -> Result<(), Refusal> {
        if self.prepared.as_ref().is_some_and(|other| other.at.elapsed() < RESERVED_FOR) {
            let error = "`rehome apply` is changing this process: try again";
            return Err(Refusal::conflict(error.into()));
        }
        Ok(())
    }

    /// What the running file would come to with these edits, if no newer file waits.
    pub(crate) fn running_with(&self, edits: &[Edit]) -> Result<Config, Refusal> {
        self.may_change()?;
        let file = self.open()?;
        if file.entries != *self.keeper.lock().offices.catalog.entries_of_file() {
            let error = "the file has changes that are not in force: `rehome apply` it first";
            return Err(Refusal::conflict(error.into()));
        }
        Ok(file.plan(edits)?.config)
    }

    /// Makes the edits that `edits_for` names for the newest file. The check can take seconds, so
    /// it holds no lock of the directory, and is repeated if the settings have changed meanwhile.
    pub(crate) fn write<E: From<Refusal>>(
        &mut self,
        by: &str,
        is_preview: bool,
        mut edits_for: impl FnMut(&ConfigFile) -> Result<Vec<Edit>, E>,
    ) -> Result<TrunkChange, E> {
        for _ in 0..ATTEMPTS_MAX {
            let stored = self.stored()?.map(|stored| stored.changed_by(by));
            self.may_change()?;
            // The check reads the files that the text names. But settings that the service refuses
            // are never installed, and this change may be their repair.
            if let Some(stored) = &stored {
                stored.await_files(&stored.base);
            }
            let file = ConfigFile::open(&self.running.source, stored.as_ref())?;
            let edits = edits_for(&file)?;
            let mut plan = self.checked(&file, &edits)?;
            if stored.is_some() {
                plan.change.file = "the directory".into();
            }
            if is_preview {
                return Ok(plan.change);
            }
            let Some(stored) = stored else { return Ok(self.write_own(file, plan, by)?) };
            drop(file);
            if let Some(change) = self.publish(&stored, &edits, plan.change)? {
                return Ok(change);
            }
        }
        Err(Refusal::conflict(PublishError::Outdated.to_string()).into())
    }

    fn write_own(
        &mut self,
        file: ConfigFile,
        plan: Plan,
        by: &str,
    ) -> Result<TrunkChange, Refusal> {
        let change = file.write(plan)?;
        tracing::info!(by, file = change.file, "the file was changed through the admin API");
        self.keeper.lock().offices.file_author = Some(by.into());
        self.read_again();
        Ok(change)
    }

    /// `None` if another change has come between.
    fn publish(
        &mut self,
        stored: &Stored,
        edits: &[Edit],
        mut change: TrunkChange,
    ) -> Result<Option<TrunkChange>, Refusal> {
        let mut settings = stored.base.clone();
        let mut contents = Contents::new();
        edit_settings(&mut settings, &mut contents, edits)?;
        match stored.publish(&settings, &contents) {
            Ok(()) => change.written = true,
            Err(PublishError::Outdated) => return Ok(None),
            Err(PublishError::Refused(why) | PublishError::Store(why)) => {
                return Err(Refusal::conflict(why));
            }
        }
        if stored.await_files(&settings) {
            self.read_again();
        } else {
            change.warnings.push(NOT_IN_FORCE.into());
        }
        Ok(Some(change))
    }

    /// Plans a change, and warns of what else in the file differs from the running process.
    fn checked(&self, file: &ConfigFile, edits: &[Edit]) -> Result<Plan, Refusal> {
        let mut plan = file.plan(edits)?;
        self.is_the_same_process(&plan.config).map_err(Refusal::conflict)?;
        let of_offices = self.judge_offices(&plan.config).map_err(|note| match note.line {
            0 => Refusal::conflict(format!("{}; {}", note.what, note.remedy)),
            line => {
                let name = file.source.name();
                Refusal::bad(format!("{name}:{line}: {}\n  remedy: {}", note.what, note.remedy))
            }
        })?;
        let warnings = &mut plan.change.warnings;
        for what in of_offices {
            if !warnings.iter().any(|told| what.ends_with(told)) {
                warnings.push(what);
            }
        }
        let (differences, _) = self.compare(&plan.config);
        let (own, others): (Vec<_>, Vec<_>) =
            differences.iter().partition(|it| edits.iter().any(|edit| edit.may_change(&it.key)));
        if own.iter().any(|it| it.needs_restart) {
            let what = "the file has a change that needs a restart, and this one waits for that";
            warnings.push(what.into());
        }
        if let Some(other) =
            others.iter().find(|it| !it.needs_restart && !it.key.starts_with("user"))
        {
            warnings.push(format!(
                "the file has other changes, such as `{}`, which take effect with this one",
                other.key
            ));
        }
        Ok(plan)
    }
}
