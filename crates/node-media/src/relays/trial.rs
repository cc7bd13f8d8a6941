//! A real session at a relay, for `rehome check --reach`: a lone phone, to which a tone is played.
//!
//! Deliberately absent: the tap, which may be a part of the process that has yet to start.

use std::time::Duration;

use call::media::order::{Ends, Order, Party, Task};
use node_config::sections::media;
use tokio::net::UdpSocket;
use tokio::time::timeout;

use super::client::Relay;
use super::guard::{Guard, Sender};
use super::lone;
use super::session::{Said, Session};
use crate::ng::Error;

const HEARD_WITHIN: Duration = Duration::from_secs(2);

/// What the relay has done, or why it did not. The session is deleted again.
pub async fn session(config: &media::Relay) -> Result<&'static str, String> {
    let order = Order {
        relay: config.name.clone(),
        session: format!("rehome-check-{}", crate::ng::cookie()),
        party: Party::A,
        task: Task::Check,
        verb: None,
        renews_dtls: false,
        avoids: Vec::new(),
        trunks: Vec::new(),
        unheard: None,
        sound_check: None,
        ends: Ends::default(),
    };
    let session = Session { relay: &Relay::new(config)?, guard: &Guard::default(), order: &order };
    let played = play(&session).await;
    drop(session.delete().await);
    played.map_err(|why| format!("a trial session fails: {why}"))
}

async fn play(session: &Session<'_>) -> Result<&'static str, Error> {
    let config = &session.relay.config;
    let no_socket = |error: std::io::Error| Error::Silent(error.to_string());
    let ear = ear(config).await.map_err(no_socket)?;
    let here = ear.local_addr().map_err(no_socket)?;
    let sdp = format!("{}{}a=rtcp-mux\r\n", lone::head(here.ip()), lone::sound(here.port(), None));
    lone::meet(session, Said { by: Party::A, sdp: &sdp, phone: Some(Sender::default()) }).await?;
    // The longer tone fits no datagram, so it tries `http`.
    let tone =
        node_base::audio_file::tone(if config.http.is_some() { "440/5000" } else { "440/500" });
    let tone = tone.and_then(node_base::audio_file::playable);
    session
        .relay
        .player
        .play(&crate::ng::cookie(), session.order, tone.map_err(Error::Refused)?)
        .await?;
    session.relay.statistics().await?;
    Ok(match timeout(HEARD_WITHIN, ear.recv(&mut [0; 12])).await {
        Ok(Ok(_)) => "makes a session, and its tone arrives here",
        // Engines need no way to the relay's media ports, so a firewall may rightly be between.
        Ok(Err(_)) | Err(_) => "makes a session, but its tone does not arrive at this machine",
    })
}

/// A socket at the address by which this machine reaches the relay.
async fn ear(relay: &media::Relay) -> std::io::Result<UdpSocket> {
    let way = UdpSocket::bind(if relay.control.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" }).await?;
    way.connect(relay.control).await?;
    UdpSocket::bind((way.local_addr()?.ip(), 0)).await
}
