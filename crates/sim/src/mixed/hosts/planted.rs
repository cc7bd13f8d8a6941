//! Mends that are taken out deliberately, to prove that the simulated hosts miss them.

use balancer::Planted;

/// What a bug takes out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mend {
    OfEdges(Planted),
    OfReplicas(replica::Planted),
    /// The services compare the start count with the directory.
    StartCount,
    /// A store of events begins a new log if the others have not confirmed its old one.
    NewLog,
}

/// A mend that is taken out of all hosts.
#[derive(Clone, Copy, Debug)]
pub struct Bug {
    /// The name on the command line.
    pub name: &'static str,
    /// A scenario that passes with the mend, and fails without it.
    pub found_by: &'static str,
    pub(super) mend: Mend,
}

impl Bug {
    /// Every one.
    pub const ALL: &[Self] = &[
        Self {
            name: "relay-without-line",
            found_by: "listener/b.line.cut",
            mend: Mend::OfEdges(Planted::RelayWithoutLine),
        },
        Self {
            name: "edge-without-line",
            found_by: "listener/a.line.cut",
            mend: Mend::OfEdges(Planted::EdgeWithoutLine),
        },
        Self {
            name: "stuck-engine-serves",
            found_by: "large/a.link.cut",
            mend: Mend::OfEdges(Planted::StuckEngineServes),
        },
        Self {
            name: "no-resend",
            found_by: "dns/a.line.lossy@0+40,b.host.dies@0.3+35",
            mend: Mend::OfEdges(Planted::NoResend),
        },
        Self {
            name: "start-count-trusted",
            found_by: "dns/a.site.dies@0+0,a.site.dies@15+0,a.host.reverts@30+2,a.host.dies@130+10",
            mend: Mend::StartCount,
        },
        Self {
            name: "own-log-trusted",
            found_by: "dns/w.host.dies@0+2,a.host.reverts@30+2,b.host.dies@30+50",
            mend: Mend::NewLog,
        },
        Self {
            name: "row-leaves-before-bill",
            found_by: "listener/a.host.dies@0+2,b.host.dies@0+2",
            mend: Mend::OfReplicas(replica::Planted::RowLeavesBeforeBill),
        },
    ];
}
