//! What must hold for any bytes that a Diameter peer sends.

use std::sync::LazyLock;
use std::time::Duration;

use bytes::Bytes;
use vocab::Instant;

use super::diameter_client::{
    Client, Dictionary, Framer, Input, Interface, Link, Malformed, Message, Output, Settings,
};

static DICTIONARY: LazyLock<Dictionary> = LazyLock::new(Dictionary::default);

/// The messages are the same however the bytes are cut, and survive being printed. A client that
/// gets the bytes writes only Diameter, and ends its request once.
pub(crate) fn check(data: &[u8]) {
    let whole = messages(data, data.len().max(1));
    assert_eq!(whole, messages(data, 7));
    for message in &whole.0 {
        assert_eq!(messages(&message.print(), usize::MAX), (vec![message.clone()], None));
        let object = DICTIONARY.decode(&message.avps);
        if let Ok(avps) = DICTIONARY.encode(&object) {
            assert_eq!(DICTIONARY.decode(&avps), object);
        }
    }
    converse(data);
}

fn messages(data: &[u8], piece: usize) -> (Vec<Message>, Option<Malformed>) {
    let (mut framer, mut all) = (Framer::default(), Vec::new());
    for piece in data.chunks(piece) {
        framer.push(piece);
        loop {
            match framer.take() {
                Ok(Some(message)) => all.push(message),
                Ok(None) => break,
                Err(why) => return (all, Some(why)),
            }
        }
    }
    (all, None)
}

/// The capabilities have the Hop-by-Hop Identifier 1, and the request, which follows the first 100
/// bytes, has 2.
fn converse(data: &[u8]) {
    let time = Duration::from_secs(10);
    let settings = Settings {
        identity: "site1.example.net".into(),
        realm: "example.net".into(),
        interfaces: Interface::ALL.into(),
        peers: 1,
        watchdog: time,
        reconnect: time,
        answer: time,
        seed: 0,
    };
    let (mut client, link) = (Client::new(Instant(0), settings), Link { peer: 0, number: 1 });
    let request =
        Message { flags: Message::REQUEST, command: 272, application: 4, ..Message::default() };
    let (first, rest) = data.split_at(data.len().min(100));
    for input in [
        Input::Wake,
        Input::Connected(link, [127, 0, 0, 1].into()),
        Input::Received(link, Bytes::copy_from_slice(first)),
        Input::Send { ticket: 1, request, server: None, within: time },
        Input::Received(link, Bytes::copy_from_slice(rest)),
    ] {
        client.handle_input(Instant(0), input);
    }
    client.handle_input(Instant(0) + time, Input::Wake);
    let mut ended = 0;
    while let Some(output) = client.poll_output() {
        if let Output::Transmit(_, bytes) = &output {
            assert_eq!(messages(bytes, usize::MAX).0.len(), 1);
        }
        ended += usize::from(matches!(output, Output::Answered(..)));
    }
    assert_eq!(ended, 1);
}
