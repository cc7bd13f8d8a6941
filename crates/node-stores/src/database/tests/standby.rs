//! A primary and a standby that lags: the database is the one that takes writes.

use std::thread;

use test_support::servers::wait_for;

use super::desk::{Desk, key, put, row};
use super::*;

const ROWS: u64 = 50;

/// The server ends all connections; the program finds the database again.
fn is_found_again(primary: &PostgresServer, desk: &mut Desk) {
    primary.end_sessions();
    assert!(matches!(desk.next(), Answer::Away { .. }));
    assert_eq!(desk.next(), Answer::Back);
    for number in 0..ROWS {
        assert_eq!(desk.fetch(key(number)), Some(row(number, put(1))), "a living call's row");
    }
}

/// Stores until that is refused, as the server hears of its settings when it likes.
fn is_refused(desk: &mut Desk) {
    loop {
        desk.order(Command::Store { rows: vec![row(ROWS, put(1))] });
        match desk.next() {
            Answer::Stored(_) => thread::yield_now(),
            Answer::Refused(refusal) => return assert_eq!(refusal.why, Why::Away),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn a_standby_is_not_taken_for_the_database_until_it_is_promoted() {
    let primary = PostgresServer::start("database_primary");
    let standby = primary.standby("database_standby");
    let mut url = standby.config();
    url.host("127.0.0.1").port(primary.port());
    let place = Location::Postgres { url: Box::new(url), password_file: None };
    let settings = Settings { place, timeout: AWAITED_TIMEOUT, ..primary.settings(1) };

    let mut desk = Desk::open(&settings);
    desk.store((0..ROWS).map(|number| row(number, put(1))).collect());
    let tables = "SELECT count(*) FROM pg_namespace WHERE nspname = 'rehome_site1'";
    assert_eq!((primary.ask(1, tables), standby.ask(1, tables)), (1, 0), "the standby lags");
    is_found_again(&primary, &mut desk);

    // It takes connections and says nothing: the next server is asked all the same.
    standby.signal_all("-STOP");
    is_found_again(&primary, &mut desk);
    standby.signal_all("-CONT");

    // The primary takes no writes any more, and ends no connection for that.
    primary.say(1, "ALTER SYSTEM SET default_transaction_read_only = on");
    primary.say(1, "SELECT pg_reload_conf()");
    is_refused(&mut desk);
    assert!(matches!(desk.next(), Answer::Away { .. }));
    let all_sent = "SELECT count(*) FROM pg_stat_replication
                    WHERE flush_lsn = pg_current_wal_flush_lsn()";
    wait_for("the standby to have it all", desk::SOON, || primary.ask(1, all_sent) == 1);
    standby.say(1, "SELECT pg_promote()");
    assert_eq!(desk.next(), Answer::Back);
    for number in 0..ROWS {
        assert_eq!(desk.fetch(key(number)), Some(row(number, put(1))), "what was sent is kept");
    }
    desk.store(vec![row(ROWS + 1, put(1))]);
    let rows = format!("SELECT count(*) FROM record WHERE put_at > {}", 1_700_000_000_000 + ROWS);
    assert_eq!((primary.ask(1, &rows), standby.ask(1, &rows)), (0, 1));
}
