//! Questions to PostgreSQL, over a few kept connections to the server that takes writes.
//!
//! A transaction first inserts the id of its question. If another engine works on the same
//! question, the insert waits for it, and then finds its reply.

mod values;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::pin::pin;
use std::sync::Mutex;
use std::time::Duration;

use futures_util::StreamExt;
use node_clients::failure::{Failure, with_causes};
use node_stores::database::postgres::servers::{Driver, Servers};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};
use tokio_postgres::{Client, Config, Statement};

use super::job::{Job, Kept, Rows};
use super::{PRUNE_ROWS, WAIT_MAX};
use crate::lock;

/// For finding the server and logging in.
const CONNECT_MAX: Duration = Duration::from_secs(3);
/// A connection is not used after it was idle for this long: a firewall may have forgotten it.
const IDLE_MAX: Duration = Duration::from_secs(30);
/// A kept connection that does not answer BEGIN within this is replaced, in time for the question.
const BEGIN_WITHIN: Duration = Duration::from_millis(500);

/// A user who may not create tables can work with one that exists. The lock keeps two connections
/// from creating it at the same moment.
const CREATE: &str = "
    DO $$ BEGIN IF to_regclass('rehome_replies') IS NULL THEN
        PERFORM pg_advisory_xact_lock(hashtext('rehome_replies'));
        CREATE TABLE IF NOT EXISTS rehome_replies (
            id text PRIMARY KEY, at timestamptz NOT NULL, reply text NOT NULL,
            rejected boolean NOT NULL);
        CREATE INDEX IF NOT EXISTS rehome_replies_at ON rehome_replies (at);
    END IF; END $$
";
const CLAIM: &str =
    "INSERT INTO rehome_replies VALUES ($1, now(), '', false) ON CONFLICT (id) DO NOTHING";
const FIND: &str = "SELECT reply, rejected FROM rehome_replies WHERE id = $1";
const KEEP: &str = "UPDATE rehome_replies SET reply = $2, rejected = $3 WHERE id = $1";
const PRUNE: &str = "
    DELETE FROM rehome_replies WHERE id = ANY (ARRAY(
        SELECT id FROM rehome_replies WHERE at < now() - make_interval(hours => $1)
        ORDER BY at LIMIT $2 FOR UPDATE SKIP LOCKED))
";

pub(super) struct Postgres {
    servers: Servers,
    places: Semaphore,
    /// Each with the end of its last transaction.
    idle: Mutex<Vec<(Instant, Session)>>,
}

/// A connection. Dropping it closes it, and the server takes an open transaction back.
struct Session {
    client: Client,
    prepared: BTreeMap<String, Statement>,
    _driver: Driver,
}

impl Postgres {
    pub(super) fn new(url: &Config, password_file: Option<PathBuf>, pool: usize) -> Self {
        let servers = Servers::new(url, password_file, "rehome service");
        Self { servers, places: Semaphore::new(pool), idle: Mutex::default() }
    }

    pub(super) async fn run(&self, job: &Job) -> Result<Kept, Failure> {
        let _place = self.places.acquire().await.expect("the semaphore is never closed");
        let mut session = self.begin().await?;
        let kept = match session.transact(job, None).await {
            Err(Failure::Rejected(why)) => {
                session.client.batch_execute("ROLLBACK; BEGIN").await?;
                session.transact(job, Some(why)).await?
            }
            result => result?,
        };
        lock(&self.idle).push((Instant::now(), session));
        Ok(kept)
    }

    /// After one connection has failed, the others are likely to be dead too, or to lead to a
    /// server that takes no writes any more.
    pub(super) fn close_idle(&self) {
        lock(&self.idle).clear();
    }

    /// A connection with an open transaction. BEGIN waits for no lock, so it tells a dead
    /// connection from a slow statement.
    async fn begin(&self) -> Result<Session, Failure> {
        if let Some(session) = self.kept() {
            let begun = timeout(BEGIN_WITHIN, session.client.batch_execute("BEGIN")).await;
            if matches!(begun, Ok(Ok(()))) {
                return Ok(session);
            }
            self.close_idle();
        }
        let session = self.connect().await?;
        session.client.batch_execute("BEGIN").await?;
        Ok(session)
    }

    fn kept(&self) -> Option<Session> {
        let mut idle = lock(&self.idle);
        idle.retain(|(since, session)| since.elapsed() < IDLE_MAX && !session.client.is_closed());
        idle.pop().map(|(_, session)| session)
    }

    async fn connect(&self) -> Result<Session, Failure> {
        let found = self.servers.find(Instant::now() + CONNECT_MAX).await;
        let (_, (client, driver)) = found.map_err(|why| Failure::Silent(why.to_string()))?;
        // With these, the locks of an engine whose machine has died are released.
        let ms = WAIT_MAX.as_millis();
        let set_up = format!(
            "SET statement_timeout = {ms}; SET idle_in_transaction_session_timeout = {ms}; {CREATE}"
        );
        client
            .batch_execute(&set_up)
            .await
            .map_err(|error| Failure::Silent(with_causes(&error)))?;
        Ok(Session { client, prepared: BTreeMap::new(), _driver: driver })
    }
}

impl Session {
    /// A statement that cannot be prepared is the operator's to mend, whatever the error's class.
    async fn prepare(&mut self, text: &str) -> Result<Statement, Failure> {
        if let Some(statement) = self.prepared.get(text) {
            return Ok(statement.clone());
        }
        let prepared = self.client.prepare(text).await;
        let statement = prepared.map_err(|error| Failure::Silent(with_causes(&error)))?;
        self.prepared.insert(text.into(), statement.clone());
        Ok(statement)
    }

    /// Runs the statements, or only keeps their `rejection`; unless the question has a reply.
    /// It ends the transaction that the caller has begun.
    async fn transact(&mut self, job: &Job, rejection: Option<String>) -> Result<Kept, Failure> {
        let (claim, keep) = (self.prepare(CLAIM).await?, self.prepare(KEEP).await?);
        if self.client.execute(&claim, &[&job.id]).await? == 0 {
            let row = self.client.query_one(FIND, &[&job.id]).await?;
            self.client.batch_execute("ROLLBACK").await?;
            return Ok(Kept { text: row.try_get(0)?, is_rejected: row.try_get(1)? });
        }
        let kept = match rejection {
            Some(text) => Kept { text, is_rejected: true },
            None => self.statements(job).await?.into(),
        };
        self.client.execute(&keep, &[&job.id, &kept.text, &kept.is_rejected]).await?;
        if let Some(hours) = job.prune_hours {
            self.client.execute(PRUNE, &[&hours, &PRUNE_ROWS]).await?;
        }
        self.client.batch_execute("COMMIT").await?;
        Ok(kept)
    }

    async fn statements(&mut self, job: &Job) -> Result<Rows, Failure> {
        let (mut found, mut bytes) = (Vec::new(), 0);
        for (text, values, is_reply) in job.steps() {
            let statement = self.prepare(text).await?;
            let values: Vec<_> = values.into_iter().map(values::Bound).collect();
            let mut rows = pin!(self.client.query_raw(&statement, values).await?);
            while let Some(row) = rows.next().await.transpose()? {
                if is_reply {
                    bytes += row.raw_size_bytes().max(1);
                    found.push(row);
                }
                // A value may be larger on the wire than in JSON, where the exact bound applies.
                if bytes > 8 * call::REPLY_BYTES_MAX {
                    return Err(Failure::too_large());
                }
            }
        }
        let mut reply = Rows::default();
        for row in &found {
            reply.push(&values::columns(&self.client, row).await?)?;
        }
        Ok(reply)
    }
}
