//! The one way out of a call (decision 43). A new request passes these stages as a typed value:
//!
//! 1. [`policy`]: may its sender make Rehome send this there?
//! 2. the headers that applications have set, which are the operator's word, and [`diversion`];
//! 3. the choice of a trunk, where the route has several ([`walk`]);
//!    then [`privacy`], which hides a caller;
//! 4. what a trunk or the hairpin wants of it, and the mark for the STIR/SHAKEN signature;
//! 5. [`spending`]: who pays for a leg that leaves the office, and is there room for it?
//! 6. the report of an emergency call, for its [`call_back`];
//! 7. TLS for `sips`.
//!
//! It is then printed for its transaction. Media and PRACK follow at the end of the step, because
//! they may hold a message for later steps; the [`Negotiation`] goes along with it.

pub(crate) mod address;
mod attempt;
mod call_back;
mod caller_id;
pub(crate) mod compose;
mod diversion;
pub(crate) mod fitting;
pub(crate) mod hairpin;
pub(crate) mod new_leg;
mod office_cdr;
mod party;
mod pbx;
pub(crate) mod plain_bye;
pub(crate) mod policy;
pub(crate) mod prack;
mod privacy;
mod requests;
pub(crate) mod responses;
mod ringback;
mod route;
pub(crate) mod route_service;
pub(crate) mod sips;
pub(crate) mod spending;
pub(crate) mod stir_shaken;
pub(crate) mod trunk;
pub(crate) mod walk;
pub(crate) mod weights;

use bytes::Bytes;
use sip_message::{Headers, Method, Response};

use crate::dialog::paid::Paid;
use crate::io::outbox::{Negotiation, SdpRole};
use crate::message::kind::MessageKind;
use crate::message::routing::Outgoing;
use crate::message::{header_rules, sdp};
use crate::setting::Setting;
use crate::state::call::Call;
use crate::state::client_transaction::Purpose;
use crate::state::trunk::Login;
use crate::stepper::Stepper;
use crate::transaction::Packet;
use new_leg::{NewLeg, Routed};
use prack::finish_ack;
use spending::Spending;
use trunk::sign_ack;

/// Why a request does not leave.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Withheld {
    ByPolicy,
    ByFullTrunk,
    ForWantOfTls,
    /// A service is asked for the trunks, and another INVITE will take the place of this one.
    ForService,
}

/// What the stages have found of a request.
#[derive(Default)]
pub(crate) struct Staged {
    pub(crate) withheld: Option<Withheld>,
    /// What its transaction needs to answer the challenges of a trunk.
    pub(crate) login: Option<Box<Login>>,
    pub(crate) negotiation: Option<Box<Negotiation>>,
}

/// What is sent and what is remembered of a request of ours.
pub(crate) struct Launch {
    pub(crate) outgoing: Outgoing,
    pub(crate) branch: u16,
    pub(crate) cseq: u32,
    pub(crate) leg: u16,
    pub(crate) fork: u16,
    pub(crate) purpose: Purpose,
    pub(crate) is_in_dialog: bool,
}

/// Takes a request that is about to begin a transaction through the stages.
pub(crate) fn request(step: &mut Stepper<'_>, launch: &mut Launch, new: Option<NewLeg>) -> Staged {
    let Launch { ref mut outgoing, leg, purpose, is_in_dialog, .. } = *launch;
    let is_dialled = new.is_some();
    let NewLeg { cause, routed, dials_as, masks_caller, aimed_at } = new.unwrap_or_default();
    if routed.is_some() {
        route::note(&mut step.call.crossing, leg, step.env.setting);
    }
    let Routed { route: chosen, trunks } = routed.unwrap_or_default();
    let Stepper { call, env, effects, .. } = step;
    if !policy::passes_request(call, (leg, purpose), is_in_dialog, outgoing, env, effects) {
        return Staged { withheld: Some(Withheld::ByPolicy), ..Staged::default() };
    }
    let is_first = !is_in_dialog && outgoing.request.method != Method::Cancel;
    edit(step.call, leg, outgoing, is_in_dialog, step.env.setting);
    if is_dialled {
        diversion::add(&step.call.crossing, cause.as_deref(), outgoing, step.env.setting);
    }
    let meter =
        if is_first && outgoing.request.method == Method::Invite { step.meter } else { None };
    step.call.crossing.charge_office(cause.as_deref(), step.env.setting);
    if meter.is_some()
        && let Some(cause) = cause
        && let Some(callee) = step.call.crossing.leg_mut(leg)
    {
        callee.paid = Some(Box::new(Paid::of(*cause, step.env.setting)));
    }
    if let Some((choice, callee)) = trunks.as_ref().zip(step.call.crossing.leg_mut(leg)) {
        callee.begin_walk(choice, chosen, outgoing, step.dead_trunks, &step.env);
    }
    if is_first {
        privacy::in_first_request(step.call, leg, outgoing, masks_caller, step.env.setting);
    }
    if let Some(choice) = &trunks
        && let Some(question) = route_service::question(step.call, leg, choice, &step.env)
    {
        step.effects.push(question);
        return Staged { withheld: Some(Withheld::ForService), ..Staged::default() };
    }
    let is_new = !is_in_dialog && step.call.crossing.leg(leg).is_some_and(|it| it.trunk.is_empty());
    let crossing = &mut step.call.crossing;
    let aimed_at = aimed_at.as_ref();
    let login = trunk::prepare(crossing, leg, outgoing, is_in_dialog, aimed_at, step.env.setting);
    fitting::hide_refer(&step.call.crossing, leg, &mut outgoing.request.headers, step.env.setting);
    if let Some(leg) = step.call.crossing.leg_mut(leg) {
        fitting::edit_headers(leg, &mut outgoing.request.headers, step.env.setting);
        if !is_in_dialog {
            leg.begin_attempt(is_new, &mut outgoing.request, &step.env, &mut step.effects);
        }
    }
    if !is_in_dialog {
        pbx::name_dialled_number(step.call, leg, outgoing, step.env.setting);
        hairpin::prepare(&mut step.call.crossing, leg, dials_as, outgoing);
        hairpin::name_conversation(step.call, outgoing, step.env.setting);
        if step.is_of_former_customer {
            hairpin::disown(outgoing);
        }
        stir_shaken::mark(step, leg, purpose, &mut outgoing.request);
    }
    if let Some(meter) = meter {
        let crossing = &mut step.call.crossing;
        let mut spending = Spending { crossing, meter, env: step.env, effects: &mut step.effects };
        if let Some(withheld) = spending.judge(leg, outgoing) {
            return Staged { withheld: Some(withheld), ..Staged::default() };
        }
        call_back::report(step.call, leg, outgoing, &step.env, &mut step.effects);
    }
    let has_way = is_in_dialog || sips::secure(step.call, purpose, outgoing);
    let negotiation = negotiation_of_request(step, launch, chosen);
    Staged { withheld: (!has_way).then_some(Withheld::ForWantOfTls), login, negotiation }
}

/// Keeps a withheld caller hidden in later requests, and adds the headers of applications.
fn edit(call: &Call, leg: u16, outgoing: &mut Outgoing, is_in_dialog: bool, setting: &Setting) {
    let Some(leg) = call.crossing.leg(leg) else { return };
    if outgoing.request.method == Method::Refer && call.crossing.journal.follows(leg.id) {
        call.continue_in_refer(&mut outgoing.request.headers, &setting.secret);
    }
    if is_in_dialog || outgoing.request.method == Method::Cancel {
        privacy::in_later_request(call, leg, outgoing, setting);
    }
    // A first request that goes to its trunk once more has the edits, and the trunk's on top.
    if is_in_dialog || leg.trunk.is_empty() {
        header_rules::apply(&leg.edits, &mut outgoing.request.headers);
    }
    if is_in_dialog && outgoing.request.method == Method::Invite {
        call.crossing.tell_of_emergency_party(leg, &mut outgoing.request.headers);
    }
}

/// The part that a request has in offer and answer. `chosen` is the place of its route.
fn negotiation_of_request(
    step: &Stepper<'_>,
    launch: &Launch,
    chosen: Option<usize>,
) -> Option<Box<Negotiation>> {
    let request = &launch.outgoing.request;
    negotiation(step, launch.leg, (&request.headers, &request.body), || {
        if request.method == Method::Invite && !launch.is_in_dialog {
            let route = route::of_media(step, launch.leg, chosen, &launch.outgoing);
            return Some(SdpRole::FirstInvite { target: request.uri.clone(), route });
        }
        role_within_dialog(&request.method)
    })
}

fn role_within_dialog(method: &Method) -> Option<SdpRole> {
    let roles = [
        (Method::Invite, SdpRole::ReInvite),
        (Method::Update, SdpRole::Update),
        (Method::Prack, SdpRole::Prack),
    ];
    roles.into_iter().find(|(known, _)| known == method).map(|(_, role)| role)
}

/// Sends the ACK of a 2xx, which has no transaction. `invite` is that of its INVITE, if the dialog
/// is a leg's.
pub(crate) fn ack(step: &mut Stepper<'_>, invite: Option<usize>, mut ack: Outgoing) -> Packet {
    let leg = invite.map_or(0, |index| step.call.local.client_txs[index].leg);
    // The policy takes headers out of an ACK, and refuses none.
    policy::passes_request(
        step.call,
        (leg, Purpose::Ending),
        true,
        &mut ack,
        &step.env,
        &mut step.effects,
    );
    if let Some(leg) = step.call.crossing.leg(leg) {
        privacy::in_later_request(step.call, leg, &mut ack, step.env.setting);
        header_rules::apply(&leg.edits, &mut ack.request.headers);
        fitting::edit_headers(leg, &mut ack.request.headers, step.env.setting);
    }
    if let Some(index) = invite {
        sign_ack(step, index, &mut ack);
        finish_ack(&mut step.call.local.client_txs[index], &mut ack.request);
    }
    let Outgoing { request, to } = ack;
    let role = || Some(SdpRole::Answer);
    let negotiation = negotiation(step, leg, (&request.headers, &request.body), role);
    let packet = Packet { to, bytes: request.print() };
    step.effects.transmit(packet.to.clone(), packet.bytes.clone(), MessageKind::Ack, negotiation);
    packet
}

/// The part that a response to the request `server_tx` has in offer and answer.
pub(crate) fn negotiation_of(
    step: &Stepper<'_>,
    server_tx: u16,
    response: &Response,
) -> Option<Box<Negotiation>> {
    if !step.has_media || response.status.code() >= 300 {
        return None;
    }
    let server_tx = step.call.local.server_tx(server_tx)?;
    negotiation(step, server_tx.leg?, (&response.headers, &response.body), || {
        let is_answer = matches!(server_tx.key().method, Method::Update | Method::Prack);
        let to_invite = server_tx.is_invite().then_some(SdpRole::ResponseToInvite);
        to_invite.or(is_answer.then_some(SdpRole::Answer))
    })
}

fn negotiation(
    step: &Stepper<'_>,
    leg: u16,
    (headers, body): (&Headers, &Bytes),
    role: impl FnOnce() -> Option<SdpRole>,
) -> Option<Box<Negotiation>> {
    // A request that is sent again has the relay's SDP already.
    if !step.has_media || step.resends_request {
        return None;
    }
    Some(Box::new(Negotiation { leg, role: role()?, sdp: sdp::of(headers, body) }))
}
