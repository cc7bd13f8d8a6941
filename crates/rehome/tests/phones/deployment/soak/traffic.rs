//! The thread that runs all phones and the carrier. It keeps eight long calls up, and begins a
//! short one every 0.7 s, so that each fault meets calls that are dialled, ring, change and end.

use std::path::Path;
use std::sync::mpsc::{self, Receiver, Sender, TryRecvError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use super::books::Books;
use super::call::{Call, Direction, Incident, Phase, Sort};
use super::sound::PACKET_EVERY;
use super::station::{Kind, Station};
use crate::deployment::SOON;
use crate::harness::let_pass;
use crate::harness::stage::Stage;

const TURN_EVERY: Duration = Duration::from_millis(20);
const CALL_EVERY: Duration = Duration::from_millis(700);
/// Long calls need so long to be answered, and to age.
const WARM_UP: Duration = Duration::from_secs(6);

/// What the phones have seen.
#[derive(Default)]
pub(super) struct Seen {
    /// When each call began, and its sort.
    pub(super) calls: Vec<(Duration, Sort)>,
    pub(super) incidents: Vec<Incident>,
    pub(super) books: Books,
    /// The longest time for which the machine kept the phones waiting. It adds to a silence.
    pub(super) longest_stall: Duration,
}

pub(super) struct Traffic {
    /// A message switches the phones on. When the channel closes, they end their calls.
    switch: Sender<()>,
    calling: Receiver<()>,
    thread: JoinHandle<Seen>,
}

impl Traffic {
    /// Starts the carrier.
    pub(super) fn start(stage: &Stage, ca: &Path, clock: Instant) -> Self {
        let town = Town {
            phones: Kind::PHONES.map(|kind| Station::new(kind, stage, ca)),
            carrier: Station::new(Kind::Carrier, stage, ca),
            calls: Vec::new(),
            seen: Seen::default(),
            clock,
        };
        let (switch, switched) = mpsc::channel();
        let (calls_begin, calling) = mpsc::channel();
        Self { switch, calling, thread: thread::spawn(move || town.run(&switched, &calls_begin)) }
    }

    pub(super) fn begin_calls(&self) {
        self.switch.send(()).expect("the phones run");
        self.calling.recv_timeout(SOON).expect("the phones and the trunk register");
        let_pass(WARM_UP);
    }

    /// Follows each call to its end.
    pub(super) fn finish(self) -> Seen {
        drop(self.switch);
        self.thread.join().expect("the phones do not panic")
    }
}

struct Town {
    phones: [Station; 4],
    carrier: Station,
    calls: Vec<Call>,
    seen: Seen,
    clock: Instant,
}

fn sorts(is_long: bool) -> impl Iterator<Item = Sort> + Clone {
    let of_phones = move |direction| Kind::PHONES.map(|phone| Sort { phone, direction, is_long });
    [Direction::Outgoing, Direction::Incoming].into_iter().flat_map(of_phones)
}

fn phone_of(phones: &mut [Station], sort: Sort) -> &mut Station {
    phones.iter_mut().find(|phone| phone.kind == sort.phone).expect("each kind has a phone")
}

impl Town {
    fn run(mut self, switch: &Receiver<()>, calls_begin: &Sender<()>) -> Seen {
        let is_unchanged = || switch.try_recv() == Err(TryRecvError::Empty);
        while is_unchanged() {
            self.carrier.turn(self.clock.elapsed());
            let_pass(TURN_EVERY);
        }
        while is_unchanged() && !self.stations().all(|station| station.is_ready) {
            self.turn();
        }
        let _nobody_waits = calls_begin.send(());

        let emergency = Sort { phone: Kind::Udp, direction: Direction::Emergency, is_long: false };
        for sort in sorts(false).chain([emergency]).cycle().take_while(|_| is_unchanged()) {
            self.begin(sort);
            for long in sorts(true) {
                if self.calls.iter().all(|call| call.sort != long) {
                    self.begin(long);
                }
            }
            let next_at = self.clock.elapsed() + CALL_EVERY;
            while self.clock.elapsed() < next_at {
                self.talk(false);
            }
        }
        while !self.calls.is_empty() {
            self.talk(true);
        }
        self.seen
    }

    fn stations(&mut self) -> impl Iterator<Item = &mut Station> {
        self.phones.iter_mut().chain([&mut self.carrier])
    }

    fn begin(&mut self, sort: Sort) {
        let now = self.clock.elapsed();
        self.seen.calls.push((now, sort));
        let number = u32::try_from(self.seen.calls.len()).expect("a soak has fewer calls");
        let phone = phone_of(&mut self.phones, sort);
        self.calls.push(Call::begin(now, number, sort, phone, &mut self.carrier));
    }

    fn turn(&mut self) {
        let now = self.clock.elapsed();
        self.stations().for_each(|station| station.turn(now));
        let_pass(TURN_EVERY);
    }

    /// Lets the time of one packet pass.
    fn talk(&mut self, is_closing: bool) {
        let now = self.clock.elapsed();
        for leg in self.stations().flat_map(|station| &mut station.legs) {
            if leg.is_talking() {
                leg.sound.listen(now);
                leg.sound.speak(now);
            }
        }
        for leg in &self.carrier.legs {
            self.seen.books.note(now, leg);
        }
        for call in &mut self.calls {
            call.follow(
                now,
                [phone_of(&mut self.phones, call.sort), &mut self.carrier],
                is_closing,
            );
            self.seen.incidents.append(&mut call.incidents);
        }
        self.calls.retain(|call| call.phase != Phase::Over);
        self.clear_legs(now);
        while self.clock.elapsed() < now + PACKET_EVERY {
            self.turn();
        }
        let stall = self.clock.elapsed() - now - PACKET_EVERY;
        self.seen.longest_stall = self.seen.longest_stall.max(stall);
    }

    /// Hangs up what a lost call has left, and forgets the legs of all calls that are over.
    fn clear_legs(&mut self, now: Duration) {
        let numbers: Vec<_> = self.calls.iter().map(|call| call.number).collect();
        for Station { legs, agent, .. } in self.stations() {
            for mut leg in legs.extract_if(.., |leg| !numbers.contains(&leg.number)) {
                leg.hang_up(agent, now);
            }
        }
    }
}
