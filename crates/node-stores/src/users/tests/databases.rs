//! Users in SQLite and in PostgreSQL.

use std::os::unix::fs::MetadataExt;

use test_support::servers::postgres::Postgres;

use super::*;

/// The operator's own table, with what such tables hold.
fn reads_an_operators_query(office: &Office, url: &str, run: impl Fn(&str)) {
    run("CREATE TABLE lines (ext integer, secret text, allowed text, seconds text, paid integer);
         INSERT INTO lines VALUES (101, 'one', '+44, 001', ' 9', 1), (102, NULL, '', NULL, 1),
         (103, 'x', 'every where', NULL, 1), (104, 'x', '', '', 1), (104, 'y', '', '', 1)");
    let query = "SELECT ext AS name, secret AS password, allowed AS dial, seconds AS ring_s \
                 FROM lines WHERE paid = 1; -- who pays";
    office.configure(&format!("[users]\nurl = '{url}'\nquery = '{query}'"));
    let mut directory = office.open();
    wait(|| ask(&mut directory, "101")["ring_s"] == 9);
    assert_eq!(ask(&mut directory, "101")["dial"], json!(["+44", "001"]));
    assert_eq!((last_source(&directory).users, last_source(&directory).left_out), (2, 3));
    assert_eq!(office.manager().has_password("101", "one"), Ok(true));
    assert_eq!(office.manager().has_password("102", ""), Ok(false));
    assert!(office.manager().list().expect("it answers").mistakes[0].contains("row of 103"));
    assert!(office.add("105").is_err_and(|why| why.contains("your own tables")));
    run("UPDATE lines SET paid = 0 WHERE ext = 101");
    wait(|| ask(&mut directory, "101")["known"] == false);

    for query in
        ["SELECT ext AS name, 1 AS call_max FROM lines", "DELETE FROM lines RETURNING 1 AS name"]
    {
        office.configure(&format!("[users]\nurl = '{url}'\nquery = '{query}'"));
        assert!(office.manager().list().is_err(), "{query}");
    }
    run("DROP TABLE lines");
    wait_for_trouble(&directory, "lines");
    assert_eq!(ask(&mut directory, "102")["known"], true);
}

#[test]
fn users_in_sqlite() {
    let office = Office::new("sqlite", "users.url = 'sqlite:FOLDER/users.db'");
    let listed = office.manager().list().map(|listing| listing.users().len());
    assert_eq!((listed, office.path("users.db").exists()), (Ok(0), false));
    adds_changes_and_removes(&office, &mut office.open());
    assert_eq!(office.path("users.db").metadata().expect("a file").mode() & 0o777, 0o600);
    let connection = rusqlite::Connection::open(office.path("users.db")).expect("a database");
    connection.busy_timeout(rows::WAIT_MAX).expect("a setting");
    let run = |sql: &str| connection.execute_batch(sql).expect("good SQL");
    reads_an_operators_query(&office, "sqlite:FOLDER/users.db", run);
}

/// The database is away. Leaves the snapshot too old.
fn knows_the_last_run_for_a_day(office: &Office, running: &Directory) {
    let (mut restarted, file) = (office.open(), office.path("users.snapshot"));
    let accounts = |it: &Directory| it.sources.last().and_then(|source| source.accounts());
    assert!(accounts(&restarted) == accounts(running));
    assert_eq!(ask(&mut restarted, "newer"), Value::Null, "it cannot know");
    let newer = Name { name: "newer".into(), domain: "a.example".into() };
    assert!(restarted.certain_hashes(&newer).is_none(), "it would end a registration");
    assert_eq!(file.metadata().expect("a file").mode() & 0o777, 0o600);
    let then = std::time::SystemTime::now() - Duration::from_hours(25);
    std::fs::File::open(file).and_then(|it| it.set_modified(then)).expect("a file");
}

#[test]
fn users_in_postgresql_go_on_while_it_is_slow_or_away() {
    let office = Office::new("postgres", "");
    let mut server = Postgres::start(office.0.path());
    office.configure(&format!("[users]\nurl = '{}'\nhome_prefixes = ['0']", server.url()));
    let mut directory = office.open();
    adds_changes_and_removes(&office, &mut directory);

    std::thread::scope(|scope| {
        scope.spawn(|| server.query("BEGIN; LOCK rehome_users; SELECT pg_sleep(120)"));
        wait(|| {
            server
                .query("SELECT 1 FROM pg_locks WHERE NOT granted AND mode = 'AccessShareLock'")
                .is_some_and(|rows| !rows.is_empty())
        });
        for stranger in 0..5_000 {
            assert_eq!(ask(&mut directory, &format!("x{stranger}"))["known"], false);
        }
        assert_eq!(ask(&mut directory, "u5")["known"], true, "nobody has asked for u5 before");
        let cancel =
            "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'";
        wait(|| server.query(cancel).is_some_and(|rows| rows == "t"));
    });

    server.kill();
    wait_for_trouble(&directory, "");
    assert_eq!(ask(&mut directory, "u6")["known"], true);
    assert_eq!(ask(&mut directory, "5551234")["known"], false);
    knows_the_last_run_for_a_day(&office, &directory);
    let mut restarted = office.open();
    assert_eq!(ask(&mut restarted, "u6"), Value::Null, "it cannot know");
    assert_eq!(ask(&mut restarted, "0301234")["known"], false);
    server.start_again();
    wait(|| ask(&mut restarted, "u6")["known"] == true);
    drop(restarted);

    let run = |sql: &str| drop(server.query(sql).expect("good SQL"));
    let is_full = std::env::var("REHOME_TEST_SIZE").is_ok_and(|size| size == "full");
    let many = if is_full { 100_000 } else { 1_000 };
    run(&format!(
        "INSERT INTO rehome_users (name, domain, md5) \
         SELECT n, 'a.example', md5(n::text) FROM generate_series(1, {many}) n"
    ));
    wait(|| last_source(&directory).users == many + 8);
    run("DELETE FROM rehome_users WHERE name = 'u6'");
    let took = wait(|| ask(&mut directory, "u6")["known"] == false);
    println!("among {many} users, a removal counted after {took:?}");
    assert!(!is_full || took < Duration::from_secs(10));
    drop(directory);
    reads_an_operators_query(&office, &server.url(), run);
}

#[test]
fn users_outlast_a_rewrite_of_their_table_and_come_from_a_read_only_server() {
    let office = Office::new("rewritten", "");
    let mut server = Postgres::start(office.0.path());
    let query = "SELECT * FROM people";
    office.configure(&format!("[users]\nurl = '{}'\nquery = '{query}'", server.url()));
    let count = |manager: &mut Manager| manager.list().map(|listing| listing.users().len());
    server.query("CREATE TABLE people AS SELECT 'ann' AS name").expect("good SQL");
    let rewrite = "DO $$ BEGIN TRUNCATE people; INSERT INTO people VALUES ('ann'), ('bob');
        FOR n IN 1..6000 LOOP
            EXIT WHEN EXISTS (SELECT FROM pg_locks WHERE NOT granted); PERFORM pg_sleep(0.01);
        END LOOP; END $$";
    std::thread::scope(|scope| {
        scope.spawn(|| server.query(rewrite).expect("good SQL"));
        let sleeps = "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'";
        wait(|| server.query(sleeps).is_some_and(|rows| rows == "1"));
        assert_eq!(count(&mut office.manager()), Ok(2));
    });

    server.query("ALTER ROLE ALL SET default_transaction_read_only = on").expect("good SQL");
    let mut running = office.manager();
    assert_eq!(count(&mut running), Ok(2));

    let data = server.query("SHOW data_directory").expect("good SQL");
    server.kill();
    std::fs::write(format!("{data}/standby.signal"), "").expect("the folder is writable");
    server.start_again();
    wait(|| count(&mut office.manager()) == Ok(2));
    wait(|| count(&mut running).is_err_and(|why| why.contains("it is a standby")));
}

#[test]
fn a_table_of_kamailio_gives_hashes_or_passwords_and_is_doubted_when_empty() {
    let office = Office::new("kamailio", "");
    let table = rusqlite::Connection::open(office.path("k.db")).expect("a database");
    table.busy_timeout(rows::WAIT_MAX).expect("a setting");
    let run = |sql: &str| table.execute_batch(sql).expect("good SQL");
    let ha1 = node_config::sections::users::account::hashes("both", "a.example", "new").0;
    run(&format!(
        "CREATE TABLE subscriber (name, password, md5); INSERT INTO subscriber
         VALUES ('both', 'old', '{}'), ('plain', 'new', ''), ('neither', '', '')",
        node_config::sections::users::account::digits(ha1)
    ));
    office.configure("[users]\nurl = 'sqlite:FOLDER/k.db'\nquery = 'SELECT * FROM subscriber'");
    for name in ["both", "plain"] {
        assert_eq!(office.manager().has_password(name, "new"), Ok(true), "{name}");
    }
    let warnings = office.manager().list().expect("it answers").warnings(&office.config());
    assert!(warnings.concat().contains("1, such as neither@"), "{warnings:?}");

    let mut directory = office.open();
    wait(|| last_source(&directory).users == 3);
    run("DELETE FROM subscriber");
    wait_for_trouble(&directory, "gives no users");
    assert_eq!(ask(&mut directory, "plain")["known"], true);
    run("INSERT INTO subscriber VALUES ('next', 'new', '')");
    wait(|| last_source(&directory).users == 1 && last_source(&directory).trouble.is_none());
}
