//! Users in an SQLite file. It is opened anew each time, so it may be replaced by another one.

use std::error::Error;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::ErrorKind;
use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError};

use rusqlite::types::ValueRef;
use rusqlite::{Connection, OpenFlags, params_from_iter};
use serde_json::{Map, Value};

use super::database::Batch;
use super::rows::{self, Reading, Rows, WAIT_MAX};
use node_config::sections::users::domains::Domains;

pub(super) fn read(
    file: &Path,
    query: &str,
    last: Option<u64>,
    domains: &Domains,
) -> Result<Reading, String> {
    let connection = Connection::open_with_flags(file, OpenFlags::SQLITE_OPEN_READ_ONLY)
        .map_err(|error| error.to_string())?;
    let (_reading, ended) = mpsc::channel::<()>();
    let handle = connection.get_interrupt_handle();
    let watchdog = std::thread::Builder::new().spawn(move || {
        while ended.recv_timeout(WAIT_MAX) == Err(RecvTimeoutError::Timeout) {
            handle.interrupt();
        }
    });
    watchdog.map_err(|error| error.to_string())?;
    select(&connection, query, last, domains).map_err(|error| error.to_string())
}

fn select(
    connection: &Connection,
    query: &str,
    last: Option<u64>,
    domains: &Domains,
) -> Result<Reading, Box<dyn Error>> {
    // The checksum and the rows are of the same moment.
    connection.execute_batch("BEGIN")?;
    let mut statement = connection.prepare(query)?;
    let columns: Vec<String> = statement.column_names().map(str::to_lowercase).collect();
    rows::check_columns(&columns.iter().map(String::as_str).collect::<Vec<_>>())?;
    let (mut checksum, mut count) = (DefaultHasher::new(), 0);
    let mut found = statement.raw_query();
    while let Some(row) = found.next()? {
        count += 1;
        rows::check_count(count)?;
        for index in 0..columns.len() {
            json(row.get_ref(index)?).hash(&mut checksum);
        }
    }
    drop(found);
    let checksum = checksum.finish();
    if last == Some(checksum) {
        return Ok((checksum, None));
    }
    let (mut rows, mut found) = (Rows::default(), statement.raw_query());
    while let Some(row) = found.next()? {
        let mut fields = Map::new();
        for (index, column) in columns.iter().enumerate() {
            fields.insert(column.clone(), json(row.get_ref(index)?));
        }
        rows.push(fields, domains);
    }
    Ok((checksum, Some(rows)))
}

fn json(value: ValueRef<'_>) -> Value {
    match value {
        ValueRef::Null => Value::Null,
        ValueRef::Integer(number) => number.into(),
        ValueRef::Real(number) => number.to_string().into(),
        ValueRef::Text(text) | ValueRef::Blob(text) => String::from_utf8_lossy(text).into(),
    }
}

pub(super) fn execute(file: &Path, batch: &Batch) -> Result<(), String> {
    if let Some(error) = node_base::files::private::create_for_owner(file).err()
        && error.kind() != ErrorKind::AlreadyExists
    {
        return Err(error.to_string());
    }
    let changed = Connection::open(file).and_then(|connection| {
        connection.busy_timeout(WAIT_MAX)?;
        connection.execute_batch(&format!("BEGIN IMMEDIATE; {}", batch.create))?;
        for column in &batch.columns {
            if connection.prepare(&format!("SELECT {column} FROM rehome_users")).is_err() {
                connection.execute_batch(&format!("ALTER TABLE rehome_users ADD {column} text"))?;
            }
        }
        for (statement, values, refusal) in &batch.statements {
            if connection.execute(statement, params_from_iter(values))? == 0 {
                return Ok(Err(refusal.clone()));
            }
        }
        connection.execute_batch("COMMIT").map(Ok)
    });
    changed.map_err(|error| error.to_string())?
}
