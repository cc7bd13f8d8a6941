//! No caller reaches the emergency service because a user, a mailbox, a member or an agent has its
//! number as a name.

use office::Kind;
use serde_json::json;

use super::drawn::{Dice, Drawn, PASSWORD};
use super::stage::{Rung, Stage};

const GROUP: &str = "+49305550081";
const QUEUE: &str = "+49305550082";
const NUMBER: &str = "+49305550083";
const SCHEDULE: &str = "+49305550084";
const FORWARDER: &str = "+49305550085";
/// The one object that means the emergency service.
const ALARM: &str = "+49305550086";

/// Gives an office objects that name `name` in every way that means somebody inside. Only some
/// offices have such a user, and that user has no phone.
pub(super) fn add(drawn: &mut Drawn, seed: u64, name: &str) {
    let dice = &mut Dice(!seed);
    let domain = drawn.domain;
    let mut inside = vec![format!("user:{name}"), format!("voicemail:{name}")];
    let members = [format!("user:{name}"), name.into(), format!("{name}@{domain}")];
    let users = drawn.file["user"].as_array_mut().unwrap();
    if dice.one_in(2) && users.iter().all(|user| user["name"] != name) {
        users.push(json!({ "name": name, "domain": domain, "password": PASSWORD }));
        inside.push(name.into());
    }
    let forward = [dice.pick(&inside)];
    users.push(
        json!({ "name": "bo", "domain": domain, "numbers": [FORWARDER], "forward": forward }),
    );
    let relay = json!({
        "name": "one", "control": "127.0.0.1:2223", "http": "127.0.0.1:2225",
        "tap": "127.0.0.1:2224",
    });
    drawn.file["media"] = json!({ "relays": [relay], "relay": "never" });
    drawn.file["storage"] = json!({ "folder": "/var/empty/sounds" });
    drawn.file["voicemail"] = json!({});
    let group = json!({
        "number": GROUP, "members": ["al", dice.pick(&members)], "otherwise": dice.pick(&inside),
        "strategy": dice.pick(&["all", "in_order", "longest_idle"]),
    });
    let queue = json!({
        "agents": ["al", dice.pick(&members[..2])], "wait_s": 5, "otherwise": dice.pick(&inside),
    });
    let schedule = json!({
        "number": SCHEDULE, "open": "group:desk", "closed": dice.pick(&inside),
        "closed_by": "night",
    });
    let alarm =
        json!({ "number": ALARM, "members": ["al"], "otherwise": format!("trunk:second/{name}") });
    drawn.objects.extend([
        (Kind::Group, "desk", group),
        (Kind::Queue, QUEUE, queue),
        (Kind::Number, NUMBER, json!({ "to": dice.pick(&inside) })),
        (Kind::Schedule, "desk", schedule),
        (Kind::Group, "alarm", alarm),
    ]);
    drawn
        .switches
        .insert("forward.bo".into(), json!({ "on": dice.one_in(2), "to": dice.pick(&inside) }));
}

#[test]
fn nothing_reaches_an_emergency_number_that_was_not_written_as_an_outside_number() {
    let mut rung_by_group = 0;
    let mut rung_by_queue = 0;
    let mut alarms = 0;
    for seed in 0..60 {
        let dice = &mut Dice(seed << 8);
        let country = dice.pick(&["DE", "US", "CH", "ES", "GB", "FR"]);
        let name = dice.pick(&super::emergency_numbers(country));
        let mut drawn = Drawn::new(seed, country);
        drawn.registers = true;
        drawn.clear_the_way();
        add(&mut drawn, seed, name);
        let Some(catalog) = drawn.checked() else { continue };
        let mut stage = Stage::new(&catalog, &drawn);
        for number in [GROUP, QUEUE, NUMBER, SCHEDULE, FORWARDER] {
            let rung = stage.call_in(number);
            assert!(rung.iter().all(|it| *it == Rung::Phone), "{number}: {rung:?}\n{drawn}");
            rung_by_group += u32::from(number == GROUP && !rung.is_empty());
            rung_by_queue += u32::from(number == QUEUE && !rung.is_empty());
        }
        let service = Rung::Carrier { number: name.into(), has_answered: true };
        alarms += u32::from(stage.call_in(ALARM).contains(&service));
        assert_eq!(stage.reported, None, "no phone of the office has dialled\n{drawn}");
    }
    let counts = [rung_by_group, rung_by_queue, alarms];
    assert!(counts.iter().all(|count| *count >= 8), "too few calls came that far: {counts:?}");
}
