//! The tables of the store, and how chunks are found in them.
//!
//! The index is SQLite's FTS5, which appends and merges. A B-tree over numbers would write a page
//! for each of them. Each commit that adds to the index still writes several pages, so the terms of
//! the newest chunks wait in a small table, which every scan reads too.

use std::ops::{Range, RangeInclusive};
use std::time::Duration;

use admin_api::feed::Span;
use node_base::files::lock::FileLock;
use ring::rand::{SystemRandom, generate};
use rusqlite::{Connection, Params};

use super::chunk::Chunk;
use super::terms::{self, Term};
use super::{Settings, StoreError};

pub(super) const FILE: &str = "events.sqlite";
/// The row of a chunk is its position times this, plus the number of its log. Rows are thus in the
/// order of time. It is a prime because FTS5 hashes deleted rows by their lowest bits: with a power
/// of two, all rows of a log would share one slot, and merging would take twice as long.
const LOGS_MAX: i64 = 2_039;
pub(super) const POSITION_MAX: u64 = (1 << 52) - 1;
/// The number of the log that a store has begun with. Its name stands for the store.
pub(super) const FIRST: i64 = 0;
/// A start begins no further log while so many have events, because each cursor names them all.
const FILLED_LOGS_MAX: usize = 100;
/// A chunk is timely if all its events have happened so near to its position.
pub(super) const TIMELY_MS: u64 = 30_000;
/// Rows that are looked up at a time.
const ROWS_AT_ONCE: usize = 64;
/// Waiting terms join the index when they are of so many chunks, or have so many bytes.
const UNINDEXED_CHUNKS_MAX: i64 = 48;
const UNINDEXED_BYTES_MAX: i64 = 32 << 10;

/// A commit changes a few bytes in each of about seven pages, and SQLite writes whole pages. A file
/// keeps the page size with which it was made.
const SMALL_PAGES: &str = "PRAGMA page_size = 1024; PRAGMA wal_autocheckpoint = 4000;";

const TABLES: &str = "
    PRAGMA auto_vacuum = INCREMENTAL;
    PRAGMA journal_mode = WAL;
    PRAGMA journal_size_limit = 8388608;
    PRAGMA synchronous = FULL;
    PRAGMA secure_delete = ON;
    PRAGMA temp_store = MEMORY;
    BEGIN;
    CREATE TABLE IF NOT EXISTS logs (number INTEGER PRIMARY KEY, log UNIQUE, deleted, through);
    CREATE TABLE IF NOT EXISTS chunks (id INTEGER PRIMARY KEY, first_ms, last_ms, body);
    CREATE VIRTUAL TABLE IF NOT EXISTS terms
        USING fts5(words, content = '', contentless_delete = 1, detail = none, tokenize = ascii);
    CREATE TABLE IF NOT EXISTS unindexed (id INTEGER PRIMARY KEY, first_ms, last_ms, words);
    CREATE TABLE IF NOT EXISTS outranked (id INTEGER PRIMARY KEY);
    CREATE TABLE IF NOT EXISTS copies (id INTEGER PRIMARY KEY, came_ms, prints, body);
    CREATE TABLE IF NOT EXISTS sums (width_ms, start_ms, sort, tenant, name, sums,
        PRIMARY KEY (width_ms, start_ms, sort, tenant, name)) WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS readers (name PRIMARY KEY, place);
    CREATE TABLE IF NOT EXISTS own_logs (number INTEGER PRIMARY KEY);
    CREATE TABLE IF NOT EXISTS thinned (number INTEGER PRIMARY KEY, id);";

/// A store in memory is small, so it deletes as fast as it stores. With the defaults of FTS5, which
/// are 4 segments and 10 % of deleted rows, it would rewrite its index all the time.
const MERGE_LATER: &str = "
    INSERT INTO terms (terms, rank) VALUES ('automerge', 8);
    INSERT INTO terms (terms, rank) VALUES ('deletemerge', 20);";

/// A connection to the store.
pub(super) struct Database {
    pub(super) sql: Connection,
    pub(super) is_durable: bool,
    /// Keeps a second process from appending to the same log.
    _lock: Option<FileLock>,
}

/// Which chunks are wanted. [`Database::next`] narrows it as it finds them.
pub(super) struct Scan {
    /// A chunk has one term of each of these lists.
    pub(super) terms: Vec<Vec<Term>>,
    pub(super) log: Option<i64>,
    pub(super) rows: RangeInclusive<i64>,
    /// A chunk has events of this time.
    pub(super) time_ms: Range<u64>,
    pub(super) newest_first: bool,
    /// The rows that come next, the first of them last.
    ahead: Vec<i64>,
    is_exhausted: bool,
}

impl Scan {
    /// All chunks that have all of these terms, the oldest first.
    pub(super) fn of(terms: impl IntoIterator<Item = Term>) -> Self {
        Self {
            terms: terms.into_iter().map(|term| vec![term]).collect(),
            log: None,
            rows: 0..=i64::MAX,
            time_ms: 0..u64::MAX,
            newest_first: false,
            ahead: Vec::new(),
            is_exhausted: false,
        }
    }
}

impl Database {
    pub(super) fn open(settings: &Settings) -> Result<Self, StoreError> {
        let lock = settings.folder.as_deref().map(crate::start_count::lock).transpose()?;
        let sql = match &settings.folder {
            Some(folder) => crate::sqlite::open(&folder.join(FILE))?,
            None => Connection::open_in_memory()?,
        };
        sql.set_prepared_statement_cache_capacity(48);
        sql.busy_timeout(Duration::from_millis(500))?;
        if settings.folder.is_some() {
            sql.execute_batch(SMALL_PAGES)?;
        }
        sql.execute_batch(TABLES)?;
        if settings.folder.is_none() {
            sql.execute_batch(MERGE_LATER)?;
        }
        let log = name_of_new_log(settings.site)?;
        sql.execute("INSERT OR IGNORE INTO logs VALUES (?, ?, 0, 0)", (FIRST, log))?;
        sql.execute_batch("COMMIT")?;
        Ok(Self { sql, is_durable: lock.is_some(), _lock: lock })
    }

    /// The store of another process.
    pub(super) fn of_reader(sql: Connection) -> Self {
        Self { sql, is_durable: true, _lock: None }
    }

    /// A second connection; `None` in memory.
    pub(super) fn for_reading(&self, settings: &Settings) -> Result<Option<Self>, StoreError> {
        let Some(folder) = &settings.folder else { return Ok(None) };
        let sql = Connection::open(folder.join(FILE))?;
        Ok(Some(Self { sql, is_durable: self.is_durable, _lock: None }))
    }

    pub(super) fn transact<T>(
        &self,
        work: impl FnOnce(&Self) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let transaction = self.sql.unchecked_transaction()?;
        let result = work(self)?;
        transaction.commit()?;
        Ok(result)
    }

    pub(super) fn execute(&self, sql: &str, values: impl Params) -> Result<usize, StoreError> {
        Ok(self.sql.prepare_cached(sql)?.execute(values)?)
    }

    /// Each log with its number, beginning with [`FIRST`].
    pub(super) fn logs(&self) -> Result<Vec<(i64, Span)>, StoreError> {
        let mut select = self.sql.prepare_cached("SELECT * FROM logs ORDER BY number")?;
        let logs = select.query_map([], |row| {
            let (number, log, after, through): (i64, String, i64, i64) = row.try_into()?;
            Ok((number, Span { log, after: after as u64, through: through as u64 }))
        })?;
        let logs: Vec<_> = logs.collect::<Result<_, _>>()?;
        if logs.is_empty() {
            return Err(StoreError::Damaged("it has no log".into()));
        }
        Ok(logs)
    }

    pub(super) fn spans(&self) -> Result<Vec<Span>, StoreError> {
        Ok(self.logs()?.into_iter().map(|(_, span)| span).collect())
    }

    /// The log to which this store appends.
    pub(super) fn own_log(&self) -> Result<(i64, Span), StoreError> {
        let mut select = self.sql.prepare_cached("SELECT max(number) FROM own_logs")?;
        let own = select.query_row([], |row| row.get::<_, Option<i64>>(0))?.unwrap_or(FIRST);
        let found = self.logs()?.into_iter().find(|(number, _)| *number == own);
        found.ok_or_else(|| StoreError::Damaged("it lacks its own log".into()))
    }

    /// Appends to a new log from now on. Says `false` if there are too many logs for that.
    pub(super) fn begin_log(&self, site: u16) -> Result<bool, StoreError> {
        let spans = self.spans()?;
        let filled = spans.iter().filter(|span| span.after < span.through).count();
        if filled >= FILLED_LOGS_MAX || spans.len() as i64 >= LOGS_MAX / 2 {
            return Ok(false);
        }
        let (number, span) = self.log(&name_of_new_log(site)?)?;
        self.save_log(number, &span)?;
        self.execute("INSERT INTO own_logs VALUES (?)", [number])?;
        Ok(true)
    }

    /// A log by its name. One that is new here gets the next number.
    pub(super) fn log(&self, name: &str) -> Result<(i64, Span), StoreError> {
        let logs = self.logs()?;
        let next = logs.len() as i64;
        match logs.into_iter().find(|(_, span)| span.log == name) {
            Some(known) => Ok(known),
            None if next < LOGS_MAX => Ok((next, Span { log: name.into(), ..Span::default() })),
            None => Err(StoreError::Failed(format!("it holds {next} logs, and takes no more"))),
        }
    }

    pub(super) fn save_log(&self, number: i64, span: &Span) -> Result<(), StoreError> {
        let sql = "INSERT INTO logs VALUES (?1, ?2, ?3, ?4)
            ON CONFLICT (number) DO UPDATE SET deleted = ?3, through = ?4";
        self.execute(sql, (number, &span.log, signed(span.after), signed(span.through))).map(drop)
    }

    /// When the oldest and the newest chunk were stored.
    pub(super) fn stored_ms(&self) -> Result<RangeInclusive<u64>, StoreError> {
        let sql = "SELECT (SELECT min(id) FROM chunks), (SELECT max(id) FROM chunks)";
        let rows: (Option<i64>, Option<i64>) =
            self.sql.prepare_cached(sql)?.query_row([], |row| row.try_into())?;
        let ms = |row: Option<i64>| position_of(row.unwrap_or(0)) / 1_000;
        Ok(ms(rows.0)..=ms(rows.1))
    }

    /// Notes that the log of this row has lost its lesser events up to there.
    pub(super) fn note_thinned(&self, row: i64) -> Result<(), StoreError> {
        let sql = "INSERT INTO thinned VALUES (?1, ?2)
            ON CONFLICT (number) DO UPDATE SET id = max(id, ?2)";
        self.execute(sql, [log_of(row), row]).map(drop)
    }

    /// The last thinned row of each log that has one.
    pub(super) fn thinned(&self) -> Result<Vec<i64>, StoreError> {
        let mut select = self.sql.prepare_cached("SELECT id FROM thinned")?;
        Ok(select.query_map([], |row| row.get(0))?.collect::<Result<_, _>>()?)
    }

    /// The chunks of a part of a log.
    pub(super) fn scan_of(&self, span: &Span) -> Result<Scan, StoreError> {
        let (log, _) = self.log(&span.log)?;
        let rows = row_of(span.after + 1, log)..=row_of(span.through, log);
        Ok(Scan { log: Some(log), rows, ..Scan::of([]) })
    }

    pub(super) fn body(&self, row: i64) -> Result<Vec<u8>, StoreError> {
        let mut select = self.sql.prepare_cached("SELECT body FROM chunks WHERE id = ?")?;
        Ok(select.query_row([row], |row| row.get(0))?)
    }

    pub(super) fn chunk(&self, row: i64) -> Result<Chunk, StoreError> {
        Chunk::inflate(position_of(row), &self.body(row)?)
    }

    /// Stores a chunk with the times of its events and with its sorted terms.
    pub(super) fn insert(
        &self,
        row: i64,
        time_ms: RangeInclusive<u64>,
        body: &[u8],
        sorted: &[Term],
    ) -> Result<(), StoreError> {
        let first_ms = signed(*time_ms.start());
        let last_ms = signed(*time_ms.end());
        let words = terms::spell(sorted).into_bytes();
        self.execute("INSERT INTO chunks VALUES (?, ?, ?, ?)", (row, first_ms, last_ms, body))?;
        self.execute("INSERT INTO unindexed VALUES (?, ?, ?, ?)", (row, first_ms, last_ms, words))?;
        let is_full = "SELECT count(*) >= ? OR sum(length(words)) >= ? FROM unindexed";
        let bounds = [UNINDEXED_CHUNKS_MAX, UNINDEXED_BYTES_MAX];
        let is_full: bool = self.sql.prepare_cached(is_full)?.query_row(bounds, |it| it.get(0))?;
        if is_full {
            let index = "INSERT INTO terms (rowid, words)
                SELECT id, CAST(words AS TEXT) FROM unindexed ORDER BY id";
            self.execute(index, [])?;
            self.execute("DELETE FROM unindexed", [])?;
        }
        Ok(())
    }

    /// Removes a chunk and its terms.
    pub(super) fn remove(&self, row: i64) -> Result<(), StoreError> {
        self.execute("DELETE FROM chunks WHERE id = ?", [row])?;
        if self.execute("DELETE FROM unindexed WHERE id = ?", [row])? == 0 {
            self.execute("DELETE FROM terms WHERE rowid = ?", [row])?;
        }
        Ok(())
    }

    /// The row of the next chunk of a scan.
    pub(super) fn next(&self, scan: &mut Scan) -> Result<Option<i64>, StoreError> {
        if scan.ahead.is_empty() && !scan.is_exhausted {
            self.look_ahead(scan)?;
        }
        Ok(scan.ahead.pop())
    }

    fn look_ahead(&self, scan: &mut Scan) -> Result<(), StoreError> {
        let (start, end) = scan.rows.clone().into_inner();
        let earliest = row_at(scan.time_ms.start.saturating_sub(TIMELY_MS));
        let latest = row_at(scan.time_ms.end.saturating_add(TIMELY_MS)) + LOGS_MAX - 1;
        let timely = start.max(earliest)..=end.min(latest);
        let mut rows = self.select(scan, &timely, None)?;
        if timely != scan.rows {
            rows.extend(self.select(scan, &scan.rows, Some(Term::UNTIMELY))?);
        }
        if !scan.terms.is_empty() || timely != scan.rows {
            rows.extend(self.select_unindexed(scan)?);
        }
        rows.sort_unstable_by_key(|row| if scan.newest_first { -row } else { *row });
        rows.dedup();
        rows.truncate(ROWS_AT_ONCE);
        match rows.get(ROWS_AT_ONCE - 1) {
            Some(last) if scan.newest_first => scan.rows = start..=last - 1,
            Some(last) => scan.rows = last.saturating_add(1)..=end,
            None => scan.is_exhausted = true,
        }
        rows.reverse();
        scan.ahead = rows;
        Ok(())
    }

    fn select_unindexed(&self, scan: &Scan) -> Result<Vec<i64>, StoreError> {
        let mut select = self.sql.prepare_cached(
            "SELECT id, words FROM unindexed
             WHERE id >= ? AND id <= ? AND last_ms >= ? AND first_ms < ?",
        )?;
        let from_ms = signed(scan.time_ms.start);
        let to_ms = signed(scan.time_ms.end);
        let mut waiting = select.query([*scan.rows.start(), *scan.rows.end(), from_ms, to_ms])?;
        let wanted: Vec<String> = scan.terms.iter().map(|any| terms::spell(any)).collect();
        let mut rows = Vec::new();
        while let Some(found) = waiting.next()? {
            let row = found.get(0)?;
            let words = found.get_ref(1)?.as_blob().unwrap_or_default();
            if scan.log.is_none_or(|log| log == log_of(row))
                && wanted.iter().all(|any| terms::has_any(words, any.as_bytes()))
            {
                rows.push(row);
            }
        }
        Ok(rows)
    }

    fn select(
        &self,
        scan: &Scan,
        rows: &RangeInclusive<i64>,
        also: Option<Term>,
    ) -> Result<Vec<i64>, StoreError> {
        let mut all = Vec::from_iter(also.map(|term| term.to_string()));
        for any in &scan.terms {
            let words: Vec<_> = any.iter().map(Term::to_string).collect();
            all.push(format!("({})", words.join(" OR ")));
        }
        let (row, source) = if all.is_empty() {
            ("id", "chunks WHERE ?1 = ''")
        } else {
            ("terms.rowid", "terms CROSS JOIN chunks ON id = terms.rowid WHERE terms MATCH ?1")
        };
        let order = if scan.newest_first { "DESC" } else { "ASC" };
        let mut select = self.sql.prepare_cached(&format!(
            "SELECT id FROM {source} AND {row} >= ?2 AND {row} <= ?3
             AND (?4 IS NULL OR {row} % {LOGS_MAX} = ?4) AND last_ms >= ?5 AND first_ms < ?6
             ORDER BY {row} {order} LIMIT {ROWS_AT_ONCE}"
        ))?;
        let from_ms = signed(scan.time_ms.start);
        let to_ms = signed(scan.time_ms.end);
        let values = (all.join(" AND "), rows.start(), rows.end(), scan.log, from_ms, to_ms);
        Ok(select.query_map(values, |row| row.get(0))?.collect::<Result<_, _>>()?)
    }
}

fn name_of_new_log(site: u16) -> Result<String, StoreError> {
    let random = generate::<[u8; 8]>(&SystemRandom::new());
    let random = random.map_err(|_| StoreError::Failed("there is no randomness".into()))?;
    Ok(format!("{site}-{:x}", u64::from_be_bytes(random.expose()) >> 16))
}

/// Keeps a damaged file for the operator, in place of the one that was damaged before.
pub(super) fn set_aside(settings: &Settings) -> Result<(), StoreError> {
    let Some(folder) = &settings.folder else { return Ok(()) };
    for journal in ["-wal", "-shm"] {
        drop(std::fs::remove_file(folder.join(format!("{FILE}{journal}"))));
    }
    Ok(std::fs::rename(folder.join(FILE), folder.join("damaged.sqlite"))?)
}

pub(super) fn row_of(position: u64, log: i64) -> i64 {
    signed(position.min(POSITION_MAX)) * LOGS_MAX + log
}

/// The first row that can have been stored at a time.
pub(super) fn row_at(ms: u64) -> i64 {
    row_of(ms.saturating_mul(1_000), 0)
}

pub(super) fn position_of(row: i64) -> u64 {
    (row / LOGS_MAX) as u64
}

pub(super) fn log_of(row: i64) -> i64 {
    row % LOGS_MAX
}

pub(super) fn signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}
