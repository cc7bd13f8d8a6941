//! Whether a call's newest put crosses, and why not. Each call stores the decision in one byte, and
//! each reason has a counter.
//!
//! ```text
//!  put ──► CheckedOut ──lock ends──► Vetoed ──┐ the bound is reached ──► Forced ──┐
//!              ▲                     Settling ┤ nobody took it ────────► Followed ┤
//!              └──── checked out again ───────┘                                   ▼
//!                                                     InFlight ──► Crossed, or sent again
//! ```
//!
//! Only the primary decides. A mark may also wait for a link or an acknowledgement; that is not
//! stored here, but read from the mark when an operator asks.

use tier_protocol::Veto;

/// What the primary last decided about a call's hint.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Decision {
    /// The call has not been judged here yet.
    #[default]
    None,
    /// An engine held the call's lock.
    CheckedOut,
    /// The effects of the newest put may not have been sent.
    InDoubt,
    /// The put named a veto.
    Vetoed,
    /// The call was locked within the settle time.
    Settling,
    /// The call crosses, because it was left alone for the settle time.
    Followed,
    /// The call crosses, because it has waited for the longest time allowed.
    Forced,
}

/// Where the newest state of a call stands on its way to a site, and why. A closed list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum HintReason {
    /// The partition's primary decides, and this replica is another member.
    NotPrimary,
    /// An engine has the call; it is looked at when the lock ends.
    CheckedOut,
    /// The effects of the newest put may not have left; an engine is to send them again.
    InDoubt,
    /// The put named what spoke against crossing.
    Vetoed(Veto),
    /// The put was not at a boundary, and no veto is known that says why.
    NotAtBoundary,
    /// It crosses when nobody takes it for the settle time.
    Settling,
    /// The hint was followed, and the call waits for others to fill its batch.
    Followed,
    /// The call has waited for the longest time allowed, and crosses as it is.
    Forced,
    /// The call is ready, but the site does not answer.
    LinkDown,
    /// The call is ready, but an operator has stopped the sending.
    Stopped,
    /// The call is ready, but the site refused a batch, or too many are unacknowledged.
    Refused,
    /// It left, and the site has not acknowledged it.
    InFlight,
    /// The site has it.
    Crossed,
    /// Its record is in the database, and is fetched when its turn comes.
    InDatabase,
    /// The site has lost all its copies, and this call waits for its turn to cross again.
    Refill,
}

/// How often each decision was taken, since the process started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HintCounts {
    /// Hints followed: the call had been left alone for the settle time.
    pub followed: u64,
    /// Calls that crossed because the bound was reached.
    pub forced: u64,
    /// Looks that found a call touched within the settle time.
    pub settling: u64,
    /// Calls that were settling or ready and were checked out again.
    pub checked_out: u64,
    /// Looks that found effects which may not have left.
    pub in_doubt: u64,
    /// Looks that found a put which was not at a boundary and does not say why.
    pub not_at_boundary: u64,
    /// Looks that found a veto, in the order of `Veto::ALL`.
    pub vetoed: [u64; Veto::ALL.len()],
    /// Entries of batches that were refused or not acknowledged in time, and go again.
    pub sent_again: u64,
    /// States of calls, removals excepted, that their site acknowledged.
    pub crossed: u64,
}

impl HintReason {
    /// Its name in metrics and in JSON.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::NotPrimary => "not_primary",
            Self::CheckedOut => "checked_out",
            Self::InDoubt => "in_doubt",
            Self::Vetoed(veto) => veto_name(veto),
            Self::NotAtBoundary => "not_at_boundary",
            Self::Settling => "settling",
            Self::Followed => "followed",
            Self::Forced => "forced",
            Self::LinkDown => "link_down",
            Self::Stopped => "stopped",
            Self::Refused => "refused",
            Self::InFlight => "in_flight",
            Self::Crossed => "crossed",
            Self::InDatabase => "in_database",
            Self::Refill => "refill",
        }
    }
}

fn veto_name(veto: Veto) -> &'static str {
    match veto {
        Veto::Undecided => "vetoed_undecided",
        Veto::SetUp => "vetoed_set_up",
        Veto::NoAck => "vetoed_no_ack",
        Veto::Leaving => "vetoed_leaving",
        Veto::ReInvite => "vetoed_re_invite",
        Veto::Transaction => "vetoed_transaction",
        Veto::Application => "vetoed_application",
        Veto::CloseRequests => "vetoed_close_requests",
    }
}

impl HintCounts {
    pub(crate) fn note(&mut self, decision: Decision, veto: Option<Veto>) {
        match decision {
            Decision::None => {}
            Decision::CheckedOut => self.checked_out += 1,
            Decision::InDoubt => self.in_doubt += 1,
            Decision::Vetoed => {
                let at = veto.and_then(|veto| Veto::ALL.iter().position(|known| *known == veto));
                match at.and_then(|at| self.vetoed.get_mut(at)) {
                    Some(count) => *count += 1,
                    None => self.not_at_boundary += 1,
                }
            }
            Decision::Settling => self.settling += 1,
            Decision::Followed => self.followed += 1,
            Decision::Forced => self.forced += 1,
        }
    }

    /// Every reason by the name that metrics and stories use.
    #[must_use]
    pub fn by_reason(&self) -> Vec<(&'static str, u64)> {
        let mut all = vec![
            ("followed", self.followed),
            ("forced", self.forced),
            ("settling", self.settling),
            ("checked_out", self.checked_out),
            ("in_doubt", self.in_doubt),
            ("not_at_boundary", self.not_at_boundary),
            ("sent_again", self.sent_again),
            ("crossed", self.crossed),
        ];
        all.extend(Veto::ALL.map(veto_name).into_iter().zip(self.vetoed));
        all
    }

    /// How often a crossing was put off, for whatever reason.
    #[must_use]
    pub fn delayed(&self) -> u64 {
        let vetoed: u64 = self.vetoed.iter().sum();
        self.settling + self.checked_out + self.in_doubt + self.not_at_boundary + vetoed
    }
}
