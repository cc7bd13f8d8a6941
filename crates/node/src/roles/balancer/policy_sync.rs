//! Lets balancers share one routing policy: each asks the others for theirs.
//!
//! Asking needs no state, and heals by itself after a restart or a cut. Deliberately absent: a
//! leader or a majority, because a balancer that is alone must still take orders.

use std::net::SocketAddr;
use std::time::Duration;

use balancer::Policy;
use node_config::Config;
use node_config::sections::balancer::Balancer;
use node_stores::route_file::Route;
use tokio::sync::mpsc;

use crate::admin::Credential;
use crate::roles::balancer::site_client::poller::Poller;

/// Time between two questions to another balancer.
const ASK_EVERY: Duration = Duration::from_millis(500);

/// Asks each of `balancer.peers` for as long as the process lives, and returns their answers.
pub(crate) fn follow(config: &Config, balancer: &Balancer) -> mpsc::Receiver<Policy> {
    let (sender, policies) = mpsc::channel(balancer.peers.0.len().max(1));
    for &address in &balancer.peers.0 {
        let token = Credential::new(balancer.peer_token.as_ref(), config);
        tokio::spawn(follow_one(address, Poller::new(address, token), sender.clone()));
    }
    policies
}

async fn follow_one(peer: SocketAddr, mut poller: Poller, policies: mpsc::Sender<Policy>) {
    let mut was_shared = None;
    loop {
        let answer = poller.get::<Route>("/v1/route").await;
        if was_shared.replace(answer.is_ok()) != Some(answer.is_ok()) {
            match &answer {
                Ok(_) => tracing::info!(%peer, "the routing policy is shared with a balancer"),
                Err(why) => tracing::warn!(%peer, why, "the routing policy is not shared"),
            }
        }
        if let Ok(route) = answer
            && policies.send(route.into()).await.is_err()
        {
            return;
        }
        node_base::beat::next(ASK_EVERY).await;
    }
}
