//! Watchers at two sites of many processes: a primary and an engine die during a push, and the
//! sites are told different states while they do not hear each other. And watchers that rest in
//! the databases of two sites while one of these dies.
//!
//! The boxes do without `user-agent`, since each repeats its one fixed SUBSCRIBE until a NOTIFY
//! comes, whatever the answer was, and the shared agent stops at the first final answer.

use std::net::{SocketAddr, UdpSocket};
use std::time::Duration;

use serde_json::Value;
use sip_message::{Limits, Message, Response, StatusCode, parse_datagram};

use crate::harness::admin::Admin;
use crate::harness::ground::{self, Ground};
use crate::harness::many_sites::{Layout, ManySite, ManySites};
use crate::harness::netns::Wan;
use crate::harness::program::ask;
use crate::harness::stage::Stage;
use crate::harness::two_sites::TwoSites;
use crate::harness::{netns, sized, try_wait_for, wait_for, wait_until};

const SOON: Duration = Duration::from_secs(60);
pub(crate) const STATE: &str = "/v1/resources/firmware/state";

/// Boxes behind one socket, with the CSeq and the body of each NOTIFY that they have heard.
struct Boxes {
    socket: UdpSocket,
    edge: SocketAddr,
    heard: Vec<Vec<(u32, String)>>,
}

impl Boxes {
    fn answer(&mut self) {
        let mut area = [0; 4_096];
        while let Ok(read) = self.socket.recv(&mut area) {
            let parsed = parse_datagram(&area[..read].to_vec().into(), &Limits::default());
            let Ok(Message::Request(notify)) = parsed else { continue };
            let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
            let id = text(notify.headers.call_id().expect("it has one"));
            let heard = &mut self.heard[id.parse::<usize>().expect("it is ours")];
            let it = (notify.headers.cseq().expect("it has one").number, text(&notify.body));
            if !heard.contains(&it) {
                heard.push(it);
            }
            let answer = Response::to_request(&notify, StatusCode::OK).print();
            self.socket.send_to(&answer, self.edge).expect("the socket sends");
        }
    }

    fn subscribe(&mut self, more: usize) {
        let at = self.socket.local_addr().expect("it is bound");
        self.heard.resize(self.heard.len() + more, Vec::new());
        wait_for("the first NOTIFYs", SOON, || {
            for number in (0..self.heard.len()).filter(|it| self.heard[*it].is_empty()).take(50) {
                let request = format!(
                    "SUBSCRIBE sip:firmware@boxes.test SIP/2.0\r\nMax-Forwards: 70\r\n\
                     Via: SIP/2.0/UDP {at};branch=z9hG4bK{number}\r\nCall-ID: {number}\r\n\
                     From: <sip:box@boxes.test>;tag=1\r\nTo: <sip:firmware@boxes.test>\r\n\
                     CSeq: 1 SUBSCRIBE\r\nContact: <sip:box@{at}>\r\nEvent: update\r\n\r\n"
                );
                self.socket.send_to(request.as_bytes(), self.edge).expect("the socket sends");
            }
            try_wait_for(Duration::from_millis(500), || {
                self.answer();
                self.heard.iter().all(|heard| !heard.is_empty()).then_some(())
            })
        });
    }

    /// Waits until so many have this as their last state.
    fn wait(&mut self, count: usize, state: &str) {
        wait_until(&format!("{count} boxes with {state:?}"), SOON, || {
            self.answer();
            let lasts = self.heard.iter().filter_map(|heard| heard.last());
            lasts.filter(|(_, body)| body == state).count() >= count
        });
    }
}

/// The whole answer. A request is repeated after 503, as the manual says.
pub(crate) fn http(admin: &Admin, method: &str, path: &str, body: &str) -> String {
    wait_for(&format!("an answer to {method} {path}"), SOON, || {
        let answer = String::from_utf8(admin.exchange(method, path, body).ok()?).ok()?;
        (!answer.starts_with("HTTP/1.1 503")).then_some(answer)
    })
}

fn put(site: &ManySite, state: &str) {
    let answer = http(&site.engines[0].admin(), "PUT", STATE, state);
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
}

fn start() -> Ground {
    let (mut stage, wan) = (Stage::new("resources"), Wan::start(&["one", "two", "edge"]));
    stage.move_to(wan.host("edge"));
    for engines in ["site1-e", "site2-e"] {
        stage.configure(engines, "[notifier]\nopen = [\"update\"]\n".into());
    }
    let layout = Layout {
        sites: ["one", "two"].map(|name| Some(wan.host(name))),
        edge: Some(wan.host("edge")),
        states: sized("[limits]\nnotify_per_s = 20\n\n", "[limits]\nnotify_per_s = 200\n\n"),
        ..Layout::default()
    };
    let callee = ground::phone(&stage);
    Ground { sites: ManySites::start_on(&stage, callee, &layout), wan, callee, stage }
}

/// What an operator sees of a site that has `half` of the watchers.
fn look(site: &mut ManySite, half: u64) {
    let urls: Vec<_> = site.states.iter().map(|state| state.node.admin().address).collect();
    let urls: Vec<_> = urls.iter().map(|address| format!("http://{address}")).collect();
    let arguments = ["resources", "firmware", "--wait", "--admin", &urls.join(",")];
    wait_until("all watchers in the list", SOON, || {
        let list: Value = ask(&site.gatekeeper(), &arguments);
        let counts = ["watchers", "told", "dormant", "dormant_told"];
        counts.iter().all(|count| list["resources"][0][count] == half)
    });
    let subscriptions: u64 = site.led().iter().map(|status| status.subscriptions.active).sum();
    assert_eq!((subscriptions, site.active()), (half, 0));
    let (admin, long) = (site.engines[0].admin(), "x".repeat(20_000));
    for (method, path, body, wanted) in [
        ("GET", "/v1/resources/update:firmware/state", "", "\r\n\r\n2"),
        ("PUT", STATE, "2", "\"changed\":false"),
        ("PUT", STATE, &long, "400 Bad"),
        ("PUT", "/v1/resources/firmware/state?expire=5", "3", "expires_s"),
        ("PUT", "/v1/resources/presence:bob@boxes.test/state", "3", "application/pidf+xml"),
        ("PUT", "/v1/resources/ua_profile:bob/state", "3", "is not served"),
        ("GET", "/v1/resources/other/state", "", "has no state"),
    ] {
        let answer = http(&admin, method, path, body);
        assert!(answer.contains(wanted), "{method} {path}: {answer}");
    }
}

#[test]
fn two_sites_behind_a_cut_agree_on_the_later_state_and_all_watchers_end_with_it() {
    let mut ground = start();
    let Ground { sites: ManySites { one, two, balancer, edge, .. }, wan, stage, .. } = &mut ground;
    let (address, half) = (ground::phone(stage), sized(20, 500));
    let socket = netns::on(stage.host(), || UdpSocket::bind(address)).expect("the port is free");
    socket.set_nonblocking(true).expect("a socket can be that");
    let mut boxes = Boxes { socket, edge: *edge, heard: Vec::new() };
    put(one, "1");
    boxes.subscribe(half);
    balancer.admin().routes(&[(1, 1), (2, 2)], &[(1, 0), (2, 1)]);
    boxes.subscribe(half);
    put(two, "2");
    boxes.wait(2 * half, "2");
    // A NOTIFY whose answer was lost comes again, and nobody answers while the operator looks.
    wait_until("all watchers at rest", SOON, || {
        boxes.answer();
        one.at_risk() + two.at_risk() == 0
    });
    look(one, half as u64);

    // The site that takes the resource over is told first, so that its state has to give way.
    wan.say("cut one two");
    one.wait_silent(2);
    two.wait_silent(1);
    for (site, state) in [(&two, "3"), (&one, "4")] {
        put(site, state);
        boxes.wait(half, state);
    }
    wan.say("heal all");
    boxes.wait(2 * half, "4");
    one.wait_linked_to(2);
    two.wait_linked_to(1);
    for site in [&one, &two] {
        assert!(http(&site.engines[1].admin(), "GET", STATE, "").ends_with("\r\n\r\n4"));
    }

    let primary = one.primary(1);
    put(one, "5");
    boxes.wait(half / 4, "5");
    one.kill_state(primary);
    one.engines[1].kill();
    boxes.wait(2 * half, "5");
    http(&two.engines[0].admin(), "DELETE", STATE, "");
    boxes.wait(2 * half, "");
    for (number, heard) in boxes.heard.iter().enumerate() {
        let states: Vec<&str> = heard.iter().map(|(_, state)| state.as_str()).collect();
        let wanted = if number < half { "1,2,4,5," } else { "1,2,3,4,5," };
        assert_eq!(states.join(","), wanted, "box {number}");
    }
    stage.say(&format!(
        "{half} boxes at each site heard each state once and in order, through a cut, and through \
         the death of a primary and an engine during a push"
    ));
}

/// Waits until both sites have all boxes and their resource in the database.
fn wait_at_rest(sites: &TwoSites, boxes: &mut Boxes) {
    let count = boxes.heard.len() as u64;
    let resting = |status: &admin_api::StatusReply| status.database.as_ref().map(|it| it.calls);
    wait_for("all boxes in both databases", SOON, || {
        boxes.answer();
        let [one, two] = [sites.one.admin().status().ok()?, sites.two.admin().status().ok()?];
        let are_home = one.subscriptions.active == count && two.subscriptions.active == 0;
        (are_home && [resting(&one), resting(&two)] == [Some(count + 1); 2]).then_some(())
    });
}

#[test]
fn boxes_that_rest_in_databases_miss_no_update_when_their_site_restarts_or_dies() {
    let (mut stage, count) = (Stage::new("resting-boxes"), 100);
    // As with very many boxes, asking once for each takes longer than a copy stays in memory.
    let more = "\n[notifier]\nopen = [\"update\"]\n[database]\nurl = \"sqlite\"\n\
                [spill]\nafter_s = 1\ndormant_after_s = 1\n[crossing]\nrefill_per_s = 15\n";
    stage.configure("site", more.into());
    let mut sites = TwoSites::start(&stage, stage.address());
    let socket = UdpSocket::bind(stage.address()).expect("the port is free");
    socket.set_nonblocking(true).expect("a socket can be that");
    let mut boxes = Boxes { socket, edge: sites.edge, heard: Vec::new() };
    let push = |admin: Admin, state| {
        let answer = http(&admin, "PUT", STATE, state);
        assert!(answer.starts_with("HTTP/1.1 200") && !answer.contains("warning"), "{answer}");
    };
    push(sites.one.admin(), "1");
    boxes.subscribe(count);
    wait_at_rest(&sites, &mut boxes);

    // Nothing is routed to site 2, so the boxes hear of this only once site 1 has fetched them.
    sites.one.kill();
    push(sites.two.admin(), "2");
    sites.one.start_again();
    boxes.wait(count, "2");
    wait_at_rest(&sites, &mut boxes);

    sites.lose_site_1();
    push(sites.two.admin(), "3");
    boxes.wait(count, "3");
    for heard in &boxes.heard {
        assert!(heard.iter().map(|(_, state)| state).eq(["1", "2", "3"]), "{heard:?}");
    }
    let answer = http(&sites.two.admin(), "DELETE", "/v1/resources/firmware@boxes.test/state", "");
    for part in [r#""changed":false"#, r#""warning":"probably nobody"#] {
        assert!(answer.contains(part), "{answer}");
    }
}
