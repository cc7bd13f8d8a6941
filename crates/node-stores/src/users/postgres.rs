//! Users in PostgreSQL, over one kept connection.
//!
//! The server computes the checksum of the rows, so they travel only when they have changed.
//!
//! A standby is read only until a primary has been read, since its older rows could bring a removed
//! user back.

use std::error::Error;
use std::path::PathBuf;
use std::pin::pin;
use std::time::Duration;

use futures_util::StreamExt;
use tokio::runtime::{Builder, Runtime};
use tokio::time::{Instant, timeout};
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{Client, Column, Config};

use super::database::Batch;
use super::rows::{self, Reading, Rows, WAIT_MAX};
use crate::database::postgres::servers::{Access, Driver, Servers};
use node_config::sections::users::domains::Domains;

/// For finding the server and logging in.
const CONNECT_MAX: Duration = Duration::from_secs(3);
/// A server that takes no writes is used for so long before a better one is sought.
const SECOND_BEST_FOR: Duration = Duration::from_secs(30);

type Outcome<T> = Result<T, Box<dyn Error>>;

pub(super) struct Postgres {
    servers: Servers,
    connection: Option<Connection>,
    has_seen_primary: bool,
}

struct Connection {
    client: Client,
    _driver: Driver,
    runtime: Runtime,
    access: Access,
    since: Instant,
}

impl Postgres {
    pub(super) fn new(url: &Config, password_file: Option<PathBuf>) -> Self {
        Self {
            servers: Servers::new(url, password_file, "rehome users"),
            connection: None,
            has_seen_primary: false,
        }
    }

    pub(super) fn read(
        &mut self,
        query: &str,
        last: Option<u64>,
        domains: &Domains,
    ) -> Result<Reading, String> {
        let least = if self.has_seen_primary { Access::Read } else { Access::Standby };
        // At a stricter level, a reader that has waited for TRUNCATE or for a rewriting ALTER TABLE
        // sees an empty table.
        self.transact(least, "ISOLATION LEVEL READ COMMITTED READ ONLY", async |client| {
            // The query may end with a comment.
            let from = format!("FROM ({query}\n) AS rehome_row");
            let hash = "hashtextextended(rehome_row::text, 0)";
            let summary = format!("SELECT count(*), coalesce(sum({hash}), 0)::text {from}");
            let summary = client.query_typed_one(&summary, &[]).await?;
            rows::check_count(summary.try_get::<_, i64>(0)?.cast_unsigned())?;
            let checksum = summary.try_get::<_, &str>(1)?.parse::<i128>()? as u64;
            if last == Some(checksum) {
                return Ok((checksum, None));
            }
            let prepared = client.prepare(query).await?;
            rows::check_columns(&prepared.columns().iter().map(Column::name).collect::<Vec<_>>())?;
            let all = format!("SELECT json_strip_nulls(to_json(rehome_row))::text, {hash} {from}");
            let mut found = pin!(client.query_raw(&all, [""; 0]).await?);
            // The table may have changed since the summary, so these rows get their own checksum.
            let (mut rows, mut count, mut checksum) = (Rows::default(), 0, 0_u64);
            while let Some(row) = found.next().await.transpose()? {
                count += 1;
                rows::check_count(count)?;
                checksum = checksum.wrapping_add_signed(row.try_get(1)?);
                rows.push(serde_json::from_str(row.try_get(0)?)?, domains);
            }
            Ok((checksum, Some(rows)))
        })
    }

    pub(super) fn execute(&mut self, batch: &Batch) -> Result<(), String> {
        // A role that may not create or alter tables can work with one that has all it needs.
        let added = batch.columns.iter().map(|column| {
            format!(
                "IF NOT EXISTS (SELECT FROM pg_attribute
                    WHERE attrelid = to_regclass('rehome_users') AND attname = '{column}')
                THEN ALTER TABLE rehome_users ADD IF NOT EXISTS {column} text; END IF;"
            )
        });
        let (create, added) = (batch.create, added.collect::<String>());
        let create = format!(
            "DO $$ BEGIN IF to_regclass('rehome_users') IS NULL THEN
                PERFORM pg_advisory_xact_lock(hashtext('rehome_users')); {create};
            END IF; {added} END $$"
        );
        self.transact(Access::Write, "", async |client| {
            client.batch_execute(&create).await?;
            for (statement, values, refusal) in &batch.statements {
                let values: Vec<_> =
                    values.iter().map(|value| (value as &(dyn ToSql + Sync), Type::TEXT)).collect();
                if client
                    .query_typed(&format!("{statement} RETURNING 1"), &values)
                    .await?
                    .is_empty()
                {
                    return Err(refusal.as_str().into());
                }
            }
            Ok(())
        })
    }

    /// After a failure the connection is closed, and the next transaction seeks the server anew.
    fn transact<T>(
        &mut self,
        least: Access,
        mode: &str,
        work: impl AsyncFnOnce(&Client) -> Outcome<T>,
    ) -> Result<T, String> {
        let cache = self.connection.take().filter(|it| {
            it.access == Access::Write || it.access <= least && it.since.elapsed() < SECOND_BEST_FOR
        });
        let connection = cache.map_or_else(|| self.connect(least), Ok)?;
        let Connection { client, runtime, access, .. } = &connection;
        let ms = WAIT_MAX.as_millis();
        let begin = format!(
            "BEGIN {mode}; SET LOCAL statement_timeout = {ms}; \
             SET LOCAL idle_in_transaction_session_timeout = {ms}"
        );
        let transaction = async {
            client.batch_execute(&begin).await?;
            let done = work(client).await?;
            client.batch_execute("COMMIT").await?;
            Outcome::Ok(done)
        };
        let done = runtime
            .block_on(async { timeout(WAIT_MAX, transaction).await })
            .map_err(|_| format!("no answer within {} s", WAIT_MAX.as_secs()))?
            // The driver's own words are only "db error".
            .map_err(|error| error.source().unwrap_or(&*error).to_string())?;
        self.has_seen_primary |= *access != Access::Standby;
        self.connection = Some(connection);
        Ok(done)
    }

    fn connect(&self, least: Access) -> Result<Connection, String> {
        let runtime = Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| error.to_string())?;
        let found = runtime.block_on(self.servers.find_with(least, Instant::now() + CONNECT_MAX));
        let (endpoint, (client, driver)) = found.map_err(|why| why.to_string())?;
        let access = endpoint.access;
        if access == Access::Standby {
            tracing::warn!("no primary of PostgreSQL answers: the users are read from a standby");
        }
        Ok(Connection { client, _driver: driver, runtime, access, since: Instant::now() })
    }
}
