//! Conversations between real directories, and the bytes that they cost.

use directory::Pages;
use serde_json::{Value, json};
use test_support::scratch::Scratch;

use super::*;

/// The bytes of a sound, which are more than a page holds.
const SOUND_BYTES: usize = 2 * PAGE_BYTES;
const TURNS_MAX: usize = 1_000;

/// What a conversation has cost.
#[derive(Default)]
struct Cost {
    bytes: usize,
    round_trips: usize,
}

impl Cost {
    fn sounds(&self) -> usize {
        self.bytes / SOUND_BYTES
    }
}

impl Store {
    /// Exchanges messages until both stores have all.
    pub(crate) fn meet(&self, other: &Self) {
        converse(self, other, |message| message);
    }
}

/// Plays one connection between two hosts, on which each message passes `wire` as JSON.
fn converse(client: &Store, server: &Store, wire: fn(Value) -> Value) -> Cost {
    let mut cost = Cost::default();
    let mut send = |message: Message, to: &Store, pages: &mut Pages| {
        let json = wire(json!(message));
        cost.bytes += json.to_string().len();
        let message: Message = serde_json::from_value(json).unwrap();
        if let Some(whole) = pages.add(message.clone()) {
            to.merge(&whole).unwrap();
        }
        message
    };
    let mut at_client = Pages::default();
    let mut at_server = Pages::default();
    let mut heard = None;
    for round_trips in 1..TURNS_MAX {
        let request = send(client.offer(heard.as_ref()).unwrap(), server, &mut at_server);
        let reply = send(server.offer(Some(&request)).unwrap(), client, &mut at_client);
        if reply.is_last() && reply.has_read(client.end().unwrap()) {
            return Cost { round_trips, ..cost };
        }
        heard = Some(reply);
    }
    panic!("the conversation does not end");
}

fn hosts<const COUNT: usize>(name: &str) -> [(Store, Scratch); COUNT] {
    std::array::from_fn(|host| {
        let folder = Scratch::new(&format!("directory-{name}-{host}"));
        (Store::open(folder.path()).unwrap(), folder)
    })
}

fn set(store: &Store, key: &str, value: &str) {
    store.write(vec![(key.into(), Some(value.into()))]).unwrap();
}

fn has(store: &Store, key: &str, value: &str) -> bool {
    store.get(key).unwrap().as_deref() == Some(value)
}

#[test]
fn a_sound_is_sent_once_to_each_host_that_joins() {
    let [(a, _a), (b, _b), (w, _w)] = &hosts("joins");
    let sound = "s".repeat(SOUND_BYTES);
    set(a, "sound", &sound);
    set(a, "behind", "small");

    for joining in [b, w] {
        assert_eq!(converse(joining, a, |message| message).sounds(), 1);
        assert!(has(joining, "sound", &sound));
        assert!(has(joining, "behind", "small"));
    }
    for (client, server) in [(a, b), (a, w), (b, a), (b, w), (w, a), (w, b)] {
        assert_eq!(converse(client, server, |message| message).sounds(), 0);
    }
}

#[test]
fn a_sound_that_was_left_out_is_not_announced_on_the_next_connection() {
    let [(a, _a), (b, _b)] = &hosts("cursor");
    set(a, "sound", &"s".repeat(SOUND_BYTES));
    b.meet(a);

    let greeting = b.offer(Some(&a.offer(Some(&b.offer(None).unwrap())).unwrap())).unwrap();
    assert!(greeting.is_last());
    assert!(greeting.announced.is_empty());
}

#[test]
fn large_edits_of_one_version_are_told_apart() {
    let [(a, _a), (b, _b)] = &hosts("version");
    let lesser = "a".repeat(SOUND_BYTES);
    let greater = "b".repeat(SOUND_BYTES);
    for (store, value) in [(a, &lesser), (b, &greater)] {
        store.change(|log| log.write("plan", Some(value.clone()), Weight::Light)).unwrap();
    }
    a.meet(b);

    assert!(has(a, "plan", &greater));
    assert!(has(b, "plan", &greater));
}

#[test]
fn the_large_entries_of_a_page_share_their_announcement() {
    let [(a, _a), (b, _b), (c, _c), (d, _d)] = &hosts("prompts");
    let prompt = "p".repeat(Tables::UNANNOUNCED_BYTES_MAX);
    set(a, "prompt", &prompt);
    for number in 0..10 {
        set(c, &format!("prompt/{number}"), &prompt);
    }

    let one = converse(b, a, |message| message);
    let ten = converse(d, c, |message| message);
    assert_eq!(ten.round_trips, one.round_trips);
    assert_eq!(d.list("prompt/").unwrap().len(), 10);
}

#[test]
fn an_erased_key_leaves_no_bytes_in_a_copy() {
    let (live, saved) = (Scratch::new("directory-live"), Scratch::new("directory-saved"));
    let store = Store::open(live.path()).unwrap();
    for value in ["sesame-of-last-year", "sesame-of-today"] {
        let entries = [("secret", value), ("other", "kept")];
        store.write(entries.map(|(key, it)| (key.into(), Some(it.into()))).into()).unwrap();
    }
    let file = saved.path().join(FILE);
    let has_secret = || String::from_utf8_lossy(&std::fs::read(&file).unwrap()).contains("sesame");
    crate::sqlite::copy(&live.path().join(FILE), &file).unwrap();
    assert!(has_secret());

    erase_from_copy(&file, "secret").unwrap();
    assert!(!has_secret());
    assert_eq!(Store::open(saved.path()).unwrap().get("other").unwrap().unwrap(), "kept");
    assert_eq!(store.get("secret").unwrap().unwrap(), "sesame-of-today");
}
