//! Sites whose processes have `limits.threads`.

use std::time::Duration;

use crate::harness::judged::Judged;
use crate::harness::pair::{End, Pair, T1};
use crate::harness::stage::Stage;

const SOON: Duration = Duration::from_secs(20);
const CALLS: u64 = 24;

#[test]
fn calls_of_several_engines_are_counted_together_and_outlive_their_site() {
    let mut stage = Stage::new("threads");
    stage.configure("site", "[limits]\nthreads = 5\n".to_owned());
    let callee_at = stage.address();
    let mut judged = Judged::start(&stage, callee_at, true);
    let mut pair = Pair::new(&stage, callee_at, judged.sites.edge, T1);
    let mut talks: Vec<_> = (0..CALLS).map(|_| pair.call().expect("it is answered")).collect();
    judged
        .sites
        .two
        .wait_until("has the copies", SOON, |it| it.calls_dormant.get(&1) == Some(&CALLS));
    let page = judged.sites.one.admin().metrics().expect("it answers");
    crate::harness::program::assert_has(&page, &["_answers_total{status=\"200\"} 24\n"]);
    judged.sites.one.kill();
    for talk in &mut talks {
        pair.hang_up(talk, End::Caller).expect("the backup site ends it");
    }
}
