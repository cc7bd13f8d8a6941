//! `storage.listen`: where a volume answers its mirror, and processes that have no folder.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;

use node_clients::failure::Failure;
use tokio::net::TcpListener;
use tokio::task::{AbortHandle, JoinSet};

use super::channel::{Answer, Channel, Credentials};
use super::volume::Volume;

/// Connections that have yet to prove the secret. The oldest one gives way to a new one.
const UNPROVEN_MAX: usize = 128;
/// Requests that are served at a time. The connection of a further one is closed.
const REQUESTS_MAX: usize = 256;
/// After an accept that failed, most likely for lack of descriptors.
const PAUSE: Duration = Duration::from_secs(1);

pub(super) fn start(
    address: SocketAddr,
    volume: &Arc<Volume>,
    secret: Credentials,
) -> io::Result<()> {
    let listener = std::net::TcpListener::bind(address)?;
    node_base::mtu::clamp(&listener, address);
    listener.set_nonblocking(true)?;
    let listener = TcpListener::from_std(listener)?;
    volume.state().tasks.spawn(listen(listener, Arc::downgrade(volume), secret));
    Ok(())
}

async fn listen(listener: TcpListener, volume: Weak<Volume>, secret: Credentials) {
    let (mut greetings, mut requests) = (JoinSet::new(), JoinSet::new());
    let mut unproven: VecDeque<AbortHandle> = VecDeque::new();
    loop {
        tokio::select! {
            biased;
            Some(_) = requests.join_next() => {}
            Some(greeted) = greetings.join_next() => {
                let Some(volume) = volume.upgrade() else { return };
                match greeted {
                    Ok(Ok(channel)) if requests.len() < REQUESTS_MAX => {
                        requests.spawn(serve(channel, volume));
                    }
                    Ok(_) | Err(_) => volume.state().turned_away += 1,
                }
            }
            accepted = listener.accept() => {
                let Ok((stream, _)) = accepted else {
                    tokio::time::sleep(PAUSE).await;
                    continue;
                };
                unproven.retain(|greeting| !greeting.is_finished());
                if unproven.len() >= UNPROVEN_MAX && let Some(oldest) = unproven.pop_front() {
                    oldest.abort();
                }
                let greeting = Channel::accept(stream, secret.clone());
                unproven.push_back(greetings.spawn(greeting));
            }
        }
    }
}

async fn serve(mut channel: Channel, volume: Arc<Volume>) -> io::Result<()> {
    let (request, content) = channel.receive().await?;
    match super::stand_in::answer(&volume, &request, content).await {
        Ok((answer, content)) => channel.send(&answer, &content).await,
        Err(Failure::Rejected(why)) => channel.send(&Answer::Rejected(why), &[]).await,
        Err(Failure::Silent(why)) => channel.send(&Answer::Failed(why), &[]).await,
    }
}
