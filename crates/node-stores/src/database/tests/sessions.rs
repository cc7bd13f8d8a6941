//! Tests that orders survive what happens on a PostgreSQL server while Rehome is connected:
//! concurrent writes, idle timeouts, dropped tables and a changed password.

use std::fs;

use test_support::servers::wait_for;

use super::desk::{Desk, key, put, row};
use super::*;

#[test]
fn what_others_do_to_a_server_harms_no_order() {
    let server = PostgresServer::start("database_sessions");
    a_row_that_is_written_while_slots_are_cleared_hides_no_other(&server);
    a_time_for_idle_connections_ends_none_of_ours(&server);
    tables_that_are_gone_are_made_anew(&server);
    a_password_that_was_changed_is_read_again(&server);
}

fn a_row_that_is_written_while_slots_are_cleared_hides_no_other(server: &PostgresServer) {
    const ROWS: u64 = 3 * CLEAR_ROWS.cast_unsigned();
    let mut desk = Desk::open(&server.settings(1));
    desk.store((0..ROWS).map(|number| row(number, put(1))).collect());
    let waits = "SELECT count(*) FROM pg_stat_activity
                 WHERE application_name LIKE 'rehome site %' AND wait_event_type = 'Lock'";
    let first = "UPDATE record SET put_at = put_at + 1 WHERE (slot, key) =
                 (SELECT slot, key FROM record ORDER BY slot, key LIMIT 1)";
    let mut meanwhile = || {
        desk.order(Command::Clear { slots: SlotSet::ALL, view: ViewNumber(9) });
        wait_for("the clearing to wait for the row", desk::SOON, || server.ask(1, waits) == 1);
    };
    server.hold_open(1, first, &mut meanwhile, "COMMIT");
    assert_eq!(desk.next(), Answer::Cleared { view: ViewNumber(9) });
    assert_eq!(server.ask(1, "SELECT count(*) FROM record"), 0);
    assert_eq!(desk.close(), []);
    wait_for("its connections to end", desk::SOON, || server.sessions().is_empty());
}

fn a_time_for_idle_connections_ends_none_of_ours(server: &PostgresServer) {
    server.say(1, "ALTER SYSTEM SET idle_session_timeout = '300ms'");
    server.say(1, "SELECT pg_reload_conf()");
    let mut desk = Desk::open(&server.settings(2));
    let ours = server.sessions();
    server.is_idle_for_too_long();
    assert_eq!(server.sessions(), ours);
    desk.store(vec![row(1, put(1))]);
    assert_eq!(desk.close(), []);
}

fn tables_that_are_gone_are_made_anew(server: &PostgresServer) {
    let mut desk = Desk::open(&server.settings(3));
    server.say(3, "DROP SCHEMA rehome_site3 CASCADE");
    desk.order(Command::Store { rows: vec![row(1, put(1))] });
    let what = Refused::Store(vec![(key(1), put(1))]);
    assert_eq!(desk.next(), Answer::Refused(Refusal { what, why: Why::Away }));
    assert!(matches!(desk.next(), Answer::Away { .. }));
    assert_eq!(desk.next(), Answer::Back);
    desk.store(vec![row(1, put(1))]);
}

fn a_password_that_was_changed_is_read_again(server: &PostgresServer) {
    server.say(4, "CREATE ROLE second LOGIN SUPERUSER PASSWORD 'one'");
    let scratch = Scratch::new("database_password");
    let file = scratch.write("password", "one\n");
    let mut url = server.config();
    url.user("second").password("one");
    let place = Location::Postgres { url: Box::new(url), password_file: Some(file.clone()) };
    let mut desk = Desk::open(&Settings { place, ..server.settings(4) });
    server.say(4, "ALTER ROLE second PASSWORD 'two'");
    server.end_sessions();
    assert!(matches!(desk.next(), Answer::Away { .. }));
    fs::write(&file, "two\n").unwrap();
    assert_eq!(desk.next(), Answer::Back);
    desk.store(vec![row(1, put(1))]);
}
