//! Where the messages of an engine are sent: to an address as it is, to one of the addresses of a
//! host name, or to a member of a group of next hops that is alive.
//!
//! If a message can be sent nowhere, it is answered here as if its receiver had refused it (RFC
//! 3261 §8.1.3.1), so that its call goes on at once.

use std::net::{Ipv4Addr, SocketAddr};

use bytes::Bytes;
use call::{Destination, Peer, Transport};
use vocab::Instant;

use super::EngineShell;
use crate::hops::{Standing, Wanted, Way};
use crate::names::{Found, Waiting};
use crate::place::{Query, Server};

/// What an engine hears that could not send. It came from nobody.
fn heard(answer: Bytes) -> engine::Input {
    let source = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)).into();
    engine::Input::Datagram { source, bytes: answer, offered_by: None }
}

impl EngineShell {
    /// Sends a message, or says what the engine is to hear instead.
    pub(super) fn send(
        &mut self,
        now: Instant,
        to: Destination,
        bytes: Bytes,
    ) -> Option<engine::Input> {
        match to {
            Destination::Peer(to) => {
                // A dialog knows a carrier by its address, and certificates seldom have one. If the
                // connection has to be opened again, the name of that next hop is what it proves.
                let is_tls = to.transport == Transport::Tls;
                let name = is_tls.then(|| self.hops.name_of(None, to.into())).flatten();
                self.transmit(now, to, name, bytes);
                None
            }
            Destination::Host { name, port, attempt, choice } => {
                self.send_to_name(now, &Query { name, port, choice }, Waiting { attempt, bytes })
            }
        }
    }

    fn transmit(&mut self, now: Instant, to: Peer, name: Option<Bytes>, bytes: Bytes) {
        let bytes = match &self.trusted {
            Some(peers) => peers.shown_to(to.addr, bytes),
            None => bytes,
        };
        let bytes = match &mut self.ports.stir_shaken.signer {
            Some(signer) => signer.leaving(to.addr, bytes),
            None => bytes,
        };
        self.refusals.note(now, to.addr, &bytes);
        self.capture.iter().for_each(|capture| capture.leaves(to, &bytes));
        self.transmitted += 1;
        self.transport.transmit(now, to, name, bytes);
    }

    fn send_to_name(
        &mut self,
        now: Instant,
        name: &Query,
        datagram: Waiting,
    ) -> Option<engine::Input> {
        let Waiting { attempt, bytes } = datagram.clone();
        let is_group = self.hops.is_group(&name.name);
        let found = match is_group {
            true => Found::At(Vec::new()),
            false => self.names.find(now, name, Some(datagram)),
        };
        let way = match found {
            Found::Later => return None,
            Found::Nowhere => Way::Nowhere,
            Found::At(found) => {
                self.hops.choose(now, Wanted { query: name, attempt }, &bytes, &found)
            }
        };
        match way {
            Way::To(addresses) => {
                for to in addresses {
                    let host = match is_group {
                        true => self.hops.name_of(Some(&name.name), to),
                        false => name.ip().is_none().then(|| name.name.clone()),
                    };
                    self.transmit(now, to.into(), host, bytes.clone());
                }
                None
            }
            Way::Later => None,
            Way::Nowhere => {
                let answer = engine::unreachable(&bytes);
                self.unreachable += u64::from(answer.is_some());
                answer.map(heard)
            }
        }
    }

    /// A name was looked up: what waited for it goes on. Returns what the engine is to hear.
    pub(super) fn found(
        &mut self,
        now: Instant,
        name: &Query,
        found: Vec<Server>,
    ) -> Vec<engine::Input> {
        let waited = self.names.note(now, name, found);
        self.hops.note_found(now);
        waited.into_iter().filter_map(|datagram| self.send_to_name(now, name, datagram)).collect()
    }

    /// Asks the next hops whose turn it is whether they live.
    pub(super) fn watch_hops(&mut self, now: Instant) {
        let Self { names, hops, .. } = self;
        let asked = hops.wake(now, |name| match names.find(now, name, None) {
            Found::At(servers) => Some(servers),
            Found::Nowhere => Some(Vec::new()),
            Found::Later => None,
        });
        for (to, bytes) in asked {
            self.transmit(now, to.into(), self.hops.name_of(None, to), bytes);
        }
        self.tell_hops();
    }

    /// Takes what the network says of hosts where nobody listens. Returns what the engine is to
    /// hear: those of its requests that can go elsewhere were refused.
    pub(super) fn take_refusals(&mut self, now: Instant) -> Vec<engine::Input> {
        let Self { transport, hops, .. } = self;
        let mut refused = Vec::new();
        transport.refusals(|address| refused.extend(hops.refuse(now, Peer::from(address).into())));
        refused.iter().filter_map(engine::refused).map(heard).collect()
    }

    /// Says in the log which next hops are judged anew.
    fn tell_hops(&mut self) {
        for news in self.hops.take_news() {
            let (next_hop, address) = (news.hop, Peer::from(news.address));
            match news.standing {
                Standing::Alive => tracing::info!(next_hop, %address, "the next hop answers"),
                Standing::Unwilling => {
                    tracing::warn!(next_hop, %address, "the next hop answers 503: it is avoided");
                }
                Standing::Silent => {
                    tracing::warn!(next_hop, %address, "the next hop is silent: it is avoided");
                }
                Standing::Unknown => {}
            }
        }
    }
}
