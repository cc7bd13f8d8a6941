//! A leg: the dialogs that one INVITE has formed with one side of a call.

use bytes::Bytes;
use interface::identity::Identity;
use servlet::Side;
use vocab::{Instant, SiteId};

use super::Dialog;
use super::cdr::CdrData;
use super::paid::Paid;
use super::refer::Refer;
use super::session_timer::SessionTimer;
use super::walk::Walk;
use crate::message::header_rules::Edit;

/// RFC 3323 §4.1.1.3.
pub(crate) const ANONYMOUS: &[u8] = b"\"Anonymous\" <sip:anonymous@anonymous.invalid>";

/// One side of a back-to-back user agent: the dialogs that one INVITE made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Leg {
    /// Its name within the call, and the ordinal of its Call-ID if that is ours.
    pub(crate) id: u16,
    /// The site that minted its tags and its Call-ID.
    pub(crate) site: SiteId,
    pub(crate) side: Side,
    pub(crate) state: LegState,
    /// The leg that it is linked with.
    pub(crate) peer: Option<u16>,
    /// Index of the application that it belongs to.
    pub(crate) application: u16,
    /// The peer's Call-ID; `None` when it is ours and can be minted again.
    pub(crate) call_id: Option<Bytes>,
    /// Our address, without a tag.
    pub(crate) local: Bytes,
    /// The peer's address, without a tag.
    pub(crate) remote: Bytes,
    /// The dialogs: several while the INVITE forks, one once it is answered. Never empty, and at
    /// most `CallLimits::forks_max`.
    pub(crate) dialogs: Vec<Dialog>,
    /// The session description that we sent last, as it came from the other leg.
    pub(crate) sdp: Bytes,
    /// Added to the version of each session description that we send.
    pub(crate) sdp_offset: u64,
    /// The peer's Allow lists UPDATE.
    pub(crate) is_update_allowed: bool,
    /// The shortest session interval that the peer was seen to accept, in seconds; 0: none known.
    pub(crate) min_se_s: u32,
    /// Its peer asked for credentials, which only the other leg's peer has.
    pub(crate) is_challenging: bool,
    /// The name of the trunk that its peer is; empty for any other peer.
    pub(crate) trunk: String,
    /// The trunks that are tried if this leg fails before it is answered.
    pub(crate) walk: Option<Box<Walk>>,
    /// The other leg's peer changed its session without an offer: this one is to be offered it.
    pub(crate) has_news: bool,
    /// It rings, and another site may go on with it: its INVITE's transaction crosses.
    pub(crate) is_early: bool,
    /// Runs once the leg is answered.
    pub(crate) timer: Option<SessionTimer>,
    /// Of a caller's leg: when it was answered.
    pub(crate) answered_at: Option<Instant>,
    /// How long the call may last from then on; 0 for no limit.
    pub(crate) duration_max_s: u32,
    /// The last REFERs that were passed on to this leg.
    pub(crate) refers: Vec<Refer>,
    pub(crate) cdr: Option<Box<CdrData>>,
    /// Who pays for it, if it leaves the office.
    pub(crate) paid: Option<Box<Paid>>,
    /// Applications of the chain hear of it, and decide what follows its failure.
    pub(crate) is_steered: bool,
    /// Its session descriptions come from changing phones, and get the `o=` line of the last one.
    pub(crate) keeps_origin: bool,
    /// The streams that its phone has offered, where descriptions come from changing phones.
    pub(crate) streams: u8,
    /// Applications have let it talk with a phone, and it was not put on hold since.
    pub(crate) has_sound: bool,
    /// A re-INVITE that was to link it got 491; the next one waits until then.
    pub(crate) glare_until: Option<Instant>,
    /// Headers that applications have set for what leaves on it.
    pub(crate) edits: Vec<Edit>,
    /// A route or a servlet has named its next hop. It is only noted for the policy stage.
    pub(crate) is_routed: bool,
    /// Its peer was shown another caller or none, and learns the real one from no later message.
    pub(crate) hides_caller: bool,
    /// The peer has sent an Allow without REFER.
    pub(crate) lacks_refer: bool,
    /// Its peer has refused an INVITE without an offer.
    pub(crate) demands_offer: bool,
    /// The peer's own last SDP, while no linked leg has it.
    pub(crate) remote_sdp: Bytes,
    /// An application keeps the linked leg when this one ends.
    pub(crate) spares_peer: bool,
    /// The address of the party behind a hairpin, if a transfer has put another one there.
    pub(crate) connected: Bytes,
    pub(crate) newer: Bytes,
}

/// Where a leg stands.
///
/// ```text
/// Opening ──2xx──► Confirmed ──BYE──► (forgotten)
///    │                  └──must end, but its 2xx has no ACK yet──► Leaving ──BYE──► (forgotten)
///    └──failure──► (forgotten)
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LegState {
    /// Its first INVITE has no final response.
    Opening,
    /// Answered.
    Confirmed,
    /// Over for the other leg. "The callee's UA MUST NOT send a BYE on a confirmed dialog until it
    /// has received an ACK for its 2xx response or until the server transaction times out" (§15).
    Leaving,
}

impl Leg {
    /// A leg whose first request is on its way, with our address and the peer's. It needs a dialog.
    pub(crate) fn open(
        id: u16,
        site: SiteId,
        side: Side,
        application: u16,
        (local, remote): (Bytes, Bytes),
    ) -> Self {
        Self {
            id,
            site,
            side,
            state: LegState::Opening,
            peer: None,
            application,
            call_id: None,
            local,
            remote,
            dialogs: Vec::new(),
            sdp: Bytes::new(),
            sdp_offset: 0,
            is_update_allowed: false,
            min_se_s: 0,
            is_challenging: false,
            trunk: String::new(),
            walk: None,
            has_news: false,
            is_early: false,
            timer: None,
            answered_at: None,
            duration_max_s: 0,
            refers: Vec::new(),
            cdr: None,
            paid: None,
            is_steered: false,
            keeps_origin: false,
            streams: 0,
            has_sound: false,
            glare_until: None,
            edits: Vec::new(),
            is_routed: false,
            hides_caller: false,
            lacks_refer: false,
            demands_offer: false,
            remote_sdp: Bytes::new(),
            spares_peer: false,
            connected: Bytes::new(),
            newer: Bytes::new(),
        }
    }

    /// Whether an author's servlet has it, which expects its two legs to stay together.
    pub(crate) fn is_of_servlet(&self) -> bool {
        (crate::setting::FIRST_NAMED..crate::setting::PROXY).contains(&self.application)
    }

    /// Whether its peer is another call of Rehome.
    pub(crate) fn is_hairpin(&self) -> bool {
        self.dialogs.iter().any(|dialog| dialog.at == Some(vocab::HAIRPIN))
    }

    /// Whether a carrier may be behind it. Many refuse an INVITE without an offer.
    pub(crate) fn needs_offer(&self) -> bool {
        !self.trunk.is_empty() || self.is_hairpin() || self.demands_offer
    }

    /// Whether Rehome carries out REFER and Replaces in the place of its peer.
    pub(crate) fn is_anchored(&self) -> bool {
        !self.trunk.is_empty() || self.lacks_refer
    }

    pub(crate) fn dialog(&self, fork: u16) -> Option<&Dialog> {
        self.dialogs.iter().find(|dialog| dialog.fork == fork)
    }

    /// Whether its peer has been asked to use another edge, and has not agreed yet.
    pub(crate) fn is_changing_edge(&self) -> bool {
        self.dialogs.iter().flat_map(|it| &it.stale_target).any(|stale| stale.tries > 0)
    }

    /// Whether a response of its callee has formed a dialog.
    pub(crate) fn has_rung(&self) -> bool {
        self.dialogs.iter().any(|dialog| dialog.remote_tag.is_some())
    }

    /// Whether it is a callee that has not answered.
    pub(crate) fn is_opening_callee(&self) -> bool {
        self.side == Side::Uac && self.state == LegState::Opening
    }

    /// Whether it is a call that a user has made, and may give to somebody else.
    pub(crate) fn is_consulting(&self) -> bool {
        self.side == Side::Uas
            && self.state != LegState::Leaving
            && !self.is_of_servlet()
            && self.identity().is_some_and(|caller| caller.is_proven && !caller.is_emergency)
    }

    /// Whether its caller withholds the number. A stored leg may say so only by `Privacy: user`.
    pub(crate) fn withholds_number(&self) -> bool {
        self.identity().is_some_and(|caller| caller.is_private || caller.is_withheld)
    }

    /// Who its caller was admitted as.
    pub(crate) fn identity(&self) -> Option<&Identity> {
        Some(self.cdr.as_ref()?.identity.get())
    }
}

/// What others are shown in place of the address of a leg's phone, if it has asked for that.
pub(crate) fn withheld(leg: &Leg) -> Option<Bytes> {
    leg.identity()?.is_withheld.then(|| ANONYMOUS.into())
}
