//! Turns that read a record while they hold the lock of their own call. There are four reasons.
//!
//! A watcher is to be told the state of its resource: see `news`.
//!
//! A request names a dialog of another call (`Replaces`, `Join`, `Target-Dialog`), whose record
//! tells for which phone the request is meant (`call::Call::aim`). A dormant copy is good enough:
//! the phone knows its own dialogs better, and refuses a request for a dialog that it does not
//! have.
//!
//! A call in set-up is due at a site that phones may not have heard lately. If the caller's
//! retransmission has begun its *twin* at another site, it is dropped, or the callee would ring
//! twice.
//!
//! Or an event of a program, or a REGISTER at one of three sites, is about to begin a record, which
//! another site may have or be beginning. The turn *claims* the key: it holds the empty lock here
//! while it asks the other sites, and a site where the key is locked answers "ask later". So of two
//! sites that claim a key at once, at least one sees the other. The site with the lowest number
//! keeps its lock; any other lets go, and seeks the record.
//!
//! Deliberately absent: any stored state about the question. If this engine dies, the phone or the
//! program repeats its request.

use call::Heard;
use sip_message::Message;
use tier_protocol::{Command, Record};
use vocab::{CallKey, Instant, PartitionId};

use crate::arrival::{Arrival, Content};
use crate::engine::Engine;
use crate::homing::is_stub;
use crate::reader::{Answer, Asking, Found, Reader, Scope};
use crate::step::{self, Aim, Start};
use crate::turn::{Believed, State, Turn};
use crate::work::Work;

/// A record that a turn waits for.
#[derive(Debug)]
pub(crate) struct Reading {
    pub(crate) reader: Reader,
    purpose: Purpose,
    /// What the turn's own lock brought, to be worked when the answer is there.
    pub(crate) believed: Believed,
    /// When that was put aside.
    since: Instant,
}

/// Why a turn reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// A request names a dialog of this call.
    Aim(CallKey),
    /// The turn's own record is to begin, unless another site has it.
    Claim,
    /// The turn's own call is in set-up, and another site may have begun it too.
    Twin {
        /// A twin's record lingers for 64 T1. Before then, a tombstone is of an earlier call.
        may_be_gone: bool,
    },
    /// The call watches this resource.
    News(CallKey, Scope),
}

impl Purpose {
    /// What the turn has yet to read before its call is stepped.
    pub(crate) fn of(now: Instant, turn: &Turn, work: &Work<'_>, engine: &Engine) -> Option<Self> {
        let Engine { sites, config, .. } = engine;
        if let Some((of, scope)) = turn.inquiry.as_ref().and_then(|inquiry| inquiry.open()) {
            return Some(Self::News(of, scope));
        }
        if sites.may_have_twins(now)
            && turn.seek.has_twin.is_none()
            && (work.due || turn.arrivals.iter().all(Arrival::is_reply))
            && let Some(age) = step::age_of_false_start(work.key, work.start, now)
        {
            return Some(Self::Twin { may_be_gone: age >= config.setting.timers.patience() });
        }
        // Of two sites, each has a copy of the other's registrations, and need not ask.
        let is_claimed = |it: &Arrival| it.is_named() && (it.told().is_some() || sites.has_third());
        let claims = matches!(work.start, Start::Begin { .. })
            && turn.arrivals.first().is_some_and(is_claimed)
            && turn.seek.claimed != Some(work.grant.token)
            && sites.has_gate();
        match claims {
            true => Some(Self::Claim),
            false => turn.arrivals.iter().find_map(|arrival| arrival.names).map(Self::Aim),
        }
    }
}

/// The resource that the call of `key` watches has been read.
fn hear_news(engine: &mut Engine, now: Instant, key: CallKey, turn: &mut Turn, found: Found) {
    let Some(inquiry) = &mut turn.inquiry else { return };
    let read = found.news(now);
    engine.stats.resources_unread += u64::from(read.is_none());
    if let Some(lost) = engine.newsstand.hear(now, inquiry, read, engine.sites.has_gate()) {
        engine.tier.tell_primary(key, |view| Command::Retract { view, key, editions: vec![lost] });
    }
}

impl Engine {
    /// Puts the turn's work aside until a record is read.
    pub(crate) fn read(&mut self, now: Instant, mut turn: Turn, work: &Work<'_>, purpose: Purpose) {
        self.stats.read += u64::from(matches!(purpose, Purpose::Aim(_)));
        let believed = self.put_aside(now, &mut turn, work);
        let (of, scope) = match purpose {
            Purpose::Aim(of) => (of, Scope::Anywhere),
            Purpose::News(of, scope) => (of, scope),
            Purpose::Claim => (work.key, Scope::Elsewhere),
            Purpose::Twin { .. } => (work.key, Scope::Twin),
        };
        let reader = Reader::start(&mut self.asking(), of, scope);
        let reading = Reading { reader, purpose, believed, since: now };
        turn.until = now + self.config.limits.seek_wait;
        self.await_answer(now, work.key, turn, Box::new(reading));
    }

    fn asking(&mut self) -> Asking<'_> {
        Asking { tier: &mut self.tier, sites: &self.sites, stats: &mut self.stats }
    }

    fn await_answer(&mut self, now: Instant, key: CallKey, mut turn: Turn, reading: Box<Reading>) {
        let pause = match reading.reader.is_paused() {
            true => self.config.limits.seek_every,
            false => self.renew_after(),
        };
        turn.wake_at = turn.until.min(now + pause);
        turn.state = State::Read(reading);
        self.turns.keep(key, turn);
    }

    /// Whether a turn or a lookup reads `of` under this number.
    pub(crate) fn is_read(&self, of: CallKey, number: u64) -> bool {
        self.turns.reader(of, number).is_some() || self.lookups.reads(of, number)
    }

    /// An answer to whoever reads `of` under this number.
    pub(crate) fn on_read(&mut self, now: Instant, of: CallKey, number: u64, answer: Answer) {
        let Some(key) = self.turns.reader(of, number) else {
            let Self { tier, sites, stats, lookups, config, .. } = self;
            let to = &mut Asking { tier, sites, stats };
            return lookups.hear(now, to, config, (of, number), answer);
        };
        let Some(mut turn) = self.turns.take(key) else { return };
        let State::Read(mut reading) = std::mem::replace(&mut turn.state, State::Lock) else {
            return;
        };
        let found = reading.reader.hear(&mut self.asking(), answer);
        let is_taken = matches!(found, Some(Found::Record(_)));
        let yields = reading.reader.is_paused() && !self.sites.is_lowest();
        if reading.purpose == Purpose::Claim && (is_taken || yields) {
            if let Some(token) = reading.believed.token() {
                self.unlock(key, token);
            }
            return self.seek(now, key, turn);
        }
        match found {
            Some(found) => self.found(now, key, turn, *reading, found),
            None => self.await_answer(now, key, turn, reading),
        }
    }

    /// Has the primaries of this partition asked again: the view is another, or they did not take
    /// the question.
    pub(crate) fn read_again(&mut self, partition: PartitionId, at: Instant) {
        for key in self.turns.readers_in(&self.tier.map, partition) {
            let Some(mut turn) = self.turns.take(key) else { continue };
            turn.wake_at = turn.wake_at.min(at);
            self.turns.keep(key, turn);
        }
    }

    /// Time to ask again, or to give up. The turn's own lock is kept meanwhile.
    pub(crate) fn on_reading_wake(&mut self, now: Instant, key: CallKey, mut turn: Turn) {
        let State::Read(mut reading) = std::mem::replace(&mut turn.state, State::Lock) else {
            return;
        };
        if now >= turn.until {
            return self.found(now, key, turn, *reading, Found::Unknown);
        }
        self.renew(key, &reading.believed);
        reading.reader.ask_again(&mut self.asking());
        self.await_answer(now, key, turn, reading);
    }

    /// Goes on with what was put aside.
    fn found(
        &mut self,
        now: Instant,
        key: CallKey,
        mut turn: Turn,
        reading: Reading,
        found: Found,
    ) {
        let Reading { reader: _, purpose, mut believed, since } = reading;
        match (purpose, found) {
            (Purpose::Aim(of), found) => self.aim(now, &mut turn, of, found),
            (Purpose::News(..), found) => hear_news(self, now, key, &mut turn, found),
            (Purpose::Twin { may_be_gone }, found) => {
                let here = self.config.here;
                let is_twin = |it: &Record| {
                    it.header.origin != here
                        && it.header.home() != here
                        && (may_be_gone || !is_stub(it))
                };
                turn.seek.has_twin = Some(matches!(found, Found::Record(it) if is_twin(&it)));
            }
            (Purpose::Claim, Found::Nothing) => turn.seek.claimed = believed.token(),
            (Purpose::Claim, Found::Record(_) | Found::Unknown) => {
                self.turn_away(&turn.arrivals, &Heard::NotNow);
                turn.arrivals.retain(|arrival| arrival.told().is_none());
                // A user is registered all the same, as behind a cut link.
                turn.seek.claimed = believed.token();
            }
        }
        believed.grow_older(now.since(since));
        self.work_again(now, key, turn, believed);
    }

    /// Writes the request that names a dialog of `of` for the phone that has it.
    fn aim(&mut self, now: Instant, turn: &mut Turn, of: CallKey, found: Found) {
        let Some(at) = turn.arrivals.iter().position(|it| it.names == Some(of)) else { return };
        let arrival = &mut turn.arrivals[at];
        arrival.names = None;
        let Content::Sip(Message::Request(request), _) = &mut arrival.content else { return };
        let secret = &self.config.setting.secret;
        let aim = match found {
            Found::Record(record) => step::aim(of, &record, request, now, &self.config.setting),
            Found::Nothing => Aim::Nobody,
            Found::Unknown => Aim::Unreadable,
        };
        match aim {
            Aim::At(aimed, to) => {
                *request = *aimed;
                arrival.aimed_at = to.map(Box::new);
                arrival.is_aimed = true;
            }
            // The call refuses it, unless it repeats one that was served before.
            Aim::Nobody => {
                self.stats.read_nothing += 1;
                call::forget_names(request, secret);
            }
            // Nothing is answered: over UDP it comes again.
            Aim::Unreadable => {
                self.stats.dropped_unread += 1;
                turn.arrivals.remove(at);
            }
        }
    }
}
