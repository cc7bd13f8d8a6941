//! A call in a slot: it hears music, lights the slot's lamp, and rings the user who has parked it
//! when nobody fetches it. It goes on even if its lot is removed meanwhile.

use std::time::Duration;

use interface::{Begin, CALLER, CALLS, Event, LegState, Refused, Reply, Request, Verb, Waypoint};
use office::Kind;
use office::destination::Destination;
use serde::{Deserialize, Serialize};

use super::{ASK_WITHIN, Call, Lot, Message, PATIENCE, Parking, slots};
use crate::lamp::{Lamp, Light};
use crate::ring::Address;
use crate::team;
use crate::waiting::{self, MUSIC, OTHERWISE, now_ms};

const CLAIM: &str = "claim";
const CLAIM_EVERY: Duration = Duration::from_secs(10);
/// The timer and the leg of the recall.
const RECALL: &str = "recall";
const RECALL_RINGS: Duration = Duration::from_secs(30);

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Parked {
    lot: String,
    domain: String,
    /// The slots that would do, until one is granted.
    wanted: Vec<String>,
    slot: Option<String>,
    /// The name of the user who has parked the call.
    parker: Option<String>,
    /// The caller is that user, who will put another party in its own place.
    is_attended: bool,
    since_ms: u64,
    recall_s: u16,
    music: Option<String>,
    otherwise: Option<String>,
    /// A visitor has been told how to take the call, and no other one is.
    is_promised: bool,
    has_left: bool,
    /// How often a sound has failed.
    silences: u8,
    lamp: Lamp,
}

pub(super) fn begin(
    call: &mut Call,
    all: &Parking,
    lot: &Lot,
    request: &Request,
) -> Result<Begin, Refused> {
    let Some(Address { domain, .. }) = Address::of(&request.uri) else { return Ok(Begin::Pass) };
    let referrer = crate::referrer_of(request);
    let parker = Address::of(referrer.as_ref().unwrap_or(&request.caller.uri));
    let mut wanted = lot.slots.clone();
    wanted.retain(|slot| request.callee == lot.number || request.callee == *slot);
    let otherwise = lot.otherwise.as_deref().and_then(Destination::parse);
    let parked = Parked {
        lot: lot.number.clone(),
        wanted,
        parker: parker.map(|user| user.name),
        is_attended: referrer.is_none(),
        since_ms: now_ms(call),
        recall_s: lot.recall_s,
        music: lot.music.clone().or_else(|| all.music.clone()),
        otherwise: otherwise.map(|destination| destination.uri(&domain)),
        domain,
        ..Parked::default()
    };
    parked.claim(call)?;
    call.state().parked = Some(parked);
    Ok(Begin::Hold)
}

impl Parked {
    pub(super) fn on_event(
        &mut self,
        call: &mut Call,
        all: &Parking,
        event: Event,
    ) -> Result<(), Refused> {
        let result = self.work_on(call, all, event);
        if let Some(shown) = all.shown {
            let light = self.slot.as_ref().map(|slot| Light {
                user: interface::user_resource(slot, &self.domain),
                is_answered: true,
            });
            self.lamp.show(call, shown, light, Some(event));
        }
        result
    }

    fn work_on(&mut self, call: &mut Call, all: &Parking, event: Event) -> Result<(), Refused> {
        let waits = !self.has_left && call.leg(CALLER).is_some();
        match event {
            Event::Told(body) => match Message::deserialize(body) {
                Ok(Message::Fetch { call: visitor }) => self.on_fetch(call, &visitor),
                Ok(Message::Granted(Some(slot))) if waits => self.on_granted(call, all, slot),
                Ok(Message::Granted(None)) if waits => self.on_refused(call),
                Ok(_) | Err(_) => Ok(()),
            },
            Event::Ended(CALLER, _) if !self.has_left => {
                self.leave(call, if self.is_promised { "fetched" } else { "abandoned" })
            }
            _ if !waits => Ok(()),
            // The number of the slot was meant for the parker.
            Event::Replaced(CALLER, _) if self.slot.is_some() => {
                self.is_attended = false;
                call.stop(CALLER, Verb::Play)?;
                waiting::play_music(call, self.music.as_ref())
            }
            Event::Timer(CLAIM) | Event::TakenOver => self.claim(call),
            Event::Timer(PATIENCE) => {
                self.is_promised = false;
                self.await_recall(call)
            }
            Event::Timer(RECALL) => self.recall(call),
            Event::Answered(RECALL) => self.leave(call, "recalled"),
            Event::Failed(RECALL, _) => self.on_missed_recall(call),
            Event::SoundFailed(..) => waiting::retry_music(call, &mut self.silences),
            Event::Timer(MUSIC) => waiting::play_music(call, self.music.as_ref()),
            _ => Ok(()),
        }
    }

    fn claim(&self, call: &mut Call) -> Result<(), Refused> {
        let claim = Message::Claim { call: call.id().into(), slots: self.wanted.clone() };
        claim.send(call, &slots::key(&self.lot, &self.domain));
        call.timer(CLAIM, CLAIM_EVERY)
    }

    fn on_granted(&mut self, call: &mut Call, all: &Parking, slot: String) -> Result<(), Refused> {
        if self.slot.is_some() {
            return Ok(());
        }
        waiting::note(call, Waypoint::new("parking", &slot));
        self.wanted = vec![slot.clone()];
        self.slot = Some(slot.clone());
        if call.leg(CALLER) == Some(LegState::Answered) {
            return Ok(());
        }
        if self.is_attended {
            let language = all.language.as_deref().unwrap_or("en");
            for digit in slot.chars() {
                call.play(CALLER, &format!("word:{language}/{digit}"))?;
            }
        }
        waiting::play_music(call, self.music.as_ref())?;
        self.await_recall(call)
    }

    /// Two sites that were apart may have given one slot to two calls. The loser is recalled.
    fn on_refused(&mut self, call: &mut Call) -> Result<(), Refused> {
        if call.leg(CALLER) != Some(LegState::Answered) {
            return call.answer(CALLER, Reply::new(486).reason("Parking Slot Is Taken"));
        }
        if self.slot.take().is_some() { self.recall(call) } else { Ok(()) }
    }

    fn on_fetch(&mut self, call: &mut Call, visitor: &str) -> Result<(), Refused> {
        let is_free = self.slot.is_some() && !self.is_promised;
        let target = if is_free { call.replacing(CALLER) } else { None };
        if target.is_some() {
            self.is_promised = true;
            call.cancel_timer(RECALL)?;
            call.timer(PATIENCE, ASK_WITHIN)?;
            if call.leg(RECALL).is_some() {
                call.drop_leg(RECALL)?;
            }
        }
        Message::Fetched(target.map(Box::new)).send(call, visitor);
        Ok(())
    }

    fn await_recall(&self, call: &mut Call) -> Result<(), Refused> {
        call.timer(RECALL, Duration::from_secs(self.recall_s.into()))
    }

    /// The slot as the sender of a recall, which is not the parker's call to its own phone.
    fn address(&self) -> String {
        let number = self.slot.as_ref().unwrap_or(&self.lot);
        format!("<{}>", Destination::Dialled(number).uri(&self.domain))
    }

    fn recall(&mut self, call: &mut Call) -> Result<(), Refused> {
        if self.is_promised || call.leg(RECALL).is_some() {
            return Ok(());
        }
        let Some(parker) = &self.parker else { return self.on_missed_recall(call) };
        let target = self.target(&Destination::Object(Kind::User, parker).uri(&self.domain));
        if !team::ring(call, RECALL, target, RECALL_RINGS)? {
            return self.on_missed_recall(call);
        }
        call.header(RECALL, "Referred-By", Some(&self.address()))
    }

    /// A call that knows only the parker's address, as a stored call of an attended transfer may,
    /// shows the slot.
    fn target(&self, uri: &str) -> interface::Target {
        let target = crate::in_office(uri);
        if self.is_attended { target.caller_id(&self.address()) } else { target }
    }

    fn on_missed_recall(&mut self, call: &mut Call) -> Result<(), Refused> {
        let Some(uri) = self.otherwise.clone() else {
            self.await_recall(call)?;
            return call.decide(Begin::Hold);
        };
        waiting::hand_over(call, &uri)?;
        call.header(OTHERWISE, "Referred-By", Some(&self.address()))?;
        self.leave(call, "timeout")
    }

    fn leave(&mut self, call: &mut Call, outcome: &str) -> Result<(), Refused> {
        self.has_left = true;
        if let Some(slot) = self.slot.take() {
            waiting::note_end(call, Waypoint::new("parking", &slot), outcome, self.since_ms);
        }
        for timer in [CLAIM, RECALL, PATIENCE, MUSIC] {
            call.cancel_timer(timer)?;
        }
        let release = Message::Release { call: call.id().into() };
        call.tell("left", CALLS, release.addressed_to(&slots::key(&self.lot, &self.domain)))
    }
}
