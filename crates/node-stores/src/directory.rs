//! This host's copy of the directory, in SQLite. Every method blocks.
//!
//! The service, the engine and the commands of a host all open the same file, so a change needs no
//! running process. Whoever follows the changes asks for those behind a position.

mod filed;
mod gaps;
pub mod gate;
pub(crate) mod offices;
mod revisions;
mod settings;
#[cfg(test)]
mod tests;
pub mod unstored;

use std::hash::{BuildHasher as _, RandomState};
use std::path::{Path, PathBuf};
use std::time::Duration;

use directory::{Entry, Log, Message, Weight};
use node_base::clock::wall_time;
use node_base::files::looks::Looks;
use rusqlite::{Connection, OptionalExtension as _, Row, TransactionBehavior};

pub use gaps::Loser;
pub use office::USER;
pub use offices::folder;
pub use revisions::Revision;
pub use settings::{Contents, PublishError, Settings};

/// The name of the file.
pub const FILE: &str = "directory.sqlite";
/// The file beside it in which an engine's store of events notes a failure of the disk.
pub(crate) const EVENTS_MARK: &str = "events.mark";
/// Bytes of one message between hosts: a page, and the largest value.
pub const MESSAGE_BYTES_MAX: u32 = 16 << 20;
/// How often those who follow the file look at it while it changes.
pub const LOOK_EVERY: Duration = Duration::from_millis(100);
/// What follows the error of a file that has lost its content.
const REMEDY: &str = "\n  remedy: every other host has a copy. Stop this host's service, move this \
    file's folder away (it also has the CDRs), run `rehome invite NAME` at another host, and here \
    what that prints. A single server needs `rehome restore`, or begins anew without that folder";

const PAGE_BYTES: usize = 256 << 10;
/// A writer waits so long for another one, which may be restoring all users.
const BUSY_MAX: Duration = Duration::from_secs(30);
const SCHEMA: i64 = 1;
const CREATE: &str = "
    CREATE TABLE entries (position INTEGER PRIMARY KEY, key TEXT NOT NULL UNIQUE,
        generation INTEGER NOT NULL, heavy_ms INTEGER NOT NULL, time_ms INTEGER NOT NULL,
        value TEXT);
    CREATE TABLE cursors (log INTEGER PRIMARY KEY, position INTEGER NOT NULL);
    CREATE TABLE own (id INTEGER NOT NULL);";
/// Finds the users of a domain.
const BY_DOMAIN: &str = "CREATE INDEX IF NOT EXISTS by_domain
    ON entries (substr(key, instr(key, '@') + 1), key) WHERE instr(key, '@') > 0";
/// In place of another log, whose ids are odd: the cursor up to which another host has this log.
const REPLICATED: u64 = 2;

/// Erases a key from a directory's file that no process has open, such as the copy for a backup.
/// Its value stays in no free page, and no tombstone is left.
pub fn erase_from_copy(file: &Path, key: &str) -> Result<(), String> {
    let failed = |error: rusqlite::Error| format!("{}: {error}", file.display());
    let connection = crate::sqlite::open(file).map_err(failed)?;
    connection.execute("DELETE FROM entries WHERE key = ?", [key]).map_err(failed)?;
    connection.execute_batch("VACUUM").map_err(failed)
}

/// An open copy. Each error is a text that names the file.
pub struct Store {
    /// Who publishes the settings, for the history.
    pub by: String,
    connection: Connection,
    path: PathBuf,
    id: u64,
}

/// The tables within a transaction.
pub(crate) struct Tables<'a>(&'a Connection, u64);

impl Store {
    /// Opens the copy in `folder`, and makes it if there is none.
    pub fn open(folder: &Path) -> Result<Self, String> {
        let path = folder.join(FILE);
        // SQLite would take such a file for a new one, and all objects would vanish unnoticed.
        if path.metadata().is_ok_and(|file| file.len() == 0) {
            return Err(format!("{} is empty{REMEDY}", path.display()));
        }
        if !path.exists() && has_served(folder) {
            return Err(format!("{} is gone{REMEDY}", path.display()));
        }
        let failed = |error| told(&path, &error);
        let mut connection = crate::sqlite::open(&path).map_err(failed)?;
        if prepare(&mut connection).map_err(failed)? != SCHEMA {
            return Err(format!("{} is of a newer release of Rehome", path.display()));
        }
        let id = connection.query_row("SELECT id FROM own", [], |row| number(row, 0));
        Ok(Self { id: id.map_err(failed)?, connection, path, by: offices::by_command() })
    }

    fn within<T>(
        &self,
        behaviour: TransactionBehavior,
        work: impl FnOnce(&mut Tables<'_>) -> rusqlite::Result<T>,
    ) -> Result<T, String> {
        let done =
            rusqlite::Transaction::new_unchecked(&self.connection, behaviour).and_then(|it| {
                let result = work(&mut Tables(&it, self.id))?;
                it.commit().map(|()| result)
            });
        done.map_err(|error| told(&self.path, &error))
    }

    pub(crate) fn read<T>(
        &self,
        work: impl FnOnce(&mut Tables<'_>) -> rusqlite::Result<T>,
    ) -> Result<T, String> {
        self.within(TransactionBehavior::Deferred, work)
    }

    /// One statement needs no transaction, which would cost those who poll more than the statement.
    pub(crate) fn query<T>(
        &self,
        statement: impl FnOnce(&Tables<'_>) -> rusqlite::Result<T>,
    ) -> Result<T, String> {
        statement(&Tables(&self.connection, self.id)).map_err(|error| told(&self.path, &error))
    }

    pub(crate) fn change<T>(
        &self,
        work: impl FnOnce(&mut Tables<'_>) -> rusqlite::Result<T>,
    ) -> Result<T, String> {
        self.within(TransactionBehavior::Immediate, work)
    }

    /// Takes a new id if [`directory::is_ahead_of_clock`], so that the others read all of it again.
    pub fn prepare_start(&mut self) -> Result<(), String> {
        if self.query(|log| directory::is_ahead_of_clock(log, wall_time().0))? {
            let id = new_id();
            self.change(|log| log.0.execute("UPDATE own SET id = ?", [id.cast_signed()]))?;
            self.id = id;
        }
        Ok(())
    }

    /// The pace of a thread that follows the changes. Each of them is written to the journal first,
    /// which stays in its place while this copy is open.
    #[must_use]
    pub fn looks(&self) -> Looks {
        let mut looks = Looks::every(LOOK_EVERY);
        looks.watch_writes(&self.path.with_file_name(format!("{FILE}-wal")));
        looks
    }

    /// The position of the last change.
    pub fn end(&self) -> Result<u64, String> {
        self.query(|log| log.end())
    }

    /// The value of a key, unless it is removed.
    pub fn get(&self, key: &str) -> Result<Option<String>, String> {
        self.query(|log| Ok(log.get(key)?.and_then(|entry| entry.value)))
    }

    /// The keys that begin with `prefix`, without it, and their values.
    pub fn list(&self, prefix: &str) -> Result<Vec<(String, String)>, String> {
        let sql = "SELECT substr(key, length(?1) + 1), value FROM entries
            WHERE key >= ?1 AND key < ?1 || char(1114111) AND value IS NOT NULL ORDER BY key";
        self.read(|log| {
            log.0.prepare_cached(sql)?.query_map([prefix], |it| it.try_into())?.collect()
        })
    }

    /// Sets and removes keys: all of them durably, or none.
    pub fn write(&self, changes: Vec<(String, Option<String>)>) -> Result<(), String> {
        self.change(|log| {
            changes.into_iter().try_for_each(|(key, it)| log.write(&key, it, Weight::Plain))
        })
    }

    /// Sets a key to a number. Of two such entries the higher one wins, whenever it was written.
    pub fn write_highest(&self, key: &str, number: u64) -> Result<(), String> {
        let value = Some(number.to_string());
        self.change(|log| {
            directory::write_from_generation(log, wall_time().0, key, value, Weight::Plain, number)
        })
    }

    /// Fills an empty directory with the wanted entries of another one, as they are. The settings
    /// stay behind, because they have to be published anew.
    pub fn copy_from(&self, other: &Self, is_wanted: impl Fn(&str) -> bool) -> Result<(), String> {
        let is_of_settings = |key: &str| {
            key == settings::SETTINGS
                || key.starts_with(settings::CONTENT)
                || key.starts_with(revisions::REVISION)
        };
        let mut after = 0;
        loop {
            let page = other.read(|log| log.after(after))?;
            let Some((last, _)) = page.last() else { return Ok(()) };
            after = *last;
            let mut message = Message::default();
            for (_, entry) in page {
                if is_wanted(&entry.key) && !is_of_settings(&entry.key) {
                    message.entries.push(entry);
                }
            }
            self.change(|log| directory::merge(log, wall_time().0, &message))?;
        }
    }

    /// See [`directory::offer`].
    pub fn offer(&self, heard: Option<&Message>) -> Result<Message, String> {
        self.read(|log| directory::offer(log, heard))
    }

    /// See [`office::merge`].
    pub fn merge(&self, message: &Message) -> Result<(), String> {
        if message.after >= message.until {
            return Ok(());
        }
        let has_erased = self.change(|log| {
            let endangered = revisions::contents_removed_by(log, message)?;
            let has_erased = office::merge(log, wall_time().0, message)?;
            revisions::restore_if_named(log, endangered)?;
            Ok(has_erased)
        })?;
        if has_erased {
            self.drop_old_pages();
        }
        Ok(())
    }

    /// Empties the write-ahead log, whose earlier pages still have what was erased.
    pub(crate) fn drop_old_pages(&self) {
        // If this fails, SQLite overwrites those pages with later changes.
        drop(self.connection.execute_batch("PRAGMA wal_checkpoint(TRUNCATE)"));
    }

    /// The position up to which another host has stored this log.
    pub fn replicated(&self) -> Result<u64, String> {
        self.read(|log| log.cursor(REPLICATED))
    }

    /// Notes that another host has stored this log up to a position.
    pub fn note_replicated(&self, position: u64) -> Result<(), String> {
        if self.replicated()? >= position {
            return Ok(());
        }
        self.change(|log| log.set_cursor(REPLICATED, position.max(log.cursor(REPLICATED)?)))
    }
}

/// An error as the operator reads it.
fn told(path: &Path, error: &rusqlite::Error) -> String {
    use rusqlite::ErrorCode::{DatabaseCorrupt, NotADatabase};
    let remedy = match error.sqlite_error_code() {
        Some(DatabaseCorrupt | NotADatabase) => REMEDY,
        _ => "",
    };
    format!("{}: {error}{remedy}", path.display())
}

/// Makes the tables of a new file, and returns the file's schema.
fn prepare(connection: &mut Connection) -> rusqlite::Result<i64> {
    let schema = |it: &Connection| it.query_row("PRAGMA user_version", [], |row| row.get(0));
    connection.busy_timeout(BUSY_MAX)?;
    connection.execute_batch("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL")?;
    // What was erased must not stay in the free pages of the file.
    connection.execute_batch("PRAGMA secure_delete = ON")?;
    if schema(connection)? == 0 {
        let first = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
        if schema(&first)? == 0 {
            let id = new_id();
            let rest = format!("INSERT INTO own VALUES ({id}); PRAGMA user_version = {SCHEMA}");
            first.execute_batch(&format!("{CREATE} {rest}"))?;
        }
        first.commit()?;
    }
    // A disk that is full or read-only does without the index, and is only slower.
    drop(connection.execute_batch(BY_DOMAIN));
    schema(connection)
}

/// Whether an engine has run with the directory of this folder.
fn has_served(folder: &Path) -> bool {
    folder.join(EVENTS_MARK).exists()
}

fn new_id() -> u64 {
    RandomState::new().hash_one(wall_time().0) >> 1 | 1
}

fn number(row: &Row<'_>, column: usize) -> rusqlite::Result<u64> {
    row.get(column).map(i64::cast_unsigned)
}

fn entry(row: &Row<'_>) -> rusqlite::Result<Entry> {
    let (generation, heavy_ms, time_ms) = (number(row, 2)?, number(row, 3)?, number(row, 4)?);
    Ok(Entry { key: row.get(1)?, generation, heavy_ms, time_ms, value: row.get(5)? })
}

impl Tables<'_> {
    /// The keys and rows of the users who have a forward like `menu:main`.
    pub(crate) fn users_who_forward_by_kind(
        &self,
    ) -> rusqlite::Result<Vec<(String, Option<String>)>> {
        let sql = "SELECT key, value FROM entries WHERE key >= ?1 AND key < ?1 || char(1114111)
            AND CASE WHEN json_valid(value) THEN instr(value -> 'forward', ':') END";
        self.0.prepare(sql)?.query_map([USER], |row| row.try_into())?.collect()
    }

    /// The domains that have objects or users.
    pub(crate) fn domains(&self) -> rusqlite::Result<Vec<String>> {
        let sql = "SELECT substr(key, 8, instr(substr(key, 8), '/') - 1) FROM entries
                WHERE key GLOB 'office/*' AND value IS NOT NULL
            UNION SELECT substr(key, instr(key, '@') + 1) FROM entries
                WHERE key GLOB 'user/*@*' AND value IS NOT NULL";
        self.0.prepare(sql)?.query_map([], |row| row.get(0))?.collect()
    }

    pub(crate) fn write(
        &mut self,
        key: &str,
        value: Option<String>,
        weight: Weight,
    ) -> rusqlite::Result<()> {
        office::life::write_entry(self, wall_time().0, key, value, weight)
    }
}

impl office::Ledger for Tables<'_> {
    fn under(&self, prefix: &str) -> rusqlite::Result<Vec<Entry>> {
        let sql = "SELECT * FROM entries
            WHERE key >= ?1 AND key < ?1 || char(1114111) AND value IS NOT NULL ORDER BY key";
        self.0.prepare_cached(sql)?.query_map([prefix], entry)?.collect()
    }

    fn users_of(&self, domain: &str) -> rusqlite::Result<Vec<Entry>> {
        let sql = "SELECT * FROM entries
            WHERE substr(key, instr(key, '@') + 1) = ? AND instr(key, '@') > 0
            AND substr(key, 1, 5) = 'user/' AND value IS NOT NULL ORDER BY key";
        self.0.prepare_cached(sql)?.query_map([domain], entry)?.collect()
    }

    fn count_tombstones(&self, prefix: &str, domain: &str) -> rusqlite::Result<usize> {
        let sql = "SELECT (SELECT count(*) FROM entries
                WHERE key >= ?1 AND key < ?1 || char(1114111) AND value IS NULL)
            + (SELECT count(*) FROM entries
                WHERE substr(key, instr(key, '@') + 1) = ?2 AND instr(key, '@') > 0
                AND substr(key, 1, 5) = 'user/' AND value IS NULL)";
        let count = self.0.prepare_cached(sql)?.query_row([prefix, domain], |row| row.get(0));
        count.map(isize::cast_unsigned)
    }

    fn forget_under(&mut self, prefix: &str, kept: usize) -> rusqlite::Result<usize> {
        let sql = "DELETE FROM entries WHERE position IN (SELECT position FROM entries
            WHERE key >= ?1 AND key < ?1 || char(1114111) ORDER BY key DESC LIMIT -1 OFFSET ?2)";
        self.0.prepare_cached(sql)?.execute((prefix, kept.cast_signed()))
    }

    fn forget_oldest(&mut self, prefix: &str, bytes_max: usize) -> rusqlite::Result<usize> {
        let sql = "DELETE FROM entries WHERE position IN (SELECT position FROM (
            SELECT position, sum(bytes) OVER (ORDER BY time_ms DESC, key DESC) AS total
            FROM (SELECT position, time_ms, key, octet_length(value) AS bytes FROM entries
                WHERE key >= ?1 AND key < ?1 || char(1114111))) WHERE total > ?2)";
        self.0.prepare_cached(sql)?.execute((prefix, bytes_max.cast_signed()))
    }

    fn forget_users(&mut self, domain: &str, generation: u64) -> rusqlite::Result<usize> {
        let sql = "DELETE FROM entries
            WHERE substr(key, instr(key, '@') + 1) = ? AND instr(key, '@') > 0
            AND substr(key, 1, 5) = 'user/' AND generation < ?";
        self.0.prepare_cached(sql)?.execute((domain, generation.cast_signed()))
    }
}

impl Log for Tables<'_> {
    type Error = rusqlite::Error;

    const UNANNOUNCED_BYTES_MAX: usize = 16 << 10;

    fn id(&self) -> u64 {
        self.1
    }

    fn end(&self) -> rusqlite::Result<u64> {
        let sql = "SELECT coalesce(max(position), 0) FROM entries";
        self.0.prepare_cached(sql)?.query_row([], |row| number(row, 0))
    }

    fn get(&self, key: &str) -> rusqlite::Result<Option<Entry>> {
        self.0
            .prepare_cached("SELECT * FROM entries WHERE key = ?")?
            .query_row([key], entry)
            .optional()
    }

    fn after(&self, position: u64) -> rusqlite::Result<Vec<(u64, Entry)>> {
        let sql = "SELECT * FROM entries WHERE position > ? ORDER BY position";
        let mut statement = self.0.prepare_cached(sql)?;
        let (mut rows, mut page, mut bytes) =
            (statement.query([position.cast_signed()])?, vec![], 0);
        while bytes < PAGE_BYTES
            && let Some(row) = rows.next()?
        {
            let entry = entry(row)?;
            bytes += entry.bytes();
            page.push((number(row, 0)?, entry));
        }
        Ok(page)
    }

    fn put(&mut self, position: u64, entry: &Entry) -> rusqlite::Result<()> {
        let [position, generation, heavy_ms, time_ms] =
            [position, entry.generation, entry.heavy_ms, entry.time_ms].map(u64::cast_signed);
        let row = (position, &entry.key, generation, heavy_ms, time_ms, &entry.value);
        self.0
            .prepare_cached("REPLACE INTO entries VALUES (?, ?, ?, ?, ?, ?)")?
            .execute(row)
            .map(drop)
    }

    fn cursor(&self, log: u64) -> rusqlite::Result<u64> {
        let sql = "SELECT coalesce(max(position), 0) FROM cursors WHERE log = ?";
        self.0.prepare_cached(sql)?.query_row([log.cast_signed()], |row| number(row, 0))
    }

    fn set_cursor(&mut self, log: u64, position: u64) -> rusqlite::Result<()> {
        let row = [log, position].map(u64::cast_signed);
        self.0.prepare_cached("REPLACE INTO cursors VALUES (?, ?)")?.execute(row).map(drop)
    }
}
