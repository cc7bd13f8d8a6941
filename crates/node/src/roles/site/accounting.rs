//! Joins the accounting files of an engine to the main loop.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

use call::{Cdr, Events};
use node_config::sections::accounting::Accounting;
use node_stores::cdr::CdrWriter;
use tokio::sync::mpsc;
use vocab::Epoch;

use super::EngineShell;
use crate::event::Event;

/// The writers of this engine's own CDRs, and of those that other sites send.
pub(crate) struct CdrFiles {
    pub(super) own: CdrWriter,
    copies: CdrWriter,
}

impl CdrFiles {
    pub(crate) fn open(config: &Accounting, data_dir: Option<&Path>) -> io::Result<Self> {
        let own = CdrWriter::open(&config.file, config.rotate_bytes)?;
        node_stores::cdr::start_retention(config, data_dir)?;
        Ok(Self { own, copies: CdrWriter::of_copies(&config.file, config.rotate_bytes)? })
    }

    pub(crate) fn count(&self, counters: &mut BTreeMap<String, u64>) {
        let (own, copies) = (self.own.counts(), self.copies.counts());
        let read = |count: &AtomicU64| count.load(Ordering::Relaxed);
        counters.extend([
            ("accounting_written".into(), read(&own.written)),
            ("accounting_copies_written".into(), read(&copies.written)),
            ("accounting_dropped".into(), read(&own.dropped) + read(&copies.dropped)),
            ("accounting_failures".into(), read(&own.failures) + read(&copies.failures)),
        ]);
    }
}

impl EngineShell {
    /// Writes the CDRs and events of a batch, and tells the main loop when the disk has them.
    pub(super) fn write_copies(
        &self,
        batch: u64,
        cdrs: &[(Cdr, Epoch)],
        steps: Vec<(Events, Epoch)>,
        owner: mpsc::Sender<Event>,
    ) {
        let mut writes = Vec::new();
        if let Some(files) = &self.cdrs
            && !cdrs.is_empty()
        {
            writes.push(files.copies.write_all(cdrs));
        }
        if let Some(store) = &self.events
            && !steps.is_empty()
        {
            writes.push(store.keep_copies(steps));
        }
        tokio::spawn(async move {
            for written in writes {
                written.await.ok()?;
            }
            owner.send(Event::CdrCopiesWritten { batch }).await.ok()
        });
    }
}
