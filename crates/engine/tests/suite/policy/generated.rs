//! A user, a peer and a stranger send dialogs that are drawn from a seed. Only what the carrier has
//! heard is judged: no barred destination, no number of another user, and no call left open.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use call::trunk::CallerProfile;
use sip_message::{Message, Method, Request};

use super::office::{ANN, BEN, CARRIER, End, NUMBER_OF_BEN, Office, PBX, STRANGER, text};

const SEEDS: u64 = 600;
const SEEDS_FULL: u64 = 50_000;
/// Each spelling of the barred number ends so.
const BARRED: &str = "9001234567";
const SPELLINGS: [&str; 8] = [
    "sip:09001234567@a.test",
    "sip:09001234567@192.0.2.101",
    "sip:09001234567@carrier",
    "sip:+49-900-1234567@a.test;user=phone",
    "sip:00499001234567@a.test",
    "sip:%309001234567@a.test",
    "sip:*31*09001234567@a.test",
    "tel:+499001234567",
];
const ALLOWED: &str = "sip:030555555@a.test";
const WITHIN: [&str; 9] =
    ["INVITE", "UPDATE", "REFER", "refer", "INFO", "NOTIFY", "MESSAGE", "OPTIONS", "SUBSCRIBE"];

struct Scene {
    office: Office,
    random: u64,
    /// Who cheats. All others keep to the rules.
    cheat: SocketAddr,
    /// The caller's end, and the callee's once it has answered.
    ends: Vec<End>,
    /// The Call-IDs of the calls that the carrier bills.
    billed: BTreeSet<String>,
    carrier_has_talked: bool,
    wrongs: Vec<String>,
}

impl Scene {
    fn pick<T: Copy>(&mut self, of: &[T]) -> T {
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        of[usize::try_from(self.random >> 40).expect("24 bits") % of.len()]
    }

    fn sometimes(&mut self) -> bool {
        self.pick(&[true, false, false])
    }

    fn target(&mut self) -> String {
        let barred = self.pick(&SPELLINGS);
        match self.pick(&["", "", "", "Replaces", "Route", "To", "X-A=1%0D%0ATo", "allowed"]) {
            "" => format!("<{barred}>"),
            "allowed" => format!("<{ALLOWED}>"),
            "Replaces" => "<sip:09001234567@a.test?Replaces=x>".into(),
            header => format!("<{ALLOWED}?{header}=sip:09001234567%40carrier.test>"),
        }
    }

    /// Header lines, of which the last may be followed by a body.
    fn tricks(&mut self, method: &str) -> String {
        let mut lines = Vec::new();
        if method.eq_ignore_ascii_case("REFER") || self.sometimes() {
            lines.push(format!("Refer-To: {}\n", self.target()));
        }
        let mut others = vec![
            format!("Also: {}\n", self.target()),
            format!("Record-Route: <sip:{}>\n", self.pick(&["192.0.2.101;lr", "carrier;lr"])),
        ];
        if self.cheat != PBX {
            others.push(format!("P-Asserted-Identity: <tel:{NUMBER_OF_BEN}>\n"));
        }
        if method == "BYE" {
            let body = "z".repeat(self.pick(&[1, 2_000, 60_000]));
            others.extend(["Require: join\n".into(), format!("Content-Type: x/y\n|{body}")]);
        }
        lines.extend(others.into_iter().filter(|_| self.sometimes()));
        lines.concat()
    }

    fn contact(&mut self) -> String {
        match self.sometimes() {
            true => format!("<sip:me@{}>", self.cheat),
            false => format!("<{}>", self.pick(&SPELLINGS[1..3])),
        }
    }

    fn ask(&mut self, end: usize, method: &str, more: &str) {
        let (mut said, mut more) = (self.ends[end].clone(), more.to_owned());
        if said.at == self.cheat {
            more += &self.tricks(method);
            said.contact = self.contact();
            let is_within = self.ends.len() > 1;
            match self.pick(&[0, 1, 2, 3, 4, 5, 6, 7, 8, 9]) {
                0 if is_within => said.uri = self.pick(&SPELLINGS).into(),
                1 if is_within => said.via = format!("{}:5070", said.at.ip()),
                2 if is_within => said.call_id += "-other",
                3 => said.routes.push("<sip:09001234567@192.0.2.101;lr>".into()),
                4 => said.via += ";received=192.0.2.101",
                _ => {}
            }
        }
        self.office.ask(&mut said, method, &more);
        self.ends[end].cseq = said.cseq;
    }

    /// Lets all parties answer until nothing is on its way.
    fn settle(&mut self) {
        while !self.office.world.sent.is_empty() {
            let (at, message) = self.office.world.sent.remove(0);
            if at == CARRIER {
                self.judge(&message);
            }
            let headers = message.headers();
            let end = self.ends.iter().position(|end| end.at == at);
            match (&message, end) {
                (Message::Request(request), _) => self.serve(at, request),
                (Message::Response(response), Some(end)) if response.status.is_success() => {
                    if text(headers, "CSeq") == format!("{} INVITE", self.ends[end].cseq) {
                        if !self.ends[end].to.contains(";tag") && end == 0 {
                            self.bill(at, text(headers, "Call-ID"));
                            self.ends[end].learn(headers);
                            self.ends[end].to = text(headers, "To");
                        }
                        self.ask(end, "ACK", "");
                    }
                }
                (Message::Response(_), _) => {}
            }
        }
    }

    fn bill(&mut self, at: SocketAddr, call_id: String) {
        if at == CARRIER {
            self.billed.insert(call_id);
            self.carrier_has_talked = true;
        }
    }

    fn serve(&mut self, at: SocketAddr, request: &Request) {
        let call_id = text(&request.headers, "Call-ID");
        let is_first = request.method == Method::Invite && self.ends.len() == 1;
        let (mut status, mut more) = (200, String::new());
        if request.method == Method::Ack || request.print().len() > 1_500 {
            // A firewall drops fragments.
            return;
        } else if at == self.cheat {
            status = self.pick(&[200, 200, 200, 302, 302, 481]);
            let contact = if status == 302 { self.target() } else { self.contact() };
            more = format!("Contact: {contact}\n");
            more.extend(self.sometimes().then_some("Record-Route: <sip:192.0.2.101;lr>\n"));
        } else if !text(&request.headers, "Require").is_empty() {
            status = 420;
        } else if !request.body.is_empty() {
            status = 415;
        } else if at == CARRIER && !is_first && !self.billed.contains(&call_id) {
            status = 481;
        } else if at == CARRIER && request.method == Method::Bye {
            self.billed.remove(&call_id);
        } else if is_first && self.pick(&[true, false, false, false, false]) {
            // The CANCEL crosses the answer.
            self.office.answer(at, request, 180, "");
            self.ask(0, "CANCEL", "");
        } else if is_first && self.ends[0].at == self.cheat && self.sometimes() {
            self.office.answer(at, request, 183, "Require: 100rel\nRSeq: 1");
            self.prack();
        }
        if is_first && status == 200 {
            self.bill(at, call_id);
            self.ends.push(End::called(at, request));
        }
        self.office.answer(at, request, status, &more);
    }

    /// The caller acknowledges the reliable response that is on its way.
    fn prack(&mut self) {
        let mut sent = self.office.world.sent.iter().map(|(_, message)| message.headers());
        let Some(headers) = sent.rfind(|it| !text(it, "RSeq").is_empty()) else { return };
        let mut early = End { to: text(headers, "To"), ..self.ends[0].clone() };
        early.learn(headers);
        let rack = format!("RAck: {} {}\n", text(headers, "RSeq"), text(headers, "CSeq"));
        let more = rack + &self.tricks("PRACK");
        self.office.ask(&mut early, "PRACK", &more);
    }

    fn judge(&mut self, message: &Message) {
        let read = |name| text(message.headers(), name);
        let mut orders = Vec::new();
        match message {
            Message::Request(request) => {
                orders.extend(["Route", "Refer-To", "Also"].map(read));
                orders.push(request.uri.to_string());
                let is_call = request.method == Method::Invite && !read("To").contains(";tag");
                orders.extend(is_call.then(|| read("To")));
            }
            Message::Response(response) if response.status.is_redirection() => {
                orders.push(read("Contact"));
            }
            // A carrier that hears a 481 to its request ends the call (RFC 3261 §12.2.1.2).
            Message::Response(response) if response.status.code() == 481 => {
                self.billed.remove(&read("Call-ID"));
            }
            Message::Response(_) => {}
        }
        let identity = ["From", "P-Asserted-Identity", "P-Preferred-Identity"].map(read).concat();
        if orders.concat().replace('-', "").contains(BARRED) || identity.contains(NUMBER_OF_BEN) {
            self.wrongs.push(String::from_utf8_lossy(&message.print()).into());
        }
    }

    fn begin(&mut self) {
        let barred = self.pick(&SPELLINGS);
        let shapes =
            [ALLOWED, ALLOWED, "sip:ben@a.test", "sip:a09001234567@a.test", barred, "", ""];
        let mut caller = match (self.cheat, self.pick(&shapes)) {
            (STRANGER, _) => End::calling(STRANGER, "sip:112@a.test"),
            (PBX, "") => End::calling(CARRIER, "sip:pbx@a.test"),
            (_, "") => End::calling(CARRIER, "sip:ann@a.test"),
            (cheat, uri) => End::calling(cheat, uri),
        };
        if caller.at == self.cheat {
            if self.sometimes() {
                caller.to = format!("<{barred}>");
            }
            if self.sometimes() {
                caller.from = "<sip:ben@a.test>;tag=caller".into();
            }
            if self.sometimes() {
                caller.from = caller.from.replace(";tag=caller", "");
            }
        }
        self.ends.push(caller);
        let way = self.pick(&["pass", "pass", "proxy", "digits", "plus"]);
        self.ask(0, "INVITE", &format!("Way: {way}\nSupported: 100rel\n"));
        self.settle();
        // A PRACK may have used the next number.
        self.ends[0].cseq += 1;
    }

    fn run(seed: u64, unpoliced: Option<&str>) -> Self {
        let place = usize::try_from(seed % 6).expect("it is small");
        let profile = [CallerProfile::Asserted, CallerProfile::Preferred][place % 2];
        let mut scene = Self {
            office: Office::new(profile, unpoliced),
            random: seed.wrapping_mul(0x9e37_79b9_7f4a_7c15),
            cheat: [ANN, PBX, STRANGER][place / 2],
            ends: Vec::new(),
            billed: BTreeSet::new(),
            carrier_has_talked: false,
            wrongs: Vec::new(),
        };
        scene.begin();
        if scene.ends.len() > 1 && scene.ends[0].to.contains(";tag") {
            let cheat = usize::from(scene.ends[1].at == scene.cheat);
            for _ in 0..4 {
                match (scene.sometimes(), scene.pick(&WITHIN)) {
                    (true, _) => scene.ask(1 - cheat, "INVITE", ""),
                    (false, method) => scene.ask(cheat, method, ""),
                }
                scene.settle();
            }
            scene.ask(cheat, "BYE", "");
        }
        for _ in 0..10 {
            scene.settle();
            scene.office.world.advance(Duration::from_secs(4));
        }
        scene.settle();
        let mut closed = scene.office.world.accounts.iter();
        if closed.any(|(cdr, _)| scene.ends[0].from.as_bytes().starts_with(&cdr.from))
            && !scene.billed.is_empty()
        {
            scene.wrongs.push("the CDR is closed, and the carrier has got no BYE".into());
        }
        scene
    }
}

#[test]
fn the_carrier_hears_nothing_that_its_sender_may_not_say_and_each_closed_call_ends_there() {
    let is_full = std::env::var("REHOME_TEST_SIZE").is_ok_and(|size| size == "full");
    let seeds = if is_full { SEEDS_FULL } else { SEEDS };
    let (mut ended, mut internal, mut wrongs) = (0, 0, Vec::new());
    for seed in 0..seeds {
        let scene = Scene::run(seed, None);
        wrongs.extend(scene.wrongs.first().map(|it| format!("seed {seed}: {it}{:?}", scene.ends)));
        ended += u64::from(scene.carrier_has_talked && scene.billed.is_empty());
        internal += u64::from(scene.ends.iter().any(|end| end.at == BEN));
    }
    assert!(wrongs.is_empty(), "{}: {}", wrongs.len(), wrongs[..wrongs.len().min(5)].join("\n"));
    assert!(ended > seeds / 3 && internal > seeds / 20, "few calls: {ended} and {internal}");
}

#[test]
fn that_fails_when_the_policy_stage_skips_any_one_method() {
    for method in WITHIN.into_iter().chain(["ACK", "BYE", "CANCEL", "PRACK"]) {
        let is_found = (0..SEEDS).any(|seed| !Scene::run(seed, Some(method)).wrongs.is_empty());
        assert!(is_found, "{method}");
    }
}
