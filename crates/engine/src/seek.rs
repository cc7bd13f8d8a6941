//! What becomes of a message whose call is not at this site: the engine waits for the call, asks
//! the other sites for it, forwards the message, or gives up.
//!
//! RFC 3261 §12.2.2 asks for 481 to a request of a dialog that does not exist. A token of Rehome in
//! the request proves that the dialog did exist. So the engine answers 481 only after every site
//! that can be reached has denied the call.

use call::Heard;
use tier_protocol::{EngineMessage, PullAnswer, Record};
use vocab::{CallKey, Instant, SiteId};

use sip_message::{Method, StatusCode};

use crate::arrival::{Arrival, Content, Kind, Origin};
use crate::engine::{Engine, Takes};
use crate::forward;
use crate::held::Grant;
use crate::homing::is_stub;
use crate::input_output::Output;
use crate::step;
use crate::turn::{Believed, State, Turn};

/// Asks of one turn for a call that is elsewhere, pauses included. A bound against sites that
/// send a turn in circles; time bounds the usual case.
const TRIES_MAX: u32 = 256;

/// A call that may be answered is asked for again after so many pauses: the queue may take seconds.
const EARLY_PAUSES: u32 = 5;

impl Engine {
    /// No record of the call here.
    pub(crate) fn on_not_here(&mut self, now: Instant, key: CallKey, number: u64) {
        let Some(turn) = self.turns.take_asking(key, number) else { return };
        self.work_not_here(now, key, turn);
    }

    pub(crate) fn work_not_here(&mut self, now: Instant, key: CallKey, mut turn: Turn) {
        if !self.may_believe(key, &turn) {
            return self.confirm(now, key, turn, Believed::NotHere);
        }
        let mut kept = Vec::new();
        for arrival in std::mem::take(&mut turn.arrivals) {
            if arrival.is_sought() || self.may_begin(&arrival) {
                kept.push(arrival);
            } else {
                self.reject(now, arrival);
            }
        }
        turn.arrivals = kept;
        if turn.arrivals.iter().any(Arrival::is_sought) {
            self.seek(now, key, turn);
        } else {
            self.go_on(now, key, turn.arrivals);
        }
    }

    /// Whether a call may begin with this message, here and at this moment.
    pub(crate) fn may_begin(&self, arrival: &Arrival) -> bool {
        let is_taken = match self.takes {
            Takes::All => true,
            // Only admission removes the identity that a stranger has made up.
            Takes::Emergencies => self.entrance.is_some() && arrival.is_emergency(),
            Takes::Nothing => false,
        };
        arrival.begins() && arrival.bounces_to().is_none() && self.sites.is_serving() && is_taken
    }

    /// The other sites' best answer.
    pub(crate) fn on_pulled(
        &mut self,
        now: Instant,
        key: CallKey,
        number: u64,
        answer: PullAnswer,
    ) {
        let Some(mut turn) = self.turns.take_asking(key, number) else { return };
        turn.seek.answer = Some(Box::new(answer));
        self.seek(now, key, turn);
    }

    /// Goes on with a call that is not here, by what the other sites, if asked, said of it.
    pub(crate) fn seek(&mut self, now: Instant, key: CallKey, mut turn: Turn) {
        let since = *turn.seek.since.get_or_insert(now);
        turn.let_named_seek(true);
        turn.seek.tries += 1;
        if turn.seek.tries > TRIES_MAX {
            return self.give_up(now, key, turn);
        }
        let may_wait = now < since + self.config.limits.seek_wait;
        match turn.seek.answer.take().map(|answer| *answer) {
            None if may_wait && self.sites.inbox_waits() => self.pause(now, key, turn),
            None if turn.seek.is_denied => self.no_such(now, key, turn),
            // Even when no site answers: the gate also knows of sites that have just gone silent.
            None if self.sites.has_gate() => self.pull(now, key, turn),
            Some(PullAnswer::NoSuch) if turn.seek.is_given && may_wait => {
                self.pause(now, key, turn);
            }
            Some(PullAnswer::NoSuch) if turn.seek.is_given => self.give_up(now, key, turn),
            None => self.no_such(now, key, turn),
            Some(PullAnswer::NoSuch) => {
                turn.seek.is_denied = true;
                self.ask(now, key, turn);
            }
            // Nobody answers a pull with a copy.
            Some(PullAnswer::AskLater | PullAnswer::Copy(_)) if may_wait => {
                self.pause(now, key, turn);
            }
            Some(PullAnswer::AskLater | PullAnswer::Copy(_)) => self.give_up(now, key, turn),
            Some(PullAnswer::Lives(epoch)) if epoch.site == self.config.here => {
                self.no_such(now, key, turn);
            }
            Some(PullAnswer::Lives(epoch))
                if self.sites.is_fenced(epoch.site)
                    && turn.arrivals.iter().all(Arrival::renews) =>
            {
                turn.seek.is_denied = true;
                self.ask(now, key, turn);
            }
            Some(PullAnswer::Lives(epoch)) => {
                let (sought, others) = split(turn.arrivals, Arrival::is_sought);
                for arrival in sought {
                    // The third site that has named a silent home can wake its copy.
                    let is_fresh = arrival.is_of_dialog() && !arrival.was_forwarded();
                    let third = self.sites.only_one_alive().filter(|_| is_fresh);
                    self.forward(key, &arrival, third.unwrap_or(epoch.site));
                }
                self.go_on(now, key, others);
            }
            Some(PullAnswer::Yours(record)) => {
                self.stats.pulled += 1;
                turn.seek.pulled = Some(Box::new((record, now)));
                self.ask(now, key, turn);
            }
        }
    }

    fn pause(&mut self, now: Instant, key: CallKey, mut turn: Turn) {
        turn.state = State::Pause;
        turn.until = now + self.config.limits.seek_every;
        turn.wake_at = turn.until;
        self.turns.keep(key, turn);
    }

    /// Whether batches on the queue may hold what a waking of this copy would lose: a state that
    /// was acknowledged to a peer, or the answer of a call that rings. Not for ever: a queue that
    /// does not drain keeps nobody from what is here.
    pub(crate) fn may_be_outdated(
        &mut self,
        now: Instant,
        key: CallKey,
        turn: &mut Turn,
        record: &Record,
    ) -> bool {
        let is_exact = self.config.setting.protection != call::Protection::default()
            || record.header.is_whole();
        if !self.sites.waits_from(record.header.home())
            || !is_exact && !step::rings(key, record, now)
        {
            return false;
        }
        let first = turn.seek.early_since.is_none();
        let since = *turn.seek.early_since.get_or_insert(now);
        let may_wait = now < since + self.config.limits.early_wait;
        self.stats.early_put_off += u64::from(first);
        self.stats.early_in_doubt += u64::from(!may_wait);
        may_wait
    }

    /// Asks for the call again in a moment.
    pub(crate) fn await_batches(&mut self, now: Instant, key: CallKey, mut turn: Turn) {
        turn.state = State::Pause;
        turn.until = now + self.config.limits.seek_every * EARLY_PAUSES;
        turn.wake_at = turn.until;
        self.turns.keep(key, turn);
    }

    fn pull(&mut self, now: Instant, key: CallKey, mut turn: Turn) {
        self.stats.pulls += 1;
        turn.number = self.tier.next_number();
        turn.state = State::Pull;
        turn.until = now + self.config.limits.lock_wait;
        turn.wake_at = turn.until;
        self.tier.push(Output::Gate(EngineMessage::Pull { key, turn: turn.number }));
        self.turns.keep(key, turn);
    }

    /// Nobody could tell in time. Nothing is answered: over UDP the message comes again, while an
    /// answer would end a transaction, or a dialog, that may live.
    fn give_up(&mut self, now: Instant, key: CallKey, turn: Turn) {
        let (sought, others) = split(turn.arrivals, Arrival::is_sought);
        self.stats.dropped_homeless += sought.len() as u64;
        self.turn_away(&sought, &Heard::NotNow);
        self.go_on(now, key, others);
    }

    /// No site that answers holds the call.
    fn no_such(&mut self, now: Instant, key: CallKey, mut turn: Turn) {
        turn.let_named_seek(turn.seek.is_known);
        // The registration that another site has forwarded a REGISTER to has expired meanwhile.
        let registers =
            |it: &&mut Arrival| it.is_named() && it.told().is_none() && it.was_forwarded();
        // A returning site would refuse it, although its phone has asked a site that serves.
        if self.sites.is_serving() {
            turn.arrivals.iter_mut().filter(registers).for_each(|it| it.origin = Origin::Outside);
        }
        let (mut sought, others) = split(std::mem::take(&mut turn.arrivals), Arrival::is_sought);
        let unanswered = sought.extract_if(.., |it| self.may_live_behind_cut(it)).count();
        self.stats.dropped_homeless += unanswered as u64;
        let ghost = sought.iter().position(|arrival| arrival.kind == Kind::Answer);
        let ghost = ghost.map(|index| sought.remove(index));
        for arrival in sought {
            self.reject(now, arrival);
        }
        if ghost.is_none() && others.iter().any(Arrival::is_named) {
            // The turn goes on, so that its bounds hold however often its claim fails.
            turn.arrivals = others;
            turn.seek.is_denied = false;
            return self.ask(now, key, turn);
        }
        let Some(ghost) = ghost else {
            return self.go_on(now, key, others);
        };
        // RFC 3261 §13.2.2.4: a 2xx that finds no dialog wanted is acknowledged and ended by BYE,
        // or whoever answered is left talking to nobody.
        turn.arrivals = vec![ghost];
        turn.arrivals.extend(others);
        turn.seek.ghost = true;
        self.ask(now, key, turn);
    }

    /// Whether the site of the message's dialog cannot be asked, but may still run: a balancer of
    /// ours has sent the message on a detour, or a partition is just healing. A 481 or a BYE would
    /// end a call that goes on there.
    fn may_live_behind_cut(&self, arrival: &Arrival) -> bool {
        let site = arrival.balanced_to(&self.config.setting.secret);
        let is_unlinked = |site| site != self.config.here && !self.sites.is_alive(site);
        site.is_some_and(|site| {
            self.sites.doubts_death_of(site) || self.leases.is_peer_running && is_unlinked(site)
        })
    }

    /// Ends a message that belongs to no call that is known.
    pub(crate) fn reject(&mut self, now: Instant, arrival: Arrival) {
        if arrival.cancels_unnamed() {
            return self.admit_second(now, arrival);
        }
        if let Some(site) = arrival.bounces_to() {
            return self.bounce(arrival, site);
        }
        if arrival.begins() || arrival.is_named() && arrival.told().is_none() {
            return self.refuse_closed(&arrival);
        }
        match arrival.kind {
            Kind::Begins if arrival.told().is_some() => self.turn_away([&arrival], &Heard::NotNow),
            Kind::Request if arrival.told().is_some() => self.turn_away([&arrival], &Heard::Nobody),
            Kind::Response if arrival.is_reply() => self.stats.dropped_replies += 1,
            Kind::Begins | Kind::Request => {
                self.stats.no_such_call += 1;
                self.refuse(&arrival, StatusCode::CALL_DOES_NOT_EXIST);
            }
            Kind::Ack | Kind::Answer | Kind::Response => {
                self.stats.strays += 1;
                self.tier.out.extend(crate::receipt::all(&[arrival]));
            }
        }
    }

    /// The call lives at a site that answers. What was forwarded here already is sent on only
    /// after all sites have been asked, and never back.
    pub(crate) fn send_away(
        &mut self,
        now: Instant,
        key: CallKey,
        mut turn: Turn,
        site: SiteId,
        record: &Record,
    ) {
        let arrivals = std::mem::take(&mut turn.arrivals);
        let (forwarded, own) = split(arrivals, Arrival::was_forwarded);
        for arrival in own {
            self.forward(key, &arrival, site);
        }
        if !forwarded.is_empty() {
            turn.arrivals = forwarded;
            turn.seek.is_known = true;
            turn.seek.is_given = !is_stub(record);
            self.seek(now, key, turn);
        }
    }

    /// The call lived at a site that does not answer, and only that is known here.
    pub(crate) fn seek_beyond_stub(
        &mut self,
        now: Instant,
        key: CallKey,
        mut turn: Turn,
        grant: Grant,
    ) {
        if turn.seek.is_denied && turn.arrivals.iter().all(Arrival::renews) {
            turn.let_named_seek(false);
            turn.seek.claimed = Some(grant.token);
            return self.work_nothing(now, key, turn, grant);
        }
        self.unlock(key, grant.token);
        turn.seek.is_known = true;
        turn.let_named_seek(true);
        let (sought, others) = split(std::mem::take(&mut turn.arrivals), Arrival::is_sought);
        for arrival in others {
            self.reject(now, arrival);
        }
        if !sought.is_empty() {
            turn.arrivals = sought;
            self.seek(now, key, turn);
        }
    }

    fn forward(&mut self, key: CallKey, arrival: &Arrival, site: SiteId) {
        if arrival.origin == Origin::Forwarded(site) || !self.sites.is_alive(site) {
            self.stats.dropped_homeless += 1;
            return self.turn_away([arrival], &Heard::NotNow);
        }
        let (message, source) = match &arrival.content {
            Content::Sip(message, source) => (message, *source),
            Content::Replied(_) | Content::Found => return,
            Content::Told(told) if self.tellers.is_outdated(told) => {
                return self.turn_away([arrival], &Heard::NotNow);
            }
            Content::Told(told) => {
                self.stats.forwarded_out += 1;
                return self.tier.out.extend(self.tellers.forward(told, self.config.engine, site));
            }
        };
        let edge = self.config.redirects.get(&site);
        let redirected = edge
            .and_then(|edge| forward::redirect(message, source, edge, &self.config.setting.secret));
        if let Some((to, bytes)) = redirected {
            self.stats.redirected += 1;
            return self.send(to, bytes);
        }
        match forward::outgoing(
            message,
            source,
            &arrival.raw,
            key,
            &self.config.setting,
            self.entrance.is_some(),
        ) {
            Ok(mut message) => {
                message.delay_ms = self.now.since(arrival.came_at).as_millis() as u64;
                if arrival.request().is_some_and(|it| it.method == Method::Bye) {
                    self.delayed.note_forwarded(self.now, arrival, &mut self.stats);
                }
                self.stats.forwarded_out += 1;
                self.tier.push(Output::Gate(EngineMessage::ForwardTo { site, message }));
            }
            Err(status) => self.refuse(arrival, status),
        }
    }
}

/// Those that pass, and the others, each in their order.
fn split(arrivals: Vec<Arrival>, pass: fn(&Arrival) -> bool) -> (Vec<Arrival>, Vec<Arrival>) {
    arrivals.into_iter().partition(pass)
}
