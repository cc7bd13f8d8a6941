//! Drives the [`Responder`] in the tap of a further host. Like `node`, it reads its sockets ten
//! times a second.

use std::time::Duration;

use balancer::fitness::Responder;

use super::edges::RELAY_SILENCE_MAX;
use super::net::{Mail, Net};
use super::plan::{Part, Unit};
use crate::mixed::net::Datagram;

pub(super) struct Tap {
    unit: Unit,
    core: Responder,
    unread: Vec<Datagram>,
    relay_heard_at: Duration,
}

impl Tap {
    pub(super) fn start(net: &mut Net, unit: Unit) -> Self {
        let member = net.plan.config(unit).member.as_ref();
        let own = member.and_then(|member| member.fitness.as_ref()?.own_further());
        let own = own.expect("the expansion names the host");
        net.bind(unit, own.public);
        net.bind(unit, own.private);
        let mut core = Responder::new(net.clock(unit), own.name.clone());
        core.tap = Some(true);
        Self { unit, core, unread: Vec::new(), relay_heard_at: net.now }
    }

    pub(super) fn take(&mut self, mail: Mail) {
        if let Mail::Datagram(datagram) = mail {
            self.unread.push(datagram);
        }
    }

    pub(super) fn tick(&mut self, net: &mut Net) {
        if !net.runs(self.unit) {
            return;
        }
        let relay = Part::Relay.at(self.unit.host);
        if net.runs(relay) {
            self.relay_heard_at = net.now;
        }
        self.core.relay =
            Some(net.exists(relay) && net.now < self.relay_heard_at + RELAY_SILENCE_MAX);
        let secret = net.plan.config(self.unit).keyring().get();
        for probe in self.unread.drain(..) {
            if let Some(bytes) = self.core.answer(net.clock(self.unit), &probe.bytes, &secret) {
                net.send(
                    self.unit,
                    Datagram { from: probe.to, to: probe.from, bytes, speaker: None },
                );
            }
        }
    }

    /// Asks the tap to drain its relay, and returns whether it can.
    pub(super) fn drain_relay(&mut self, net: &Net) -> bool {
        net.runs(self.unit) && self.core.drain(net.clock(self.unit))
    }
}
