//! The SQL port: the same statements and the same promises with both databases.

use test_support::servers::postgres::Postgres;

use super::*;

const TABLES: &str = "
    CREATE TABLE account (name text PRIMARY KEY, seconds bigint CHECK (seconds >= 0));
    CREATE TABLE entry (name text REFERENCES account DEFERRABLE INITIALLY DEFERRED);
    INSERT INTO account VALUES ('alice', 100);
";

const STATEMENTS: &str = r#"
[service.billing.statements]
take = [
  "INSERT INTO entry VALUES (:name);",
  "UPDATE account SET seconds = seconds - :seconds WHERE name = :name RETURNING seconds",
]
books = "SELECT seconds, (SELECT count(*) FROM entry) AS entries FROM account"
echo = "SELECT CAST(:text AS text) AS a, ':text' AS b, CAST(:n AS float) AS c, :text AS d -- :no"
later = "INSERT INTO later VALUES (1)"
many = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n LIMIT 9000"
"#;

fn take(name: &str, seconds: i64) -> Question {
    ask("take", &json!({ "name": name, "seconds": seconds }))
}

/// Asks again after silence, as a call does.
async fn insist(desk: &mut Desk, question: &Question) -> Result<Value, Failure> {
    for _ in 0..20 {
        match desk.ask(question).await {
            Err(Failure::Silent(_)) => {}
            verdict => return verdict,
        }
    }
    desk.ask(question).await
}

/// `operator` runs SQL beside Rehome, and `hours` is the database's term for 40 hours.
async fn promises(url: &str, operator: &dyn Fn(&str), hours: &str) {
    let engine = || Desk::new(&format!("[service.billing]\nurl = '{url}'\n{STATEMENTS}"));
    let (mut one, mut two) = (engine(), engine());
    let left = |seconds: i64| Ok(json!([{ "seconds": seconds }]));
    let questions: Vec<Question> = (0..5).map(|_| take("alice", 10)).collect();
    for (question, seconds) in questions.iter().zip([90, 80, 70, 60, 50]) {
        let replies = tokio::join!(insist(&mut one, question), insist(&mut two, question));
        assert_eq!(replies, (left(seconds), left(seconds)));
    }

    // A rejection changes nothing, and stays one when the question could succeed.
    let too_much = take("alice", 51);
    assert_rejected(one.ask(&too_much).await, "constraint");
    assert_eq!(one.ask(&take("alice", -50)).await, left(100));
    assert_rejected(two.ask(&too_much).await, "constraint");
    assert_rejected(one.ask(&take("nobody", 1)).await, "constraint");
    let none = json!({});
    assert_eq!(one.ask(&ask("books", &none)).await, Ok(json!([{ "seconds": 100, "entries": 6 }])));

    for text in [json!("'); DROP TABLE entry; -- \"ü\\ :n $1"), Value::Null] {
        let echoed = one.ask(&ask("echo", &json!({ "text": text, "n": 1.5 }))).await;
        assert_eq!(echoed, Ok(json!([{ "a": text, "b": ":text", "c": 1.5, "d": text }])));
    }
    assert_rejected(one.ask(&ask("many", &none)).await, "more than 32768 bytes");
    assert_rejected(one.ask(&ask("take", &none)).await, "needs `:name`");
    assert_rejected(one.ask(&ask("give", &none)).await, "no statement for `give`");

    // What is told waits until the operator has mended the mistake.
    assert_silent(one.ask(&tell("give", &none)).await, "no statement for `give`");
    let later = tell("later", &none);
    assert_silent(one.ask(&later).await, "later");
    operator("CREATE TABLE later (n int)");
    assert_eq!(insist(&mut one, &later).await, Ok(json!([])));

    // The first question of an engine prunes. A reply is there after 40 hours, and gone after 80.
    for (question, seconds) in [(&questions[1], 80), (&questions[2], 90)] {
        operator(&format!("UPDATE rehome_replies SET at = at - {hours}"));
        engine().ask(&ask("books", &none)).await.unwrap();
        assert_eq!(one.ask(question).await, left(seconds));
    }
}

#[tokio::test]
async fn sqlite_acts_once_for_each_question() {
    let scratch = Scratch::in_memory("ports-sqlite");
    let file = scratch.path().join("billing.db");
    let url = format!("sqlite:{}", file.display());
    let slow = "slow = '''WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n \
                LIMIT 1000000000) SELECT max(i) FROM n'''";
    let mut desk = Desk::new(&format!("[service.billing]\nurl = '{url}'\n{STATEMENTS}{slow}"));
    assert_silent(desk.ask(&take("alice", 1)).await, "unable to open");
    let operator = rusqlite::Connection::open(&file).unwrap();
    operator.execute_batch(TABLES).unwrap();
    promises(&url, &|sql| operator.execute_batch(sql).unwrap(), "40 * 3600").await;

    // A statement that runs on holds up neither this thread nor the next question.
    let slow = Question { within: Duration::from_millis(100), ..ask("slow", &json!({})) };
    assert_silent(desk.ask(&slow).await, "no answer within");
    assert_eq!(desk.ask(&take("alice", 1)).await, Ok(json!([{ "seconds": 89 }])));
}

#[tokio::test]
async fn postgres_acts_once_for_each_question_also_over_a_crash() {
    let scratch = Scratch::new("ports-postgres");
    let mut server = Postgres::start(scratch.path());
    let url = server.url();
    server.query(TABLES).unwrap();
    promises(&url, &|sql| drop(server.query(sql).unwrap()), "interval '40 hours'").await;

    let types = "types = 'SELECT :n::numeric AS n, :d::date AS d, :j::jsonb AS j, :b::bool AS b'";
    let mut desk = Desk::new(&format!("[service.billing]\nurl = '{url}'\n{STATEMENTS}{types}"));
    let mut body = json!({ "n": 0.25, "d": "2024-02-29", "j": { "a": [1] }, "b": true });
    assert_eq!(insist(&mut desk, &ask("types", &body)).await, Ok(json!([body])));
    body["d"] = "soon".into();
    assert_rejected(desk.ask(&ask("types", &body)).await, "invalid input");

    let (before, during) = (take("alice", 1), take("alice", 1));
    assert_eq!(desk.ask(&before).await, Ok(json!([{ "seconds": 89 }])));
    server.kill();
    // The process behind a connection may outlive its server for a moment, and act or not.
    drop(desk.ask(&during).await);
    server.start_again();
    assert_eq!(insist(&mut desk, &during).await, Ok(json!([{ "seconds": 88 }])));
    assert_eq!(desk.ask(&before).await, Ok(json!([{ "seconds": 89 }])));
}

#[tokio::test]
async fn an_sqlite_file_that_was_replaced_is_not_used_further() {
    let scratch = Scratch::in_memory("ports-sqlite-replaced");
    for mode in ["wal", "delete"] {
        let [file, new] = ["db", "new"].map(|end| scratch.path().join(format!("{mode}.{end}")));
        for file in [&file, &new] {
            let operator = rusqlite::Connection::open(file).unwrap();
            operator.pragma_update(None, "journal_mode", mode).unwrap();
            operator.execute_batch(TABLES).unwrap();
        }
        let url = format!("sqlite:{}", file.display());
        let mut desk = Desk::new(&format!("[service.billing]\nurl = '{url}'\n{STATEMENTS}"));
        desk.ask(&take("alice", 10)).await.unwrap();
        std::fs::rename(new, file).unwrap();
        let result = insist(&mut desk, &take("alice", 1)).await;
        if mode == "wal" {
            assert_silent(result, "was replaced");
        } else {
            assert_eq!(result, Ok(json!([{ "seconds": 99 }])));
        }
    }
}

#[tokio::test]
async fn silence_on_one_connection_to_postgres_closes_the_kept_ones() {
    let scratch = Scratch::new("ports-postgres-pool");
    let server = Postgres::start(scratch.path());
    let nap = "statements.nap = 'SELECT pg_backend_pid() AS pid FROM pg_sleep(:s::int)'";
    let mut desk = Desk::new(&format!("[service.billing]\nurl = '{}'\n{nap}", server.url()));
    let nap = |seconds: u8| ask("nap", &json!({ "s": seconds }));
    (0..3).for_each(|_| desk.send(&nap(0)));
    desk.settle().await;
    while desk.events.try_recv().is_ok() {}
    let before = server.query("SELECT pid FROM pg_stat_activity").unwrap();
    let hasty = Question { within: Duration::from_millis(50), ..nap(9) };
    assert_silent(desk.ask(&hasty).await, "no answer within");
    let pid = insist(&mut desk, &nap(0)).await.unwrap()[0]["pid"].to_string();
    assert!(before.lines().all(|old| old != pid), "{pid} in {before}");

    // A kept connection that has fallen silent costs no question.
    let signal =
        |name| std::process::Command::new("kill").args([name, pid.as_str()]).status().unwrap();
    assert!(signal("-STOP").success());
    let reply = desk.ask(&nap(0)).await;
    assert!(signal("-CONT").success());
    assert_ne!(reply.unwrap()[0]["pid"].to_string(), pid);
}

#[tokio::test]
async fn a_password_that_postgres_refuses_rests_and_either_side_can_mend_it() {
    let scratch = Scratch::new("ports-postgres-password");
    let server = Postgres::start(scratch.path());
    let say = |statement: &str| server.query(statement).unwrap();
    say("CREATE ROLE billing LOGIN SUPERUSER PASSWORD 'two'");
    scratch.write("postgres/data/pg_hba.conf", "local all all trust\nhost all all all password\n");
    let loaded = say("SELECT pg_conf_load_time()");
    say("SELECT pg_reload_conf()");
    until(|| say("SELECT pg_conf_load_time()") != loaded).await;
    let (url, file) = (server.url().replace("postgres@", "billing@"), scratch.write("pw", "one"));
    let keys = format!("url = '{url}'\npassword_file = {file:?}\nstatements.one = 'SELECT 1'");
    let [mut desk, mut other] = [(); 2].map(|()| Desk::new(&format!("[service.billing]\n{keys}")));
    let one = || ask("one", &json!({}));
    assert_silent(insist(&mut desk, &one()).await, "password authentication failed");
    let log = std::fs::read_to_string(scratch.path().join("postgres/postgres.log")).unwrap();
    assert!((1..=5).contains(&log.matches("authentication failed").count()), "{log}");

    say("ALTER ROLE billing PASSWORD 'one'");
    let began = std::time::Instant::now();
    while desk.ask(&one()).await.is_err() {
        assert!(began.elapsed() < 3 * SOON, "the password rests for good");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }

    say("ALTER ROLE billing PASSWORD 'three'");
    say("SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_activity WHERE usename = 'billing'");
    assert_silent(insist(&mut other, &one()).await, "password authentication failed");
    scratch.write("pw", "three");
    insist(&mut other, &one()).await.unwrap();
}
