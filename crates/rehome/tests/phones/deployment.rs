//! The deployment of the manual's page, with real phones, a registering trunk, rtpengine and BIRD.

mod bgp;
mod changes;
mod customers;
mod from_office;
mod going_back;
mod hangs;
mod ipv6;
mod machine;
mod mover;
mod objects;
mod outage;
mod packaged;
mod rented;
mod replaced;
mod soak;
mod sounds;
mod upgrade;
mod upkeep;
mod way_in;
mod world;

use std::time::Duration;

use crate::harness::wait_until;
use crate::office;
use crate::phone::{Event, Kind};
use machine::Fault;
use outage::{Moment, Pair};
use world::{OLD_MESSAGE, Recipe, World};

/// Enough for a very busy machine.
const SOON: Duration = Duration::from_secs(60);
/// Conditions that tell of the last minutes, or of the machine that runs the tests.
const PASSING: [&str; 11] = [
    "OutOfDns",
    "LineInDoubt",
    "Crashes",
    "DiskSlow",
    "PacketLoss",
    "ProtectionLapses",
    "CallsFail",
    "SetUpSlow",
    "ProcessBusy",
    "DiskShort",
    "Overload",
];
const MOMENTS: [Moment; 3] = [Moment::Talking, Moment::Ringing, Moment::Incoming];

#[test]
fn the_page_gives_an_office_that_outlives_its_first_host() {
    office::test("deployment_page", |stage| {
        let mut world = World::as_printed(stage, Recipe::MovingAddress);
        let old = ["dave", "erin"].map(|user| world.add_user(2, user));
        let mut over_tls = Pair::new(&world, Moment::Incoming, "tls");
        over_tls.talk().and_then(|()| over_tls.hang_up()).expect("the carrier reaches TLS");
        let recorded = |host: usize, path: &str| world.hosts[host].home.join(path).exists();
        let call = over_tls.callee.call("dave").expect("it dials");
        over_tls.callee.ear.wait(1_000, 10).expect("voicemail beeps");
        crate::harness::let_pass(Duration::from_secs(3));
        over_tls.callee.tell("hang up", call).expect("it hangs up");
        wait_until("both messages at b", SOON, || {
            recorded(1, OLD_MESSAGE) && recorded(1, "recordings/voicemail/dave@example.net")
        });
        drop(over_tls);

        let (mut pairs, mut new) = (MOMENTS.map(|it| Pair::new(&world, it, "udp")), String::new());
        let change = |world: &World<'_>| {
            assert!(world.hosts[1].rehome("explain --from dave 112").succeeded().contains("sent"));
            let removed = world.json(1, "users remove dave");
            assert!(removed["warnings"].to_string().contains("host a may not have"), "{removed}");
            new = world.add_user(1, "erin --change --no-wait");
        };
        let is_back = |world: &World<'_>| world.wait(2, "drill", |it| it["passed"] == true);
        for outcome in outage::play(&mut world, &mut pairs, (0, Fault::Killed), change, is_back) {
            outcome.expect("no call is lost");
        }
        drop(pairs);
        // Only the host that was dead is left to answer.
        world.hosts[1].suffer(Fault::Killed);
        world.wait(0, "route show", |it| it["health"]["2"]["state"] == "dead");
        // The edge of b is dead, so `watch` there has to ask that of a.
        world.hosts[1].reconnect();
        world.wait(1, "watch --once", |it| {
            let folded = it["deployment"]["faults"][0]["consequences"].to_string();
            it["headline"] == "Host b is down or cut off"
                && ["SiteDead", "BalancerAway"].iter().all(|name| folded.contains(name))
        });
        let logins = [
            ("erin", &new, Event::Registered),
            ("erin", &old[1], Event::Rejected),
            ("dave", &old[0], Event::Rejected),
        ];
        for (user, password, event) in logins {
            world
                .phone((Kind::Baresip, "udp"), user, password)
                .shows(event)
                .expect("the change holds");
        }
    });
}

fn each_host_in_turn(name: &'static str, recipe: Recipe, fault: Fault) {
    office::test(name, |stage| {
        let mut world = World::as_printed(stage, recipe);
        let all = ["udp", "tls"].into_iter().flat_map(|it| MOMENTS.map(|moment| (moment, it)));
        let mut pairs: Vec<_> = all.map(|(moment, it)| Pair::new(&world, moment, it)).collect();
        let mut broken = Vec::new();
        // The first host comes last, because its outage can leave phones at the other edge.
        for host in [2, 1, 0] {
            let outcomes = outage::play(
                &mut world,
                &mut pairs,
                (host, fault),
                |_| {},
                |it| it.wait_only(&PASSING),
            );
            for (Pair { moment, transport, .. }, outcome) in pairs.iter().zip(outcomes) {
                let within_s = match (recipe, *transport, moment) {
                    _ if host > 0 => 5,
                    (Recipe::MovingAddress, "udp", _) => 5,
                    (_, _, Moment::Talking) => 5,
                    // linphone 5.1 repeats a REGISTER that has timed out on the same connection.
                    (Recipe::Dns, "tls", Moment::Incoming) => 150,
                    (_, _, Moment::Incoming) => 60,
                    _ => continue,
                };
                if !outcome.is_ok_and(|time| time.as_secs() < within_s) {
                    broken.push((host, *transport, *moment));
                }
            }
        }
        assert_eq!(broken, []);
    });
}

macro_rules! outages {
    ($($name:ident: $recipe:ident, $fault:ident;)*) => {$(
        #[test]
        fn $name() {
            each_host_in_turn(stringify!($name), Recipe::$recipe, Fault::$fault);
        }
    )*};
}

outages! {
    moving_address_killed: MovingAddress, Killed;
    moving_address_frozen: MovingAddress, Frozen;
    moving_address_cut_off: MovingAddress, CutOff;
    dns_killed: Dns, Killed;
    dns_frozen: Dns, Frozen;
    dns_cut_off: Dns, CutOff;
}
