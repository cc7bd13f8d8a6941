//! Host a and the witness lose their power together, so host b needs the operator's command.

use std::time::{Duration, Instant};

use super::cloud::{Account, Cloud, Recipe};
use super::pair::{ACTS, Act, Pair};
use super::{B, BACK_WITHIN, REACTS_WITHIN, TWO_ADDRESSES};
use crate::deployment::SOON;
use crate::deployment::machine::Fault;
use crate::harness::program::assert_has;
use crate::harness::{let_pass, wait_until};
use crate::office;
use crate::phone::Kind;

const COMMAND: &str = "backup activate --site 1";

#[test]
fn the_command_that_the_alarm_prints_takes_the_calls_over() {
    office::test("rented_last_host", |stage| {
        let mut cloud = Cloud::as_printed(stage, Recipe::Dns);
        let account = Account::Udp(Kind::Baresip);
        let mut pairs = ACTS.map(|act| Pair::new(&cloud, account, act));
        wait_until("both sites, and the flows of each phone", 3 * SOON, || {
            let_pass(Duration::from_secs(1));
            TWO_ADDRESSES.is_ready(&cloud)
        });
        let pair = &mut pairs[Act::Hold as usize];
        pair.prepare().expect("the call works before the loss");
        let [a, _, witness] = &mut cloud.hosts;
        std::thread::scope(|scope| {
            for host in [a, witness] {
                scope.spawn(|| host.suffer(Fault::Killed));
            }
        });

        let host = &cloud.hosts[B];
        let forced = format!("{COMMAND} --force");
        wait_until("the advice of the alarm", SOON, || {
            host.rehome("watch --once").printed().contains(&forced)
        });
        let advice = host.rehome("watch --once").printed();
        assert_has(&advice, &["The witness is silent too", "Make sure that site 1 is off"]);
        let refused = host.rehome(COMMAND);
        assert!(!refused.status.success(), "{}", refused.printed());
        assert_has(&refused.printed(), &["the witness does not confirm", "--force"]);
        pair.talk().expect("the relay of host b carries the call meanwhile");

        host.rehome(&forced).succeeded();
        let took = pair.play(Instant::now(), BACK_WITHIN).expect("the call can be held");
        assert!(took <= BACK_WITHIN + REACTS_WITHIN, "{took:?}");
    });
}
