//! The event that tells the quality of sound. `media::quality` computes it.

/// The quality of one leg's sound during one stretch. `docs/operating/quality.md` has the meanings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Quality {
    /// The leg.
    pub leg: u16,
    /// The session at the relay. With the leg and the stretch, it names the event.
    pub session: u32,
    /// The number of the stretch within that session.
    pub stretch: u32,
    /// The trunk of the leg; empty for a phone.
    pub trunk: String,
    /// The name of the relay.
    pub relay: String,
    /// The codec that the party sent; empty if it sent nothing.
    pub codec: String,
    /// The length of the stretch.
    pub ms: u64,
    /// The part of it in which the party should have sent sound, and none came.
    pub silent_ms: u64,
    /// The packets that came from the party.
    pub packets_in: u64,
    /// The packets that were passed on to it.
    pub packets_out: u64,
    /// The loss on the way to the relay, in thousandths.
    pub loss: Option<u16>,
    /// That loss is inferred from the rate of the packets alone.
    pub is_estimated: bool,
    /// The loss on the way from the relay, in thousandths.
    pub loss_out: Option<u16>,
    /// The jitter of the party's packets.
    pub jitter_ms: Option<u16>,
    /// The mean opinion score, in tenths.
    pub mos: Option<u16>,
}
