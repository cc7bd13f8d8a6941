//! Three rented machines without BGP. Each host in turn loses its power and stays off, while people
//! hold, transfer, hang up, call and are called.

mod cloud;

use std::thread;
use std::time::{Duration, Instant};

use super::SOON;
use super::machine::Fault;
use crate::harness::program::assert_has;
use crate::harness::{let_pass, wait_until};
use crate::office::{self, hear_each_other};
use crate::phone::{Call, Event, Kind, Outcome, Phone};
use cloud::{Account, Cloud, Recipe};

/// Sound is back, and keys work, after this time. A floating address adds its time to move.
const BACK_WITHIN: Duration = Duration::from_secs(3);
const RINGS_WITHIN: Duration = Duration::from_secs(5);
/// That of the script `nsupdate`.
const TTL: Duration = Duration::from_secs(10);
/// A bill differs by at most so much from the time that the caller's phone has shown. On a busy
/// machine, baresip shows an answer up to 1.5 s after it has come.
const BILL_OFF_MAX: Duration = Duration::from_millis(2_500);

/// Somebody in the carrier's network, and the user who is called from there.
struct Pair {
    outsider: Phone,
    user: Phone,
    number: String,
    calls: [Call; 2],
    answered_at: Instant,
    /// How long each call has lasted.
    lasted: Vec<Duration>,
}

impl Pair {
    fn new(cloud: &Cloud<'_>, account: Account, nth: usize) -> Self {
        let number = format!("+493012345{nth}");
        let mut outsider = cloud.outsider(&format!("+494055{nth}"));
        let mut user = cloud.phone(account, &format!("user{nth}"), &number);
        outsider.patience = SOON * 2 / 3;
        user.patience = outsider.patience;
        Self {
            outsider,
            user,
            number,
            calls: [0; 2],
            answered_at: Instant::now(),
            lasted: Vec::new(),
        }
    }

    fn ring(&mut self) -> Outcome {
        self.calls[0] = self.outsider.call(&self.number)?;
        self.calls[1] = self.user.new_call(Event::Incoming)?;
        self.outsider.wait(Event::Ringing, self.calls[0])
    }

    fn answer(&mut self) -> Outcome {
        self.user.tell("answer", self.calls[1])?;
        self.outsider.wait(Event::Talking, self.calls[0])?;
        self.answered_at = Instant::now();
        hear_each_other(&self.outsider, &self.user).map(drop)
    }

    /// Picks up the call that rings, or the one that has come in its place.
    fn answer_newest(&mut self) -> Outcome {
        let patience = std::mem::take(&mut self.user.patience);
        self.calls[1] = self.user.new_call(Event::Incoming).unwrap_or(self.calls[1]);
        self.user.patience = patience;
        self.answer()
    }

    fn user_hangs_up(&mut self) -> Outcome {
        self.user.tell("hang up", self.calls[1])?;
        self.lasted.push(self.answered_at.elapsed());
        self.outsider.wait(Event::Ended, self.calls[0])
    }

    fn outsider_hangs_up(&mut self) -> Outcome {
        self.outsider.tell("hang up", self.calls[0])?;
        self.lasted.push(self.answered_at.elapsed());
        self.user.wait(Event::Ended, self.calls[1])
    }

    /// Talks until the keys have to work, and then holds. Returns the longest silence.
    fn talk_and_hold(&mut self, back_within: Duration) -> Outcome<Duration> {
        self.outsider.ear.forget();
        self.user.ear.forget();
        let_pass(back_within);
        let heard =
            [self.outsider.ear.heard(self.user.tone), self.user.ear.heard(self.outsider.tone)];
        let gaps = heard.map(|it| {
            let since_last = it.last_at.and_then(|at| at.elapsed().ok());
            it.longest_gap.max(since_last.unwrap_or(back_within))
        });
        self.user.tell_now("hold", self.calls[1])?;
        self.outsider.wait(Event::Held, self.calls[0])?;
        self.user.wait(Event::Holding, self.calls[1])?;
        self.user.tell("resume", self.calls[1])?;
        hear_each_other(&self.outsider, &self.user)?;
        Ok(gaps[0].max(gaps[1]))
    }

    fn transfer_to(&mut self, colleague: &mut Phone) -> Outcome {
        self.user.transfer(self.calls[1], &colleague.user)?;
        let taken = colleague.new_call(Event::Incoming)?;
        colleague.tell("answer", taken)?;
        hear_each_other(&self.outsider, colleague)?;
        self.outsider.tell("hang up", self.calls[0])?;
        self.lasted.push(self.answered_at.elapsed());
        colleague.wait(Event::Ended, taken)
    }
}

/// `moving` is the time that the address needs, and `dials_after` the time until a user dials.
fn lose(
    cloud: &mut Cloud<'_>,
    host: usize,
    pairs: &mut [Pair; 4],
    moving: Duration,
    dials_after: Option<Duration>,
) -> Outcome {
    let [talking, picked_up, ringing, called] = pairs;
    talking.ring()?;
    talking.answer()?;
    picked_up.ring()?;
    ringing.ring()?;
    cloud.hosts[host].suffer(Fault::Killed);
    let began = Instant::now();
    let figures = thread::scope(|scope| {
        [
            scope.spawn(|| talking.talk_and_hold(BACK_WITHIN + moving)),
            scope.spawn(|| {
                picked_up.answer()?;
                picked_up.user_hangs_up().map(|()| picked_up.answered_at - began)
            }),
            scope.spawn(|| {
                let_pass(RINGS_WITHIN);
                ringing.answer_newest()?;
                ringing.outsider_hangs_up().map(|()| ringing.answered_at - began)
            }),
            scope.spawn(|| {
                called.ring()?;
                let rang_after = began.elapsed();
                called.answer()?;
                called.user_hangs_up().map(|()| rang_after)
            }),
        ]
        .map(|thread| thread.join().expect("it does not panic"))
    });
    let name = cloud.hosts[host].name;
    cloud.stage.say(&format!("{name}: silence, picked up, ringing, called: {figures:.1?}"));
    let [silence, picked, rung, incoming] = figures;
    picked.and(rung)?;
    assert!(silence? < BACK_WITHIN, "the silence is too long");
    // While the address moves, the pauses between the carrier's retransmissions double.
    assert!(incoming? <= RINGS_WITHIN + 2 * moving, "the call rings too late");
    talking.transfer_to(&mut ringing.user)?;
    let Some(dials_after) = dials_after else { return Ok(()) };
    let_pass(dials_after.saturating_sub(began.elapsed()));
    let dialled_at = Instant::now();
    let outgoing = called.user.call(&picked_up.user.user)?;
    let rings = picked_up.user.new_call(Event::Incoming)?;
    cloud.stage.say(&format!("{name}: a user's call rings {:.1?} after the loss", began.elapsed()));
    assert!(dialled_at.elapsed() < BACK_WITHIN, "the user has dialled the dead edge");
    called.user.tell("hang up", outgoing)?;
    picked_up.user.wait(Event::Ended, rings)
}

fn judge_bills(cloud: &Cloud<'_>, host: usize, pairs: &[Pair]) {
    let said = cloud.hosts[host].rehome("cdrs --json").out;
    cloud.stage.write("cdrs.json", &said);
    let all: Vec<serde_json::Value> = said.lines().flat_map(serde_json::from_str).collect();
    for pair in pairs {
        let is_its = |it: &&serde_json::Value| it["dialled"].to_string().contains(&pair.number);
        let billed: Vec<_> = all
            .iter()
            .filter(is_its)
            .filter_map(|it| Some(it["ended_ms"].as_u64()? - it["answered_ms"].as_u64()?))
            .map(Duration::from_millis)
            .collect();
        let is_billed = |time: &Duration| billed.iter().any(|it| it.abs_diff(*time) < BILL_OFF_MAX);
        assert!(
            billed.len() == pair.lasted.len() && pair.lasted.iter().all(is_billed),
            "{billed:?} are not {:?}",
            pair.lasted
        );
    }
}

fn each_host_stays_off(name: &'static str, recipe: Recipe, account: Account) {
    office::test(name, |stage| {
        let mut cloud = Cloud::as_printed(stage, recipe);
        let mut pairs = [0, 1, 2, 3].map(|nth| Pair::new(&cloud, account, nth));
        let (moving, dials_after) = match recipe {
            // baresip begins each call at its first server, even if that flow has failed.
            Recipe::Dns if account == Account::TlsAtBothEdges => (Duration::ZERO, None),
            Recipe::Dns => (Duration::ZERO, Some(TTL + BACK_WITHIN)),
            Recipe::Floating(seconds) => (Duration::from_secs(seconds), Some(Duration::ZERO)),
        };
        for host in [0, 1] {
            wait_until("both sites and two flows for each phone", 2 * SOON, || {
                // baresip connects again up to a minute after a host is back.
                let is_connected = account != Account::TlsAtBothEdges
                    || cloud.hosts[1 - host].connections_at(5061) >= pairs.len();
                let_pass(Duration::from_secs(1));
                let seen = cloud.json(2, "watch --once");
                let card = seen["deployment"]["hosts"][host].to_string();
                let has_flows = card.contains("4 of 4") || card.contains("8 of 8");
                let is_healthy = |site: usize| seen["sites"][site]["state"] == "healthy";
                is_connected && (0..2).all(is_healthy) && (has_flows || recipe != Recipe::Dns)
            });
            lose(&mut cloud, host, &mut pairs, moving, dials_after).expect("no call is lost");
            judge_bills(&cloud, 1 - host, &pairs);
            cloud.hosts[host].recover(Fault::Killed);
        }
    });
}

macro_rules! outages {
    ($($name:ident: $recipe:expr, $account:expr;)*) => {$(
        #[test]
        fn $name() {
            each_host_stays_off(concat!("rented_", stringify!($name)), $recipe, $account);
        }
    )*};
}

outages! {
    baresip: Recipe::Dns, Account::Udp(Kind::Baresip);
    pjsip: Recipe::Dns, Account::Udp(Kind::Pjsip);
    linphone: Recipe::Dns, Account::Udp(Kind::Linphone);
    two_flows_over_tls: Recipe::Dns, Account::TlsAtBothEdges;
    floating_in_3_s: Recipe::Floating(3), Account::Udp(Kind::Baresip);
    floating_in_20_s: Recipe::Floating(20), Account::Udp(Kind::Baresip);
}

#[test]
fn the_drill_moves_the_address_and_back() {
    office::test("rented_drill_move", |stage| {
        let cloud = Cloud::as_printed(stage, Recipe::Floating(3));
        let said = cloud.hosts[2].rehome("drill --move").succeeded();
        assert_has(&said, &["the address is at b", "the address is at a"]);
    });
}

#[test]
fn the_drill_sees_a_renewed_certificate_moved_records_closed_ports_and_a_missing_record() {
    office::test("rented_drill", |stage| {
        let cloud = Cloud::as_printed(stage, Recipe::Dns);
        let [a, b, w] = &cloud.hosts;
        cloud.authority.issue_with(stage.folder(), "fullchain", cloud::name_all);
        std::fs::rename(stage.path("fullchain.key"), stage.path("privkey.pem")).expect("it exists");
        b.rehome("renew .").succeeded();
        // The drill insists on the certificate that the witness has.
        let read = |path| std::fs::read(path).expect("it exists");
        assert_eq!(read(w.home.join("files/sip.pem")), read(stage.path("fullchain.pem")));
        assert_has(&w.rehome("drill --move").succeeded(), &["a has left the records"]);
        a.block(&["tcp dport 5061"]);
        b.block(&["ip saddr 198.18.3.1 udp dport 20000-29997"]);
        let lists =
            [("REHOME_FIT", "1,edge1.example.net,-"), ("REHOME_UNFIT", "2,edge2.example.net,-")];
        super::mover::run(stage, "nsupdate", &lists).succeeded();
        assert_eq!(cloud.zone.records("_sip._udp", "SRV").len(), 1);
        let_pass(TTL);
        let faults = [
            "TCP port 5061 of 192.0.2.1 is closed",
            "no RTP comes through the relay at 203.0.113.1",
            "5060 edge2.example.net.` is missing",
        ];
        assert_has(&w.rehome("drill").out, &faults);
    });
}
