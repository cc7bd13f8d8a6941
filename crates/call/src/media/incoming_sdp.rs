//! Notes what phones say about their sound, in the messages that the call has accepted.

use std::net::IpAddr;

use bytes::Bytes;
use sip_message::Method;

use super::profiles::profile_of;
use super::{Media, codecs};
use crate::io::input_output::Input;
use crate::message::fields::is_flow_gone;
use crate::message::routing::is_private;
use crate::message::sdp;
use crate::message::sdp::reader::{Line, Sdp};
use crate::query::Known;
use crate::query::prack::is_answering;
use crate::state::client_transaction::Purpose;
use crate::state::media::{Carries, Held};

/// The leg of a response or an ACK that is awaited. It is asked before the step, after which a
/// repetition could not be told from the first one.
pub(crate) fn awaited_on(known: Known<'_>, input: Input<'_>) -> Option<u16> {
    let local = &known.call.local;
    if let Input::Response { response, .. } = input {
        let (branch, method) = (known.branch_of(response)?.0, response.headers.cseq().ok()?.method);
        // A next hop that was given up shares its leg with the one that has answered.
        let mut client_txs =
            local.client_txs.iter().filter(|it| it.is_pending() && it.purpose != Purpose::Ending);
        let client_tx = client_txs.find(|it| it.branch() == branch && *it.method() == method)?;
        let is_said = !is_flow_gone(response);
        return (is_said && matches!(method, Method::Invite | Method::Update | Method::Prack))
            .then_some(client_tx.leg);
    }
    let Input::Request { request, .. } = input else { return None };
    let ack = Some(request).filter(|it| it.method == Method::Ack)?;
    local.server_tx(known.accepted_invite(ack)?)?.leg
}

impl Media<'_> {
    pub(super) fn note_message(&mut self, leg: u16, input: Input<'_>) -> Option<()> {
        self.crossing.leg(leg)?;
        let phone = self.sound.phone(leg);
        let (said, is_offer, source) = if let Input::Response { response, source } = input {
            if response.status.code() >= 300 {
                self.on_refusal(leg, response.status);
                return None;
            }
            phone.note_allow(&response.headers);
            let to_invite = response.headers.cseq().ok()?.method == Method::Invite;
            (sdp::of(&response.headers, &response.body), to_invite && phone.is_offer_late, source)
        } else if let Input::Request { request, source } | Input::Aimed { request, source, .. } =
            input
        {
            phone.note_allow(&request.headers);
            let said = sdp::of(&request.headers, &request.body);
            let is_answer = request.method == Method::Ack && phone.is_offer_late
                || request.method == Method::Prack && is_answering(self.local);
            if request.method == Method::Invite {
                phone.is_offer_late = said.is_empty();
                if said.is_empty() {
                    phone.guess_by_contact(&request.headers.contact().ok()??.uri);
                }
            } else if !matches!(request.method, Method::Update | Method::Prack) && !is_answer {
                return None;
            }
            (said, !is_answer, source)
        } else {
            return None;
        };
        if said.is_empty() {
            return None;
        }
        let (setting, from) = (self.env.setting, source.addr.ip().to_canonical());
        phone.profile = profile_of(&said).or(phone.profile);
        // The SDP of a hairpin names the other call's relay, which has checked its own phone.
        if !source.is_hairpin() {
            phone.from = from.to_string();
            phone.is_behind_nat |= is_behind_nat(&said, from);
            phone.is_untrusted =
                !phone.is_routed && setting.has_users() && !setting.is_trusted(source.addr);
        }
        phone.streams = u8::try_from(sdp::streams(&said)).unwrap_or(u8::MAX);
        if !phone.sent.is_empty() {
            phone.is_holding = !is_offer && !Sdp(&said).takes_audio();
        }
        phone.codecs |= codecs::named_in(&said);
        self.note_hold(leg, &said, is_offer);
        if is_offer {
            self.sound.phone(leg).offer = said;
        } else {
            self.hold_answer(leg, said);
        }
        Some(())
    }

    fn hold_answer(&mut self, leg: u16, bytes: Bytes) {
        // Of many provisional answers that wait for a slow relay, only the newest counts.
        let mut waiting = self.sound.held.iter_mut().skip(1);
        match waiting.find(|it| it.to.is_none() && it.leg == leg) {
            Some(earlier) => earlier.bytes = bytes,
            None => {
                self.sound.held.push(Held {
                    to: None,
                    bytes,
                    carries: Carries::Answer,
                    leg,
                    of: None,
                });
            }
        }
    }
}

/// Many phones learn their public address for their Contact, and still name the private one here.
fn is_behind_nat(described: &[u8], from: IpAddr) -> bool {
    let mut named = Sdp(described).lines().filter_map(Line::address);
    named.any(|ip: IpAddr| ip != from && is_private(ip))
}
