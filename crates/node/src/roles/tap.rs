//! The admin requests of a process that is a tap and nothing else.

use admin_api::StatusReply;
use node_base::clock::Clock;
use node_base::keyring::Keyring;

use crate::admin::{Ask, Body, Refusal};
use crate::event::Event;

pub(crate) struct TapShell(pub(crate) Clock, pub(crate) Keyring);

impl TapShell {
    pub(crate) fn take(&self, event: Event) {
        let Event::Admin(ask, answer) = event else { return };
        let mut status = StatusReply {
            role: "tap".into(),
            version: env!("CARGO_PKG_VERSION").into(),
            state: "serving".into(),
            uptime_ms: self.0.uptime().as_millis() as u64,
            process: node_base::usage::status(),
            secret: Some(node_base::keyring::status(&self.1.get())),
            counters: node_media::tap::counters::all(),
            ..StatusReply::default()
        };
        crate::admin::report(&mut status);
        // A client that went away needs no answer.
        drop(answer.send(match ask {
            Ask::Status => Body::json(&status),
            Ask::Metrics => Ok(Body::metrics(&status, None)),
            _ => Err(Refusal::wrong_role("a tap keeps no calls: see `rehome status`")),
        }));
    }
}
