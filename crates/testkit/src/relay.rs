//! The relay of a run. It answers the orders of calls at once, and remembers what each phone would
//! hear. It stands at the edge, so it outlives a site.
//!
//! Deliberately absent: packets. A session description passes with one more line, which names the
//! seat of its receiver.

use std::collections::BTreeMap;
use std::time::Duration;

use call::media::order::{Done, Order, Party, SILENCE, Task};
use call::{Question, QuestionId};
use vocab::{Label, LabelKind};

/// The length of a sound that the kit was told nothing of. It is no whole second, so that its end
/// seldom meets an act.
const USUAL_LENGTH: Duration = Duration::from_millis(2_500);
/// The attribute that names a seat.
const SEAT: &str = "a=seat:";
/// What the relay offers and answers to a phone that is alone.
const OWN: &str = "v=0\r\no=- 1 1 IN IP4 198.51.100.2\r\ns=-\r\nc=IN IP4 198.51.100.2\r\nt=0 0\r\n\
                   m=audio 4000 RTP/AVP 8 101\r\na=rtpmap:101 telephone-event/8000\r\n";

/// The lengths of sounds; `None` for one that cannot be played.
pub(crate) type Sounds = BTreeMap<String, Option<Duration>>;
pub(crate) type Reply = Result<Done, String>;

/// The place of one phone in a session.
#[derive(Default)]
pub(crate) struct Seat {
    /// Each sound that was begun.
    pub(crate) played: Vec<String>,
    plays_until: Duration,
    /// By the id of the verb.
    pub(crate) copies_to: BTreeMap<u32, String>,
    pub(crate) room: Option<String>,
    /// Who hears the phone in that room.
    pub(crate) in_room: interface::Seat,
    keys: Vec<(Duration, char)>,
    /// The latest question for keys, while it has no reply.
    listener: Option<Question>,
    ended_at: Option<Duration>,
}

impl Seat {
    pub(crate) fn playing(&self, now: Duration) -> Option<&String> {
        self.played.last().filter(|_| now < self.plays_until)
    }

    pub(crate) fn is_collected(&self) -> bool {
        self.listener.is_some()
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.ended_at.is_some()
    }

    /// The phone presses keys. The question that waited for them is to be asked again.
    pub(crate) fn press(&mut self, now: Duration, keys: &str) -> Option<Question> {
        self.keys.extend(keys.chars().map(|key| (now, key)));
        self.listener.take()
    }
}

#[derive(Default)]
pub(crate) struct Relay {
    sounds: Sounds,
    deaths: usize,
    /// The two seats of each session that there ever was, side by side.
    pub(crate) seats: Vec<Seat>,
    /// The first seat of each session of this life.
    sessions: BTreeMap<String, usize>,
    /// When each recording began, and how long it may be.
    recording: BTreeMap<(usize, String), (Duration, Duration)>,
    /// The length of each recording that is stored.
    pub(crate) stored: BTreeMap<String, Duration>,
    replies: BTreeMap<QuestionId, Reply>,
}

impl Relay {
    pub(crate) fn new(sounds: Sounds) -> Self {
        Self { sounds, ..Self::default() }
    }

    fn name(&self) -> String {
        format!("relay-{}", self.deaths + 1)
    }

    /// The relay dies, and another one takes its place. Returns the label of the dead one.
    pub(crate) fn die(&mut self, now: Duration) -> Label {
        let label = Label::new(LabelKind::Relay, &self.name());
        self.deaths += 1;
        self.sessions.clear();
        self.replies.clear();
        for seat in &mut self.seats {
            seat.ended_at.get_or_insert(now);
        }
        label
    }

    /// The reply to an order; `None` while it waits for a key.
    pub(crate) fn ask(&mut self, now: Duration, question: &Question) -> Option<Reply> {
        if let Some(reply) = self.replies.get(&question.id) {
            return Some(reply.clone());
        }
        let order: Order = serde_json::from_slice(&question.body).expect("a call sends an order");
        if order.relay.is_empty() && !self.sessions.contains_key(&order.session) {
            self.sessions.insert(order.session.clone(), self.seats.len());
            self.seats.extend([Seat::default(), Seat::default()]);
        }
        let first = self.sessions.get(&order.session);
        let at = first.map(|first| first + usize::from(order.party == Party::B));
        let is_keep = matches!(order.task, Task::Keep { .. });
        let reply = match at.filter(|at| is_keep || !self.seats[*at].has_ended()) {
            Some(at) => self.carry_out(now, at, order, question)?,
            None => Ok(Done { is_gone: true, ..Done::default() }),
        };
        self.replies.insert(question.id, reply.clone());
        Some(reply)
    }

    fn carry_out(
        &mut self,
        now: Duration,
        at: usize,
        order: Order,
        of: &Question,
    ) -> Option<Reply> {
        let mut done = Done { relay: self.name(), ..Done::default() };
        let (seat, other) = (&mut self.seats[at], at ^ 1);
        let in_room = order.verb.as_ref().and_then(|verb| verb.seat.clone());
        let verb = order.verb.map_or(0, |verb| verb.id);
        done.instance = self.deaths as u64 + 1;
        match order.task {
            Task::Offer { sdp, .. } | Task::Answer { sdp, .. } => {
                done.sdp = format!("{sdp}{SEAT}{other}\r\n");
            }
            Task::Meet { .. } | Task::Greet { .. } => done.sdp = format!("{OWN}{SEAT}{at}\r\n"),
            Task::Check | Task::Count | Task::Relearn | Task::Hide { .. } => {}
            Task::Press { keys, .. } => self.seats[other].played.push(format!("keys:{keys}")),
            Task::Overhear { .. } => return Some(Err("the kit has no early media".into())),
            Task::Keys { keys } => {
                seat.played.push(format!("keys:{keys}"));
                done.ms = 220 * keys.len() as u64;
                seat.plays_until = now + Duration::from_millis(done.ms);
            }
            Task::Delete => [at, other].iter().for_each(|at| self.seats[*at].ended_at = Some(now)),
            Task::Play { sound, .. } if sound == SILENCE => seat.plays_until = now,
            Task::Play { sound, .. } => {
                let Some(length) = length_of(&sound, &self.sounds, &self.stored) else {
                    return Some(Err(format!("there is no sound {sound:?}")));
                };
                seat.played.push(sound);
                (seat.plays_until, done.ms) = (now + length, length.as_millis() as u64);
            }
            Task::Block => {}
            Task::Hush => seat.plays_until = now,
            Task::Digits { after, back_ms } => {
                let since = now.saturating_sub(Duration::from_millis(back_ms));
                let keys = seat.keys.iter().skip(after as usize).filter(|(at, _)| *at >= since);
                done.digits = keys.map(|(_, key)| key).collect();
                done.cursor = seat.keys.len() as u64;
                if done.digits.is_empty() {
                    seat.listener = Some(of.clone());
                    return None;
                }
            }
            Task::Record { key, max_ms } => {
                self.recording.entry((at, key)).or_insert((now, Duration::from_millis(max_ms)));
            }
            Task::Keep { key } => {
                if let Some((since, max)) = self.recording.remove(&(at, key.clone())) {
                    self.stored.insert(key.clone(), max.min(seat.ended_at.unwrap_or(now) - since));
                }
                done.ms = self.stored.get(&key).map_or(0, Duration::as_millis) as u64;
            }
            Task::Copy { to } => {
                seat.copies_to.insert(verb, to.clone());
                done.url = to;
            }
            Task::Uncopy => drop(seat.copies_to.remove(&verb)),
            Task::Join { room, .. } => {
                seat.room = Some(room);
                seat.in_room = in_room.unwrap_or_default();
                done.mixer = "mixer".into();
                done.knows_seats = true;
            }
            Task::Leave => seat.room = None,
        }
        Some(Ok(done))
    }
}

fn length_of(
    sound: &str,
    sounds: &Sounds,
    stored: &BTreeMap<String, Duration>,
) -> Option<Duration> {
    if let Some(tone) = sound.strip_prefix("tone:") {
        tone.split('+')
            .map(|it| it.split_once('/')?.1.parse().ok().map(Duration::from_millis))
            .sum()
    } else if let Some(key) = sound.strip_prefix("stored:") {
        stored.get(key).copied().or_else(|| *sounds.get(sound)?)
    } else {
        sounds.get(sound).copied().unwrap_or(Some(USUAL_LENGTH))
    }
}

/// The seat that a session description names.
pub(crate) fn seat_in(described: &str) -> Option<usize> {
    described.lines().rev().find_map(|line| line.strip_prefix(SEAT)?.parse().ok())
}
