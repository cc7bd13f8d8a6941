//! Keeps on the disk which schema of records each site was last known to read.
//!
//! The file changes only with an upgrade. It is written on a thread, so that a slow disk stops no
//! call. If it is lost, the other sites count as never heard until they speak.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::thread::{self, JoinHandle};
use std::{fs, io};

use node_base::files::atomic;
use vocab::SiteId;

const NAME: &str = "schemas.json";

type Schemas = BTreeMap<SiteId, u32>;

/// The file of one state process.
pub struct SchemaFile {
    path: PathBuf,
    /// What the file holds, or will when the writer has ended.
    known: Schemas,
    writer: Option<JoinHandle<()>>,
}

impl SchemaFile {
    /// Reads the file in `data_dir`, if there is one.
    pub fn open(data_dir: &Path) -> Self {
        let path = data_dir.join(NAME);
        let known = read(&path).unwrap_or_else(|error| {
            if error.kind() != io::ErrorKind::NotFound {
                let file = path.display();
                tracing::warn!(%file, %error, "what other sites read is unknown until they speak");
            }
            Schemas::new()
        });
        log_changes(&Schemas::new(), &known);
        Self { path, known, writer: None }
    }

    /// The schema that each site was last known to read.
    pub fn known(&self) -> Schemas {
        self.known.clone()
    }

    /// Writes the file if this is news.
    pub fn keep(&mut self, schemas: &Schemas) {
        if *schemas == self.known {
            return;
        }
        log_changes(&self.known, schemas);
        self.known.clone_from(schemas);
        let (path, schemas, earlier) = (self.path.clone(), self.known(), self.writer.take());
        let complain = |error: io::Error| {
            tracing::warn!(file = NAME, %error, "a restart will forget what other sites read");
        };
        let writer = thread::Builder::new().name("schemas".into()).spawn(move || {
            drop(earlier.map(JoinHandle::join));
            write(&path, &schemas).unwrap_or_else(complain);
        });
        self.writer = writer.map_err(complain).ok();
    }
}

fn log_changes(before: &Schemas, after: &Schemas) {
    for (site, schema) in after {
        let was_older = before.get(site).is_some_and(|before| *before < call::SCHEMA);
        match (was_older, *schema < call::SCHEMA) {
            (false, true) => tracing::warn!(
                site = site.0,
                schema,
                "a site runs an older version: until all its processes are upgraded, {}",
                held_back(*schema)
            ),
            (true, false) => tracing::info!(site = site.0, schema, "a site is upgraded"),
            (true, true) | (false, false) => {}
        }
    }
}

/// What no site does while one of them reads no more than `schema`.
fn held_back(schema: u32) -> String {
    let needs = [
        (2, "new calls of applications and of [users] get 503"),
        (3, "no media is relayed"),
        (4, "connections, PRACK, trunks and subscriptions are held back"),
        (5, "calls have the protection `steady` at most"),
    ];
    let lacking = needs.iter().filter(|(needed, _)| schema < *needed).map(|(_, what)| *what);
    lacking.collect::<Vec<_>>().join("; ")
}

fn read(path: &Path) -> io::Result<Schemas> {
    let by_number: BTreeMap<u16, u32> = serde_json::from_slice(&fs::read(path)?)?;
    Ok(by_number.into_iter().map(|(site, schema)| (SiteId(site), schema)).collect())
}

fn write(path: &Path, schemas: &Schemas) -> io::Result<()> {
    let by_number: BTreeMap<_, _> = schemas.iter().map(|(site, schema)| (site.0, schema)).collect();
    atomic::write(path, serde_json::to_vec(&by_number)?)
}

#[cfg(test)]
mod tests;
