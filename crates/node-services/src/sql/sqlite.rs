//! Questions to an SQLite file: one at a time, on a thread that may block.
//!
//! The file belongs to the operator, so Rehome neither creates it nor changes its journal mode.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use node_clients::failure::Failure;
use rusqlite::types::{Value as SqlValue, ValueRef};
use rusqlite::{
    Connection, InterruptHandle, OpenFlags, OptionalExtension, TransactionBehavior,
    params_from_iter,
};
use serde_json::Value;
use tokio::sync::{Mutex, oneshot};
use tokio::task::{JoinError, spawn_blocking};

use super::PRUNE_ROWS;
use super::job::{Job, Kept, Rows};

/// For how long another writer of the file is waited for.
const BUSY_MAX: Duration = Duration::from_secs(1);

const REPLACED: &str = "the file was replaced or removed while it was open in WAL mode: stop all \
    that use it, remove its -wal and -shm files, put the new file there again, and start them";

const CREATE: &str = "
    CREATE TABLE IF NOT EXISTS rehome_replies (
        id TEXT PRIMARY KEY, at INTEGER NOT NULL, reply TEXT NOT NULL, rejected INTEGER NOT NULL);
    CREATE INDEX IF NOT EXISTS rehome_replies_at ON rehome_replies (at);
";
const FIND: &str = "SELECT reply, rejected FROM rehome_replies WHERE id = ?1";
const KEEP: &str = "INSERT INTO rehome_replies VALUES (?1, unixepoch(), ?2, ?3)";
const PRUNE: &str = "
    DELETE FROM rehome_replies WHERE id IN (
        SELECT id FROM rehome_replies WHERE at < unixepoch() - 3600 * ?1 LIMIT ?2)
";

pub(super) struct Sqlite {
    file: PathBuf,
    /// Locked until the thread is done, so a disk that hangs costs one thread.
    connection: Arc<Mutex<Option<Opened>>>,
}

struct Opened {
    connection: Connection,
    file: PathBuf,
    inode: Option<u64>,
}

impl Opened {
    /// In the other journal modes, SQLite itself refuses to write to a file that was replaced.
    fn is_replaced_in_wal_mode(&self) -> bool {
        let mode = || self.connection.query_row("PRAGMA journal_mode", [], |row| row.get(0));
        inode_of(&self.file) != self.inode && mode().is_ok_and(|mode: String| mode == "wal")
    }
}

fn inode_of(file: &Path) -> Option<u64> {
    file.metadata().ok().map(|metadata| metadata.ino())
}

impl Sqlite {
    pub(super) fn new(file: PathBuf) -> Self {
        Self { file, connection: Arc::default() }
    }

    /// Works in a task of its own, which outlives a question that is given up, and then stops its
    /// statement.
    pub(super) async fn run(&self, job: Job) -> Result<Kept, Failure> {
        let mut place = self.connection.clone().lock_owned().await;
        let (mut asker, result) = oneshot::channel();
        let file = self.file.clone();
        tokio::spawn(async move {
            let kept = work(&mut place, file, job, asker.closed()).await;
            drop(asker.send(kept));
        });
        result.await.map_err(|error| Failure::Silent(error.to_string()))?
    }
}

async fn work(
    place: &mut Option<Opened>,
    file: PathBuf,
    job: Job,
    given_up: impl Future,
) -> Result<Kept, Failure> {
    let lost = |error: JoinError| Failure::Silent(error.to_string());
    let mut opened = match place.take() {
        Some(opened) => opened,
        None => spawn_blocking(move || open(&file)).await.map_err(lost)??,
    };
    let handle = Interrupt(opened.connection.get_interrupt_handle());
    let thread = spawn_blocking(move || {
        // The new file is not opened, because SQLite would apply the log of the old one to it.
        if opened.is_replaced_in_wal_mode() {
            return (Some(opened), Err(Failure::Silent(REPLACED.into())));
        }
        let kept = match transact(&mut opened.connection, &job, None) {
            Err(Failure::Rejected(why)) => transact(&mut opened.connection, &job, Some(why)),
            result => result,
        };
        // After a failure the file is opened anew: it may have been replaced.
        (kept.is_ok().then_some(opened), kept)
    });
    // SQLite forgets an interruption that comes between two statements.
    let interrupt = async {
        given_up.await;
        loop {
            handle.0.interrupt();
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    let (opened, kept) = tokio::select! {
        ended = thread => ended.map_err(lost)?,
        never = interrupt => never,
    };
    *place = opened;
    kept
}

/// Also stops the statement when it is dropped, because a process that ends waits for its threads.
struct Interrupt(InterruptHandle);

impl Drop for Interrupt {
    fn drop(&mut self) {
        self.0.interrupt();
    }
}

fn open(file: &Path) -> Result<Opened, Failure> {
    let connection = Connection::open_with_flags(file, OpenFlags::SQLITE_OPEN_READ_WRITE)?;
    let inode = inode_of(file);
    connection.busy_timeout(BUSY_MAX)?;
    connection.set_prepared_statement_cache_capacity(256);
    connection.execute_batch(CREATE)?;
    Ok(Opened { connection, file: file.into(), inode })
}

/// Runs the statements, or only keeps their `rejection`; unless the question has a reply.
fn transact(
    connection: &mut Connection,
    job: &Job,
    rejection: Option<String>,
) -> Result<Kept, Failure> {
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
    let earlier = transaction
        .prepare_cached(FIND)?
        .query_row([&job.id], |row| Ok(Kept { text: row.get(0)?, is_rejected: row.get(1)? }));
    if let Some(earlier) = earlier.optional()? {
        return Ok(earlier);
    }
    let kept = match rejection {
        Some(text) => Kept { text, is_rejected: true },
        None => statements(&transaction, job)?.into(),
    };
    transaction.prepare_cached(KEEP)?.execute((&job.id, &kept.text, kept.is_rejected))?;
    if let Some(hours) = job.prune_hours {
        transaction.prepare_cached(PRUNE)?.execute((hours, PRUNE_ROWS))?;
    }
    transaction.commit()?;
    Ok(kept)
}

fn statements(connection: &Connection, job: &Job) -> Result<Rows, Failure> {
    let mut reply = Rows::default();
    for (text, values, is_reply) in job.steps() {
        let mut statement = connection.prepare_cached(text)?;
        let mut rows = statement.query(params_from_iter(values.into_iter().map(bound)))?;
        while let Some(row) = rows.next()? {
            if is_reply {
                let mut columns = Vec::new();
                for (index, name) in row.as_ref().column_names().enumerate() {
                    columns.push((name, json(row.get_ref(index)?).to_string()));
                }
                reply.push(&columns)?;
            }
        }
    }
    Ok(reply)
}

fn bound(value: &Value) -> SqlValue {
    match value {
        Value::Null => SqlValue::Null,
        Value::Bool(truth) => (*truth).into(),
        Value::Number(number) => number.as_i64().map_or_else(|| number.as_f64().into(), Into::into),
        Value::String(text) => text.clone().into(),
        Value::Array(_) | Value::Object(_) => value.to_string().into(),
    }
}

fn json(value: ValueRef<'_>) -> Value {
    match value {
        ValueRef::Null => Value::Null,
        ValueRef::Integer(number) => number.into(),
        ValueRef::Real(number) => number.into(),
        ValueRef::Text(text) => String::from_utf8_lossy(text).into(),
        // As PostgreSQL writes bytes in JSON.
        ValueRef::Blob(bytes) => {
            bytes.iter().fold("\\x".to_owned(), |text, byte| text + &format!("{byte:02x}")).into()
        }
    }
}
