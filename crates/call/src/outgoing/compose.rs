//! The headers that Rehome writes itself, and requests within a dialog (RFC 3261 §12.2.1.1).

use bytes::{Bytes, BytesMut};
use sip_message::{CSeq, HeaderName, Method, Request, Response, Uri};
use vocab::TokenKind;

use crate::dialog::Dialog;
use crate::dialog::leg::{self, Leg};
use crate::message::contact::Described;
use crate::message::fields::{MAGIC, names_target, tagged};
use crate::message::routing::{Outgoing, reversed_routes, routed};
use crate::query::Known;

const FORWARDS_PRINTED: &str = "70";
/// Ordinal of the To tag of stateless answers: the same for each repetition (§8.2.7).
pub(super) const STATELESS_TAG: u16 = 0;
/// Flips an ordinal away from those in use, for a request that must not change the state.
const ASIDE: u16 = 0x8000;

impl Known<'_> {
    /// Our Contact towards the peer of `leg`: it says of the other leg's peer what that one said
    /// last.
    pub(crate) fn own_contact(&self, leg: Option<&Leg>, fork: u16) -> Bytes {
        let beyond = leg.and_then(|leg| self.call.crossing.leg(leg.peer?));
        let beyond = beyond.filter(|leg| leg::withheld(leg).is_none());
        let dialog = beyond.and_then(|leg| leg.dialog(fork).or(leg.dialogs.first()));
        let known = dialog.map(|dialog| Described::of(&dialog.target, &dialog.features));
        known.unwrap_or_default().print(&self.setting.edge)
    }

    /// A Via of ours with the branch of this ordinal.
    pub(crate) fn via(&self, branch: u16) -> Bytes {
        let edge = &self.setting.edge;
        let token = self.mint(TokenKind::Branch, self.setting.here, branch);
        let mut out = BytesMut::with_capacity(128);
        out.extend_from_slice(b"SIP/2.0/UDP ");
        edge.host.print_with_port(Some(edge.port), &mut out);
        for part in [";branch=", MAGIC, &token] {
            out.extend_from_slice(part.as_bytes());
        }
        out.freeze()
    }

    /// A request of ours within a dialog. `None` when its target is no URI that can be reached.
    pub(crate) fn within_dialog(
        &self,
        leg: &Leg,
        dialog: &Dialog,
        method: Method,
        cseq: u32,
        branch: u16,
    ) -> Option<Outgoing> {
        let (request, hop) = self.along_dialog(leg, dialog, method, cseq, branch)?;
        let to = dialog.reach(&hop)?;
        Some(Outgoing { request, to })
    }

    /// A request of ours within a dialog, and the URI of its next hop.
    ///
    /// §12.2.1.1: the To and From of the dialog with its tags, its Call-ID, its route set.
    pub(crate) fn along_dialog(
        &self,
        leg: &Leg,
        dialog: &Dialog,
        method: Method,
        cseq: u32,
        branch: u16,
    ) -> Option<(Request, Uri)> {
        let target = Uri::parse(&dialog.target).ok()?;
        let target = if target.headers().is_some() { target.without_headers() } else { target };
        let (uri, routes, hop) = routed(target, &dialog.routes)?;
        let mut request = Request::new(method.clone(), uri);
        let headers = &mut request.headers;
        headers.push(HeaderName::Via, self.via(branch));
        for route in routes {
            headers.push(HeaderName::Route, route);
        }
        headers.push(HeaderName::MaxForwards, FORWARDS_PRINTED);
        let from = tagged(&leg.local, self.tag(leg.site, dialog.local_tag).as_bytes());
        headers.push(HeaderName::From, from);
        let remote_tag = dialog.remote_tag.as_deref().unwrap_or_default();
        headers.push(HeaderName::To, tagged(&leg.remote, remote_tag));
        headers.push(HeaderName::CallId, self.call_id(leg));
        headers.push(HeaderName::CSeq, CSeq { number: cseq, method: method.clone() }.print());
        if names_target(&method) {
            headers.push(HeaderName::Contact, self.own_contact(Some(leg), dialog.fork));
        }
        Some((request, hop))
    }

    /// The ACK of a 2xx within a dialog, without a body.
    pub(crate) fn ack_within(
        &self,
        leg: u16,
        fork: u16,
        cseq: u32,
        branch: u16,
    ) -> Option<Outgoing> {
        let leg = self.call.crossing.leg(leg)?;
        self.within_dialog(leg, leg.dialog(fork)?, Method::Ack, cseq, branch)
    }

    /// A request made out of nothing but a 2xx to an INVITE of ours: ACK or BYE to a dialog that
    /// the call does not hold.
    pub(crate) fn out_of_2xx(
        &self,
        response: &Response,
        method: Method,
        cseq: u32,
        branch: u16,
    ) -> Option<Outgoing> {
        // Who names no Contact is spoken to where it answered from, by the name that was called.
        let called = response.headers.to().ok()?.uri.without_headers().as_bytes().clone();
        let mut dialog = Dialog::begin(STATELESS_TAG, called);
        let heard = (*self.heard)?;
        dialog.at = Some(heard.addr);
        // §12.1.2: "The route set MUST be set to the list of URIs in the Record-Route header field
        // from the response, taken in reverse order".
        dialog.routes = reversed_routes(&response.headers, self.setting.limits.routes_max)?;
        dialog.hear(self.setting, heard, Some(&response.headers));
        let (uri, routes, hop) = routed(Uri::parse(&dialog.target).ok()?, &dialog.routes)?;
        let to = dialog.reach(&hop)?;
        let mut request = Request::new(method.clone(), uri);
        let headers = &mut request.headers;
        headers.push(HeaderName::Via, self.via(branch));
        for route in routes {
            headers.push(HeaderName::Route, route);
        }
        headers.push(HeaderName::MaxForwards, FORWARDS_PRINTED);
        headers.push(HeaderName::From, response.headers.get(&HeaderName::From)?.clone());
        headers.push(HeaderName::To, response.headers.get(&HeaderName::To)?.clone());
        headers.push(HeaderName::CallId, response.headers.call_id().ok()?.clone());
        headers.push(HeaderName::CSeq, CSeq { number: cseq, method }.print());
        Some(Outgoing { request, to })
    }
}

/// An ordinal that belongs to the same request and to no other.
pub(crate) fn aside(ordinal: u16) -> u16 {
    ordinal ^ ASIDE
}
