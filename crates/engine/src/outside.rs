//! What reaches a call besides SIP: replies to its questions, and events that programs tell. Both
//! wait in a turn like a message, within the same bounds.
//!
//! Like a SIP request, an event makes the engine look for its call at other sites, is forwarded to
//! the call's home, and wakes a dormant call whose home seems dead. A reply does none of that: if
//! its call is not active here, the reply is dropped, because the call asks again where it lives.

use call::{Heard, REPLY_BYTES_MAX, Told};
use tier_protocol::Telling;
use vocab::{EngineId, Instant, SiteId};

use crate::arrival::{Arrival, Origin};
use crate::engine::Engine;
use crate::entrance::NO_CALL;
use crate::news;
use crate::reader::Asking;
use crate::tellers::{self, Teller};
use crate::terminations;

impl Engine {
    /// An event from a program, here or at the engine that forwarded it.
    pub(crate) fn on_told(
        &mut self,
        now: Instant,
        mut told: Told,
        forwarder: Option<(SiteId, EngineId)>,
    ) {
        if told.application == interface::RESOURCES && told.body.is_empty() {
            return self.lookups.ask_for_program(&told);
        }
        if told.application == call::termination::APPLICATION && told.key.is_empty() {
            return terminations::on_order(self, now, &told);
        }
        self.stats.told += 1;
        let secret = &self.config.setting.secret;
        let key = told.record(secret);
        let teller = Teller { key, ticket: told.ticket, forwarder };
        told.ticket = self.tellers.add(teller, self.config.limits.inputs_max);
        let is_too_large = told.body.len() > REPLY_BYTES_MAX;
        let origin = forwarder.map_or(Origin::Outside, |(site, _)| Origin::Forwarded(site));
        let arrival = Arrival::of_told(told, origin, secret);
        match is_too_large {
            true => self.turn_away([&arrival], &Heard::Invalid),
            false => self.admit(now, key, arrival),
        }
    }

    /// An engine of another site forwards an event, or answers one that this engine forwarded.
    pub(crate) fn on_telling(&mut self, now: Instant, from: SiteId, telling: Telling) {
        match telling {
            Telling::Told { engine, ticket, application, key, idempotency_key, body } => {
                self.stats.forwarded_in += 1;
                let told = Told { ticket, application, key, idempotency_key, body };
                self.on_told(now, told, Some((from, engine)));
            }
            Telling::Heard { engine, ticket, hearing, call, is_unprotected }
                if engine == self.config.engine =>
            {
                let heard = tellers::heard(hearing, call, is_unprotected);
                self.tier.out.extend(self.tellers.answer_here(ticket, heard));
            }
            Telling::Announce { editions } => news::pass_on(&mut self.tier, None, &editions, &[]),
            Telling::Heard { .. } | Telling::Send { .. } => self.stats.strays += 1,
        }
    }

    /// Answers the events among arrivals that are given up. Unlike a phone, a program does not
    /// repeat its request while it waits.
    pub(crate) fn turn_away<'a>(
        &mut self,
        arrivals: impl IntoIterator<Item = &'a Arrival>,
        heard: &Heard,
    ) {
        for told in arrivals.into_iter().filter_map(Arrival::told) {
            if let Some(answer) = self.tellers.answer(told.ticket, heard.clone()) {
                self.stats.told_refused += 1;
                self.tier.push(answer);
            }
        }
    }

    /// Lets the services that the engine is itself work, and takes their replies to their calls.
    pub(crate) fn serve_lookups(&mut self, now: Instant) {
        if !self.terminations.is_idle() {
            terminations::go_on(self, now);
        }
        while let Some(told) =
            self.tellers.take_asked(&mut self.tier, self.config.limits.inputs_max)
        {
            self.on_told(now, told, None);
        }
        let Self { tier, sites, stats, lookups, config, .. } = self;
        lookups.go_on(now, &mut Asking { tier, sites, stats }, config);
        while let Some((key, replied)) =
            self.lookups.take_reply().or_else(|| self.tellers.take_reply())
        {
            if let Some(entrance) = self.entrance.as_mut().filter(|_| key == NO_CALL) {
                entrance.hear_registrations(now, &replied);
                continue;
            }
            self.admit(now, key, Arrival::of_reply(replied, &self.config.setting.secret));
        }
    }
}
