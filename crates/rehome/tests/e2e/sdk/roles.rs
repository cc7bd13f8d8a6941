//! Applications behind HTTP as a registrar, as a proxy, and in the place of an operator.

use serde_json::{Value, json};
use sip_message::{HeaderName, Method};

use super::script::{Script, example, python};
use super::site::{self, PATIENT, T1, dial, hear, status, wait_until};
use crate::harness::pair::{End, Pair};
use crate::harness::stage::Stage;
use crate::harness::two_sites::TwoSites;

/// Passes what it is told on to `rehome.backup`, and remembers what it hears.
const OPERATOR: &str = "from rehome import *
app = Application()
app.on(Told)(lambda call, it: (call.remember(600), call.ask('q', BACKUP, it.body, within=60)))
app.on(Replied)(lambda call, it: call.state.update(refused=it.error is not None))
app.on(TakenOver)(lambda call, it: print('moved from', it.former_site, 'to', it.site))
app.serve()";

#[test]
fn a_registrar_keeps_its_bindings_and_a_proxy_hears_the_end() {
    let stage = Stage::new("sdk_registrar");
    let [at, callee] = stage.addresses();
    let mut script = Script::serve(&stage, "registrar", &mut example("registrar.py"), at);
    let section = format!(
        "[application.own]\nurl = 'http://{at}/'\nmethods = ['REGISTER', 'INVITE']\n\
         key = 'to'\n{PATIENT}"
    );
    let (_node, mut pair) = site::start(&stage, 1, callee, &section);
    dial(&mut pair, "alice", "bob");
    assert_eq!(status(&mut pair, &Method::Invite), 480);
    let (bob, agent) = ("sip:bob@example.com", &mut *pair.caller);
    let mut register =
        user_agent::Dialog::outgoing(agent, bob, bob).request(agent, Method::Register);
    register.headers.set(HeaderName::Contact, format!("<sip:bob@{callee}>"));
    pair.caller.ask(&register);
    assert_eq!(status(&mut pair, &Method::Register), 200);
    let dialog = dial(&mut pair, "alice", "bob");
    let invite = hear(&mut pair, End::Callee, &Method::Invite);
    let mut talk = pair.answer(dialog, &invite).expect("the call is proxied");
    pair.hang_up(&mut talk, End::Callee).expect("so is its BYE");
    wait_until(&mut pair, "the end", || script.has_said("gone: its phone has hung up"));
}

#[test]
fn an_application_that_may_activates_the_backup_of_a_dead_site() {
    let mut stage = Stage::new("sdk_backup");
    let [at, callee] = stage.addresses();
    let mut script =
        Script::serve(&stage, "operator", &mut python(&stage.write("o.py", OPERATOR)), at);
    let keys = format!("url = 'http://{at}/'\n{PATIENT}");
    stage.configure(
        "site",
        format!("[application.a]\n{keys}[application.b]\n{keys}may_order_backup = true\n"),
    );
    let mut sites = TwoSites::start(&stage, callee);
    let (mut pair, admin) = (Pair::new(&stage, callee, sites.edge, T1), sites.two.admin());
    pair.call().expect("a call");
    sites.wait_crossed(1);
    let order = |target: &str| {
        admin.post::<Value>(&format!("/v1/applications/{target}?wait"), &json!({ "activate": 1 }))
    };
    assert!(order("a/k").expect_err("it may not").contains("may_order_backup"));
    let is_refused =
        || admin.get::<Value>("/v1/applications/b/k").ok()?["state"]["refused"].as_bool();
    order("b/k").expect("it may");
    wait_until(&mut pair, "a refusal while site 1 lives", || is_refused() == Some(true));
    sites.one.kill();
    sites.two.wait_until("misses site 1", super::script::PATIENCE, |it| !it.peers[&1].alive);
    order("b/k").expect("it may");
    wait_until(&mut pair, "the call to wake", || script.has_said("moved from 1 to 2"));
}
