//! Messages for calls that live at another site: passed on, never kept.
//!
//! A message that cannot be passed on is dropped and counted. SIP over UDP repeats it, and keeping
//! it would let a stranger fill a queue.

use tier_protocol::site::ForwardedMessage;
use tier_protocol::{GateMessage, SiteMessage, Telling};
use vocab::{Instant, SiteId};

use crate::Gate;

impl Gate {
    pub(super) fn forward(&mut self, now: Instant, site: SiteId, message: ForwardedMessage) {
        if self.peers.is_alive(now, self.config.silent_after, site) {
            self.stats.forwarded_out += 1;
            self.tell_site(site, SiteMessage::Forward(message));
        } else {
            self.stats.forwards_dropped += 1;
        }
    }

    pub(super) fn forwarded(&mut self, from: SiteId, message: ForwardedMessage) {
        let engine = match message.telling.as_deref() {
            // The program waits at the engine that forwarded its event.
            Some(Telling::Heard { engine, .. }) => self.engines.next(0, |linked| linked == *engine),
            Some(Telling::Told { .. } | Telling::Announce { .. } | Telling::Send { .. }) | None => {
                self.engines.next(0, |_| true)
            }
        };
        match engine {
            Some(engine) => {
                self.stats.forwarded_in += 1;
                self.tell_engine(engine, GateMessage::Forwarded { from, message });
            }
            None => self.stats.forwards_dropped += 1,
        }
    }
}
