//! Changes to the legs of a call, each found by its id: what their peers have said, and their SDP.

use std::collections::VecDeque;

use bytes::Bytes;
use interface::identity::{CONNECTED, GROUP, Identity};
use sip_message::{HeaderName, Headers, Method, Request};
use vocab::{Peer, Transport};

use super::chain::To;
use super::crossing::Crossing;
use super::news::News;
use crate::dialog::leg::{LegState, withheld};
use crate::dialog::refer::{REFERS_MAX, Refer, rename};
use crate::message::fields::refreshes_target;
use crate::message::sdp;
use crate::setting::{Env, Setting};

impl Crossing {
    /// A caller's leg is answered: of its early dialogs, the one of this fork remains.
    pub(crate) fn confirm_caller(&mut self, leg: u16, fork: u16, env: &Env<'_>) {
        let now = env.now;
        if let Some(leg) = self.leg_mut(leg) {
            leg.state = LegState::Confirmed;
            leg.note_answered(Some(now), env.setting);
            leg.dialogs.retain(|dialog| dialog.fork == fork);
        }
    }

    /// Notes whom a message from beyond a hairpin names as its party. Returns whether it names one.
    pub(crate) fn note_party(
        &mut self,
        id: u16,
        headers: &Headers,
        news: &mut VecDeque<News>,
    ) -> bool {
        let Some(leg) = self.leg_mut(id).filter(|leg| leg.is_hairpin()) else { return false };
        let Some(party) = headers.get(&HeaderName::parse(CONNECTED.as_bytes())) else {
            return false;
        };
        if leg.connected != party {
            leg.connected = party.clone();
            news.push_back(News::Replaced { leg: id });
        }
        true
    }

    /// The identity of the caller, if this record calls a member of a group or queue.
    pub(crate) fn team_caller(&self) -> Option<&Identity> {
        let caller = self.legs.first().filter(|leg| leg.is_hairpin())?;
        caller.identity().filter(|identity| identity.through.is_some())
    }

    /// Whether the caller is to hear the early media of a callee. The announcement of a mobile
    /// that is switched off would make the caller of a group hang up, though others may answer.
    pub(crate) fn passes_early_media(&self, callee: u16) -> bool {
        let Some((at, _)) = self.chain.find(To::Leg { leg: callee }) else { return true };
        let mut edits = self.leg(callee).into_iter().flat_map(|leg| &leg.edits);
        // A group asks its members for a person, but not its `otherwise`.
        self.chain.members[at].name != GROUP || edits.all(|edit| edit.name != "Reject-Contact")
    }

    /// The last SDP of a leg's peer without its hold, if that is known.
    pub(crate) fn sdp_of(&self, id: u16) -> Option<Bytes> {
        let leg = self.leg(id)?;
        let passed = leg.peer.and_then(|peer| self.leg(peer)).map(|peer| &peer.sdp);
        Some(sdp::resumed(passed.unwrap_or(&leg.remote_sdp))).filter(|it| !it.is_empty())
    }

    /// A leg is about to lose its link, and with that the only copy of its peer's SDP.
    pub(crate) fn keep_remote_sdp(&mut self, id: u16) -> Option<()> {
        self.leg(id).filter(|leg| leg.is_steered && leg.needs_offer())?.peer?;
        self.leg_mut(id)?.remote_sdp = self.sdp_of(id)?;
        Some(())
    }

    /// A message of a peer within its dialog: requests go where it came from, where that counts.
    pub(crate) fn hear(
        &mut self,
        leg: u16,
        fork: u16,
        heard: Peer,
        contact: Option<&Headers>,
        setting: &Setting,
    ) {
        if let Some(dialog) = self.dialog_mut(leg, fork) {
            let (was_on_udp, at, flow) = (dialog.peer_flow.is_none(), dialog.at, dialog.flow);
            dialog.hear(setting, heard, contact);
            // RFC 3261 §18.1.1: a peer on UDP uses TCP for one large message, and then closes it.
            if was_on_udp && heard.transport == Transport::Tcp && !dialog.names_a_stream() {
                let on_udp = dialog.at.map(|on_tcp| at.unwrap_or(on_tcp));
                (dialog.peer_flow, dialog.at, dialog.flow) = (None, on_udp, flow);
            }
        }
    }

    /// §12.2.2: a target refresh request that was answered with a 2xx moves the dialog's target to
    /// its Contact, and so does the Contact of such a 2xx (§12.2.1.2).
    pub(crate) fn refresh_target(
        &mut self,
        leg: u16,
        fork: u16,
        method: &Method,
        heard: Option<Peer>,
        headers: &Headers,
        env: &Env<'_>,
    ) {
        if let Some(heard) = heard.filter(|_| refreshes_target(method)) {
            self.hear(leg, fork, heard, Some(headers), env.setting);
            if !env.setting.edges.has_lost(heard)
                && let Some(dialog) = self.dialog_mut(leg, fork)
            {
                dialog.stale_target = None;
                dialog.may_have_other_answer = false;
            }
        }
    }

    /// A body as it is sent on `leg`. A session description is kept for refreshes, and its version
    /// is raised by what activation added.
    pub(crate) fn pass_body(
        &mut self,
        leg: u16,
        headers: &Headers,
        body: &Bytes,
        env: &Env<'_>,
    ) -> Bytes {
        let Some(at) = sdp::find(headers, body) else { return body.clone() };
        let bytes_max = env.setting.limits.sdp_bytes_max;
        let Some(leg) = self.leg_mut(leg) else { return body.clone() };
        let (mut body, mut at) = (body.clone(), at);
        if leg.keeps_origin {
            let next = sdp::continued(&leg.sdp, &body[at.clone()], leg.streams);
            body = [&body[..at.start], &next, &body[at.end..]].concat().into();
            at.end = at.start + next.len();
        }
        leg.sdp = if at.len() <= bytes_max { body.slice(at.clone()) } else { Bytes::new() };
        sdp::raised(&body, at, leg.sdp_offset)
    }

    /// Notes how many streams the session of a phone has, by a description that it has sent.
    pub(crate) fn note_streams(&mut self, leg: u16, described: &[u8]) {
        if let Some(leg) = self.leg_mut(leg).filter(|leg| leg.keeps_origin) {
            leg.streams = leg.streams.max(u8::try_from(sdp::streams(described)).unwrap_or(u8::MAX));
        }
    }

    /// The dialog of a leg that is answered.
    pub(crate) fn confirmed_fork(&self, id: u16) -> Option<u16> {
        let leg = self.leg(id).filter(|leg| leg.state == LegState::Confirmed)?;
        Some(leg.dialogs.first()?.fork)
    }

    /// Notes that the peer of a leg asks for credentials: requests of ours cannot satisfy it.
    pub(crate) fn note_challenging(&mut self, leg: u16) {
        if let Some(leg) = self.leg_mut(leg) {
            leg.is_challenging = true;
        }
    }

    /// Completes a request that is passed on to the leg `to`: a REFER is remembered, and what is
    /// about one names it as that leg knows it.
    pub(crate) fn pass_subscription(&mut self, request: &Request, to: u16, made: &mut Headers) {
        match request.method {
            Method::Refer => {
                let (Ok(came), Ok(sent)) = (request.headers.cseq(), made.cseq()) else { return };
                let Some(leg) = self.leg_mut(to) else { return };
                if leg.refers.len() >= REFERS_MAX {
                    leg.refers.remove(0);
                }
                leg.refers.push(Refer { came: came.number, sent: sent.number });
            }
            // Whoever was referred tells of it, and whoever referred renews the subscription.
            Method::Notify => {
                let from = self.leg(to).and_then(|leg| leg.peer);
                let refers = from.and_then(|from| self.leg(from)).map(|leg| &leg.refers[..]);
                rename(made, |id| {
                    refers?.iter().find(|refer| refer.sent == id).map(|refer| refer.came)
                });
            }
            Method::Subscribe => {
                let refers = self.leg(to).map(|leg| &leg.refers[..]);
                rename(made, |id| {
                    refers?.iter().find(|refer| refer.came == id).map(|refer| refer.sent)
                });
            }
            Method::Invite
            | Method::Ack
            | Method::Bye
            | Method::Cancel
            | Method::Options
            | Method::Register
            | Method::Prack
            | Method::Publish
            | Method::Info
            | Method::Message
            | Method::Update
            | Method::Other(_) => {}
        }
    }
}

/// Whether the phone that this leg is linked with has asked for that.
pub(crate) fn is_withheld_from(crossing: &Crossing, leg: u16) -> bool {
    crossing.leg(leg).and_then(|leg| withheld(crossing.leg(leg.peer?)?)).is_some()
}
