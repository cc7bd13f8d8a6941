//! Tells a bot that thinks from one that is gone.
//!
//! A server that awaits its model within its receiving loop reads nothing meanwhile, and so answers
//! no ping. But its host still answers a new TCP connection, which a dead host does not.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Mutex;
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::task::lock;

/// Time is counted in these ticks, so that a tap which stood still blames no server.
const TICK: Duration = Duration::from_secs(1);
/// The host of a silent server is probed after each so many ticks.
const PROBE_EVERY: u32 = 4;
/// This leaves time for one lost SYN.
const PROBE_WITHIN: Duration = Duration::from_millis(1_500);

#[derive(Default)]
pub(super) struct Watchdog(Mutex<Ticks>);

#[derive(Default)]
struct Ticks {
    /// The ticks since the server's last message; `None` until it has answered a ping.
    unheard: Option<u32>,
    /// The ticks for which the server has not taken a message; `None` while none waits.
    unsent: Option<u32>,
}

impl Watchdog {
    pub(super) fn note_message(&self, is_pong: bool) {
        let mut ticks = lock(&self.0);
        if is_pong || ticks.unheard.is_some() {
            ticks.unheard = Some(0);
        }
    }

    pub(super) fn note_sending(&self, is_sending: bool) {
        lock(&self.0).unsent = is_sending.then_some(0);
    }

    /// Returns when the server has been silent beyond `patience`, or its host is gone.
    pub(super) async fn wait_for_death(&self, server: SocketAddr, patience: Duration) {
        loop {
            sleep(TICK).await;
            let silent = self.tick();
            if TICK * silent > patience {
                return;
            }
            if silent > 0 && silent.is_multiple_of(PROBE_EVERY) && !host_answers(server).await {
                return;
            }
        }
    }

    fn tick(&self) -> u32 {
        let mut ticks = lock(&self.0);
        ticks.unheard = ticks.unheard.map(|count| count + 1);
        ticks.unsent = ticks.unsent.map(|count| count + 1);
        ticks.unheard.max(ticks.unsent).unwrap_or(0)
    }
}

/// A server that only finishes its calls refuses new connections, which is an answer too.
async fn host_answers(server: SocketAddr) -> bool {
    match timeout(PROBE_WITHIN, TcpStream::connect(server)).await {
        Ok(Ok(_)) => true,
        Ok(Err(error)) => error.kind() == ErrorKind::ConnectionRefused,
        Err(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_silent_server_is_waited_for_only_while_its_host_answers() {
        let living = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        // A listener whose queue is full drops each SYN, as a dead host does.
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let dead = socket.listen(0).unwrap();
        let _queued = TcpStream::connect(dead.local_addr().unwrap()).await.unwrap();
        let ticks_of = async |server| {
            let watchdog = Watchdog::default();
            watchdog.note_message(true);
            watchdog.wait_for_death(server, Duration::from_secs(5)).await;
            watchdog.tick() - 1
        };
        let ticks = tokio::join!(
            ticks_of(living.local_addr().unwrap()),
            ticks_of(dead.local_addr().unwrap())
        );
        assert_eq!(ticks, (6, PROBE_EVERY));
    }
}
