//! Decides whether a put crosses whole, and whether its effects wait until the backup site has it.
//!
//! A peer that gets a *promise* stops retransmitting, or begins something that only this state can
//! end. So a promise waits. Any other message can be made again from the state before it.
//!
//! A call that crosses while it rings (`early`) uses the same means for its answer alone. Its ACK
//! waits, so the callee retransmits the 2xx until the other site knows that it has answered.

use std::collections::BTreeMap;

use call::{Call, Changed, Effect, Heard, MessageKind, Setting, Whom};
use sip_message::{Message, Method};
use tier_protocol::RecordHeader;
use vocab::CallKey;

use crate::arrival::Arrival;
use crate::questions::is_lookup;

/// Responses that [`Tryings`] keeps. The caller of a further one retransmits its INVITE.
const TRYINGS_MAX: usize = 4_096;

/// How a put crosses.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Plan {
    /// It crosses with its transactions and its outbox.
    pub(crate) is_whole: bool,
    /// It crosses even if its crossing section is unchanged.
    pub(crate) is_news: bool,
    /// Its effects wait for the backup site.
    pub(crate) waits: bool,
    /// Its only promise is a 100, which leaves with the effects of the next put that waits.
    pub(crate) defers_trying: bool,
}

/// What is known of a turn before its step.
pub(crate) struct Outset<'a> {
    setting: &'a Setting,
    arrivals: &'a [Arrival],
    repeats: bool,
    was_whole: bool,
    was_acknowledged: bool,
    had_ended: bool,
    /// The other site may have a copy that rings.
    is_answering_early: bool,
}

impl<'a> Outset<'a> {
    /// `None` where every record crosses by its hints. `repeats`: the turn sends an outbox again.
    pub(crate) fn of(
        (call, header): (&Call, Option<&RecordHeader>),
        repeats: bool,
        arrivals: &'a [Arrival],
        setting: &'a Setting,
    ) -> Option<Self> {
        let call::Protection { is_acknowledged, exceptions } = &setting.protection;
        let is_used = *is_acknowledged || !exceptions.is_empty() || !setting.early.is_empty();
        if !is_used {
            return None;
        }
        let is_under_way = header.is_some_and(|it| it.has_hint_of(RecordHeader::UNDER_WAY));
        Some(Self {
            setting,
            arrivals,
            repeats,
            was_whole: header.is_some_and(RecordHeader::is_whole),
            was_acknowledged: header.is_some() && call.is_acknowledged(setting),
            had_ended: call.has_ended() && !(repeats && is_under_way),
            is_answering_early: !setting.early.is_empty() && (is_under_way || call.rings()),
        })
    }

    /// The plan for the call as the step has left it. `before` is the call that it began with.
    pub(crate) fn plan<'e>(
        &self,
        (before, call): (Option<&Call>, &Call),
        changed: Changed,
        effects: impl Iterator<Item = &'e Effect> + Clone,
    ) -> Plan {
        let has_ended = call.has_ended();
        let is_idle = changed == Changed::Nothing && !self.was_whole;
        if self.had_ended && has_ended || is_idle || call.is_busy() {
            return Plan::default();
        }
        // The backup's copy outlasts all that a resting phone is told without a change of it.
        if changed != Changed::Crossing
            && !self.repeats
            && call.is_resting()
            && self.arrivals.iter().all(|it| it.sip().is_some())
        {
            return Plan::default();
        }
        // The application that chose the level may have left a call that is ending.
        let is_acknowledged = match call.has_parties() || self.had_ended {
            true => call.is_acknowledged(self.setting),
            false => self.was_acknowledged || self.was_whole && !self.is_answering_early,
        };
        if !is_acknowledged {
            let is_whole = self.is_answering_early && call.phase() == call::Phase::Talking;
            let has_ack = || effects.clone().any(is_ack);
            let waits = is_whole && has_ack();
            return Plan { is_whole, is_news: is_whole, waits, defers_trying: false };
        }
        let is_repeated = |effect: &Effect| {
            matches!((effect, before), (Effect::Transmit { bytes, .. }, Some(before))
                if before.retransmits(bytes))
        };
        let only_repeats = self.arrivals.is_empty() && effects.clone().all(is_repeated);
        let mut promises = effects.clone().filter(|it| self.is_promise(it)).peekable();
        // The edge stops repeating a message of a connection when it gets the receipt.
        let is_promised = promises.peek().is_some()
            || call.has_parties() && self.arrivals.iter().any(|it| it.mark.is_some());
        let defers_trying = is_promised
            && effects.clone().any(is_repeatable_question)
            && promises.all(is_trying)
            && self.arrivals.iter().all(|it| it.mark.is_none());
        let is_whole = is_promised || call.needs_transactions();
        Plan {
            is_whole,
            is_news: is_whole && changed != Changed::Nothing && !only_repeats,
            waits: is_promised && !defers_trying,
            defers_trying,
        }
    }

    fn is_promise(&self, effect: &Effect) -> bool {
        let arrivals = self.arrivals;
        let follows = |is: fn(&Arrival) -> bool| !arrivals.is_empty() && arrivals.iter().all(is);
        match effect {
            Effect::Transmit { kind, .. } => match kind {
                MessageKind::Ringing => {
                    !follows(|it| matches!(it.sip(), Some((Message::Response(_), _))))
                }
                MessageKind::Ack => {
                    !follows(|it| it.request().is_some_and(|it| it.method == Method::Ack))
                }
                MessageKind::Recurring => arrivals.iter().any(|it| it.request().is_some()),
                MessageKind::Trying | MessageKind::Response | MessageKind::Request => true,
            },
            Effect::Ask(_) => !is_repeatable_question(effect),
            Effect::Heard { heard, .. } => matches!(heard, Heard::Taken { .. }),
            Effect::Cdr(_) => true,
            Effect::Notice(_) | Effect::Events(_) => false,
        }
    }
}

fn is_ack(effect: &Effect) -> bool {
    matches!(effect, Effect::Transmit { kind: MessageKind::Ack, .. })
}

fn is_trying(effect: &Effect) -> bool {
    matches!(effect, Effect::Transmit { kind: MessageKind::Trying, .. })
}

/// Whether it is a lookup or an order to a relay. Another site can ask those again under a new id.
fn is_repeatable_question(effect: &Effect) -> bool {
    let Effect::Ask(question) = effect else { return false };
    let Whom::Service { service, .. } = &question.whom else { return false };
    [interface::USERS, call::media::SERVICE].contains(&service.as_str()) || is_lookup(question)
}

/// What is sent again of the outbox of a call that has been resumed. A request whose transaction
/// has ended at the waking is left out.
pub(crate) fn is_replayed(effect: &Effect, call: &Call, is_overdue: bool) -> bool {
    let Effect::Transmit { bytes, kind, .. } = effect else { return true };
    !is_overdue && (!kind.awaits_response() || call.retransmits(bytes))
}

/// The 100s of calls that look their callee up. One wait then serves the 100 and the onward INVITE.
#[derive(Debug, Default)]
pub(crate) struct Tryings(BTreeMap<CallKey, Effect>);

impl Tryings {
    /// Takes a deferred 100 out of `effects`, or adds it in front of those that follow it.
    pub(crate) fn follow(&mut self, key: CallKey, plan: Plan, effects: &mut Vec<Effect>) {
        if plan.defers_trying {
            if self.0.len() >= TRYINGS_MAX {
                self.0.pop_first();
            }
            self.0.extend(effects.extract_if(.., |it| is_trying(it)).map(|it| (key, it)));
        } else if (plan.waits || !plan.is_whole)
            && let Some(trying) = self.0.remove(&key)
        {
            effects.insert(0, trying);
        }
    }
}
