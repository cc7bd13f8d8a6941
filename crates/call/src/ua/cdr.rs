//! The accounting records of a call that ended: one for each INVITE of a caller and for each call
//! that a program began, however many engines or sites see the end.
//!
//! A record is decided in the step in which the caller's leg ends, so that it is stored with that
//! step and leaves with its messages. The record's id is a function of the call's state. So an
//! engine that resumes the put of another engine, and a site that woke a copy of a call which lives
//! on elsewhere, give the same id. Deliberately absent: prices, and requests other than INVITE.

use bytes::Bytes;
use servlet::{EndReason, Side};
use sip_message::Request;

use crate::dialog::cdr::uri_of;
use crate::dialog::leg::{Leg, LegState};
use crate::io::cdr::Cdr;
use crate::io::outside::CallId;
use crate::query::Known;
use crate::setting::{FIRST_NAMED, NO_SERVLET};
use crate::state::crossing::Crossing;
use crate::state::news::News;
use crate::stepper::{Ended, Stepper};

impl Cdr {
    pub(crate) fn of(step: &Stepper<'_>, leg: &Leg, why: EndReason) -> Self {
        let (key, crossing) = (step.call.key, &step.call.crossing);
        let cdr = leg.cdr.as_deref().cloned().unwrap_or_default();
        let or = |named: Bytes, address| if named.is_empty() { uri_of(address) } else { named };
        let callee = leg.peer.and_then(|peer| crossing.leg(peer)).and_then(contact_of_callee);
        let known = cdr.identity.get().uri().map(|uri| uri.to_owned().into());
        let payer = known.filter(|_| cdr.payer.is_empty()).unwrap_or(cdr.payer);
        let (to, dialled) = match leg.side {
            Side::Uas => (leg.local.clone(), or(cdr.dialled, &leg.local)),
            Side::Uac => {
                let dialled = or(cdr.dialled, &leg.remote);
                ([b"<", &dialled[..], b">"].concat().into(), dialled)
            }
        };
        let from = match cdr.identity.get().uri().filter(|_| leg.side == Side::Uac) {
            Some(transferor) => format!("<{transferor}>").into(),
            None => leg.remote.clone(),
        };
        let peer_flow = leg.dialogs.first().and_then(|dialog| dialog.peer_flow.as_ref());
        Self {
            key,
            salt: crossing.salt,
            leg: leg.id,
            from,
            to,
            call_id: step.known().call_id(leg),
            begun_at: cdr.begun_at.unwrap_or(crossing.begun_at),
            answered_at: leg.answered_at,
            ended_at: step.env.now,
            ended_ms: step.env.setting.wall_ms(step.env.now),
            why,
            call: cdr.origin.map_or_else(|| key.to_string(), |it| CallId(key, it).to_string()),
            payer: or(payer, &leg.remote),
            dialled,
            reached: callee.filter(|_| cdr.reached.is_empty()).unwrap_or(cdr.reached),
            ended_by: ended_by(why, leg.side, refused_by(step)),
            referred_by: cdr.referred_by,
            tenant: crossing.tenant.clone(),
            trunk: if cdr.trunk.is_empty() { leg.trunk.clone() } else { cdr.trunk },
            identity: cdr.identity.stored().clone(),
            transport: peer_flow.map(|peer_flow| peer_flow.peer.transport).unwrap_or_default(),
        }
    }
}

/// Who has ended a leg. `cause` is who has caused the step.
fn ended_by(why: EndReason, side: Side, cause: Bytes) -> Bytes {
    match why {
        EndReason::Cancelled if side == Side::Uas => Bytes::from_static(b"caller"),
        EndReason::Expired | EndReason::Lost => Bytes::from_static(b"rehome"),
        EndReason::Bye | EndReason::Cancelled | EndReason::Failed(_) | EndReason::Ended => cause,
    }
}

fn contact_of_callee(leg: &Leg) -> Option<Bytes> {
    Some(leg.dialogs.first().filter(|_| leg.state != LegState::Opening)?.target.clone())
}

/// Who has caused a failure or an end in this step.
pub(crate) fn refused_by(step: &Stepper<'_>) -> Bytes {
    match (step.ended_by.is_empty(), step.heard) {
        (false, _) => step.ended_by.clone(),
        (true, Some(_)) => Bytes::from_static(b"callee"),
        (true, None) => Bytes::from_static(b"rehome"),
    }
}

/// An author's servlet is about to refuse a call: the caller gets a leg, whose end is written down.
pub(crate) fn note_refusal(
    step: &mut Stepper<'_>,
    server_tx: u16,
    request: &Request,
) -> Option<()> {
    let served = step.call.local.server_tx(server_tx).filter(|served| served.is_invite())?;
    let number = Some(served.application).filter(|number| *number >= FIRST_NAMED)?;
    step.ended_by = format!("application:{}", step.env.setting.servlet(number)?.name()).into();
    let leg = step.open_caller(server_tx, request)?;
    step.call.crossing.leg_mut(leg)?.application = NO_SERVLET;
    Some(())
}

/// Notes whom an application has connected with a leg, if that leg is written down.
pub(crate) fn note_reached(crossing: &mut Crossing, leg: u16, uri: Bytes) {
    let cdr = crossing.leg_mut(leg).and_then(|leg| leg.cdr.as_mut());
    if let Some(cdr) = cdr.filter(|_| !uri.is_empty()) {
        cdr.reached = uri;
    }
}

/// Moves the CDR of a caller who is about to leave to the callee that stays, so that its bill and
/// its longest duration last as long as the carrier's call.
pub(crate) fn hand_over(crossing: &mut Crossing, caller: u16, callee: u16) -> Option<()> {
    let heir = crossing.leg(callee).filter(|leg| leg.side == Side::Uac && leg.cdr.is_none())?;
    let reached = contact_of_callee(heir).unwrap_or_default();
    let leg = crossing.leg_mut(caller).filter(|leg| leg.side == Side::Uas)?;
    let (times, own) = ((leg.answered_at, leg.duration_max_s), leg.cdr.as_mut()?);
    let mut cdr = own.clone();
    (own.origin, own.payer, own.is_unbilled) = (None, Bytes::new(), true);
    if cdr.dialled.is_empty() {
        cdr.dialled = uri_of(&leg.local);
    }
    cdr.reached = reached;
    let heir = crossing.leg_mut(callee)?;
    (heir.cdr, (heir.answered_at, heir.duration_max_s)) = (Some(cdr), times);
    Some(())
}

/// Lets the transferor `old` pay for the rest of its call, in a CDR of the caller `new`.
pub(crate) fn continue_with(crossing: &mut Crossing, old: u16, new: u16) -> Option<()> {
    let leg = crossing.leg(old)?;
    let mut cdr = leg.cdr.clone().filter(|cdr| !cdr.is_unbilled)?;
    cdr.referred_by = cdr.identity.get().uri()?.to_owned().into();
    if cdr.payer.is_empty() {
        cdr.payer = cdr.referred_by.clone();
    }
    if cdr.dialled.is_empty() {
        cdr.dialled = uri_of(&leg.local);
    }
    let own = crossing.leg_mut(new)?.cdr.as_mut()?;
    cdr.identity = own.identity.clone();
    *own = cdr;
    Some(())
}

impl Known<'_> {
    /// Whether a peer opened the leg by an INVITE, or it stands for the caller of a program's call.
    fn is_callers(&self, leg: &Leg) -> bool {
        let mut server_txs = self.call.local.server_txs.iter();
        match leg.side {
            Side::Uac => leg.cdr.is_some(),
            Side::Uas => {
                leg.state != LegState::Opening
                    || server_txs
                        .any(|server_tx| server_tx.leg == Some(leg.id) && server_tx.is_invite())
            }
        }
    }
}

impl Stepper<'_> {
    /// A leg ends: its applications are told after the step, and a caller's is written down. To be
    /// called once for each leg, while it is there.
    pub(crate) fn note_end(&mut self, id: u16, why: EndReason) {
        let Some(leg) = self.call.crossing.leg(id) else { return };
        self.ended.push(Ended { leg: id, application: leg.application, why });
        if leg.is_steered {
            self.news.push_back(News::Ended { leg: id, why });
        }
        if !self.env.setting.accounts && !self.call.crossing.journal.follows(id) {
            return;
        }
        let is_callers = self.known().is_callers(leg);
        // The leg on which a BYE came is the first one to end.
        if why == EndReason::Bye && self.ended_by.is_empty() {
            self.ended_by = Bytes::from_static(if is_callers { b"caller" } else { b"callee" });
        }
        let by = match (why, leg.side) {
            (EndReason::Cancelled, Side::Uac) => Bytes::from_static(b"rehome"),
            (why, side) => ended_by(why, side, refused_by(self)),
        };
        self.call.crossing.journal.note_end(id, why, &by);
        if !self.env.setting.accounts {
            return;
        }
        let Some(leg) = self.call.crossing.leg(id) else { return };
        if is_callers {
            if leg.cdr.as_ref().is_none_or(|cdr| !cdr.is_unbilled || !cdr.payer.is_empty()) {
                self.accounts.push(Cdr::of(self, leg, why));
            }
        } else if let Some(contact) = contact_of_callee(leg)
            && let Some(caller) = leg.peer.and_then(|peer| self.call.crossing.leg_mut(peer))
            && caller.side == Side::Uas
            && caller.cdr.as_ref().is_none_or(|cdr| cdr.reached.is_empty())
        {
            caller.cdr.get_or_insert_default().reached = contact;
        }
    }
}
