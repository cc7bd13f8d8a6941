//! How commands share sockets and the window, at a relay that the test plays.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use serde_json::json;

use super::window::PLACES_MIN;
use super::*;

const PATIENT: [Duration; 1] = [Duration::from_secs(30)];

async fn played_relay() -> (UdpSocket, Ng) {
    let relay = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let ng = Ng::new(relay.local_addr().unwrap());
    (relay, ng)
}

/// The reply that the next command wants, and where it has to go.
async fn next_reply(relay: &UdpSocket) -> (Vec<u8>, SocketAddr) {
    let mut area = [0; 256];
    let (_, from) = relay.recv_from(&mut area).await.unwrap();
    let cookie = area.split(|byte| *byte == b' ').next().unwrap();
    ([cookie, b" d6:result2:oke"].concat(), from)
}

#[tokio::test]
async fn commands_in_a_row_use_one_socket() {
    let (relay, ng) = played_relay().await;
    let mut senders = BTreeSet::new();
    for _ in 0..20 {
        let serve = async {
            let (reply, from) = next_reply(&relay).await;
            senders.insert(from);
            relay.send_to(&reply, from).await.unwrap();
        };
        tokio::join!(ng.exchange(b"1 de", PATIENT), serve).0.unwrap();
    }
    assert_eq!(senders.len(), 1);
}

#[tokio::test]
async fn a_burst_queues_and_a_probe_passes_it() {
    let (relay, ng) = played_relay().await;
    let command = json!({ "command": "ping" });
    let burst = join_all((0..3 * PLACES_MIN).map(|_| ng.ask(&command)));
    let serve = async {
        let mut open = BTreeMap::new();
        while open.len() < PLACES_MIN {
            open.extend([next_reply(&relay).await]);
        }
        assert!(ng.is_congested());
        let serve_probe = async {
            loop {
                let (reply, from) = next_reply(&relay).await;
                if !open.contains_key(&reply) {
                    assert!(reply.starts_with(b"probe "), "a command has passed the window");
                    break relay.send_to(&reply, from).await.unwrap();
                }
            }
        };
        tokio::join!(ng.exchange(b"probe de", PATIENT), serve_probe).0.unwrap();
        loop {
            let (reply, from) = match open.pop_first() {
                Some(first) => first,
                None => next_reply(&relay).await,
            };
            relay.send_to(&reply, from).await.unwrap();
        }
    };
    tokio::select! {
        replies = burst => assert!(replies.iter().all(Result::is_ok), "{replies:?}"),
        () = serve => {}
    }
    assert!(!ng.is_congested());
}

#[test]
fn a_reply_may_hold_any_bytes_but_only_strings_as_keys() {
    let reply = decode(b"1 d1:ali-7e1:\xffdee6:result2:oke");
    assert_eq!(reply, Ok(json!({ "a": [-7, "\u{fffd}", {}], "result": "ok" })));
    assert!(matches!(decode(b"1 di1ei2e6:result2:oke"), Err(Error::Silent(_))));
}

#[test]
fn figures_that_nothing_reads_are_passed_over() {
    let reply = decode(b"1 d13:subscriptionsld3:tag1:\xffei7ee6:result2:oke");
    assert_eq!(reply, Ok(json!({ "result": "ok" })));
}
