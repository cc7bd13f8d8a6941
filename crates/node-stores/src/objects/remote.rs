//! `storage.servers`: the folders of other processes. The one that answered last is asked first.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use node_base::keyring::Keyring;
use node_clients::failure::Failure;

use super::channel::{self, Answer, Request};
use super::source::Source;

pub(super) struct Remote {
    servers: Vec<SocketAddr>,
    secret: Keyring,
    first: AtomicUsize,
}

impl Remote {
    pub(super) fn new(servers: &[SocketAddr], secret: Keyring) -> Self {
        Self { servers: servers.to_vec(), secret, first: AtomicUsize::new(0) }
    }

    pub(super) async fn ask(
        &self,
        request: &Request,
        content: &dyn Source,
    ) -> Result<(Answer, Bytes), Failure> {
        let (first, count) = (self.first.load(Ordering::Relaxed), self.servers.len());
        let mut silences = Vec::new();
        for index in (first..first + count).map(|index| index % count) {
            self.first.store(index, Ordering::Relaxed);
            match channel::ask(self.servers[index], &self.secret, request, content).await {
                Err(Failure::Silent(why)) => silences.push(why),
                answered => return answered,
            }
        }
        Err(Failure::Silent(format!("none of `storage.servers` answers: {}", silences.join("; "))))
    }
}
