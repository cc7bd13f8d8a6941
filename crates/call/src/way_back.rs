//! Finds another destination for a request of ours whose connection is gone (RFC 5626 §7, decision
//! 29).
//!
//! An edge reports the lost connection with a 430. The client transaction does not see the 430, and
//! sends the request elsewhere: to the connection that the peer has used since, to the next flow of
//! the same phone, or to the Contact of a peer that is not a user. If no destination turns up in
//! time, the request fails with 480.
//!
//! Deliberately absent: responses. The edge finds their way by their Via (RFC 3261 §18.2.2).

use std::net::SocketAddr;

use bytes::Bytes;
use sip_message::{Method, Response, StatusCode, Uri};
use vocab::Instant;

use crate::call::to_tag;
use crate::compose::{Answer, destination};
use crate::crossing::{Crossing, Dialog};
use crate::line::{Line, connected, edge_of, number};
use crate::local::{Asking, Cancel};
use crate::registrations::flows::{Found, Sought};
use crate::response::fail_here;
use crate::step::{Stepper, kept_request};
use crate::{Call, Destination, Effect, Notice, NoticeKind, Peer, QuestionId, Replied, Setting};

/// For how many T1 a request within a dialog waits. The rest of its 64 is left for the answer.
const WAIT_WITHIN: u32 = 56;
/// The same for a first request, whose caller hears nothing meanwhile.
const WAIT_FIRST: u32 = 20;
/// The longest pause between two questions to the registrar, in T1. It is also asked after this
/// much silence, because a phone that changes its network closes nothing.
const PAUSE_MAX: u32 = 4;
/// Connections that one request tries.
const TRIES_MAX: usize = 16;

/// What a request on a connection remembers until its final response. Its dialog may end earlier.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct WayBack {
    /// The line that it was last sent on.
    pub(crate) line: Line,
    /// The peer's Contact, or its first route, may be followed wherever that leads.
    pub(crate) is_believed: bool,
    pub(crate) has_tried_contact: bool,
    /// The connections that it has left, or that an edge has called gone.
    pub(crate) gone: Vec<u64>,
    pub(crate) sent_at: Instant,
    /// When the registrar is asked next, or the request is given up.
    pub(crate) due_at: Option<Instant>,
}

impl WayBack {
    pub(crate) fn on(line: Line, now: Instant, setting: &Setting) -> Box<Self> {
        Box::new(Self {
            due_at: (!line.user.is_empty()).then(|| now + setting.timers.t1 * PAUSE_MAX),
            line,
            is_believed: false,
            has_tried_contact: false,
            gone: Vec::new(),
            sent_at: now,
        })
    }

    /// That of a new request on a leg, if it goes on the connection of a dialog.
    pub(crate) fn of(step: &Stepper<'_>, leg: u16, to: &Destination) -> Option<Box<Self>> {
        let peer = connected(to)?;
        let is_its = |dialog: &&Dialog| dialog.line.as_ref().is_some_and(|it| it.peer == peer);
        let dialog = dialogs(&step.call.crossing, leg).find(is_its)?;
        let mut way = Self::on(*dialog.line.clone()?, step.now, step.setting);
        way.is_believed = dialog.remote_tag.is_some() && dialog.at.is_none();
        Some(way)
    }

    fn has_left(&self, peer: Peer) -> bool {
        number(peer).is_some_and(|connection| self.gone.contains(&connection))
    }

    fn leave(&mut self) {
        self.gone.extend(number(self.line.peer).filter(|it| !self.gone.contains(it)));
    }

    fn is_of(&self, line: &Line) -> bool {
        line.began_on == self.line.began_on && line.user == self.line.user
    }
}

/// The dialogs of a leg. Those of a proxy belong to none.
fn dialogs(crossing: &Crossing, leg: u16) -> impl Iterator<Item = &Dialog> {
    crossing.dialogs().filter(move |(of, _)| *of == leg).map(|(_, dialog)| dialog)
}

/// Whether a request has nowhere to go at the moment.
fn is_lost(asking: &Asking) -> bool {
    asking.way_back.as_ref().is_some_and(|way| {
        asking.is_pending() && connected(&asking.request().to).is_some_and(|to| way.has_left(to))
    })
}

/// Whether an edge says that a connection is gone.
pub(crate) fn is_flow_gone(response: &Response) -> bool {
    response.status == StatusCode::FLOW_FAILED && response.reason == vocab::FLOW_GONE
}

/// Whether an edge says that it has reached nobody.
pub(crate) fn is_unreached(response: &Response) -> bool {
    response.status == StatusCode::SERVICE_UNAVAILABLE
        && (response.reason == vocab::NO_CONNECTION
            || to_tag(&response.headers).is_none_or(|tag| tag.is_empty()))
}

/// Sees a response before its transaction does. `true`: it is no answer of the peer.
pub(crate) fn absorbs(
    step: &mut Stepper<'_>,
    index: usize,
    response: &Response,
    from: Peer,
) -> bool {
    let asking = &mut step.call.local.askings[index];
    if is_flow_gone(response) {
        // These find out whether a trunk can be reached, and this is their answer.
        if !asking.is_in_dialog
            && asking.way_back.is_none()
            && matches!(asking.method(), Method::Register | Method::Options)
        {
            return false;
        }
        let to = connected(&asking.request().to).filter(|to| number(*to) == number(from));
        if let Some(to) = to.filter(|_| asking.is_pending() && !is_lost(asking)) {
            on_gone(step, index, to);
        }
        return true;
    }
    let Some(way) = &mut asking.way_back else { return false };
    if is_unreached(response) {
        // The Contact of a user led nowhere, but the phone may still register.
        let (waits, peer) = (way.has_tried_contact && !way.line.user.is_empty(), way.line.peer);
        if waits {
            asking.request_mut().to = Destination::Peer(peer);
        }
        return waits;
    }
    way.due_at = None;
    if !way.gone.is_empty() && way.line.allows(from.transport) {
        on_found(step, index, from);
    }
    false
}

fn on_gone(step: &mut Stepper<'_>, index: usize, to: Peer) {
    let asking = &mut step.call.local.askings[index];
    match &mut asking.way_back {
        Some(way) => {
            (way.line.peer, way.due_at) = (to, Some(step.now));
            way.leave();
            follow_dialog(step, index);
            look(step, index);
        }
        // Without a dialog it is a connection that we have opened, and can open again.
        None => {
            asking.request_mut().to = Destination::Peer(Peer { flow: None, ..to });
            send_again(step, index);
        }
    }
}

/// The peer has answered on another way, which the rest of its dialog takes at once.
fn on_found(step: &mut Stepper<'_>, index: usize, from: Peer) -> Option<()> {
    let Call { crossing, local, .. } = &mut *step.call;
    let asking = &mut local.askings[index];
    asking.request_mut().to = Destination::Peer(from);
    let way = asking.way_back.as_mut()?;
    way.line.peer = from;
    for (_, dialog) in crossing.dialogs_mut().filter(|(leg, _)| *leg == asking.leg) {
        if dialog.line.as_ref().is_some_and(|line| way.is_of(line) && way.has_left(line.peer)) {
            dialog.line = number(from).map(|_| Box::new(way.line.clone()));
            dialog.at = (dialog.at.is_some() || dialog.line.is_none()).then_some(from.addr);
            dialog.flow = edge_of(from);
        }
    }
    way.gone.clear();
    let text = format!("{} has taken a new way, to {from}", asking.method());
    notice(step, NoticeKind::FlowMoved, text);
    Some(())
}

/// Lets the requests that have nowhere to go follow their peers, if those have spoken in this step.
pub(crate) fn follow_dialogs(step: &mut Stepper<'_>) {
    for index in 0..step.call.local.askings.len() {
        follow_dialog(step, index);
    }
}

fn follow_dialog(step: &mut Stepper<'_>, index: usize) -> Option<()> {
    let asking = Some(&step.call.local.askings[index]).filter(|it| is_lost(it))?;
    let way = asking.way_back.as_ref()?;
    let peer = dialogs(&step.call.crossing, asking.leg)
        .filter_map(|dialog| dialog.line.as_ref())
        .find(|line| way.is_of(line) && !way.has_left(line.peer))?
        .peer;
    move_to(step, index, peer)
}

fn move_to(step: &mut Stepper<'_>, index: usize, peer: Peer) -> Option<()> {
    let asking = &mut step.call.local.askings[index];
    let way = asking.way_back.as_mut().filter(|way| way.gone.len() < TRIES_MAX)?;
    way.leave();
    way.line.peer = peer;
    way.due_at = number(peer).map(|_| step.now + step.setting.timers.t1 * PAUSE_MAX);
    asking.request_mut().to = Destination::Peer(peer);
    send_again(step, index);
    Some(())
}

fn send_again(step: &mut Stepper<'_>, index: usize) {
    step.send(step.call.local.askings[index].request().clone());
}

/// Gives a request up if it has waited long enough, or else looks for its peer when that is due.
pub(crate) fn fire(step: &mut Stepper<'_>, index: usize) -> Option<()> {
    let asking = step.call.local.askings.get_mut(index)?;
    let way = asking.way_back.as_ref().filter(|it| it.due_at.is_some_and(|at| at <= step.now))?;
    let wait = step.setting.timers.t1 * if asking.is_in_dialog { WAIT_WITHIN } else { WAIT_FIRST };
    if !is_lost(asking) || step.now < way.sent_at + wait && asking.cancel == Cancel::No {
        return look(step, index);
    }
    let Line { user, peer, .. } = asking.way_back.take()?.line;
    let whose = if user.is_empty() { "a peer" } else { &user };
    let text = format!("{} fails: the connection of {whose} is gone ({peer})", asking.method());
    notice(step, NoticeKind::FlowLost, text);
    // RFC 5626 §11.5: a 430 is for proxies, and no endpoint is to get one.
    let reason = Some(Bytes::from_static(b"Connection Is Gone"));
    fail_here(step, index, Answer { reason, ..Answer::new(StatusCode::TEMPORARILY_UNAVAILABLE) })
}

/// Asks the registrar for a user's phone. Any other peer is tried at its Contact.
fn look(step: &mut Stepper<'_>, index: usize) -> Option<()> {
    let (now, t1, id) = (step.now, step.setting.timers.t1, question_id(step, index));
    let asking = &mut step.call.local.askings[index];
    let (is_lost, request) = (is_lost(asking), kept_request(&asking.request().bytes));
    let way = asking.way_back.as_mut().filter(|way| way.due_at.is_some_and(|at| at <= now))?;
    let pause = (now.since(way.sent_at) / 8).clamp(t1, t1 * PAUSE_MAX);
    way.due_at = Some(now + pause);
    if way.line.user.is_empty() {
        way.due_at.take_if(|_| !is_lost);
        return try_contact(step, index);
    }
    let sought = Sought {
        line: way.line.clone(),
        contact: request?.uri,
        gone: way.gone.clone(),
        may_guess: asking.is_in_dialog && way.has_left(way.line.peer),
    };
    step.effects.push(Effect::Ask(Box::new(sought.question(step.call.key, id, pause))));
    Some(())
}

fn question_id(step: &Stepper<'_>, index: usize) -> QuestionId {
    let (key, asking) = (step.call.key, &step.call.local.askings[index]);
    let parts = [&b"flow"[..], &key.0, &asking.branch().to_be_bytes(), asking.method().as_bytes()];
    QuestionId(step.setting.secret.call_key(&parts))
}

/// Takes the reply of the registrar, if this is one that a request waits for.
pub(crate) fn on_replied(step: &mut Stepper<'_>, replied: &Replied) -> Option<()> {
    let index = step.call.local.askings.iter().enumerate().position(|(index, asking)| {
        asking.way_back.as_ref().is_some_and(|way| way.due_at.is_some())
            && asking.cancel == Cancel::No
            && question_id(step, index) == replied.id
    })?;
    let asking = &mut step.call.local.askings[index];
    let way = asking.way_back.as_mut()?;
    match Found::read(replied) {
        Found::At(line, contact) if line.peer != way.line.peer && !way.has_left(line.peer) => {
            way.line.instance = line.instance;
            // A phone takes a new call only at the Contact that it has now.
            if !asking.is_in_dialog {
                let mut request = kept_request(&asking.request().bytes)?;
                request.uri = *contact;
                asking.request_mut().bytes = request.print();
            }
            move_to(step, index, line.peer)
        }
        // An exchange may log in for its calls, and never register.
        Found::NoPhone if way.is_believed => try_contact(step, index),
        Found::At(..) | Found::NoPhone | Found::NotYet => None,
    }
}

/// RFC 3261 §12.2.1.1: the request goes to its first route, or else to the peer's Contact.
fn try_contact(step: &mut Stepper<'_>, index: usize) -> Option<()> {
    let asking = Some(&mut step.call.local.askings[index]).filter(|it| is_lost(it))?;
    let request = kept_request(&asking.request().bytes)?;
    let route = request.headers.route().ok()?.into_iter().next();
    let way = asking.way_back.as_mut().filter(|way| !way.has_tried_contact)?;
    let to = place_of(&route.map_or(request.uri, |route| route.uri), way, step.setting)?;
    way.has_tried_contact = true;
    asking.request_mut().to = to;
    send_again(step, index);
    Some(())
}

/// Where a peer listens that has named this URI. A browser listens nowhere.
fn place_of(uri: &Uri, way: &WayBack, setting: &Setting) -> Option<Destination> {
    let lost = Some(way.line.peer).filter(|it| !it.transport.is_websocket())?;
    let named = match lost.transport.is_secure() {
        true => destination(&uri.with_param("transport", Some("tls")))?,
        false => destination(uri)?,
    };
    let port = match named {
        Destination::Peer(_) | Destination::Host { .. } if way.is_believed => return Some(named),
        Destination::Peer(peer) => peer.addr.port(),
        Destination::Host { port, .. } => port,
    };
    let addr = SocketAddr::new(lost.addr.ip(), port);
    let is_trunk = setting.is_trusted(addr) && !setting.is_trusted(lost.addr);
    (!is_trunk).then_some(Destination::Peer(Peer { addr, flow: None, ..lost }))
}

fn notice(step: &mut Stepper<'_>, kind: NoticeKind, text: String) {
    step.effects.push(Notice::effect("", step.call.key, kind, text));
}
