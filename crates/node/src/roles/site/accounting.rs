//! Joins the accounting files of an engine to the main loop.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};

use call::Cdr;
use node_config::sections::accounting::Accounting;
use node_stores::cdr::CdrWriter;
use tokio::sync::mpsc;
use vocab::Epoch;

use crate::event::Event;

/// The writers of this engine's own CDRs, and of those that other sites send.
pub(crate) struct CdrFiles {
    pub(super) own: CdrWriter,
    copies: CdrWriter,
    owner: mpsc::Sender<Event>,
}

impl CdrFiles {
    pub(crate) fn open(config: &Accounting, owner: mpsc::Sender<Event>) -> io::Result<Self> {
        let own = CdrWriter::open(&config.file, config.rotate_bytes)?;
        Ok(Self { own, copies: CdrWriter::of_copies(&config.file, config.rotate_bytes)?, owner })
    }

    /// Writes the CDRs of a batch, and tells the main loop when the disk has them.
    pub(super) fn write_copies(&self, batch: u64, cdrs: &[(Cdr, Epoch)]) {
        let (written, owner) = (self.copies.write_all(cdrs), self.owner.clone());
        tokio::spawn(async move {
            written.await.ok()?;
            owner.send(Event::CdrCopiesWritten { batch }).await.ok()
        });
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
