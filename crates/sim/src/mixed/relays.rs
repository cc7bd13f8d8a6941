//! Two media relays outside the sites, which die in turn, and how a site process probes them and
//! carries orders to them. [`host::relays`] makes the decisions.
//!
//! Deliberately absent: packets. A session description passes with one more line, [`SEAT`].

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use call::media::order::{Done, Order, Packets, Profile, Reading, SILENCE, Task};
use call::{Question, Replied};
use host::relays::{self, Errand, Found, Outcome, Patience, Relays};

use super::layout::{Place, address};
use super::net::{Mail, Net};
use super::planted::Bug;
use super::taps::Taps;

/// The attribute that names the relay, its life and the session.
pub(super) const SEAT: &str = "a=seat:";
const NAMES: [&str; 2] = ["east", "west"];
/// The relays in seats. A deployment can have one at each of its hosts.
const SEATED: [&str; 5] = [NAMES[0], NAMES[1], "middle", "north", "south"];
/// `media.dead_after_ms`, as shipped.
const DEAD_AFTER: Duration = Duration::from_millis(400);

/// The length of each sound at a farm that [`Farm::is_detailed`].
const PROMPT: Duration = Duration::from_secs(4);

/// A relay loses its sessions, and is away for a time, which may be empty.
#[derive(Clone, Debug)]
pub(super) struct Death {
    pub(super) relay: usize,
    pub(super) during: Range<Duration>,
    /// Its machine says that nobody listens.
    pub(super) is_closed: bool,
}

impl Death {
    /// A relay that is never away has no closed port, so that case stands for another one: the
    /// process lives on, and has timed its sessions out.
    fn is_timeout(&self) -> bool {
        self.during.is_empty() && self.is_closed
    }
}

/// One of the two endpoints of a relay's media session, as the endpoint's last SDP describes it.
#[derive(Debug, Default)]
pub(super) struct Side {
    /// Where the party's SIP comes from.
    pub(super) from: Option<IpAddr>,
    /// The seat that the SDP names, if the party is another session and no phone.
    pub(super) next_seat: Option<String>,
    pub(super) port: Option<u16>,
    is_secure: bool,
}

impl Side {
    fn of(sdp: &str, from: Option<IpAddr>) -> Self {
        Self { from, next_seat: seat_in(sdp), port: port_in(sdp), is_secure: sdp.contains("SAVP") }
    }
}

pub(super) fn port_in(sdp: &str) -> Option<u16> {
    sdp.split_once("m=audio ")?.1.split(' ').next()?.parse().ok()
}

/// Turns SRTP on or off in an SDP.
pub(super) fn with_srtp(sdp: &str, is_secure: bool) -> String {
    const PLAIN: &str = "RTP/AVP 8\r\n";
    const SECURE: &str = "RTP/SAVP 8\r\na=crypto:1 AES_CM_128_HMAC_SHA1_80 inline:key\r\n";
    if is_secure { sdp.replace(PLAIN, SECURE) } else { sdp.replace(SECURE, PLAIN) }
}

/// The seat to which an SDP directs sound.
pub(super) fn seat_in(sdp: &str) -> Option<String> {
    sdp.lines().rev().find_map(|line| line.strip_prefix(SEAT)).map(str::to_owned)
}

/// The relays themselves, which sites and phones share.
#[derive(Debug, Default)]
pub(super) struct Farm {
    pub(super) deaths: Vec<Death>,
    /// The seat of each session that was made and not deleted.
    sessions: BTreeSet<String>,
    /// Until when a sound is played at each seat.
    pub(super) playing: BTreeMap<String, Duration>,
    /// No phone sends RTP from this time on.
    pub(super) mute_from: Option<Duration>,
    pub(super) taps: Taps,
    /// When the key was heard at each seat that has had one.
    pub(super) keys: BTreeMap<String, Duration>,
    /// The parties A and B of each seat.
    pub(super) sides: BTreeMap<String, [Side; 2]>,
    /// The relays convert SRTP and keep [`Self::sounds`], and their prompts are short.
    pub(super) is_detailed: bool,
    /// What each party of a seat is played, and until when.
    pub(super) sounds: BTreeMap<(String, usize), (String, Duration)>,
    /// The parties of seats that do not hear their partners.
    pub(super) blocked: BTreeSet<(String, usize)>,
}

impl Farm {
    fn death(&self, now: Duration, relay: usize) -> Option<&Death> {
        self.deaths.iter().find(|it| it.relay == relay && it.during.contains(&now))
    }

    pub(super) fn life(&self, now: Duration, relay: usize) -> usize {
        self.deaths.iter().filter(|it| it.relay == relay && it.during.start <= now).count()
    }

    fn timeouts(&self, now: Duration, relay: usize) -> usize {
        let past = self.deaths.iter().filter(|it| it.relay == relay && it.during.start <= now);
        past.filter(|it| it.is_timeout()).count()
    }

    pub(super) fn seat(&self, now: Duration, relay: usize, session: &str) -> String {
        format!("{}/{}/{session}", SEATED[relay], self.life(now, relay))
    }

    /// Whether sound that is sent to this seat is passed on.
    pub(super) fn relays(&self, now: Duration, seat: &str) -> bool {
        self.sessions.contains(seat)
            && Self::relay_of(seat)
                .is_some_and(|relay| seat.starts_with(&self.seat(now, relay, "")))
    }

    pub(super) fn has_sessions(&self, now: Duration, relay: usize) -> bool {
        self.sessions_at(now, relay) > 0
    }

    pub(super) fn sessions_at(&self, now: Duration, relay: usize) -> u64 {
        let of_this_life = self.seat(now, relay, "");
        self.sessions.iter().filter(|seat| seat.starts_with(&of_this_life)).count() as u64
    }

    /// The relay that has given out a seat.
    pub(super) fn relay_of(seat: &str) -> Option<usize> {
        SEATED.iter().position(|name| seat.starts_with(name))
    }

    fn note_sides(&mut self, seat: &str, order: &Order) {
        let side = match &order.task {
            Task::Offer { sdp, from, .. }
            | Task::Answer { sdp, from }
            | Task::Meet { sdp, from } => Side::of(sdp, *from),
            _ => return,
        };
        let sides = self.sides.entry(seat.into()).or_default();
        let party = order.party as usize;
        sides[party] = side;
        if let Some((answer, _)) = &order.ends.answer {
            sides[1 - party] = Side::of(answer, order.ends.hearer);
        }
    }

    /// `None` if the relay lacks the session.
    pub(super) fn carry_out(&mut self, now: Duration, relay: usize, order: &Order) -> Option<Done> {
        let seat = self.seat(now, relay, &order.session);
        let tap = (relay, self.life(now, relay));
        let mut done = Done::default();
        self.note_sides(&seat, order);
        match &order.task {
            // Like rtpengine, it makes a session of any offer.
            Task::Offer { sdp, .. } => {
                done.sdp = format!("{sdp}{SEAT}{seat}\r\n");
                self.sessions.insert(seat);
            }
            Task::Meet { .. } | Task::Greet { .. } => {
                let head = "v=0\r\no=- 1 1 IN IP4 192.0.2.8\r\ns=-\r\nc=IN IP4 192.0.2.8\r\nt=0 0";
                done.sdp = format!("{head}\r\nm=audio 4 RTP/AVP 8\r\n{SEAT}{seat}\r\n");
                self.sessions.insert(seat);
            }
            Task::Keep { key } => done = self.taps.keep(now, Some(tap), key),
            _ if !self.sessions.contains(&seat) => return None,
            Task::Record { key, .. } => done = self.taps.record(now, tap, order, key, seat),
            Task::Answer { sdp, .. } => done.sdp = format!("{sdp}{SEAT}{seat}\r\n"),
            Task::Play { .. } => {
                done.ms = 30_000;
                self.playing.insert(seat, now + Duration::from_millis(done.ms));
            }
            Task::Hush => drop(self.playing.remove(&seat)),
            Task::Count => {
                let accepted = self.mute_from.unwrap_or(now).min(now).as_millis() as u64 / 20;
                done.packets = Some([Packets { accepted, ..Packets::default() }; 2]);
                let reading = Reading { packets: accepted, ..Reading::default() };
                done.readings = Some(Box::new([reading.clone(), reading]));
            }
            Task::Delete => drop(self.sessions.remove(&seat)),
            _ => {}
        }
        if self.is_detailed {
            self.add_details(now, self.seat(now, relay, &order.session), order, &mut done);
        }
        Some(Done { relay: SEATED[relay].into(), ..done })
    }

    fn add_details(&mut self, now: Duration, seat: String, order: &Order, done: &mut Done) {
        let party = order.party as usize;
        match &order.task {
            Task::Offer { to, .. } | Task::Greet { to } => {
                done.sdp = with_srtp(&done.sdp, *to == Profile::Srtp);
            }
            Task::Meet { .. } => {
                done.sdp = with_srtp(&done.sdp, self.sides[&seat][party].is_secure)
            }
            Task::Answer { .. } => {
                done.sdp = with_srtp(&done.sdp, self.sides[&seat][1 - party].is_secure);
            }
            Task::Play { sound, .. } if sound != SILENCE => {
                done.ms = PROMPT.as_millis() as u64;
                self.sounds.insert((seat, party), (sound.clone(), now + PROMPT));
            }
            Task::Join { .. } => {
                _ = self.sounds.insert((seat, party), ("room".into(), Duration::MAX))
            }
            Task::Block => _ = self.blocked.insert((seat, party)),
            Task::Hush | Task::Leave => {
                self.blocked.remove(&(seat.clone(), party));
                self.sounds.remove(&(seat, party));
            }
            // No phone speaks frames there, and a mailbox deletes an empty recording.
            Task::Keep { .. } => done.ms = PROMPT.as_millis() as u64,
            _ => {}
        }
    }
}

/// What one life of a site process has to do with the relays.
pub(super) struct Desk {
    farm: Rc<RefCell<Farm>>,
    site: usize,
    health: Relays,
    /// Of each relay, the life that was last heard, and the probes without an answer since.
    probed: [(Option<usize>, u32); NAMES.len()],
    /// Orders whose relay has not replied.
    errands: Vec<(Box<Question>, Order, Errand)>,
}

impl Desk {
    pub(super) fn new(net: &Net, site: usize, farm: Rc<RefCell<Farm>>) -> Self {
        let control = address([203, 0, 113, 9], 2223);
        let all =
            NAMES.map(|name| relays::Relay { name: name.into(), control, site: None, host: None });
        let health = Relays::new(net.clock(Place::Site(site)), site as u16 + 1, all.into());
        Self { farm, site, health, probed: Default::default(), errands: Vec::new() }
    }

    pub(super) fn ask(&mut self, net: &mut Net, question: Box<Question>) {
        if self.errands.iter().all(|(waiting, ..)| waiting.id != question.id) {
            let order: Order =
                serde_json::from_slice(&question.body).expect("a call sends an order");
            // Keys come by INFO, so the relay has none to report.
            let awaits_keys = matches!(order.task, Task::Digits { .. });
            if awaits_keys || net.bug == Some(Bug::NoNudge) && order.task == Task::Count {
                return;
            }
            let errand = self.health.errand(&order);
            self.carry(net, question, order, errand);
        }
    }

    /// Probes each relay. It is called each [`relays::PAUSE`] while the process runs.
    pub(super) fn probe(&mut self, net: &mut Net) {
        let here = Place::Site(self.site);
        for (relay, name) in NAMES.iter().enumerate() {
            let (farm, (known, missed)) = (self.farm.borrow(), &mut self.probed[relay]);
            let is_reached = net.truth.are_joined(here, Place::Outside);
            let timeouts = farm.timeouts(net.now, relay);
            let (life, death) = (farm.life(net.now, relay) - timeouts, farm.death(net.now, relay));
            *missed = if is_reached && death.is_none() { 0 } else { *missed + 1 };
            let found = match death {
                Some(death) if death.is_closed && is_reached => Found::Closed,
                _ if relays::PAUSE * *missed >= DEAD_AFTER => Found::Silent,
                _ if *missed > 0 => Found::Nothing,
                _ if known.replace(life).is_some_and(|known| known != life) => Found::Restarted,
                _ => Found::Alive,
            };
            let mut label = self.health.note(net.clock(here), relay, found);
            if found == Found::Alive {
                label =
                    label.or(self.health.note_timeouts(net.clock(here), relay, timeouts as u64));
            }
            if let Some(label) = label.filter(|_| net.bug != Some(Bug::NoNudge)) {
                net.note(format_args!("{here} finds relay {name} {found:?}"));
                self.tell(net, engine::Input::Nudge(label));
            }
        }
        for (question, order, errand) in std::mem::take(&mut self.errands) {
            self.carry(net, question, order, errand);
        }
    }

    fn carry(&mut self, net: &mut Net, question: Box<Question>, order: Order, mut errand: Errand) {
        let here = Place::Site(self.site);
        let done = loop {
            let Some(relay) = errand.relay() else { break relays::gone(&order) };
            let patience = self.health.patience(relay, &order.task);
            let mut farm = self.farm.borrow_mut();
            let replies =
                net.truth.are_joined(here, Place::Outside) && farm.death(net.now, relay).is_none();
            if let Task::Keep { key } = &order.task
                && !replies
                && self.health.salvages(net.clock(here), relay, &order)
            {
                break farm.taps.keep(net.now, None, key);
            }
            let done = match patience {
                Patience::WhileItLives if self.health.is_given_up(net.clock(here), relay) => None,
                _ if replies => farm.carry_out(net.now, relay, &order),
                Patience::Brief => None,
                Patience::Whole | Patience::WhileItLives => {
                    return self.errands.push((question, order, errand));
                }
            };
            let outcome = if done.is_some() { Outcome::Done } else { Outcome::Gone };
            if !self.health.judge(net.clock(here), &mut errand, outcome).goes_on {
                break done.unwrap_or_else(|| relays::gone(&order));
            }
        };
        let task = serde_json::to_string(&order.task).unwrap_or_default();
        let (session, Done { relay, is_gone, .. }) = (&order.session, &done);
        net.note(format_args!("{here} orders {task:.9} of {session} at {relay}; gone: {is_gone}"));
        let result = Ok(serde_json::json!(done).to_string().into());
        let replied = Replied { id: question.id, result, affinity: None };
        self.tell(net, engine::Input::Replied { key: question.key, replied });
    }

    fn tell(&self, net: &mut Net, input: engine::Input) {
        let mail = Mail::Host(Box::new(host::Input::Engine(input)));
        net.give(Duration::from_millis(1), Place::Site(self.site), mail);
    }
}
