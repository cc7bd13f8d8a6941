//! A site that may have been replaced ends no answered call for a timeout (RFC 4028 §10).

use super::refreshing::refreshed;
use super::*;

/// A call in which alice has to refresh within ten minutes, and bob within thirty.
fn talking(may_be_replaced: bool) -> (World, Response) {
    let (mut world, answered, _) = refreshed("600", "1800;refresher=uas", true);
    world.setting.may_be_replaced = may_be_replaced;
    (world, answered)
}

fn hangs_up(world: &mut World, within: u64) -> bool {
    told(&world.after(secs(within))).contains("BYE")
}

/// Alice sends a re-INVITE. Returns the one that bob gets.
fn reinvite(world: &mut World, answered: &Response) -> Request {
    let mut invite = world.within(Method::Invite, answered);
    invite.headers.push(HeaderName::ContentType, "application/sdp");
    invite.body = OFFER.into();
    requests(&world.request(invite)).remove(0)
}

/// Asserts that a timeout ends the call at once without doubt, and otherwise only after the doubt
/// and an unanswered refresh.
#[track_caller]
fn assert_waits(mut world: World, timeout: u64, silent: &str) {
    let is_in_doubt = world.setting.may_be_replaced;
    assert_eq!(hangs_up(&mut world, timeout), !is_in_doubt);
    if is_in_doubt {
        assert!(!hangs_up(&mut world, 100));
        world.setting.may_be_replaced = false;
        let sent = told(&world.after(secs(10)));
        assert!(sent.starts_with(&format!("UPDATE>{silent}")) && !sent.contains("BYE"), "{sent}");
        assert!(hangs_up(&mut world, 33));
    }
}

#[test]
fn a_missed_refresh_ends_the_call_only_after_the_doubt() {
    for may_be_replaced in [false, true] {
        assert_waits(talking(may_be_replaced).0, 600, "alice");
    }
}

#[test]
fn an_unanswered_refresh_ends_the_call_only_after_the_doubt() {
    for may_be_replaced in [false, true] {
        let (mut world, ..) = refreshed("", "600;refresher=uac", true);
        world.setting.may_be_replaced = may_be_replaced;
        assert_eq!(told(&world.after(secs(300 - 40))), "UPDATE>bob");
        assert_waits(world, 33, "bob");
    }
}

#[test]
fn an_unanswered_refresh_ends_no_call_whose_phone_has_answered_a_later_request() {
    let (mut world, answered, _) = refreshed("", "600;refresher=uac", true);
    assert_eq!(told(&world.after(secs(300 - 40))), "UPDATE>bob");
    assert!(!hangs_up(&mut world, 2));
    let update = world.within(Method::Update, &answered);
    let to_bob = requests(&world.request(update)).remove(0);
    assert_eq!(told(&world.response(ok(&to_bob))), "200/UPDATE>alice");
    assert!(!hangs_up(&mut world, 60));
}

#[test]
fn an_unanswered_reinvite_ends_the_call_only_after_the_doubt() {
    for may_be_replaced in [false, true] {
        let (mut world, answered) = talking(may_be_replaced);
        reinvite(&mut world, &answered);
        assert_waits(world, 33, "bob");
    }
}

#[test]
fn a_reinvite_without_ack_ends_the_call_only_after_the_doubt() {
    for may_be_replaced in [false, true] {
        let (mut world, answered) = talking(may_be_replaced);
        let to_bob = reinvite(&mut world, &answered);
        assert_eq!(told(&world.response(ok(&to_bob))), "200/INVITE>alice");
        assert_waits(world, 33, "alice");
    }
}

#[test]
fn a_first_invite_without_ack_ends_the_call_only_after_the_doubt() {
    for may_be_replaced in [false, true] {
        let mut world = World::with(Setting { may_be_replaced, ..setting() });
        let to_bob = world.calls();
        let _ = world.response(ok(&to_bob));
        assert_eq!(hangs_up(&mut world, 100), !may_be_replaced);
        world.setting.may_be_replaced = false;
        assert_eq!(hangs_up(&mut world, 100), may_be_replaced);
    }
}

#[test]
fn a_suspension_is_in_the_copy_and_ends_when_the_phone_answers() {
    let (mut world, _) = talking(true);
    assert_eq!(told(&world.after(secs(600))), "");
    world.call = world.crossed(secs(60), world.now);
    world.setting.may_be_replaced = false;
    let sent = world.after(secs(0));
    assert_eq!(told(&sent), "UPDATE>alice");
    let _ = world.response(Response::to_request(&requests(&sent)[0], StatusCode::OK));
    assert_eq!(told(&world.after(secs(200))), "");
}

#[test]
fn after_waking_only_a_refresh_may_repeat_its_cseq() {
    for (method, body, lower_by, expected) in [
        (Method::Update, "", 0, "UPDATE>bob"),
        (Method::Update, "", 1, "500/UPDATE>alice"),
        (Method::Update, OFFER, 0, "500/UPDATE>alice"),
        (Method::Info, "", 0, "500/INFO>alice"),
    ] {
        let (mut world, answered) = talking(false);
        let to_bob = requests(&world.sends(Method::Update, &answered)).remove(0);
        let _ = world.response(answer(&to_bob, 200));
        world.call = world.crossed(secs(0), world.now);
        world.setting.here = SiteId(2);
        let _ = world.input(Input::Activate);
        world.cseq -= 1 + lower_by;
        let mut again = world.within(method, &answered);
        if !body.is_empty() {
            again.headers.push(HeaderName::ContentType, "application/sdp");
            again.body = body.into();
        }
        assert_eq!(told(&world.request(again)), expected);
    }
}
