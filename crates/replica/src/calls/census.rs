//! Counts the records that are active here by their phase, such as talking or ringing.
//!
//! An engine names the phase with each put. An older engine does not, so the phase of its records
//! is derived from their headers.

use tier_protocol::{Census, Phase, RecordHeader, Veto};
use vocab::SiteId;

use crate::calls::Calls;
use crate::calls::call::Call;

/// The records that live here, in memory and in the database.
pub(crate) fn of(calls: &Calls) -> Census {
    calls.census.plus(calls.spilled.census())
}

/// How many of the records that sleep here for `home` are calls.
pub(crate) fn dormant_calls(calls: &Calls, home: SiteId) -> usize {
    calls.dormant_calls.get(&home).copied().unwrap_or(0) + calls.spilled.dormant_calls_len(home)
}

impl Call {
    /// Takes the phase that a put names. A probe stays a probe while it lingers, because only the
    /// turn that begins it can recognise it.
    pub(super) fn hear_phase(&mut self, said: Option<Phase>) {
        let is_left_over = matches!(said, None | Some(Phase::Lingering | Phase::Other));
        if self.phase != Some(Phase::Probe) || !is_left_over {
            self.phase = said;
        }
    }

    /// Derives the phase from the header if no engine has named one. This must happen while the
    /// record is in memory. A dormant copy needs it for [`Self::is_call`].
    pub(super) fn settle_phase(&mut self) {
        if self.phase.is_none() && !self.is_stub() && !self.is_hollow() {
            self.phase = self.header().map(|header| self.phase_by(header));
        }
    }

    pub(super) fn phase_by(&self, header: &RecordHeader) -> Phase {
        if self.has_ended() {
            Phase::Lingering
        } else if header.topic().is_some() {
            Phase::Other
        } else if header.has_hint_of(RecordHeader::REGISTRAR) {
            Phase::Registered
        } else if self.was_at_boundary() || self.veto == Some(Veto::NoAck) {
            Phase::Talking
        } else {
            Phase::Ringing
        }
    }

    /// Whether somebody may ring or talk in it: it is no registration, subscription or resource.
    pub(crate) fn is_call(&self) -> bool {
        is_call(self.phase)
    }

    /// The phase in which the census counts the call; `None` unless it is active here.
    pub(crate) fn counts_as(&self) -> Option<Phase> {
        self.is_active().then(|| counts_as(self.phase, self.has_ended()))
    }
}

/// The phase in which the census counts an active record. A spilled record that was copied from an
/// older replica has no phase, and counts as talking.
pub(super) fn counts_as(phase: Option<Phase>, has_ended: bool) -> Phase {
    match phase {
        Some(Phase::Probe) => Phase::Probe,
        Some(_) | None if has_ended => Phase::Lingering,
        Some(phase) => phase,
        None => Phase::Talking,
    }
}

/// Whether a record of this phase is a call. One without a phase is taken for one.
pub(super) fn is_call(phase: Option<Phase>) -> bool {
    matches!(phase, None | Some(Phase::Talking | Phase::Ringing))
}
