//! Counts the work of the sites and edges, during the time for which their inputs are shown.
//!
//! `bench/ledger.md` says what a call, a refresh, a ping and a lamp may cost by these counts.

use host::{CoreInput, Output, QueueOrder};
use replica::{DiskAsk, Saved};
use tier_protocol::{Command, GateMessage, Reply};

use super::net::Net;
use crate::mixed::sites::is_for;

/// A kind of work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Work {
    /// An engine gets the lock of a record.
    Turns,
    /// An engine stores or removes a record.
    Puts,
    /// The backup site applies a batch.
    Batches,
    /// A site writes lasting records or a batch, and syncs them.
    Saves,
    /// The bytes of those batches and records, without what their files add.
    Bytes,
    /// An engine asks a relay.
    RelayOrders,
    /// A site or an edge takes something from its sockets, disk or clock.
    WakeUps,
}

impl Work {
    /// The name of the counter under which the simulator's report shows this work.
    pub(super) fn counter(self) -> &'static str {
        match self {
            Self::Turns => "work: turns",
            Self::Puts => "work: puts",
            Self::Batches => "work: batches",
            Self::Saves => "work: saves",
            Self::Bytes => "work: bytes",
            Self::RelayOrders => "work: relay orders",
            Self::WakeUps => "work: wake-ups",
        }
    }
}

pub(super) fn note(net: &mut Net, work: Work, amount: usize) {
    if net.inputs_during.contains(&net.now) {
        *net.report.counts.entry(work.counter()).or_default() += amount as u64;
    }
}

/// Takes a message between the cores of a site.
pub(super) fn note_input(net: &mut Net, input: &CoreInput) {
    match input {
        CoreInput::Engine(engine::Input::Reply {
            reply: Reply::Granted { .. } | Reply::Unchanged { .. },
            ..
        }) => note(net, Work::Turns, 1),
        CoreInput::Replica(replica::Input::Command {
            command: Command::Put { .. } | Command::Delete { .. },
            ..
        }) => note(net, Work::Puts, 1),
        CoreInput::Engine(engine::Input::Gate(GateMessage::Batch { bytes, .. })) => {
            note(net, Work::Batches, 1);
            note(net, Work::Bytes, bytes.len());
        }
        _ => {}
    }
}

pub(super) fn note_output(net: &mut Net, output: &Output) {
    match output {
        Output::Queue(QueueOrder::Append(_)) => note(net, Work::Saves, 1),
        Output::Disk(DiskAsk::Write { rows, .. }) => {
            note(net, Work::Saves, 1);
            for row in rows {
                if let Saved::Record(record) = row {
                    note(net, Work::Bytes, record.body_bytes());
                }
            }
        }
        Output::Engine(engine::Output::Ask(question)) if is_for(question, call::media::SERVICE) => {
            note(net, Work::RelayOrders, 1);
        }
        _ => {}
    }
}
