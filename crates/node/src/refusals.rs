//! Logs each refusal that leaves, at level `debug`: who was refused, what, and why.
//!
//! `RUST_LOG=info,node::refusals=debug` shows these lines beside the usual ones. Their number in
//! each second is limited, so that a flood of refusals cannot fill a disk. The next line tells how
//! many were left out. Text from a peer is escaped and shortened.

use std::net::SocketAddr;

use engine::Refusal;
use node_base::log::budget::LogBudget;
use tracing::Level;
use vocab::Instant;

/// Lines in one second.
const LINES_PER_S: u32 = 50;
/// Characters of a text that a peer may have chosen.
const TEXT_MAX: usize = 128;

#[derive(Debug, Default)]
pub(crate) struct RefusalLog {
    budget: LogBudget<LINES_PER_S>,
    all_left_out: u64,
}

impl RefusalLog {
    /// Looks at a datagram that goes to `source`, where the request came from.
    pub(crate) fn note(&mut self, now: Instant, source: SocketAddr, datagram: &[u8]) {
        let Some(refusal) = Refusal::of(datagram) else { return };
        if !tracing::enabled!(Level::DEBUG) {
            return;
        }
        let Some(left_out) = self.admit(now) else { return };
        let (method, status) = (refusal.method(), refusal.status);
        let call_id = shown(refusal.header("Call-ID").unwrap_or_default());
        let cause = cause(&refusal);
        // `?` escapes, once, what could write a line of its own or steer a terminal.
        tracing::debug!(method, status, ?cause, ?call_id, %source, left_out, "a refusal");
    }

    /// Refusals that got no line since the process started.
    pub(crate) fn all_left_out(&self) -> u64 {
        self.all_left_out
    }

    /// Whether there is room for a line; with how many were left out before it.
    fn admit(&mut self, now: Instant) -> Option<u64> {
        let left_out = self.budget.admit(now);
        self.all_left_out += u64::from(left_out.is_none());
        left_out
    }
}

/// The reason phrase, and the headers that explain a refusal.
fn cause(refusal: &Refusal<'_>) -> String {
    let headers = ["Warning", "Reason"].into_iter().filter_map(|name| refusal.header(name));
    let told: Vec<String> = std::iter::once(refusal.reason()).chain(headers).map(shown).collect();
    told.join("; ")
}

fn shown(text: &[u8]) -> String {
    let text = String::from_utf8_lossy(text);
    text.chars().take(TEXT_MAX).collect()
}

#[cfg(test)]
mod tests;
