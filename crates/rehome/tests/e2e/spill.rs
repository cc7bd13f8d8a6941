//! Idle calls are spilled to a real PostgreSQL. No call is lost when the database is unreachable
//! for a while, or when the primary dies.

use std::time::Duration;

use admin_api::DatabaseStatus;

use crate::harness::held::HeldCalls;
use crate::harness::many::{Many, Shape};
use crate::harness::servers::postgres::Postgres;
use crate::harness::sipp::Load;
use crate::harness::stage::Stage;
use crate::harness::{let_pass, sized, wait_until};

const SOON: Duration = Duration::from_secs(20);

/// How each state process that is up sees the database.
fn databases(many: &mut Many) -> Vec<DatabaseStatus> {
    many.statuses().into_iter().filter_map(|status| status.database).collect()
}

/// All calls leave the RAM of all three replicas. Their primary dies; then each gets its BYE, and
/// is ended from its row. While the database was away, calls were set up all the same.
#[test]
fn calls_in_the_database_outlive_their_primary() {
    let stage = Stage::new("spill");
    let calls = sized(200_u32, 2_000);
    let callee_at = stage.address();
    let mut postgres = Postgres::start(stage.folder());
    let says = format!("[database]\nurl = \"{}\"\n[spill]\nafter_s = 1\n", postgres.url());
    let shape = Shape { partitions: 1, states: says, ..Shape::default() };
    let mut many = Many::start(&stage, callee_at, shape);
    // All have left before the first one is looked at again: 32 s after its answer, when the last
    // transaction of its set-up is over.
    let per_second = sized(50, 200);
    let hold = Duration::from_secs(u64::from(calls / per_second) + 18);
    let load = Load { calls, per_second, hold };
    let mut sipp = HeldCalls::place(&stage, callee_at, many.edge, &load);
    wait_until("the first calls to leave RAM", SOON, || {
        databases(&mut many).iter().any(|database| database.calls > 0)
    });
    postgres.kill();
    let leader = many.primary(0);
    many.states[leader].node.wait_until("sees that it is away", SOON, |status| {
        status.database.as_ref().is_some_and(|database| database.away)
    });
    let before = many.active();
    // Set-ups go on meanwhile.
    let_pass(Duration::from_secs(2));
    let meanwhile = many.active() - before;
    postgres.start_again();
    let wanted = u64::from(calls);
    wait_until("all calls to leave the RAM of all", hold, || {
        let databases = databases(&mut many);
        let gone = databases.iter().filter(|database| !database.away && database.calls == wanted);
        gone.count() == 3
    });
    let ram = databases(&mut many)[0].ram_bytes;
    let rows = postgres.query("SELECT count(*) FROM rehome_site1.record").expect("it is back");
    let leader = many.primary(0);
    many.kill_state(leader);
    let [heard, reached] = sipp.finish(hold + Duration::from_secs(45));
    stage.say(&format!(
        "{calls} calls left the RAM of 3 replicas for PostgreSQL ({rows} rows, {ram} bytes stay); \
         it was away for a while, {meanwhile} calls set up meanwhile; primary killed: {} BYEs \
         answered, {} reached the callee, {} messages repeated by SIPp, {} rows fetched, {} lost",
        heard.successful,
        reached.successful,
        heard.repeated,
        many.counter("replica_fetched"),
        many.counter("replica_rows_lost"),
    ));
    assert!(meanwhile > 0, "no call was set up while the database was away");
    assert_eq!(rows, calls.to_string());
    assert_eq!(heard.successful, wanted, "an answered call was lost");
    assert_eq!(reached.successful, wanted, "an answered call was lost");
    assert!(many.counter("replica_fetched") >= wanted, "they were ended from their rows");
    assert_eq!(many.counter("replica_rows_lost"), 0);
}
