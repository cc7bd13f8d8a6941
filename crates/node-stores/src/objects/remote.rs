//! `storage.servers`: the folders of other processes. The one that answered last is asked first.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use node_clients::failure::Failure;

use super::channel::{self, Answer, Credentials, Request};
use super::object::Page;

pub(super) struct Remote {
    servers: Vec<SocketAddr>,
    secret: Credentials,
    first: AtomicUsize,
}

impl Remote {
    pub(super) fn new(servers: &[SocketAddr], secret: Credentials) -> Self {
        Self { servers: servers.to_vec(), secret, first: AtomicUsize::new(0) }
    }

    pub(super) async fn put(&self, key: &str, content: Bytes) -> Result<(), Failure> {
        self.ask(&Request::Put { key: key.into() }, &content).await.map(drop)
    }

    pub(super) async fn get(&self, key: &str) -> Result<Option<Bytes>, Failure> {
        let (answer, content) = self.ask(&Request::Get { key: key.into() }, &[]).await?;
        Ok(matches!(answer, Answer::Done).then_some(content))
    }

    pub(super) async fn list(&self, prefix: &str, after: &str) -> Result<Page, Failure> {
        match self.ask(&Request::List { prefix: prefix.into(), after: after.into() }, &[]).await? {
            (Answer::Page(page), _) => Ok(page),
            (other, _) => Err(Failure::Silent(format!("a list was answered with {other:?}"))),
        }
    }

    pub(super) async fn delete(&self, key: &str) -> Result<(), Failure> {
        self.ask(&Request::Delete { key: key.into() }, &[]).await.map(drop)
    }

    async fn ask(&self, request: &Request, content: &[u8]) -> Result<(Answer, Bytes), Failure> {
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
