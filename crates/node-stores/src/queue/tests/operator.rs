//! What the operator of a NATS server does to it while it is used, or has done before.

use std::fs;

use async_nats::jetstream::consumer::pull;
use async_nats::jetstream::stream::{Config, PersistenceMode};
use node_config::secrets::Secret;

use super::away::{of, on};
use super::desk::Desk;
use super::*;

const INBOX: &str = "REHOME_INBOX_1";

#[test]
fn a_stream_that_may_lose_what_it_acknowledged_is_not_used() {
    let scratch = Scratch::new("queue_unsafe");
    let nats = Nats::start(scratch.path());
    let server = server(&[&nats]);
    let (mut desk, _) = Desk::load(&of(&server));
    desk.append(1..=3);

    // A consumer's acknowledgement would remove a batch.
    let consumer = pull::Config { durable_name: Some("curious".into()), ..Default::default() };
    on(&server, async |context| {
        context.create_consumer_on_stream(consumer, INBOX).await.unwrap();
    });
    // The open connection reports the consumer, and then the attempt at a new one does.
    for _ in 0..2 {
        let why = desk.is_away();
        assert!(why.contains("has consumers (1)") && why.contains("nats consumer rm"), "{why}");
    }
    desk.is_refused(4);
    on(&server, async |context| {
        context.delete_consumer_from_stream("curious", INBOX).await.unwrap();
    });
    while desk.next() != Answer::Back {}
    desk.append(5..=5);
    assert_eq!(desk.close(), []);

    // The same stream, but that it acknowledges before it writes.
    on(&server, async |context| {
        let stream = context.get_stream(INBOX).await.unwrap();
        let made = stream.cached_info().config.clone();
        context.delete_stream(INBOX).await.unwrap();
        let early = Config { persist_mode: Some(PersistenceMode::Async), ..made };
        context.create_stream(early).await.unwrap();
    });
    let mut desk = Desk::open(&of(&server));
    let why = desk.is_away();
    let only = "needs it: `persist_mode` is Async, and Default is needed; edit";
    assert!(why.contains(only), "{why}");
}

#[test]
fn a_password_that_was_changed_is_read_again() {
    let scratch = Scratch::new("queue_password");
    let users = |password: &str| {
        format!("authorization {{ users: [ {{ user: rehome, password: \"{password}\" }} ] }}\n")
    };
    let mut nats = Nats::start_with(scratch.path(), &users("one"));
    let file = scratch.write("password", "one\n");
    let login = Login::User("rehome".into(), Secret("one".into()));
    let server = Server { login, secret_file: Some(file.clone()), ..server(&[&nats]) };
    let (mut desk, _) = Desk::load(&of(&server));
    desk.append(1..=1);
    nats.kill();
    desk.is_away();
    nats.change_config(&users("one"), &users("two"));
    nats.start_again();
    // An attempt may have come before the server listened again.
    let mut reasons = std::iter::repeat_with(|| desk.is_away());
    let why = reasons.find(|why| !why.contains("Connection refused")).unwrap();
    assert!(why.contains("refuses the user, the password"), "{why}");
    fs::write(&file, "two\n").unwrap();
    while desk.next() != Answer::Back {}
    desk.append(2..=2);
}

/// The leader of the stream, and since when it leads.
fn leader(server: &Server) -> (usize, String) {
    on(server, async |context| {
        let stream = context.get_stream(INBOX).await.unwrap();
        let cluster = stream.cached_info().cluster.clone().unwrap();
        let name = cluster.leader.unwrap();
        let index = name.strip_prefix('n').unwrap().parse().unwrap();
        (index, format!("{:?}", cluster.leader_since))
    })
}

#[test]
fn another_life_of_a_stream_is_that_of_its_leader() {
    let scratch = Scratch::new("queue_leader");
    let mut nats = Nats::cluster(scratch.path(), 3);
    let timeout = Duration::from_secs(2);
    let all = Server { replicas: 3, timeout, ..server(&nats.iter().collect::<Vec<_>>()) };
    let mut first = Desk::open(&of(&all));
    while first.next() != Answer::Loaded(Vec::new()) {}
    drop(first);
    let (leads, since) = leader(&all);
    // Connected to another one, which has nothing of its own to say of the stream.
    let other = (leads + 1) % 3;
    let settings = of(&Server { urls: vec![format!("nats://{}", nats[other].address())], ..all });
    let Location::Nats(server) = &settings.place else { unreachable!("it is a server") };
    let mut desk = Desk::open(&settings);
    while !matches!(desk.next(), Answer::Loaded(_)) {}
    nats[other].kill();
    let mut told = vec![Answer::Away { why: desk.is_away() }];
    nats[other].start_again();
    while told.last() != Some(&Answer::Back) {
        told.push(desk.next());
    }
    let (leads, now) = leader(server);
    // A busy machine may have had them elect another one meanwhile.
    assert_eq!(told.contains(&Answer::Restarted), now != since, "{told:?}");

    // The connection stands, and the stream has another leader.
    nats[leads].kill();
    if leads == other {
        nats[other].start_again();
    }
    while desk.next() != Answer::Restarted {}
    while desk.next() != Answer::Back {}
}
