//! Media that goes through a relay (decision 27). `step::media` runs it after the SIP work of a
//! step, which knows nothing of relays.
//!
//! `incoming_sdp` notes what phones say, `outgoing_sdp` has the relay rewrite what they are sent,
//! `sessions` moves phones that are at the wrong place, `verbs` does what applications have asked
//! for, and `source` says which of them a phone hears. `hold` and `early_media` add verbs of the
//! call's own. `codecs` and `dtmf` fit two parties to each other. `sound_check` follows each move,
//! `held_behind_nat` finds a phone that it does not hear, and `missing_rtp` watches from then on.
//! `unreached` leaves a relay that a party cannot reach. `metering` and `quality` tell how good
//! the sound was.

pub(crate) mod codecs;
pub(crate) mod dtmf;
mod early_media;
mod held_behind_nat;
mod hold;
pub(crate) mod incoming_sdp;
mod metering;
pub(crate) mod missing_rtp;
pub mod order;
mod ordering;
mod outgoing_sdp;
pub(crate) mod profiles;
mod quality;
mod refusals;
mod sessions;
mod sound_check;
mod source;
mod tapped;
mod unreached;
mod verbs;

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use sip_message::Uri;

use crate::io::input_output::{Effect, Input};
use crate::io::outside::{CallId, Notice, NoticeKind, QuestionId};
use crate::setting::Env;
use crate::state::crossing::Crossing;
use crate::state::local::Local;
use crate::state::media::{Kind, MediaState};
use crate::state::news::News;

pub use crate::query::labels::label_of_unrelayed;
pub use crate::setting::media::{MediaSetting, RouteMedia};

/// The service that carries out an [`order::Order`]. No application can ask it.
pub const SERVICE: &str = "rehome.media";
/// The id of a reply that no order has asked for: a tap has news about a copy of the call.
pub const TAP_NEWS: QuestionId = QuestionId(vocab::CallKey([0; 16]));

/// The work on the sound of a call, at the end of a step.
///
/// It reads the legs, and changes of the transactions only the bytes that they repeat. What needs
/// SIP work is returned to the step.
pub(crate) struct Media<'a> {
    /// Taken out of the call meanwhile.
    pub(crate) sound: &'a mut MediaState,
    pub(crate) crossing: &'a Crossing,
    pub(crate) local: &'a mut Local,
    pub(crate) env: &'a Env<'a>,
    /// What the applications have yet to hear.
    pub(crate) news: &'a mut VecDeque<News>,
    /// The effects that may leave.
    pub(crate) out: &'a mut Vec<Effect>,
    /// The leg on which the step's message was accepted.
    pub(crate) heard_on: Option<u16>,
}

impl Media<'_> {
    /// Takes the input of a step. Returns an offer whose request has to fail.
    pub(crate) fn take(&mut self, input: Input<'_>) -> Option<refusals::BadOffer> {
        if let Some(leg) = self.heard_on {
            self.note_message(leg, input);
        } else if matches!(input, Input::Replied(replied) if replied.id == TAP_NEWS) {
            self.ask_about_copies();
        } else if let Input::Replied(replied) = input {
            return self.on_replied(replied);
        } else if matches!(input, Input::Activate | Input::Resume { .. }) {
            self.on_taken_over();
        } else if input == Input::Nudged {
            if self.sound.sessions.is_empty() {
                self.sound.without_until = None;
            }
            self.check_sessions();
        }
        None
    }

    /// Nobody asked the relay or listened for keys while the call slept: that time does not count.
    fn on_taken_over(&mut self) {
        self.sound.watch = None;
        for order in &mut self.sound.orders {
            (order.since, order.again_at) = (None, None);
        }
        for doing in self.sound.doings.iter_mut().filter(|doing| doing.kind == Kind::Collect) {
            doing.until = None;
        }
        // This site may reach a relay that the former one has tried in vain.
        self.sound.without_until = None;
        for phone in &mut self.sound.phones {
            (phone.again_at, phone.tries) = (None, phone.tries.min(1));
        }
        self.check_sessions();
    }

    /// Whether the emergency service is a party, or a menu, a transfer or an application dials it.
    /// The call behind the hairpin tells of the latter only with its answer.
    fn is_emergency(&self) -> bool {
        let mut ends = self.crossing.chain.members.iter().flat_map(|member| &member.ends);
        self.crossing.has_emergency_party() || ends.any(|end| self.is_emergency_number(&end.uri))
    }

    fn is_emergency_number(&self, dialled: &Bytes) -> bool {
        let Some(rules) = &self.env.setting.rules else { return false };
        let Ok(uri) = Uri::parse(dialled) else { return false };
        let Some(user) = uri.user() else { return false };
        rules.emergency_numbers().any(|number| *user == number.as_bytes())
            && !interface::identity::names_inside(&uri)
    }

    fn call_id(&self) -> String {
        let origin = self.crossing.legs.iter().find_map(|leg| leg.cdr.as_ref()?.origin);
        origin.map_or_else(|| self.env.key.to_string(), |it| CallId(self.env.key, it).to_string())
    }

    pub(crate) fn notice(&mut self, kind: NoticeKind, text: String) {
        self.out.push(Notice::effect(SERVICE, self.call_id(), kind, text));
    }

    /// Gives up the orders that are late, and ends the pauses that are over.
    pub(crate) fn expire(&mut self) {
        self.give_up_late_orders();
        self.order_sound_checks();
        let now = self.env.now;
        self.sound.without_until.take_if(|until| *until <= now);
        for phone in &mut self.sound.phones {
            phone.again_at.take_if(|at| *at <= now);
        }
    }
}

fn ms(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
