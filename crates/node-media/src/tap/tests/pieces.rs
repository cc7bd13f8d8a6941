//! Recordings whose pieces several taps have stored.

use call::media::order::{Flow, Verb};
use node_stores::objects::Storage;

use super::*;
use crate::tap::recording::Recordings;
use crate::tap::rtp::Frame;
use crate::tap::rtp_receiver::Listener;

const KEY: &str = "call.wav";
const SECOND: usize = 8_000;

fn order(takes: u16, erase_ms: Option<u64>) -> Order {
    let verb = Verb { id: 1, takes, erase_ms, flow: Flow::On, ..Verb::default() };
    let order =
        json!({ "relay": "r", "session": "c-1", "party": "a", "task": "check", "verb": verb });
    serde_json::from_value(order).unwrap()
}

fn storage(scratch: &Scratch) -> Storage {
    let section = format!("[storage]\nfolder = {:?}\n", scratch.path().join("storage"));
    Storage::of(&node_config::fixtures::node_config(&section)).unwrap().unwrap()
}

/// Records a second of one sample, and waits until that is a piece.
async fn record(tap: &Recordings, storage: &Storage, order: &Order, sample: i16) {
    let (voice, ear) = Listener::channel();
    tap.begin(order, KEY, 60_000, vec![ear]).unwrap().await.unwrap();
    let count = async || storage.list_all("pieces/").await.unwrap().len();
    let before = count().await;
    voice.send(Frame { source: 1, timestamp: 0, samples: [sample; SECOND].into() }).unwrap();
    until("a piece", async || (count().await > before).then_some(())).await;
}

async fn samples(storage: &Storage) -> Vec<i16> {
    let file = storage.get(KEY).await.unwrap().unwrap();
    hound::WavReader::new(&file[..]).unwrap().into_samples().map(Result::unwrap).collect()
}

#[tokio::test]
async fn takes_are_joined_in_their_order_and_once_whichever_tap_is_asked() {
    let scratch = Scratch::new("tap-takes");
    let storage = storage(&scratch);
    let [one, two, restarted, late] = [(); 4].map(|()| Recordings::new(Some(storage.clone())));
    for (takes, tap, sample) in [(0, &one, 1), (1, &two, 2), (2, &one, 3)] {
        record(tap, &storage, &order(takes, None), sample).await;
    }
    for tap in [&restarted, &one, &late] {
        assert_eq!(tap.keep(&order(3, None), KEY).await.unwrap().ms, 3_000);
        assert!(samples(&storage).await == [[1; SECOND], [2; SECOND], [3; SECOND]].concat());
        until("no pieces", async || storage.list_all("pieces/").await.ok().filter(Vec::is_empty))
            .await;
    }
}

#[tokio::test]
async fn a_pause_erases_what_a_dead_tap_has_stored_since_its_moment() {
    let scratch = Scratch::new("tap-erasure");
    let storage = storage(&scratch);
    let [dead, living] = [(); 2].map(|()| Recordings::new(Some(storage.clone())));
    record(&dead, &storage, &order(0, None), 1).await;
    record(&living, &storage, &order(1, Some(500)), 2).await;
    living.keep(&order(2, None), KEY).await.unwrap();
    let all = samples(&storage).await;
    assert_eq!([0, SECOND * 3 / 4, SECOND].map(|at| all[at]), [1, 0, 2]);
}
