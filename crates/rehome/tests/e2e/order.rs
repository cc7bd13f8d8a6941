//! What a peer sends in one burst is worked in its order, though two engines share the work.
//!
//! Real phones and PBXs do not wait between an ACK and a re-INVITE, between two digits by INFO, or
//! between ringing and answering. Behind the real balancer nothing of it may come out of order;
//! behind one that spreads datagrams blindly, requests may not.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use bytes::Bytes;
use sip_message::{HeaderName, Message, Method, StatusCode};
use user_agent::Dialog;

use crate::engine_killed::start;
use crate::harness::agent::Heard;
use crate::harness::direct_site::DirectSite;
use crate::harness::pair::{End, Pair, T1};
use crate::harness::process::Node;
use crate::harness::sipp::{Load, Sipp};
use crate::harness::sized;
use crate::harness::stage::Stage;

/// Calls at once: the engines are busy all the time, and their balancer hears them in time.
const AT_ONCE: usize = 32;
/// A run fails when no call has ended for so long.
const PATIENCE: Duration = Duration::from_secs(60);

/// What came out of order.
#[derive(Debug, Default, PartialEq, Eq)]
struct Faults {
    /// Callers that were answered without having heard it ring.
    never_rang: u32,
    /// Re-INVITEs that were refused, as if they had come before the ACK.
    changes_refused: u32,
    /// INFOs that were refused, as if they had come after a later one.
    digits_refused: u32,
    /// INFOs that the callee heard before an earlier one.
    digits_reversed: u32,
}

/// A call as its caller knows it.
struct Call {
    dialog: Dialog,
    has_rung: bool,
    digits_left: u32,
}

/// Two phones that talk to each other in bursts, over many calls at once.
struct Bursts {
    pair: Pair,
    calls: BTreeMap<Bytes, Call>,
    /// By the callee's Call-ID: the digit that it heard last.
    digits: BTreeMap<Bytes, Bytes>,
    faults: Faults,
    ended: u32,
}

#[test]
fn bursts_keep_their_order_behind_a_balancer() {
    let stage = Stage::new("order");
    let calls = sized(1_000, 20_000);
    let (callee, edge) = (stage.address(), stage.address());
    let (_state, mut engines, _balancer) = start(&stage, callee, stage.address(), edge);
    let began = Instant::now();
    let faults = Bursts::run(Pair::new(&stage, callee, edge, T1), calls);
    let turns = engines.each_mut().map(Node::turns);
    stage.say(&format!(
        "{calls} calls in {:.1} s, {AT_ONCE} at once, {turns:?} turns at two engines: {faults:?}",
        began.elapsed().as_secs_f64(),
    ));
    assert_eq!(faults, Faults::default());
    assert!(turns.iter().all(|turns| *turns > u64::from(calls)), "an engine had no part in it");
}

#[test]
fn requests_of_a_burst_wait_for_each_other_behind_a_blind_balancer() {
    let stage = Stage::new("order_blind");
    let calls = sized(300, 5_000);
    let callee = stage.address();
    let mut site = DirectSite::start(&stage, callee, T1);
    let faults = Bursts::run(Pair::new(&stage, callee, site.front.address(), T1), calls);
    let overtook = site.engines.each_mut().map(|engine| {
        let status = engine.try_status().expect("it lives");
        status.counters.get("engine_overtook").copied().unwrap_or_default()
    });
    stage.say(&format!("{calls} calls: {faults:?}; {overtook:?} requests waited"));
    // Nothing in an answer tells that it rang before. An engine that gets no processor for longer
    // than a request waits is late: one burst in 50 at most; without the wait it is one in 3.
    let Faults { never_rang: _, changes_refused, digits_refused, digits_reversed } = faults;
    assert!(changes_refused + digits_refused + digits_reversed <= calls / 50, "{faults:?}");
    assert!(overtook.iter().sum::<u64>() > 0, "no burst was turned around: this shows nothing");
}

/// SIPp 3.6 takes what follows the first `CSeq` of a message for its method. One tag of ours in
/// 420,000 holds these letters, and such a call failed in the benches now and then.
#[test]
fn our_scenarios_take_a_tag_that_reads_like_a_header() {
    let stage = Stage::new("order_tag");
    let (callee, caller) = (stage.address(), stage.address());
    let mut pair = Pair::new(&stage, callee, callee, T1);
    let load = Load { calls: 1, per_second: 1, hold: Duration::ZERO };
    let mut sipp = Sipp::caller(&stage, "uac_hold", caller, callee, &load);
    let mut hear = |method| pair.request(End::Callee, &method).expect("SIPp sends it");
    let mut invite = hear(Method::Invite);
    let to = invite.headers.to().expect("checked by the parser").with_tag("abCSeqde");
    invite.headers.set(HeaderName::To, to.print());
    pair.callee.respond(&invite, 180);
    pair.callee.respond(&invite, 200);
    let bye = pair.request(End::Callee, &Method::Bye).expect("it took the answer for one");
    pair.callee.respond(&bye, 200);
    let heard = sipp.finish(Duration::from_secs(10));
    assert_eq!((heard.successful, heard.failed), (1, 0));
}

impl Bursts {
    /// Places `calls` calls, a few at once, and says what came out of order.
    fn run(pair: Pair, calls: u32) -> Faults {
        let (calls_now, digits) = (BTreeMap::new(), BTreeMap::new());
        let mut bursts =
            Self { pair, calls: calls_now, digits, faults: Faults::default(), ended: 0 };
        let (mut placed, mut ended, mut since) = (0, 0, Instant::now());
        while bursts.ended < calls {
            if ended < bursts.ended {
                (ended, since) = (bursts.ended, Instant::now());
            }
            assert!(since.elapsed() < PATIENCE, "{ended} of {calls} calls ended");
            while placed < calls && bursts.calls.len() < AT_ONCE {
                let (dialog, _) = bursts.pair.caller.invite();
                let call = Call { dialog, has_rung: false, digits_left: 2 };
                bursts.calls.insert(call.dialog.call_id.clone(), call);
                placed += 1;
            }
            bursts.pair.turn();
            while let Some(heard) = bursts.pair.callee.take(|_| true) {
                bursts.at_callee(heard);
            }
            while let Some(heard) = bursts.pair.caller.take(|_| true) {
                bursts.at_caller(&heard);
            }
        }
        bursts.faults
    }

    fn at_callee(&mut self, heard: Heard) {
        let id = heard.call_id();
        let Message::Request(request) = heard.message else { return };
        match request.method {
            Method::Ack => return,
            Method::Invite if request.headers.to_tag().is_ok_and(|tag| tag.is_none()) => {
                self.pair.callee.respond(&request, 180);
            }
            Method::Info => {
                let digit = request.body.clone();
                let before = self.digits.insert(id, digit.clone());
                self.faults.digits_reversed += u32::from(before.is_some_and(|it| it > digit));
            }
            _ => {}
        }
        self.pair.callee.respond(&request, 200);
    }

    fn at_caller(&mut self, heard: &Heard) {
        let Some(call) = self.calls.get_mut(&heard.call_id()) else { return };
        let Message::Response(response) = &heard.message else { return };
        let cseq = response.headers.cseq().expect("checked by the parser");
        let is_first = cseq.number == 1;
        let (phone, refused) = (&mut self.pair.caller, u32::from(!response.status.is_success()));
        if response.status.is_provisional() {
            call.has_rung |= response.status == StatusCode::RINGING;
            return;
        }
        match cseq.method {
            Method::Invite if is_first => {
                self.faults.never_rang += u32::from(!call.has_rung);
                call.dialog.confirm(response);
                let burst = [Method::Ack, Method::Invite].map(|it| call.dialog.request(phone, it));
                burst.iter().for_each(|request| phone.ask(request));
            }
            Method::Invite => {
                self.faults.changes_refused += refused;
                let ack = (refused == 0).then(|| call.dialog.request(phone, Method::Ack));
                let digits = ["1", "2"].map(|digit| {
                    let mut info = call.dialog.request(phone, Method::Info);
                    info.headers.push(HeaderName::ContentType, "application/dtmf");
                    info.body = digit.into();
                    info
                });
                ack.iter().chain(&digits).for_each(|request| phone.ask(request));
            }
            Method::Info => {
                self.faults.digits_refused += refused;
                call.digits_left -= 1;
                if call.digits_left == 0 {
                    phone.ask_in(&mut call.dialog, Method::Bye);
                }
            }
            _ => {
                self.calls.remove(&heard.call_id());
                self.ended += 1;
            }
        }
    }
}
