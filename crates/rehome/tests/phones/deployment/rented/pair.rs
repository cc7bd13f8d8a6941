//! What a user and somebody in the carrier's network do while a host is lost.

use std::time::{Duration, Instant};

use super::cloud::{Account, Cloud};
use crate::harness::let_pass;
use crate::office::hear_each_other;
use crate::phone::{Call, Event, Outcome, Phone};

/// Longer than the 32 s after which a request is given up.
const PATIENCE: Duration = Duration::from_secs(40);

/// Each act is one column of the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Act {
    /// The two only talk. The figure is the longest silence.
    Silence,
    Hold,
    /// The user ends a call that the user has dialled.
    UserHangsUp,
    CarrierHangsUp,
    /// The phone rings, and is picked up at the moment of the loss.
    PickedUp,
    /// The phone rings, and is picked up later.
    Ringing,
    Incoming,
    Outgoing,
}

pub(super) const ACTS: [Act; 8] = [
    Act::Silence,
    Act::Hold,
    Act::UserHangsUp,
    Act::CarrierHangsUp,
    Act::PickedUp,
    Act::Ringing,
    Act::Incoming,
    Act::Outgoing,
];

pub(super) struct Pair {
    pub(super) act: Act,
    pub(super) outsider: Phone,
    pub(super) user: Phone,
    /// The public number of the user.
    pub(super) number: String,
    account: Account,
    outsiders_call: Call,
    users_call: Call,
}

impl Pair {
    pub(super) fn new(cloud: &Cloud<'_>, account: Account, act: Act) -> Self {
        let nth = act as usize;
        let number = format!("+493012345{nth}");
        let mut outsider = cloud.outsider(&format!("+494055512{nth}"));
        let mut user = cloud.phone(account, &format!("user{nth}"), &number);
        outsider.patience = PATIENCE;
        user.patience = PATIENCE;
        Self { act, outsider, user, number, account, outsiders_call: 0, users_call: 0 }
    }

    /// Does what comes before the loss.
    pub(super) fn prepare(&mut self) -> Outcome {
        match self.act {
            Act::UserHangsUp if self.account != Account::Proxied => {
                self.dial()?;
                self.outsider_answers()
            }
            Act::Silence | Act::Hold | Act::UserHangsUp | Act::CarrierHangsUp => {
                self.ring()?;
                self.answer()?;
                self.user.wait(Event::Talking, self.users_call)?;
                self.talk()
            }
            Act::PickedUp | Act::Ringing => self.ring(),
            Act::Incoming | Act::Outgoing => Ok(()),
        }
    }

    /// Acts so long `after` the loss, and returns how long after the loss that took effect.
    pub(super) fn play(&mut self, lost_at: Instant, after: Duration) -> Outcome<Duration> {
        let offered = self.last_offer();
        self.outsider.ear.forget();
        self.user.ear.forget();
        let_pass(after.saturating_sub(lost_at.elapsed()));
        match self.act {
            Act::Silence => return self.longest_silence(),
            Act::Hold => {
                self.user.tell_now("hold", self.users_call)?;
                self.outsider.wait(Event::Held, self.outsiders_call)?;
                self.user.wait(Event::Holding, self.users_call)?;
            }
            Act::UserHangsUp => self.user_hangs_up()?,
            Act::CarrierHangsUp => self.outsider_hangs_up()?,
            Act::PickedUp => self.answer()?,
            // A relay that took its own offer for the caller's would forget the caller's codecs.
            Act::Ringing if self.last_offer().is_some_and(|again| Some(again) != offered) => {
                return Err("the phone rings again with another offer".into());
            }
            Act::Ringing => self.answer_newest()?,
            Act::Incoming => self.ring()?,
            Act::Outgoing => self.dial()?,
        }
        let took = lost_at.elapsed();
        self.finish().map(|()| took)
    }

    /// Shows that the call has sound, and ends it.
    fn finish(&mut self) -> Outcome {
        match self.act {
            Act::Silence | Act::UserHangsUp | Act::CarrierHangsUp => return Ok(()),
            Act::Hold => {
                self.user.tell("resume", self.users_call)?;
                self.user.wait(Event::Talking, self.users_call)?;
            }
            Act::PickedUp | Act::Ringing => {}
            Act::Incoming => self.answer()?,
            Act::Outgoing => self.outsider_answers()?,
        }
        self.talk()?;
        if self.act == Act::Ringing { self.outsider_hangs_up() } else { self.user_hangs_up() }
    }

    /// The audio stream of the last INVITE that the user has had over UDP.
    fn last_offer(&self) -> Option<String> {
        let invite = self.user.ear.sip(&["INVITE sip:"]).pop()?;
        invite.lines().find(|line| line.starts_with("m=audio")).map(String::from)
    }

    fn ring(&mut self) -> Outcome {
        self.outsiders_call = self.outsider.call(&self.number)?;
        self.users_call = self.user.new_call(Event::Incoming)?;
        self.outsider.wait(Event::Ringing, self.outsiders_call)
    }

    fn dial(&mut self) -> Outcome {
        self.users_call = self.user.call(&self.outsider.user)?;
        self.outsiders_call = self.outsider.new_call(Event::Incoming)?;
        Ok(())
    }

    pub(super) fn answer(&mut self) -> Outcome {
        self.user.tell("answer", self.users_call)?;
        self.outsider.wait(Event::Talking, self.outsiders_call)
    }

    fn outsider_answers(&mut self) -> Outcome {
        self.outsider.tell("answer", self.outsiders_call)?;
        self.outsider.wait(Event::Talking, self.outsiders_call)?;
        self.talk()
    }

    /// Picks up the call that rings, or the one that has come in its place.
    fn answer_newest(&mut self) -> Outcome {
        self.user.patience = Duration::ZERO;
        while let Ok(newer) = self.user.new_call(Event::Incoming) {
            self.users_call = newer;
        }
        self.user.patience = PATIENCE;
        self.answer()
    }

    pub(super) fn talk(&self) -> Outcome {
        hear_each_other(&self.outsider, &self.user).map(drop)
    }

    pub(super) fn user_hangs_up(&mut self) -> Outcome {
        self.user.tell("hang up", self.users_call)?;
        self.outsider.wait(Event::Ended, self.outsiders_call)
    }

    fn outsider_hangs_up(&mut self) -> Outcome {
        self.outsider.tell("hang up", self.outsiders_call)?;
        self.user.wait(Event::Ended, self.users_call)
    }

    pub(super) fn longest_silence(&self) -> Outcome<Duration> {
        // One more packet ends a silence that still lasts.
        let gap = |who: &Phone, whom: &Phone| {
            let packets = who.ear.heard(whom.tone).packets + 1;
            who.ear.wait(whom.tone, packets).map(|heard| heard.longest_gap)
        };
        Ok(gap(&self.user, &self.outsider)?.max(gap(&self.outsider, &self.user)?))
    }

    pub(super) fn transfer_to(&mut self, colleague: &mut Phone) -> Outcome {
        self.user.transfer(self.users_call, &colleague.user)?;
        let taken = colleague.new_call(Event::Incoming)?;
        // A proxy passes the REFER on, so the outsider makes a new call.
        if self.account == Account::Proxied {
            self.outsiders_call = self.outsider.new_call(Event::Calling)?;
        }
        colleague.tell("answer", taken)?;
        hear_each_other(&self.outsider, colleague)?;
        self.outsider.tell("hang up", self.outsiders_call)?;
        colleague.wait(Event::Ended, taken)
    }
}
