//! Objects and the file are changed at all hosts, while hosts are cut off and killed.

mod clients;

use std::process::Command;

use serde_json::{Value, json};

use super::SOON;
use super::machine::{Fault, Machine};
use super::upkeep::{ask, read};
use super::world::{Recipe, World};
use crate::harness::program::{self, assert_has};
use crate::harness::{let_pass, wait_until};
use crate::office;
use crate::phone::Event;
use clients::Clients;

fn api(at: &Machine, method: &str, path: &str, body: &Value) -> Result<Value, String> {
    ask(at, &read(at, "admin.token"), (method, path), body)
}

#[test]
fn eight_clients_lose_no_acknowledged_change_to_a_cut_or_a_kill() {
    office::test("deployment_clients", |stage| {
        let mut world = World::as_printed(stage, Recipe::Dns);
        world.hosts[2].rehome("objects put t.test").succeeded();
        let clients = Clients::start(&world.hosts);
        for fault in [Fault::CutOff, Fault::Killed] {
            for host in 0..world.hosts.len() {
                clients.await_changes_at(host);
                world.hosts[host].suffer(fault);
                clients.await_changes_at(usize::from(host == 0));
                world.hosts[host].recover(fault);
                clients.await_changes_at(host);
            }
        }
        stage.say(&clients.stop_and_judge(&world.hosts));
    });
}

#[test]
fn a_host_that_was_away_erases_all_that_it_has_of_a_tenant() {
    office::test("deployment_erasure", |stage| {
        let mut world = World::new(stage, Recipe::Dns);
        let shared = stage.read("office.toml").replace("[[trunk]]", "[[trunk]]\nshared = true");
        stage.write("office.toml", &shared);
        world.run_commands();
        let a = &world.hosts[0];
        a.rehome("objects put t.test numbers=+49711").succeeded();
        a.rehome("objects put t.test/users/kunigunde numbers=+49711987654").succeeded();
        let mut caller = world.outsider();
        caller.shows(Event::Ready).expect("it starts");
        let call = caller.call("+49711987654").expect("it dials");
        caller.ear.wait(1_000, 10).expect("voicemail beeps");
        let length_of_message = std::time::Duration::from_secs(3);
        let_pass(length_of_message);
        caller.tell("hang up", call).expect("it hangs up");
        let has_box = |at: &Machine| at.home.join("recordings/voicemail/kunigunde@t.test").exists();
        let traces = |at: &Machine| {
            let mut grep = Command::new("grep");
            // The databases of calls keep their old pages until those are overwritten.
            grep.args(["--exclude=queue.sqlite*", "--exclude=lasting.sqlite*"]);
            grep.args(["-rlE", "kunigunde|711987654"]).arg(&at.home);
            program::run(&mut grep).out
        };
        wait_until("the message and its CDR at both sites", SOON, || {
            world.hosts[..2].iter().all(|at| has_box(at) && traces(at).contains("calls.jsonl"))
        });

        world.hosts[1].suffer(Fault::CutOff);
        world.hosts[1].rehome("objects put t.test/users/kunigunde2").succeeded();
        world.hosts[1].suffer(Fault::Killed);
        for line in ["patch t.test suspended=true", "delete t.test", "put t.test"] {
            world.hosts[0].rehome(&format!("objects {line}")).succeeded();
        }
        world.hosts[1].recover(Fault::Killed);
        for at in [1, 0, 2].map(|host| &world.hosts[host]) {
            crate::harness::try_wait_for(2 * SOON, || {
                (!has_box(at) && traces(at).is_empty()).then_some(())
            });
            assert!(!has_box(at));
            assert_eq!(traces(at), "");
            assert_eq!(at.rehome("objects list t.test").succeeded(), "");
        }
    });
}

#[test]
fn behind_a_cut_a_number_keeps_its_first_owner_and_changes_of_the_file_are_merged() {
    office::test("deployment_objects", |stage| {
        let mut world = World::as_printed(stage, Recipe::Dns);
        let opened = read(&world.hosts[0], "deployment.toml");
        world.hosts[1].suffer(Fault::CutOff);
        for at in &world.hosts[..2] {
            let said = at.rehome(&format!("objects put {}.test numbers=+49711", at.name));
            assert_has(&said.succeeded(), &["the other site has not stored the change yet"]);
            let trunk = json!({ "settings": { "domain": "198.51.100.2:5060", "watch_s": 0 } });
            api(at, "PUT", &format!("/v1/trunks/of-{}", at.name), &trunk).expect("it is sound");
        }
        world.hosts[1].suffer(Fault::Killed);
        world.hosts[1].recover(Fault::Killed);
        world.wait(2, "watch --once", |it| {
            it.to_string().contains("b.test, `numbers`: +49711 overlaps")
        });

        let [a, b, _] = &world.hosts;
        let has_both = |at: &Machine| {
            ["of-a", "of-b"].iter().all(|it| read(at, "deployment.toml").contains(it))
        };
        wait_until("both trunks", SOON, || world.hosts.iter().all(has_both));
        stage.write("a/deployment.toml", &(opened + "[[user]]\nname = 'late'\n"));
        assert_has(&a.rehome("apply a/deployment.toml").printed(), &["both changes are merged"]);
        wait_until("the user", SOON, || read(b, "deployment.toml").contains("'late'"));
        assert!(has_both(b));
        let made = [
            "-/trunks/of-a  made by the operator",
            "-/trunks/of-b  made",
            "users/late  made by a command",
        ];
        assert_has(&b.rehome("objects changes -").succeeded(), &made);
    });
}
