//! Carries out a REFER in the place of a party that cannot (RFC 5589, decision 50).

use interface::CALLER;
use interface::identity::Identity;
use interface::protocol::Happened;
use sip_message::{HeaderName, Method, NameAddr, Request, StatusCode};

use super::Chain;
use super::parties::Parties;
use super::splice::Cut;
use crate::dialog::leg;
use crate::message::answer::Answer;
use crate::message::fields::MAX_FORWARDS;
use crate::setting::Setting;
use crate::state::chain::First;

impl Chain<'_, '_> {
    /// Begins a transfer, if this is a REFER that the far party is not to follow.
    pub(super) fn take_refer(&mut self, server_tx: u16, refer: &Request) -> Option<()> {
        if refer.method != Method::Refer {
            return None;
        }
        let served = self.step.call.local.server_tx(server_tx).filter(|it| it.is_pending())?;
        let from = served.leg?;
        let mut members = self.all.behind(from).into_iter();
        let is_recorded =
            members.any(|(at, near)| near != CALLER && self.parties().is_recording_queue(at));
        let stays = self.step.known().transferee(from, refer, is_recorded)?;
        let Some(order) =
            order_of(self.step.call.crossing.leg(from)?, refer, self.step.env.setting)
        else {
            self.step.respond(server_tx, crate::outgoing::policy::refusal());
            return Some(());
        };
        let Some(at) = self.parties().splice(Cut::Stays(stays)) else {
            self.step.respond(server_tx, Answer::new(StatusCode::FORBIDDEN));
            return Some(());
        };
        self.step.respond(server_tx, Answer::new(StatusCode::ACCEPTED));
        // The transferor is about to hang up, so it gets no re-INVITE that puts it on hold.
        let crossing = &mut self.step.call.crossing;
        crossing.leg_mut(from)?.has_sound = false;
        crossing.sound.iter_mut().for_each(|sound| sound.phone(from).agreed = 0);
        self.parties().begin_transfer(at, &order);
        Some(())
    }
}

impl Parties<'_, '_> {
    /// Gives a member of the transfer application its order.
    pub(super) fn begin_transfer(&mut self, at: usize, order: &Request) {
        let first = First { answered: order.print(), forwards: MAX_FORWARDS, ..First::default() };
        self.all.member(at).first = Some(first);
        self.all.queue(at, Happened::Begin { request: order.into() }, &self.env);
    }
}

/// A REFER as the transfer application gets it: with its target as the Request-URI, and with
/// the address that a failed transfer comes back to in Referred-By.
pub(super) fn order_of(leg: &leg::Leg, refer: &Request, setting: &Setting) -> Option<Request> {
    let rules = setting.rules.as_ref()?;
    let identity = Identity::of(&refer.headers)?;
    let transferor = match identity.user.as_ref().or_else(|| leg.identity()?.user.as_ref()) {
        Some(user) => user.parse().ok()?,
        None => NameAddr::parse(&leg.remote).ok()?.uri,
    };
    let target = NameAddr::parse(refer.headers.get(&HeaderName::ReferTo)?).ok()?.uri;
    if !target.is_sip() && !target.scheme().eq_ignore_ascii_case(b"tel") {
        return None;
    }
    let (mut order, target) = (refer.clone(), target.without_headers());
    let domain = rules.domain_of(&transferor).or(rules.domains.first().map(String::as_str))?;
    order.uri = rules.as_meant_in(domain, &target).unwrap_or(target);
    order.headers.set(HeaderName::parse(b"Referred-By"), format!("<{transferor}>"));
    order.headers.remove(&HeaderName::Privacy);
    order.body.clear();
    Some(order)
}
