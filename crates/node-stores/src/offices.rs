//! The offices of a process, kept level with its directory (decision 58). Every method blocks.

mod backup;
mod call_back;
mod coming;
mod erasure;
pub mod holdings;
mod listing;
pub mod retention;
mod switches;

use directory::Log as _;
use node_config::Config;
use node_config::offices::Catalog;
use office::{Address, Cause, Fields, Kind, Mistake, Office, Order, Proposal, Refusal, Step};

use crate::directory::offices::{LONE, folder};
use crate::directory::{Store, Tables};
use crate::users::judging;
pub use backup::Backup;
pub use listing::shown;

/// The author of a change of a lone node's file that did not come by the API.
const UNKNOWN_EDITOR: &str = "an editor of the file";

/// Why an order was not carried out.
#[derive(Debug)]
pub enum ChangeError {
    /// Something is wrong with it.
    Refused(Refusal),
    /// This process takes no objects as things stand.
    Closed(String),
    /// The directory cannot be read or written.
    Store(String),
}

/// An order that was carried out, or that has passed a dry run.
#[derive(Debug)]
pub struct Changed {
    /// What each edit came to.
    pub steps: Vec<Step>,
    /// What should be known of the edited objects.
    pub warnings: Vec<Mistake>,
    /// Another host has the change once [`Offices::replicated`] has come so far.
    pub position: u64,
}

/// See the module.
pub struct Offices {
    /// The offices as they were last read.
    pub catalog: Catalog,
    /// Who has made the next change of a lone node's file, if that is known.
    pub file_author: Option<String>,
    store: Option<Store>,
    position: u64,
}

impl Offices {
    /// The offices of a file, with those of its directory. It fills the file's roster.
    pub fn open(config: &Config) -> Result<Self, String> {
        let store = folder(config).map(|folder| Store::open(&folder)).transpose()?;
        let read = store.as_ref().map(|it| it.read(|log| Ok((Office::read_all(log)?, log.end()?))));
        let (offices, position) = read.transpose()?.unwrap_or_default();
        let mut catalog = Catalog::new(config, offices);
        if let Some(store) = &store
            && config.role.has_engine()
        {
            catalog.start_with_users(&store.read(|log| log.users_who_forward_by_kind())?);
        }
        Ok(Self { catalog, file_author: None, store, position })
    }

    /// The same for a process that starts. A lone node that can take objects makes its directory.
    pub fn open_to_serve(config: &Config) -> Result<Self, String> {
        if let Some(data_dir) = &config.site.data_dir
            && config.member.is_none()
            && config.why_no_objects().is_none()
        {
            let folder = data_dir.join(LONE);
            let made = node_base::files::private::create_folder(&folder);
            made.map_err(|error| format!("{}: {error}", folder.display()))?;
            if let Err(why) = Store::open(&folder)?.note_own_file(config, UNKNOWN_EDITOR) {
                tracing::error!(why, "the changes of the file are missing in the history for now");
            }
        }
        match Self::open(config) {
            // An edge carries calls without them, so a bad disk must not keep it from starting.
            Err(why) if !config.role.has_engine() => {
                tracing::error!(
                    why,
                    "this process refuses the tokens of tenants until it restarts"
                );
                config.roster.refuse_tokens();
                Ok(Self {
                    catalog: Catalog::new(config, Vec::new()),
                    file_author: None,
                    store: None,
                    position: 0,
                })
            }
            opened => opened.inspect(Self::finish_erasures),
        }
    }

    /// Whether there is a directory to follow.
    pub fn has_directory(&self) -> bool {
        self.store.is_some()
    }

    /// Takes what has been stored since the last time.
    pub fn catch_up(&mut self) -> Result<(), String> {
        let Some(store) = &self.store else { return Ok(()) };
        // Most looks find nothing, and need no transaction.
        if store.end()? == self.position {
            return Ok(());
        }
        store.read(|log| take_news(log, &mut self.catalog, &mut self.position))
    }

    /// Takes a changed file, also if the directory fails.
    pub fn set_file(&mut self, file: &Config) -> Result<(), String> {
        self.catalog.set_file(file);
        let by = self.file_author.take();
        // In a deployment, this was done when the file was stored.
        if let Some(store) = &self.store
            && file.member.is_none()
        {
            store.note_own_file(file, by.as_deref().unwrap_or(UNKNOWN_EDITOR))?;
        }
        self.catch_up()
    }

    /// Why the objects, as they are stored now, do not go with another file.
    pub fn objection_to(&mut self, file: &Config) -> Option<Mistake> {
        // A directory that fails must not keep the file from changing.
        drop(self.catch_up());
        if let Some(Mistake { object, field, what, .. }) = self.catalog.harm_of(file).first() {
            let what = format!("this would break {object}: {what}");
            return Some(Mistake::new(object, field, what, "change that object first"));
        }
        // Tenants enter the file of a deployment only by `rehome apply`, which asks the store.
        if file.member.is_some() {
            return None;
        }
        let early =
            self.store.as_ref()?.objection_to_own_file(self.catalog.file(), file).ok()??;
        Some(Mistake { what: format!("{}: {}", early.object, early.what), ..early })
    }

    /// The position up to which the directory has been read.
    pub fn position(&self) -> u64 {
        self.position
    }

    /// The position up to which another host has this host's changes.
    pub fn replicated(&self) -> u64 {
        self.store.as_ref().and_then(|store| store.replicated().ok()).unwrap_or_default()
    }

    /// Checks and stores an order in one transaction. With `adopts`, an object may take the place
    /// of an entry of the file.
    pub fn change(&mut self, order: &Order, adopts: bool) -> Result<Changed, ChangeError> {
        let Self { catalog, store, position, .. } = self;
        let store = writable(catalog, store.as_ref())?;
        let older = &store.hosts_up_to_0_4().map_err(ChangeError::Store)?;
        let changed = store.change(|log| {
            take_news(log, catalog, position)?;
            let is_by_tenant = order.scope.is_some();
            if let Some(catalog) = &coming::catalog(log, catalog, order)? {
                let mut judge =
                    Judge { catalog, older, is_by_tenant, adopts, warnings: Vec::new() };
                let trial = Order { is_dry_run: true, ..order.clone() };
                if let Err(refusal) = office::change(log, catalog.claims(), &mut judge, &trial)? {
                    return Ok(Err(refusal));
                }
            }
            let mut judge = Judge { catalog, older, is_by_tenant, adopts, warnings: Vec::new() };
            let steps = office::change(log, catalog.claims(), &mut judge, order)?;
            let position = log.end()?;
            Ok(steps.map(|steps| Changed { steps, warnings: judge.warnings, position }))
        });
        let changed = changed.map_err(ChangeError::Store)?.map_err(ChangeError::Refused)?;
        if changed.steps.iter().any(Step::is_erasure) {
            store.drop_old_pages();
        }
        self.catch_up().map_err(ChangeError::Store)?;
        Ok(changed)
    }
}

/// Gives the catalog what has been stored behind `position`, and moves that on.
fn take_news(log: &Tables<'_>, catalog: &mut Catalog, position: &mut u64) -> rusqlite::Result<()> {
    let news = office::News::behind(log, *position)?;
    catalog.take(news.offices);
    catalog.take_users(&news.users);
    *position = news.position;
    Ok(())
}

/// The directory, if it takes changes of objects as things stand.
fn writable<'a>(catalog: &Catalog, store: Option<&'a Store>) -> Result<&'a Store, ChangeError> {
    if let Some(why) = catalog.file().why_no_objects() {
        return Err(ChangeError::Closed(why.into()));
    }
    let store = store.ok_or_else(|| ChangeError::Closed("restart this node first".into()))?;
    let older = store.hosts_without_objects().map_err(ChangeError::Store)?;
    if !older.is_empty() {
        let hosts = older.join(", ");
        return Err(ChangeError::Closed(format!(
            "these hosts have not reported a release that reads objects: {hosts}; upgrade \
             them, and start their service"
        )));
    }
    Ok(store)
}

struct Judge<'a> {
    catalog: &'a Catalog,
    /// The hosts that know only the fields of release 0.4.
    older: &'a [String],
    is_by_tenant: bool,
    adopts: bool,
    warnings: Vec<Mistake>,
}

impl office::Judge for Judge<'_> {
    fn inherited(&self, address: &Address) -> Result<Option<Fields>, Refusal> {
        // The switch of a user is off until it is set, so a patch need not follow a put.
        if address.kind == Kind::Switch && office::switch::needs_no_making(&address.name) {
            return Ok(Some(Fields::new()));
        }
        let Some(fields) = self.catalog.entries_of_file().get(address) else { return Ok(None) };
        let remedy = if self.is_by_tenant {
            "ask the operator"
        } else if address.kind == Kind::Trunk {
            "change it there or by /v1/trunks, or make a trunk with another name"
        } else if self.adopts {
            return Ok(Some(fields.clone()));
        } else {
            "change it there, or add `adopt` to make an object that counts in its place"
        };
        Err(Mistake::new(address, "", "it is an entry of the file", remedy)
            .refusal(Cause::Conflict))
    }

    fn complete(
        &self,
        address: &Address,
        before: Option<&Fields>,
        fields: &mut Fields,
    ) -> Result<(), Refusal> {
        if address.kind == Kind::User {
            judging::hash_password(self.catalog.file(), address, before, fields)?;
        }
        if address.kind == Kind::Group && fields.contains_key("confirm") && !self.older.is_empty() {
            let what = "a host runs release 0.4, and could not read this group";
            let remedy = "leave the field out until all hosts are upgraded";
            return Err(Mistake::new(address, "confirm", what, remedy).refusal(Cause::Conflict));
        }
        self.catalog.complete(address, fields)
    }

    fn check(&mut self, proposal: &Proposal) -> Result<(), Refusal> {
        let built = self.catalog.check(proposal, self.is_by_tenant)?;
        judging::check(self.catalog, proposal, &built)?;
        let of_users = judging::emergency_warnings(self.catalog, proposal, &built);
        let is_edited = |it: &Mistake| proposal.steps.iter().any(|step| step.address == it.object);
        let all =
            built.into_values().flat_map(|office| [office.mistakes, office.warnings]).flatten();
        self.warnings = all.filter(is_edited).chain(of_users).collect();
        Ok(())
    }
}

#[cfg(test)]
mod tests;
