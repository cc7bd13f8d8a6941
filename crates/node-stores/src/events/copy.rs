//! Takes all events out of a store's file, and puts them into another, for a backup.
//!
//! They travel in the pages in which stores fill each other. So they keep their positions, and a
//! cursor of the old deployment is valid in the restored one.

use std::path::{Path, PathBuf};

use admin_api::feed::Cursor;

use super::database::{Database, FILE};
use super::filing::Filing;
use super::recent::Counted;
use super::{Settings, StoreError, chunk, question};

/// The events of a folder, which its engine may be writing meanwhile.
pub struct Pages {
    database: Database,
    cursor: Cursor,
    is_at_end: bool,
}

impl Pages {
    /// The file that holds the events of a folder.
    #[must_use]
    pub fn file(folder: &Path) -> PathBuf {
        folder.join(FILE)
    }

    /// Begins before the oldest event.
    pub fn open(folder: &Path) -> Result<Self, StoreError> {
        let database = Database::of_reader(crate::sqlite::open_to_read(&Self::file(folder))?);
        Ok(Self { database, cursor: Cursor::default(), is_at_end: false })
    }

    /// The end of each log in the store.
    pub fn held(&self) -> Result<Cursor, StoreError> {
        Ok(Cursor::through(&self.database.spans()?))
    }

    /// The next page for [`Filling::take`]; `None` after one that has reached the present.
    pub fn next_page(&mut self) -> Result<Option<Vec<u8>>, StoreError> {
        if self.is_at_end {
            return Ok(None);
        }
        let page = self.database.transact(|database| question::chunks(database, &self.cursor))?;
        let runs = chunk::decode(&page).ok_or_else(|| StoreError::Damaged("its logs".into()))?;
        for run in &runs {
            self.cursor.advance(&run.span.log, run.span.through);
        }
        self.is_at_end = runs.iter().all(|run| !run.more);
        Ok(Some(page))
    }
}

/// The store of a process that does not run. Taking a page twice does no harm.
pub struct Filling {
    database: Database,
    counted: Counted,
}

impl Filling {
    /// Makes the store of this site, if the folder has none.
    pub fn open(folder: &Path, site: u16) -> Result<Self, StoreError> {
        let settings = Settings::of_folder(folder, site);
        let counted = Counted::new(super::writer::RECENT_MAX);
        Ok(Self { database: Database::open(&settings)?, counted })
    }

    /// Stores a page, and says how many events were new.
    pub fn take(&mut self, page: &[u8]) -> Result<u64, StoreError> {
        let runs = chunk::decode(page);
        let runs = runs.ok_or_else(|| StoreError::Refused("these are no chunks".into()))?;
        self.database.transact(|database| {
            let mut filing = Filing::new(database, &mut self.counted)?;
            runs.into_iter().try_for_each(|run| filing.extend(run))?;
            Ok(filing.finish()?.events)
        })
    }
}
