//! What an operator does with a deployment later: `docs/guide/hosts.md`.

use std::fs;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::machine::{Fault, Machine};
use super::outage::{Moment, Pair};
use super::world::{OLD_MESSAGE, Recipe, World};
use super::{PASSING, SOON};
use crate::harness::program::assert_has;
use crate::harness::servers::etcd::Etcd;
use crate::harness::servers::nats::Nats;
use crate::harness::{netns, wait_until};
use crate::office;

pub(super) fn read(machine: &Machine, file: &str) -> String {
    fs::read_to_string(machine.home.join(file)).expect("a host has this file")
}

/// Asks the site process of a host.
pub(super) fn ask(
    at: &Machine,
    token: &str,
    (method, path): (&str, &str),
    body: &Value,
) -> Result<Value, String> {
    let (url, ca) = (format!("https://{}:8081", at.host.ip), at.home.join("ca.pem"));
    let client = cli::Client::trusting(&url, Some(token.into()), Some(&ca)).expect("it has a CA");
    let said = netns::on(Some(&at.host), || client.text(method, path, &body.to_string()));
    said.map(|text| serde_json::from_str(&text).unwrap_or_default()).map_err(|it| it.to_string())
}

#[test]
fn a_call_outlasts_a_rolling_restart_and_a_host_that_joins_anew() {
    office::test("deployment_upkeep", |stage| {
        let mut world = World::as_printed(stage, Recipe::Dns);
        let mut pair = Pair::new(&world, Moment::Talking, "udp");
        pair.talk().expect("they talk");
        let [a, b, w] = &world.hosts;
        for line in ["users", "calls", "route show", "statistics", "applications", "backup stats"] {
            for admin in ["10.3.0.1:8080", "10.2.0.1:8080", "10.1.0.1:8081"] {
                w.rehome(&format!("{line} --admin https://{admin}")).succeeded();
            }
        }
        assert_sip_stays_local(a, "10.1.0.1");
        a.rehome("replication sweep --wait").succeeded();
        let far_relay = cli::Client::new("127.0.0.74:2225", None).expect("it is an address");
        assert_eq!(
            netns::on(Some(&a.host), || far_relay.text("GET", "/ping", "")).expect("a tunnel"),
            "pong\n"
        );
        let (token, secret) = (read(b, "admin.token"), read(b, "secret.hex"));
        let trunk =
            json!({ "settings": { "domain": "198.51.100.2:5060", "user": "u" }, "password": "p" });
        ask(a, &token, ("PUT", "/v1/trunks/second"), &trunk).expect("any host's token counts");
        wait_until("the trunk at w", SOON, || read(w, "deployment.toml").contains("second"));
        let more = "[application.crm]\nurl = 'http://127.0.0.1:9/'\nmethods = ['MESSAGE']\n\
                    [session_timer]\nexpires_s = 1700\n";
        stage.write("new.toml", &(read(w, "deployment.toml") + more));
        assert_has(&w.rehome("apply new.toml --wait-s 90").succeeded(), &["restarts one host"]);
        [a, b].iter().for_each(|it| assert_has(&it.rehome("applications").succeeded(), &["crm"]));

        let old = world.hosts[1].wipe();
        let [a, b, w] = &world.hosts;
        let join = w.rehome("invite b").succeeded().replace("rehome ", "");
        b.rehome(&join).succeeded();
        world.wait(0, "drill", |it| it["passed"] == true);
        assert!(b.home.join(OLD_MESSAGE).exists());
        assert_has(&ask(a, &token, ("GET", "/v1/status"), &Value::Null).unwrap_err(), &["wrong"]);
        assert!(read(a, "secret.hex").contains(&secret), "the call needs the old secret");
        pair.hang_up().expect("the call has gone on");
        wait_until("a new secret", 2 * SOON, || !read(a, "secret.hex").contains(&secret));

        let old = fs::rename(&old, stage.path("stolen")).map(|()| stage.path("stolen"));
        let b = &mut world.hosts[1];
        b.wipe();
        assert_has(&b.rehome(&join).err, &["the token is used"]);
        b.home = old.expect("the test's folder is writable");
        assert_has(&b.rehome("serve").err, &["this host was replaced"]);
        fs::remove_file(b.home.join("service.pid")).expect("it has run");
    });
}

#[test]
fn a_drill_names_what_is_broken_at_the_backup() {
    office::test("deployment_drill", |stage| {
        let world = World::as_printed(stage, Recipe::MovingAddress);
        let mut pair = Pair::new(&world, Moment::Talking, "udp");
        pair.talk().expect("they talk");
        for (blocked, cause) in [
            ("ip daddr 198.51.100.10 udp dport 5060", "edge b to site 1: REGISTER gets no answer"),
            ("udp dport 20000-29999", "relay b: no RTP from w passes 203.0.113.1"),
            ("ip daddr 198.51.100.2", "edge b: only the other host gets answers from 198.51.100.2"),
            ("tcp dport 7400", "host b: it is not reached"),
            ("tcp dport 9100", "site 1: the other site does not take the call"),
            ("ip daddr 203.0.113.254", "host b: it has no BGP session with 203.0.113.254"),
        ] {
            world.hosts[1].block(&[blocked]);
            // Pings and BFD take some seconds to miss their peer.
            crate::harness::let_pass(Duration::from_secs(8));
            let drill = world.hosts[0].rehome("drill");
            assert_has(&drill.out, &[cause]);
            assert_eq!(drill.status.code(), Some(1));
            world.wait(2, "watch --once", |it| it["findings"].to_string().contains("DrillFails"));
            world.hosts[1].block(&[]);
            world.wait(0, "drill", |it| it["passed"] == true);
        }
        world.wait_only(&PASSING);
        pair.hang_up().expect("no drill has touched the call");
    });
}

#[test]
fn a_change_reaches_both_sites_among_100_000_restored_users() {
    office::test("deployment_users", |stage| {
        let world = World::as_printed(stage, Recipe::Dns);
        let [a, b, _] = &world.hosts;
        a.rehome("export all.json").succeeded();
        let (token, mut export) =
            (read(a, "admin.token"), stage.read("all.json").parse::<Value>().expect("JSON"));
        let engines_have = |users: usize| {
            [a, b].iter().all(|at| {
                let status = ask(at, &token, ("GET", "/v1/status"), &Value::Null);
                status.is_ok_and(|it| it["directory"][1]["users"] == users + 2)
            })
        };
        for users in [1_000, 100_000] {
            let user = |it| {
                let (md5, sha256) = (format!("{it:032}"), format!("{it:064}"));
                json!({ "name": format!("u{it}"), "md5": md5, "sha256": sha256 })
            };
            export["users"] = (0..users).map(user).collect();
            stage.write("all.json", &export.to_string());
            a.rehome("restore all.json").succeeded();
            wait_until("all users", 3 * SOON, || engines_have(users));
            // The hosts still offer each other the restored entries, and a drill waits for that.
            world.wait(0, "drill", |it| it["passed"] == true);
            wait_until("the drill's users to go", SOON, || engines_have(users));
            let (mut commands, mut slowest) = (Duration::ZERO, Duration::ZERO);
            for number in 1..=20 {
                let began = Instant::now();
                a.rehome(&format!("users remove u{number}")).succeeded();
                commands += began.elapsed();
                wait_until("the removal", SOON, || engines_have(users - number));
                slowest = slowest.max(began.elapsed());
            }
            let mean = commands / 20;
            stage.say(&format!(
                "{users} users: command {mean:.0?}, at both sites within {slowest:.1?}"
            ));
        }
    });
}

#[test]
fn the_file_grows_to_a_site_of_two_hosts() {
    office::test("deployment_grows", |stage| {
        let all = [("a", 1), ("b", 2), ("w", 3), ("c", 4)];
        let [a, b, w, c] = &all.map(|(name, number)| Machine::on_loopback(stage, name, number));
        let entry = |it: &Machine, site| {
            format!(
                "[[deployment.hosts]]\nname = '{}'\naddress = '{}'\nsite = {site}\n",
                it.name, it.host.ip
            )
        };
        let join = |it: &Machine| {
            let command = a.rehome(&format!("invite {}", it.name)).succeeded();
            it.rehome(&command.replace("rehome ", "")).succeeded();
        };
        let text = format!(
            "users = {{}}\nregistrar.domains = ['x.test']\n{}",
            entry(a, 1) + &entry(b, 2) + &entry(w, 0)
        );
        stage.write("d.toml", &text);
        a.rehome("init d.toml --host a").succeeded();
        [b, w].into_iter().for_each(join);
        a.rehome("drill").succeeded();

        let (etcd, nats) = (Etcd::start(stage.folder()), Nats::start(stage.folder()));
        let (text, endpoint, queue) = (text + &entry(c, 1), etcd.endpoint(), nats.address());
        stage.write("d.toml", &text);
        assert_has(&a.rehome("apply d.toml").err, &["need etcd and NATS"]);
        let servers =
            format!("coordination.endpoints = ['{endpoint}']\nqueue.url = 'nats://{queue}'");
        stage.write("d.toml", &format!("{text}[deployment.site.1]\n{servers}"));
        assert_has(
            &a.rehome("apply d.toml --wait-s 60").out,
            &["b: serves", "c: it has not joined"],
        );
        join(c);
        c.rehome("drill").succeeded();
        assert_has(&c.rehome("partitions").succeeded(), &["a        c"]);
    });
}

#[test]
fn mistakes_of_an_operator_cost_no_host_and_no_change() {
    office::test("deployment_mistakes", |stage| {
        let mut world = World::as_printed(stage, Recipe::Dns);
        let [a, b, w] = &world.hosts;
        let apply = |at: &Machine, from: &str, to: &str| {
            stage.write("new.toml", &read(at, "deployment.toml").replace(from, to));
            at.rehome("apply new.toml --wait-s 5").printed()
        };
        assert_has(&apply(a, "\"b\"", "\"berlin\""), &["host b runs", "shut it out"]);
        assert_has(&apply(a, "10.2.0.1", "10.2.0.44"), &["another address"]);
        assert_has(&apply(a, ":5061", ":8081"), &["need the port"]);
        a.rehome("export all.json").succeeded();
        assert_has(&apply(a, "= 3600", "= 7200"), &["drill_every_s = 7200"]);
        a.rehome("restore all.json").succeeded();
        assert_has(&read(b, "deployment.toml"), &["7200"]);
        std::thread::scope(|scope| {
            [a, w].map(|it| scope.spawn(|| it.rehome("drill").succeeded())).len()
        });

        stage.write("b/carrier.password", "newer");
        b.rehome("apply b/deployment.toml").succeeded();
        stage.write("w/deployment.toml", "an edit");
        assert_has(&apply(a, "456", "450"), &["carrier.password here is an earlier one"]);
        assert_eq!(
            [read(w, "files/carrier.password"), read(w, "unapplied.toml")],
            ["newer", "an edit"]
        );

        world.hosts[1].suffer(Fault::CutOff);
        world.wait(0, "status", |it| it["conditions"].to_string().contains("HostAway"));
        let [a, b, _] = &world.hosts;
        apply(b, "450", "451");
        apply(a, r#"450" = "alice"#, r#"450" = "bob"#);
        assert_has(&apply(a, "calls.jsonl", "cdrs"), &["a: the other site is away"]);
        world.hosts[1].recover(Fault::CutOff);
        world.wait(2, "hosts", |it| it.to_string().contains("overruled.toml"));
        assert_has(&read(&world.hosts[1], "overruled.toml"), &["451"]);
        wait_until("the restart", SOON, || world.hosts[1].home.join("files/cdrs").exists());
    });
}

/// The edge and the site of a host have each sent SIP through their Unix socket.
fn assert_sip_stays_local(host: &Machine, address: &str) {
    for port in [8080, 8081] {
        let status = host.rehome(&format!("status --json --admin https://{address}:{port}"));
        let status: Value = serde_json::from_str(&status.succeeded()).expect("it is JSON");
        assert!(status["counters"]["frames_local"].as_u64() > Some(0), "at port {port}");
    }
}
