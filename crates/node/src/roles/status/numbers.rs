//! Who talks, and how callers were answered, in the types of the admin API.

use admin_api::{Answers, Census, LagRange, StatusReply};
use host::{Tier, census};
use tier_protocol::Phase;

pub(super) fn of_tier(shell: &Tier, stats: &replica::Stats, status: &mut StatusReply) {
    // The other members of a view hold the same records.
    status.census = Some(if stats.view.leads { census(stats.census) } else { Census::default() });
    status.calls_active = status.calls_active.saturating_sub(stats.census.probes);
    if shell.keeps_gate() {
        status.takeovers = shell.loads.takeovers();
    }
}

pub(super) fn answers(answers: &engine::Answers) -> Answers {
    Answers {
        by_status: answers.by_status().collect(),
        set_up: answers.by_time().map(|(up_to_ms, calls)| LagRange { up_to_ms, calls }).collect(),
        set_up_sum_us: u64::try_from(answers.set_up_sum.as_micros()).unwrap_or(u64::MAX),
    }
}

pub(super) fn phase_word(phase: Phase) -> String {
    let word = match phase {
        Phase::Talking => "talking",
        Phase::Ringing => "ringing",
        Phase::Registered => "registered",
        Phase::Lingering => "lingering",
        Phase::Probe => "probe",
        Phase::Other => "other",
    };
    word.into()
}
