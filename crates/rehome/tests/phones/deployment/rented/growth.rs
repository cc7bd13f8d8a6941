//! A fourth rented machine carries media, as `docs/guide/sizes.md` says.

use std::process::Command;
use std::time::Instant;

use serde_json::Value;

use super::cloud::{Account, Cloud, Recipe};
use super::pair::{Act, Pair};
use super::{A, BACK_WITHIN};
use crate::deployment::SOON;
use crate::deployment::machine::{Fault, Machine};
use crate::deployment::upkeep::read;
use crate::harness::program::assert_has;
use crate::harness::wait_until;
use crate::office;
use crate::phone::Kind;

const FURTHER: &str =
    "{ name = 'c', site = 2, address = '10.4.0.1', public = '198.18.4.1', carries = 'media' },";

/// What site 1 knows of the further relay.
fn relay(cloud: &Cloud<'_>) -> Value {
    cloud.json(A, "status --admin https://10.1.0.1:8081")["relays"][2].clone()
}

fn usage(cloud: &Cloud<'_>) -> Value {
    relay(cloud)["usage"].clone()
}

fn call_through_further_host(cloud: &Cloud<'_>, pair: &mut Pair) {
    // The site follows the advice of both edges, and each proves the relay for itself.
    let is_fit_for = |edge: usize| {
        let row = &cloud.json(edge, "status")["balancer"]["fitness"][3];
        ["line", "relay", "tap"].iter().all(|part| row[part] == "fit")
    };
    wait_until("a fit relay at c", 2 * SOON, || {
        (0..2).all(is_fit_for)
            && cloud.json(A, "route show")["weights"]["1"] == 1
            && usage(cloud)["calls"] == 0
    });
    // The advice reaches the site with a later ping, and until then calls avoid c.
    wait_until("a call at c", SOON, || {
        let begun = relay(cloud)["sessions"].as_u64();
        pair.prepare().expect("they talk");
        let is_at_c = relay(cloud)["sessions"].as_u64() > begun;
        if !is_at_c {
            pair.user_hangs_up().expect("the call ends");
        }
        is_at_c
    });
    wait_until("sound at c", SOON, || usage(cloud)["user_packets_per_s"].as_u64() > Some(50));
}

fn silence_after(cloud: &Cloud<'_>, pair: &mut Pair, what: &str, fault: impl FnOnce()) {
    let silence = std::thread::scope(|scope| {
        let listening = scope.spawn(|| pair.play(Instant::now(), 2 * BACK_WITHIN));
        fault();
        listening.join().expect("it does not panic").expect("the sound goes on")
    });
    cloud.stage.say(&format!("c {what}: silence of {silence:.2?}"));
    assert!(silence <= BACK_WITHIN);
    pair.talk().expect("they hear each other");
}

#[test]
fn a_further_host_carries_sound_and_calls_outlive_its_death_and_its_removal() {
    office::test("rented_growth", |stage| {
        let cloud = Cloud::new(stage, Recipe::Dns);
        let mut c = Machine::connect(stage, "c", 4, "198.18.4");
        c.hide_behind_nat(4, "198.18.4");
        // No module is loaded, so this relay has to fall back on user space.
        c.environment.insert("REHOME_KERNEL_TABLE".into(), "41".into());
        cloud.run_commands();
        let a = &cloud.hosts[A];
        let before = read(a, "deployment.toml");
        // Site 1 prefers the relays of site 2, of which b is then always full.
        let full = before.replace("site = 2,", "site = 2, rtpengine.max-sessions = '0',");
        stage.write("grown.toml", &full.replace("hosts = [", &format!("hosts = [{FURTHER}")));
        assert_has(&a.rehome("apply grown.toml --wait-s 90").out, &["at c:  UDP 20000-29999"]);
        c.block(&["udp dport 20000-29999"]);
        c.rehome(&a.rehome("invite c").succeeded().replace("rehome ", "")).succeeded();

        let mut pair = Pair::new(&cloud, Account::Udp(Kind::Baresip), Act::Silence);
        assert_has(&a.rehome("drill").out, &["relay c: no RTP from w passes 198.18.4.1"]);
        assert_has(&c.rehome("watch --once").out, &["Host c is not reached at its RTP ports"]);
        assert!(c.child("--table=41").is_some());
        pair.prepare().expect("the call avoids the closed ports");
        pair.user_hangs_up().expect("the call ends");
        c.block(&[]);
        assert_has(&c.rehome("drill").out, &["RTP from w passes 198.18.4.1 both ways"]);

        a.rehome("objects patch example.net/users/user0 record=true").succeeded();
        call_through_further_host(&cloud, &mut pair);
        pair.user_hangs_up().expect("the call ends");
        wait_until("the recording of the tap at c", SOON, || {
            let words = ["a/recordings", "-name", "*.wav", "-size", "+16k"];
            !a.run(Command::new("find").args(words)).out.is_empty()
        });

        call_through_further_host(&cloud, &mut pair);
        silence_after(&cloud, &mut pair, "dies", || c.suffer(Fault::Killed));
        pair.user_hangs_up().expect("the call ends");
        c.recover(Fault::Killed);

        call_through_further_host(&cloud, &mut pair);
        silence_after(&cloud, &mut pair, "stops", || c.stop());
        stage.write("shrunk.toml", &before);
        a.rehome("apply shrunk.toml --wait-s 90").succeeded();
        pair.talk().expect("the call has outlived the removal");
        pair.user_hangs_up().expect("the call ends");
    });
}
