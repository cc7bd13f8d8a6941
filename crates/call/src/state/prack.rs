//! What the transactions of an INVITE keep of reliable responses. Each early dialog has numbers of
//! its own, as if a proxy had forked the INVITE.

use bytes::Bytes;
use sip_message::{Method, Request};
use vocab::Instant;

use crate::message::sdp;
use crate::setting::rel100::requires;

/// Dialogs of one INVITE whose numbers are kept, and responses to it that wait for a PRACK.
pub(crate) const KEPT_MAX: usize = 16;

/// The reliable responses to an INVITE of a peer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ReliableSender {
    /// All provisional responses have to be reliable.
    pub(crate) is_required: bool,
    /// The INVITE requires that, and has no offer.
    pub(crate) lacks_offer: bool,
    /// Another site may have used further numbers.
    pub(crate) is_unsure: bool,
    /// The peer has sent a PRACK.
    pub(crate) is_acknowledging: bool,
    pub(crate) series: Vec<Series>,
    /// The legs whose phones lack the newest session description.
    pub(crate) behind: Vec<u16>,
}

/// The reliable responses within one dialog.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Series {
    /// Our tag.
    pub(crate) tag: Bytes,
    /// The number of the response that was sent last; 0 before the first.
    pub(crate) rseq: u32,
    /// The callee's number of that response, if it is tied.
    pub(crate) tie: Option<u32>,
    /// One of them has a session description.
    pub(crate) is_described: bool,
    /// That description, unless it is tied: its author does not know that it binds.
    pub(crate) promised: Bytes,
    /// Responses without a PRACK, of which only the first was sent. A tied one has the callee's
    /// RSeq here, and others have none.
    pub(crate) waiting: Vec<Bytes>,
    /// Of the first of these.
    pub(crate) repeating: Option<Repeating>,
    /// The 2xx, while it waits for them.
    pub(crate) answer: Option<Bytes>,
}

/// When a response is sent again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Repeating {
    /// The repetitions so far.
    pub(crate) count: u32,
    pub(crate) at: Instant,
    pub(crate) give_up_at: Instant,
}

/// The reliable responses of one dialog to an INVITE of ours.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ReliableReceiver {
    /// The callee's tag.
    pub(crate) tag: Bytes,
    /// The number of the last one.
    pub(crate) rseq: u32,
    /// Another site may have heard further numbers.
    pub(crate) is_unsure: bool,
    /// The callee's session description, which its 2xx need not repeat.
    pub(crate) sdp: Bytes,
    /// The number of the response that had it, if it was an offer.
    pub(crate) offered_in: Option<u32>,
    /// The caller got it reliably, too.
    pub(crate) is_tied: bool,
    /// The callee lacks the newest description of the phone that it talks with.
    pub(crate) is_behind: bool,
}

impl ReliableSender {
    /// `None` unless a response waits for its PRACK.
    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        self.series.iter().filter_map(|it| it.repeating).map(|it| it.at.min(it.give_up_at)).min()
    }

    /// The state of an INVITE that requires reliable responses. Others get theirs when needed.
    pub(crate) fn required_by(request: &Request) -> Option<Self> {
        (request.method == Method::Invite && requires(&request.headers)).then(|| {
            let lacks_offer = sdp::find(&request.headers, &request.body).is_none();
            Self { is_required: true, lacks_offer, ..Self::default() }
        })
    }

    /// The series of this tag. A new one may take the place of the oldest.
    pub(crate) fn series(&mut self, tag: &Bytes) -> &mut Series {
        let at = self.series.iter().position(|it| it.tag == *tag).unwrap_or_else(|| {
            if self.series.len() >= KEPT_MAX {
                self.series.remove(0);
            }
            self.series.push(Series { tag: tag.clone(), ..Series::default() });
            self.series.len() - 1
        });
        &mut self.series[at]
    }

    pub(crate) fn note_behind(&mut self, leg: u16) {
        if !self.behind.contains(&leg) {
            self.behind.push(leg);
        }
    }
}
