//! The test suite that every queue must pass, and the tests that need a NATS server of their own.

mod away;
mod conformance;
mod damage;
mod desk;
mod disk;
mod operator;

use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use node_config::fixtures::state_config;
use rusqlite::Connection;
use test_support::child::Child;
use test_support::scratch::Scratch;
use test_support::servers::nats::Nats;
use vocab::{PartitionId, ViewNumber};

use super::nats::{Login, Server};
use super::*;
use conformance::Ground;

struct SqliteGround(Scratch);

impl Ground for SqliteGround {
    fn settings(&self, site: u16) -> Settings {
        let place = Location::Sqlite(self.0.path().join(format!("queue-{site}.sqlite")));
        Settings { place, ..bounds(site) }
    }

    fn aside(&self, site: u16) -> Vec<Bytes> {
        let Location::Sqlite(file) = self.settings(site).place else {
            unreachable!("it is a file")
        };
        let connection = Connection::open(file).unwrap();
        // The owner may be about to close it.
        connection.busy_timeout(desk::SOON).unwrap();
        let mut select = connection.prepare("SELECT bytes FROM set_aside ORDER BY row").unwrap();
        let rows = select.query_map([], |row| row.get::<_, Vec<u8>>(0)).unwrap();
        rows.map(|row| row.unwrap().into()).collect()
    }
}

/// Bounds that no test is particular about.
fn bounds(site: u16) -> Settings {
    let place = Location::Sqlite(PathBuf::new());
    Settings { site: SiteId(site), place, bytes_max: 64 << 20, batches_max: 10_000 }
}

fn server(nats: &[&Nats]) -> Server {
    Server {
        urls: nats.iter().map(|nats| format!("nats://{}", nats.address())).collect(),
        login: Login::Nobody,
        secret_file: None,
        ca_file: None,
        replicas: 1,
        // A server that misses the timeout counts as away, which a busy machine must not cause.
        timeout: Duration::from_secs(30),
    }
}

struct NatsGround {
    server: Server,
    _nats: Vec<Nats>,
    _scratch: Scratch,
}

impl NatsGround {
    fn start(name: &str, size: usize) -> Self {
        let scratch = Scratch::new(name);
        let nats = Nats::cluster(scratch.path(), size);
        let all: Vec<&Nats> = nats.iter().collect();
        // Servers that have just met take their time to agree on a leader, for each stream, too.
        let timeout = Duration::from_secs(10);
        let server = Server { replicas: size, timeout, ..server(&all) };
        let ground = Self { server, _nats: nats, _scratch: scratch };
        let mut first = desk::Desk::open(&ground.settings(99));
        while first.next() != Answer::Loaded(Vec::new()) {}
        ground
    }
}

impl Ground for NatsGround {
    fn settings(&self, site: u16) -> Settings {
        Settings { place: Location::Nats(Box::new(self.server.clone())), ..bounds(site) }
    }

    fn aside(&self, site: u16) -> Vec<Bytes> {
        away::messages(&self.server, &format!("REHOME_ASIDE_{site}"))
    }
}

/// A child has its settings in its folder.
fn settings_of_child(folder: &Path) -> Settings {
    let place = match std::fs::read_to_string(folder.join("url")) {
        Ok(url) => Location::Nats(Box::new(Server { urls: vec![url], ..server(&[]) })),
        Err(_) => Location::Sqlite(folder.join("queue.sqlite")),
    };
    Settings { place, bytes_max: 1 << 30, batches_max: 200_000, ..bounds(1) }
}

/// The child of the suite's case of `kill -9`: it appends without end and says what is held.
fn child_appends_until_it_is_killed(folder: PathBuf) {
    let settings = settings_of_child(&folder);
    let desk = desk::Desk::open(&settings);
    desk.append_without_end();
}

#[test]
fn sqlite_passes_the_suite() {
    let child = Child::doing(child_appends_until_it_is_killed);
    conformance::run(&SqliteGround(Scratch::new("queue_sqlite")));
    conformance::killed(&child, Scratch::new("queue_killed_sqlite"));
}

#[test]
fn nats_passes_the_suite() {
    let child = Child::doing(child_appends_until_it_is_killed);
    conformance::run(&NatsGround::start("queue_nats", 1));
    let scratch = Scratch::new("queue_killed_nats");
    let nats = Nats::start(scratch.path());
    scratch.write("url", format!("nats://{}", nats.address()));
    conformance::killed(&child, scratch);
}

#[test]
fn a_cluster_of_three_passes_the_suite() {
    conformance::run(&NatsGround::start("queue_cluster", 3));
}

#[test]
fn the_settings_are_those_of_the_configuration() {
    let scratch = Scratch::new("queue_settings");
    let password = scratch.write("password", "p w\n");
    let crossing = "[crossing]\nqueue_bytes_max = 77\nqueue_batches_max = 7\n";
    let file = |section: &str| state_config(3, "/data", &format!("{crossing}{section}"));
    let settings = Settings::of(&file("")).unwrap();
    assert_eq!((settings.site, settings.bytes_max, settings.batches_max), (SiteId(3), 77, 7));
    let Location::Sqlite(path) = settings.place else { panic!("{:?}", settings.place) };
    assert_eq!(path, Path::new("/data/queue.sqlite"));
    let section = format!(
        "[queue]\nurl = [\"tls://n1:4222\", \"tls://n2:4222\"]\nuser = \"rehome\"\n\
         password_file = \"{}\"\nreplicas = 3\ntimeout_ms = 700\nca_file = \"{0}\"\n",
        password.display()
    );
    let config = file(&section);
    assert!(!format!("{config:?}").contains("p w"));
    let Location::Nats(server) = Settings::of(&config).unwrap().place else { panic!("{config:?}") };
    assert_eq!(server.urls, ["tls://n1:4222", "tls://n2:4222"]);
    assert_eq!((server.replicas, server.timeout), (3, Duration::from_millis(700)));
    assert_eq!((server.ca_file, server.secret_file), (Some(password.clone()), Some(password)));
    let Login::User(user, password) = server.login else { panic!("{:?}", server.login) };
    assert_eq!((user.as_str(), password.0.as_str()), ("rehome", "p w"));
}

#[test]
fn removals_share_the_commit_of_the_next_batch_which_waits_for_nothing() {
    // Without a buffer, an order is only there for a receiver that waits.
    let (orders, inbox) = std::sync::mpsc::sync_channel(0);
    let sender = std::thread::spawn(move || {
        (2..100).for_each(|row| orders.send(Command::Remove(row)).unwrap());
        orders.send(Command::Append(desk::batch(100))).unwrap();
        orders
    });
    let began = std::time::Instant::now();
    assert_eq!(sqlite::gather(Command::Remove(1), &inbox, desk::SOON).len(), 100);
    assert!(began.elapsed() < desk::SOON);
    let _open = sender.join().unwrap();
    assert_eq!(sqlite::gather(Command::Remove(100), &inbox, Duration::from_millis(1)).len(), 1);
}
