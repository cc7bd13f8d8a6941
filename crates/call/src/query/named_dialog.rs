//! Dialogs that a request names: `Replaces` (RFC 3891), `Join` (RFC 3911) and `Target-Dialog`
//! (RFC 4538).
//!
//! Each leg has its own Call-ID and tags, so the identifiers by which one phone knows its call mean
//! nothing to the phone at the other end. Our tag among them is a token, which gives the key of the
//! named call. In that call, [`Call::aim`] finds the phone that the request is for, and writes the
//! identifiers that this phone knows. Identifiers without a token of ours belong to a call that did
//! not pass through Rehome; they are passed on as they are.

#[cfg(test)]
mod tests;

use bytes::{Bytes, BytesMut};
use interface::Target;
use interface::identity::{self, Identity, LEAVES};
use sip_message::{HeaderName, Headers, Method, NameAddr, Request, Uri};
use vocab::{CallKey, HAIRPIN, Peer, Token, TokenKind, TokenSecret};

use crate::dialog::Dialog;
use crate::dialog::leg::{ANONYMOUS, Leg, LegState};
use crate::message::destination::Destination;
use crate::message::fields::kept_request;
use crate::message::routing::hop;
use crate::setting::Setting;
use crate::state::call::Call;

/// The headers, in the order in which they decide which call is read.
static NAMING: [HeaderName; 3] = [HeaderName::Replaces, HeaderName::Join, HeaderName::TargetDialog];

/// RFC 3891 §3: a tag of 0 stands for "no tag", as peers of RFC 2543 have.
const NO_TAG: &[u8] = b"0";

pub(crate) const EARLY_ONLY: &str = "early-only";

/// What one of the headers says.
struct Name<'a> {
    call_id: &'a [u8],
    params: Vec<(&'a [u8], Option<&'a [u8]>)>,
    /// Its parameters for the tag of whom the request is for, and for the other one.
    tags: [&'static str; 2],
}

/// Whose end of the dialog the token among the identifiers is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ours {
    /// The end that the request is for: the phone that is meant is at the other leg.
    Receiver,
    /// The other end: the phone that is meant is the one that we speak with on this leg.
    Other,
}

/// The call whose dialog `request` names, if a token of ours says which.
#[must_use]
pub fn named_call(request: &Request, secret: &TokenSecret) -> Option<CallKey> {
    use HeaderName::{Join, Replaces, TargetDialog};
    // Nearly no request names a dialog, which one pass over its headers shows.
    if matches!(request.method, Method::Ack | Method::Cancel)
        || !request.headers.iter().any(|(name, _)| matches!(name, Replaces | Join | TargetDialog))
    {
        return None;
    }
    let names = NAMING.iter().filter_map(|header| Name::of(&request.headers, header));
    names.filter_map(|name| name.token(secret)).map(|(_, token)| token.key).next()
}

/// How many dialogs an INVITE names that it replaces or joins.
pub(crate) fn dialogs_named(headers: &Headers) -> usize {
    NAMING[..2].iter().map(|header| headers.get_all(header).count()).sum()
}

/// Whether the request is for the phone that has a certain dialog, and no other.
#[must_use]
pub fn is_for_a_dialog(headers: &Headers, secret: &TokenSecret) -> bool {
    let names = NAMING[..2].iter().filter_map(|header| Name::of(headers, header));
    names.filter_map(|name| name.token(secret)).next().is_some()
}

/// The address of that phone, and the route set of a call to it.
pub(crate) fn way_to_a_dialog(
    request: &Request,
    secret: &TokenSecret,
) -> Option<(Uri, Vec<Bytes>)> {
    let routes = || request.headers.values(&HeaderName::Route).collect();
    is_for_a_dialog(&request.headers, secret).then(|| (request.uri.clone(), routes()))
}

/// Leaves out `Target-Dialog` if its identifiers are ours and were not found: nobody could say
/// whose they are. What an INVITE replaces or joins stays: without it, the INVITE is refused.
pub fn forget_names(request: &mut Request, secret: &TokenSecret) {
    let header = HeaderName::TargetDialog;
    let name = Name::of(&request.headers, &header);
    if name.is_some_and(|name| name.token(secret).is_some()) {
        request.headers.remove(&header);
    }
}

impl Call {
    /// `request` as it is for the phone whose dialog with us it names: with the identifiers that
    /// this phone knows. One that begins a call goes to the phone's own address, as its Request-URI
    /// may be no more than ours (RFC 5589 §7.3 builds it from our Contact).
    ///
    /// `None` if this call has no such dialog, or nobody at its other end.
    #[must_use]
    pub fn aim(&self, request: &Request, secret: &TokenSecret) -> Option<Request> {
        let mut aimed = request.clone();
        let is_within = request.headers.to_tag().is_ok_and(|tag| tag.is_some());
        let is_foreign = |sender: Identity| match sender.tenant {
            Some(tenant) => tenant != self.crossing.tenant,
            None => sender.user.is_some() && !self.crossing.tenant.is_empty(),
        };
        if !is_within && Identity::of(&request.headers).is_some_and(is_foreign) {
            return None;
        }
        for header in &NAMING {
            let Some(name) = Name::of(&request.headers, header) else { continue };
            let Some((ours, token)) = name.token(secret) else { continue };
            if token.key != self.key {
                // One call is read for a request.
                aimed.headers.remove(header);
                continue;
            }
            let (leg, dialog) = self.end_of(&name, ours, &token, secret)?;
            let call_id = self.call_id_of(leg, secret);
            let tag = self.mint(TokenKind::Tag, leg.site, dialog.local_tag, secret);
            let theirs = dialog.remote_tag.as_deref()?;
            if *header != HeaderName::TargetDialog && !is_within {
                aimed.uri = Uri::parse(&dialog.target).ok()?.without_headers();
                if let Some(sender) = Identity::of(&aimed.headers) {
                    Identity { replaces_at: self.party_at(leg), ..sender }
                        .rewrite(&mut aimed.headers);
                }
                if let Some(peer_flow) = &dialog.peer_flow {
                    peer_flow.hand_on(&mut aimed.headers);
                }
                aimed.headers.remove(&HeaderName::Route);
                for route in &dialog.routes {
                    aimed.headers.push(HeaderName::Route, route.clone());
                }
            }
            aimed.headers.set(header.clone(), name.rewritten(&call_id, [theirs, tag.as_bytes()]));
        }
        Some(aimed)
    }

    /// As [`Self::aim`], for an INVITE that takes the place of a user in a call that the user has
    /// made, if this call exchanges that party itself.
    #[must_use]
    pub fn aim_at_transferor(&self, invite: &Request, setting: &Setting) -> Option<Request> {
        let secret = &setting.secret;
        let name = Name::of(&invite.headers, &NAMING[0])?;
        let (Ours::Receiver, token) = name.token(secret)? else { return None };
        let mut params = name.params.clone();
        params.retain(|(param, _)| !param.eq_ignore_ascii_case(EARLY_ONLY.as_bytes()));
        params.push((LEAVES.as_bytes(), None));
        let known = self.in_place_of_lost_tag(&token, setting);
        let swapped = [name.tag(1)?, known.as_deref().map(str::as_bytes).or(name.tag(0))?];
        let mut turned = invite.clone();
        turned
            .headers
            .set(HeaderName::Replaces, Name { params, ..name }.rewritten(name.call_id, swapped));
        let transferor = self.replaced_here(&turned, setting)?;
        let is_late = name.has(EARLY_ONLY) && transferor.state != LegState::Opening;
        if token.key != self.key || is_late {
            return None;
        }
        let mut aimed = self.aim(&turned, secret)?;
        // The transferor leaves, so neither a lamp nor a CDR is to name its phone.
        let sender = Identity::of(&aimed.headers)?;
        Identity { replaces_at: None, ..sender }.rewrite(&mut aimed.headers);
        aimed.uri = Uri::sip(None, "rehome.invalid", None);
        Some(aimed)
    }

    /// The first tag of the waiting caller, if `token` is a tag that has died with another site. A
    /// 180 does not wait for its copy, so the caller may know an early dialog that this site lacks.
    fn in_place_of_lost_tag(&self, token: &Token, setting: &Setting) -> Option<String> {
        let legs = &self.crossing.legs;
        let caller = legs.first().filter(|leg| leg.state == LegState::Opening)?;
        let is_known =
            legs.iter().flat_map(|leg| &leg.dialogs).any(|it| it.local_tag == token.ordinal);
        if is_known || token.site == setting.here || token.salt != self.crossing.salt {
            return None;
        }
        let tag =
            self.mint(TokenKind::Tag, caller.site, caller.dialogs[0].local_tag, &setting.secret);
        Some(tag.to_string())
    }

    /// How the phone is reached that `aimed` was written for, by [`Self::aim`]: a phone behind NAT
    /// cannot be sent anything at its own address.
    #[must_use]
    pub fn way_to(&self, aimed: &Request, secret: &TokenSecret) -> Option<Destination> {
        let mut names = NAMING[..2].iter().filter_map(|header| Name::of(&aimed.headers, header));
        let name = names.next()?;
        let (ours, token) = name.token(secret)?;
        let (_, dialog) = self.end_of(&name, ours, &token, secret)?;
        // Where callers are checked, a route that a phone has recorded opens no way to a trunk.
        if let Some(addr) = dialog.at.filter(|_| aimed.headers.contains(&identity::HEADER)) {
            let on_udp = Peer { flow: dialog.flow, ..Peer::from(addr) };
            return Some(Destination::Peer(dialog.peer_flow.as_ref().map_or(on_udp, |it| it.peer)));
        }
        dialog.reach(&hop(&Uri::parse(&dialog.target).ok()?, &dialog.routes)?)
    }

    /// Whether `aimed` replaces a dialog in whose peer's place Rehome does that. It then goes
    /// through the hairpin into this call.
    #[must_use]
    pub fn takes_itself(&self, aimed: &Request, setting: &Setting) -> bool {
        self.replaced_here(aimed, setting).is_some()
    }

    fn replaced_here(&self, aimed: &Request, setting: &Setting) -> Option<&Leg> {
        let name = Name::of(&aimed.headers, &NAMING[0])?;
        // Both tags of a leg to the hairpin are tokens. An aimed request has ours as from-tag.
        let token = setting.secret.read(name.tag(1)?)?;
        let (leg, _) = self.end_of(&name, Ours::Other, &token, &setting.secret)?;
        let is_here = if name.has(LEAVES) {
            self.exchanges_caller(
                leg,
                &self.crossing.chain,
                setting.of_tenant(&self.crossing.tenant),
            )
        } else {
            is_replaced_here(leg, setting)
        };
        is_here.then_some(leg)
    }

    /// Takes a withheld number out of the URI of an INVITE that this call takes itself. That URI
    /// would stand in the CDR of the sender.
    #[must_use]
    pub fn without_withheld_target(&self, mut aimed: Request, setting: &Setting) -> Request {
        if self.replaced_here(&aimed, setting).is_some_and(Leg::withholds_number)
            && let Some(uri) = telephone::with_number(&aimed.uri, "anonymous")
        {
            aimed.uri = uri;
        }
        aimed
    }

    /// The leg that an INVITE from [`through_hairpin`] is for.
    pub(crate) fn leg_named_by(&self, uri: &Uri, secret: &TokenSecret) -> Option<&Leg> {
        let token = secret.read(uri.user()?).filter(|it| it.salt == self.crossing.salt)?;
        let has_it = |leg: &&Leg| leg.dialogs.iter().any(|it| it.local_tag == token.ordinal);
        self.crossing.legs.iter().filter(|leg| leg.site == token.site).find(has_it)
    }

    /// The target of an INVITE that replaces the newest dialog of a leg.
    pub(crate) fn replacing(&self, leg: u16, setting: &Setting) -> Option<Target> {
        let secret = &setting.secret;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let uri_of = |address: &Bytes| Some(NameAddr::parse(address).ok()?.uri.to_string());
        let leg = self.crossing.leg(leg)?;
        let dialog = leg.dialogs.last()?;
        let uri = Uri::parse(&dialog.target).ok()?;
        let mut target = Target::new(uri.to_string());
        target.to = uri_of(&leg.remote);
        target.path = dialog.routes.iter().filter_map(uri_of).collect();
        if let Some(Destination::Peer(peer)) =
            dialog.at.map(Destination::from).or(dialog.reach(&hop(&uri, &dialog.routes)?))
        {
            target.via = Some(peer.addr.to_string());
            target.edge = dialog.flow.map(|flow| flow.edge.to_string());
        }
        if let Some(peer_flow) = &dialog.peer_flow {
            target.edge = Some(peer_flow.to_string());
        }
        if is_replaced_here(leg, setting) || self.follows_refer(leg) && setting.moves_calls() {
            (target.via, target.edge) = (Some(HAIRPIN.to_string()), None);
            if leg.withholds_number() {
                // Replaces alone finds the leg, and the URI would stand in the other call's CDR.
                target.uri = uri_of(&ANONYMOUS.into())?;
                target.to = None;
            }
        }
        target.replaces = Some(format!(
            "{};to-tag={};from-tag={}{}",
            text(&self.call_id_of(leg, secret)),
            text(shown(dialog.remote_tag.as_deref()?)),
            self.mint(TokenKind::Tag, leg.site, dialog.local_tag, secret),
            if leg.state == LegState::Opening { ";early-only" } else { "" },
        ));
        Some(target)
    }

    /// Whether a caller waits for the target of a transfer. If its phone gave this call up for
    /// another one, it would report the transfer as failed.
    fn follows_refer(&self, caller: &Leg) -> bool {
        let invite = self.local.open_invite_from(caller.id);
        let invite = invite.and_then(|invite| kept_request(invite.request.as_ref()?));
        invite.is_some_and(|invite| invite.headers.contains(&HeaderName::ReferredBy))
    }

    /// Who is at a leg: the user who has called, or whoever was called. The party beyond a hairpin
    /// is known to its own record.
    pub(crate) fn party_at(&self, leg: &Leg) -> Option<String> {
        if leg.is_hairpin() {
            return None;
        }
        if leg.side == servlet::Side::Uas {
            return leg.identity()?.user.clone();
        }
        let aimed_at =
            leg.peer.and_then(|peer| self.crossing.leg(peer)?.identity()?.replaces_at.clone());
        aimed_at.or_else(|| Some(NameAddr::parse(&leg.remote).ok()?.uri.to_string()))
    }

    /// The leg and the dialog of the phone that is meant.
    fn end_of(
        &self,
        name: &Name<'_>,
        ours: Ours,
        token: &Token,
        secret: &TokenSecret,
    ) -> Option<(&Leg, &Dialog)> {
        let crossing = &self.crossing;
        if token.salt != crossing.salt {
            return None;
        }
        let theirs = name.tag(match ours {
            Ours::Receiver => 1,
            Ours::Other => 0,
        });
        let mut legs = crossing.legs.iter().filter(|leg| leg.site == token.site);
        let (leg, dialog) = legs.find_map(|leg| {
            let mut dialogs = leg.dialogs.iter();
            let dialog = dialogs.find(|dialog| {
                let known = dialog.remote_tag.as_deref();
                dialog.local_tag == token.ordinal && known.map(shown) == theirs.map(shown)
            })?;
            (self.call_id_of(leg, secret) == name.call_id).then_some((leg, dialog))
        })?;
        let (leg, dialog) = match ours {
            Ours::Other => (leg, dialog),
            Ours::Receiver => {
                let leg = crossing.leg(leg.peer?)?;
                (leg, leg.dialog(dialog.fork)?)
            }
        };
        (leg.state != LegState::Leaving).then_some((leg, dialog))
    }
}

pub(super) fn is_replaced_here(leg: &Leg, setting: &Setting) -> bool {
    setting.moves_calls() && (leg.is_anchored() || leg.is_hairpin()) && !leg.is_of_servlet()
}

/// The Request-URI that takes the place of an aimed Replaces. Our tag in it leads the INVITE and
/// its CANCEL into the record of that dialog.
pub(crate) fn through_hairpin(aimed: &Headers) -> Option<Uri> {
    let name = Name::of(aimed, &NAMING[0])?;
    let mut uri = Uri::sip(Some(str::from_utf8(name.tag(1)?).ok()?), "rehome.invalid", None);
    for flag in [EARLY_ONLY, LEAVES] {
        if name.has(flag) {
            uri = uri.with_param(flag, None);
        }
    }
    Some(uri)
}

/// A tag as it stands in these headers.
fn shown(tag: &[u8]) -> &[u8] {
    if tag.is_empty() { NO_TAG } else { tag }
}

impl<'a> Name<'a> {
    /// The only header of this name; several, and one that names nothing, are the receiver's to
    /// judge.
    fn of(headers: &'a Headers, header: &'a HeaderName) -> Option<Self> {
        let mut lines = headers.get_all(header);
        let (value, None) = (lines.next()?, lines.next()) else { return None };
        let mut parts = value.split(|byte| *byte == b';').map(<[u8]>::trim_ascii);
        let call_id = parts.next()?;
        let params = parts.map(|part| match part.iter().position(|byte| *byte == b'=') {
            Some(at) => (part[..at].trim_ascii_end(), Some(part[at + 1..].trim_ascii_start())),
            None => (part, None),
        });
        let tags = match *header == HeaderName::TargetDialog {
            true => ["remote-tag", "local-tag"],
            false => ["to-tag", "from-tag"],
        };
        Some(Self { call_id, params: params.collect(), tags })
    }

    fn has(&self, flag: &str) -> bool {
        self.params.iter().any(|(name, _)| name.eq_ignore_ascii_case(flag.as_bytes()))
    }

    fn tag(&self, which: usize) -> Option<&'a [u8]> {
        let is_it = |name: &[u8]| name.eq_ignore_ascii_case(self.tags[which].as_bytes());
        self.params.iter().find(|(name, _)| is_it(name)).and_then(|(_, value)| *value)
    }

    /// RFC 3891 §3: "the to-tag parameter is compared to the local tag, and the from-tag parameter
    /// is compared to the remote tag", of whoever receives the request.
    fn token(&self, secret: &TokenSecret) -> Option<(Ours, Token)> {
        let ends = [(0, Ours::Receiver), (1, Ours::Other)];
        ends.into_iter().find_map(|(which, ours)| {
            let token = secret.read(self.tag(which)?)?;
            (token.kind == TokenKind::Tag).then_some((ours, token))
        })
    }

    /// The header with other identifiers, and all else that it says (`early-only`).
    fn rewritten(&self, call_id: &[u8], tags: [&[u8]; 2]) -> Bytes {
        let mut out = BytesMut::with_capacity(160);
        out.extend_from_slice(call_id);
        for (name, value) in &self.params {
            let mut ends = self.tags.iter().zip(tags);
            let end = ends.find(|(tag, _)| name.eq_ignore_ascii_case(tag.as_bytes()));
            out.extend_from_slice(b";");
            out.extend_from_slice(name);
            if let Some(value) = end.map(|(_, tag)| shown(tag)).or(*value) {
                out.extend_from_slice(b"=");
                out.extend_from_slice(value);
            }
        }
        out.freeze()
    }
}
