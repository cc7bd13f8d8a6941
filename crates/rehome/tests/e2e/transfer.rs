//! An attended transfer completes after the site of both its calls has died.
//!
//! The transfer target gets an INVITE whose Replaces names the dialog as the target knows it, and
//! the NOTIFY with the result reaches the phone that sent the REFER.

use sip_message::{HeaderName, Method};
use user_agent::Dialog;

use crate::harness::pair::{End, Pair, T1};
use crate::harness::stage::Stage;
use crate::harness::two_sites::TwoSites;

#[test]
fn a_transfer_completes_when_the_site_of_its_calls_is_dead() {
    let stage = Stage::new("transfer_after_site_killed");
    let callee_at = stage.address();
    let mut sites = TwoSites::start(&stage, callee_at);
    // The callee is two phones: the one that is transferred, and the one that was asked.
    let mut pair = Pair::new(&stage, callee_at, sites.edge, T1);
    let mut transferred = pair.call().expect("the first call is answered");
    let mut asked = pair.call().expect("the second call is answered");
    sites.wait_crossed(2);
    sites.lose_site_1();

    let replaces = asked.caller.replaces();
    let mut refer = transferred.caller.request(&mut pair.caller, Method::Refer);
    let number = refer.headers.cseq().expect("our own").number;
    let escaped = replaces.replace(';', "%3B").replace('=', "%3D").replace('@', "%40");
    refer.headers.push(HeaderName::ReferTo, format!("<sip:{}?Replaces={escaped}>", sites.edge));
    pair.caller.ask(&refer);
    let heard = pair.request(End::Callee, &Method::Refer).expect("it is asked to call");
    let other_number = heard.headers.cseq().expect("checked by the parser").number;
    assert_eq!(heard.headers.get(&HeaderName::ReferTo), refer.headers.get(&HeaderName::ReferTo));
    assert_ne!(number, other_number, "each leg counts by itself");
    pair.callee.respond(&heard, 202);
    pair.response(End::Caller, &Method::Refer, &[202]).expect("it is accepted");

    // It calls what it was referred to.
    let mut moved = pair.callee.dialog();
    let mut invite = moved.request(&mut pair.callee, Method::Invite);
    invite.headers.push(HeaderName::Replaces, replaces);
    pair.callee.ask(&invite);
    let there = pair.request(End::Callee, &Method::Invite).expect("the other phone is called");
    // Whoever is asked for a call is told it by its own tag first: as the other end would say it.
    let here = asked.callee.clone();
    let known = Dialog { local: here.remote, remote: here.local, ..asked.callee.clone() };
    assert_eq!(there.headers.get(&HeaderName::Replaces), Some(&known.replaces().into()));
    pair.callee.respond(&there, 200);
    pair.response(End::Callee, &Method::Invite, &[200]).expect("the two talk");
    pair.hang_up(&mut asked, End::Callee).expect("its phone ends the call that was replaced");

    let mut notify = transferred.callee.request(&mut pair.callee, Method::Notify);
    notify.headers.push(HeaderName::Event, format!("refer;id={other_number}"));
    notify.headers.push(HeaderName::parse(b"Subscription-State"), "terminated;reason=noresource");
    pair.callee.ask(&notify);
    let news = pair.request(End::Caller, &Method::Notify).expect("who asked hears of it");
    let event = format!("refer;id={number}");
    assert_eq!(news.headers.get(&HeaderName::Event), Some(&event.into()));
    pair.caller.respond(&news, 200);
    pair.response(End::Callee, &Method::Notify, &[200]).expect("the news were heard");
}
