//! A model of a relay and its tap, which knows who sends to each party. Like the real ones, it lets
//! several send at once.

use vocab::Instant;

use super::*;
use crate::media::order::{Done, Flow, Packets, Party, Reading, Reception, Report, SILENCE, Task};
use crate::message::sdp::formats::Format;

const SOUND_MS: u64 = 5_000;

#[derive(Default)]
struct Seat {
    is_linked: bool,
    is_partner_blocked: bool,
    /// What the relay plays, and until when.
    played: Option<(String, Instant)>,
    keys_until: Option<Instant>,
    room: Option<&'static str>,
    copies: BTreeMap<u32, Flow>,
    /// The offer that this party has made.
    offer: String,
}

#[derive(Default)]
pub(super) struct Model {
    deaths: u64,
    sessions: BTreeMap<String, [Seat; 2]>,
    pub(super) orders: Vec<Order>,
    /// What comes of the parties A and B in each tick.
    pub(super) rates: [Packets; 2],
    packets: [Packets; 2],
    /// What each check of the sound finds.
    pub(super) reception: Option<[Reception; 2]>,
    /// The packets that the relay drops come from another host than the phone's.
    pub(super) has_stranger: bool,
    /// For readings: the packets that come of the parties, those that each numbers, and its RTCP.
    pub(super) per_second: [u64; 2],
    pub(super) numbered_per_second: Option<u64>,
    pub(super) reports: [Option<Report>; 2],
    /// How long this relay has lived.
    age: Duration,
}

impl Model {
    pub(super) fn die(&mut self) {
        self.deaths += 1;
        self.age = Duration::ZERO;
        self.sessions.clear();
    }

    fn reading(&self, party: usize) -> Reading {
        let so_far = |per_second: u64| per_second * self.age.as_millis() as u64 / 1_000;
        Reading {
            packets: so_far(self.per_second[party]),
            packet_bytes: 172,
            codec: "PCMU".into(),
            sequence: self.numbered_per_second.map(|rate| so_far(rate) as u32),
            report: self.reports[party],
            ..Reading::default()
        }
    }

    pub(super) fn receive(&mut self) {
        self.age += TICK;
        for (sum, rate) in self.packets.iter_mut().zip(self.rates) {
            sum.accepted += rate.accepted;
            sum.rejected += rate.rejected;
            sum.reports += rate.reports;
        }
    }

    /// Who sends to a phone that was told this SDP.
    pub(super) fn sources_for(&self, told: &[u8], now: Instant) -> Vec<String> {
        let named = Sdp(told).attributes("seat").next().and_then(|it| it.split_once(' '));
        let seat =
            named.and_then(|(name, at)| self.sessions.get(name)?.get(at.parse::<usize>().ok()?));
        let Some(seat) = seat else { return Vec::new() };
        if !Sdp(told).sends_audio() {
            return Vec::new();
        }
        let mut all = Vec::from_iter(seat.room);
        all.extend(seat.played.iter().filter(|played| played.1 > now).map(|played| &*played.0));
        all.extend(seat.keys_until.filter(|until| *until > now).map(|_| "keys"));
        all.extend(seat.copies.values().filter(|flow| **flow == Flow::On).map(|_| "copy"));
        // A desk phone that holds sends nothing.
        if seat.is_linked && !seat.is_partner_blocked && Sdp(told).takes_audio() {
            all.push("partner");
        }
        all.into_iter().map(|name| name.replace(SILENCE, "silence")).collect()
    }

    /// `None` for an order that waits.
    pub(super) fn carry_out(&mut self, order: Order, now: Instant) -> Option<Result<Done, String>> {
        self.orders.push(order.clone());
        let is_read = matches!(order.task, Task::Count | Task::Delete);
        let readings = is_read.then(|| Box::new([self.reading(0), self.reading(1)]));
        if order.relay.is_empty() {
            self.sessions.entry(order.session.clone()).or_default();
        }
        let Some(seats) = self.sessions.get_mut(&order.session) else {
            return Some(Ok(Done { is_gone: true, ..Done::default() }));
        };
        let relay = format!("relay-{}", self.deaths);
        let mut done = Done { relay, instance: self.deaths + 1, ms: SOUND_MS, ..Done::default() };
        done.readings = readings;
        done.sdp = describe(seats, &order).unwrap_or_default();
        let seat = &mut seats[usize::from(order.party == Party::B)];
        let verb = order.verb.unwrap_or_default();
        let end = now + Duration::from_millis(SOUND_MS);
        match order.task {
            Task::Play { sound, .. } if sound == "missing.wav" => return Some(Err(sound)),
            Task::Play { sound, is_linked } => {
                let end = if sound == SILENCE { now + secs(30) } else { end };
                seat.played = Some((sound, end));
                seat.is_partner_blocked |= is_linked;
            }
            Task::Block => seat.is_partner_blocked = true,
            Task::Hush => {
                seat.played = None;
                seat.is_partner_blocked = false;
            }
            Task::Keys { .. } => seat.keys_until = Some(end),
            Task::Copy { .. } => {
                if verb.flow != Flow::Off {
                    seat.copies.clear();
                }
                seat.copies.insert(verb.id, verb.flow);
            }
            Task::Uncopy => drop(seat.copies.remove(&verb.id)),
            Task::Join { .. } => seat.room = (verb.flow == Flow::On).then_some("room"),
            Task::Overhear { .. } => seat.room = (verb.flow == Flow::On).then_some("callee"),
            Task::Leave => seat.room = None,
            Task::Delete => drop(self.sessions.remove(&order.session)),
            Task::Count => done.packets = Some(self.packets),
            Task::Check => done.reception = self.reception,
            Task::Relearn => {
                let rate = &mut self.rates[usize::from(order.party == Party::B)];
                let stream = std::mem::take(&mut rate.rejected);
                if self.has_stranger && order.ends.is_confined {
                    return Some(Err("a stranger".into()));
                }
                rate.accepted = stream;
            }
            Task::Digits { .. } => return None,
            Task::Offer { .. }
            | Task::Answer { .. }
            | Task::Meet { .. }
            | Task::Greet { .. }
            | Task::Press { .. }
            | Task::Hide { .. }
            | Task::Record { .. }
            | Task::Keep { .. } => {}
        }
        Some(Ok(done))
    }
}

/// The SDP that comes of an order, with the seat of its hearer.
fn describe(seats: &mut [Seat; 2], order: &Order) -> Option<String> {
    let speaker = usize::from(order.party == Party::B);
    let own = "v=0\r\no=- 1 1 IN IP4 203.0.113.1\r\nm=audio 4000 RTP/AVP 0 8 9\r\n";
    let (mut sdp, hearer) = if let Task::Offer { sdp, .. } = &order.task {
        seats.iter_mut().for_each(|seat| seat.is_linked = true);
        seats[speaker].offer.clone_from(sdp);
        (Bytes::from(sdp.clone()), 1 - speaker)
    } else if let Task::Answer { sdp, .. } = &order.task {
        let offered = formats::of(seats[1 - speaker].offer.as_bytes()).first().copied();
        (formats::changed(sdp.as_bytes(), &formats::of(sdp.as_bytes()), offered), 1 - speaker)
    } else if let Task::Meet { sdp, .. } = &order.task {
        (sdp.replace("sendonly", "recvonly").into(), speaker)
    } else if let Task::Greet { .. } = order.task {
        (own.into(), speaker)
    } else {
        return None;
    };
    for (number, name) in [(0, "PCMU"), (8, "PCMA"), (9, "G722"), (18, "G729")] {
        if order.ends.codecs.iter().any(|codec| codec == name) {
            sdp = formats::changed(&sdp, &[], Some(Format { number, name, rate: 8_000 }));
        }
    }
    Some(format!("{}a=seat:{} {hearer}\r\n", String::from_utf8_lossy(&sdp), order.session))
}
