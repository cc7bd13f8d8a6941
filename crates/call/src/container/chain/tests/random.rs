//! Servers, relays and phones that do anything, from fixed seeds: nothing panics, no
//! phone is left alone in a call, and the record ends.

use std::collections::BTreeSet;

use super::*;

const SEEDS: u64 = 300;
const LEGS: [&str; 5] = ["caller", "caller", "next", "desk", "mobile"];

struct Dice(u64);

impl Dice {
    fn pick<T: Clone>(&mut self, all: &[T]) -> T {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        all[usize::try_from(self.0 >> 40).expect("24 bits") % all.len()].clone()
    }

    fn actions(&mut self) -> Vec<Value> {
        let (phone, leg, other) = (self.pick(&LEGS[3..]), self.pick(&LEGS), self.pick(&LEGS));
        let status = self.pick(&[180, 200, 200, 486]);
        self.pick(&[
            vec![],
            vec![],
            vec![just("next")],
            vec![just("pass")],
            vec![just("hold"), timer(1)],
            vec![dial(phone)],
            vec![dial(phone), link(leg, phone)],
            vec![dial("desk"), link("desk", leg), dial("mobile"), link(other, "mobile")],
            vec![link(leg, other)],
            vec![link(phone, other)],
            vec![answer("caller", status), timer(1)],
            vec![json!({ "type": "drop_leg", "leg": leg })],
            vec![json!({ "type": "send", "leg": leg, "method": "INFO", "body": {} })],
            vec![proxying::proxy(true)],
            vec![sound::play(), sound::collect()],
            vec![sound::record()],
            vec![sound::play(), just("next")],
            vec![sound::play(), just("end")],
            vec![sound::play(), dial(phone), link("caller", phone)],
            vec![json!({ "type": "join", "leg": leg, "room": "r", "muted": true })],
            vec![agents::music()],
            vec![agents::bot()],
            vec![json!({ "type": "play", "leg": leg, "sound": "keys:1" })],
            vec![json!({ "type": "unlink", "leg": leg })],
            vec![json!({ "type": "pause", "leg": leg })],
            vec![json!({ "type": "join", "leg": leg, "room": "r" })],
            vec![json!({ "type": "copy", "leg": leg, "to": "rtp://192.0.2.9:4000" })],
        ])
    }
}

/// Lets a server or a phone do one thing.
fn play(stage: &mut Stage, dice: &mut Dice, answered: &mut BTreeSet<Bytes>) -> Option<String> {
    let (phone, name) = (dice.pick(&PHONES), dice.pick(&["a", "b"]));
    let orders = stage.orders();
    if !orders.is_empty() && dice.pick(&[true, false]) {
        let mut done = sound::port(dice.pick(&[30_000, 30_002]));
        (done["ms"], done["digits"], done["cursor"]) =
            (900.into(), "1".into(), dice.pick(&[1, 2]).into());
        (done["instance"], done["has_ended"]) =
            (dice.pick(&[1, 1, 2]).into(), dice.pick(&[false, false, true]).into());
        done["knows_seats"] = dice.pick(&[true, true, false]).into();
        let done = match dice.pick(&[0, 1, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2]) {
            0 => sound::gone(),
            1 => json!("no reply of a relay"),
            _ => done,
        };
        return Some(stage.replies(dice.pick(&orders).0, &done));
    }
    match dice.pick(&[0, 0, 0, 0, 1, 1, 1, 1, 1, 1, 2, 3, 4]) {
        0 => {
            let (id, step) = stage.step(name)?;
            let actions =
                if step["event"]["type"] == "refused" { vec![timer(1)] } else { dice.actions() };
            Some(stage.replies(id, &json!({ "actions": actions })))
        }
        1 => {
            let id =
                |it: &Request| Bytes::from(format!("{}{:?}", it.method, it.headers.top_branch()));
            let is_open = |it: &&Request| it.method != Method::Ack && !answered.contains(&id(it));
            let request = stage.requests(phone).find(is_open)?.clone();
            let status = dice.pick(&[180, 180, 200, 200, 200, 200, 200, 486, 491]);
            answered.extend((status >= 200).then(|| id(&request)));
            Some(stage.response(phone, &response_to(&request, phone, status)))
        }
        2 => {
            let request = stage.within(
                phone,
                dice.pick(&[Method::Info, Method::Info, Method::Invite, Method::Ack, Method::Bye]),
            )?;
            Some(stage.request(phone, &request))
        }
        3 => stage.within("alice", Method::Ack).map(|ack| stage.request("alice", &ack)),
        _ => Some(match dice.pick(&[0, 1, 1, 2, 2, 2, 2, 2]) {
            0 => stage.cancel(),
            1 if stage.world.call.at_boundary() => stage.take_over(),
            _ => stage.after(1),
        }),
    }
}

/// Each leg that applications steer belongs to one of them, and each of their legs exists.
fn assert_sound(stage: &Stage) {
    use crate::state::chain::To;
    let crossing = &stage.world.call.crossing;
    for leg in crossing.legs.iter().filter(|it| it.state != crate::dialog::leg::LegState::Leaving) {
        assert_eq!(crossing.chain.find(To::Leg { leg: leg.id }).is_some(), leg.is_steered);
    }
    for (at, member) in crossing.chain.members.iter().enumerate() {
        for end in &member.ends {
            match end.to {
                To::Leg { leg } => assert!(crossing.leg(leg).is_some()),
                To::Member { .. } => assert!(crossing.chain.across(at, end.to).is_some()),
                To::Planned => assert!(crossing.sound.as_ref().is_some_and(|it| it.prompts() > 0)),
                To::Request | To::Servlet { .. } | To::Subscription { .. } => {
                    panic!("{end:?}")
                }
            }
        }
    }
}

#[test]
fn whatever_servers_and_phones_do_the_caller_is_answered_once_and_the_record_ends() {
    for seed in 0..SEEDS {
        let (mut dice, mut answered) = (Dice(seed), BTreeSet::new());
        let mut stage = Stage::called(&["a", "b"]);
        for deployed in &mut stage.world.setting.chain {
            deployed.events.insert(EventKind::Refused);
        }
        if seed % 2 == 1 {
            let relay = dice.pick(&[interface::Relay::Never, interface::Relay::Always]);
            stage.world.setting.media =
                Some(crate::setting::media::MediaSetting { relay, ..Default::default() });
        }
        println!("seed {seed}");
        for _ in 0..200 {
            if let Some(sent) = play(&mut stage, &mut dice, &mut answered) {
                print!("[{sent}] ");
                assert_sound(&stage);
            }
        }
        // From here on the phones are silent, and the servers do nothing.
        for _ in 0..500 {
            while let Some((id, _)) = stage.step("a").or_else(|| stage.step("b")) {
                stage.replies(id, &Value::Null);
            }
            let Some(due) = stage.world.call.next_deadline() else { break };
            stage.world.now = due + secs(10);
            stage.input(Input::Due);
            assert_sound(&stage);
        }
        assert!(stage.world.call.is_over(), "{:?}", stage.world.call);
        let to_invite =
            |it: &&Response| it.headers.get(&HeaderName::CSeq).is_some_and(|it| it == "1 INVITE");
        let statuses = stage.responses("alice").filter(to_invite).map(|it| it.status.code());
        assert_eq!(statuses.filter(|status| *status >= 200).collect::<BTreeSet<_>>().len(), 1);
        assert_eq!(stage.accounts().iter().filter(|it| it.call_id == "call-1").count(), 1);
    }
}
