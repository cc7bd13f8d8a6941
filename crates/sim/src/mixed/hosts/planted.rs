//! Mends that are taken out deliberately, to prove that the simulated hosts miss them.

use balancer::Planted;

/// A mend that is taken out of both edges.
#[derive(Clone, Copy, Debug)]
pub struct Bug {
    /// The name on the command line.
    pub name: &'static str,
    /// A scenario that passes with the mend, and fails without it.
    pub found_by: &'static str,
    pub(super) planted: Planted,
}

impl Bug {
    /// Every one.
    pub const ALL: &[Self] = &[
        Self {
            name: "relay-without-line",
            found_by: "listener/b.line.cut",
            planted: Planted::RelayWithoutLine,
        },
        Self {
            name: "edge-without-line",
            found_by: "listener/a.line.cut",
            planted: Planted::EdgeWithoutLine,
        },
        Self {
            name: "stuck-engine-serves",
            found_by: "large/a.link.cut",
            planted: Planted::StuckEngineServes,
        },
        Self {
            name: "no-resend",
            found_by: "plain/a.line.lossy@0+40,b.host.dies@8+2",
            planted: Planted::NoResend,
        },
    ];
}
