//! Reports an emergency call as it leaves, so that its call-back finds the phone (decision 73).
//!
//! This is the last stage, because only the finished INVITE says which caller ID a carrier gets.

use std::time::Duration;

use interface::call_back::{self, EmergencyCall};
use interface::identity::Identity;
use interface::{Target, json, privacy};
use servlet::Side;
use sip_message::{HeaderName, NameAddr, Request, Uri};
use vocab::HAIRPIN;

use crate::dialog::leg::Leg;
use crate::io::input_output::Effect;
use crate::io::outbox::Outbox;
use crate::io::outside::{Question, QuestionId, Whom};
use crate::message::flow::PeerFlow;
use crate::message::routing::Outgoing;
use crate::setting::Env;
use crate::state::call::Call;

/// The headers in which a carrier may find the caller ID.
const OF_CALLER: [&str; 3] = ["From", "P-Asserted-Identity", "P-Preferred-Identity"];
/// A longer caller ID is nobody's.
const CALLER_ID_BYTES_MAX: usize = 64;
/// A Contact and a route set that are longer together are not stored.
const WAY_BYTES_MAX: usize = 1_024;

/// Reports the first INVITE of a leg, if that takes somebody of the office to an emergency number.
/// Nothing waits for a reply.
pub(super) fn report(
    call: &Call,
    leg: u16,
    invite: &Outgoing,
    env: &Env<'_>,
    effects: &mut Outbox,
) {
    let Some(made) = emergency_call(call, leg, invite, env) else { return };
    let body = json!(made).to_string();
    let service = call_back::NAME.into();
    effects.push(Effect::Ask(Box::new(Question {
        key: call.key,
        id: QuestionId(env.setting.secret.call_key(&[b"call-back", body.as_bytes()])),
        call: made.id,
        application: String::new(),
        whom: Whom::Service { service, name: String::new(), is_tell: true },
        body: body.into(),
        within: Duration::ZERO,
        is_repeated: false,
        affinities: Vec::new(),
    })));
}

fn emergency_call(
    call: &Call,
    leg: u16,
    invite: &Outgoing,
    env: &Env<'_>,
) -> Option<EmergencyCall> {
    let callee = call.crossing.leg(leg)?;
    let is_emergency = match &callee.paid {
        Some(paid) => paid.is_emergency,
        None => callee.is_routed && call.is_emergency(),
    };
    if !is_emergency || invite.to == HAIRPIN.into() {
        return None;
    }
    // A process that keeps no objects lacks the application, and has no place for the report.
    env.setting.deployed(call_back::NAME)?;
    let rules = env.setting.rules.as_ref()?;
    let caller = call.crossing.legs.iter().find(|leg| leg.side == Side::Uas)?;
    let identity = caller.identity()?;
    if !is_of_office(identity) {
        return None;
    }
    let mut report = EmergencyCall {
        id: call.key.to_string(),
        tenant: rules.tenant.clone(),
        at_ms: env.setting.wall_ms(env.now),
        shown: caller_ids(&invite.request, rules),
        user: identity.user.clone(),
        needs_no_binding: identity.is_proven,
        ..EmergencyCall::default()
    };
    let from = NameAddr::parse(&caller.remote).ok()?.uri;
    if identity.is_checked {
        let own = rules.caller_id_in(&from);
        report.pbx_number = [&own].into_iter().chain(&report.shown).find(is_public).cloned();
        report.pbx_trunk = identity.peer.clone().filter(|peer| rules.is_pbx(peer));
    }
    if identity.user.is_some() {
        report.phone = way_to(call, caller);
    } else if !identity.is_checked {
        // Anybody can write a From, so only the phones that its user has registered will ring.
        report.user = rules.name_of(&from).map(|name| name.uri().to_string());
    }
    Some(report)
}

/// An outside caller whom a menu or a forward sends to an emergency number has no phone here.
fn is_of_office(caller: &Identity) -> bool {
    let has_dialled = caller.is_emergency && caller.dialled_by.is_none();
    has_dialled || caller.user.is_some() || caller.is_checked
}

fn is_public(caller_id: &&String) -> bool {
    caller_id.starts_with('+') && caller_id.len() <= CALLER_ID_BYTES_MAX
}

fn caller_ids(invite: &Request, rules: &admission::Config) -> Vec<String> {
    let mut all = Vec::new();
    for name in OF_CALLER {
        let addresses = invite.headers.addresses(HeaderName::parse(name.as_bytes()));
        for address in addresses.unwrap_or_default() {
            let shown = rules.caller_id_in(&address.uri);
            let fits = (1..=CALLER_ID_BYTES_MAX).contains(&shown.len());
            if fits && !privacy::is_anonymous(&address.uri) && !all.contains(&shown) {
                all.push(shown);
            }
        }
    }
    all
}

/// The way back to a caller. It leads to where the INVITE came from, because a Contact could name
/// a costly number at a carrier.
fn way_to(call: &Call, caller: &Leg) -> Option<Target> {
    let invite = call.local.server_txs.iter().find(|it| it.leg == Some(caller.id))?;
    let peer = invite.peer().filter(|peer| !peer.is_hairpin())?;
    let dialog = caller.dialogs.first()?;
    let route_bytes: usize = dialog.routes.iter().map(|route| route.len()).sum();
    if dialog.target.len() + route_bytes > WAY_BYTES_MAX {
        return None;
    }
    let contact = Uri::parse(&dialog.target).ok()?;
    let mut target = Target::new(contact.to_string()).via(&peer.addr.to_string());
    for route in &dialog.routes {
        target.path.push(NameAddr::parse(route).ok()?.uri.to_string());
    }
    target.behind_nat = target.path.is_empty();
    target.edge = match peer.connection() {
        Some(_) => Some(PeerFlow::to(peer).to_string()),
        None => peer.flow.map(|flow| flow.edge.to_string()),
    };
    Some(target)
}
