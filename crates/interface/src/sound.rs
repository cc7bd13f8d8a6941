//! What an application can do with the sound of a call. A relay of `[media]` does the work.
//!
//! Each verb is stored with the call before it is done, and begun again if its relay dies. A verb
//! answers a caller that waits and is linked with nobody; on a leg that rings, it waits for the
//! answer.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::call::ms;
use crate::protocol::Action;
use crate::{Call, Refused};

/// When the sound of a call goes through a relay.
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

/// Something that is done with the sound of a leg.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Verb {
    /// Playing sounds.
    Play,
    /// Collecting digits.
    Collect,
    /// Recording.
    Record,
    /// Copying the sound to somebody else.
    Copy,
    /// Taking part in a conference.
    Join,
}

impl<S> Call<'_, S> {
    /// Says when the sound goes through a relay, in place of `media.relay` and the route.
    pub fn relay(&mut self, when: Relay) -> Result<(), Refused> {
        self.container.act(Action::Relay { when })
    }

    /// Plays a sound to a leg, after those that were named before: a file below `media.sounds`, an
    /// `http(s)://` URL, `stored:KEY` for a recording, or `tone:HERTZ/MILLISECONDS`.
    /// [`Event::Played`](crate::Event::Played) follows the last one.
    pub fn play(&mut self, leg: &str, sound: &str) -> Result<(), Refused> {
        self.container.act(Action::Play { leg: leg.into(), sound: sound.into() })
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
        self.container.act(Action::Collect { leg, digits, end, within_ms: ms(within) })
    }

    /// Records what a leg says, once nothing is played to it, until `max` is over, [`Self::stop`]
    /// or the leg's end. [`Event::Recorded`](crate::Event::Recorded) follows when the storage has
    /// it as a WAV file under `key`, also after the leg has ended.
    pub fn record(&mut self, leg: &str, key: &str, max: Duration) -> Result<(), Refused> {
        self.container.act(Action::Record { leg: leg.into(), key: key.into(), max_ms: ms(max) })
    }

    /// Copies what a leg says to `rtp://HOST:PORT` (G.711 µ-law) or to a `ws(s)://` URL (16-bit
    /// samples). [`Event::Copying`](crate::Event::Copying) follows.
    pub fn copy(&mut self, leg: &str, to: &str) -> Result<(), Refused> {
        self.container.act(Action::Copy { leg: leg.into(), to: to.into() })
    }

    /// Takes a leg that is linked with no other into the conference of this name.
    /// [`Event::Joined`](crate::Event::Joined) follows.
    pub fn join(&mut self, leg: &str, room: &str) -> Result<(), Refused> {
        self.container.act(Action::Join { leg: leg.into(), room: room.into() })
    }

    /// Stops a verb of a leg, if it runs. Only a recording has an event after that.
    pub fn stop(&mut self, leg: &str, verb: Verb) -> Result<(), Refused> {
        self.container.act(Action::Stop { leg: leg.into(), verb })
    }
}
