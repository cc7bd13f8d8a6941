//! Runs the responder of a further host with a relay, on the two sockets for beacons.

use std::time::Duration;

use balancer::fitness::Responder;
use bytes::Bytes;
use node_base::keyring::Keyring;
use node_config::Config;
use node_media::relays::beside::{self, Beside};
use tokio::sync::watch;
use vocab::Instant;

use super::{BEACON_BYTES_MAX, Port, READS_MAX};

const READ_EVERY: Duration = Duration::from_millis(100);

pub(crate) struct ResponderShell {
    pub(crate) core: Responder,
    pub(crate) wake_at: Instant,
    /// Datagrams that were no probes of this host.
    pub(crate) refused: u64,
    ports: [Port; 2],
    keyring: Keyring,
    beside: watch::Receiver<Beside>,
}

impl ResponderShell {
    /// `None` outside a deployment.
    pub(crate) fn open(now: Instant, config: &Config) -> Option<Self> {
        let own = config.member.as_ref()?.fitness.as_ref()?.own_further()?;
        let port = |address| Port { address, socket: None, has_warned: false };
        Some(Self {
            core: Responder::new(now, own.name.clone()),
            wake_at: now,
            refused: 0,
            ports: [own.public, own.private].map(port),
            keyring: config.keyring(),
            beside: beside::watch(config),
        })
    }

    pub(crate) fn turn(&mut self, now: Instant) {
        if now < self.wake_at {
            return;
        }
        self.wake_at = now + READ_EVERY;
        let beside = *self.beside.borrow();
        self.core.relay = beside.relay;
        self.core.tap = beside.tap;
        let secret = self.keyring.get();
        let mut area = [0; BEACON_BYTES_MAX];
        for socket in self.ports.iter_mut().filter_map(Port::bound) {
            for _ in 0..READS_MAX {
                let Ok((length, from)) = socket.recv_from(&mut area) else { break };
                match self.core.answer(now, &Bytes::copy_from_slice(&area[..length]), &secret) {
                    // The edge counts an echo that cannot be sent as lost.
                    Some(echo) => drop(socket.send_to(&echo, from)),
                    None => self.refused += 1,
                }
            }
        }
    }
}
