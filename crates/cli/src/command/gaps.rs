//! Tells of the gaps in a list of events or CDRs, which must not pass for a whole bill.

use std::ops::Range;

use admin_api::{Gap, GapsReply};

use super::feed::lines::time;
use crate::client::Client;

/// What a command has listed.
#[derive(Clone, Copy)]
pub(super) enum Listed {
    Events,
    Cdrs,
}

/// The gaps of which a command has to warn.
pub(super) struct Gaps {
    pub(super) listed: Listed,
    pub(super) period_ms: Range<u64>,
    /// The end of the last gap that this reader has been told of.
    pub(super) told_until_ms: u64,
}

impl Gaps {
    /// Prints a warning for each gap within the period, and says whether the list is whole.
    pub(super) fn warn(&mut self, client: &Client) -> bool {
        let gaps = match client.get::<GapsReply>("/v1/gaps") {
            Ok(reply) => reply.gaps,
            Err(error) => {
                eprintln!("this list may have gaps: {error}");
                return false;
            }
        };
        let told_until_ms = self.told_until_ms;
        let mut is_whole = true;
        for gap in gaps.iter().filter(|gap| gap.to_ms > told_until_ms) {
            let is_lacking = match self.listed {
                Listed::Events => gap.lacks_events,
                Listed::Cdrs => gap.lacks_cdrs,
            };
            if is_lacking && gap.overlaps(&self.period_ms) {
                eprintln!("{}", warning(gap));
                is_whole = false;
            }
            self.told_until_ms = gap.to_ms;
        }
        is_whole
    }
}

fn warning(gap: &Gap) -> String {
    let end = time(&gap.to_ms.into());
    let period = match gap.from_ms {
        0 => format!("before {end}"),
        from_ms => format!("from {} to {end}", time(&from_ms.into())),
    };
    format!("calls {period} UTC may be missing: {}", gap.why)
}
