//! What an application can do with the sound of a call. A relay of `[media]` does the work.
//!
//! Each verb is stored with the call before it is done, and begun again if its relay dies. A verb
//! answers a caller that waits and is linked with nobody; on a leg that rings, it waits for the
//! answer.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::call::ms;
use crate::protocol::{Action, Happened};
use crate::{Call, Connection, Refused, Seat, Voice};

/// When the media of a call goes through a relay.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Relay {
    /// Only for a verb such as `play`.
    #[default]
    Never,
    /// When a phone is behind NAT, or offers WebRTC.
    Nat,
    /// In every call.
    Always,
}

/// Something that is done with the media of a leg.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Verb {
    /// Playing prompts.
    Play,
    /// Collecting digits.
    Collect,
    /// Recording.
    Record,
    /// Forking the media to somebody else.
    Copy,
    /// Taking part in a conference.
    Join,
}

/// The messages on the WebSocket of a copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum StreamFormat {
    /// Binary ones with 16-bit little-endian samples at 8 kHz.
    Raw,
    /// The JSON of Twilio's Media Streams.
    Twilio,
}

/// Why a recording has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum RecordingEnd {
    /// By `stop`, or by another `record`.
    Stopped,
    /// It has reached its longest duration.
    Time,
    /// Its leg has ended.
    LegEnded,
    /// It has a gap or lacks its end, because a relay or a tap has failed or was full.
    Cut,
}

/// How a copy to a WebSocket works.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CopyOptions {
    /// The leg hears what the server sends, while it talks with nobody else.
    pub speak: bool,
    /// [`StreamFormat::Raw`] without it.
    pub format: Option<StreamFormat>,
    /// The URLs that take over, in turn, when a server fails.
    pub fallback: Vec<String>,
    /// The `customParameters` of the message `start`.
    pub parameters: BTreeMap<String, String>,
}

fn play(leg: &str, sound: String, repeat: bool, voice: Voice) -> Action {
    Action::Play { leg: leg.into(), sound, repeat, voice: voice.name, language: voice.language }
}

impl<S> Call<'_, S> {
    /// Says when the media goes through a relay, in place of `media.relay` and the route.
    pub fn relay(&mut self, when: Relay) -> Result<(), Refused> {
        self.container.act(Action::Relay { when })
    }

    /// Plays a prompt to a leg, after those that were named before: a file below `media.sounds`, an
    /// `http(s)://` URL, `say:TEXT`, `keys:123#`, `stored:KEY` or `tone:HERTZ/MILLISECONDS`.
    /// [`Event::Played`](crate::Event::Played) follows the last one.
    pub fn play(&mut self, leg: &str, sound: &str) -> Result<(), Refused> {
        self.container.act(play(leg, sound.into(), false, Voice::default()))
    }

    /// As [`Self::play`] with `say:TEXT`, in another voice or language.
    pub fn say(&mut self, leg: &str, text: &str, voice: Voice) -> Result<(), Refused> {
        self.container.act(play(leg, format!("say:{text}"), false, voice))
    }

    /// Repeats a sound until the leg talks with somebody. Other prompts interrupt it.
    pub fn play_repeating(&mut self, leg: &str, sound: &str) -> Result<(), Refused> {
        self.container.act(play(leg, sound.into(), true, Voice::default()))
    }

    /// Collects up to `digits` keys of a leg (RFC 4733 and INFO), until one of the keys in `end` is
    /// pressed, or none for `within`. The time runs while nothing is played; a key stops what is
    /// played. [`Event::Collected`](crate::Event::Collected) follows.
    pub fn collect(
        &mut self,
        leg: &str,
        digits: u8,
        end: &str,
        within: Duration,
    ) -> Result<(), Refused> {
        let (leg, end) = (leg.into(), end.into());
        self.container.act(Action::Collect { leg, digits, end, within_ms: ms(within), hide: false })
    }

    /// As [`Self::collect`], but the keys reach no linked leg and no copy.
    pub fn collect_hidden(
        &mut self,
        leg: &str,
        digits: u8,
        end: &str,
        within: Duration,
    ) -> Result<(), Refused> {
        let (leg, end) = (leg.into(), end.into());
        self.container.act(Action::Collect { leg, digits, end, within_ms: ms(within), hide: true })
    }

    /// Records what a leg says, once nothing is played to it, until `max` is over, [`Self::stop`]
    /// or the leg's end. [`Event::Recorded`](crate::Event::Recorded) follows when the storage has
    /// it as a WAV file under `key`, also after the leg has ended.
    pub fn record(&mut self, leg: &str, key: &str, max: Duration) -> Result<(), Refused> {
        let (leg, key) = (leg.into(), key.into());
        self.container.act(Action::Record { leg, key, max_ms: ms(max), both: false })
    }

    /// As [`Self::record`], with whomever the leg talks with in a second channel.
    pub fn record_both(&mut self, leg: &str, key: &str, max: Duration) -> Result<(), Refused> {
        let (leg, key) = (leg.into(), key.into());
        self.container.act(Action::Record { leg, key, max_ms: ms(max), both: true })
    }

    /// Pauses the recording of a leg, from [`Self::now`]. [`Event::Paused`](crate::Event::Paused)
    /// follows.
    pub fn pause(&mut self, leg: &str) -> Result<(), Refused> {
        self.container.act(Action::Pause { leg: leg.into() })
    }

    /// Ends that pause.
    pub fn resume(&mut self, leg: &str) -> Result<(), Refused> {
        self.container.act(Action::Resume { leg: leg.into() })
    }

    /// At `Recorded`: why the recording has ended.
    #[must_use]
    pub fn recording_end(&self) -> Option<RecordingEnd> {
        let Happened::Recorded { reason, .. } = self.step.event else { return None };
        reason
    }

    /// Copies what a leg says to `rtp://HOST:PORT` (G.711 µ-law) or to a `ws(s)://` URL (16-bit
    /// samples). [`Event::Copying`](crate::Event::Copying) follows.
    pub fn copy(&mut self, leg: &str, to: &str) -> Result<(), Refused> {
        self.copy_with(leg, to, CopyOptions::default())
    }

    /// As [`Self::copy`], for a voice agent or another server behind a WebSocket.
    pub fn copy_with(&mut self, leg: &str, to: &str, options: CopyOptions) -> Result<(), Refused> {
        self.copy_over(leg, to, options, Connection::default())
    }

    /// As [`Self::copy_with`], for a server that checks who connects, or that thinks for long.
    pub fn copy_over(
        &mut self,
        leg: &str,
        to: &str,
        options: CopyOptions,
        connection: Connection,
    ) -> Result<(), Refused> {
        let CopyOptions { speak, format, fallback, parameters } = options;
        let Connection { headers, secret, patience_ms } = connection;
        self.container.act(Action::Copy {
            leg: leg.into(),
            to: to.into(),
            speak,
            format,
            fallback,
            parameters,
            headers,
            secret,
            patience_ms,
        })
    }

    /// Stops the one copy of a leg that has this URL.
    pub fn stop_copy(&mut self, leg: &str, to: &str) -> Result<(), Refused> {
        self.container.act(Action::Stop { leg: leg.into(), verb: Verb::Copy, to: Some(to.into()) })
    }

    /// Takes a leg that is linked with no other into the conference of this name.
    /// [`Event::Joined`](crate::Event::Joined) follows.
    pub fn join(&mut self, leg: &str, room: &str) -> Result<(), Refused> {
        self.join_with(leg, room, Seat::default())
    }

    /// As [`Self::join`], for a leg that is muted or whispers. A leg that is in this conference
    /// already stays there, and gets the new seat.
    pub fn join_with(&mut self, leg: &str, room: &str, seat: Seat) -> Result<(), Refused> {
        let Seat { muted, whisper } = seat;
        self.container.act(Action::Join { leg: leg.into(), room: room.into(), muted, whisper })
    }

    /// Stops a verb of a leg, if it runs. Only a recording has an event after that.
    pub fn stop(&mut self, leg: &str, verb: Verb) -> Result<(), Refused> {
        self.container.act(Action::Stop { leg: leg.into(), verb, to: None })
    }
}
