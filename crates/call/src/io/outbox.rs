//! The effects of a step, each new message with what its maker knew of it.
//!
//! The media stage runs when the SIP work of a step is done. It reads here which leg a message
//! leaves on and what its SDP is, so it parses nothing, and cannot mistake a retransmission for a
//! new offer.

use bytes::Bytes;
use sip_message::Uri;

use super::input_output::Effect;
use crate::message::destination::Destination;
use crate::message::kind::MessageKind;
use crate::transaction::{Outcome, Packet};

/// A new message that takes part in offer and answer (RFC 3264).
#[derive(Debug)]
pub(crate) struct Negotiation {
    /// The leg that it leaves on.
    pub(crate) leg: u16,
    pub(crate) role: SdpRole,
    /// Empty if it has none.
    pub(crate) sdp: Bytes,
}

/// What the SDP of a message is (RFC 6337 §2.1).
#[derive(Debug)]
pub(crate) enum SdpRole {
    /// An offer that begins a leg. `route` is an index into the routes of the media setting.
    FirstInvite { target: Uri, route: Option<usize> },
    /// An offer.
    ReInvite,
    /// An offer.
    Update,
    /// The answer to an offer in a reliable response, or else an offer.
    Prack,
    /// The answer, or the offer if the INVITE had none.
    ResponseToInvite,
    /// It is in an ACK, or in the response to an UPDATE or a PRACK.
    Answer,
}

/// What a step has decided so far, in order.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    effects: Vec<Effect>,
    /// By the place of their effects. It stays empty without relays, and so costs no allocation.
    negotiations: Vec<(usize, Box<Negotiation>)>,
}

impl Outbox {
    pub(crate) fn push(&mut self, effect: Effect) {
        self.effects.push(effect);
    }

    pub(crate) fn transmit(
        &mut self,
        to: Destination,
        bytes: Bytes,
        kind: MessageKind,
        of: Option<Box<Negotiation>>,
    ) {
        debug_assert_eq!(kind, MessageKind::of_printed(&bytes), "a retransmission would differ");
        if let Some(negotiation) = of {
            self.negotiations.push((self.effects.len(), negotiation));
        }
        self.effects.push(Effect::Transmit { to, bytes, kind });
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.effects.is_empty()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Effect> {
        self.effects.iter()
    }

    /// Takes all effects, for the media stage.
    pub(crate) fn drain(self) -> impl Iterator<Item = (Effect, Option<Negotiation>)> {
        let Self { effects, negotiations } = self;
        let mut negotiations = negotiations.into_iter().peekable();
        effects.into_iter().enumerate().map(move |(place, effect)| {
            (effect, negotiations.next_if(|(at, _)| *at == place).map(|(_, it)| *it))
        })
    }

    pub(crate) fn into_effects(self) -> Vec<Effect> {
        self.effects
    }

    pub(crate) fn send(&mut self, packet: Packet) {
        self.push(Effect::printed(packet.to, packet.bytes));
    }

    /// Sends what a machine wants sent; what it wants told is the caller's.
    pub(crate) fn carry_out(&mut self, outcome: &Outcome) {
        if let Some(packet) = &outcome.send {
            self.send(packet.clone());
        }
    }
}

impl From<Vec<Effect>> for Outbox {
    fn from(effects: Vec<Effect>) -> Self {
        Self { effects, negotiations: Vec::new() }
    }
}
