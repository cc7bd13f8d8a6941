//! The offices of a process, kept level with its directory (decision 58). Every method blocks.

mod backup;
mod call_back;
mod changing;
mod coming;
mod erasure;
mod following;
pub mod holdings;
mod judge;
mod listing;
mod next_file;
mod old_sounds;
pub mod retention;
mod saved_office;
mod switches;
mod undoing;

use std::fmt;

use directory::Log as _;
use node_base::files::looks::Looks;
use node_config::Config;
use node_config::offices::Catalog;
use office::{Mistake, Office, Refusal, Step};

use crate::directory::offices::{LONE, folder};
use crate::directory::{Store, Tables};
pub use backup::{Backup, Restore};
pub use listing::{shown, told};
pub use next_file::{Objection, judge_file};
pub use saved_office::SavedOffice;

/// The author of a change of a lone node's file that did not come by the API.
const UNKNOWN_EDITOR: &str = "an editor of the file";
/// So many connections wait for the next excerpts.
const SPARE_MAX: usize = 4;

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

impl fmt::Display for ChangeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(refusal) => {
                let lines: Vec<_> = refusal.mistakes.iter().map(ToString::to_string).collect();
                f.write_str(&lines.join("\n"))
            }
            Self::Closed(why) | Self::Store(why) => f.write_str(why),
        }
    }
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
    /// Connections that excerpts have given back.
    spare: Vec<Store>,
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
        Ok(Self { catalog, file_author: None, store, position, spare: Vec::new() })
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
            let store = Store::open(&folder)?;
            if let Err(why) = store.note_own_file(config, UNKNOWN_EDITOR) {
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
                    spare: Vec::new(),
                })
            }
            opened => opened.inspect(Self::finish_erasures),
        }
    }

    /// Whether there is a directory to follow.
    pub fn has_directory(&self) -> bool {
        self.store.is_some()
    }

    /// The pace at which the directory is to be followed, if there is one.
    pub fn looks(&self) -> Option<Looks> {
        self.store.as_ref().map(Store::looks)
    }

    /// Takes what has been stored since the last time.
    pub fn catch_up(&mut self) -> Result<(), String> {
        let Some(store) = &self.store else { return Ok(()) };
        // Most looks find nothing, and need no transaction.
        if store.end()? == self.position {
            return Ok(());
        }
        store.read(|log| take_news(log, &mut self.catalog, &mut self.position)).map(drop)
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

    /// A copy with one tenant alone, which reads and changes that tenant without these offices.
    /// `None` if there is no such tenant, or no directory that can be opened.
    pub fn excerpt(&mut self, tenant: &str) -> Option<Self> {
        if self.store.is_none() || !self.catalog.has_tenant(tenant) {
            return None;
        }
        let store = match self.spare.pop() {
            Some(store) => store,
            None => Store::open(&folder(self.catalog.file())?).ok()?,
        };
        Some(Self {
            catalog: self.catalog.excerpt(tenant),
            file_author: None,
            store: Some(store),
            position: self.position,
            spare: Vec::new(),
        })
    }

    /// Keeps the connection of an excerpt that has done its work.
    pub fn take_back(&mut self, excerpt: &mut Self) {
        if self.spare.len() < SPARE_MAX {
            self.spare.extend(excerpt.store.take());
        }
    }

    /// The position up to which the directory has been read.
    pub fn position(&self) -> u64 {
        self.position
    }

    /// The position up to which another host has this host's changes.
    pub fn replicated(&self) -> u64 {
        self.store.as_ref().and_then(|store| store.replicated().ok()).unwrap_or_default()
    }
}

/// Gives the catalog what has been stored behind `position`, and moves that on. Says whether any
/// of it concerns the catalog.
fn take_news(
    log: &Tables<'_>,
    catalog: &mut Catalog,
    position: &mut u64,
) -> rusqlite::Result<bool> {
    let is_wanted = |tenant: &str| catalog.covers(tenant);
    let news = office::News::about(log, *position, catalog.stored(), is_wanted)?;
    let has_news = !news.offices.is_empty() || !news.users.is_empty();
    catalog.take(news.offices);
    catalog.take_users(&news.users);
    *position = news.position;
    Ok(has_news)
}

/// The directory, if it takes changes of objects as things stand.
fn writable<'a>(catalog: &Catalog, store: Option<&'a Store>) -> Result<&'a Store, ChangeError> {
    if let Some(why) = catalog.file().why_no_objects() {
        return Err(ChangeError::Closed(why.into()));
    }
    store.ok_or_else(|| ChangeError::Closed("restart this node first".into()))
}

#[cfg(test)]
mod tests;
