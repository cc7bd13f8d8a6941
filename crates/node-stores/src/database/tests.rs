//! The test suite that every database must pass, and the tests that need a PostgreSQL server of
//! their own.

mod away;
mod conformance;
mod desk;
mod figures;
mod server;
mod sessions;
mod standby;

use std::path::PathBuf;

use node_config::fixtures::state_config;
use rusqlite::Connection;
use test_support::scratch::Scratch;

use super::*;
use conformance::Ground;
use desk::{AWAITED_TIMEOUT, SOON, TIMEOUT};
use server::PostgresServer;

struct SqliteGround(Scratch);

impl SqliteGround {
    fn file(&self, site: u16) -> PathBuf {
        self.0.path().join(format!("calls-{site}.sqlite"))
    }

    fn connect(&self, site: u16) -> Connection {
        let connection = Connection::open(self.file(site)).unwrap();
        connection.busy_timeout(SOON).unwrap();
        connection
    }
}

impl Ground for SqliteGround {
    fn settings(&self, site: u16) -> Settings {
        let place = Location::Sqlite(self.file(site));
        Settings { site: SiteId(site), place, pool: 4, timeout: TIMEOUT }
    }

    fn run(&self, site: u16, sql: &str) {
        self.connect(site).execute_batch(sql).unwrap();
    }

    fn number(&self, site: u16, sql: &str) -> i64 {
        self.connect(site).query_row(sql, [], |row| row.get(0)).unwrap()
    }

    fn hold(&self, site: u16, sql: &str, meanwhile: &mut dyn FnMut()) {
        let connection = self.connect(site);
        connection.execute_batch(&format!("BEGIN IMMEDIATE; {sql}")).unwrap();
        meanwhile();
        connection.execute_batch("ROLLBACK").unwrap();
    }
}

#[test]
fn sqlite_passes_the_suite() {
    conformance::run(&SqliteGround(Scratch::new("database_sqlite")));
}

#[test]
fn sqlite_waits_for_another_process_that_opens_a_new_file() {
    let ground = SqliteGround(Scratch::new("database_sqlite_new"));
    let settings = Settings { timeout: Duration::from_millis(200), ..ground.settings(1) };
    ground.hold(1, "", &mut || {
        let began = std::time::Instant::now();
        assert!(desk::Desk::try_open(&settings).is_err());
        assert!(began.elapsed() >= settings.timeout);
    });
    desk::Desk::open(&ground.settings(1));
}

impl Ground for PostgresServer {
    fn settings(&self, site: u16) -> Settings {
        let place = Location::Postgres { url: Box::new(self.config()), password_file: None };
        Settings { site: SiteId(site), place, pool: 4, timeout: TIMEOUT }
    }

    fn run(&self, site: u16, sql: &str) {
        self.say(site, sql);
    }

    fn number(&self, site: u16, sql: &str) -> i64 {
        self.ask(site, sql)
    }

    fn hold(&self, site: u16, sql: &str, meanwhile: &mut dyn FnMut()) {
        self.hold_open(site, sql, meanwhile, "ROLLBACK");
    }
}

#[test]
fn postgres_passes_the_suite() {
    conformance::run(&PostgresServer::start("database_postgres"));
}

#[test]
fn figures_of_both() {
    figures::print("sqlite", &SqliteGround(Scratch::new("database_figures_sqlite")));
    figures::print("postgres", &PostgresServer::start("database_figures_postgres"));
}

#[test]
fn the_settings_are_those_of_the_configuration() {
    let file = |database: &str| state_config(3, "/data", database);
    assert!(Settings::of(&file("")).is_none());
    let settings = Settings::of(&file("[database]\n")).unwrap();
    assert_eq!((settings.site, settings.pool), (SiteId(3), 4));
    assert_eq!(settings.timeout, Duration::from_secs(2));
    let Location::Sqlite(path) = settings.place else { panic!("{:?}", settings.place) };
    assert_eq!(path, PathBuf::from("/data/calls.sqlite"));

    let scratch = Scratch::new("database_settings");
    let password = scratch.write("password", "p w\n");
    let section = format!(
        "[database]\nurl = \"postgres://rehome@db.example.com:5433/calls\"\n\
         password_file = \"{}\"\npool = 9\ntimeout_ms = 700\n",
        password.display()
    );
    let settings = Settings::of(&file(&section)).unwrap();
    assert_eq!((settings.pool, settings.timeout), (9, Duration::from_millis(700)));
    let Location::Postgres { url: server, password_file } = settings.place else { panic!() };
    assert_eq!(password_file, Some(password));
    assert_eq!(server.get_password(), Some(&b"p w"[..]));
    assert_eq!((server.get_user(), server.get_dbname()), (Some("rehome"), Some("calls")));
    assert_eq!(server.get_ports(), [5433]);
    assert!(!format!("{:?}", file(&section)).contains("p w"));
}
