//! The SQL port: a question names statements of the configuration, and the rows of the last one
//! are its reply.
//!
//! The id of the question and its reply go into the table `rehome_replies` in the same transaction.
//! So a question acts once and always gets the same reply, whichever engine asks it. That holds for
//! a rejection, too: a question that broke a constraint must not succeed when it is repeated.
//! It is kept by a second transaction, and told only if no other reply was kept in between.
//!
//! An error that an operator can mend, such as a missing table, counts as no answer. So the call
//! repeats its question, and nothing that an application tells is lost meanwhile. Values are always
//! bound, and never become part of a statement.

mod job;
mod postgres;
mod sqlite;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use admin_api::PortAddress;
use bytes::Bytes;
use call::{Question, Whom};
use node_clients::failure::{Failure, Verdict};
use node_config::sections::services::{Service, Statement};
use tokio::time::timeout;

use crate::outage::Outage;
use job::Job;
use postgres::Postgres;
use sqlite::Sqlite;

/// A transaction is given up after this, or when the question's time is over.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// For how long replies are kept, unless configured.
const KEEP_HOURS: usize = 72;
/// Connections to PostgreSQL, unless configured.
const POOL: usize = 4;
/// One question in so many also removes old replies.
const PRUNE_EVERY: u64 = 100;
/// How many it removes at most: more than were added since, and few enough not to be felt.
const PRUNE_ROWS: i64 = 500;

pub(super) struct Sql {
    database: Database,
    statements: BTreeMap<String, Arc<[Statement]>>,
    keep_hours: i32,
    asked: AtomicU64,
    trouble: Outage,
}

enum Database {
    Sqlite(Sqlite),
    Postgres(Box<Postgres>),
}

impl Sql {
    pub(super) fn sqlite(file: PathBuf, service: &Service) -> Result<Self, String> {
        Self::new(Database::Sqlite(Sqlite::new(file)), service)
    }

    pub(super) fn postgres(
        url: &tokio_postgres::Config,
        service: &Service,
    ) -> Result<Self, String> {
        let postgres =
            Postgres::new(url, service.password_file.clone(), service.pool.unwrap_or(POOL));
        Self::new(Database::Postgres(Box::new(postgres)), service)
    }

    fn new(database: Database, service: &Service) -> Result<Self, String> {
        let mut statements = BTreeMap::new();
        for (name, texts) in &service.statements {
            let parsed = texts.0.iter().map(|text| Statement::parse(text));
            statements.insert(name.clone(), parsed.collect::<Result<_, _>>()?);
        }
        let url = service.url.0.first().and_then(|url| url.split('?').next()).unwrap_or_default();
        Ok(Self {
            database,
            statements,
            keep_hours: service.keep_hours.unwrap_or(KEEP_HOURS).try_into().unwrap_or(i32::MAX),
            asked: AtomicU64::new(0),
            trouble: Outage::at(url.into()),
        })
    }

    /// `None` if the database is silent.
    pub(super) async fn ask(&self, question: &Question) -> Option<Verdict> {
        let Whom::Service { name, is_tell, .. } = &question.whom else { return None };
        let within = question.within.min(WAIT_MAX);
        let result = timeout(within, self.run(question, name, *is_tell)).await;
        let result = result.unwrap_or_else(|_| Err(Failure::late(within)));
        if let (Err(Failure::Silent(_)), Database::Postgres(postgres)) = (&result, &self.database) {
            postgres.close_idle();
        }
        self.trouble.note(question, result)
    }

    async fn run(&self, question: &Question, name: &str, is_tell: bool) -> Result<Bytes, Failure> {
        // A caller should not wait until the configuration is mended, but a charge should.
        let unfit = if is_tell { Failure::Silent } else { Failure::Rejected };
        let statements = self.statements.get(name).cloned().ok_or_else(|| {
            unfit(format!("there is no statement for `{name}`: add one to `statements`"))
        })?;
        let body: serde_json::Value = serde_json::from_slice(&question.body).unwrap_or_default();
        let mut fields = statements.iter().flat_map(|statement| &statement.fields);
        if let Some(field) = fields.find(|field| body.get(field).is_none()) {
            return Err(unfit(format!(
                "`{name}` needs `:{field}`, and the body has no such field"
            )));
        }
        let prunes = self.asked.fetch_add(1, Ordering::Relaxed).is_multiple_of(PRUNE_EVERY);
        let prune_hours = prunes.then_some(self.keep_hours);
        let job = Job { id: question.id.to_string(), statements, body, is_tell, prune_hours };
        let kept = match &self.database {
            Database::Sqlite(sqlite) => sqlite.run(job).await,
            Database::Postgres(postgres) => postgres.run(&job).await,
        };
        match kept {
            Ok(kept) if kept.is_rejected => Err(Failure::Rejected(kept.text)),
            Ok(kept) => Ok(kept.text.into()),
            Err(Failure::Silent(why)) => Err(Failure::Silent(format!("`{name}`: {why}"))),
            Err(rejected) => Err(rejected),
        }
    }

    pub(super) fn address(&self) -> PortAddress {
        self.trouble.status(String::new())
    }
}
