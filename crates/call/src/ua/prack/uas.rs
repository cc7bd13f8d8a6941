//! Reliable responses to an INVITE of a peer (RFC 3262 §3, §5): one at a time in each dialog.
//!
//! A site that takes a call over does not know the last RSeq that was sent. It cannot skip ahead as
//! it does with CSeq, because a caller discards every RSeq but the next one (§4). So the
//! retransmissions of a response try the possible numbers in turn.

use bytes::Bytes;
use servlet::EndReason;
use sip_message::{HeaderName, Headers, Message, Method, Response, StatusCode};

use crate::io::input_output::Effect;
use crate::io::outbox::Outbox;
use crate::io::outside::{Notice, NoticeKind};
use crate::message::answer::Answer;
use crate::message::destination::Destination;
use crate::message::fields::{from_tag, kept_message, to_tag};
use crate::message::kind::MessageKind;
use crate::message::sdp;
use crate::setting::rel100::{requires, rseq_of};
use crate::setting::{Env, PROXY};
use crate::state::local::Local;
use crate::state::prack::{KEPT_MAX, Repeating, Series};
use crate::state::server_transaction::ServerTransaction;
use crate::stepper::Stepper;
use crate::transaction::{Packet, Unacknowledged};

/// How many numbers are tried after a take-over.
pub(crate) const NUMBERS_TRIED: u32 = 8;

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
pub(crate) fn is_about(server_tx: &ServerTransaction, headers: &Headers, cseq: u32) -> bool {
    server_tx.reliable.is_some()
        && server_tx.cseq == cseq
        && headers.call_id().is_ok_and(|id| *id == server_tx.call_id)
        && from_tag(headers).is_some_and(|tag| tag == server_tx.from_tag)
}

impl Local {
    /// Takes the responses out of the step's effects that have to wait, and sends those that may
    /// leave.
    pub(crate) fn gate_reliable(&mut self, env: &Env<'_>, effects: &mut Outbox) {
        for effect in std::mem::take(effects).into_effects() {
            let is_held = matches!(&effect, Effect::Transmit { bytes, .. }
                if self.hold_for_prack(bytes, env, effects).is_some());
            if !is_held {
                effects.push(effect);
            }
        }
        for server_tx in &mut self.server_txs {
            server_tx.release_reliable(env, effects);
        }
    }

    fn hold_for_prack(&mut self, bytes: &Bytes, env: &Env<'_>, effects: &mut Outbox) -> Option<()> {
        let Response { status, headers, .. } = kept_response(bytes)?;
        let cseq = headers.cseq().ok().filter(|it| it.method == Method::Invite)?.number;
        let server_tx = self.server_txs.iter_mut().rfind(|it| is_about(it, &headers, cseq))?;
        let (all, tag) = (&mut server_tx.reliable.as_mut()?.series, to_tag(&headers)?);
        if status.is_success() {
            // §3: a 2xx waits only for the responses that have a session description.
            let is_described = |bytes: &Bytes| {
                kept_response(bytes).is_some_and(|it| sdp::find(&it.headers, &it.body).is_some())
            };
            for series in all.iter_mut() {
                let first =
                    series.waiting.iter().position(is_described).filter(|_| series.tag == tag);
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
            effects.push(Notice::effect("b2bua", env.key, NoticeKind::Full, text.into()));
        } else if !series.waiting.contains(bytes) {
            series.waiting.push(bytes.clone());
        }
        Some(())
    }

    /// The repetitions that are due. §3: their interval starts at T1 and doubles, beyond T2 too.
    pub(crate) fn repeat_reliable(&mut self, env: &Env<'_>) -> Vec<Packet> {
        let (now, t1, mut packets) = (env.now, env.setting.timers.t1, Vec::new());
        for server_tx in &mut self.server_txs {
            let to = server_tx.peer().filter(|_| !is_over(server_tx));
            let Some(sending) = &mut server_tx.reliable else { continue };
            for series in &mut sending.series {
                let due =
                    series.repeating.as_mut().filter(|it| it.at <= now && now < it.give_up_at);
                let Some(due) = due else { continue };
                due.count += 1;
                let (ahead, pause) = match sending.is_unsure {
                    true => (due.count % NUMBERS_TRIED, t1),
                    false => (0, t1 * (1 << due.count.min(6))),
                };
                due.at = now + pause;
                let again = to.zip(series.numbered(series.rseq.saturating_add(ahead)));
                packets
                    .extend(again.map(|(to, bytes)| Packet { to: Destination::Peer(to), bytes }));
            }
        }
        packets
    }
}

fn is_over(server_tx: &ServerTransaction) -> bool {
    !server_tx.is_pending() && server_tx.unacknowledged.is_none()
}

impl ServerTransaction {
    fn release_reliable(&mut self, env: &Env<'_>, effects: &mut Outbox) -> Option<()> {
        let (now, timers) = (env.now, &env.setting.timers);
        let (to, is_over) = (Destination::Peer(self.peer()?), is_over(self));
        let all = &mut self.reliable.as_mut()?.series;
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
                    let waiting = self.unacknowledged.take();
                    self.unacknowledged =
                        waiting.map(|it| Unacknowledged::begin(it.response, now, timers));
                }),
            };
            if let Some(bytes) = bytes {
                effects.transmit(to.clone(), bytes, MessageKind::Response, None);
            }
        }
        Some(())
    }
}

/// §3: after 64*T1 without a PRACK, the INVITE is refused with a 5xx. A caller that follows only
/// some of its early dialogs keeps its call, and so does one that has been answered meanwhile.
pub(crate) fn give_up(step: &mut Stepper<'_>) {
    let (now, mut failed) = (step.env.now, Vec::new());
    for server_tx in &mut step.call.local.server_txs {
        let may_fail =
            server_tx.is_initial && server_tx.is_pending() && server_tx.application != PROXY;
        let Some(sending) = &mut server_tx.reliable else { continue };
        let follows_others = sending.is_acknowledging && sending.series.len() > 1;
        for series in &mut sending.series {
            if series.repeating.is_some_and(|it| it.give_up_at <= now) {
                series.keep_first(0);
                failed
                    .extend((may_fail && !follows_others).then_some((server_tx.id, server_tx.leg)));
                if let Some(waiting) = &mut server_tx.unacknowledged {
                    *waiting = Unacknowledged::begin(
                        waiting.response.clone(),
                        now,
                        &step.env.setting.timers,
                    );
                }
            }
        }
    }
    let status = StatusCode::new(504).expect("it has three digits");
    for (server_tx, leg) in failed {
        step.respond(server_tx, Answer { reason: Some("No PRACK".into()), ..Answer::new(status) });
        if let Some(leg) = leg {
            step.end_pair(leg, EndReason::Failed(status));
        }
    }
}
