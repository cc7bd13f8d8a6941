//! Sound that goes through a relay (decision 27).
//!
//! It is a layer around the SIP work of a step, which knows nothing of relays. `described` notes
//! what phones say, `holding` has the relay rewrite what they are sent, `sessions` moves phones
//! that are at the wrong place, and `verbs` does what applications have asked for.

mod described;
mod holding;
mod keys;
pub mod order;
mod ordering;
mod profiles;
mod refusals;
mod sessions;
pub(crate) mod state;
mod verbs;

use std::time::Duration;

use servlet::{EndReason, Side};

use crate::chain::{self, CallId};
use crate::crossing::LegState;
pub use crate::setting::sound::{MediaSetting, RouteSound};
use crate::step::Stepper;
use crate::{Call, Effect, Input, Notice, NoticeKind};
pub(crate) use keys::{KEYS, note_info};
pub(crate) use profiles::guess_again;
use state::{Kind, Sound};

/// How often applications may hear of verbs in one step.
const ROUNDS_MAX: usize = 64;

/// The service that carries out an [`order::Order`]. No application can ask it.
pub const SERVICE: &str = "rehome.media";

/// The work on the sound of a call, at the end of a step.
struct Media<'s, 'a> {
    step: &'s mut Stepper<'a>,
    /// Taken out of the call meanwhile.
    sound: Box<Sound>,
    /// The effects that may leave.
    out: Vec<Effect>,
    /// The leg on which the step's message was accepted.
    heard_on: Option<u16>,
}

/// Runs the SIP work of a step, and then lets its messages pass the relay.
pub(crate) fn around(step: &mut Stepper<'_>, input: Input<'_>, sip: impl FnOnce(&mut Stepper<'_>)) {
    if step.setting.media.is_none() && step.call.crossing.sound.is_none() {
        return sip(step);
    }
    step.has_media = true;
    let (awaited, next_serving) =
        (described::awaited_on(step.known(), input), step.call.local.next_serving);
    sip(step);
    // A challenge that is answered refuses no offer.
    let is_challenged = std::mem::take(&mut step.answers_challenge);
    let awaited = awaited.filter(|_| !is_challenged);
    chain::run(step);
    let Call { crossing, local, .. } = &mut *step.call;
    if crossing.legs.is_empty() && crossing.sound.is_none() {
        return;
    }
    let is_accepted = local.next_serving != next_serving && !step.has_glared;
    let served = local.servings.last().filter(|_| is_accepted);
    let heard_on = awaited.or(served.and_then(|serving| serving.leg));
    let sound = crossing.sound.take().unwrap_or_default();
    let mut media = Media { step, sound, out: Vec::new(), heard_on };
    media.take(input);
    media.settle();
    let Media { step, sound, out, .. } = media;
    let is_over = step.call.crossing.legs.is_empty() && !sound.is_relayed();
    step.call.crossing.sound = (!is_over).then_some(sound);
    step.effects = out.into();
}

/// The label of the calls that no relay has taken. A nudge makes them ask again at once.
#[must_use]
pub fn label_of_unrelayed() -> vocab::Label {
    vocab::Label::new(vocab::LabelKind::Relay, "")
}

impl Media<'_, '_> {
    fn take(&mut self, input: Input<'_>) {
        if let Some(leg) = self.heard_on {
            self.note_message(leg, input);
        } else if let Input::Replied(replied) = input {
            self.on_replied(replied);
        } else if input == Input::Activate {
            self.on_taken_over();
        } else if input == Input::Nudged {
            if self.sound.sessions.is_empty() {
                self.sound.without_until = None;
            }
            self.check_sessions();
        }
        self.give_up_late_orders();
        let now = self.step.now;
        self.sound.without_until.take_if(|until| *until <= now);
        for phone in &mut self.sound.phones {
            phone.again_at.take_if(|at| *at <= now);
        }
    }

    /// Nobody asked the relay or listened for keys while the call slept: that time does not count.
    fn on_taken_over(&mut self) {
        for order in &mut self.sound.orders {
            (order.since, order.again_at) = (None, None);
        }
        for doing in self.sound.doings.iter_mut().filter(|doing| doing.kind == Kind::Collect) {
            doing.until = None;
        }
        self.check_sessions();
    }

    /// Goes on until the applications have heard all, and each message has left or is held.
    fn settle(&mut self) {
        for round in 0.. {
            self.hold_messages();
            self.release_messages();
            if self.sound.held.is_empty() {
                self.forget_unused();
            }
            self.work_verbs();
            if self.sound.held.is_empty() && self.step.news.is_empty() {
                self.move_a_phone();
            }
            if self.step.news.is_empty() && self.step.effects.is_empty() {
                break;
            }
            if round >= ROUNDS_MAX {
                self.end_endless_call();
            }
            self.step.call.crossing.sound = Some(std::mem::take(&mut self.sound));
            chain::run(self.step);
            self.sound = self.step.call.crossing.sound.take().unwrap_or_default();
        }
        self.send_orders();
    }

    /// An application answers each verb that fails with another one.
    fn end_endless_call(&mut self) {
        self.step.news.clear();
        let legs = self.step.call.crossing.legs.iter();
        let legs = legs.filter(|leg| leg.state != LegState::Opening || leg.side == Side::Uas);
        let legs: Vec<u16> = legs.map(|leg| leg.id).collect();
        for leg in legs {
            self.step.end_leg(leg, EndReason::Ended, None);
            let text = format!("a leg is ended: over {ROUNDS_MAX} verbs failed or ended at once");
            self.notice(NoticeKind::Refused, text);
        }
    }

    fn call_id(&self) -> String {
        let call = &*self.step.call;
        let origin = call.crossing.legs.iter().find_map(|leg| leg.bill.as_ref()?.origin);
        origin.map_or_else(|| call.key.to_string(), |it| CallId(call.key, it).to_string())
    }

    fn notice(&mut self, kind: NoticeKind, text: String) {
        self.out.push(Notice::effect(SERVICE, self.call_id(), kind, text));
    }
}

fn ms(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
