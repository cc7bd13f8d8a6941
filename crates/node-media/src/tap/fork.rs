//! Copies what a party says to an RTP address or a WebSocket. Nothing comes back this way.
//!
//! A destination that cannot be reached at first fails the verb. One that breaks later is dialled
//! again for as long as the copy runs.

use std::path::PathBuf;
use std::time::Duration;

use call::media::order::Done;
use futures_util::{SinkExt, StreamExt};
use node_clients::failure::Failure;
use tokio::time::{sleep, timeout};
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::CloseFrame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;

use super::counters;
use super::rtp::{self, Stream};
use super::rtp_receiver::Listener;
use super::task::{Report, Running};
use super::websocket::{Dialler, WebSocket};

const DIAL_AGAIN_AFTER: Duration = Duration::from_millis(500);
/// A connection that takes nothing for this long is broken.
const SEND_WITHIN: Duration = Duration::from_secs(5);

pub(super) fn start(to: String, ca_file: Option<PathBuf>, ear: Listener) -> Running {
    Running::start(|report| async move {
        let ended = match to.strip_prefix("rtp://") {
            Some(address) => to_address(address, ear, &report).await,
            None => to_websocket(to, ca_file, ear, &report).await,
        };
        if let Err(why) = ended {
            report.send_replace(Some(Err(Failure::Rejected(why))));
        }
    })
}

async fn to_address(address: &str, mut ear: Listener, report: &Report) -> Result<(), String> {
    let wrong = |error| format!("the address of a copy cannot be used ({error}): give HOST:PORT");
    let to = (tokio::net::lookup_host(address).await.map_err(wrong)?)
        .find(|to| !to.ip().is_multicast() && !to.ip().is_unspecified() && to.port() != 0)
        .ok_or("the address of a copy must name one host and a port")?;
    let (socket, mut stream) = (rtp::socket_to(to).await.map_err(wrong)?, Stream::new());
    report.send_replace(Some(Ok(Done::default())));
    while let Some(frame) = ear.next().await {
        stream.send(&frame, &socket, to).await;
    }
    Ok(())
}

async fn to_websocket(
    url: String,
    ca_file: Option<PathBuf>,
    mut ear: Listener,
    report: &Report,
) -> Result<(), String> {
    let made = tokio::task::spawn_blocking(move || Dialler::new(&url, ca_file.as_deref())).await;
    let dialler = (made.map_err(|error| error.to_string()).flatten())
        .map_err(|why| format!("the URL of a copy cannot be used: {why}"))?;
    let (mut socket, _) = dialler.open(None).await?;
    report.send_replace(Some(Ok(Done::default())));
    while Open(Some(socket)).feed(&mut ear).await.is_none() {
        counters::COPIES_BROKEN.count();
        socket = loop {
            sleep(DIAL_AGAIN_AFTER).await;
            if let Ok((socket, _)) = dialler.open(None).await {
                break socket;
            }
        };
    }
    Ok(())
}

/// A connection that is closed in good form when the copy is dropped.
struct Open(Option<WebSocket>);

impl Open {
    /// `None` when the connection breaks before the sound ends.
    async fn feed(mut self, ear: &mut Listener) -> Option<()> {
        let socket = self.0.as_mut()?;
        loop {
            tokio::select! {
                frame = ear.next() => {
                    let Some(frame) = frame else { return Some(()) };
                    let bytes = frame.samples.iter().flat_map(|it| it.to_le_bytes()).collect();
                    timeout(SEND_WITHIN, socket.send(Message::Binary(bytes))).await.ok()?.ok()?;
                }
                // Reading answers pings.
                message = socket.next() => drop(message?.ok().filter(|it| !it.is_close())?),
            }
        }
    }
}

impl Drop for Open {
    fn drop(&mut self) {
        let Some(mut socket) = self.0.take() else { return };
        let normal = CloseFrame { code: CloseCode::Normal, reason: "".into() };
        tokio::spawn(timeout(SEND_WITHIN, async move {
            drop(socket.close(Some(normal)).await);
            while let Some(Ok(_)) = socket.next().await {}
        }));
    }
}
