//! Refreshes that do not cross, and what another site makes of the copy that it has.

use call::{Connection, FixedEdge, Flow, Peer, Transport};
use sip_message::{Message, Response};
use tier_protocol::{Record, SiteState};

use super::*;
use crate::world::{setting, sites};

/// A site at the level `acknowledged`, and the phones of Alice.
struct Site {
    world: World,
    cseq: u32,
    sender: Peer,
}

fn edge(number: u8) -> FixedEdge {
    let public = vec![([192, 0, 2, 200 + number], 5060).into()];
    FixedEdge { inner: ([10, number, 0, 1], 6060).into(), sent_by: format!("edge{number}"), public }
}

impl Site {
    /// A 200 names at most `refresh` seconds.
    fn new(site: u16, refresh: u32) -> Self {
        let domains = vec!["home.test".to_owned()];
        let config = applications::registrar::Config {
            domains: domains.clone(),
            refresh,
            ..Default::default()
        };
        let registrar = std::sync::Arc::new(applications::registrar::Registrar::new(config));
        let mut setting = setting(SiteId(site), vec![b2bua(), registrar]);
        setting.protection.is_acknowledged = true;
        setting.phones.may_rest = true;
        setting.edges.all = vec![edge(1), edge(2)];
        let limits = Limits { cache_calls_max: 0, ..Limits::default() };
        let mut world = World::of_setting(limits, setting);
        world.guard(admission::Config { domains, ..admission::Config::default() });
        world.add_engine(GUARDED);
        Self { world, cseq: 0, sender: ALICE.into() }
    }

    fn ask(&mut self, bytes: Bytes) -> Response {
        self.world.input(GUARDED, Input::Datagram { source: self.sender, bytes, offered_by: None });
        let mut heard: Vec<Message> = self.world.take(ALICE);
        heard.extend(self.world.streamed.drain(..).map(|(_, message)| message));
        responses(heard).pop().expect("it is answered")
    }

    /// Logs in with this Contact line, or with none. Returns the contacts, or the refusal.
    fn register(&mut self, line: &str, expires: u32) -> String {
        tell_of_alice(&mut self.world);
        self.cseq += 1;
        let request = replaced(&register("alice", self.cseq, expires), DESK, line);
        let challenge = self.ask(request.clone());
        let challenge = challenge.headers.get(&HeaderName::WwwAuthenticate).expect("a 401");
        let challenge = String::from_utf8_lossy(challenge);
        let proof = admission::answer(&challenge, "alice", "right", "REGISTER", "sip:home.test", 1);
        let line = format!("Authorization: {}\r\nExpires", proof.expect("it is a digest"));
        let answer = self.ask(replaced(&request, "Expires", &line));
        if !answer.status.is_success() {
            return answer.status.code().to_string();
        }
        let contacts = answer.headers.get_all(&HeaderName::Contact);
        contacts.map(|it| String::from_utf8_lossy(it)).collect::<Vec<_>>().join(" ")
    }

    /// Whether a refresh after 20 s crosses. One that does has to wait for the backup site.
    fn crosses(&mut self, line: &str, expires: u32) -> bool {
        self.wait(20);
        assert!(self.register(line, expires).contains("expires="));
        assert_ne!(self.world.flags.crossing_unchanged, self.world.flags.awaits_backup);
        self.world.flags.awaits_backup
    }

    fn wait(&mut self, seconds: u64) {
        self.world.advance(Duration::from_secs(seconds));
    }

    fn heir_of(mut copy: Record, age_s: u64) -> Self {
        copy.header.age = Duration::from_secs(age_s);
        let mut backup = Self::new(2, 25);
        apply(&mut backup.world, 1, &[Entry::Record(copy)]);
        backup.world.sites(&[], &[1], 0);
        backup.world.gate(GUARDED, sites(SiteState::Serving, &[], &[1], 0));
        backup.cseq = 1_000;
        backup
    }
}

const DESK: &str = "Contact: <sip:alice@192.0.2.77>\r\n";
const LAPTOP: &str = "Contact: <sip:alice@192.0.2.78>\r\n";

#[test]
fn refreshes_do_not_cross_and_a_binding_still_ends_on_time() {
    for (transport, asked) in [(Transport::Udp, 60), (Transport::Tcp, 600), (Transport::Tls, 3_600)]
    {
        let mut home = Site::new(1, 25);
        if transport.is_stream() {
            let flow = Some(Flow { edge: edge(1).inner, connection: Connection::new(7) });
            home.sender = Peer { transport, addr: ALICE, flow };
        }
        assert!(home.crosses(DESK, asked));
        for _ in 0..150 {
            assert!(!home.crosses(DESK, asked), "{asked}");
            let copy_lasts = home.world.last_put().header.crossing_deadline;
            assert!(copy_lasts >= Some(Duration::from_secs(asked.min(900).into())));
        }
        home.wait(u64::from(asked) - 1);
        assert_eq!(home.world.calls(), 1);
        home.wait(2);
        assert_eq!(home.world.calls(), 0);
    }
}

#[test]
fn each_real_change_crosses_and_an_old_cseq_is_refused() {
    let mut home = Site::new(1, 25);
    for (line, asked) in [
        (DESK, 600),
        (DESK, 60),
        ("Contact: <sip:alice@192.0.2.77>;q=0.5\r\n", 60),
        (DESK, 60),
        ("Contact: <sip:alice@192.0.2.77>\r\nUser-Agent: new\r\n", 60),
    ] {
        assert!(home.crosses(line, asked), "{line}");
        assert!(!home.crosses(line, asked), "{line}");
    }
    home.cseq -= 2;
    assert_eq!(home.register(DESK, 0), "500");
}

#[test]
fn two_phones_that_are_granted_all_come_to_rest_and_are_told_true_times() {
    let mut home = Site::new(1, u32::MAX);
    for round in 0..6 {
        assert_eq!([home.crosses(DESK, 60), home.crosses(LAPTOP, 60)], [round < 4; 2]);
    }
    let listed = "<sip:alice@192.0.2.78>;expires=60 <sip:alice@192.0.2.77>;expires=40";
    assert_eq!(home.register("", 60), listed);
    home.wait(41);
    assert!(!home.world.flags.crossing_unchanged, "an expiry crosses");
    assert_eq!(home.register("", 60), "<sip:alice@192.0.2.78>;expires=19");
}

#[test]
fn a_move_to_the_other_edge_crosses_unless_the_phone_uses_both_in_turn() {
    let mut home = Site::new(1, 25);
    let crossed = [1, 1, 2, 2, 1, 2, 1, 2].map(|number| {
        home.sender.flow = Some(Flow { edge: edge(number).inner, connection: None });
        home.crosses(DESK, 60)
    });
    assert_eq!(crossed, [true, false, true, false, true, false, false, false]);
}

#[test]
fn an_old_copy_gives_its_phone_one_more_interval() {
    let mut home = Site::new(1, 25);
    home.register(DESK, 60);
    let copy = home.world.last_put().for_crossing();
    let mut backup = Site::heir_of(copy.clone(), 1_200);
    assert_eq!(backup.register("", 60), "<sip:alice@192.0.2.77>;expires=25");
    backup.wait(59);
    assert_eq!(backup.register("", 60), "<sip:alice@192.0.2.77>;expires=1");
    backup.wait(2);
    assert_eq!(backup.register("", 60), "");

    let mut late = Site::heir_of(copy, 42 * 60);
    late.register("", 60);
    late.wait(11);
    assert_eq!(late.register("", 60), "");
}
