//! Users in PostgreSQL, over one kept connection.
//!
//! The server computes the checksum of the rows, so they travel only when they have changed.

use std::error::Error;
use std::path::PathBuf;
use std::pin::pin;
use std::time::Duration;

use futures_util::StreamExt;
use tokio::runtime::{Builder, Runtime};
use tokio::time::{Instant, timeout};
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{Client, Column, Config};

use super::rows::{self, Reading, Rows, WAIT_MAX};
use crate::database::postgres::servers::{Driver, Servers};

/// For finding the server and logging in.
const CONNECT_MAX: Duration = Duration::from_secs(3);

type Outcome<T> = Result<T, Box<dyn Error>>;

pub(super) struct Postgres {
    servers: Servers,
    connection: Option<(Client, Driver, Runtime)>,
}

impl Postgres {
    pub(super) fn new(url: &Config, password_file: Option<PathBuf>) -> Self {
        Self { servers: Servers::new(url, password_file, "rehome users"), connection: None }
    }

    pub(super) fn read(
        &mut self,
        query: &str,
        last: Option<u64>,
        domains: &[String],
    ) -> Result<Reading, String> {
        self.transact("ISOLATION LEVEL REPEATABLE READ READ ONLY", async |client| {
            // The query may end with a comment.
            let from = format!("FROM ({query}\n) AS rehome_row");
            let sum = "coalesce(sum(hashtextextended(rehome_row::text, 0)), 0)::text";
            let summary = format!("SELECT count(*), hashtextextended({sum}, 0) {from}");
            let summary = client.query_typed_one(&summary, &[]).await?;
            rows::check_count(summary.try_get::<_, i64>(0)?.cast_unsigned())?;
            let checksum = summary.try_get::<_, i64>(1)?.cast_unsigned();
            if last == Some(checksum) {
                return Ok((checksum, None));
            }
            let prepared = client.prepare(query).await?;
            rows::check_columns(&prepared.columns().iter().map(Column::name).collect::<Vec<_>>())?;
            let all = format!("SELECT json_strip_nulls(to_json(rehome_row))::text {from}");
            let mut found = pin!(client.query_raw(&all, [""; 0]).await?);
            let mut rows = Rows::default();
            while let Some(row) = found.next().await.transpose()? {
                rows.push(serde_json::from_str(row.try_get(0)?)?, domains);
            }
            Ok((checksum, Some(rows)))
        })
    }

    /// Runs `create` if the table is missing, and then `statement`; counts the changed rows.
    pub(super) fn execute(
        &mut self,
        create: &str,
        statement: &str,
        values: &[Option<String>],
    ) -> Result<u64, String> {
        // A role that may not create tables can work with one that exists.
        let create = format!(
            "DO $$ BEGIN IF to_regclass('rehome_users') IS NULL THEN
                PERFORM pg_advisory_xact_lock(hashtext('rehome_users')); {create};
            END IF; END $$"
        );
        let values: Vec<_> =
            values.iter().map(|value| (value as &(dyn ToSql + Sync), Type::TEXT)).collect();
        self.transact("", async |client| {
            client.batch_execute(&create).await?;
            Ok(client.query_typed(&format!("{statement} RETURNING 1"), &values).await?.len() as u64)
        })
    }

    /// After a failure the connection is closed, and the next transaction seeks the server anew.
    fn transact<T>(
        &mut self,
        mode: &str,
        work: impl AsyncFnOnce(&Client) -> Outcome<T>,
    ) -> Result<T, String> {
        let (client, driver, runtime) =
            self.connection.take().map_or_else(|| self.connect(), Ok)?;
        let ms = WAIT_MAX.as_millis();
        let begin = format!(
            "BEGIN {mode}; SET LOCAL statement_timeout = {ms}; \
             SET LOCAL idle_in_transaction_session_timeout = {ms}"
        );
        let transaction = async {
            client.batch_execute(&begin).await?;
            let done = work(&client).await?;
            client.batch_execute("COMMIT").await?;
            Outcome::Ok(done)
        };
        let done = runtime
            .block_on(async { timeout(WAIT_MAX, transaction).await })
            .map_err(|_| format!("no answer within {} s", WAIT_MAX.as_secs()))?
            // The driver's own words are only "db error".
            .map_err(|error| error.source().unwrap_or(&*error).to_string())?;
        self.connection = Some((client, driver, runtime));
        Ok(done)
    }

    fn connect(&self) -> Result<(Client, Driver, Runtime), String> {
        let runtime = Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| error.to_string())?;
        let found = runtime.block_on(self.servers.find(Instant::now() + CONNECT_MAX));
        let (_, (client, driver)) = found.map_err(|why| why.to_string())?;
        Ok((client, driver, runtime))
    }
}
