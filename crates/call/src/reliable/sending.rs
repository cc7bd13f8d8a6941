//! Reliable responses to an INVITE of a peer (RFC 3262 §3, §5): one at a time in each dialog.
//!
//! A site that takes a call over does not know the last RSeq that was sent. It cannot skip ahead as
//! it does with CSeq, because a caller discards every RSeq but the next one (§4). So the
//! retransmissions of a response try the possible numbers in turn.

use bytes::Bytes;
use servlet::EndReason;
use sip_message::{HeaderName, Headers, Message, Method, Request, Response, StatusCode};

use super::state::{Repeating, Sending, Series};
use super::{is_spoken, name_in, requires, rseq_of, supports};
use crate::call::{from_tag, to_tag};
use crate::compose::Answer;
use crate::local::Serving;
use crate::proxy::PROXY;
use crate::step::{Stepper, kept_message};
use crate::transaction::{Packet, Unacknowledged};
use crate::{Destination, Effect, Notice, NoticeKind, Setting, session_description as sdp};

/// Dialogs of one INVITE whose numbers are kept, and responses to it that wait for a PRACK.
const KEPT_MAX: usize = 16;
/// How many numbers are tried after a take-over.
pub(super) const NUMBERS_TRIED: u32 = 8;

impl Sending {
    /// The state of an INVITE that requires reliable responses. Others get theirs when needed.
    pub(crate) fn required_by(request: &Request, setting: &Setting) -> Option<Self> {
        (request.method == Method::Invite && requires(&request.headers) && is_spoken(setting)).then(
            || {
                let lacks_offer = sdp::find(&request.headers, &request.body).is_none();
                Self { is_required: true, lacks_offer, ..Self::default() }
            },
        )
    }

    /// The series of this tag. A new one may take the place of the oldest.
    pub(super) fn series(&mut self, tag: &Bytes) -> &mut Series {
        let at = self.series.iter().position(|it| it.tag == *tag).unwrap_or_else(|| {
            if self.series.len() >= KEPT_MAX {
                self.series.remove(0);
            }
            self.series.push(Series { tag: tag.clone(), ..Series::default() });
            self.series.len() - 1
        });
        &mut self.series[at]
    }

    pub(super) fn note_behind(&mut self, leg: u16) {
        if !self.behind.contains(&leg) {
            self.behind.push(leg);
        }
    }
}

impl Series {
    /// The first response that waits, under this number.
    fn numbered(&self, rseq: u32) -> Option<Bytes> {
        let mut response = kept_response(self.waiting.first()?)?;
        response.headers.set(HeaderName::RSeq, rseq.to_string());
        Some(response.print())
    }

    fn keep_first(&mut self, count: usize) {
        self.waiting.truncate(count);
        self.repeating.take_if(|_| count == 0);
    }
}

fn kept_response(bytes: &Bytes) -> Option<Response> {
    match kept_message(bytes)? {
        Message::Response(response) => Some(response),
        Message::Request(_) => None,
    }
}

/// Whether a message with these headers is about this INVITE, whose CSeq it names.
pub(super) fn is_about(serving: &Serving, headers: &Headers, cseq: u32) -> bool {
    serving.reliable.is_some()
        && serving.cseq == cseq
        && headers.call_id().is_ok_and(|id| *id == serving.call_id)
        && from_tag(headers).is_some_and(|tag| tag == serving.from_tag)
}

/// Sees each response to an INVITE. `Some`: it has to be reliable, and is not left to its
/// transaction. A callee's reliable response comes here with the callee's RSeq.
pub(crate) fn take(
    step: &mut Stepper<'_>,
    id: u16,
    invite: &Request,
    response: &mut Response,
) -> Option<()> {
    let serving = step.call.local.serving_mut(id).filter(|it| it.is_invite())?;
    if !matches!(response.status.code(), 101..=199) {
        let sending = serving.reliable.as_mut().filter(|_| response.status.is_success())?;
        let (tag, last) = (to_tag(&response.headers)?, sdp::of(&response.headers, &response.body));
        let promised = &sending.series.iter().find(|it| it.tag == tag)?.promised;
        // The caller ignores all descriptions but the first (RFC 3261 §13.2.1).
        if !promised.is_empty() && !last.is_empty() && !sdp::is_same_session(promised, &last) {
            sending.note_behind(serving.leg?);
        }
        return None;
    }
    let is_tied = response.headers.contains(&HeaderName::RSeq);
    let is_required = serving.reliable.as_ref().is_some_and(|it| it.is_required);
    if !(is_required || is_tied && supports(&invite.headers) && is_spoken(step.setting)) {
        response.headers.remove(&HeaderName::RSeq);
        return None;
    }
    let to = Destination::Peer(serving.peer()?);
    let sending = serving.reliable.get_or_insert_default();
    let lacks_offer = sending.lacks_offer;
    let series = sending.series(&to_tag(&response.headers)?);
    // §5: the first reliable response would have to carry an offer, which this callee makes only
    // in its 2xx. So the caller gets none.
    if lacks_offer && !is_tied && !series.is_described {
        return Some(());
    }
    let described = sdp::of(&response.headers, &response.body);
    if !described.is_empty() && !std::mem::replace(&mut series.is_described, true) && !is_tied {
        series.promised = described;
    }
    name_in(&mut response.headers, HeaderName::Require);
    let negotiation = crate::outgoing::negotiation_of(step, id, response);
    step.effects.transmit(to, response.print(), negotiation);
    Some(())
}

/// Takes the responses out of the step's effects that have to wait, and sends those that may leave.
pub(super) fn gate(step: &mut Stepper<'_>) {
    for effect in std::mem::take(&mut step.effects).into_effects() {
        if !matches!(&effect, Effect::Transmit { bytes, .. } if hold(step, bytes).is_some()) {
            step.effects.push(effect);
        }
    }
    for index in 0..step.call.local.servings.len() {
        release(step, index);
    }
}

fn hold(step: &mut Stepper<'_>, bytes: &Bytes) -> Option<()> {
    let Response { status, headers, .. } = kept_response(bytes)?;
    let cseq = headers.cseq().ok().filter(|it| it.method == Method::Invite)?.number;
    let serving = step.call.local.servings.iter_mut().rfind(|it| is_about(it, &headers, cseq))?;
    let (all, tag) = (&mut serving.reliable.as_mut()?.series, to_tag(&headers)?);
    if status.is_success() {
        // §3: a 2xx waits only for the responses that have a session description.
        let is_described = |bytes: &Bytes| {
            kept_response(bytes).is_some_and(|it| sdp::find(&it.headers, &it.body).is_some())
        };
        for series in all.iter_mut() {
            let first = series.waiting.iter().position(is_described).filter(|_| series.tag == tag);
            series.keep_first(first.map_or(0, |at| at + 1));
        }
        all.iter_mut().find(|it| !it.waiting.is_empty())?.answer = Some(bytes.clone());
        return Some(());
    }
    let is_full = all.iter().map(|it| it.waiting.len()).sum::<usize>() >= KEPT_MAX;
    let is_reliable = status.is_provisional() && requires(&headers);
    let series = all.iter_mut().find(|it| is_reliable && it.tag == tag)?;
    if is_full {
        let text = "a provisional response was dropped, because too many wait for a PRACK";
        step.effects.push(Notice::effect("b2bua", step.call.key, NoticeKind::Full, text.into()));
    } else if !series.waiting.contains(bytes) {
        series.waiting.push(bytes.clone());
    }
    Some(())
}

fn is_over(serving: &Serving) -> bool {
    !serving.is_pending() && serving.unacknowledged.is_none()
}

fn release(step: &mut Stepper<'_>, index: usize) -> Option<()> {
    let (now, timers) = (step.now, &step.setting.timers);
    let serving = &mut step.call.local.servings[index];
    let (to, is_over) = (Destination::Peer(serving.peer()?), is_over(serving));
    let all = &mut serving.reliable.as_mut()?.series;
    // A new dialog counts on from the others, for callers that keep one number for all.
    let highest = all.iter().map(|it| it.rseq).max()?;
    for series in all {
        if is_over {
            series.keep_first(0);
        }
        let bytes = match series.waiting.first() {
            Some(_) if series.repeating.is_some() => None,
            Some(first) => {
                series.tie = kept_response(first).and_then(|it| rseq_of(&it.headers));
                series.rseq =
                    if series.rseq == 0 { highest } else { series.rseq }.saturating_add(1);
                let (at, give_up_at) = (now + timers.t1, now + timers.patience());
                series.repeating = Some(Repeating { count: 0, at, give_up_at });
                series.numbered(series.rseq)
            }
            None => series.answer.take().inspect(|_| {
                let waiting = serving.unacknowledged.take();
                serving.unacknowledged =
                    waiting.map(|it| Unacknowledged::begin(it.response, now, timers));
            }),
        };
        if let Some(bytes) = bytes {
            step.effects.transmit(to.clone(), bytes, None);
        }
    }
    Some(())
}

/// The repetitions that are due. §3: their interval starts at T1 and doubles, beyond T2 too.
pub(super) fn repeat(step: &mut Stepper<'_>) -> Vec<Packet> {
    let (now, t1, mut packets) = (step.now, step.setting.timers.t1, Vec::new());
    for serving in &mut step.call.local.servings {
        let to = serving.peer().filter(|_| !is_over(serving));
        let Some(sending) = &mut serving.reliable else { continue };
        for series in &mut sending.series {
            let due = series.repeating.as_mut().filter(|it| it.at <= now && now < it.give_up_at);
            let Some(due) = due else { continue };
            due.count += 1;
            let (ahead, pause) = match sending.is_unsure {
                true => (due.count % NUMBERS_TRIED, t1),
                false => (0, t1 * (1 << due.count.min(6))),
            };
            due.at = now + pause;
            let again = to.zip(series.numbered(series.rseq.saturating_add(ahead)));
            packets.extend(again.map(|(to, bytes)| Packet { to: Destination::Peer(to), bytes }));
        }
    }
    packets
}

/// §3: after 64*T1 without a PRACK, the INVITE is refused with a 5xx. A caller that follows only
/// some of its early dialogs keeps its call, and so does one that has been answered meanwhile.
pub(super) fn give_up(step: &mut Stepper<'_>) {
    let (now, mut failed) = (step.now, Vec::new());
    for serving in &mut step.call.local.servings {
        let may_fail = serving.is_initial && serving.is_pending() && serving.application != PROXY;
        let Some(sending) = &mut serving.reliable else { continue };
        let follows_others = sending.is_acknowledging && sending.series.len() > 1;
        for series in &mut sending.series {
            if series.repeating.is_some_and(|it| it.give_up_at <= now) {
                series.keep_first(0);
                failed.extend((may_fail && !follows_others).then_some((serving.id, serving.leg)));
                if let Some(waiting) = &mut serving.unacknowledged {
                    *waiting =
                        Unacknowledged::begin(waiting.response.clone(), now, &step.setting.timers);
                }
            }
        }
    }
    let status = StatusCode::new(504).expect("it has three digits");
    for (serving, leg) in failed {
        step.respond(serving, Answer { reason: Some("No PRACK".into()), ..Answer::new(status) });
        if let Some(leg) = leg {
            step.end_pair(leg, EndReason::Failed(status));
        }
    }
}
