//! Rooms whose callers are at two relays, while mixers die and return.

use test_support::servers::janus::Janus;

use super::*;
use crate::tap::Mixers;
use crate::tap::mixers::Health;

const TONES: [u32; 3] = [500, 900, 1300];

fn join(room: &str, who: &str) -> Task {
    Task::Join { room: room.into(), who: who.into() }
}

/// Waits until just these are in the room, and all at this mixer.
async fn meet(mixers: &Mixers, mixer: &str, members: &[&str]) {
    until(&format!("{members:?} at {mixer}"), async || {
        let rooms = mixers.conferences(Some("700")).await.rooms;
        matches!(&rooms[..], [room] if room.mixer == mixer && room.members == members).then_some(())
    })
    .await;
}

fn hear_each_other(phones: &[Endpoint; 3], when: &str) {
    let mut gap = Duration::ZERO;
    let before = phones.each_ref().map(|phone| TONES.map(|tone| phone.heard(tone).packets));
    for (one, phone) in phones.iter().enumerate() {
        for other in (0..3).filter(|other| *other != one) {
            gap = gap.max(phone.wait(TONES[other], before[one][other] + PACKETS).longest_gap);
        }
        assert_eq!(phone.heard(TONES[one]).packets, 0, "no phone hears itself");
        assert_eq!(phone.heard(1700).packets, 0, "nobody hears another room");
    }
    println!("{when}: the longest gap is {} ms", gap.as_millis());
    phones.iter().for_each(Endpoint::forget);
    phones[0].wait(TONES[1], 2);
}

#[tokio::test]
async fn callers_of_two_relays_meet_at_one_living_mixer() {
    let scratch = Scratch::new("tap-conferences");
    let mut all = ["m1", "m2"].map(|name| Janus::start(scratch.path(), name));
    let sections = all.each_ref().map(Janus::section);
    let one = Tapped::start(&scratch, "r1", &sections.concat());
    // The order of the mixers in a file says nothing.
    let two = Tapped::start(&scratch, "r2", &format!("silent_s = 3{}{}", sections[1], sections[0]));
    let mixers = Mixers::of(&one.config).unwrap();
    all.swap(0, mixers.choose("700", &[Some(Health::Works); 2]).unwrap());
    let [first, second] = &mut all;

    let phones = [one.alone("a", 500).await, one.alone("b", 900).await, two.alone("c", 1300).await];
    let _elsewhere = two.alone("d", 1700).await;
    two.done("d", join("701", "d")).await;
    for (tap, who) in [(&one, "a"), (&one, "b"), (&one, "b")] {
        assert!(!tap.done(who, join("700", who)).await.mixer.is_empty());
    }
    meet(&mixers, &first.name, &["a", "b"]).await;
    first.kill();
    meet(&mixers, &second.name, &["a", "b"]).await;
    first.start_again();
    two.done("c", join("700", "c")).await;
    meet(&mixers, &first.name, &["a", "b", "c"]).await;
    hear_each_other(&phones, "a mixer is killed and returns");

    first.signal("-STOP");
    meet(&mixers, &second.name, &["a", "b", "c"]).await;
    hear_each_other(&phones, "a mixer falls silent");
    first.start_again();
    one.negotiate("a", &phones[0].sdp(), NOBODY).await;
    meet(&mixers, &first.name, &["a", "b", "c"]).await;
    hear_each_other(&phones, "it returns");

    // A phone that sends nothing hears the room, but not for ever.
    let mute = Endpoint::new(0);
    one.negotiate("mute", &mute.sdp(), NOBODY).await;
    one.done("mute", join("700", "mute")).await;
    mute.wait(500, PACKETS);
    phones[2].send_to("");
    until("the end of the sound", async || {
        phones[2].forget();
        mute.forget();
        mute.wait(500, PACKETS);
        (phones[2].heard(500).packets == 0).then_some(())
    })
    .await;

    one.done("mute", Task::Delete).await;
    one.done("b", Task::Leave).await;
    two.ng(json!({"command": "delete", "call-id": "c", "delete-delay": 0})).await;
    meet(&mixers, &first.name, &["a"]).await;
    until("the end of the empty room", async || {
        let other = usize::from(second.name == "m2");
        let rooms = mixers.open(other).await.ok()?.rooms().await.ok()?;
        rooms.iter().all(|room| room.name != "700").then_some(())
    })
    .await;
}

#[tokio::test]
async fn a_room_outlasts_a_rotation_of_the_secret_and_its_old_pin_does_not() {
    let scratch = Scratch::new("tap-rotation");
    let janus = Janus::start(scratch.path(), "m1");
    let tap = Tapped::start(&scratch, "r1", &janus.section());
    let mixers = Mixers::of(&tap.config).unwrap();
    let (old, new) = (tap.config.secret_bytes().unwrap(), [9; 32]);
    let ((room, old_pin), naming) = (mixers.id_and_pin("700"), *old.first_chunk().unwrap());
    let mut phones = Vec::new();
    for (who, current, second) in [("a", old, Some(new)), ("b", new, Some(old)), ("c", new, None)] {
        tap.config.keyring().set(vocab::TokenSecret::rotated(naming, current, second));
        phones.push(tap.alone(who, 500).await);
        tap.done(who, join("700", who)).await;
    }
    meet(&mixers, "m1", &["a", "b", "c"]).await;
    let refused = mixers.open(0).await.unwrap().destroy(room, &old_pin).await.unwrap_err();
    assert!(refused.contains("Unauthorized"), "{refused}");
}

#[tokio::test]
async fn a_mixer_that_answers_but_seats_nobody_loses_its_rooms_at_every_tap() {
    let scratch = Scratch::new("tap-refusing");
    let mut all = ["m1", "m2"].map(|name| Janus::start(scratch.path(), name));
    let sections = all.each_ref().map(Janus::section).concat();
    let [one, two] = ["r1", "r2"].map(|name| Tapped::start(&scratch, name, &sections));
    let mixers = Mixers::of(&one.config).unwrap();
    let index = mixers.choose("700", &[Some(Health::Works); 2]).unwrap();
    all.swap(0, index);
    let [first, second] = &mut all;
    let says = async |why: &str| {
        let error = async || mixers.conferences(None).await.mixers.swap_remove(index).error;
        until(why, async || error().await.filter(|it| it.contains(why))).await
    };

    first.change("janus.plugin.audiobridge", "local_ip", "admin_key = \"k\"; local_ip");
    let mut phones = vec![one.alone("a", 0).await];
    one.done("a", join("700", "a")).await;
    meet(&mixers, &second.name, &["a"]).await;
    says("admin_key").await;

    // Only the second tap meets the end of the ports, and the first one follows it.
    first.change("janus.plugin.audiobridge", "3000-3999", "2900-2907");
    first.change("janus.plugin.audiobridge", "admin_key = \"k\";", "");
    meet(&mixers, &first.name, &["a"]).await;
    let callers = ["a", "b", "c", "d", "e", "f"];
    for who in &callers[1..] {
        phones.push(two.alone(who, 0).await);
        two.done(who, join("700", who)).await;
    }
    meet(&mixers, &second.name, &callers).await;
    says("rtp_port_range").await;
}

#[tokio::test]
async fn the_secret_of_a_mixer_changes_without_a_restart() {
    let scratch = Scratch::new("tap-secret");
    let (janus, file) = (Janus::start(scratch.path(), "m"), scratch.path().join("secret"));
    let section = janus.section();
    let (section, secret) = section.split_once("secret = ").unwrap();
    std::fs::write(&file, "an-earlier-one").unwrap();
    let tap = Tapped::start(&scratch, "r", &format!("{section}secret_file = {file:?}"));
    let mixers = Mixers::of(&tap.config).unwrap();
    let refusal = async || mixers.try_seat(0).await.err().filter(|why| why.contains("secret"));
    until("a refusal", refusal).await;
    std::fs::write(&file, secret.replace('"', "")).unwrap();
    let _phone = tap.alone("a", 0).await;
    assert_eq!(tap.done("a", join("700", "a")).await.mixer, "m");
}

#[tokio::test]
async fn a_muted_supervisor_hears_all_and_whispers_to_the_agent_also_at_the_next_mixer() {
    let scratch = Scratch::new("tap-whisper");
    let mut janus = Janus::start(scratch.path(), "m");
    let tap = Tapped::start(&scratch, "r", &janus.section());
    let sit = async |who: &str, seat: Value| {
        let verb = json!({ "flow": "on", "seat": seat });
        let task = join("700", who);
        let order =
            json!({ "relay": "", "session": who, "party": "a", "task": task, "verb": verb });
        let order = serde_json::from_value(order).unwrap();
        assert!(until("a seat", async || tap.client.carry(&order).await.ok()).await.knows_seats);
    };
    let caller = tap.alone("caller", 500).await;
    let agent = tap.alone("agent", 900).await;
    let supervisor = tap.alone("supervisor", 1300).await;
    sit("caller", json!({})).await;
    sit("agent", json!({ "whisper": "desk" })).await;
    sit("supervisor", json!({ "muted": true })).await;
    supervisor.wait(500, PACKETS);
    supervisor.wait(900, PACKETS);
    assert_eq!(agent.heard(1300).packets, 0);

    sit("supervisor", json!({ "muted": true, "whisper": "desk" })).await;
    agent.wait(1300, PACKETS);
    janus.start_again();
    agent.forget();
    agent.wait(1300, PACKETS);
    agent.wait(500, PACKETS);
    caller.wait(900, PACKETS);
    assert_eq!(caller.heard(1300).packets, 0);

    sit("supervisor", json!({})).await;
    caller.wait(1300, PACKETS);
}
