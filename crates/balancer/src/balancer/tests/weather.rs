//! Flapping links and machines that stall for up to a quarter of `failover_after` (the *weather*)
//! get no living site declared dead, and a real death is seen in time.
//!
//! The balancer and the witness are the real ones, in virtual time. Of a site, only its answers to
//! pings and probes and its heartbeats are modelled. `REHOME_TEST_SIZE=full` runs 1,000 hours.
//!
//! The weather is never calm. In each spell of up to a minute, one of the four links flaps, and
//! each of the four machines is busy with a chance of one in two. Every link loses one datagram in
//! a hundred. Deliberately absent: two links that are cut at once, which nobody can tell from a
//! death.

use super::*;
use crate::FAILOVER_AFTER;
use crate::health::Standing;
use crate::timers::Timers;
use crate::witness::{self, Witness};

const HOUR: u64 = 3_600_000 * MS;
/// Machines are numbered: the two sites are 0 and 1.
const BALANCER: usize = 2;
const WITNESS: usize = 3;
/// Links are numbered: those from the balancer to the two sites are 0 and 1.
const BETWEEN_SITES: usize = 2;
const TO_WITNESS: usize = 3;
const SITES: [SiteId; 2] = [SITE1, SITE2];

fn inner() -> SocketAddr {
    SocketAddr::from(([10, 0, 9, 1], 6060))
}

/// What happens at a machine.
enum Event {
    /// Its timer, unless that was set anew.
    Wake(u64),
    Datagram(SocketAddr, Bytes),
    /// Of the other site.
    Heartbeat,
}

/// Something that fails and works by turns, each for a random time.
#[derive(Clone, Copy, Default)]
struct Flap {
    /// The longest failure in this spell; 0 when there is none.
    fails_ms_max: u64,
    is_failing: bool,
    until: u64,
}

struct Weather {
    random: u64,
    stall_ms_max: u64,
    loss_percent: u64,
    spell_until: u64,
    links: [Flap; 4],
    machines: [Flap; 4],
}

impl Weather {
    /// A time from `least` to `most` milliseconds (SplitMix64).
    fn between(&mut self, least: u64, most: u64) -> u64 {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.random ^ (self.random >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        least * MS + (mixed ^ (mixed >> 31)) % ((most - least) * MS)
    }

    fn one_of(&mut self, count: u64) -> u64 {
        self.between(0, count) / MS
    }

    fn loses(&mut self) -> bool {
        self.one_of(100) < self.loss_percent
    }

    fn go_on(&mut self, now: u64) {
        if now >= self.spell_until {
            self.spell_until = now + self.between(1_000, 60_000);
            let (flapping, longest) =
                (self.one_of(4), [500, 3_000, 20_000][self.one_of(3) as usize]);
            for index in 0..4 {
                let fails_ms_max = if index as u64 == flapping { longest } else { 0 };
                self.links[index] = Flap { fails_ms_max, is_failing: false, until: now };
                self.machines[index].fails_ms_max = self.one_of(2) * self.stall_ms_max;
            }
        }
        for index in 0..4 {
            self.links[index] = self.turned(now, self.links[index], 3_000);
            self.machines[index] = self.turned(now, self.machines[index], 1_000);
        }
    }

    fn turned(&mut self, now: u64, flap: Flap, works_ms_max: u64) -> Flap {
        if now < flap.until {
            return flap;
        }
        let is_failing = !flap.is_failing && flap.fails_ms_max > 0;
        let lasts = self.between(100, if is_failing { flap.fails_ms_max } else { works_ms_max });
        Flap { is_failing, until: now + lasts, ..flap }
    }
}

struct Night {
    now: u64,
    weather: Weather,
    /// By their time and their number.
    events: BTreeMap<(u64, u64), (usize, Event)>,
    number: u64,
    timers: [u64; 4],
    balancer: Balancer,
    witness: Witness,
    timing: Timers,
    /// When each site last heard the other one.
    heard_at: [u64; 2],
    /// The link between the sites takes a while to be made again.
    linked_from: u64,
    /// When site 1 vanishes, without closing a connection.
    dies_at: u64,
}

impl Night {
    fn new(seed: u64, stall_ms_max: u64, failover_after: Duration) -> Self {
        let timing = Timers::of(failover_after);
        let sites = SITES.map(|site| (site, vec![engine(site, 0)]));
        let mut config = Config::new(sites.into(), secret(), own(1));
        config.health = acting();
        let config = config.with_failover_after(failover_after);
        let front = SocketAddr::from(([192, 0, 2, 9], 5060));
        let probing = witness::Config {
            name: "w1".into(),
            life: 1,
            listen: caller(),
            targets: SITES.map(|site| (site, vec![front])).into(),
            report_to: vec![inner()],
            interval: timing.probe_every,
            timeout: timing.probe_timeout,
            secret: secret(),
        };
        let (links, machines) = Default::default();
        let spell_until = 10_000 * MS;
        let mut night = Self {
            now: 0,
            weather: Weather {
                random: seed,
                stall_ms_max,
                loss_percent: 1,
                spell_until,
                links,
                machines,
            },
            events: BTreeMap::new(),
            number: 0,
            timers: [u64::MAX; 4],
            balancer: Balancer::new(Instant(0), config),
            witness: Witness::new(Instant(0), probing),
            timing,
            heard_at: [0; 2],
            linked_from: 0,
            dies_at: u64::MAX,
        };
        for machine in 0..4 {
            let at = night.weather.between(0, 500);
            night.set_timer(machine, at);
        }
        night
    }

    fn add(&mut self, at: u64, machine: usize, event: Event) {
        self.number += 1;
        self.events.insert((at, self.number), (machine, event));
    }

    fn set_timer(&mut self, machine: usize, at: u64) {
        if std::mem::replace(&mut self.timers[machine], at) != at {
            self.add(at.max(self.now), machine, Event::Wake(at));
        }
    }

    fn send(&mut self, link: usize, machine: usize, event: Event) {
        if !self.weather.links[link].is_failing && !self.weather.loses() {
            let at = self.now + self.weather.between(1, 40);
            self.add(at, machine, event);
        }
    }

    /// Runs until a site is judged dead; when that was.
    fn run(&mut self, until: u64) -> Option<u64> {
        while self.now < until {
            let ((at, _), (machine, event)) = self.events.pop_first().expect("timers are set");
            self.now = at;
            self.weather.go_on(at);
            let stall = self.weather.machines[machine];
            match machine {
                0 if at >= self.dies_at => {}
                // A process that goes on reads its sockets before it looks at its timers.
                _ if stall.is_failing => {
                    let is_timer = matches!(event, Event::Wake(_));
                    self.add(stall.until + u64::from(is_timer), machine, event);
                }
                _ if matches!(event, Event::Wake(at) if at != self.timers[machine]) => {}
                BALANCER => self.at_balancer(event),
                WITNESS => self.at_witness(event),
                site => self.at_site(site, event),
            }
            let judged = |site: &SiteId| self.balancer.judge.standing(*site);
            if machine == BALANCER && SITES.iter().any(|site| judged(site) == Some(Standing::Dead))
            {
                return Some(at);
            }
        }
        None
    }

    fn at_balancer(&mut self, event: Event) {
        let input = match event {
            Event::Datagram(to, bytes) if to == inner() => Input::Engine { from: caller(), bytes },
            Event::Datagram(from, bytes) if self.balancer.engines.knows(from) => {
                Input::Engine { from, bytes }
            }
            Event::Datagram(_, bytes) => Input::Outside { source: caller(), bytes },
            Event::Wake(_) | Event::Heartbeat => {
                self.timers[BALANCER] = u64::MAX;
                Input::Wake
            }
        };
        self.balancer.handle_input(Instant(self.now), input);
        loop {
            match self.balancer.poll_output() {
                Output::ToEngine { addr, bytes } => {
                    let site = usize::from(site_of(addr).0 - 1);
                    self.send(site, site, Event::Datagram(addr, bytes));
                }
                Output::ToOutside { to, bytes } => {
                    self.send(TO_WITNESS, WITNESS, Event::Datagram(to, bytes));
                }
                Output::Activate { .. } | Output::Keep(_) => {}
                Output::WakeAt(at, _) => return self.set_timer(BALANCER, at.0),
                other @ (Output::Refuse { .. } | Output::Socket(..)) => panic!("{other:?}"),
            }
        }
    }

    fn at_witness(&mut self, event: Event) {
        let input = match event {
            Event::Datagram(_, bytes) => witness::Input::Datagram { bytes },
            Event::Wake(_) | Event::Heartbeat => {
                self.timers[WITNESS] = u64::MAX;
                witness::Input::Wake
            }
        };
        self.witness.handle_input(Instant(self.now), input);
        loop {
            match self.witness.poll_output() {
                witness::Output::Send { to, bytes } => {
                    self.send(TO_WITNESS, BALANCER, Event::Datagram(to, bytes));
                }
                witness::Output::WakeAt(at) => return self.set_timer(WITNESS, at.0),
            }
        }
    }

    fn at_site(&mut self, site: usize, event: Event) {
        let (addr, bytes) = match event {
            Event::Datagram(addr, bytes) => (addr, bytes),
            Event::Heartbeat => return self.heard_at[site] = self.now,
            Event::Wake(_) => {
                if self.weather.links[BETWEEN_SITES].is_failing {
                    self.linked_from = self.now + self.weather.between(0, 1_000);
                }
                if self.now >= self.linked_from {
                    // TCP repeats what is lost, so a loss is a delay.
                    let lost = u64::from(self.weather.loses()) * 250 * MS;
                    let at = self.now + self.weather.between(1, 40) + lost;
                    self.add(at, 1 - site, Event::Heartbeat);
                }
                return self.set_timer(site, (Instant(self.now) + self.timing.heartbeat_every).0);
            }
        };
        let frame = match EdgeFrame::decode(&bytes, &secret()).expect("a frame of ours") {
            EdgeFrame::Ping { nonce, .. } => {
                let hears =
                    Instant(self.now) < Instant(self.heard_at[site]) + self.timing.silent_after;
                let (engine, peers) = (EngineId(1), vec![(SITES[1 - site], hears)]);
                EdgeFrame::Pong { nonce, engine, serving: true, peers, report: None }
            }
            EdgeFrame::Inbound { source, bytes, .. } => {
                let probe = String::from_utf8_lossy(&bytes);
                let (_, headers) = probe.split_once("\r\n").expect("it has a first line");
                let to = format!(";tag={}\r\nCall-ID", token(SITES[site]));
                let answer = "SIP/2.0 200 OK\r\n".to_owned() + &headers.replace("\r\nCall-ID", &to);
                EdgeFrame::Outbound { to: source, bytes: answer.into() }
            }
            other => panic!("not for an engine: {other:?}"),
        };
        self.send(site, BALANCER, Event::Datagram(addr, frame.encode(&secret())));
    }
}

/// The seeds of the hours in which a living site was judged dead.
fn false_alarms(hours: u64, stall_ms_max: u64, failover_after: Duration) -> Vec<u64> {
    let is_alarm = |seed: &u64| {
        let mut night = Night::new(*seed, stall_ms_max, failover_after);
        let alarm = night.run(HOUR).is_some();
        let seen = &night.witness.picture(Instant(night.now))[0];
        assert!(alarm || (100..seen.probes / 2).contains(&seen.missed), "no weather: {seen:?}");
        alarm
    };
    (0..hours).filter(is_alarm).collect()
}

#[test]
fn flapping_links_and_busy_machines_raise_no_false_alarm() {
    let is_full = std::env::var("REHOME_TEST_SIZE").is_ok_and(|size| size == "full");
    let hours = if is_full { 1_000 } else { 4 };
    for (stall_ms_max, failover_after) in [(375, FAILOVER_AFTER), (1_000, Duration::from_secs(4))] {
        let alarms = false_alarms(hours, stall_ms_max, failover_after);
        assert_eq!(alarms, [0_u64; 0], "of {hours} hours with {failover_after:?}");
    }
}

#[test]
fn a_site_that_stands_still_for_six_seconds_is_taken_for_dead() {
    assert_eq!(false_alarms(2, 6_000, FAILOVER_AFTER), [0, 1]);
}

#[test]
fn a_site_that_vanishes_is_given_up_in_the_time_of_failover_after() {
    let took = |seed| {
        let mut night = Night::new(seed, 0, FAILOVER_AFTER);
        (night.weather.spell_until, night.weather.loss_percent) = (u64::MAX, 0);
        night.dies_at = night.weather.between(4_000, 5_000);
        let dead_at = night.run(20_000 * MS).expect("it is dead");
        assert_eq!(night.balancer.policy().serves(SITE1), SITE2, "seed {seed}");
        (dead_at - night.dies_at) / MS
    };
    let mut all: Vec<u64> = (0..200).map(took).collect();
    all.sort_unstable();
    println!("given up after {} to {} ms, half within {} ms", all[0], all[199], all[100]);
    assert!(all[199] <= 1_600, "{all:?}");
}
