//! D42 and D43 for a deployment that the last release has made, with a tenant, voicemail and a
//! trunk from the console. The steps are those of `docs/guide/upgrade.md`.

use std::net::UdpSocket;
use std::path::Path;
use std::time::Duration;

use node_config::source::applied::digest;
use serde_json::{Value, json};

use super::SOON;
use super::machine::Machine;
use super::outage::{Moment, Pair};
use super::upkeep::{ask, read};
use super::world::{Recipe, World};
use crate::harness::program::assert_has;
use crate::harness::{let_pass, older, wait_until};
use crate::network::{self, Line};
use crate::office::{self, hear_each_other};
use crate::phone::{Event, Kind, Phone};

const TOKEN: &str = "of-acme";
const PASSWORD: &str = "a-long-password-of-acme";

/// The tenant, and all that has been done for it so far.
struct Customer {
    /// These two talk from before the first upgrade until after the last rollback.
    talking: [Phone; 2],
    /// This one makes new calls after each step.
    dialling: Phone,
    /// The carrier of the trunk from the console.
    carrier: UdpSocket,
    rounds: usize,
}

#[track_caller]
fn put(at: &Machine, path: &str, body: &Value) {
    ask(at, &read(at, "admin.token"), ("PUT", path), body).expect(path);
}

impl Customer {
    fn new(world: &World<'_>) -> Self {
        let carrier = UdpSocket::bind((network::server(21), 5060)).expect("the address is new");
        carrier.set_read_timeout(Some(Duration::from_millis(100))).expect("it is not zero");
        let a = &world.hosts[0];
        let domain = carrier.local_addr().expect("it is bound");
        let trunk = json!({ "domain": domain, "user": "u", "tenant": "acme.test", "watch_s": 0 });
        put(a, "/v1/trunks/console", &json!({ "settings": trunk, "password": "p" }));
        settle(world, "console");
        put(a, "/v1/dial-plan?tenant=acme.test", &json!({ "routes": [], "next_hop": "console" }));
        settle(world, "next_hop = \"console\"");
        for user in ["11", "12", "13", "away"] {
            put(
                a,
                &format!("/v1/users/{user}@acme.test"),
                &json!({ "settings": {}, "password": PASSWORD }),
            );
        }
        world.wait(0, "drill", |it| it["passed"] == true);
        let edges = ["sip:sip.example.net;transport=udp"];
        let settings = json!({
            "domain": "acme.test", "password": PASSWORD, "transport": "udp", "ca": world.ca,
            "edges": edges, "resolver": world.stage.path("resolv.conf"),
        });
        let phone = |user| {
            let mut phone =
                office::phone(world.stage, (Kind::Baresip, user, Line::BehindNat), &settings);
            phone.shows(Event::Registered).expect("the tenant's user logs in");
            phone
        };
        Self { talking: ["11", "12"].map(phone), dialling: phone("13"), carrier, rounds: 0 }
    }

    /// Changes the office at one host in each way that the release has, and uses it.
    fn round(&mut self, world: &World<'_>, host: usize) {
        self.rounds += 1;
        let number = format!("+49711000{}", self.rounds);
        let at = &world.hosts[host % 2];
        put(at, "/v1/trunks/console", &json!({ "settings": { "number": number } }));
        settle(world, &number);
        let user = format!("/v1/users/new{}", self.rounds);
        ask(at, TOKEN, ("PUT", &user), &json!({ "settings": {}, "password": PASSWORD }))
            .expect("its token counts");
        let at = &world.hosts[host];
        let menu = format!("\n[[tenant.menu]]\nname = 'm{0}'\nnumber = '50{0}'\n", self.rounds);
        world
            .stage
            .write("new.toml", &(read(at, "deployment.toml") + &menu + "otherwise = 'away'\n"));
        at.rehome("apply new.toml --wait-s 90").succeeded();
        world.wait(host, "drill", |it| it["passed"] == true);

        self.leave_message(&format!("50{}", self.rounds));
        self.call_out(&number);
        for at in &world.hosts[..2] {
            let count = |path, list: &str| {
                ask(at, TOKEN, ("GET", path), &Value::Null).ok()?[list].as_array().map(Vec::len)
            };
            wait_until("all messages", SOON, || {
                count("/v1/voicemail/away", "messages") == Some(self.rounds)
            });
            assert_eq!(count("/v1/users", "users"), Some(4 + self.rounds));
        }
        hear_each_other(&self.talking[0], &self.talking[1]).expect("the tenant's call goes on");
    }

    fn leave_message(&mut self, number: &str) {
        self.dialling.ear.forget();
        let call = self.dialling.call(number).expect("it dials");
        self.dialling.ear.wait(1_000, 10).expect("voicemail beeps");
        let length_of_message = Duration::from_secs(3);
        let_pass(length_of_message);
        self.dialling.tell("hang up", call).expect("it hangs up");
    }

    fn call_out(&mut self, shown: &str) {
        let call = self.dialling.call("+4969123456").expect("it dials");
        let mut area = [0; 4_096];
        wait_until("the INVITE with the trunk's new number", SOON, || {
            let length = self.carrier.recv(&mut area).unwrap_or(0);
            String::from_utf8_lossy(&area[..length]).contains(shown)
        });
        self.dialling.tell("hang up", call).expect("it hangs up");
    }
}

/// Waits until a change has reached every host.
#[track_caller]
fn settle(world: &World<'_>, text: &str) {
    let has_it = |at: &Machine| read(at, "deployment.toml").contains(text);
    wait_until(text, SOON, || world.hosts.iter().all(has_it));
}

pub(super) fn replace(world: &mut World<'_>, host: usize, program: &Path) {
    world.hosts[host].program = program.into();
    world.hosts[host].restart();
    world.wait(host, "drill", |it| it["passed"] == true);
    world.wait(host, "route show", |it| {
        ["1", "2"].iter().all(|site| it["health"][site]["state"] == "healthy")
    });
    world.stage.say(&format!("{} runs {}", world.hosts[host].name, program.display()));
}

#[test]
#[ignore = "needs the program of release 0.5: it builds that, unless REHOME_OLDER names it"]
fn d42_d43_a_deployment_of_the_last_release_is_upgraded_under_calls_and_rolled_back() {
    let old = older::program();
    office::test("deployment_upgrade", |stage| {
        let mut world = World::new(stage, Recipe::MovingAddress);
        let new = world.hosts[0].program.clone();
        world.hosts.iter_mut().for_each(|host| host.program.clone_from(&old));
        let tenant = format!(
            "[[tenant]]\ndomain = 'acme.test'\nnumbers = ['+49711']\ntoken_sha256 = '{}'\n",
            digest(TOKEN)
        );
        stage.write("office.toml", &(stage.read("office.toml") + &tenant));
        world.run_commands();
        let mut customer = Customer::new(&world);
        let [caller, callee] = &mut customer.talking;
        let outgoing = caller.call("12").expect("it dials");
        let incoming = callee.new_call(Event::Incoming).expect("it rings");
        callee.tell("answer", incoming).expect("it answers");
        let mut from_carrier = Pair::new(&world, Moment::Incoming, "udp");
        from_carrier.talk().expect("they talk");
        customer.round(&world, 0);

        let object = "objects put acme.test/numbers/600 to=11";
        for host in [1, 0] {
            replace(&mut world, host, &new);
            world.hosts[host].rehome(object).succeeded();
            customer.round(&world, 1 - host);
        }
        replace(&mut world, 2, &new);
        customer.round(&world, 2);
        world.hosts[2].rehome(object).succeeded();
        let history = world.hosts[2].rehome("objects changes acme.test").succeeded();
        assert_has(&history, &["acme.test/trunks/console  changed", "acme.test/menus/m4  made"]);

        for host in [0, 1, 2] {
            replace(&mut world, host, &old);
            customer.round(&world, (host + 1) % 3);
        }
        from_carrier.hang_up().expect("the carrier's call has gone on");
        let [caller, callee] = &mut customer.talking;
        caller.tell("hang up", outgoing).expect("it hangs up");
        callee.wait(Event::Ended, incoming).expect("the tenant's call has gone on");
        let calls = format!("calls: {},", 2 * customer.rounds + 1);
        wait_until(&calls, SOON, || {
            world.hosts[0].rehome("cdrs --tenant acme.test").printed().contains(&calls)
        });
    });
}
