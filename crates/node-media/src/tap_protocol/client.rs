//! How an engine asks a tap. Each request has a socket of its own, and is repeated against loss.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use call::media::order::{Done, Order, Task};
use node_base::keyring::Keyring;
use node_clients::failure::Failure;
use tokio::time::timeout;

use super::datagram::{self, BYTES_MAX, HOLD, Prompt, Pulse, Reply, Request};
use super::{random, socket_to};

const REPEAT_AFTER: Duration = Duration::from_millis(450);
/// For the way there and back.
const TRAVEL_MAX: Duration = Duration::from_secs(1);

/// The way to one tap.
#[derive(Clone)]
pub(crate) struct Client {
    pub(crate) address: SocketAddr,
    secret: Keyring,
}

impl Client {
    pub(crate) fn new(address: SocketAddr, secret: Keyring) -> Self {
        Self { address, secret }
    }

    /// Has the tap carry out an order. Keys are waited for without a limit.
    pub(crate) async fn carry(&self, order: &Order) -> Result<Done, Failure> {
        loop {
            match self.ask(&Request::Order(order.clone()), HOLD + TRAVEL_MAX).await? {
                Reply::Done(done) => return Ok(done),
                Reply::Rejected(why) => return Err(Failure::Rejected(why)),
                Reply::Failed(why) => return Err(Failure::Silent(why)),
                // No other order is repeated from here: it might undo a later one of its call.
                Reply::NotYet if matches!(order.task, Task::Digits { .. }) => {}
                Reply::NotYet | Reply::Pulse(_) => {
                    let why = "the tap still waits for a mixer, a server or the storage";
                    return Err(Failure::Silent(why.into()));
                }
            }
        }
    }

    /// Has the tap play a prompt. It is asked again for as long as it reads the file.
    pub(crate) async fn play(&self, prompt: &Prompt) -> Result<Done, Failure> {
        loop {
            match self.ask(&Request::Play(prompt.clone()), HOLD + TRAVEL_MAX).await? {
                Reply::Done(done) => return Ok(done),
                Reply::Rejected(why) => return Err(Failure::Rejected(why)),
                Reply::Failed(why) => return Err(Failure::Silent(why)),
                Reply::NotYet | Reply::Pulse(_) => {}
            }
        }
    }

    pub(crate) async fn pulse(&self) -> Result<Pulse, Failure> {
        match self.ask(&Request::Ping, TRAVEL_MAX).await? {
            Reply::Pulse(pulse) => Ok(pulse),
            other => Err(Failure::Silent(format!("the tap answers a ping with {other:?}"))),
        }
    }

    async fn ask(&self, request: &Request, within: Duration) -> Result<Reply, Failure> {
        let id = random();
        let bytes = datagram::seal(&self.secret.get(), id, request);
        if bytes.len() > BYTES_MAX {
            return Err(Failure::Rejected(format!("the order has more than {BYTES_MAX} bytes")));
        }
        let replied = timeout(within, self.exchange(id, &bytes)).await.map_err(io::Error::from);
        replied.flatten().map_err(|error| {
            Failure::Silent(format!(
                "the tap does not answer ({error}) at {}, which in a deployment may be a tunnel \
                 to another host: check that it runs, with the same `site.secret`",
                self.address
            ))
        })
    }

    async fn exchange(&self, id: u64, request: &[u8]) -> io::Result<Reply> {
        let socket = socket_to(self.address).await?;
        let mut area = vec![0; BYTES_MAX];
        loop {
            socket.send(request).await?;
            if let Ok(read) = timeout(REPEAT_AFTER, socket.recv(&mut area)).await
                && let Some((of, reply)) = datagram::open(&self.secret.get(), &area[..read?])
                && of == id
            {
                return Ok(reply);
            }
        }
    }
}
