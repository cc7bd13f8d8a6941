//! The media stage of a step: runs [`Media`], and does the SIP work that it returns (decision 27).

use servlet::{EndReason, Side};
use sip_message::{Method, StatusCode};

use crate::container::chain;
use crate::dialog::leg::LegState;
use crate::incoming::response;
use crate::io::events::Event;
use crate::io::input_output::{Effect, Input};
use crate::io::outside::NoticeKind;
use crate::media::missing_rtp::Probe;
use crate::media::{Media, incoming_sdp};
use crate::message::answer::Answer;
use crate::roles::b2bua::responses::fail_unsent;
use crate::state::call::Call;
use crate::state::client_transaction::Purpose;
use crate::state::media::MediaState;
use crate::stepper::Stepper;

/// How often applications may hear of verbs in one step.
const ROUNDS_MAX: usize = 64;

/// What the media stage keeps while SIP work and [`Media`] take turns.
struct Stage<'s, 'a> {
    step: &'s mut Stepper<'a>,
    sound: Box<MediaState>,
    out: Vec<Effect>,
    heard_on: Option<u16>,
}

/// Runs the SIP work of a step, and then lets its messages pass the relay.
pub(crate) fn around(step: &mut Stepper<'_>, input: Input<'_>, sip: impl FnOnce(&mut Stepper<'_>)) {
    if step.env.setting.media.is_none() && step.call.crossing.sound.is_none() {
        return sip(step);
    }
    step.has_media = true;
    let (awaited, next_server_tx) =
        (incoming_sdp::awaited_on(step.known(), input), step.call.local.next_server_tx);
    sip(step);
    // If the request is sent again, its refusal was not about the offer.
    let is_resent = std::mem::take(&mut step.resends_request);
    let awaited = awaited.filter(|_| !is_resent);
    chain::run(step);
    let Call { crossing, local, .. } = &mut *step.call;
    if crossing.legs.is_empty() && crossing.sound.is_none() {
        return;
    }
    let is_accepted = local.next_server_tx != next_server_tx && !step.has_glared;
    let served = local.server_txs.last().filter(|_| is_accepted);
    let heard_on = awaited.or(served.and_then(|server_tx| server_tx.leg));
    let sound = crossing.sound.take().unwrap_or_default();
    let mut stage = Stage { step, sound, out: Vec::new(), heard_on };
    if let Some(bad) = stage.media().take(input) {
        let refusal = Answer::new(StatusCode::NOT_ACCEPTABLE_HERE);
        let has_failed = response::fail_here(stage.step, bad.client_tx, refusal).is_some();
        stage.media().on_bad_offer(&bad, has_failed);
    }
    let is_in_doubt = stage.step.may_be_replaced;
    let mut quiet = Vec::new();
    if let Input::Replied(replied) = input
        && !is_in_doubt
    {
        quiet = stage.media().on_counted(replied);
        if let Some(leg) = stage.media().vanished_phone() {
            stage.step.ended_at = stage.sound.last_rtp_of(leg);
            stage.step.end_pair(leg, EndReason::Lost);
        }
    }
    stage.media().expire();
    stage.settle();
    quiet.extend(stage.media().watch_rtp(is_in_doubt));
    for leg in quiet {
        match stage.media().probe_for(leg) {
            Some(Probe::Refresh) => stage.step.refresh(leg),
            Some(Probe::Options { fork }) => {
                stage.step.ask_within(leg, fork, &Method::Options, Purpose::Refresh, |_, _| {});
            }
            None => {}
        }
        stage.settle();
    }
    for quality in stage.media().tend_meters() {
        stage.step.call.crossing.journal.fresh.push(Event::Quality(Box::new(quality)));
    }
    let Stage { step, sound, out, .. } = stage;
    let is_over = step.call.crossing.legs.is_empty() && !sound.is_relayed();
    step.call.crossing.sound = (!is_over).then_some(sound);
    step.effects = out.into();
}

impl Stage<'_, '_> {
    fn media(&mut self) -> Media<'_> {
        let Stepper { call: Call { crossing, local, .. }, env, news, .. } = self.step;
        Media {
            sound: &mut self.sound,
            crossing,
            local,
            env,
            news,
            out: &mut self.out,
            heard_on: self.heard_on,
        }
    }

    /// Goes on until the applications have heard all, and each message has left or is held.
    fn settle(&mut self) {
        for round in 0.. {
            let prompts = self.sound.prompts();
            let effects = std::mem::take(&mut self.step.effects);
            self.media().hold_messages(effects);
            while let Some(invite) = self.media().release_messages() {
                fail_unsent(self.step, invite);
            }
            if self.sound.held.is_empty() {
                self.media().forget_unused();
            }
            self.media().work_verbs();
            self.media().press_keys();
            // Links, `next` and `end` may have waited for a prompt, also for one without an event.
            let has_played = self.sound.prompts() < prompts;
            if self.sound.held.is_empty()
                && !has_played
                && self.step.news.is_empty()
                && let Some(leg) = self.media().phone_to_move()
            {
                let moved = self.step.call.crossing.leg_mut(leg).expect("it is a leg of the call");
                moved.has_news = true;
                self.step.refresh(leg);
            }
            if self.step.news.is_empty() && self.step.effects.is_empty() && !has_played {
                break;
            }
            if round >= ROUNDS_MAX {
                self.end_endless_call();
            }
            self.step.call.crossing.sound = Some(std::mem::take(&mut self.sound));
            chain::run(self.step);
            self.sound = self.step.call.crossing.sound.take().unwrap_or_default();
        }
        self.media().send_orders();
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
            self.media().notice(NoticeKind::Refused, text);
        }
    }
}
