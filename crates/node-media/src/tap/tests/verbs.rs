//! Keys, recordings and copies, at one relay.

use std::sync::Arc;

use futures_util::StreamExt;
use node_stores::objects::Storage;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use test_support::certificates::{Authority, CertificateFiles};
use test_support::rtp::{address_in, has_tone};
use tokio::net::{TcpListener, UdpSocket};
use tokio_rustls::TlsAcceptor;
use tokio_tungstenite::tungstenite::Message;
use vocab::TokenSecret;

use super::*;
use crate::tap::counters;
use crate::tap::websocket::{Transport, WebSocket};

#[tokio::test]
async fn a_tap_hears_keys_records_and_copies() {
    let scratch = Scratch::new("tap-verbs");
    let files = Authority::new("ours").issue(scratch.path(), "127.0.0.1");
    let more = format!("parties_max = 2\nca_file = {:?}\n", files.ca_file);
    let tap = Tapped::start(&scratch, "r", &more);
    keys(&tap).await;
    recording(&tap).await;
    recording_over_two_sessions(&tap).await;
    two_parties(&tap).await;
    on_hold(&tap).await;
    another_codec(&tap).await;
    websockets(&tap, "ws", None).await;
    websockets(&tap, "wss", Some(&files)).await;
    refusals(&tap, &Authority::new("theirs").issue(scratch.path(), "other")).await;
    full_and_forgotten(&tap).await;
}

fn copy(to: &Endpoint) -> Task {
    Task::Copy { to: format!("rtp://{}", to.address) }
}

async fn keys(tap: &Tapped) {
    let (phone, other) = (tap.alone("keys", 500).await, tap.alone("other keys", 500).await);
    other.press("7");
    phone.press("11*#");
    let (mut heard, mut after, back_ms) = (String::new(), 0, 60_000);
    while heard.len() < 4 {
        let done = tap.done("keys", Task::Digits { after, back_ms }).await;
        heard += &done.digits;
        after = done.cursor;
    }
    assert_eq!(heard, "11*#");
    let again = tap.done("keys", Task::Digits { after: 0, back_ms }).await;
    assert_eq!((again.digits, again.cursor), (heard, after), "another engine hears the same");
}

/// The length of a kept recording, and the packets in it that have each tone.
async fn kept(tap: &Tapped, session: &str, key: &str, tones: [u32; 2]) -> (u64, [usize; 2]) {
    let ms = tap.done(session, Task::Keep { key: key.into() }).await.ms;
    let file = Storage::of(&tap.config).unwrap().unwrap().get(key).await.unwrap().unwrap();
    let wav = hound::WavReader::new(&file[..]).unwrap();
    assert_eq!((wav.spec().sample_rate, u64::from(wav.duration()) / 8), (8_000, ms));
    let samples: Vec<i16> = wav.into_samples().map(Result::unwrap).collect();
    (ms, tones.map(|hertz| samples.chunks(160).filter(|it| has_tone(it, hertz)).count()))
}

async fn recording(tap: &Tapped) {
    let (phone, witness) = (tap.alone("record", 500).await, Endpoint::new(0));
    let record = |key: &str, max_ms| Task::Record { key: key.into(), max_ms };
    tap.done("record", record("long.wav", 600_000)).await;
    tap.done("record", record("short.wav", 200)).await;
    tap.done("record", copy(&witness)).await;
    witness.wait(500, PACKETS);
    tap.done("record", record("long.wav", 600_000)).await;
    tap.negotiate("record", &phone.sdp(), NOBODY).await;
    phone.set_tone(900);
    witness.wait(900, PACKETS);
    tap.done("record", Task::Delete).await;
    let (ms, packets) = kept(tap, "record", "long.wav", [500, 900]).await;
    println!("a recording of {ms} ms has {packets:?} packets of its two tones");
    assert!(packets.iter().all(|count| *count >= PACKETS - 5));
    assert_eq!(kept(tap, "record", "long.wav", [500, 900]).await, (ms, packets));
    assert!(kept(tap, "record", "short.wav", [500, 900]).await.0 <= 200);
}

async fn recording_over_two_sessions(tap: &Tapped) {
    for (session, hertz) in [("moved-1", 500), ("moved-2", 900)] {
        let (_phone, witness) = (tap.alone(session, hertz).await, Endpoint::new(0));
        tap.done(session, Task::Record { key: "moved.wav".into(), max_ms: 600_000 }).await;
        tap.done(session, copy(&witness)).await;
        witness.wait(hertz, PACKETS);
        tap.done(session, Task::Delete).await;
    }
    let (_, packets) = kept(tap, "moved-2", "moved.wav", [500, 900]).await;
    assert!(packets.iter().all(|count| *count >= 5), "{packets:?}");
}

async fn two_parties(tap: &Tapped) {
    let [a, b, witness] = [500, 900, 0].map(Endpoint::new);
    let [to_a, to_b] = tap.negotiate("two", &a.sdp(), &b.sdp()).await;
    a.send_to(to_a);
    b.send_to(to_b);
    tap.order("two", Party::B, copy(&witness)).await.unwrap();
    witness.wait(900, PACKETS);
    assert_eq!(witness.heard(500).packets, 0);
    tap.order("two", Party::B, Task::Uncopy).await.unwrap();
    b.set_tone(1300);
    until("the end of the subscription", async || {
        let seen = tap.ng(json!({"command": "query", "call-id": "two"})).await;
        (seen["tags"]["b"]["subscribers"].as_array()?.len() == 1).then_some(())
    })
    .await;
    a.forget();
    a.wait(1300, PACKETS);
    assert_eq!(witness.heard(1300).packets, 0);
    tap.done("two", Task::Delete).await;
}

async fn on_hold(tap: &Tapped) {
    let [phone, witness] = [500, 0].map(Endpoint::new);
    tap.negotiate("hold", &phone.sdp().replace("sendrecv", "inactive"), NOBODY).await;
    tap.done("hold", copy(&witness)).await;
    phone.send_to(&tap.negotiate("hold", &phone.sdp(), NOBODY).await[0]);
    witness.wait(500, 5);
    tap.done("hold", Task::Delete).await;
}

/// The relay converts what the tap cannot read, also after a key.
async fn another_codec(tap: &Tapped) {
    let (phone, witness) = (UdpSocket::bind("127.0.0.1:0").await.unwrap(), Endpoint::new(0));
    let stream = format!("{} RTP/AVP 9", phone.local_addr().unwrap().port());
    let g722 = NOBODY.replace("0.0.0.0", "127.0.0.1").replace("9 RTP/AVP 0", &stream);
    // A second session makes the G.722, and the test hands it on.
    let source = Endpoint::new(700);
    let mut command = json!({
        "command": "offer", "call-id": "coder", "from-tag": "a", "to-tag": "b",
        "sdp": source.sdp(), "codec": {"transcode": ["G722"]},
    });
    tap.ng(command.clone()).await;
    (command["command"], command["sdp"]) = ("answer".into(), g722.clone().into());
    source.send_to(tap.ng(command).await["sdp"].as_str().unwrap());
    let [to_a, _] = tap.negotiate("g722", &g722, &NOBODY.replace("AVP 0", "AVP 9")).await;
    tap.done("g722", copy(&witness)).await;
    source.press("5");
    let mut area = [0; 1500];
    until("the tone", async || {
        while let Ok(read) = phone.try_recv(&mut area) {
            assert_ne!(area[1] & 0x7f, 0);
            phone.send_to(&area[..read], address_in(&to_a)?).await.unwrap();
        }
        (witness.heard(700).packets >= 2 * PACKETS).then_some(())
    })
    .await;
    tap.done("g722", Task::Delete).await;
}

pub(super) async fn accept(
    listener: &TcpListener,
    tls: Option<&CertificateFiles>,
) -> Option<WebSocket> {
    let (stream, _) = timeout(PATIENCE, listener.accept()).await.unwrap().unwrap();
    let mut stream: Box<dyn Transport> = Box::new(stream);
    if let Some(files) = tls {
        let chain = vec![CertificateDer::from_pem_file(&files.cert_file).unwrap()];
        let key = PrivateKeyDer::from_pem_file(&files.key_file).unwrap();
        let config = rustls::ServerConfig::builder().with_no_client_auth();
        let acceptor = TlsAcceptor::from(Arc::new(config.with_single_cert(chain, key).unwrap()));
        stream = Box::new(acceptor.accept(stream).await.ok()?);
    }
    tokio_tungstenite::accept_async(stream).await.ok()
}

pub(super) async fn next(socket: &mut WebSocket) -> Message {
    timeout(PATIENCE, socket.next()).await.unwrap().unwrap().unwrap()
}

async fn websockets(tap: &Tapped, scheme: &str, tls: Option<&CertificateFiles>) {
    let _phone = tap.alone(scheme, 700).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let task = Task::Copy { to: format!("{scheme}://{}/hear", listener.local_addr().unwrap()) };
    let hear = async || {
        let mut socket = accept(&listener, tls).await.unwrap();
        for _ in 0..PACKETS {
            let bytes = next(&mut socket).await.into_data();
            let samples = bytes.as_chunks().0.iter().map(|two| i16::from_le_bytes(*two));
            assert!(has_tone(&samples.collect::<Vec<_>>(), 700));
        }
        socket
    };
    // The server goes away, and is dialled again.
    drop(tokio::join!(tap.done(scheme, task.clone()), hear()));
    let mut socket = hear().await;
    // A second connection would find nobody to accept it.
    tap.done(scheme, task).await;
    tap.done(scheme, Task::Delete).await;
    while !next(&mut socket).await.is_close() {}
}

async fn refusals(tap: &Tapped, untrusted: &CertificateFiles) {
    let _phone = tap.alone("no", 500).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let to = format!("wss://{}/?key=hidden", listener.local_addr().unwrap());
    let refused = tokio::select! {
        refused = tap.order("no", Party::A, Task::Copy { to }) => refused.unwrap_err(),
        _ = until("a refusal", async || accept(&listener, Some(untrusted)).await) => panic!(),
    };
    assert!(refused.contains("certificate") && !refused.contains("hidden"), "{refused}");
    tap.rejects("no", Task::Copy { to: "rtp://127.0.0.1".into() }, "HOST:PORT").await;
    tap.rejects("no", Task::Copy { to: "x".repeat(9_000) }, "more than").await;
    tap.rejects("no", Task::Keep { key: "never.wav".into() }, "lost").await;
    tap.rejects("no", Task::Join { room: "1".into(), who: "a".into() }, "media.mixers").await;
    assert!(tap.done("unknown", copy(&Endpoint::new(0))).await.is_gone);
    tap.done("unknown", Task::Delete).await;

    let stranger =
        Client::new(tap.config.tap.as_ref().unwrap().listen, TokenSecret::new([1; 32]).into());
    let order = Order {
        relay: "r".into(),
        session: "no".into(),
        party: Party::A,
        task: Task::Delete,
        verb: None,
        renews_dtls: false,
        avoids: Vec::new(),
        trunks: Vec::new(),
        unheard: None,
        sound_check: None,
        ends: Default::default(),
    };
    tokio::select! {
        Ok(_) = stranger.carry(&order) => panic!("another secret is as good"),
        _ = until("its count", async || counters::all()["tap_strangers"].checked_sub(1)) => {}
    }
    tap.done("no", Task::Delete).await;
}

async fn full_and_forgotten(tap: &Tapped) {
    let witness = Endpoint::new(0);
    for session in ["first", "second"] {
        tap.alone(session, 500).await;
        tap.done(session, copy(&witness)).await;
    }
    let _phone = tap.alone("third", 900).await;
    tap.rejects("third", copy(&witness), "tap.parties_max").await;
    // Nobody tells the tap.
    tap.ng(json!({"command": "delete", "call-id": "first", "delete-delay": 0})).await;
    until("a place", async || tap.order("third", Party::A, copy(&witness)).await.ok()).await;
    witness.wait(900, 5);
}
