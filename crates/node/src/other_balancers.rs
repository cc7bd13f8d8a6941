//! Lets balancers share one routing policy: each asks the others for theirs, and takes a newer one.
//!
//! Asking needs no state, and heals by itself after a restart or a cut. Deliberately absent: a
//! leader or a majority, because a balancer that is alone must still take orders.

use std::net::SocketAddr;
use std::time::Duration;

use admin_api::RouteOrder;
use bytes::Bytes;
use hyper::Method;
use tokio::sync::{mpsc, oneshot};

use crate::admin::{Ask, Body};
use crate::config::file::Balancer;
use crate::event::Event;
use crate::order::Whom;
use crate::route_file::Route;

/// Time between two questions to another balancer.
const ASK_EVERY: Duration = Duration::from_millis(500);

/// Follows each of `balancer.peers` for as long as the process lives.
pub(crate) fn follow(balancer: &Balancer, events: &mpsc::Sender<Event>) {
    for &address in &balancer.peers.0 {
        let token = balancer.peer_token.as_ref().map(|token| token.0.clone());
        tokio::spawn(follow_one(address, Whom { addresses: vec![address], token }, events.clone()));
    }
}

async fn follow_one(peer: SocketAddr, whom: Whom, events: mpsc::Sender<Event>) {
    let mut was_shared = None;
    loop {
        let outcome = compare(&whom, &events).await;
        if was_shared.replace(outcome.is_ok()) != Some(outcome.is_ok()) {
            match outcome {
                Ok(()) => tracing::info!(%peer, "the routing policy is shared with a balancer"),
                Err(why) => tracing::warn!(%peer, why, "the routing policy is not shared"),
            }
        }
        tokio::time::sleep(ASK_EVERY).await;
    }
}

async fn compare(whom: &Whom, events: &mpsc::Sender<Event>) -> Result<(), String> {
    let (_, theirs) = whom.ask::<Route>(Method::GET, "/v1/route", Bytes::new()).await?;
    let ours = ask_owner(events, Ask::Route).await?;
    let ours = serde_json::from_str(&ours.text).map_err(|error| error.to_string())?;
    match order_to_follow(&ours, theirs) {
        // The order names its version, so it is refused if a newer one was given meanwhile.
        Some(order) => ask_owner(events, Ask::SetRoute(order)).await.map(drop),
        None => Ok(()),
    }
}

async fn ask_owner(events: &mpsc::Sender<Event>, ask: Ask) -> Result<Body, String> {
    let (sender, answer) = oneshot::channel();
    drop(events.send(Event::Admin(ask, sender)).await);
    let answer = answer.await.map_err(|_| "this balancer is ending".to_owned())?;
    answer.map_err(|refusal| refusal.error)
}

/// Of two policies with one version, the loser takes the other's content under the next version.
fn order_to_follow(ours: &Route, theirs: Route) -> Option<RouteOrder> {
    (theirs > *ours).then(|| RouteOrder {
        version: Some(theirs.version.max(ours.version.saturating_add(1))),
        serves: theirs.serves,
        weights: Some(theirs.weights),
    })
}

#[cfg(test)]
mod tests;
