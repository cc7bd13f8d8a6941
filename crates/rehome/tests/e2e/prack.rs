//! Reliable provisional responses with SIPp (RFC 3262): through the death of a site while the calls
//! ring, and between a callee that requires them and a caller that cannot.

use std::time::{Duration, Instant};

use sip_message::{HeaderName, Method, Request, StatusCode};
use user_agent::UserAgent;

use crate::harness::agent::Heard;
use crate::harness::pair::{End, Pair, T1};
use crate::harness::sipp::{Load, Sipp};
use crate::harness::stage::Stage;
use crate::harness::two_sites::TwoSites;
use crate::harness::{config, sized};

const PATIENCE: Duration = Duration::from_secs(30);

#[test]
fn prack_goes_on_at_the_other_site() {
    let stage = Stage::new("prack_goes_on_at_the_other_site");
    let calls: u32 = sized(10, 100);
    let callee_at = stage.address();
    let mut sites = TwoSites::start_as(&stage, callee_at, config::early);
    let load = Load { calls, per_second: 50, hold: Duration::ZERO };

    // The test is the callee, so that the site dies between two of its responses.
    let mut pair = Pair::new(&stage, callee_at, sites.edge, T1);
    let mut caller = Sipp::caller(&stage, "uac_prack", stage.address(), sites.edge, &load);
    let mut invites = Vec::new();
    for _ in 0..calls {
        let invite = pair.request(End::Callee, &Method::Invite).expect("each INVITE arrives");
        assert!(invite.headers.has_option_tag(&HeaderName::Supported, "100rel"));
        respond_reliably(&mut pair, &invite, 183, 70);
        invites.push(invite);
    }
    sites.wait_crossed(calls.into());
    sites.lose_site_1();
    for invite in &invites {
        respond_reliably(&mut pair, invite, 180, 71);
        pair.callee.respond(invite, 200);
        let bye = pair.request(End::Callee, &Method::Bye).expect("the caller hangs up");
        pair.callee.respond(&bye, 200);
    }
    let taken_over = caller.finish(PATIENCE).successful;
    // Behind this call the engine has heard all answers, so SIPp is sent no repeated BYE.
    pair.call().expect("the other site takes new calls");
    drop(pair);

    let mut callee = Sipp::callee(&stage, "uas_prack", callee_at, calls);
    let mut caller = Sipp::caller(&stage, "uac_hold", stage.address(), sites.edge, &load);
    let [called, answered] = [&mut caller, &mut callee].map(|it| it.finish(PATIENCE).successful);
    stage.say(&format!(
        "{taken_over} of {calls} calls had one PRACK at each site; {answered} of {calls} callers \
         without PRACK reached a callee that requires it"
    ));
    assert_eq!([taken_over, called, answered], [u64::from(calls); 3]);
}

/// Repeats a response until its PRACK comes, and accepts that.
fn respond_reliably(pair: &mut Pair, invite: &Request, status: u16, rseq: u32) {
    let mut response = pair.callee.answer(invite, StatusCode::new(status).expect("a status"));
    response.headers.push(HeaderName::Require, "100rel");
    response.headers.push(HeaderName::RSeq, rseq.to_string());
    let (began, rack) = (Instant::now(), format!("{rseq} 1 INVITE").into());
    let is_its = |heard: &Heard| {
        let headers = heard.message.headers();
        headers.call_id() == invite.headers.call_id()
            && headers.get(&HeaderName::RAck) == Some(&rack)
    };
    while began.elapsed() < PATIENCE {
        UserAgent::respond(&mut pair.callee, Duration::ZERO, invite, &response);
        if let Ok(heard) = pair.try_wait(End::Callee, "a PRACK", T1, is_its) {
            pair.callee.respond(heard.request(&Method::Prack).expect("it has a RAck"), 200);
            return;
        }
    }
    panic!("no PRACK came for the {status}");
}
