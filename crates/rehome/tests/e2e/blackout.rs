//! Both sites are killed and started. Boxes hear the next update without subscribing again.

use std::net::{SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use sip_message::{Limits, Message, Response, StatusCode, parse_datagram};

use crate::harness::admin::Admin;
use crate::harness::many_sites::ManySites;
use crate::harness::stage::Stage;
use crate::harness::two_sites::TwoSites;
use crate::harness::{sized, try_wait_for, wait_until};
use crate::resources::{STATE, http};

const WITHIN: Duration = Duration::from_secs(60);
const NOTIFIER: &str = "\n[notifier]\nopen = [\"update\"]\n";
/// SUBSCRIBEs that are sent at a time.
const WINDOW: usize = 50;

/// Boxes behind one socket, each with the CSeq and the state of its last NOTIFY.
struct Boxes {
    socket: UdpSocket,
    edge: SocketAddr,
    last: Vec<(u32, u8)>,
}

impl Boxes {
    fn subscribe(stage: &Stage, edge: SocketAddr, count: usize) -> Self {
        let at = stage.address();
        let socket = UdpSocket::bind(at).expect("the port is free");
        socket.set_read_timeout(Some(Duration::from_millis(5))).expect("a socket can have one");
        let mut boxes = Self { socket, edge, last: vec![(0, 0); count] };
        for first in (0..count).step_by(WINDOW) {
            let window = first..count.min(first + WINDOW);
            wait_until("the first NOTIFYs", WITHIN, || {
                for number in window.clone().filter(|it| boxes.last[*it].1 == 0) {
                    let request = format!(
                        "SUBSCRIBE sip:firmware@boxes.test SIP/2.0\r\nMax-Forwards: 70\r\n\
                         Via: SIP/2.0/UDP {at};branch=z9hG4bK{number}\r\nCall-ID: {number}\r\n\
                         From: <sip:box@boxes.test>;tag=1\r\nTo: <sip:firmware@boxes.test>\r\n\
                         CSeq: 1 SUBSCRIBE\r\nContact: <sip:box@{at}>\r\nEvent: update\r\n\r\n"
                    );
                    boxes.socket.send_to(request.as_bytes(), edge).expect("the socket sends");
                }
                let told = try_wait_for(Duration::from_millis(500), || {
                    boxes.answer();
                    window.clone().all(|it| boxes.last[it].1 != 0).then_some(())
                });
                told.is_some()
            });
        }
        boxes
    }

    fn answer(&mut self) {
        let mut area = [0; 4_096];
        while let Ok(read) = self.socket.recv(&mut area) {
            let parsed = parse_datagram(&area[..read].to_vec().into(), &Limits::default());
            let Ok(Message::Request(notify)) = parsed else { continue };
            let id = String::from_utf8_lossy(notify.headers.call_id().expect("it has one"));
            let last = &mut self.last[id.parse::<usize>().expect("it is ours")];
            let state = *notify.body.first().expect("the resource has a state");
            let next = (notify.headers.cseq().expect("it has one").number, state);
            let is_in_order = next == *last || next.0 > last.0 && next.1 >= last.1;
            assert!(is_in_order, "box {id} got {next:?} after {last:?}");
            *last = next;
            let answer = Response::to_request(&notify, StatusCode::OK).print();
            self.socket.send_to(&answer, self.edge).expect("the socket sends");
        }
    }

    fn wait_saved(&mut self, admins: &[Admin]) {
        wait_until("all records on the disks", WITHIN, || {
            self.answer();
            admins.iter().all(|admin| admin.status().is_ok_and(|it| it.unsaved == 0))
        });
    }

    /// The resource has its state again, and every box hears the next one.
    fn hear_update(&mut self, admin: &Admin, before: &str, state: &str) {
        let found = http(admin, "GET", STATE, "");
        assert!(found.ends_with(&format!("\r\n\r\n{before}")), "{found}");
        put(admin, state);
        wait_until("the update at every box", WITHIN, || {
            self.answer();
            self.last.iter().all(|(_, last)| [*last] == state.as_bytes())
        });
    }
}

fn put(admin: &Admin, state: &str) {
    let answer = http(admin, "PUT", STATE, state);
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
}

#[test]
fn boxes_hear_an_update_after_both_sites_were_killed() {
    let (mut stage, count) = (Stage::new("blackout"), sized(600, 100_000));
    stage.configure("site", NOTIFIER.into());
    let mut sites = TwoSites::start(&stage, stage.address());
    put(&sites.one.admin(), "1");
    let mut boxes = Boxes::subscribe(&stage, sites.edge, count);
    for (before, state) in [("1", "2"), ("2", "3")] {
        boxes.wait_saved(&[sites.one.admin(), sites.two.admin()]);
        sites.one.kill();
        sites.two.kill();
        let began = Instant::now();
        sites.two.start_again();
        sites.one.start_again();
        boxes.hear_update(&sites.one.admin(), before, state);
        let took = began.elapsed();
        stage
            .say(&format!("{count} boxes had the update {took:.1?} after both sites were started"));
        assert!(took < WITHIN, "{took:?}");
    }
}

#[test]
fn sites_of_many_processes_have_their_boxes_again() {
    let mut stage = Stage::new("blackout-many");
    ["site1-e", "site2-e"].into_iter().for_each(|it| stage.configure(it, NOTIFIER.into()));
    let ManySites { one, two, edge, .. } = &mut ManySites::start(&stage, stage.address());
    put(&one.engines[0].admin(), "1");
    let mut boxes = Boxes::subscribe(&stage, *edge, 40);
    let states = one.states.iter().chain(&two.states);
    boxes.wait_saved(&states.map(|state| state.node.admin()).collect::<Vec<_>>());
    one.kill();
    two.kill();
    one.start_processes();
    two.start_again();
    one.wait_ready(2);
    boxes.hear_update(&one.engines[0].admin(), "1", "2");
}

#[test]
fn a_lone_server_has_its_boxes_again_unless_their_time_is_over() {
    let mut stage = Stage::new("blackout-alone");
    stage.give_clocks(&["site1"]);
    let (mut node, edge) = crate::registrar::alone(&stage, NOTIFIER);
    put(&node.admin(), "1");
    let mut boxes = Boxes::subscribe(&stage, edge, 10);
    boxes.wait_saved(&[node.admin()]);
    node.kill();
    node.start_again();
    boxes.hear_update(&node.admin(), "1", "2");
    boxes.wait_saved(&[node.admin()]);
    node.kill();
    node.clock().set(30.0 * 86_400.0);
    node.start_again();
    node.wait_until("has removed the boxes", WITHIN, |it| it.tombstones == 10);
    assert_eq!(node.wait_serving().subscriptions.active, 0);
}
