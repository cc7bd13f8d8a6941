//! Drives the [`Fitness`] core of an edge or the witness. Like `node`, it reads the two sockets for
//! beacons only when the core ticks.

use balancer::Balancer;
use balancer::fitness::{Fitness, Input, Member, Output, Path};
use node_config::cores;
use vocab::Instant;

use super::net::Net;
use super::plan::Unit;
use crate::mixed::net::Datagram;

pub(super) struct Beacons {
    pub(super) core: Fitness,
    pub(super) wake_at: Instant,
    unit: Unit,
    own: Member,
    pub(super) unread: Vec<Datagram>,
}

impl Beacons {
    pub(super) fn start(net: &mut Net, unit: Unit) -> Self {
        let config = cores::fitness(net.plan.config(unit), net.wall_ms(unit.host));
        let config = config.expect("the expansion configures beacons");
        let own = config.own().clone();
        net.bind(unit, own.public);
        net.bind(unit, own.private);
        let now = net.clock(unit);
        Self { core: Fitness::new(now, config), wake_at: now, unit, own, unread: Vec::new() }
    }

    pub(super) fn is_beacon(&self, datagram: &Datagram) -> bool {
        datagram.to == self.own.public || datagram.to == self.own.private
    }

    /// Has the core judge, if that is due. An edge passes its balancer.
    pub(super) fn turn(&mut self, net: &mut Net, balancer: Option<&mut Balancer>) {
        let now = net.clock(self.unit);
        if now < self.wake_at {
            return;
        }
        for Datagram { from, to, bytes, .. } in self.unread.drain(..) {
            let path = if to == self.own.public { Path::Public } else { Path::Private };
            self.core.handle_input(now, Input::Beacon { path, from, bytes });
        }
        match balancer {
            Some(balancer) => balancer.consult(now, &mut self.core),
            None => self.core.handle_input(now, Input::Wake),
        }
        if net.inputs_during.contains(&net.now) {
            net.note(format_args!("{} judges {:?}", self.unit, self.core.table()));
        }
        self.wake_at = loop {
            match self.core.poll_output() {
                Output::Send { path, to, bytes } => {
                    let from =
                        if path == Path::Public { self.own.public } else { self.own.private };
                    net.send(self.unit, Datagram { from, to, bytes, speaker: None });
                }
                Output::WakeAt(at) => break at,
            }
        };
    }
}
