//! Real phones hear each other through relays, also when a relay or a site dies.

use std::time::Duration;

use admin_api::{HopState, StatusReply};
use serde_json::json;

use crate::ear::Heard;
use crate::harness::program::rehome;
use crate::harness::servers::rtpengine::Rtpengine;
use crate::harness::stage::Stage;
use crate::harness::{wait_for, wait_until};
use crate::network::Line::{BehindNat, Open};
use crate::office::{self, Office};
use crate::phone::Kind::{Baresip, Linphone, Pjsip};
use crate::phone::{Call, Event, Outcome, Phone};
use crate::{network, scenarios, sites};

const SOON: Duration = Duration::from_secs(30);
/// The promise for a call that must move to another relay.
const GAP_MAX: Duration = Duration::from_secs(1);
/// A phone's own packets are up to this far apart.
const NO_GAP: Duration = Duration::from_millis(100);
/// At the short size a relay may be silent for this long: the machine may be busy.
const PATIENCE: Duration = Duration::from_secs(4);
/// The default of `media.dead_after_ms`, which the promise includes.
const DEAD_AFTER: Duration = Duration::from_millis(400);
/// The relays, by their places in the configuration.
const EDGE: usize = 0;
const AT_1: usize = 1;
const AT_2: usize = 2;

/// At the short size the program is not optimised, and the machine may be a slow one.
pub(crate) fn is_full() -> bool {
    std::env::var("REHOME_TEST_SIZE").as_deref() == Ok("full")
}

struct Scene<'a> {
    stage: &'a Stage,
    /// Caller and callee.
    pairs: Vec<[Phone; 2]>,
    calls: Vec<[Call; 2]>,
    office: Office,
    relays: [Rtpengine; 3],
}

#[test]
fn real_phones_hear_each_other_when_relays_and_sites_die() {
    office::test("relayed_phones", |stage| {
        let mut scene = Scene::new(stage);
        scene.relays_die().expect("sound through the deaths of relays");
        scene.sites_die().expect("sound through the deaths of a site");
        scene.srtp().expect("sound between SRTP and RTP");
    });
}

impl<'a> Scene<'a> {
    fn new(stage: &'a Stage) -> Self {
        let start =
            |(name, host)| Rtpengine::start_at(stage.folder(), name, network::server(host), &[]);
        let relays = [("edge", 4), ("one", 5), ("two", 6)].map(start);
        let [edge, one, two] = relays.each_ref().map(Rtpengine::section);
        let patience = format!("dead_after_ms = {}", PATIENCE.as_millis());
        let patience = if is_full() { "" } else { &patience };
        let users = ["ann", "ben", "cat", "dan", "eve", "fay", "gus"].map(|name| (name, ""));
        let media = |_| format!("[media]\n{patience}{edge}{one}site = 1{two}site = 2");
        let office = Office::two_sites(stage, &users, media);
        let pairs = [
            [(Baresip, "ann", Open), (Linphone, "ben", BehindNat)],
            [(Linphone, "cat", Open), (Pjsip, "dan", BehindNat)],
            [(Pjsip, "eve", Open), (Baresip, "fay", BehindNat)],
        ];
        let pairs = pairs.map(|pair| office::phones(stage, pair)).into();
        Self { stage, pairs, calls: Vec::new(), office, relays }
    }

    fn relays_die(&mut self) -> Outcome {
        self.relays[AT_1].kill();
        self.call(EDGE)?;
        self.operator_sees_it();
        self.revive(AT_1);
        self.relays[EDGE].kill();
        self.measure("the relay is killed", AT_1, GAP_MAX)?;
        self.revive(EDGE);
        self.relays[AT_1].signal("-STOP");
        // Once the relay counts as dead, both sizes leave the same time for the move.
        let gap_max = GAP_MAX - DEAD_AFTER + if is_full() { DEAD_AFTER } else { PATIENCE };
        self.measure("the relay falls silent", EDGE, gap_max)?;
        self.relays[AT_1].kill();
        Ok(())
    }

    fn sites_die(&mut self) -> Outcome {
        sites::wait_crossed(&mut self.office.sites);
        self.forget();
        self.office.lose_site_1();
        self.office.sites.two.wait_until("has asked for each session", SOON, |status| {
            status
                .ports
                .iter()
                .any(|port| port.name == "sessions" && port.questions["replied"] >= 3)
        });
        // At the short size the proof is that no packet is lost, whenever its phone sent it.
        let gap_max = if is_full() { NO_GAP } else { GAP_MAX };
        self.measure("site 1 is killed, the relay is at the edge", EDGE, gap_max)?;
        for phone in self.pairs.as_flattened() {
            assert_eq!(phone.ear.sip(&["INVITE sip:"]), [""; 0], "{phone} was disturbed");
            assert_eq!(phone.ear.lost(), 0, "{phone} has missed packets");
        }
        self.hang_up(EDGE)?;

        self.office.sites.one.start_again();
        self.office.sites.wait_ready();
        self.office.sites.balancer.admin().route(1, 1, &[(1, 1), (2, 0)]);
        self.office.sites.one.wait_until("has the registrations", SOON, |it| it.calls_active >= 6);
        self.relays[EDGE].kill();
        self.revive(AT_1);
        self.pairs.iter_mut().for_each(|pair| pair.reverse());
        self.call(AT_1)?;
        sites::wait_crossed(&mut self.office.sites);
        self.forget();
        // Without power, no host says that the relay's port is closed.
        self.office.sites.one.kill();
        self.relays[AT_1].signal(if is_full() { "-STOP" } else { "-KILL" });
        self.office.sites.balancer.admin().route(1, 2, &[(1, 0), (2, 1)]);
        self.measure("site 1 is killed with its relay", AT_2, GAP_MAX)?;
        for ([a, b], [ours, theirs]) in self.pairs.iter_mut().zip(&self.calls) {
            scenarios::hold_and_resume((a, *ours), (b, *theirs))?;
        }
        self.forget();
        self.hear(AT_2)?;
        self.hang_up(AT_2)
    }

    /// A phone that insists on SRTP sends back what it hears. So a plain phone hears itself only if
    /// both directions are converted.
    fn srtp(&mut self) -> Outcome {
        let settings = json!({ "srtp": true, "echo": true });
        let mut secure = office::phone(self.stage, (Pjsip, "gus", Open), &settings);
        secure.shows(Event::Registered)?;
        self.pairs.drain(..2);
        let [ours, theirs] = scenarios::talk(&mut secure, &mut self.pairs[0][0])?;
        secure.ear.wait_sip(&["RTP/SAVP", "a=crypto"])?;
        let plain = &self.pairs[0][0];
        // It has refused a first offer of SRTP.
        plain.ear.forget();
        hears(plain, plain, &self.relays[AT_2])?;
        self.relays[EDGE].start_again();
        self.office.sites.two.wait_until("hears the relay", SOON, is_alive(EDGE));
        self.relays[AT_2].kill();
        hears(plain, plain, &self.relays[EDGE])?;
        assert_eq!(plain.ear.sip(&["a=crypto"]), [""; 0]);
        scenarios::hang_up((&mut secure, ours), (&mut self.pairs[0][0], theirs))?;
        let plain = &mut self.pairs[0][0];
        let [theirs, ours] = scenarios::talk(plain, &mut secure)?;
        plain.ear.forget();
        hears(plain, plain, &self.relays[EDGE])?;
        scenarios::hang_up((&mut secure, ours), (plain, theirs))?;
        self.relays[EDGE].wait_sessions(0);
        Ok(())
    }

    fn operator_sees_it(&mut self) {
        let site = &mut self.office.sites.one;
        site.wait_until("misses a relay", SOON, |it| it.relays[AT_1].state == HopState::Silent);
        let metrics = wait_for("metrics", SOON, || site.admin().metrics().ok());
        for line in [r#"rehome_relay_up{relay="edge"} 1"#, r#"rehome_relay_up{relay="one"} 0"#] {
            assert!(metrics.contains(line), "{metrics}");
        }
        let admin = site.admin().address.to_string();
        wait_until("the relay in `rehome status`", SOON, || {
            rehome(&["status", "--admin", &admin]).out.contains("by site 1: SILENT")
        });
    }

    fn revive(&mut self, relay: usize) {
        self.relays[relay].start_again();
        self.office.sites.one.wait_until("hears the relay", SOON, is_alive(relay));
        self.office.sites.two.wait_until("hears the relay", SOON, is_alive(relay));
        self.forget();
    }

    fn call(&mut self, relay: usize) -> Outcome {
        for [caller, callee] in &mut self.pairs {
            self.calls.push(scenarios::talk(caller, callee)?);
        }
        self.hear(relay).map(drop)
    }

    fn hang_up(&mut self, relay: usize) -> Outcome {
        self.relays[relay].wait_sessions(self.calls.len());
        for ([a, b], [ours, theirs]) in self.pairs.iter_mut().zip(self.calls.drain(..)) {
            scenarios::hang_up((a, ours), (b, theirs))?;
        }
        self.relays[relay].wait_sessions(0);
        Ok(())
    }

    fn forget(&self) {
        self.pairs.as_flattened().iter().for_each(|phone| phone.ear.forget());
    }

    /// Waits until each phone hears the other one through this relay.
    fn hear(&self, relay: usize) -> Outcome<Vec<Heard>> {
        let each = self.pairs.iter().flat_map(|[a, b]| [(a, b), (b, a)]);
        each.map(|(who, whom)| hears(who, whom, &self.relays[relay])).collect()
    }

    fn measure(&self, what: &str, relay: usize, gap_max: Duration) -> Outcome {
        let heard = self.hear(relay).map_err(|why| format!("{what}: {why}"))?;
        let gap = |(phone, heard): (&Phone, &Heard)| {
            format!("{} {} ms", phone.kind, heard.longest_gap.as_millis())
        };
        let gaps: Vec<_> = self.pairs.as_flattened().iter().zip(&heard).map(gap).collect();
        self.stage.say(&format!("{what}; longest gaps: {}", gaps.join(", ")));
        let is_kept = heard.iter().all(|heard| heard.longest_gap <= gap_max);
        assert!(is_kept, "{what}: a gap is above {gap_max:?}");
        Ok(())
    }
}

fn is_alive(relay: usize) -> impl Fn(&StatusReply) -> bool {
    move |status| status.relays[relay].state == HopState::Alive
}

/// Waits for ten more packets of a phone's tone, once it comes through this relay.
fn hears(who: &Phone, whom: &Phone, relay: &Rtpengine) -> Outcome<Heard> {
    let what = format!("the tone of {whom} at {who}, through relay {}", relay.name);
    let is_relayed = |it: &Heard| it.from.is_some_and(|from| from.ip() == relay.control.ip());
    let first = wait_for(&what, SOON, || Some(who.ear.heard(whom.tone)).filter(is_relayed));
    who.ear.wait(whom.tone, first.packets + 10).map_err(|why| format!("{what}: {why}"))
}
