//! The requests of a watcher: the first one, refreshes and the last one (RFC 6665 §4.2.1,
//! RFC 5839 §6, RFC 3515 §2.4.4).
//!
//! While a subscription lasts, it recognises retransmitted requests by itself, without a server
//! transaction. A transaction would linger for 32 s, keep the record in memory, and need a second
//! turn to end.

use bytes::Bytes;
use interface::{Intervals, Why};
use servlet::Side;
use sip_message::{HeaderName, Method, Request, Response, StatusCode};
use vocab::{Instant, Peer};

use super::terms::{self, Parameters, Refusal, bad, refusal, seconds};
use super::{edit, is_within, notifying};
use crate::dialog::Dialog;
use crate::dialog::leg::{Leg, LegState};
use crate::io::input_output::Effect;
use crate::message::answer::Answer;
use crate::message::destination::Destination;
use crate::message::fields::{fingerprint_of, from_tag, tagged, to_tag, untagged, user_of};
use crate::message::header_rules::Edit;
use crate::message::routing::{caller_target, forward_routes, reply_peer};
use crate::records::resource::resource_key;
use crate::setting::extensions::unsupported;
use crate::setting::phones::Nat;
use crate::setting::{Env, NO_SERVLET, Setting};
use crate::state::crossing::Crossing;
use crate::state::local::Local;
use crate::state::server_transaction::ServerMachine;
use crate::state::subscription::{Owed, Phase, Subscription};
use crate::stepper::Stepper;
use crate::transaction::{ServerKey, server};

/// A first request that an application accepts.
pub(crate) struct Accepted<'a> {
    pub(crate) server_tx: u16,
    pub(crate) request: &'a Request,
    pub(crate) application: u16,
    pub(crate) edits: Vec<Edit>,
}

/// Begins a subscription to the resource `name`, and returns its leg.
pub(crate) fn watch(step: &mut Stepper<'_>, first: &Accepted, name: &str) -> Result<u16, Refusal> {
    let (request, setting) = (first.request, step.env.setting);
    let (package, resource) = terms::resource(request, name, setting)?;
    terms::check_accept(request, package.body_types())?;
    let mut it = open(&mut step.call.crossing, &step.call.local, first, &step.env)?;
    let granted_s = terms::grant(request, package.intervals(), it.made_by)?;
    it.event_id = Parameters::of(&request.headers, &HeaderName::Event).get("id").into();
    (it.resource_key, it.resource) = (Some(resource_key(&setting.secret, &resource)), resource);
    it.renew(request, granted_s, step.env.now);
    let mut answer = Answer::new(StatusCode::OK);
    answer.headers.push(HeaderName::Expires, granted_s.to_string());
    let leg = begin(step, first, it, answer);
    if granted_s == 0 {
        notifying::end(step, "timeout", Owed::State, Why::HungUp);
    } else if let Some(server_tx) = step.call.local.server_tx_mut(first.server_tx)
        && let ServerMachine::Other(machine) = &mut server_tx.machine
    {
        machine.state = server::State::Terminated;
    }
    Ok(leg)
}

/// Begins the subscription of a REFER, which lasts longer than a phone may ring.
pub(crate) fn refer(step: &mut Stepper<'_>, first: &Accepted, ok: Answer) -> Result<u16, Refusal> {
    let lasts = step.env.setting.timers.ring_max * 2 + Intervals::default().min;
    let mut it = open(&mut step.call.crossing, &step.call.local, first, &step.env)?;
    it.progress = StatusCode::TRYING.code();
    it.renew(first.request, u32::try_from(lasts.as_secs()).unwrap_or(u32::MAX), step.env.now);
    Ok(begin(step, first, it, ok))
}

fn begin(step: &mut Stepper<'_>, first: &Accepted, it: Subscription, mut answer: Answer) -> u16 {
    // A phone that begins again under the same identifiers has forgotten the subscription before.
    notifying::forget(
        &mut step.call.crossing.subscription,
        &mut step.call.local,
        Why::Lost,
        &mut step.news,
    );
    let leg = it.leg.id;
    answer.headers.set(HeaderName::Contact, step.known().own_contact(None, 0));
    edit(&it.leg, &mut answer.headers);
    step.call.crossing.subscription = Some(Box::new(it));
    step.respond_to(first.server_tx, first.request, answer);
    notifying::go_on(step);
    leg
}

fn open(
    crossing: &mut Crossing,
    local: &Local,
    first: &Accepted,
    env: &Env<'_>,
) -> Result<Subscription, Refusal> {
    Ok(Subscription {
        leg: leg_of(crossing, local, first, env.setting)
            .ok_or_else(|| bad("Unusable Contact Or Record-Route"))?,
        event_id: String::new(),
        resource: String::new(),
        resource_key: None,
        progress: 0,
        made_by: terms::hash(first.request, env.setting),
        granted_s: 0,
        until: env.now,
        kept_until: None,
        sent: 0,
        is_in_doubt: false,
        known: 0,
        entity: 0,
        condition: None,
        is_muted: false,
        owed: Owed::State,
        phase: Phase::Idle,
        failures: 0,
        silences: 0,
        has_answered: false,
        ending: String::new(),
        user: user_of(first.request),
        fingerprint: fingerprint_of(first.request),
        newer: Bytes::new(),
    })
}

/// The dialog from the side of the UAS (RFC 3261 §12.1.1).
fn leg_of(
    crossing: &mut Crossing,
    local: &Local,
    first: &Accepted,
    setting: &Setting,
) -> Option<Leg> {
    let (headers, served) = (&first.request.headers, local.server_tx(first.server_tx)?);
    let mut dialog = Dialog {
        remote_tag: Some(from_tag(headers)?),
        remote_cseq: Some(served.cseq),
        routes: forward_routes(headers, setting.limits.routes_max)?,
        ..Dialog::begin(served.tag, caller_target(headers)?)
    };
    dialog.hear_first(setting, served.peer()?, first.request);
    hold_to_sender(&mut dialog, setting, served.peer()?);
    let addresses = (untagged(headers.parsed_to()?), untagged(headers.parsed_from()?));
    let id = crossing.fresh_ordinal();
    Some(Leg {
        state: LegState::Confirmed,
        call_id: Some(served.call_id.clone()),
        dialogs: vec![dialog],
        edits: first.edits.clone(),
        ..Leg::open(id, served.site, Side::Uas, first.application, addresses)
    })
}

/// One small SUBSCRIBE brings many large NOTIFYs, so only a trusted peer may have them sent to
/// another host than its own (RFC 6665 §6.3).
fn hold_to_sender(dialog: &mut Dialog, setting: &Setting, heard: Peer) {
    let is_trusted = setting.is_trusted(heard.addr);
    let named = dialog.next_address().map(|next| next.ip().to_canonical());
    if !is_trusted && setting.nat != Nat::Never && named != Some(heard.addr.ip().to_canonical()) {
        dialog.at = Some(heard.addr);
    } else if !dialog.routes.is_empty() {
        dialog.at = None;
    }
}

impl Subscription {
    fn renew(&mut self, request: &Request, granted_s: u32, now: Instant) {
        (self.granted_s, self.until, self.kept_until) = (granted_s, now + seconds(granted_s), None);
        let condition = Parameters::of(&request.headers, &HeaderName::parse(b"Suppress-If-Match"));
        self.condition = u64::from_str_radix(condition.word(), 16).ok();
        self.is_muted = condition.is("*");
        (self.failures, self.silences) = (0, 0);
    }

    /// Whether the condition of its last SUBSCRIBE holds, so that this needs no NOTIFY.
    fn is_satisfied(&self) -> bool {
        let is_told = self.owed == Owed::Nothing && self.known == self.sent;
        self.resource_key.is_some()
            && (self.is_muted || is_told && self.condition == Some(self.entity))
    }
}

/// `None`: the request is not of the subscription.
pub(super) fn on_request(
    step: &mut Stepper<'_>,
    request: &Request,
    key: &ServerKey,
    source: Peer,
) -> Option<()> {
    let it = step.call.crossing.subscription.as_ref()?;
    if to_tag(&request.headers)?.is_empty() {
        let is_repeated = it.made_by == terms::hash(request, step.env.setting);
        if !is_repeated {
            return None;
        }
        step.effects.push(confirmation(step, request, source, StatusCode::OK)?);
        return Some(());
    } else if !it.ending.is_empty() || !is_within(step.known(), &it.leg, request) {
        return None;
    }
    let cseq = request.headers.cseq().ok()?.number;
    let granted_s = match judge(step, it, request, cseq) {
        Ok(granted_s) => granted_s,
        Err(refusal) => {
            step.refuse(request, source, *refusal);
            return Some(());
        }
    };
    let is_repeated = it.leg.dialogs[0].remote_cseq == Some(cseq);
    if !is_repeated {
        refresh(
            &mut step.call.crossing.subscription,
            &mut step.call.local,
            request,
            source,
            (cseq, granted_s),
            &step.env,
        );
    }
    let is_satisfied = step.call.crossing.subscription.as_ref()?.is_satisfied();
    let status = if is_satisfied { StatusCode::NO_NOTIFICATION } else { StatusCode::OK };
    if granted_s > 0 || is_repeated {
        if let Some(response) = confirmation(step, request, source, status) {
            step.effects.push(response);
        }
        go_on_or_migrate(step);
        return Some(());
    }
    let server_tx = step.serve(request, key.clone(), source, None, NO_SERVLET)?;
    let mut answer = Answer::new(status);
    answer.headers.push(HeaderName::Expires, "0");
    step.respond_to(server_tx, request, answer);
    match is_satisfied {
        true => notifying::forget(
            &mut step.call.crossing.subscription,
            &mut step.call.local,
            Why::HungUp,
            &mut step.news,
        ),
        false => notifying::end(step, "timeout", Owed::State, Why::HungUp),
    }
    Some(())
}

/// A subscription that is refreshed for ever would need a rotated secret for ever. After
/// `deactivated`, its watcher "SHOULD retry immediately with a new subscription" (RFC 6665 §4.1.3).
fn go_on_or_migrate(step: &mut Stepper<'_>) {
    let crossing = &step.call.crossing;
    let watches = crossing.subscription.as_ref().is_some_and(|it| it.resource_key.is_some());
    match watches && crossing.signing_key != step.env.setting.secret.current().id() {
        true => notifying::end(step, "deactivated", Owed::State, Why::Expired),
        false => notifying::go_on(step),
    }
}

/// The seconds that a request within the dialog is granted.
fn judge(
    step: &Stepper<'_>,
    it: &Subscription,
    request: &Request,
    cseq: u32,
) -> Result<u32, Refusal> {
    let event = Parameters::of(&request.headers, &HeaderName::Event);
    // The sender of a REFER may name it by its number, or not (RFC 3515 §2.4.6).
    let has_id = it.resource_key.is_none() || event.get("id") == it.event_id;
    if request.method != Method::Subscribe {
        return Err(refusal(StatusCode::METHOD_NOT_ALLOWED, HeaderName::Allow, "SUBSCRIBE".into()));
    } else if it.leg.dialogs[0].remote_cseq > Some(cseq) {
        return Err(Answer::new(StatusCode::SERVER_INTERNAL_ERROR).into());
    } else if !event.is(it.package()) || !has_id {
        let reason = Some("Dialog Sharing Is Not Supported".into());
        return Err(Answer { reason, ..Answer::new(StatusCode::FORBIDDEN) }.into());
    } else if let Some(refusal) = unsupported(request) {
        return Err(refusal.into());
    }
    let package = step.env.setting.package_of(&it.resource).map(|(package, _)| package);
    terms::check_accept(request, package.map_or(&[], |package| package.body_types()))?;
    let intervals = package.map(|package| package.intervals()).unwrap_or_default();
    terms::grant(request, intervals, terms::hash(request, step.env.setting))
}

fn refresh(
    stored: &mut Option<Box<Subscription>>,
    local: &mut Local,
    request: &Request,
    source: Peer,
    (cseq, granted_s): (u32, u32),
    env: &Env<'_>,
) {
    let Some(it) = stored else { return };
    it.renew(request, granted_s, env.now);
    if !it.is_satisfied() {
        it.owed = Owed::State;
    }
    let dialog = &mut it.leg.dialogs[0];
    dialog.remote_cseq = Some(cseq);
    let before = dialog.clone();
    let heard = reply_peer(request, source);
    dialog.hear(env.setting, heard, Some(&request.headers));
    hold_to_sender(dialog, env.setting, heard);
    // A NOTIFY that is on its way to where the watcher was would hold up the next one.
    if *dialog != before || matches!(it.phase, Phase::Pausing { .. }) {
        notifying::break_off(stored, local);
    }
}

/// The response to a SUBSCRIBE, which needs no transaction.
fn confirmation(
    step: &Stepper<'_>,
    request: &Request,
    source: Peer,
    status: StatusCode,
) -> Option<Effect> {
    let (it, known) = (step.call.crossing.subscription.as_ref()?, step.known());
    let mut response = Response::to_request(request, status);
    if to_tag(&request.headers)?.is_empty() {
        let tag = known.tag(it.leg.site, it.leg.dialogs[0].local_tag);
        response.headers.set(HeaderName::To, tagged(&it.leg.local, tag.as_bytes()));
    }
    response.headers.push(HeaderName::Expires, it.left_s(step.env.now).to_string());
    response.headers.push(HeaderName::Contact, known.own_contact(None, 0));
    edit(&it.leg, &mut response.headers);
    let to = Destination::Peer(reply_peer(request, source));
    Some(Effect::printed(to, response.print()))
}
