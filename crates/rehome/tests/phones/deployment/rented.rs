//! Three rented machines without BGP. Each host in turn loses its power and stays off, while people
//! hold, transfer, hang up, call and are called. Each loss prints a row of the manual's table.

mod backup;
mod bills;
pub(super) mod cloud;
mod growth;
pub(super) mod guide;
mod keepalived;
mod last_host;
mod pair;
mod partition;
mod reboot;
mod upkeep;

use std::thread;
use std::time::{Duration, Instant, SystemTime};

use super::SOON;
use crate::harness::{let_pass, try_wait_for, wait_until};
use crate::office;
use crate::phone::{Kind, Outcome};
use cloud::{Account, Cloud, Recipe};
use pair::{ACTS, Act, Pair};

/// Sound is back, and keys work, after this time. A floating address adds its time to move.
const BACK_WITHIN: Duration = Duration::from_secs(3);
const RINGS_WITHIN: Duration = Duration::from_secs(5);
/// What a phone is told takes effect within this time, unless its request goes to a dead edge.
const REACTS_WITHIN: Duration = Duration::from_secs(2);
/// That of the script `nsupdate`.
const TTL: Duration = Duration::from_secs(10);
/// A bill begins with the callee's answer. That reaches the caller after the relay and the backup
/// site have had it, and a dead one of those is waited for 1 s and 0.3 s.
const BILL_OFF_MAX: Duration = Duration::from_millis(1_500);

const A: usize = 0;
const B: usize = 1;
const WITNESS: usize = 2;

#[derive(Clone, Copy)]
struct Plan {
    recipe: Recipe,
    account: Account,
    /// When people hold and hang up.
    keys_after: Duration,
    /// The hosts that are lost, one after the other. With `None` all live, and b has the address.
    losses: &'static [Option<usize>],
    /// Each of those hosts is only cut off from the others, while phones and carrier reach it.
    is_partition: bool,
    /// The acts that must work in time. The others are only measured.
    promised: &'static [Act],
}

const TWO_ADDRESSES: Plan = Plan {
    recipe: Recipe::Dns,
    account: Account::Udp(Kind::Baresip),
    keys_after: BACK_WITHIN,
    losses: &[Some(A), Some(B), Some(WITNESS)],
    is_partition: false,
    promised: &ACTS,
};
const PARTITION: Plan = Plan { losses: &[Some(A), Some(B)], is_partition: true, ..TWO_ADDRESSES };
const TWO_FLOWS: Plan = Plan { account: Account::TlsAtBothEdges(Kind::Baresip), ..TWO_ADDRESSES };
/// The loss of a comes last, because linphone's first flow follows the DNS to b and stays there.
const TWO_FLOWS_OF_LINPHONE: Plan = Plan {
    account: Account::TlsAtBothEdges(Kind::Linphone),
    losses: &[Some(B), Some(A)],
    ..TWO_ADDRESSES
};
const FLOATING: Plan = Plan { losses: &[Some(A), None, Some(B), Some(WITNESS)], ..TWO_ADDRESSES };
/// The loss of a comes last, because it leaves calls behind that nobody can end.
const BEYOND_THE_PROMISE: Plan =
    Plan { losses: &[Some(B), Some(A)], promised: &[Act::Silence], ..TWO_ADDRESSES };
const ONE_FLOW: Plan = Plan { account: Account::TlsAtOneEdge(Kind::Baresip), ..BEYOND_THE_PROMISE };
const ONE_FLOW_OF_LINPHONE: Plan =
    Plan { account: Account::TlsAtOneEdge(Kind::Linphone), ..BEYOND_THE_PROMISE };

impl Plan {
    /// How long after the loss an act begins, and the largest figure that it may have.
    fn timing(&self, act: Act, lost: Option<usize>) -> (Duration, Duration) {
        let moving = match (self.recipe, lost) {
            (Recipe::Dns, _) | (_, None | Some(WITNESS)) => Duration::ZERO,
            (Recipe::Floating(seconds), _) => Duration::from_secs(seconds),
            (Recipe::Keepalived, _) => Duration::from_secs(2),
        };
        let at = |after| (after, after + REACTS_WITHIN);
        match act {
            Act::Silence => (3 * BACK_WITHIN + moving, BACK_WITHIN),
            Act::Hold | Act::UserHangsUp | Act::CarrierHangsUp => at(self.keys_after + moving),
            Act::PickedUp => (Duration::ZERO, RINGS_WITHIN + REACTS_WITHIN + moving),
            Act::Ringing => at(RINGS_WITHIN + moving),
            Act::Incoming => (Duration::ZERO, RINGS_WITHIN + moving),
            Act::Outgoing if self.recipe == Recipe::Dns => at(BACK_WITHIN + TTL),
            Act::Outgoing => at(BACK_WITHIN + moving),
        }
    }

    fn is_ready(&self, cloud: &Cloud<'_>) -> bool {
        let seen = cloud.json(WITNESS, "watch --once");
        if !guide::are_sites_healthy(&seen) {
            return false;
        }
        if self.recipe != Recipe::Dns {
            return true;
        }
        let has_flows = |host: usize| match self.account {
            Account::TlsAtOneEdge(_) => true,
            // baresip connects again up to a minute after a host is back.
            Account::TlsAtBothEdges(_) => cloud.hosts[host].connections_at(5061) >= ACTS.len(),
            Account::Udp(_) | Account::Proxied => {
                seen["deployment"]["hosts"][host].to_string().contains("8 of 8")
            }
        };
        has_flows(A) && has_flows(B) && cloud.zone.records("_sip._udp", "SRV").len() == 2
    }

    /// Plays one loss, prints its row, and returns the promises that were broken.
    fn lose(
        &self,
        cloud: &mut Cloud<'_>,
        lost: Option<usize>,
        pairs: &mut [Pair; 8],
    ) -> Vec<String> {
        cloud.carrier.forget();
        let since = SystemTime::now();
        pairs.iter_mut().try_for_each(Pair::prepare).expect("calls work before the loss");
        match lost {
            Some(host) if self.is_partition => partition::begin(host),
            Some(host) => cloud.power_off(host),
            None => {
                assert_eq!(cloud.json(B, "status")["balancer"]["fitness"][B]["holds_address"], true)
            }
        }
        let lost_at = Instant::now();
        let figures = thread::scope(|scope| {
            let threads = pairs
                .each_mut()
                .map(|pair| scope.spawn(move || pair.play(lost_at, self.timing(pair.act, lost).0)));
            threads.map(|thread| thread.join().expect("it does not panic"))
        });
        let mut row = Row::default();
        for (act, figure) in ACTS.into_iter().zip(figures) {
            let bound = self.promised.contains(&act).then(|| self.timing(act, lost).1);
            row.add(&format!("{act:?}"), figure, bound);
        }
        let is_all_promised = self.promised == ACTS;
        let [talking, .., colleague] = pairs;
        let transferred = talking.transfer_to(&mut colleague.user).map(|()| lost_at.elapsed());
        row.add("Transfer", transferred, is_all_promised.then_some(Duration::MAX));
        if self.is_partition {
            partition::end(cloud, lost_at);
        }
        let living = if lost == Some(A) && !self.is_partition { B } else { A };
        let compare = || bills::worst_error(cloud, living, pairs, since);
        let error = try_wait_for(RINGS_WITHIN, || compare().ok()).map_or_else(compare, Ok);
        row.add("Bill", error, is_all_promised.then_some(BILL_OFF_MAX));
        let name = lost.map_or("no host", |host| cloud.hosts[host].name);
        cloud.stage.say(&format!("{name} is off | {}", row.cells.join(" | ")));
        row.broken
    }

    fn play(self, name: &'static str) {
        office::test(name, |stage| {
            let mut cloud = Cloud::new(stage, self.recipe);
            let _proxy = (self.account == Account::Proxied).then(|| cloud.add_proxy());
            cloud.run_commands();
            let mut pairs = ACTS.map(|act| Pair::new(&cloud, self.account, act));
            let mut broken = Vec::new();
            for &lost in self.losses {
                wait_until("both sites, and the flows of each phone", 3 * SOON, || {
                    let_pass(Duration::from_secs(1));
                    self.is_ready(&cloud)
                });
                broken.extend(self.lose(&mut cloud, lost, &mut pairs));
                if let Some(host) = lost
                    && !self.is_partition
                {
                    cloud.power_on(host);
                }
            }
            assert!(broken.is_empty(), "too late or lost: {broken:?}");
        });
    }
}

#[derive(Default)]
struct Row {
    cells: Vec<String>,
    broken: Vec<String>,
}

impl Row {
    fn add(&mut self, column: &str, figure: Outcome<Duration>, bound: Option<Duration>) {
        let cell = match &figure {
            Ok(time) => format!("{column} {:.1} s", time.as_secs_f32()),
            Err(why) => {
                println!("{column}: {why}");
                format!("{column} fails")
            }
        };
        if bound.is_some_and(|bound| !figure.is_ok_and(|time| time <= bound)) {
            self.broken.push(cell.clone());
        }
        self.cells.push(cell);
    }
}

macro_rules! outages {
    ($($name:ident: $plan:expr;)*) => {$(
        #[test]
        fn $name() {
            $plan.play(concat!("rented_", stringify!($name)));
        }
    )*};
}

outages! {
    baresip: TWO_ADDRESSES;
    pjsip: Plan { account: Account::Udp(Kind::Pjsip), ..TWO_ADDRESSES };
    linphone: Plan { account: Account::Udp(Kind::Linphone), ..TWO_ADDRESSES };
    baresip_in_a_partition: PARTITION;
    pjsip_in_a_partition: Plan { account: Account::Udp(Kind::Pjsip), ..PARTITION };
    linphone_in_a_partition: Plan { account: Account::Udp(Kind::Linphone), ..PARTITION };
    two_flows_over_tls: TWO_FLOWS;
    two_flows_in_a_partition: Plan { account: TWO_FLOWS.account, ..PARTITION };
    two_flows_of_linphone_in_a_partition: Plan { is_partition: true, ..TWO_FLOWS_OF_LINPHONE };
    floating_in_3_s: Plan { recipe: Recipe::Floating(3), ..FLOATING };
    floating_in_20_s: Plan { recipe: Recipe::Floating(20), ..FLOATING };
    floating_by_keepalived: Plan { recipe: Recipe::Keepalived, ..FLOATING };
    one_flow_over_tls: ONE_FLOW;
    one_flow_in_a_partition: Plan { is_partition: true, ..ONE_FLOW };
    one_flow_of_linphone: ONE_FLOW_OF_LINPHONE;
    one_flow_of_linphone_in_a_partition: Plan { is_partition: true, ..ONE_FLOW_OF_LINPHONE };
    proxied: Plan { account: Account::Proxied, ..BEYOND_THE_PROMISE };
    keys_at_once: Plan { keys_after: Duration::from_millis(300), ..BEYOND_THE_PROMISE };
}
