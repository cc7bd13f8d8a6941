//! One call between a phone and the carrier: what its two people do, and what harm they notice.
//!
//! ```text
//! SettingUp ─► Talking ─► Changing (a re-INVITE) ─► Parting ─► Ending (a BYE) ─► Over
//! ```
//! A call that leaves this way, or waits too long for its next step, is lost.

use std::time::Duration;

use super::leg::{Leg, State};
use super::station::{Kind, Station};

/// SIP gives a request up after 32 s, and a callee rings for two.
const PATIENCE: Duration = Duration::from_secs(36);
/// A short call talks so long before its re-INVITE, which would mend a silence.
const TALKS_FOR: Duration = Duration::from_secs(4);
/// Shorter gaps are not noted.
const GAP_MIN: Duration = Duration::from_millis(500);
/// People give a call up that has been silent for so long.
pub(super) const SILENCE_BORNE: Duration = Duration::from_secs(60);

/// What sort of call is made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Sort {
    pub(super) phone: Kind,
    pub(super) direction: Direction,
    /// It sends no SIP until the soak ends, so only Rehome can mend its sound.
    pub(super) is_long: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Direction {
    Incoming,
    Outgoing,
    Emergency,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    SettingUp,
    Talking,
    Changing,
    Parting,
    Ending,
    Over,
}

/// What befell a call, and when that began.
#[derive(Clone, Debug)]
pub(super) struct Incident {
    pub(super) number: u32,
    pub(super) sort: Sort,
    pub(super) at: Duration,
    pub(super) harm: Harm,
}

#[derive(Clone, Debug)]
pub(super) enum Harm {
    /// Its set-up, its re-INVITE or its BYE took so long.
    Waited(Phase, Duration),
    /// One end did not hear the other for so long.
    Silent(Duration),
    /// The text says how. The call was still sound at the incident's time, and lost at this one.
    Lost(String, Duration),
}

pub(super) struct Call {
    pub(super) number: u32,
    pub(super) sort: Sort,
    pub(super) phase: Phase,
    pub(super) incidents: Vec<Incident>,
    /// When the phase began.
    since: Duration,
    /// Both ends have heard each other until then.
    heard_until: Duration,
}

impl Call {
    pub(super) fn begin(
        now: Duration,
        number: u32,
        sort: Sort,
        phone: &mut Station,
        carrier: &mut Station,
    ) -> Self {
        match sort.direction {
            Direction::Incoming => carrier.dial(now, number, &sort.phone.number()),
            Direction::Outgoing => phone.dial(now, number, &Kind::Carrier.number()),
            Direction::Emergency => phone.dial(now, number, "112"),
        }
        Self {
            number,
            sort,
            phase: Phase::SettingUp,
            incidents: Vec::new(),
            since: now,
            heard_until: now,
        }
    }

    /// `is_closing` says that long calls are to end, too.
    pub(super) fn follow(&mut self, now: Duration, mut ends: [&mut Station; 2], is_closing: bool) {
        // The phone and the carrier take turns in changing and ending calls.
        if self.number % 2 == 1 {
            ends.reverse();
        }
        match self.next_phase(now, &mut ends, is_closing) {
            Ok(phase) if phase == self.phase => {}
            Ok(phase) => {
                if self.waits_for_sip() {
                    self.note(self.since, Harm::Waited(self.phase, now - self.since));
                }
                self.phase = phase;
                self.since = now;
            }
            Err(why) => {
                let at = if self.phase == Phase::Talking { self.heard_until } else { self.since };
                if self.needs_sound() {
                    self.hear_until(now);
                }
                self.note(at, Harm::Lost(format!("{:?}: {why}", self.phase), now));
                self.phase = Phase::Over;
            }
        }
    }

    fn next_phase(
        &mut self,
        now: Duration,
        [active, passive]: &mut [&mut Station; 2],
        is_closing: bool,
    ) -> Result<Phase, String> {
        self.check(active)?;
        self.check(passive)?;
        let waited = now - self.since;
        if waited > PATIENCE && self.waits_for_sip() {
            return Err(format!("nothing came of it within {PATIENCE:?}"));
        }
        let (Some(own), Some(other)) = (active.leg(self.number), passive.leg(self.number)) else {
            return Ok(self.phase);
        };
        if self.needs_sound() {
            self.listen(now, own, other)?;
        }
        // Nobody hangs up in a silence, so that its whole length is measured.
        let is_heard = now - self.heard_until < GAP_MIN;
        let has_talked = waited >= TALKS_FOR && (is_closing || !self.sort.is_long);
        Ok(match self.phase {
            Phase::SettingUp if own.is_talking() && other.is_talking() => {
                self.heard_until = now;
                let ages = self.sort.is_long && self.sort.direction == Direction::Outgoing;
                own.sound.ages = ages;
                other.sound.ages = ages;
                Phase::Talking
            }
            Phase::Talking if has_talked && is_heard => {
                own.offers_at = Some(now);
                Phase::Changing
            }
            Phase::Changing if own.offers_at.is_none() => Phase::Parting,
            Phase::Parting if waited > 2 * GAP_MIN && is_heard => {
                active.hang_up(now, self.number);
                Phase::Ending
            }
            Phase::Ending if other.is_over() => Phase::Over,
            same => same,
        })
    }

    fn waits_for_sip(&self) -> bool {
        matches!(self.phase, Phase::SettingUp | Phase::Changing | Phase::Ending)
    }

    fn needs_sound(&self) -> bool {
        matches!(self.phase, Phase::Talking | Phase::Changing | Phase::Parting)
    }

    fn check(&self, station: &mut Station) -> Result<(), String> {
        let who = station.kind.user();
        let legs = station.legs.iter().filter(|leg| leg.number == self.number);
        if legs.filter(|leg| leg.is_talking()).count() > 1 {
            return Err(format!("{who} was connected twice"));
        }
        match station.leg(self.number).map(|leg| &leg.state) {
            Some(State::Failed(why)) => Err(format!("{who} {why}")),
            Some(State::GotBye) if self.phase != Phase::Ending => Err(format!("{who} got BYE")),
            Some(_) | None => Ok(()),
        }
    }

    fn listen(&mut self, now: Duration, own: &Leg, other: &Leg) -> Result<(), String> {
        if let Some(both_heard_at) = own.sound.heard_at.min(other.sound.heard_at) {
            self.hear_until(both_heard_at);
        }
        if now - self.heard_until > SILENCE_BORNE {
            return Err("its sound did not come back".into());
        }
        Ok(())
    }

    fn hear_until(&mut self, time: Duration) {
        let gap = time.saturating_sub(self.heard_until);
        if gap >= GAP_MIN {
            self.note(self.heard_until, Harm::Silent(gap));
        }
        self.heard_until += gap;
    }

    fn note(&mut self, at: Duration, harm: Harm) {
        self.incidents.push(Incident { number: self.number, sort: self.sort, at, harm });
    }
}
