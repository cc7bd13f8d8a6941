//! What a call keeps about its sound. All of it crosses to the backup site.

use std::time::Duration;

use bytes::Bytes;
use interface::{Connection, CopyOptions, RecordingEnd, Relay, Seat, Voice};
use serde::{Deserialize, Serialize};
use vocab::{CallKey, Instant};

use crate::message::destination::Destination;
use crate::message::sdp;
use crate::setting::media::{MediaSetting, Profile};
use crate::state::meter::Meter;

/// The sound of one record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct MediaState {
    /// What an application has said about relaying.
    pub(crate) when: Option<Relay>,
    pub(crate) phones: Vec<Phone>,
    pub(crate) sessions: Vec<Session>,
    /// Messages that wait for a relay, and those behind them, the oldest first.
    pub(crate) held: Vec<Held>,
    pub(crate) orders: Vec<Ordered>,
    /// The verbs of applications, in the order in which they were asked for.
    pub(crate) doings: Vec<Doing>,
    /// Names sessions, orders and verbs. 0 is never given.
    pub(crate) counter: u32,
    /// How many of those names went to sessions and orders in which no tap has a part. A tap may
    /// have had a part if this is less than `counter`.
    pub(crate) plain_names: u32,
    /// No relay could be had; none is asked for until then.
    pub(crate) without_until: Option<Instant>,
    /// How often in a row no relay could be had.
    pub(crate) misses: u8,
    /// `None` while no phone is watched.
    pub(crate) watch: Option<Watch>,
    pub(crate) meters: Vec<Meter>,
    /// The relay at which the RTP of a party did not arrive; empty if there was none.
    pub(crate) silent_relay: String,
    /// The name of that party's trunk, if it has one, until another relay has heard it.
    pub(crate) unheard_trunk: String,
    pub(crate) newer: Bytes,
}

/// The watch for missing RTP. Its changes alone are not copied to the backup site, which begins
/// a watch of its own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Watch {
    /// When the relays are asked next.
    pub(crate) at: Instant,
    pub(crate) phones: Vec<Watched>,
}

/// What that watch knows of one phone in one session.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Watched {
    pub(crate) leg: u16,
    pub(crate) session: u32,
    /// The relay was asked, and has not replied yet.
    pub(crate) is_asked: bool,
    /// What the relay has counted up to its last reply.
    pub(crate) packets: Packets,
    /// When the wait for the next probe began; `None` while the phone is heard.
    pub(crate) probed_at: Option<Instant>,
    /// When the relay's counts of the phone were last seen to rise.
    pub(crate) heard_at: Option<Instant>,
}

/// Stands for the session of a watched phone whose sound passes no relay.
pub(crate) const DIRECT: u32 = 0;

/// What a relay has counted of one party's audio since their session began.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Packets {
    /// The packets that it has accepted at the port for RTP.
    pub accepted: u64,
    /// Those that it has dropped there, as for coming from another address.
    pub rejected: u64,
    /// Those that it has accepted at the port for RTCP.
    pub reports: u64,
}

/// The far end of a leg.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Phone {
    pub(crate) leg: u16,
    /// By its own session description, by its route, or by a guess.
    pub(crate) profile: Option<Profile>,
    /// It is the next hop of a route.
    pub(crate) is_routed: bool,
    /// What its route says about relaying.
    pub(crate) when: Option<Relay>,
    /// The IP address that its last session description came from.
    pub(crate) from: String,
    /// That description names a private address, and not that one.
    pub(crate) is_behind_nat: bool,
    /// There are users, and that address is neither a trusted peer nor the next hop of a route.
    pub(crate) is_untrusted: bool,
    /// The streams of that description.
    pub(crate) streams: u8,
    /// Its offer, until that is answered.
    pub(crate) offer: Bytes,
    /// The last INVITE on its leg had no offer, so the offer is in the response.
    pub(crate) is_offer_late: bool,
    /// The description that it was sent last; empty until it is sent one of a relay.
    pub(crate) sent: Bytes,
    /// The session of the last offer that it was sent; 0 for none.
    pub(crate) offered: u32,
    /// The session that it has agreed to send its sound to; 0 for none.
    pub(crate) agreed: u32,
    /// It is not offered its session again before then.
    pub(crate) again_at: Option<Instant>,
    /// How often it was offered its session in vain.
    pub(crate) tries: u8,
    /// Keys that nobody has collected yet, and when the last one came.
    pub(crate) keys: String,
    pub(crate) keys_at: Option<Instant>,
    /// Stands for the last key that the relay of its session has reported.
    pub(crate) cursor: u64,
    /// The phone has answered a relay's offer with a hold. A hold of its own shows in `sent`.
    pub(crate) is_holding: bool,
    /// The phone has asked for audio at some time, unlike one that makes a one-way announcement.
    pub(crate) has_listened: bool,
    /// The phone is a user's, and its last offer was a hold.
    pub(crate) has_offered_hold: bool,
    /// How many kinds of music could not be played to it in this hold.
    pub(crate) music_failures: u8,
    /// The session of the last callee whose early media it was to hear.
    pub(crate) announcer: u32,
    /// The codecs that it has ever named, as the bits that `media::codecs` gives them.
    pub(crate) codecs: u8,
    /// The phone had no codec in common with a partner, so the relay transcodes for it.
    pub(crate) is_converted: bool,
    /// The relay has heard the last offer to it once more, fitted to the DTMF of its answer.
    pub(crate) is_offer_fitted: bool,
    /// The phone is to be offered its session once more.
    pub(crate) is_owed_offer: bool,
    /// The phone has sent an Allow without INFO.
    pub(crate) lacks_info: bool,
    /// The phone has sent keys by INFO that the relay is to press for it.
    pub(crate) sends_info: bool,
    /// The keys by INFO that wait for the relay.
    pub(crate) keys_to_press: String,
    /// The last session whose relay could not find the phone while that was held.
    pub(crate) sought_in: u32,
    /// The phone is asked to send for a moment, so that this relay finds it.
    pub(crate) is_sought: bool,
    pub(crate) newer: Bytes,
}

/// A session at a relay: of two phones, or of one phone and the relay itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Session {
    pub(crate) id: u32,
    /// Empty until a relay has taken it.
    pub(crate) relay: String,
    pub(crate) a: u16,
    pub(crate) b: Option<u16>,
    /// What the relay made of an answer, until that is passed on.
    pub(crate) answer: Bytes,
    /// When silence is ordered next for a phone that is alone.
    pub(crate) silence_at: Option<Instant>,
    /// Silence was ordered and not stopped. A sound has replaced it, unless that sound failed.
    pub(crate) may_play_silence: bool,
    /// The relay drops the early media of the party `b`.
    pub(crate) is_callee_blocked: bool,
    /// A phone has come to it in the middle of its call.
    pub(crate) is_moved: bool,
    /// What its own keys of SRTP are derived from; empty if the relay passes on the phones' keys.
    pub(crate) key_seed: String,
    /// When the check of its sound began, and when the relay is asked next.
    pub(crate) checked_since: Option<Instant>,
    pub(crate) check_at: Option<Instant>,
    /// That check has found no sound for too long.
    pub(crate) is_silent: bool,
    /// The re-INVITEs that the check has caused since it last found sound.
    pub(crate) refreshes: u8,
    /// An offer has prepared the relay for pressing keys.
    pub(crate) presses_keys: bool,
    /// The relay has heard an answer in this session.
    pub(crate) is_answered: bool,
    /// The leg whose DTMF at 8 kHz is shown to the relay at the clock rate of Opus.
    pub(crate) widened: Option<u16>,
    pub(crate) newer: Bytes,
}

/// A message that has yet to leave, or an answer that the relay has yet to hear.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Held {
    /// `None` for an answer that has come.
    pub(crate) to: Option<Destination>,
    /// The message, or the answer.
    pub(crate) bytes: Bytes,
    pub(crate) carries: Carries,
    /// The leg that it leaves on, or has come on.
    pub(crate) leg: u16,
    /// The leg whose description it carries; `None` for one of Rehome's own.
    pub(crate) of: Option<u16>,
}

/// What the body of a message is (RFC 3264).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Carries {
    Nothing,
    Offer,
    Answer,
}

/// An order without a reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Ordered {
    pub(crate) id: CallKey,
    pub(crate) aim: Aim,
    pub(crate) session: u32,
    /// The verb that it is for; 0 for none.
    pub(crate) doing: u32,
    /// An [`Order`](crate::media::order::Order) as JSON.
    pub(crate) body: Bytes,
    /// When it was sent first; `None` while it waits for an earlier one.
    pub(crate) since: Option<Instant>,
    pub(crate) again_at: Option<Instant>,
}

/// What an order is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Aim {
    /// The first of the held messages.
    Held,
    Check,
    Delete,
    /// Deletes a session, or undoes an offer, while the held messages wait.
    Silence,
    /// Begins a verb, or stops one.
    Verb,
    /// Asks what a phone sends: its keys for a verb, and without a verb whether it is heard.
    Listen,
    Keep,
}

/// A verb of an application.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Doing {
    pub(crate) id: u32,
    /// The member of the chain that asked for it, and its name for the leg.
    pub(crate) member: u64,
    pub(crate) name: String,
    /// The phone behind that name, once there is one.
    pub(crate) leg: Option<u16>,
    pub(crate) kind: Kind,
    /// The sound, the end keys, the key in the storage, the URL or the room.
    pub(crate) what: String,
    /// How many keys are wanted, and those that have come.
    pub(crate) digits: u8,
    pub(crate) got: String,
    /// The wait for each key, or the longest recording.
    pub(crate) time: Duration,
    pub(crate) until: Option<Instant>,
    /// The session in which it was begun.
    pub(crate) place: Option<Session>,
    pub(crate) mixer: String,
    /// A relay has confirmed it once.
    pub(crate) has_begun: bool,
    pub(crate) is_stopped: bool,
    /// The options of `play`, `collect`, `record` and `copy`.
    pub(crate) repeats: bool,
    pub(crate) hides: bool,
    pub(crate) is_stereo: bool,
    pub(crate) options: Option<CopyOptions>,
    pub(crate) is_paused: bool,
    /// The beginning of a pause, until the tap has confirmed that it has nothing from then on.
    pub(crate) erase_from: Option<Instant>,
    /// What the last order to the tap has said.
    pub(crate) ordered: Option<Flow>,
    /// Names the tap's recording or connection, so that a new one is noticed.
    pub(crate) instance: u64,
    pub(crate) end: Option<RecordingEnd>,
    /// How many instances of a recording taps have confirmed.
    pub(crate) takes: u16,
    /// The further options of `say:`, `copy` and `join`.
    pub(crate) voice: Option<Voice>,
    pub(crate) connection: Option<Connection>,
    pub(crate) seat: Option<Seat>,
    /// The seat has changed, and the tap has yet to confirm that.
    pub(crate) is_reseated: bool,
    /// Rehome has added this sound for as long as a phone is called.
    pub(crate) is_ringback: bool,
    /// The speech server was asked for this text ahead of its turn.
    pub(crate) is_prefetched: bool,
    pub(crate) newer: Bytes,
}

/// Whether a recording takes audio, or a stream gives audio to its phone.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Flow {
    /// The audio is dropped.
    #[default]
    Off,
    /// It waits for a sound to end.
    Held,
    /// It passes.
    On,
}

impl Ordered {
    pub(crate) fn is_sound_check(&self) -> bool {
        self.aim == Aim::Listen && self.doing == 0
    }
}

/// Stands for the member of a verb that the call gives itself, such as music on hold.
pub(crate) const OWN: u64 = u64::MAX;

/// The ringing tone that ITU-T E.180 recommends. With its pause it fits a datagram.
pub(crate) const RINGBACK: &str = "tone:425/1000+0/2500";

impl Doing {
    /// Whether it is a sound that has an end.
    pub(crate) fn is_prompt(&self) -> bool {
        self.kind == Kind::Play && !self.repeats
    }

    pub(crate) fn speaks(&self) -> bool {
        self.options.as_ref().is_some_and(|options| options.speak)
    }

    /// The text that it speaks.
    pub(crate) fn text(&self) -> Option<&str> {
        if self.kind == Kind::Play { self.what.strip_prefix("say:") } else { None }
    }

    /// The DTMF that it sends.
    pub(crate) fn keys(&self) -> Option<&str> {
        self.what.strip_prefix("keys:").filter(|_| self.kind == Kind::Play)
    }
}

/// [`interface::Verb`] as a closed list.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Kind {
    #[default]
    Play,
    Collect,
    Record,
    Copy,
    Join,
}

impl Kind {
    pub(crate) fn verb(self) -> interface::Verb {
        match self {
            Self::Play => interface::Verb::Play,
            Self::Collect => interface::Verb::Collect,
            Self::Record => interface::Verb::Record,
            Self::Copy => interface::Verb::Copy,
            Self::Join => interface::Verb::Join,
        }
    }
}

impl Phone {
    /// Whether it has agreed that a relay sends it audio.
    pub(crate) fn takes_audio(&self) -> bool {
        !self.is_holding && sdp::reader::Sdp(&self.sent).sends_audio()
    }

    /// Whether it would take the answer of a new session for the old DTLS association. A relay has
    /// one certificate, and can show it by another hash only in an offer.
    pub(crate) fn knows_usual_fingerprint(&self) -> bool {
        let mut known = sdp::reader::Sdp(&self.sent).attributes("fingerprint");
        !self.is_routed && known.any(|it| it.starts_with("sha-256"))
    }
}

impl Session {
    /// The legs of the parties A and B.
    pub(crate) fn legs(&self) -> impl Iterator<Item = u16> + use<> {
        std::iter::once(self.a).chain(self.b)
    }

    /// The leg that gets what the relay makes of this leg's SDP.
    pub(crate) fn hearer(&self, speaker: u16) -> u16 {
        self.b.filter(|_| speaker == self.a).unwrap_or(self.a)
    }
}

impl MediaState {
    pub(crate) fn fresh(&mut self) -> u32 {
        self.counter = self.counter.wrapping_add(1).max(1);
        self.counter
    }

    /// A name for something in which no tap has a part.
    pub(crate) fn fresh_plain(&mut self) -> u32 {
        self.plain_names = self.plain_names.wrapping_add(1);
        self.fresh()
    }

    /// Whether it is certain that no tap knows of the call. After a takeover it never is.
    pub(crate) fn is_untapped(&self) -> bool {
        self.plain_names == self.counter
    }

    pub(crate) fn phone(&mut self, leg: u16) -> &mut Phone {
        let at = self.phones.iter().position(|phone| phone.leg == leg).unwrap_or_else(|| {
            self.phones.push(Phone { leg, ..Phone::default() });
            self.phones.len() - 1
        });
        &mut self.phones[at]
    }

    /// What is known of a phone, without making an entry for it.
    pub(crate) fn known(&self, leg: u16) -> Option<&Phone> {
        self.phones.iter().find(|phone| phone.leg == leg)
    }

    /// Whether a relay waits in vain for the RTP of a phone.
    pub(crate) fn misses_rtp_of(&self, leg: u16) -> bool {
        let mut watched = self.watch.iter().flat_map(|watch| &watch.phones);
        watched.any(|it| it.leg == leg && it.session != DIRECT && it.probed_at.is_some())
    }

    /// When the relay was last seen to get RTP or RTCP of a phone.
    pub(crate) fn last_rtp_of(&self, leg: u16) -> Option<Instant> {
        let watched = self.watch.iter().flat_map(|watch| &watch.phones);
        watched.filter(|it| it.leg == leg).filter_map(|it| it.heard_at).max()
    }

    /// When the sound between two legs is relayed: by an application, their routes, or as usual.
    pub(crate) fn relaying(&self, legs: [u16; 2], setting: &MediaSetting) -> Relay {
        let of_routes = legs.into_iter().filter_map(|leg| self.known(leg)?.when).max();
        self.when.or(of_routes).unwrap_or(setting.relay)
    }

    /// The session of two legs, or of one alone.
    pub(crate) fn between(&self, leg: u16, other: Option<u16>) -> Option<&Session> {
        let mut sessions = self.sessions.iter();
        sessions.find(|it| (it.a, it.b) == (leg, other) || (it.b, Some(it.a)) == (Some(leg), other))
    }

    pub(crate) fn session(&mut self, id: u32) -> Option<&mut Session> {
        self.sessions.iter_mut().find(|session| session.id == id)
    }

    /// Whether a phone and the one that it talks with have both agreed to their session.
    pub(crate) fn is_settled(&self, leg: u16, other: u16) -> bool {
        self.between(leg, Some(other)).is_some_and(|session| {
            self.phones.iter().filter(|phone| phone.agreed == session.id).count() == 2
        })
    }

    /// The verbs of a phone that run or wait.
    pub(crate) fn verbs(&self, leg: u16) -> impl Iterator<Item = &Doing> {
        self.doings.iter().filter(move |doing| doing.leg == Some(leg) && !doing.is_stopped)
    }

    /// Whether two linked phones need a session each for now. A relay keeps one phone from hearing
    /// the other during a sound by dropping what that one says, also for its recordings and copies.
    /// And a tap can send DTMF only to a phone that is alone.
    pub(crate) fn keeps_apart(&self, one: u16, other: u16) -> bool {
        let is_tapped =
            |leg| self.verbs(leg).any(|it| matches!(it.kind, Kind::Record | Kind::Copy));
        [(one, other), (other, one)].into_iter().any(|(hearer, speaker)| {
            self.verbs(hearer).any(|it| it.keys().is_some() || it.is_prompt() && is_tapped(speaker))
        })
    }

    pub(crate) fn stretches_told(&self) -> u32 {
        self.meters.iter().map(|meter| meter.stretch.number).sum()
    }

    /// How many prompts have yet to end.
    pub(crate) fn prompts(&self) -> usize {
        self.doings.iter().filter(|doing| doing.is_prompt()).count()
    }

    pub(crate) fn has_verb(&self, leg: u16) -> bool {
        self.verbs(leg).next().is_some()
    }

    /// Whether a relay has or had a part in the call. Until then, an engine that knows nothing of
    /// sound can work it.
    pub(crate) fn is_relayed(&self) -> bool {
        !(self.sessions.is_empty() && self.orders.is_empty() && self.doings.is_empty())
            || self.phones.iter().any(|phone| !phone.sent.is_empty())
    }

    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        let orders = self.orders.iter().filter_map(|order| order.again_at);
        let phones = self.phones.iter().filter_map(|phone| phone.again_at);
        let doings = self.doings.iter().filter_map(|doing| doing.until);
        let sessions = self.sessions.iter().flat_map(|it| [it.silence_at, it.check_at]).flatten();
        orders.chain(phones).chain(doings).chain(sessions).chain(self.without_until).min()
    }

    /// Leaves out the names and versions that a dead site may have used after this state.
    pub(crate) fn step_over(&mut self, versions: u32) {
        self.counter = self.counter.wrapping_add(1 << 16);
        for Phone { sent, .. } in &mut self.phones {
            *sent = sdp::raised(sent, 0..sent.len(), versions.into());
        }
    }
}
