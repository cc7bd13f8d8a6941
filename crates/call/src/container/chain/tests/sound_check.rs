//! The sound of a call is checked after a move.

use super::sound::{answer_to, port};
use super::sound_corners::secure;
use super::*;
use crate::media::order::{Order, SoundCheck};
use crate::tests::{ANSWER, OFFER};

impl Stage {
    fn moved() -> Self {
        let mut stage = Self::relayed();
        stage.after(60);
        assert_eq!(stage.orders(), [], "a call that has not moved is not checked");
        stage.loses_relay();
        stage.moves();
        stage
    }

    /// The relay receives this for so many seconds. Gives what each check said of the call.
    fn receives(&mut self, reception: [&str; 2], seconds: usize) -> Vec<SoundCheck> {
        let mut checks = Vec::new();
        for _ in 0..seconds {
            assert!(!self.after(1).contains("BYE"));
            let orders = &self.world.call.crossing.sound.as_ref().expect("sound").orders;
            if let Some(order) = orders.iter().find(|order| order.is_sound_check()) {
                let order: Order = serde_json::from_slice(&order.body).expect("an order");
                checks.extend(order.sound_check);
                self.relay("Check A", &json!({ "reception": reception }));
            }
            if self.orders().iter().any(|order| order.1 == "Offer B") {
                self.moves_alice();
            }
        }
        checks
    }

    fn renegotiates(&mut self, direction: &str) {
        self.offers("alice", Method::Invite, &format!("{OFFER}a={direction}\r\n"));
        self.relay("Offer A", &port(40_000));
        self.responds("bob", Method::Invite, 200);
        self.relay("Answer B", &answer_to(direction, 40_002));
        self.sends("alice", Method::Ack);
    }
}

#[test]
fn a_move_with_sound_costs_one_check() {
    assert_eq!(Stage::moved().receives(["heard", "heard"], 30), [SoundCheck::Fresh]);
}

#[test]
fn a_call_that_stays_silent_says_so_until_it_is_heard() {
    for reception in [["rejected", "heard"], ["nothing", "nothing"]] {
        let mut stage = Stage::moved();
        assert!(!stage.receives(reception, 9).contains(&SoundCheck::Silent));
        assert_eq!(stage.receives(reception, 30).last(), Some(&SoundCheck::Silent));
        assert_eq!(stage.notices(NoticeKind::Away).len(), 1);
        stage.take_over();
        stage.relay("Check A", &json!({}));
        assert_eq!(stage.receives(["heard", "heard"], 30), [SoundCheck::Silent]);
    }
}

#[test]
fn a_phone_that_is_rejected_gets_five_re_invites_and_a_fresh_check_after_each() {
    let mut stage = Stage::moved();
    let invites =
        |stage: &Stage| stage.requests("alice").filter(|it| it.method == Method::Invite).count();
    let before = invites(&stage);
    let checks = stage.receives(["rejected", "heard"], 60);
    assert_eq!(invites(&stage) - before, 5);
    assert!(checks.iter().filter(|check| **check == SoundCheck::Fresh).count() > 5);
}

#[test]
fn a_call_whose_phone_does_not_move_is_silent() {
    let mut stage = Stage::relayed();
    stage.loses_relay();
    stage.relay("Offer A", &port(40_000));
    stage.responds("bob", Method::Invite, 200);
    stage.relay("Answer B", &port(40_002));
    stage.relay("Offer B", &port(40_002));
    assert_eq!(stage.receives(["nothing", "heard"], 15).last(), Some(&SoundCheck::Silent));
}

#[test]
fn mute_is_no_fault_and_only_a_phone_with_srtp_is_waited_for() {
    for reception in [["nothing", "heard"], ["quiet", "quiet"]] {
        let mut encrypted = Stage::calling(|invite| invite.body = secure(OFFER).into());
        encrypted.connects("srtp");
        encrypted.loses_relay();
        encrypted.moves();
        for (mut stage, later_checks) in [(Stage::moved(), 0), (encrypted, 5)] {
            assert!(!stage.receives(reception, 30).contains(&SoundCheck::Silent));
            assert_eq!(stage.receives(reception, 10).len(), later_checks);
        }
    }
}

#[test]
fn hold_is_no_fault_and_its_end_is_checked() {
    for direction in ["sendonly", "inactive"] {
        let mut stage = Stage::moved();
        stage.renegotiates(direction);
        assert!(!stage.receives(["nothing", "nothing"], 30).contains(&SoundCheck::Silent));
        assert_eq!(stage.receives(["nothing", "nothing"], 10), []);
        stage.renegotiates("sendrecv");
        assert_eq!(stage.receives(["nothing", "nothing"], 15).last(), Some(&SoundCheck::Silent));
    }
}

#[test]
fn each_move_of_two_srtp_phones_has_keys_of_its_own_even_if_a_phone_would_ignore_them() {
    for tool in ["baresip 3.9.0", "baresip 1.0.0"] {
        let mut stage = Stage::calling(|invite| invite.body = secure(OFFER).into());
        assert_eq!(stage.ordered_ends().key_seed, None);
        let answers = |stage: &mut Stage| {
            let mut answer = response_to(stage.last("bob", Method::Invite), "bob", 200);
            answer.body = format!("{}a=tool:{tool}\r\n", secure(ANSWER)).into();
            stage.response("bob", &answer);
        };
        stage.relay("Offer A", &port(30_000));
        answers(&mut stage);
        stage.relay("Answer B", &port(30_002));
        stage.sends("alice", Method::Ack);
        stage.loses_relay();
        let seed = stage.ordered_ends().key_seed;
        assert!(seed.is_some());
        stage.relay("Offer A", &port(40_000));
        answers(&mut stage);
        assert_eq!(stage.ordered_ends().key_seed, seed);
        stage.relay("Answer B", &port(40_002));
        stage.loses_relay();
        assert!(stage.ordered_ends().key_seed.is_some_and(|it| Some(it) != seed));
    }
}

#[test]
fn a_call_leaves_a_lost_relay_without_asking_it_and_a_muted_phone_costs_few_checks() {
    let mut stage = Stage::relayed();
    let relay = stage.world.call.crossing.sound.as_ref().expect("sound").sessions[0].relay.clone();
    stage.world.setting.lost_relays = vec![relay];
    stage.input(Input::Nudged);
    let orders: Vec<_> = stage.orders().into_iter().map(|order| order.1).collect();
    assert_eq!(orders, ["Delete A", "Offer A"]);
    stage.relay("Delete A", &json!({}));
    stage.moves();
    assert_eq!(stage.receives(["quiet", "heard"], 30).len(), 4);
}
