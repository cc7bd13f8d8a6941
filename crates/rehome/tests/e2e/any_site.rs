//! Applications meet the same state at both sites: an event that is posted to both acts once, and a
//! user who registered at one is found at the other, also after the first has died.

use std::process::{Child, Command, Stdio};
use std::time::Duration;

use admin_api::ToldReply;
use sip_message::{HeaderName, Method};
use user_agent::Dialog;

use crate::harness::config::{self, Intake};
use crate::harness::pair::{End, Pair, T1};
use crate::harness::process::{Node, PROGRAM};
use crate::harness::stage::Stage;
use crate::harness::{example, sized, wait_for};

const PATIENCE: Duration = Duration::from_secs(30);
const BOB: &str = "sip:bob@home.test";
const SECTIONS: &str =
    "[applications]\norder = [\"ring\", \"click\"]\n\n[registrar]\ndomains = [\"home.test\"]\n";

/// Posts one event to all of `sites` at once, and again where it is not taken.
fn tell<const N: usize>(sites: [&Node; N], key: &str, once: &str, body: &str) -> [ToldReply; N] {
    let post = |site: &Node| -> Child {
        let url = format!("http://{}", site.admin().address);
        let mut command = Command::new(PROGRAM);
        command.args(["tell", "click", key, body, "--idempotency-key", once]);
        command
            .args(["--admin", &url, "--json"])
            .stdout(Stdio::piped())
            .spawn()
            .expect("it is built")
    };
    sites.map(|site| (site, Some(post(site)))).map(|(site, mut first)| {
        wait_for("the event is taken", PATIENCE, || {
            let output =
                first.take().unwrap_or_else(|| post(site)).wait_with_output().expect("it ends");
            output.status.success().then(|| serde_json::from_slice(&output.stdout).expect("JSON"))
        })
    })
}

/// Calls a user through the second site; his registered phone rings.
fn ring_bob(pair: &mut Pair) {
    let dialog = pair.caller.dial("sip:alice@else.test", BOB);
    let there = pair.request(End::Callee, &Method::Invite).expect("a phone rings");
    assert!(there.uri.to_string().starts_with("sip:desk@"), "{}", there.uri);
    let mut talk = pair.answer(dialog, &there).expect("they talk");
    pair.hang_up(&mut talk, End::Caller).expect("the call ends");
}

#[test]
fn events_and_registrations_are_the_same_at_both_sites() {
    let mut stage = Stage::new("any_site");
    stage.run_as("", &example::program());
    let [phones, sips, links] = [(); 3].map(|()| [stage.address(), stage.address()]);
    let mut sites = [(1, 0), (2, 1)].map(|(id, at): (u16, usize)| {
        let (admin, data) = (stage.address(), stage.subfolder(&format!("data{id}")));
        let text = config::head("all", id, Some(&data), admin)
            + &config::sip(sips[at], &Intake::Listen(sips[at]), phones[1], 500)
            + &config::sites(links[at], 3 - id, links[1 - at])
            + SECTIONS;
        // Sites that miss each other on a busy machine would both begin a record.
        let text = config::patient_with_peers(&text);
        Node::start(&stage, &format!("site{id}"), &text, admin)
    });
    for site in &mut sites {
        site.wait_until("hears the other", PATIENCE, |status| {
            status.state == "serving" && status.peers.values().any(|peer| peer.state == "serving")
        });
    }
    let [mut one, mut two] = sites;
    let [mut at_one, mut at_two] = [0, 1].map(|at| Pair::new(&stage, phones[at], sips[at], T1));

    let mut dialog = Dialog::outgoing(&mut at_one.caller, BOB, BOB);
    let mut register = dialog.request(&mut at_one.caller, Method::Register);
    register.headers.set(HeaderName::Contact, format!("<sip:desk@{}>", phones[1]));
    at_one.caller.ask(&register);
    at_one.response(End::Caller, &Method::Register, &[200]).unwrap();
    ring_bob(&mut at_two);

    let order = format!(r#"{{"a": "sip:a@{0}", "b": "sip:b@{0}"}}"#, phones[0]);
    let rounds = sized(10, 200);
    for round in 0..rounds {
        let [first, second] = tell([&one, &two], &format!("order-{round}"), "click", &order);
        assert!(first.call == second.call && (first.repeated || second.repeated), "{first:?}");
        let invite = at_one.request(End::Callee, &Method::Invite).unwrap();
        at_one.callee.respond(&invite, 486);
        at_one.request(End::Callee, &Method::Ack).unwrap();
    }
    let rang_again = at_one.callee.take_request(&Method::Invite);
    assert!(rang_again.is_none(), "each order rang once");

    let [before] = tell([&one], "kept", "1", r#"{"hang_up": true}"#);
    one.wait_until("has nothing at risk", PATIENCE, |status| {
        status.at_risk.values().all(|risk| risk.calls == 0)
    });
    one.kill();
    two.wait_until("misses the other", PATIENCE, |status| !status.peers[&1].alive);
    let [after] = tell([&two], "kept", "1", r#"{"hang_up": true}"#);
    assert_eq!((&after.call, after.repeated), (&before.call, true));
    let [new] = tell([&two], "new", "1", r#"{"hang_up": true}"#);
    assert_ne!(new.call, after.call, "a site that is silent for long holds up no new name");
    ring_bob(&mut at_two);
    stage.say(&format!("{rounds} events were posted to both sites at once, and each acted once"));
}
