//! The accounting records of a call that ended: one for each INVITE of a caller and for each call
//! that a program began, however many engines or sites see the end.
//!
//! A record is decided in the step in which the caller's leg ends, so that it is stored with that
//! step and leaves with its messages. The record's id is a function of the call's state. So an
//! engine that resumes the put of another engine, and a site that woke a copy of a call which lives
//! on elsewhere, give the same id. Deliberately absent: prices, and requests other than INVITE.

use bytes::Bytes;
use servlet::{EndReason, Side};
use sip_message::{HeaderName, NameAddr, Request};
use vocab::{CallKey, Instant};

use crate::chain::{CallId, NO_SERVLET, News};
use crate::crossing::{Crossing, Leg, LegState};
use crate::setting::FIRST_NAMED;
use crate::step::{Ended, Known, Stepper};

/// An accounting record. `key`, `salt` and `leg` name it for ever.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Account {
    /// The call.
    pub key: CallKey,
    /// Tells calls apart that reuse a key; 24 bits.
    pub salt: u32,
    /// The caller's leg within the call. Where a program began it, the leg that was dialled first.
    pub leg: u16,
    /// The caller's address, without its tag.
    pub from: Bytes,
    /// The address that was called.
    pub to: Bytes,
    /// The caller's Call-ID.
    pub call_id: Bytes,
    /// The call began.
    pub begun_at: Instant,
    /// The INVITE was answered with a 2xx; `None` when it was not.
    pub answered_at: Option<Instant>,
    /// The leg ended.
    pub ended_at: Instant,
    /// Why.
    pub why: EndReason,
    /// The id of the call, as applications know it. It and the following are empty if not known.
    pub call: String,
    /// Whom an application named, or else the caller's URI.
    pub payer: Bytes,
    /// The URI that was asked for.
    pub dialled: Bytes,
    /// The last URI that an application connected, or else the Contact of who answered.
    pub reached: Bytes,
    /// `caller`, `callee`, `rehome`, `application:NAME`, or `unseen` if a proxy left the path.
    pub ended_by: Bytes,
    /// Who transferred the caller here, as its Referred-By claims.
    pub referred_by: Bytes,
    /// Who the caller was found to be, for [`interface::identity::Identity::read`].
    pub identity: Bytes,
    /// The transport on which the caller was last heard.
    pub transport: vocab::Transport,
}

/// What a leg keeps for its accounting record, where its own addresses do not tell it. Most calls
/// need none of this.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Bill {
    pub(crate) origin: Option<u32>,
    pub(crate) begun_at: Option<Instant>,
    pub(crate) payer: Bytes,
    pub(crate) dialled: Bytes,
    pub(crate) reached: Bytes,
    pub(crate) referred_by: Bytes,
    /// Kept also where nothing is written down.
    pub(crate) identity: crate::admitted::Admitted,
}

impl Bill {
    /// `is_retargeted`: the Request-URI names another user than To does.
    pub(crate) fn of(request: &Request, is_retargeted: bool) -> Option<Box<Self>> {
        let referred_by = request.headers.get(&HeaderName::parse(b"Referred-By")).map(uri_of);
        let dialled = is_retargeted.then(|| request.uri.as_bytes().clone());
        (referred_by.is_some() || is_retargeted).then(|| {
            let (referred_by, dialled) =
                (referred_by.unwrap_or_default(), dialled.unwrap_or_default());
            Box::new(Self { referred_by, dialled, ..Self::default() })
        })
    }
}

fn uri_of(address: &Bytes) -> Bytes {
    NameAddr::parse(address).map(|address| address.uri.as_bytes().clone()).unwrap_or_default()
}

impl Account {
    pub(crate) fn of(step: &Stepper<'_>, leg: &Leg, why: EndReason) -> Self {
        let (key, crossing) = (step.call.key, &step.call.crossing);
        let bill = leg.bill.as_deref().cloned().unwrap_or_default();
        let or = |named: Bytes, address| if named.is_empty() { uri_of(address) } else { named };
        let callee = leg.peer.and_then(|peer| crossing.leg(peer)).and_then(contact_of_callee);
        let known = bill.identity.get().uri().map(|uri| uri.to_owned().into());
        let payer = known.filter(|_| bill.payer.is_empty()).unwrap_or(bill.payer);
        let (to, dialled) = match leg.side {
            Side::Uas => (leg.local.clone(), or(bill.dialled, &leg.local)),
            Side::Uac => {
                let dialled = or(bill.dialled, &leg.remote);
                ([b"<", &dialled[..], b">"].concat().into(), dialled)
            }
        };
        let line = leg.dialogs.first().and_then(|dialog| dialog.line.as_ref());
        Self {
            key,
            salt: crossing.salt,
            leg: leg.id,
            from: leg.remote.clone(),
            to,
            call_id: step.known().call_id(leg),
            begun_at: bill.begun_at.unwrap_or(crossing.begun_at),
            answered_at: leg.answered_at,
            ended_at: step.now,
            why,
            call: bill.origin.map_or_else(|| key.to_string(), |it| CallId(key, it).to_string()),
            payer: or(payer, &leg.remote),
            dialled,
            reached: callee.filter(|_| bill.reached.is_empty()).unwrap_or(bill.reached),
            ended_by: match why {
                EndReason::Cancelled if leg.side == Side::Uas => Bytes::from_static(b"caller"),
                EndReason::Expired | EndReason::Lost => Bytes::from_static(b"rehome"),
                EndReason::Bye | EndReason::Cancelled | EndReason::Failed(_) | EndReason::Ended => {
                    refused_by(step)
                }
            },
            referred_by: bill.referred_by,
            identity: bill.identity.stored().clone(),
            transport: line.map(|line| line.peer.transport).unwrap_or_default(),
        }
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
pub(crate) fn note_refusal(step: &mut Stepper<'_>, serving: u16, request: &Request) -> Option<()> {
    let served = step.call.local.serving(serving).filter(|served| served.is_invite())?;
    let number = Some(served.application).filter(|number| *number >= FIRST_NAMED)?;
    step.ended_by = format!("application:{}", step.setting.servlet(number)?.name()).into();
    let leg = step.open_caller(serving, request)?;
    step.call.crossing.leg_mut(leg)?.application = NO_SERVLET;
    Some(())
}

/// Notes whom an application has connected with a leg, if that leg is written down.
pub(crate) fn note_reached(crossing: &mut Crossing, leg: u16, uri: Bytes) {
    let bill = crossing.leg_mut(leg).and_then(|leg| leg.bill.as_mut());
    if let Some(bill) = bill.filter(|_| !uri.is_empty()) {
        bill.reached = uri;
    }
}

impl Known<'_> {
    /// Whether a peer opened the leg by an INVITE, or it stands for the caller of a program's call.
    fn is_callers(&self, leg: &Leg) -> bool {
        let mut servings = self.call.local.servings.iter();
        match leg.side {
            Side::Uac => leg.bill.is_some(),
            Side::Uas => {
                leg.state != LegState::Opening
                    || servings.any(|serving| serving.leg == Some(leg.id) && serving.is_invite())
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
        if !self.setting.accounts {
            return;
        }
        let is_callers = self.known().is_callers(leg);
        // The leg on which a BYE came is the first one to end.
        if why == EndReason::Bye && self.ended_by.is_empty() {
            self.ended_by = Bytes::from_static(if is_callers { b"caller" } else { b"callee" });
        }
        if is_callers {
            self.accounts.push(Account::of(self, leg, why));
        } else if let Some(contact) = contact_of_callee(leg)
            && let Some(caller) = leg.peer.and_then(|peer| self.call.crossing.leg_mut(peer))
            && caller.side == Side::Uas
            && caller.bill.as_ref().is_none_or(|bill| bill.reached.is_empty())
        {
            caller.bill.get_or_insert_default().reached = contact;
        }
    }
}
