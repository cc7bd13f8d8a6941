//! Drives the witness, as `node` does.

use std::net::SocketAddr;

use balancer::witness::{Input, Output};
use node_config::cores;

use super::beacons::Beacons;
use super::net::{Mail, Net};
use super::plan::Unit;
use crate::mixed::net::Datagram;

pub(super) struct Witness {
    unit: Unit,
    listen: SocketAddr,
    core: balancer::Witness,
    beacons: Beacons,
}

impl Witness {
    pub(super) fn start(net: &mut Net, unit: Unit) -> Self {
        let config = net.plan.config(unit);
        let section = config.witness.as_ref().expect("a checked witness has its section");
        let now = net.clock(unit);
        net.bind(unit, section.listen);
        net.wake_at(unit, now);
        let core =
            balancer::Witness::new(now, cores::witness(config, section, net.wall_ms(unit.host)));
        Self { unit, listen: section.listen, core, beacons: Beacons::start(net, unit) }
    }

    pub(super) fn take(&mut self, net: &mut Net, mail: Mail) {
        let now = net.clock(self.unit);
        match mail {
            Mail::Datagram(it) if self.beacons.is_beacon(&it) => {
                return self.beacons.unread.push(it);
            }
            Mail::Datagram(Datagram { bytes, .. }) => {
                self.core.handle_input(now, Input::Datagram { bytes })
            }
            _ => self.core.handle_input(now, Input::Wake),
        }
        self.beacons.turn(net, None);
        loop {
            match self.core.poll_output() {
                Output::Send { to, bytes } => {
                    net.send(self.unit, Datagram { from: self.listen, to, bytes, speaker: None });
                }
                Output::WakeAt(at) => return net.wake_at(self.unit, at.min(self.beacons.wake_at)),
            }
        }
    }
}
