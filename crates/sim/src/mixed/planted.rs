//! Bugs that are switched on deliberately, to prove that the mixed world finds them.
//!
//! Some take a mend out of a core. The others break one workload from outside the cores, by a
//! setting or on the wire, and so show that its phones do complain.

use balancer::Balancer;
use call::{Peer, Setting};
use host::Host;

/// A bug that was there once, or might have been.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// A cut link wakes calls by their deadlines, though a balancer hears their home.
    CutLinkWakesCalls,
    /// A site that was frozen acts on its old deadlines, and no balancer fences it.
    FrozenSiteGoesOn,
    /// No balancer fences a site that it has given up.
    NoFence,
    /// A site that was frozen acts without asking whether it has been replaced.
    NoAskAfterPause,
    /// The repetition of an INVITE goes to another site during a short pause.
    PauseDoublesCalls,
    /// A balancer fails over once, and keeps that route when it leads to a dead site.
    NeverRearms,
    /// A balancer and the site beside it count as two observers.
    NoDoubt,
    /// A restarted survivor makes no record until it has heard the dead site.
    SurvivorAwaitsKeyset,
    /// The disk keeps no trace of a record that has ended.
    EndsNotSaved,
    /// The second site cannot ring users.
    BackupRingsNobody,
    /// The second site lacks the charging application.
    BackupChargesNothing,
    /// The second site sends no NOTIFY.
    BackupTellsNobody,
    /// No CANCEL leaves, so the other phones of a fork ring on.
    CancelIsLost,
    /// No PRACK leaves.
    PrackIsLost,
    /// No REFER leaves.
    ReferIsLost,
    /// The second site sends nothing over connections.
    BackupWritesNoStream,
    /// The address of an INVITE is chosen anew for each retransmission.
    AddressForgotten,
    /// Calls of a trunk do not follow its registration.
    RegistrarIgnored,
    /// No REGISTER of a trunk reaches the second server.
    RegisterStays,
    /// The calls of a dead relay are not nudged, and do not find out by a count of packets.
    NoNudge,
    /// A message leaves before the backup site has the state that explains it.
    ReleasedBeforeCrossed,
    /// The CDRs of a batch that was lost are not sent again.
    CdrsSentOnce,
    /// A call whose BYE waited for a failover is billed until then.
    ByeNotDated,
}

impl Bug {
    /// Each one, its name on the command line, and a seed that has found it. That seed is tried
    /// first; if it fails, a search names another.
    pub const ALL: &[(Self, &str, u64)] = &[
        (Self::CutLinkWakesCalls, "cut-link-wakes-calls", 202),
        (Self::FrozenSiteGoesOn, "frozen-site-goes-on", 13),
        (Self::NoFence, "no-fence", 47),
        (Self::NoAskAfterPause, "no-ask-after-pause", 36),
        (Self::PauseDoublesCalls, "pause-doubles-calls", 9),
        (Self::NeverRearms, "never-rearms", 25),
        (Self::NoDoubt, "no-doubt", 233),
        (Self::SurvivorAwaitsKeyset, "survivor-awaits-keyset", 7),
        (Self::EndsNotSaved, "ends-not-saved", 0),
        (Self::BackupRingsNobody, "backup-rings-nobody", 0),
        (Self::BackupChargesNothing, "backup-charges-nothing", 0),
        (Self::BackupTellsNobody, "backup-tells-nobody", 0),
        (Self::CancelIsLost, "cancel-is-lost", 0),
        (Self::PrackIsLost, "prack-is-lost", 0),
        (Self::ReferIsLost, "refer-is-lost", 0),
        (Self::BackupWritesNoStream, "backup-writes-no-stream", 0),
        (Self::AddressForgotten, "address-forgotten", 11),
        (Self::RegistrarIgnored, "registrar-ignored", 4),
        (Self::RegisterStays, "register-stays", 7),
        (Self::NoNudge, "no-nudge", 4),
        (Self::ReleasedBeforeCrossed, "released-before-crossed", 0),
        (Self::CdrsSentOnce, "cdrs-sent-once", 8),
        (Self::ByeNotDated, "bye-not-dated", 0),
    ];

    /// The faults under which it shows.
    #[must_use]
    pub fn weather(self) -> super::Weather {
        if self == Self::EndsNotSaved { super::Weather::Blackout } else { super::Weather::Stories }
    }

    pub(super) fn in_setting(self, site: usize, setting: &mut Setting) {
        match (self, site) {
            (Self::BackupRingsNobody, 1) => setting.chain.retain(|it| it.name != "rehome.ring"),
            (Self::BackupChargesNothing, 1) => setting.chain.retain(|it| it.name != "meter"),
            _ => {}
        }
    }

    pub(super) fn in_host(self, host: &mut Host<host::Pool<engine::Engine>>) {
        match (self, host.engine_mut()) {
            (Self::AddressForgotten, Some(pool)) => {
                pool.iter_mut().for_each(|engine| engine.plant(engine::Planted::AddressForgotten))
            }
            (Self::RegistrarIgnored, _) => host.plant(host::Planted::RegistrarIgnored),
            _ => {}
        }
        match self {
            Self::CutLinkWakesCalls => host.plant(host::Planted::HeardHomeIgnored),
            Self::FrozenSiteGoesOn | Self::NoAskAfterPause => {
                host.plant(host::Planted::NoAskAfterPause)
            }
            _ => {}
        }
        let Some(tier) = host.tier_mut() else { return };
        match self {
            Self::CutLinkWakesCalls => tier.replica.plant(replica::Planted::EveryWakingCounts),
            Self::ReleasedBeforeCrossed => {
                tier.replica.plant(replica::Planted::ReleasedBeforeCrossed)
            }
            Self::EndsNotSaved => tier.replica.plant(replica::Planted::EndsNotSaved),
            Self::CdrsSentOnce => tier.replica.plant(replica::Planted::CdrsSentOnce),
            Self::SurvivorAwaitsKeyset => tier.gate.plant(site_gate::Planted::SurvivorAwaitsKeyset),
            _ => {}
        }
    }

    pub(super) fn in_balancer(self, balancer: &mut Balancer) {
        match self {
            Self::FrozenSiteGoesOn | Self::NoFence => balancer.plant(balancer::Planted::NoFence),
            Self::PauseDoublesCalls => balancer.plant(balancer::Planted::NoPin),
            Self::NeverRearms => balancer.plant(balancer::Planted::NeverRearms),
            Self::ByeNotDated => balancer.plant(balancer::Planted::ByeNotDated),
            Self::NoDoubt => balancer.plant(balancer::Planted::NoDoubt),
            _ => {}
        }
    }

    /// Whether a site fails to send this message.
    pub(super) fn swallows(self, site: usize, to: Peer, message: &[u8]) -> bool {
        match self {
            Self::CancelIsLost => message.starts_with(b"CANCEL "),
            Self::PrackIsLost => message.starts_with(b"PRACK "),
            Self::BackupWritesNoStream => site == 1 && to.transport.is_stream(),
            Self::RegisterStays => message.starts_with(b"REGISTER ") && to.addr.port() != 5060,
            Self::BackupTellsNobody => site == 1 && message.starts_with(b"NOTIFY "),
            Self::ReferIsLost => message.starts_with(b"REFER "),
            _ => false,
        }
    }
}
