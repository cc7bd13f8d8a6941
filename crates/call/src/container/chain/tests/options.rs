//! Long texts and voices, seats in a conference, and a `dial` that waits for a prompt.

use super::sound::{collect, play, port};
use super::*;

fn say(text: &str) -> Value {
    json!({ "type": "play", "leg": "caller", "sound": format!("say:{text}"), "voice": "ann" })
}

fn join(muted: bool) -> Value {
    json!({ "type": "join", "leg": "caller", "room": "r", "muted": muted })
}

fn new_stage() -> Stage {
    let mut stage = Stage::with_relay(interface::Relay::Never, &["a"]);
    stage.call();
    stage
}

#[test]
fn a_linked_dial_waits_for_its_prompt_also_at_another_site_and_ringing_ends_with_it() {
    let mut stage = new_stage();
    assert_eq!(stage.hears("a", "begin", &[play(), dial("desk"), link("caller", "desk")]), "");
    assert_eq!(stage.relay("Meet A", &port(30_000)), "200>alice");
    stage.sends("alice", Method::Ack);
    // The prompt is longer than the phone may ring.
    assert_eq!(stage.relay("Play A", &json!({ "ms": 12_000 })) + &stage.after(11), "");
    assert_eq!(stage.take_over(), "");
    assert_eq!(stage.after(1), "INVITE>desk");
    stage.hears("a", "taken_over", &[]);
    stage.hears("a", "played caller", &[]);
    let rings = |stage: &Stage| {
        let mut doings = stage.world.call.crossing.sound.iter().flat_map(|sound| &sound.doings);
        doings.any(|doing| doing.is_ringback)
    };
    stage.responds("desk", Method::Invite, 486);
    assert!(rings(&stage));
    stage.hears("a", "failed desk 486", &[collect()]);
    assert!(!rings(&stage));
}

#[test]
fn a_dial_does_not_wait_for_a_later_prompt() {
    let mut stage = new_stage();
    stage.hears("a", "begin", &[dial("desk"), play(), link("caller", "desk")]);
    assert_eq!(stage.world.call.crossing.legs.len(), 2);
}

#[test]
fn a_long_text_is_spoken_in_pieces_and_each_is_fetched_during_the_one_before() {
    for (unit, count) in [("This is one sentence. ", 370), ("ä", 4_096)] {
        let text = unit.repeat(count);
        let mut stage = Stage::alone(&["a"], &[say(&text), collect()]);
        let mut spoken = String::new();
        while stage.step("a").is_none() {
            let order = stage.ordered("play");
            assert_eq!(order["verb"]["voice"]["name"], "ann");
            let piece = &order["task"]["play"]["sound"].as_str().unwrap()["say:".len()..];
            assert!(piece.ends_with(unit.trim()));
            let orders = stage.questions().into_iter();
            let mut orders = orders.filter_map(|it| serde_json::from_slice::<Value>(&it.body).ok());
            assert_eq!(orders.any(|it| it["verb"]["next_text"] == piece), !spoken.is_empty());
            spoken += piece;
            stage.relay("Play A", &json!({ "ms": 1_000 }));
            stage.after(1);
        }
        assert_eq!(spoken.replace(' ', ""), text.replace(' ', ""));
        stage.hears("a", "played caller", &[]);
    }
}

#[test]
fn no_amount_of_text_ends_a_call() {
    let long = say(&"a".repeat(8_000));
    for mut verbs in [vec![say(&"a".repeat(9_000))], vec![long; 3]] {
        verbs.push(collect());
        assert_eq!(Stage::alone(&["a"], &verbs).hears("a", "sound_failed caller", &[]), "");
    }
}

#[test]
fn a_leg_is_muted_where_it_sits() {
    let done = json!({ "knows_seats": true });
    let mut stage = Stage::alone(&["a"], &[join(false)]);
    stage.tell_call("1");
    stage.hears("a", "told", &[join(true)]);
    stage.relay("Join A", &done);
    assert!(stage.step("a").is_none(), "the tap has confirmed only the first seat");
    assert_eq!(stage.ordered("join")["verb"]["seat"]["muted"], true);
    stage.relay("Join A", &done);
    assert!(stage.orders().iter().all(|order| order.1 != "Leave A"));
    stage.hears("a", "joined caller", &[]);
}

#[test]
fn options_that_could_change_a_request_are_refused() {
    let copy =
        |all: Value| json!({ "type": "copy", "leg": "caller", "to": "ws://b/", "headers": all });
    for wrong in [
        copy(json!({ "Host": "other" })),
        copy(json!({ "A": "b\r\nC: d" })),
        json!({ "type": "play", "leg": "caller", "sound": "say:a", "language": "../x" }),
    ] {
        assert_eq!(new_stage().hears("a", "begin", &[wrong]), "500>alice");
    }
}
