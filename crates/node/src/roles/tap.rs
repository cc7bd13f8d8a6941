//! The admin requests of a process that is a tap and nothing else. At a further host of a
//! deployment, it also answers the probes of the edges.

use admin_api::{BgpReply, StatusReply};
use node_base::clock::Clock;
use node_base::keyring::Keyring;
use node_config::Config;
use vocab::Instant;

use crate::admin::{Ask, Body, Refusal};
use crate::event::Event;
use crate::roles::fitness::responder::ResponderShell;

pub(crate) struct TapShell {
    pub(crate) clock: Clock,
    keyring: Keyring,
    pub(crate) responder: Option<ResponderShell>,
}

impl TapShell {
    pub(crate) fn new(clock: Clock, config: &Config) -> Self {
        let responder = ResponderShell::open(clock.now(), config);
        Self { clock, keyring: config.keyring(), responder }
    }

    pub(crate) fn take(&mut self, now: Instant, event: Event) {
        let Event::Admin(ask, answer) = event else { return };
        let said = match ask {
            Ask::Health => Body::healthy(),
            Ask::Status => Body::json(&self.status()),
            Ask::Metrics => Ok(Body::metrics(&self.status(), None)),
            Ask::Bgp(order) if order.drain => {
                let can_drain = self.responder.as_mut().is_some_and(|it| it.core.drain(now));
                Body::json(&BgpReply { can_drain, ..BgpReply::default() })
            }
            _ => Err(Refusal::wrong_role("a tap keeps no calls: see `rehome status`")),
        };
        // A client that went away needs no answer.
        drop(answer.send(said));
    }

    fn status(&self) -> StatusReply {
        let mut status = StatusReply {
            role: "tap".into(),
            version: env!("CARGO_PKG_VERSION").into(),
            state: "serving".into(),
            uptime_ms: self.clock.uptime().as_millis() as u64,
            process: node_base::usage::status(),
            secret: Some(node_base::keyring::status(&self.keyring.get())),
            counters: node_media::tap::counters::all(),
            ..StatusReply::default()
        };
        if let Some(responder) = &self.responder {
            status.counters.insert("beacons_refused".into(), responder.refused);
        }
        crate::admin::report(&mut status);
        status
    }
}
