//! The example files of two sites as they are shipped, and `manual-failover.md` as it is printed.
//!
//! Site 1 dies twice with nobody at the keyboard. Then `auto_failover` is switched off, and it dies
//! twice more under the commands of the page. The same calls are held through the first three.

mod shipped;

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use admin_api::{HealthState, RouteReply};
use sip_message::Method;

use crate::harness::agent::Agent;
use crate::harness::pair::{End, Pair, SOON, Talk};
use crate::harness::process::Node;
use crate::harness::stage::{Stage, tail};
use crate::harness::{config, sized, wait_for};
use shipped::Shipped;

const PAGE: &str = include_str!("../../../../docs/operating/manual-failover.md");
const CALLS: usize = 20;

/// The commands of the page that have not been run yet, each with the output that is shown.
struct Page(VecDeque<(&'static str, Vec<&'static str>)>);

impl Page {
    fn new() -> Self {
        let mut commands = VecDeque::new();
        for block in PAGE.split("```").filter_map(|block| block.strip_prefix("console\n")) {
            for line in block.lines().map(str::trim) {
                match line.strip_prefix("$ ") {
                    Some(command) => commands.push_back((command, Vec::new())),
                    None => commands.back_mut().expect("a command comes first").1.push(line),
                }
            }
        }
        Self(commands)
    }

    /// Runs the next command. What the page shows of routes and recommendations must be printed.
    fn run(&mut self, sites: &mut Shipped, begins: &str) {
        let (command, shown) = self.0.pop_front().expect("the page has one more command");
        assert!(command.starts_with(begins), "`{command}` is not the `{begins}` that is due");
        let printed = sites.run(command);
        let exact = ["recommended", "calls of", "new calls", "removal"];
        for line in shown.iter().filter(|line| exact.iter().any(|it| line.starts_with(it))) {
            assert!(printed.contains(line), "`{command}` did not print {line:?} but\n{printed}");
        }
    }
}

/// The caller presses hold; how long after `since` it hears that the callee has agreed.
fn press_hold(pair: &mut Pair, talk: &mut Talk, since: Instant) -> Duration {
    let mut hold = talk.caller.request(&mut pair.caller, Method::Invite);
    hold.body = String::from_utf8_lossy(&hold.body).replace("sendrecv", "sendonly").into();
    pair.caller.ask(&hold);
    let there = pair.request(End::Callee, &Method::Invite).expect("the call lives");
    assert!(String::from_utf8_lossy(&there.body).contains("a=sendonly"));
    pair.agree(talk, End::Caller, &there).expect("it is on hold").at - since
}

/// Site 1 gets `signal`, and nobody does anything. Afterwards its calls are brought home by
/// order, which is sooner than they would go by themselves.
fn unattended(sites: &mut Shipped, pair: &mut Pair, talks: &mut [Talk], signal: &str) -> Duration {
    sites.wait_protected(talks.len());
    let killed_at = Instant::now();
    sites.signal("site1", signal);
    let took = press_hold(pair, &mut talks[0], killed_at);
    // At the short size other tests keep the machine busy. A phone's own repetition takes 7.5 s.
    assert!(took <= Duration::from_secs(sized(7, 2)), "{took:?} after {signal}");
    sites.wait("site2", "has woken all", |status| status.calls_dormant.values().all(|n| *n == 0));

    // A balancer that restarts keeps the route, and finds a site healthy without the long wait.
    sites.start("site1");
    sites.wait("site1", "serves", |status| status.state == "serving");
    sites.start("balancer");
    sites.wait_judged(HealthState::Healthy);
    let back = wait_for("the merge", SOON, || sites.route().filter(|it| !it.health[&1].fenced));
    assert_eq!(back.serves[&1], 2);
    sites.run("rehome route set 1=1 --weights 1=1,2=0 --admin http://127.0.9.1:8080");
    took
}

/// The first screen of the page; how many commands it has.
fn by_hand(sites: &mut Shipped, pair: &mut Pair, talks: &mut [Talk], page: &mut Page) -> usize {
    let before = page.0.len();
    sites.wait_protected(talks.len());
    sites.signal("site1", "-KILL");
    let dead = sites.wait_judged(HealthState::Dead);
    let logged = format!("run=\"{}\"", dead.health[&1].commands.join(" && "));
    wait_for("the commands in the log", SOON, || sites.log("balancer").find(&logged));
    page.run(sites, "rehome sites");
    page.run(sites, "rehome route set");
    page.run(sites, "rehome backup activate");
    wait_for("no more steps", SOON, || sites.route()?.health[&1].steps.is_empty().then_some(()));
    press_hold(pair, &mut talks[1], Instant::now());
    page.run(sites, "rehome serve");
    sites.wait_judged(HealthState::Healthy);
    page.run(sites, "rehome sites");
    page.run(sites, "rehome route set");
    assert_eq!(sites.route().expect("it runs").health[&1].advice, None);
    before - page.0.len()
}

#[test]
fn the_shipped_sites_lose_no_call_with_nobody_at_the_keyboard_or_by_the_page() {
    let stage = Stage::new("night");
    let mut sites = Shipped::start_all(&stage);
    let agent = |name, at: &str| Agent::new(name, at.parse().expect("an address"), shipped::EDGE);
    sites.wait_judged(HealthState::Healthy);
    let callee = agent("callee", "127.0.8.1:5060");
    let mut pair = Pair { caller: agent("stranger", "127.0.6.1:5090"), callee };
    pair.caller.invite();
    pair.response(End::Caller, &Method::Invite, &[403]).expect("it is no open relay");
    pair.caller = agent("caller", "127.0.7.1:5090");
    let mut talks = pair.calls(CALLS);

    // A process that is killed closes its connections; a machine that vanishes does not.
    let [killed, vanished] =
        ["-KILL", "-STOP"].map(|signal| unattended(&mut sites, &mut pair, &mut talks, signal));

    let file = stage.read("balancer.toml");
    stage.write("balancer.toml", &file.replace("auto_failover = true", "auto_failover = false"));
    sites.start("balancer");
    let mut page = Page::new();
    let commands = by_hand(&mut sites, &mut pair, &mut talks, &mut page);
    assert!(commands <= 8, "{commands} commands");
    pair.hang_up_all(&mut talks);

    // New calls begin at site 1 again, and so site 2 gets their copies.
    sites.wait("site2", "keeps no copy", |status| status.calls_dormant.values().all(|n| *n == 0));
    pair.call().expect("it is answered");
    sites.wait_protected(1);
    page.run(&mut sites, "export REHOME_ADMIN");
    page.run(&mut sites, "rehome route show");
    sites.signal("site1", "-KILL");
    sites.wait_judged(HealthState::Dead);
    page.run(&mut sites, "rehome backup delete");
    sites.wait("site2", "keeps no copy", |status| status.calls_dormant.values().all(|n| *n == 0));
    assert_eq!(page.0.front(), None, "a command of the page was not run");
    stage.say(&format!(
        "{CALLS} calls held through three deaths, none lost; hold was answered {killed:.2?} after \
         the kill, and {vanished:.2?} after the site fell silent; by hand: {commands} commands"
    ));
}

#[test]
fn balancers_share_an_order_and_one_that_starts_learns_it() {
    let stage = Stage::new("night_balancers");
    let [admins, engines] = [(); 2].map(|()| [stage.address(), stage.address()]);
    let sites = [(1, &engines[..1], 1), (2, &engines[1..], 0)];
    let [mut a, mut b] = [("a", 0), ("b", 1)].map(|(name, index)| {
        let text = config::balancer(admins[index], stage.address(), stage.address(), &sites);
        let peers = format!("peers = \"{}\"\n", admins[1 - index]);
        Node::start(&stage, name, &config::with_balancer_keys(&text, &peers), admins[index])
    });
    let follows = |node: &Node, order: &RouteReply| {
        let heard = wait_for("the same version", SOON, || {
            node.admin()
                .get::<RouteReply>("/v1/route")
                .ok()
                .filter(|it| it.version == order.version)
        });
        assert_eq!((&heard.serves, &heard.weights), (&order.serves, &order.weights));
    };
    a.wait_serving();
    let away = a.admin().route(1, 2, &[(1, 0), (2, 1)]);
    follows(&b, &away);
    a.kill();
    a.start_again();
    follows(&a, &away);
    b.wait_serving();
    follows(&a, &b.admin().route(1, 1, &[(1, 3), (2, 1)]));
}

#[test]
fn two_sites_with_one_id_say_so_once() {
    let stage = Stage::new("night_twins");
    let listen = [stage.address(), stage.address()];
    let mut twins = [("a", 0), ("b", 1)].map(|(name, index)| {
        let admin = stage.address();
        let text = config::head("state", 1, Some(&stage.path(name)), admin)
            + &config::tier_listen(stage.address())
            + &config::sites(listen[index], 2, listen[1 - index]);
        (name, Node::start(&stage, name, &text, admin))
    });
    for (name, node) in &mut twins {
        node.wait_until("has met its twin again and again", SOON * 3, |status| {
            status.counters.get("links_same_id").is_some_and(|met| *met >= 5)
        });
        let log = tail(&stage.path(&format!("{name}.log")), usize::MAX);
        let (_, after) = log.split_once("two sites have one `site.id`").expect("it says why");
        let is_noise = |line: &&str| line.contains("link") || line.contains("site.id");
        assert_eq!(after.lines().skip(1).find(is_noise), None);
    }
}
